//! Removes files with their messages. A legal hold keeps them, marked as deleted, and its end starts a task that removes
//! them (`broker/src/tasks/files.rs`).

use std::collections::BTreeMap;

use stentor_proto::{
    ids::{AppId, ApplyLevel, ConversationId, Seq},
    internal::{AttachedRow, Command, ConversationRow, FileTimerRow, ReleaseFiles, command::Op},
    reason::Reason,
};

use crate::{
    apply::{ApplyError, Txn},
    command,
    conversation::deletion::forget::AT_ONCE,
    effect::{Effect, Outcome},
    key::{Entity, Kind, RowKey},
    operation::{Operation, Scope},
    rows::Rows,
    rules::{LEVEL_5, Rules},
    state,
};

/// The messages whose files go, before anything is written.
#[derive(Debug, Default)]
pub(in crate::conversation) struct Removal {
    messages: BTreeMap<RowKey, AttachedRow>,
    is_held: bool,
}

impl Removal {
    /// For events that lose their content. It costs nothing in a conversation that never had a file.
    pub(in crate::conversation) fn of_erased<R: Rows>(
        txn: &mut Txn<'_, R>,
        entity: &Entity,
        head: &ConversationRow,
        seqs: &[u64],
    ) -> Result<Self, ApplyError> {
        if !head.files || seqs.is_empty() {
            return Ok(Self::default());
        }
        txn.rows.expect(&entity.hold());
        let keys: Vec<_> = seqs.iter().map(|&seq| entity.attached(Seq(seq))).collect();
        let removal = Self::of_rows(txn, &keys)?;
        #[cfg(feature = "planted")]
        if crate::planted::is_planted(crate::planted::Bug::HoldIgnoresFiles) {
            return Ok(removal);
        }
        Ok(Self { is_held: txn.rows.get(&entity.hold())?.is_some(), ..removal })
    }

    /// For rows of any kind that are about to be removed.
    pub(in crate::conversation) fn of_rows<R: Rows>(txn: &mut Txn<'_, R>, keys: &[RowKey]) -> Result<Self, ApplyError> {
        let keys = keys.iter().filter(|key| key.kind() == Some(Kind::Attached));
        keys.clone().for_each(|key| txn.rows.expect(key));
        let mut removal = Self::default();
        for key in keys {
            if let Some(row) = state::read::<AttachedRow>(txn.rows, key)? {
                removal.messages.insert(key.clone(), row.clone());
            }
        }
        Ok(removal)
    }

    pub(in crate::conversation) fn write<R: Rows>(self, txn: &mut Txn<'_, R>, entity: &Entity) {
        for (key, row) in self.messages {
            if self.is_held {
                txn.rows.put(key, AttachedRow { deleted: true, ..row }.into());
            } else {
                // The store sees these removals, and takes the rows out of its files.
                let ids = row.files.iter().map(|file| &file.id).chain(&row.replaced);
                ids.for_each(|id| txn.rows.remove(&entity.file(id)));
                txn.rows.remove(&key);
            }
        }
    }
}

/// Starts the task that follows the end of a legal hold. Each end has its own, since an earlier one may have passed a
/// message that was deleted under the later hold.
pub(in crate::conversation) fn start_release<R: Rows>(txn: &mut Txn<'_, R>, entity: &Entity, head: &ConversationRow) {
    if head.files {
        txn.rows.put(entity.file_timer(0, txn.ctx.stamp.0), FileTimerRow::default().into());
        txn.effects.push(Effect::Tasks);
    }
}

/// One step of the task that has this `no`.
pub fn release_files(app: &AppId, conversation: &ConversationId, step: ReleaseFiles) -> Command {
    command::of(app, conversation.as_str(), Op::ReleaseFiles(step))
}

impl Operation for ReleaseFiles {
    const SCOPE: Scope = Scope::Conversation;
    const SINCE: ApplyLevel = LEVEL_5;

    fn check(&self, _: &Command, _: &Rules) -> Result<(), Reason> {
        if self.seqs.len() <= AT_ONCE { Ok(()) } else { Err(Reason::Malformed) }
    }

    fn prefetch(&self, entity: &Entity, visit: &mut dyn FnMut(RowKey)) {
        visit(entity.hold());
        visit(entity.file_timer(0, self.no));
        self.seqs.iter().for_each(|&seq| visit(entity.attached(Seq(seq))));
    }

    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, ApplyError> {
        let entity = Entity::conversation(txn.app(), txn.target());
        let task = entity.file_timer(0, self.no);
        if txn.rows.get(&task)?.is_none() {
            return Ok(Outcome::Done);
        }
        // A new hold keeps what is left. Its own end starts the task again.
        if txn.rows.get(&entity.hold())?.is_none() {
            let keys: Vec<_> = self.seqs.iter().map(|&seq| entity.attached(Seq(seq))).collect();
            let mut removal = Removal::of_rows(txn, &keys)?;
            removal.messages.retain(|_, row| row.deleted);
            removal.write(txn, &entity);
        }
        if self.last {
            txn.rows.remove(&task);
        }
        Ok(Outcome::Done)
    }
}
