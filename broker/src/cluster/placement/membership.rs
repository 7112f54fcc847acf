//! Changes the Raft members of the shards led here to match the placement. `stentor_control::membership` derives each
//! step from committed state, so any leader can continue.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use openraft::{ChangeMembers, EmptyNode, Instant as _, Precondition, async_runtime::WatchReceiver};
use stentor_control::membership::{Members, Step, caught_up, next_step, next_step_with_standby};
use stentor_proto::ids::{ReplicaId, ShardId};
use stentor_raft_store::types::{RaftLogId, RaftMembership};
use tokio::task::JoinSet;

use crate::{
    base::raft::LEASE,
    cluster::leaders::hand_over,
    node::{Node, meta_view::MetaView},
    replica::shard::HostedShard,
};

/// How long a step that was refused at once is not tried again.
const RETRY_DELAY: Duration = Duration::from_millis(200);
/// How long a step may take to be committed; a quorum that is away may come back later.
const STEP_TIMEOUT: Duration = Duration::from_secs(10);

/// Compares the members with the placement after each heartbeat, until the broker stops; one step per shard at a time.
pub(crate) async fn run(node: Arc<Node>) {
    let mut steps: JoinSet<ShardId> = JoinSet::new();
    let mut under_way: BTreeSet<ShardId> = BTreeSet::new();
    // A parked shard was settled, and is looked at again when that may have changed.
    let mut looked_at = None;
    loop {
        tokio::select! {
            () = node.heartbeats.notified() => {}
            Some(done) = steps.join_next(), if !steps.is_empty() => match done {
                Ok(shard) => drop(under_way.remove(&shard)),
                Err(error) => return node.fail(&format!("a change of members failed: {error}")),
            },
        }
        let Some(view) = node.meta.view() else { continue };
        let changed = looked_at.replace(view.version()) != Some(view.version());
        let parking = &node.links.parking;
        if changed {
            parking.led(&node.replicas).iter().filter(|led| !is_settled(&view, led)).for_each(|led| led.idle.wake());
        }
        for hosted in parking.ticking(&node.replicas).iter() {
            if !under_way.contains(&hosted.shard)
                && hosted.ready()
                && let Some((step, seen)) = due(&node, &view, hosted)
            {
                under_way.insert(hosted.shard);
                steps.spawn(take(node.clone(), hosted.clone(), step, seen));
            }
            if under_way.contains(&hosted.shard) {
                // The lease of a parked shard counts on the members that it had when it parked.
                hosted.idle.wake();
            }
        }
    }
}

/// Whether the shard has the members that it is to have.
pub(crate) fn is_settled(view: &MetaView, hosted: &HostedShard) -> bool {
    let metrics = hosted.raft.metrics();
    let members = members(metrics.borrow_watched().membership_config.membership());
    next_step(&members, view.goal(hosted.shard), |_| false) == Step::Settled
}

fn members(membership: &RaftMembership) -> Members {
    Members { voters: membership.get_joint_config().clone(), learners: membership.non_write_voter_ids().collect() }
}

/// The next step of a shard led here, and the membership that it was decided from.
fn due(node: &Node, view: &MetaView, hosted: &HostedShard) -> Option<(Step, Option<RaftLogId>)> {
    let metrics = hosted.raft.metrics();
    let metrics = metrics.borrow_watched();
    let last = metrics.last_log_index.unwrap_or(0);
    // One that comes back may have had more than it has now: it votes with the entry at least that let it in again.
    let joined = metrics.membership_config.log_id().map_or(0, |id| id.index);
    let ready = |id: ReplicaId| {
        let matched = metrics.replication.as_ref().and_then(|r| r.get(&id).copied().flatten());
        let heard = metrics.heartbeat.as_ref().and_then(|h| h.get(&id).cloned().flatten());
        // A vote for a replica that is away again would be a vote lost.
        let matched = matched.map(|id| id.index).filter(|index| *index >= joined);
        heard.is_some_and(|at| at.elapsed() < LEASE) && caught_up(matched, last)
    };
    let members = members(metrics.membership_config.membership());
    let is_live_standby = |id: ReplicaId| view.is_standby(id.broker) && node.links.reaches(id.broker);
    match next_step_with_standby((&members, hosted.own), view.goal(hosted.shard), ready, is_live_standby) {
        Step::Settled | Step::Wait => None,
        step => Some((step, *metrics.membership_config.log_id())),
    }
}

/// Whether the voters that leave become standby replicas. They stay learners then, and so need no snapshot.
fn is_demotion(node: &Node, hosted: &HostedShard, step: &Step) -> bool {
    let (Step::ChangeVoters(voters), Some(view)) = (step, node.meta.view()) else { return false };
    let mut leaving = hosted.raft.voter_ids().filter(|id| !voters.contains(id));
    leaving.any(|id| view.is_standby(id.broker) && view.goal(hosted.shard).has(id))
}

/// Takes one step. Whatever comes of it, the next round sees.
async fn take(node: Arc<Node>, hosted: Arc<HostedShard>, step: Step, seen: Option<RaftLogId>) -> ShardId {
    if step == Step::HandOver {
        if let Some(successor) = hand_over::successor(&hosted, |id| hand_over::is_near(&hosted, id)) {
            hand_over::to(&node, &hosted, successor).await;
        }
        tokio::time::sleep(RETRY_DELAY).await;
    }
    if let Step::ChangeVoters(goal) = &step
        && !goal.contains(&hosted.own)
        && let Some(successor) =
            hand_over::successor(&hosted, |id| goal.contains(id) && hand_over::is_near(&hosted, id))
    {
        // A leader that leaves would leave the shard to an election: whoever follows takes the step.
        hand_over::to(&node, &hosted, successor).await;
        tokio::time::sleep(RETRY_DELAY).await;
        return hosted.shard;
    }
    let change = match &step {
        Step::AddLearner(id) => ChangeMembers::AddNodes(BTreeMap::from([(*id, EmptyNode {})])),
        Step::RemoveLearner(id) => ChangeMembers::RemoveNodes([*id].into()),
        Step::ChangeVoters(goal) => ChangeMembers::ReplaceAllVoters(goal.clone()),
        Step::Settled | Step::Wait | Step::HandOver => return hosted.shard,
    };
    // Another leader may have gone on meanwhile.
    let unchanged = Precondition::LastMembershipLogId { last_membership_log_id: seen };
    let changed = hosted.raft.change_membership_if(change, is_demotion(&node, &hosted, &step), [unchanged]);
    match tokio::time::timeout(STEP_TIMEOUT, changed).await {
        Ok(Ok(_)) => tracing::info!(shard = %hosted.shard, ?step, "members changed"),
        Ok(Err(error)) => {
            tracing::debug!(shard = %hosted.shard, ?step, %error, "members did not change");
            // Refused at once, as long as an earlier change is not committed: to ask again at once would be a busy loop.
            tokio::time::sleep(RETRY_DELAY).await;
        }
        Err(_) => {
            tracing::warn!(
                event = "members_unchanged",
                shard = %hosted.shard,
                ?step,
                "no quorum for a change of members yet"
            )
        }
    }
    hosted.shard
}
