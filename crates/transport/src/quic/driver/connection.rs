//! One connection: quinn-proto's state machine behind a lock, and the code that drives it. Each turn sends a bounded amount,
//! and the endpoint's task sends the rest after the other connections have had their turn.

use std::{
    cell::Cell,
    fmt, mem,
    net::SocketAddr,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
    time::{Duration, Instant},
};

use bytes::Bytes;
use parking_lot::Mutex;
use quinn_proto::{
    ConnectionError, ConnectionEvent, ConnectionHandle, Dir, Event, StreamEvent, StreamId, Transmit, TransportError,
    TransportErrorCode, VarInt, crypto::rustls::HandshakeData,
};
use tokio::sync::Notify;

use super::{
    ReceiveHalf, SendHalf,
    endpoint::Shared,
    socket::Sent,
    timers::{NEVER, Tick, Timers},
    waiting::{Half, Waiting, Woken},
    windows::Windows,
};
use crate::{
    quic::ack_delay::{self, Unacknowledged},
    tls::ALPN_HTTP3,
};

/// Packets of one turn. Enough for a page of history; a long backlog takes several turns.
const TURN_PACKETS: usize = 40;

/// A connection whose next deadline is further away has nothing in flight and nothing to acknowledge.
const IDLE_MS: Tick = 1_000;

thread_local! {
    /// Where packets are made. One for each thread: a connection's own would be most of its memory after a burst.
    static PACKETS: Cell<Vec<u8>> = const { Cell::new(Vec::new()) };
}

/// What the endpoint knows of a connection, shared with its owners.
pub(super) struct Core {
    pub(super) endpoint: Arc<Shared>,
    handle: ConnectionHandle,
    /// Owners: connections and halves of streams. Without any, it closes.
    owners: AtomicUsize,
    state: Mutex<DriverState>,
    /// Its reader has more frames at hand, whose answers may come soon.
    busy: AtomicBool,
    /// Tells of its handshake, of streams that may be accepted or opened, of its end.
    changed: Notify,
}

pub(super) struct DriverState {
    pub(super) proto: quinn_proto::Connection,
    pub(super) waiting: Waiting,
    /// Set at a gateway once the device is authenticated.
    pub(super) windows: Option<Box<Windows>>,
    /// Why it ended. Until it is drained it may still have something to say.
    pub(super) error: Option<ConnectionError>,
    connected: bool,
    /// The endpoint has forgotten it.
    drained: bool,
    /// It is in the endpoint's queue.
    queued: bool,
    /// Something was written while it was busy that nobody drove yet.
    pub(super) late: bool,
    /// Its last turn left something to send.
    owed: bool,
    /// When the endpoint's timers look at it: on their fine level and on their coarse one.
    near: Tick,
    far: Tick,
    /// What they look for.
    pub(super) deadline: Option<Instant>,
    /// Only a device's.
    unacknowledged: Unacknowledged,
    /// Packets that the socket did not take.
    held: Option<Box<(Transmit, Box<[u8]>)>>,
}

/// Why a turn ended before everything was sent.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Rest {
    Nothing,
    /// The turn was long enough.
    Packets,
    /// The socket takes no more.
    Blocked,
}

impl Core {
    /// With one owner.
    pub(super) fn begin(endpoint: Arc<Shared>, handle: ConnectionHandle, proto: quinn_proto::Connection) -> Connection {
        let state = DriverState {
            proto,
            waiting: Waiting::default(),
            windows: None,
            error: None,
            connected: false,
            drained: false,
            queued: false,
            late: false,
            owed: false,
            near: NEVER,
            far: NEVER,
            deadline: None,
            unacknowledged: Unacknowledged::default(),
            held: None,
        };
        let (owners, busy, changed) = (AtomicUsize::new(1), AtomicBool::new(false), Notify::new());
        Connection(Arc::new(Self { endpoint, handle, owners, state: Mutex::new(state), busy, changed }))
    }

    /// Looks at it or registers a waiter, without driving it.
    pub(super) fn look<R>(&self, look: impl FnOnce(&mut DriverState) -> R) -> R {
        look(&mut self.state.lock())
    }

    /// Does something to it and everything that follows from that.
    pub(super) fn act<R>(self: &Arc<Self>, act: impl FnOnce(&mut DriverState) -> R) -> R {
        self.act_if(|state| (true, act(state)))
    }

