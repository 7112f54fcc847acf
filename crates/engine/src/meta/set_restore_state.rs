//! Marks the start and the end of a restore of the whole cluster. Leaders run no background work in between.

use stentor_proto::{
    ids::ApplyLevel,
    internal::{ClusterRow, Command, Lineage, SetRestoreState, command::Op},
    reason::Reason,
};

use super::cluster_key;
use crate::{
    apply::Txn,
    command,
    effect::Outcome,
    operation::{Operation, Scope, Stop},
    rows::Rows,
    state,
};

/// The level from which a cluster has a lineage and records an unfinished restore.
pub const LINEAGES: ApplyLevel = ApplyLevel(5);

/// Starts the restore of `source`, or ends any restore if that is 0. A lineage replaces the cluster's.
pub fn set_restore_state(source: u64, lineage: Option<Lineage>) -> Command {
    command::of_meta(Op::SetRestoreState(SetRestoreState { source, lineage }))
}

impl Operation for SetRestoreState {
    const SCOPE: Scope = Scope::Meta;
    const SINCE: ApplyLevel = LINEAGES;

    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, Stop> {
        state::read::<ClusterRow>(txn.rows, &cluster_key())?.ok_or(Reason::Unavailable)?;
        let cluster = state::change::<ClusterRow>(txn.rows, &cluster_key())?;
        cluster.restoring = self.source;
        cluster.lineage = self.lineage.or(cluster.lineage);
        Ok(Outcome::Done)
    }
}
