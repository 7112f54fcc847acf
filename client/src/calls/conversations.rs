//! Calls that create, list and change conversations and their participants, and that read history.

use std::collections::HashMap;

use stentor_proto::{
    ids::key_crc,
    method::{Method, conversations, messages},
    record,
    v1::{self, item},
};

use crate::{
    Client, ClientError, ClientId, Conversation, ConversationId, ConversationKind, Details, Event, Hidden,
    ListParticipantsResponse, ListResponse, Reason, Related, Role, SendNo, Seq, UserId, Version, calls::users::strings,
    convert::list, error::Result, rpc::default,
};

/// Selects a page of a conversation's history.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct History {
    /// Reads the first items after this seq.
    pub after_seq: Option<Seq>,
    /// Reads the last items before this seq, still in ascending order. Without either bound, the newest items are read.
    pub before_seq: Option<Seq>,
    /// The maximum number of items. 0 means as many as fit into one response.
    pub limit: u32,
    /// Includes every send that was acknowledged before the call, regardless of the servers' clocks.
    pub linearizable: bool,
    /// The response must reflect the conversation at least up to this seq.
    pub at_least_seq: Seq,
}

impl History {
    /// The first items after `seq`.
    pub fn after(seq: Seq) -> Self {
        Self { after_seq: Some(seq), ..Self::default() }
    }

    /// The last items before `seq`.
    pub fn before(seq: Seq) -> Self {
        Self { before_seq: Some(seq), ..Self::default() }
    }

    /// The newest `limit` items.
    pub fn last(limit: u32) -> Self {
        Self { limit, ..Self::default() }
    }

    /// Sets the maximum number of items.
    #[must_use]
    pub fn limit(self, limit: u32) -> Self {
        Self { limit, ..self }
    }

    /// Makes the read linearizable.
    #[must_use]
    pub fn linearizable(self) -> Self {
        Self { linearizable: true, ..self }
    }
}

/// One entry of a history page.
#[derive(Debug, Clone, PartialEq)]
#[allow(clippy::large_enum_variant, reason = "most items are events, and a box would cost each an allocation")]
pub enum Item {
    /// An event.
    Event(Event),
    /// A range of events that is hidden from this reader.
    Hidden(Hidden),
}

/// A page of history, in ascending order.
#[derive(Debug, Clone, PartialEq)]
pub struct HistoryPage {
    /// Events and hidden ranges. They have no gaps, except in a thread.
    pub items: Vec<Item>,
    /// The last seq that the reader could see at the time of the read.
    pub head: Seq,
    /// The page was cut short by the limit or by the size of a response.
    pub more: bool,
}

/// The settings of a new conversation.
#[derive(Debug, Clone)]
pub struct Create {
    /// Its id. With `None` the server assigns one. The id of a direct conversation is derived from its two users.
    pub conversation: Option<ConversationId>,
    /// Direct, group or channel.
    pub kind: ConversationKind,
    /// The participants other than the caller.
    pub participants: Vec<UserId>,
    /// Lets users who join later read the whole history.
    pub history_full: bool,
    /// An idempotency key. With `None` the client generates one, so that its retries create nothing twice.
    pub client_id: Option<ClientId>,
}

impl Create {
    /// A group.
    pub fn group(participants: impl IntoIterator<Item = UserId>) -> Self {
        let (kind, participants) = (ConversationKind::Group, participants.into_iter().collect());
        Self { conversation: None, kind, participants, history_full: false, client_id: None }
    }

    /// The direct conversation with another user. Two users have at most one.
    pub fn direct(with: UserId) -> Self {
        Self { kind: ConversationKind::Direct, ..Self::group([with]) }
    }

    /// Sets the conversation's id.
    #[must_use]
    pub fn id(self, conversation: ConversationId) -> Self {
        Self { conversation: Some(conversation), ..self }
    }
}

/// The result of [`Client::create_conversation`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Created {
    /// The conversation's id.
    pub conversation: ConversationId,
    /// The seq of the creation event. The events that add the first participants follow it.
    pub seq: Seq,
    /// An earlier attempt had already created it.
    pub repeat: bool,
}

/// The result of a change of participants or details.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ParticipantChanged {
    /// The seq of the event that records the change.
    pub seq: Seq,
    /// The conversation's version after the change.
    pub version: Version,
    /// An earlier attempt had already made the change.
    pub repeat: bool,
}

