//! Records the brokers' regions and the regions' roles, and moves leaders to the preferred regions.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use stentor_control::{health::step_down, planner, regions};
use stentor_engine::command;
use stentor_proto::{
    ids::{BrokerId, ReplicaId},
    internal::{BrokerState, NodeReport, ShardPlacement},
    reason::Reason,
    text::quoted,
    v1::{Refusal, SetRegionsRequest},
};
use tokio::time::Instant;

use super::moves::{self, SETTLES};
use crate::{
    cluster::leaders::{hand_over, parking},
    network::traffic::Traffic,
    node::{Node, meta_view::MetaView},
    replica::shard::HostedShard,
};

const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Leaderships that move at a time, so that their votes do not time out behind each other.
const TRANSFER_BATCH: usize = 64;

fn brokers(view: &MetaView) -> impl Iterator<Item = BrokerId> + Clone {
    view.brokers.iter().map(|broker| BrokerId(broker.broker))
}

/// Records the zones and regions that brokers gossip, for the time when they are away. Returns whether one has changed.
pub(in crate::cluster) async fn note_locations(node: &Node, view: &MetaView) -> bool {
    let mut has_changed = false;
    for card in node.gossip.nodes().into_iter().filter(|it| it.is_up && it.card.role == "broker").map(|it| it.card) {
        let Ok(broker) = view.find(&card.name) else { continue };
        let zone = (view.zone(broker) != card.zone).then(|| command::put_zone(broker.0, &card.zone));
        let is_new = view.region(broker) != card.region && !is_pinned(view, broker, &card.region);
        let region = is_new.then(|| command::put_region(broker.0, &card.region));
        for command in zone.into_iter().chain(region) {
            // The next look repeats what was refused.
            has_changed |= moves::propose(node, &command).await.is_ok();
        }
    }
    has_changed
}

/// Whether a broker keeps its recorded region. A mistyped name must not move votes into the standby's data center.
fn is_pinned(view: &MetaView, broker: BrokerId, configured: &str) -> bool {
    let standby = &view.regions.standby;
    !standby.is_empty() && !view.region(broker).is_empty() && (view.is_standby(broker) || standby == configured)
}

/// Notes which peers are in other regions, and warns if this broker's configured region is ignored.
pub(in crate::cluster) fn follow(node: &Node) {
    let Some(view) = node.meta.view() else { return };
    let (own, configured) = (view.region(node.broker), node.config.region.as_deref().unwrap_or_default());
    // The cluster records regions only once all brokers can decompress.
    for (broker, peer) in node.links.peers().into_iter().filter_map(|id| Some((id, node.links.peer(id)?))) {
        peer.remote.store(Traffic::between(&node.metrics, own, view.region(broker)));
    }
    if own != configured && is_pinned(&view, node.broker, configured) {
        tracing::warn!(
            event = "region_ignored",
            configured,
            recorded = own,
            "a broker cannot enter or leave the standby region"
        );
    }
}

/// The regions of which no broker answers. Their replicas are rebuilt elsewhere only if the operator drains or removes them.
pub(in crate::cluster) fn absent<'v>(view: &'v MetaView, silent: &BTreeMap<BrokerId, Instant>) -> BTreeSet<&'v str> {
    let mut regions: BTreeSet<_> = brokers(view).map(|id| view.region(id)).filter(|name| !name.is_empty()).collect();
    brokers(view).filter(|id| !silent.contains_key(id)).for_each(|id| _ = regions.remove(view.region(id)));
    regions
}

/// The brokers that get no replica in a cluster with regions, since theirs is not known yet. Beside a standby, each needs one.
pub(in crate::cluster) fn unlocated(node: &Node, view: &MetaView) -> BTreeSet<BrokerId> {
    let mut unlocated: BTreeSet<_> = brokers(view).filter(|id| view.region(*id).is_empty()).collect();
    if unlocated.len() == view.brokers.len() {
        return BTreeSet::new();
    }
    if !unlocated.is_empty() && view.regions.standby.is_empty() {
        let without = node.gossip.nodes().into_iter().filter(|it| it.card.region.is_empty());
        without.filter_map(|it| view.find(&it.card.name).ok()).for_each(|id| _ = unlocated.remove(&id));
    }
    unlocated
}

/// Publishes the regions and zones whose loss would stop shards.
pub(in crate::cluster) fn report_exposed(node: &Node, shards: &[ShardPlacement], brokers: &[planner::Broker]) {
    let exposed = planner::exposed(shards, brokers);
    node.metrics.exposed.clear();
    // A metric without a series would look like a missing one.
    for ((region, zone), shards) in exposed.into_iter().chain([(("", ""), 0)]) {
        let labels = [("region", region.to_owned()), ("zone", zone.to_owned())];
        node.metrics.exposed.get_or_create(&labels).set(shards as i64);
    }
}

fn rank(view: &MetaView, broker: BrokerId) -> usize {
    regions::rank(&view.regions.leaders, view.region(broker))
}

