//! The split of a shard (docs/internals/architecture.md, "Splits"). The parent keeps its id and the lower slots, and a new
//! child gets the upper ones. The meta shard records the intention, an entry in the parent's log divides the slots, and the
//! meta shard then lists the child.
//!
//! At no moment may two shards accept writes for one slot, or both would assign the same seqs. Changing the placement
//! alone cannot ensure that, since nodes learn of it at different times and commands are in flight. Copying the upper
//! half to a new Raft group would stop its writes, or chase them, for a time that grows with the data. So `Split` is an
//! entry in the parent's own log: every replica divides at the same position, and `apply` refuses later commands for
//! the upper half with `WRONG_SHARD`. Keys begin with their slot, and the child starts on the parent's brokers, so no
//! conversation or user is copied. The two logs share no transaction. `next_step` therefore derives each step from the
//! placement and the parent's state, and `Split` and `FinishSplit` are idempotent, so that a new leader continues
//! wherever the last one stopped.
//!
//! A replica that was absent applies the entry later, or gets snapshots of both halves, the parent's first. An empty
//! one needs a snapshot, since the log's first entries have commands for the other half. The survivor of a rescue from
//! before the split gets further entries, which create the children that are lost and drop the slots of the others.

use stentor_proto::{
    ids::{ApplyLevel, META_SHARD, SLOTS, ShardId},
    internal::{Command, FinishSplit, PlacementRow, ShardPlacement, Split, command::Op},
    reason::Reason,
};

use crate::{
    apply::Txn,
    command,
    effect::Outcome,
    meta::placement_key,
    operation::{Operation, Scope, Stop},
    rows::Rows,
    rules::{self, LEVEL_5, Rules},
    state,
};

/// The level from which shards split.
pub const SINCE: ApplyLevel = LEVEL_5;

/// Returns the placement in which `shard` is to be split in the middle of its slots; propose it with `put_placement`.
///
/// # Errors
/// `UNKNOWN_SHARD`, `CANNOT_SPLIT`, or `MOVE_UNDER_WAY` if the shard has not started yet or is being split.
pub fn begin(shards: &[ShardPlacement], shard: ShardId) -> Result<Vec<ShardPlacement>, stentor_proto::v1::Refusal> {
    let child = next_child(shards);
    let mut shards = shards.to_vec();
    let placed = shards.iter_mut().find(|placed| placed.shard == shard.0).ok_or(Reason::UnknownShard)?;
    if shard == META_SHARD {
        return Err(Reason::CannotSplit.with("the meta shard has no slots"));
    }
    if placed.split.is_some() {
        return Err(Reason::MoveUnderWay.with(format!("shard {shard} is already being split")));
    }
    if !placed.initialized {
        return Err(Reason::MoveUnderWay.with(format!("shard {shard} has not started yet")));
    }
    if placed.end_slot.saturating_sub(placed.first_slot) < 2 {
        return Err(Reason::CannotSplit.with(format!("shard {shard} has a single slot")));
    }
    if child > rules::MAX_SHARDS {
        return Err(Reason::CannotSplit.with(format!("the cluster has the most shards, {}", rules::MAX_SHARDS)));
    }
    placed.split = Some(Split { child, slot: placed.first_slot.midpoint(placed.end_slot) });
    Ok(shards)
}

fn next_child(shards: &[ShardPlacement]) -> u32 {
    let ids = shards.iter().flat_map(|placed| [placed.shard, placed.split.map_or(0, |split| split.child)]);
    ids.max().unwrap_or(0) + 1
}

/// Checks that the next child's id is above the `highest` shard on the brokers. A rescue of the meta shard can lose splits,
/// and their children are missing from the placement until the leaders of their parents have finished them again.
///
/// # Errors
/// `MOVE_UNDER_WAY` otherwise.
pub fn check_listed(shards: &[ShardPlacement], highest: ShardId) -> Result<(), stentor_proto::v1::Refusal> {
    if highest.0 < next_child(shards) {
        return Ok(());
    }
    Err(Reason::MoveUnderWay.with(format!("the split that created shard {highest} is unfinished")))
}

