//! Marks the start and the end of a restore of the cluster or of one app. Its background work waits in between.

use stentor_proto::{
    ids::{AppId, ApplyLevel},
    internal::{ClusterRow, Command, Lineage, SetRestoreState, command::Op},
    reason::Reason,
};

use super::cluster_key;
use crate::{
    apply::Txn,
    command,
    effect::Outcome,
    operation::{Operation, Scope, Stop, id},
    rows::Rows,
    rules::Rules,
    state,
};

/// The level from which a cluster has a lineage and records an unfinished restore.
pub const LINEAGES: ApplyLevel = ApplyLevel(5);
/// The level from which one app can be restored by itself.
pub const APP_RESTORES: ApplyLevel = ApplyLevel(6);

/// Starts the restore of `source`, or ends any restore if that is 0. A lineage replaces the cluster's.
pub fn set_restore_state(source: u64, lineage: Option<Lineage>) -> Command {
    command::of_meta(Op::SetRestoreState(SetRestoreState { source, lineage, app: String::new() }))
}

/// Starts the restore of one app from `source`, or ends it if that is 0.
pub fn set_app_restore_state(app: &AppId, source: u64) -> Command {
    command::of_meta(Op::SetRestoreState(SetRestoreState { source, lineage: None, app: app.as_str().to_owned() }))
}

impl Operation for SetRestoreState {
    const SCOPE: Scope = Scope::Meta;
    const SINCE: ApplyLevel = LINEAGES;

    fn since(&self) -> ApplyLevel {
        if self.app.is_empty() { Self::SINCE } else { APP_RESTORES }
    }

    fn check(&self, _: &Command, _: &Rules) -> Result<(), Reason> {
        if self.app.is_empty() { Ok(()) } else { id(AppId::check(self.app.as_bytes())).map(drop) }
    }

    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, Stop> {
        state::read::<ClusterRow>(txn.rows, &cluster_key())?.ok_or(Reason::Unavailable)?;
        let cluster = state::change::<ClusterRow>(txn.rows, &cluster_key())?;
        if self.app.is_empty() {
            cluster.restoring = self.source;
            cluster.lineage = self.lineage.or(cluster.lineage);
        } else if self.source == 0 {
            cluster.restoring_apps.remove(&self.app);
        } else {
            cluster.restoring_apps.insert(self.app.clone(), self.source);
        }
        Ok(Outcome::Done)
    }
}
