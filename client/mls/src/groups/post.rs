//! Encrypts and sends messages, edits and annotations. After an unknown outcome, the same bytes are sent again. They are
//! encrypted anew only after a refusal that no earlier attempt can outlive.

use bytes::Bytes;
use prost::Message;
use stentor_proto::{
    method::{encryption, messages},
    reason::Reason,
    record,
    v1::{self, Relation},
};

use super::{Env, Group, MESSAGES_PER_EPOCH, OUT_OF_ORDER, ROUNDS, UNSETTLED, WEEK_MS, contended};
use crate::{
    Error, MLS_TYPE, Result,
    context::{self, Context},
    device::is_deleted,
    identity::Identity,
    ids, pb, rows, vault,
};

/// The most results that are kept for repeats.
const POSTED: u64 = 128;
/// A device that only sends reads the log when this many of its messages wait to be seen there.
const UNREAD_POSTS: usize = 64;
/// The readers that fit into an annotation's 4 KiB. Only the device that has sent it knows of further ones.
const ANNOTATION_READERS: usize = 90;

/// A request without its plaintext. It needs a client id.
#[derive(Debug, Clone)]
pub(crate) enum Post {
    Send(v1::Send),
    Edit(v1::EditRequest),
    Annotate(v1::AnnotateRequest),
}

impl Post {
    fn id(&self) -> Result<String> {
        let (relation, client_id) = match self {
            Self::Send(send) => (Relation::Unspecified, &send.client_id),
            Self::Edit(edit) => (Relation::Edit, &edit.client_id),
            Self::Annotate(annotate) => (Relation::Encrypted, &annotate.client_id),
        };
        if client_id.is_empty() {
            return Err(Reason::BadId.with("an encrypted message needs a `clientId`").into());
        }
        Ok(id_of(relation, client_id.as_bytes()))
    }

    async fn transmit(self, context: &Context, conversation: &str, body: Bytes, epoch: u64) -> Result<v1::Sent> {
        let (content_type, expect_epoch) = (MLS_TYPE.into(), Some(epoch));
        let related = match self {
            Self::Send(send) => {
                return context.call::<messages::Send>(v1::Send { content_type, body, expect_epoch, ..send }).await;
            }
            Self::Edit(edit) => {
                context.call::<messages::Edit>(v1::EditRequest { content_type, body, expect_epoch, ..edit }).await?
            }
            Self::Annotate(annotate) => {
                context
                    .call::<encryption::Annotate>(v1::AnnotateRequest { body, expect_epoch: epoch, ..annotate })
                    .await?
            }
        };
        Ok(v1::Sent { conversation: conversation.into(), seq: related.seq, ..v1::Sent::default() })
    }
}

/// The name of a post's rows.
fn id_of(relation: Relation, client_id: &[u8]) -> String {
    let kind: &[u8] = match relation {
        Relation::Edit => b"edit",
        Relation::Encrypted => b"annotation",
        _ => b"message",
    };
    ids::hex(&ids::hash(&[kind, client_id]))
}

/// Tells a repeat from another message with the same client id. It outlives the message, so it is too short to confirm a guess.
fn fingerprint(payload: &pb::Payload) -> u32 {
    let hash = ids::hash(&[&payload.about_seq.to_be_bytes(), payload.reaction.as_bytes(), &payload.body]);
    u16::from_be_bytes([hash[0], hash[1]]).into()
}

impl Group {
    /// Sends `payload`, after any commit that is due. A repeat of the client id returns the first result. The device
    /// erases its copy at `vanishes_ms`, unless that is 0.
    pub(crate) async fn post(
        &mut self,
        context: &Context,
        identity: &Identity,
        post: Post,
        payload: &pb::Payload,
        vanishes_ms: u64,
    ) -> Result<v1::Sent> {
        let result = self.deliver(Env { context, identity }, post, payload, vanishes_ms).await;
        if result.as_ref().is_err_and(|error| error.is(Reason::NotEncrypted)) {
            // A restore has lost the switch.
            let request = v1::EnableEncryptionRequest {
                conversation: self.conversation.clone(),
                client_id: context.client_id()?,
            };
            context.call::<encryption::Enable>(request).await?;
            return Err(contended());
        }
        result
    }

