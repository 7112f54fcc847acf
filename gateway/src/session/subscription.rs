//! The `Subscribe` RPC: runs an ordinary session for a caller without a device, and decodes its frames into events. It
//! has the same guarantees as a device's session: no gaps, and bounded memory for a slow reader.

use std::{collections::VecDeque, sync::Arc};

use bytes::{BufMut, Bytes, BytesMut};
use futures_util::{Stream, stream};
use stentor_api::named;
use stentor_flow::limits;
use stentor_proto::{
    frame::{ClientFrame, ServerFrame, split},
    ids::{DeviceId, SessionNo},
    reason::Reason,
    v1::{self, Refusal, SubscribeRequest, SubscribeResponse},
};
use stentor_session::{client::credit_cost, server::Server};
use stentor_transport::{quic::piped, token::Caller};
use tokio::sync::mpsc;

use super::{Rates, Session};
use crate::{
    core::{Core, Who},
    inbox::Inbox,
};

/// Chunks between the session and the caller's stream, each way: what waits lies in the session's own bounded queue.
const CHUNKS: usize = 4;
/// The session gets credit for so many bytes at a time.
const CREDIT_BYTES: u64 = limits::SESSION_CREDIT_BYTES / 4;
/// The longest frame of a session: one event that is as large as any.
const MAX_FRAME_BYTES: usize = 2 * limits::MAX_BODY_BYTES;

/// Begins a stream of events. It ends with the refusal that ended it; dropping it ends the session.
pub(crate) fn subscribe(
    core: &Arc<Core>,
    caller: &Caller,
    request: &SubscribeRequest,
) -> Result<impl Stream<Item = Result<SubscribeResponse, Refusal>> + Send + use<>, Refusal> {
    if *core.refuses_devices.borrow() {
        return Err(Reason::Draining.refusal());
    }
    Reason::TooManySubscriptions.at_most("cursors", request.cursors.len(), limits::SESSION_SUBSCRIPTIONS, "entries")?;
    if request.with_contacts && !request.conversation.is_empty() {
        return Err(Reason::Malformed.with("`withContacts` and `conversation` cannot be combined"));
    }
    if core.metrics.sessions.get() >= core.config.limits.max_connections() as i64 {
        return Err(Reason::Overloaded.refusal());
    }
    // A name that no device has: nothing is kept for it.
    let device =
        DeviceId::new(format!("{:032x}", core.host.random::<u128>())).map_err(|_| Reason::Internal.refusal())?;
    let who = Who { app: caller.app.clone(), user: caller.user.clone(), device };
    let rates = Rates::open(core, &who, caller)?;
    let mut session = Session::new(core, who, greeted()?, Arc::new(Inbox::of(caller.clone())), rates);
    session.admin = caller.admin;
    session.with_deleted = request.with_deleted;
    session.with_erasures = request.with_erasures;
    session.with_read_moves = request.with_read_positions;
    if request.with_read_positions && !request.conversation.is_empty() && !caller.guest {
        session.watch_user();
    }
    session.resume_for_caller(request);
    let (output, frames) = mpsc::channel(CHUNKS);
    let (credit, input) = mpsc::channel(CHUNKS);
    let sessions = core.metrics.clone();
    tokio::spawn(async move {
        let (mut writer, mut reader) = piped(output, input);
        sessions.sessions.inc();
        session.run(&mut writer, &mut reader).await;
        sessions.sessions.dec();
        writer.finish().await;
    });
    let subscription = Subscription {
        app: caller.app.to_string(),
        only: !request.conversation.is_empty(),
        hints: Hints::new(caller, request),
        frames,
        credit,
        spent: 0,
        buffer: BytesMut::new(),
    };
    Ok(stream::unfold(Some(subscription), async |subscription: Option<Subscription>| {
        let mut subscription = subscription?;
        let told = subscription.next().await;
        let goes_on = told.is_ok();
        Some((told, goes_on.then_some(subscription)))
    }))
}

/// A session whose user has shown who he is.
fn greeted() -> Result<Server, Refusal> {
    let mut server = Server::default();
    server.frame(&ClientFrame::from(v1::Hello::default())).map_err(Reason::refusal)?;
    server.opened(SessionNo(0));
    Ok(server)
}

/// The caller's side of the session.
struct Subscription {
    app: String,
    /// One conversation: the stream ends with it.
    only: bool,
    hints: Hints,
    frames: mpsc::Receiver<Bytes>,
    credit: mpsc::Sender<Bytes>,
    /// Bytes of events for which the session has no credit back yet.
    spent: u64,
    buffer: BytesMut,
}

