//! Calls over the connection: history, conversations, participants. Must never repeat by itself a call that may have
//! been carried out, unless repeating it cannot do it twice.

use std::{collections::HashMap, time::Duration};

use stentor_engine::session::client::{Backoff, Draws};
use stentor_proto::{
    ids::{ClientId, ConversationId, SendNo, Seq, UserId, Version, key_crc},
    reason::Reason,
    record,
    v1::{
        self, Conversation, ConversationKind, ListParticipantsResponse, ListResponse, PresenceState, Role,
        UserPresence, item, request::Call, response,
    },
};
use tokio::{
    sync::oneshot,
    time::{Instant, sleep, timeout_at},
};

use crate::{
    Client, ClientError, Event, Hidden, Related,
    shared::{Command, Reply},
};

/// Waits before a call that was refused for now goes again.
const AGAIN: Backoff = Backoff { first_ms: 50, max_ms: 1_000 };

/// Which part of a conversation's history.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct History {
    /// Ascending from here, exclusive.
    pub after_seq: Option<Seq>,
    /// The last ones below here, exclusive; ascending all the same. Without either: the last ones.
    pub before_seq: Option<Seq>,
    /// How many items; 0 is as many as one answer holds.
    pub limit: u32,
    /// Sees every send that was acknowledged before the call, whatever the servers' clocks do.
    pub linearizable: bool,
    /// The answer must know the conversation up to here.
    pub at_least_seq: Seq,
}

impl History {
    /// Ascending, after this seq.
    pub fn after(seq: Seq) -> Self {
        Self { after_seq: Some(seq), ..Self::default() }
    }

    /// The last ones before this seq.
    pub fn before(seq: Seq) -> Self {
        Self { before_seq: Some(seq), ..Self::default() }
    }

    /// The last `limit` ones.
    pub fn last(limit: u32) -> Self {
        Self { limit, ..Self::default() }
    }

    /// At most so many items.
    #[must_use]
    pub fn limit(self, limit: u32) -> Self {
        Self { limit, ..self }
    }

    /// Reads linearizably.
    #[must_use]
    pub fn linearizable(self) -> Self {
        Self { linearizable: true, ..self }
    }
}

/// One step of a history.
#[derive(Debug, Clone, PartialEq)]
#[allow(clippy::large_enum_variant, reason = "events are the rule; a box would cost each of them an allocation")]
pub enum Item {
    /// An event.
    Event(Event),
    /// A stretch that this reader does not get.
    Hidden(Hidden),
}

/// A dense piece of history, ascending.
#[derive(Debug, Clone, PartialEq)]
pub struct HistoryPage {
    /// Events and hidden stretches without a gap.
    pub items: Vec<Item>,
    /// The reader's head when this was read.
    pub head: Seq,
    /// The limit or the answer's size ended it.
    pub more: bool,
}

/// What a conversation is created with.
#[derive(Debug, Clone)]
pub struct Create {
    /// Its id; `None` lets the server give one. A direct one has its own.
    pub conversation: Option<ConversationId>,
    /// Direct, group or channel.
    pub kind: ConversationKind,
    /// Who takes part besides the caller.
    pub participants: Vec<UserId>,
    /// Those who join later see everything from the beginning.
    pub history_full: bool,
    /// The caller's own key; without one the client makes one, so that a repeat over a reconnect creates nothing twice.
    pub client_id: Option<ClientId>,
}

impl Create {
    /// A group.
    pub fn group(participants: impl IntoIterator<Item = UserId>) -> Self {
        Self {
            conversation: None,
            kind: ConversationKind::Group,
            participants: participants.into_iter().collect(),
            history_full: false,
            client_id: None,
        }
    }

    /// The one conversation with another user.
    pub fn direct(with: UserId) -> Self {
        Self { kind: ConversationKind::Direct, ..Self::group([with]) }
    }

    /// Under this id.
    #[must_use]
    pub fn id(self, conversation: ConversationId) -> Self {
        Self { conversation: Some(conversation), ..self }
    }
}

/// A conversation that is there now.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Created {
    /// Its id.
    pub conversation: ConversationId,
    /// The seq of the event of its creation; those of its first participants follow.
    pub seq: Seq,
    /// It was there by an earlier attempt.
    pub repeat: bool,
}

/// A change of participants that took effect.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ParticipantChanged {
    /// The change's event.
    pub seq: Seq,
    /// The conversation's version after it.
    pub version: Version,
    /// It had been done by an earlier attempt.
    pub repeat: bool,
}

