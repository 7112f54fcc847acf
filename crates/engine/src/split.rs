//! The split of a shard (docs/internals/architecture.md, "Splits"). The parent keeps its id and the lower slots, and a new
//! child gets the upper ones. The meta shard records the intention, an entry in the parent's log divides the slots, and the
//! meta shard then lists the child.

use stentor_proto::{
    ids::{ApplyLevel, META_SHARD, SLOTS, ShardId},
    internal::{Command, FinishSplit, PlacementRow, ShardPlacement, Split, command::Op},
    reason::Reason,
};

use crate::{
    apply::Txn,
    command,
    effect::Outcome,
    limits,
    meta::placement_key,
    operation::{Operation, Scope, Stop},
    rows::Rows,
    rules::{LEVEL_5, Rules},
    state,
};

/// The level from which shards split.
pub const SINCE: ApplyLevel = LEVEL_5;

/// Returns the placement in which `shard` is to be split in the middle of its slots; propose it with `put_placement`.
///
/// # Errors
/// `UNKNOWN_SHARD`, `CANNOT_SPLIT`, or `MOVE_UNDER_WAY` if the shard has not started yet or is being split.
pub fn begin(shards: &[ShardPlacement], shard: ShardId) -> Result<Vec<ShardPlacement>, stentor_proto::v1::Refusal> {
    let ids = shards.iter().flat_map(|placed| [placed.shard, placed.split.map_or(0, |split| split.child)]);
    let child = ids.max().unwrap_or(0) + 1;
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
    if child > limits::MAX_SHARDS {
        return Err(Reason::CannotSplit.with(format!("the cluster has the most shards, {}", limits::MAX_SHARDS)));
    }
    placed.split = Some(Split { child, slot: placed.first_slot.midpoint(placed.end_slot) });
    Ok(shards)
}

/// Divides the slots of the shard whose log has the command.
pub fn split(split: Split) -> Command {
    command::of_meta(Op::Split(split))
}

/// Lists the child of a split that `shard` has applied.
pub fn finish_split(shard: ShardId, split: Split) -> Command {
    command::of_meta(Op::FinishSplit(FinishSplit { shard: shard.0, split: Some(split) }))
}

fn is_valid(split: &Split) -> bool {
    (1..u32::from(SLOTS)).contains(&split.slot) && split.child <= limits::MAX_SHARDS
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
