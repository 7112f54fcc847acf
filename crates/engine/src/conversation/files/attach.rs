//! Gives uploads to the messages of a run, or reserves them for a scheduled message. This is on the send path: a run without
//! files reads and allocates nothing here.

use std::collections::BTreeMap;

use stentor_proto::{
    ids::Seq,
    internal::{Actor, AttachedRow, ConversationRow, FileRow, RunItem, command::Op},
    reason::Reason,
    v1::Attachment,
};

use super::{
    PER_MESSAGE, attachment, is_id, timer_of,
    upload::{is_reserved, set_uploads, upload_of, uploads},
};
use crate::{
    apply::{ApplyError, Txn},
    command,
    conversation::encryption,
    key::{Entity, RowKey},
    rows::Rows,
};

/// The keys of the files that items name. Their content may not have been validated yet.
pub(in crate::conversation) fn prefetch(entity: &Entity, items: &[RunItem], visit: &mut dyn FnMut(RowKey)) {
    named(items).for_each(|id| visit(entity.file(id)));
}

fn named(items: &[RunItem]) -> impl Iterator<Item = &String> {
    items.iter().flat_map(|item| item.files.iter().take(PER_MESSAGE)).filter(|id| is_id(id))
}

/// The uploads that some items name, changed in memory until they are written.
#[derive(Debug, Default)]
pub(in crate::conversation) struct Attaching {
    /// The sender's uploads that no message has, by id.
    free: BTreeMap<String, FileRow>,
    /// The files of each new message.
    taken: Vec<(Seq, Vec<FileRow>)>,
    /// The number of the sender's unsent files.
    uploads: u32,
}

impl Attaching {
    pub(in crate::conversation) fn read<R: Rows>(
        txn: &mut Txn<'_, R>,
        entity: &Entity,
        actor: &Actor,
        items: &[RunItem],
    ) -> Result<Self, ApplyError> {
        let mut attaching = Self::default();
        if named(items).next().is_none() {
            return Ok(attaching);
        }
        prefetch(entity, items, &mut |key| txn.rows.expect(&key));
        attaching.uploads = uploads(txn, entity, command::text(&actor.user))?;
        let command = txn.command;
        if let Some(Op::AppendImported(append)) = &command.op {
            // An import brings its files along. They count as uploads until `write` subtracts them.
            for id in named(items) {
                let found = append.files.iter().find(|it| it.file.as_ref().is_some_and(|file| file.id == *id));
                if let (Some(found), None) = (found, txn.rows.get(&entity.file(id))?) {
                    let (file, key) = (found.file.clone(), crate::state::own(&found.key));
                    attaching.free.insert(id.clone(), FileRow { file, key, complete: true, ..FileRow::default() });
                    attaching.uploads = attaching.uploads.saturating_add(1);
                }
            }
            return Ok(attaching);
        }
        let fired = if let Some(Op::Due(due)) = &txn.command.op { due.no } else { 0 };
        for id in named(items) {
            let Some(row) = upload_of(txn, entity, &actor.user, id)? else { continue };
            if row.scheduled == fired || !is_reserved(txn, entity, &row)? {
                attaching.free.insert(id.clone(), row);
            }
        }
        Ok(attaching)
    }

    /// Whether the item can have its files.
    pub(in crate::conversation) fn check(&self, item: &RunItem, head: &ConversationRow) -> Result<(), Reason> {
        item.files.iter().try_for_each(|id| match self.free.get(id) {
            Some(row) if row.complete => row.file.iter().try_for_each(|file| encryption::check_file(head, file)),
            Some(_) => Err(Reason::FileIncomplete),
            None => Err(Reason::UnknownFile),
        })
    }

    /// The item becomes event `seq`. Returns the files for its header.
    pub(in crate::conversation) fn take(&mut self, item: &RunItem, seq: Seq) -> Vec<Attachment> {
        if item.files.is_empty() {
            return Vec::new();
        }
        let rows: Vec<_> = item.files.iter().filter_map(|id| self.free.remove(id)).collect();
        let files = attachments(&rows);
        self.taken.push((seq, rows));
        files
    }

    /// Writes the files that were taken, and returns whether there are any.
    pub(in crate::conversation) fn write<R: Rows>(self, txn: &mut Txn<'_, R>, entity: &Entity, user: &str) -> bool {
        if self.taken.is_empty() {
            return false;
        }
        let count = self.taken.iter().map(|(_, rows)| rows.len() as u32).sum();
        set_uploads(txn, entity, user, self.uploads.saturating_sub(count));
        for (seq, rows) in self.taken {
            txn.rows
                .put(entity.attached(seq), AttachedRow { files: attachments(&rows), ..AttachedRow::default() }.into());
            for mut row in rows {
                let file = row.file.get_or_insert_default();
                file.seq = seq.0;
                txn.rows.remove(&timer_of(entity, &file.id, row.expires_ms));
                let key = entity.file(&file.id);
                txn.rows.put(key, FileRow { expires_ms: 0, scheduled: 0, ..row }.into());
            }
        }
        true
    }

    /// Reserves all the uploads for the scheduled message with this number.
    pub(in crate::conversation) fn reserve<R: Rows>(self, txn: &mut Txn<'_, R>, entity: &Entity, scheduled: u64) {
        self.free.into_iter().for_each(|(id, row)| txn.rows.put(entity.file(&id), FileRow { scheduled, ..row }.into()));
    }
}

fn attachments(rows: &[FileRow]) -> Vec<Attachment> {
    rows.iter().filter_map(|row| row.file.as_ref()).map(attachment).collect()
}