    async fn deliver(&mut self, env: Env<'_>, post: Post, payload: &pb::Payload, vanishes_ms: u64) -> Result<v1::Sent> {
        let (context, id) = (env.context, post.id()?);
        if self.unread_posts() >= UNREAD_POSTS {
            Box::pin(self.catch_up(env, false)).await?;
        }
        if self.outgoing.get(&id).is_some_and(|row| self.is_overtaken(row)) {
            // Receivers have dropped its key. A commit makes the server refuse it, unless it has it already.
            self.state.encrypted = self.state.encrypted.max(MESSAGES_PER_EPOCH);
            Box::pin(self.ready(env)).await?;
        }
        for _ in 0..ROUNDS {
            if let Some(sent) = self.first_result(&id, payload)? {
                return Ok(sent);
            }
            let (row, first) = match self.outgoing.get(&id).cloned() {
                // This attempt can be the accepted one, so the text is needed for longer.
                Some(row)
                    if row.epoch == self.state.epoch && (row.vanishes_ms != vanishes_ms || row.payload.is_none()) =>
                {
                    let payload =
                        row.payload.clone().or_else(|| Some(self.with_left_out(env, payload).encode_to_vec().into()));
                    (self.keep(context, &id, rows::GroupOutgoing { payload, vanishes_ms, ..row }).await?, false)
                }
                Some(row) => (row, false),
                None => (Box::pin(self.encrypt(env, &id, payload, vanishes_ms)).await?, true),
            };
            match Box::pin(post.clone().transmit(context, &self.conversation, row.ciphertext, row.epoch)).await {
                Err(error) if error.is(Reason::WrongEpoch) || error.is(Reason::CommitNeeded) => {
                    Box::pin(self.catch_up(env, false)).await?;
                    self.remove_outgoing(&id);
                }
                // The caller has changed a field that the server compares, such as the time.
                Err(error) if !first && error.is(Reason::ClientIdReused) => {
                    Box::pin(self.catch_up(env, false)).await?;
                    return self.first_result(&id, payload)?.ok_or(error);
                }
                Err(Error::Refused(refusal)) if first && !refusal.retryable => {
                    self.remove_outgoing(&id);
                    self.save(context).await?;
                    return Err(refusal.into());
                }
                result => return result,
            }
        }
        Err(contended())
    }

    /// The conversations that need [`Self::settle`].
    pub(crate) async fn unsettled(context: &Context) -> Result<Vec<String>> {
        let rows = context.list(&format!("{UNSETTLED}/")).await?;
        rows.into_iter().map(|(key, value)| context::decode(&key, value)).collect()
    }

    /// Erases the text of own messages that have vanished or expired before the log has returned them. It makes no request, and
    /// returns when the next one is due.
    pub(crate) async fn sweep(&mut self, context: &Context) -> Result<u64> {
        let retention_ms = vault::retention(context, &self.conversation).await?.unwrap_or(u64::MAX);
        let (now_ms, mut next_ms, mut changed) = (context.host.now_ms(), u64::MAX, false);
        for (id, row) in self.outgoing.iter_mut().filter(|(_, row)| row.payload.is_some()) {
            let vanishes_ms = if row.vanishes_ms == 0 { u64::MAX } else { row.vanishes_ms };
            let due_ms = vanishes_ms.min(row.created_ms.saturating_add(retention_ms));
            if due_ms > now_ms {
                next_ms = next_ms.min(due_ms);
            } else {
                (row.payload, changed) = (None, true);
                self.batch.put(format!("{}o/{id}", self.prefix), &*row);
            }
        }
        if changed {
            self.save(context).await?;
        }
        Ok(next_ms)
    }

    /// Reads own messages back, so that their plaintext moves to the vault, where it vanishes and expires like any other.
    pub(crate) async fn settle(&mut self, context: &Context, identity: &Identity) -> Result<()> {
        if self.unread_posts() == 0 {
            return Ok(());
        }
        let keep_ms = match Box::pin(self.catch_up(Env { context, identity }, false)).await {
            Ok(_) => WEEK_MS,
            Err(Error::Refused(refusal)) if !refusal.retryable => {
                *self = Self::load(context, &self.conversation).await?;
                // These are the only copies, and a user who has left can come back.
                let is_unknown = refusal.reason == Reason::UnknownConversation.code();
                if is_unknown && is_deleted(context, &self.conversation).await? { 0 } else { return Ok(()) }
            }
            Err(error) => return Err(error),
        };
        let now_ms = context.host.now_ms();
        let old = self.outgoing.iter().filter(|(_, row)| now_ms.abs_diff(row.created_ms) >= keep_ms);
        let old: Vec<String> = old.map(|(id, _)| id.clone()).collect();
        for id in &old {
            self.remove_outgoing(id);
        }
        if old.is_empty() { Ok(()) } else { self.save(context).await }
    }

    fn is_overtaken(&self, row: &rows::GroupOutgoing) -> bool {
        row.epoch == self.state.epoch && self.state.encrypted.saturating_sub(row.number) >= u64::from(OUT_OF_ORDER) - 1
    }

