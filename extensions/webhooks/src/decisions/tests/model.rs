//! Drives [`Lanes`] with random appends, results, saves, crashes and replays. A failure names its seed.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use stentor_api::decisions::webhook::notes;
use stentor_proto::{
    Message,
    internal::{FeedNote, WebhookBacklog},
    v1::{FeedEntry, FeedEntryKind},
};
use stentor_worker::decisions::{Cause, Failure};
use twox_hash::XxHash3_64;

use super::{RULES, message};
use crate::decisions::{Action, Lanes, job::FRESH_MS};

#[derive(Default)]
struct World {
    seed: u64,
    random: u64,
    now_ms: u64,
    feed: Vec<FeedEntry>,
    heads: BTreeMap<String, u64>,
    stored: BTreeMap<Bytes, Bytes>,
    saved: usize,
    read: usize,
    lanes: Lanes,
    in_flight: Vec<Action>,
    /// The ids that the receiver has accepted or refused, or that were given up.
    settled: BTreeSet<String>,
    accepted: Vec<FeedEntry>,
}

fn is_event(entry: &FeedEntry) -> bool {
    entry.kind() == FeedEntryKind::Event
}

/// The filter of this test.
fn is_wanted(entry: &FeedEntry) -> bool {
    !is_event(entry) || entry.from_seq % 5 != 3
}

/// Whether a delivery stands for an entry: it is that entry, or was merged from it.
fn covers(sent: &FeedEntry, entry: &FeedEntry) -> bool {
    (&sent.conversation, sent.kind) == (&entry.conversation, entry.kind)
        && sent.from_seq <= entry.from_seq
        && entry.to_seq <= sent.to_seq
}

impl World {
    fn below(&mut self, limit: usize) -> usize {
        self.random = XxHash3_64::oneshot_with_seed(self.seed, &self.random.to_le_bytes());
        self.random as usize % limit
    }

    /// The entry as a read returns it now. `sent_at_ms` records the time of the read.
    fn fresh(&self, entry: &FeedEntry) -> FeedEntry {
        let mut entry = entry.clone();
        entry.event.iter_mut().for_each(|event| event.sent_at_ms = self.now_ms);
        entry
    }

    fn append(&mut self) {
        let (conversation, kind) = (format!("c{}", self.below(4)), self.below(12) as i32);
        let head = self.heads.entry(conversation.clone()).or_default();
        let entry = if *head > 0 && (2..=4).contains(&kind) {
            FeedEntry {
                id: format!("p{}", self.feed.len()),
                kind,
                event: None,
                ..message(&conversation, *head, self.now_ms)
            }
        } else {
            *head += 1;
            message(&conversation, *head, self.now_ms)
        };
        self.feed.push(entry);
    }

    fn read(&mut self) {
        while self.read < self.feed.len() && self.lanes.has_room() {
            let entry = self.fresh(&self.feed[self.read]);
            self.read += 1;
            if is_wanted(&entry) {
                self.lanes.push(self.now_ms, self.read as u64, entry);
            }
        }
    }

    fn start(&mut self, action: Option<Action>) {
        let Some(action) = action else { return };
        let conversation = |action: &Action| match action {
            Action::Send(id, _) | Action::Load(id, ..) => id.conversation.clone(),
        };
        assert!(self.in_flight.iter().all(|other| conversation(other) != conversation(&action)), "seed {}", self.seed);
        let batch: &[FeedEntry] = if let Action::Send(_, entries) = &action { entries } else { &[] };
        for (at, entry) in batch.iter().enumerate() {
            let age_ms = entry.event.as_ref().map_or(0, |event| self.now_ms - event.sent_at_ms);
            assert!(is_wanted(entry) && age_ms <= FRESH_MS, "seed {}: {entry:?}", self.seed);
            let before = self.feed.iter().take_while(|other| other.id != entry.id);
            let mut before = before.filter(|it| it.conversation == entry.conversation && is_event(it) && is_wanted(it));
            let is_ahead =
                |it: &FeedEntry| self.settled.contains(&it.id) || batch[..at].iter().any(|sent| sent.id == it.id);
            assert!(before.all(is_ahead), "seed {}: {} is early", self.seed, entry.id);
        }
        self.in_flight.push(action);
    }

