//! Signals: ephemeral messages to a conversation's current followers. The sender must be allowed to write and each
//! receiver to read; when in doubt, or when a queue is full, the signal is dropped.

use stentor_engine::{limits, rate::Cost, rights};
use stentor_proto::{
    Bytes,
    ids::{ConversationId, DIRECT_PREFIX},
    internal::{Lookup, gateway_frame::Frame, lookup, lookup_done},
    v1::{self, Refusal},
};

use super::Session;
use crate::{
    fanout::Place,
    inbox::{Purpose, Reply},
};

/// Where this session may signal.
#[derive(Debug, Default)]
pub(super) struct Rights {
    /// Until when that need not be asked again, in ms. Few, the oldest first.
    until_ms: Vec<(ConversationId, u64)>,
    /// A question is under way; one at a time, and a shard that gives no answer holds up nothing else.
    asking: bool,
    /// The direct conversation that the question is about, and its further signals. Its right is renewed so often that
    /// dropping them would break call set-up.
    waiting: Option<(String, Vec<v1::Signal>)>,
}

impl Rights {
    fn has(&self, conversation: &str, now_ms: u64) -> bool {
        self.until_ms.iter().any(|(of, until_ms)| of.as_str() == conversation && *until_ms > now_ms)
    }

    fn grant(&mut self, conversation: ConversationId, now_ms: u64) {
        self.until_ms.retain(|(of, until_ms)| *of != conversation && *until_ms > now_ms);
        if self.until_ms.len() >= limits::SIGNAL_RIGHTS {
            self.until_ms.remove(0);
        }
        let is_direct = conversation.direct_users().is_some();
        let lasts_ms = if is_direct { limits::DIRECT_SIGNAL_RIGHT_MS } else { limits::SIGNAL_RIGHT_MS };
        self.until_ms.push((conversation, now_ms + lasts_ms));
    }
}

impl Session {
    /// Hands a signal on, or asks first whether the user may write there.
    pub(super) fn signal(&mut self, signal: v1::Signal) {
        let bytes = signal.content_type.len() + signal.body.len();
        // What comes to nothing costs its sender as much.
        let may = self.charge(Cost::signal(bytes)).is_ok() && bytes <= limits::SIGNAL_BYTES;
        let Some(place) = self.reads(&signal.conversation).filter(|_| may) else { return self.drop_signal() };
        if self.rights.has(&signal.conversation, self.core.now_ms()) {
            return self.core.signal(place, self.place, self.signaled(signal));
        }
        if let Some((of, waiting)) = &mut self.rights.waiting
            && *of == signal.conversation
            && waiting.len() < limits::DIRECT_SIGNALS_WAITING
        {
            return waiting.push(signal);
        }
        let watched = self.core.watched(place).filter(|_| !self.rights.asking);
        let Some((shard, _)) = watched else { return self.drop_signal() };
        let show = v1::ShowRequest { conversation: signal.conversation.clone(), linearizable: false };
        let frame = Frame::Lookup(Lookup {
            shard: shard.0,
            app: self.who.app.as_str().into(),
            user: self.who.user.as_str().into(),
            what: Some(lookup::What::Show(show)),
            writes: true,
            ..Default::default()
        });
        self.rights.asking = true;
        let is_direct = signal.conversation.starts_with(DIRECT_PREFIX);
        self.rights.waiting = is_direct.then(|| (signal.conversation.clone(), Vec::new()));
        self.core.ask(shard, frame, self.ticket(Purpose::Signal { signal }));
    }

    /// The conversation's shard has said what the user is there.
    pub(super) fn signal_answered(&mut self, signal: v1::Signal, result: Result<Reply, Refusal>) {
        self.rights.asking = false;
        let waiting = self.rights.waiting.take().map(|(_, waiting)| waiting).unwrap_or_default();
        let writes = matches!(&result, Ok(Reply::Lookup(lookup_done::Result::Show(shown))) if rights::writes(shown));
        let (place, id) = (self.reads(&signal.conversation), ConversationId::new(&signal.conversation));
        match (place, id) {
            (Some(place), Ok(id)) if writes => {
                self.rights.grant(id, self.core.now_ms());
                for signal in [signal].into_iter().chain(waiting) {
                    self.core.signal(place, self.place, self.signaled(signal));
                }
            }
            _ => (0..=waiting.len()).for_each(|_| self.drop_signal()),
        }
    }

    /// Another device's signal, or how far participants have come, as a whole frame.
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

    fn signaled(&self, signal: v1::Signal) -> v1::Signaled {
        let (user, device) = (self.who.user.as_str().into(), self.who.device.as_str().into());
        let v1::Signal { conversation, content_type, body, to_user, to_device, .. } = signal;
        v1::Signaled { conversation, user, device, content_type, body, to_user, to_device }
    }

    fn drop_signal(&self) {
        self.core.metrics.dropped_signals.inc();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rights_are_few_and_end() {
        let id = |n: usize| ConversationId::new(format!("c{n}")).unwrap();
        let mut rights = Rights::default();
        for n in 0..=limits::SIGNAL_RIGHTS {
            rights.grant(id(n), 0);
            rights.grant(id(n), 0);
        }
        assert!(!rights.has("c0", 0), "the oldest made room");
        assert!(rights.has("c1", limits::SIGNAL_RIGHT_MS - 1) && !rights.has("c1", limits::SIGNAL_RIGHT_MS));
        rights.grant(id(0), limits::SIGNAL_RIGHT_MS);
        assert_eq!(rights.until_ms.len(), 1);
    }
}
