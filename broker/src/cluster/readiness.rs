//! Decides when a broker is ready. An orchestrator stops the next broker as soon as this one is, so after its start a
//! broker must first have the data and the vote of every shard that depends on it.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use futures_util::future::join_all;
use openraft::async_runtime::WatchReceiver;
use stentor_api::Health;
use stentor_control::{
    health::faults::{DEAD_DISK_MS, UNREADY_DISK_MS},
    membership::caught_up,
};
use stentor_proto::{
    ids::{META_SHARD, ReplicaId, ShardId},
    internal::{BrokerState, SpareRequest, peer_client::PeerClient},
};
use stentor_transport::probes::Probes;
use tokio::time::Instant;

use super::ask::ASK_TIMEOUT;
use crate::{
    node::{Node, meta_view::MetaView},
    replica::{replicas::All, shard::HostedShard},
};

const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// Leaders are asked at every so many polls whether they can do without this broker.
const ASK_EVERY: u64 = 10;
/// The health service keeps saying `SERVING` for this long. Calls wait for an election, which all brokers see at once.
const HEALTH_GRACE: Duration = Duration::from_secs(5);
/// A copy of the meta shard that makes no progress for this long is used as it is. Catching up needs a quorum, and an
/// operator who rescues a lost one needs the API. It is shorter than the 20 s for which a command retries.
const META_RECOVERY_TIMEOUT: Duration = Duration::from_secs(15);

/// Keeps `Node::catching_up` and `Node::meta_recovered` current, and ends when the broker has caught up. Replicas that
/// move here later do not make it unready again. `is_new`: the data directory was empty at the start.
pub(crate) async fn catch_up(node: Arc<Node>, is_new: bool) {
    let mut progress = Progress { is_new, ..Progress::default() };
    for poll in 1u64.. {
        tokio::time::sleep(POLL_INTERVAL).await;
        let (Some(view), Some(meta)) = (node.meta.view(), node.replicas.get(META_SHARD)) else { continue };
        let mut pending = progress.pending(&node, &view, meta.own);
        // Only a current copy of the meta shard says which shards belong here.
        let is_current = view.incarnation(node.broker) >= meta.own.incarnation && progress.has_data(&view, &meta);
        if is_current || progress.meta_stall(&node, &view) >= META_RECOVERY_TIMEOUT {
            node.meta_recovered.send_replace(true);
        }
        if is_current && !pending.is_empty() && poll.is_multiple_of(ASK_EVERY) {
            let spare = spare(&node, &view, meta.own, &pending).await;
            pending.retain(|shard| !spare.contains(shard));
        }
        if !is_current {
            pending.insert(META_SHARD);
        }
        let is_done = pending.is_empty();
        *node.catching_up.lock() = (!is_done).then_some(pending);
        if is_done {
            return;
        }
    }
}

/// How far the replicas have come since the start of the process.
#[derive(Default)]
struct Progress {
    /// Only a new directory waits for shards that lack a replica. An older one may never be given them, for example
    /// for lack of space.
    is_new: bool,
    /// The first commit index that each replica heard from a leader.
    targets: BTreeMap<ShardId, u64>,
    /// The replicas that have caught up once. Under load they need not all be caught up at the same moment.
    filled: BTreeSet<ShardId>,
    /// The view's position in the meta shard's log, and when it was first seen.
    meta_position: Option<(u64, Instant)>,
}

impl Progress {
    /// How long the view has not advanced, and no snapshot of the meta shard has been on its way.
    fn meta_stall(&mut self, node: &Node, view: &MetaView) -> Duration {
        let is_receiving = Arc::strong_count(&node.meta_transfers) > 1;
        self.meta_position.take_if(|(position, _)| is_receiving || *position != view.position);
        self.meta_position.get_or_insert_with(|| (view.position, Instant::now())).1.elapsed()
    }

    /// The shards that may depend on this directory, and lack its data or its vote.
    fn pending(&mut self, node: &Node, view: &MetaView, own: ReplicaId) -> BTreeSet<ShardId> {
        let may_get_replicas =
            self.is_new && view.state(own.broker) == BrokerState::Unspecified && !view.is_standby(own.broker);
        let mut is_pending = |shard, placed: &[ReplicaId]| {
            let hosted = node.replicas.get(shard);
            let has_data = hosted.as_ref().map(|hosted| self.has_data(view, hosted));
            if placed.contains(&own) {
                return has_data != Some(true) || !hosted.is_some_and(|hosted| votes(&hosted));
            }
            // The planner is about to place the shard on this broker, or on another new one.
            let is_short = placed.len() < node.config.replicas && placed.iter().all(|id| id.broker != own.broker);
            has_data == Some(false) || may_get_replicas && is_short
        };
        view.slots.shards().filter(|(shard, info)| is_pending(*shard, &info.replicas)).map(|(shard, _)| shard).collect()
    }

