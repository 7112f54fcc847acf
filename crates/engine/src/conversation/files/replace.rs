//! Replaces the files of a message by an edit. The new ones belong to the message's seq, so they have its readers and go with
//! it. So do the replaced ones, as the earlier texts do: bots send them again by their ids.

use stentor_proto::{
    ids::Seq,
    internal::{Actor, AttachedRow, ConversationRow, Relate, RunItem},
    reason::Reason,
    v1::{Attachment, Relation},
};

use super::attach::Attaching;
use crate::{
    apply::{ApplyError, Txn},
    command,
    key::Entity,
    operation::Stop,
    rows::Rows,
    rules::LEVEL_6,
    state,
};

/// Replaced files that a message keeps, the oldest first. This and the next are frozen: other values need a new apply level.
const MAX_KEPT: usize = 100;
/// The same under a legal hold, which refuses an edit beyond it.
const MAX_HELD: usize = 1_000;

/// What an edit does to a message's files, before anything is written.
#[derive(Debug, Default)]
pub(in crate::conversation) struct Replacement {
    before: AttachedRow,
    /// Names the new files.
    item: RunItem,
    attaching: Attaching,
    is_held: bool,
}

impl Replacement {
    pub(in crate::conversation) fn read<R: Rows>(
        txn: &mut Txn<'_, R>,
        entity: &Entity,
        head: &ConversationRow,
        (actor, edit): (&Actor, &Relate),
    ) -> Result<Self, Stop> {
        if txn.ctx.level < LEVEL_6 || edit.relation() != Relation::Edit || !head.files && edit.files.is_empty() {
            return Ok(Self::default());
        }
        let before =
            state::read::<AttachedRow>(txn.rows, &entity.attached(Seq(edit.seq)))?.cloned().unwrap_or_default();
        let item = RunItem { files: edit.files.clone(), ..RunItem::default() };
        let attaching = Attaching::read(txn, entity, actor, std::slice::from_ref(&item))?;
        attaching.check(&item, head)?;
        let is_held = !item.files.is_empty() && txn.rows.get(&entity.hold())?.is_some();
        if is_held && before.replaced.len() >= MAX_HELD {
            return Err(Reason::LegalHold.into());
        }
        Ok(Self { before, item, attaching, is_held })
    }

    /// Returns the files for the edit's header. History has only the latest edit, so each repeats the replacement.
    pub(in crate::conversation) fn write<R: Rows>(
        self,
        txn: &mut Txn<'_, R>,
        entity: &Entity,
        actor: &Actor,
        seq: Seq,
    ) -> Result<Vec<Attachment>, ApplyError> {
        let Self { before, item, mut attaching, is_held } = self;
        if item.files.is_empty() {
            return Ok(if before.edited { before.files } else { Vec::new() });
        }
        let files = attaching.take(&item, seq);
        attaching.write(txn, entity, command::text(&actor.user));
        let mut replaced = before.replaced;
        replaced.extend(before.files.into_iter().map(|file| file.id));
        if !is_held && replaced.len() > MAX_KEPT {
            replaced.drain(MAX_KEPT..).for_each(|id| txn.rows.remove(&entity.file(&id)));
        }
        let row = AttachedRow { files: files.clone(), deleted: false, edited: true, replaced };
        txn.rows.put(entity.attached(seq), row.into());
        state::change::<ConversationRow>(txn.rows, &entity.head())?.files = true;
        Ok(files)
    }
}
