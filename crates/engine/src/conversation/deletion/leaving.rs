//! Rebuilds erasure marks and vanish timers from events, for a restore without rows.

use std::collections::BTreeMap;

use bytes::Bytes;
use stentor_proto::{
    ids::Seq,
    internal::{ConversationRow, DetailsRow, DueRow, ErasedRow, Stay, Unopened, UnopenedRow},
    v1::{EventHeader, Relation},
};

use super::erase::{add, stretch_of};
use crate::{
    conversation::timers::{opened, vanish},
    key::Kind,
    rows::Row,
    state,
};

/// Messages that vanish, by the time at which they do, and events without their content.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Leaving {
    vanish: BTreeMap<u64, DueRow>,
    unopened: UnopenedRow,
    erased: BTreeMap<u64, Vec<Stay>>,
}

impl Leaving {
    /// Adds one more event; seqs ascend.
    pub fn note(&mut self, event: &EventHeader) {
        if event.erased {
            add(self.erased.entry(stretch_of(Seq(event.seq)).0).or_default(), event.seq);
        } else if event.relation() == Relation::Opened {
            let way = (event.from_seq.saturating_sub(1), event.about_seq);
            for Unopened { from, to, reply_to, .. } in opened::take(&mut self.unopened, &event.sender, way) {
                vanish::add(self.vanish.entry(event.vanishes_ms).or_default(), Stay { from, to }, reply_to);
            }
        } else if event.vanishes_ms > 0 {
            let (from, to, after_ms) = (event.seq, event.seq, event.vanish_after_read_ms);
            let reply_to = if event.relation() == Relation::Reply { event.about_seq } else { 0 };
            vanish::add(self.vanish.entry(event.vanishes_ms).or_default(), Stay { from, to }, reply_to);
            if after_ms > 0 {
                opened::wait(
                    &mut self.unopened,
                    Unopened { from, to, sender: state::own(&event.sender), after_ms, reply_to },
                );
            }
        }
    }

    /// Whether what an event says still counts: an erased message keeps only its replies, and one before `first` nothing.
    pub fn counts(&self, event: &EventHeader, first: Seq) -> bool {
        let about = event.about_seq;
        about == 0 || about >= first.0 && (event.relation() == Relation::Reply || !self.is_erased(about))
    }

    fn is_erased(&self, seq: u64) -> bool {
        self.erased.get(&stretch_of(Seq(seq)).0).into_iter().flatten().any(|part| (part.from..=part.to).contains(&seq))
    }

    /// The rows that say so, with their kinds and sub keys; the head says that they are there.
    pub fn rows(&self, details: &DetailsRow, head: &mut ConversationRow) -> Vec<(Kind, Bytes, Row)> {
        head.vanishes = details.details.as_ref().is_some_and(|details| details.vanish_after_ms.is_some());
        head.expires = details.details.as_ref().is_some_and(|details| details.retention_ms.is_some());
        head.unopened = !self.unopened.parts.is_empty();
        head.due = !self.vanish.is_empty();
        head.erased |= !self.erased.is_empty();
        let due = self.vanish.iter().map(|(at_ms, row)| {
            let key = [at_ms.to_be_bytes(), 0u64.to_be_bytes()].concat();
            (Kind::Due, key.into(), row.clone().into())
        });
        let erased = self.erased.iter().map(|(first, parts)| {
            let key = Bytes::copy_from_slice(&first.to_be_bytes());
            (Kind::Erased, key, ErasedRow { parts: parts.clone(), ..ErasedRow::default() }.into())
        });
        let unopened = head.unopened.then(|| (Kind::Unopened, Bytes::new(), self.unopened.clone().into()));
        due.chain(erased).chain(unopened).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::key::Entity;

    #[test]
    fn what_will_go_has_its_time_and_what_is_gone_stays_so() {
        let mut leaving = Leaving::default();
        let event = |seq, vanishes_ms, erased| EventHeader { seq, vanishes_ms, erased, ..EventHeader::default() };
        let events = [event(1, 0, false), event(2, 9_000, false), event(3, 9_000, false), event(4, 9_000, true)];
        events.iter().for_each(|event| leaving.note(event));
        let mut head = ConversationRow::default();
        let rows = leaving.rows(&DetailsRow::default(), &mut head);
        assert_eq!((head.due, head.erased, head.vanishes), (true, true, false));
        let entity = Entity::conversation("app", "tea");
        let keys: Vec<_> = rows.iter().map(|(kind, sub, _)| entity.key(*kind, &[sub])).collect();
        assert_eq!(keys, [entity.due(9_000, 0), entity.erased(Seq(0))]);
        let parts = rows.into_iter().map(|(.., row)| match row {
            Row::Due(row) => row.vanish,
            Row::Erased(row) => row.parts,
            other => panic!("{other:?}"),
        });
        assert_eq!(parts.collect::<Vec<_>>(), [vec![Stay { from: 2, to: 3 }], vec![Stay { from: 4, to: 4 }]]);
    }
}