/// This device's send count in a conversation, as the server has it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SendState {
    /// The last number that was consumed.
    pub last: SendNo,
    /// Every send up to here has an answer that the device has stored.
    pub done: SendNo,
}

/// What a user lets others see of him.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Status {
    /// Away or busy; offline: others see him as offline; anything else: what his devices say.
    pub state: PresenceState,
    /// A line beside his name, at most 140 characters.
    pub text: String,
    /// After this, state and text end; `None`: they stay.
    pub lasts: Option<Duration>,
    /// Others always see him as offline; `None`: as before.
    pub hidden: Option<bool>,
    /// Others do not see when he was here last; `None`: as before.
    pub last_seen_hidden: Option<bool>,
}

/// Whether a call may be repeated without being carried out twice.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Repeat {
    /// Nothing changes by it.
    Read,
    /// It changes something, once for all repeats.
    Harmless,
    Never,
}

impl Client {
    /// Reads history. Every event is verified, and the page is dense.
    pub async fn history(&self, conversation: &ConversationId, which: History) -> Result<HistoryPage, ClientError> {
        self.read_page(conversation, 0, which).await
    }

    /// A page of the replies to an event, 100 at most.
    pub async fn thread(
        &self,
        conversation: &ConversationId,
        of: Seq,
        which: History,
    ) -> Result<HistoryPage, ClientError> {
        if of == Seq(0) {
            return Err(ClientError::Refused(crate::Reason::UnknownEvent.refusal()));
        }
        let page = self.read_page(conversation, of.0, which).await?;
        // A gateway of the first release answers with all events.
        match page
            .items
            .iter()
            .all(|item| matches!(item, Item::Event(event) if event.about == Some(crate::About::Reply(of))))
        {
            true => Ok(page),
            false => Err(ClientError::Refused(crate::Reason::NotBuilt.refusal())),
        }
    }

    async fn read_page(
        &self,
        conversation: &ConversationId,
        thread: u64,
        which: History,
    ) -> Result<HistoryPage, ClientError> {
        let call = Call::History(v1::HistoryRequest {
            conversation: conversation.as_str().into(),
            after_seq: which.after_seq.map(|s| s.0),
            before_seq: which.before_seq.map(|s| s.0),
            limit: which.limit,
            linearizable: which.linearizable,
            at_least_seq: which.at_least_seq.0,
            with_deleted: true,
            held: false,
            thread,
        });
        match self.call(call, Repeat::Read).await? {
            response::Result::History(page) => self.page(conversation, which.after_seq, thread == 0, page),
            _ => Err(other_answer()),
        }
    }

    fn page(
        &self,
        conversation: &ConversationId,
        after: Option<Seq>,
        is_dense: bool,
        page: v1::HistoryResponse,
    ) -> Result<HistoryPage, ClientError> {
        let app = self.shared.identity.get().map_or("", |identity| identity.app.as_str());
        let key_crc = key_crc(app.as_bytes(), conversation.as_str().as_bytes());
        let mut expected = after.map(|seq| seq.0.saturating_add(1));
        let mut items = Vec::with_capacity(page.items.len());
        for item in page.items {
            let (from, to, item) = match item.item {
                Some(item::Item::Record(bytes)) => {
                    let event = record::decode(&bytes, key_crc).map_err(|e| ClientError::Damaged(e.to_string()))?;
                    (event.header.seq, event.header.seq, Item::Event(event.into()))
                }
                Some(item::Item::Hidden(hidden)) => (hidden.from, hidden.to, Item::Hidden(hidden.into())),
                None => return Err(ClientError::Damaged("an item without content".into())),
            };
            if expected.is_some_and(|expected| from < expected || is_dense && from > expected)
                || from > to
                || to == u64::MAX
            {
                return Err(ClientError::Damaged(format!("seq {from} does not follow")));
            }
            expected = Some(to + 1);
            items.push(item);
        }
        let mut related: HashMap<u64, v1::Related> = page.related.into_iter().map(|it| (it.seq, it)).collect();
        for item in &mut items {
            let Item::Event(event) = item else { continue };
            let Some(about) = related.remove(&event.seq.0) else { continue };
            // Without room for it, the first words stand here.
            if !about.edit.is_empty() {
                let edit = record::decode(&about.edit, key_crc).map_err(|e| ClientError::Damaged(e.to_string()))?;
                let edit = Event::from(edit);
                (event.body, event.content_type, event.entities) = (edit.body, edit.content_type, edit.entities);
            }
            let v1::Related { edited_seq, reactions, replies, unread_replies, pinned, poll, .. } = about;
            event.related =
                Some(Box::new(Related { edited: edited_seq > 0, reactions, replies, unread_replies, pinned, poll }));
        }
        Ok(HistoryPage { items, head: Seq(page.head), more: page.more })
    }

