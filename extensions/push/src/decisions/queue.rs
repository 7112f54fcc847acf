//! One app's notifications on their way to the push services. Each service has a lane with its own concurrency and back-off,
//! so that a slow one delays no other. A newer notification for a device and conversation replaces one that still waits.

use std::collections::{BTreeMap, BTreeSet};

use stentor_proto::backoff::Backoff;

/// Waiting notifications of one lane, and of all lanes together.
const LANE_ITEMS: usize = 30_000;
const ITEMS: usize = 100_000;
/// Users choose the origins of Web Push.
const LANES: usize = 256;
/// The lane that recounts badges. It calls no push service.
pub const RECOUNTS: &str = "recounts";
const BROWSERS: [&str; 3] =
    ["https://fcm.googleapis.com", "https://updates.push.services.mozilla.com", "https://web.push.apple.com"];
/// A lane's requests in flight. The window grows with successes and halves with failures.
const WINDOW: (usize, usize) = (4, 128);
/// A lane pauses after failures for this many users in a row. One user's failures say nothing about the service.
const FAILURES_TO_PAUSE: u32 = 3;
/// The waits during an outage are short, so that its end is noticed soon.
const BACKOFF: Backoff = Backoff { first_ms: 1_000, max_ms: 4_000 };
/// The longest waits that `Retry-After` causes, for a lane and for a notification.
const MAX_PAUSE_MS: u64 = 60_000;
const MAX_RETRY_MS: u64 = 900_000;
/// After this many failed retries in a row, a lane's retries only probe the service.
const RETRIES_TO_PROBE: u32 = 8;
const PROBE_MS: u64 = 5_000;
/// A notification that has failed this often while others succeeded backs off further.
const STRIKES: u32 = 5;

/// Whether a lane always has room, so that origins which users invent cannot displace it. The empty name is the push webhook.
pub fn is_reserved(lane: &str) -> bool {
    ["", RECOUNTS].contains(&lane) || lane.starts_with("apns") || lane.starts_with("fcm") || BROWSERS.contains(&lane)
}

/// What notifications collapse by.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Key {
    /// The recipient.
    pub user: String,
    /// The recipient's device.
    pub device: String,
    /// The conversation.
    pub conversation: String,
}

/// A notification that is in flight; [`Queue::finish`] takes it back.
#[derive(Debug)]
pub struct Ticket {
    lane: String,
    key: Key,
    order: u64,
    is_bulk: bool,
    /// The attempts before this one.
    pub attempts: u32,
    strikes: u32,
    /// The lane's `answers` at the last failure.
    answers: u64,
}

#[derive(Debug)]
struct Entry<T> {
    ticket: Ticket,
    item: T,
    /// 0 unless it waits for a retry.
    due_ms: u64,
}

#[derive(Debug)]
struct Lane<T> {
    entries: BTreeMap<u64, Entry<T>>,
    /// `is_bulk` and order: a round waits behind direct messages, mentions and due retries.
    ready: BTreeSet<(bool, u64)>,
    /// Due time and order.
    delayed: BTreeSet<(u64, u64)>,
    /// The order of each key's newest notification, waiting or in flight.
    newest: BTreeMap<Key, u64>,
    in_flight: usize,
    window: usize,
    failures: u32,
    last_failed: Option<String>,
    paused_until_ms: u64,
    answers: u64,
    failed_retries: u32,
    /// No retry starts before this time.
    probe_ms: u64,
}

impl<T> Default for Lane<T> {
    fn default() -> Self {
        Self {
            entries: BTreeMap::new(),
            ready: BTreeSet::new(),
            delayed: BTreeSet::new(),
            newest: BTreeMap::new(),
            in_flight: 0,
            window: WINDOW.0,
            failures: 0,
            last_failed: None,
            paused_until_ms: 0,
            answers: 0,
            failed_retries: 0,
            probe_ms: 0,
        }
    }
}

impl<T> Lane<T> {
    fn insert(&mut self, entry: Entry<T>) {
        let Ticket { order, is_bulk, .. } = entry.ticket;
        match entry.due_ms {
            0 => self.ready.insert((is_bulk, order)),
            due_ms => self.delayed.insert((due_ms, order)),
        };
        self.newest.insert(entry.ticket.key.clone(), order);
        self.entries.insert(order, entry);
    }

