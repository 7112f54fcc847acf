//! The task of one device connection: reads frames, processes broker responses and writes frames, without blocking in
//! between. `stentor_session` decides (`server`, `delivery`) and this module carries it out. Memory per device is
//! bounded, and a slow device never delays another.

mod cursors;
mod greeting;
mod guests;
mod list;
mod outgoing;
mod presence;
mod profiles;
mod rates;
mod renewal;
mod requests;
mod rtc;
mod screening;
mod sends;
mod shared;
mod sign_in;
mod signals;
mod streams;
pub(crate) mod subscription;
mod viewers;

use std::{pin::pin, sync::Arc, time::Duration};

use futures_util::FutureExt;
use rand::RngExt;
use stentor_flow::limits;
use stentor_proto::{
    Bytes,
    frame::{BadFrame, ClientFrame},
    ids::ShardId,
    reason::Reason,
    v1::{self, Refusal},
};
use stentor_session::{
    lifetime::Lifetime,
    listing::Listing,
    server::{Credit, Cursors, Server},
    signals::Gate,
};
use stentor_transport::{
    admission::Admission,
    origins::Origins,
    quic::{FrameReader, FrameWriter, QuicConnection, QuicIncoming, ReadError, WriteError, webtransport::Browser},
    token::Caller,
};
use tokio::time::{sleep_until, timeout};

use crate::{
    core::{Core, Who},
    inbox::{Answer, Inbox, News, Purpose, Reply},
    sessions::SessionPlace,
    shard::Ticket,
};
use greeting::before_hello;
use outgoing::Outgoing;
use presence::{Here, Watched};
use profiles::WatchedProfiles;
use rates::Rates;
use requests::Waiting;
use streams::Streams;

/// Frames that are taken from one device before the brokers' news are looked at again.
const BURST_FRAMES: usize = 64;
/// Until the device opened its stream and said hello.
const HELLO_TIMEOUT: Duration = Duration::from_secs(10);
/// Chunks for which a session keeps room when it has nothing to write.
const IDLE_CHUNKS: usize = 4;

/// One connection of a session.
struct Session {
    core: Arc<Core>,
    inbox: Arc<Inbox>,
    /// Where conversations find the inbox.
    place: SessionPlace,
    who: Who,
    admin: bool,
    /// The longest frame that the device takes.
    frame_bytes: usize,
    /// It takes deleted messages as events without content.
    with_deleted: bool,
    /// It takes the notices of erased and expired events.
    with_erasures: bool,
    /// It reads event headers above 4 KiB.
    with_large_headers: bool,
    /// It takes the moves of the user's read cursors. Only on request: the same frame acknowledges a device's own moves.
    with_read_moves: bool,
    shared: Option<Box<shared::Shared>>,
    server: Server,
    credit: Credit,
    cursors: Cursors,
    /// When the user's shard hears next that the device is in use.
    use_due_ms: u64,
    out: Outgoing,
    streams: Streams,
    calls: Waiting,
    screening: screening::Screening,
    rates: Rates,
    /// Set if the app limits devices per kind: reads whether this one was signed out.
    sign_in: Option<Box<Listing>>,
    signals: Gate<signals::Passing>,
    in_calls: rtc::InCalls,
    /// The live rooms whose viewers it has asked for, oldest first, and whether its stream may skip there.
    watched_rooms: Vec<(stentor_proto::ids::ConversationId, bool)>,
    lifetime: Lifetime,
    /// A device that others see; callers without one are not seen.
    here: Option<Here>,
    watched: Watched,
    profiles: WatchedProfiles,
    /// Collected over a burst of frames, proposed together.
    proposals: Vec<(ShardId, Bytes, Ticket)>,
}

/// Serves one connection from its handshake to its end.
pub(crate) async fn serve(core: Arc<Core>, incoming: QuicIncoming, rules: Arc<(Origins, Admission)>) {
    let (origins, admission) = &*rules;
    let from = incoming.remote_address();
    let connection = match incoming.connect().await {
        Ok(connection) => connection,
        Err(error) => return tracing::debug!(%from, %error, "handshake failed"),
    };
    // Only the handshake proves the address.
    let Some(_permit) = admission.admit(from) else {
        core.metrics.refused_connections.inc();
        return connection.close(0, "this address has too many connections");
    };
    let metrics = core.metrics.clone();
    metrics.connections.inc();
    match Browser::of(&connection) {
        // Boxed, so that other devices keep no room for it.
        Some(browser) => Box::pin(serve_browser(core, browser, origins)).await,
        None => serve_connection(core, &connection).await,
    }
    metrics.connections.dec();
}

