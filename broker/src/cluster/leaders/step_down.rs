//! Watches this broker's disk and the progress of the shards that it leads, and transfers the leaderships that
//! `stentor_control::health::step_down` gives up. Time is counted in heartbeats, so a pause of the process is no stall.

use std::{
    cell::LazyCell,
    collections::{BTreeMap, VecDeque},
    sync::{Arc, atomic::Ordering::Relaxed},
};

use openraft::async_runtime::WatchReceiver;
use stentor_control::health::{
    NEWS,
    faults::STALLED_DISK_MS,
    step_down::{self, Cause},
};
use stentor_proto::{
    ids::{BrokerId, ReplicaId, ShardId},
    internal::{NodeReport, ShardPlacement},
};

use super::hand_over;
use crate::{
    base::raft::HEARTBEAT,
    node::{Node, space},
    replica::shard::HostedShard,
};

const ROUND_MS: u64 = HEARTBEAT.as_millis() as u64;
/// A slow disk operation is reported for so many rounds, about 10 s.
const PEAK_ROUNDS: usize = 66;
/// The round of the transfer. Until then the followers hear that the shard is awake.
const TRANSFER_ROUND: u32 = 4;
/// A transfer is repeated after so many rounds.
const RETRY_ROUNDS: u32 = 20;
/// A broker is unreachable after so many rounds, about 2 s, in which it had only outgoing lines.
const UNREACHABLE_ROUNDS: u32 = 14;

/// Shards that a cordon transfers at a time, so that their votes do not time out behind each other.
const CORDON_BATCH: usize = 128;

/// The applied index at which each replica stepped down for being stuck.
type Stuck = BTreeMap<ShardId, Option<u64>>;

/// One leadership.
#[derive(Default)]
struct Progress {
    applied: Option<u64>,
    stuck_ms: u64,
    /// Consecutive rounds in which it had a cause and a successor.
    rounds: u32,
}

/// Runs until the broker stops.
pub(crate) async fn run(node: Arc<Node>) {
    let (mut stalls_ms, mut leaderships, mut stuck) = (VecDeque::new(), BTreeMap::new(), Stuck::new());
    for cause in [Cause::Disk, Cause::Links, Cause::Unreachable, Cause::Stuck, Cause::Cordon] {
        node.metrics.step_downs.get_or_create(&[("cause", cause.name())]).inc_by(0);
    }
    let mut one_way_rounds = 0_u32;
    loop {
        node.heartbeats.notified().await;
        let stall_ms = node.store.disk_stall_ms(ROUND_MS);
        stalls_ms.truncate(PEAK_ROUNDS);
        stalls_ms.push_front(stall_ms);
        let peak_ms = stalls_ms.iter().copied().max().unwrap_or(0);
        stuck.retain(|shard, index| node.replicas.get(*shard).is_some_and(|hosted| applied(&hosted) == *index));
        node.uplinks
            .own(|own| (own.disk_stall_ms, own.disk_peak_ms, own.stuck) = (stall_ms, peak_ms, !stuck.is_empty()));
        let links = &node.links;
        // With a single peer, the fault may be that peer's.
        let reached = || links.peers().into_iter().filter(|peer| links.reaches(*peer)).count();
        let is_one_way = links.incoming.load(Relaxed) == 0 && reached() >= 2;
        one_way_rounds = if is_one_way { one_way_rounds.saturating_add(1) } else { 0 };
        node.uplinks.own(|own| own.unreachable = one_way_rounds >= UNREACHABLE_ROUNDS);
        round(&node, &mut leaderships, &mut stuck);
    }
}

fn round(node: &Node, leaderships: &mut BTreeMap<(ShardId, u64), Progress>, stuck: &mut Stuck) {
    let (own, others) = (node.uplinks.report(), LazyCell::new(|| node.reports.of_brokers()));
    // A shard wakes by itself when it is stuck or its links are slow.
    let shards = match step_down::cause(&own, &[], 0).is_some() {
        true => node.replicas.leaders(),
        false => node.links.parking.ticking(&node.replicas),
    };
    let (mut before, mut transfers) = (std::mem::take(leaderships), BTreeMap::<_, u64>::new());
    let mut moving = 0;
    for hosted in shards.iter().filter(|hosted| hosted.leadership().leads) {
        let key = (hosted.shard, hosted.leadership().term);
        let progress = leaderships.entry(key).or_insert(before.remove(&key).unwrap_or_default());
        progress.measure(node, hosted);
        let voters: Vec<BrokerId> = hosted.raft.voter_ids().map(|id| id.broker).collect();
        let cause = step_down::cause(&own, &voters, progress.stuck_ms);
        let cause = cause.filter(|cause| *cause != Cause::Cordon || moving < CORDON_BATCH);
        let next = cause.and_then(|cause| successor(hosted, cause, (&own, &others), &voters));
        let Some((cause, next)) = cause.zip(next) else {
            progress.rounds = 0;
            continue;
        };
        hosted.idle.wake();
        moving += 1;
        progress.rounds = progress.rounds.wrapping_add(1);
        if progress.rounds % RETRY_ROUNDS == TRANSFER_ROUND {
            // The leader's heartbeats stop, so the followers elect even if the request never arrives.
            hosted.control().try_transfer_leadership(next);
        }
        if progress.rounds == TRANSFER_ROUND {
            *transfers.entry(cause.name()).or_default() += 1;
            stuck.extend((cause == Cause::Stuck).then_some((hosted.shard, progress.applied)));
        }
    }
    for (cause, shards) in transfers {
        node.metrics.step_downs.get_or_create(&[("cause", cause)]).inc_by(shards);
        tracing::info!(target: NEWS, event = "stepped_down", cause, "{} gives up leading {shards} shards", own.name);
    }
}

