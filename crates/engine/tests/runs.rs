//! Tests that a run of sends equals the same sends one by one, in outcomes, rows, events and effects.

use crate::{app, model::flaky};

use bytes::{Bytes, BytesMut};
use proptest::prelude::*;
use stentor_engine::{
    apply::{self, Context},
    command,
    conversation::relate::relate,
    effect::{Applied, Outcome},
    rows::{MemoryRows, Row, Rows},
};
use stentor_proto::{
    ids::{ApplyLevel, ClientId, ConversationId, DeviceId, SendNo, StampMs, UserId},
    internal::{Actor, Command, Create, Relate, RunItem, Send, SendRun},
    reason::Reason,
    record,
    v1::{ConversationKind, Relation},
};

fn id() -> ConversationId {
    ConversationId::new("general").unwrap()
}

fn actor(name: &str) -> Actor {
    command::actor(&UserId::new(name).unwrap(), Some(&DeviceId::new("phone").unwrap()), false)
}

fn apply_at(rows: &mut impl Rows, stamp: u64, level: ApplyLevel, command: &Command) -> Applied {
    let (mut out, mut records) = (Applied::default(), BytesMut::new());
    let ctx = Context { stamp: StampMs(stamp), level, time_ms: 0 };
    apply::apply_command(rows, &ctx, &command::encode(command), &mut records, &mut out).unwrap();
    out
}

fn apply(rows: &mut impl Rows, stamp: u64, command: &Command) -> Applied {
    apply_at(rows, stamp, apply::LEVEL, command)
}

fn singles(run: &SendRun) -> impl Iterator<Item = Command> {
    (run.send_no..).zip(&run.items).map(|(send_no, item)| {
        let RunItem { kind, content_type, sent_at_ms, body, refused, .. } = item.clone();
        let SendRun { actor, done_no, session_no, .. } = run.clone();
        let send = Send {
            actor,
            send_no,
            done_no,
            session_no,
            kind,
            content_type,
            sent_at_ms,
            body,
            refused,
            ..Send::default()
        };
        command::send(&app(), &id(), send)
    })
}

fn item() -> impl Strategy<Value = RunItem> {
    // Bodies of which some are empty or too long, of kinds of which some do not exist.
    ((0..12i32).prop_map(|k| if k > 9 { k } else { 0 }), 0..7usize, any::<bool>()).prop_map(|(kind, bytes, typed)| {
        let content_type = if typed { "text/x" } else { "" }.into();
        let body = vec![b'x'; bytes].into();
        command::checked_item(RunItem { kind, content_type, sent_at_ms: bytes as u64, body, ..RunItem::default() }, 5)
    })
}

fn run() -> impl Strategy<Value = SendRun> {
    let items = prop::collection::vec(item(), 1..9);
    (0..3usize, 1..30u64, 0..30u64, 0..3u64, items).prop_map(|(who, send_no, done_no, session_no, items)| {
        let done_no = done_no.min(send_no - 1);
        SendRun { actor: Some(actor(["ann", "ann", "eve"][who])), send_no, done_no, session_no, items }
    })
}

fn run_command(run: SendRun) -> Command {
    command::send_run(&app(), &id(), run)
}

fn shard() -> MemoryRows {
    let mut rows = MemoryRows::default();
    let kind = ConversationKind::Group as i32;
    let create = Create { actor: Some(actor("ann")), kind, ..Create::default() };
    apply(&mut rows, 1, &command::create(&app(), &id(), create));
    rows
}

proptest! {
    #[test]
    fn a_run_comes_to_what_its_sends_come_to(exists: bool, runs in prop::collection::vec(run(), 1..12), listen: bool) {
        let mut alone = if exists { shard() } else { MemoryRows::default() };
        let mut together = flaky::Flaky::default();
        together.all = alone.clone();
        for (stamp, run) in (10..).zip(&runs) {
            let command = run_command(run.clone());
            prop_assert_eq!(command::check(&command), Ok(()));
            let (ctx, mut at_once) = (Context { stamp: StampMs(stamp), level: apply::LEVEL, time_ms: 0 }, Applied::default());
            together.apply(&ctx, &command::encode(&command), listen, &mut at_once);
            prop_assert_eq!(at_once.outcomes.len(), command::outcomes(&command));
            let mut expected = Applied::default();
            for command in singles(run) {
                let Applied { outcomes, effects } = apply(&mut alone, stamp, &command);
                expected.outcomes.extend(outcomes);
                expected.effects.extend(effects);
            }
            prop_assert_eq!(&at_once, &expected);
            prop_assert_eq!(&together.all, &alone);
            let spans = Outcome::spans(&at_once.outcomes);
            prop_assert_eq!(Outcome::from_spans(&spans), Some(at_once.outcomes));
        }
    }
}

fn plain(send_no: u64, bodies: &[&'static [u8]]) -> SendRun {
    let item = |body: &&'static [u8]| {
        command::checked_item(RunItem { body: Bytes::from_static(body), ..RunItem::default() }, 100)
    };
    let items = bodies.iter().map(item).collect();
    SendRun { actor: Some(actor("ann")), send_no, done_no: 0, session_no: 0, items }
}

