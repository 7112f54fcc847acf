//! Measures this broker's disk, reports to the other brokers while it is low on space, and frees removed replicas.

use std::{sync::Arc, time::Duration};

use stentor_control::health::NEWS;
use stentor_proto::internal::{ReportSpaceRequest, peer_client::PeerClient};
use tokio::time::Instant;

use crate::node::Node;

/// Between reports, and between measurements of an idle broker. A busy one measures after each heartbeat.
const INTERVAL: Duration = Duration::from_secs(1);
const RECLAIM_INTERVAL: Duration = Duration::from_secs(5);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);

/// Runs until the broker stops.
pub(crate) async fn run(node: Arc<Node>) {
    tokio::select! {
        biased;
        () = measure(node.clone()) => {}
        () = reclaim(&node) => {}
    }
}

/// Runs beside the measurements, since a compaction can take long. An error stops the broker, as it does there.
async fn reclaim(node: &Node) {
    while node.store.reclaim_space().await.is_ok() {
        tokio::time::sleep(RECLAIM_INTERVAL).await;
    }
}

async fn measure(node: Arc<Node>) {
    let (mut was_low, mut written, mut due) = (false, 0, Instant::now());
    loop {
        node.heartbeats.notified().await;
        let is_due = Instant::now() >= due;
        if !is_due && node.store.log_written_bytes() == written {
            continue;
        }
        written = node.store.log_written_bytes();
        if is_due {
            due = Instant::now() + INTERVAL;
        }
        // An error means that the store has failed, which stops the broker.
        let Ok(()) = node.store.check_space().await else { return };
        let spare = node.store.disk_space().map_or(0, |disk| disk.spare);
        let is_low = spare < 0;
        if is_low != was_low {
            log_change(&node.config.name, spare);
        }
        if is_low != was_low || is_low && is_due {
            report(&node, is_low);
        }
        was_low = is_low;
    }
}

fn log_change(name: &str, spare: i64) {
    if spare < 0 {
        tracing::warn!(target: NEWS, event = "disk_full", "{name}: the disk is nearly full, and its shards refuse new data");
    } else {
        tracing::warn!(target: NEWS, event = "disk_recovered", "{name}: the disk takes new data again");
    }
}

fn report(node: &Arc<Node>, low: bool) {
    let reached = node.links.peers().into_iter().filter(|peer| node.links.reaches(*peer));
    for channel in reached.filter_map(|peer| node.links.channel(peer)) {
        let request = ReportSpaceRequest { broker: node.broker.0, low };
        // A lost report is repeated or expires.
        node.run(async move {
            let _ = tokio::time::timeout(REQUEST_TIMEOUT, PeerClient::new(channel).report_space(request)).await;
        });
    }
}
