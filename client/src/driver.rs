//! The client's background task. It feeds frames and commands to the session, writes the session's frames, and delivers its
//! outputs. The session makes all decisions. Except while closing, the task never waits for one source while another is
//! ready.

mod liveness;
mod outputs;
mod reconnect;
mod renewal;

use std::{collections::BTreeSet, pin::pin, sync::Arc, time::Duration};

use bytes::{Bytes, BytesMut};
use futures_util::{FutureExt, future::OptionFuture};
use stentor_flow::limits;
use stentor_proto::v1;
use stentor_session::client::{Config, DeviceSession, Full, Start, Vigil};
use tokio::{
    sync::{mpsc, oneshot},
    task::JoinHandle,
    time::{Instant, sleep_until},
};

use self::reconnect::{Dialed, Dialing};
use crate::{
    Change, ClientError, ConversationId, CursorStore, From, Incoming, Refusal, Seq,
    dial::{Dialer, Link},
    shared::{Command, Reply, RequestTicket, SendTicket, Shared},
    token::TokenSource,
};

/// Cursor moves are batched for this long.
const GATHER: Duration = Duration::from_millis(200);
/// The most bytes of frames in one write.
const WRITE_BYTES: usize = 64 * 1024;
/// The minimum timer interval while a write is pending.
const WRITE_POLL_INTERVAL: Duration = Duration::from_millis(20);
/// The most frames or commands that are processed before the next write.
const BURST: usize = 64;
/// How often the task yields to the application before it writes pending sends.
const MAX_YIELDS: usize = 8;
/// The time limit for that yielding.
const RUN_LINGER: Duration = Duration::from_millis(limits::RUN_LINGER_MS);
/// Reading stops when the inbox exceeds the credit by this much, even if the gateway ignores the credit.
const HELD_SLACK_BYTES: u64 = 1024 * 1024;
/// The length of a session nonce.
const NONCE_BYTES: usize = 16;

/// Receives the result of `connect`.
pub(crate) type First = oneshot::Sender<Result<(), ClientError>>;

/// Why a connection ended.
enum End {
    /// The connection failed; the next gateway is tried.
    Lost(String),
    /// The gateway or the application asked for a new connection.
    Leave(&'static str),
    /// The session was refused permanently.
    Final(Refusal),
    /// The application closed the client.
    Closed,
}

pub(crate) struct Driver {
    /// Boxed, since the future of `run` has room for two drivers.
    session: Box<DeviceSession<SendTicket, RequestTicket>>,
    dialer: Dialer,
    token: TokenSource,
    nonce: [u8; NONCE_BYTES],
    store: Arc<dyn CursorStore>,
    shared: Arc<Shared>,
    commands: mpsc::Receiver<Command>,
    /// `None` after the first connection, and after `open`.
    first: Option<First>,
    /// The stores were bound to the device.
    is_bound: bool,
    #[cfg(feature = "store")]
    tap: Option<Box<crate::store::pump::Tap>>,
    began: Instant,
    credit_bytes: u64,
    /// When the batched cursor moves are flushed.
    gather_at: Option<Instant>,
    sync_at: Option<Instant>,
    syncing: Option<JoinHandle<()>>,
    /// Conversations whose send numbers changed since the last flush.
    counted: BTreeSet<ConversationId>,
    batch: Vec<(Incoming, u64)>,
    closing: Option<oneshot::Sender<()>>,
    /// The application asked for a new connection.
    leaving: bool,
    welcomed: Option<v1::Welcome>,
    /// The sends that were acknowledged since the application last ran.
    answered: usize,
    /// Checks the gateway's liveness while in the foreground.
    vigil: Option<Vigil>,
    /// See [`crate::Builder::save_battery`].
    pub(crate) saves_battery: bool,
    /// When the connection's token expires; `None` if it cannot be renewed.
    token_expires_ms: Option<u64>,
    renewal: Option<renewal::Renewal>,
    /// A connection attempt to another gateway, while the current one drains.
    dialing: Option<Dialing>,
    /// The result of that attempt.
    next: Option<Box<Dialed>>,
}

impl Driver {
    pub(crate) fn new(
        config: Config,
        mut dialer: Dialer,
        token: TokenSource,
        store: Arc<dyn CursorStore>,
        shared: Arc<Shared>,
        commands: mpsc::Receiver<Command>,
        first: Option<First>,
    ) -> Self {
        let credit_bytes = config.credit_bytes.max(config.max_credit_bytes);
        Self {
            session: Box::new(DeviceSession::new(config, dialer.seed())),
            nonce: dialer.nonce(),
            dialer,
            token,
            store,
            shared,
            commands,
            first,
            is_bound: false,
            #[cfg(feature = "store")]
            tap: None,
            began: Instant::now(),
            credit_bytes,
            gather_at: None,
            sync_at: None,
            syncing: None,
            counted: BTreeSet::new(),
            batch: Vec::new(),
            closing: None,
            leaving: false,
            welcomed: None,
            answered: 0,
            vigil: None,
            saves_battery: false,
            token_expires_ms: None,
            renewal: None,
            dialing: None,
            next: None,
        }
    }

