//! Reactions, edits, deletions, pins and votes: the methods that refer to an earlier event.
//!
//! `apply` does not read old events. So the handler first reads the event as the caller, which also checks that the
//! caller may see it, and copies its author and poll rules into the command. An edit can change a poll, so the
//! command also names the version that was read.

use stentor_engine::{
    command::{self, BODY},
    conversation::relate,
    effect::Outcome,
};
use stentor_proto::{
    Bytes,
    ids::key_crc,
    internal::{Audience, PollRules, Relate},
    reason::Reason,
    record,
    v1::{
        DeleteRequest, EditRequest, EndPollRequest, EventKind, HistoryRequest, Item, PinRequest, ReactRequest, Refusal,
        RelateResponse, Relation, Send, VoteRequest, item,
    },
};
use stentor_transport::token::Claims;

use crate::{
    Repeats,
    handlers::{Handlers, actor, client_key, conversation_id, explained},
    poll,
};

/// What an event says that decides about what is done later.
#[derive(Default)]
pub(in crate::handlers) struct Earlier {
    pub(in crate::handlers) author: Bytes,
    /// The event that it answers; 0: none.
    answers: u64,
    poll: Option<PollRules>,
    is_system: bool,
    has_files: bool,
    /// The current content, and the seq of the edit that has it; 0: the original.
    pub(in crate::handlers) content_type: Bytes,
    pub(in crate::handlers) body: Bytes,
    pub(in crate::handlers) edited_seq: u64,
    is_deleted: bool,
}

impl Earlier {
    /// Whether the message is deleted, or the caller has left.
    pub(in crate::handlers) fn is_gone(&self) -> bool {
        self.is_deleted || self.author.is_empty()
    }
}

impl Handlers {
    /// Adds a reaction, or takes it back.
    pub async fn react(&self, claims: &Claims, request: ReactRequest) -> Result<RelateResponse, Refusal> {
        if !request.remove {
            self.check_labels(claims, &[("reaction", &request.reaction)])?;
        }
        let relation = if request.remove { Relation::ReactionRemoved } else { Relation::ReactionAdded };
        let relate =
            Relate { reaction: request.reaction.into(), user: request.user.into(), ..about(request.seq, relation) };
        self.relate(claims, &request.conversation, relate, &request.client_id).await
    }

    /// Puts other words in the place of a message's.
    pub async fn edit(&self, claims: &Claims, request: EditRequest) -> Result<RelateResponse, Refusal> {
        let earlier = self.earlier_as_viewer(claims, &request.conversation, request.seq).await?;
        // A user can have the same id as the admin who sent it.
        if earlier.is_system && !claims.admin {
            return Err(Reason::AdminOnly.with("only an admin token can edit a system message"));
        }
        let mut words = Send { body: request.body, text: request.text, ..Send::default() };
        let body = words.take_content().map_err(|reason| reason.with("`text` and `body` cannot be combined"))?;
        Reason::BodyTooLarge.at_most(BODY, body.len(), self.cluster.services().max_body_bytes, "bytes")?;
        let (content_type, edited_seq) = (Bytes::from(request.content_type), Some(earlier.edited_seq));
        let mut relate = Relate {
            actor: Some(actor(claims)),
            author: earlier.author.clone(),
            has_files: earlier.has_files && body.is_empty(),
            content_type,
            body,
            needs_role: self.needed_role(claims, &request.entities),
            entities: request.entities,
            fields: request.fields,
            files: request.files,
            expect_epoch: request.expect_epoch,
            edited_seq,
            ..about(request.seq, Relation::Edit)
        };
        crate::card::Card::parse(&relate.content_type, &relate.body)?;
        let mut refused = None;
        if let Some(checks) = self.checks(claims) {
            let conversation = conversation_id(&request.conversation)?;
            command::validate(&relate::relate(&claims.app, &conversation, relate.clone()))?;
            refused = Box::pin(checks.screen_edit(conversation.as_str(), &mut relate)).await;
        }
        // A voter may have read the poll before the edit.
        if earlier.poll.is_some_and(|poll| poll.anonymous)
            && refused.is_none()
            && !poll::is_anonymous(&relate.content_type, &relate.body)
        {
            return Err(Reason::BadKind.with("an anonymous poll cannot become anything else"));
        }
        let is_same =
            poll::is_same((&earlier.content_type[..], &earlier.body[..]), (&relate.content_type[..], &relate.body[..]));
        relate.card = super::cards::edited_rules(&earlier, &relate)?;
        relate.keeps_poll = is_same && edited_seq.is_some();
        let result = self.relate(claims, &request.conversation, relate, &request.client_id).await;
        result.map_err(|refusal| explained(refusal, refused))
    }

