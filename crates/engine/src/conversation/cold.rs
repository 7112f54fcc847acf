//! Applies commands in tests with a cold cache, to check that they read all rows before they write any.

use std::collections::BTreeSet;

use bytes::BytesMut;
use stentor_proto::{
    ids::{Seq, StampMs},
    internal::Command,
};

use crate::{
    apply::{ApplyError, Context, LEVEL, apply_command},
    effect::{Applied, Outcome},
    key::{Entity, RowKey},
    rows::{MemoryRows, NotLoaded, Row, Rows},
};

/// Applies a command, and checks that a refusal has changed nothing.
pub(super) fn apply(rows: &mut MemoryRows, now_ms: u64, command: &Command) -> Outcome {
    let command = crate::command::encode(command);
    let (mut out, ctx) = (Applied::default(), Context { stamp: StampMs(now_ms), level: LEVEL, time_ms: 0 });
    let mut cold = Cold { rows, loaded: BTreeSet::new(), has_written: false };
    while let Err(error) = apply_command(&mut cold, &ctx, &command, &mut BytesMut::new(), &mut out) {
        assert!(matches!(error, ApplyError::NotLoaded(_)), "{error}");
    }
    let outcome = out.outcomes.remove(0);
    assert!(!cold.has_written || outcome.refusal().is_none(), "a refusal changes nothing");
    outcome
}

/// Rows of which none is loaded at first. It fails a command that has written before it has read all.
struct Cold<'r> {
    rows: &'r mut MemoryRows,
    loaded: BTreeSet<RowKey>,
    has_written: bool,
}

impl Rows for Cold<'_> {
    fn get(&mut self, key: &RowKey) -> Result<Option<&Row>, NotLoaded> {
        if self.loaded.insert(key.clone()) {
            assert!(!self.has_written, "{key:?} is read after a write");
            return Err(NotLoaded(key.clone()));
        }
        self.rows.get(key)
    }

    fn get_mut(&mut self, key: &RowKey) -> Option<&mut Row> {
        assert!(self.loaded.contains(key), "{key:?} was not read");
        self.has_written = true;
        self.rows.get_mut(key)
    }

    fn put(&mut self, key: RowKey, row: Row) {
        self.has_written = true;
        self.loaded.insert(key.clone());
        self.rows.put(key, row);
    }

    fn remove(&mut self, key: &RowKey) {
        self.has_written = true;
        self.rows.remove(key);
    }

    fn append_event(&mut self, conversation: &Entity, seq: Seq, record: &[u8]) {
        let last = self.rows.events.keys().next_back();
        assert!(last.is_none_or(|(_, last)| seq.follows(last.next())), "{seq:?} after {last:?}");
        self.has_written = true;
        self.rows.append_event(conversation, seq, record);
    }

    fn expire_events(&mut self, conversation: &Entity, first: Seq, count: u64) {
        self.rows.expire_events(conversation, first, count);
    }

    fn remove_events(&mut self, conversation: &Entity, count: u64) {
        self.rows.remove_events(conversation, count);
    }
}
