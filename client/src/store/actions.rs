//! The entries of the outbox that are not just a send: edits, deletions, reactions, and messages whose files are still on the
//! device. Each holds up the later entries of its conversation, and is repeated under its client id until it has a result.

use std::{path::PathBuf, sync::Arc, time::Duration};

use bytes::Bytes;
use prost::Message as _;
use rusqlite::params;
use stentor_proto::{
    method::{Method, messages},
    reason::Reason,
    v1,
};

use super::{Store, layer::Failure, outbox::pending, refused, sender::final_error};
use crate::{
    Client, ClientError, ClientId, ConversationId, Extras, Incoming, Message, SendHandle, SendNo, SendOptions, Sent,
    Seq, StampMs, StoreError, TextEntity,
    error::Result,
    files::{FileKind, TransferError, Upload},
    rpc::default,
    shared::Reply,
};

/// The most files of a message, as on the server.
const MAX_FILES: usize = 10;
/// The most bytes of a reaction, as on the server.
const MAX_REACTION_BYTES: usize = 64;
/// The most bytes that describe one file, with its thumbnail.
const MAX_FILE_BYTES: usize = (1 << 20) + (16 << 10);
/// How often one client starts the uploads of a message over.
const MAX_RESTARTS: u8 = 3;
/// The reason for a failure of the device store, which can pass.
const STORAGE: &str = "STORAGE";

/// A change of an earlier message; see [`Client::enqueue_change`].
#[derive(Debug, Clone)]
#[non_exhaustive]
#[allow(clippy::large_enum_variant, reason = "a box would burden every caller")]
pub enum MessageChange {
    /// Replaces the content, the entities and the custom fields.
    Edit(Message, Vec<TextEntity>, std::collections::BTreeMap<String, String>),
    /// Deletes it for everyone.
    Delete,
    /// Adds the user's reaction.
    React(String),
    /// Removes the user's reaction.
    Unreact(String),
}

/// A change in the outbox; see [`Client::pending_changes`].
#[derive(Debug)]
#[non_exhaustive]
pub struct PendingChange {
    /// Its conversation.
    pub conversation: ConversationId,
    /// For [`Client::cancel_send`].
    pub client_id: ClientId,
    /// The message that it changes.
    pub seq: Seq,
    /// What it does.
    pub change: MessageChange,
    /// Why it has failed; `None` while the client keeps trying.
    pub failure: Option<ClientError>,
}

/// A file on the device, and how to describe it; see [`Client::enqueue_with_files`].
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct LocalFile {
    /// The file must stay there, unchanged, until its message has a result.
    pub path: PathBuf,
    /// As for [`Transfers::upload`](crate::files::Transfers::upload).
    pub upload: Upload,
}

impl LocalFile {
    /// The file at this path.
    pub fn new(path: impl Into<PathBuf>, upload: Upload) -> Self {
        Self { path: path.into(), upload }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, prost::Enumeration)]
#[repr(i32)]
pub(crate) enum Kind {
    Upload = 0,
    Edit = 1,
    Delete = 2,
    React = 3,
    Unreact = 4,
}

/// The column `action` of the outbox. The entry's send has the conversation, the client id and any content.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct Action {
    #[prost(enumeration = "Kind", tag = "1")]
    kind: i32,
    #[prost(uint64, tag = "2")]
    seq: u64,
    #[prost(string, tag = "3")]
    reaction: String,
    #[prost(message, repeated, tag = "4")]
    files: Vec<StoredFile>,
    /// The ids of `files` are the last ones of the send, which is ready to leave.
    #[prost(bool, tag = "5")]
    pub(super) is_uploaded: bool,
}

#[derive(Clone, PartialEq, prost::Message)]
struct StoredFile {
    #[prost(string, tag = "1")]
    path: String,
    #[prost(string, tag = "2")]
    client_id: String,
    /// Its name, type, dimensions and previews.
    #[prost(message, optional, tag = "3")]
    file: Option<v1::File>,
    #[prost(int32, optional, tag = "4")]
    kind: Option<i32>,
    #[prost(bytes = "bytes", tag = "5")]
    thumbnail: Bytes,
}

