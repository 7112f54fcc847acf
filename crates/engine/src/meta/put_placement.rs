//! Replaces the placement by compare-and-set on its version. An initialized shard stays initialized.

use stentor_proto::{
    ids::PlacementVersion,
    internal::{Command, PlacementRow, PutPlacement, ShardPlacement, command::Op},
    reason::Reason,
};

use super::placement_key;
use crate::{
    apply::{ApplyError, Txn},
    command,
    effect::Outcome,
    operation::{Operation, Scope},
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
    type Outcomes = Outcome;

    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, ApplyError> {
        apply(txn, self)
    }
}

/// Replaces the placement if nobody has since `expect_version`. A shard that was initialized stays so.
fn apply<R: Rows>(txn: &mut Txn<'_, R>, put: &PutPlacement) -> Result<Outcome, ApplyError> {
    let key = placement_key();
    let before = state::read::<PlacementRow>(txn.rows, &key)?.cloned().unwrap_or_default();
    if before.version != put.expect_version {
        return Ok(Outcome::refused(Reason::WrongVersion));
    }
    let (version, rules) = (before.version + 1, txn.rules());
    let too_many = |shard: &ShardPlacement| shard.replicas.len() > rules.replicas;
    if put.shards.len() > rules.shards as usize + 1 || put.shards.iter().any(too_many) {
        return Ok(Outcome::refused(Reason::Malformed));
    }
    if SlotMap::new(PlacementVersion(version), &put.shards).is_err() {
        return Ok(Outcome::refused(Reason::Malformed));
    }
    let mut shards = put.shards.clone();
    for shard in &mut shards {
        shard.initialized |= before.shards.iter().any(|old| old.shard == shard.shard && old.initialized);
    }
    txn.rows.put(key, PlacementRow { version, shards }.into());
    Ok(Outcome::Done)
}
