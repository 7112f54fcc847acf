//! Holds one shard's new jobs until their delay has passed, and merges them into batches by topic. A topic has one batch
//! under way at a time.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use stentor_proto::internal::PushJob;

use super::job::{Topic, merge, topic};

/// Due times are rounded up to this, so that a burst is one entry.
const TICK_MS: u64 = 50;
/// The pause after a topic's batch, if the delay is not shorter.
const PAUSE_MS: u64 = 1_000;
/// Batches that are being decided at once.
const RUNNING: usize = 32;
/// At this many waiting entries, the feed is not read further.
const WAITING: usize = 20_000;

/// Jobs of one topic that are due.
#[derive(Debug, Clone, PartialEq)]
pub struct Batch {
    /// The merged jobs.
    pub job: PushJob,
    /// The feed's position before the first of them.
    pub hold: u64,
}

/// Call [`Self::add`] or [`Self::skip`] for each entry of the feed, and [`Self::poll`] after every change and at
/// [`Self::due_ms`]. Each batch that `poll` returns needs one [`Self::decided`].
#[derive(Debug, Default)]
pub struct Schedule {
    position: u64,
    /// With their due times, in the order of the feed.
    delayed: VecDeque<(u64, Batch)>,
    due: BTreeMap<Topic, Batch>,
    /// The topics of `due` that are not busy.
    ready: VecDeque<Topic>,
    /// Topics whose batch is under way, or that pause after it.
    busy: BTreeSet<Topic>,
    pauses: VecDeque<(u64, Topic)>,
    running: usize,
    holds: BTreeSet<u64>,
}

impl Schedule {
    /// Starts at this position of the feed.
    pub fn new(position: u64) -> Self {
        Self { position, ..Self::default() }
    }

    /// The entry before `position` has a job that is due at this time.
    pub fn add(&mut self, position: u64, job: PushJob, due_ms: u64) {
        let batch = Batch { job, hold: self.position };
        let due_ms = due_ms.div_ceil(TICK_MS).saturating_mul(TICK_MS);
        match self.delayed.back_mut() {
            Some((at_ms, last)) if *at_ms == due_ms && topic(&last.job) == topic(&batch.job) => {
                merge(&mut last.job, &batch.job)
            }
            _ => self.delayed.push_back((due_ms, batch)),
        }
        self.skip(position);
    }

    /// The entries up to `position` notify nobody.
    pub fn skip(&mut self, position: u64) {
        self.position = self.position.max(position);
    }

    /// The position after the latest entry.
    pub fn position(&self) -> u64 {
        self.position
    }

    /// Whether more entries may be added.
    pub fn has_room(&self) -> bool {
        self.delayed.len() + self.due.len() < WAITING
    }

    /// The next batch to decide.
    pub fn poll(&mut self, now_ms: u64) -> Option<Batch> {
        while let Some((_, key)) = pop_due(&mut self.pauses, now_ms) {
            self.busy.remove(&key);
            if self.due.contains_key(&key) {
                self.ready.push_back(key);
            }
        }
        while let Some((_, batch)) = pop_due(&mut self.delayed, now_ms) {
            let key = topic(&batch.job);
            if let Some(earlier) = self.due.get_mut(&key) {
                merge(&mut earlier.job, &batch.job);
                continue;
            }
            if !self.busy.contains(&key) {
                self.ready.push_back(key.clone());
            }
            self.holds.insert(batch.hold);
            self.due.insert(key, batch);
        }
        if self.running >= RUNNING {
            return None;
        }
        let batch = self.due.remove(&self.ready.pop_front()?)?;
        self.running += 1;
        self.busy.insert(topic(&batch.job));
        Some(batch)
    }

    /// The batch's notifications are queued, and it no longer holds the position.
    pub fn decided(&mut self, batch: &Batch, now_ms: u64, delay_ms: u64) {
        self.holds.remove(&batch.hold);
        self.running = self.running.saturating_sub(1);
        self.pauses.push_back((now_ms + PAUSE_MS.min(delay_ms), topic(&batch.job)));
    }

    /// The position up to which all entries are done.
    pub fn done(&self) -> u64 {
        let delayed = self.delayed.front().map(|(_, batch)| batch.hold);
        self.holds.first().copied().into_iter().chain(delayed).min().unwrap_or(self.position)
    }

    /// When [`Self::poll`] has something to do without another change.
    pub fn due_ms(&self) -> Option<u64> {
        self.delayed.front().map(|it| it.0).into_iter().chain(self.pauses.front().map(|it| it.0)).min()
    }
}

fn pop_due<T>(timers: &mut VecDeque<(u64, T)>, now_ms: u64) -> Option<(u64, T)> {
    if timers.front()?.0 <= now_ms { timers.pop_front() } else { None }
}
