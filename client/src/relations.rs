//! What an application does about earlier messages, and about a conversation as a whole. Each may be repeated without being done
//! twice.

use stentor_engine::conversation::entities;
use stentor_proto::{
    ids::{ConversationId, Seq, Version},
    v1::{self, Details, ReceiptCount, TextEntity, request::Call, response},
};

use crate::{
    Client, ClientError, Message, ParticipantChanged,
    requests::{Repeat, other_answer},
};

/// Too many would not fit into a frame.
pub(crate) fn check_entities(marked: &[TextEntity], message: &Message) -> Result<(), ClientError> {
    entities::check(marked, &message.body).map_err(|reason| ClientError::Refused(reason.refusal()))
}

impl Client {
    /// Adds this user's reaction to an event, an emoji for example. The event that tells it; `None`: nothing has changed, here
    /// and in the calls below.
    pub async fn react(
        &self,
        conversation: &ConversationId,
        to: Seq,
        reaction: &str,
    ) -> Result<Option<Seq>, ClientError> {
        self.change_reaction(conversation, to, reaction, false).await
    }

    /// Takes a reaction back.
    pub async fn unreact(
        &self,
        conversation: &ConversationId,
        to: Seq,
        reaction: &str,
    ) -> Result<Option<Seq>, ClientError> {
        self.change_reaction(conversation, to, reaction, true).await
    }

    async fn change_reaction(
        &self,
        conversation: &ConversationId,
        to: Seq,
        reaction: &str,
        remove: bool,
    ) -> Result<Option<Seq>, ClientError> {
        let (conversation, reaction, client_id) =
            (conversation.as_str().into(), reaction.into(), self.own_key("react"));
        self.relate(Call::React(v1::ReactRequest { conversation, seq: to.0, reaction, remove, client_id })).await
    }

    /// Puts another content in the place of one that this user has sent. Only body and content type of the message count.
    pub async fn edit(
        &self,
        conversation: &ConversationId,
        seq: Seq,
        message: Message,
    ) -> Result<Option<Seq>, ClientError> {
        self.edit_with(conversation, seq, message, Vec::new()).await
    }

    /// As [`Client::edit`], with the entities of the new text.
    pub async fn edit_with(
        &self,
        conversation: &ConversationId,
        seq: Seq,
        message: Message,
        entities: Vec<TextEntity>,
    ) -> Result<Option<Seq>, ClientError> {
        check_entities(&entities, &message)?;
        self.relate(Call::Edit(v1::EditRequest {
            entities,
            conversation: conversation.as_str().into(),
            seq: seq.0,
            content_type: message.content_type,
            text: String::new(),
            body: message.body,
            client_id: message.client_id.map_or_else(|| self.own_key("edit"), |id| id.as_str().to_owned()),
        }))
        .await
    }

    /// Takes the content of a message away from everybody. Others' messages can be deleted by admins and owners of a group or
    /// channel.
    pub async fn delete(&self, conversation: &ConversationId, seq: Seq) -> Result<Option<Seq>, ClientError> {
        let (conversation, client_id) = (conversation.as_str().into(), self.own_key("delete"));
        self.relate(Call::Delete(v1::DeleteRequest { conversation, seq: seq.0, client_id })).await
    }

    /// Pins a message, or takes the pin off.
    pub async fn pin(
        &self,
        conversation: &ConversationId,
        seq: Seq,
        is_pinned: bool,
    ) -> Result<Option<Seq>, ClientError> {
        let (conversation, client_id) = (conversation.as_str().into(), self.own_key("pin"));
        self.relate(Call::Pin(v1::PinRequest { conversation, seq: seq.0, remove: !is_pinned, client_id })).await
    }

    /// Chooses in a poll, by places in its options from 0, instead of what this user has chosen before.
    pub async fn vote(
        &self,
        conversation: &ConversationId,
        poll: Seq,
        choices: &[u32],
    ) -> Result<Option<Seq>, ClientError> {
        let (conversation, choices, client_id) = (conversation.as_str().into(), choices.to_vec(), self.own_key("vote"));
        self.relate(Call::Vote(v1::VoteRequest { conversation, seq: poll.0, choices, client_id })).await
    }

    /// Ends a poll.
    pub async fn end_poll(&self, conversation: &ConversationId, poll: Seq) -> Result<Option<Seq>, ClientError> {
        let (conversation, client_id) = (conversation.as_str().into(), self.own_key("end-poll"));
        self.relate(Call::EndPoll(v1::EndPollRequest { conversation, seq: poll.0, client_id })).await
    }

