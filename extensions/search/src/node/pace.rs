//! Bounds the load that the scans of history put on the brokers.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::{
    sync::{Semaphore, SemaphorePermit},
    time::{Instant, sleep_until},
};

/// Scans that read at the same time.
const SCANS: usize = 8;

/// One budget for all scans of a node.
pub(super) struct Pace {
    events_per_s: u32,
    scans: Semaphore,
    /// When the events that were read so far are paid for.
    due: Mutex<Instant>,
}

/// The right to one step of a scan.
pub(super) struct Turn<'a> {
    pace: &'a Pace,
    began: Instant,
    _permit: Option<SemaphorePermit<'a>>,
}

impl Pace {
    pub(super) fn new(events_per_s: u32) -> Self {
        Self { events_per_s: events_per_s.max(1), scans: Semaphore::new(SCANS), due: Mutex::new(Instant::now()) }
    }

    /// The events of one step. All scans together read at most a second's budget at once.
    pub(super) fn step_events(&self) -> u32 {
        (self.events_per_s / SCANS as u32).clamp(1, 1_000)
    }

    /// Scans get their turns in the order in which they ask.
    pub(super) async fn turn(&self) -> Turn<'_> {
        let permit = self.scans.acquire().await.ok();
        let due = *self.due.lock();
        sleep_until(due).await;
        Turn { pace: self, began: Instant::now(), _permit: permit }
    }
}

impl Turn<'_> {
    /// Ends the step.
    pub(super) fn spend(self, events: u32) {
        let mut due = self.pace.due.lock();
        *due = (*due).max(self.began) + Duration::from_secs(events.into()) / self.pace.events_per_s;
    }
}
