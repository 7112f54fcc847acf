//! Raises the active apply level. The entry must carry the new level, so that an older build stops instead of skipping.

use stentor_proto::{
    ids::ApplyLevel,
    internal::{ClusterRow, Command, RaiseLevel, command::Op},
    reason::Reason,
};

use super::cluster_key;
use crate::{
    apply::Txn,
    command,
    effect::Outcome,
    operation::{Operation, Scope, Stop},
    rows::Rows,
    rules::LEVEL_4,
    state,
};

/// Raises the active apply level; its entry must have that level.
pub fn raise_level(level: ApplyLevel, is_new_cluster: bool) -> Command {
    command::of_meta(Op::RaiseLevel(RaiseLevel { level: level.0, is_new_cluster: is_new_cluster && level > LEVEL_4 }))
}

impl Operation for RaiseLevel {
    const SCOPE: Scope = Scope::Meta;
    const SINCE: ApplyLevel = ApplyLevel(4);

    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, Stop> {
        if ApplyLevel(self.level) > txn.ctx.level {
            return Err(Reason::Malformed.into());
        }
        let cluster = state::read::<ClusterRow>(txn.rows, &cluster_key())?.ok_or(Reason::Unavailable)?;
        if cluster.level < self.level {
            let is_new = self.is_new_cluster && txn.ctx.level > LEVEL_4;
            let instance = if txn.ctx.level > LEVEL_4 { txn.ctx.stamp.0 } else { 0 };
            let cluster = state::change::<ClusterRow>(txn.rows, &cluster_key())?;
            cluster.level = self.level;
            if cluster.instance == 0 {
                cluster.instance = instance;
            }
            if is_new {
                cluster.founded_level = self.level;
            }
        }
        Ok(Outcome::Done)
    }
}