    /// The same, if something was done: an attempt tells whether.
    pub(super) fn act_if<R>(self: &Arc<Self>, attempt: impl FnOnce(&mut DriverState) -> (bool, R)) -> R {
        let mut state = self.state.lock();
        let (done, result) = attempt(&mut state);
        let mut woken = Woken::default();
        if done {
            self.drive(&mut state, &mut woken);
        }
        drop(state);
        self.wake(woken);
        result
    }

    /// Whether what is written now may wait for more of the same.
    pub(super) fn set_busy(&self, busy: bool) {
        self.busy.store(busy, Ordering::Relaxed);
    }

    /// Like [`Self::act_if`]. A busy connection is driven later: when its reader has nothing more, at the latest by
    /// the endpoint's task. So answers to frames that came together go out together.
    pub(super) fn write<R>(self: &Arc<Self>, attempt: impl FnOnce(&mut DriverState) -> (bool, R)) -> R {
        let mut state = self.state.lock();
        let (done, result) = attempt(&mut state);
        let mut woken = Woken::default();
        if done && !self.busy.load(Ordering::Relaxed) {
            self.drive(&mut state, &mut woken);
        } else if done {
            self.drive_later(&mut state, &mut woken);
        }
        drop(state);
        self.wake(woken);
        result
    }

    /// Takes in the datagrams that came for it at `now`, each with its length.
    pub(super) fn receive(self: &Arc<Self>, now: Instant, events: impl Iterator<Item = (ConnectionEvent, usize)>) {
        let (mut state, mut woken, mut count) = (self.state.lock(), Woken::default(), 0);
        for (event, bytes) in events {
            state.proto.handle_event(event);
            count += 1;
            if !self.endpoint.is_server {
                state.unacknowledged.received(now, bytes);
            }
        }
        if !self.endpoint.is_server {
            let next = state.proto.poll_timeout();
            state.unacknowledged.note_timer(now, next);
        } else if state.deadline.is_some_and(|at| at > now + Duration::from_millis(IDLE_MS)) {
            // Mostly a keep-alive or a cursor move. No answer would carry the acknowledgement, and its timer costs a wake-up.
            ack_delay::expire(&mut state.proto, now + ack_delay::USUAL);
        }
        if count > 1 {
            // They are to be acknowledged at once. If somebody reads them, he may answer, in the same packet.
            Self::events(&mut state, &mut woken);
        }
        if woken.reads() {
            self.drive_later(&mut state, &mut woken);
        } else {
            self.drive(&mut state, &mut woken);
        }
        drop(state);
        self.wake(woken);
    }

    /// Its next turn after it was queued.
    pub(super) fn turn(self: &Arc<Self>) {
        // Whoever drove it meanwhile may have sent everything.
        self.act_if(|state| {
            state.queued = false;
            (state.late || state.owed, ())
        });
    }

    /// The endpoint's timers look at it at `tick`, which is `now`.
    pub(super) fn time(self: &Arc<Self>, tick: Tick, now: Instant) {
        let mut state = self.state.lock();
        // All entries up to now are gone.
        state.near = if state.near <= tick { NEVER } else { state.near };
        state.far = if state.far <= tick { NEVER } else { state.far };
        if state.deadline.is_none_or(|deadline| deadline > now) {
            let wake = self.arm(&mut state);
            drop(state);
            if wake {
                self.endpoint.wake();
            }
            return;
        }
        state.proto.handle_timeout(now);
        let mut woken = Woken::default();
        self.drive(&mut state, &mut woken);
        drop(state);
        self.wake(woken);
    }

    /// Closes it on our side.
    pub(super) fn close(self: &Arc<Self>, code: VarInt, reason: Bytes) {
        self.act(|state| {
            state.proto.close(Instant::now(), code, reason);
            state.error.get_or_insert(ConnectionError::LocallyClosed);
        });
        self.end(None);
    }

    /// Tells everybody who waits that it has ended, for `why` unless that is known already.
    pub(super) fn end(&self, why: Option<ConnectionError>) {
        let mut woken = Woken::default();
        let mut state = self.state.lock();
        if let Some(why) = why {
            state.error.get_or_insert(why);
        }
        state.waiting.wake_all(&mut woken);
        drop(state);
        self.wake(woken);
    }

    fn wake(&self, woken: Woken) {
        if woken.everybody {
            self.changed.notify_waiters();
        }
        if woken.task {
            self.endpoint.wake();
        }
        woken.wake();
    }

