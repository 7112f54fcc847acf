//! Decides which pending tasks of one kind run, and when they are retried. Each decision looks at a bounded number of
//! tasks, whatever the backlog. Tasks that keep failing take turns with the others and cannot starve them.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Bound,
};

use stentor_engine::task::Task;
use stentor_proto::backoff::{Backoff, Draws};

/// A task keeps its slot in a full window for this many attempts, so that a passing failure does not send it to the end
/// of the backlog.
const PROTECTED_ATTEMPTS: u32 = 4;

#[derive(Debug, Clone, Copy)]
struct Slot {
    attempts: u32,
    since_ms: u64,
    /// `None` while the task runs.
    retry_ms: Option<u64>,
}

/// The tasks that are running or waiting for a retry.
#[derive(Debug)]
pub struct Window {
    capacity: usize,
    backoff: Backoff,
    slots: BTreeMap<Task, Slot>,
    /// The last task admitted, while due tasks wait for a slot.
    cursor: Option<Task>,
}

impl Window {
    /// An empty window for up to `capacity` tasks.
    pub fn new(capacity: usize, backoff: Backoff) -> Self {
        Self { capacity, backoff, slots: BTreeMap::new(), cursor: None }
    }

    /// How many due tasks [`Self::start`] needs to see, and after which one they begin. The order wraps around.
    pub fn page(&self) -> (usize, Option<&Task>) {
        (self.capacity + self.slots.len(), self.cursor.as_ref())
    }

    /// The tasks whose attempt has ended.
    pub fn waiting(&self) -> impl Iterator<Item = &Task> {
        self.slots.iter().filter(|(_, slot)| slot.retry_ms.is_some()).map(|(task, _)| task)
    }

    /// The tasks to start now, earliest first. Each must be passed to [`Self::attempted`] afterwards. Of all pending
    /// tasks, `pending` must have those in [`Self::page`] and in [`Self::waiting`].
    pub fn start(&mut self, pending: &BTreeSet<Task>, now_ms: u64) -> Vec<Task> {
        self.slots.retain(|task, slot| slot.retry_ms.is_none() || pending.contains(task));
        // A retry beyond the longest delay means that the clock was set back.
        let is_retried = |at: u64| at <= now_ms || at - now_ms > self.backoff.max_ms;
        let retried = self.slots.iter().filter(|(_, slot)| slot.retry_ms.is_some_and(is_retried));
        let (protected, mut started): (Vec<Task>, Vec<Task>) =
            retried.map(|(task, _)| task.clone()).partition(|task| self.slots[task].attempts < PROTECTED_ATTEMPTS);

        let (cursor, free) = (self.cursor.as_ref(), self.capacity - self.slots.len());
        let is_due = |task: &&Task| task.due_ms <= now_ms;
        let ahead = pending.range::<Task, _>((cursor.map_or(Bound::Unbounded, Bound::Excluded), Bound::Unbounded));
        let behind = pending.iter().take_while(|task| is_due(task) && Some(*task) <= cursor);
        let waiting = ahead.take_while(is_due).chain(behind).filter(|task| !self.slots.contains_key(*task));
        let admitted: Vec<Task> = waiting.take(free + started.len()).cloned().collect();
        self.cursor = admitted.last().or(cursor).filter(|_| admitted.len() == free + started.len()).cloned();

        for (place, task) in admitted.iter().enumerate() {
            // In a full window it takes the slot of a retry and inherits its backoff, which keeps the rate bounded.
            let inherited = if place < free { None } else { started.pop().and_then(|task| self.slots.remove(&task)) };
            self.slots
                .insert(task.clone(), inherited.unwrap_or(Slot { attempts: 0, since_ms: now_ms, retry_ms: None }));
        }
        started.extend(protected.into_iter().chain(admitted));
        started.sort_unstable();
        for task in &started {
            self.slots.entry(task.clone()).and_modify(|slot| slot.retry_ms = None);
        }
        started
    }

    /// An attempt has ended. The task is retried later if it is still pending then.
    pub fn attempted(&mut self, task: &Task, now_ms: u64, draws: &mut Draws) {
        if let Some(slot) = self.slots.get_mut(task) {
            slot.retry_ms = Some(now_ms.saturating_add(self.backoff.wait_ms(slot.attempts, draws)));
            slot.attempts = slot.attempts.saturating_add(1);
        }
    }

    /// When [`Self::start`] has the next retry.
    pub fn next_retry_ms(&self) -> Option<u64> {
        self.slots.values().filter_map(|slot| slot.retry_ms).min()
    }

    /// When the longest occupied slot had its first attempt.
    pub fn oldest_ms(&self) -> Option<u64> {
        self.slots.values().map(|slot| slot.since_ms).min()
    }
}

#[cfg(test)]
mod tests;
