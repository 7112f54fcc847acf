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

/// Raises the active apply level; its entry must have that level. `founders` is the number of brokers that have just
/// created the cluster, and 0 for an existing one.
pub fn raise_level(level: ApplyLevel, founders: u32) -> Command {
    let founders = if level > LEVEL_4 { founders } else { 0 };
    command::of_meta(Op::RaiseLevel(RaiseLevel { level: level.0, is_new_cluster: founders > 0, founders }))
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
            if is_new && self.founders > 0 {
                cluster.auto_split.get_or_insert(crate::meta::put_auto_split::of_new_cluster(self.founders));
            }
        }
        Ok(Outcome::Done)
    }
}
