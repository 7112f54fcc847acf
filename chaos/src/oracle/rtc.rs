//! The oracle for voice and video calls. It replays the call events of one conversation, checks that each was possible, and
//! compares the result with every response. Events do not name a removed device, so a user may have only one in a call.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use stentor_proto::v1::{CallChange, CallReason, CallStep};

use super::{Device, Outcome};

/// The devices of a peer-to-peer call.
const MAX_DEVICES: usize = 4;

/// A call event in the final history.
#[derive(Debug, Clone, Default)]
pub struct CallEvent {
    /// Its position.
    pub seq: u64,
    /// The leader's wall clock.
    pub time_ms: u64,
    /// The user who took the step.
    pub sender: String,
    /// The sender's device.
    pub device: String,
    /// The user who has left.
    pub subject: String,
    /// The step.
    pub change: CallChange,
}

/// A conversation's call at one seq.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct CallSnapshot {
    /// Its id, or 0 if no call is running.
    pub call: u64,
    /// The users in it, with the seq of their joining.
    pub users: BTreeMap<String, u64>,
}

/// What clients have recorded about the calls of one conversation.
#[derive(Debug, Clone, Default)]
pub struct CallLog {
    /// The lease that all devices ask for; `None` if clocks jump, so that events do not show how long it has lasted.
    pub lease_ms: Option<u64>,
    /// Each `Start` and `Join`, with the `joined_seq` of its response.
    pub entries: Vec<(Device, Outcome<u64>)>,
    /// Each acknowledged `Renew`: its `joined_seq`, and an event that the device knew before it sent the request.
    pub renewals: Vec<(u64, u64)>,
    /// The state in each response, with the last event that it reflects.
    pub responses: Vec<(u64, CallSnapshot)>,
    /// Users who were removed from the conversation, with the seq of their removal.
    pub removals: Vec<(String, u64)>,
}

/// The running call during a replay.
#[derive(Default)]
struct Replay {
    now: CallSnapshot,
    rings_until_ms: u64,
    starter: String,
    is_answered: bool,
}

fn is_entry(event: &CallEvent) -> bool {
    matches!(event.change.step(), CallStep::Started | CallStep::Joined)
}

impl CallLog {
    /// The broken rules, each as a sentence that begins with `call:`. `events` are all call events in order, read after every
    /// device has stopped renewing.
    pub fn broken(&self, events: &[CallEvent]) -> Vec<String> {
        let (mut replay, mut states, mut broken) = (Replay::default(), BTreeMap::new(), Vec::new());
        for event in events {
            broken.extend(self.impossible(&replay, event, events).map(|what| format!("{what}: {event:?}")));
            replay.apply(event);
            states.insert(event.seq, replay.now.clone());
        }
        for (seq, reported) in &self.responses {
            let replayed = states.range(..=*seq).next_back().map(|(_, state)| state.clone()).unwrap_or_default();
            if *reported != replayed {
                broken.push(format!("a response at {seq} has {reported:?}, and the events give {replayed:?}"));
            }
            let stays = |(user, from): &&(String, u64)| from <= seq && reported.users.contains_key(user);
            broken.extend(self.removals.iter().filter(stays).map(|(user, _)| format!("{user} stays after a removal")));
        }
        broken.extend(self.lost_or_repeated(events));
        broken.extend((replay.now.call > 0).then(|| format!("{:?} never ends", replay.now)));
        broken.into_iter().map(|what| format!("call: {what}")).collect()
    }

    /// Why this event cannot follow the earlier ones.
    fn impossible(&self, replay: &Replay, event: &CallEvent, events: &[CallEvent]) -> Option<&'static str> {
        let (change, CallSnapshot { call, users }) = (&event.change, &replay.now);
        let has_expired = |joined_seq: &u64| {
            let renewals = self.renewals.iter().filter(|(of, _)| of == joined_seq).map(|(_, after)| *after);
            let after = renewals.fold(*joined_seq, u64::max);
            let known = events.iter().rfind(|it| it.seq <= after);
            known.zip(self.lease_ms).is_none_or(|(it, lease_ms)| it.time_ms + lease_ms <= event.time_ms)
        };
        match (change.step(), change.reason()) {
            (CallStep::Started, _) if *call > 0 => Some("two calls run at once"),
            (CallStep::Started, _) => (change.call != event.seq).then_some("the id is not the first seq"),
            _ if change.call != *call => Some("a step is outside its call"),
            (CallStep::Joined, _) if users.len() >= MAX_DEVICES && !users.contains_key(&event.sender) => {
                Some("a fifth device joins")
            }
            (CallStep::Left, _) if !users.contains_key(&event.subject) => Some("somebody leaves who is not there"),
            (CallStep::Left, CallReason::Timeout) if !users.get(&event.subject).is_some_and(has_expired) => {
                Some("a lease ends early")
            }
            (CallStep::Ended, CallReason::Timeout) if !users.is_empty() && !users.values().any(has_expired) => {
                Some("a lease ends early")
            }
            (CallStep::Ended, CallReason::Missed) if event.time_ms < replay.rings_until_ms => {
                Some("the ringing ends early")
            }
            (CallStep::Ended, CallReason::Missed | CallReason::Cancelled) if replay.is_answered => {
                Some("an answered call ends as unanswered")
            }
            (CallStep::Ended, _) if replay.is_answered != (change.duration_ms > 0) => Some("the duration is wrong"),
            _ => None,
        }
    }

    /// Each acknowledged entry has its own event, and no device has more events than requests.
    fn lost_or_repeated(&self, events: &[CallEvent]) -> Vec<String> {
        let is_of = |event: &CallEvent, device: &Device| *event.sender == *device.user && *event.device == *device.name;
        let mut unexplained: Vec<&CallEvent> = events.iter().filter(|event| is_entry(event)).collect();
        let mut broken = Vec::new();
        for (device, outcome) in &self.entries {
            if let Outcome::Acknowledged(seq) = outcome {
                match unexplained.iter().position(|event| event.seq == *seq && is_of(event, device)) {
                    Some(at) => _ = unexplained.remove(at),
                    None => broken.push(format!("the entry of {device:?} at {seq} is lost")),
                }
            }
        }
        for (device, _) in self.entries.iter().filter(|(_, outcome)| *outcome == Outcome::Unknown) {
            if let Some(at) = unexplained.iter().position(|event| is_of(event, device)) {
                unexplained.remove(at);
            }
        }
        broken.extend(unexplained.iter().map(|event| format!("no request explains {event:?}")));
        broken
    }
}

impl Replay {
    fn apply(&mut self, event: &CallEvent) {
        match event.change.step() {
            CallStep::Started => {
                let now = CallSnapshot { call: event.seq, users: [(event.sender.clone(), event.seq)].into() };
                let rings_until_ms = event.time_ms + event.change.ring_ms;
                *self = Self { now, rings_until_ms, starter: event.sender.clone(), is_answered: false };
            }
            CallStep::Joined => {
                self.is_answered |= event.sender != self.starter;
                self.now.users.insert(event.sender.clone(), event.seq);
            }
            CallStep::Left => _ = self.now.users.remove(&event.subject),
            CallStep::Ended => *self = Self::default(),
            CallStep::Unspecified | CallStep::Declined | CallStep::Moved => {}
        }
    }
}
