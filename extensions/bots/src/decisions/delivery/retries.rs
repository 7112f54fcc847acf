//! The updates of one bot that wait for a retry. A conversation's queue is tried from its oldest update, and goes past only
//! those that count as refused. These leave the queue once the receiver has accepted another update, and are retried in turn.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    ops::Range,
};

use stentor_proto::v1::BotUpdate;
use stentor_worker::decisions::{Cause, Health, REFUSED};

use super::{MAX_WAIT_MS, RETRY};

/// The pause of all retries after one has failed, in ms. It spares a receiver that is down.
const PAUSE_MS: u64 = 100;
/// A bot has few requests in flight. So an update that hangs a healthy receiver waits this many times as long as it took.
const HANG_FACTOR: u64 = 10;
/// A retry that is overdue by this time, in ms, competes with first attempts by its number.
const STARVED_MS: u64 = 10_000;
/// Stands for the overtaken updates in `running`. No conversation has this id.
pub(super) const OVERTAKEN: &str = "";

#[derive(Debug)]
struct Waiting {
    number: u64,
    score: u32,
    seen_health: Option<i64>,
}

#[derive(Debug, Default)]
struct Queue {
    /// Never empty.
    updates: VecDeque<Waiting>,
    /// The one to try next. All before it are refused.
    at: usize,
    /// The last probe among the refused updates.
    probed: usize,
    due_ms: u64,
    waits: u32,
}

impl Queue {
    fn place_of(&self, update: &BotUpdate) -> Option<usize> {
        self.updates.iter().position(|it| it.number == update.number)
    }
}

#[derive(Debug, Default)]
pub(super) struct Retries {
    pub(super) health: Health,
    /// The conversations with a request in flight, if a bot has several.
    pub(super) running: BTreeSet<String>,
    /// Those in `queues` and in `overtaken`.
    numbers: BTreeSet<u64>,
    queues: BTreeMap<String, Queue>,
    overtaken: VecDeque<u64>,
    overtaken_due_ms: u64,
    paused_until_ms: u64,
}

impl Retries {
    pub(super) fn contains(&self, number: u64) -> bool {
        self.numbers.contains(&number)
    }

    /// The newest waiting update below this number, or 0.
    pub(super) fn last_below(&self, number: u64) -> u64 {
        self.numbers.range(..number).next_back().copied().unwrap_or(0)
    }

    pub(super) fn holds(&self, conversation: &str) -> bool {
        self.queues.contains_key(conversation)
    }

    /// The time and the number of the next retry.
    pub(super) fn earliest(&self, now_ms: u64) -> Option<(u64, u64)> {
        let idle = self.queues.iter().filter(|(conversation, _)| !self.running.contains(*conversation));
        let queued = idle.map(|(_, queue)| (queue.due_ms, queue.updates[queue.at].number));
        let overtaken = self.overtaken.front().filter(|_| !self.running.contains(OVERTAKEN));
        // Queues that have never failed are due at 0, and can keep all connections busy.
        let is_starved = |due_ms: u64| !self.running.is_empty() && due_ms + STARVED_MS <= now_ms;
        let all = queued.chain(overtaken.map(|&it| (self.overtaken_due_ms, it)));
        let (due_ms, number) =
            all.min_by_key(|&(due_ms, number)| (if is_starved(due_ms) { 0 } else { due_ms }, number))?;
        Some((due_ms.max(self.paused_until_ms), number))
    }

    pub(super) fn is_due(&self, now_ms: u64, update: &BotUpdate) -> bool {
        let queue = self.queues.get(&update.conversation);
        queue.is_some_and(|queue| queue.due_ms <= now_ms && queue.updates[queue.at].number == update.number)
    }

    pub(super) fn is_next_overtaken(&self, update: &BotUpdate) -> bool {
        self.overtaken.front() == Some(&update.number)
    }

    /// Whether the update is queued, and has never failed.
    pub(super) fn is_untried(&self, update: &BotUpdate) -> bool {
        let queue = self.queues.get(&update.conversation);
        queue.and_then(|queue| Some(queue.updates[queue.place_of(update)?].seen_health.is_none())).unwrap_or(false)
    }

