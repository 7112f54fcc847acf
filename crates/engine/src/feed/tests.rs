//! Tests the feed's rows through `apply`. The model in `raft-store/tests/operations/feed.rs` covers all operations.

mod splits;
mod users;

use bytes::Bytes;
use stentor_proto::{
    internal::{
        Actor, ChangeFeed, Clear, ClientKey, Command, ConversationRow, Create, DeleteConversation, Due, Expire,
        FeedNote, FeedProgress, Purge, Restore, RestoredRow, RunItem, SendRun, TrimFeed, command::Op,
    },
    reason::Reason,
    v1::{ConversationKind, FeedEntryKind as Entry},
};

use super::*;
use crate::{
    apply::LEVEL,
    command,
    effect::Outcome,
    rows::{MemoryRows, Row},
    samples::app,
};

#[derive(Default, Clone)]
struct Shard {
    rows: MemoryRows,
    now_ms: u64,
    sent: u64,
}

fn keys() -> Keys {
    Keys::new(0, "app")
}

fn ann() -> Option<Actor> {
    Some(Actor { user: "ann".into(), device: "phone".into(), ..Actor::default() })
}

fn note(key: impl ToString, value: &'static str) -> FeedNote {
    FeedNote { key: key.to_string().into(), value: value.into() }
}

impl Shard {
    /// With the group `tea`, and then the consumer `one`.
    fn new() -> Self {
        let mut shard = Self { now_ms: 1_000, ..Self::default() };
        shard.create("tea");
        assert_eq!(shard.change("one", ""), Outcome::Done);
        shard
    }

    fn apply_at(&mut self, level: ApplyLevel, command: &Command) -> Outcome {
        self.rows.outcome(self.now_ms, level, command)
    }

    fn apply(&mut self, target: &'static str, op: Op) -> Outcome {
        self.apply_at(LEVEL, &command::wrap("app".into(), target.into(), op))
    }

    fn create(&mut self, id: &'static str) {
        let create = Create { actor: ann(), kind: ConversationKind::Group as i32, ..Create::default() };
        self.apply(id, Op::Create(create)).into_result().unwrap();
    }

    fn send(&mut self, count: usize, vanish_after_ms: u64) {
        let item = command::checked_item(RunItem { body: "secret".into(), vanish_after_ms, ..RunItem::default() }, 99);
        let (done_no, items) = (self.sent, vec![item; count]);
        let run = SendRun { actor: ann(), send_no: done_no + 1, done_no, items, ..SendRun::default() };
        self.sent += count as u64;
        self.apply("tea", Op::SendRun(run)).into_result().unwrap();
    }

    fn change(&mut self, open: &str, close: &str) -> Outcome {
        self.apply("", Op::ChangeFeed(ChangeFeed { open: open.into(), close: close.into(), progress: Vec::new() }))
    }

    fn save(&mut self, position: Option<u64>, rewind: bool, notes: Vec<FeedNote>) -> Outcome {
        let progress =
            vec![FeedProgress { consumer: "one".into(), position, rewind, notes, ..FeedProgress::default() }];
        self.apply("", Op::ChangeFeed(ChangeFeed { progress, ..ChangeFeed::default() }))
    }

    fn feed(&self) -> FeedRow {
        if let Some(Row::Feed(row)) = self.rows.rows.get(&keys().head()) { (**row).clone() } else { FeedRow::default() }
    }

    fn consumers(&self) -> FeedConsumersRow {
        let Some(Row::FeedConsumers(row)) = self.rows.rows.get(&keys().consumers()) else { panic!("no consumers") };
        row.clone()
    }

    fn pages(&self) -> Vec<FeedPageRow> {
        let pages = self.rows.rows.values().map(|row| if let Row::FeedPage(page) = row { Some(page) } else { None });
        pages.flatten().cloned().collect()
    }

    fn notes(&self) -> Vec<RowKey> {
        self.rows.rows.keys().filter(|key| key.kind() == Some(Kind::FeedNote)).cloned().collect()
    }

    /// Start, kind and seqs of all spans after a position.
    fn read(&self, after: u64) -> Vec<(u64, Entry, u64, u64)> {
        let pages: Vec<FeedPageRow> = self.pages().into_iter().chain(self.feed().open).collect();
        let all = pages.iter().flat_map(|page| spans(page, after)).map(Result::unwrap);
        all.map(|span| (span.start, span.kind, span.from_seq, span.to_seq)).collect()
    }

    fn expire(&mut self, cutoff_ms: u64) {
        let trim = expired(&self.feed(), &self.pages(), true, cutoff_ms);
        assert_eq!(self.apply("", Op::TrimFeed(trim)), Outcome::Done);
    }
}