fn applied(hosted: &HostedShard) -> Option<u64> {
    hosted.reader.applied().borrow().map(|id| id.index)
}

impl Progress {
    fn measure(&mut self, node: &Node, hosted: &HostedShard) {
        let applied = applied(hosted);
        let last = hosted.raft.metrics().borrow_watched().last_log_index;
        let waits = std::mem::replace(&mut self.applied, applied) == applied && applied < last;
        // Another leader would wait as well for a split's checkpoint, for disk space, or for a quorum.
        let reached = || hosted.raft.voter_ids().filter(|id| node.links.reaches(id.broker)).count();
        let is_stuck = waits
            && !hosted.awaits_split()
            && !space::has_low_member(node, hosted)
            && reached() >= hosted.raft.voter_ids().count() / 2;
        self.stuck_ms = if is_stuck { self.stuck_ms + ROUND_MS } else { 0 };
    }
}

/// Different shards pick different successors. Only a fault justifies one that is behind.
fn successor(
    hosted: &HostedShard,
    cause: Cause,
    (own, others): (&NodeReport, &BTreeMap<BrokerId, NodeReport>),
    voters: &[BrokerId],
) -> Option<ReplicaId> {
    let others: Vec<_> = voters.iter().filter_map(|voter| others.get(voter).cloned()).collect();
    let fit = step_down::successors(cause, own, voters, &others);
    let fit = hosted.raft.voter_ids().filter(|id| fit.contains(&id.broker));
    let (near, behind): (Vec<_>, Vec<_>) = fit.partition(|id| hand_over::is_near(hosted, id));
    let best = if near.is_empty() && cause != Cause::Cordon { behind } else { near };
    best.get(hosted.shard.0 as usize % best.len().max(1)).copied()
}

/// Whether a fault of this broker hides a shard's leader from it, while the other voters work without it.
pub(in crate::cluster) fn works_elsewhere(
    hosted: &HostedShard,
    (own, others): &(NodeReport, BTreeMap<BrokerId, NodeReport>),
) -> bool {
    let voters: Vec<BrokerId> = hosted.raft.voter_ids().map(|id| id.broker).collect();
    let others: Vec<_> = voters.iter().filter_map(|voter| others.get(voter).cloned()).collect();
    let has_bad_link = own.links.iter().any(|link| link.relay > 0 && voters.contains(&BrokerId(link.broker)));
    (has_bad_link || own.stuck || own.disk_stall_ms >= STALLED_DISK_MS)
        && step_down::is_working_majority(&voters, &others)
}

/// The placement without the replicas that would step down. Balancing must give those no leadership.
pub(in crate::cluster) fn eligible(node: &Node, mut shards: Vec<ShardPlacement>) -> Vec<ShardPlacement> {
    let mut reports = node.reports.of_brokers();
    reports.insert(node.broker, node.uplinks.report());
    let broker = |id: &u64| ReplicaId::from_u64(*id).broker;
    for placed in &mut shards {
        let voters: Vec<_> = placed.replicas.iter().map(broker).collect();
        let is_fit = |report: &NodeReport| !report.stuck && step_down::cause(report, &voters, 0).is_none();
        placed.replicas.retain(|id| reports.get(&broker(id)).is_none_or(is_fit));
    }
    shards
}

/// The number of brokers that would step down in most shards.
pub(in crate::cluster) fn unfit_brokers(node: &Node) -> usize {
    let mut reports = node.reports.of_brokers();
    reports.insert(node.broker, node.uplinks.report());
    let all: Vec<_> = reports.keys().copied().collect();
    reports.values().filter(|report| report.stuck || step_down::cause(report, &all, 0).is_some()).count()
}
