//! Tests of the limits of scheduled messages, and of messages and keys that level 4 stored.

use stentor_proto::{
    internal::{ClientKey, Create, Due, FoundScheduled, Restrict, SendRun, SetPermissions},
    v1::{ConversationKind, Permissions, Restriction},
};

use super::*;
use crate::{
    key::Kind,
    rows::{MOST, MemoryRows, Row},
};

/// Ids are hashes, far above the running numbers in keys.
const ID: u64 = 1 << 40;

struct Group {
    rows: MemoryRows,
    now_ms: u64,
    level: ApplyLevel,
}

fn actor(user: &'static str) -> Option<Actor> {
    Some(Actor { user: user.into(), device: "d".into(), admin: user == "backend" })
}

fn item(text: String) -> RunItem {
    command::checked_item(RunItem { body: text.into(), ..RunItem::default() }, usize::MAX)
}

impl Group {
    /// Of the owner ann, with bob and cem.
    fn new(level: ApplyLevel) -> Self {
        let mut group = Self { rows: MemoryRows::default(), now_ms: 1, level };
        let (kind, participants) = (ConversationKind::Group.into(), vec!["bob".into(), "cem".into()]);
        group.apply(Op::Create(Create { actor: actor("ann"), kind, participants, ..Create::default() }));
        group
    }

    fn apply(&mut self, op: Op) -> Outcome {
        self.rows.outcome(self.now_ms, self.level, &command::wrap("app".into(), "tea".into(), op))
    }

    fn add(&mut self, user: &'static str, id: u64, at_ms: u64) -> Outcome {
        let item = Some(item(format!("<{id}>")));
        self.apply(Op::Schedule(Schedule { actor: actor(user), item, at_ms, no: ID + id, ..Schedule::default() }))
    }

    fn cancel(&mut self, user: &'static str, schedule: Schedule) -> Outcome {
        self.apply(Op::Schedule(Schedule { actor: actor(user), cancel: true, ..schedule }))
    }

    /// The time, number and refusal of each timer.
    fn timers(&self) -> Vec<(u64, u64, u32)> {
        let timers = self.rows.rows.iter().filter_map(|(key, row)| {
            let (Row::Due(row), sub) = (row, key.name().sub) else { return None };
            Some((u64::from_be_bytes(*sub.first_chunk()?), u64::from_be_bytes(*sub.last_chunk()?), row.refused))
        });
        timers.collect()
    }

    /// Fires all due timers, the last one first.
    fn fire(&mut self) {
        for (at_ms, no, _) in self.timers().into_iter().rev() {
            self.apply(Op::Due(Due { at_ms, no, ..Due::default() }));
        }
    }

    fn counted(&mut self) -> u32 {
        let key = Entity::conversation("app", "tea").details();
        state::read::<DetailsRow>(&mut self.rows, &key).unwrap().unwrap().scheduled
    }
}

#[test]
fn a_full_conversation_leaves_each_user_a_share_and_a_ban_frees_it() {
    let (mut group, full) = (Group::new(LEVEL_5), Outcome::refused(Reason::TooManyScheduled));
    (0..1_000).for_each(|id| assert_eq!(group.add("bob", id, 9_000), Outcome::Done));
    assert_eq!(group.add("bob", 1_000, 9_000), full);
    (0..20).for_each(|id| assert_eq!(group.add("cem", id, 9_000), Outcome::Done));
    assert_eq!(group.add("cem", 20, 9_000), full);
    let restriction = Restriction::Ban.into();
    group.apply(Op::Restrict(Restrict { actor: actor("ann"), user: "bob".into(), restriction, ..Restrict::default() }));
    assert_eq!((group.add("cem", 20, 9_000), group.counted(), group.timers().len()), (Outcome::Done, 21, 1_021));
    group.now_ms = 9_000;
    group.apply(Op::Due(Due { at_ms: 9_000, no: 1, ..Due::default() }));
    assert_eq!(group.timers().last(), Some(&(MOST, 1, Reason::Banned as u32)));
    let all = || Schedule { user: "bob".into(), ..Schedule::default() };
    assert_eq!(group.cancel("cem", all()), Outcome::refused(Reason::PermissionDenied));
    assert_eq!((group.cancel("bob", all()), group.counted(), group.timers().len()), (Outcome::Done, 21, 21));
}