#[test]
fn a_feed_begins_with_its_first_consumer_and_holds_no_text() {
    let mut shard = Shard::new();
    shard.send(3, 0);
    shard.send(1, 0);
    assert_eq!(shard.read(0), [(0, Entry::Event, 2, 4), (3, Entry::Event, 5, 5)]);
    assert_eq!(shard.read(2), [(2, Entry::Event, 4, 4), (3, Entry::Event, 5, 5)]);
    assert!(!Row::from(shard.feed()).message().windows(6).any(|bytes| bytes == b"secret"));
    assert_eq!([shard.change("one", ""), shard.change("all", "")], [Outcome::Done, Outcome::Done]);
    let saved: Vec<_> = shard.consumers().consumers.into_iter().map(|it| (it.name, it.saved)).collect();
    assert_eq!(saved, [("all".to_owned(), 4), ("one".to_owned(), 0)]);
    assert_eq!(RowKey::feed(0, "app"), keys().head());
}

#[test]
fn another_app_and_an_older_level_add_nothing() {
    let mut shard = Shard::new();
    let (before, kind) = (shard.feed(), ConversationKind::Group as i32);
    let create = |app: &'static str| {
        command::wrap(app.into(), "new".into(), Op::Create(Create { actor: ann(), kind, ..Create::default() }))
    };
    shard.apply_at(LEVEL, &create("other")).into_result().unwrap();
    shard.apply_at(ApplyLevel(4), &create("app")).into_result().unwrap();
    let open = command::change_feed(&app(), ChangeFeed { open: "two".into(), ..ChangeFeed::default() });
    assert_eq!(shard.apply_at(ApplyLevel(4), &open), Outcome::refused(Reason::Malformed));
    assert_eq!(shard.feed(), before);
    assert_eq!(
        shard.rows.rows.keys().filter(|key| key.kind().and_then(Kind::class) == Some(crate::key::Class::Feed)).count(),
        2
    );
}

#[test]
fn changes_without_an_event_have_entries_and_an_id_that_is_used_again_has_new_seqs() {
    let mut shard = Shard::new();
    shard.send(2, 5_000);
    shard.now_ms = 6_000;
    shard.apply("tea", Op::Due(Due { at_ms: 6_000, ..Due::default() }));
    (0..2).for_each(|_| {
        drop(shard.apply("tea", Op::Expire(Expire { first_seq: 3, rows: Vec::new(), commits: Vec::new() })))
    });
    shard.apply("tea", Op::Clear(Clear { actor: ann(), for_everybody: true, client_key: None }));
    let client_key = Some(ClientKey { client_id: "k".into(), first_try_ms: 0 });
    shard.apply("tea", Op::DeleteConversation(DeleteConversation { actor: ann(), client_key }));
    let rows = vec![Entity::conversation("app", "tea").participant("ann").name()];
    shard.apply("tea", Op::Purge(Purge { seq: 5, rows, last: true }));
    shard.create("tea");
    let wanted = [
        (2, Entry::Erased, 2, 3),
        (3, Entry::Expired, 1, 2),
        (4, Entry::Expired, 3, 3),
        (5, Entry::Event, 4, 4),
        (6, Entry::Expired, 4, 5),
        (7, Entry::Event, 6, 6),
    ];
    assert_eq!(shard.read(2), wanted);
}

#[test]
fn a_restored_conversation_is_one_entry_when_it_becomes_visible() {
    let mut source = Shard::new();
    source.send(3, 0);
    let records: Vec<Bytes> = source.rows.events.values().map(|event| event.clone().into()).collect();
    let head = Row::from(ConversationRow { kind: 2, first_seq: 1, next_seq: 5, ..ConversationRow::default() });
    let rows = vec![RestoredRow { kind: Kind::Conversation as u32, sub: Bytes::new(), value: head.message().into() }];
    let mut shard = Shard::default();
    shard.change("one", "");
    assert_eq!(shard.apply("tea", Op::Restore(Restore { first_seq: 1, records, ..Restore::default() })), Outcome::Done);
    assert_eq!(shard.read(0), []);
    let last = Restore { rows, leap: true, ..Restore::default() };
    (0..2).for_each(|_| assert_eq!(shard.apply("tea", Op::Restore(last.clone())), Outcome::Done));
    assert_eq!(shard.read(0), [(0, Entry::Restored, 1, 4)]);
}

