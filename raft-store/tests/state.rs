//! The stored state equals that of a plain map, across checkpoints, restarts and snapshots.

use std::{path::Path, sync::Arc, time::Duration};

use openraft::{
    RaftSnapshotBuilder,
    storage::{RaftLogStorage, RaftStateMachine},
};
use stentor_engine::{
    command,
    key::{Entity, Kind},
    rows::Row,
};
use stentor_proto::{
    ids::{BrokerId, Incarnation, Seq, ShardId, UserId},
    internal::Create,
    v1::ConversationKind,
};
use stentor_raft_store::{
    Identity, MemoryDisk, OpenError, ShardPosition, StoreConfig, StoreError, open_in_memory, types::RaftLogEntry,
};
use support::{Model, Place, Quiet, Replica, SLOTS, config, conversation, open, open_quiet, received};

use crate::{on_both, support};

on_both!(
    state_is_the_models_with_checkpoints_and_restarts_between,
    a_snapshot_carries_the_state_through_chunks_and_a_staged_file,
    a_checkpoint_is_whole_though_a_snapshot_is_installed_meanwhile,
    a_damaged_or_reordered_chunk_is_refused,
    pages_of_events_are_dense_in_both_directions,
    scans_merge_memory_and_disk,
    what_was_removed_after_a_cut_takes_no_place_on_a_page,
    the_schedule_asks_for_every_shard_and_positions_follow,
    a_dropped_cut_is_dirty_again,
);

async fn state_is_the_models_with_checkpoints_and_restarts_between(place: fn() -> Place) {
    let place = place();
    let mut model = Model::new(ShardId(1));
    let mut next = 0;
    for round in 0..4u64 {
        let (store, mut replica) = place.open_replica().await;
        if next > 0 {
            replica.reapply(next - 1).await;
        }
        for _ in 0..3 {
            replica.write(next..next + 60).await;
            next += 60;
            replica.checkpoint().await;
            replica.write(next..next + 25 + round).await;
            next += 25 + round;
        }
        model.apply_to(next - 1);
        model.compare(&replica).await;
        let durable = store.position(ShardId(1)).unwrap().durable.unwrap();
        assert!(durable.index < next - 1, "the last entries are not in a checkpoint");
        replica.shard.log.purge(durable).await.unwrap();
        store.close().await;
    }
}

async fn a_snapshot_carries_the_state_through_chunks_and_a_staged_file(place: fn() -> Place) {
    let (from, to) = (place(), place());
    let (sender, receiver) = (from.open(), to.open());
    let mut leader = Replica::open(&sender, 1, SLOTS).await;
    leader.write(0..200).await;
    leader.checkpoint().await;
    leader.write(200..220).await;
    let mut follower = Replica::open(&receiver, 1, SLOTS).await;
    // What it had is other and must go.
    follower.write(0..30).await;
    follower.checkpoint().await;
    let (meta, rows) = received(&mut leader, &receiver).await;
    follower.shard.machine.install_snapshot(&meta, rows).await.unwrap();
    assert_eq!(follower.applied_index().await, Some(199));
    let mut model = Model::new(ShardId(1));
    model.apply_to(199);
    model.compare(&follower).await;
    follower.shard.log.purge(meta.last_log_id.unwrap()).await.unwrap();
    follower.write(200..220).await;
    model.apply_to(219);
    model.compare(&follower).await;
    let (ours, theirs) = (follower.shard.reader.verify().await.unwrap(), leader.shard.reader.verify().await.unwrap());
    assert_eq!(ours, theirs);
    receiver.close().await;
    drop((follower, receiver));
    let store = to.open();
    let mut again = Replica::open(&store, 1, SLOTS).await;
    again.reapply(219).await;
    model.compare(&again).await;
}

