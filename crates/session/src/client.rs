//! The device's side of a session: handshake, resume, ordered sends, gapless streams, cursors, flow control and pings.
//! There is no I/O here: the inputs are frames and method calls with the time, and the outputs are bytes to write and
//! [`Output`]s. The driver opens connections and waits.
//!
//! For each connection, call [`DeviceSession::connected`] first and [`DeviceSession::disconnected`] last. In between,
//! repeat: [`DeviceSession::handle`] for each frame, [`DeviceSession::tick`], [`DeviceSession::write_frames`] until it
//! writes nothing, [`DeviceSession::poll`] until it is empty, and wait until [`DeviceSession::deadline`].

mod credit;
mod cursors;
mod outbox;
mod output;
mod presence;
mod receive;
mod retry_budget;
mod rooms;
mod stream;
mod transmit;
mod vigil;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use foldhash::fast::FixedState;
use hashbrown::HashMap;
use stentor_flow::limits;
use stentor_proto::{
    backoff::{Backoff, Draws},
    frame::ClientFrame,
    ids::{ConversationId, SendNo, Seq},
    reason::Reason,
    v1::{self, request::Call},
};

use self::{cursors::Cursors, outbox::Outbox, presence::Presence, stream::Stream};
pub use self::{
    outbox::SendAnswer,
    output::{Full, Output, Violation},
    retry_budget::{RetryBudget, retry_after_ms},
    stream::{BadStream, Start, Step},
    vigil::Vigil,
};

/// What [`DeviceSession::shorten_timeouts`] uses for `ping_busy_ms` and `silent_ms`.
const SHORT_TIMEOUTS_MS: (u64, u64) = (1_500, 6_000);
/// The same for a phone. They outlast a stall of the radio, and end within 5 s.
const PHONE_TIMEOUTS_MS: (u64, u64) = (1_000, 3_700);
/// A pong that takes this long with the default timeouts might have missed the short ones.
const SLOW_PONG_MS: u64 = 2_500;

/// How a session behaves. All times in ms.
#[derive(Debug, Clone)]
pub struct Config {
    /// What the device calls itself, for the gateway's log.
    pub agent: String,
    /// The device's id, for a token that names none.
    pub device: String,
    /// The kind of device, such as `mobile`; may be empty.
    pub device_kind: String,
    /// As `Hello.with_read_positions`.
    pub with_read_positions: bool,
    /// False: also every conversation of the user that was not subscribed to, from the cursor that the server keeps.
    pub only_listed: bool,
    /// Also report [`Output::Contacts`]. It has no effect with `only_listed`.
    pub with_contacts: bool,
    /// As `Resume.skip_history`.
    pub skip_history: bool,
    /// As `Resume.max_backlog`.
    pub max_backlog: Option<u64>,
    /// Event bytes that may wait for the application: beyond it the gateway holds them back.
    pub credit_bytes: u64,
    /// The credit grows up to this while the application consumes events quickly. By default it does not grow.
    pub max_credit_bytes: u64,
    /// Cursor moves wait this long for others.
    pub cursor_interval_ms: u64,
    /// A silent connection is pinged after this.
    pub ping_idle_ms: u64,
    /// The same while an answer is awaited.
    pub ping_busy_ms: u64,
    /// A ping without an answer, or a hello without a welcome, ends the connection after this.
    pub silent_ms: u64,
    /// Sends in flight without any answer end the connection after this: a gateway answers even what must wait.
    pub answer_ms: u64,
    /// Waits before what was refused for now goes again.
    pub retry: Backoff,
}

