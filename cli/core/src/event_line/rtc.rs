//! Describes the steps of voice and video calls, in words and as JSON.

use serde_json::{Value, json};
use stentor_client::{
    About, Event,
    rpc::{CallChange, CallReason, CallStep},
};

use super::short;
use crate::text::one_line;

/// Whether an event is a call's step without a sender: a timeout, or the step of an erased or concealed user.
pub(super) fn is_anonymous(event: &Event) -> bool {
    matches!(&event.about, Some(About::Call(_))) && event.sender.is_empty()
}

/// Steps whose words are a whole sentence.
fn has_no_actor(change: &CallChange) -> bool {
    match change.step() {
        CallStep::Moved | CallStep::Ended => true,
        CallStep::Left => change.reason() != CallReason::HungUp,
        _ => false,
    }
}

/// An event's step as a sentence of its own, unless it reads as something that its sender did.
pub fn sentence(event: &Event) -> Option<String> {
    match &event.about {
        Some(About::Call(change)) if has_no_actor(change) => Some(done(change, &event.subject)),
        Some(About::Call(change)) if event.sender.is_empty() => Some(format!("somebody {}", done(change, ""))),
        _ => None,
    }
}

/// A step in words.
pub(super) fn done(change: &CallChange, subject: &str) -> String {
    let kind = if change.video { "video call" } else { "voice call" };
    let subject = one_line(if subject.is_empty() { "somebody" } else { subject });
    match (change.step(), change.reason()) {
        (CallStep::Started, _) => format!("started a {kind}"),
        (CallStep::Joined, _) => "joined the call".to_owned(),
        (CallStep::Declined, CallReason::Busy) => "is in another call".to_owned(),
        (CallStep::Declined, _) => "declined the call".to_owned(),
        (CallStep::Left, CallReason::HungUp) => "left the call".to_owned(),
        (CallStep::Left, CallReason::Timeout) => format!("{subject} lost the connection to the call"),
        (CallStep::Left, _) => format!("{subject} was removed from the call"),
        (CallStep::Moved, _) => "the call moved to another room".to_owned(),
        (CallStep::Ended, _) if change.duration_ms > 0 => format!("{kind} ended after {}", clock(change.duration_ms)),
        (CallStep::Ended, CallReason::Declined) => format!("declined {kind} from {subject}"),
        (CallStep::Ended, CallReason::Busy) => format!("missed {kind} from {subject}: busy"),
        (CallStep::Ended, CallReason::Missed | CallReason::Cancelled) => format!("missed {kind} from {subject}"),
        (CallStep::Ended, _) => format!("{kind} ended"),
        _ => "changed the call".to_owned(),
    }
}

/// A step as JSON.
pub(super) fn value(change: &CallChange) -> Value {
    let step = short(change.step().as_str_name(), "CALL_STEP_");
    let mut value = json!({ "id": change.call, "step": step, "video": change.video });
    if change.reason() != CallReason::Unspecified {
        value["reason"] = json!(short(change.reason().as_str_name(), "CALL_REASON_"));
    }
    if change.step() == CallStep::Ended {
        value["duration_ms"] = json!(change.duration_ms);
    }
    value
}

/// A duration as `m:ss` or `h:mm:ss`.
fn clock(ms: u64) -> String {
    let seconds = ms / 1_000;
    match (seconds / 3_600, seconds / 60 % 60, seconds % 60) {
        (0, minutes, seconds) => format!("{minutes}:{seconds:02}"),
        (hours, minutes, seconds) => format!("{hours}:{minutes:02}:{seconds:02}"),
    }
}

#[cfg(test)]
mod tests {
    use stentor_proto::{Message, record, v1};

    use super::*;
    use crate::{event_line::human, files::Descriptions};

    fn event(sender: &'static str, step: v1::CallStep, reason: v1::CallReason, duration_ms: u64) -> Event {
        let (step, reason) = (step.into(), reason.into());
        let change = v1::CallChange { call: 7, step, reason, duration_ms, video: true, ..Default::default() };
        let (relation, sender, subject) = (v1::Relation::Call.into(), sender.into(), "ann\x1b".into());
        let header = v1::EventHeader { relation, sender, subject, ..Default::default() };
        record::Event { header, body: change.encode_to_vec().into() }.into()
    }

    #[test]
    fn steps_of_calls_are_shown_in_words() {
        use v1::{CallReason as Why, CallStep as Step};
        for (sender, step, reason, duration_ms, words) in [
            ("bob", Step::Started, Why::Unspecified, 0, "started a video call"),
            ("", Step::Joined, Why::Unspecified, 0, "somebody joined the call"),
            ("bob", Step::Declined, Why::Busy, 0, "is in another call"),
            ("bob", Step::Ended, Why::HungUp, 65_900, "video call ended after 1:05"),
            ("", Step::Ended, Why::Timeout, 3_600_000, "video call ended after 1:00:00"),
            ("", Step::Ended, Why::Missed, 0, "missed video call from ann␛"),
            ("", Step::Left, Why::Timeout, 0, "ann␛ lost the connection to the call"),
        ] {
            let line = human(&event(sender, step, reason, duration_ms), &Descriptions::default());
            assert!(line.ends_with(&format!("-- {words}")) && line.contains(sender), "{line}");
            assert!(!line.contains("(erased)"), "a timeout has no sender: {line}");
        }
    }

    #[test]
    fn the_end_of_a_call_has_its_reason_and_duration_as_json() {
        let Some(About::Call(change)) = event("", v1::CallStep::Ended, v1::CallReason::Missed, 0).about else {
            panic!()
        };
        assert_eq!(
            value(&change),
            json!({ "id": 7, "step": "ended", "video": true, "reason": "missed", "duration_ms": 0 })
        );
    }
}