    fn take(&mut self, order: u64) -> Option<Entry<T>> {
        let entry = self.entries.remove(&order)?;
        self.ready.remove(&(entry.ticket.is_bulk, order));
        self.delayed.remove(&(entry.due_ms, order));
        Some(entry)
    }

    /// Drops the oldest notification of a round, or else the oldest one.
    fn shed(&mut self) -> Option<T> {
        let bulk = self.ready.range((true, 0)..).next().map(|(_, order)| *order);
        let order = bulk.or_else(|| self.entries.keys().next().copied())?;
        let entry = self.take(order)?;
        self.newest.remove(&entry.ticket.key);
        Some(entry.item)
    }

    fn pop(&mut self, now_ms: u64) -> Option<(Ticket, T)> {
        if self.due_ms()? > now_ms {
            return None;
        }
        let retry = self.delayed.first().filter(|it| it.0.max(self.probe_ms) <= now_ms).map(|it| it.1);
        let order = match self.ready.first().copied() {
            Some((false, order)) => order,
            bulk => retry.or(bulk.map(|it| it.1))?,
        };
        let Entry { ticket, item, .. } = self.take(order)?;
        self.in_flight += 1;
        Some((ticket, item))
    }

    fn due_ms(&self) -> Option<u64> {
        let first_ms = if self.ready.is_empty() { self.delayed.first()?.0.max(self.probe_ms) } else { 0 };
        (self.in_flight < self.window).then_some(first_ms.max(self.paused_until_ms))
    }

    fn fail(&mut self, key: &Key, retry_after_ms: u64, now_ms: u64) {
        let user = Some(key.user.clone());
        // Requests that were in flight together count once.
        if self.last_failed == user || self.paused_until_ms > now_ms {
            return;
        }
        (self.last_failed, self.failures) = (user, self.failures.saturating_add(1));
        if let Some(pauses) = self.failures.checked_sub(FAILURES_TO_PAUSE) {
            self.paused_until_ms = now_ms + BACKOFF.ceiling_ms(pauses).max(retry_after_ms).min(MAX_PAUSE_MS);
        }
    }
}

/// How an attempt has ended.
#[derive(Debug)]
pub enum Finish<T> {
    /// The service has given a final response.
    Answered,
    /// The service was not called.
    Skipped,
    /// The item may succeed later, but not within this many ms.
    Retry(T, u64),
    /// The same for a cause that does not pause the lane: refused credentials, or an unavailable shard.
    Later(T),
}

/// The lanes, by name.
#[derive(Debug)]
pub struct Queue<T> {
    lanes: BTreeMap<String, Lane<T>>,
    order: u64,
}

impl<T> Default for Queue<T> {
    fn default() -> Self {
        Self { lanes: BTreeMap::new(), order: 0 }
    }
}

impl<T> Queue<T> {
    /// The number of waiting notifications.
    pub fn waiting(&self) -> usize {
        self.lanes.values().map(|lane| lane.entries.len()).sum()
    }

    /// Whether a lane has paused since its last answer.
    pub fn is_failing(&self, name: &str) -> bool {
        self.lanes.get(name).is_some_and(|lane| lane.failures >= FAILURES_TO_PAUSE)
    }

    /// The waiting notification that a new one with this key would replace.
    pub fn waiting_mut(&mut self, name: &str, key: &Key) -> Option<&mut T> {
        let lane = self.lanes.get_mut(name)?;
        Some(&mut lane.entries.get_mut(lane.newest.get(key)?)?.item)
    }

    /// Adds a notification. Returns those that are dropped for lack of room.
    pub fn push(&mut self, name: &str, key: Key, is_bulk: bool, item: T) -> Vec<T> {
        self.push_at(name, key, is_bulk, item, 0)
    }

