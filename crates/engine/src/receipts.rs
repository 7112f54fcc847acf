//! Batches cursor moves into receipt updates, so that a node sends each conversation at most one command a second. The
//! buffer is bounded; a dropped position is repaired by the user's next move. Conversations become due in shared rounds, so that
//! their commands share log entries.

use std::{
    collections::{BTreeMap, BTreeSet, btree_map::Entry},
    mem::take,
};

use stentor_proto::{
    ids::{AppId, ConversationId, Seq, UserId},
    internal::Position,
};

use crate::{
    command::bytes,
    conversation::receive::POSITIONS,
    fair::{Quota, RoundRobin},
    limits,
};

/// With its half of the reserve, an app has [`limits::RECEIPTS`] positions.
const SHARED_POSITIONS: usize = (limits::RECEIPTS * 2).div_ceil(3);
/// Includes the conversations that were updated within the last second.
const MAX_CONVERSATIONS: usize = 2 * limits::RECEIPTS;

/// A conversation of an app.
pub type Key = (AppId, ConversationId);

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
                let positions = &mut known.into_mut().positions;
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
                new.insert(Waiting::default()).positions.insert(user.clone(), (delivered, read));
            }
        }
    }

    /// The next conversation that is to hear something now, and what.
    pub fn next(&mut self, now_ms: u64) -> Option<(Key, Vec<Position>)> {
        while self.due.first().is_some_and(|(due_ms, _)| *due_ms <= now_ms) {
            let (due_ms, key) = self.due.pop_first()?;
            self.rounds.remove(&due_ms);
            match self.conversations.get(&key).and_then(|waiting| waiting.positions.keys().next()) {
                Some(user) => self.ready.push(key.0.clone(), user.clone(), (due_ms, key)),
                None => drop(self.conversations.remove(&key)),
            }
        }
        let (due_ms, key) = self.ready.pop()?;
        let positions = self.conversations.get_mut(&key)?.take(&key.0, &mut self.positions);
        // A timer that fires a little late must not scatter the round.
        let sent_ms = if now_ms - due_ms < limits::RECEIPT_GATHER_MS { due_ms } else { now_ms };
        self.rounds.insert(sent_ms + limits::RECEIPT_EVERY_MS);
        self.due.insert((sent_ms + limits::RECEIPT_EVERY_MS, key.clone()));
        Some((key, positions))
    }

    /// When [`Self::next`] has something to do.
    pub fn due_ms(&self) -> Option<u64> {
        if self.ready.is_empty() { self.due.first().map(|(due_ms, _)| *due_ms) } else { Some(0) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const EVERY: u64 = limits::RECEIPT_EVERY_MS;
    const GATHER: u64 = limits::RECEIPT_GATHER_MS;

    fn tea(n: usize) -> Key {
        (AppId::new("app").unwrap(), ConversationId::new(format!("tea-{n}")).unwrap())
    }

    fn moved(receipts: &mut Receipts, of: usize, user: &str, delivered: u64, read: u64, now_ms: u64) {
        receipts.moved(tea(of), &UserId::new(user).unwrap(), (Seq(delivered), Seq(read)), now_ms);
    }

    fn told(receipts: &mut Receipts, now_ms: u64) -> Option<Vec<(String, u64, u64)>> {
        let (_, positions) = receipts.next(now_ms)?;
        let position = |p: Position| (String::from_utf8(p.user.to_vec()).unwrap(), p.delivered, p.read);
        Some(positions.into_iter().map(position).collect())
    }

    #[test]
    fn a_conversation_hears_once_a_second_of_the_newest_positions() {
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
    fn conversations_share_rounds() {
        let mut receipts = Receipts::default();
        let due = |receipts: &mut Receipts, now_ms| std::iter::from_fn(|| receipts.next(now_ms)).count();
        (0..20).for_each(|n| moved(&mut receipts, n, "bob", 1, 0, n as u64));
        assert_eq!((due(&mut receipts, GATHER - 1), due(&mut receipts, GATHER + 2)), (0, 20));
        // One of them has to wait for a second, and a new one joins it.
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
        let second = told(&mut receipts, GATHER + EVERY).unwrap();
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