    /// Creates a conversation; the caller becomes its owner.
    pub async fn create_conversation(&self, create: Create) -> Result<Created, ClientError> {
        let own_key = || format!("create-{:032x}", self.shared.host.random::<u128>());
        let call = Call::Create(v1::CreateRequest {
            conversation: create.conversation.map(|id| id.as_str().to_owned()).unwrap_or_default(),
            kind: create.kind as i32,
            participants: create.participants.iter().map(|user| user.as_str().to_owned()).collect(),
            history_full: create.history_full,
            client_id: create.client_id.map_or_else(own_key, |id| id.as_str().to_owned()),
            first_try_ms: self.shared.host.wall_ms(),
        });
        match self.call(call, Repeat::Harmless).await? {
            response::Result::Create(created) => Ok(Created {
                conversation: ConversationId::new(&created.conversation)
                    .map_err(|e| ClientError::Damaged(e.to_string()))?,
                seq: Seq(created.seq),
                repeat: created.repeat,
            }),
            _ => Err(other_answer()),
        }
    }

    /// Adds a participant.
    pub async fn add(
        &self,
        conversation: &ConversationId,
        user: &UserId,
        role: Role,
    ) -> Result<ParticipantChanged, ClientError> {
        self.participant(Call::Add(participant(conversation, user, role))).await
    }

    /// Gives a participant another role.
    pub async fn change_role(
        &self,
        conversation: &ConversationId,
        user: &UserId,
        role: Role,
    ) -> Result<ParticipantChanged, ClientError> {
        self.participant(Call::ChangeRole(participant(conversation, user, role))).await
    }

    /// Removes a participant; himself, to leave.
    pub async fn remove(
        &self,
        conversation: &ConversationId,
        user: &UserId,
    ) -> Result<ParticipantChanged, ClientError> {
        self.participant(Call::Remove(participant(conversation, user, Role::Unspecified))).await
    }

    async fn participant(&self, call: Call) -> Result<ParticipantChanged, ClientError> {
        match self.call(call, Repeat::Never).await? {
            response::Result::Participant(p) => {
                Ok(ParticipantChanged { seq: Seq(p.seq), version: Version(p.version), repeat: p.repeat })
            }
            _ => Err(other_answer()),
        }
    }

    /// What a conversation is and where it stands, as far as this user may know.
    pub async fn show(&self, conversation: &ConversationId) -> Result<Conversation, ClientError> {
        let call = v1::ShowRequest { conversation: conversation.as_str().into(), linearizable: false };
        match self.call(Call::Show(call), Repeat::Read).await? {
            response::Result::Show(shown) => Ok(shown),
            _ => Err(other_answer()),
        }
    }

    /// The user's conversations, a page at a time: from after `after` (empty: from the first), at most `limit`
    /// (0: as many as one answer holds). The answer's `next` is the next call's `after`, empty at the end.
    pub async fn list(&self, after: &str, limit: u32) -> Result<ListResponse, ClientError> {
        self.list_some(v1::ListRequest { after: after.into(), limit, archived: None }).await
    }

    /// The same, with archived conversations only, or without them.
    pub async fn list_archived(&self, is_archived: bool, after: &str, limit: u32) -> Result<ListResponse, ClientError> {
        self.list_some(v1::ListRequest { after: after.into(), limit, archived: Some(is_archived) }).await
    }

    async fn list_some(&self, call: v1::ListRequest) -> Result<ListResponse, ClientError> {
        match self.call(Call::List(call), Repeat::Read).await? {
            response::Result::List(page) => Ok(page),
            _ => Err(other_answer()),
        }
    }

    /// Who takes part in a conversation, and up to where each has received and read it; a page at a time, as of
    /// [`Client::list`].
    pub async fn participants(
        &self,
        conversation: &ConversationId,
        after: &str,
        limit: u32,
    ) -> Result<ListParticipantsResponse, ClientError> {
        let conversation = conversation.as_str().into();
        let call = v1::ListParticipantsRequest { conversation, after: after.into(), limit };
        match self.call(Call::Participants(call), Repeat::Read).await? {
            response::Result::Participants(page) => Ok(page),
            _ => Err(other_answer()),
        }
    }

    /// Who is here: everybody in these conversations, and these users. They must have a direct conversation with this user or
    /// be in one of those named. Of conversations with more than 500 participants only named users are told.
    pub async fn presence(
        &self,
        conversations: &[ConversationId],
        users: &[UserId],
    ) -> Result<Vec<UserPresence>, ClientError> {
        match self.call(Call::GetPresence(presence_of(conversations, users)), Repeat::Read).await? {
            response::Result::Presence(told) => Ok(told.users),
            _ => Err(other_answer()),
        }
    }

