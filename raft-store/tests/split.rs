//! A shard splits: both halves keep their rows, whatever fails and whenever.

use std::sync::Arc;

use openraft::{
    EntryPayload, RaftLogReader,
    storage::{RaftLogStorage, RaftStateMachine},
};
use stentor_engine::{apply, command, key::Entity, split, task::TaskKind};
use stentor_proto::{
    bundle::Builder,
    ids::{Seq, ShardId, Slot, StampMs},
    internal::Split,
};
use stentor_raft_store::{
    MemoryDisk, Store, StoreError,
    log::wire::log_id,
    types::{BundleBytes, RaftLogEntry},
};

use crate::{
    on_both,
    support::{
        CONVERSATIONS, Model, Place, Replica, conversation, open_twin, pending_tasks, received, simulate, slots_of,
    },
};

on_both!(
    each_half_has_its_rows_and_indexes,
    a_split_during_the_rebuild_of_the_indexes_leaves_all_parts_whole,
    a_later_snapshot_frees_the_slots_of_the_child,
    an_earlier_snapshot_is_refused_by_a_replica_without_its_slots,
    a_removed_parent_leaves_its_child_whole,
    slots_without_a_child_are_dropped
);

const PARENT: ShardId = ShardId(1);
const CHILD: ShardId = ShardId(9);
const SLOT: u16 = 2_048;
/// The index of the split. Every conversation has had its first two rounds of sends before it.
const AT: u64 = 1 + 3 * CONVERSATIONS;

fn split_entry(child: u32) -> RaftLogEntry {
    let mut bundle = Builder::new();
    bundle.push(&command::encode(&split::split(Split { child, slot: SLOT.into() })));
    // A repeat, and a second split in one entry, change nothing.
    bundle.push(&command::encode(&split::split(Split { child, slot: SLOT.into() })));
    bundle.push(&command::encode(&split::split(Split { child: 77, slot: 5 })));
    let payload = EntryPayload::Normal(BundleBytes::new(bundle.finish(apply::LEVEL, StampMs(1_000 + AT))));
    RaftLogEntry { log_id: log_id(1, AT), payload }
}

/// A parent with half of its entries in a checkpoint, and the split in its log.
async fn before_split(store: &Store, child: u32) -> Replica {
    let mut parent = Replica::open(store, 1, slots_of(1)).await;
    parent.write(0..AT / 2).await;
    parent.checkpoint().await;
    parent.write(AT / 2..AT).await;
    parent.append(vec![split_entry(child)]).await;
    parent
}

async fn open_child(store: &Store) -> Replica {
    assert_eq!(store.new_children(), [CHILD]);
    Replica { id: CHILD, shard: store.child(CHILD).await.unwrap(), term: 1 }
}

/// The replica has exactly the conversations of its slots, as they were before the split.
async fn assert_half(replica: &Replica) {
    let (reader, mut model) = (&replica.shard.reader, Model::new(PARENT));
    model.apply_to(AT - 1);
    let is_here = |key: &[u8]| reader.slots().contains(&u16::from_be_bytes([key[0], key[1]]));
    let mut ids: Vec<_> = (0..CONVERSATIONS).map(|n| conversation(PARENT, n)).collect();
    ids.retain(|id| reader.slots().contains(&Slot::of("app", id.as_str()).0));
    ids.sort();
    assert!(!ids.is_empty() && ids.len() < CONVERSATIONS as usize);
    assert_eq!(reader.conversations("app", "", None, 100).await.unwrap(), ids);
    for id in &ids {
        let entity = Entity::conversation("app", id.as_str());
        let want = model.rows.events.iter().filter(|((of, _), _)| *of == entity).map(|(_, event)| &event[..]);
        assert!(reader.events(&entity, Seq(1), Seq(999), 1 << 20).await.unwrap().iter().map(|it| &it[..]).eq(want));
    }
    let rows = model.rows.rows.iter().filter(|(key, _)| is_here(key.as_bytes()));
    let outbox = rows.clone().filter(|(key, _)| key.kind() == Some(stentor_engine::key::Kind::Outbox)).count();
    assert_eq!((pending_tasks(reader, TaskKind::Outbox).await.len(), outbox > 0), (outbox, true));
    assert_eq!(reader.task_backlog(TaskKind::Outbox), outbox as u64);
    for _ in 0..2 {
        assert_eq!(reader.verify().await.unwrap().rows, rows.clone().count() as u64);
    }
}

