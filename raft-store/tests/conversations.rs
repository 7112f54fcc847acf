//! The conversation index, and heads that are not in memory: what is found, and how many reads that takes.

use std::{collections::BTreeSet, path::Path, sync::Arc};

use openraft::{EntryPayload, RaftSnapshotBuilder, storage::RaftStateMachine};
use stentor_engine::{
    apply, command,
    conversation::relate::relate,
    dedup::client_id::key_of,
    key::{Entity, Kind, Parts, RowKey},
    rows::Row,
};
use stentor_proto::{
    Bytes,
    bundle::Builder,
    ids::{AppId, ClientId, ConversationId, DeviceId, Seq, ShardId, StampMs, UserId},
    internal::{
        Actor, ChangeDetails, Command, Create, ForgetParticipant, ForgetRows, Hold, Relate, Restore, RestoredRow,
        Restrict, Send, forget::Step,
    },
    record,
    v1::{ConversationKind, Details, Relation, Restriction},
};
use stentor_raft_store::{
    MemoryDisk, StoreConfig,
    log::wire::log_id,
    open_in_memory,
    types::{BundleBytes, RaftLogEntry},
};

use crate::{
    on_both,
    support::{Place, Quiet, Replica, SLOTS, app, config, open_twin, received, simulate},
};

on_both!(
    conversations_are_found_in_memory_on_disk_and_after_a_snapshot,
    retention_visits_only_what_is_due,
    a_restored_conversation_is_indexed_once_it_is_whole,
);

/// The cutoff of this retention moves in steps of 1 s.
const RETENTION_MS: u64 = 32_000;
const NONE: [&str; 0] = [];

fn id(id: &str) -> ConversationId {
    ConversationId::new(id).unwrap()
}

fn actor(user: &str, admin: bool) -> Option<Actor> {
    Some(command::actor(&UserId::new(user).unwrap(), Some(&DeviceId::new("phone").unwrap()), admin))
}

fn create_in(app: &AppId, conversation: &str, owner: &str) -> Command {
    let create = Create { actor: actor(owner, false), kind: ConversationKind::Group as i32, ..Create::default() };
    command::create(app, &id(conversation), create)
}

fn create(conversation: &str, owner: &str) -> Command {
    create_in(&app(), conversation, owner)
}

fn send(conversation: &str, send: Send) -> Command {
    command::send(&app(), &id(conversation), Send { body: "hello".into(), ..send })
}

fn message(conversation: &str) -> Command {
    send(conversation, Send { actor: actor("ann", false), ..Send::default() })
}

fn retain(conversation: &str, retention_ms: u64) -> Command {
    let details = Some(Details { retention_ms: Some(retention_ms), ..Details::default() });
    let change = ChangeDetails { actor: actor("ann", false), details, ..ChangeDetails::default() };
    command::change_details(&app(), &id(conversation), change)
}

fn hold(conversation: &str, release: bool) -> Command {
    command::hold(&app(), &id(conversation), Hold { actor: actor("operator", true), release })
}

fn expire(conversation: &str, first: u64) -> Command {
    command::expire(&app(), &id(conversation), Seq(first), Vec::new())
}

async fn started(store: &stentor_raft_store::Store) -> Replica {
    let mut replica = Replica::open(store, 1, SLOTS).await;
    replica.write(0..1).await;
    replica
}

/// Applies the commands as one entry.
async fn propose(replica: &mut Replica, at_ms: u64, commands: impl IntoIterator<Item = Command>) {
    let mut bundle = Builder::new();
    for command in commands {
        bundle.push(&command::encode(&command));
    }
    let payload = EntryPayload::Normal(BundleBytes::new(bundle.finish(apply::LEVEL, StampMs(at_ms))));
    let entry = RaftLogEntry { log_id: log_id(1, replica.applied_index().await.unwrap() + 1), payload };
    replica.append(vec![entry.clone()]).await;
    replica.apply(vec![entry]).await;
}

async fn checkpoint(replica: &mut Replica) {
    replica.checkpoint().await;
    replica.shard.reader.verify().await.unwrap();
}

/// All ids with a prefix, read in pages of two.
async fn listed(replica: &Replica, prefix: &str) -> Vec<String> {
    let mut ids = Vec::new();
    loop {
        let page = replica.shard.reader.conversations("app", prefix, ids.last(), 2).await.unwrap();
        if page.is_empty() {
            return ids.iter().map(ToString::to_string).collect();
        }
        assert!(page.len() <= 2);
        ids.extend(page);
    }
}