/// The split, under way or complete, that `shard` had when its slots ended at `end_slot`.
pub fn of_end(shards: &[ShardPlacement], shard: ShardId, end_slot: u32) -> Option<Split> {
    let find = |id: u32| shards.iter().find(|placed| placed.shard == id);
    let placed = find(shard.0).filter(|_| shard != META_SHARD)?;
    if placed.end_slot == end_slot {
        return placed.split;
    }
    // The split from which a shard descends. A child's id is higher than its parent's.
    let origin = |descendant: &ShardPlacement| {
        let mut child = find(descendant.shard)?;
        while child.parent != shard.0 {
            child = find(child.parent).filter(|parent| parent.shard < child.shard)?;
        }
        Some(Split { child: child.shard, slot: child.first_slot })
    };
    let above = shards.iter().find(|other| other.first_slot == end_slot).and_then(origin);
    shards.iter().find(|other| other.end_slot == end_slot).and_then(origin).filter(|split| Some(*split) != above)
}

/// Divides the slots of the shard whose log has the command.
pub fn split(split: Split) -> Command {
    command::of_meta(Op::Split(split))
}

/// Lists the child of a split that `shard` has applied.
pub fn finish_split(shard: ShardId, split: Split) -> Command {
    command::of_meta(Op::FinishSplit(FinishSplit { shard: shard.0, split: Some(split) }))
}

/// What the leader of a shard knows about its own replica.
#[derive(Debug, Clone, Copy, Default)]
pub struct State<'a> {
    /// The end of its slots.
    pub end_slot: u16,
    /// The splits that it has applied and written, the oldest first.
    pub splits: &'a [Split],
    /// It is still writing a split, or rebuilding its indexes after one.
    pub is_busy: bool,
    /// The shard was split, and the log still has its first entry.
    pub replays_too_much: bool,
}

/// What the leader of a shard does next.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Step {
    /// Proposes the split in the shard's own log.
    Propose(Split),
    /// Proposes to the meta shard that it lists the child.
    Finish(Split),
    /// Purges the first entries of the log, so that an empty replica gets a snapshot.
    Purge,
}

/// Decides the leader's next step.
pub fn next_step(placed: &ShardPlacement, state: &State<'_>) -> Option<Step> {
    if let Some(unlisted) = state.splits.iter().find(|split| split.child > 0 && split.slot < placed.end_slot) {
        return Some(Step::Finish(*unlisted));
    }
    if state.is_busy {
        return None;
    }
    let asked = placed.split.filter(|split| split.slot < state.end_slot.into());
    asked.map(Step::Propose).or(state.replays_too_much.then_some(Step::Purge))
}

fn is_valid(split: &Split) -> bool {
    (1..u32::from(SLOTS)).contains(&split.slot) && split.child <= rules::MAX_SHARDS
}

impl Operation for Split {
    const SCOPE: Scope = Scope::Meta;
    const SINCE: ApplyLevel = SINCE;

    fn check(&self, _: &Command, _: &Rules) -> Result<(), Reason> {
        if is_valid(self) { Ok(()) } else { Err(Reason::Malformed) }
    }

    /// A repeat changes nothing, since the slot is no longer inside the shard.
    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, Stop> {
        txn.rows.split(*self);
        Ok(Outcome::Done)
    }
}

impl Operation for FinishSplit {
    const SCOPE: Scope = Scope::Meta;
    const SINCE: ApplyLevel = SINCE;

    fn check(&self, _: &Command, _: &Rules) -> Result<(), Reason> {
        let has_child = self.split.is_some_and(|split| is_valid(&split) && split.child > 0);
        if has_child { Ok(()) } else { Err(Reason::Malformed) }
    }

    /// It does not need the recorded intention, which a rescue of the meta shard can lose.
    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, Stop> {
        let (key, split) = (placement_key(), self.split.unwrap_or_default());
        let mut row = state::read::<PlacementRow>(txn.rows, &key)?.cloned().unwrap_or_default();
        let is_taken = row.shards.iter().any(|placed| placed.shard == split.child);
        let parent = row.shards.iter_mut().find(|placed| placed.shard == self.shard).ok_or(Reason::UnknownShard)?;
        if split.slot >= parent.end_slot {
            return Ok(Outcome::Done);
        }
        if split.slot <= parent.first_slot || is_taken {
            return Err(Reason::Malformed.into());
        }
        parent.split = None;
        let child = ShardPlacement { shard: split.child, first_slot: split.slot, parent: self.shard, ..parent.clone() };
        parent.end_slot = split.slot;
        row.shards.push(child);
        row.shards.sort_by_key(|placed| placed.shard);
        row.version += 1;
        txn.rows.put(key, row.into());
        Ok(Outcome::Done)
    }
}

