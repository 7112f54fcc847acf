//! Plans a rescue from what the reachable brokers report. A shard that can still elect a leader is never touched, and a
//! plan that is made again after an interruption contains only the remaining work.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

use stentor_engine::rescue::{Fences, SKIPPED_INCARNATIONS, floor};
use stentor_proto::{
    ids::{BrokerId, Incarnation, META_SHARD, ReplicaId, ShardId},
    internal::{FenceBrokers, Holder, ReplicaSurvey, ShardPlacement, Split, Takeover},
};

/// Lost replicas may have reached later terms than the survivors.
const SKIPPED_TERMS: u64 = 1_000;
/// The time in which the clock's seq floor advances by one era.
const ERA_MS: u64 = 256_000;

/// A broker of the cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Broker {
    /// Its present directory, according to the meta shard.
    pub id: ReplicaId,
    /// The last incarnation that was assigned to it.
    pub given: Incarnation,
    /// The directory that answers at its address; `None` if there is no answer, or the directory is empty.
    pub answers: Option<ReplicaId>,
}

/// Everything that a plan is made from.
#[derive(Debug, Clone, Default)]
pub struct Survey {
    /// All brokers that are not removed.
    pub brokers: Vec<Broker>,
    /// The placement.
    pub placement: Vec<ShardPlacement>,
    /// The replicas of the brokers that answer.
    pub replicas: Vec<ReplicaSurvey>,
    /// The fences that any of these brokers enforces, including those of an interrupted rescue.
    pub enforced: Fences,
    /// The fences of completed rescues.
    pub completed: Fences,
    /// The number of completed rescues.
    pub rescues: u32,
    /// Whether a rescue was interrupted before this one began.
    pub is_resumed: bool,
    /// The brokers that answer without a copy of the meta shard. They cannot open a new replica.
    pub without_meta: BTreeSet<BrokerId>,
    /// The wall clock.
    pub now_ms: u64,
}

/// The rescue of one shard.
#[derive(Debug, Clone, PartialEq)]
pub struct Rescued {
    /// The replica that becomes the only voter.
    pub holder: ReplicaId,
    /// What it is ordered to do. Without `last`, no replica has survived.
    pub takeover: Takeover,
    /// Every change before this time is in the holder's log.
    pub complete_until_ms: u64,
    /// It has no surviving replica, and the takeover of an ancestor from before the split creates it again.
    pub is_split_off: bool,
}

/// What a rescue does.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Plan {
    /// The directories to fence; empty if there is nothing to rescue.
    pub lost: Fences,
    /// The shards without a majority.
    pub shards: Vec<Rescued>,
    /// The command that completes the rescue.
    pub finish: FenceBrokers,
}

/// Why a plan must not be carried out.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Unconfirmed {
    /// A broker that is called lost still answers.
    Answers(BrokerId),
    /// A lost broker is not named.
    NotNamed(BrokerId),
    /// This shard has no surviving replica, and starting it empty is not confirmed.
    Empty(ShardId),
}

fn id(replica: &ReplicaSurvey) -> ReplicaId {
    ReplicaId::from_u64(replica.replica)
}

/// Orders logs as Raft does.
fn last(replica: &ReplicaSurvey) -> Option<(u64, u64)> {
    replica.last.map(|last| (last.term, last.index))
}

/// One set of voters, or two during a change of members.
fn configs(replica: &ReplicaSurvey) -> impl Iterator<Item = &[u64]> {
    replica.membership.iter().flat_map(|membership| &membership.configs).map(|config| &config.voters[..])
}

/// Whether one of a shard's surviving replicas can win an election.
fn can_elect(replicas: &[&ReplicaSurvey]) -> bool {
    replicas.iter().any(|candidate| {
        let grants = |voter: &&u64| {
            replicas.iter().any(|it| it.replica == **voter && it.may_vote && last(it) <= last(candidate))
        };
        let stands = candidate.may_vote && configs(candidate).any(|voters| voters.contains(&candidate.replica));
        stands && configs(candidate).all(|voters| voters.iter().filter(grants).count() > voters.len() / 2)
    })
}