/// The server's record of this device's send numbers in a conversation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SendState {
    /// The last number that was consumed.
    pub last: SendNo,
    /// The device has stored the results of all sends up to this number.
    pub done: SendNo,
}

impl Client {
    /// Reads a page of history. The client verifies each event's checksums and that the page has no gaps.
    pub async fn history(&self, conversation: &ConversationId, which: History) -> Result<HistoryPage> {
        self.read_page(conversation, 0, which).await
    }

    /// Reads a page of at most 100 replies to the event `of`.
    pub async fn thread(&self, conversation: &ConversationId, of: Seq, which: History) -> Result<HistoryPage> {
        if of == Seq(0) {
            return Err(ClientError::Refused(Reason::UnknownEvent.refusal().into()));
        }
        self.read_page(conversation, of.0, which).await
    }

    async fn read_page(&self, id: &ConversationId, thread: u64, which: History) -> Result<HistoryPage> {
        let request = v1::HistoryRequest {
            conversation: id.to_string(),
            after_seq: which.after_seq.map(|s| s.0),
            before_seq: which.before_seq.map(|s| s.0),
            limit: which.limit,
            linearizable: which.linearizable,
            at_least_seq: which.at_least_seq.0,
            with_deleted: true,
            with_erasures: true,
            thread,
            ..default()
        };
        let page = self.request::<messages::History>(request).await?;
        let app = self.shared.identity.get().map_or("", |identity| identity.app.as_str());
        verify(page, key_crc(app.as_bytes(), id.as_str().as_bytes()), which.after_seq, thread == 0)
    }

    /// Creates a conversation with the caller as its owner.
    pub async fn create_conversation(&self, create: Create) -> Result<Created> {
        self.create(create, false).await
    }

    pub(crate) async fn create(&self, create: Create, encrypted: bool) -> Result<Created> {
        let request = v1::CreateRequest {
            conversation: create.conversation.map(|id| id.to_string()).unwrap_or_default(),
            kind: create.kind.into(),
            participants: strings(&create.participants),
            history_full: create.history_full,
            client_id: create.client_id.map(|id| id.to_string()).unwrap_or_default(),
            encrypted,
            ..default()
        };
        let created = self.request::<conversations::Create>(request).await?;
        let conversation = ConversationId::new(&created.conversation).map_err(damaged)?;
        Ok(Created { conversation, seq: Seq(created.seq), repeat: created.repeat })
    }

    /// Adds a participant.
    pub async fn add(&self, conversation: &ConversationId, user: &UserId, role: Role) -> Result<ParticipantChanged> {
        self.participant::<conversations::AddParticipant>(conversation, user, role).await
    }

    /// Changes a participant's role.
    pub async fn change_role(
        &self,
        conversation: &ConversationId,
        user: &UserId,
        role: Role,
    ) -> Result<ParticipantChanged> {
        self.participant::<conversations::ChangeRole>(conversation, user, role).await
    }

    /// Removes a participant. To leave a conversation, pass the caller's own id.
    pub async fn remove(&self, conversation: &ConversationId, user: &UserId) -> Result<ParticipantChanged> {
        self.participant::<conversations::RemoveParticipant>(conversation, user, Role::Unspecified).await
    }

    async fn participant<M>(&self, id: &ConversationId, user: &UserId, role: Role) -> Result<ParticipantChanged>
    where
        M: Method<Request = v1::ParticipantRequest, Response = v1::ParticipantResponse>,
    {
        let (conversation, user) = (id.to_string(), user.to_string());
        let done =
            self.request::<M>(v1::ParticipantRequest { conversation, user, role: role.into(), ..default() }).await?;
        Ok(ParticipantChanged { seq: Seq(done.seq), version: Version(done.version), repeat: done.repeat })
    }

    /// Updates the fields that are set in `details`. Refused if `expected` differs from the conversation's version.
    pub async fn update(
        &self,
        conversation: &ConversationId,
        details: Details,
        expected: Option<Version>,
    ) -> Result<ParticipantChanged> {
        let (conversation, expect_version) = (conversation.to_string(), expected.map(|version| version.0));
        let request = v1::UpdateRequest { conversation, details: Some(details.into()), expect_version, ..default() };
        let done = self.request::<conversations::Update>(request).await?;
        Ok(ParticipantChanged { seq: Seq(done.seq), version: Version(done.version), repeat: done.repeat })
    }

