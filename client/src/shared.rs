//! The state that the application's handles and the client's task share: the inbox, pending cursor moves and the connection
//! state. No lock is held across an await, and the credit bounds the inbox.

use std::{
    collections::{BTreeMap, VecDeque},
    mem::discriminant,
    sync::{
        OnceLock,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
};

use parking_lot::Mutex;
use stentor_proto::{
    ids::{ConversationId, Seq},
    reason::Reason,
    v1::{self, request::Call, response},
};
use stentor_session::client::{DeviceSession, Full, SendAnswer};
use stentor_transport::Host;
use tokio::{
    sync::{Notify, OwnedSemaphorePermit, oneshot},
    time::Instant,
};

use crate::{ClientError, From, Identity, Incoming, Refusal, Sent, connection::ConnectionState, retries::Retries};

/// Above this inbox length, items that cost no credit are dropped or reduced to one of each kind.
const HINTS_BELOW: usize = 4_096;
/// Addressed signals and refusals of signals that such an inbox still holds: a catch-up must not break the set-up of a call.
const SIGNALS_WHEN_CROWDED: usize = 64;

/// A request from the application to the task.
pub(crate) enum Command {
    Send { send: Box<v1::Send>, ticket: SendTicket },
    Subscribe { conversation: ConversationId, from: From, reply: oneshot::Sender<Result<(), Full>> },
    Unsubscribe { conversation: ConversationId },
    Request { call: Box<Call>, reply: RequestTicket },
    Signal { signal: Box<v1::Signal> },
    OpenRoom { conversation: ConversationId, view_after: Option<Seq>, reply: oneshot::Sender<Result<(), Full>> },
    CloseRoom(ConversationId),
    Applaud(ConversationId, u32),
    ReadAgain(ConversationId),
    Away(bool),
    WatchPresence(Box<v1::GetPresenceRequest>),
    Reconnect,
    Close { done: oneshot::Sender<()> },
}

/// The waiter of a send, and its slot in the send window.
#[derive(Debug)]
pub(crate) struct SendTicket {
    pub(crate) reply: oneshot::Sender<Result<Sent, ClientError>>,
    pub(crate) conversation: ConversationId,
    /// Released when the send has a result. The sends of an outbox have none.
    pub(crate) _window: Option<OwnedSemaphorePermit>,
}

impl SendTicket {
    pub(crate) fn decide(self, answer: SendAnswer) {
        let result = match answer {
            SendAnswer::Sent { send_no, seq, stamp, repeat } => Ok(Sent { seq, stamp_ms: stamp, repeat, send_no }),
            SendAnswer::Refused(refusal) => Err(ClientError::Refused(refusal.into())),
            // The server would have returned the result of an earlier attempt instead.
            SendAnswer::Unknown(refusal) if refusal.reason == Reason::EncryptionRequired.code() => {
                Err(ClientError::Refused(refusal.into()))
            }
            SendAnswer::Unknown(refusal) => Err(ClientError::Unknown(refusal.message)),
        };
        self.fail_or(result);
    }

    pub(crate) fn fail_or(self, result: Result<Sent, ClientError>) {
        // Nobody waits any more: the send stands all the same.
        let _ = self.reply.send(result);
    }
}

/// The outcome of one attempt of a call.
#[allow(clippy::large_enum_variant, reason = "answers are the rule")]
#[derive(Debug)]
pub(crate) enum Reply {
    Answer(Result<response::Result, v1::Refusal>),
    /// The connection or the session ended before the response arrived.
    Lost {
        maybe_done: bool,
    },
    Full(Full),
}

pub(crate) type RequestTicket = oneshot::Sender<Reply>;

/// Pending (delivered, read) cursor moves.
pub(crate) type Moves = BTreeMap<ConversationId, (Seq, Seq)>;

#[derive(Debug, Default)]
struct Inbox {
    items: VecDeque<(Incoming, u64)>,
    /// The credit of the buffered items.
    held_bytes: u64,
    /// The credit of the items consumed since the task last collected it.
    consumed_bytes: u64,
    is_closed: bool,
}

/// The callback for connection failures.
pub(crate) type OnFailure = Box<dyn Fn(&str) + Send + Sync>;

pub(crate) struct Shared {
    inbox: Mutex<Inbox>,
    arrived: Notify,
    moves: Mutex<Moves>,
    /// Wakes the task.
    pub(crate) wake: Notify,
    pub(crate) connection: Mutex<ConnectionState>,
    on_failure: Option<OnFailure>,
    /// The application is in the foreground.
    is_foreground: AtomicBool,
    /// A revocation then ends the session, although the token source has more tokens.
    pub(crate) is_signing_out: AtomicBool,
    pub(crate) host: Host,
    pub(crate) identity: OnceLock<Identity>,
    pub(crate) ended: OnceLock<Refusal>,
    pub(crate) retry_reason: Mutex<Option<Refusal>>,
    pub(crate) retries: Retries,
    /// As in the latest `Welcome`.
    pub(crate) encryption_mode: Mutex<i32>,
    /// The size of the items that the device store has not passed to the inbox yet.
    pub(crate) backlog_bytes: AtomicU64,
    /// The task is woken when this much credit has been consumed.
    credit_step: u64,
}

impl std::fmt::Debug for Shared {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Shared").field("connection", &self.connection).finish_non_exhaustive()
    }
}

