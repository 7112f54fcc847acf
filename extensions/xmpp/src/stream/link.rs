//! Carries frames between the device's side of a session and the gateway's side, which runs in the same process.

use std::{
    collections::VecDeque,
    task::{Context, Poll},
};

use bytes::{Bytes, BytesMut};
use stentor_flow::limits;
use stentor_proto::{
    frame::{self, ServerFrame},
    reason::Reason,
    v1::{self, Refusal},
};
use stentor_session::client::{Config, Output, SendAnswer};
use tokio::sync::mpsc::{self, OwnedPermit, error::SendError, error::TrySendError};

use super::server::Pipe;
use crate::{
    dispatch::Update,
    session::{Device, Environment},
};

/// A pipe needs no pings and no timeouts, and it is left unread while the client is slow.
const NEVER_MS: u64 = 1 << 48;
/// The kind of `ServerFrame::Fatal`, whose reason the device session does not always keep.
const FATAL_KIND: u8 = 73;
const CHUNK_BYTES: usize = 64 * 1024;
/// Above this many queued updates, signals are dropped.
const BUSY_UPDATES: usize = 4_096;
/// Room for the state of every conversation, and for all events within the credit.
const MAX_UPDATES: usize = 4 * limits::SESSION_SUBSCRIPTIONS;

type Reservation = futures_util::future::BoxFuture<'static, Result<OwnedPermit<Bytes>, SendError<()>>>;

pub(super) struct Link {
    sender: mpsc::Sender<Bytes>,
    receiver: mpsc::Receiver<Bytes>,
    /// Frames that wait for room in the pipe.
    blocked: Option<(Bytes, Reservation)>,
    /// The outputs for the handlers, in order.
    pub(super) updates: VecDeque<Update>,
    is_draining: bool,
    /// The gateway is draining, and this session's moment to leave has come.
    pub(super) must_leave: bool,
}

impl Link {
    /// Says hello, and waits for the welcome.
    pub(super) async fn open(
        (sender, receiver): Pipe,
        environment: &dyn Environment,
    ) -> Result<(Self, Device, v1::Welcome), Refusal> {
        let config = Config {
            agent: "xmpp".into(),
            only_listed: false,
            with_contacts: true,
            ping_idle_ms: NEVER_MS,
            ping_busy_ms: NEVER_MS,
            silent_ms: NEVER_MS,
            answer_ms: NEVER_MS,
            ..Config::default()
        };
        let mut device = Device::new(config, environment.random() as u64);
        device.connected(environment.now_ms(), "", &environment.random().to_le_bytes());
        let updates = VecDeque::new();
        let mut link = Self { sender, receiver, blocked: None, updates, is_draining: false, must_leave: false };
        let mut hello = BytesMut::new();
        device.write_frames(environment.now_ms(), &mut hello, CHUNK_BYTES);
        // A session that has ended leaves its reason in the receiver.
        let _ = link.sender.send(hello.freeze()).await;
        let chunk = link.receiver.recv().await.ok_or_else(|| link.ended())?;
        handle(&mut device, environment.now_ms(), chunk)?;
        match device.poll() {
            Some(Output::Welcome(welcome)) => Ok((link, device, welcome)),
            _ => Err(Reason::Internal.with("the session began without a welcome")),
        }
    }

    fn ended(&self) -> Refusal {
        if self.is_draining { Reason::Draining.refusal() } else { Reason::Unavailable.with("the session has ended") }
    }

    /// Hands the frames that have come to `device`. True if there were any.
    pub(super) fn read(
        &mut self,
        context: &mut Context<'_>,
        device: &mut Device,
        now_ms: u64,
    ) -> Result<bool, Refusal> {
        let Poll::Ready(chunk) = self.receiver.poll_recv(context) else { return Ok(false) };
        handle(device, now_ms, chunk.ok_or_else(|| self.ended())?)?;
        for _ in 0..self.receiver.len() {
            let Ok(chunk) = self.receiver.try_recv() else { break };
            handle(device, now_ms, chunk)?;
        }
        Ok(true)
    }

    /// Resolves tickets at once, since a handler may wait for them, and queues the other outputs. True if there were any.
    pub(super) fn sort_outputs(&mut self, device: &mut Device) -> Result<bool, Refusal> {
        let mut has_outputs = false;
        while let Some(output) = device.poll() {
            has_outputs = true;
            let update = self.sort(output);
            self.updates.extend(update);
        }
        if self.updates.len() > MAX_UPDATES {
            return Err(Reason::Overloaded.with("the session cannot keep up with its updates"));
        }
        Ok(has_outputs)
    }

