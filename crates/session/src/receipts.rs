//! Batches cursor moves into receipt updates. After each update, a conversation pauses in proportion to the update's size. The
//! buffer is bounded; a dropped position is repaired by the user's next move. Conversations become due in shared rounds, so that
//! their commands share the writes to the brokers.

use std::{
    collections::{BTreeMap, BTreeSet, btree_map::Entry},
    mem::take,
};

use stentor_engine::{command::bytes, conversation::read_state::receive::POSITIONS};
use stentor_flow::{
    fair::{Quota, RoundRobin},
    limits,
};
use stentor_proto::{
    ids::{AppId, ConversationId, Seq, ShardId, UserId},
    internal::Position,
};

/// With its half of the reserve, an app has [`limits::RECEIPTS`] positions.
const SHARED_POSITIONS: usize = (limits::RECEIPTS * 2).div_ceil(3);
/// Includes the conversations that pause.
const MAX_CONVERSATIONS: usize = 2 * limits::RECEIPTS;

/// A conversation of an app.
pub type Key = (AppId, ConversationId);

/// The positions of one `Receive` command.
#[derive(Debug)]
#[non_exhaustive]
pub struct Update {
    /// Its conversation.
    pub key: Key,
    /// At most [`POSITIONS`].
    pub positions: Vec<Position>,
    /// How long it may still wait at the shard's leader.
    pub defer_ms: u64,
}

/// Counts a node's updates in flight.
#[derive(Debug, Default)]
pub struct InFlight {
    urgent: usize,
    deferred: BTreeMap<ShardId, usize>,
    /// The shards whose latest update has failed.
    failing: BTreeSet<ShardId>,
}

impl InFlight {
    /// Whether another update may begin.
    pub fn has_room(&self) -> bool {
        self.urgent < limits::RECEIPTS_IN_FLIGHT
    }

    /// Counts an update, and makes it urgent if its shard has enough deferred ones. False: it must be retried later, since
    /// a failing shard gets none of the shared room.
    pub fn begin(&mut self, shard: ShardId, update: &mut Update) -> bool {
        if self.deferred.get(&shard) >= Some(&limits::DEFERRED_RECEIPTS_PER_SHARD) {
            update.defer_ms = 0;
        } else if self.failing.contains(&shard) {
            // The shard's own room is always open to it, so that it can recover.
            update.defer_ms = update.defer_ms.max(1);
        }
        let may_begin = update.defer_ms > 0 || !self.failing.contains(&shard);
        *self.count(shard, update) += usize::from(may_begin);
        may_begin
    }

    /// The update has a final result, or has failed.
    pub fn end(&mut self, shard: ShardId, update: &Update, is_final: bool) {
        *self.count(shard, update) -= 1;
        match is_final {
            true => self.failing.remove(&shard),
            false => self.failing.insert(shard),
        };
    }

    fn count(&mut self, shard: ShardId, update: &Update) -> &mut usize {
        if update.defer_ms == 0 { &mut self.urgent } else { self.deferred.entry(shard).or_default() }
    }
}

/// What one node has to tell. Times are in ms of a clock that only goes forwards.
#[derive(Debug, Default)]
pub struct Receipts {
    /// Those that are to hear something, and those that have just heard something.
    conversations: BTreeMap<Key, Waiting>,
    /// When each of them comes next.
    due: BTreeSet<(u64, Key)>,
    /// The times in `due`.
    rounds: BTreeSet<u64>,
    /// How many wait, of all conversations.
    positions: Quota<SHARED_POSITIONS>,
    /// The conversations that have left `due`, with their times. Each counts for one of its users.
    ready: RoundRobin<(u64, Key)>,
}

#[derive(Debug, Default)]
struct Waiting {
    /// Delivered and read.
    positions: BTreeMap<UserId, (Seq, Seq)>,
    /// Who found no room in the last command, and comes first in the next one.
    first: Option<UserId>,
    /// Since when `positions` has not been empty.
    since_ms: u64,
    /// After a failed update, the next one waits until then.
    retry_ms: u64,
}