    /// When its reader waits again or somebody writes, at the latest in the next turn of the endpoint's task.
    fn drive_later(self: &Arc<Self>, state: &mut DriverState, woken: &mut Woken) {
        state.late = true;
        if !mem::replace(&mut state.queued, true) {
            woken.task |= self.endpoint.queue(self.clone(), false);
        }
    }

    fn drive(self: &Arc<Self>, state: &mut DriverState, woken: &mut Woken) {
        state.late = false;
        self.exchange(state);
        let now = Instant::now();
        let mut rest = self.transmit(state, now);
        let is_urgent = state.unacknowledged.hurry(&mut state.proto, now);
        if (self.exchange(state) || is_urgent) && rest == Rest::Nothing {
            rest = self.transmit(state, now);
        }
        Self::events(state, woken);
        state.owed = rest != Rest::Nothing;
        if state.owed && !mem::replace(&mut state.queued, true) {
            woken.task |= self.endpoint.queue(self.clone(), rest == Rest::Blocked);
        }
        state.deadline = state.proto.poll_timeout().into_iter().chain(state.unacknowledged.due()).min();
        woken.task |= self.arm(state);
    }

    /// Passes events to the endpoint and its answers back. True if there was an answer.
    fn exchange(&self, state: &mut DriverState) -> bool {
        let mut answered = false;
        while let Some(event) = state.proto.poll_endpoint_events() {
            if state.drained {
                continue;
            }
            state.drained = event.is_drained();
            if let Some(answer) = self.endpoint.handle_event(self.handle, event) {
                state.proto.handle_event(answer);
                answered = true;
            }
        }
        answered
    }

    fn transmit(&self, state: &mut DriverState, now: Instant) -> Rest {
        if self.endpoint.is_lost() {
            return Rest::Nothing;
        }
        let socket = &self.endpoint.socket;
        if let Some(held) = state.held.take()
            && socket.send(&held.0, &held.1) == Sent::Blocked
        {
            state.held = Some(held);
            return Rest::Blocked;
        }
        let burst = socket.burst_packets();
        let mut buffer = PACKETS.try_with(Cell::take).unwrap_or_default();
        let mut packets = 0;
        let rest = loop {
            buffer.clear();
            let Some(transmit) = state.proto.poll_transmit(now, burst, &mut buffer) else { break Rest::Nothing };
            state.unacknowledged = Unacknowledged::default();
            let bytes = buffer.get(..transmit.size).unwrap_or(&buffer);
            packets += transmit.segment_size.map_or(1, |segment| bytes.len().div_ceil(segment.max(1)));
            if socket.send(&transmit, bytes) == Sent::Blocked {
                state.held = Some(Box::new((transmit, bytes.into())));
                break Rest::Blocked;
            }
            if packets >= TURN_PACKETS {
                break Rest::Packets;
            }
        };
        let _ = PACKETS.try_with(|packets| packets.set(buffer));
        rest
    }

    fn events(state: &mut DriverState, woken: &mut Woken) {
        while let Some(event) = state.proto.poll() {
            match event {
                Event::Connected => {
                    state.connected = true;
                    woken.everybody = true;
                }
                Event::ConnectionLost { reason } => {
                    state.error.get_or_insert(reason);
                    state.waiting.wake_all(woken);
                }
                Event::Stream(StreamEvent::Readable { id }) => state.waiting.wake(Half::Receive, id, woken),
                Event::Stream(
                    StreamEvent::Writable { id } | StreamEvent::Finished { id } | StreamEvent::Stopped { id, .. },
                ) => state.waiting.wake(Half::Send, id, woken),
                Event::Stream(StreamEvent::Opened { .. } | StreamEvent::Available { .. }) => woken.everybody = true,
                // Nothing travels in them.
                Event::DatagramReceived => while state.proto.datagrams().recv().is_some() {},
                Event::HandshakeDataReady | Event::DatagramsUnblocked => {}
            }
        }
    }

    /// True if the endpoint's task is to be woken.
    fn arm(&self, state: &mut DriverState) -> bool {
        let Some(deadline) = state.deadline else { return false };
        let tick = Timers::tick(self.endpoint.began, deadline);
        if tick > state.near.saturating_add(IDLE_MS) {
            self.endpoint.work.lock().timers.remove(self.handle.0 as u32, mem::replace(&mut state.near, NEVER));
        }
        if state.near.min(state.far) <= tick {
            return false;
        }
        // Entries of the coarse level are earlier than the deadline, so that one of them is enough.
        let (at, wake) = self.endpoint.arm(self.handle, tick);
        if at < tick {
            state.far = at
        } else {
            state.near = at
        }
        wake
    }
}