impl StoredFile {
    fn of(LocalFile { path, upload }: LocalFile, new_key: impl FnOnce() -> String) -> Result<Self> {
        let absolute = std::path::absolute(&path).ok().filter(|path| path.is_file());
        let path = absolute
            .and_then(|path| path.into_os_string().into_string().ok())
            .ok_or_else(|| refused("LOCAL_FILE", format!("{} is not a file with a path in UTF-8", path.display())))?;
        let Upload { name, content_type, kind, width, height, duration, waveform, client_id, thumbnail, thumbhash } =
            upload;
        let duration_ms = duration.as_millis().try_into().unwrap_or(u64::MAX);
        let (waveform, thumbhash) = (waveform.into(), thumbhash.into());
        let file = Some(v1::File { name, content_type, width, height, duration_ms, waveform, thumbhash, ..default() });
        let client_id = client_id.map_or_else(new_key, |id| id.to_string());
        let stored = Self { path, client_id, file, kind: kind.map(Into::into), thumbnail };
        at_most(Reason::BodyTooLarge, "thumbnail", stored.encoded_len(), MAX_FILE_BYTES, "bytes").map(|()| stored)
    }

    fn local(&self) -> LocalFile {
        let file = self.file.clone().unwrap_or_default();
        let upload = Upload {
            name: file.name,
            content_type: file.content_type,
            kind: self.kind.and_then(|kind| FileKind::try_from(kind).ok()),
            width: file.width,
            height: file.height,
            duration: Duration::from_millis(file.duration_ms),
            waveform: file.waveform.into(),
            client_id: ClientId::new(&self.client_id).ok(),
            thumbnail: self.thumbnail.clone(),
            thumbhash: file.thumbhash.into(),
        };
        LocalFile::new(&self.path, upload)
    }
}

impl Action {
    pub(super) fn is_change(&self) -> bool {
        self.kind() != Kind::Upload
    }

    /// Removes the ids of its uploads from the send.
    pub(super) fn detach_files(&self, send: &mut v1::Send) {
        if self.is_uploaded {
            send.files.truncate(send.files.len().saturating_sub(self.files.len()));
        }
    }

    pub(super) fn files(&self) -> Vec<LocalFile> {
        self.files.iter().map(StoredFile::local).collect()
    }
}

fn at_most(reason: Reason, field: &str, count: usize, max: usize, unit: &str) -> Result<()> {
    reason.at_most(field, count, max, unit).map_err(|refusal| ClientError::Refused(refusal.into()))
}

impl Store {
    /// Runs the action of the conversation's first entry. Returns `None` if it has none, and false if it must be repeated.
    pub(super) async fn run_action(self: &Arc<Self>, id: &ConversationId) -> Option<bool> {
        let (position, send, action, mut in_doubt) = {
            let mut queues = self.outbox.queues.lock();
            let (position, entry) = queues.waiting(id).next()?;
            let action = entry.action.clone().filter(|action| !action.is_uploaded)?;
            // A message can be cancelled until its files are uploaded.
            entry.started = action.is_change();
            (position, entry.send.clone(), action, entry.in_doubt)
        };
        if !action.is_change() {
            return tokio::select! {
                () = self.outbox.until_cancelled((id.clone(), position)) => Some(true),
                done = self.upload(id, position, send, action) => Some(done.is_some()),
            };
        }
        let mark =
            self.wire.db.run(move |tx| tx.change("UPDATE outbox SET started = 1 WHERE position = ?", [position]));
        if let Err(error) = mark.await {
            self.wire.notify(Incoming::StoreFailed(error));
            return Some(false);
        }
        let sent =
            |it: v1::RelateResponse| Sent { seq: Seq(it.seq), stamp_ms: StampMs(0), repeat: false, send_no: SendNo(0) };
        let result = self.change(send, action, &mut in_doubt).await;
        self.finish(id, position, result.map(sent).map_err(|refusal| final_error(refusal, in_doubt)));
        Some(true)
    }

    async fn change(
        &self,
        send: v1::Send,
        action: Action,
        in_doubt: &mut bool,
    ) -> std::result::Result<v1::RelateResponse, v1::Refusal> {
        let v1::Send { conversation, client_id, content_type, body, entities, fields, .. } = send;
        let (kind, Action { seq, reaction, .. }) = (action.kind(), action);
        match kind {
            Kind::Edit => {
                let edit =
                    v1::EditRequest { conversation, seq, content_type, body, client_id, entities, fields, ..default() };
                self.apply::<messages::Edit>(edit, in_doubt).await
            }
            Kind::Delete => {
                self.apply::<messages::Delete>(v1::DeleteRequest { conversation, seq, client_id }, in_doubt).await
            }
            _ => {
                let remove = kind == Kind::Unreact;
                let react = v1::ReactRequest { conversation, seq, reaction, remove, client_id, ..default() };
                self.apply::<messages::React>(react, in_doubt).await
            }
        }
    }

