//! Tests of scheduled and vanishing messages on in-memory rows.

use stentor_proto::{
    ids::{Seq, UserId},
    internal::{Actor, ClientKey, Create, ErasedRow, Relate, RelatedRow, RunItem, Schedule, SetPermissions},
    record,
    v1::{ConversationKind, Details, Permissions, Relation, Role},
};

use super::*;
use crate::{
    apply::LEVEL,
    conversation::relate::relate,
    rows::MemoryRows,
    samples::{app, tea_id},
};

struct Tea(MemoryRows);

fn actor(user: &str) -> Option<Actor> {
    Some(command::actor(&UserId::new(user).unwrap(), None, false))
}

fn item(body: &'static str) -> RunItem {
    RunItem { body: body.into(), body_crc: crc32fast::hash(body.as_bytes()), ..RunItem::default() }
}

impl Tea {
    /// A group of ann and bob: two events.
    fn new() -> Self {
        let mut tea = Self(MemoryRows::default());
        let kind = ConversationKind::Group as i32;
        let create = Create { actor: actor("ann"), kind, participants: vec!["bob".into()], ..Create::default() };
        tea.at(0, &command::create(&app(), &tea_id(), create));
        tea
    }

    fn at(&mut self, now_ms: u64, command: &Command) -> Outcome {
        self.0.outcome(now_ms, LEVEL, command)
    }

    fn send(&mut self, now_ms: u64, vanish_after_ms: u64) -> u64 {
        let items = vec![RunItem { vanish_after_ms, ..item("x") }];
        let run = SendRun { actor: actor("ann"), items, ..SendRun::default() };
        let Outcome::Accepted { seq, .. } = self.at(now_ms, &command::send_run(&app(), &tea_id(), run)) else {
            panic!("refused")
        };
        seq.0
    }

    fn due(&self) -> Vec<(u64, u64)> {
        let number = |bytes: &[u8]| u64::from_be_bytes(bytes.try_into().unwrap());
        let due = self.0.rows.keys().filter(|key| key.kind() == Some(crate::key::Kind::Due));
        due.map(|key| {
            let parts = crate::key::Parts::of(key.as_bytes()).unwrap();
            (number(&parts.sub[..8]), number(&parts.sub[8..]))
        })
        .collect()
    }

    fn erased(&mut self) -> Vec<(u64, u64)> {
        let key = Entity::conversation("app", "tea").erased(Seq(0));
        let row = state::read::<ErasedRow>(&mut self.0, &key).unwrap().cloned().unwrap_or_default();
        row.parts.iter().map(|part| (part.from, part.to)).collect()
    }

    fn bodies(&self) -> Vec<String> {
        let body = |event: &Vec<u8>| {
            let length = u32::from_le_bytes(event[4..8].try_into().unwrap()) as usize;
            String::from_utf8_lossy(&event[event.len() - length..]).into_owned()
        };
        self.0.events.values().skip(2).map(body).collect()
    }
}

#[test]
fn messages_vanish_in_their_time_with_all_that_was_said_of_them() {
    let mut tea = Tea::new();
    let details = Some(Details { vanish_after_ms: Some(60_000), ..Details::default() });
    let change = stentor_proto::internal::ChangeDetails { actor: actor("ann"), details, ..Default::default() };
    let before = tea.send(1_000, 0);
    tea.at(1_000, &command::change_details(&app(), &tea_id(), change));
    let sent: Vec<u64> = [1_200, 1_700, 2_500].map(|now_ms| tea.send(now_ms, 0)).into();
    let own = tea.send(2_500, 10_000);
    assert_eq!(tea.due(), [(13_000, 0), (62_000, 0), (63_000, 0)], "one row for two messages");
    let header = record::header(tea.0.events.values().next_back().unwrap()).unwrap();
    assert_eq!(header.vanishes_ms, 13_000);
    let edit = Relate {
        actor: actor("ann"),
        author: "ann".into(),
        seq: sent[0],
        relation: Relation::Edit as i32,
        body: "y".into(),
        ..Relate::default()
    };
    tea.at(3_000, &relate(&app(), &tea_id(), edit));
    let untouched = tea.0.clone();
    tea.at(12_999, &due(&app(), &tea_id(), 13_000, 0));
    tea.at(13_000, &due(&app(), &tea_id(), 13_000, 7));
    assert!(tea.0 == untouched, "it is too early, or not there");
    tea.at(13_000, &due(&app(), &tea_id(), 13_000, 0));
    assert_eq!(tea.erased(), [(own, own)]);
    tea.at(99_000, &due(&app(), &tea_id(), 62_000, 0));
    assert_eq!((tea.erased(), tea.due()), (vec![(sent[0], sent[1]), (own, own + 1)], vec![(63_000, 0)]));
    assert!(before < sent[0], "what was sent before stays");
    let react = Relate { relation: Relation::Pinned as i32, seq: own, actor: actor("bob"), ..Relate::default() };
    assert_eq!(tea.at(99_000, &relate(&app(), &tea_id(), react)), Outcome::refused(Reason::UnknownEvent));
}

