//! One app's notifications on their way to the push services. Each service has a lane with its own concurrency and back-off,
//! so that a slow one delays no other. A newer notification for a device and conversation replaces one that still waits.

use std::collections::{BTreeMap, BTreeSet};

/// Waiting notifications of one lane, and of all lanes together.
const LANE_ITEMS: usize = 30_000;
const ITEMS: usize = 100_000;
/// Users choose the origins of Web Push.
const LANES: usize = 256;
/// These lanes always have room, so that origins which users invent cannot displace them. The empty name is the push webhook.
const RESERVED: [&str; 7] = [
    "",
    "apns",
    "apns-sandbox",
    "fcm",
    "https://fcm.googleapis.com",
    "https://updates.push.services.mozilla.com",
    "https://web.push.apple.com",
];
/// A lane's requests in flight. The window grows with successes and halves with failures.
const WINDOW: (usize, usize) = (4, 128);
/// Attempts of one notification.
const ATTEMPTS: u32 = 8;
/// A lane pauses after failures for this many users in a row. One user's failures say nothing about the service.
const FAILURES_TO_PAUSE: u32 = 3;
const FIRST_BACKOFF_MS: u64 = 1_000;
const MAX_PAUSE_MS: u64 = 60_000;
const MAX_RETRY_MS: u64 = 900_000;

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
    /// `is_bulk` and order: a round waits behind direct messages and mentions.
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
        let order = self.ready.first().map(|it| it.1).or_else(|| self.delayed.first().map(|it| it.1))?;
        let Entry { ticket, item, .. } = self.take(order)?;
        self.in_flight += 1;
        Some((ticket, item))
    }

    fn due_ms(&self) -> Option<u64> {
        let first_ms = if self.ready.is_empty() { self.delayed.first()?.0 } else { 0 };
        (self.in_flight < self.window).then_some(first_ms.max(self.paused_until_ms))
    }

    fn fail(&mut self, key: &Key, retry_after_ms: u64, now_ms: u64) {
        self.window = (self.window / 2).max(WINDOW.0);
        let user = Some(key.user.clone());
        // Requests that were in flight together count once.
        if self.last_failed == user || self.paused_until_ms > now_ms {
            return;
        }
        (self.last_failed, self.failures) = (user, self.failures.saturating_add(1));
        if let Some(pauses) = self.failures.checked_sub(FAILURES_TO_PAUSE) {
            self.paused_until_ms = now_ms + backoff_ms(pauses).max(retry_after_ms).min(MAX_PAUSE_MS);
        }
    }
}

fn backoff_ms(earlier: u32) -> u64 {
    FIRST_BACKOFF_MS << earlier.min(20)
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
}

/// What has become of an item that asked for a retry.
#[derive(Debug, PartialEq, Eq)]
pub enum Retried<T> {
    /// It waits.
    Waiting,
    /// A newer one has taken its place.
    Replaced,
    /// It has used up its attempts.
    Dropped(T),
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

    /// Adds a notification. Returns those that are dropped for lack of room.
    pub fn push(&mut self, name: &str, key: Key, mut is_bulk: bool, item: T) -> Vec<T> {
        let mut dropped = Vec::new();
        if self.lanes.len() >= LANES && !self.lanes.contains_key(name) && !RESERVED.contains(&name) {
            let idle = self.lanes.iter().filter(|(id, lane)| lane.in_flight == 0 && !RESERVED.contains(&id.as_str()));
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
            ticket: Ticket { lane: name.to_owned(), key, order, is_bulk, attempts: 0 },
            item,
            due_ms: 0,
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

    /// Ends an attempt. `jitter` is a random number.
    pub fn finish(&mut self, mut ticket: Ticket, finish: Finish<T>, now_ms: u64, jitter: u64) -> Option<Retried<T>> {
        let lane = self.lanes.get_mut(&ticket.lane)?;
        lane.in_flight = lane.in_flight.saturating_sub(1);
        let is_newest = lane.newest.get(&ticket.key) == Some(&ticket.order);
        if is_newest {
            lane.newest.remove(&ticket.key);
        }
        let (item, retry_after_ms) = match finish {
            Finish::Retry(item, retry_after_ms) => (item, retry_after_ms),
            Finish::Skipped => return None,
            Finish::Answered => {
                (lane.window, lane.failures, lane.last_failed) = ((lane.window + 1).min(WINDOW.1), 0, None);
                return None;
            }
        };
        lane.fail(&ticket.key, retry_after_ms, now_ms);
        if !is_newest {
            return Some(Retried::Replaced);
        }
        // 1, 4, 16 s and so on.
        let wait_ms = backoff_ms(2 * ticket.attempts).max(retry_after_ms).min(MAX_RETRY_MS);
        ticket.attempts += 1;
        if ticket.attempts >= ATTEMPTS {
            return Some(Retried::Dropped(item));
        }
        lane.insert(Entry { ticket, item, due_ms: now_ms + wait_ms + jitter % (wait_ms / 4) });
        Some(Retried::Waiting)
    }

    /// When [`Self::pop`] has something without another change.
    pub fn due_ms(&self) -> Option<u64> {
        self.lanes.values().filter_map(Lane::due_ms).min()
    }
}
