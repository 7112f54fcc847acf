//! The events of one conversation that a gateway has not passed to its sessions yet. A live room collects them into combined
//! frames. Missed events are read once for all sessions, so that no session has to read a page.
//!
//! A stream that has read a page can be ahead of the next combined frame, and takes only its rest. Only a hidden range
//! among the missed events makes each session read.

use stentor_engine::access::screen::header;
use stentor_proto::{
    Bytes,
    ids::Seq,
    v1::{EventKind, Item, item},
};

/// The shortest time between two frames of a live room.
pub const FRAME_INTERVAL_MS: u64 = 250;
/// So many bytes go out without waiting. A session's inbox takes several such frames.
const FRAME_BYTES: usize = 16 * 1024;

/// Dense events after those that the sessions have, and the head as far as it is known.
#[derive(Debug)]
pub struct Pending {
    records: Vec<Bytes>,
    bytes: usize,
    /// The last seq in `records`, or else the last one that the sessions have.
    last: Seq,
    head: Seq,
    next_frame_ms: u64,
}

impl Pending {
    /// The sessions have all events up to `told`.
    pub fn new(told: Seq) -> Self {
        Self { records: Vec::new(), bytes: 0, last: told, head: told, next_frame_ms: 0 }
    }

    /// Takes a live push. Events that it has are skipped, and those after a gap only raise the head. False if a record is
    /// damaged.
    pub fn push(&mut self, records: &[Bytes]) -> bool {
        records.iter().all(|record| header(record).map(|header| self.add(Seq(header.seq), record)).is_ok())
    }

    fn add(&mut self, seq: Seq, record: &Bytes) {
        self.raise_head(seq);
        if seq.0.checked_sub(1) == Some(self.last.0) {
            (self.last, self.bytes) = (seq, self.bytes + record.len());
            self.records.push(record.clone());
        }
    }

    /// The conversation has at least this head.
    pub fn raise_head(&mut self, head: Seq) {
        self.head = self.head.max(head);
    }

    /// The seq after which events are missing.
    pub fn gap(&self) -> Option<Seq> {
        (self.head > self.last).then_some(self.last)
    }

    /// Takes an admin's page of the gap. False if it cannot continue the live stream: events have expired or were lost, or the
    /// id belongs to a new conversation.
    pub fn fill(&mut self, items: &[Item]) -> bool {
        let mut add = |item: &Item| {
            let Some(item::Item::Record(record)) = &item.item else { return None };
            let header = header(record).ok().filter(|header| header.kind() != EventKind::Created)?;
            self.add(Seq(header.seq), record);
            (Seq(header.seq) <= self.last).then_some(())
        };
        !items.is_empty() && items.iter().all(|item| add(item).is_some())
    }

    /// Gives the gap up, and returns the head up to which each session must read. The caller takes the records first.
    pub fn skip_gap(&mut self) -> Seq {
        self.last = self.head;
        self.head
    }

    /// Whether a live room's next frame is due. The first event after a pause does not wait.
    pub fn is_due(&self, now_ms: u64) -> bool {
        now_ms >= self.next_frame_ms || self.bytes >= FRAME_BYTES
    }

    /// The events for the next frame.
    pub fn take(&mut self, now_ms: u64) -> Vec<Bytes> {
        if !self.records.is_empty() {
            (self.bytes, self.next_frame_ms) = (0, now_ms + FRAME_INTERVAL_MS);
        }
        std::mem::take(&mut self.records)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use stentor_engine::access::screen::stretch;
    use stentor_proto::{record, v1::EventHeader};

    use super::*;

    fn event(seq: u64, kind: EventKind, bytes: usize) -> Bytes {
        let mut out = Vec::new();
        record::encode(&EventHeader { seq, kind: kind.into(), ..Default::default() }, &vec![0; bytes], 0, 0, &mut out);
        out.into()
    }

    fn messages(seqs: std::ops::RangeInclusive<u64>) -> Vec<Bytes> {
        seqs.map(|seq| event(seq, EventKind::Message, 1)).collect()
    }

    fn page(records: Vec<Bytes>) -> Vec<Item> {
        records.into_iter().map(|record| Item { item: Some(item::Item::Record(record)) }).collect()
    }

    #[test]
    fn the_first_event_goes_at_once_and_later_ones_share_a_frame() {
        let mut pending = Pending::new(Seq(1));
        assert!(pending.take(900).is_empty() && pending.push(&messages(2..=2)) && pending.is_due(1_000));
        assert_eq!(pending.take(1_000), messages(2..=2));
        assert!(pending.push(&messages(3..=3)) && pending.push(&messages(4..=5)));
        assert!(!pending.is_due(1_249) && pending.is_due(1_250));
        assert_eq!(pending.take(1_250), messages(3..=5));
        assert!(pending.push(&[event(6, EventKind::Message, FRAME_BYTES)]) && pending.is_due(1_250));
    }

    #[test]
    fn a_page_ends_at_a_hidden_range_a_step_or_a_new_conversation() {
        let created = page(vec![event(3, EventKind::Created, 0)]);
        for rest in [vec![stretch(Seq(3), Seq(3))], created, page(messages(4..=4))] {
            let mut pending = Pending::new(Seq(1));
            pending.raise_head(Seq(9));
            assert!(!pending.fill(&[page(messages(2..=2)), rest, page(messages(3..=9))].concat()));
            assert_eq!((pending.take(0), pending.skip_gap(), pending.gap()), (messages(2..=2), Seq(9), None));
        }
        assert!(!Pending::new(Seq(1)).fill(&[]) && !Pending::new(Seq(1)).push(&[Bytes::from_static(b"x")]));
    }

    proptest! {
        #[test]
        fn lost_and_repeated_pushes_leave_one_dense_order(steps in prop::collection::vec((0..4u8, 1..5u64), 0..80)) {
            let (mut pending, mut head, mut told) = (Pending::new(Seq(1)), 1, Vec::new());
            for (step, count) in steps {
                match step {
                    0 => head += count,
                    1 => {
                        prop_assert!(pending.push(&messages(head + 1..=head + count)));
                        head += count;
                    }
                    2 => prop_assert!(pending.push(&messages(head.saturating_sub(count).max(1)..=head))),
                    _ => if let Some(Seq(after)) = pending.gap() {
                        prop_assert!(pending.fill(&page(messages(after + 1..=head.min(after + count)))));
                    },
                }
                told.extend(pending.take(0));
            }
            pending.raise_head(Seq(head));
            if let Some(Seq(after)) = pending.gap() {
                prop_assert!(pending.fill(&page(messages(after + 1..=head))));
            }
            told.extend(pending.take(0));
            prop_assert_eq!(told, messages(2..=head));
        }
    }
}