    /// The same, and from then on whoever changes, as [`crate::Incoming::Presence`]. It takes the place of an earlier one,
    /// goes on over reconnects, and ends when nobody is named.
    pub async fn watch_presence(&self, conversations: &[ConversationId], users: &[UserId]) -> Result<(), ClientError> {
        self.command(Command::WatchPresence(Box::new(presence_of(conversations, users)))).await
    }

    /// Sets what others see of this user, on all his devices.
    pub async fn set_presence(&self, status: Status) -> Result<(), ClientError> {
        let call = Call::SetPresence(v1::SetPresenceRequest {
            state: status.state.into(),
            text: status.text,
            for_ms: status.lasts.map_or(0, |lasts| lasts.as_millis().max(1) as u64),
            hidden: status.hidden,
            last_seen_hidden: status.last_seen_hidden,
        });
        match self.call(call, Repeat::Harmless).await? {
            response::Result::PresenceSet(_) => Ok(()),
            _ => Err(other_answer()),
        }
    }

    /// This device's send count in a conversation. Sends ask for it by themselves.
    pub async fn send_state(&self, conversation: &ConversationId) -> Result<SendState, ClientError> {
        let call = v1::SendStateRequest { conversation: conversation.as_str().into() };
        match self.call(Call::SendState(call), Repeat::Read).await? {
            response::Result::SendState(s) => Ok(SendState { last: SendNo(s.last), done: SendNo(s.done_no) }),
            _ => Err(other_answer()),
        }
    }

    pub(crate) async fn call(&self, call: Call, repeat: Repeat) -> Result<response::Result, ClientError> {
        let until = Instant::now() + self.request_timeout;
        let mut draws = Draws::new(self.shared.host.random());
        let mut doubt = false;
        for attempt in 0.. {
            let (reply, answer) = oneshot::channel();
            let command = Command::Request { call: Box::new(call.clone()), reply };
            let asked = async {
                self.command(command).await?;
                Ok(answer.await.unwrap_or(Reply::Lost { maybe_done: true }))
            };
            let Ok(reply) = timeout_at(until, asked).await else { break };
            doubt |= repeat != Repeat::Read && matches!(reply, Ok(Reply::Lost { maybe_done: true }));
            let wait = Duration::from_millis(AGAIN.wait_ms(attempt, &mut draws));
            let in_time = Instant::now() + wait < until;
            match reply {
                Err(_) | Ok(Reply::Lost { .. }) if doubt && self.shared.is_closed() => {
                    return Err(ClientError::Unknown("the session ended before the answer came".into()));
                }
                Ok(Reply::Lost { .. }) if self.shared.is_closed() => return Err(self.over()),
                Err(error) => return Err(error),
                Ok(Reply::Answer(Ok(result))) => return Ok(result),
                Ok(Reply::Answer(Err(refusal))) => {
                    doubt |= refusal.reason == Reason::OutcomeUnknown.code();
                    let last = repeat == Repeat::Never || !in_time;
                    if doubt && last {
                        return Err(ClientError::Unknown(refusal.message));
                    }
                    if !refusal.retryable || last {
                        return Err(ClientError::Refused(refusal));
                    }
                }
                Ok(Reply::Full(full)) => return Err(full.into()),
                Ok(Reply::Lost { .. }) if doubt && repeat == Repeat::Never => {
                    return Err(ClientError::Unknown("the connection ended before the answer came".into()));
                }
                Ok(Reply::Lost { .. }) => {}
            }
            sleep(wait).await;
        }
        Err(ClientError::Unknown(format!("no answer within {} ms", self.request_timeout.as_millis())))
    }
}

fn presence_of(conversations: &[ConversationId], users: &[UserId]) -> v1::GetPresenceRequest {
    v1::GetPresenceRequest {
        conversations: conversations.iter().map(|id| id.as_str().to_owned()).collect(),
        users: users.iter().map(|id| id.as_str().to_owned()).collect(),
    }
}

fn participant(conversation: &ConversationId, user: &UserId, role: Role) -> v1::ParticipantRequest {
    v1::ParticipantRequest {
        conversation: conversation.as_str().into(),
        user: user.as_str().into(),
        role: role as i32,
        ..Default::default()
    }
}

pub(crate) fn other_answer() -> ClientError {
    ClientError::Damaged("the answer is to another question".into())
}
