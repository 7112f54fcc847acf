//! Records the start time of the latest complete backup. An older time is ignored.

use stentor_proto::{
    ids::ApplyLevel,
    internal::{ClusterRow, Command, NoteBackup, command::Op},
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

/// Notes a complete backup that was begun at this time.
pub fn note_backup(begun_ms: u64) -> Command {
    command::of_meta(Op::NoteBackup(NoteBackup { begun_ms }))
}

impl Operation for NoteBackup {
    const SCOPE: Scope = Scope::Meta;
    const SINCE: ApplyLevel = LEVEL_4;

    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, Stop> {
        state::read::<ClusterRow>(txn.rows, &cluster_key())?.ok_or(Reason::Unavailable)?;
        let cluster = state::change::<ClusterRow>(txn.rows, &cluster_key())?;
        cluster.backup_ms = cluster.backup_ms.max(self.begun_ms);
        Ok(Outcome::Done)
    }
}
