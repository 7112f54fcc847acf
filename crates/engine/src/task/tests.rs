//! Which rows are tasks, the scan that finds them, and the window's bounds, order, backoff and fairness.

use std::{collections::BTreeSet, ops::Bound};

use proptest::prelude::*;
use stentor_proto::{backoff::Draws, internal::BlockedRow};

use super::*;
use crate::key::Entity;

const BACKOFF: Backoff = Backoff { first_ms: 100, max_ms: 2_000 };

fn timer(due_ms: u64, no: u64) -> Task {
    Task { due_ms, key: Entity::conversation("app", "tea").due(due_ms, no) }
}

#[test]
fn kinds_are_listed_in_the_order_of_the_enum() {
    assert!(TaskKind::ALL.into_iter().enumerate().all(|(place, kind)| kind as usize == place));
}

#[test]
fn timers_are_ordered_by_time_across_conversations() {
    let keys = [("a", 30), ("b", 10), ("a", 20)].map(|(id, at)| Entity::conversation("app", id).due(at, 1));
    let tasks: BTreeSet<_> = keys.iter().map(|key| Task::of(key.as_bytes()).unwrap().1).collect();
    assert!(tasks.iter().map(|task| task.due_ms).eq([10, 20, 30]));
}

#[test]
fn a_block_is_pending_until_its_conversation_has_it() {
    let key = Entity::user("app", "ann").key(Kind::Blocked, &[b"bob"]);
    let (kind, task) = Task::of(key.as_bytes()).unwrap();
    let is_pending = |told| kind.is_pending(Some(&BlockedRow { told, ..BlockedRow::default() }.into()));
    assert_eq!((task.due_ms, is_pending(false), is_pending(true), kind.is_pending(None)), (0, true, false, false));
}

#[test]
fn the_earliest_due_tasks_start_once() {
    let mut pending = BTreeSet::from([timer(30, 1), timer(10, 1), timer(20, 1), timer(99, 1)]);
    let mut window = Window::new(2, BACKOFF);
    assert_eq!(window.start(&pending, 50), [timer(10, 1), timer(20, 1)]);
    assert_eq!((window.start(&pending, 50), window.oldest_ms()), (vec![], Some(50)));
    for done in [timer(10, 1), timer(20, 1)] {
        pending.remove(&done);
        window.attempted(&done, 50, &mut Draws::new(1));
    }
    assert_eq!((window.start(&pending, 50), window.next_retry_ms()), (vec![timer(30, 1)], None));
}

#[test]
fn retries_back_off_and_survive_a_clock_that_is_set_back() {
    let (task, start_ms) = (timer(0, 1), 1_000_000);
    let (pending, mut window, mut draws) = (BTreeSet::from([task.clone()]), Window::new(2, BACKOFF), Draws::new(1));
    let mut now_ms = start_ms;
    for _ in 0..100 {
        assert_eq!(window.start(&pending, now_ms).len(), 1);
        window.attempted(&task, now_ms, &mut draws);
        let retry_ms = window.next_retry_ms().unwrap();
        assert!(retry_ms <= now_ms + BACKOFF.max_ms);
        assert!(retry_ms == now_ms || window.start(&pending, retry_ms - 1).is_empty());
        now_ms = retry_ms;
    }
    assert!(now_ms - start_ms > 100 * BACKOFF.max_ms / 4, "the delay grows");
    assert_eq!(window.oldest_ms(), Some(start_ms));
    assert_eq!(window.start(&pending, 5), [task]);
}

#[test]
fn a_task_that_fails_once_is_retried_before_the_backlog() {
    let pending: BTreeSet<_> = (1..100).map(|due_ms| timer(due_ms, 1)).collect();
    let mut window = Window::new(1, BACKOFF);
    assert_eq!(window.start(&pending, 500), [timer(1, 1)]);
    window.attempted(&timer(1, 1), 500, &mut Draws::new(1));
    assert_eq!(window.start(&pending, window.next_retry_ms().unwrap()), [timer(1, 1)]);
}