    /// Whether a replica has applied what was committed when it first heard from a leader, and nearly all since.
    fn has_data(&mut self, view: &MetaView, hosted: &HostedShard) -> bool {
        if self.filled.contains(&hosted.shard) {
            return true;
        }
        let metrics = hosted.raft.metrics();
        let metrics = metrics.borrow_watched();
        let Some(committed) = metrics.cluster_committed else { return false };
        // Until its first entry is committed, a new leader's commit index can lack an acknowledged revocation.
        if hosted.shard == META_SHARD && committed.leader_id.term != metrics.vote.leader_id.term {
            return false;
        }
        let committed = committed.index;
        let applied =
            if hosted.shard == META_SHARD { Some(view.position) } else { metrics.last_applied.map(|id| id.index) };
        let target = self.targets.entry(hosted.shard).or_insert(committed);
        // A rescue can shorten the log.
        *target = committed.min(*target);
        applied >= Some(*target) && caught_up(applied, committed) && self.filled.insert(hosted.shard)
    }
}

/// Whether a replica is a voter in the committed membership, in both halves of a joint one.
fn votes(hosted: &HostedShard) -> bool {
    let metrics = hosted.raft.metrics();
    let metrics = metrics.borrow_watched();
    let configs = metrics.committed_membership_config.membership().get_joint_config();
    !configs.is_empty() && configs.iter().all(|voters| voters.contains(&hosted.own)) && !hosted.is_indebted()
}

/// Those of the shards that are fully replicated without this directory, so that a new broker need not wait for balancing.
async fn spare(node: &Node, view: &MetaView, own: ReplicaId, shards: &BTreeSet<ShardId>) -> BTreeSet<ShardId> {
    // A replica without a log may not know who leads.
    let answers = node.links.peers().into_iter().filter(|peer| node.links.reaches(*peer)).map(|peer| async move {
        let mut client = PeerClient::new(node.links.channel(peer)?);
        let shards = shards.iter().map(|shard| shard.0).collect();
        let request = SpareRequest { replica: own.to_u64(), placement_version: view.version(), shards };
        Some(tokio::time::timeout(ASK_TIMEOUT, client.spare(request)).await.ok()?.ok()?.into_inner().shards)
    });
    join_all(answers).await.into_iter().flatten().flatten().map(ShardId).collect()
}

/// Judges whether callers should be sent to a broker.
#[derive(Default)]
pub(crate) struct Readiness {
    /// The picture of the cluster and the replicas here that were seen to have begun.
    begun: Option<(Arc<MetaView>, All)>,
}

impl Readiness {
    /// Whether the cluster is made, the broker has caught up since its start, and every replica here knows a leader.
    pub(crate) fn is_ready(&mut self, node: &Node) -> bool {
        let Some(view) = node.meta.view() else { return false };
        let is_starting = node.catching_up.lock().is_some() || !node.levels.is_supported();
        if is_starting || node.failed.borrow().is_some() || node.stop.is_cancelled() {
            return false;
        }
        let all = node.replicas.all();
        // Shards are many, and what they are is asked often and changes rarely.
        let same = |(of, here): &(Arc<MetaView>, All)| Arc::ptr_eq(of, &view) && Arc::ptr_eq(here, &all);
        if !self.begun.as_ref().is_some_and(same) {
            self.begun = have_begun(node, &view, &all).then_some((view, all));
        }
        // A parked replica knows its leader.
        let settled = |hosted: &Arc<HostedShard>| {
            let known = hosted.leadership();
            known.leader.is_some() && (known.ready || !known.leads)
        };
        self.begun.is_some() && node.links.parking.ticking(&node.replicas).iter().all(settled)
    }
}

/// Whether all shards are initialized, and those that ought to be here are.
fn have_begun(node: &Node, view: &MetaView, all: &All) -> bool {
    // Two ascending lists: who is here and who ought to be.
    let mut hosted = all.iter().map(|hosted| hosted.shard).peekable();
    let mut is_hosted = |shard| {
        while hosted.next_if(|at| *at < shard).is_some() {}
        hosted.peek() == Some(&shard) || node.replicas.get(shard).is_some()
    };
    view.placement.shards.iter().all(|placement| {
        let here = placement.replicas.iter().any(|&id| id >> 32 == u64::from(node.broker.0));
        placement.initialized && (!here || is_hosted(ShardId(placement.shard)))
    })
}

/// Keeps the probes and the gRPC health service true, after each heartbeat.
pub(crate) async fn probes(node: Arc<Node>, probes: Probes, health: Health) {
    let (mut told, mut readiness, mut ready_at) = (None, Readiness::default(), None);
    loop {
        tokio::select! {
            () = node.heartbeats.notified() => {}
            _ = node.stop.run_until_cancelled(node.services.drained()) => break,
        }
        let (stall_ms, is_reachable) = node.uplinks.own(|own| (own.disk_stall_ms, !own.unreachable));
        let has_a_quorum = node.health.lock().lost_shards().len() < node.replicas.all().len();
        let ready = readiness.is_ready(&node) && has_a_quorum && is_reachable && stall_ms < UNREADY_DISK_MS;
        probes.set_ready(ready);
        let is_live = node.failed.borrow().is_none() && stall_ms < DEAD_DISK_MS;
        probes.set_live(is_live);
        ready_at = ready.then(Instant::now).or(ready_at);
        let is_serving = is_live && ready_at.is_some_and(|at| at.elapsed() < HEALTH_GRACE);
        if told.replace(is_serving) != Some(is_serving) {
            health.set(is_serving).await;
        }
    }
    probes.set_ready(false);
    health.stop().await;
}
