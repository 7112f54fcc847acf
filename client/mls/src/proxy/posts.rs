//! The requests that carry content. In an encrypted conversation, the content moves into a payload, and the rest goes to the
//! server as it is.

use std::mem::take;

use stentor_proto::{
    method::{conversations, encryption, messages, users},
    reason::Reason,
    v1::{self, EntityKind, Relation},
};

use super::not_encryptable;
use crate::{
    Device, ENCRYPTED_TYPE, Error, Result,
    context::Batch,
    device::unless_final,
    groups::Post,
    pb::{self, Payload, notice::Notice},
    rows::{EncryptedConversation, VaultEntry},
    vault::{self, Annotations},
};

/// A message with this field shows the server whom it mentions, so that push notifications can follow their level.
const REVEAL_MENTIONS: &str = "stentor.reveal_mentions";
const DRAFT_BYTES: usize = 64 * 1024;

impl Device {
    /// Makes one attempt of a send to an encrypted conversation. It needs a client id. Repeat it until it has a final result,
    /// before the conversation's next send.
    pub async fn send(&self, mut send: v1::Send) -> Result<v1::Sent> {
        let row = self.required(&send.conversation).await?;
        let conversation = row.conversation.clone();
        let mut payload = Payload {
            kind: if send.kind == 0 { v1::EventKind::Message.into() } else { send.kind },
            relation: if send.reply_to > 0 { Relation::Reply.into() } else { 0 },
            about_seq: send.reply_to,
            body: send.take_content().map_err(|reason| reason.with("`text` and `body` cannot be combined"))?,
            content_type: take(&mut send.content_type),
            entities: take(&mut send.entities),
            fields: take(&mut send.fields),
            ..Payload::default()
        };
        for id in &send.files {
            let file = vault::file(&self.context, &conversation, id).await?;
            payload.files.push(file.ok_or_else(|| Reason::UnknownFile.with("this device has not encrypted the file"))?);
        }
        if payload.body.is_empty() && payload.files.is_empty() {
            return Err(Error::Refused(Reason::EmptyBody.into()));
        }
        if payload.fields.remove(REVEAL_MENTIONS).is_some() {
            let mentions =
                payload.entities.iter().filter(|it| matches!(it.kind(), EntityKind::Mention | EntityKind::MentionAll));
            send.entities = mentions.map(|it| v1::TextEntity { start: 0, length: 0, ..it.clone() }).collect();
        }
        (send.send_no, send.done_no) = (0, 0);
        vault::Poll::check(&payload)?;
        vault::check(&payload)?;
        let vanishes_ms = self.vanishes_ms(row, &send).await?;
        self.post(&conversation, Post::Send(send), &payload, vanishes_ms).await
    }

    /// When a message that is sent now vanishes; 0 if it stays, or if that depends on a reader.
    async fn vanishes_ms(&self, mut row: EncryptedConversation, send: &v1::Send) -> Result<u64> {
        if send.vanish_after_ms == 0 && row.vanish_after_ms.is_none() {
            let request = v1::ShowRequest { conversation: row.conversation.clone(), ..<_>::default() };
            if let Some(shown) = unless_final(self.context.call::<conversations::Show>(request).await)? {
                row = self.note_details(&row, &shown).await?;
            }
        }
        let (after_ms, from_read) = match send.vanish_after_ms {
            0 => (row.vanish_after_ms(), row.vanish_from_read),
            after_ms => (after_ms, send.vanish_from_read),
        };
        Ok(if after_ms == 0 || from_read { 0 } else { self.context.host.now_ms().saturating_add(after_ms) })
    }

    /// Sends an edit or an annotation, which vanishes with its message.
    async fn relate(&self, conversation: &str, post: Post, payload: &Payload) -> Result<v1::RelateResponse> {
        vault::check(payload)?;
        let target = vault::entry(&self.context, conversation, payload.about_seq).await?;
        let sent = self.post(conversation, post, payload, target.map_or(0, |target| target.vanishes_ms)).await?;
        Ok(v1::RelateResponse { seq: sent.seq })
    }

    async fn post(&self, conversation: &str, post: Post, payload: &Payload, vanishes_ms: u64) -> Result<v1::Sent> {
        let mut locked = self.lock(conversation).await?;
        let result = locked.group.post(&self.context, &self.identity, post, payload, vanishes_ms).await;
        locked.release(result)
    }

    pub(super) async fn send_any(&self, mut send: v1::Send) -> Result<v1::Sent> {
        if self.encrypted(&send.conversation).await?.is_none() {
            return self.context.call::<messages::Send>(send).await;
        }
        send.client_id = self.client_id(send.client_id)?;
        self.send(send).await
    }

