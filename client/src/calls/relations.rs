//! Calls about single messages: reactions, edits, deletions, pins, polls, threads, receipts and scheduled messages.

use stentor_content::entities;
use stentor_proto::{
    method::{Method, messages},
    v1,
};

use crate::{
    Client, ClientError, ConversationId, Message, ReceiptCount, ScheduledMessage, Seq, TextEntity,
    convert::list,
    error::Result,
    rpc::{ListReactionsRequest, ListReactionsResponse, default},
};

/// Validates entities before they are sent, since too many would not fit into a frame.
pub(crate) fn checked(entities: Vec<TextEntity>, message: &Message) -> Result<Vec<v1::TextEntity>> {
    let entities = list(entities);
    entities::check(&entities, &message.body).map_err(|refusal| ClientError::Refused(refusal.into()))?;
    Ok(entities)
}

/// The methods that return `Option<Seq>` return the seq of the event that records the change, or `None` if nothing changed.
impl Client {
    /// Adds the user's reaction, such as an emoji, to an event.
    pub async fn react(&self, conversation: &ConversationId, to: Seq, reaction: &str) -> Result<Option<Seq>> {
        self.relate::<messages::React>(react(conversation, to, reaction)).await
    }

    /// Removes the user's reaction from an event.
    pub async fn unreact(&self, conversation: &ConversationId, to: Seq, reaction: &str) -> Result<Option<Seq>> {
        self.relate::<messages::React>(v1::ReactRequest { remove: true, ..react(conversation, to, reaction) }).await
    }

    /// Lists a page of the users who reacted to an event or voted in a poll.
    ///
    /// `after` is empty for the first page, and then the `next` of the previous one. A `limit` of 0 means 100, the maximum.
    /// To filter by reaction or option, pass a [`ListReactionsRequest`] to [`Client::call`].
    pub async fn reactions(
        &self,
        conversation: &ConversationId,
        of: Seq,
        after: &str,
        limit: u32,
    ) -> Result<ListReactionsResponse> {
        let (conversation, after) = (conversation.to_string(), after.to_owned());
        self.call::<messages::ListReactions>(ListReactionsRequest {
            conversation,
            seq: of.0,
            after,
            limit,
            ..default()
        })
        .await
    }

    /// Replaces the content of one of the user's messages. It uses the body, content type and client id of `message`.
    pub async fn edit(&self, conversation: &ConversationId, seq: Seq, message: Message) -> Result<Option<Seq>> {
        self.edit_with(conversation, seq, message, Vec::new()).await
    }

    /// Like [`Client::edit`], with the entities of the new text.
    pub async fn edit_with(
        &self,
        conversation: &ConversationId,
        seq: Seq,
        message: Message,
        entities: Vec<TextEntity>,
    ) -> Result<Option<Seq>> {
        let (conversation, entities) = (conversation.to_string(), checked(entities, &message)?);
        let v1::Send { content_type, body, client_id, .. } = message.into_send(0);
        let request =
            v1::EditRequest { conversation, seq: seq.0, content_type, body, client_id, entities, ..default() };
        self.relate::<messages::Edit>(request).await
    }

    /// Deletes the content of a message for everyone. Admins and owners of a group or channel can delete those of others.
    pub async fn delete(&self, conversation: &ConversationId, seq: Seq) -> Result<Option<Seq>> {
        let request = v1::DeleteRequest { conversation: conversation.to_string(), seq: seq.0, ..default() };
        self.relate::<messages::Delete>(request).await
    }

    /// Pins or unpins a message.
    pub async fn pin(&self, conversation: &ConversationId, seq: Seq, is_pinned: bool) -> Result<Option<Seq>> {
        let (conversation, remove) = (conversation.to_string(), !is_pinned);
        self.relate::<messages::Pin>(v1::PinRequest { conversation, seq: seq.0, remove, ..default() }).await
    }

    /// Votes in a poll, replacing the user's earlier vote. `choices` are zero-based indexes of its options.
    pub async fn vote(&self, conversation: &ConversationId, poll: Seq, choices: &[u32]) -> Result<Option<Seq>> {
        let (conversation, choices) = (conversation.to_string(), choices.to_vec());
        self.relate::<messages::Vote>(v1::VoteRequest { conversation, seq: poll.0, choices, ..default() }).await
    }

    /// Ends a poll.
    pub async fn end_poll(&self, conversation: &ConversationId, poll: Seq) -> Result<Option<Seq>> {
        let request = v1::EndPollRequest { conversation: conversation.to_string(), seq: poll.0, ..default() };
        self.relate::<messages::EndPoll>(request).await
    }

    async fn relate<M: Method<Response = v1::RelateResponse>>(&self, it: M::Request) -> Result<Option<Seq>> {
        self.request::<M>(it).await.map(|response| (response.seq > 0).then_some(Seq(response.seq)))
    }

    /// Marks the replies to the event `of` as read, up to `upto` or all of them.
    pub async fn read_thread(&self, conversation: &ConversationId, of: Seq, upto: Option<Seq>) -> Result<()> {
        let (conversation, upto_seq) = (conversation.to_string(), upto.map_or(0, |seq| seq.0));
        let request = v1::ReadThreadRequest { conversation, seq: of.0, upto_seq, ..default() };
        self.request::<messages::ReadThread>(request).await.map(drop)
    }

    /// Counts the participants who have received and read each of up to 100 events.
    pub async fn receipts(&self, conversation: &ConversationId, of: &[Seq]) -> Result<Vec<ReceiptCount>> {
        let (conversation, seqs) = (conversation.to_string(), of.iter().map(|seq| seq.0).collect());
        let request = v1::CountReceiptsRequest { conversation, seqs, ..default() };
        Ok(list(self.request::<messages::CountReceipts>(request).await?.counts))
    }

    /// Schedules a message, which the server sends at `at_ms` even if the user is offline. Returns its id.
    /// A repeat with the same [`Message::client_id`] returns the same id and schedules nothing.
    pub async fn schedule(&self, conversation: &ConversationId, message: Message, at_ms: u64) -> Result<u64> {
        // The caller's repeat must be the same request, so it cannot contain the current time.
        let now_ms = if message.client_id.is_some() { 0 } else { self.shared.host.wall_ms() };
        let mut send = v1::Send { conversation: conversation.to_string(), ..message.into_send(now_ms) };
        let request =
            v1::ScheduleRequest { client_id: std::mem::take(&mut send.client_id), message: Some(send), at_ms };
        Ok(self.request::<messages::Schedule>(request).await?.id)
    }

    /// Cancels a scheduled message.
    pub async fn unschedule(&self, conversation: &ConversationId, at_ms: u64, id: u64) -> Result<()> {
        let request = v1::UnscheduleRequest { conversation: conversation.to_string(), at_ms, id, ..default() };
        self.request::<messages::Unschedule>(request).await.map(drop)
    }

    /// Lists all of the user's scheduled messages in a conversation.
    pub async fn scheduled(&self, conversation: &ConversationId) -> Result<Vec<ScheduledMessage>> {
        let (mut all, mut after) = (Vec::new(), String::new());
        loop {
            let request = v1::ListScheduledRequest { conversation: conversation.to_string(), after, ..default() };
            let page = self.request::<messages::ListScheduled>(request).await?;
            all.extend(page.messages);
            if page.next.is_empty() {
                return Ok(list(all));
            }
            after = page.next;
        }
    }
}

fn react(conversation: &ConversationId, to: Seq, reaction: &str) -> v1::ReactRequest {
    v1::ReactRequest { conversation: conversation.to_string(), seq: to.0, reaction: reaction.into(), ..default() }
}