async fn serve_connection(core: Arc<Core>, connection: &QuicConnection) {
    let Some(Ok((mut writer, mut reader))) = Box::pin(before_hello(&core, connection.accept_stream())).await else {
        return connection.close(0, "no stream was opened");
    };
    let why = converse(&core, None, &mut writer, &mut reader).await;
    writer.finish().await;
    connection.close(0, why);
}

/// The same for a device that came by WebTransport.
async fn serve_browser(core: Arc<Core>, mut browser: Box<Browser>, origins: &Origins) {
    let Some(opened) = Box::pin(before_hello(&core, browser.open(origins, HELLO_TIMEOUT))).await else { return };
    let (mut writer, mut reader) = match opened {
        Ok(stream) => stream,
        Err(error) => return tracing::debug!(%error, "no WebTransport session began"),
    };
    let why = converse(&core, None, &mut writer, &mut reader).await;
    writer.finish().await;
    browser.close(why).await;
}

/// The same for a device that came by WebSocket.
pub(crate) async fn serve_frames(core: Arc<Core>, mut writer: FrameWriter, mut reader: FrameReader) {
    let Some(_socket) = core.websockets.admit(stentor_telemetry::file_limit()) else {
        core.metrics.refused_connections.inc();
        refuse(&mut writer, Reason::Overloaded.with("this gateway has no file descriptor for another WebSocket")).await;
        return writer.finish().await;
    };
    let metrics = core.metrics.clone();
    metrics.connections.inc();
    converse(&core, None, &mut writer, &mut reader).await;
    writer.finish().await;
    metrics.connections.dec();
}

/// The same for a device whose credential was checked already, so that its hello needs no token. The session is
/// [`shared`].
#[allow(clippy::manual_async_fn, reason = "an async fn would keep a second copy of its arguments")]
pub(crate) fn serve_caller(
    core: Arc<Core>,
    caller: Box<Caller>,
    (mut writer, mut reader): (FrameWriter, FrameReader),
) -> impl Future<Output = ()> {
    async move {
        converse(&core, Some(caller), &mut writer, &mut reader).await;
        Box::pin(writer.finish()).await;
    }
}

/// From the first frame to the last one; says why it was the last.
async fn converse(
    core: &Arc<Core>,
    caller: Option<Box<Caller>>,
    writer: &mut FrameWriter,
    reader: &mut FrameReader,
) -> &'static str {
    reader.set_max_frame_bytes(core.config.limits.max_frame_bytes);
    // Boxed, as the session is: a task keeps room for the largest state that it can be in, and nearly all of them only wait.
    match Box::pin(greeting::greet(core, caller, reader)).await {
        Ok(session) => {
            core.metrics.sessions.inc();
            Box::pin(session.run(writer, reader)).await;
            core.metrics.sessions.dec();
            "the session ended"
        }
        Err(refusal) => {
            core.metrics.fatals.inc();
            Box::pin(refuse(writer, refusal)).await;
            "the session was refused"
        }
    }
}

async fn refuse(writer: &mut FrameWriter, refusal: Refusal) {
    let fatal = v1::Fatal { refusal: Some(refusal) };
    let mut frames = [stentor_proto::frame::ServerFrame::from(fatal).to_bytes()];
    // The device may be gone; then there is nobody to tell.
    let _ = timeout(Duration::from_millis(limits::LAST_WORDS_MS), writer.write(&mut frames)).await;
}