async fn a_checkpoint_is_whole_though_a_snapshot_is_installed_meanwhile(place: fn() -> Place) {
    let from = place();
    let sender = from.open();
    let mut leader = Replica::open(&sender, 1, SLOTS).await;
    leader.write(0..200).await;
    leader.checkpoint().await;
    for _ in 0..10 {
        let to = place();
        let receiver = to.open();
        let mut follower = Replica::open(&receiver, 1, SLOTS).await;
        follower.write(0..30).await;
        let (meta, rows) = received(&mut leader, &receiver).await;
        let mut cut = follower.shard.machine.get_snapshot_builder().await;
        let installing = follower.shard.machine.install_snapshot(&meta, rows);
        let (built, installed) = tokio::join!(cut.build_snapshot(), installing);
        installed.unwrap();
        assert!(built.unwrap().meta.last_log_id <= meta.last_log_id);
    }
}

async fn a_damaged_or_reordered_chunk_is_refused(place: fn() -> Place) {
    let (from, to) = (place(), place());
    let (sender, receiver) = (from.open(), to.open());
    let mut leader = Replica::open(&sender, 1, SLOTS).await;
    leader.write(0..40).await;
    leader.checkpoint().await;
    let _follower = Replica::open(&receiver, 1, SLOTS).await;
    let mut snapshot = leader.shard.machine.get_current_snapshot().await.unwrap().unwrap().snapshot;
    let good = snapshot.next_chunk().await.unwrap().unwrap();
    let mut flipped = good.clone();
    let mut bytes = flipped.rows.to_vec();
    bytes[good.rows.len() / 2] ^= 1;
    flipped.rows = bytes.clone().into();
    // A checksum over the damage does not help: each row has its own.
    let mut sealed = flipped.clone();
    sealed.crc = crc32fast::hash(&bytes);
    for bad in [flipped, sealed] {
        let mut staging = receiver.receive_snapshot(ShardId(1), snapshot.applied()).await.unwrap();
        assert!(matches!(staging.push(bad).await, Err(StoreError::Damaged { .. })));
        assert!(matches!(staging.push(good.clone()).await, Err(StoreError::Damaged { .. })));
    }
    let mut staging = receiver.receive_snapshot(ShardId(1), snapshot.applied()).await.unwrap();
    let mut first = good.clone();
    first.last = false;
    staging.push(first).await.unwrap();
    assert!(staging.push(good).await.is_err(), "the same rows once more");
}

async fn pages_of_events_are_dense_in_both_directions(place: fn() -> Place) {
    let place = place();
    let (_store, mut replica) = place.open_replica().await;
    for step in 0..5 {
        replica.write(step * 100..step * 100 + 100).await;
        if step < 4 {
            replica.checkpoint().await;
        }
    }
    // On disk, frozen, and dirty.
    let mut cut = replica.shard.machine.try_create_snapshot_builder(false).await.unwrap();
    replica.write(500..600).await;
    let model = Model::at(ShardId(1), 599);
    model.compare(&replica).await;
    cut.build_snapshot().await.unwrap();
    model.compare(&replica).await;
    let entity = Entity::conversation("app", conversation(ShardId(1), 3).as_str());
    let reader = &replica.shard.reader;
    let seqs = |events: Vec<bytes::Bytes>| -> Vec<u64> {
        events.iter().map(|event| stentor_proto::record::header(event).unwrap().seq).collect()
    };
    let all = seqs(reader.events(&entity, Seq(1), Seq(u64::MAX), usize::MAX).await.unwrap());
    let head = *all.last().unwrap();
    assert_eq!(all, (1..=head).collect::<Vec<_>>());
    for from in [1, 2, 17, head - 1, head, head + 1] {
        for to in [from - 1, from, from + 5, head, head + 9] {
            let want: Vec<u64> = (from..=to.min(head)).collect();
            assert_eq!(seqs(reader.events(&entity, Seq(from), Seq(to), usize::MAX).await.unwrap()), want);
        }
        let page = seqs(reader.events(&entity, Seq(from), Seq(head), 1).await.unwrap());
        assert_eq!(page, (from..=head).take(1).collect::<Vec<_>>(), "one event, however small the page");
    }
    for before in [1, 2, 20, head, head + 1, head + 50] {
        for limit in [1, 7, 10_000] {
            let end = before.min(head + 1);
            let want: Vec<u64> = (end.saturating_sub(limit).max(1)..end).collect();
            let got = reader.events_before(&entity, Seq(before), limit as usize, usize::MAX).await.unwrap();
            assert_eq!(seqs(got), want, "before {before}, limit {limit}");
        }
    }
    let last = reader.events_before(&entity, Seq(u64::MAX), 100, 1).await.unwrap();
    assert_eq!(seqs(last), [head], "one event, however small the page");
}

