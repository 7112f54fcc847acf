//! A snapshot is written once, resumes after an interruption, and is refused where it does not fit.

use std::{collections::BTreeMap, fs, os::unix::fs::MetadataExt, path::Path, sync::Arc, time::Duration};

use openraft::storage::RaftStateMachine;
use stentor_engine::rows::row_crc;
use stentor_proto::{Message, ids::ShardId};
use stentor_raft_store::{
    MemoryDisk, ResumePoint, SnapshotReceiver, SnapshotRows, Store, StoreConfig, StoreError, Transfer, open_in_memory,
};

use crate::{
    erased::files_with,
    on_both,
    support::{Place, Quiet, Replica, SLOTS, config, open, simulate},
};

on_both!(a_transfer_resumes_after_a_broken_connection_and_after_a_restart);

const SHARD: ShardId = ShardId(1);
/// Enough for more than four chunks.
const ENTRIES: u64 = 1_400;
const TRANSFER: Transfer = Transfer { sender: 1, id: 7, bytes: 0 };

/// A table has two chunks.
fn open_receiver(place: &Place) -> Arc<Store> {
    let config = |dir| StoreConfig { snapshot_table_bytes: 400 << 10, ..config(dir) };
    match place {
        Place::Real(dir) => open(config(dir.path()), Arc::new(Quiet)).unwrap(),
        Place::Twin(disk) => open_in_memory(config(Path::new("/data")), disk, Arc::new(Quiet)).unwrap(),
    }
}

async fn leader(store: &Store, entries: u64) -> (Replica, SnapshotRows) {
    let mut leader = Replica::open(store, 1, SLOTS).await;
    leader.write(0..entries).await;
    leader.checkpoint().await;
    let rows = leader.shard.machine.get_current_snapshot().await.unwrap().unwrap().snapshot;
    (leader, rows)
}

/// Begins an attempt and sends up to so many chunks; returns the rows that the receiver has then.
async fn attempt(
    store: &Store,
    rows: &SnapshotRows,
    transfer: Transfer,
    chunks: usize,
) -> (SnapshotReceiver, Vec<u64>) {
    let mut staging = store.receive_transfer(SHARD, rows.applied(), transfer).await.unwrap();
    let mut counts = vec![staging.resume_point().row_count];
    let mut stream = rows.rows_after(staging.resume_point().clone()).unwrap();
    for _ in 0..chunks {
        let Some(chunk) = stream.recv().await.transpose().unwrap() else { break };
        counts.push(chunk.row_count);
        staging.push(chunk).await.unwrap();
    }
    (staging, counts)
}

async fn install(staging: SnapshotReceiver, follower: &mut Replica) {
    let meta = staging.meta().unwrap();
    follower.shard.machine.install_snapshot(&meta, staging.finish().await.unwrap()).await.unwrap();
}

async fn a_transfer_resumes_after_a_broken_connection_and_after_a_restart(place: fn() -> Place) {
    let (from, to) = (place(), place());
    let sender = from.open();
    let (mut leader, rows) = leader(&sender, ENTRIES).await;
    let expected = leader.shard.reader.verify().await.unwrap();
    let store = open_receiver(&to);
    let follower = Replica::open(&store, 1, SLOTS).await;
    attempt(&store, &rows, Transfer { id: 6, ..TRANSFER }, 1).await.0.suspend().await.unwrap();
    let (staging, first) = attempt(&store, &rows, TRANSFER, 1).await;
    assert_eq!(first[0], 0, "the rows of another transfer are not used");
    staging.suspend().await.unwrap();
    // The sender's shard changes meanwhile.
    leader.write(ENTRIES..ENTRIES + 50).await;
    leader.checkpoint().await;
    let (staging, second) = attempt(&store, &rows, TRANSFER, 3).await;
    assert_eq!(second[0], first[1], "a suspended transfer loses nothing");
    store.close().await;
    drop((staging, follower, store));

    let store = open_receiver(&to);
    let mut follower = Replica::open(&store, 1, SLOTS).await;
    let (staging, third) = attempt(&store, &rows, TRANSFER, usize::MAX).await;
    assert_eq!(third[0], second[2], "a restart loses only the open table");
    install(staging, &mut follower).await;
    assert_eq!(follower.shard.reader.verify().await.unwrap(), expected);
}

