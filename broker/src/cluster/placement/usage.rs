//! Collects the sizes of all replicas and the spare disk space of all brokers for the planner.

use std::time::Duration;

use futures_util::future::join_all;
use stentor_control::usage::Usage;
use stentor_proto::{
    ids::{BrokerId, ShardId},
    internal::{DiskUsageRequest, DiskUsageResponse, ShardPlacement, peer_client::PeerClient},
};
use tokio::time::Instant;

use crate::node::{
    Node,
    move_state::{BrokerUsage, UsageReports},
};

/// How old the reports may be while nothing moves, and when a move is decided.
pub(crate) const IDLE_AGE: Duration = Duration::from_secs(30);
pub(crate) const FRESH_AGE: Duration = Duration::from_secs(1);
/// A compaction or an interrupted snapshot lowers a capacity for a while, so the highest of this period counts.
const CAPACITY_WINDOW: Duration = Duration::from_secs(90);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);

/// This broker's report.
pub(crate) async fn local(node: &Node) -> DiskUsageResponse {
    let sizes = node.store.replica_sizes().await;
    let reclaimable_bytes = node.store.reclaimable_bytes().await;
    DiskUsageResponse {
        replica_bytes: sizes.into_iter().map(|(shard, bytes)| (shard.0, bytes)).collect(),
        spare_bytes: node.store.disk_space().map(|disk| disk.spare),
        staged_bytes: node.store.staged_bytes(),
        reclaimable_bytes,
        ..Default::default()
    }
}

/// The cluster's usage, from reports that are at most so old. A broker that does not answer keeps its last report.
pub(crate) async fn collect(node: &Node, max_age: Duration) -> Usage {
    if let Some(view) = node.meta.view() {
        follow_splits(&mut node.moves.usage.lock(), &view.placement.shards);
    }
    let peers = node.links.peers();
    let reached: Vec<_> = peers.iter().copied().filter(|peer| node.links.reaches(*peer)).collect();
    let is_old = node.moves.usage.lock().collected.is_none_or(|at| at.elapsed() >= max_age);
    if is_old || !reached.iter().all(|peer| was_asked(node, *peer)) {
        let answers = reached.iter().map(|&peer| async move {
            let mut client = PeerClient::new(node.links.channel(peer)?);
            let answer = tokio::time::timeout(REQUEST_TIMEOUT, client.disk_usage(DiskUsageRequest::default())).await;
            Some((peer, answer.ok()?.ok()?.into_inner()))
        });
        let answers = join_all(answers.collect::<Vec<_>>()).await;
        let own = (node.broker, local(node).await);
        let (mut reports, now) = (node.moves.usage.lock(), Instant::now());
        reports.collected = Some(now);
        reports.brokers.retain(|broker, _| *broker == node.broker || peers.contains(broker));
        for peer in reached {
            reports.brokers.entry(peer).or_default();
        }
        for (broker, report) in answers.into_iter().flatten().chain([own]) {
            record(reports.brokers.entry(broker).or_default(), report, now);
        }
    }
    merge(&node.moves.usage.lock())
}

/// Makes the reports from before a split expire. Those of brokers that do not answer shrink with the shard's slots.
fn follow_splits(reports: &mut UsageReports, shards: &[ShardPlacement]) {
    for placed in shards {
        let (shard, width) = (ShardId(placed.shard), placed.end_slot.saturating_sub(placed.first_slot));
        let Some(before) = reports.widths.insert(shard, width).filter(|before| *before > width) else { continue };
        reports.collected = None;
        for bytes in reports.brokers.values_mut().filter_map(|usage| usage.sizes.get_mut(&shard)) {
            *bytes = bytes.saturating_mul(width.into()) / u64::from(before);
        }
    }
}

/// Whether a broker was ever asked. Until then, a missing capacity does not mean that it has space.
pub(crate) fn was_asked(node: &Node, broker: BrokerId) -> bool {
    node.moves.usage.lock().brokers.contains_key(&broker)
}