async fn scans_merge_memory_and_disk(place: fn() -> Place) {
    let place = place();
    let (_store, mut replica) = place.open_replica().await;
    replica.write(0..30).await;
    replica.checkpoint().await;
    replica.write(30..60).await;
    let model = Model::at(ShardId(1), 59);
    for n in 0..support::CONVERSATIONS {
        let entity = Entity::conversation("app", conversation(ShardId(1), n).as_str());
        let prefix = entity.as_bytes();
        let want: Vec<_> = model
            .rows
            .rows
            .iter()
            .filter(|(key, _)| {
                key.as_bytes().starts_with(prefix) && !matches!(key.kind(), Some(Kind::Conversation | Kind::SendState))
            })
            .map(|(key, row)| (key.clone(), row.clone()))
            .collect();
        assert!(!want.is_empty());
        let (mut got, mut after) = (Vec::new(), None);
        loop {
            let page = replica.shard.reader.scan(prefix, after.as_ref(), 1).await.unwrap();
            let Some((key, row)) = page.into_iter().next() else { break };
            after = Some(key.clone());
            got.push((key, row));
        }
        assert_eq!(got, want);
        assert_eq!(replica.shard.reader.scan(prefix, None, 1_000).await.unwrap(), want);
    }
}

async fn what_was_removed_after_a_cut_takes_no_place_on_a_page(place: fn() -> Place) {
    const MANY: usize = 1_000;
    let place = place();
    let (_store, mut replica) = place.open_replica().await;
    replica.write(0..1).await;
    let (app, id) = (support::app(), conversation(ShardId(1), 0));
    let actor = command::actor(&UserId::new("ann").unwrap(), None, false);
    let participants = (0..20).map(|n| format!("user-{n}").into()).collect();
    let kind = ConversationKind::Group as i32;
    let create = Create { actor: Some(actor), kind, participants, ..Default::default() };
    replica.command(1, &command::create(&app, &id, create)).await;
    let outbox = Entity::conversation("app", id.as_str()).key(Kind::Outbox, &[]);
    let reader = replica.shard.reader.clone();
    let all = reader.scan(outbox.as_bytes(), None, MANY).await.unwrap();
    assert_eq!(all.len(), 21);
    let cut = replica.shard.machine.try_create_snapshot_builder(false).await.unwrap();
    let done: Vec<_> = all[..12]
        .iter()
        .map(|(_, row)| match row {
            Row::Outbox(row) => (Seq(row.seq), UserId::new(std::str::from_utf8(&row.user).unwrap()).unwrap()),
            other => panic!("{other:?}"),
        })
        .collect();
    replica.command(2, &command::outbox_done(&app, &id, &done)).await;
    assert_eq!(reader.scan(outbox.as_bytes(), None, 5).await.unwrap(), all[12..17]);
    assert_eq!(reader.scan(outbox.as_bytes(), None, MANY).await.unwrap(), all[12..]);
    let left = support::pending_tasks(&reader, stentor_engine::task::TaskKind::Outbox).await;
    assert!(left.iter().map(|task| &task.key).eq(all[12..].iter().map(|(key, _)| key)));
    drop(cut);
}