/// The sizes of a folder's files with this extension, by inode.
fn files(dir: &Path, extension: &str) -> BTreeMap<u64, u64> {
    let paths = fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path());
    let files = paths.filter(|path| path.extension().is_some_and(|it| it == extension));
    files.filter_map(|path| fs::metadata(path).ok()).map(|file| (file.ino(), file.len())).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_received_tables_become_the_replica_and_the_old_ones_go() {
    let from = Place::real();
    let sender = from.open();
    let (leader, rows) = leader(&sender, ENTRIES).await;
    for old_entries in [0, 200] {
        let to = Place::real();
        let Place::Real(dir) = &to else { unreachable!() };
        let store = open_receiver(&to);
        let mut follower = Replica::open(&store, 1, SLOTS).await;
        if old_entries > 0 {
            follower.write(0..old_entries).await;
            follower.checkpoint().await;
        }
        let (staging, _) = attempt(&store, &rows, Transfer::default(), usize::MAX).await;
        let (meta, received) = (staging.meta().unwrap(), staging.finish().await.unwrap());
        let staged = files(&dir.path().join("install"), "rows");
        assert!((1..=staged.values().sum::<u64>()).contains(&store.staged_bytes()));
        follower.shard.machine.install_snapshot(&meta, received).await.unwrap();
        assert_eq!(store.staged_bytes(), 0);

        let tables = files(&dir.path().join("state"), "sst");
        assert!(staged.len() > 1 && staged.iter().all(|(inode, bytes)| tables.get(inode) == Some(bytes)));
        let other_bytes = tables.values().sum::<u64>() - staged.values().sum::<u64>();
        assert!(other_bytes < 8 << 10, "{other_bytes} bytes beside the snapshot: {tables:?}");
        assert!(staged.values().sum::<u64>() <= rows.bytes() * 11 / 10);
        assert_eq!(fs::read_dir(dir.path().join("install")).unwrap().count(), 0);
        assert_eq!(store.position(SHARD).unwrap().is_stale, old_entries > 0);
        assert_eq!(follower.shard.reader.verify().await.unwrap(), leader.shard.reader.verify().await.unwrap());
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn what_only_the_old_replica_had_leaves_its_tables() {
    let (from, to) = (Place::real(), Place::real());
    let Place::Real(dir) = &to else { unreachable!() };
    let (sender, store) = (from.open(), open_receiver(&to));
    let (_leader, rows) = leader(&sender, 20).await;
    let mut follower = Replica::open(&store, 1, SLOTS).await;
    follower.write(0..60).await;
    follower.checkpoint().await;
    let only_in_the_old = || files_with(&dir.path().join("state"), "message 9 of 55");
    assert!(only_in_the_old() > 0);
    install(attempt(&store, &rows, TRANSFER, usize::MAX).await.0, &mut follower).await;
    store.force_scrub(0);
    crate::scrub::finish(&store, crate::scrub::POLICY, 1).await;
    assert_eq!(only_in_the_old(), 0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_tables_of_a_removed_replica_are_freed_when_no_snapshot_reads_them() {
    let place = Place::real();
    let Place::Real(dir) = &place else { unreachable!() };
    let store = place.open();
    let (replica, rows) = leader(&store, ENTRIES).await;
    store.give_up(SHARD).await.unwrap();
    store.reclaim_space().await.unwrap();
    let kept = store.reclaimable_bytes().await;
    assert!(kept > rows.bytes() / 2, "{kept} of {} bytes", rows.bytes());
    drop((replica, rows));
    // The snapshot's thread releases it, and RocksDB deletes the compacted files, in the background.
    let table_bytes = || files(&dir.path().join("state"), "sst").values().sum::<u64>();
    let freed = async {
        while store.reclaimable_bytes().await > 0 || table_bytes() > kept / 2 {
            store.reclaim_space().await.unwrap();
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(30), freed).await.expect("the tables are freed");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_installation_that_0_2_0_has_begun_is_finished() {
    let (from, to) = (Place::real(), Place::real());
    let Place::Real(dir) = &to else { unreachable!() };
    let (sender, store) = (from.open(), to.open());
    let (leader, mut rows) = leader(&sender, 100).await;
    let mut follower = Replica::open(&store, 1, SLOTS).await;
    follower.write(0..30).await;
    follower.checkpoint().await;
    store.close().await;
    drop((follower, store));
    let chunk = rows.next_chunk().await.unwrap().unwrap();
    assert!(chunk.last);
    let fields: [&[u8]; 8] = [
        &SHARD.0.to_le_bytes(),
        &0u32.to_le_bytes(),
        &SLOTS.start.to_le_bytes(),
        &SLOTS.end.to_le_bytes(),
        &(chunk.rows.len() as u64).to_le_bytes(),
        &chunk.crc.to_le_bytes(),
        &chunk.row_count.to_le_bytes(),
        &rows.applied().encode_to_vec(),
    ];
    let content = fields.concat();
    let manifest = [&[1][..], &row_crc(b"manifest", &content).to_le_bytes(), &content].concat();
    fs::write(dir.path().join("install/1.manifest"), manifest).unwrap();
    fs::write(dir.path().join("install/1.rows"), &chunk.rows).unwrap();

    let store = to.open();
    let follower = Replica::open(&store, 1, SLOTS).await;
    assert_eq!(follower.shard.reader.verify().await.unwrap(), leader.shard.reader.verify().await.unwrap());
    assert_eq!(fs::read_dir(dir.path().join("install")).unwrap().count(), 0);
}

#[test]
fn the_tables_of_an_abandoned_transfer_are_removed() {
    simulate(1, async {
        let (sender, disk) = (Place::twin().open(), MemoryDisk::new(1));
        let (_leader, rows) = leader(&sender, 40).await;
        let store = open_receiver(&Place::Twin(disk.clone()));
        let _follower = Replica::open(&store, 1, SLOTS).await;
        attempt(&store, &rows, TRANSFER, 1).await.0.suspend().await.unwrap();
        for (wait_s, files) in [(60, 2), (20, 0)] {
            tokio::time::sleep(Duration::from_secs(wait_s)).await;
            store.check_space().await.unwrap();
            assert_eq!(disk.durable_files().iter().filter(|path| path.starts_with("/data/install")).count(), files);
        }
    });
}

#[test]
fn a_snapshot_that_does_not_fit_is_refused_and_the_store_goes_on() {
    simulate(1, async {
        let (sender, disk) = (Place::twin().open(), MemoryDisk::new(1));
        let (_leader, rows) = leader(&sender, 40).await;
        let store = open_receiver(&Place::Twin(disk.clone()));
        let mut follower = Replica::open(&store, 1, SLOTS).await;
        let begin = async |mib: u64| {
            store.receive_transfer(SHARD, rows.applied(), Transfer { bytes: mib << 20, ..TRANSFER }).await
        };
        disk.set_space(100 << 20, 200 << 20);
        assert!(matches!(begin(60).await, Err(StoreError::NoSpace { .. })));
        let mut staging = begin(1).await.unwrap();
        disk.set_space(19 << 20, 200 << 20);
        let chunk = rows.rows_after(ResumePoint::default()).unwrap().recv().await.unwrap().unwrap();
        assert!(matches!(staging.push(chunk).await, Err(StoreError::NoSpace { .. })));
        assert!(store.is_low_on_space() && store.failed().borrow().is_none());
        // A replica that exists may use the headroom: its old rows are freed afterwards.
        follower.write(0..5).await;
        install(attempt(&store, &rows, TRANSFER, usize::MAX).await.0, &mut follower).await;
        assert_eq!(follower.applied_index().await, Some(39));
    });
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn received_tables_use_zstd_once_it_is_enabled() {
    let from = Place::real();
    let sender = from.open();
    let (leader, rows) = leader(&sender, 20).await;
    for is_enabled in [false, true] {
        let to = Place::real();
        let Place::Real(dir) = &to else { unreachable!() };
        let store = open_receiver(&to);
        assert!(!is_enabled || store.enable_zstd().await);
        let mut follower = Replica::open(&store, 1, SLOTS).await;
        install(attempt(&store, &rows, TRANSFER, usize::MAX).await.0, &mut follower).await;
        let mut paths = fs::read_dir(dir.path().join("state")).unwrap().map(|file| file.unwrap().path());
        let has_zstd = |path: &Path| {
            let bytes = crate::support::tables::decompressed(path).len() as u64;
            fs::metadata(path).is_ok_and(|file| bytes > file.len())
        };
        assert_eq!(paths.any(|path| has_zstd(&path)), is_enabled);
        assert_eq!(follower.shard.reader.verify().await.unwrap(), leader.shard.reader.verify().await.unwrap());
    }
}