/// Whether a broker has reported that it has no data of a shard.
pub(crate) fn lacks(node: &Node, broker: BrokerId, shard: ShardId) -> bool {
    node.moves.usage.lock().brokers.get(&broker).is_some_and(|usage| !usage.sizes.contains_key(&shard))
}

fn record(usage: &mut BrokerUsage, report: DiskUsageResponse, now: Instant) {
    usage.sizes = report.replica_bytes.into_iter().map(|(shard, bytes)| (ShardId(shard), bytes)).collect();
    // Both lower the spare space, but are available to the replicas that the planner charges.
    let transient = report.staged_bytes.saturating_add(report.reclaimable_bytes);
    let held = usage.sizes.values().fold(transient, |sum, bytes| sum.saturating_add(*bytes));
    // A broker that refuses data now must not be judged by better times.
    let is_low = report.spare_bytes.is_some_and(|spare| spare < 0);
    usage.capacities.retain(|(at, _)| !is_low && now - *at < CAPACITY_WINDOW);
    usage.capacities.extend(report.spare_bytes.map(|spare| (now, held.saturating_add_signed(spare))));
}

/// Replicas of a shard differ by what their compactions have left; the largest counts.
fn merge(reports: &UsageReports) -> Usage {
    let mut usage = Usage::default();
    for (broker, report) in &reports.brokers {
        for (shard, bytes) in &report.sizes {
            let size = usage.sizes.entry(*shard).or_default();
            *size = (*size).max(*bytes);
        }
        usage.capacities.extend(report.capacities.iter().map(|(_, bytes)| (*broker, *bytes)).max());
    }
    usage
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_short_dip_keeps_the_capacity_but_a_full_disk_counts_at_once() {
        let (mut reports, start) = (UsageReports::default(), Instant::now());
        let mut capacity = |after_s, spare| {
            let replica_bytes = [(1, 60), (2, 40)].into();
            let report = DiskUsageResponse { replica_bytes, spare_bytes: Some(spare), ..Default::default() };
            record(reports.brokers.entry(BrokerId(1)).or_default(), report, start + Duration::from_secs(after_s));
            merge(&reports).capacities[&BrokerId(1)]
        };
        assert_eq!([capacity(0, 50), capacity(30, 5), capacity(100, 5), capacity(101, -30)], [150, 150, 105, 70]);
    }

    #[test]
    fn the_report_of_a_silent_broker_shrinks_with_a_split() {
        let (mut reports, now) = (UsageReports::default(), Instant::now());
        let placed = |end_slot| [ShardPlacement { shard: 1, end_slot, ..Default::default() }];
        follow_splits(&mut reports, &placed(100));
        let report = DiskUsageResponse { replica_bytes: [(1, 800)].into(), ..Default::default() };
        record(reports.brokers.entry(BrokerId(1)).or_default(), report, now);
        for (end_slot, expected) in [(100, (800, true)), (25, (200, false)), (25, (200, true))] {
            reports.collected = Some(now);
            follow_splits(&mut reports, &placed(end_slot));
            assert_eq!((merge(&reports).sizes[&ShardId(1)], reports.collected.is_some()), expected);
        }
    }

    #[test]
    fn incoming_and_removed_replicas_do_not_lower_the_capacity() {
        let capacity = |spare, staged_bytes, reclaimable_bytes| {
            let replica_bytes = [(1, 100)].into();
            let report = DiskUsageResponse {
                replica_bytes,
                spare_bytes: Some(spare),
                staged_bytes,
                reclaimable_bytes,
                ..Default::default()
            };
            let mut reports = UsageReports::default();
            record(reports.brokers.entry(BrokerId(1)).or_default(), report, Instant::now());
            merge(&reports).capacities[&BrokerId(1)]
        };
        assert_eq!([capacity(50, 0, 0), capacity(10, 40, 0), capacity(-20, 0, 70)], [150, 150, 150]);
    }
}