async fn conversations_of(replica: &Replica, user: &str) -> Vec<String> {
    let mut ids = Vec::new();
    while let Some(next) = replica.shard.reader.next_conversation_of("app", user, ids.last()).await.unwrap() {
        ids.push(next);
    }
    assert!(ids.is_sorted_by_key(|id| Entity::conversation("app", id.as_str())));
    ids.sort_unstable();
    ids.iter().map(ToString::to_string).collect()
}

/// The conversations that a round of retention visits.
async fn visited(replica: &Replica, app_retention_ms: u64, now_ms: u64) -> Vec<String> {
    let idle = (0..2_000).map(|number| (Bytes::from(format!("z{number}")), 1));
    let retentions = idle.chain([(Bytes::from("app"), app_retention_ms)]).collect();
    let mut empty_pages = 0;
    let (mut expiring, mut ids) = (replica.shard.reader.expiring(&retentions, now_ms), BTreeSet::new());
    while let Some(heads) = expiring.next_page().await.unwrap() {
        empty_pages += usize::from(heads.is_empty());
        assert!(empty_pages < 10, "apps without events are read one by one");
        ids.extend(heads.iter().map(|key| Parts::of(key.as_bytes()).unwrap().id.escape_ascii().to_string()));
    }
    ids.into_iter().collect()
}

async fn assert_found(replica: &Replica) {
    assert_eq!(listed(replica, "").await, ["a", "b", "b1", "b22", "b3", "c", "left"]);
    assert_eq!(listed(replica, "b").await, ["b", "b1", "b22", "b3"]);
    assert_eq!(listed(replica, "b4").await, NONE);
    assert_eq!(replica.shard.reader.conversations("app", "b", Some(&id("c")), 9).await.unwrap(), []);
    assert_eq!(replica.shard.reader.conversations("app", "c", Some(&id("a")), 9).await.unwrap(), [id("c")]);
    // By a participant row, a send state, a client id, a ban, and as a former participant.
    assert_eq!(conversations_of(replica, "bob").await, ["a", "b", "b1", "b3", "left"]);
    assert_eq!(conversations_of(replica, "bo").await, NONE);
    replica.shard.reader.verify().await.unwrap();
}

async fn conversations_are_found_in_memory_on_disk_and_after_a_snapshot(place: fn() -> Place) {
    let (first, second) = (place(), place());
    let store = first.open();
    let mut replica = started(&store).await;
    let bob = UserId::new("bob").unwrap();
    let forget = |conversation, step| command::forget(&app(), &id(conversation), &bob, step);
    let leave = |conversation| forget(conversation, Step::Leave(ForgetParticipant::default()));
    let stranger = create_in(&AppId::new("ap").unwrap(), "pb", "bob");
    let numbered = send("b", Send { actor: actor("bob", true), send_no: 1, ..Send::default() });
    let commands = [create("a", "bob"), create("b", "ann"), create("c", "bob"), create("left", "bob"), stranger];
    propose(&mut replica, 1_000, commands.into_iter().chain([numbered, leave("left")])).await;
    checkpoint(&mut replica).await;
    assert_eq!(conversations_of(&replica, "bob").await, ["a", "b", "c", "left"]);

    // Frozen rows hide entries on disk, and dirty rows hide frozen ones.
    let erase = |conversation| {
        let rows = vec![Entity::conversation("app", conversation).participant("bob").name()];
        [leave(conversation), forget(conversation, Step::Rows(ForgetRows { rows }))]
    };
    let client_key = Some(command::client_key(&ClientId::new("k").unwrap(), 1_000));
    let keyed = send("b1", Send { actor: actor("bob", true), client_key, ..Send::default() });
    propose(&mut replica, 1_000, [create("b1", "ann"), keyed, create("b22", "bob")]).await;
    propose(&mut replica, 1_000, erase("c")).await;
    let cut = replica.shard.machine.try_create_snapshot_builder(false).await.unwrap();
    let restriction = Restriction::Ban as i32;
    let ban = Restrict { actor: actor("ann", false), user: "bob".into(), restriction, ..Restrict::default() };
    propose(&mut replica, 1_000, [create("b3", "ann"), command::restrict(&app(), &id("b3"), ban)]).await;
    propose(&mut replica, 1_000, erase("b22")).await;
    assert_found(&replica).await;
    drop(cut);
    assert_found(&replica).await;
    replica.shard.machine.try_create_snapshot_builder(false).await.unwrap().build_snapshot().await.unwrap();
    assert_found(&replica).await;
    store.close().await;
    drop((replica, store));

    let store = first.open();
    let mut replica = Replica::open(&store, 1, SLOTS).await;
    assert_found(&replica).await;

    // A snapshot replaces the receiver's index.
    let other = second.open();
    let mut follower = started(&other).await;
    propose(&mut follower, 1_000, [create("b0", "bob")]).await;
    checkpoint(&mut follower).await;
    let (meta, rows) = received(&mut replica, &other).await;
    follower.shard.machine.install_snapshot(&meta, rows).await.unwrap();
    assert_found(&follower).await;
}