/// An owner of a connection; clones are the same one. Without any, it closes.
pub(in crate::quic) struct Connection(pub(super) Arc<Core>);

impl Connection {
    /// Waits for the end of the handshake.
    pub(in crate::quic) async fn connected(&self) -> Result<(), ConnectionError> {
        self.wait(|state| state.connected.then_some(())).await
    }

    /// Waits for its end.
    pub(in crate::quic) async fn closed(&self) -> ConnectionError {
        match self.wait(|_| None::<std::convert::Infallible>).await {
            Err(error) => error,
            Ok(never) => match never {},
        }
    }

    /// Opens a stream as soon as the other side allows one more.
    pub(in crate::quic) async fn open(&self) -> Result<(SendHalf, ReceiveHalf), ConnectionError> {
        Ok(self.halves(self.wait(|state| state.proto.streams().open(Dir::Bi)).await?))
    }

    /// The next stream that the other side opened. Cancel-safe.
    pub(in crate::quic) async fn accept(&self) -> Result<(SendHalf, ReceiveHalf), ConnectionError> {
        Ok(self.halves(self.wait(|state| state.proto.streams().accept(Dir::Bi)).await?))
    }

    /// Like [`Self::open`], for a stream on which nothing comes back.
    pub(in crate::quic) async fn open_one_way(&self) -> Result<SendHalf, ConnectionError> {
        let stream = self.wait(|state| state.proto.streams().open(Dir::Uni)).await?;
        Ok(SendHalf::new(self.clone(), stream))
    }

    /// Like [`Self::accept`], for a stream on which nothing goes back.
    pub(in crate::quic) async fn accept_one_way(&self) -> Result<ReceiveHalf, ConnectionError> {
        let stream = self.wait(|state| state.proto.streams().accept(Dir::Uni)).await?;
        Ok(ReceiveHalf::new(self.clone(), stream))
    }

    /// Whether the handshake has settled on HTTP/3.
    pub(in crate::quic) fn is_http3(&self) -> bool {
        let told = self.0.look(|state| state.proto.crypto_session().handshake_data());
        told.and_then(|told| told.downcast::<HandshakeData>().ok()?.protocol).is_some_and(|name| name == ALPN_HTTP3)
    }

    pub(in crate::quic) fn remote_address(&self) -> SocketAddr {
        self.0.look(|state| state.proto.remote_address())
    }

    /// Has the other side acknowledge something; tells how many datagrams have come from it so far, and the round trip.
    pub(in crate::quic) fn probe(&self) -> (u64, Duration) {
        self.0.act(|state| {
            state.proto.ping();
            (state.proto.stats().udp_rx.datagrams, state.proto.rtt())
        })
    }

    pub(in crate::quic) fn close(&self, code: u32, reason: &str) {
        self.0.close(VarInt::from_u32(code), Bytes::copy_from_slice(reason.as_bytes()));
    }

    async fn wait<R>(&self, mut ready: impl FnMut(&mut DriverState) -> Option<R>) -> Result<R, ConnectionError> {
        loop {
            // Made first: who becomes ready after it was looked at is not missed.
            let changed = self.0.changed.notified();
            let looked = self.0.look(|state| match ready(state) {
                Some(result) => Some(Ok(result)),
                None => state.error.clone().map(Err),
            });
            if let Some(result) = looked {
                return result;
            }
            changed.await;
        }
    }

    fn halves(&self, stream: StreamId) -> (SendHalf, ReceiveHalf) {
        (SendHalf::new(self.clone(), stream), ReceiveHalf::new(self.clone(), stream))
    }
}

impl Clone for Connection {
    fn clone(&self) -> Self {
        self.0.owners.fetch_add(1, Ordering::Relaxed);
        Self(self.0.clone())
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        if self.0.owners.fetch_sub(1, Ordering::AcqRel) == 1 && !self.0.look(|state| state.proto.is_closed()) {
            self.0.close(VarInt::from_u32(0), Bytes::new());
        }
    }
}

impl fmt::Debug for Connection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Connection").field(&self.0.handle.0).finish()
    }
}

/// Why the connections of an endpoint end whose runtime is gone.
pub(super) fn abandoned() -> ConnectionError {
    ConnectionError::TransportError(TransportError {
        code: TransportErrorCode::INTERNAL_ERROR,
        frame: None,
        reason: "what drives the socket is gone".into(),
    })
}