impl Session {
    async fn run(mut self: Box<Self>, writer: &mut FrameWriter, reader: &mut FrameReader) {
        // A change wakes the inbox: waiting for the channel itself would take a lock that all sessions share.
        let mut draining = self.core.refuses_devices.subscribe();
        draining.mark_changed();
        let mut timer = pin!(sleep_until(self.core.instant(self.deadline_ms(self.core.now_ms()))));
        let (mut batch, mut writing) = (Vec::new(), false);
        loop {
            if draining.has_changed().unwrap_or(false) && *draining.borrow_and_update() {
                self.go_away();
            }
            self.settle();
            let Ok(busy) = self.write_at_once(writer, &mut batch, writing) else { break };
            writing = busy;
            let now_ms = self.core.now_ms();
            if self.lifetime.is_over(now_ms, busy) {
                break;
            }
            let deadline = self.core.instant(self.deadline_ms(now_ms));
            if deadline != timer.deadline() {
                timer.as_mut().reset(deadline);
            }
            let (wants_presence, wants_profiles) = (self.wants_presence(), self.wants_profiles());
            tokio::select! {
                // The writer goes on where it was when it is polled again: dropping this future loses nothing.
                result = writer.write(&mut batch), if busy => {
                    if result.is_err() {
                        break;
                    }
                    writing = false;
                    self.out.written();
                }
                frame = reader.next(), if self.wants_frames(now_ms) => self.frames(frame, reader),
                () = self.inbox.changed() => {}
                run = self.screening.next() => self.propose_screened(*run),
                done = self.calls.next() => self.call_done(done),
                (asked, told) = self.watched.next(), if wants_presence => self.presence_told(asked, told),
                users = self.profiles.next(), if wants_profiles => self.profiles_changed(&users),
                () = &mut timer => {}
            }
            let news = self.inbox.take();
            self.news(news);
            self.time();
        }
        self.leave();
    }

    /// Writes a batch if that needs no waiting, which saves a turn of the loop. True if something remains to be written.
    fn write_at_once(
        &mut self,
        writer: &mut FrameWriter,
        batch: &mut Vec<Bytes>,
        writing: bool,
    ) -> Result<bool, WriteError> {
        batch.retain(|chunk| !chunk.is_empty());
        if writing {
            return Ok(true);
        }
        self.out.fill(batch);
        if !batch.is_empty() {
            if writer.write(batch).now_or_never().transpose()?.is_none() {
                return Ok(true);
            }
            self.out.written();
            // There may be room for a page now.
            self.settle();
            batch.clear();
            self.out.fill(batch);
        }
        if batch.is_empty() {
            batch.shrink_to(IDLE_CHUNKS);
            writer.rest();
        }
        Ok(!batch.is_empty())
    }

    fn wants_frames(&self, now_ms: u64) -> bool {
        !self.lifetime.is_ending()
            && self.server.wants_frames(now_ms)
            && self.rates.paused_until_ms(now_ms).is_none()
            && self.out.bytes() < 2 * limits::SESSION_QUEUE_BYTES
    }

    /// Takes a frame and those that came with it.
    fn frames(&mut self, first: Result<Option<(u8, Bytes)>, ReadError>, reader: &mut FrameReader) {
        let mut next = Some(first);
        for _ in 0..BURST_FRAMES {
            let Some(frame) = next else { return };
            match frame {
                Ok(Some((kind, message))) => {
                    if let Err(refusal) = self.frame(kind, message) {
                        return self.fatal(refusal);
                    }
                }
                Ok(None) | Err(ReadError::Connection(_) | ReadError::Abandoned(_)) => return self.end(),
                Err(error) => return self.fatal(bad_frame(&error)),
            }
            next = if self.wants_frames(self.core.now_ms()) { reader.next().now_or_never() } else { None };
        }
        // What is left comes with the next turn, after the brokers' news.
        if let Some(Ok(Some((kind, message)))) = next
            && let Err(refusal) = self.frame(kind, message)
        {
            self.fatal(refusal);
        }
    }