    /// Takes a message's content away.
    pub async fn delete(&self, claims: &Claims, request: DeleteRequest) -> Result<RelateResponse, Refusal> {
        let Earlier { author, answers, .. } =
            self.earlier_as_viewer(claims, &request.conversation, request.seq).await?;
        let recording = self.begin_act((claims.admin || author != claims.user.as_str()).then(|| {
            let act = self.act(claims, "Messages/Delete", Repeats::Event);
            act.about(&request.conversation, request.seq, &String::from_utf8_lossy(&author))
        }));
        let relate = Relate { author, answers, ..about(request.seq, Relation::Deleted) };
        let result = self.relate(claims, &request.conversation, relate, &request.client_id).await;
        recording.finish(result.as_ref().map(|deleted| deleted.seq)).await;
        result
    }

    /// Pins a message, or takes the pin off.
    pub async fn pin(&self, claims: &Claims, request: PinRequest) -> Result<RelateResponse, Refusal> {
        let relation = if request.remove { Relation::Unpinned } else { Relation::Pinned };
        let author = match self.earlier(claims, &request.conversation, request.seq).await {
            // `apply` decides whether the caller may unpin a hidden message.
            Err(refusal) if request.remove && refusal.reason == Reason::UnknownEvent.code() => Bytes::new(),
            earlier => earlier?.author,
        };
        let relate = Relate { author, ..about(request.seq, relation) };
        self.relate(claims, &request.conversation, relate, &request.client_id).await
    }

    /// Chooses in a poll.
    pub async fn vote(&self, claims: &Claims, request: VoteRequest) -> Result<RelateResponse, Refusal> {
        let Earlier { poll, edited_seq, .. } =
            self.earlier_as_viewer(claims, &request.conversation, request.seq).await?;
        let mut choices = request.choices;
        choices.sort_unstable();
        let invalid = poll.map_or(no_poll(request.seq), |PollRules { options, choices: max, is_final, .. }| {
            let rule = if is_final { ", in a first vote" } else { "" };
            let is = format!("{} choices up to {}", choices.len(), choices.last().unwrap_or(&0));
            Reason::BadVote.invalid("choices", is, format!("at most {}, each below {options}{rule}", max.max(1)))
        });
        let relate = Relate {
            poll,
            choices,
            user: request.user.into(),
            edited_seq: Some(edited_seq),
            expect_edited_seq: request.expect_edited_seq,
            ..about(request.seq, Relation::Voted)
        };
        let result = self.relate(claims, &request.conversation, relate, &request.client_id).await;
        result.map_err(|refusal| explained(refusal, Some(invalid)))
    }

    /// Ends a poll.
    pub async fn end_poll(&self, claims: &Claims, request: EndPollRequest) -> Result<RelateResponse, Refusal> {
        let Earlier { author, poll, .. } = self.earlier(claims, &request.conversation, request.seq).await?;
        let relate = Relate { author, poll, ..about(request.seq, Relation::PollEnded) };
        let result = self.relate(claims, &request.conversation, relate, &request.client_id).await;
        result.map_err(|refusal| explained(refusal, Some(no_poll(request.seq))))
    }

