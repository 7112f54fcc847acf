//! Replaces the placement by compare-and-set on its version. An initialized shard stays initialized.

use std::collections::{BTreeMap, BTreeSet};

use stentor_proto::{
    ids::{ApplyLevel, PlacementVersion},
    internal::{Command, PlacementRow, PutPlacement, ShardPlacement, command::Op},
    reason::Reason,
};

use super::placement_key;
use crate::{
    apply::Txn,
    command,
    effect::Outcome,
    operation::{Operation, Scope, Stop},
    placement::SlotMap,
    rows::Rows,
    rules::LEVEL_6,
    state,
};

/// Replaces the placement, if its version is still `expect_version` (0 before the first).
pub fn put_placement(shards: Vec<ShardPlacement>, expect_version: u64) -> Command {
    command::of_meta(Op::PutPlacement(PutPlacement { shards, expect_version, partial: false }))
}

/// Turns `before` into `shards`. While the set of shards stays the same, the command lists only the shards that differ.
pub fn change_placement(before: &PlacementRow, shards: Vec<ShardPlacement>) -> Command {
    if !before.shards.iter().map(|old| old.shard).eq(shards.iter().map(|new| new.shard)) {
        return put_placement(shards, before.version);
    }
    let shards = shards.into_iter().zip(&before.shards).filter(|(new, old)| new != *old).map(|(new, _)| new).collect();
    command::of_meta(Op::PutPlacement(PutPlacement { shards, expect_version: before.version, partial: true }))
}

/// Replaces the listed shards. Each must exist and be listed once.
fn merged(before: &[ShardPlacement], changed: &[ShardPlacement]) -> Result<Vec<ShardPlacement>, Reason> {
    let mut by_id: BTreeMap<u32, &ShardPlacement> = changed.iter().map(|new| (new.shard, new)).collect();
    let is_unique = by_id.len() == changed.len();
    let shards = before.iter().map(|old| by_id.remove(&old.shard).unwrap_or(old).clone()).collect();
    if is_unique && by_id.is_empty() { Ok(shards) } else { Err(Reason::Malformed) }
}

impl Operation for PutPlacement {
    const SCOPE: Scope = Scope::Meta;

    fn since(&self) -> ApplyLevel {
        if self.partial || self.shards.iter().any(|placed| !placed.standbys.is_empty()) {
            return LEVEL_6;
        }
        let has_split = self.shards.iter().any(|placed| placed.parent > 0 || placed.split.is_some());
        if has_split { crate::split::SINCE } else { Self::SINCE }
    }

    /// Replaces the placement if nobody has since `expect_version`. A shard that was initialized stays so.
    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, Stop> {
        let key = placement_key();
        let before = state::read::<PlacementRow>(txn.rows, &key)?.cloned().unwrap_or_default();
        if before.version != self.expect_version {
            return Err(Reason::WrongVersion.into());
        }
        let (version, rules) = (before.version + 1, txn.rules());
        let too_many = |shard: &ShardPlacement| shard.replicas.len().max(shard.standbys.len()) > rules.replicas;
        if self.shards.len() > rules.shards as usize + 1 || self.shards.iter().any(too_many) {
            return Err(Reason::Malformed.into());
        }
        let mut shards = if self.partial { merged(&before.shards, &self.shards)? } else { self.shards.clone() };
        if SlotMap::new(PlacementVersion(version), &shards).is_err() {
            return Err(Reason::Malformed.into());
        }
        let initialized: BTreeSet<u32> =
            before.shards.iter().filter(|old| old.initialized).map(|old| old.shard).collect();
        for shard in &mut shards {
            shard.initialized |= initialized.contains(&shard.shard);
        }
        txn.rows.put(key, PlacementRow { version, shards }.into());
        Ok(Outcome::Done)
    }
}