    /// Repeats a change until it has a final result. Sets `in_doubt` if an attempt without a result may have been applied.
    async fn apply<M: Method>(
        &self,
        request: M::Request,
        in_doubt: &mut bool,
    ) -> std::result::Result<M::Response, v1::Refusal> {
        let mut attempt = 0;
        self.wire.shared.retries.first_attempt();
        loop {
            self.until_online(true).await;
            match self.call(M::into_call(request.clone())).await {
                Reply::Answer(Ok(result)) => {
                    self.wire.shared.retries.record(None, Duration::ZERO);
                    return M::from_result(result).ok_or_else(|| Reason::Malformed.refusal());
                }
                Reply::Answer(Err(refusal)) if !refusal.retryable && refusal.reason != STORAGE => return Err(refusal),
                Reply::Answer(Err(refusal)) => {
                    // The store can fail after the server has applied the change.
                    *in_doubt |= refusal.reason == STORAGE || refusal.reason == Reason::OutcomeUnknown.code();
                    self.pause(Failure::Refused(v1::Refusal { retryable: true, ..refusal }), &mut attempt).await;
                }
                reply => {
                    *in_doubt |= matches!(reply, Reply::Lost { maybe_done: true });
                    self.back_off(&mut attempt).await;
                }
            }
        }
    }

    /// Uploads the files of an entry, and makes it ready to leave. Returns `None` if it must be repeated.
    async fn upload(
        self: &Arc<Self>,
        id: &ConversationId,
        position: u64,
        mut send: v1::Send,
        mut action: Action,
    ) -> Option<()> {
        let transfers = self.transfers.get()?;
        for LocalFile { path, upload } in action.files() {
            let uploading = async { transfers.upload(id, &upload, tokio::fs::File::open(path).await?, |_| ()).await };
            let error = match uploading.await {
                Ok(file) => {
                    send.files.push(file);
                    continue;
                }
                Err(error) if is_temporary(&error) => return None,
                Err(TransferError::Refused(refusal)) => {
                    if self.needs_new_upload(id, &refusal.reason).await && self.restart_uploads(id, position) {
                        return None;
                    }
                    ClientError::Refused(refusal)
                }
                Err(TransferError::Io(error)) => refused("LOCAL_FILE", error.to_string()),
                Err(error) => refused(Reason::Malformed.code(), error.to_string()),
            };
            self.finish(id, position, Err(error));
            return Some(());
        }
        action.is_uploaded = true;
        let sql = "UPDATE outbox SET send = ?, action = ? WHERE position = ?";
        let row = (send.encode_to_vec(), action.encode_to_vec(), position);
        let write = self.wire.db.run(move |tx| tx.change(sql, row));
        write.await.map_err(|error| self.wire.notify(Incoming::StoreFailed(error))).ok()?;
        if let Some(entry) = self.outbox.queues.lock().entries.get_mut(&(id.clone(), position)) {
            (entry.send, entry.action) = (send, Some(action));
        }
        Some(())
    }

    /// Whether an upload was refused because it has expired, or has begun before the conversation was encrypted.
    async fn needs_new_upload(&self, id: &ConversationId, reason: &str) -> bool {
        match (Reason::from_code(reason), &self.layer) {
            (Some(Reason::EncryptionRequired), Some(layer)) => {
                // This starts the layer. The next attempt reports a failure.
                let _ = layer.is_encrypted(id, true).await;
                true
            }
            (reason, _) => matches!(reason, Some(Reason::UnknownFile | Reason::ClientIdReused)),
        }
    }

    /// Starts the uploads of a message over, under new client ids: the server answers the old ones with the old files. No
    /// attempt of the send may have been accepted. Returns false if it has no local files, or has reached [`MAX_RESTARTS`].
    pub(super) fn restart_uploads(&self, id: &ConversationId, position: u64) -> bool {
        let mut queues = self.outbox.queues.lock();
        let Some(entry) = queues.entries.get_mut(&(id.clone(), position)) else { return false };
        let Some(action) = entry.action.as_mut().filter(|_| entry.restarts < MAX_RESTARTS) else { return false };
        action.detach_files(&mut entry.send);
        action.is_uploaded = false;
        action.files.iter_mut().for_each(|file| file.client_id = self.new_client_id());
        (entry.started, entry.send.first_try_ms, entry.restarts) = (false, 0, entry.restarts + 1);
        let (send, action) = (entry.send.encode_to_vec(), action.encode_to_vec());
        drop(queues);
        let sql = "UPDATE outbox SET send = ?, action = ?, started = 0 WHERE position = ?";
        self.wire.db.submit(move |tx| tx.change(sql, params![send, action, position]).map(drop));
        true
    }
}

