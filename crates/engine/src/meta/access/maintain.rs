//! Migrates the lists of older levels into access rows, and removes rows that have ended or whose app was removed.

use std::collections::BTreeMap;

use bytes::Bytes;
use stentor_proto::{
    ids::{AppId, ApplyLevel},
    internal::{AccessJournalRow, Command, MaintainAccess, RevokedRow, SuspendedRow, UserAccessRow, command::Op},
    reason::Reason,
};

use super::{Entry, ends_ms, journal, of_revocation, of_suspension, row_key};
use crate::{
    apply::{ApplyError, Txn},
    command,
    effect::Outcome,
    key::{Entity, RowKey},
    meta::{app_revoked_key, revoked_key, signed_out_key, suspended_key},
    operation::{Operation, Scope, id},
    rows::Rows,
    rules::{LEVEL_6, Rules},
    state,
};

/// Rows that one command removes.
pub const KEYS_PER_COMMAND: usize = 128;
const MAX_KEY_BYTES: usize = 256;

/// One step of the upkeep. It is safe to repeat.
pub fn maintain(step: MaintainAccess) -> Command {
    command::of_meta(Op::MaintainAccess(step))
}

impl Operation for MaintainAccess {
    const SCOPE: Scope = Scope::Meta;
    const SINCE: ApplyLevel = LEVEL_6;

    fn check(&self, _: &Command, _: &Rules) -> Result<(), Reason> {
        if !self.migrate_app.is_empty() {
            id(AppId::check(self.migrate_app.as_bytes()))?;
        }
        let fits = self.keys.len() <= KEYS_PER_COMMAND && self.keys.iter().all(|key| key.len() <= MAX_KEY_BYTES);
        if fits { Ok(()) } else { Err(Reason::Malformed) }
    }

    fn prefetch(&self, _: &Entity, visit: &mut dyn FnMut(RowKey)) {
        self.keys.iter().for_each(|key| visit(row_key(key)));
    }

    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, ApplyError> {
        let has_journal = txn.rows.get(&journal::key())?.is_some();
        if !self.migrate_app.is_empty() {
            return migrate(txn.rows, &self.migrate_app).map(|()| Outcome::Done);
        }
        let now_ms = txn.ctx.shown().0;
        let entries: Vec<Entry> = self.keys.iter().map(|key| Entry::read(txn.rows, key)).collect::<Result<_, _>>()?;
        for entry in entries.into_iter().filter(|entry| ends_ms(&entry.row).is_none_or(|ms| ms <= now_ms)) {
            entry.remove(txn.rows)?;
        }
        if let Some(purged) = self.purged.as_ref().filter(|_| has_journal) {
            state::change::<AccessJournalRow>(txn.rows, &journal::key())?.removed.retain(|removed| removed != purged);
        }
        Ok(Outcome::Done)
    }
}

/// An app with lists has no rows, so none needs to be read.
fn migrate(rows: &mut impl Rows, app: &str) -> Result<(), ApplyError> {
    let shared = state::read::<RevokedRow>(rows, &revoked_key())?.cloned().unwrap_or_default();
    let (mut revoked, others): (Vec<_>, Vec<_>) = shared.revoked.into_iter().partition(|revoke| revoke.app == app);
    let was_shared = !revoked.is_empty();
    for list in [app_revoked_key(app), signed_out_key(app)] {
        revoked.extend(state::read::<RevokedRow>(rows, &list)?.cloned().unwrap_or_default().revoked);
    }
    #[cfg(feature = "planted")]
    revoked.retain(|_| !crate::planted::is_planted(crate::planted::Bug::MigrationDropsRevocations));
    let mut migrated = BTreeMap::<Bytes, UserAccessRow>::new();
    for suspension in state::read::<SuspendedRow>(rows, &suspended_key(app))?.cloned().unwrap_or_default().suspensions {
        let row = migrated.entry(of_suspension(app, &suspension.user)).or_default();
        row.suspension = Some(suspension);
    }
    for revoke in revoked {
        migrated.entry(of_revocation(&revoke)).or_default().revoked.push(revoke);
    }
    if was_shared {
        rows.put(revoked_key(), RevokedRow { revoked: others }.into());
    }
    for list in [app_revoked_key(app), signed_out_key(app), suspended_key(app)] {
        rows.remove(&list);
    }
    migrated.into_iter().try_for_each(|(key, row)| Entry { key, stored: UserAccessRow::default(), row }.save(rows))
}
