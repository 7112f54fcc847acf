//! Creates, completes, removes and expires uploads. Each has a timer and counts in its sender's `UploadsRow`, until a message
//! takes it.

use bytes::Bytes;
use stentor_content::picture;
use stentor_proto::{
    ids::{AppId, ApplyLevel, ConversationId, Seq},
    internal::{
        Actor, Command, CompleteFile, ConversationRow, CreateFile, ExpireUpload, FileRow, FileTimerRow, RemoveUpload,
        ScheduledRow, UploadsRow, command::Op,
    },
    reason::Reason,
    v1::{File, FileKind, Permission, Refusal},
};

use super::{KEY_BYTES, UNSENT_MS, UPLOADS, bits_of, check_id, described, is_upload_of, staging, timer_of};
use crate::{
    apply::{ApplyError, Txn},
    command,
    conversation::{direct, encryption, guard::rights_of, load, prefetch_actor},
    dedup::client_id::{self as keys, Known},
    effect::Outcome,
    key::{Entity, RowKey},
    operation::{Operation, Scope, Stop, check_actor, check_client_key},
    rows::Rows,
    rules::{LEVEL_5, LEVEL_6, Rules},
    state,
};

/// Starts an upload. The outcome is `Done`, or for a repeat `LinkRepeated` with the first id.
pub fn create_file(app: &AppId, conversation: &ConversationId, create: CreateFile) -> Command {
    command::of(app, conversation.as_str(), Op::CreateFile(create))
}

/// Completes an upload, or sets its thumbnail.
pub fn complete_file(app: &AppId, conversation: &ConversationId, complete: CompleteFile) -> Command {
    command::of(app, conversation.as_str(), Op::CompleteFile(complete))
}

/// Removes an unsent file of the actor.
pub fn remove_upload(app: &AppId, conversation: &ConversationId, remove: RemoveUpload) -> Command {
    command::of(app, conversation.as_str(), Op::RemoveUpload(remove))
}

/// Fires the timer of an upload.
pub fn expire_upload(app: &AppId, conversation: &ConversationId, at_ms: u64, no: u64) -> Command {
    command::of(app, conversation.as_str(), Op::ExpireUpload(ExpireUpload { at_ms, no }))
}

impl Operation for CreateFile {
    const SCOPE: Scope = Scope::Conversation;
    const SINCE: ApplyLevel = LEVEL_5;

    fn check(&self, _: &Command, _: &Rules) -> Result<(), Refusal> {
        check_actor(self.actor.as_ref())?;
        check_client_key(self.client_key.as_ref())?;
        super::check(self.file.as_deref().filter(|_| self.key.len() == KEY_BYTES).ok_or(Reason::Malformed)?)
    }

    fn prefetch(&self, entity: &Entity, visit: &mut dyn FnMut(RowKey)) {
        visit(entity.head());
        prefetch_actor(entity, self.actor.as_ref(), self.client_key.as_ref(), visit);
        if let Some((actor, file)) = self.actor.as_ref().zip(self.file.as_deref()) {
            visit(entity.uploads(command::text(&actor.user)));
            visit(entity.file(&file.id));
        }
    }

    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, Stop> {
        let (actor, asked) = self.actor.as_ref().zip(self.file.as_deref()).ok_or(Reason::Malformed)?;
        let (entity, head) = load_unless_staged(txn, actor)?;
        let version = head.as_ref().map_or(0, |head| head.version);
        let (id, user, file) = (&asked.id, command::text(&actor.user), described(asked.clone()));
        let hash = keys::hash_of_access(210, &file);
        let client_key = keys::find(txn, &entity, actor, self.client_key.as_ref(), hash)?;
        match client_key.known {
            Known::First { .. } => return Ok(client_key.repeat(version)),
            Known::Reused => return Err(Reason::ClientIdReused.into()),
            Known::Absent | Known::NoKey => {}
        }
        if let Some(head) = &head {
            may_upload(txn, &entity, actor, head)?;
            encryption::check_file(head, &file)?;
        }
        let count = uploads(txn, &entity, user)?;
        if count >= UPLOADS {
            return Err(Reason::TooManyUploads.into());
        }
        if txn.rows.get(&entity.file(id))?.is_some() {
            return Err(Reason::AlreadyExists.into());
        }
        if let Some(insert) = keys::admit(txn, &entity, actor, client_key, hash)?? {
            insert.write_change(txn, Seq(0), version, Some(bits_of(id)));
        }
        let file = Some(File { id: id.clone(), sender: user.to_owned(), ..owned(file) });
        set_timer(txn, &entity, id, FileRow { file, key: state::own(&self.key), ..FileRow::default() });
        set_uploads(txn, &entity, user, count + 1);
        Ok(Outcome::Done)
    }
}

