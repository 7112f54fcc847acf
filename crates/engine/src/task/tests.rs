//! Which rows are tasks, and the scan that finds them.

use std::{collections::BTreeSet, ops::Bound};

use proptest::prelude::*;
use stentor_proto::internal::BlockedRow;

use super::*;
use crate::key::Entity;

#[test]
fn kinds_are_listed_in_the_order_of_the_enum() {
    assert!(TaskKind::ALL.into_iter().enumerate().all(|(place, kind)| kind as usize == place));
}

#[test]
fn timers_are_ordered_by_time_across_conversations() {
    let keys = [("a", 30), ("b", 10), ("a", 20)].map(|(id, at)| Entity::conversation("app", id).due(at, 1));
    let tasks: BTreeSet<_> = keys.iter().map(|key| Task::of(key.as_bytes()).unwrap().1).collect();
    assert!(tasks.iter().map(|task| task.due_ms).eq([10, 20, 30]));
}

#[test]
fn a_block_is_pending_until_its_conversation_has_it() {
    let key = Entity::user("app", "ann").key(Kind::Blocked, &[b"bob"]);
    let (kind, task) = Task::of(key.as_bytes()).unwrap();
    let is_pending = |told| kind.is_pending(Some(&BlockedRow { told, ..BlockedRow::default() }.into()));
    assert_eq!((task.due_ms, is_pending(false), is_pending(true), kind.is_pending(None)), (0, true, false, false));
}

proptest! {
    #[test]
    fn a_scan_finds_every_head_and_every_row_that_can_be_a_task(
        rows in proptest::collection::vec(("[ab]{1,2}", 0_usize..9, "[xy]{1,2}", "[\\x00\\x7f]{0,2}"), 0..60),
    ) {
        const WANTED: [Kind; 4] = [Kind::Conversation, Kind::Outbox, Kind::Due, Kind::Blocked];
        const OTHERS: [Kind; 5] = [Kind::Participant, Kind::Related, Kind::Mentions, Kind::User, Kind::Read];
        let keys: BTreeSet<RowKey> = rows.iter().map(|(app, kind, id, sub)| match [&WANTED[..], &OTHERS].concat()[*kind] {
            Kind::Conversation => Entity::conversation(app, id).head(),
            kind if (kind as u8) < Kind::User as u8 => Entity::conversation(app, id).key(kind, &[sub.as_bytes()]),
            kind => Entity::user(app, id).key(kind, &[sub.as_bytes()]),
        }).collect();
        let is_wanted = |key: &&RowKey| WANTED.contains(&key.kind().unwrap());
        let (mut visited, mut from) = (Vec::new(), Vec::new());
        while let Some(key) = keys.range::<[u8], _>((Bound::Included(from.as_slice()), Bound::Unbounded)).next() {
            visited.push(key);
            from = seek_from(key.as_bytes()).unwrap_or_else(|| [key.as_bytes(), &[0]].concat());
            prop_assert!(from.as_slice() > key.as_bytes());
        }
        prop_assert!(visited.into_iter().filter(is_wanted).eq(keys.iter().filter(is_wanted)));
    }
}