    fn finish(&mut self, failures_of_ten: usize) {
        if self.in_flight.is_empty() {
            return;
        }
        let (at, dice, page) = (self.below(self.in_flight.len()), self.below(10), self.below(4) as u64);
        match self.in_flight.swap_remove(at) {
            Action::Send(id, _) | Action::Load(id, ..) if failures_of_ten > 0 && dice == 9 => {
                self.lanes.postpone(self.now_ms + 50, &id);
            }
            Action::Load(id, from_seq, to_seq) => {
                let upto = to_seq.min(from_seq + page);
                let own = self.feed.iter().filter(|it| it.conversation == id.conversation && is_event(it));
                let found = own.filter(|it| is_wanted(it) && (from_seq..=upto).contains(&it.from_seq));
                let found = found.map(|it| self.fresh(it)).collect();
                let next = self.lanes.loaded(self.now_ms, id, found, upto);
                self.start(next);
            }
            Action::Send(id, entries) if dice < failures_of_ten => {
                let causes = [Cause::Body, Cause::Unclear, Cause::Receiver];
                let cause = match self.seed as usize / 10 % 4 {
                    0 => Cause::Receiver,
                    count => causes[self.below(count)],
                };
                let failure = Failure { cause, ..Failure::default() };
                let is_given_up = self.lanes.failed(self.now_ms, &id, &entries, &failure, RULES);
                let is_old = entries[0].time_ms + RULES.retry_for_ms <= self.now_ms;
                assert!(!is_given_up || is_old, "seed {}", self.seed);
                if is_given_up || (entries.len() == 1 && cause != Cause::Receiver) {
                    self.settled.insert(entries[0].id.clone());
                }
            }
            Action::Send(id, mut entries) => {
                entries.truncate(1 + page as usize);
                self.lanes.delivered(self.now_ms, &id, &entries);
                self.settled.extend(entries.iter().map(|entry| entry.id.clone()));
                self.accepted.extend(entries);
            }
        }
    }

    /// Stores the first `count` changed notes, and the position if that was all.
    fn save(&mut self, count: usize) {
        let changed = self.lanes.take_notes();
        if changed.len() < count {
            self.saved = self.read;
        }
        for FeedNote { key, value } in changed.into_iter().take(count) {
            if value.is_empty() {
                self.stored.remove(&key);
            } else {
                assert!(WebhookBacklog::decode(value.clone()).is_ok());
                self.stored.insert(key, value);
            }
        }
    }

    fn load(&mut self) {
        for (key, value) in self.stored.clone().into_iter().filter(|(key, _)| !key.starts_with(notes::DEAD)) {
            self.lanes.restore(self.now_ms, 0, FeedNote { key, value });
        }
    }

    fn crash(&mut self) {
        let count = self.below(4);
        self.save(count);
        self.now_ms += 1;
        (self.lanes, self.read) = (Lanes::new("app", self.random), self.saved);
        self.in_flight.clear();
        self.load();
    }

    fn replay(&mut self) {
        self.save(usize::MAX);
        for (key, value) in self.stored.split_off(notes::DEAD) {
            self.stored.insert(notes::replay_key(&key), value);
        }
        self.lanes.recount_dead_letters(self.lanes.counts().dead_letters, &[]);
        self.load();
    }

    fn take(&mut self) {
        self.lanes.set_max_batch(self.seed as u32 % 3 * 3);
        self.lanes.recheck(self.now_ms);
        let action = self.lanes.take(self.now_ms);
        self.start(action);
    }

    fn step(&mut self, failures_of_ten: usize) {
        match self.below(100) {
            0..15 => self.append(),
            15..25 => self.read(),
            25..52 => self.take(),
            52..80 => self.finish(failures_of_ten),
            80..88 => self.now_ms += self.below(1_500) as u64,
            88..91 => self.now_ms += self.below(40_000) as u64,
            91..93 => self.lanes.expire(self.now_ms, self.seed.is_multiple_of(2)),
            93..96 => self.save(usize::MAX),
            96 => self.lanes.wake(self.now_ms),
            97 => self.replay(),
            _ => self.crash(),
        }
    }

    /// Lets the receiver accept everything, until no work is left.
    fn drain(&mut self) {
        for _ in 0..10_000 {
            self.read();
            self.now_ms = self.now_ms.max(self.lanes.due_ms().unwrap_or(0));
            self.take();
            self.finish(0);
            if self.lanes.counts().pending == 0 && self.read == self.feed.len() {
                return;
            }
        }
        unreachable!("seed {}: deliveries are stuck", self.seed);
    }
}

#[test]
fn every_entry_arrives_in_order_and_freshly_read_or_is_in_a_dead_letter() {
    let mut dead_letters = 0;
    for seed in 0..200 {
        let mut world = World { seed, now_ms: 1, lanes: Lanes::new("app", seed), ..World::default() };
        (0..800).for_each(|_| world.step(seed as usize % 10));
        world.drain();
        world.save(usize::MAX);
        dead_letters += world.stored.len();
        world.replay();
        world.drain();
        world.save(usize::MAX);
        for entry in world.feed.iter().filter(|entry| is_wanted(entry)) {
            assert!(world.accepted.iter().any(|sent| covers(sent, entry)), "seed {seed}: {} is lost", entry.id);
        }
        assert!(world.stored.is_empty() && world.lanes.has_room(), "seed {seed}: {:?}", world.stored);
        assert_eq!(world.lanes.counts(), Default::default(), "seed {seed}");
    }
    assert!(dead_letters > 0, "no run has given up an entry");
}