    fn sort(&mut self, output: Output<SendTicket, CallTicket>) -> Option<Update> {
        use Output::*;
        match output {
            Step { conversation, step, credit_bytes } => return Some(Step { conversation, step, credit_bytes }),
            State { conversation, head, delivered, read } => {
                return Some(State { conversation, head, delivered, read });
            }
            UpToDate => return Some(UpToDate),
            Ended { conversation, refusal } => return Some(Ended { conversation, refusal }),
            CursorsMoved(moved) => return Some(CursorsMoved(moved)),
            Signaled { conversation, signaled } if self.updates.len() < BUSY_UPDATES => {
                return Some(Signaled { conversation, signaled });
            }
            SignalRefused { conversation, id, refusal } => return Some(SignalRefused { conversation, id, refusal }),
            Received { conversation, positions } => return Some(Received { conversation, positions }),
            ViewChanged { conversation, view } => return Some(ViewChanged { conversation, view }),
            Expired { conversation, first } => return Some(Expired { conversation, first }),
            Presence(users) => return Some(Presence(users)),
            PresenceEnded(refusal) => return Some(PresenceEnded(refusal)),
            Profiles(users) => return Some(Profiles(users)),
            Contacts(versions) => return Some(Contacts(versions)),
            Answered { ticket, answer } => drop(ticket.send(answer)),
            Response { ticket, result } => drop(ticket.send(result)),
            Gateways(_) => self.is_draining = true,
            GoAway => self.must_leave = true,
            // A dropped ticket tells its handler that the outcome is unknown.
            Abandoned { .. } | Lost { .. } | Signaled { .. } | Welcome(_) | Delayed(_) | Leave | Final(_) => {}
            // An XMPP session opens no live room, and skips no history.
            Viewed { .. } | Skipped { .. } | HistorySkipped { .. } | Viewers { .. } => {}
        }
        None
    }

    /// Passes the frames of `device` on, as far as the pipe has room. True if there were any.
    pub(super) fn write(&mut self, context: &mut Context<'_>, device: &mut Device, now_ms: u64) -> bool {
        if let Some((frames, reservation)) = &mut self.blocked {
            let Poll::Ready(room) = reservation.as_mut().poll(context) else { return false };
            drop(room.map(|room| room.send(std::mem::take(frames))));
            self.blocked = None;
        }
        let mut frames = BytesMut::new();
        device.write_frames(now_ms, &mut frames, CHUNK_BYTES);
        if frames.is_empty() {
            return false;
        }
        if let Err(TrySendError::Full(frames)) = self.sender.try_send(frames.freeze()) {
            self.blocked = Some((frames, Box::pin(self.sender.clone().reserve_owned())));
        }
        true
    }

    pub(super) fn is_blocked(&self) -> bool {
        self.blocked.is_some()
    }

    /// Writes the last frames, and waits until the gateway's side has ended.
    pub(super) async fn close(self, last_frames: Bytes) {
        let Self { sender, mut receiver, blocked, .. } = self;
        let chunks = blocked.map(|(frames, _)| frames).into_iter().chain([last_frames]);
        let write = async move {
            for chunk in chunks {
                let _ = sender.send(chunk).await;
            }
        };
        tokio::join!(write, async { while receiver.recv().await.is_some() {} });
    }
}

type SendTicket = tokio::sync::oneshot::Sender<SendAnswer>;
type CallTicket = tokio::sync::oneshot::Sender<Result<v1::response::Result, Refusal>>;

/// Hands a chunk of whole frames to `device`. A `Fatal` frame becomes the error.
fn handle(device: &mut Device, now_ms: u64, chunk: Bytes) -> Result<(), Refusal> {
    let broken = |why: &dyn std::fmt::Display| Reason::Internal.with(why.to_string());
    let mut frames = BytesMut::from(chunk);
    while let Some((kind, message)) =
        frame::split(&mut frames, limits::MAX_CLIENT_FRAME_BYTES).map_err(|bad| broken(&bad))?
    {
        if kind == FATAL_KIND
            && let Ok(Some(ServerFrame::Fatal(fatal))) = ServerFrame::decode(kind, message.clone())
        {
            return Err(fatal.refusal.unwrap_or_default());
        }
        device.handle(now_ms, kind, message).map_err(|violation| broken(&violation))?;
    }
    if frames.is_empty() { Ok(()) } else { Err(broken(&"a chunk ends within a frame")) }
}