impl Default for Config {
    fn default() -> Self {
        Self {
            agent: String::new(),
            device: String::new(),
            device_kind: String::new(),
            with_read_positions: false,
            only_listed: true,
            with_contacts: false,
            skip_history: false,
            max_backlog: None,
            credit_bytes: limits::SESSION_CREDIT_BYTES,
            max_credit_bytes: 0,
            cursor_interval_ms: 200,
            ping_idle_ms: 30_000,
            ping_busy_ms: 5_000,
            silent_ms: 10_000,
            answer_ms: 30_000,
            retry: Backoff { first_ms: 50, max_ms: 2_000 },
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Phase {
    Offline,
    Greeting,
    Open,
}

/// What one conversation has; most have only one of the parts.
#[derive(Debug)]
struct Conversation<S> {
    id: ConversationId,
    outbox: Option<Box<Outbox<S>>>,
    stream: Option<Stream>,
    cursors: Cursors,
    /// In [`DeviceSession::ready`].
    is_ready: bool,
    question: Question,
    /// Cursors wait in [`DeviceSession::moved`].
    is_moved: bool,
    /// A stream of this conversation ran on this connection before.
    streamed: bool,
    /// When its first send in flight went out, or its last answer came.
    answered_ms: u64,
    /// Its sends in flight have had no answer for so long that they leave the window to the others.
    stuck: bool,
    /// The newest of its moments in [`DeviceSession::wakes`].
    wakes_at: u64,
    /// How far a stream had come that has ended: one that begins by itself goes on from there.
    passed: Seq,
}

/// Where the question for the send state is.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum Question {
    /// There is none.
    #[default]
    None,
    /// In [`DeviceSession::questions`].
    Waits,
    /// In [`DeviceSession::asks`] under this number.
    Asked(u64),
}

#[derive(Debug)]
struct Pending<R> {
    /// What to transmit; `None` once that is done.
    call: Option<Call>,
    ticket: R,
}

/// A device's session; see the module.
#[derive(Debug)]
pub struct DeviceSession<S, R> {
    config: Config,
    draws: Draws,
    phase: Phase,
    /// Of the gateway on this connection.
    limits: Limits,
    app: String,
    user: String,
    conversations: HashMap<ConversationId, Conversation<S>, FixedState>,
    control: VecDeque<ClientFrame>,
    ready: VecDeque<ConversationId>,
    moved: Vec<ConversationId>,
    wakes: BTreeSet<(u64, ConversationId)>,
    requests: BTreeMap<u64, Pending<R>>,
    /// Requests that were not transmitted yet.
    calls: VecDeque<u64>,
    /// Conversations whose send state must be asked for.
    questions: VecDeque<ConversationId>,
    /// The same, transmitted.
    asks: BTreeMap<u64, ConversationId>,
    /// Requests and questions without an answer on this connection.
    calls_out: usize,
    next_request: u64,
    outputs: VecDeque<Output<S, R>>,
    in_flight: usize,
    /// Those of stuck conversations among them.
    stuck: usize,
    credit: credit::Credit,
    times: Times,
    /// The time of the last timeout or slow pong.
    long_silence_at: Option<u64>,
    presence: Presence,
    rooms: BTreeMap<ConversationId, rooms::Room>,
    /// See [`DeviceSession::take_retry_reason`].
    retry_reason: Option<Box<v1::Refusal>>,
    send_retries: RetryBudget,
    /// Refused subscriptions must not use up the budget of sends.
    stream_retries: RetryBudget,
}

#[derive(Debug, Clone, Copy, Default)]
struct Limits {
    body_bytes: usize,
    frame_bytes: usize,
    in_flight: usize,
    /// Sends in one run; 0 where the gateway knows none.
    run_sends: usize,
}

/// Moments and deadlines, in ms of the caller's clock.
#[derive(Debug, Clone, Copy, Default)]
struct Times {
    heard: u64,
    pinged: Option<u64>,
    /// See [`DeviceSession::shorten_timeouts`].
    short_timeouts_ms: Option<(u64, u64)>,
    answered: u64,
    /// The first request since the last incoming frame.
    requested: Option<u64>,
    moves_due: Option<u64>,
    /// The gateway goes away; then another one is looked for.
    away: Option<u64>,
    leave: Option<u64>,
    leaving: bool,
    /// The window is full until then, unless an answer comes: stuck conversations are looked for.
    room: Option<u64>,
    /// The gateway's wall clock minus the caller's clock, wrapping.
    server_offset: u64,
}

impl<S, R> DeviceSession<S, R> {
    /// A session that has never been connected. The seed spreads its waits.
    pub fn new(config: Config, seed: u64) -> Self {
        Self {
            config,
            draws: Draws::new(seed),
            phase: Phase::Offline,
            limits: Limits::default(),
            app: String::new(),
            user: String::new(),
            conversations: HashMap::with_hasher(FixedState::with_seed(seed)),
            control: VecDeque::new(),
            ready: VecDeque::new(),
            moved: Vec::new(),
            wakes: BTreeSet::new(),
            requests: BTreeMap::new(),
            calls: VecDeque::new(),
            questions: VecDeque::new(),
            asks: BTreeMap::new(),
            calls_out: 0,
            next_request: 1,
            outputs: VecDeque::new(),
            in_flight: 0,
            stuck: 0,
            credit: credit::Credit::default(),
            times: Times::default(),
            long_silence_at: None,
            presence: Presence::default(),
            rooms: BTreeMap::new(),
            retry_reason: None,
            send_retries: RetryBudget::default(),
            stream_retries: RetryBudget::default(),
        }
    }

    /// What happened next.
    pub fn poll(&mut self) -> Option<Output<S, R>> {
        self.outputs.pop_front()
    }

    /// Takes the latest refusal after which a send is retried, unless a send has had its result since.
    pub fn take_retry_reason(&mut self) -> Option<v1::Refusal> {
        self.retry_reason.take().map(|refusal| *refusal)
    }

    /// Queues a message; it goes when its turn and the window come. Its numbers and conversation are filled in here.
    pub fn send(&mut self, now: u64, id: &ConversationId, send: v1::Send, ticket: S) -> Result<(), (Full, S)> {
        let Some(conversation) = self.conversation(id) else { return Err((Full::Conversations, ticket)) };
        let send = v1::Send { conversation: id.as_str().into(), send_no: 0, done_no: 0, ..send };
        conversation.outbox.get_or_insert_default().push(now, send, ticket);
        self.send_retries.first_attempt();
        self.settle(now, id.as_str());
        Ok(())
    }

    /// Begins a conversation's stream, or begins it anew elsewhere.
    pub fn subscribe(&mut self, id: &ConversationId, start: Start) -> Result<(), Full> {
        let open = self.phase == Phase::Open;
        self.stop_viewing(id);
        let conversation = self.conversation(id).ok_or(Full::Conversations)?;
        conversation.stream = Some(Stream::new(start, open && conversation.streamed));
        conversation.streamed = open;
        if open {
            self.control.push_back(subscription(id, start.after()).into());
        }
        Ok(())
    }

    /// Ends a conversation's stream. What was handed on stays valid.
    pub fn unsubscribe(&mut self, id: &ConversationId) {
        if self.conversations.get_mut(id.as_str()).and_then(|c| c.stream.take()).is_some() && self.phase == Phase::Open
        {
            self.control.push_back(v1::Unsubscribe { conversation: id.as_str().into() }.into());
        }
    }

    /// Moves cursors: the device has stored everything up to `delivered`, its user has seen everything up to `read`
    /// (0 leaves one where it is). A delivered cursor stops at what came; nothing moves back. Returns where the
    /// delivered cursor stands afterwards.
    pub fn move_cursors(&mut self, now: u64, id: &ConversationId, delivered: Seq, read: Seq) -> Result<Seq, Full> {
        let conversation = self.conversation(id).ok_or(Full::Conversations)?;
        let received = conversation.stream.as_ref().map(|s| s.cursor().unwrap_or_default());
        let moved = conversation.cursors.raise(delivered, read, received);
        let at = conversation.cursors.delivered();
        if moved && !std::mem::replace(&mut conversation.is_moved, true) {
            self.moved.push(id.clone());
            self.times.moves_due.get_or_insert(now + self.config.cursor_interval_ms);
        }
        Ok(at)
    }

    /// The user has marked the conversation as unread: he may read again what he has read.
    pub fn read_again(&mut self, id: &ConversationId) {
        if let Some(conversation) = self.conversation(id) {
            conversation.cursors.read_again();
        }
    }

    /// Signals to whoever follows the conversation now. False: it goes nowhere, which is reported like a gateway's refusal.
    pub fn signal(&mut self, signal: v1::Signal) -> bool {
        let refusal = if self.phase != Phase::Open {
            Reason::Unavailable.with("the device is not connected")
        } else if self.control.len() >= limits::SIGNALS_WAITING {
            Reason::Overloaded.with("too many frames wait for the connection")
        } else {
            self.control.push_back(signal.into());
            return true;
        };
        if signal.id != 0 {
            self.signal_refused(&signal.conversation, signal.id, refusal);
        }
        false
    }

    fn signal_refused(&mut self, conversation: &str, id: u64, refusal: v1::Refusal) {
        let conversation = ConversationId::new(conversation);
        self.outputs.extend(conversation.map(|conversation| Output::SignalRefused { conversation, id, refusal }));
    }

    /// The application has taken this many event bytes: the gateway may send as many again.
    pub fn consumed(&mut self, credit_bytes: u64) {
        self.credit.held = self.credit.held.saturating_sub(credit_bytes);
        self.credit.owed += credit_bytes;
    }

    /// Puts a question, now or when there is a connection.
    pub fn request(&mut self, call: Call, ticket: R) -> Result<(), (Full, R)> {
        if self.requests.len() >= limits::DEVICE_REQUESTS {
            return Err((Full::Requests, ticket));
        }
        let id = self.request_id();
        self.requests.insert(id, Pending { call: Some(call), ticket });
        self.calls.push_back(id);
        Ok(())
    }

    /// Forgets requests that nobody waits for any more.
    pub fn forget_requests(&mut self, mut is_waited_for: impl FnMut(&R) -> bool) {
        self.requests.retain(|_, p| is_waited_for(&p.ticket));
        self.calls.retain(|id| self.requests.contains_key(id));
    }

    /// The highest send number given in a conversation, and up to where every send has its answer.
    pub fn send_position(&self, id: &ConversationId) -> Option<(SendNo, SendNo)> {
        Some(self.conversations.get(id.as_str())?.outbox.as_ref()?.position())
    }

    /// The number of sends that were written and have no answer.
    pub fn sends_in_flight(&self) -> usize {
        self.in_flight
    }

    /// The session is over: hands back everything that has no answer.
    pub fn finish(&mut self) {
        self.disconnected();
        for conversation in self.conversations.values_mut() {
            let Some(outbox) = &mut conversation.outbox else { continue };
            let left = outbox.drain();
            self.outputs.extend(left.map(|(ticket, maybe_accepted)| Output::Abandoned { ticket, maybe_accepted }));
        }
        let left = std::mem::take(&mut self.requests);
        self.outputs.extend(left.into_values().map(|p| Output::Lost { ticket: p.ticket, maybe_done: false }));
    }

    fn request_id(&mut self) -> u64 {
        self.next_request += 1;
        self.next_request - 1
    }

    /// The conversation's entry, made if there is room. When the table is full, entries that hold nothing but a count
    /// that can be asked for again make room.
    fn conversation(&mut self, id: &ConversationId) -> Option<&mut Conversation<S>> {
        if !self.conversations.contains_key(id.as_str()) {
            // Streams that the gateway begins must leave room for sends and subscriptions.
            let max = limits::SESSION_SUBSCRIPTIONS
                + if self.config.only_listed { 0 } else { limits::DEVICE_SPARE_CONVERSATIONS };
            if self.conversations.len() >= max {
                self.conversations.retain(|_, c| c.is_busy());
            }
            if self.conversations.len() >= max {
                return None;
            }
        }
        Some(self.conversations.entry(id.clone()).or_insert_with(|| Conversation::new(id.clone())))
    }
}

impl<S> Conversation<S> {
    fn new(id: ConversationId) -> Self {
        Self {
            id,
            outbox: None,
            stream: None,
            cursors: Cursors::default(),
            is_ready: false,
            question: Question::None,
            is_moved: false,
            streamed: false,
            answered_ms: 0,
            stuck: false,
            wakes_at: 0,
            passed: Seq(0),
        }
    }

    fn is_busy(&self) -> bool {
        self.stream.is_some()
            || self.is_moved
            || self.question != Question::None
            || self.outbox.as_ref().is_some_and(|o| !o.is_idle())
    }
}

impl Start {
    fn after(self) -> Option<Seq> {
        match self {
            Start::After(seq) => Some(seq),
            Start::Head => None,
        }
    }
}

fn subscription(id: &ConversationId, after: Option<Seq>) -> v1::Subscribe {
    v1::Subscribe {
        conversation: id.as_str().into(),
        after_seq: after.unwrap_or_default().0,
        from_head: after.is_none(),
    }
}

/// What an item costs of the credit: its event's bytes. Both halves count with this one function.
pub fn credit_cost(item: &v1::Item) -> u64 {
    match &item.item {
        Some(v1::item::Item::Record(record)) => record.len() as u64,
        _ => 0,
    }
}

#[cfg(test)]
mod tests;
