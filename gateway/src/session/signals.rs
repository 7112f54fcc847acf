//! Signals: ephemeral messages to a conversation's current followers, or to one user or device among them. The sender must be
//! allowed to write and each receiver to read; when in doubt, or when a queue is full, the signal is dropped.

use stentor_api::Cluster;
use stentor_control::rate_limit::Cost;
use stentor_engine::rights;
use stentor_flow::limits;
use stentor_proto::{
    Bytes,
    ids::ConversationId,
    internal::{Lookup, gateway_frame::Frame, lookup, lookup_done},
    reason::Reason,
    v1::{self, Refusal, Role},
};
use stentor_session::signals::{self, Admission, Need, Right};

use super::{Session, unexpected};
use crate::{
    fanout::Place,
    inbox::{Purpose, Reply},
};

/// A signal that needs a right of the session's user.
#[derive(Debug)]
pub(super) enum Passing {
    /// From the device.
    Out(v1::Signal),
    /// Addressed to the device, as a whole frame.
    In(Bytes),
}

impl Session {
    /// Passes on a signal of the device, after a lookup if it is not known that the user may write there.
    pub(super) fn signal(&mut self, signal: v1::Signal) {
        let bytes = signals::size(&signal);
        let checks = if self.admin { None } else { <dyn Cluster>::content_checks(&*self.core, &self.who.app) };
        // A refused signal costs its sender as much.
        let valid = self.charge(Cost::signal(bytes)).and_then(|()| signals::check(&signal));
        if let Err(refusal) = valid.and_then(|()| checks.map_or(Ok(()), |checks| checks.check_signal(&signal))) {
            return self.refuse_signal(&signal.conversation, signal.id, refusal);
        }
        let conversation = signal.conversation.clone();
        let is_live = self.reads(&conversation).is_some_and(|place| !self.streams.outside.contains(&place));
        self.admit_signal(
            Need { conversation: &conversation, right: Right::Send, is_live, bytes },
            Passing::Out(signal),
        );
    }

    /// A signal that is addressed to this device or its user. A session that is catching up may have been removed from the
    /// conversation since, so it looks that up first.
    pub(super) fn addressed_signal_came(&mut self, place: Place, frame: Bytes) {
        if self.streams.outside.contains(&place) || !self.follows_at(place) {
            return self.drop_signal();
        }
        let is_live = self.reads_at(place);
        if is_live && self.signals.is_idle() {
            return self.pass_signal(Passing::In(frame));
        }
        let Some((_, conversation)) = self.core.watched(place) else { return self.drop_signal() };
        let need = Need { conversation: conversation.as_str(), right: Right::Receive, is_live, bytes: frame.len() };
        self.admit_signal(need, Passing::In(frame));
    }

    fn admit_signal(&mut self, need: Need<'_>, signal: Passing) {
        match self.signals.admit(need, signal, self.core.now_ms()) {
            Admission::Pass(signal) => self.pass_signal(signal),
            Admission::LookUp => self.look_up_rights(need.conversation),
            Admission::Wait => {}
            Admission::Full(Passing::In(_)) => self.drop_signal(),
            Admission::Full(Passing::Out(signal)) => {
                let refusal = Reason::Overloaded.with("too many signals wait for a check of their permission");
                self.refuse_signal(&signal.conversation, signal.id, refusal);
            }
        }
    }

    fn look_up_rights(&self, conversation: &str) {
        let ticket = self.ticket(Purpose::Signals { conversation: conversation.into() });
        let shard = match self.core.shard_of(&self.who.app, conversation) {
            Ok(shard) => shard,
            Err(reason) => return ticket.answer(Err(reason.refusal())),
        };
        let show = v1::ShowRequest { conversation: conversation.into(), linearizable: false };
        let frame = Frame::Lookup(Lookup {
            shard: shard.0,
            app: self.who.app.as_str().into(),
            user: self.who.user.as_str().into(),
            what: Some(lookup::What::Show(show)),
            writes: true,
            ..Default::default()
        });
        self.core.ask(shard, frame, ticket);
    }

    /// The conversation's shard has said what the user is there.
    pub(super) fn rights_answered(&mut self, conversation: &str, result: Result<Reply, Refusal>) {
        let (takes_part, sends) = match result {
            Ok(Reply::Lookup(lookup_done::Result::Show(shown))) => {
                (shown.role() != Role::Unspecified, rights::may_signal(&shown).map_err(Reason::refusal))
            }
            other => (false, Err(unexpected(other))),
        };
        let right = if sends.is_ok() { Some(Right::Send) } else { takes_part.then_some(Right::Receive) };
        for signal in self.signals.looked_up(conversation, right, self.core.now_ms()) {
            match (signal, &sends) {
                (Passing::Out(signal), Err(refusal)) => self.refuse_signal(conversation, signal.id, refusal.clone()),
                (Passing::In(_), _) if !takes_part || !self.follows(conversation) => self.drop_signal(),
                (signal, _) => self.pass_signal(signal),
            }
        }
    }

    fn pass_signal(&mut self, signal: Passing) {
        match signal {
            Passing::In(frame) => {
                if !self.out.push_addressed(frame) {
                    self.drop_signal();
                }
            }
            Passing::Out(v1::Signal { conversation, content_type, body, to_user, to_device, id }) => {
                let (user, device) = (self.who.user.as_str().into(), self.who.device.as_str().into());
                let name = if id == 0 { String::new() } else { conversation.clone() };
                let signaled = v1::Signaled { conversation, user, device, content_type, body, to_user, to_device };
                if let Err(reason) = self.core.signal(&self.who.app, self.place, signaled, id != 0) {
                    self.refuse_signal(&name, id, reason.refusal());
                }
            }
        }
    }

    /// Drops a signal of the device, and tells it why if the signal has an id.
    pub(super) fn refuse_signal(&mut self, conversation: &str, id: u64, refusal: Refusal) {
        self.drop_signal();
        if id != 0 {
            // An invalid name can be as long as a frame.
            let conversation = ConversationId::check_field("conversation", conversation.as_bytes()).unwrap_or_default();
            self.out.push(v1::SignalRefused { conversation: conversation.into(), id, refusal: Some(refusal) });
        }
    }

    /// Another device's signal to everybody, or how far participants have come, as a whole frame.
    pub(super) fn hint_came(&mut self, place: Place, frame: &Bytes) {
        if self.screen_hint(place, frame) {
            return;
        }
        // Events and pages come first: these fill a quarter of the queue at most.
        let room = (limits::SESSION_QUEUE_BYTES / 4).saturating_sub(self.out.bytes());
        let is_own = self.streams.user == Some(place);
        if is_own && !self.with_read_moves {
            return;
        }
        if (is_own || self.reads_at(place) && !self.streams.outside.contains(&place)) && frame.len() <= room {
            self.out.push_shared(frame.clone());
        } else {
            self.drop_signal();
        }
    }

    fn drop_signal(&self) {
        self.core.metrics.dropped_signals.inc();
    }
}
