//! Appends records to an audit log. An act that equals the latest one on its target is a repeat, and adds none.

use stentor_proto::{
    Message,
    ids::{AppId, ApplyLevel, UserId},
    internal::{AppendAudit, AuditEntry, AuditRow, Command, LatestActRow, LedgerIdRow, command::Op},
    reason::Reason,
    v1::AuditRecord,
};
use twox_hash::XxHash3_64;

use super::{
    AT_ONCE, Ledger, entry_key, named_key,
    staged::{self, Staged},
};
use crate::{
    apply::Txn,
    effect::Outcome,
    key::{Entity, Kind, RowKey},
    operation::{Operation, Scope, Stop},
    rows::Rows,
    rules::{LEVEL_5, Rules},
};

/// The longest encoded record. Frozen.
const MAX_RECORD_BYTES: usize = 2_048;

/// Appends acts. Their [`subject`]s must differ, or a repeat of the command would append some again.
pub fn append(app: &AppId, ledger: Ledger, entries: Vec<AuditEntry>) -> Command {
    ledger.command(app, Op::AppendAudit(AppendAudit { entries }))
}

/// A hash of what an act is about.
pub fn subject(record: &AuditRecord) -> u64 {
    XxHash3_64::oneshot_with_seed(record.seq, [record.target.as_str(), record.user.as_str()].join("\0").as_bytes())
}

/// The `target` of the record of a user's erasure. It confirms an id that the reader knows, and does not contain it.
pub fn pseudonym(app: &str, user: &str) -> String {
    format!("user:{:016x}", XxHash3_64::oneshot([app, user].join("\0").as_bytes()))
}

/// Whether a record can be stored.
pub(super) fn is_valid(record: &AuditRecord) -> bool {
    let is_name = |user: &&String| user.is_empty() || UserId::check(user.as_bytes()).is_ok();
    record.encoded_len() <= MAX_RECORD_BYTES && [&record.actor, &record.as_user, &record.user].iter().all(is_name)
}

/// The users whose erasure changes a record. The id of an admin token stays, so that an admin cannot erase their trail.
fn names(record: &AuditRecord) -> impl Iterator<Item = &str> {
    let actor = if record.admin { "" } else { record.actor.as_str() };
    [actor, record.as_user.as_str(), record.user.as_str()].into_iter().filter(|user| !user.is_empty())
}

/// Removes an erased user's id.
pub(super) fn forget(record: &mut AuditRecord, user: &str) {
    let actor = (!record.admin).then_some(&mut record.actor);
    for name in actor.into_iter().chain([&mut record.as_user, &mut record.user]).filter(|name| name.as_str() == user) {
        name.clear();
        record.erased = true;
    }
}

fn latest_key(ledger: &Entity, record: &AuditRecord) -> RowKey {
    ledger.key(Kind::LatestAct, &[&subject(record).to_be_bytes()])
}

pub(super) fn read<R: Rows>(staged: &mut Staged<'_, R>, id: u64) -> Option<AuditRecord> {
    let key = entry_key(&staged.entity, Kind::Audit, id);
    staged.get::<AuditRow>(&key)?.record
}

/// Adds, changes or removes a record, with its derived rows.
pub(super) fn replace<R: Rows>(staged: &mut Staged<'_, R>, old: Option<&AuditRecord>, new: Option<AuditRecord>) {
    let entity = staged.entity.clone();
    if let Some(old) = old {
        names(old).for_each(|user| staged.remove(named_key(&entity, user, old.id)));
        staged.remove(entry_key(&entity, Kind::Audit, old.id));
        let latest = latest_key(&entity, old);
        if staged.get::<LatestActRow>(&latest).is_some_and(|row| row.id == old.id) {
            staged.remove(latest);
        }
    }
    let Some(new) = new else { return };
    let id = new.id;
    names(&new).for_each(|user| staged.put(named_key(&entity, user, id), LedgerIdRow { id }));
    staged.change_head(|head| head.last_id = head.last_id.max(id));
    staged.put(entry_key(&entity, Kind::Audit, id), AuditRow { record: Some(new) });
}

impl Operation for AppendAudit {
    const SCOPE: Scope = Scope::Ledger;
    const SINCE: ApplyLevel = LEVEL_5;

    fn check(&self, command: &Command, _: &Rules) -> Result<(), Reason> {
        let are_valid = self.entries.iter().all(|entry| entry.record.as_ref().is_some_and(is_valid));
        let is_log = Ledger::of(command)? != Ledger::Reports;
        if is_log && are_valid && self.entries.len() <= AT_ONCE { Ok(()) } else { Err(Reason::Malformed) }
    }

    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, Stop> {
        staged::run(txn, |staged| {
            self.entries.iter().for_each(|entry| append_one(staged, entry));
            Ok(())
        })
    }
}

fn append_one<R: Rows>(staged: &mut Staged<'_, R>, entry: &AuditEntry) {
    let Some(record) = &entry.record else { return };
    let (key, fingerprint, seen_ms) = (latest_key(&staged.entity, record), entry.fingerprint, staged.now_ms);
    let is_repeat = |latest: &LatestActRow| {
        latest.fingerprint == fingerprint && seen_ms.saturating_sub(latest.seen_ms) <= entry.window_ms
    };
    let id = match staged.get::<LatestActRow>(&key).filter(is_repeat) {
        Some(latest) => latest.id,
        None => {
            // A node whose clock is ahead must not move the ids of all later records.
            let time_ms = record.time_ms.min(seen_ms);
            let id = staged.next_id(time_ms);
            replace(staged, None, Some(AuditRecord { id, time_ms, ..record.clone() }));
            id
        }
    };
    staged.put(key, LatestActRow { id, fingerprint, seen_ms });
}
