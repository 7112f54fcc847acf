//! Replays the logs of released versions with today's `apply`, and compares each replica with the state hash that release
//! 0.4.0 has computed at the same entry. A difference means that the rules of a released apply level have changed.

use std::{fs, path::Path, process::Command, sync::Arc};

use stentor_raft_store::StoreConfig;

use crate::support::{Quiet, Replica, config, open, scratch};

/// Applies each shard's log, from its checkpoint to the entry that `hashes.txt` names, and returns that file's lines anew.
async fn replay(dir: &Path, broker: &str, recorded: &[&str]) -> Vec<String> {
    let config = StoreConfig { cache_bytes: 64 << 20, ..config(&dir.join(broker)) };
    let store = open(config, Arc::new(Quiet)).unwrap();
    let (shards, mut lines) = (store.shards_on_disk().unwrap(), Vec::new());
    assert_eq!(shards.len(), recorded.len(), "the shards of {broker}");
    for ((shard, slots), line) in shards.into_iter().zip(recorded) {
        let mut replica = Replica::open(&store, shard.0, slots).await;
        replica.reapply(line.split(' ').nth(2).unwrap().parse().unwrap()).await;
        let report = replica.shard.reader.verify().await.unwrap();
        let (index, rows, events) = (report.applied.unwrap().index, report.rows, report.events);
        lines.push(format!("{broker} {} {index} {rows} {events} {:016x}", shard.0, report.state_hash));
    }
    store.close().await;
    lines
}

async fn assert_replayed(version: &str) {
    let fixture = Path::new(env!("CARGO_MANIFEST_DIR")).join("../cli/stentor/tests/released").join(version);
    let folder = scratch();
    let mut tar = Command::new("tar");
    assert!(
        tar.arg("-xzf").arg(fixture.join("cluster.tar.gz")).arg("-C").arg(folder.path()).status().unwrap().success()
    );
    let hashes = fs::read_to_string(fixture.join("hashes.txt")).unwrap();
    for broker in ["broker-1", "broker-2", "broker-3"] {
        let recorded: Vec<&str> = hashes.lines().filter(|line| line.starts_with(broker)).collect();
        assert_eq!(replay(&folder.path().join("cluster"), broker, &recorded).await, recorded, "{version}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_logs_of_every_release_lead_to_the_recorded_state() {
    for version in ["ba6ca41", "cac3629", "465fcf0", "465fcf0-killed", "465fcf0-held", "8316c18f"] {
        assert_replayed(version).await;
    }
}