/// Whether a queued upload is repeated after this error. If no new token comes, the session ends, and so do the repeats.
fn is_temporary(error: &TransferError) -> bool {
    match error {
        TransferError::Stalled(_) => true,
        TransferError::Refused(refusal) => {
            refusal.retryable
                || [STORAGE, Reason::TokenRevoked.code(), Reason::TokenExpired.code()]
                    .contains(&refusal.reason.as_str())
        }
        TransferError::Io(error) => error.get_ref().is_some_and(|cause| cause.is::<StoreError>()),
        _ => false,
    }
}

impl Client {
    fn outbox(&self) -> Result<&Arc<Store>> {
        let store = self.store.as_ref().filter(|store| store.is_durable());
        store.ok_or_else(|| ClientError::Config("the outbox needs `Builder::store`".into()))
    }

    /// Queues a change of the message `seq` behind the conversation's earlier sends, and returns when it is on disk. The result
    /// has the seq of the resulting event, or 0 if nothing has changed, and no timestamp.
    pub async fn enqueue_change(&self, id: &ConversationId, seq: Seq, change: MessageChange) -> Result<SendHandle> {
        let (kind, send, reaction) = match change {
            MessageChange::Edit(message, entities, fields) => {
                let (options, extras) = (SendOptions { entities, ..default() }, Extras { fields, ..default() });
                (Kind::Edit, self.checked_send(message, options, extras)?, String::new())
            }
            MessageChange::Delete => (Kind::Delete, default(), String::new()),
            MessageChange::React(reaction) => (Kind::React, default(), reaction),
            MessageChange::Unreact(reaction) => (Kind::Unreact, default(), reaction),
        };
        at_most(Reason::BadReaction, "reaction", reaction.len(), MAX_REACTION_BYTES, "bytes")?;
        let action = Action { kind: kind.into(), seq: seq.0, reaction, ..default() };
        Box::pin(self.outbox()?.queue(id, send, Some(action), None)).await
    }

    /// Like [`Client::send_pipelined_with_extras`], with files that the client uploads when the message has its turn. An upload
    /// continues after a restart.
    ///
    /// # Errors
    /// The refusal `LOCAL_FILE`, here or as the result, if a file cannot be read.
    pub async fn enqueue_with_files(
        &self,
        id: &ConversationId,
        message: Message,
        options: SendOptions,
        extras: Extras,
        files: Vec<LocalFile>,
    ) -> Result<SendHandle> {
        let store = self.outbox()?;
        at_most(Reason::Malformed, "files", files.len(), MAX_FILES, "files")?;
        let files = files.into_iter().map(|file| StoredFile::of(file, || store.new_client_id()));
        let files = files.collect::<Result<Vec<_>>>()?;
        let action = (!files.is_empty()).then(|| Action { files, ..default() });
        Box::pin(store.queue(id, self.checked_send(message, options, extras)?, action, None)).await
    }

    /// The changes in the store's outbox, by conversation and in their order. Those of earlier runs are among them.
    pub fn pending_changes(&self) -> Vec<PendingChange> {
        let Some(store) = &self.store else { return Vec::new() };
        let queues = store.outbox.queues.lock();
        let changes = queues.entries.iter().filter_map(|((id, _), entry)| {
            let (action, send) = (entry.action.as_ref()?, pending(id, entry));
            let client_id = send.message.client_id.clone()?;
            let change = match action.kind() {
                Kind::Upload => return None,
                Kind::Edit => MessageChange::Edit(send.message, send.options.entities, send.extras.fields),
                Kind::Delete => MessageChange::Delete,
                Kind::React => MessageChange::React(action.reaction.clone()),
                Kind::Unreact => MessageChange::Unreact(action.reaction.clone()),
            };
            Some(PendingChange {
                conversation: id.clone(),
                client_id,
                seq: Seq(action.seq),
                change,
                failure: send.failure,
            })
        });
        changes.collect()
    }
}