    fn frame(&mut self, kind: u8, message: Bytes) -> Result<(), Refusal> {
        let frame_bytes = message.len();
        stentor_transport::lists::check_frame(kind, &message)?;
        let frame = ClientFrame::decode(kind, message).map_err(|bad| bad_frame(&bad.into()))?;
        let Some(frame) = frame else { return Ok(()) };
        self.core.metrics.device_frame(&frame);
        self.server.frame(&frame).map_err(Reason::refusal)?;
        let frame = if self.is_guest() { self.filter_guest_frame(frame)? } else { Some(frame) };
        let Some(frame) = frame else { return Ok(()) };
        self.note_activity(&frame);
        match frame {
            // `Server::frame` lets a second one never through.
            ClientFrame::Hello(_) => {}
            ClientFrame::Resume(resume) => self.resume(resume),
            ClientFrame::Subscribe(subscribe) => self.subscribe(&subscribe),
            ClientFrame::Unsubscribe(unsubscribe) => self.unsubscribe(&unsubscribe.conversation),
            ClientFrame::Send(send) => self.send(send, frame_bytes),
            ClientFrame::SendRun(run) => self.send_run(run)?,
            ClientFrame::MoveCursors(moves) => self.move_cursors(&moves),
            ClientFrame::Credit(credit) => self.credit.add(credit.bytes),
            ClientFrame::Ping(ping) => self.out.push(v1::Pong { token: ping.token }),
            ClientFrame::Request(request) => {
                self.check_length(&request, frame_bytes + 1)?;
                self.call(request);
            }
            ClientFrame::Signal(signal) => self.signal(signal),
            ClientFrame::WatchRoom(watch) => self.watch_room(&watch),
            ClientFrame::Applaud(applaud) => self.applaud(&applaud),
            // It has been noted.
            ClientFrame::Activity(_) => {}
        }
        Ok(())
    }

    fn news(&mut self, news: News) {
        // What begins streams comes last: one that ended before it may have had the place that another begins with.
        let (begins, answers): (Vec<_>, Vec<_>) = news.answers.into_iter().partition(|a| a.purpose.begins_streams());
        answers.into_iter().for_each(|answer| self.answer(answer));
        let (early, late) = news.hints.split_at(news.hints.iter().take_while(|hint| hint.is_early).count());
        early.iter().for_each(|hint| self.hint_came(hint.place, &hint.frame));
        news.pushes.iter().for_each(|(place, push)| self.live(*place, push));
        news.heads.iter().for_each(|(&place, &head)| self.head(place, head));
        news.refused.into_iter().for_each(|(place, refusal)| self.place_refused(place, refusal));
        late.iter().for_each(|hint| self.hint_came(hint.place, &hint.frame));
        news.addressed.into_iter().for_each(|(place, frame)| self.addressed_signal_came(place, frame));
        begins.into_iter().for_each(|answer| self.answer(answer));
        self.begin_again();
        if news.superseded {
            self.fatal(Reason::SessionSuperseded.refusal());
        }
        if let Some(why) = news.disowned {
            self.fatal(*why);
        }
    }

    fn answer(&mut self, answer: Answer) {
        let Answer { purpose, result } = answer;
        match purpose {
            // Whoever asked has the answer.
            Purpose::Alone | Purpose::Gap | Purpose::Traced(_) | Purpose::Deferred { .. } => {}
            Purpose::Sends { shard, conversation, send_no, count, invalid, since } => {
                self.core.metrics.send_seconds.observe_for(since.elapsed(), count);
                self.trace_sends(&conversation, &result, since);
                self.sends_answered(shard, conversation, send_no, count, &invalid, result);
            }
            Purpose::Cursors { moves, .. } => self.cursors_answered(moves, result),
            Purpose::CursorHeads { moves } => self.cursor_heads(moves, result),
            Purpose::Pull { stream } => self.page(stream, result),
            Purpose::Start { shard, streams } => self.heads(shard, streams, result),
            Purpose::Conversations => self.conversations(result),
            Purpose::SignIn => self.sign_in_answered(result),
            Purpose::Signals { conversation } => self.rights_answered(&conversation, result),
        }
    }

    /// Carries out what was collected: proposals, questions, pages for which there is room.
    fn settle(&mut self) {
        if !self.proposals.is_empty() {
            self.core.propose(&mut self.proposals);
        }
        if !self.lifetime.is_ending() {
            self.rest_streams();
            self.ask_deferred_page();
            self.ask_heads();
            self.grant_pulls();
        }
    }

