//! Keeps the commits that retention removes. A device that was away needs all of them to decrypt the messages that remain.
//! Beyond the limits the oldest ones are dropped, and such a device asks the senders instead. The `GroupRow` lists exactly the
//! `ExpiredCommitRow`s that exist.

use stentor_proto::{
    Message,
    internal::{ExpiredCommitRow, GroupRow, KeptCommit},
    record::Event,
    v1::{CommitEvent, ExpiredCommit, Relation},
};

use crate::{
    apply::{ApplyError, Txn},
    key::Entity,
    rows::Rows,
    state,
};

/// Commits that a conversation keeps. This and the next are frozen: another value needs a new apply level.
pub(super) const COMMITS: usize = 1_024;
/// Their bytes.
const BYTES: u64 = 16 * 1024 * 1024;
/// A larger commit is not kept, so that its command stays within the limit.
const COMMIT_BYTES: usize = 512 * 1024;

/// What is to be kept of an expiring event.
pub fn of(Event { header, body }: Event) -> Option<ExpiredCommit> {
    let is_kept = header.relation() == Relation::Commit && body.len() <= COMMIT_BYTES;
    is_kept.then_some(ExpiredCommit { epoch: header.epoch, seq: header.seq, body })
}

/// The group's row, if there are commits to keep.
pub(in crate::conversation) fn read<R: Rows>(
    txn: &mut Txn<'_, R>,
    entity: &Entity,
    commits: &[ExpiredCommit],
) -> Result<Option<GroupRow>, ApplyError> {
    if commits.is_empty() {
        return Ok(None);
    }
    Ok(Some(state::read::<GroupRow>(txn.rows, &entity.group())?.cloned().unwrap_or_default()))
}

/// Stores commits. Those before a reset are dropped, since the messages of their group have expired.
pub(in crate::conversation) fn write<'c, R: Rows>(
    txn: &mut Txn<'_, R>,
    entity: &Entity,
    mut group: GroupRow,
    commits: impl Iterator<Item = &'c ExpiredCommit>,
) {
    let mut dropped = 0;
    for &ExpiredCommit { epoch, seq, ref body } in commits {
        if group.expired.last().is_some_and(|last| last.epoch >= epoch) {
            continue;
        }
        if CommitEvent::decode(body.clone()).is_ok_and(|commit| commit.reset) {
            dropped = group.expired.len();
        }
        txn.rows.put(entity.expired_commit(epoch), ExpiredCommitRow { body: state::own(body) }.into());
        group.expired.push(KeptCommit { epoch, seq, bytes: body.len() as u64 });
    }
    let mut bytes = 0;
    let fitting = group.expired.iter().rev().take(COMMITS).take_while(|commit| {
        bytes += commit.bytes;
        bytes <= BYTES
    });
    dropped = dropped.max(group.expired.len() - fitting.count());
    group.expired.drain(..dropped).for_each(|commit| txn.rows.remove(&entity.expired_commit(commit.epoch)));
    txn.rows.put(entity.group(), group.into());
}
