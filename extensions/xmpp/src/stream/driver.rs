//! Runs a bound session in one task: the client's stream, the handlers, and the frames of the device session.
//!
//! It cannot deadlock: a handler waits only for the gateway or for the socket to take output. The gateway's frames are read
//! whenever the socket keeps up, and output never waits for anything that the client sends.

mod elements;
mod ending;

use std::{
    collections::VecDeque,
    future::poll_fn,
    mem,
    sync::Arc,
    task::{Context, Poll},
};

use futures_util::{FutureExt, future::BoxFuture};
use stentor_proto::{reason::Reason, v1::Refusal};
use stentor_session::client::Output;
use tokio::{sync::oneshot, task::coop};

use self::ending::{DRAIN_TIMEOUT_MS, Ending};
use super::{
    SM, Stream,
    acks::{Acks, MAX_KEPT_BYTES},
    error::{End, StreamCondition},
    failed,
    inbound::Inbound,
    link::Link,
    resources::{Phase, Resource},
    server::{Claim, Count, Credential, Server},
    tasks::Tasks,
};
use crate::{
    contacts, dispatch,
    error::StanzaError,
    ns,
    session::{Outgoing, Session},
    xml::Element,
};

/// No more output is produced while this much is unwritten.
const MAX_UNFLUSHED_BYTES: usize = 64 * 1024;
/// While the client does not keep up, frames are read until this many updates wait.
const STALLED_UPDATES: usize = 64;
/// Stanzas or updates in a row, and rounds before other tasks get their turn.
const BURST: usize = 256;
const ROUNDS: usize = 8;
/// The least time between two requests for a confirmation.
const PROBE_INTERVAL_MS: u64 = 100;
/// A silent client is probed after this. HTTP proxies often close a connection after 60 s.
const KEEPALIVE_MS: u64 = 120_000;
const WEBSOCKET_KEEPALIVE_MS: u64 = 45_000;
const KEEPALIVE_TIMEOUT_MS: u64 = 60_000;
/// The id of a ping is this, followed by the number of stanzas before it.
const PING_PREFIX: &str = "stentor-ack-";

enum State {
    Attached(Box<Stream>),
    /// The connection is lost, and the session waits for a resumption until this time.
    Detached(u64),
    /// A new connection takes the session when its stanzas are done.
    Claimed(Claim),
}

/// Why the session's task stops.
enum Exit {
    End(End),
    HandOver,
}

impl From<Refusal> for Exit {
    fn from(refusal: Refusal) -> Self {
        Self::End(refusal.into())
    }
}

#[derive(Default)]
struct Times {
    heard_ms: u64,
    probed_ms: u64,
    /// The stanzas before the last probe. A client that miscounts is not asked about them again and again.
    probed_count: u64,
    /// A probe has had no response yet.
    is_probing: bool,
    /// The client counts as gone if it stays silent until then.
    timeout_ms: Option<u64>,
    /// A write has failed, and the rest of the input is read until then.
    drained_ms: Option<u64>,
}