    fn deadline_ms(&self, now_ms: u64) -> u64 {
        let room_at_ms = self.server.room_at_ms(now_ms);
        let activity = self.activity_due_ms();
        let dates = [self.cursors.due_ms(), self.streams.due_ms(), room_at_ms, activity, Some(self.use_due_ms)];
        let limits = [self.rates.paused_until_ms(now_ms), self.sign_in_due_ms()];
        dates.into_iter().chain(limits).flatten().fold(self.lifetime.due_ms(), u64::min)
    }

    fn time(&mut self) {
        let now_ms = self.core.now_ms();
        if self.cursors.due_ms().is_some_and(|due| due <= now_ms) {
            self.flush_cursors();
        }
        if self.use_due_ms <= now_ms {
            self.use_due_ms = next_use_ms(&self.core);
            self.tell_use();
        }
        self.activity_time(now_ms);
        self.retry_streams(now_ms);
        self.retry_sign_in(now_ms);
        if let Some(reason) = self.lifetime.time(now_ms, self.core.wall_ms()) {
            self.fatal(reason.refusal());
        }
    }

    fn go_away(&mut self) {
        let within_ms = self.core.drain_ms();
        let gateways = self.core.other_gateways();
        self.out.push(v1::GoAway { reason: Reason::Draining.code().into(), within_ms, gateways });
        // Those that stay to the end are not all cut in the same moment.
        let jitter_ms = self.core.host.rng().random_range(0..=u64::from(within_ms) / 4);
        self.lifetime.drain(self.core.now_ms() + u64::from(within_ms) + jitter_ms);
    }

    fn fatal(&mut self, refusal: Refusal) {
        self.leave_calls_for(&refusal);
        if !self.lifetime.is_ending() {
            self.core.metrics.fatals.inc();
            tracing::debug!(user = %self.who.user, device = %self.who.device, reason = refusal.reason, "session ends");
            self.out.push(v1::Fatal { refusal: Some(refusal) });
            self.end();
        }
    }

    fn end(&mut self) {
        self.server.end();
        self.lifetime.end(self.core.now_ms());
    }

    fn leave(&mut self) {
        self.end();
        self.flush_cursors();
        self.settle();
        self.inbox.close();
        self.disappear();
        self.end_streams();
        self.core.leave(&self.who, &self.inbox);
        self.core.places.leave(self.place);
    }

    fn ticket(&self, purpose: Purpose) -> Ticket {
        Ticket { inbox: self.inbox.clone(), purpose }
    }

    /// Queues a command for the shard of `target`. False when there is no placement that has it.
    fn propose(&mut self, target: &str, command: &stentor_proto::internal::Command, purpose: Purpose) {
        match self.core.shard_of(&self.who.app, target) {
            Ok(shard) => self.propose_to(shard, command, purpose),
            Err(reason) => self.ticket(purpose).answer(Err(reason.refusal())),
        }
    }

    fn propose_to(&mut self, shard: ShardId, command: &stentor_proto::internal::Command, purpose: Purpose) {
        let ticket = self.ticket(purpose);
        self.proposals.push((shard, stentor_engine::command::encode(command), ticket));
    }
}

/// Drawn, so that those who came together do not write together, and who reconnects often writes no more than others.
fn next_use_ms(core: &Core) -> u64 {
    core.now_ms() + core.host.rng().random_range(0..=limits::DEVICE_USE_MS)
}

/// What a device hears of bytes that are no frame.
fn bad_frame(error: &ReadError) -> Refusal {
    let reason = match error {
        ReadError::BadFrame(BadFrame::TooLarge { .. }) => Reason::FrameTooLarge,
        ReadError::BadFrame(BadFrame::UnknownKind(_)) => Reason::UnexpectedFrame,
        ReadError::BadFrame(_) => Reason::Malformed,
        ReadError::Overloaded => Reason::Overloaded,
        // A WebSocket that times out within a frame ends like this, and its client is not at fault.
        ReadError::CutShort | ReadError::Abandoned(_) | ReadError::Connection(_) => Reason::Unavailable,
    };
    reason.with(error.to_string())
}

/// An answer that is not of the kind that was asked for: the broker's fault.
fn unexpected(result: Result<Reply, Refusal>) -> Refusal {
    result.err().unwrap_or_else(|| Reason::Internal.refusal())
}