#[test]
fn a_run_answers_as_one_span_and_a_repeat_of_it_the_same() {
    let mut rows = shard();
    let command = run_command(plain(1, &[b"a", b"b", b"c"]));
    let first = apply(&mut rows, 10, &command);
    assert_eq!((first.effects.len(), Outcome::spans(&first.outcomes).spans.len()), (3, 1));
    let again = apply(&mut rows, 20, &command);
    assert!(again.effects.is_empty());
    let repeated = |outcome: &Outcome| match outcome {
        Outcome::Accepted { seq, stamp: StampMs(10), repeat: true, .. } => seq.0,
        other => panic!("{other:?}"),
    };
    assert_eq!(again.outcomes.iter().map(repeated).collect::<Vec<_>>(), [2, 3, 4]);
    let other = run_command(plain(3, &[b"other", b"d"]));
    let taken = Outcome::Refused { reason: Reason::SendNoTaken, last: SendNo(3) };
    assert!(matches!(&apply(&mut rows, 30, &other).outcomes[..], [t, Outcome::Accepted { .. }] if *t == taken));
}

#[test]
fn a_damaged_or_senseless_run_is_found() {
    let good = plain(1, &[b"a", b"b"]);
    let check = |run: SendRun| command::check(&run_command(run));
    assert_eq!(check(good.clone()), Ok(()));
    let mut flipped = good.clone();
    flipped.items[1].body = Bytes::from_static(b"x");
    assert_eq!(check(flipped), Err(Reason::Damaged));
    assert_eq!(check(SendRun { items: vec![], ..good.clone() }), Err(Reason::Malformed));
    let mut keyed = good.clone();
    keyed.items[1].client_key = Some(command::client_key(&ClientId::new("k").unwrap(), 0));
    assert_eq!(check(keyed), Err(Reason::Malformed), "a client id has one result");
    assert_eq!(check(SendRun { send_no: 0, ..good.clone() }), Err(Reason::Malformed));
    assert_eq!(check(SendRun { send_no: u64::MAX, ..good.clone() }), Err(Reason::Malformed));
    assert_eq!(check(SendRun { done_no: 1, ..good.clone() }), Err(Reason::Malformed));
    assert_eq!(check(SendRun { items: vec![good.items[0].clone(); 1_000], ..good.clone() }), Err(Reason::Malformed));
    let mut refused = good.clone();
    refused.items[0].refused = Reason::BodyTooLarge as u32;
    assert_eq!(check(refused), Err(Reason::Malformed), "a refusal has no body");
    let device = Bytes::new();
    assert_eq!(check(SendRun { actor: Some(Actor { device, ..actor("ann") }), ..good }), Err(Reason::BadId));
}

/// Sends that are alone, with all that only such may have, as old logs have them and as they are proposed.
#[test]
fn a_send_that_is_alone_is_a_run_of_one() {
    let (mut old, mut new) = (shard(), shard());
    let item = |n: u64| RunItem {
        body: format!("{}", n / 3).into(),
        client_key: (!n.is_multiple_of(3))
            .then(|| command::client_key(&ClientId::new((n / 4).to_string()).unwrap(), 0)),
        expect_version: n.is_multiple_of(5).then_some(n % 2 + 1),
        expect_epoch: n.is_multiple_of(7).then_some(n % 2),
        ..RunItem::default()
    };
    let mut outcomes = std::collections::BTreeSet::new();
    for n in 0..200 {
        let items = vec![command::checked_item(item(n), 100)];
        // Some without a number, some again.
        let send_no = if n % 2 == 0 { 0 } else { n / 6 + 1 };
        let run = SendRun { actor: Some(actor("ann")), send_no, items, ..SendRun::default() };
        let RunItem { body, client_key, expect_version, expect_epoch, .. } = item(n);
        let actor = run.actor.clone();
        let send = Send { actor, send_no, body, client_key, expect_version, expect_epoch, ..Send::default() };
        let (before, now) = (command::send(&app(), &id(), send), run_command(run));
        assert_eq!([command::check(&before), command::check(&now)], [Ok(()); 2]);
        let first = apply(&mut old, n, &before);
        assert_eq!(first, apply(&mut new, n, &now), "{n}");
        assert_eq!(old, new);
        let told = match &first.outcomes[..] {
            [Outcome::Accepted { repeat, .. }] => format!("{repeat}"),
            [Outcome::Refused { reason, .. }] => reason.code().to_owned(),
            other => panic!("{other:?}"),
        };
        outcomes.insert(told);
    }
    let all = ["CLIENT_ID_REUSED", "SEND_NO_TAKEN", "WRONG_EPOCH", "WRONG_VERSION", "false", "true"];
    assert!(all.iter().all(|told| outcomes.contains(*told)), "{outcomes:?}");
}

