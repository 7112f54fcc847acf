//! Drives the removal of erased data from this broker's files, and enables newer formats for the tables.

use std::{sync::Arc, time::Duration};

use stentor_control::scrub::{self, Policy};
use stentor_raft_store::StoreError;

use super::log_retention::{self, Lag};
use crate::node::Node;

/// The time from a failed compaction to its retry.
const RETRY_DELAY: Duration = Duration::from_secs(10);
/// A replica that is behind delays a batch only in shards with traffic within this time.
const ACTIVE: Duration = Duration::from_secs(10);

/// Runs until the broker stops.
pub(crate) async fn run(node: Arc<Node>) {
    let mut has_zstd = false;
    loop {
        if !has_zstd && node.levels.is_supported() {
            has_zstd = node.store.enable_zstd().await;
        }
        let pause = match node.store.scrub(policy(&node), node.host.wall_ms()).await {
            Ok(pause) => pause,
            Err(StoreError::Compaction(what)) => {
                tracing::warn!(event = "erase_failed", what, "a compaction of erased data failed and will be retried");
                RETRY_DELAY
            }
            // The store has failed, which stops the broker.
            Err(_) => RETRY_DELAY,
        };
        tokio::time::sleep(pause).await;
    }
}

/// The deadline that applies to this broker.
pub(crate) fn within_ms(node: &Node) -> u64 {
    let tuning = &node.config.store;
    // Until the cluster is known, the longer deadline avoids a batch that nobody asked for.
    let is_new_cluster = node.meta.view().is_none_or(|view| view.founded_level > 0);
    scrub::deadline_ms(
        tuning.erase_within.map(|within| within.as_ms()),
        (tuning.erase_after_ms, tuning.checkpoint_interval_ms),
        is_new_cluster,
    )
}

/// The estimated bytes that batches write per day, and the shortest deadline in ms that keeps the I/O budget.
pub(crate) fn cost(node: &Node) -> (u64, u64) {
    let (policy, bytes) = (configured(node), node.store.scrub_stats().table_bytes);
    (policy.daily_rewrite_bytes(bytes), policy.affordable_within_ms(bytes))
}

fn configured(node: &Node) -> Policy {
    let tuning = &node.config.store;
    Policy {
        after_ms: tuning.erase_after_ms,
        within_ms: within_ms(node),
        checkpoint_ms: tuning.checkpoint_interval_ms,
        bytes_per_s: tuning.erase_bytes_per_s.map_or(scrub::BYTES_PER_S, u64::from),
        is_replica_behind: false,
    }
}

fn policy(node: &Node) -> Policy {
    let active = || node.links.parking.active(&node.replicas, ACTIVE);
    let has_backlog = node.store.scrub_stats().backlog_age_ms.is_some();
    let policy = Policy {
        is_replica_behind: has_backlog
            && active().iter().any(|hosted| log_retention::lag(node, hosted) != Lag::default()),
        ..configured(node)
    };
    // Deleted and expired content frees its space only in a batch.
    if node.store.is_low_on_space() { policy.unbatched() } else { policy }
}