    fn begin_connection(&mut self, link: &mut Link, token: &str) {
        (self.leaving, self.welcomed, self.vigil) = (false, None, None);
        self.token_expires_ms = self.token.gives_fresh_ones().then(|| crate::token::expires_ms(token)).flatten();
        link.reader.set_max_frame_bytes(limits::MAX_CLIENT_FRAME_BYTES);
        self.session.connected(self.now(), token, &self.nonce);
        if link.is_websocket() {
            self.session.shorten_timeouts(self.saves_battery);
        }
    }

    /// Runs one connection, from `Hello` to its end.
    async fn online(&mut self, link: &mut Link, token: Arc<str>) -> End {
        self.begin_connection(link, &token);
        drop(token);
        let (mut out, mut frames, mut writing) = (BytesMut::new(), [Bytes::new()], false);
        let mut timer = pin!(sleep_until(Instant::now()));
        loop {
            let held_bytes = self.shared.consumed_now(&mut self.session);
            if let Some(end) = self.outputs() {
                return end;
            }
            if let Some(welcome) = self.welcomed.take()
                && let Some(end) = self.welcome(&welcome)
            {
                return end;
            }
            if !writing && self.expects_batch() {
                // Bounded: who computes on this thread keeps everything else from it.
                let _ = tokio::time::timeout(RUN_LINGER, self.hear_application()).await;
            }
            if !writing {
                self.session.write_frames(self.now(), &mut out, WRITE_BYTES);
                frames[0] = std::mem::take(&mut out).freeze();
                writing = !frames[0].is_empty();
            }
            if let Some(end) = self.outputs() {
                return end;
            }
            if self.is_closing() {
                return self.last_words(link, &mut frames).await;
            }
            if std::mem::take(&mut self.leaving) {
                return End::Leave("the application wants another connection");
            }
            if !self.is_there(link) {
                return End::Lost("the gateway is silent".into());
            }
            let mut deadline = self.deadline();
            if writing {
                // What is due to be written waits for the gateway to read.
                deadline = deadline.max(Instant::now() + WRITE_POLL_INTERVAL);
            }
            if deadline < timer.deadline() || timer.is_elapsed() {
                timer.as_mut().reset(deadline);
            }
            let reads = held_bytes <= self.credit_bytes + HELD_SLACK_BYTES;
            tokio::select! {
                biased;
                written = link.writer.write(&mut frames), if writing => match written {
                    Ok(()) => writing = false,
                    Err(error) => return End::Lost(error.to_string()),
                },
                read = link.reader.next(), if reads => match self.frames(read, link) {
                    Ok(()) => {}
                    Err(reason) => return self.ending(reason),
                },
                command = self.commands.recv() => self.command(command),
                Some(dialed) = OptionFuture::from(self.dialing.as_mut()), if self.dialing.is_some() => {
                    self.found(dialed);
                }
                Some(next) = OptionFuture::from(self.renewal.as_mut()), if self.renewal.is_some() => self.renew(next),
                () = self.shared.wake.notified() => {}
                () = &mut timer => {}
            }
            self.more_commands();
            self.housekeeping();
            if let Err(violation) = self.session.tick(self.now()) {
                return self.ending(violation.to_string());
            }
        }
    }

    /// Handles one frame and any others that are already buffered.
    fn frames(
        &mut self,
        first: Result<Option<(u8, Bytes)>, stentor_transport::quic::ReadError>,
        link: &mut Link,
    ) -> Result<(), String> {
        let now = self.now();
        let mut next = Some(first);
        let mut taken = 0;
        while let Some(read) = next {
            match read {
                Ok(Some((kind, message))) => self.session.handle(now, kind, message).map_err(|v| v.to_string())?,
                Ok(None) => return Err("the gateway ended the connection".into()),
                Err(error) => return Err(error.to_string()),
            }
            taken += 1;
            next = if taken < BURST { link.reader.next().now_or_never() } else { None };
        }
        Ok(())
    }