#[test]
fn a_failing_backlog_does_not_raise_the_rate_of_attempts() {
    let pending: BTreeSet<_> = (0..10_000).map(|no| timer(0, no)).collect();
    let (mut window, mut draws, mut attempts) = (Window::new(8, BACKOFF), Draws::new(1), 0);
    for now_ms in (0..60_000).step_by(10) {
        for task in window.start(&pending, now_ms) {
            window.attempted(&task, now_ms, &mut draws);
            attempts += 1;
        }
    }
    // One attempt per slot and second, on average.
    assert!((8 * 40..8 * 90).contains(&attempts), "{attempts}");
}

/// The least that a window may be given.
fn candidates(window: &Window, pending: &BTreeSet<Task>, now_ms: u64) -> BTreeSet<Task> {
    let (limit, cursor) = window.page();
    let (ahead, behind): (Vec<_>, Vec<_>) =
        pending.iter().filter(|task| task.due_ms <= now_ms).partition(|task| Some(*task) > cursor);
    let retried = window.waiting().filter(|task| pending.contains(task));
    ahead.into_iter().chain(behind).take(limit).chain(retried).cloned().collect()
}

proptest! {
    #[test]
    fn every_task_that_can_succeed_does_within_the_bounds(
        tasks in proptest::collection::vec((0_u64..5_000, any::<bool>()), 0..40),
        capacity in 1_usize..8,
        seed: u64,
    ) {
        let tasks = tasks.iter().zip(0..).map(|(&(due_ms, fails), no)| (timer(due_ms, no), fails));
        let failing: BTreeSet<_> = tasks.clone().filter(|(_, fails)| *fails).map(|(task, _)| task).collect();
        let mut pending: BTreeSet<_> = tasks.map(|(task, _)| task).collect();
        let (mut window, mut draws, mut running) = (Window::new(capacity, BACKOFF), Draws::new(seed), BTreeSet::new());
        for now_ms in (0..300_000).step_by(500) {
            for task in window.start(&candidates(&window, &pending, now_ms), now_ms) {
                prop_assert!(task.due_ms <= now_ms && pending.contains(&task));
                prop_assert!(running.insert(task) && running.len() <= capacity);
            }
            running.retain(|task| {
                let ends = draws.below(2) == 0;
                if ends {
                    pending.retain(|other| other != task || failing.contains(task));
                    window.attempted(task, now_ms, &mut draws);
                }
                !ends
            });
        }
        prop_assert_eq!(pending, failing);
    }

    #[test]
    fn a_scan_finds_every_head_and_every_row_that_can_be_a_task(
        rows in proptest::collection::vec(("[ab]{1,2}", 0_usize..9, "[xy]{1,2}", "[\\x00\\x7f]{0,2}"), 0..60),
    ) {
        const WANTED: [Kind; 4] = [Kind::Conversation, Kind::Outbox, Kind::Due, Kind::Blocked];
        const OTHERS: [Kind; 5] = [Kind::Participant, Kind::Related, Kind::Mentions, Kind::User, Kind::Read];
        let keys: BTreeSet<RowKey> = rows.iter().map(|(app, kind, id, sub)| match [&WANTED[..], &OTHERS].concat()[*kind] {
            Kind::Conversation => Entity::conversation(app, id).head(),
            kind if (kind as u8) < Kind::User as u8 => Entity::conversation(app, id).key(kind, &[sub.as_bytes()]),
            kind => Entity::user(app, id).key(kind, &[sub.as_bytes()]),
        }).collect();
        let is_wanted = |key: &&RowKey| WANTED.contains(&key.kind().unwrap());
        let (mut visited, mut from) = (Vec::new(), Vec::new());
        while let Some(key) = keys.range::<[u8], _>((Bound::Included(from.as_slice()), Bound::Unbounded)).next() {
            visited.push(key);
            from = seek_from(key.as_bytes()).unwrap_or_else(|| [key.as_bytes(), &[0]].concat());
            prop_assert!(from.as_slice() > key.as_bytes());
        }
        prop_assert!(visited.into_iter().filter(is_wanted).eq(keys.iter().filter(is_wanted)));
    }
}
