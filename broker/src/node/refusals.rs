//! Uses the cluster's health to explain refusals and to shorten the timeout for shards without a quorum.

use std::time::Duration;

use stentor_control::health::Health;
use stentor_proto::{ids::ShardId, v1::Refusal};

use super::Node;

/// A refusal for want of an answer, with the reason where this broker knows it.
pub(crate) fn explained(node: &Node, shard: ShardId, refusal: Refusal) -> Refusal {
    match node.health.lock().explain(shard, |broker| node.name_of(broker)) {
        Some(why) => Refusal { message: format!("{}: {why}", refusal.message), ..refusal },
        None => refusal,
    }
}

/// How long a call looks for the shard's leader.
pub(crate) fn patience(health: &Health, shard: ShardId) -> Duration {
    use stentor_flow::limits::{CALL_PATIENCE_MS, LOST_SHARD_MS};
    let lost = health.lost_shards().contains(&shard);
    Duration::from_millis(if lost { LOST_SHARD_MS } else { CALL_PATIENCE_MS })
}