    /// The reason for a broken connection. A final refusal that arrived before the error takes precedence.
    fn ending(&mut self, reason: String) -> End {
        self.outputs().unwrap_or(End::Lost(reason))
    }

    /// Whether the application may follow the latest acknowledgements with several sends. After a lone one, waiting only adds latency.
    fn expects_batch(&mut self) -> bool {
        let answered = std::mem::take(&mut self.answered);
        answered > 0 && answered + self.session.sends_in_flight() > 1
    }

    /// Yields to the application after acknowledgements, so that its next sends join the pending batch.
    async fn hear_application(&mut self) {
        let mut silent = 0;
        for _ in 0..MAX_YIELDS {
            tokio::task::yield_now().await;
            silent = if self.more_commands() { 0 } else { silent + 1 };
            if silent == 2 {
                return;
            }
        }
    }

    /// Handles the queued commands, and returns whether there were any.
    fn more_commands(&mut self) -> bool {
        for taken in 0..BURST {
            match self.commands.try_recv() {
                Ok(command) => self.command(Some(command)),
                Err(_) => return taken > 0,
            }
        }
        true
    }

    fn is_closing(&self) -> bool {
        self.closing.is_some() || self.commands.is_closed() && self.commands.is_empty()
    }

    fn command(&mut self, command: Option<Command>) {
        let now = self.now();
        match command {
            None => self.commands.close(),
            Some(Command::Send { send, ticket }) => {
                let conversation = ticket.conversation.clone();
                if let Err((full, ticket)) = self.session.send(now, &conversation, *send, ticket) {
                    ticket.fail_or(Err(full.into()));
                }
            }
            Some(Command::Subscribe { conversation, from, reply }) => {
                let _ = reply.send(self.subscribe(&conversation, from));
            }
            Some(Command::Unsubscribe { conversation }) => self.session.unsubscribe(&conversation),
            Some(Command::Request { call, reply }) => {
                if matches!(&*call, v1::request::Call::SetView(view) if view.unread()) {
                    // An earlier read must not clear the mark.
                    self.gather();
                }
                if let Err((_, reply)) = self.session.request((*call).clone(), reply) {
                    // Those whose callers gave up hold places too.
                    self.session.forget_requests(|ticket| !ticket.is_closed());
                    if let Err((full, reply)) = self.session.request(*call, reply) {
                        let _ = reply.send(Reply::Full(full));
                    }
                }
            }
            // A word for this moment: without a connection there is nobody to hear it.
            Some(Command::Signal { signal }) => drop(self.session.signal(*signal)),
            Some(Command::OpenRoom { conversation, view_after, reply }) => {
                // A caller that has gone would never close it.
                if let Err(Ok(())) = reply.send(self.session.open_room(&conversation, view_after)) {
                    self.session.close_room(&conversation);
                }
            }
            Some(Command::CloseRoom(conversation)) => self.session.close_room(&conversation),
            Some(Command::Applaud(conversation, reaction)) => self.session.applaud(&conversation, reaction),
            Some(Command::ReadAgain(conversation)) => self.session.read_again(&conversation),
            Some(Command::Away(away)) => self.session.set_away(away),
            Some(Command::WatchPresence(request)) => self.session.watch_presence(*request),
            Some(Command::Reconnect) => self.leaving = self.shared.connection.lock().is_online(),
            Some(Command::Close { done }) => {
                self.closing = Some(done);
                self.gather_at = Some(Instant::now());
            }
        }
    }

    /// Starts a stream, now or with the next connection.
    pub(crate) fn subscribe(&mut self, conversation: &ConversationId, from: From) -> Result<(), Full> {
        let start = match from {
            From::Cursor => Start::After(self.store.delivered(conversation).unwrap_or_default()),
            From::Seq(seq) => Start::After(seq),
            From::Head => Start::Head,
        };
        self.session.subscribe(conversation, start)
    }

    /// Flushes cursor moves and syncs the store when they are due.
    fn housekeeping(&mut self) {
        let now = Instant::now();
        if self.gather_at.is_none() && (!self.counted.is_empty() || self.shared.has_moves()) {
            self.gather_at = Some(now + GATHER);
        }
        if self.gather_at.is_some_and(|at| at <= now) {
            self.gather();
        }
        if self.sync_at.is_some_and(|at| at <= now) {
            self.sync_at = None;
            if self.syncing.as_ref().is_some_and(|task| !task.is_finished()) {
                // A slow disk: what was saved since goes with the next one.
                self.sync_at = self.store.sync_interval().map(|interval| now + interval);
                return;
            }
            let (store, shared) = (Arc::clone(&self.store), Arc::clone(&self.shared));
            self.syncing = Some(tokio::task::spawn_blocking(move || {
                if let Err(error) = store.sync() {
                    shared.deliver(&mut vec![(Incoming::StoreFailed(error), 0)]);
                }
            }));
        }
    }