#[test]
fn slow_mode_keeps_the_order_of_times() {
    let mut group = Group::new(LEVEL_5);
    let permissions = Some(Permissions { slow_mode_s: Some(10), ..Permissions::default() });
    group.apply(Op::SetPermissions(SetPermissions { actor: actor("ann"), permissions, ..SetPermissions::default() }));
    for (id, at_ms) in [(4, 19_000), (3, 9_500), (9, 9_000), (2, 9_000)] {
        group.add("bob", id, at_ms);
    }
    for second in 9..60 {
        group.now_ms = second * 1_000;
        group.fire();
    }
    let sent: Vec<_> = group.rows.events.values().skip(4).map(|record| record[record.len() - 2]).collect();
    assert_eq!((sent, group.counted()), (b"9234".to_vec(), 0));
}

#[test]
fn messages_of_level_4_are_sent_and_cancelled_at_level_5() {
    let mut group = Group::new(LEVEL_4);
    (1..=4).for_each(|id| assert_eq!(group.add("bob", id, 9_000), Outcome::Done));
    group.level = LEVEL_5;
    assert_eq!((group.add("bob", 1, 9_000), group.counted()), (Outcome::Done, 4), "a repeat");
    let of = |id| Schedule { no: ID + id, ..Schedule::default() };
    let found = Some(FoundScheduled { user: "bob".into(), at_ms: 9_000 });
    assert_eq!(group.cancel("cem", Schedule { at_ms: 9_000, ..of(1) }), Outcome::refused(Reason::UnknownEvent));
    assert_eq!(group.cancel("bob", Schedule { at_ms: 9_000, ..of(1) }), Outcome::Done);
    assert_eq!(group.cancel("backend", Schedule { at_ms: 9_000, ..of(2) }), Outcome::Done);
    assert_eq!((group.cancel("ann", Schedule { found, ..of(3) }), group.counted()), (Outcome::Done, 1));
    group.now_ms = 9_000;
    group.fire();
    assert_eq!(group.timers(), [(MOST, ID + 3, Reason::CancelledByModerator as u32)]);
    assert_eq!((group.cancel("bob", of(3)), group.counted(), group.rows.events.len()), (Outcome::Done, 0, 4));
    assert!(group.rows.rows.keys().all(|key| !matches!(key.kind(), Some(Kind::Due | Kind::Scheduled))));
}

#[test]
fn a_key_or_number_of_level_4_is_a_repeat_and_one_of_level_5_covers_the_reply() {
    for (send_no, other) in [(0, Reason::ClientIdReused), (1, Reason::SendNoTaken)] {
        let send = |reply_to| {
            let client_key = (send_no == 0).then(|| ClientKey { client_id: "k".into(), first_try_ms: 0 });
            let items = vec![RunItem { reply_to, client_key, ..item("yes".into()) }];
            Op::SendRun(SendRun { actor: actor("ann"), send_no, items, ..SendRun::default() })
        };
        for level in [LEVEL_4, LEVEL_5] {
            let mut group = Group::new(level);
            assert!(matches!(group.apply(send(1)), Outcome::Accepted { repeat: false, .. }));
            group.level = LEVEL_5;
            assert!(matches!(group.apply(send(1)), Outcome::Accepted { repeat: true, .. }));
            let is_refused = matches!(group.apply(send(2)), Outcome::Refused { reason, .. } if reason == other);
            assert_eq!(is_refused, level == LEVEL_5);
        }
    }
}