    fn first_result(&self, id: &str, payload: &pb::Payload) -> Result<Option<v1::Sent>> {
        let posted = self.posted.values().find(|row| row.id == id);
        let first = posted.map(|row| row.fingerprint).or_else(|| self.outgoing.get(id).map(|row| row.fingerprint));
        if first.is_some_and(|first| first != fingerprint(payload)) {
            return Err(Reason::ClientIdReused.refusal().into());
        }
        Ok(posted.map(|row| v1::Sent {
            conversation: self.conversation.clone(),
            seq: row.seq,
            stamp_ms: row.stamp_ms,
            repeat: true,
            ..v1::Sent::default()
        }))
    }

    /// Encrypts a message, and writes it with the state that has given up its key.
    async fn encrypt(
        &mut self,
        env: Env<'_>,
        id: &str,
        payload: &pb::Payload,
        vanishes_ms: u64,
    ) -> Result<rows::GroupOutgoing> {
        let context = env.context;
        self.ready_to_encrypt(env).await?;
        if self.check_left_out(env).await? {
            Box::pin(self.ready_to_encrypt(env)).await?;
        }
        let (own, mut payload) = (env.identity.own(context).await?, self.with_left_out(env, payload));
        let (mls, plaintext) = (self.mls.as_mut().ok_or_else(contended)?, payload.encode_to_vec());
        if !matches!(payload.relation(), Relation::Unspecified | Relation::Reply | Relation::Edit) {
            payload.readers.truncate(ANNOTATION_READERS);
        }
        let message = mls.create_message(&self.storage.with(&context.crypto), &own.signer, &payload.encode_to_vec());
        let ciphertext = message.map_err(Error::internal)?.to_bytes().map_err(Error::internal)?;
        self.state.encrypted += 1;
        let row = rows::GroupOutgoing {
            ciphertext: ciphertext.into(),
            payload: Some(plaintext.into()),
            epoch: self.state.epoch,
            number: self.state.encrypted,
            fingerprint: fingerprint(&payload),
            created_ms: context.host.now_ms(),
            vanishes_ms,
        };
        self.keep(context, id, row).await
    }

    async fn keep(&mut self, context: &Context, id: &str, row: rows::GroupOutgoing) -> Result<rows::GroupOutgoing> {
        self.batch.put(self.key(&format!("o/{id}")), &row);
        self.outgoing.insert(id.into(), row.clone());
        self.save(context).await?;
        if row.vanishes_ms > 0 {
            context.host.notify(pb::notice::Notice::MaintainMs(row.vanishes_ms));
        }
        Ok(row)
    }

    /// The own messages whose plaintext waits for their event.
    pub(super) fn unread_posts(&self) -> usize {
        self.outgoing.values().filter(|row| row.payload.is_some()).count()
    }

    fn remove_outgoing(&mut self, id: &str) -> Option<rows::GroupOutgoing> {
        let row = self.outgoing.remove(id)?;
        self.batch.remove(self.key(&format!("o/{id}")));
        Some(row)
    }

    /// If the event is an own message, notes its result and returns its row.
    pub(super) fn take_own(&mut self, context: &Context, event: &record::Event) -> Option<rows::GroupOutgoing> {
        let header = &event.header;
        if header.sender != context.user.as_bytes() || header.device != context.device.as_bytes() {
            return None;
        }
        let id = match header.erased {
            true => id_of(header.relation(), &header.client_id),
            false => self.outgoing.iter().find(|(_, row)| row.ciphertext == event.body)?.0.clone(),
        };
        let row = self.remove_outgoing(&id)?;
        let slot = format!("{:02x}", self.state.posted % POSTED);
        let posted = rows::GroupPosted { id, fingerprint: row.fingerprint, seq: header.seq, stamp_ms: header.stamp_ms };
        self.state.posted += 1;
        self.batch.put(self.key(&format!("p/{slot}")), &posted);
        self.posted.insert(slot, posted);
        Some(row)
    }

    /// At the end of an epoch, its messages can no longer appear in the log. Their ciphertext stays for a week, since a repeat
    /// with it learns from the server whether it was accepted and has expired.
    pub(super) fn expire_outgoing(&mut self, context: &Context) {
        let now_ms = context.host.now_ms();
        let (prefix, batch) = (&self.prefix, &mut self.batch);
        self.outgoing.retain(|id, row| {
            let keep = now_ms.abs_diff(row.created_ms) < WEEK_MS;
            if !keep {
                batch.remove(format!("{prefix}o/{id}"));
            } else if row.payload.take().is_some() {
                batch.put(format!("{prefix}o/{id}"), &*row);
            }
            keep
        });
    }
}
