//! Ends a session. Whatever the client has sent before is still handled, also when it has not waited for a response.

use std::{mem, task::Context};

use bytes::BytesMut;
use futures_util::{FutureExt, future::BoxFuture};

use super::{Driver, Exit, MAX_UNFLUSHED_BYTES, State};
use crate::{
    contacts,
    stream::{
        error::{End, StreamCondition},
        resources::Phase,
    },
};

/// How long the client of an ending session waits for its last stanzas to be handled.
const HANG_UP_TIMEOUT_MS: u64 = 5_000;
/// How long the input of a client that has gone is read, and how long the stanzas that were read are then handled. It
/// outlasts a failover.
pub(super) const DRAIN_TIMEOUT_MS: u64 = 60_000;
/// For the farewell, and then for the cursors.
const CLOSE_TIMEOUT_MS: u64 = 2_000;

/// A session that finishes its stanzas and then tells the contacts, each until a deadline.
pub(super) struct Ending {
    end: End,
    /// The server ends the stream, and the input that has arrived is not yet read.
    pub(super) is_reading: bool,
    hang_up_ms: Option<u64>,
    deadline_ms: u64,
    farewell: Option<BoxFuture<'static, ()>>,
}

impl Ending {
    pub(super) fn due_ms(&self) -> u64 {
        self.hang_up_ms.map_or(self.deadline_ms, |at| at.min(self.deadline_ms))
    }
}

impl Driver {
    /// The stream has ended. So does the session, unless it can be resumed.
    pub(super) fn end(&mut self, end: End, now_ms: u64) {
        if end == End::Lost {
            self.state = State::Detached(now_ms + self.server.settings.resume_timeout_ms);
            self.times.drained_ms = None;
            if self.resumption.is_some() {
                self.resource.set_phase(Phase::Detached);
                return contacts::set_inactive(&self.session, true);
            }
            self.session.abandon();
        }
        self.finish(end, now_ms);
    }

    /// The server ends the session, after the input that has arrived.
    pub(super) fn dismiss(&mut self, end: End, now_ms: u64) {
        if self.ending.is_none() {
            let is_attached = matches!(self.state, State::Attached(_));
            self.finish(end, now_ms).is_reading = is_attached;
        }
    }

    fn finish(&mut self, end: End, now_ms: u64) -> &mut Ending {
        self.resumption = None;
        self.resource.set_phase(Phase::Ending);
        let (hang_up_ms, deadline_ms) = (Some(now_ms + HANG_UP_TIMEOUT_MS), now_ms + DRAIN_TIMEOUT_MS);
        let new = || Box::new(Ending { end, is_reading: false, hang_up_ms, deadline_ms, farewell: None });
        let ending = self.ending.get_or_insert_with(new);
        ending.is_reading = false;
        ending
    }

    pub(super) fn exit(&mut self, context: &mut Context<'_>, now_ms: u64) -> Option<Exit> {
        let is_idle = self.inbound.is_idle();
        match &self.state {
            State::Claimed(claim) if claim.is_closed() => _ = self.finish(End::Lost, now_ms),
            State::Claimed(_) if is_idle && self.ending.is_none() => return Some(Exit::HandOver),
            State::Detached(until_ms) if *until_ms <= now_ms => _ = self.finish(End::Lost, now_ms),
            _ => {}
        }
        let ending = self.ending.as_mut()?;
        let is_finished = is_idle && !ending.is_reading;
        if ending.hang_up_ms.take_if(|at| *at <= now_ms).is_some() && !is_finished {
            self.hang_up(context);
        }
        let ending = self.ending.as_mut()?;
        if ending.farewell.is_none() && (is_finished || ending.deadline_ms <= now_ms) {
            let session = self.session.clone();
            ending.farewell = Some(Box::pin(async move { contacts::end(&session).await }));
            (ending.is_reading, ending.deadline_ms) = (false, now_ms + CLOSE_TIMEOUT_MS);
        }
        let is_done = ending.farewell.as_mut()?.poll_unpin(context).is_ready() || ending.deadline_ms <= now_ms;
        self.ending.take_if(|_| is_done).map(|ending| Exit::End(ending.end))
    }

    /// Closes the stream of a client that still waits. The session goes on with the stanzas that it has read.
    fn hang_up(&mut self, context: &mut Context<'_>) {
        if !matches!(&self.state, State::Attached(stream) if !stream.is_gone) {
            return;
        }
        self.send_last();
        let Some(ending) = &mut self.ending else { return };
        let State::Attached(stream) = mem::replace(&mut self.state, State::Detached(u64::MAX)) else { return };
        if ending.end == End::Closed {
            ending.end = StreamCondition::ResourceConstraint.with("the last stanzas may not be stored").into();
        }
        ending.is_reading = false;
        let (server, end) = (self.server.clone(), ending.end.clone());
        self.session.abandon();
        self.closing = Some(Box::pin(async move { stream.close(&server, end).await }));
        context.waker().wake_by_ref();
    }

    fn send_last(&mut self) {
        self.send_outgoing();
        if self.is_managed {
            self.acknowledge();
        }
    }

    /// Stores the cursors before it closes the stream, so that the client's next session starts from them.
    pub(in crate::stream) fn close(mut self: Box<Self>, end: End) -> BoxFuture<'static, ()> {
        self.resumption = None;
        self.resource.set_phase(Phase::Ending);
        if let Some(id) = self.resumption_id.filter(|_| end != End::Closed) {
            self.server.note_ended((id, self.credential), self.inbound.handled_count());
        }
        self.move_cursors();
        self.send_last();
        let mut last_frames = BytesMut::new();
        let mut device = self.session.device.lock();
        device.write_frames(self.server.environment.now_ms(), &mut last_frames, MAX_UNFLUSHED_BYTES);
        device.write_last_words(&mut last_frames);
        drop(device);
        let Self { server, link, state, resource, closing, .. } = *self;
        Box::pin(async move {
            server.timeout(CLOSE_TIMEOUT_MS, link.close(last_frames.freeze())).await;
            drop(resource);
            if let State::Attached(stream) = state {
                stream.close(&server, end).await;
            } else if let Some(closing) = closing {
                closing.await;
            }
        })
    }
}
