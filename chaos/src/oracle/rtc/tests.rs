//! Breaks each rule of calls in a correct record.

use super::*;

fn event(seq: u64, time_ms: u64, user: &str, step: CallStep, reason: CallReason) -> CallEvent {
    let change = CallChange { call: 3, step: step.into(), reason: reason.into(), ..CallChange::default() };
    CallEvent { seq, time_ms, sender: user.into(), device: "phone".into(), subject: user.into(), change }
}

/// Bob answers ann's call and times out. Then ann hangs up.
fn record() -> (CallLog, Vec<CallEvent>) {
    let mut events = vec![
        event(3, 0, "ann", CallStep::Started, CallReason::Unspecified),
        event(4, 1_000, "bob", CallStep::Joined, CallReason::Unspecified),
        event(5, 2_000, "cat", CallStep::Declined, CallReason::Declined),
        event(6, 4_000, "bob", CallStep::Left, CallReason::Timeout),
        event(7, 4_500, "ann", CallStep::Ended, CallReason::HungUp),
    ];
    (events[0].change.ring_ms, events[4].change.duration_ms) = (4_000, 3_500);
    let both = CallSnapshot { call: 3, users: [("ann".into(), 3), ("bob".into(), 4)].into() };
    let entries = [("ann", Outcome::Acknowledged(3)), ("bob", Outcome::Unknown)];
    let entries = entries.map(|(user, outcome)| (Device::new(user, "phone"), outcome)).into();
    (CallLog { lease_ms: Some(3_000), entries, responses: vec![(5, both)], ..CallLog::default() }, events)
}

fn breaks(wanted: &str, damage: impl FnOnce(&mut CallLog, &mut Vec<CallEvent>)) {
    let (mut log, mut events) = record();
    assert_eq!(log.broken(&events), Vec::<String>::new());
    damage(&mut log, &mut events);
    let broken = log.broken(&events);
    assert!(broken.iter().any(|what| what.contains(wanted)), "{wanted}: {broken:?}");
}

#[test]
fn impossible_events_are_found() {
    breaks("two calls", |_, events| events[1].change.set_step(CallStep::Started));
    breaks("first seq", |_, events| events[0].change.call = 2);
    breaks("outside its call", |_, events| events[2].change.call = 2);
    breaks("not there", |_, events| events[3].subject = "cat".into());
    breaks("lease ends early", |_, events| events[3].time_ms = 3_999);
    breaks("lease ends early", |log, _| log.renewals.push((4, 5)));
    breaks("ends as unanswered", |_, events| events[4].change.set_reason(CallReason::Missed));
    breaks("duration", |_, events| events[4].change.duration_ms = 0);
    breaks("never ends", |_, events| events.truncate(4));
    breaks("ringing ends early", |_, events| events[1] = event(4, 3_999, "", CallStep::Ended, CallReason::Missed));
    breaks("fifth device", |_, events| {
        for (seq, user) in (5..).zip(["cat", "dan", "eve"]) {
            events[seq as usize - 3] = event(seq, 0, user, CallStep::Joined, CallReason::Unspecified);
        }
    });
}

#[test]
fn responses_that_contradict_the_events_are_found() {
    breaks("a response at 6", |log, _| log.responses[0].0 = 6);
    breaks("stays after a removal", |log, _| log.removals.push(("bob".into(), 5)));
    breaks("is lost", |log, _| log.entries[1].1 = Outcome::Acknowledged(5));
    breaks("no request explains", |log, _| log.entries[1].1 = Outcome::Refused("CALL_FULL".into()));
}
