//! Records the start time of the latest complete backup. An older time is ignored. The first backup also gives the
//! cluster its lineage.

use stentor_proto::{
    ids::ApplyLevel,
    internal::{ClusterRow, Command, Lineage, NoteBackup, command::Op},
    reason::Reason,
};

use super::{cluster_key, set_restore_state::LINEAGES};
use crate::{
    apply::Txn,
    command,
    effect::Outcome,
    operation::{Operation, Scope, Stop},
    rows::Rows,
    rules::LEVEL_4,
    state,
};

/// Notes a complete backup that was begun at this time.
pub fn note_backup(begun_ms: u64, lineage: Option<Lineage>) -> Command {
    command::of_meta(Op::NoteBackup(NoteBackup { begun_ms, lineage }))
}

impl Operation for NoteBackup {
    const SCOPE: Scope = Scope::Meta;
    const SINCE: ApplyLevel = LEVEL_4;

    fn since(&self) -> ApplyLevel {
        if self.lineage.is_some() { LINEAGES } else { Self::SINCE }
    }

    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, Stop> {
        state::read::<ClusterRow>(txn.rows, &cluster_key())?.ok_or(Reason::Unavailable)?;
        let cluster = state::change::<ClusterRow>(txn.rows, &cluster_key())?;
        cluster.backup_ms = cluster.backup_ms.max(self.begun_ms);
        cluster.lineage = cluster.lineage.or(self.lineage);
        Ok(Outcome::Done)
    }
}
