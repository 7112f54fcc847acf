//! The openraft configuration. Every option that affects safety is set explicitly.

use std::{sync::Arc, time::Duration};

use openraft::{Config, SnapshotPolicy};
use stentor_proto::ids::ShardId;
use stentor_raft_store::{ShardMachine, types::TypeConfig};

/// One replica's Raft.
pub(crate) type Raft = openraft::Raft<TypeConfig, ShardMachine>;

/// A leader's word to its followers: for all shards at once (`heartbeat.rs`).
pub(crate) const HEARTBEAT: Duration = Duration::from_millis(150);
/// A follower that acknowledged entries less than this long ago needs no heartbeat, in ms. Less than [`HEARTBEAT`], so
/// that one never falls to the jitter of the one before.
const HEARTBEAT_MIN_MS: u64 = 100;
/// The timeout of a heartbeat, in ms. One is in flight at a time, so a longer round trip could not keep a lease.
const HEARTBEAT_SPARE_MS: u64 = 490;
/// The shortest wait of a follower that stands for election by itself, in ms. It begins when the leader's lease has ended. It is
/// also how long a vote may take, with its fsync.
const ELECTION_MIN_MS: u64 = 700;
/// The longest; it is also how long a leader's lease lasts.
const ELECTION_MAX_MS: u64 = 1_000;
/// How long a follower keeps its word to a leader. For this long after the start of a process we neither vote nor stand:
/// the process has forgotten what it promised for parked shards.
pub(crate) const LEASE: Duration = Duration::from_millis(ELECTION_MAX_MS);
/// How long a leader rests on a quorum's last word when it answers: a fifth less, for clocks that run at different speeds.
pub(crate) const READ_LEASE: Duration = Duration::from_millis(ELECTION_MAX_MS - ELECTION_MAX_MS / 5);
/// Entries per append request; bytes bound it before this does.
const MAX_PAYLOAD_ENTRIES: u64 = 256;
/// A snapshot carries a whole shard.
const SNAPSHOT_TIMEOUT_MS: u64 = 600_000;

/// `elect`: whether the replica may stand for election from the start. False for one with a stored vote, until one
/// lease has passed ([`LEASE`]).
pub(crate) fn config(shard: ShardId, elect: bool) -> Result<Arc<Config>, openraft::ConfigError> {
    let config = Config {
        cluster_name: format!("shard-{shard}"),
        heartbeat_interval: HEARTBEAT_SPARE_MS,
        heartbeat_min_interval: Some(HEARTBEAT_MIN_MS),
        election_timeout_min: ELECTION_MIN_MS,
        election_timeout_max: ELECTION_MAX_MS,
        enable_elect: elect,
        enable_pre_vote: Some(true),
        // With the default, a former leader stands at its start, within the first lease and even if it was replaced.
        enable_leader_restore: Some(false),
        allow_log_reversion: Some(false),
        // Checkpoints and purges are ours alone (docs/internals/storage.md, "Checkpoints").
        snapshot_policy: SnapshotPolicy::Never,
        max_in_snapshot_log_to_keep: u64::MAX,
        // A shard that wakes has had no answer for long: its first heartbeats must go out all the same.
        quorum_loss_probe_interval: None,
        // Only a purged log makes a follower need a snapshot.
        replication_lag_threshold: u64::MAX,
        max_payload_entries: MAX_PAYLOAD_ENTRIES,
        install_snapshot_timeout: SNAPSHOT_TIMEOUT_MS,
        // Statistics that nobody reads, and rings of them in each replica.
        log_stage_capacity: Some(1),
        backoff: Some("50ms 100ms 200ms ..500ms".into()),
        ..Config::default()
    };
    config.validate().map(Arc::new)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_options_that_decide_safety_are_ours() {
        let config = config(ShardId(3), false).unwrap();
        assert_eq!(config.enable_leader_restore, Some(false));
        assert_eq!(config.enable_pre_vote, Some(true));
        assert_eq!(config.snapshot_policy, SnapshotPolicy::Never);
        assert_eq!(config.max_in_snapshot_log_to_keep, u64::MAX);
        assert_eq!(config.quorum_loss_probe_interval, None);
        assert!(!config.enable_elect);
        assert_eq!(LEASE, Duration::from_millis(config.election_timeout_max));
    }
}