    /// A call has a key also where the caller has none: what is proposed again must not undo what came between.
    pub(in crate::handlers) async fn relate(
        &self,
        claims: &Claims,
        conversation: &str,
        relate: Relate,
        client_id: &str,
    ) -> Result<RelateResponse, Refusal> {
        let (conversation, key) = (conversation_id(conversation)?, client_key(self.cluster.host(), client_id, 0));
        let relate = Relate { actor: Some(actor(claims)), client_key: Some(key), ..relate };
        match self.propose(&claims.app, &conversation, &relate::relate(&claims.app, &conversation, relate)).await? {
            Outcome::Accepted { seq, .. } => Ok(RelateResponse { seq: seq.0 }),
            _ => Ok(RelateResponse::default()),
        }
    }

    /// Reads a message or an action. Who was removed is told nothing of it: a repeat has its first answer all the same, and
    /// anything else is refused.
    pub(in crate::handlers) async fn earlier(
        &self,
        claims: &Claims,
        conversation: &str,
        seq: u64,
    ) -> Result<Earlier, Refusal> {
        match self.read_earlier(claims, conversation, seq).await {
            Err(refusal) if refusal.reason == Reason::NotAParticipant.code() => Ok(Earlier::default()),
            earlier => earlier,
        }
    }

    /// As [`Self::earlier`], also for an outsider of a public conversation. `apply` knows whether that is a live room.
    async fn earlier_as_viewer(&self, claims: &Claims, conversation: &str, seq: u64) -> Result<Earlier, Refusal> {
        match self.read_earlier(claims, conversation, seq).await {
            Err(refusal) if refusal.reason == Reason::NotAParticipant.code() => {}
            earlier => return earlier,
        }
        match Box::pin(self.read_earlier_for(claims, Audience::Public, conversation, seq)).await {
            Err(refusal) if !refusal.retryable => Ok(Earlier::default()),
            earlier => earlier,
        }
    }

    pub(in crate::handlers) async fn read_earlier(
        &self,
        claims: &Claims,
        conversation: &str,
        seq: u64,
    ) -> Result<Earlier, Refusal> {
        self.read_earlier_for(claims, Audience::Unspecified, conversation, seq).await
    }

    async fn read_earlier_for(
        &self,
        claims: &Claims,
        audience: Audience,
        conversation: &str,
        seq: u64,
    ) -> Result<Earlier, Refusal> {
        let after_seq = seq.checked_sub(1).ok_or_else(|| Reason::UnknownEvent.refusal())?;
        let asked = HistoryRequest {
            conversation: conversation.to_owned(),
            after_seq: Some(after_seq),
            limit: 1,
            with_deleted: true,
            ..HistoryRequest::default()
        };
        let page = self.history_for(claims, audience, asked, 1).await?;
        let Some(Item { item: Some(item::Item::Record(event)) }) = page.items.first() else {
            return Err(Reason::UnknownEvent.refusal());
        };
        let crc = key_crc(claims.app.as_str().as_bytes(), conversation.as_bytes());
        let decode = |bytes: &Bytes| record::decode(bytes, crc).map_err(|bad| Reason::Damaged.with(bad.to_string()));
        let record::Event { header, body } = decode(event)?;
        if !matches!(header.kind(), EventKind::Message | EventKind::Action) {
            return Err(Reason::BadKind.invalid("seq", seq, "the seq of a message or an action"));
        }
        let answers = if header.relation() == Relation::Reply { header.about_seq } else { 0 };
        let edit = page.related.first().filter(|related| !related.edit.is_empty()).map(|related| decode(&related.edit));
        let edit = edit.transpose()?;
        let has_files = !header.files.is_empty() || edit.as_ref().is_some_and(|edit| !edit.header.files.is_empty());
        let (content_type, body, edited_seq) = match edit {
            Some(edit) => (edit.header.content_type, edit.body, edit.header.seq),
            None => (header.content_type, body, 0),
        };
        let poll = poll::rules(&content_type, &body);
        let (author, is_deleted, is_system) = (header.sender, header.erased, header.system);
        Ok(Earlier { poll, author, is_deleted, answers, is_system, has_files, content_type, body, edited_seq })
    }
}

fn no_poll(seq: u64) -> Refusal {
    Reason::BadKind.invalid("seq", seq, "the seq of a poll")
}

fn about(seq: u64, relation: Relation) -> Relate {
    Relate { seq, relation: relation as i32, ..Relate::default() }
}
