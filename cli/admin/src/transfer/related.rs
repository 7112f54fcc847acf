//! Recomputes what later events say about earlier ones, in bounded memory. What does not fit is computed in another
//! pass over the conversation.

use std::collections::BTreeMap;

use stentor_backup::PART_BYTES;
use stentor_engine::conversation::relate::{is_empty, recount};
use stentor_proto::{
    Bytes, Message,
    internal::RelatedRow,
    v1::{EventHeader, Relation},
};

/// What rows may take together, in bytes.
const MOST_BYTES: usize = 64 * 1024 * 1024;
/// What a row takes besides its content.
const EACH_BYTES: usize = 128;

/// What the line of an event says that later events have done. Only those events are imported.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Totals {
    pub(super) reactions: u32,
    pub(super) replies: u32,
    pub(super) is_edited: bool,
    pub(super) is_pinned: bool,
    pub(super) has_poll_result: bool,
}

#[derive(Debug, Default)]
struct Counted {
    row: RelatedRow,
    claimed: Totals,
    bytes: usize,
}

/// Rows of the events of a stretch.
#[derive(Debug)]
pub(super) struct Related {
    /// The stretch begins behind this event…
    after: u64,
    /// …and ends with this one.
    upto: u64,
    rows: BTreeMap<u64, Counted>,
    bytes: usize,
    most: usize,
}

impl Default for Related {
    fn default() -> Self {
        Self::behind(0, MOST_BYTES)
    }
}

impl Related {
    fn behind(after: u64, most: usize) -> Self {
        Self { after, upto: u64::MAX, rows: BTreeMap::new(), bytes: 0, most }
    }

    /// Counts what an event says.
    pub(super) fn count(&mut self, event: &EventHeader, body: &Bytes) -> Result<(), String> {
        if event.relation() == Relation::Unspecified {
            return Ok(());
        }
        self.change(event.about_seq, |counted| recount(&mut counted.row, event, body))
    }

    /// Remembers the totals of an event's line.
    pub(super) fn claim(&mut self, seq: u64, totals: Totals) -> Result<(), String> {
        if totals == Totals::default() { Ok(()) } else { self.change(seq, |counted| counted.claimed = totals) }
    }

    fn change(&mut self, seq: u64, change: impl FnOnce(&mut Counted)) -> Result<(), String> {
        if seq <= self.after || seq > self.upto {
            return Ok(());
        }
        let counted = self.rows.entry(seq).or_default();
        change(counted);
        let now = EACH_BYTES + counted.row.encoded_len();
        self.bytes = self.bytes + now - std::mem::replace(&mut counted.bytes, now);
        if now > PART_BYTES {
            return Err(format!("event {seq} has more reactions than an event can have"));
        }
        while self.bytes > self.most && self.rows.len() > 1 {
            let Some((last, counted)) = self.rows.pop_last() else { break };
            self.bytes -= counted.bytes;
            self.upto = last - 1;
        }
        Ok(())
    }

    /// The keys of the totals that no events account for, once per event.
    pub(super) fn unfounded(&self) -> impl Iterator<Item = &'static str> {
        self.rows.values().flat_map(|Counted { row, claimed, .. }| {
            let reactions: usize = row.reactions.iter().map(|reaction| reaction.users.len()).sum();
            let checks = [
                ("reactions", claimed.reactions as usize > reactions),
                ("replies", claimed.replies as usize > row.replies.len()),
                ("edited", claimed.is_edited && row.edited_seq == 0),
                ("pinned", claimed.is_pinned && row.pinned_seq == 0),
                ("poll", claimed.has_poll_result && row.votes.is_empty() && row.poll_ended_seq == 0),
            ];
            checks.into_iter().filter_map(|(key, is_unfounded)| is_unfounded.then_some(key))
        })
    }

    /// The rows, and what is to be counted next, if something is left.
    pub(super) fn take(self) -> (impl Iterator<Item = (u64, RelatedRow)>, Option<Self>) {
        let rest = (self.upto < u64::MAX).then(|| Self::behind(self.upto, self.most));
        let rows = self.rows.into_iter().map(|(seq, counted)| (seq, counted.row));
        (rows.filter(|(_, row)| !is_empty(row)), rest)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn about(seq: u64, relation: Relation, about_seq: u64, sender: &'static str) -> EventHeader {
        let reaction = if relation == Relation::Reply { Bytes::new() } else { "👍".into() };
        let (relation, sender) = (relation.into(), sender.into());
        EventHeader { seq, relation, about_seq, sender, reaction, ..EventHeader::default() }
    }

    /// Replies to 99 events, a reaction to every third, and one that was taken back.
    fn events() -> Vec<EventHeader> {
        let replies = (1..100).map(|seq| about(100 + seq, Relation::Reply, 100 - seq, "ann"));
        let reactions = (1..=33).map(|n| about(200 + n, Relation::ReactionAdded, 3 * n, "bob"));
        let taken =
            [about(300, Relation::ReactionAdded, 100, "bob"), about(301, Relation::ReactionRemoved, 100, "bob")];
        replies.chain(reactions).chain(taken).collect()
    }

    fn counted(most: usize) -> (Vec<(u64, RelatedRow)>, usize) {
        let (mut rows, mut readings, mut next) = (Vec::new(), 0, Some(Related::behind(0, most)));
        while let Some(mut related) = next.take() {
            events().iter().for_each(|event| related.count(event, &Bytes::new()).unwrap());
            let (found, rest) = related.take();
            rows.extend(found);
            (readings, next) = (readings + 1, rest);
        }
        (rows, readings)
    }

    #[test]
    fn what_does_not_fit_is_counted_at_another_reading() {
        let (rows, readings) = counted(MOST_BYTES);
        assert_eq!((rows.len(), readings), (99, 1));
        assert_eq!(rows.iter().filter(|(_, row)| row.reactions.len() == 1).count(), 33);
        assert!(rows.iter().all(|(_, row)| row.replies.len() == 1));
        let (again, readings) = counted(20 * EACH_BYTES);
        assert!(readings > 2, "{readings}");
        assert_eq!(again, rows);
        assert_eq!(counted(0).0, rows, "one fits always");
    }

    #[test]
    fn an_event_holds_so_many_reactions() {
        let mut related = Related::default();
        let event = |n: u64| {
            let sender = format!("{n:0128}").into();
            EventHeader { sender, ..about(n, Relation::ReactionAdded, 1, "") }
        };
        let wrong = (2..5_000).find_map(|n| related.count(&event(n), &Bytes::new()).err());
        assert!(wrong.unwrap().contains("event 1 has more reactions"));
    }
}
