//! The conversations in which resend work is due. A mark is written with its cause, and removed after the work.

use crate::{
    Result, Scan,
    context::{Batch, Context, decode, end_of, prefix},
    rows::DueRow,
};

const PREFIX: &str = "y/";
/// The mark for all conversations with open requests of other devices.
const REQUESTS: &str = "y";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Work {
    /// The missing events may have changed.
    Ask,
    /// The server has news: requests, copies or waiting messages.
    Notice,
    /// Senders may have missed the device's request, so they are notified again.
    Renew,
}

impl Work {
    const ALL: [Self; 3] = [Self::Ask, Self::Notice, Self::Renew];

    fn key(self, conversation: &str) -> String {
        format!("{}{}", prefix("y", conversation), self as u8)
    }
}

fn put(context: &Context, batch: &mut Batch, key: String, conversation: &str) -> Result<()> {
    batch.put(key, &DueRow { conversation: conversation.into(), mark: u64::from_be_bytes(context.random()?) });
    batch.maintain_after_write();
    Ok(())
}

pub(crate) fn mark(context: &Context, batch: &mut Batch, conversation: &str, work: Work) -> Result<()> {
    put(context, batch, work.key(conversation), conversation)
}

/// The device may now serve requests that it has seen before: a key has changed, or its user has consented.
pub(crate) fn mark_requests(context: &Context, batch: &mut Batch) -> Result<()> {
    put(context, batch, REQUESTS.into(), "")
}

/// Marks as they were read.
#[derive(Debug, Default)]
pub(super) struct Marks(Vec<(String, DueRow)>);

impl Marks {
    pub(super) async fn of_requests(context: &Context) -> Result<Option<Self>> {
        Ok(context.get(REQUESTS).await?.map(|row| Self(vec![(REQUESTS.into(), row)])))
    }

    pub(super) async fn of(context: &Context, conversation: &str) -> Result<Self> {
        let mut marks = Self::default();
        for work in Work::ALL {
            marks.read(context, conversation, work).await?;
        }
        Ok(marks)
    }

    /// Reads a mark, again if it was read before. The work must look at its cause afterwards.
    pub(super) async fn read(&mut self, context: &Context, conversation: &str, work: Work) -> Result<()> {
        let key = work.key(conversation);
        self.0.retain(|(known, _)| *known != key);
        self.0.extend(context.get(&key).await?.map(|row| (key, row)));
        Ok(())
    }

    pub(super) fn has(&self, work: Work) -> bool {
        self.0.iter().any(|(key, row)| *key == work.key(&row.conversation))
    }

    /// Writes the batch, and removes the marks that were not written again.
    pub(super) async fn clear(self, context: &Context, mut batch: Batch) -> Result<()> {
        for (key, row) in self.0 {
            if context.get::<DueRow>(&key).await? == Some(row) {
                batch.remove(key);
            }
        }
        batch.write(context).await
    }
}

/// The first marked conversation in the order of the keys, or the one that follows `after`.
pub(super) async fn next(context: &Context, after: Option<&str>) -> Result<Option<String>> {
    let from = after.map_or_else(|| PREFIX.into(), |after| end_of(&prefix("y", after)));
    let found = context.host.scan(Scan { from, to: end_of(PREFIX), limit: 1, reverse: false }).await?.pop();
    found.map(|(key, value)| Ok(decode::<DueRow>(&key, value)?.conversation)).transpose()
}