async fn each_half_has_its_rows_and_indexes(place: fn() -> Place) {
    let place = place();
    let store = place.open();
    let mut parent = before_split(&store, CHILD.0).await;
    // The leader has accepted these sends before it applied the split.
    let is_upper = |index: &u64| Slot::of("app", conversation(PARENT, (index - 1) % CONVERSATIONS).as_str()).0 >= SLOT;
    let late = parent.entry((AT..).find(is_upper).unwrap());
    let late = RaftLogEntry { log_id: log_id(1, AT + 1), ..late };
    parent.append(vec![late.clone()]).await;
    parent.apply(vec![split_entry(CHILD.0), late]).await;
    assert_eq!(parent.shard.reader.splits(), [Split { child: CHILD.0, slot: SLOT.into() }]);
    assert!(matches!(store.shard(CHILD, SLOT..slots_of(1).end).await, Err(StoreError::Open(CHILD))));
    let mut child = open_child(&store).await;
    assert_eq!([&parent, &child].map(|it| it.shard.reader.slots()), [0..SLOT, SLOT..slots_of(1).end]);
    assert_eq!(child.shard.machine.applied_state().await.unwrap().1.voter_ids().count(), 1);
    parent.checkpoint().await;
    assert_half(&parent).await;
    assert_half(&child).await;
    assert!(store.position(PARENT).unwrap().is_stale, "the parent's log has the child's messages");
    store.close().await;
    drop((parent, child, store));
    let store = place.open();
    // Neither the order nor an old placement matters.
    assert_half(&Replica::open(&store, CHILD.0, SLOT..slots_of(1).end).await).await;
    assert_half(&Replica::open(&store, 1, slots_of(1)).await).await;
    store.close().await;
}

async fn a_split_during_the_rebuild_of_the_indexes_leaves_all_parts_whole(place: fn() -> Place) {
    let (place, second) = (place(), Split { child: 10, slot: (SLOT / 2).into() });
    let store = place.open();
    let mut parent = before_split(&store, CHILD.0).await;
    let mut bundle = Builder::new();
    bundle.push(&command::encode(&split::split(second)));
    let payload = EntryPayload::Normal(BundleBytes::new(bundle.finish(apply::LEVEL, StampMs(1_001 + AT))));
    let entry = RaftLogEntry { log_id: log_id(1, AT + 1), payload };
    parent.append(vec![entry.clone()]).await;
    parent.apply(vec![split_entry(CHILD.0), entry]).await;
    assert_eq!(parent.shard.reader.slots(), 0..SLOT / 2);
    assert_half(&parent).await;
    for id in [CHILD, ShardId(second.child)] {
        assert_half(&Replica { id, shard: store.child(id).await.unwrap(), term: 1 }).await;
    }
    store.close().await;
}

async fn split_leader(place: &Place) -> (Arc<Store>, Replica) {
    let store = place.open();
    let mut parent = before_split(&store, CHILD.0).await;
    parent.reapply(AT).await;
    (store, parent)
}

async fn a_later_snapshot_frees_the_slots_of_the_child(place: fn() -> Place) {
    let places = [place(), place()];
    let ((leading, mut leader), store) = (split_leader(&places[0]).await, places[1].open());
    let mut follower = Replica::open(&store, 1, slots_of(1)).await;
    follower.write(0..AT - 5).await;
    follower.checkpoint().await;
    let upper = SLOT..slots_of(1).end;
    assert!(matches!(store.shard(CHILD, upper.clone()).await, Err(StoreError::Overlap { other: PARENT, .. })));
    let ((meta, rows), changed) = (received(&mut leader, &store).await, store.slots_changed());
    follower.shard.machine.install_snapshot(&meta, rows).await.unwrap();
    assert!(changed.has_changed().unwrap());
    assert_half(&follower).await;
    let child = Replica::open(&store, CHILD.0, upper).await;
    assert_eq!(child.shard.reader.verify().await.unwrap().rows, 0, "the old rows of its slots are gone");
    leading.close().await;
    store.close().await;
}