    pub(super) fn push(&mut self, update: &BotUpdate) {
        self.numbers.insert(update.number);
        let queue = self.queues.entry(update.conversation.clone()).or_default();
        queue.updates.push_back(Waiting { number: update.number, score: 0, seen_health: None });
    }

    pub(super) fn wake(&mut self) {
        self.queues.values_mut().for_each(|queue| (queue.at, queue.due_ms) = (0, 0));
        self.overtaken_due_ms = 0;
    }

    /// Removes the updates with these numbers, and returns them.
    pub(super) fn forget(&mut self, gone: Range<u64>) -> Vec<u64> {
        let numbers: Vec<u64> = self.numbers.range(gone.clone()).copied().collect();
        if !numbers.is_empty() {
            self.numbers.retain(|number| !gone.contains(number));
            self.overtaken.retain(|number| !gone.contains(number));
            self.queues.retain(|_, queue| {
                queue.at = 0;
                queue.updates.retain(|it| !gone.contains(&it.number));
                !queue.updates.is_empty()
            });
        }
        numbers
    }

    pub(super) fn delivered(&mut self, update: &BotUpdate) {
        self.numbers.remove(&update.number);
        if self.is_next_overtaken(update) {
            self.overtaken.pop_front();
        } else if let Some(queue) = self.queues.get_mut(&update.conversation)
            && let Some(at) = queue.place_of(update)
        {
            queue.updates.remove(at);
            queue.due_ms = 0;
            self.overtake(&update.conversation, at);
        }
    }

    pub(super) fn failed(&mut self, (began_ms, now_ms): (u64, u64), update: &BotUpdate, cause: Cause) {
        let hang_wait_ms = now_ms.saturating_sub(began_ms) * HANG_FACTOR;
        if self.is_next_overtaken(update) {
            self.overtaken.rotate_left(1);
            self.overtaken_due_ms = now_ms + hang_wait_ms.max(MAX_WAIT_MS);
            return;
        }
        let Some(queue) = self.queues.get_mut(&update.conversation) else { return };
        let Some(at) = queue.place_of(update) else { return };
        queue.at = at;
        let tried = &mut queue.updates[at];
        let is_retry = tried.seen_health.is_some();
        let trend = self.health.trend(&mut tried.seen_health);
        tried.score = cause.score(tried.score, trend);
        let is_refused = tried.score >= REFUSED;
        queue.due_ms = now_ms;
        if is_refused && trend.is_gt() {
            let count = queue.at + 1;
            return self.overtake(&update.conversation, count);
        }
        // Behind a refused update, further refusals are confirmed without a wait.
        let goes_on = is_refused || (cause == Cause::Body && queue.at > 0);
        if goes_on && let Some(at) = (queue.at..queue.updates.len()).find(|&at| queue.updates[at].score < REFUSED) {
            queue.at = at;
            return;
        }
        // All are refused, but some perhaps only during an outage.
        if is_refused && queue.at == 0 && queue.updates.len() > 1 {
            queue.probed = queue.probed % (queue.updates.len() - 1) + 1;
            queue.at = queue.probed;
            return;
        }
        let wait_ms = RETRY.ceiling_ms(queue.waits).min(MAX_WAIT_MS);
        queue.waits = queue.waits.saturating_add(1);
        (queue.at, queue.due_ms) = (0, now_ms + if trend.is_gt() { wait_ms.max(hang_wait_ms) } else { wait_ms });
        if is_retry {
            self.paused_until_ms = now_ms + PAUSE_MS;
        }
    }

    /// Lets a conversation go on without its first updates.
    fn overtake(&mut self, conversation: &str, count: usize) {
        let Some(queue) = self.queues.get_mut(conversation) else { return };
        self.overtaken.extend(queue.updates.drain(..count).map(|it| it.number));
        (queue.at, queue.waits) = (0, 0);
        if queue.updates.is_empty() {
            self.queues.remove(conversation);
        }
    }
}