impl Shared {
    pub(crate) fn new(credit_bytes: u64, host: Host, on_failure: Option<OnFailure>) -> Self {
        Self {
            inbox: Mutex::default(),
            arrived: Notify::new(),
            moves: Mutex::default(),
            wake: Notify::new(),
            connection: Mutex::new(ConnectionState::new(Instant::now())),
            on_failure,
            is_foreground: AtomicBool::new(false),
            is_signing_out: AtomicBool::new(false),
            host,
            identity: OnceLock::new(),
            ended: OnceLock::new(),
            retry_reason: Mutex::default(),
            retries: Retries::new(),
            encryption_mode: Mutex::default(),
            backlog_bytes: AtomicU64::new(0),
            credit_step: (credit_bytes / 4).max(1),
        }
    }

    /// The next buffered item, and whether more may arrive.
    pub(crate) fn try_next(&self) -> (Option<Incoming>, bool) {
        let mut inbox = self.inbox.lock();
        let Some((item, credit_bytes)) = inbox.items.pop_front() else { return (None, !inbox.is_closed) };
        let before = inbox.consumed_bytes;
        inbox.consumed_bytes += credit_bytes;
        inbox.held_bytes -= credit_bytes;
        let tell = before < self.credit_step && inbox.consumed_bytes >= self.credit_step;
        let more = !inbox.items.is_empty();
        if inbox.items.is_empty() {
            // An idle client holds no buffer.
            inbox.items = VecDeque::new();
        }
        drop(inbox);
        if tell {
            self.wake.notify_one();
        }
        if more {
            // Another task may wait here too.
            self.arrived.notify_one();
        }
        (Some(item), true)
    }

    pub(crate) async fn next(&self) -> Option<Incoming> {
        loop {
            let arrived = self.arrived.notified();
            match self.try_next() {
                (Some(item), _) => return Some(item),
                (None, false) => {
                    self.arrived.notify_one();
                    return None;
                }
                (None, true) => arrived.await,
            }
        }
    }

