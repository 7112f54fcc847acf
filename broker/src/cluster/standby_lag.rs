//! Measures how far the standby region is behind in the shards that are led here.

use std::{collections::BTreeMap, sync::Arc};

use openraft::async_runtime::WatchReceiver;
use stentor_engine::regions::StandbyLag;
use stentor_proto::ids::{BrokerId, ShardId};

use crate::{node::Node, replica::shard::HostedShard};

/// Takes a sample after each heartbeat, until the broker stops.
pub(crate) async fn run(node: Arc<Node>) {
    let mut meters = BTreeMap::<ShardId, StandbyLag>::new();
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
