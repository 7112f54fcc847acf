//! Ends a load, and collects the units that it leaves unanswered.

use std::{
    pin::pin,
    sync::{Arc, OnceLock},
    time::{Duration, Instant},
};

use parking_lot::Mutex;
use tokio::sync::Notify;

use crate::{meter::Tally, pace::Schedule};

/// Units that were due before the stop may still start for this long.
const CATCH_UP: Duration = Duration::from_secs(1);

/// Shared by the tasks of a load.
#[derive(Debug, Clone, Default)]
pub(crate) struct Stop(Arc<Shared>);

#[derive(Debug, Default)]
struct Shared {
    at: OnceLock<Instant>,
    notify: Notify,
    unanswered: Mutex<Tally>,
}

impl Stop {
    pub(crate) fn now(&self) {
        self.0.at.get_or_init(Instant::now);
        self.0.notify.notify_waiters();
    }

    pub(crate) fn is_set(&self) -> bool {
        self.0.at.get().is_some()
    }

    /// Whether a unit with this due time must not start.
    pub(crate) fn cancels(&self, due: Instant) -> bool {
        self.0.at.get().is_some_and(|at| due > *at || at.elapsed() > CATCH_UP)
    }

    /// Ends when it is set: for tasks whose next turn may be minutes away.
    pub(crate) async fn wait(&self) {
        let mut told = pin!(self.0.notify.notified());
        told.as_mut().enable();
        if !self.is_set() {
            told.await;
        }
    }

    /// Records a task's units that wait for a response, by their due times, and those of its schedule that never started.
    pub(crate) fn abandon(&self, waiting: impl IntoIterator<Item = Instant>, schedule: Option<Schedule>) {
        let backlog = schedule.zip(self.0.at.get()).into_iter().flat_map(|(schedule, at)| schedule.backlog(*at));
        let mut unanswered = self.0.unanswered.lock();
        for (due, count) in waiting.into_iter().map(|due| (due, 1)).chain(backlog) {
            unanswered.latencies.record_many(due.elapsed(), count);
            unanswered.count += count;
        }
    }

    /// Records deliveries that never came. Each has waited at least since the stop.
    pub(crate) fn note_undelivered(&self, count: u64) {
        if let Some(at) = self.0.at.get().filter(|_| count > 0) {
            let mut unanswered = self.0.unanswered.lock();
            unanswered.latencies.record_many(at.elapsed(), count);
            unanswered.count += count;
        }
    }

    /// The abandoned units, with the time that each had waited.
    pub(crate) fn unanswered(&self) -> Tally {
        self.0.unanswered.lock().clone()
    }
}

/// A unit that counts as unanswered if its task is aborted.
pub(crate) struct Pending<'a>(Option<Instant>, &'a Stop);

impl<'a> Pending<'a> {
    pub(crate) fn new(due: Instant, stop: &'a Stop) -> Self {
        Self(Some(due), stop)
    }

    pub(crate) fn answered(mut self) {
        self.0 = None;
    }
}

impl Drop for Pending<'_> {
    fn drop(&mut self) {
        self.1.abandon(self.0, None);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_unit_that_was_due_is_counted_with_its_age() {
        let stop = Stop::default();
        stop.now();
        let began = *stop.0.at.get().unwrap() - Duration::from_secs(4);
        let mut schedule = Schedule::new(began, 1e9, 0, 1);
        let waiting = schedule.take(began);
        stop.abandon(waiting, Some(schedule));
        Pending::new(began, &stop).answered();
        drop(Pending::new(began, &stop));
        let unanswered = stop.unanswered();
        assert_eq!((unanswered.count, unanswered.latencies.count()), (4_000_000_002, 4_000_000_002));
        assert!(unanswered.latencies.percentile_ms(50.0) >= 1_990.0);
        assert!(stop.cancels(began + Duration::from_secs(5)));
    }
}