    pub(super) async fn send_batch(&self, request: v1::SendBatchRequest) -> Result<v1::BatchResponse> {
        let conversations =
            Vec::from_iter(request.sends.iter().flat_map(|it| &it.message).map(|it| it.conversation.clone()));
        for conversation in conversations {
            if unless_final(self.encrypted(&conversation).await)?.flatten().is_some() {
                return Err(not_encryptable("a batch cannot be encrypted"));
            }
        }
        self.context.call::<messages::SendBatch>(request).await
    }

    fn client_id(&self, given: String) -> Result<String> {
        if given.is_empty() { self.context.client_id() } else { Ok(given) }
    }

    pub(super) async fn create(&self, mut request: v1::CreateRequest) -> Result<v1::CreateResponse> {
        let mut result = self.context.call::<conversations::Create>(request.clone()).await;
        if !request.encrypted && result.as_ref().is_err_and(|error| error.is(Reason::EncryptionRequired)) {
            request.encrypted = true;
            result = self.context.call::<conversations::Create>(request.clone()).await;
        }
        let created = result?;
        if request.encrypted {
            self.pin(&created.conversation, 1).await?;
        }
        Ok(created)
    }

    pub(super) async fn enable(&self, request: v1::EnableEncryptionRequest) -> Result<v1::UpdateResponse> {
        let conversation = request.conversation.clone();
        let response = self.context.call::<encryption::Enable>(request).await?;
        self.pin(&conversation, response.seq).await.map(|_| response)
    }

    pub(super) async fn schedule(&self, request: v1::ScheduleRequest) -> Result<v1::ScheduleResponse> {
        let conversation = request.message.as_ref().map_or("", |send| &send.conversation);
        if !conversation.is_empty() && self.encrypted(conversation).await?.is_some() {
            return Err(not_encryptable("the server cannot send a message later"));
        }
        self.context.call::<messages::Schedule>(request).await
    }

    pub(super) async fn set_view(&self, mut request: v1::SetViewRequest) -> Result<v1::SetViewResponse> {
        let conversation = request.conversation.clone();
        if request.draft.is_none() || self.encrypted(&conversation).await?.is_none() {
            return self.context.call::<users::SetView>(request).await;
        }
        let draft = request.draft.take().unwrap_or_default();
        Reason::BodyTooLarge.at_most("draft", draft.len(), DRAFT_BYTES, "bytes")?;
        vault::set_draft(&self.context, &conversation, draft.clone()).await?;
        let view = self.views.lock().get(&conversation).map(|view| v1::ConversationView { draft, ..view.clone() });
        if view.is_some() {
            self.context.host.notify(Notice::View(v1::ViewChanged { conversation: conversation.clone(), view }));
        }
        if request == (v1::SetViewRequest { conversation, ..<_>::default() }) {
            return Ok(v1::SetViewResponse::default());
        }
        self.context.call::<users::SetView>(request).await
    }

    pub(super) async fn signal(&self, mut signal: v1::Signal) -> Result<v1::SignalResponse> {
        if !signal.body.is_empty() && self.encrypted(&signal.conversation).await?.is_some() {
            let (content_type, body) = (take(&mut signal.content_type), take(&mut signal.body));
            let plain =
                pb::DeviceSignal { conversation: signal.conversation.clone(), content_type, body, ..<_>::default() };
            (signal.content_type, signal.body) = (ENCRYPTED_TYPE.into(), self.encrypt_signal(plain).await?.body);
        }
        self.context.call::<messages::Signal>(signal).await
    }

    pub(super) async fn encrypt_signal(&self, signal: pb::DeviceSignal) -> Result<pb::DeviceSignal> {
        let mut locked = self.lock(&self.required(&signal.conversation).await?.conversation).await?;
        let result = locked.group.encrypt_signal(&self.context, &self.identity, signal).await;
        locked.release(result)
    }

    /// What the device knows of a message at the log's head; `None` in a plain conversation.
    async fn annotations(&self, conversation: &str, seq: u64) -> Result<Option<Annotations>> {
        if self.encrypted(conversation).await?.is_none() {
            return Ok(None);
        }
        self.sync(conversation).await?;
        Annotations::read(&self.context, &Batch::default(), conversation, seq).await.map(Some)
    }