#[test]
fn pages_close_by_size_and_by_age_and_expire_in_order() {
    let mut shard = Shard::new();
    (0..1_000).for_each(|_| shard.send(1, 0));
    assert_eq!(shard.pages().len(), 2);
    assert!(shard.pages().iter().all(|page| (4_096..4_120).contains(&page.refs.len())));
    shard.now_ms += 3_600_000;
    shard.send(1, 0);
    let wanted: Vec<_> = (0..=1_000).map(|start| (start, Entry::Event, start + 2, start + 2)).collect();
    assert_eq!((shard.pages().len(), shard.read(0)), (3, wanted));
    let early = TrimFeed { rows: vec![keys().page(1_000).name(), keys().head().name()], ..TrimFeed::default() };
    shard.apply("", Op::TrimFeed(early));
    shard.expire(1_000);
    assert_eq!((shard.pages().len(), oldest_ms(&shard.feed(), shard.pages().first())), (3, Some(1_000)));
    shard.expire(1_001);
    assert_eq!((shard.feed().first, shard.read(0).len()), (1_000, 1));
    // An entry comes between the leader's read and its command.
    let late = expired(&shard.feed(), &[], true, u64::MAX);
    shard.send(1, 0);
    shard.apply("", Op::TrimFeed(late));
    assert_eq!((shard.feed().first, shard.read(1_001)), (1_001, vec![(1_001, Entry::Event, 1_003, 1_003)]));
    shard.expire(u64::MAX);
    assert_eq!((shard.feed().first, total(&shard.feed()), oldest_ms(&shard.feed(), None)), (1_002, 1_002, None));
}

#[test]
fn a_position_moves_back_only_by_a_rewind_and_never_beyond_the_head() {
    let mut shard = Shard::new();
    shard.send(5, 0);
    for (position, rewind, saved) in [(4, false, 4), (2, false, 4), (1, true, 1)] {
        assert_eq!(shard.save(Some(position), rewind, Vec::new()), Outcome::Done);
        assert_eq!(shard.consumers().consumers[0].saved, saved);
    }
    let before = shard.rows.clone();
    assert_eq!(shard.save(Some(6), false, vec![note("a", "x")]), Outcome::refused(Reason::CursorBeyondHead));
    assert!(shard.rows == before);
    shard.expire(u64::MAX);
    shard.save(Some(0), true, Vec::new());
    assert_eq!(shard.consumers().consumers[0].saved, 5);
}

#[test]
fn positions_that_a_rescue_may_have_lost_are_not_used_again() {
    const FLOOR: u64 = 1 << 32;
    let mut shard = Shard::new();
    shard.send(2, 0);
    shard.apply_at(LEVEL, &command::raise_seq_floor(FLOOR));
    assert_eq!(shard.save(Some(40), false, Vec::new()), Outcome::Done, "a consumer has read lost entries");
    shard.send(1, 0);
    assert_eq!(shard.read(0), [(0, Entry::Event, 2, 3), (FLOOR, Entry::Event, FLOOR, FLOOR)]);
    assert_eq!(shard.read(40), [(FLOOR, Entry::Event, FLOOR, FLOOR)]);
    assert_eq!((head(&shard.feed(), FLOOR), total(&shard.feed())), (FLOOR + 1, 3));
}

#[test]
fn the_last_consumer_takes_pages_and_notes_with_it() {
    let mut shard = Shard::new();
    (0..500).for_each(|_| shard.send(1, 0));
    shard.save(None, false, vec![note("a", "x"), note("b", "x"), note("a", ""), note("c", "")]);
    assert_eq!((shard.consumers().consumers[0].notes, shard.notes()), (1, vec![keys().note(1, b"b")]));
    shard.change("", "one");
    shard.send(1, 0);
    assert_eq!(shard.save(None, false, Vec::new()), Outcome::refused(Reason::UnknownConsumer));
    assert_eq!((total(&shard.feed()), oldest_ms(&shard.feed(), shard.pages().first())), (500, Some(0)));
    shard.change("one", "");
    shard.save(None, false, vec![note("b", "y")]);
    shard.expire(0);
    let rows = shard.notes().iter().map(RowKey::name).collect();
    shard.apply("", Op::TrimFeed(TrimFeed { rows, purged: 1, ..TrimFeed::default() }));
    assert_eq!((shard.read(0), shard.notes()), (vec![], vec![keys().note(2, b"b")]));
    assert_eq!((shard.consumers().consumers[0].saved, shard.consumers().closed), (500, vec![]));
}

#[test]
fn consumers_and_notes_are_bounded() {
    let mut shard = Shard::new();
    for thousand in 0..MAX_NOTES / 1_000 {
        let notes = (0..1_000).map(|n| note(thousand * 1_000 + n, "x")).collect();
        assert_eq!(shard.save(None, false, notes), Outcome::Done);
    }
    assert_eq!(shard.save(None, false, vec![note("more", "x")]), Outcome::refused(Reason::TooManyNotes));
    assert_eq!(shard.save(None, false, vec![note("more", "x"), note(7, ""), note(8, "y")]), Outcome::Done);
    assert_eq!(shard.save(None, false, vec![note("k".repeat(513), "")]), Outcome::refused(Reason::Malformed));
    (1..MAX_CONSUMERS).for_each(|n| assert_eq!(shard.change(&n.to_string(), ""), Outcome::Done));
    assert_eq!(shard.change("more", ""), Outcome::refused(Reason::TooManyConsumers));
    for name in ["", "a\nb", "x".repeat(MAX_NAME_BYTES + 1).as_str()] {
        assert_eq!(shard.change(name, ""), Outcome::refused(Reason::BadId));
    }
}