impl Operation for CompleteFile {
    const SCOPE: Scope = Scope::Conversation;
    const SINCE: ApplyLevel = LEVEL_5;

    fn check(&self, _: &Command, _: &Rules) -> Result<(), Refusal> {
        check_actor(self.actor.as_ref())?;
        super::check(self.file.as_deref().ok_or(Reason::Malformed)?)
    }

    fn prefetch(&self, entity: &Entity, visit: &mut dyn FnMut(RowKey)) {
        visit(entity.head());
        prefetch_actor(entity, self.actor.as_ref(), None, visit);
        self.file.iter().for_each(|file| visit(entity.file(&file.id)));
    }

    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, Stop> {
        let (actor, found) = self.actor.as_ref().zip(self.file.as_deref()).ok_or(Reason::Malformed)?;
        let (entity, head) = load_unless_staged(txn, actor)?;
        if let Some(head) = &head {
            may_upload(txn, &entity, actor, head)?;
        }
        let mut row = upload_of(txn, &entity, &actor.user, &found.id)?.ok_or(Reason::UnknownFile)?;
        let (key, found) = (entity.file(&found.id), owned(described(found.clone())));
        let mut file = row.file.take().unwrap_or_default();
        if !row.complete {
            file = File { id: file.id, name: file.name, size: file.size, sender: file.sender, ..found };
        } else if found.has_thumbnail {
            (file.has_thumbnail, file.thumbhash) = (true, found.thumbhash);
            if txn.ctx.level >= LEVEL_6 && picture::needs_thumbnail(&file.content_type) {
                file.set_kind(FileKind::Picture);
            }
            if file.width == 0 || file.height == 0 {
                (file.width, file.height) = (found.width, found.height);
            }
        }
        txn.rows.put(key, FileRow { file: Some(file), complete: true, ..row }.into());
        Ok(Outcome::Done)
    }
}

impl Operation for RemoveUpload {
    const SCOPE: Scope = Scope::Conversation;
    const SINCE: ApplyLevel = LEVEL_5;

    fn check(&self, _: &Command, _: &Rules) -> Result<(), Refusal> {
        check_actor(self.actor.as_ref())?;
        if let Some(copy) = &self.sent_as {
            ConversationId::check_field("conversation", copy.conversation.as_bytes())?;
            check_id("id", &copy.id)?;
        }
        check_id("id", &self.id)
    }

    fn prefetch(&self, entity: &Entity, visit: &mut dyn FnMut(RowKey)) {
        visit(entity.file(&self.id));
    }

    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, Stop> {
        let user = &self.actor.as_ref().ok_or(Reason::Malformed)?.user;
        let entity = Entity::conversation(txn.app(), txn.target());
        let Some(row) = upload_of(txn, &entity, user, &self.id)? else { return Ok(Outcome::Done) };
        if is_reserved(txn, &entity, &row)? {
            return Err(Reason::UnknownFile.into());
        }
        remove(txn, &entity, &self.id, &row)?;
        if self.sent_as.is_some() && staging::is_own(txn.app(), command::text(user), txn.target()) {
            let file = Some(File { id: self.id.clone(), sender: sender(&row).to_owned(), ..File::default() });
            let key = Bytes::copy_from_slice(staging::link_key(&row.key));
            let forward = FileRow { file, key, sent_as: self.sent_as.clone(), ..FileRow::default() };
            set_timer(txn, &entity, &self.id, forward);
            // The row that it replaces has the file's name and its whole key.
            txn.rows.scrub(&entity);
        }
        Ok(Outcome::Done)
    }
}

impl Operation for ExpireUpload {
    const SCOPE: Scope = Scope::Conversation;
    const SINCE: ApplyLevel = LEVEL_5;

    fn check(&self, _: &Command, _: &Rules) -> Result<(), Reason> {
        // The time 0 belongs to `ReleaseFiles`.
        if self.at_ms > 0 { Ok(()) } else { Err(Reason::Malformed) }
    }

