//! Computes the times by which the index orders a conversation for retention.

use stentor_engine::{
    conversation::deletion::expire::cutoff_ms,
    key::{Entity, RowKey},
    rows::Row,
};
use stentor_proto::{Bytes, ids::Seq, internal::ConversationRow, record};

use super::decode;
use crate::{
    cache::Layer,
    db::{DbError, KeyRange, Snapshot},
    events::event_blocks::EventBlock,
};

/// The age of a conversation that has events and no legal hold.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Age {
    /// The displayed time of its first event. An app's retention is not part of the index, so it can change freely.
    pub(super) oldest_ms: u64,
    /// When its own retention removes that event; 0 if it has none.
    pub(super) due_ms: u64,
}

impl Age {
    pub(super) fn encode(self) -> Vec<u8> {
        [self.oldest_ms, self.due_ms].map(u64::to_le_bytes).concat()
    }

    pub(super) fn decode(bytes: &[u8]) -> Option<Self> {
        let ([oldest, due], []) = bytes.as_chunks() else { return None };
        Some(Self { oldest_ms: u64::from_le_bytes(*oldest), due_ms: u64::from_le_bytes(*due) })
    }
}

/// The state on disk as it will be once `layer` is written.
pub(super) struct View<'a> {
    pub(super) snapshot: &'a Snapshot<'a>,
    pub(super) layer: &'a Layer,
}

impl View<'_> {
    pub(super) fn row(&self, key: &RowKey) -> Result<Option<Row>, DbError> {
        match self.layer.rows.get(key) {
            Some(row) => Ok(row.clone()),
            None => self.stored_row(key),
        }
    }

    /// The row before `layer` is written.
    pub(super) fn stored_row(&self, key: &RowKey) -> Result<Option<Row>, DbError> {
        self.snapshot.get(key.as_bytes())?.map(|value| decode(key.as_bytes(), &value)).transpose()
    }

    pub(super) fn age(&self, conversation: &Entity, head: &ConversationRow) -> Result<Option<Age>, DbError> {
        if head.first_seq >= head.next_seq || self.row(&conversation.hold())?.is_some() {
            return Ok(None);
        }
        let Some(event) = self.first_event(conversation, head.first_seq.max(1))? else { return Ok(None) };
        let header = record::header(&event).map_err(|e| DbError::Corrupt(format!("an event of {conversation:?}: {e}")));
        let oldest_ms = header?.shown_ms();
        let details = if head.expires { self.row(&conversation.details())? } else { None };
        let retention_ms = match details {
            Some(Row::Details(row)) => row.details.as_ref().map_or(0, |details| details.retention_ms()),
            _ => 0,
        };
        Ok(Some(Age { oldest_ms, due_ms: if retention_ms == 0 { 0 } else { due_ms(oldest_ms, retention_ms) } }))
    }

    /// The first record at or after `first`, which can lie in a gap.
    fn first_event(&self, conversation: &Entity, first: u64) -> Result<Option<Bytes>, DbError> {
        let run = self.layer.events.get(conversation);
        if run.is_none_or(|run| run.first() > first) && !self.layer.removed.contains(conversation) {
            let [from, at, end] = [0, first, u64::MAX].map(|seq| conversation.event_block(Seq(seq)));
            let mut blocks = self.snapshot.iter(KeyRange::new(from.as_bytes(), end.as_bytes()).once());
            blocks.seek_for_prev(at.as_bytes());
            blocks.status()?;
            if blocks.key().is_none() {
                blocks.seek(at.as_bytes());
            }
            while let Some((key, value)) = blocks.item() {
                let block = EventBlock::parse(key, value).map_err(DbError::Corrupt)?;
                if let Some(event) = block.record(first.max(block.first())) {
                    return Ok(Some(event));
                }
                blocks.next();
            }
            blocks.status()?;
        }
        let event = run.and_then(|run| run.stretches().find_map(|(from, _)| run.record(from.max(first))));
        Ok(event.map(Bytes::copy_from_slice))
    }
}

/// The first time at which the cutoff, which moves in steps, has passed an event. It is a binary search.
fn due_ms(event_ms: u64, retention_ms: u64) -> u64 {
    let (mut low, mut high) = (event_ms, u64::MAX);
    while low < high {
        let middle = low + (high - low) / 2;
        match cutoff_ms([retention_ms, 0], middle) > Some(event_ms) {
            true => high = middle,
            false => low = middle + 1,
        }
    }
    low
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_event_is_due_when_the_cutoff_passes_it() {
        assert_eq!([68_000, 68_999, 69_000].map(|event_ms| due_ms(event_ms, 32_000)), [101_000, 101_000, 102_000]);
        assert_eq!(due_ms(u64::MAX - 1, 32_000), u64::MAX);
    }
}
