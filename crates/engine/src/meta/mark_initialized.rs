//! Records a shard's first commit, so that it is never initialized again.

use stentor_proto::{
    ids::{Incarnation, ReplicaId, ShardId},
    internal::{BrokerRow, Command, MarkInitialized, PlacementRow, ShardPlacement, command::Op},
    reason::Reason,
};

use super::{broker_key, numbers, placement_key, replace};
use crate::{
    apply::Txn,
    command,
    effect::Outcome,
    operation::{Operation, Scope, Stop},
    rows::Rows,
    state,
};

/// Notes that a shard has committed: nobody initializes it again.
pub fn mark_initialized(shard: u32) -> Command {
    command::of_meta(Op::MarkInitialized(MarkInitialized { shard }))
}

impl Operation for MarkInitialized {
    const SCOPE: Scope = Scope::Meta;

    /// Notes a shard's first commit, and gives places of lost directories to their successors: until now nobody could have
    /// filled them.
    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, Stop> {
        let key = placement_key();
        let shard = ShardId(self.shard);
        let before = state::read::<PlacementRow>(txn.rows, &key)?.cloned().unwrap_or_default();
        let place =
            before.shards.iter().position(|placed| ShardId(placed.shard) == shard).ok_or(Reason::UnknownShard)?;
        if before.shards[place].initialized {
            return Ok(Outcome::Done);
        }
        let mut placed = ShardPlacement { initialized: true, ..before.shards[place].clone() };
        let mut replaced = false;
        for replica in before.shards[place].replicas.iter().map(|&id| ReplicaId::from_u64(id)) {
            let row = state::read::<BrokerRow>(txn.rows, &broker_key(replica.broker.0))?;
            let incarnation = Incarnation(row.map_or(0, |row| numbers(row).0));
            replaced |= replace(&mut placed, ReplicaId { incarnation, ..replica });
        }
        let row = state::change::<PlacementRow>(txn.rows, &key)?;
        if let Some(now) = row.shards.get_mut(place) {
            *now = placed;
        }
        // Otherwise the version stays: callers route by it, and nothing that they route by has changed.
        row.version += u64::from(replaced);
        Ok(Outcome::Done)
    }
}
