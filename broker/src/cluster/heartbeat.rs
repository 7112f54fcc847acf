//! Sends the heartbeats of all shards led here together, in one batch per peer, without waiting for any single shard.

use std::sync::Arc;

use futures_util::FutureExt;

use super::{parking, succession};
use crate::{base::raft::HEARTBEAT, node::Node};

/// Runs until the broker stops.
pub(crate) async fn run(node: Arc<Node>) {
    let mut every = tokio::time::interval(HEARTBEAT);
    every.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    loop {
        every.tick().await;
        parking::round(&node);
        let ticking = node.links.parking.ticking(&node.replicas);
        for hosted in ticking.iter().filter(|hosted| hosted.leadership().leads) {
            // Polled once, whatever this task has used of its turn: a full queue or a stopped replica gets none, and
            // openraft's own slower heartbeat stands in.
            let trigger = hosted.raft.trigger();
            let _ = tokio::task::unconstrained(trigger.heartbeat()).now_or_never();
        }
        succession::look(&node, &ticking);
        parking::tell(&node);
        node.heartbeats.notify_waiters();
    }
}
