//! Chooses the next step that brings a shard's Raft membership in line with its placement. The leader decides from
//! these two alone. A voter leaves only when a caught-up replica takes its place, and a replaced directory never
//! returns.

use std::collections::BTreeSet;

use stentor_flow::limits;
use stentor_proto::ids::ReplicaId;

/// The members of a Raft group, as its leader has them.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Members {
    /// One set of voters; two while a change is under way that a leader began and nobody has finished.
    pub voters: Vec<BTreeSet<ReplicaId>>,
    /// Those that get the log and have no vote.
    pub learners: BTreeSet<ReplicaId>,
}

/// What the leader does next. Every step may be cut off anywhere: whoever leads then decides again from what was
/// committed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Step {
    /// The members are those of the placement.
    Settled,
    /// A learner has not caught up yet.
    Wait,
    /// Sends a replica the log, or a snapshot.
    AddLearner(ReplicaId),
    /// A learner is placed here no more.
    RemoveLearner(ReplicaId),
    /// Goes over to these voters, by way of both sets.
    ChangeVoters(BTreeSet<ReplicaId>),
    /// The leader has lost its vote, and hands over to a voter.
    HandOver,
}

/// Where a shard is to be.
#[derive(Debug, Clone, Copy, Default)]
pub struct Goal<'a> {
    /// Its replicas.
    pub placed: &'a [ReplicaId],
    /// The permanent learners: the standby replicas of a data shard, and all other brokers in the meta shard.
    pub followers: &'a [ReplicaId],
}

impl Goal<'_> {
    /// Whether a replica is to be a member, with or without a vote.
    pub fn has(&self, id: ReplicaId) -> bool {
        self.placed.contains(&id) || self.followers.contains(&id)
    }
}

/// Decides the next step. `caught_up` tells of a learner whether it may vote ([`caught_up`]).
pub fn next_step(members: &Members, goal: Goal<'_>, caught_up: impl Fn(ReplicaId) -> bool) -> Step {
    let Goal { placed, followers } = goal;
    let [voters] = &members.voters[..] else {
        // Half-way between two sets: the second one was checked when the change began.
        return members.voters.last().map_or(Step::Wait, |goal| Step::ChangeVoters(goal.clone()));
    };
    if placed.is_empty() {
        return Step::Wait;
    }
    let mut all = voters.iter().chain(&members.learners);
    if all.any(|member| placed.iter().any(|p| p.broker == member.broker && p.incarnation < member.incarnation)) {
        // This placement is older than the members: who was replaced has been told so, and never comes back.
        return Step::Wait;
    }
    let is_placed = |id: &ReplicaId| placed.contains(id);
    if let Some(gone) = members.learners.iter().find(|id| !is_placed(id) && !followers.contains(id)) {
        return Step::RemoveLearner(*gone);
    }
    let is_member = |id: &ReplicaId| voters.contains(id) || members.learners.contains(id);
    if let Some(new) = placed.iter().chain(followers).find(|id| !is_member(id)) {
        return Step::AddLearner(*new);
    }
    let mut candidates = members.learners.iter().filter(|id| is_placed(id)).peekable();
    let waits = candidates.peek().is_some();
    if let Some(ready) = candidates.find(|id| caught_up(**id)) {
        let mut goal = voters.clone();
        if let Some(leaving) = successor_of(*ready, voters, placed) {
            goal.remove(&leaving);
        }
        goal.insert(*ready);
        return Step::ChangeVoters(goal);
    }
    if waits {
        return Step::Wait;
    }
    match voters.iter().find(|id| !is_placed(id)) {
        Some(leaving) => Step::ChangeVoters(voters.iter().filter(|id| *id != leaving).copied().collect()),
        None => Step::Settled,
    }
}

/// As [`next_step`], with a standby region. Its leaving copies stay until one of their successors has caught up, and a
/// leader that has become a standby replica hands over. `is_live_standby` asks only whether its broker answers, since a
/// current copy looks behind after a wake-up, an election or a change of members.
pub fn next_step_with_standby(
    (members, leader): (&Members, ReplicaId),
    goal: Goal<'_>,
    caught_up: impl Fn(ReplicaId) -> bool,
    is_live_standby: impl Fn(ReplicaId) -> bool,
) -> Step {
    let has_copy = |id: &ReplicaId| is_live_standby(*id) && caught_up(*id);
    let is_needed = !goal.followers.is_empty() && !goal.followers.iter().any(has_copy);
    let kept = members.learners.iter().filter(|id| is_needed && !goal.has(**id) && is_live_standby(**id));
    let followers: Vec<_> = goal.followers.iter().chain(kept).copied().collect();
    match next_step(members, Goal { followers: &followers, ..goal }, caught_up) {
        Step::Settled | Step::Wait if members.learners.contains(&leader) => Step::HandOver,
        step => step,
    }
}

/// The voter whose place a learner takes: the lost directory of its own broker, else one whose broker is not placed.
fn successor_of(ready: ReplicaId, voters: &BTreeSet<ReplicaId>, placed: &[ReplicaId]) -> Option<ReplicaId> {
    let leaving = || voters.iter().filter(|id| !placed.contains(id));
    let own = leaving().find(|id| id.broker == ready.broker);
    own.or_else(|| leaving().find(|id| placed.iter().all(|p| p.broker != id.broker))).copied()
}

/// Whether another directory of its broker has taken a replica's place for good. `committed` are the ids of a committed
/// membership, both halves of a joint one and learners included: as long as the replica is among them its vote is needed,
/// whatever the placement wants.
pub fn is_replaced(id: ReplicaId, committed: impl IntoIterator<Item = ReplicaId>) -> bool {
    let mut newer = false;
    for member in committed.into_iter().filter(|member| member.broker == id.broker) {
        if member.incarnation == id.incarnation {
            return false;
        }
        newer |= member.incarnation > id.incarnation;
    }
    newer
}

/// Whether a learner may vote: what it lacks is no more than what is under way to every follower. Indexes of the log;
/// `None`: nothing is known to be there.
pub fn caught_up(matched: Option<u64>, last: u64) -> bool {
    matched.is_some_and(|matched| last.saturating_sub(matched) <= limits::PROMOTE_LAG_ENTRIES)
}

#[cfg(test)]
#[path = "membership_tests.rs"]
mod tests;
