//! Retention: removes a conversation's oldest events, unless it is under a legal hold.

use stentor_proto::{
    ids::{AppId, ApplyLevel, ConversationId, Seq},
    internal::{Actor, Command, DetailsRow, Expire, RowName, command::Op},
    reason::Reason,
    v1::{ExpiredCommit, FeedEntryKind, Refusal},
};

use super::erase::{Erasing, stretch_of};
use crate::{
    apply::Txn,
    command,
    conversation::{encryption::expired, files::removal::Removal, load, relate::view},
    effect::{Effect, Outcome},
    key::{Entity, Kind, RowKey},
    kinds::{Expiry, Sub},
    operation::{Operation, Scope, Stop},
    rows::{Row, Rows},
    rules::{LEVEL_4, LEVEL_5, LEVEL_6},
    state,
};

const DAY_MS: u64 = 24 * 60 * 60 * 1_000;
/// An event stays longer by this part of its retention at most, and by a day.
const PART: u64 = 32;

/// Removes the events before `first`, and these rows about them.
pub fn expire(app: &AppId, conversation: &ConversationId, first: Seq, rows: Vec<RowName>) -> Command {
    expire_encrypted(app, conversation, first, rows, Vec::new())
}

/// As [`expire`], and keeps these commits of the removed events.
pub fn expire_encrypted(
    app: &AppId,
    conversation: &ConversationId,
    first: Seq,
    rows: Vec<RowName>,
    commits: Vec<ExpiredCommit>,
) -> Command {
    command::of(app, conversation.as_str(), Op::Expire(Expire { first_seq: first.0, rows, commits }))
}

/// Checks a retention. The range is frozen: another one needs a new apply level.
pub(crate) fn check(reason: Reason, retention_ms: u64) -> Result<(), Refusal> {
    let is_valid = retention_ms == 0 || (5_000..=36_600 * DAY_MS).contains(&retention_ms);
    if is_valid { Ok(()) } else { Err(reason.invalid("retentionMs", retention_ms, "0, or 5000 (5 s) to 100 years")) }
}

/// Events before this time are too old, by the shorter retention of an app and a conversation; `None`: neither has one. It
/// moves in steps, since each removal has tables written anew.
pub fn cutoff_ms(retentions_ms: [u64; 2], now_ms: u64) -> Option<u64> {
    let retention_ms = retentions_ms.into_iter().filter(|&ms| ms > 0).min()?;
    let (exact, step) = (now_ms.saturating_sub(retention_ms), (retention_ms / PART).clamp(1, DAY_MS));
    Some(exact - exact % step)
}

/// The kinds whose rows expire with their events. Ranges come first: they are few, and a command names only so many rows.
pub fn kinds() -> Vec<Kind> {
    let with = |expiry| Kind::ALL.iter().copied().filter(move |kind| kind.policy().expiry == expiry);
    with(Expiry::ByRange).chain(with(Expiry::BySeq)).collect()
}

/// Whether a row speaks only of events before `first`.
pub fn is_expired(row: &RowName, first: Seq) -> bool {
    let policy = Kind::from_number(row.kind).map(Kind::policy);
    let sub = if policy.is_some_and(|it| it.sub == Sub::SeqAnd) { row.sub.get(..8) } else { Some(&row.sub[..]) };
    let Some(seq) = sub.and_then(|sub| sub.try_into().ok()).map(u64::from_be_bytes) else { return false };
    match policy.map(|it| it.expiry) {
        Some(Expiry::BySeq) => seq < first.0,
        Some(Expiry::ByRange) => seq < stretch_of(first).0,
        Some(Expiry::Never | Expiry::ByMessage | Expiry::Trimmed | Expiry::Stale) | None => false,
    }
}

impl Operation for Expire {
    const SCOPE: Scope = Scope::Conversation;

    fn since(&self) -> ApplyLevel {
        match self.first_seq {
            _ if !self.commits.is_empty() => LEVEL_6,
            0 => ApplyLevel(1),
            _ => LEVEL_4,
        }
    }

    fn prefetch(&self, entity: &Entity, visit: &mut dyn FnMut(RowKey)) {
        [entity.head(), entity.hold(), entity.details()]
            .into_iter()
            .chain(self.rows.iter().filter_map(|row| entity.named(row)))
            .for_each(visit);
    }

    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, Stop> {
        if self.first_seq == 0 {
            // The answer of the first release.
            return Err(Reason::NotBuilt.into());
        }
        let (entity, mut head) = load(txn)?;
        if txn.rows.get(&entity.hold())?.is_some() {
            return Err(Reason::LegalHold.into());
        }
        if self.first_seq > head.next_seq {
            return Err(Reason::UnknownEvent.into());
        }
        let first = Seq(self.first_seq.max(head.first_seq));
        let kept = view(txn, &entity, &Actor { admin: true, ..Actor::default() }, &head)?;
        let count = kept.visible(Seq(0)).map(|(from, to)| to.next().min(first).0.saturating_sub(from.0)).sum();
        let details = state::read::<DetailsRow>(txn.rows, &entity.details())?;
        let details = details.filter(|row| row.pinned.iter().any(|&seq| seq < first.0)).cloned();
        let rows = self.rows.iter().filter(|row| is_expired(row, first));
        let rows: Vec<_> = rows.filter_map(|row| entity.named(row)).collect();
        // Edits are younger than their message, and have its words.
        let mut edits = Vec::new();
        for key in &rows {
            if let Some(Row::Related(row)) = txn.rows.get(key)? {
                edits.extend(row.edits.iter().filter(|&&seq| seq >= first.0));
            }
        }
        let erasing = Erasing::read(txn, &entity, &edits)?;
        let files = Removal::of_rows(txn, &rows)?;
        let group = expired::read(txn, &entity, &self.commits)?;
        // From here on nothing is read.
        if let Some(group) = group {
            let commits = self.commits.iter().filter(|commit| (head.first_seq..first.0).contains(&commit.seq));
            expired::write(txn, &entity, group, commits);
        }
        files.write(txn, &entity);
        head.erased |= erasing.write(txn, &entity);
        if let Some(mut details) = details {
            details.pinned.retain(|&seq| seq >= first.0);
            txn.rows.put(entity.details(), details.into());
        }
        rows.iter().for_each(|key| txn.rows.remove(key));
        txn.record(FeedEntryKind::Expired, head.first_seq.max(1), first.0 - 1);
        txn.record_erased(&[&edits]);
        head.first_seq = first.0;
        txn.rows.put(entity.head(), head.into());
        txn.rows.expire_events(&entity, first, count);
        txn.rows.scrub(&entity);
        if txn.ctx.level >= LEVEL_5 {
            let (app, conversation) = (txn.command.app.clone(), txn.command.target.clone());
            txn.effects.push(Effect::Expired { app, conversation, first });
        }
        Ok(Outcome::Done)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_shorter_retention_counts_and_nothing_goes_early() {
        assert_eq!(cutoff_ms([0, 0], 99 * DAY_MS), None);
        assert_eq!(cutoff_ms([0, 64 * DAY_MS], 99 * DAY_MS + 5), Some(35 * DAY_MS));
        assert_eq!(cutoff_ms([32_000, 64_000], 100_999), Some(68_000));
        assert_eq!(cutoff_ms([DAY_MS, 0], 5), Some(0));
    }
}