#[test]
fn a_reply_names_an_event_that_is_there_or_comes_before_it_in_the_run() {
    let mut run = plain(1, &[b"a", b"b", b"c"]);
    // The conversation has one event; the run begins with the second.
    for (item, reply_to) in run.items.iter_mut().zip([1, 2, 4]) {
        item.reply_to = reply_to;
    }
    let mut rows = shard();
    let command = command::send_run(&app(), &id(), run.clone());
    let told = apply(&mut rows, 10, &command).outcomes;
    assert!(
        matches!(told[..], [Outcome::Accepted { .. }, Outcome::Accepted { .. }, Outcome::Refused { .. }]),
        "{told:?}"
    );
    assert_eq!(told[2], Outcome::Refused { reason: Reason::UnknownEvent, last: SendNo(3) });
    let about: Vec<_> = rows.events.values().map(|event| record::header(event).unwrap()).collect();
    let about: Vec<_> = about.iter().map(|header| (header.relation(), header.about_seq)).collect();
    assert_eq!(about, [(Relation::Unspecified, 0), (Relation::Reply, 1), (Relation::Reply, 2)]);
    let counted =
        |row: &Row| if let Row::Related(row) = row { Some((row.replies.len(), *row.replies.last()?)) } else { None };
    assert_eq!(rows.rows.values().filter_map(counted).collect::<Vec<_>>(), [(1, 2), (1, 3)]);
    // Old logs have repeats from gateways that dropped `reply_to`.
    run.items.iter_mut().for_each(|item| item.reply_to = 0);
    let plain = run_command(run);
    let again = apply(&mut rows, 20, &plain).outcomes;
    assert!(
        matches!(again[..2], [Outcome::Accepted { repeat: true, .. }, Outcome::Accepted { repeat: true, .. }]),
        "{again:?}"
    );
}

#[test]
fn messages_have_numbers_since_there_is_a_level_for_that() {
    let mut rows = shard();
    apply_at(&mut rows, 10, stentor_engine::rules::LEVEL_3, &run_command(plain(1, &[b"a"])));
    let mut run = plain(2, &[b"b", b"refused", b"c"]);
    run.items[1].expect_version = Some(9);
    apply(&mut rows, 10, &run_command(run));
    let (seq, relation, reaction) = (2, Relation::ReactionAdded as i32, "👍".into());
    let react = Relate { actor: Some(actor("ann")), seq, relation, reaction, ..Relate::default() };
    apply(&mut rows, 10, &relate(&app(), &id(), react));
    apply(&mut rows, 10, &run_command(plain(5, &[b"d"])));
    let numbers = rows.events.values().map(|event| record::header(event).unwrap().message_no);
    assert_eq!(numbers.collect::<Vec<_>>(), [0, 0, 1, 2, 0, 3]);
    let count = |row: &Row| if let Row::Conversation(row) = row { Some(row.messages) } else { None };
    assert_eq!(rows.rows.values().find_map(count), Some(3));
}

#[test]
fn before_their_level_there_are_no_runs() {
    let mut rows = shard();
    let before = rows.clone();
    let command = run_command(plain(1, &[b"a", b"b"]));
    let refused = vec![Outcome::refused(Reason::Malformed); 2];
    assert_eq!(apply_at(&mut rows, 10, ApplyLevel(2), &command).outcomes, refused);
    assert_eq!(rows, before);
}

#[test]
fn more_outcomes_than_a_run_has_are_none() {
    let accepted = Outcome::Accepted {
        seq: stentor_proto::ids::Seq(7),
        stamp: StampMs(1),
        repeat: false,
        version: stentor_proto::ids::Version(1),
    };
    let mut spans = Outcome::spans(&vec![accepted; 1]);
    assert_eq!(Outcome::from_spans(&spans).map(|all| all.len()), Some(1));
    spans.spans[0].more = 127;
    assert_eq!(Outcome::from_spans(&spans).map(|all| all.len()), Some(128));
    spans.spans[0].more = 128;
    assert_eq!(Outcome::from_spans(&spans), None);
    spans.spans[0].more = u32::MAX;
    assert_eq!(Outcome::from_spans(&spans), None);
}

/// What a row keeps beyond its answered numbers is nothing that anybody can tell.
#[test]
fn answered_results_leave_a_row_many_at_a_time() {
    let (mut new, mut old) = (shard(), shard());
    let command = |send_no: u64| {
        let send =
            Send { actor: Some(actor("ann")), send_no, done_no: send_no - 1, body: "x".into(), ..Send::default() };
        command::send(&app(), &id(), send)
    };
    for send_no in 1..=50 {
        let [one, other] = [(&mut new, stentor_engine::rules::LEVEL_3), (&mut old, ApplyLevel(2))]
            .map(|(rows, level)| apply_at(rows, 10, level, &command(send_no)));
        assert_eq!(one, other);
        let again = apply(&mut new, 10, &command(send_no.saturating_sub(1).max(1)));
        let expected = if send_no > 1 { Reason::DedupWindowPassed } else { continue };
        assert_eq!(again.outcomes, [Outcome::Refused { reason: expected, last: SendNo(send_no) }]);
    }
}