    /// This user has read the replies to an event up to this one; without one, all.
    pub async fn read_thread(
        &self,
        conversation: &ConversationId,
        of: Seq,
        upto: Option<Seq>,
    ) -> Result<(), ClientError> {
        let (conversation, upto_seq) = (conversation.as_str().into(), upto.map_or(0, |seq| seq.0));
        let call = Call::ReadThread(v1::ReadThreadRequest { conversation, seq: of.0, upto_seq });
        match self.call(call, Repeat::Harmless).await? {
            response::Result::ThreadRead(_) => Ok(()),
            _ => Err(other_answer()),
        }
    }

    /// How many participants have received and read each of up to 100 events.
    pub async fn receipts(&self, conversation: &ConversationId, of: &[Seq]) -> Result<Vec<ReceiptCount>, ClientError> {
        let (conversation, seqs) = (conversation.as_str().into(), of.iter().map(|seq| seq.0).collect());
        match self.call(Call::CountReceipts(v1::CountReceiptsRequest { conversation, seqs }), Repeat::Read).await? {
            response::Result::Receipts(told) => Ok(told.counts),
            _ => Err(other_answer()),
        }
    }

    async fn relate(&self, call: Call) -> Result<Option<Seq>, ClientError> {
        match self.call(call, Repeat::Harmless).await? {
            response::Result::Related(told) => Ok((told.seq > 0).then_some(Seq(told.seq))),
            _ => Err(other_answer()),
        }
    }

    /// Changes title, description, picture or fields of a conversation: only what `details` has. Refused if `expected` is not
    /// the conversation's version.
    pub async fn update(
        &self,
        conversation: &ConversationId,
        details: Details,
        expected: Option<Version>,
    ) -> Result<ParticipantChanged, ClientError> {
        let call = Call::Update(v1::UpdateRequest {
            conversation: conversation.as_str().into(),
            details: Some(details),
            expect_version: expected.map(|version| version.0),
            client_id: self.own_key("update"),
        });
        match self.call(call, Repeat::Harmless).await? {
            response::Result::Updated(told) => {
                Ok(ParticipantChanged { seq: Seq(told.seq), version: Version(told.version), repeat: told.repeat })
            }
            _ => Err(other_answer()),
        }
    }

    /// Sends a message later, also while no device of this user is there. Its id, by which it can be taken back.
    pub async fn schedule(
        &self,
        conversation: &ConversationId,
        message: Message,
        at_ms: u64,
    ) -> Result<u64, ClientError> {
        let send = message.into_send(self.shared.host.wall_ms());
        let message = Some(v1::Send { conversation: conversation.as_str().into(), ..send });
        // Again, it would be sent twice.
        match self
            .call(Call::Schedule(v1::ScheduleRequest { message, at_ms, ..Default::default() }), Repeat::Never)
            .await?
        {
            response::Result::Scheduled(told) => Ok(told.id),
            _ => Err(other_answer()),
        }
    }

    /// Takes back that a message would be sent.
    pub async fn unschedule(&self, conversation: &ConversationId, at_ms: u64, id: u64) -> Result<(), ClientError> {
        let call =
            v1::UnscheduleRequest { conversation: conversation.as_str().into(), at_ms, id, ..Default::default() };
        match self.call(Call::Unschedule(call), Repeat::Never).await? {
            response::Result::Unscheduled(_) => Ok(()),
            _ => Err(other_answer()),
        }
    }

    /// What this user has written to be sent later.
    pub async fn scheduled(&self, conversation: &ConversationId) -> Result<Vec<v1::ScheduledMessage>, ClientError> {
        let (mut messages, mut after) = (Vec::new(), String::new());
        loop {
            let call = v1::ListScheduledRequest { conversation: conversation.as_str().into(), after };
            let response::Result::ScheduledMessages(told) = self.call(Call::Scheduled(call), Repeat::Read).await?
            else {
                return Err(other_answer());
            };
            messages.extend(told.messages);
            if told.next.is_empty() {
                return Ok(messages);
            }
            after = told.next;
        }
    }

    /// What goes again after a lost answer must not undo what another device has done since.
    pub(crate) fn own_key(&self, what: &str) -> String {
        format!("{what}-{:032x}", self.shared.host.random::<u128>())
    }
}
