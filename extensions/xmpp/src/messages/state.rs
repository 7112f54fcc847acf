//! What a session remembers about messages. Every list is bounded.

use std::{
    collections::{HashMap, VecDeque},
    pin::pin,
    sync::Arc,
};

use futures_util::future::select;
use stentor_flow::limits::{DEVICE_SPARE_CONVERSATIONS, SESSION_SUBSCRIPTIONS};
use stentor_proto::ids::ConversationId;
use tokio::sync::{Mutex, Notify, OwnedMutexGuard};

use super::{history::Author, ids, receipts::Requested, typing::Typing};
use crate::session::Session;

const MAX_STREAMS: usize = SESSION_SUBSCRIPTIONS + DEVICE_SPARE_CONVERSATIONS;
const MAX_RECENT: usize = 64;
const MAX_OWN_KEYS: usize = 4_096;
const SENDS_TIMEOUT_MS: u64 = 5_000;

#[derive(Debug, Default)]
pub(crate) struct State {
    /// The priority of the client's presence; `None` while it is unavailable.
    pub(super) priority: Option<i64>,
    /// The client gets direct messages.
    pub(super) is_available: bool,
    pub(super) has_carbons: bool,
    /// The streams of all conversations that existed at sign-in have started.
    pub(super) is_up_to_date: bool,
    /// When the device was registered, once it was needed.
    pub(super) registered_ms: Option<u64>,
    pub(super) streams: HashMap<ConversationId, Stream>,
    pub(super) recent: Recent,
    pub(super) requested: VecDeque<Requested>,
    pub(super) typing: Typing,
    pub(super) sends_in_flight: usize,
    /// Hashes of the client ids that this session has used in chats, until their events arrive.
    own_keys: VecDeque<u64>,
    /// The client has pressed a bot's button.
    pub(super) has_pressed: bool,
    /// Notified when a stream starts and when the last send is answered.
    pub(super) changed: Arc<Notify>,
    /// Held while messages are emitted, so that live events wait for a catch-up.
    emitting: Arc<Mutex<()>>,
}

/// How far the client has got in a conversation.
#[derive(Debug, Default)]
pub(super) struct Stream {
    /// Everything up to this seq was emitted, or is not for this client.
    pub(super) given: u64,
    /// The conversation has events up to this seq at least.
    pub(super) head: u64,
    /// The user's read cursor when the stream started.
    pub(super) read: u64,
    /// The gateway has reported the device's cursor.
    pub(super) is_started: bool,
    /// The device has no cursor here, so `given` is still to be chosen.
    pub(super) is_new: bool,
    /// Events are emitted as they arrive. Otherwise they are dropped, and a catch-up reads them again.
    pub(super) is_live: bool,
    /// The client has joined the room in this session.
    pub(super) was_joined: bool,
    pub(super) is_declined: bool,
    pub(super) has_encryption_notice: bool,
    /// The last displayed marker of each user.
    pub(super) markers: Vec<(String, u64)>,
}

impl State {
    /// The conversation's stream, which is added if there is room.
    pub(super) fn stream(&mut self, conversation: &ConversationId) -> Option<&mut Stream> {
        if self.streams.len() >= MAX_STREAMS {
            return self.streams.get_mut(conversation);
        }
        Some(self.streams.entry(conversation.clone()).or_default())
    }

    pub(super) fn is_live(&self, conversation: &ConversationId) -> bool {
        self.streams.get(conversation).is_some_and(|stream| stream.is_live)
    }

    /// Whether this session has caused the event with this client id, and not another resource of its device.
    pub(super) fn take_own_key(&mut self, client_id: &[u8]) -> bool {
        let key = ids::tag(&String::from_utf8_lossy(client_id));
        let is_own = self.own_keys.iter().position(|own| *own == key).and_then(|at| self.own_keys.remove(at)).is_some();
        self.own_keys.shrink_to(2 * self.own_keys.len());
        is_own
    }
}

/// Notes the client id of a new event, and makes one if it is empty.
pub(crate) fn own_key(session: &Session, conversation: &ConversationId, client_id: String) -> String {
    let client_id = if client_id.is_empty() { session.new_id() } else { client_id };
    if conversation.direct_users().is_some() {
        let keys = &mut session.messages.lock().own_keys;
        if keys.len() >= MAX_OWN_KEYS {
            keys.pop_front();
        }
        keys.push_back(ids::tag(&client_id));
    }
    client_id
}

/// The latest messages of the session, so that markers need no read.
#[derive(Debug, Default)]
pub(super) struct Recent(VecDeque<RecentMessage>);

#[derive(Debug)]
pub(super) struct RecentMessage {
    pub(super) conversation: ConversationId,
    pub(super) seq: u64,
    pub(super) is_own: bool,
    /// The sender's id, if it gave one.
    pub(super) id: Option<String>,
}

impl Recent {
    pub(super) fn push(&mut self, message: RecentMessage) {
        if self.0.len() >= MAX_RECENT {
            self.0.pop_front();
        }
        self.0.push_back(message);
    }

    /// The newest first.
    pub(super) fn of<'a>(&'a self, conversation: &'a ConversationId) -> impl Iterator<Item = &'a RecentMessage> {
        self.0.iter().rev().filter(move |message| message.conversation == *conversation)
    }

    pub(super) fn seq_of(&self, conversation: &ConversationId, id: &str, author: Author) -> Option<u64> {
        let found = self.of(conversation).find(|it| it.id.as_deref() == Some(id) && author.matches(it.is_own));
        found.map(|message| message.seq)
    }
}

pub(super) async fn lock_emitting(session: &Session) -> OwnedMutexGuard<()> {
    let emitting = session.messages.lock().emitting.clone();
    emitting.lock_owned().await
}

pub(super) async fn wait_until(session: &Session, is_done: impl Fn(&State) -> bool) {
    let changed = session.messages.lock().changed.clone();
    loop {
        let notified = changed.notified();
        if is_done(&session.messages.lock()) {
            return;
        }
        notified.await;
    }
}

/// Waits until the messages of earlier stanzas are stored or refused. The client is not read meanwhile, and a send can be
/// retried for ever, as on a full disk, so the wait has a timeout.
pub(super) async fn sends_answered(session: &Session) {
    if session.messages.lock().sends_in_flight > 0 {
        let answered = pin!(wait_until(session, |state| state.sends_in_flight == 0));
        select(answered, session.environment.sleep(SENDS_TIMEOUT_MS)).await;
    }
}