    fn prefetch(&self, entity: &Entity, visit: &mut dyn FnMut(RowKey)) {
        visit(entity.file_timer(self.at_ms, self.no));
    }

    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, ApplyError> {
        let entity = Entity::conversation(txn.app(), txn.target());
        let key = entity.file_timer(self.at_ms, self.no);
        let timer = state::read::<FileTimerRow>(txn.rows, &key)?.cloned();
        let Some(FileTimerRow { id }) = timer.filter(|_| self.at_ms <= txn.ctx.stamp.0) else {
            return Ok(Outcome::Done);
        };
        let row = state::read::<FileRow>(txn.rows, &entity.file(&id))?.filter(|row| row.expires_ms == self.at_ms);
        match row.cloned() {
            // After its message is cancelled, a file stays for at least one more period, so that it can be sent again.
            Some(row) if row.scheduled > 0 => {
                let scheduled = if is_reserved(txn, &entity, &row)? { row.scheduled } else { 0 };
                set_timer(txn, &entity, &id, FileRow { scheduled, ..row });
            }
            Some(row) => remove(txn, &entity, &id, &row)?,
            // The erasure of its sender has removed it.
            None => {}
        }
        txn.rows.remove(&key);
        Ok(Outcome::Done)
    }
}

/// The conversation and its head. The actor's staged uploads have none.
fn load_unless_staged<R: Rows>(txn: &mut Txn<'_, R>, actor: &Actor) -> Result<(Entity, Option<ConversationRow>), Stop> {
    if staging::is_own(txn.app(), command::text(&actor.user), txn.target()) {
        return Ok((Entity::conversation(txn.app(), txn.target()), None));
    }
    let (entity, head) = load(txn)?;
    Ok((entity, Some(head)))
}

/// Uploading needs what sending needs, apart from slow mode.
fn may_upload<R: Rows>(
    txn: &mut Txn<'_, R>,
    entity: &Entity,
    actor: &Actor,
    head: &ConversationRow,
) -> Result<(), Stop> {
    rights_of(txn, entity, actor, head)?.may(Permission::Send, txn.ctx.shown())?;
    Ok(direct::check_recipient(txn, Some(head))?)
}

/// A description that does not keep the log entry in memory.
fn owned(file: File) -> File {
    File { waveform: state::own(&file.waveform), thumbhash: state::own(&file.thumbhash), ..file }
}

/// An unsent file of this user.
pub(super) fn upload_of<R: Rows>(
    txn: &mut Txn<'_, R>,
    entity: &Entity,
    user: &Bytes,
    id: &str,
) -> Result<Option<FileRow>, ApplyError> {
    let row = state::read::<FileRow>(txn.rows, &entity.file(id))?;
    Ok(row.filter(|row| is_upload_of(row, user) && row.sent_as.is_none()).cloned())
}

fn sender(row: &FileRow) -> &str {
    row.file.as_ref().map_or("", |file| file.sender.as_str())
}

/// Whether a scheduled message has the upload. Cancelling the message frees it without a write.
pub(super) fn is_reserved<R: Rows>(txn: &mut Txn<'_, R>, entity: &Entity, row: &FileRow) -> Result<bool, ApplyError> {
    if row.scheduled == 0 {
        return Ok(false);
    }
    let queue = state::read::<ScheduledRow>(txn.rows, &entity.scheduled(sender(row)))?;
    Ok(queue.is_some_and(|queue| queue.entries.iter().any(|entry| entry.no == row.scheduled)))
}

pub(super) fn uploads<R: Rows>(txn: &mut Txn<'_, R>, entity: &Entity, user: &str) -> Result<u32, ApplyError> {
    Ok(state::read::<UploadsRow>(txn.rows, &entity.uploads(user))?.map_or(0, |row| row.count))
}

pub(super) fn set_uploads<R: Rows>(txn: &mut Txn<'_, R>, entity: &Entity, user: &str, count: u32) {
    match count {
        0 => txn.rows.remove(&entity.uploads(user)),
        count => txn.rows.put(entity.uploads(user), UploadsRow { count }.into()),
    }
}

/// Writes an upload with a new timer.
fn set_timer<R: Rows>(txn: &mut Txn<'_, R>, entity: &Entity, id: &str, row: FileRow) {
    let lifetime_ms = if row.sent_as.is_some() { staging::FORWARD_MS } else { UNSENT_MS };
    let expires_ms = txn.ctx.stamp.0.saturating_add(lifetime_ms);
    txn.rows.put(timer_of(entity, id, expires_ms), FileTimerRow { id: id.to_owned() }.into());
    txn.rows.put(entity.file(id), FileRow { expires_ms, ..row }.into());
}

/// Nothing may be read afterwards.
fn remove<R: Rows>(txn: &mut Txn<'_, R>, entity: &Entity, id: &str, row: &FileRow) -> Result<(), ApplyError> {
    let count = uploads(txn, entity, sender(row))?;
    set_uploads(txn, entity, sender(row), count.saturating_sub(row.sent_as.is_none().into()));
    txn.rows.remove(&timer_of(entity, id, row.expires_ms));
    txn.rows.remove(&entity.file(id));
    Ok(())
}