pub(super) struct Driver {
    server: Arc<Server>,
    session: Arc<Session>,
    link: Link,
    state: State,
    inbound: Inbound,
    /// The handler of the current update, with the update's credit.
    update: Option<(BoxFuture<'static, Result<(), StanzaError>>, u64)>,
    tasks: Tasks,
    acks: Acks,
    is_managed: bool,
    resumption: Option<Resumption>,
    /// It outlives `resumption`.
    resumption_id: Option<u128>,
    credential: Credential,
    resource: Resource,
    ending: Option<Box<Ending>>,
    /// Closes the stream of a session that has not finished in time.
    closing: Option<BoxFuture<'static, ()>>,
    times: Times,
    timer: Option<(u64, BoxFuture<'static, ()>)>,
}

/// A session's entry among the resumable ones.
struct Resumption {
    server: Arc<Server>,
    key: (u128, Credential),
    claims: Option<oneshot::Receiver<Claim>>,
}

impl Resumption {
    fn offer(&mut self) -> String {
        let (sender, claims) = oneshot::channel();
        self.server.resumable.lock().insert(self.key, sender);
        self.claims = Some(claims);
        format!("{:032x}", self.key.0)
    }
}

impl Drop for Resumption {
    fn drop(&mut self) {
        self.server.resumable.lock().remove(&self.key);
    }
}

impl Driver {
    pub(super) fn new(
        server: Arc<Server>,
        session: Session,
        link: Link,
        credential: Credential,
        resource: Resource,
    ) -> Box<Self> {
        let session = Arc::new(session);
        Box::new(Self {
            server,
            tasks: Tasks::new(session.clone()),
            session,
            link,
            state: State::Detached(0),
            inbound: Inbound::default(),
            update: None,
            acks: Acks::default(),
            is_managed: false,
            resumption: None,
            resumption_id: None,
            credential,
            resource,
            ending: None,
            closing: None,
            times: Times::default(),
            timer: None,
        })
    }

    pub(super) fn attach(&mut self, stream: Box<Stream>) {
        self.state = State::Attached(stream);
        self.resource.set_phase(Phase::Connected);
        self.times = Times { heard_ms: self.server.environment.now_ms(), ..Times::default() };
    }

    /// Answers a `<resume/>` whose client has handled `count` stanzas. False: the session cannot go on.
    pub(super) fn resume(&mut self, stream: &mut Stream, count: u32) -> Result<bool, End> {
        let (is_current, handled) = (self.acks.acknowledge(count)?, self.inbound.handled_count().to_string());
        self.move_cursors();
        let (Some(stanzas), Some(resumption), true) = (self.acks.unconfirmed(), &mut self.resumption, is_current)
        else {
            stream.send(&failed("item-not-found").with("h", handled));
            return Ok(false);
        };
        stream.send(&Element::new("resumed", SM).with("previd", resumption.offer()).with("h", handled));
        stanzas.for_each(|text| stream.write(|out| out.push_str(text)));
        contacts::set_inactive(&self.session, false);
        self.server.gateway.count(Count::Resumption);
        Ok(true)
    }

    pub(super) async fn run(mut self: Box<Self>) {
        let end = match poll_fn(|context| self.poll(context)).await {
            Exit::End(end) => end,
            Exit::HandOver => {
                let State::Claimed(claim) = mem::replace(&mut self.state, State::Detached(0)) else { return };
                let Err(unclaimed) = claim.send(self) else { return };
                self = unclaimed;
                End::Lost
            }
        };
        self.close(end).await;
    }

    fn poll(&mut self, context: &mut Context<'_>) -> Poll<Exit> {
        for _ in 0..ROUNDS {
            let now_ms = self.server.environment.now_ms();
            let has_progressed = match self.round(context, now_ms) {
                Ok(has_progressed) => has_progressed,
                Err(exit) => return Poll::Ready(exit),
            };
            if !has_progressed && self.poll_timer(context, now_ms).is_pending() {
                if self.link.updates.is_empty() {
                    self.link.updates = VecDeque::new();
                }
                return Poll::Pending;
            }
        }
        context.waker().wake_by_ref();
        Poll::Pending
    }

    /// Gives each part a turn. True if another round may find more to do.
    fn round(&mut self, context: &mut Context<'_>, now_ms: u64) -> Result<bool, Exit> {
        self.poll_claim(context);
        if self.resource.poll_replaced(context) {
            self.dismiss(Reason::SessionSuperseded.refusal().into(), now_ms);
        }
        if mem::take(&mut self.link.must_leave) {
            self.dismiss(Reason::Draining.refusal().into(), now_ms);
        }
        self.closing.take_if(|closing| closing.poll_unpin(context).is_ready());
        let mut has_progressed = self.read_frames(context, now_ms)?;
        has_progressed |= self.inbound.poll(context, &self.session);
        has_progressed |= self.take_outgoing();
        has_progressed |= self.read_stream(context, now_ms);
        has_progressed |= self.run_updates(context, now_ms);
        has_progressed |= self.tasks.poll(context);
        has_progressed |= self.take_outgoing();
        self.move_cursors();
        if let Some(exit) = self.exit(context, now_ms) {
            return Err(exit);
        }
        {
            let mut device = self.session.device.lock();
            has_progressed |= self.link.write(context, &mut device, now_ms);
            has_progressed |= self.link.sort_outputs(&mut device)?;
        }
        Ok(self.write_stream(context, now_ms) || has_progressed)
    }

    fn poll_claim(&mut self, context: &mut Context<'_>) {
        let Some(resumption) = &mut self.resumption else { return };
        if let Some(Poll::Ready(claim)) = resumption.claims.as_mut().map(|claims| claims.poll_unpin(context)) {
            resumption.claims = None;
            // The old connection is dropped without a word: its client has left it.
            claim.into_iter().for_each(|claim| self.state = State::Claimed(claim));
        }
    }

    /// Whether there is room for more output.
    fn keeps_up(&self) -> bool {
        match &self.state {
            State::Attached(stream) => stream.unflushed_bytes < MAX_UNFLUSHED_BYTES,
            State::Detached(_) => self.ending.is_some() || self.acks.kept_bytes() < MAX_KEPT_BYTES / 4,
            State::Claimed(_) => true,
        }
    }

    fn read_frames(&mut self, context: &mut Context<'_>, now_ms: u64) -> Result<bool, Refusal> {
        let is_stalled = !self.keeps_up() && self.link.updates.len() >= STALLED_UPDATES;
        let mut device = self.session.device.lock();
        device.tick(now_ms).map_err(|violation| Reason::Internal.with(violation.to_string()))?;
        let has_read = !is_stalled && self.link.read(context, &mut device, now_ms)?;
        Ok(self.link.sort_outputs(&mut device)? || has_read)
    }

    fn read_stream(&mut self, context: &mut Context<'_>, now_ms: u64) -> bool {
        for count in 0..BURST {
            let has_room =
                self.keeps_up() && self.inbound.has_room() && self.ending.as_ref().is_none_or(|it| it.is_reading);
            let State::Attached(stream) = &mut self.state else { return count > 0 };
            let event = if has_room { stream.poll_event(context) } else { Poll::Pending };
            // A client that is not read is not silent.
            if mem::take(&mut stream.has_heard) || !has_room {
                (self.times.heard_ms, self.times.timeout_ms) = (now_ms, None);
            }
            let Poll::Ready(event) = event else {
                // Without a budget, tokio lets every read wait.
                if let Some(ending) = self.ending.as_mut().filter(|_| has_room && coop::has_budget_remaining()) {
                    ending.is_reading = false;
                }
                return count > 0;
            };
            if let Err(end) = event.and_then(super::element_of).and_then(|it| self.element(context, it)) {
                self.end(end, now_ms);
            }
            self.take_outgoing();
        }
        true
    }

    fn run_updates(&mut self, context: &mut Context<'_>, now_ms: u64) -> bool {
        for count in 0..BURST {
            if self.update.is_none() && self.keeps_up() {
                self.update = self.link.updates.pop_front().map(|update| {
                    let credit_bytes = if let Output::Step { credit_bytes, .. } = update { credit_bytes } else { 0 };
                    let session = self.session.clone();
                    (async move { dispatch::update(&session, update).await }.boxed(), credit_bytes)
                });
            }
            let Some((handler, credit_bytes)) = &mut self.update else { return count > 0 };
            let Poll::Ready(result) = handler.poll_unpin(context) else { return count > 0 };
            self.session.device.lock().consumed(*credit_bytes);
            self.update = None;
            if let Err(error) = result {
                // The update is lost, so no cursor may pass it.
                self.session.abandon();
                self.dismiss(StreamCondition::InternalServerError.with(error.text).into(), now_ms);
            }
            self.take_outgoing();
        }
        true
    }

    /// Acknowledgements follow the queued stanzas, among which are the errors for the stanzas that they count.
    fn take_outgoing(&mut self) -> bool {
        if !self.keeps_up() {
            return false;
        }
        let mut has_progressed = self.send_outgoing();
        while self.inbound.take_request() {
            self.acknowledge();
            has_progressed = true;
        }
        has_progressed
    }

    fn send_outgoing(&mut self) -> bool {
        let outgoing = mem::take(&mut *self.session.outgoing.lock());
        if outgoing.is_empty() {
            return false;
        }
        for item in outgoing {
            match item {
                Outgoing::Stanza(stanza) => self.send_stanza(&stanza),
                Outgoing::Delivered(conversation, seq) => self.acks.push_cursor(conversation, seq),
            }
        }
        self.session.drained.notify_waiters();
        true
    }

    fn acknowledge(&mut self) {
        self.send(&Element::new("a", SM).with("h", self.inbound.handled_count().to_string()));
    }

    fn send_stanza(&mut self, stanza: &Element) {
        self.server.gateway.count(Count::StanzaOut);
        let mut kept = None;
        let mut write = |out: &mut String| {
            let start = out.len();
            stanza.write("", out);
            kept = self.resumption.as_ref().and(out.get(start..)).map(Box::from);
        };
        match &mut self.state {
            State::Attached(stream) => stream.write(write),
            _ => write(&mut String::new()),
        }
        self.acks.push(kept, stanza.name == "message");
    }

    /// Sends an element that is not a stanza.
    fn send(&mut self, element: &Element) {
        if let State::Attached(stream) = &mut self.state {
            stream.send(element);
        }
    }

    fn move_cursors(&mut self) {
        while let Some((conversation, seq)) = self.acks.released() {
            let now_ms = self.server.environment.now_ms();
            // A cursor that finds no room stays behind, which only repeats messages.
            let _ = self.session.device.lock().move_cursors(now_ms, &conversation, seq, Default::default());
        }
    }

    /// True if that has made room for more.
    fn write_stream(&mut self, context: &mut Context<'_>, now_ms: u64) -> bool {
        if self.times.timeout_ms.take_if(|at| *at <= now_ms).is_some() {
            let silent = StreamCondition::ConnectionTimeout.with("the client does not answer");
            self.end(if self.resumption.is_some() { End::Lost } else { silent.into() }, now_ms);
            return true;
        }
        if self.times.drained_ms.take_if(|at| *at <= now_ms).is_some() && matches!(self.state, State::Attached(_)) {
            self.end(End::Lost, now_ms);
            return true;
        }
        if self.keepalive_ms().is_some_and(|at| at <= now_ms) {
            self.times.timeout_ms = Some(now_ms + KEEPALIVE_TIMEOUT_MS);
            self.probe(now_ms);
        } else if self.confirmation_ms().is_some_and(|at| at <= now_ms) {
            self.probe(now_ms);
        }
        let kept_up = self.keeps_up();
        let State::Attached(stream) = &mut self.state else { return false };
        if stream.poll_flush(context).is_ready() && stream.is_gone {
            self.times.drained_ms.get_or_insert(now_ms + DRAIN_TIMEOUT_MS);
            if self.resumption.is_none() {
                self.session.abandon();
            }
        }
        !kept_up && self.keeps_up()
    }

    /// Asks the client to confirm what it was sent.
    fn probe(&mut self, now_ms: u64) {
        (self.times.probed_ms, self.times.is_probing) = (now_ms, true);
        // A ping counts itself.
        self.times.probed_count = self.acks.sent() + u64::from(!self.is_managed);
        if self.is_managed {
            return self.send(&Element::new("r", SM));
        }
        let ping =
            Element::client("iq").with("type", "get").with("id", format!("{PING_PREFIX}{}", self.times.probed_count));
        let ping = ping.with("from", &self.session.domain.name).with("to", &self.session.full_jid);
        // Debian 12's go-sendxmpp crashes at a ping, and answers a query.
        let is_sendxmpp = self.resource.requested.starts_with("go-sendxmpp");
        let (name, ns) = if is_sendxmpp { ("query", ns::DISCO_INFO) } else { ("ping", ns::PING) };
        self.send_stanza(&ping.with_child(Element::new(name, ns)));
    }

    fn open_stream(&self) -> Option<&Stream> {
        if let (State::Attached(stream), None) = (&self.state, &self.ending) { Some(stream) } else { None }
    }

    fn keepalive_ms(&self) -> Option<u64> {
        let stream = self.open_stream().filter(|_| self.times.timeout_ms.is_none())?;
        Some(self.times.heard_ms + if stream.socket.is_websocket() { WEBSOCKET_KEEPALIVE_MS } else { KEEPALIVE_MS })
    }

    fn confirmation_ms(&self) -> Option<u64> {
        let has_news = self.acks.is_waiting() && self.acks.sent() > self.times.probed_count;
        self.open_stream().filter(|_| has_news && !self.times.is_probing)?;
        Some(self.times.probed_ms + PROBE_INTERVAL_MS)
    }

    /// A timer that is early is kept: replacing it at each stanza would cost more than its one needless round.
    fn poll_timer(&mut self, context: &mut Context<'_>, now_ms: u64) -> Poll<()> {
        // What is due in the device session cannot be written to a full pipe, which wakes this task when it has room.
        let device = self.session.device.lock().deadline().filter(|_| !self.link.is_blocked());
        let (ending, timeout) = (self.ending.as_deref().map(Ending::due_ms), self.times.timeout_ms);
        let state = match self.state {
            State::Detached(until_ms) => ending.is_none().then_some(until_ms),
            _ => None,
        };
        let deadlines =
            [device, ending, timeout, self.times.drained_ms, state, self.keepalive_ms(), self.confirmation_ms()];
        let deadline = deadlines.into_iter().flatten().fold(now_ms + KEEPALIVE_MS, u64::min);
        let mut timer = self
            .timer
            .take()
            .filter(|(at, _)| *at <= deadline)
            .unwrap_or_else(|| (deadline, self.server.environment.sleep(deadline.saturating_sub(now_ms).max(1))));
        let fired = timer.1.poll_unpin(context);
        self.timer = fired.is_pending().then_some(timer);
        fired
    }
}