    /// Reads the state of a conversation, as far as it is visible to the user.
    pub async fn show(&self, conversation: &ConversationId) -> Result<Conversation> {
        let request = v1::ShowRequest { conversation: conversation.to_string(), ..default() };
        self.request::<conversations::Show>(request).await.map(Into::into)
    }

    /// Lists a page of the user's conversations. `after` is empty for the first page, and otherwise the `next` of the
    /// previous page, which is empty on the last one. A `limit` of 0 means as many as fit into one response.
    pub async fn list(&self, after: &str, limit: u32) -> Result<ListResponse> {
        let request = v1::ListRequest { after: after.into(), limit, ..default() };
        self.request::<conversations::List>(request).await.map(Into::into)
    }

    /// Like [`Client::list`], with only the archived conversations or only the others.
    pub async fn list_archived(&self, is_archived: bool, after: &str, limit: u32) -> Result<ListResponse> {
        let request = v1::ListRequest { after: after.into(), limit, archived: Some(is_archived), ..default() };
        self.request::<conversations::List>(request).await.map(Into::into)
    }

    /// Lists the participants of a conversation with their delivered and read positions, paged like [`Client::list`].
    pub async fn participants(
        &self,
        conversation: &ConversationId,
        after: &str,
        limit: u32,
    ) -> Result<ListParticipantsResponse> {
        let (conversation, after) = (conversation.to_string(), after.into());
        let request = v1::ListParticipantsRequest { conversation, after, limit, ..default() };
        self.request::<conversations::ListParticipants>(request).await.map(Into::into)
    }

    /// Reads this device's send numbers in a conversation. Sending does not require this call.
    pub async fn send_state(&self, conversation: &ConversationId) -> Result<SendState> {
        let request = v1::SendStateRequest { conversation: conversation.to_string(), ..default() };
        let state = self.request::<messages::GetSendState>(request).await?;
        Ok(SendState { last: SendNo(state.last), done: SendNo(state.done_no) })
    }
}

/// Decodes a page, checks the order of its items, and applies edits and other related data to its events.
pub(crate) fn verify(page: v1::HistoryResponse, crc: u32, after: Option<Seq>, dense: bool) -> Result<HistoryPage> {
    let mut expected = after.map(|seq| seq.0.saturating_add(1));
    let mut items = Vec::with_capacity(page.items.len());
    for item in page.items {
        let (from, to, item) = match item.item {
            Some(item::Item::Record(bytes)) => {
                let event = record::decode(&bytes, crc).map_err(damaged)?;
                (event.header.seq, event.header.seq, Item::Event(event.into()))
            }
            Some(item::Item::Hidden(hidden)) => (hidden.from, hidden.to, Item::Hidden(hidden.into())),
            None => return Err(damaged("an item without content")),
        };
        if expected.is_some_and(|expected| from < expected || dense && from > expected) || from > to || to == u64::MAX {
            return Err(damaged(format!("seq {from} does not follow")));
        }
        expected = Some(to + 1);
        items.push(item);
    }
    let mut related: HashMap<u64, v1::Related> = page.related.into_iter().map(|it| (it.seq, it)).collect();
    for item in &mut items {
        let Item::Event(event) = item else { continue };
        let Some(about) = related.remove(&event.seq.0) else { continue };
        let (mut extras, mut files) = (event.extras().clone(), event.files().to_vec());
        // The edit is empty if it did not fit into the response. The original content then stays.
        if !about.edit.is_empty() {
            let edit = Event::from(record::decode(&about.edit, crc).map_err(damaged)?);
            extras.fields.clone_from(&edit.extras().fields);
            if !edit.files().is_empty() {
                (extras.files, files) = (edit.extras().files.clone(), edit.files().to_vec());
            }
            (event.body, event.content_type, event.entities) = (edit.body, edit.content_type, edit.entities);
        }
        let v1::Related { edited_seq, reactions, replies, unread_replies, pinned, poll, .. } = about;
        let (edited, reactions, poll) = (edited_seq > 0, list(reactions), poll.map(Into::into));
        event.related =
            Some(Box::new(Related { edited, reactions, replies, unread_replies, pinned, poll, extras, files }));
    }
    Ok(HistoryPage { items, head: Seq(page.head), more: page.more })
}

pub(crate) fn damaged(what: impl ToString) -> ClientError {
    ClientError::Damaged(what.to_string())
}
