//! Passes signals to the sessions at this gateway, and through the shard's leader to other gateways. The address of a signal is
//! enforced here, by the token of each session.

use stentor_flow::{fair::Quota, limits};
use stentor_proto::{
    Message,
    frame::ServerFrame,
    ids::AppId,
    internal::{self, gateway_frame::Frame},
    reason::Reason,
    v1,
};

use super::{Around, Shard, frame};
use crate::{fanout::Topic, inbox::Inbox, sessions::SessionPlace};

/// Bytes of the signals that went to other gateways since the last tick. Typing does not use up the room of calls.
#[derive(Debug, Default)]
pub(super) struct Relayed {
    to_all: Quota<{ limits::SIGNALS_BYTES }>,
    addressed: Quota<{ limits::ADDRESSED_SIGNALS_BYTES }>,
}

impl Shard {
    /// Passes on the signal of a session that may write in its conversation. If it cannot go to other gateways, the sessions
    /// here still get it, unless the sender is told of the refusal (`is_reported`).
    pub(crate) fn signal(
        &mut self,
        app: &AppId,
        from: SessionPlace,
        signaled: v1::Signaled,
        is_reported: bool,
        around: &Around<'_>,
    ) -> Result<(), Reason> {
        if let Some(child) = self.child_of(app, Topic::Conversation(&signaled.conversation)) {
            return child.lock().signal(app, from, signaled, is_reported, around);
        }
        let relayed = self.relay(app, &signaled, around);
        // One device has one session: if that is here, nothing is missing.
        let is_for_device = !signaled.to_device.is_empty();
        if relayed.is_err() && is_reported && !is_for_device {
            return relayed;
        }
        let has_arrived = self.deliver_signal(app.as_str(), Some(from), signaled, around);
        if is_for_device && has_arrived { Ok(()) } else { relayed }
    }

    /// A signal from another gateway, or from a caller of the API.
    pub(super) fn signaled(&self, signal: internal::Signal, around: &Around<'_>) {
        if let Some(signaled) = signal.signaled {
            self.deliver_signal(&signal.app, None, signaled, around);
        }
    }

    fn relay(&mut self, app: &AppId, signaled: &v1::Signaled, around: &Around<'_>) -> Result<(), Reason> {
        self.attached.ok_or(Reason::Unavailable)?;
        let fits = match signaled.to_user.is_empty() {
            true => self.relayed.to_all.take(app.as_str(), &signaled.user, signaled.encoded_len()),
            false => self.relayed.addressed.take(app.as_str(), &signaled.user, signaled.encoded_len()),
        };
        if !fits {
            return Err(Reason::Overloaded);
        }
        let signal = internal::Signal { shard: self.id.0, app: app.as_str().into(), signaled: Some(signaled.clone()) };
        self.out(&mut vec![frame(Frame::Signal(signal))], around);
        // The line may have broken just now.
        self.attached.map(drop).ok_or(Reason::Unavailable)
    }

    /// Returns whether a session has taken a signal that is addressed to it.
    fn deliver_signal(
        &self,
        app: &str,
        from: Option<SessionPlace>,
        signaled: v1::Signaled,
        around: &Around<'_>,
    ) -> bool {
        let Some(slot) = self.fanout.find(app, Topic::Conversation(&signaled.conversation)) else { return false };
        if signaled.to_user.is_empty() {
            self.fanout.hint(slot, from, &signaled.into(), around);
            return false;
        }
        let (user, device) = (signaled.to_user.clone(), signaled.to_device.clone());
        let (place, frame) = (self.fanout.place(slot), ServerFrame::from(signaled).to_bytes());
        let sessions = around.sessions.read();
        let others = self.fanout.watchers(slot).iter().filter(|&&session| Some(session) != from);
        let mut is_taken = false;
        for inbox in others.filter_map(|&session| sessions.get(session)).filter(|it| is_of(it, &user, &device)) {
            if inbox.addressed(place, &frame) {
                is_taken = true;
            } else {
                around.metrics.dropped_signals.inc();
            }
        }
        is_taken
    }
}

/// Whether a session belongs to this user, and to this device unless that is empty. A guest can have a user's id.
fn is_of(session: &Inbox, user: &str, device: &str) -> bool {
    session.caller().is_some_and(|caller| {
        let is_device = device.is_empty() || caller.device.as_ref().is_some_and(|own| own.as_str() == device);
        !caller.guest && caller.user.as_str() == user && is_device
    })
}
