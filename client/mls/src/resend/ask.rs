//! The recipient's side: keeps the device's request equal to what it lacks, and fetches the copies.

use std::collections::BTreeMap;

use stentor_proto::{
    encryption::{WANTED_RANGES, WANTED_SENDERS},
    method::encryption,
    seq_ranges,
    v1::{self, SeqRange},
};

use super::{
    Progress, Turn,
    copy::{self, Recipient},
    due::{Marks, Work},
};
use crate::{
    Result,
    context::{Batch, Context, prefix},
    rows::AskRow,
    vault,
};

/// The ranges of one sender, while there is room for them.
const SENDER_RANGES: usize = 16;

pub(super) fn key(conversation: &str) -> String {
    prefix("z", conversation) + "a"
}

/// What the device lacks, by sender. Of too many senders, those with the latest events come first.
async fn wanted(context: &Context, conversation: &str) -> Result<Vec<v1::WantedEvents>> {
    let mut by_sender = BTreeMap::<String, Vec<SeqRange>>::new();
    for row in vault::missing::list(context, conversation, 0).await?.into_iter().rev() {
        if by_sender.len() < WANTED_SENDERS || by_sender.contains_key(&row.sender) {
            by_sender.entry(row.sender).or_default().push(SeqRange { from: row.seq, to: row.seq });
        }
    }
    // Only two values, so that one sender's copies do not change what the others are asked for.
    let has_room = by_sender.len() * SENDER_RANGES <= WANTED_RANGES;
    let limit = if has_room { SENDER_RANGES } else { WANTED_RANGES / WANTED_SENDERS };
    let of_sender =
        |(sender, seqs)| v1::WantedEvents { sender, seqs: seq_ranges::coarsen(seq_ranges::union(seqs), limit) };
    Ok(by_sender.into_iter().map(of_sender).collect())
}

impl Turn<'_> {
    pub(super) async fn ask(&self, marks: &mut Marks) -> Result<Progress> {
        let (device, conversation) = (self.device, self.conversation);
        let context = &device.context;
        loop {
            let mut locked = device.lock(conversation).await?;
            let (is_scanned, result) = match locked.group.report(context).await {
                Ok(()) if !locked.group.is_scanned() => (false, locked.group.scan(context).await),
                result => (true, result),
            };
            locked.release(result)?;
            if is_scanned {
                break;
            }
            if self.is_over() {
                return Ok(Progress::Unfinished);
            }
        }
        marks.read(context, conversation, Work::Ask).await?;
        let row: AskRow = context.get(&key(conversation)).await?.unwrap_or_default();
        let is_idle = row.public_key.is_empty() && !marks.has(Work::Notice) && !marks.has(Work::Renew);
        if is_idle && wanted(context, conversation).await?.is_empty() {
            return Ok(Progress::Done);
        }
        let Some(state) = self.fetch(&row).await? else { return Ok(Progress::Unfinished) };
        marks.read(context, conversation, Work::Ask).await?;
        self.update(row, &state, marks.has(Work::Renew)).await?;
        let locked = device.lock(conversation).await?;
        let result = locked.group.release(context, &state.waiting).await;
        locked.release(result).map(|()| Progress::Done)
    }

    /// Takes all copies that wait. Returns the server's state afterwards, or `None` if the turn is over.
    async fn fetch(&self, row: &AskRow) -> Result<Option<v1::GetCopiesResponse>> {
        let (device, conversation) = (self.device, self.conversation);
        let (context, recipient) = (&device.context, Recipient::own(&device.context, conversation, row));
        loop {
            let request = v1::GetCopiesRequest { conversation: conversation.into() };
            let state = context.call::<encryption::GetCopies>(request).await?;
            if state.batches.is_empty() || state.key != row.public_key {
                return Ok(Some(state));
            }
            let taken = state.batches.iter().map(|batch| batch.id).collect();
            let copies = state.batches.into_iter().flat_map(|batch| batch.copies).collect();
            let mut locked = device.lock(conversation).await?;
            let result = locked.group.take_copies(context, &device.identity, &recipient, copies).await;
            locked.release(result)?;
            self.put(row, row.wanted.clone(), Vec::new(), taken).await?;
            if self.is_over() {
                return Ok(None);
            }
        }
    }

    /// Replaces the request if it differs from what the device lacks. A key is stored before the server learns of it.
    async fn update(&self, mut row: AskRow, state: &v1::GetCopiesResponse, renew: bool) -> Result<()> {
        let (context, key, mut batch) = (&self.device.context, key(self.conversation), Batch::default());
        let wanted = wanted(context, self.conversation).await?;
        if wanted.is_empty() {
            if !state.key.is_empty() {
                self.put(&AskRow::default(), wanted, Vec::new(), Vec::new()).await?;
            }
            if !row.public_key.is_empty() {
                batch.remove(key);
            }
            return batch.write(context).await;
        }
        // Senders serve a request once. It needs a new key if the server has lost it, or if the user key has changed.
        let user_key = self.device.identity.secrets().unwrap_or_default().public_key;
        if row.public_key.is_empty() || state.key != row.public_key || row.user_key != user_key {
            let (private_key, public_key) = copy::key_pair(context)?;
            row = AskRow { private_key, public_key, wanted: Vec::new(), user_key };
            batch.put(key.clone(), &row);
            batch.write(context).await?;
        }
        if renew || wanted != row.wanted || wanted != state.wanted {
            let changed = wanted.iter().filter(|it| renew || !row.wanted.contains(it) || !state.wanted.contains(it));
            self.put(&row, wanted.clone(), changed.map(|it| it.sender.clone()).collect(), Vec::new()).await?;
            batch.put(key, &AskRow { wanted, ..row });
            self.device.resends.expect_news(context);
        }
        batch.write(context).await
    }

    async fn put(
        &self,
        row: &AskRow,
        wanted: Vec<v1::WantedEvents>,
        notify: Vec<String>,
        taken: Vec<u64>,
    ) -> Result<()> {
        let (context, conversation) = (&self.device.context, self.conversation);
        let own = self.device.identity.own(context).await?;
        let signature = Recipient::own(context, conversation, row).sign_request(context, &own)?;
        let (conversation, key) = (conversation.into(), row.public_key.clone());
        let request = v1::AskResendRequest { conversation, key, signature, wanted, notify, taken };
        context.call::<encryption::AskResend>(request).await.map(drop)
    }
}