/// The placement with only each shard's replicas in its best region. Balancing must move no leader out of that.
pub(in crate::cluster) fn preferred(view: &MetaView, mut shards: Vec<ShardPlacement>) -> Vec<ShardPlacement> {
    let rank = |id: &u64| rank(view, ReplicaId::from_u64(*id).broker);
    for placed in &mut shards {
        let best = placed.replicas.iter().map(rank).min();
        placed.replicas.retain(|id| Some(rank(id)) == best);
    }
    shards
}

/// Answers `Admin/SetRegions`.
pub(crate) async fn set(node: &Node, request: SetRegionsRequest) -> Result<(), Refusal> {
    let _one = node.moves.changing.lock().await;
    let view = moves::in_charge(node).ok_or(Reason::Unavailable)?;
    let command = command::put_regions(request.clone());
    command::validate(&command)?;
    let mut leaders = request.leaders.iter().flat_map(|list| &list.regions);
    if let Some(unknown) = leaders.find(|name| brokers(&view).all(|id| view.region(id) != **name)) {
        return Err(Reason::Malformed.with(format!("no broker is in the region {}", quoted(unknown))));
    }
    if let Some(standby) = request.standby.as_deref().filter(|name| !name.is_empty() && *name != view.regions.standby) {
        check_standby(node, &view, standby)?;
    }
    moves::propose(node, &command).await?;
    moves::shows(&node.meta, |now| now.position > view.position).await;
    node.moves.hurry();
    Ok(())
}

/// Refuses a standby region if the other brokers cannot take all votes.
fn check_standby(node: &Node, view: &MetaView, standby: &str) -> Result<(), Refusal> {
    if let Some(broker) = brokers(view).find(|id| view.region(*id).is_empty()) {
        return Err(Reason::Malformed.with(format!("{} has no `region`", view.broker_name(broker))));
    }
    // The first standby is named before its brokers join. A wrong name for another would drop the present copies.
    if !view.regions.standby.is_empty() && brokers(view).all(|id| view.region(id) != standby) {
        return Err(Reason::Malformed.with(format!("no broker is in the region {}", quoted(standby))));
    }
    let serves =
        |id: &BrokerId| view.state(*id) == BrokerState::Unspecified && (*id == node.broker || node.links.reaches(*id));
    let others = brokers(view).filter(|id| view.region(*id) != standby).filter(serves).count();
    let needed = view.placement.shards.iter().map(|placed| placed.replicas.len()).min().unwrap_or(1);
    if others < needed {
        let text = format!("shards have {needed} voters, and {others} brokers serve outside the region {standby}");
        return Err(Reason::TooFewBrokers.with(text));
    }
    Ok(())
}

/// Hands the shards that are led here over to voters in better regions, until the broker stops.
pub(crate) async fn move_leaders(node: Arc<Node>) {
    // Since when each other broker has been able to lead.
    let mut fit_since = BTreeMap::new();
    let mut meta = node.meta.watch();
    loop {
        let Some(view) = meta.borrow_and_update().clone().filter(|view| !view.regions.leaders.is_empty()) else {
            fit_since.clear();
            let Ok(()) = meta.changed().await else { return };
            continue;
        };
        let mut reports = node.reports.of_brokers();
        reports.retain(|id, report| {
            let is_healthy = !report.stuck && step_down::cause(report, &[], 0).is_none();
            is_healthy && node.links.reaches(*id) && view.state(*id) == BrokerState::Unspecified
        });
        fit_since = reports.keys().map(|id| (*id, fit_since.remove(id).unwrap_or_else(Instant::now))).collect();
        reports.retain(|id, _| fit_since.get(id).is_some_and(|since| since.elapsed() >= SETTLES));
        hand_over_batch(&node, &view, &reports).await;
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// `fit` has the reports of the brokers that may lead.
async fn hand_over_batch(node: &Node, view: &MetaView, fit: &BTreeMap<BrokerId, NodeReport>) {
    let own_rank = rank(view, node.broker);
    let successor = |hosted: &HostedShard| {
        let voters: Vec<_> = hosted.raft.voter_ids().map(|id| id.broker).collect();
        // One with slow links to these voters would step down again.
        let is_fit = |id: &ReplicaId| fit.get(&id.broker).is_some_and(|it| step_down::cause(it, &voters, 0).is_none());
        let is_placed = |id: &ReplicaId| view.slots.replicas(hosted.shard).contains(id);
        let fit = hosted.raft.voter_ids().filter(|id| is_fit(id) && is_placed(id) && hand_over::is_near(hosted, id));
        let fit: Vec<_> = fit.map(|id| (id, rank(view, id.broker))).collect();
        regions::better_leader(hosted.shard, own_rank, &fit)
    };
    let led = if own_rank == 0 { Vec::new() } else { node.replicas.leaders() };
    let due: Vec<_> = led.iter().map(Arc::as_ref).filter(|it| successor(it).is_some()).take(TRANSFER_BATCH).collect();
    if due.is_empty() {
        return;
    }
    parking::settle(&node.links.parking, &due).await;
    for (hosted, successor) in due.into_iter().filter_map(|hosted| Some((hosted, successor(hosted)?))) {
        // An error means that the replica has stopped.
        let _ = hosted.control().transfer_leadership(successor).await;
    }
}