#[test]
fn a_reply_that_vanishes_counts_no_more_and_one_that_was_deleted_only_once() {
    let mut tea = Tea::new();
    let question = tea.send(1_000, 0);
    let mut replies = [(); 3].map(|()| {
        let items = vec![RunItem { vanish_after_ms: 10_000, reply_to: question, ..item("x") }];
        let run = SendRun { actor: actor("bob"), items, ..SendRun::default() };
        let Outcome::Accepted { seq, .. } = tea.at(1_000, &command::send_run(&app(), &tea_id(), run)) else {
            panic!("refused")
        };
        seq.0
    });
    replies.reverse();
    let count = |tea: &mut Tea| {
        let key = Entity::conversation("app", "tea").related(Seq(question));
        state::read::<RelatedRow>(&mut tea.0, &key).unwrap().map_or(0, |row| row.replies.len())
    };
    let relation = Relation::Deleted as i32;
    let (author, answers) = ("bob".into(), question);
    let delete = Relate { actor: actor("bob"), author, seq: replies[0], relation, answers, ..Relate::default() };
    tea.at(2_000, &relate(&app(), &tea_id(), delete));
    assert_eq!(count(&mut tea), 2);
    tea.at(11_000, &due(&app(), &tea_id(), 11_000, 0));
    assert_eq!((count(&mut tea), tea.due()), (0, vec![]));
}

#[test]
fn many_vanish_in_several_steps() {
    let parts = [Stay { from: 3, to: 102 }, Stay { from: 200, to: 500 }];
    let (now, later) = split(&parts);
    assert_eq!((now.len(), now[100], later), (256, 200, vec![Stay { from: 356, to: 500 }]));
}

#[test]
fn a_scheduled_message_is_sent_once_and_only_if_its_author_still_may() {
    let mut tea = Tea::new();
    let later = |user: &str, no: u64, at_ms: u64| {
        let schedule = Schedule { actor: actor(user), item: Some(item("later")), at_ms, no, ..Schedule::default() };
        command::schedule(&app(), &tea_id(), schedule)
    };
    for (command, reason) in [
        (later("eve", 1, 9_000), Reason::NotAParticipant),
        (later("ann", 1, 1_000), Reason::BadTime),
        (later("ann", 0, 9_000), Reason::Malformed),
    ] {
        assert_eq!(tea.at(1_000, &command), Outcome::refused(reason));
    }
    for command in [later("ann", 1, 9_000), later("ann", 1, 9_000), later("bob", 2, 9_000), later("ann", 3, 9_500)] {
        assert_eq!(tea.at(1_000, &command), Outcome::Done);
    }
    let cancel = |user: &str, no| {
        let schedule = Schedule { actor: actor(user), at_ms: 9_500, no, cancel: true, ..Schedule::default() };
        command::schedule(&app(), &tea_id(), schedule)
    };
    assert_eq!(tea.at(1_500, &cancel("bob", 3)), Outcome::refused(Reason::UnknownEvent));
    assert_eq!(tea.at(1_500, &cancel("ann", 3)), Outcome::Done);
    let bob = UserId::new("bob").unwrap();
    tea.at(2_000, &command::remove(&app(), &tea_id(), actor("ann").unwrap(), &bob));
    (0..2).for_each(|_| (1..=3).for_each(|no| drop(tea.at(9_000, &due(&app(), &tea_id(), 9_000, no)))));
    assert_eq!(tea.bodies(), ["", "later"]);
    assert_eq!(tea.due(), [(MOST, 2)], "bob can still see why his was not sent");
}

#[test]
fn what_is_refused_waits_for_its_author_and_slow_mode_only_delays() {
    let mut tea = Tea::new();
    let set = |permissions| {
        let set = SetPermissions { actor: actor("ann"), permissions: Some(permissions), ..SetPermissions::default() };
        command::set_permissions(&app(), &tea_id(), set)
    };
    for no in 1..=2 {
        let schedule =
            Schedule { actor: actor("bob"), item: Some(item("later")), at_ms: 9_000, no, ..Schedule::default() };
        tea.at(1_000, &command::schedule(&app(), &tea_id(), schedule));
    }
    tea.at(1_000, &set(Permissions { slow_mode_s: Some(10), ..Permissions::default() }));
    (1..=2).for_each(|no| drop(tea.at(9_000, &due(&app(), &tea_id(), 9_000, no))));
    assert_eq!((tea.due(), tea.bodies().len()), (vec![(19_000, 2)], 2));
    tea.at(10_000, &set(Permissions { send: Some(Role::Admin as i32), ..Permissions::default() }));
    tea.at(19_000, &due(&app(), &tea_id(), 19_000, 2));
    assert_eq!((tea.due(), tea.bodies().len()), (vec![(MOST, 2)], 3), "bob can see why it was not sent");
}

#[test]
fn what_was_taken_back_and_is_proposed_again_has_the_same_answer() {
    let mut tea = Tea::new();
    let schedule =
        Schedule { actor: actor("ann"), item: Some(item("later")), at_ms: 9_000, no: 1, ..Schedule::default() };
    tea.at(1_000, &command::schedule(&app(), &tea_id(), schedule));
    let client_key = Some(ClientKey { client_id: "1".into(), first_try_ms: 0 });
    let cancel = Schedule { actor: actor("ann"), at_ms: 9_000, no: 1, cancel: true, client_key, ..Schedule::default() };
    let cancel = command::schedule(&app(), &tea_id(), cancel);
    assert_eq!([1_000, 2_000].map(|now_ms| tea.at(now_ms, &cancel)), [Outcome::Done, Outcome::Done]);
}