impl Waiting {
    fn take(&mut self, app: &AppId, quota: &mut Quota<SHARED_POSITIONS>) -> Vec<Position> {
        let behind = self.first.take().map(|first| self.positions.split_off(first.as_str())).unwrap_or_default();
        let mut all = behind.into_iter().chain(take(&mut self.positions));
        let position = |(user, (delivered, read)): (UserId, (Seq, Seq))| Position {
            user: bytes(user.as_str()),
            delivered: delivered.0,
            read: read.0,
        };
        let release = |(user, _): &(UserId, _)| quota.release(app.as_str(), user.as_str(), 1);
        let taken = all.by_ref().take(POSITIONS).inspect(release).map(position).collect();
        let mut left = all.peekable();
        self.first = left.peek().map(|(user, _)| user.clone());
        self.positions = left.collect();
        taken
    }
}

impl Receipts {
    /// A user's cursors in a conversation have moved; 0 for one that has not.
    pub fn moved(&mut self, key: Key, user: &UserId, (delivered, read): (Seq, Seq), now_ms: u64) {
        let (app, is_full) = (key.0.clone(), self.conversations.len() >= MAX_CONVERSATIONS);
        match self.conversations.entry(key) {
            Entry::Occupied(known) => {
                let Waiting { positions, since_ms, .. } = known.into_mut();
                if positions.is_empty() {
                    *since_ms = now_ms;
                }
                // Large conversations leave half of the room to small ones.
                let is_large = positions.len() >= POSITIONS && self.positions.used() >= limits::RECEIPTS / 2;
                if let Some(known) = positions.get_mut(user.as_str()) {
                    *known = (known.0.max(delivered), known.1.max(read));
                } else if !is_large && self.positions.take(app.as_str(), user.as_str(), 1) {
                    positions.insert(user.clone(), (delivered, read));
                }
            }
            Entry::Vacant(new) => {
                if is_full || !self.positions.take(app.as_str(), user.as_str(), 1) {
                    return;
                }
                let (earliest_ms, latest_ms) =
                    (now_ms + limits::RECEIPT_GATHER_MS / 2, now_ms + limits::RECEIPT_GATHER_MS);
                let due_ms = self.rounds.range(earliest_ms..=latest_ms).next_back().copied().unwrap_or(latest_ms);
                self.rounds.insert(due_ms);
                self.due.insert((due_ms, new.key().clone()));
                let waiting = new.insert(Waiting { since_ms: now_ms, ..Waiting::default() });
                waiting.positions.insert(user.clone(), (delivered, read));
            }
        }
    }

    /// An update has failed. Its positions go with the next ones, after the longest pause.
    pub fn retry(&mut self, Update { key, positions, .. }: Update, now_ms: u64) {
        for Position { user, delivered, read } in positions {
            if let Ok(user) = UserId::new(&user) {
                self.moved(key.clone(), &user, (Seq(delivered), Seq(read)), now_ms);
            }
        }
        if let Some(waiting) = self.conversations.get_mut(&key) {
            waiting.retry_ms = now_ms + limits::RECEIPT_PAUSE_MS.1;
        }
    }

    /// The next conversation that is to hear something now, and what.
    pub fn next(&mut self, now_ms: u64) -> Option<Update> {
        while self.due.first().is_some_and(|(due_ms, _)| *due_ms <= now_ms) {
            let (due_ms, key) = self.due.pop_first()?;
            self.rounds.remove(&due_ms);
            match self.conversations.get(&key).and_then(|it| Some((it.positions.keys().next()?, it.retry_ms))) {
                Some((_, retry_ms)) if retry_ms > now_ms => _ = self.due.insert((retry_ms, key)),
                Some((user, _)) => self.ready.push(key.0.clone(), user.clone(), (due_ms, key)),
                None => drop(self.conversations.remove(&key)),
            }
        }
        let (due_ms, key) = self.ready.pop()?;
        let waiting = self.conversations.get_mut(&key)?;
        let positions = waiting.take(&key.0, &mut self.positions);
        let defer_ms = (waiting.since_ms + limits::DEFER_MS).saturating_sub(now_ms);
        // A timer that fires a little late must not scatter the round.
        let sent_ms = if now_ms - due_ms < limits::RECEIPT_GATHER_MS { due_ms } else { now_ms };
        let (least_ms, most_ms) = limits::RECEIPT_PAUSE_MS;
        let next_ms =
            sent_ms + (positions.len() as u64 * limits::RECEIPT_PAUSE_PER_POSITION_MS).clamp(least_ms, most_ms);
        self.rounds.insert(next_ms);
        self.due.insert((next_ms, key.clone()));
        Some(Update { key, positions, defer_ms })
    }