/// Applies a change that retention must notice both before and after its checkpoint.
async fn assert_noticed(replica: &mut Replica, at_ms: u64, change: Command, conversation: &str) {
    propose(replica, at_ms, [change]).await;
    assert!(visited(replica, RETENTION_MS, 999_000).await.iter().any(|id| id == conversation));
    checkpoint(replica).await;
    assert!(visited(replica, RETENTION_MS, 999_000).await.iter().any(|id| id == conversation));
}

async fn retention_visits_only_what_is_due(place: fn() -> Place) {
    let place = place();
    let store = place.open();
    let mut replica = started(&store).await;
    let stranger = create_in(&AppId::new("other").unwrap(), "foreign", "ann");
    propose(&mut replica, 10_000, ["old", "own", "held"].map(|id| create(id, "ann"))).await;
    propose(&mut replica, 10_000, [retain("own", RETENTION_MS), hold("held", false), stranger]).await;
    propose(&mut replica, 50_000, [create("young", "ann"), message("old")]).await;
    assert_eq!(visited(&replica, 0, 43_000).await, ["own"]);
    checkpoint(&mut replica).await;
    assert_eq!(visited(&replica, 0, 42_999).await, NONE);
    assert_eq!(visited(&replica, 0, 43_000).await, ["own"]);
    assert_eq!(visited(&replica, RETENTION_MS, 42_999).await, NONE);
    assert_eq!(visited(&replica, RETENTION_MS, 43_000).await, ["old", "own"]);
    assert_eq!(visited(&replica, RETENTION_MS, 83_000).await, ["old", "own", "young"]);

    propose(&mut replica, 50_000, [message("old"), message("young")]).await;
    assert_eq!(visited(&replica, RETENTION_MS, 42_999).await, NONE, "a message does not make its conversation due");
    propose(&mut replica, 50_000, [retain("own", 10 * RETENTION_MS), expire("old", 2)]).await;
    checkpoint(&mut replica).await;
    assert_eq!(visited(&replica, 0, 300_000).await, NONE);
    assert_eq!(visited(&replica, RETENTION_MS, 82_999).await, ["own"]);
    assert_noticed(&mut replica, 50_000, hold("held", true), "held").await;

    // A conversation without events leaves the index until its next message.
    propose(&mut replica, 50_000, [expire("old", 4)]).await;
    checkpoint(&mut replica).await;
    assert_eq!(visited(&replica, RETENTION_MS, 999_000).await, ["held", "own", "young"]);
    assert_noticed(&mut replica, 60_000, message("old"), "old").await;

    propose(&mut replica, 60_000, [retain("young", RETENTION_MS)]).await;
    assert_eq!(visited(&replica, 0, 83_000).await, ["young"]);
    checkpoint(&mut replica).await;
    assert_eq!(visited(&replica, 0, 83_000).await, ["young"]);
}