async fn an_earlier_snapshot_is_refused_by_a_replica_without_its_slots(place: fn() -> Place) {
    let places = [place(), place()];
    let [leading, store] = [0, 1].map(|n| places[n].open());
    let mut leader = before_split(&leading, CHILD.0).await;
    let _narrow = Replica::open(&store, 1, 0..SLOT).await;
    let snapshot = leader.shard.machine.get_current_snapshot().await.unwrap().unwrap().snapshot;
    assert!(matches!(store.receive_snapshot(PARENT, snapshot.applied()).await, Err(StoreError::BeforeSplit(PARENT))));
    leading.close().await;
    store.close().await;
}

async fn a_removed_parent_leaves_its_child_whole(place: fn() -> Place) {
    let place = place();
    let (store, parent) = split_leader(&place).await;
    drop(parent);
    store.give_up(PARENT).await.unwrap();
    store.close().await;
    drop(store);
    let store = place.open();
    assert!(matches!(store.shard(PARENT, slots_of(1)).await, Err(StoreError::Overlap { other: CHILD, .. })));
    let _returned = Replica::open(&store, 1, 0..SLOT).await;
    assert_eq!(store.unopened(), [CHILD].into());
    assert_half(&Replica::open(&store, CHILD.0, SLOT..slots_of(1).end).await).await;
    store.close().await;
}

async fn slots_without_a_child_are_dropped(place: fn() -> Place) {
    let place = place();
    let store = place.open();
    let mut parent = before_split(&store, 0).await;
    parent.reapply(AT).await;
    assert_half(&parent).await;
    assert_eq!(store.new_children(), []);
    let child = Replica::open(&store, CHILD.0, SLOT..slots_of(1).end).await;
    assert_eq!(child.shard.reader.verify().await.unwrap().rows, 0);
    store.close().await;
}

/// Splits and then removes the parent, with a power failure after so many disk operations. Returns whether it failed.
async fn cut_off(seed: u64, operations: u64) -> bool {
    let disk = MemoryDisk::new(seed);
    let store = open_twin(&disk).unwrap();
    let mut parent = before_split(&store, CHILD.0).await;
    disk.cut_power_at(operations + 1);
    let entries = futures_util::stream::iter([Ok((split_entry(CHILD.0), None))]);
    let is_whole = parent.shard.machine.apply(entries).await.is_ok() && store.give_up(PARENT).await.is_ok();
    disk.cut_power();
    store.close().await;
    drop((parent, store));
    disk.heal();
    let store = open_twin(&disk).unwrap();
    let (on_disk, upper) = (store.shards_on_disk().unwrap(), SLOT..slots_of(1).end);
    let has = |shard| on_disk.iter().any(|(id, _)| *id == shard);
    if has(PARENT) {
        let mut parent = Replica::open(&store, 1, slots_of(1)).await;
        if parent.shard.reader.slots().end > SLOT {
            assert!(matches!(store.shard(CHILD, upper.clone()).await, Err(StoreError::Overlap { .. })));
            let committed = parent.shard.log.read_committed().await.unwrap();
            assert!(!has(CHILD) || committed == Some(log_id(1, AT)), "a start must repeat the split by itself");
            assert_eq!(parent.shard.log.try_get_log_entries(AT..AT + 1).await.unwrap().len(), 1);
            parent.reapply(AT).await;
            assert_half(&parent).await;
        }
    }
    let child = match store.new_children().is_empty() {
        true => Replica::open(&store, CHILD.0, upper).await,
        false => open_child(&store).await,
    };
    assert_half(&child).await;
    store.close().await;
    !is_whole
}

#[test]
fn a_power_failure_at_any_disk_operation_loses_neither_half() {
    for seed in 0..3 {
        let failures = (0..200).take_while(|operations| simulate(seed, cut_off(seed, *operations))).count();
        assert!((8..200).contains(&failures), "{failures} operations");
    }
}