    /// Passes the batched cursor moves and send numbers to the session and the store.
    fn gather(&mut self) {
        self.gather_at = None;
        let now = self.now();
        let mut changes = Vec::new();
        for (conversation, (delivered, read)) in self.shared.take_moves() {
            let Ok(at) = self.session.move_cursors(now, &conversation, delivered, read) else { continue };
            if delivered > Seq(0) && at > Seq(0) {
                changes.push(Change::Delivered(conversation, at));
            }
        }
        for conversation in std::mem::take(&mut self.counted) {
            if let Some((last, done)) = self.session.send_position(&conversation) {
                changes.push(Change::Sends { conversation, last, done });
            }
        }
        if changes.is_empty() {
            return;
        }
        if let Err(error) = self.store.save(&changes) {
            self.batch.push((Incoming::StoreFailed(error), 0));
        }
        if let Some(interval) = self.store.sync_interval() {
            self.sync_at.get_or_insert(Instant::now() + interval);
        }
    }

    fn due(&self) -> Option<Instant> {
        [self.gather_at, self.sync_at].into_iter().flatten().min()
    }

    fn deadline(&self) -> Instant {
        let session = self.session.deadline().map(|ms| self.began + Duration::from_millis(ms));
        let vigil = self.next_probe().map(|at| self.began + Duration::from_millis(at));
        let due = [session, vigil, self.due()].into_iter().flatten().min();
        due.unwrap_or_else(|| Instant::now() + Duration::from_secs(3_600))
    }

    /// The session's clock, in ms.
    fn now(&self) -> u64 {
        self.began.elapsed().as_millis() as u64
    }

    /// Writes the pending cursor moves, and no other new frames, before a planned close.
    async fn last_words(&mut self, link: &mut Link, frames: &mut [Bytes; 1]) -> End {
        self.gather();
        let mut out = BytesMut::new();
        self.session.write_last_words(&mut out);
        let mut frames = [std::mem::take(&mut frames[0]), out.freeze()];
        // Bounded: a gateway that does not read must not hold up an end.
        let _ = tokio::time::timeout(Duration::from_secs(3), link.writer.write(&mut frames)).await;
        End::Closed
    }

    /// Fails all pending operations, then syncs and releases the store, and only then marks the client as closed.
    async fn end(mut self, refusal: Option<Refusal>) {
        if let Some(refusal) = refusal {
            if let Some(first) = self.first.take() {
                let _ = first.send(Err(ClientError::Ended(refusal.clone())));
            }
            let _ = self.shared.ended.set(refusal);
        }
        self.commands.close();
        #[cfg(feature = "store")]
        if let Some(tap) = &mut self.tap {
            Box::pin(tap.stop()).await;
        }
        self.gather();
        self.session.finish();
        let _ = self.outputs();
        while let Ok(command) = self.commands.try_recv() {
            self.turn_away(command);
        }
        if let Some(syncing) = self.syncing.take() {
            let _ = syncing.await;
        }
        if self.store.sync_interval().is_some() {
            let store = Arc::clone(&self.store);
            let synced = tokio::task::spawn_blocking(move || store.sync()).await;
            if let Ok(Err(error)) = synced {
                self.batch.push((Incoming::StoreFailed(error), 0));
            }
        }
        self.shared.deliver(&mut self.batch);
        #[cfg(feature = "store")]
        if let Some(tap) = self.tap.take() {
            Box::pin(tap.close()).await;
        }
        let Self { shared, store, closing, .. } = self;
        drop(store);
        shared.close();
        if let Some(done) = closing {
            let _ = done.send(());
        }
    }

    fn turn_away(&mut self, command: Command) {
        match command {
            Command::Send { ticket, .. } => self.abandon(ticket, false),
            Command::Request { reply, .. } => drop(reply.send(Reply::Lost { maybe_done: false })),
            Command::Close { done } => drop(done.send(())),
            // Their callers see that the answer never comes.
            Command::Subscribe { .. } | Command::Unsubscribe { .. } => {}
            Command::OpenRoom { .. } | Command::CloseRoom(_) | Command::Applaud(..) => {}
            Command::ReadAgain(_)
            | Command::Signal { .. }
            | Command::Reconnect
            | Command::Away(_)
            | Command::WatchPresence(_) => {}
        }
    }
}

#[cfg(test)]
mod tests;
