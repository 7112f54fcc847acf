//! Transfers leadership to replicas that responded recently.

use std::{sync::Arc, time::Duration};

use openraft::{Instant as _, alias::SerdeInstantOf, async_runtime::WatchReceiver};
use stentor_control::membership::caught_up;
use stentor_proto::ids::ReplicaId;
use stentor_raft_store::types::TypeConfig;

use super::parking;
use crate::{base::raft::LEASE, node::Node, replica::shard::HostedShard};

/// How long a stopping broker waits for others to take over what it leads.
const HAND_OVER: Duration = Duration::from_millis(1_500);
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Asks a successor for each shard led here. It waits while a transfer can still succeed.
pub(crate) async fn all(node: &Node) {
    let led = node.replicas.leaders();
    let shards: Vec<&HostedShard> = led.iter().map(Arc::as_ref).collect();
    parking::settle(&node.links.parking, &shards).await;
    let mut transfers: Vec<_> = led.iter().filter_map(|hosted| Some((hosted, successor(hosted, |_| true)?))).collect();
    for (hosted, successor) in &transfers {
        // An error means that the replica has stopped.
        let _ = hosted.control().transfer_leadership(*successor).await;
    }
    let is_reachable =
        |successor: &ReplicaId| node.links.peer(successor.broker).is_some_and(|peer| peer.control.is_connected());
    let handed_over = async {
        while !transfers.is_empty() {
            tokio::time::sleep(POLL_INTERVAL).await;
            transfers.retain(|(hosted, successor)| hosted.leadership().leads && is_reachable(successor));
        }
    };
    let _ = tokio::time::timeout(HAND_OVER, handed_over).await;
}

/// Whether a replica has nearly all of the log: the shard takes nothing until its next leader has all of it.
pub(crate) fn is_near(hosted: &HostedShard, id: &ReplicaId) -> bool {
    let metrics = hosted.raft.metrics();
    let metrics = metrics.borrow_watched();
    let matched = metrics.replication.as_ref().and_then(|matched| matched.get(id).copied().flatten());
    caught_up(matched.map(|id| id.index), metrics.last_log_index.unwrap_or(0))
}

/// Asks this voter to lead, if it is near.
pub(crate) async fn to(node: &Node, hosted: &HostedShard, successor: ReplicaId) {
    if !is_near(hosted, &successor) {
        return;
    }
    parking::settle(&node.links.parking, &[hosted]).await;
    // An error means that the replica has stopped.
    let _ = hosted.control().transfer_leadership(successor).await;
}

/// A voter that has answered lately; different ones for different shards, so that none gets everything.
pub(crate) fn successor(hosted: &HostedShard, fits: impl Fn(&ReplicaId) -> bool) -> Option<ReplicaId> {
    let metrics = hosted.raft.metrics().borrow_watched().clone();
    let heard = metrics.heartbeat?;
    let lately = |at: &Option<_>| at.as_ref().is_some_and(|at: &SerdeInstantOf<TypeConfig>| at.elapsed() < LEASE);
    let voters: Vec<_> = metrics.membership_config.voter_ids().collect();
    let there = heard.iter().filter(|(id, at)| **id != hosted.own && voters.contains(id) && fits(id) && lately(at));
    let there: Vec<_> = there.map(|(id, _)| *id).collect();
    there.get(hosted.shard.0 as usize % there.len().max(1)).copied()
}