    /// The same for one that is not due before this time.
    pub fn push_at(&mut self, name: &str, key: Key, mut is_bulk: bool, item: T, due_ms: u64) -> Vec<T> {
        let mut dropped = Vec::new();
        if self.lanes.len() >= LANES && !self.lanes.contains_key(name) && !is_reserved(name) {
            let idle = self.lanes.iter().filter(|(id, lane)| lane.in_flight == 0 && !is_reserved(id));
            let worst = idle.max_by_key(|(_, lane)| (lane.entries.is_empty(), lane.failures)).map(|it| it.0.clone());
            let Some(worst) = worst.and_then(|name| self.lanes.remove(&name)) else { return vec![item] };
            dropped.extend(worst.entries.into_values().map(|entry| entry.item));
        }
        self.order += 1;
        let (lane, mut order) = (self.lanes.entry(name.to_owned()).or_default(), self.order);
        // It keeps the older one's place, so that a busy conversation is not starved.
        if let Some(older) = lane.newest.get(&key).copied().and_then(|order| lane.take(order)) {
            (order, is_bulk) = (older.ticket.order, is_bulk && older.ticket.is_bulk);
        }
        lane.insert(Entry {
            ticket: Ticket {
                lane: name.to_owned(),
                key,
                order,
                is_bulk,
                attempts: 0,
                strikes: 0,
                answers: lane.answers,
            },
            item,
            due_ms,
        });
        if lane.entries.len() > LANE_ITEMS {
            dropped.extend(lane.shed());
        } else if self.waiting() > ITEMS {
            dropped.extend(self.lanes.values_mut().max_by_key(|lane| lane.entries.len()).and_then(Lane::shed));
        }
        dropped
    }

    /// The next notification to send.
    pub fn pop(&mut self, now_ms: u64) -> Option<(Ticket, T)> {
        self.lanes.values_mut().find_map(|lane| lane.pop(now_ms))
    }

    /// Ends an attempt. `jitter` is a random number. Returns an item that needs no retry, since a newer one has its key.
    pub fn finish(&mut self, mut ticket: Ticket, finish: Finish<T>, now_ms: u64, jitter: u64) -> Option<T> {
        let lane = self.lanes.get_mut(&ticket.lane)?;
        lane.in_flight = lane.in_flight.saturating_sub(1);
        let is_newest = lane.newest.get(&ticket.key) == Some(&ticket.order);
        if is_newest {
            lane.newest.remove(&ticket.key);
        }
        let (item, retry_after_ms) = match finish {
            Finish::Retry(item, retry_after_ms) => {
                lane.window = (lane.window / 2).max(WINDOW.0);
                if ticket.attempts == 0 {
                    lane.fail(&ticket.key, retry_after_ms, now_ms);
                }
                (item, retry_after_ms)
            }
            Finish::Later(item) => (item, 0),
            Finish::Skipped => return None,
            Finish::Answered => {
                (lane.window, lane.failures, lane.last_failed) = ((lane.window + 1).min(WINDOW.1), 0, None);
                (lane.answers, lane.failed_retries, lane.probe_ms) = (lane.answers + 1, 0, 0);
                return None;
            }
        };
        lane.failed_retries = lane.failed_retries.saturating_add(u32::from(ticket.attempts > 0));
        if ticket.attempts > 0 && lane.failed_retries >= RETRIES_TO_PROBE && ticket.lane != RECOUNTS {
            lane.probe_ms = now_ms + retry_after_ms.clamp(PROBE_MS, MAX_PAUSE_MS);
        }
        if !is_newest {
            return Some(item);
        }
        ticket.strikes += u32::from(std::mem::replace(&mut ticket.answers, lane.answers) != lane.answers);
        let wait_ms = BACKOFF.ceiling_ms(2 * ticket.attempts) << ticket.strikes.saturating_sub(STRIKES).min(20);
        let wait_ms = wait_ms.max(retry_after_ms).min(MAX_RETRY_MS);
        ticket.attempts += 1;
        lane.insert(Entry { ticket, item, due_ms: now_ms + wait_ms + jitter % (wait_ms / 4) });
        None
    }

    /// When [`Self::pop`] has something without another change.
    pub fn due_ms(&self) -> Option<u64> {
        self.lanes.values().filter_map(Lane::due_ms).min()
    }
}
