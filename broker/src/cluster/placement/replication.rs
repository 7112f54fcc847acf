//! Finds the shards led here that are under-replicated: fewer of their voters than they should have are reachable and up to
//! date. Such a shard survives the loss of fewer brokers.

use openraft::{Instant as _, async_runtime::WatchReceiver};
use stentor_control::membership::caught_up;
use stentor_proto::{
    ids::{ReplicaId, ShardId},
    internal::{BrokerState, SpareRequest},
};

use crate::{
    base::raft::LEASE,
    node::{Node, meta_view::MetaView},
    replica::shard::HostedShard,
};

/// The number of under-replicated shards that this broker leads.
pub(crate) fn count(node: &Node) -> usize {
    let Some(view) = node.meta.view() else { return 0 };
    let parking = &node.links.parking;
    let ticking = parking.ticking(&node.replicas).into_iter().filter(|hosted| hosted.leadership().leads);
    let parked = parking.led(&node.replicas).into_iter().filter(|hosted| hosted.idle.is_parked());
    ticking.chain(parked).filter(|hosted| is_short(node, &view, hosted)).count()
}

/// Whether a shard that is led here is under-replicated.
pub(crate) fn is_short(node: &Node, view: &MetaView, hosted: &HostedShard) -> bool {
    // A small cluster has fewer replicas on purpose, unless a rescue has made it small.
    let brokers = view
        .known
        .values()
        .filter(|it| it.current.0 > 0 && (it.state != BrokerState::Removed || it.fenced >= it.current));
    let wanted = brokers.take(node.config.replicas).count().max(view.slots.replicas(hosted.shard).len());
    let is_parked = hosted.idle.is_parked();
    let metrics = hosted.raft.metrics();
    let metrics = metrics.borrow_watched();
    let follows = |id: &ReplicaId| {
        let matched = metrics.replication.as_ref().and_then(|all| all.get(id).copied().flatten());
        let heard = metrics.heartbeat.as_ref().and_then(|all| all.get(id).cloned().flatten());
        // A parked shard sends no heartbeats.
        let answers = node.links.reaches(id.broker) && (is_parked || heard.is_some_and(|at| at.elapsed() < 3 * LEASE));
        answers && !view.is_replaced(*id) && caught_up(matched.map(|id| id.index), metrics.last_log_index.unwrap_or(0))
    };
    let configs = metrics.membership_config.membership().get_joint_config();
    configs.iter().any(|voters| voters.iter().filter(|id| **id == hosted.own || follows(id)).count() < wanted)
}

/// Those of the requested shards that are led here, and are fully replicated without a vote of the caller.
pub(crate) fn spare(node: &Node, request: &SpareRequest) -> Vec<u32> {
    let Some(view) = node.meta.view().filter(|view| view.version() >= request.placement_version) else {
        return Vec::new();
    };
    let caller = ReplicaId::from_u64(request.replica);
    let is_spare = |hosted: &HostedShard| {
        hosted.ready() && hosted.raft.voter_ids().all(|id| id.broker != caller.broker) && !is_short(node, &view, hosted)
    };
    let shards = request.shards.iter().copied();
    shards.filter(|&shard| node.replicas.get(ShardId(shard)).is_some_and(|hosted| is_spare(&hosted))).collect()
}