impl Survey {
    /// The directories that answer and are not fenced.
    pub fn survivors(&self) -> impl Iterator<Item = ReplicaId> + '_ {
        self.brokers.iter().filter_map(|broker| broker.answers).filter(|id| !self.enforced.covers(*id))
    }

    /// Plans the rescue.
    pub fn plan(&self) -> Plan {
        let survivors: Vec<ReplicaId> = self.survivors().collect();
        let mut by_shard: BTreeMap<u32, Vec<&ReplicaSurvey>> = BTreeMap::new();
        for replica in self.replicas.iter().filter(|replica| survivors.contains(&id(replica))) {
            by_shard.entry(replica.shard).or_default().push(replica);
        }
        // The child of a split that is not finished.
        let unlisted = by_shard.keys().filter(|shard| self.placement.iter().all(|placed| placed.shard != **shard));
        let unlisted: Vec<_> = unlisted.map(|&shard| ShardPlacement { shard, ..ShardPlacement::default() }).collect();
        let (mut plan, mut dead) = (Plan::default(), BTreeSet::new());
        for placed in self.placement.iter().chain(&unlisted) {
            let replicas = by_shard.get(&placed.shard).cloned().unwrap_or_default();
            let Some(rescued) = self.continuation(placed, &replicas, &survivors) else { continue };
            plan.finish.holders.push(Holder { shard: placed.shard, replica: rescued.holder.to_u64() });
            let voters = replicas.iter().flat_map(|replica| configs(replica)).flatten();
            let members = voters.chain(&placed.replicas).map(|&member| ReplicaId::from_u64(member));
            let missing: Vec<_> = members.filter(|member| !survivors.contains(member)).collect();
            // An initialized shard without any log is lost also if empty directories have taken all its places.
            let is_gone = rescued.takeover.last.is_none() && placed.initialized;
            if !can_elect(&replicas) && (is_gone || !missing.is_empty()) {
                dead.extend(missing);
                if is_gone {
                    dead.extend(placed.replicas.iter().filter_map(|&id| predecessor(ReplicaId::from_u64(id))));
                }
                plan.shards.push(rescued);
            }
        }
        self.repeat_splits(&mut plan, &by_shard);
        self.enforced.iter().filter(|id| !self.completed.covers(*id)).for_each(|id| plan.lost.add(id));
        if plan.shards.is_empty() && plan.lost.is_empty() {
            return Plan::default();
        }
        let meta_is_lost = plan.shards.iter().any(|rescued| ShardId(rescued.takeover.shard) == META_SHARD);
        for broker in
            self.brokers.iter().filter(|it| it.answers.is_none_or(|id| id < it.id || !survivors.contains(&id)))
        {
            let skipped = if meta_is_lost { SKIPPED_INCARNATIONS } else { 0 };
            plan.lost.add(ReplicaId { incarnation: Incarnation(broker.given.0.saturating_add(skipped)), ..broker.id });
        }
        dead.into_iter().for_each(|id| plan.lost.add(id));
        plan.finish.fences = plan.lost.to_proto();
        // A shard that an interrupted attempt has started empty looks like any other.
        plan.finish.ends_lineage = self.is_resumed || plan.shards.iter().any(|it| it.takeover.last.is_none());
        plan
    }

    /// A holder can be from before splits that the placement has. It then splits off each later shard that is lost, which so
    /// keeps its older data, and drops the slots of the others.
    fn repeat_splits(&self, plan: &mut Plan, replicas: &BTreeMap<u32, Vec<&ReplicaSurvey>>) {
        let mut placement: Vec<_> = self.placement.iter().filter(|it| ShardId(it.shard) != META_SHARD).collect();
        placement.sort_by_key(|placed| Reverse(placed.first_slot));
        let position = |plan: &Plan, shard| plan.shards.iter().position(|it| it.takeover.shard == shard);
        for (higher, placed) in placement.iter().enumerate() {
            let Some(parent) = position(plan, placed.shard) else { continue };
            let holder = plan.shards[parent].holder;
            let held = replicas.get(&placed.shard).into_iter().flatten().find(|it| id(it) == holder);
            let end_slot = held.map_or(0, |held| held.end_slot);
            let source = Rescued { is_split_off: true, ..plan.shards[parent].clone() };
            for later in placement[..higher].iter().filter(|later| later.first_slot < end_slot) {
                let lost = position(plan, later.shard).filter(|at| plan.shards[*at].takeover.last.is_none());
                let lost = lost.filter(|_| source.takeover.last.is_some());
                let split = Split { child: lost.map_or(0, |_| later.shard), slot: later.first_slot };
                plan.shards[parent].takeover.splits.push(split);
                if let Some(lost) = lost {
                    plan.shards[lost] = source.clone();
                    plan.shards[lost].takeover.shard = later.shard;
                    let holders = plan.finish.holders.iter_mut().filter(|it| it.shard == later.shard);
                    holders.for_each(|it| it.replica = holder.to_u64());
                }
            }
        }
    }

    /// How a shard continues if it needs a rescue: from the most complete log, or else empty.
    fn continuation(
        &self,
        placed: &ShardPlacement,
        replicas: &[&ReplicaSurvey],
        survivors: &[ReplicaId],
    ) -> Option<Rescued> {
        let best = replicas.iter().max_by_key(|it| (last(it), placed.replicas.contains(&it.replica), it.replica));
        let spread = || {
            let able: Vec<ReplicaId> =
                survivors.iter().copied().filter(|it| !self.without_meta.contains(&it.broker)).collect();
            able.get(placed.shard as usize % able.len().max(1)).copied()
        };
        let highest_seq = replicas.iter().map(|replica| replica.highest_seq).max().unwrap_or(0);
        let takeover = Takeover {
            shard: placed.shard,
            last: best.and_then(|best| best.last),
            term: replicas.iter().map(|replica| replica.term).max().unwrap_or(0).saturating_add(SKIPPED_TERMS),
            floor: if ShardId(placed.shard) == META_SHARD {
                0
            } else {
                floor::choose(self.floor_time_ms(), highest_seq)
            },
            splits: Vec::new(),
        };
        let holder = best.map(|best| id(best)).or_else(spread)?;
        // The best log has the committed entries of all others.
        let complete_until_ms = replicas.iter().map(|replica| replica.stamp_ms).max().unwrap_or(0);
        Some(Rescued { holder, takeover, complete_until_ms, is_split_off: false })
    }

    /// The time from which floors are derived. An earlier rescue may have used the clock's present era on a replica that is
    /// now lost. So each completed rescue skips two eras: that of its first attempt, and that of a resumed one.
    fn floor_time_ms(&self) -> u64 {
        let eras = 2 * u64::from(self.rescues) + u64::from(self.is_resumed);
        self.now_ms.saturating_add(eras * ERA_MS)
    }

    /// Checks a plan against what the operator has confirmed: the lost brokers, and whether shards may start empty.
    ///
    /// # Errors
    /// See [`Unconfirmed`].
    pub fn confirm(&self, plan: &Plan, named: &BTreeSet<BrokerId>, may_be_empty: bool) -> Result<(), Unconfirmed> {
        for survivor in self.survivors().filter(|survivor| named.contains(&survivor.broker)) {
            // The successor of a lost directory may answer, also when the command is repeated after its success.
            let fences = if plan.lost.is_empty() { &self.completed } else { &plan.lost };
            if !fences.has(survivor.broker) || fences.covers(survivor) {
                return Err(Unconfirmed::Answers(survivor.broker));
            }
        }
        if let Some(lost) = plan.lost.iter().find(|lost| !named.contains(&lost.broker)) {
            return Err(Unconfirmed::NotNamed(lost.broker));
        }
        match plan.shards.iter().find(|rescued| rescued.takeover.last.is_none() && !may_be_empty) {
            Some(empty) => Err(Unconfirmed::Empty(ShardId(empty.takeover.shard))),
            None => Ok(()),
        }
    }
}

/// The directory that a broker had before this one.
fn predecessor(id: ReplicaId) -> Option<ReplicaId> {
    Some(ReplicaId { incarnation: Incarnation(id.incarnation.0.checked_sub(1)?), ..id })
}
