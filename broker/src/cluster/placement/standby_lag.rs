//! Measures how far the standby region is behind in the shards that are led here, and tells its brokers where they are not.
//!
//! A shard with standby replicas parks, but those keep ticking. A leader's report bounds the announced loss of a quiet
//! shard, and is kept in memory only.

use std::{
    collections::BTreeMap,
    sync::{Arc, atomic::Ordering::Relaxed},
    time::Duration,
};

use openraft::async_runtime::WatchReceiver;
use stentor_control::regions::StandbyLag;
use stentor_proto::{
    ids::{BrokerId, META_SHARD, ReplicaId, ShardId},
    internal::{CaughtUp, peer_frame::Message},
};

use crate::{
    network::link::{Lane, Route},
    node::{Node, meta_view::MetaView},
    replica::shard::HostedShard,
};

const REPORT_INTERVAL: Duration = Duration::from_secs(1);
/// An entry gets its stamp before it reaches the log, and stamps trail the clock.
const STAMP_MARGIN_MS: u64 = 1_000;

/// Takes a sample after each heartbeat, until the broker stops.
pub(crate) async fn run(node: Arc<Node>) {
    let mut meters = BTreeMap::<ShardId, StandbyLag>::new();
    let mut reported = node.started;
    loop {
        node.heartbeats.notified().await;
        let (mut before, mut lags_ms, mut worst_ms) = (std::mem::take(&mut meters), BTreeMap::new(), 0);
        if let Some(view) = node.meta.view().filter(|view| !view.regions.standby.is_empty()) {
            let now_ms = node.started.elapsed().as_millis() as u64;
            for hosted in node.replicas.leaders() {
                let meter = meters.entry(hosted.shard).or_insert(before.remove(&hosted.shard).unwrap_or_default());
                let (committed, matched) = positions(&hosted, |broker| view.is_standby(broker));
                let lag_ms = meter.sample(now_ms, committed, matched);
                worst_ms = worst_ms.max(lag_ms);
                lags_ms.extend(meter.is_known().then_some((hosted.shard, lag_ms)));
            }
            if reported.elapsed() >= REPORT_INTERVAL {
                reported = tokio::time::Instant::now();
                report_caught_up(&node, &view);
            }
        }
        node.metrics.standby_lag.set(worst_ms as f64 / 1_000.0);
        *node.moves.standby_lags_ms.lock() = lags_ms;
    }
}

/// The commit index, and the last index of the best replica in the standby region.
fn positions(hosted: &HostedShard, is_standby: impl Fn(BrokerId) -> bool) -> (u64, Option<u64>) {
    let metrics = hosted.raft.metrics();
    let metrics = metrics.borrow_watched();
    let standbys = metrics.replication.iter().flatten().filter(|(id, _)| is_standby(id.broker));
    let matched = standbys.filter_map(|(_, matched)| matched.map(|id| id.index)).max();
    (metrics.local_committed.map_or(0, |id| id.index), matched)
}

/// Tells each standby broker which of its replicas lack nothing. A quiet shard's last stamp would announce a far wider loss.
fn report_caught_up(node: &Node, view: &MetaView) {
    let time_ms = node.wall_ms().saturating_sub(STAMP_MARGIN_MS);
    let mut shards = BTreeMap::<(ReplicaId, ReplicaId), Vec<u32>>::new();
    // Without a lease, another leader may have written since.
    let has_lease = |it: &HostedShard| it.is_confirmed() || !node.links.parking.lease_left(it.shard).is_zero();
    for hosted in node.replicas.leaders().iter().filter(|it| it.ready() && has_lease(it)) {
        let metrics = hosted.raft.metrics();
        let metrics = metrics.borrow_watched();
        for (id, matched) in metrics.replication.iter().flatten() {
            if view.is_standby(id.broker) && matched.map(|it| it.index) >= metrics.last_log_index {
                shards.entry((hosted.own, *id)).or_default().push(hosted.shard.0);
            }
        }
    }
    for ((from, to), shards) in shards {
        if let Some(link) = node.links.link(to.broker, Lane::Control) {
            link.notify(Route { shard: META_SHARD, from, to }, Message::CaughtUp(CaughtUp { shards, time_ms }));
        }
    }
}

/// Notes a leader's report to the directory `to`.
pub(crate) fn note_caught_up(node: &Node, to: ReplicaId, report: &CaughtUp) {
    for hosted in report.shards.iter().filter_map(|shard| node.replicas.get(ShardId(*shard))) {
        if hosted.own == to {
            hosted.caught_up_ms.fetch_max(report.time_ms, Relaxed);
        }
    }
}
