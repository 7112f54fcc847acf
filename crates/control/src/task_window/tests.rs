//! Tests of the window's bounds, order, backoff and fairness.

use std::collections::BTreeSet;

use proptest::prelude::*;
use stentor_engine::key::Entity;
use stentor_proto::backoff::Draws;

use super::*;

const BACKOFF: Backoff = Backoff { first_ms: 100, max_ms: 2_000 };

fn timer(due_ms: u64, no: u64) -> Task {
    Task { due_ms, key: Entity::conversation("app", "tea").due(due_ms, no) }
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
}