    /// Appends a batch to the inbox. Hints are dropped when the inbox is long, and reconnects that the application has not
    /// seen are collapsed, so that a flapping connection cannot fill it.
    pub(crate) fn deliver(&self, batch: &mut Vec<(Incoming, u64)>) {
        if batch.is_empty() {
            return;
        }
        let mut inbox = self.inbox.lock();
        if inbox.items.is_empty() {
            // The default room for four items is too large for the allocator's fast path.
            inbox.items.reserve_exact(batch.len());
        }
        for (item, credit_bytes) in batch.drain(..) {
            let crowded = inbox.items.len() >= HINTS_BELOW;
            match &item {
                Incoming::State { .. }
                | Incoming::CursorsMoved { .. }
                | Incoming::Signal { .. }
                | Incoming::Received { .. }
                | Incoming::Expired { .. }
                | Incoming::ViewChanged { .. }
                | Incoming::Viewers { .. }
                | Incoming::SendFinished { .. }
                | Incoming::StoreFailed(_)
                    if crowded =>
                {
                    continue;
                }
                #[cfg(feature = "encryption")]
                Incoming::Encryption(notice) if crowded => {
                    // Only the latest of equal ones counts.
                    inbox
                        .items
                        .retain(|(other, _)| !matches!(other, Incoming::Encryption(earlier) if earlier == notice));
                }
                Incoming::AddressedSignal { .. } | Incoming::SignalRefused { .. } if crowded => {
                    let same = |(other, _): &&(Incoming, u64)| discriminant(other) == discriminant(&item);
                    if inbox.items.iter().rev().filter(same).nth(SIGNALS_WHEN_CROWDED - 1).is_some() {
                        continue;
                    }
                }
                Incoming::StreamsDelayed { .. }
                | Incoming::UpToDate
                | Incoming::Connected { .. }
                | Incoming::Disconnected { .. }
                    if crowded =>
                {
                    // Of these only the last counts.
                    let same = |(other, _): &(Incoming, u64)| discriminant(other) == discriminant(&item);
                    let earlier = inbox.items.iter().position(same);
                    earlier.and_then(|at| inbox.items.remove(at));
                }
                Incoming::Disconnected { .. }
                    if matches!(inbox.items.back(), Some((Incoming::Connected { .. }, _))) =>
                {
                    inbox.items.pop_back();
                    if matches!(inbox.items.back(), Some((Incoming::Disconnected { .. }, _))) {
                        continue;
                    }
                }
                _ => {}
            }
            inbox.held_bytes += credit_bytes;
            inbox.items.push_back((item, credit_bytes));
        }
        drop(inbox);
        self.arrived.notify_one();
    }

    pub(crate) fn close(&self) {
        self.inbox.lock().is_closed = true;
        self.connection.lock().offline(Instant::now());
        self.arrived.notify_one();
    }

    pub(crate) fn is_closed(&self) -> bool {
        self.inbox.lock().is_closed
    }

    /// Returns consumed credit to the session. The result is the credit of the items that are still buffered.
    pub(crate) fn consumed_now<S, R>(&self, session: &mut DeviceSession<S, R>) -> u64 {
        let mut inbox = self.inbox.lock();
        if inbox.consumed_bytes > 0 {
            session.consumed(std::mem::take(&mut inbox.consumed_bytes));
        }
        inbox.held_bytes + self.backlog_bytes.load(Ordering::Relaxed)
    }

    /// Notes that items have left the device store, and returns the credit of those that will not reach the inbox.
    #[cfg(feature = "store")]
    pub(crate) fn leave_backlog(&self, backlog_bytes: u64, dropped_credit: u64) {
        self.backlog_bytes.fetch_sub(backlog_bytes, Ordering::Relaxed);
        self.inbox.lock().consumed_bytes += dropped_credit;
        self.wake.notify_one();
    }

    /// The error for operations after the end of the session.
    pub(crate) fn over(&self) -> ClientError {
        self.ended.get().map_or(ClientError::Closed, |refusal| ClientError::Ended(refusal.clone()))
    }

    /// Records a cursor move, keeping the highest position.
    pub(crate) fn note_move(&self, conversation: &ConversationId, delivered: Seq, read: Seq) {
        let mut moves = self.moves.lock();
        let first = moves.is_empty();
        match moves.get_mut(conversation.as_str()) {
            Some(kept) => *kept = (kept.0.max(delivered), kept.1.max(read)),
            None => {
                moves.insert(conversation.clone(), (delivered, read));
            }
        }
        drop(moves);
        if first {
            self.wake.notify_one();
        }
    }