/// Entries without rows: their conversations would hash to anybody's slots.
fn blanks(count: u64) -> Vec<RaftLogEntry> {
    let blank = |index| openraft::Entry {
        log_id: stentor_raft_store::log::wire::log_id(1, index),
        payload: openraft::EntryPayload::Blank,
    };
    (0..count).map(blank).collect()
}

async fn the_schedule_asks_for_every_shard_and_positions_follow(place: fn() -> Place) {
    let place = place();
    let store = place.open();
    let mut replicas = Vec::new();
    for id in 1..4u32 {
        let slots = (id as u16 - 1) * 5_000..id as u16 * 5_000;
        replicas.push(Replica::open(&store, id, slots).await);
    }
    for replica in &mut replicas {
        let entries = blanks(3);
        replica.append(entries.clone()).await;
        replica.apply(entries).await;
    }
    let mut asked = std::collections::BTreeSet::new();
    while asked.len() < 3 {
        let due = store.checkpoint_due().await;
        assert!(asked.insert(due), "shard {due} was asked twice");
        replicas[due.0 as usize - 1].checkpoint().await;
    }
    for id in 1..4 {
        let ShardPosition { applied, durable, undurable_log_bytes, .. } = store.position(ShardId(id)).unwrap();
        assert_eq!((applied, undurable_log_bytes), (durable, 0));
    }
    assert_eq!(store.stats().undurable_log_bytes, 0, "of all shards");
    assert_eq!(store.shards_on_disk().unwrap().len(), 3);
}

