//! The broker's round. It sends the heartbeats of all awake shards led here together, in one batch per peer, without waiting
//! for any single shard. It also decides which replicas tick.

use std::{sync::Arc, time::Duration};

use tokio::time::Instant;

use super::{parking, succession};
use crate::{base::raft::HEARTBEAT, node::Node};

/// Ticks only start elections, so a follower needs none until its leader has been silent for this long. With the wait for the
/// next round, that is the shortest election timeout.
const TICK_AFTER: Duration = HEARTBEAT.saturating_mul(3);

/// Runs until the broker stops.
pub(crate) async fn run(node: Arc<Node>) {
    let parking = &node.links.parking;
    loop {
        parking::round(&node);
        let (now, awake) = (parking.now(), parking.ticking(&node.replicas));
        let mut ticking = 0;
        for hosted in &awake {
            let leads = hosted.leadership().leads;
            ticking += i64::from(hosted.idle.tick(!leads && !hosted.idle.is_used_within(now, TICK_AFTER)));
            if leads {
                hosted.control().try_send_heartbeat();
            }
        }
        node.metrics.ticking.set(ticking);
        succession::look(&node, &awake);
        parking::tell(&node);
        node.heartbeats.notify_waiters();
        tokio::time::sleep_until(parking.next_round(Instant::now(), 1)).await;
    }
}
