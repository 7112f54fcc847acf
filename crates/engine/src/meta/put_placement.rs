//! Replaces the placement by compare-and-set on its version. An initialized shard stays initialized.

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
    state,
};

/// Replaces the placement, if its version is still `expect_version` (0 before the first).
pub fn put_placement(shards: Vec<ShardPlacement>, expect_version: u64) -> Command {
    command::of_meta(Op::PutPlacement(PutPlacement { shards, expect_version }))
}

impl Operation for PutPlacement {
    const SCOPE: Scope = Scope::Meta;

    fn since(&self) -> ApplyLevel {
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
        let too_many = |shard: &ShardPlacement| shard.replicas.len() > rules.replicas;
        if self.shards.len() > rules.shards as usize + 1 || self.shards.iter().any(too_many) {
            return Err(Reason::Malformed.into());
        }
        if SlotMap::new(PlacementVersion(version), &self.shards).is_err() {
            return Err(Reason::Malformed.into());
        }
        let mut shards = self.shards.clone();
        for shard in &mut shards {
            shard.initialized |= before.shards.iter().any(|old| old.shard == shard.shard && old.initialized);
        }
        txn.rows.put(key, PlacementRow { version, shards }.into());
        Ok(Outcome::Done)
    }
}