async fn a_restored_conversation_is_indexed_once_it_is_whole(place: fn() -> Place) {
    let places = (place(), place());
    let stores = (places.0.open(), places.1.open());
    let (mut source, mut replica) = (started(&stores.0).await, started(&stores.1).await);
    propose(&mut source, 10_000, [create("tea", "ann"), message("tea")]).await;
    let (tea, reader) = (Entity::conversation("app", "tea"), &source.shard.reader);
    let records = reader.events(&tea, Seq(1), Seq(2), usize::MAX).await.unwrap();
    let row = async |key: RowKey| {
        let value = reader.row(&key).await.unwrap().unwrap().message().into();
        RestoredRow { kind: key.name().kind, sub: key.name().sub, value }
    };
    let restore = |part| command::restore(&app(), &id("tea"), part);
    let events = Restore { first_seq: 1, records, rows: vec![row(tea.participant("ann")).await], ..Restore::default() };
    propose(&mut replica, 20_000, [restore(events)]).await;
    assert!(listed(&replica, "").await.is_empty() && visited(&replica, RETENTION_MS, 999_000).await.is_empty());
    checkpoint(&mut replica).await;
    assert!(listed(&replica, "").await.is_empty() && visited(&replica, RETENTION_MS, 999_000).await.is_empty());
    let head = Restore { rows: vec![row(tea.head()).await], leap: true, ..Restore::default() };
    assert_noticed(&mut replica, 20_000, restore(head), "tea").await;
    assert_eq!(listed(&replica, "").await, ["tea"]);
    assert_eq!(conversations_of(&replica, "ann").await, ["tea"]);
    assert_eq!(visited(&replica, RETENTION_MS, 43_000).await, ["tea"], "restored events keep their time");

    // The first seq now lies in the gap that the restore has left.
    propose(&mut replica, 20_000, [expire("tea", 3)]).await;
    checkpoint(&mut replica).await;
    assert_eq!(visited(&replica, RETENTION_MS, 999_000).await, NONE);
    assert_noticed(&mut replica, 60_000, message("tea"), "tea").await;
    assert_eq!(visited(&replica, RETENTION_MS, 92_999).await, NONE);
}

/// The reads of a start, a page, a filtered page, the search for an unknown and a known user, and an idle retention round.
async fn reads_with(conversations: usize) -> Vec<u64> {
    let disk = MemoryDisk::new(1);
    let store = open_twin(&disk).unwrap();
    let mut replica = started(&store).await;
    let names = || (0..conversations).map(|n| format!("c{n}"));
    propose(&mut replica, 10_000, names().map(|id| create(&id, "ann")).chain([create("rare", "bob")])).await;
    propose(&mut replica, 10_000, names().map(|id| retain(&id, RETENTION_MS))).await;
    replica.checkpoint().await;
    assert_eq!(visited(&replica, 0, 43_000).await.len(), conversations);
    store.close().await;
    drop((replica, store));

    let mut counts = vec![disk.reads()];
    let store = open_twin(&disk).unwrap();
    let replica = Replica::open(&store, 1, SLOTS).await;
    counts.push(disk.reads());
    assert_eq!(store.stats().clean_bytes, 0);
    assert_eq!(replica.shard.reader.conversations("app", "", Some(&id("c2")), 20).await.unwrap().len(), 20);
    counts.push(disk.reads());
    assert_eq!(listed(&replica, "r").await, ["rare"]);
    counts.push(disk.reads());
    assert_eq!(conversations_of(&replica, "nobody").await, NONE);
    counts.push(disk.reads());
    assert_eq!(conversations_of(&replica, "bob").await, ["rare"]);
    counts.push(disk.reads());
    assert_eq!(visited(&replica, RETENTION_MS, 42_999).await, NONE);
    counts.push(disk.reads());
    counts.windows(2).map(|pair| pair[1] - pair[0]).collect()
}

#[test]
fn reads_do_not_grow_with_the_number_of_conversations() {
    let [few, many] = [120, 1_200].map(|conversations| simulate(1, reads_with(conversations)));
    assert_eq!(few, many);
    assert!(many.iter().all(|reads| (1..100).contains(reads)), "{many:?}");
}

#[test]
fn a_head_is_read_once_and_an_active_conversation_reads_nothing() {
    simulate(1, async {
        let disk = MemoryDisk::new(1);
        let store = open_twin(&disk).unwrap();
        let mut replica = started(&store).await;
        propose(&mut replica, 1_000, [create("read", "ann"), create("written", "ann")]).await;
        replica.checkpoint().await;
        store.close().await;
        drop((replica, store));

        let store = open_twin(&disk).unwrap();
        let mut replica = Replica::open(&store, 1, SLOTS).await;
        let (reader, head) = (replica.shard.reader.clone(), Entity::conversation("app", "read").head());
        let numbered = |send_no| send("written", Send { actor: actor("ann", false), send_no, ..Send::default() });
        assert!(reader.row(&head).await.unwrap().is_some());
        propose(&mut replica, 1_000, [numbered(1)]).await;
        replica.checkpoint().await;
        let before = disk.reads();
        replica.checkpoint().await;
        let (idle_checkpoint, before) = (disk.reads() - before, disk.reads());
        assert!(reader.row(&head).await.unwrap().is_some());
        propose(&mut replica, 1_000, [numbered(2)]).await;
        replica.checkpoint().await;
        assert_eq!(disk.reads() - before, idle_checkpoint + 1, "only the summary of the change journal");
        assert_eq!(reader.verify().await.unwrap().events, 4);
    });
}

