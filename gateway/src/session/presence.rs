//! Publishes a device's presence and sends it the presence of the users it watches. Updates are deferred while the
//! write queue is long, so that they never delay messages.

use futures_util::StreamExt;
use stentor_api::{Handlers, PresenceChanges};
use stentor_flow::limits;
use stentor_gossip::protocol::{Device, device_hash};
use stentor_proto::{
    frame::ClientFrame,
    internal::UserStatus,
    v1::{self, GetPresenceResponse, PresenceState, Refusal, response},
};
use stentor_session::activity::Activity;

use super::Session;

/// Others, as this device watches them; nearly all sessions do not.
#[derive(Default)]
pub(super) struct Watched(Option<Box<Watch>>);

struct Watch {
    changes: PresenceChanges,
    /// The request that waits for everybody.
    asked: Option<u64>,
}

impl Watched {
    /// The next changes, with the request that they answer. Cancel-safe.
    pub(super) async fn next(&mut self) -> (Option<u64>, Result<GetPresenceResponse, Refusal>) {
        if let Some(watch) = &mut self.0 {
            let told = watch.changes.next().await;
            let asked = watch.asked.take();
            match told {
                Some(told) => {
                    if told.is_err() {
                        self.0 = None;
                    }
                    return (asked, told);
                }
                None => self.0 = None,
            }
        }
        std::future::pending().await
    }
}

/// The device itself.
#[derive(Debug, Clone, Copy)]
pub(super) struct Here {
    activity: Activity,
    since_ms: u64,
}

impl Session {
    /// The device has connected, and its user has set this.
    pub(super) fn appear(&mut self, status: Option<Box<UserStatus>>) {
        self.here = Some(Here { activity: Activity::new(self.core.now_ms()), since_ms: self.core.wall_ms() });
        // Without a status, this node may still have that of an erased user. The erasure has published an empty one.
        let published = || self.core.gossip.see(self.who.app.as_str(), self.who.user.as_str())?.status.map(Box::new);
        if let Some(status) = status.or_else(published) {
            self.core.gossip.set(self.who.app.as_str(), self.who.user.as_str(), &status);
        }
        self.tell_presence();
    }

    pub(super) fn note_activity(&mut self, frame: &ClientFrame) {
        let now_ms = self.core.now_ms();
        if self.here.as_mut().is_some_and(|here| here.activity.frame(now_ms, frame)) {
            self.tell_presence();
        }
    }

    pub(super) fn activity_time(&mut self, now_ms: u64) {
        if self.here.as_mut().is_some_and(|here| here.activity.time(now_ms)) {
            self.tell_presence();
        }
    }

    pub(super) fn activity_due_ms(&self) -> Option<u64> {
        self.here.as_ref()?.activity.due_ms()
    }

    fn device(&self, here: &Here, state: PresenceState) -> Device {
        let tag = self.shared.as_ref().map_or(0, |shared| u64::from(shared.tag));
        let (id, session_no) = (device_hash(self.who.device.as_str()) ^ tag, self.server.session_no().0);
        Device { id, session_no, since_ms: here.since_ms, state, seen_ms: 0 }
    }

    fn tell_presence(&self) {
        let Some(here) = &self.here else { return };
        let device = self.device(here, here.activity.state());
        self.core.gossip.connected(self.who.app.as_str(), self.who.user.as_str(), device);
    }

    /// The connection has ended.
    pub(super) fn disappear(&mut self) {
        if let Some(here) = self.here.take() {
            let device = self.device(&here, PresenceState::Offline);
            self.core.left(&self.who, self.inbox.caller().as_deref(), self.server.session_no(), device);
        }
    }

    /// Watches others from now on, instead of those before.
    pub(super) fn watch_presence(&mut self, id: u64, request: v1::GetPresenceRequest) {
        if request == v1::GetPresenceRequest::default() {
            self.watched = Watched::default();
            return self.respond(id, response::Result::Presence(GetPresenceResponse::default()));
        }
        let changes = Handlers::new(self.core.clone()).watch_presence(&self.claims(), request);
        let before = self.watched.0.replace(Box::new(Watch { changes, asked: Some(id) }));
        // One that was not answered yet tells of nobody any more.
        if let Some(asked) = before.and_then(|watch| watch.asked) {
            self.respond(asked, response::Result::Presence(GetPresenceResponse::default()));
        }
    }

    /// Whether there is room for news of others: events and answers come first.
    pub(super) fn wants_presence(&self) -> bool {
        self.watched.0.is_some() && self.out.bytes() < limits::SESSION_QUEUE_BYTES / 4
    }

    pub(super) fn presence_told(&mut self, asked: Option<u64>, told: Result<GetPresenceResponse, Refusal>) {
        match (asked, told) {
            (Some(id), Ok(all)) => self.respond(id, response::Result::Presence(all)),
            (Some(id), Err(refusal)) => self.respond(id, response::Result::Refusal(refusal)),
            (None, Ok(GetPresenceResponse { users, .. })) => self.out.push(v1::PresenceChanged { users }),
            // The device watches again with its next connection, or when it likes.
            (None, Err(refusal)) => tracing::debug!(user = %self.who.user, reason = refusal.reason, "watches no more"),
        }
    }
}
