//! Tests of retries, and a model of deliveries with failures, crashes and replays.

mod model;
mod receivers;

use stentor_proto::v1::{ConversationKind, Event, EventKind, FeedEntry, FeedEntryKind};
use stentor_worker::decisions::{Cause, Failure, MAX_RETRY_AFTER_MS};

use super::{lanes::retries::backoff_ms, *};

const RULES: RetryRules = RetryRules { retry_for_ms: 60_000, resumed_ms: 0, may_defer: true };

fn message(conversation: &str, seq: u64, time_ms: u64) -> FeedEntry {
    FeedEntry {
        id: format!("{conversation}-{seq}"),
        kind: FeedEntryKind::Event.into(),
        app: "app".into(),
        conversation: conversation.into(),
        conversation_kind: ConversationKind::Group.into(),
        from_seq: seq,
        to_seq: seq,
        time_ms,
        event: Some(Event { seq, kind: EventKind::Message.into(), ..Event::default() }),
    }
}

fn sent(action: Option<Action>) -> (JobId, Vec<FeedEntry>) {
    let Some(Action::Send(id, entry)) = action else { unreachable!("{action:?}") };
    (id, entry)
}

#[test]
fn retries_back_off_with_jitter_and_obey_retry_after() {
    let days = 3 * 86_400_000;
    assert_eq!([1, 2, 5, 11, u32::MAX].map(|n| backoff_ms(n, days, 0)), [1_000, 2_000, 16_000, 900_000, 900_000]);
    assert_eq!(backoff_ms(1, days, 500), 500);
    let mut lanes = Lanes::new("app", 1);
    lanes.push(10, 1, message("c", 1, 10));
    let (id, entry) = sent(lanes.take(10));
    assert!(!lanes.failed(
        10,
        &id,
        &entry,
        &Failure { error: "429".into(), retry_after_ms: u64::MAX, cause: Cause::Receiver },
        RULES
    ));
    assert_eq!(lanes.due_ms(), Some(10 + MAX_RETRY_AFTER_MS));
    lanes.wake(20);
    assert_eq!(lanes.take(20), Some(Action::Load(id, 1, 1)), "a retry reads the event again");
}

#[test]
fn an_entry_that_is_given_up_does_not_take_younger_ones_with_it() {
    let mut lanes = Lanes::new("app", 1);
    let entries = vec![message("c", 1, 1), message("c", 2, 2), message("c", 3, 50_000)];
    entries.iter().for_each(|entry| lanes.push(1, entry.from_seq, entry.clone()));
    let (id, first) = sent(lanes.take(1));
    assert!(!lanes.failed(1, &id, &first, &Failure::default(), RULES));
    let now_ms = 70_000;
    assert_eq!(lanes.take(now_ms), Some(Action::Load(id.clone(), 1, 3)));
    let mut action = lanes.loaded(now_ms, id.clone(), entries, 3);
    for is_given_up in [true, true, false] {
        assert_eq!(lanes.failed(now_ms, &id, &sent(action).1, &Failure::default(), RULES), is_given_up);
        action = lanes.take(now_ms);
    }
    assert_eq!(lanes.counts(), Counts { pending: 1, failing: 1, blocked: 1, deferred: 0, dead_letters: 1 });
}

#[test]
fn the_largest_note_fits_its_limit() {
    let (mut lanes, large) = (Lanes::new("app", 1), 1 << 45);
    lanes.push(large, large, message("c", large, large));
    for n in 1..100 {
        let (id, kind) = ("i".repeat(64), 2 + n as i32 % 3);
        lanes.push(large, large + n, FeedEntry { id, kind, event: None, ..message("c", large, large) });
    }
    let (id, entry) = sent(lanes.take(large));
    lanes.failed(
        large,
        &id,
        &entry,
        &Failure { error: "é".repeat(500), retry_after_ms: 0, cause: Cause::Unclear },
        RULES,
    );
    assert!(lanes.take_notes().iter().all(|note| note.value.len() <= 1_000));
}
