//! Removes replicas that have moved to other brokers. One that may still be a voter stays: its data may be needed.

use std::{
    collections::BTreeMap,
    sync::{Arc, Weak},
    time::Duration,
};

use futures_util::future::join_all;
use openraft::async_runtime::WatchReceiver;
use stentor_proto::{
    ids::{BrokerId, META_SHARD, ReplicaId, ShardId},
    internal::{ReleaseRequest, peer_client::PeerClient},
};

use crate::{
    network::Links,
    node::{Node, meta_view::MetaView},
    replica::{replicas::Replicas, shard::HostedShard},
};

/// Between two questions whether replicas are needed.
const RETRY_DELAY: Duration = Duration::from_millis(500);
/// How long another broker may take to tell.
const ASK_TIMEOUT: Duration = Duration::from_secs(2);

/// Runs until the broker stops.
pub(crate) async fn run(node: Arc<Node>) {
    let mut changed = node.meta.watch();
    loop {
        let (view, hosted) = (changed.borrow_and_update().clone(), Arc::downgrade(&node.replicas.all()));
        let left = view.as_ref().map(|view| left(&node.replicas, view)).unwrap_or_default();
        if let Some(view) = view.filter(|_| !left.is_empty()) {
            for hosted in unneeded(&node.links, &view, &left).await {
                if let Err(error) = give_up(&node, &view, hosted).await {
                    return node.fail(&error);
                }
            }
        }
        tokio::select! {
            changed = changed.changed() => if changed.is_err() { return },
            () = tokio::time::sleep(RETRY_DELAY), if !left.is_empty() => {}
            () = opened(&node, &hosted), if left.is_empty() => {}
        }
    }
}

/// Returns when the hosted replicas differ from `before`. After a start, those on disk open later than the placement loads.
async fn opened(node: &Node, before: &Weak<[Arc<HostedShard>]>) {
    while before.ptr_eq(&Arc::downgrade(&node.replicas.all())) {
        node.heartbeats.notified().await;
    }
}

/// Replicas that the placement gives to other brokers. Where another directory of this broker has the place,
/// [`crate::network::replaced`] decides.
fn left(replicas: &Replicas, view: &MetaView) -> Vec<Arc<HostedShard>> {
    let elsewhere = |hosted: &&Arc<HostedShard>| {
        let is_known = !view.slots.replicas(hosted.shard).is_empty();
        hosted.shard != META_SHARD && is_known && !view.is_placed(hosted.shard, hosted.own.broker)
    };
    replicas.all().iter().filter(elsewhere).cloned().collect()
}

/// Those of which the shard's leader says so.
async fn unneeded(links: &Links, view: &MetaView, left: &[Arc<HostedShard>]) -> Vec<Arc<HostedShard>> {
    let mut questions: BTreeMap<BrokerId, Vec<u32>> = BTreeMap::new();
    for hosted in left {
        for member in view.slots.replicas(hosted.shard) {
            questions.entry(member.broker).or_default().push(hosted.shard.0);
        }
    }
    let Some(own) = left.first().map(|hosted| hosted.own) else { return Vec::new() };
    let answers = questions.into_iter().map(|(peer, shards)| async move {
        let mut client = PeerClient::new(links.channel(peer)?);
        let asked = ReleaseRequest { replica: own.to_u64(), shards };
        let answer = tokio::time::timeout(ASK_TIMEOUT, client.release(asked)).await.ok()?.ok()?;
        Some(answer.into_inner().shards)
    });
    let free: Vec<u32> = join_all(answers).await.into_iter().flatten().flatten().collect();
    left.iter().filter(|hosted| free.contains(&hosted.shard.0)).cloned().collect()
}

/// Which of these replicas their shards need no more. Only a leader that a quorum follows can tell: whoever else knows
/// members without the replica may not have heard that it is one again.
pub(crate) fn needless(node: &Node, asked: &ReleaseRequest) -> Vec<u32> {
    let Some(view) = node.meta.view() else { return Vec::new() };
    let replica = ReplicaId::from_u64(asked.replica);
    let free = |shard: &ShardId| {
        let Some(hosted) = node.replicas.get(*shard) else { return false };
        let leads = hosted.is_confirmed() || !node.links.parking.lease_left(*shard).is_zero();
        let metrics = hosted.raft.metrics();
        let metrics = metrics.borrow_watched();
        let mut members = [&metrics.membership_config, &metrics.committed_membership_config].into_iter();
        let is_member = members.any(|members| members.membership().nodes().any(|(id, _)| *id == replica));
        hosted.ready() && leads && !is_member && !view.goal(*shard).has(replica)
    };
    asked.shards.iter().map(|shard| ShardId(*shard)).filter(free).map(|shard| shard.0).collect()
}

/// Nobody reaches the replica while it is asked for the last time; then it goes.
async fn give_up(node: &Arc<Node>, view: &MetaView, hosted: Arc<HostedShard>) -> Result<(), String> {
    let shard = hosted.shard;
    let _alone = node.removing.write().await;
    node.replicas.remove(shard);
    let placed_again = node.meta.view().is_none_or(|now| now.goal(shard).has(hosted.own));
    if placed_again || unneeded(&node.links, view, std::slice::from_ref(&hosted)).await.is_empty() {
        node.replicas.add(&hosted);
        return Ok(());
    }
    hosted.end.cancel();
    // An error means that it had stopped before.
    let _ = hosted.raft.shutdown().await;
    node.hook.remove(shard);
    node.links.parking.forget(shard);
    drop(hosted);
    let given_up = node.store.give_up(shard).await;
    node.metrics.replicas.set(node.replicas.all().len() as i64);
    match given_up {
        Ok(()) => tracing::info!(%shard, "this broker has given its replica to others"),
        Err(_) if node.stop.is_cancelled() => {}
        Err(error) => return Err(format!("cannot remove the replica of shard {shard}: {error}")),
    }
    Ok(())
}