    /// When [`Self::next`] has something to do.
    pub fn due_ms(&self) -> Option<u64> {
        if self.ready.is_empty() { self.due.first().map(|(due_ms, _)| *due_ms) } else { Some(0) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const EVERY: u64 = limits::RECEIPT_PAUSE_MS.0;
    const GATHER: u64 = limits::RECEIPT_GATHER_MS;

    fn tea(n: usize) -> Key {
        (AppId::new("app").unwrap(), ConversationId::new(format!("tea-{n}")).unwrap())
    }

    fn moved(receipts: &mut Receipts, of: usize, user: &str, delivered: u64, read: u64, now_ms: u64) {
        receipts.moved(tea(of), &UserId::new(user).unwrap(), (Seq(delivered), Seq(read)), now_ms);
    }

    fn told(receipts: &mut Receipts, now_ms: u64) -> Option<Vec<(String, u64, u64)>> {
        let positions = receipts.next(now_ms)?.positions;
        let position = |p: Position| (String::from_utf8(p.user.to_vec()).unwrap(), p.delivered, p.read);
        Some(positions.into_iter().map(position).collect())
    }

    #[test]
    fn a_conversation_gets_the_newest_positions_after_its_pause() {
        let mut receipts = Receipts::default();
        moved(&mut receipts, 1, "bob", 3, 0, 0);
        moved(&mut receipts, 1, "ann", 3, 2, 1);
        moved(&mut receipts, 1, "bob", 2, 1, 2);
        assert_eq!((told(&mut receipts, GATHER - 1), receipts.due_ms()), (None, Some(GATHER)));
        assert_eq!(told(&mut receipts, GATHER), Some(vec![("ann".into(), 3, 2), ("bob".into(), 3, 1)]));
        (4..90).for_each(|seq| moved(&mut receipts, 1, "bob", seq, seq, GATHER + seq));
        assert_eq!(told(&mut receipts, GATHER + EVERY - 1), None);
        assert_eq!(told(&mut receipts, GATHER + EVERY), Some(vec![("bob".into(), 89, 89)]));
        assert_eq!((told(&mut receipts, 9 * EVERY), receipts.due_ms()), (None, None));
        assert!(receipts.conversations.is_empty() && receipts.positions.used() == 0, "nothing is left of it");
        assert!(receipts.rounds.is_empty());
    }

    #[test]
    fn the_pause_grows_with_the_update_and_shortens_the_wait_at_the_leader() {
        for (users, pause_ms, defer_ms) in [(1, 100, 400), (30, 300, 200), (500, 1_000, 0)] {
            let mut receipts = Receipts::default();
            (0..users).for_each(|n| moved(&mut receipts, 1, &format!("u{n}"), 1, 0, 7));
            assert_eq!(receipts.next(7 + GATHER).unwrap().defer_ms, limits::DEFER_MS - GATHER);
            moved(&mut receipts, 1, "bob", 1, 0, 7 + GATHER);
            assert_eq!(receipts.due_ms(), Some(7 + GATHER + pause_ms));
            assert_eq!(receipts.next(7 + GATHER + pause_ms).unwrap().defer_ms, defer_ms);
        }
    }

    #[test]
    fn a_failed_update_is_retried_after_a_second() {
        let mut receipts = Receipts::default();
        moved(&mut receipts, 1, "bob", 3, 2, 0);
        let update = receipts.next(GATHER).unwrap();
        receipts.retry(update, 30);
        assert_eq!(told(&mut receipts, 1_029), None);
        assert_eq!(told(&mut receipts, 1_030), Some(vec![("bob".into(), 3, 2)]));
    }

    #[test]
    fn deferred_updates_are_bounded_per_shard_and_leave_room_for_urgent_ones() {
        let (mut in_flight, update) =
            (InFlight::default(), |defer_ms| Update { key: tea(1), positions: vec![], defer_ms });
        (1..1_000).for_each(|shard| assert!(in_flight.begin(ShardId(shard), &mut update(500))));
        for _ in 0..limits::DEFERRED_RECEIPTS_PER_SHARD + limits::RECEIPTS_IN_FLIGHT {
            assert!(in_flight.has_room());
            in_flight.begin(ShardId(0), &mut update(500));
        }
        assert!(!in_flight.has_room());
        in_flight.end(ShardId(0), &update(0), false);
        assert!(!in_flight.begin(ShardId(0), &mut update(0)), "a failing shard has only its own room");
        in_flight.end(ShardId(0), &update(500), false);
        assert!(in_flight.begin(ShardId(0), &mut update(0)) && in_flight.has_room());
        in_flight.end(ShardId(0), &update(0), true);
        assert!(in_flight.begin(ShardId(0), &mut update(0)));
    }

    #[test]
    fn conversations_share_rounds() {
        let mut receipts = Receipts::default();
        let due = |receipts: &mut Receipts, now_ms| std::iter::from_fn(|| receipts.next(now_ms)).count();
        (0..20).for_each(|n| moved(&mut receipts, n, "bob", 1, 0, n as u64 / 2));
        assert_eq!((due(&mut receipts, GATHER - 1), due(&mut receipts, GATHER + 2)), (0, 20));
        // One of them pauses, and a new one joins it.
        moved(&mut receipts, 0, "bob", 2, 0, EVERY / 2);
        moved(&mut receipts, 99, "bob", 1, 0, EVERY + 9);
        assert_eq!((due(&mut receipts, GATHER + EVERY - 1), due(&mut receipts, GATHER + EVERY)), (0, 2));
    }

    #[test]
    fn who_finds_no_room_in_a_command_is_in_the_next_one() {
        let mut receipts = Receipts::default();
        let all: Vec<String> = (0..POSITIONS + 500).map(|n| format!("{n:05}")).collect();
        let everybody = |receipts: &mut Receipts, seq| {
            all.iter().for_each(|user| moved(receipts, 1, user, seq, 0, 0));
        };
        everybody(&mut receipts, 1);
        let first = told(&mut receipts, GATHER).unwrap();
        everybody(&mut receipts, 2);
        let second = told(&mut receipts, GATHER + 1_000).unwrap();
        assert_eq!((first.len(), second.len()), (POSITIONS, POSITIONS));
        assert_eq!(second[0], (all[POSITIONS].clone(), 2, 0));
        let heard: BTreeSet<_> = first.into_iter().chain(second).map(|(user, ..)| user).collect();
        assert_eq!(heard.len(), all.len());
    }

    #[test]
    fn a_large_conversation_leaves_room_for_others() {
        let mut receipts = Receipts::default();
        (0..limits::RECEIPTS).for_each(|n| moved(&mut receipts, 1, &format!("u{n}"), 3, 0, 0));
        moved(&mut receipts, 2, "bob", 4, 0, 0);
        assert_eq!(told(&mut receipts, GATHER).map(|told| told.len()), Some(POSITIONS));
        assert_eq!(told(&mut receipts, GATHER), Some(vec![("bob".into(), 4, 0)]));
    }

    #[test]
    fn one_user_neither_fills_the_buffer_nor_delays_others() {
        let mut receipts = Receipts::default();
        (1..=limits::RECEIPTS).for_each(|n| moved(&mut receipts, n, "bob", 1, 0, 0));
        moved(&mut receipts, 999_999, "ann", 1, 0, 0);
        moved(&mut receipts, 1, "bob", 2, 0, 0);
        assert_eq!([receipts.positions.used(), receipts.conversations.len()], [SHARED_POSITIONS + 1; 2]);
        assert_eq!(told(&mut receipts, GATHER), Some(vec![("bob".into(), 2, 0)]), "who is known has room");
        assert_eq!(told(&mut receipts, GATHER), Some(vec![("ann".into(), 1, 0)]));
        assert_eq!(receipts.due_ms(), Some(0));
    }
}