#[test]
fn reads_are_right_when_no_head_stays_in_memory() {
    simulate(1, async {
        let config = StoreConfig { cache_bytes: 0, ..config(Path::new("/data")) };
        let store = open_in_memory(config, &MemoryDisk::new(1), Arc::new(Quiet)).unwrap();
        let mut replica = started(&store).await;
        let (author, relation) = ("ann".into(), Relation::Deleted as i32);
        let delete = Relate { actor: actor("ann", false), seq: 3, relation, author, ..Relate::default() };
        // The hold keeps the deleted content in its block.
        let delete = relate(&app(), &id("tea"), delete);
        for command in
            [create("tea", "ann"), message("tea"), message("tea"), expire("tea", 2), hold("tea", false), delete]
        {
            propose(&mut replica, 1_000, [command]).await;
            checkpoint(&mut replica).await;
        }
        let (tea, reader) = (Entity::conversation("app", "tea"), &replica.shard.reader);
        let events = reader.events(&tea, Seq(2), Seq(9), usize::MAX).await.unwrap();
        let erased: Vec<_> = events.iter().map(|event| record::is_erased(event).unwrap()).collect();
        assert_eq!(erased[..2], [false, true]);
        assert_eq!(reader.events_before(&tea, Seq(9), 9, usize::MAX).await.unwrap(), events);
        assert!(reader.events(&tea, Seq(1), Seq(9), usize::MAX).await.unwrap().is_empty(), "it has expired");
        let rows = reader.rows(vec![tea.head(), tea.key(Kind::Ban, &[b"ann"])]).await.unwrap();
        assert!(matches!(rows[..], [Some(Row::Conversation(_)), None]));
        assert_eq!((store.stats().clean_bytes, store.position(ShardId(1)).unwrap().undurable_log_bytes), (0, 0));
    });
}

#[test]
fn verify_does_not_see_half_of_an_entry_that_waits_for_a_head() {
    simulate(1, async {
        let store = open_twin(&MemoryDisk::new(1)).unwrap();
        let mut replica = started(&store).await;
        propose(&mut replica, 1_000, [create("tea", "ann")]).await;
        let reader = replica.shard.reader.clone();
        let mut verifying = Box::pin(async move { while reader.verify().await.unwrap().events < 41 {} });
        // It wakes itself, and so runs between any two steps of the store's workers.
        let verifier = tokio::spawn(std::future::poll_fn(move |cx| {
            cx.waker().wake_by_ref();
            verifying.as_mut().poll(cx)
        }));
        let loads = store.stats().loads;
        for n in 0..20 {
            propose(&mut replica, 1_000, [message("tea"), create(&format!("c{n}"), "ann")]).await;
        }
        assert_eq!(store.stats().loads - loads, 20);
        verifier.await.unwrap();
    });
}

#[test]
fn the_sends_of_an_entry_load_their_expired_client_ids_together() {
    const SENDS: usize = 40;
    const TWO_DAYS_MS: u64 = 48 * 3_600_000;
    for conversations in [1, SENDS] {
        simulate(1, async move {
            let store = open_twin(&MemoryDisk::new(1)).unwrap();
            let mut replica = started(&store).await;
            let keyed = |n: usize| {
                let client_key = Some(command::client_key(&ClientId::new(format!("k{n}")).unwrap(), 0));
                send(
                    &format!("c{}", n % conversations),
                    Send { actor: actor("ann", false), client_key, ..Send::default() },
                )
            };
            propose(&mut replica, 1_000, (0..conversations).map(|n| create(&format!("c{n}"), "ann"))).await;
            propose(&mut replica, 1_000, (0..SENDS).map(keyed)).await;
            checkpoint(&mut replica).await;
            let loads = store.stats().loads;
            propose(&mut replica, TWO_DAYS_MS, (SENDS..2 * SENDS).map(keyed)).await;
            let loads = store.stats().loads - loads;
            assert!((1..=2).contains(&loads), "{loads} loads in {conversations} conversations");
            let expired = key_of(&Entity::conversation("app", "c0"), "ann", b"k0");
            assert!(replica.shard.reader.row(&expired).await.unwrap().is_none());
        });
    }
}
