//! The task index: order across memory and disk, restarts, snapshots and erasure.

use openraft::{RaftSnapshotBuilder, storage::RaftStateMachine};
use stentor_engine::{command, key::Entity, task::TaskKind, user::blocked_key};
use stentor_proto::{
    ids::{ConversationId, ShardId, Slot, UserId},
    internal::{Actor, Command, Create, RunItem, Schedule},
    v1::ConversationKind,
};

use crate::{
    erased::{files_with, leave_the_files},
    on_both,
    support::{Place, Replica, SLOTS, app, pending_tasks, received},
};

on_both!(timers_come_by_due_time_from_memory_and_disk);

fn ann() -> Option<Actor> {
    Some(command::actor(&UserId::new("ann").unwrap(), None, false))
}

/// Neighbouring times lie in different conversations.
fn schedule(at_ms: u64, cancel: bool) -> Command {
    let item =
        (!cancel).then(|| RunItem { body: "later".into(), body_crc: crc32fast::hash(b"later"), ..RunItem::default() });
    let schedule = Schedule { actor: ann(), item, at_ms, no: 1, cancel, ..Schedule::default() };
    command::schedule(&app(), &ConversationId::new(format!("c{}", at_ms % 3)).unwrap(), schedule)
}

async fn propose(replica: &mut Replica, commands: impl IntoIterator<Item = Command>) {
    for command in commands {
        let index = replica.applied_index().await.unwrap() + 1;
        replica.command(index, &command).await;
    }
}

async fn assert_timers(replica: &Replica, times: &[u64]) {
    let (reader, kind) = (&replica.shard.reader, TaskKind::Timer);
    assert_eq!(pending_tasks(reader, kind).await.iter().map(|task| task.due_ms).collect::<Vec<_>>(), times);
    assert_eq!((reader.task_backlog(kind), reader.next_task_ms(kind)), (times.len() as u64, times.first().copied()));
    let due = reader.due_tasks(kind, None, 50_011, 100).await.unwrap();
    assert!(due.iter().map(|task| &task.due_ms).eq(times.iter().filter(|time| **time <= 50_011)));
    reader.verify().await.unwrap();
}

async fn timers_come_by_due_time_from_memory_and_disk(place: fn() -> Place) {
    let (first, second) = (place(), place());
    let store = first.open();
    let mut replica = Replica::open(&store, 1, SLOTS).await;
    replica.write(0..1).await;
    let group = Create { actor: ann(), kind: ConversationKind::Group as i32, ..Create::default() };
    let create = |id| command::create(&app(), &ConversationId::new(id).unwrap(), group.clone());
    propose(&mut replica, ["c0", "c1", "c2"].map(create)).await;
    propose(&mut replica, (50_010..50_030).map(|at_ms| schedule(at_ms, false))).await;
    replica.checkpoint().await;
    assert_timers(&replica, &Vec::from_iter(50_010..50_030)).await;

    // Frozen rows hide entries on disk, and dirty rows hide frozen ones.
    propose(&mut replica, [schedule(50_010, true), schedule(50_001, false), schedule(50_002, false)]).await;
    let mut cut = replica.shard.machine.try_create_snapshot_builder(false).await.unwrap();
    propose(&mut replica, [schedule(50_001, true), schedule(50_029, true), schedule(50_003, false)]).await;
    let times = Vec::from_iter((50_002..50_004).chain(50_011..50_029));
    assert_timers(&replica, &times).await;
    cut.build_snapshot().await.unwrap();
    assert_timers(&replica, &times).await;
    replica.checkpoint().await;
    store.close().await;
    drop((cut, replica, store));

    let store = first.open();
    let mut replica = Replica::open(&store, 1, SLOTS).await;
    assert_timers(&replica, &times).await;

    // A snapshot replaces the receiver's index.
    let other = second.open();
    let mut follower = Replica::open(&other, 1, SLOTS).await;
    follower.write(0..1).await;
    propose(&mut follower, [create("c0"), schedule(30_000, false)]).await;
    follower.checkpoint().await;
    assert_timers(&follower, &[30_000]).await;
    let (meta, rows) = received(&mut replica, &other).await;
    follower.shard.machine.install_snapshot(&meta, rows).await.unwrap();
    assert_timers(&follower, &times).await;

    propose(&mut replica, times.iter().map(|at_ms| schedule(*at_ms, true))).await;
    assert_timers(&replica, &[]).await;
    // A database that a detached thread closes while the process exits makes RocksDB abort.
    store.close().await;
    other.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_erased_name_leaves_the_files_of_the_index() {
    let place = Place::real();
    let Place::Real(dir) = &place else { unreachable!() };
    let (store, mut replica) = place.open_replica().await;
    replica.write(0..1).await;
    let (user, other) = (UserId::new("q7x2k9w4j1z").unwrap(), UserId::new("bob").unwrap());
    // RocksDB's MANIFEST keeps the smallest key of each table, so every checkpoint gets a smaller one than the user's.
    let first = (0..).map(|n| format!("u{n}")).find(|id| Slot::of("app", id).0 == 0).unwrap();
    let padding = |lift| command::block(&app(), &UserId::new(&first).unwrap(), &other, lift);
    propose(&mut replica, [padding(false), command::block(&app(), &user, &other, false)]).await;
    replica.checkpoint().await;
    assert_eq!(replica.shard.reader.task_backlog(TaskKind::UserBlock), 2);
    assert!(files_with(dir.path(), user.as_str()) > 0);
    let entity = Entity::user("app", user.as_str());
    let rows = replica.shard.reader.scan(entity.as_bytes(), None, 100).await.unwrap();
    assert!(rows.iter().any(|(key, _)| *key == blocked_key(&entity, "bob")));
    propose(
        &mut replica,
        [padding(true), command::forget_user(&app(), &user, rows.iter().map(|(key, _)| key.name()).collect())],
    )
    .await;
    leave_the_files(&store, &mut replica).await;
    assert!(!store.position(ShardId(1)).unwrap().is_stale);
    assert_eq!((files_with(dir.path(), user.as_str()), replica.shard.reader.task_backlog(TaskKind::UserBlock)), (0, 1));
    store.close().await;
}