    pub(crate) fn has_moves(&self) -> bool {
        !self.moves.lock().is_empty()
    }

    pub(crate) fn take_moves(&self) -> Moves {
        std::mem::take(&mut self.moves.lock())
    }

    pub(crate) fn note_failure(&self, failure: String) {
        if let Some(tell) = &self.on_failure {
            tell(&failure);
        }
        self.connection.lock().reason = Some(failure);
    }

    pub(crate) fn set_foreground(&self, is_foreground: bool) {
        self.is_foreground.store(is_foreground, Ordering::Relaxed);
        self.wake.notify_one();
    }

    pub(crate) fn is_foreground(&self) -> bool {
        self.is_foreground.load(Ordering::Relaxed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn deliver(shared: &Shared, item: Incoming) {
        shared.deliver(&mut vec![(item, 0)]);
    }

    fn items(shared: &Shared) -> Vec<Incoming> {
        std::iter::from_fn(|| shared.try_next().0).collect()
    }

    #[test]
    fn a_flapping_connection_cannot_fill_an_inbox_that_nobody_reads() {
        let shared = Shared::new(1_000, Host::real(), None);
        let id = ConversationId::new("c").unwrap_or_else(|e| unreachable!("{e}"));
        for n in 0..20_000 {
            deliver(&shared, Incoming::Connected { gateway: n.to_string() });
            let (head, delivered, read) = (Seq(n), Seq(0), Seq(0));
            deliver(&shared, Incoming::State { conversation: id.clone(), head, delivered, read });
            deliver(&shared, Incoming::UpToDate);
            deliver(&shared, Incoming::Disconnected { reason: n.to_string() });
        }
        let items = items(&shared);
        assert!(items.len() <= HINTS_BELOW + 3, "{} items", items.len());
        assert!(matches!(items.last(), Some(Incoming::Disconnected { reason }) if reason == "19999"));
        assert!(items.iter().rev().take(3).any(|i| matches!(i, Incoming::UpToDate)), "what is waited for still comes");
    }

    #[test]
    fn a_crowded_inbox_takes_some_addressed_signals() {
        let shared = Shared::new(1_000, Host::real(), None);
        let id = ConversationId::new("c").unwrap_or_else(|e| unreachable!("{e}"));
        for (to_user, count) in [("", HINTS_BELOW + 1), ("ann", SIGNALS_WHEN_CROWDED + 1)] {
            let signaled = v1::Signaled { to_user: to_user.into(), ..Default::default() };
            (0..count).for_each(|_| deliver(&shared, crate::signals::incoming(id.clone(), signaled.clone())));
        }
        let items = items(&shared);
        let addressed = items.iter().filter(|item| matches!(item, Incoming::AddressedSignal { .. })).count();
        assert_eq!((items.len() - addressed, addressed), (HINTS_BELOW, SIGNALS_WHEN_CROWDED));
    }

    #[test]
    fn a_reconnect_that_nobody_saw_is_told_once() {
        let shared = Shared::new(1_000, Host::real(), None);
        for n in 0..3 {
            deliver(&shared, Incoming::Disconnected { reason: n.to_string() });
            deliver(&shared, Incoming::Connected { gateway: n.to_string() });
        }
        let items = items(&shared);
        assert!(
            matches!(&items[..], [Incoming::Disconnected { .. }, Incoming::Connected { gateway }] if gateway == "2")
        );
    }

    #[test]
    fn the_task_hears_of_consumed_credit_in_steps() {
        let shared = Shared::new(400, Host::real(), None);
        let mut batch: Vec<_> = (0..4).map(|_| (Incoming::UpToDate, 60)).collect();
        shared.deliver(&mut batch);
        let woken = || futures_util::FutureExt::now_or_never(shared.wake.notified()).is_some();
        shared.try_next();
        assert!(!woken());
        shared.try_next();
        assert!(woken());
        shared.try_next();
        assert!(!woken(), "once is enough");
    }
}
