//! Replays the logs of released versions with today's `apply`, and compares each replica with the state hash that release
//! 0.4.0 has computed at the same entry. A difference means that the rules of a released apply level have changed.

use std::{fs, path::Path, process::Command, sync::Arc};

use stentor_raft_store::StoreConfig;

use crate::support::{Quiet, Replica, config, open, scratch};

const FIXTURES: &str = "../cli/stentor/tests/released";

/// Applies each shard's log, from its checkpoint to the entry that `hashes.txt` names, and compares the state. Returns the
/// number of applied entries.
async fn replay(dir: &Path, broker: &str, recorded: &[&str]) -> u64 {
    let config = StoreConfig { cache_bytes: 64 << 20, ..config(&dir.join(broker)) };
    let store = open(config, Arc::new(Quiet)).unwrap();
    let (shards, mut replayed) = (store.shards_on_disk().unwrap(), 0);
    assert_eq!(shards.len(), recorded.len(), "the shards of {broker}");
    for ((shard, slots), line) in shards.into_iter().zip(recorded) {
        let mut replica = Replica::open(&store, shard.0, slots).await;
        let last: u64 = line.split(' ').nth(2).unwrap().parse().unwrap();
        replayed += last - replica.applied_index().await.unwrap_or(0);
        replica.reapply(last).await;
        let report = replica.shard.reader.verify().await.unwrap();
        let (index, rows, events) = (report.applied.unwrap().index, report.rows, report.events);
        assert_eq!(&format!("{broker} {} {index} {rows} {events} {:016x}", shard.0, report.state_hash), line);
    }
    store.close().await;
    replayed
}

async fn assert_replayed(version: &str) {
    let fixture = Path::new(env!("CARGO_MANIFEST_DIR")).join(FIXTURES).join(version);
    let folder = scratch();
    let mut tar = Command::new("tar");
    assert!(
        tar.arg("-xzf").arg(fixture.join("cluster.tar.gz")).arg("-C").arg(folder.path()).status().unwrap().success()
    );
    let hashes = fs::read_to_string(fixture.join("hashes.txt")).unwrap();
    let mut replayed = 0;
    for broker in ["broker-1", "broker-2", "broker-3"] {
        let recorded: Vec<&str> = hashes.lines().filter(|line| line.starts_with(broker)).collect();
        println!("{version}: {broker}");
        replayed += replay(&folder.path().join("cluster"), broker, &recorded).await;
    }
    // The logs of the other fixtures may end at their checkpoints.
    assert!(replayed >= 500 || !version.ends_with("-killed"), "{version} has only {replayed} entries to replay");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_logs_of_every_release_lead_to_the_recorded_state() {
    let fixtures = fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join(FIXTURES)).unwrap().map(Result::unwrap);
    let versions: Vec<_> = fixtures.filter(|it| it.path().is_dir()).map(|it| it.file_name()).collect();
    assert!(versions.len() >= 6, "{versions:?}");
    for version in versions {
        assert_replayed(version.to_str().unwrap()).await;
    }
}