impl Subscription {
    async fn next(&mut self) -> Result<SubscribeResponse, Refusal> {
        loop {
            if let Some(hint) = self.hints.waiting.pop_front() {
                return Ok(hint);
            }
            let frame =
                split(&mut self.buffer, MAX_FRAME_BYTES).map_err(|bad| Reason::Internal.with(bad.to_string()))?;
            let Some((kind, message)) = frame else {
                let ended = || Reason::Unavailable.with("the stream broke off");
                self.buffer.put(self.frames.recv().await.ok_or_else(ended)?);
                continue;
            };
            let frame = ServerFrame::decode(kind, message).map_err(|bad| Reason::Internal.with(bad.to_string()))?;
            if let Some(told) = frame.map(|frame| self.tell(frame)).transpose()?.flatten() {
                return Ok(told);
            }
        }
    }

    fn tell(&mut self, frame: ServerFrame) -> Result<Option<SubscribeResponse>, Refusal> {
        let told = match frame {
            ServerFrame::Events(v1::Events { conversation, items }) => {
                self.give_credit(items.iter().map(credit_cost).sum());
                let events = named(&self.app, &conversation, &items)?;
                SubscribeResponse { conversation, events, ..Default::default() }
            }
            ServerFrame::ConversationState(v1::ConversationState { refusal: Some(refusal), .. }) if self.only => {
                return Err(refusal);
            }
            ServerFrame::ConversationState(state) => {
                let v1::ConversationState { conversation, refusal, after_seq, .. } = state;
                let after_seq = refusal.is_none().then_some(after_seq);
                SubscribeResponse { conversation, after_seq, refusal, ..Default::default() }
            }
            ServerFrame::ViewChanged(v1::ViewChanged { conversation, view }) => {
                SubscribeResponse { conversation, view, ..Default::default() }
            }
            ServerFrame::Expired(v1::Expired { conversation, first_seq }) => {
                SubscribeResponse { conversation, first_seq, ..Default::default() }
            }
            ServerFrame::ContactsChanged(changed) => {
                SubscribeResponse { contacts: Some(changed), ..Default::default() }
            }
            ServerFrame::UpToDate(_) => SubscribeResponse { up_to_date: true, ..Default::default() },
            ServerFrame::StreamsDelayed(delayed) => SubscribeResponse { delayed: Some(delayed), ..Default::default() },
            ServerFrame::GoAway(_) => return Err(Reason::Draining.refusal()),
            ServerFrame::Fatal(fatal) => return Err(fatal.refusal.unwrap_or_else(|| Reason::Internal.refusal())),
            other => {
                self.hints.take(other);
                return Ok(None);
            }
        };
        Ok(Some(told))
    }

    fn give_credit(&mut self, bytes: u64) {
        self.spent += bytes;
        // Without room there is credit on its way, and more of it goes with the next events.
        if self.spent >= CREDIT_BYTES
            && self.credit.try_send(ClientFrame::from(v1::Credit { bytes: self.spent }).to_bytes()).is_ok()
        {
            self.spent = 0;
        }
    }
}

/// Turns the frames that can be lost into responses, for a caller who has asked for them.
struct Hints {
    user: String,
    /// The only conversation of the stream; empty: all.
    conversation: String,
    with_read_positions: bool,
    with_signals: bool,
    /// The responses to the last frame.
    waiting: VecDeque<SubscribeResponse>,
}

impl Hints {
    fn new(caller: &Caller, request: &SubscribeRequest) -> Self {
        Self {
            user: caller.user.to_string(),
            conversation: request.conversation.clone(),
            with_read_positions: request.with_read_positions,
            with_signals: request.with_signals,
            waiting: VecDeque::new(),
        }
    }

    fn take(&mut self, frame: ServerFrame) {
        let of = |conversation: String| SubscribeResponse { conversation, ..Default::default() };
        match frame {
            ServerFrame::Signaled(signal) if self.with_signals => {
                let response = of(signal.conversation.clone());
                self.waiting.push_back(SubscribeResponse { signal: Some(signal), ..response });
            }
            ServerFrame::Received(v1::Received { conversation, mut positions }) if self.with_read_positions => {
                positions.retain(|position| position.user != self.user);
                if !positions.is_empty() {
                    self.waiting.push_back(SubscribeResponse { receipts: positions, ..of(conversation) });
                }
            }
            ServerFrame::CursorsMoved(moved) if self.with_read_positions => {
                for cursor in moved.read {
                    if self.conversation.is_empty() || cursor.conversation == self.conversation {
                        self.waiting.push_back(SubscribeResponse { read: cursor.seq, ..of(cursor.conversation) });
                    }
                }
            }
            _ => {}
        }
    }
}