#[cfg(test)]
mod tests {
    use stentor_proto::ids::{PlacementVersion, ReplicaId, Slot};

    use super::*;
    use crate::{
        placement::{SlotMap, plan},
        rows::MemoryRows,
    };

    fn started(shards: u32) -> Vec<ShardPlacement> {
        let planned = plan(&[ReplicaId::from_u64(1 << 32 | 1)], shards, 1).unwrap();
        planned.into_iter().map(|placed| ShardPlacement { initialized: true, ..placed }).collect()
    }

    fn apply(rows: &mut MemoryRows, level: ApplyLevel, command: &Command) -> Outcome {
        rows.outcome(1, level, command)
    }

    fn placement(rows: &mut MemoryRows) -> PlacementRow {
        state::read::<PlacementRow>(rows, &placement_key()).unwrap().unwrap().clone()
    }

    #[test]
    fn a_shard_halves_until_it_has_a_single_slot() {
        let (mut rows, mut shards, mut version) = (MemoryRows::default(), started(1), 0);
        for child in 2..=15 {
            let begun = begin(&shards, ShardId(1)).unwrap();
            assert_eq!(Reason::from(begin(&begun, ShardId(1)).unwrap_err()), Reason::MoveUnderWay);
            let split = begun[1].split.unwrap();
            assert_eq!(apply(&mut rows, SINCE, &command::put_placement(begun, version)), Outcome::Done);
            for _ in 0..2 {
                assert_eq!(apply(&mut rows, SINCE, &finish_split(ShardId(1), split)), Outcome::Done);
            }
            let row = placement(&mut rows);
            assert_eq!(row.version, version + 2, "a repeat changes nothing");
            let map = SlotMap::new(PlacementVersion(row.version), &row.shards).unwrap();
            let slot = split.slot as u16;
            assert_eq!([slot - 1, slot].map(|it| map.shard_of(Slot(it))), [1, child].map(|it| Some(ShardId(it))));
            (shards, version) = (row.shards, row.version);
        }
        let refused = |shard| Reason::from(begin(&shards, ShardId(shard)).unwrap_err());
        assert_eq!([0, 1, 99].map(refused), [Reason::CannotSplit, Reason::CannotSplit, Reason::UnknownShard]);
    }

    #[test]
    fn splits_at_the_same_time_get_different_children_and_need_level_5() {
        let both = begin(&begin(&started(2), ShardId(2)).unwrap(), ShardId(1)).unwrap();
        assert_eq!([1, 2].map(|shard| both[shard].split.unwrap().child), [4, 3]);
        let outcome = apply(&mut MemoryRows::default(), ApplyLevel(4), &command::put_placement(both, 0));
        assert_eq!(outcome, Outcome::refused(Reason::Malformed));
        assert_eq!(Reason::from(begin(&started(rules::MAX_SHARDS), ShardId(1)).unwrap_err()), Reason::CannotSplit);
    }

    #[test]
    fn no_split_begins_while_the_placement_lacks_the_highest_child() {
        let (lost, known) = (started(2), begin(&started(2), ShardId(1)).unwrap());
        assert_eq!(Reason::from(check_listed(&lost, ShardId(3)).unwrap_err()), Reason::MoveUnderWay);
        assert_eq!([check_listed(&lost, ShardId(2)), check_listed(&known, ShardId(3))], [Ok(()), Ok(())]);
    }

    #[test]
    fn a_leader_continues_wherever_the_last_one_stopped() {
        let placed = begin(&started(1), ShardId(1)).unwrap().remove(1);
        let (split, whole) = (placed.split.unwrap(), State { end_slot: SLOTS, ..State::default() });
        assert_eq!(next_step(&placed, &whole), Some(Step::Propose(split)));
        assert_eq!(next_step(&placed, &State { is_busy: true, ..whole }), None);
        let written = State { end_slot: 8_192, splits: &[split], is_busy: true, replays_too_much: true };
        assert_eq!(next_step(&placed, &written), Some(Step::Finish(split)));
        let forgotten = ShardPlacement { split: None, ..placed };
        assert_eq!(next_step(&forgotten, &written), Some(Step::Finish(split)));
        let listed = ShardPlacement { end_slot: 8_192, ..forgotten };
        assert_eq!(next_step(&listed, &State { is_busy: false, ..written }), Some(Step::Purge));
    }
}