    pub(super) async fn edit(&self, mut request: v1::EditRequest) -> Result<v1::RelateResponse> {
        let conversation = request.conversation.clone();
        let Some(annotations) = self.annotations(&conversation, request.seq).await? else {
            return self.context.call::<messages::Edit>(request).await;
        };
        if !annotations.votes.is_empty() {
            return Err(Error::Refused(Reason::PollHasVotes.into()));
        }
        let mut content = v1::Send { text: take(&mut request.text), body: take(&mut request.body), ..<_>::default() };
        let payload = Payload {
            relation: Relation::Edit.into(),
            about_seq: request.seq,
            body: content.take_content().map_err(|reason| reason.with("`text` and `body` cannot be combined"))?,
            content_type: take(&mut request.content_type),
            entities: take(&mut request.entities),
            fields: take(&mut request.fields),
            ..Payload::default()
        };
        let original = vault::entry(&self.context, &conversation, request.seq).await?.and_then(|entry| entry.payload);
        if payload.body.is_empty() && original.is_none_or(|original| original.files.is_empty()) {
            return Err(Error::Refused(Reason::EmptyBody.into()));
        }
        vault::Poll::check(&payload)?;
        request.client_id = self.client_id(request.client_id)?;
        self.relate(&conversation, Post::Edit(request), &payload).await
    }

    pub(super) async fn react(&self, request: v1::ReactRequest) -> Result<v1::RelateResponse> {
        let Some(annotations) = self.annotations(&request.conversation, request.seq).await? else {
            return self.context.call::<messages::React>(request).await;
        };
        let v1::ReactRequest { conversation, seq, reaction, remove, client_id, user, .. } = request;
        if !remove && annotations.is_full_for(&reaction) {
            return Err(Error::Refused(Reason::TooManyReactions.into()));
        }
        let relation = if remove { Relation::ReactionRemoved } else { Relation::ReactionAdded }.into();
        let payload = Payload { relation, about_seq: seq, reaction, subject: user, ..Payload::default() };
        self.annotate(&conversation, client_id, annotations, payload).await
    }

    pub(super) async fn vote(&self, request: v1::VoteRequest) -> Result<v1::RelateResponse> {
        let Some(annotations) = self.annotations(&request.conversation, request.seq).await? else {
            return self.context.call::<messages::Vote>(request).await;
        };
        let v1::VoteRequest { conversation, seq, mut choices, client_id, user, expect_edited_seq, .. } = request;
        choices.sort_unstable();
        let refusal = match &annotations.poll {
            None => Some(Reason::BadKind),
            Some(poll) if annotations.has_ended || poll.is_over_at(self.context.host.now_ms()) => {
                Some(Reason::PollEnded)
            }
            Some(poll) if !poll.allows(&choices) => Some(Reason::BadVote),
            Some(_) => expect_edited_seq.filter(|&seen| seen != annotations.edited_seq).map(|_| Reason::PollChanged),
        };
        if let Some(reason) = refusal {
            return Err(Error::Refused(reason.into()));
        }
        let payload =
            Payload { relation: Relation::Voted.into(), about_seq: seq, choices, subject: user, ..<_>::default() };
        self.annotate(&conversation, client_id, annotations, payload).await
    }

    pub(super) async fn end_poll(&self, request: v1::EndPollRequest) -> Result<v1::RelateResponse> {
        let Some(annotations) = self.annotations(&request.conversation, request.seq).await? else {
            return self.context.call::<messages::EndPoll>(request).await;
        };
        if annotations.poll.is_none() {
            return Err(Error::Refused(Reason::BadKind.into()));
        }
        let payload = Payload { relation: Relation::PollEnded.into(), about_seq: request.seq, ..Payload::default() };
        self.annotate(&request.conversation, request.client_id, annotations, payload).await
    }

    /// Sends an annotation unless it would change nothing.
    async fn annotate(
        &self,
        conversation: &str,
        client_id: String,
        mut annotations: Annotations,
        mut payload: Payload,
    ) -> Result<v1::RelateResponse> {
        let user = &self.context.user;
        if payload.subject == *user {
            payload.subject.clear();
        }
        vault::check(&payload)?;
        if !annotations.has_room_for(user) {
            return Err(Reason::TooManyReactions.with("a user can react to or vote on a message 100 times").into());
        }
        let ends_anothers = payload.relation() == Relation::PollEnded && annotations.author != *user;
        let moderate = ends_anothers || !payload.subject.is_empty();
        let trial = VaultEntry {
            seq: u64::MAX,
            payload: Some(payload.clone()),
            sender: user.clone(),
            time_ms: self.context.host.now_ms(),
            is_moderator: moderate,
            ..VaultEntry::default()
        };
        if !annotations.apply(&trial) {
            return Ok(v1::RelateResponse::default());
        }
        let (seq, client_id) = (payload.about_seq, self.client_id(client_id)?);
        let request =
            v1::AnnotateRequest { conversation: conversation.into(), seq, moderate, client_id, ..<_>::default() };
        self.relate(conversation, Post::Annotate(request), &payload).await
    }
}
