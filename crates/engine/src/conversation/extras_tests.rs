//! Tests of custom fields, silent messages, predecessors and the setup of a conversation, on in-memory rows.

use stentor_proto::{
    ids::{ApplyLevel, ConversationId, Seq},
    internal::{Admission, ClientKey, Command, Create, CreateSetup, Join, Predecessor, SendRun},
    record,
    v1::{Details, EventHeader, Permissions},
};

use super::*;
use crate::{
    apply::LEVEL,
    command,
    effect::Outcome,
    key::Entity,
    rows::MemoryRows,
    rules::{LEVEL_4, LEVEL_5},
    samples::{app, tea_id},
};

fn actor(user: &'static str) -> Option<Actor> {
    Some(Actor { user: user.into(), device: "phone".into(), admin: false })
}

fn apply(rows: &mut MemoryRows, command: &Command, level: ApplyLevel) -> Result<u64, Reason> {
    match rows.outcome(1_000, level, command) {
        Outcome::Accepted { seq, .. } => Ok(seq.0),
        Outcome::Refused { reason, .. } => Err(reason),
        other => panic!("{other:?}"),
    }
}

fn create(setup: Option<CreateSetup>) -> Command {
    let (kind, setup) = (ConversationKind::Group as i32, setup.map(Box::new));
    command::create(&app(), &tea_id(), Create { actor: actor("ann"), kind, setup, ..Create::default() })
}

/// Ann's group, whose first message is event 2.
fn group() -> MemoryRows {
    let mut rows = MemoryRows::default();
    assert_eq!(apply(&mut rows, &create(None), LEVEL), Ok(1));
    rows
}

fn send(send_no: u64, item: RunItem) -> Command {
    let item = command::checked_item(RunItem { body: "hi".into(), ..item }, 100);
    let run = SendRun { actor: actor("ann"), send_no, items: vec![item], ..SendRun::default() };
    command::send_run(&app(), &tea_id(), run)
}

fn keyed(client_id: &'static str) -> RunItem {
    RunItem { client_key: Some(ClientKey { client_id: client_id.into(), first_try_ms: 0 }), ..RunItem::default() }
}

fn with_extras() -> [RunItem; 2] {
    [
        RunItem { fields: [("k".to_owned(), "secret".to_owned())].into(), ..keyed("k") },
        RunItem { silent: true, ..keyed("k") },
    ]
}

fn stored(rows: &MemoryRows, seq: u64) -> &[u8] {
    &rows.events[&(Entity::conversation("app", "tea"), Seq(seq))]
}

#[test]
fn level_4_refuses_extras_and_never_drops_them() {
    for item in with_extras() {
        let mut rows = group();
        assert_eq!(apply(&mut rows, &send(1, item), LEVEL_4), Err(Reason::Malformed));
    }
    assert_eq!(command::since(&create(Some(CreateSetup::default()))), LEVEL_5);
}

#[test]
fn both_kinds_of_key_cover_the_extras() {
    for item in with_extras() {
        let mut rows = group();
        assert_eq!(apply(&mut rows, &send(1, keyed("k")), LEVEL), Ok(2));
        assert_eq!(apply(&mut rows, &send(1, item.clone()), LEVEL), Err(Reason::SendNoTaken));
        assert_eq!(apply(&mut rows, &send(0, item), LEVEL), Err(Reason::ClientIdReused));
        let stricter = RunItem { needs_role: Role::Owner as i32, ..keyed("k") };
        assert_eq!(apply(&mut rows, &send(1, stricter), LEVEL), Ok(2), "the policy is not part of the request");
    }
}

#[test]
fn a_send_waits_for_its_predecessor() {
    let mut rows = group();
    let after = Some(Box::new(Predecessor { user: "ann".into(), client_id: "b/0".into() }));
    let (first, second) = (send(0, keyed("b/0")), send(0, RunItem { after, ..keyed("b/1") }));
    let outcomes = [&second, &first, &second, &second].map(|command| apply(&mut rows, command, LEVEL));
    assert_eq!(outcomes, [Err(Reason::OutOfOrder), Ok(2), Ok(3), Ok(3)]);
}

#[test]
fn a_silent_message_takes_no_message_number() {
    let mut rows = group();
    let numbers = [false, true, false].map(|silent| {
        let seq = apply(&mut rows, &send(0, RunItem { silent, ..RunItem::default() }), LEVEL).unwrap();
        let EventHeader { message_no, .. } = record::header(stored(&rows, seq)).unwrap();
        message_no
    });
    assert_eq!(numbers, [1, 1, 2]);
}

#[test]
fn an_erased_record_has_no_fields() {
    let (mut rows, [item, _]) = (group(), with_extras());
    let seq = apply(&mut rows, &send(0, item), LEVEL).unwrap();
    let has_secret = |record: &[u8]| record.windows(6).any(|bytes| bytes == b"secret");
    assert!(has_secret(stored(&rows, seq)));
    assert!(!has_secret(&record::without_content(stored(&rows, seq)).unwrap()));
}

#[test]
fn a_stranger_cannot_take_over_an_empty_public_group() {
    let (mut rows, app, id) = (MemoryRows::default(), app(), tea_id());
    let permissions = Some(Permissions { public: Some(true), ..Permissions::default() });
    apply(&mut rows, &create(Some(CreateSetup { permissions, ..CreateSetup::default() })), LEVEL).unwrap();
    let leave = command::remove(&app, &id, actor("ann").unwrap(), &UserId::new("ann").unwrap());
    apply(&mut rows, &leave, LEVEL).unwrap();
    let join = command::join(&app, &id, Join { actor: actor("eve"), public: true, ..Join::default() });
    assert_eq!(apply(&mut rows, &join, LEVEL), Err(Reason::PermissionDenied));
}

#[test]
fn a_message_request_has_no_silent_messages_and_no_details() {
    let (app, id) = (app(), ConversationId::new("direct/ann/bob").unwrap());
    let request = |setup: Option<CreateSetup>| {
        let create = Create {
            actor: actor("ann"),
            kind: ConversationKind::Direct as i32,
            participants: vec!["bob".into()],
            admissions: [("bob".to_owned(), Admission::Invite as i32)].into(),
            setup: setup.map(Box::new),
            ..Create::default()
        };
        command::create(&app, &id, create)
    };
    let silent = |user: &'static str| {
        let item = command::checked_item(RunItem { body: "hi".into(), silent: true, ..RunItem::default() }, 100);
        command::send_run(&app, &id, SendRun { actor: actor(user), items: vec![item], ..SendRun::default() })
    };
    let details = Some(Details { title: Some("Buy now".into()), ..Details::default() });
    let titled = request(Some(CreateSetup { details, ..CreateSetup::default() }));
    let (mut rows, pending) = (MemoryRows::default(), Err(Reason::MessageRequestPending));
    let commands = [titled, request(None), silent("ann"), silent("bob"), silent("ann")];
    assert_eq!(commands.map(|command| apply(&mut rows, &command, LEVEL)), [pending, Ok(1), pending, Ok(3), Ok(4)]);
}