async fn a_dropped_cut_is_dirty_again(place: fn() -> Place) {
    let place = place();
    let (store, mut replica) = place.open_replica().await;
    replica.write(0..50).await;
    let cut = replica.shard.machine.try_create_snapshot_builder(false).await.unwrap();
    replica.write(50..100).await;
    assert!(replica.shard.machine.try_create_snapshot_builder(false).await.is_none(), "one cut at a time");
    let undurable = || (store.position(ShardId(1)).unwrap().undurable_log_bytes, store.stats());
    let (before, all) = undurable();
    assert!(before > 0 && all.dirty_bytes > 0);
    assert_eq!(all.undurable_log_bytes, before, "what all shards have together");
    drop(cut);
    let (after, all) = undurable();
    assert_eq!((after, all.undurable_log_bytes), (before, before));
    replica.checkpoint().await;
    let (after, all) = undurable();
    assert_eq!((after, all.undurable_log_bytes, all.dirty_bytes), (0, 0, 0));
    replica.write(100..120).await;
    Model::at(ShardId(1), 119).compare(&replica).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn directories_are_refused_for_stated_reasons() {
    let dir = tempfile::tempdir().unwrap();
    let store = open_quiet(dir.path());
    let identity = Identity { cluster_id: "one".into(), broker: BrokerId(1), incarnation: Incarnation(1) };
    assert_eq!(store.identity(), None);
    store.set_identity(&identity).unwrap();
    store.set_identity(&identity).unwrap();
    let other = Identity { cluster_id: "two".into(), ..identity.clone() };
    assert!(matches!(store.set_identity(&other), Err(StoreError::OtherIdentity(found)) if found == identity));
    let _shard = store.shard(ShardId(1), 0..5).await.unwrap();
    assert!(matches!(store.shard(ShardId(1), 0..5).await, Err(StoreError::Open(ShardId(1)))));
    assert!(matches!(open(config(dir.path()), std::sync::Arc::new(Quiet)), Err(OpenError::InUse(_))));
    store.close().await;
    drop((_shard, store));
    let store = open_quiet(dir.path());
    assert_eq!(store.identity(), Some(identity));
    assert!(matches!(store.shard(ShardId(1), 1..5).await, Err(StoreError::OtherSlots { .. })));
    let slots = store.shard(ShardId(1), 0..6).await.unwrap().reader.slots();
    assert_eq!(slots, 0..5, "a placement from before a split does not widen a replica");
    store.close().await;
    drop(store);
    let path = dir.path().join("identity");
    let good = std::fs::read(&path).unwrap();
    let mut newer = good.clone();
    newer[8] = 9;
    std::fs::write(&path, newer).unwrap();
    assert!(matches!(
        open(config(dir.path()), std::sync::Arc::new(Quiet)),
        Err(OpenError::NewerFormat { found: 9, known: 1, .. })
    ));
    let mut damaged = good.clone();
    damaged[20] ^= 1;
    std::fs::write(&path, damaged).unwrap();
    assert!(matches!(open(config(dir.path()), std::sync::Arc::new(Quiet)), Err(OpenError::Corrupt { .. })));
    std::fs::remove_file(&path).unwrap();
    assert!(matches!(open(config(dir.path()), std::sync::Arc::new(Quiet)), Err(OpenError::Corrupt { .. })));
    std::fs::write(&path, good).unwrap();
    std::fs::remove_dir_all(dir.path().join("log")).unwrap();
    assert!(open(config(dir.path()), std::sync::Arc::new(Quiet)).is_err(), "a lost log is not an empty one");
}

/// A cut of these entries has a head, a send state and a run of events for each of 16 conversations.
#[test]
fn where_a_cut_has_many_rows_it_waits_for_more_log() {
    support::simulate(1, async {
        let disk = MemoryDisk::new(1);
        let long = Duration::from_secs(100);
        let config = StoreConfig { checkpoint_interval: long, ..config(Path::new("/data")) };
        let due_at = config.checkpoint_log_bytes;
        let store = open_in_memory(config, &disk, Arc::new(Quiet)).unwrap();
        let mut replica = Replica::open(&store, 1, SLOTS).await;
        let mut next = 0;
        while tokio::time::timeout(Duration::from_millis(1), store.checkpoint_due()).await.is_err() {
            replica.write(next..next + 1).await;
            next += 1;
        }
        let log = store.position(ShardId(1)).unwrap().undurable_log_bytes;
        assert!((due_at * 5 / 4..due_at * 4).contains(&log), "{log} bytes after {next} entries");
    });
}

/// Whoever wants checkpoints by time alone asks for the largest number of bytes that there is.
#[test]
fn any_number_of_bytes_is_a_bound() {
    support::simulate(1, async {
        let disk = MemoryDisk::new(1);
        let config = StoreConfig { checkpoint_log_bytes: u64::MAX, ..config(Path::new("/data")) };
        let store = open_in_memory(config, &disk, Arc::new(Quiet)).unwrap();
        let mut replica = Replica::open(&store, 1, SLOTS).await;
        replica.write(0..40).await;
        assert_eq!(store.checkpoint_due().await, ShardId(1));
    });
}

/// In simulated time, since the interval is long.
#[test]
fn a_quiet_shard_is_checkpointed_before_its_time() {
    const INTERVAL: Duration = Duration::from_secs(100);
    support::simulate(1, async {
        let disk = MemoryDisk::new(1);
        let config = StoreConfig { checkpoint_interval: INTERVAL, ..config(Path::new("/data")) };
        let store = open_in_memory(config, &disk, Arc::new(Quiet)).unwrap();
        let began = tokio::time::Instant::now();
        // 64 bytes each; a sixteenth of 64 KiB is worth a checkpoint.
        let (mut little, mut much) =
            (Replica::open(&store, 1, 0..8_000).await, Replica::open(&store, 2, 8_000..16_000).await);
        for (replica, entries) in [(&mut little, 60), (&mut much, 70)] {
            let entries = blanks(entries);
            replica.append(entries.clone()).await;
            replica.apply(entries).await;
        }
        assert_eq!(store.checkpoint_due().await, ShardId(2));
        assert!((INTERVAL / 30..INTERVAL / 10).contains(&began.elapsed()), "{:?}", began.elapsed());
        much.checkpoint().await;
        assert_eq!(store.checkpoint_due().await, ShardId(1));
        assert!(began.elapsed() >= INTERVAL, "{:?}", began.elapsed());
    });
}
