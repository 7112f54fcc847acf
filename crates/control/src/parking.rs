//! Parking: the replicas of a stable shard stop ticking. A leader must never rely on a follower that may have voted for
//! another candidate within the last lease.
//!
//! Raft sends heartbeats for each shard and follower. With thousands of mostly quiet shards, they would cost more than
//! the messages. Merely stopping the timers fails twice: the leader's lease, on which its local reads rely, would
//! lapse, and no follower would notice a dead leader. Slower heartbeats would lengthen every failover. Parking instead
//! moves both jobs from the shard to the pair of brokers, whose steady cost does not grow with their shards. `Leads` is
//! the leader's half and `Follows` the follower's. After `Rules::silence` without a message, a follower wakes the
//! shards of that leader, and a leader those whose quorum is silent, so that ordinary Raft elections take over.
//!
//! With the single heartbeat between two brokers, a leader sends the changes to its list of shards parked at the peer,
//! and a digest of the whole list. The peer confirms, naming the shards it has woken. A confirmation is valid for one
//! lease from when the confirmed message was *sent*: the peer neither grants nor requests votes for a shard
//! (`Follows::refuses`) from when it parks until one lease after it withdraws. Confirmations from a quorum therefore
//! keep the leader's lease alive without any Raft message.

mod follows;

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    time::Duration,
};

use stentor_proto::ids::{BrokerId, ShardId};
use twox_hash::XxHash3_64;

pub use self::follows::{Asked, Follows, Todo};

/// How long things may take. Times are elapsed times of one process, from any beginning.
#[derive(Debug, Clone, Copy)]
pub struct Rules {
    /// How long a confirmation is worth something.
    pub lease: Duration,
    /// How long a peer may take to park a shard.
    pub answer: Duration,
    /// After this long without a word, either side wakes what it shares with the other. Below `lease`.
    pub silence: Duration,
    /// A peer that knows everything is told so again after this long. Below half of `silence`: one message may be late.
    pub repeat: Duration,
}

/// A shard that is to be parked under a leader that has committed so far.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Park {
    /// The shard.
    pub shard: ShardId,
    /// The leader's term.
    pub term: u64,
    /// An entry that all followers have had time to commit.
    pub last_index: u64,
}

/// What a leader tells a peer.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Told {
    /// Which list: another number, in whatever direction, is another list, which begins empty.
    pub list: u64,
    /// Counts the messages of a list, from 1.
    pub round: u64,
    /// Added to it.
    pub parks: Vec<Park>,
    /// Taken out of it.
    pub wakes: Vec<ShardId>,
    /// Of the list after that ([`digest_of`] of each, all XORed).
    pub digest: u64,
}

/// What a peer answers.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Confirmed {
    /// As it was told.
    pub list: u64,
    /// As it was told.
    pub round: u64,
    /// It has the same list. Otherwise it has none any more.
    pub agreed: bool,
    /// Those of the list that are not parked here, or no more.
    pub withdrawn: Vec<ShardId>,
}

/// Shards that one message may add; more are added by the next ones.
pub const PARKS_AT_ONCE: usize = 1_024;
/// Shards that wake at once because somebody is silent or new: thousands that tick and ask for votes at the same moment
/// would keep whoever was slow from coming back. A shard that stays parked longer than it is led loses nothing but time.
const WAKES_AT_ONCE: usize = 256;
/// Messages to one peer that may be without an answer and still be counted.
const ROUNDS_REMEMBERED: usize = 16;

/// A shard's part in the digest of a list.
pub fn digest_of(shard: ShardId, term: u64) -> u64 {
    let mut bytes = [0; 12];
    bytes[..4].copy_from_slice(&shard.0.to_le_bytes());
    bytes[4..].copy_from_slice(&term.to_le_bytes());
    XxHash3_64::oneshot(&bytes)
}

/// The leader's half: every shard that this process leads and keeps parked.
#[derive(Debug)]
pub struct Leads {
    rules: Rules,
    next_list: u64,
    shards: BTreeMap<ShardId, Kept>,
    /// Not confirmed by all yet.
    pending: BTreeSet<ShardId>,
    /// Those whose peer may have missed something: they wake soon.
    doubtful: BTreeSet<ShardId>,
    peers: BTreeMap<BrokerId, List>,
}

#[derive(Debug)]
struct Kept {
    since: Duration,
    others: Vec<BrokerId>,
    /// Not there when it parked: what they miss they get when they are back.
    away: Vec<BrokerId>,
    /// How many of the others make a quorum with this one.
    needed: usize,
}

/// What one peer was told.
#[derive(Debug, Default)]
struct List {
    number: u64,
    round: u64,
    /// With its term, and the round that told it; 0: still to be told.
    shards: BTreeMap<ShardId, (Park, u64)>,
    untold: VecDeque<ShardId>,
    wakes: Vec<ShardId>,
    digest: u64,
    /// When the last message was sent.
    told: Duration,
    sent: VecDeque<(u64, Duration)>,
    /// The newest round that was confirmed, and when it was sent.
    confirmed: Option<(u64, Duration)>,
}

impl List {
    fn take_out(&mut self, shard: ShardId) {
        match self.shards.remove(&shard) {
            Some((park, told)) if told > 0 => {
                self.digest ^= digest_of(shard, park.term);
                self.wakes.push(shard);
            }
            _ => {}
        }
    }

    /// When the newest message was sent after which the peer said that the shard is parked there.
    fn confirmed_at(&self, shard: ShardId) -> Option<Duration> {
        let (round, at) = self.confirmed?;
        self.shards.get(&shard).filter(|(_, told)| (1..=round).contains(told)).map(|_| at)
    }

    /// `repeat`: after how long a message is due that says nothing new.
    fn tell(&mut self, now: Duration, repeat: Duration) -> Option<Told> {
        let news = !self.wakes.is_empty() || !self.untold.is_empty();
        if !news && (self.shards.is_empty() || now.saturating_sub(self.told) < repeat) {
            return None;
        }
        self.told = now;
        self.round += 1;
        let mut parks = Vec::new();
        while parks.len() < PARKS_AT_ONCE {
            let Some(shard) = self.untold.pop_front() else { break };
            if let Some((park, told)) = self.shards.get_mut(&shard).filter(|(_, told)| *told == 0) {
                *told = self.round;
                self.digest ^= digest_of(shard, park.term);
                parks.push(*park);
            }
        }
        self.sent.push_back((self.round, now));
        if self.sent.len() > ROUNDS_REMEMBERED {
            self.sent.pop_front();
        }
        let (list, round, digest) = (self.number, self.round, self.digest);
        Some(Told { list, round, parks, wakes: std::mem::take(&mut self.wakes), digest })
    }
}

impl Leads {
    /// Nothing is parked yet. `first_list` must differ from what an earlier process of this broker used.
    pub fn new(rules: Rules, first_list: u64) -> Self {
        let (shards, peers) = (BTreeMap::new(), BTreeMap::new());
        let (pending, doubtful) = (BTreeSet::new(), BTreeSet::new());
        Self { rules, next_list: first_list, shards, pending, doubtful, peers }
    }

    fn list(&mut self, peer: BrokerId) -> &mut List {
        let next = &mut self.next_list;
        self.peers.entry(peer).or_insert_with(|| {
            *next = next.wrapping_add(1);
            List { number: *next, ..List::default() }
        })
    }

    /// How many shards are kept parked.
    pub fn len(&self) -> usize {
        self.shards.len()
    }

    /// Whether none is.
    pub fn is_empty(&self) -> bool {
        self.shards.is_empty()
    }

    /// All that are kept parked, ascending.
    pub fn shards(&self) -> impl Iterator<Item = ShardId> {
        self.shards.keys().copied()
    }

    /// Whether the shard is kept parked.
    pub fn keeps(&self, shard: ShardId) -> bool {
        self.shards.contains_key(&shard)
    }

    /// The shard stops ticking here; `others`, the brokers with its other replicas, are to follow, but for those that are
    /// `away`: when one of them is there again ([`Self::forget`]) the shard wakes. The others must make a quorum with this
    /// one.
    pub fn park(&mut self, now: Duration, park: Park, others: Vec<BrokerId>, away: Vec<BrokerId>) {
        self.wake(park.shard);
        for peer in &others {
            let list = self.list(*peer);
            // A wake that was not told yet comes first within a message.
            list.shards.insert(park.shard, (park, 0));
            list.untold.push_back(park.shard);
        }
        if !others.is_empty() {
            self.pending.insert(park.shard);
        }
        let needed = (1 + others.len() + away.len()) / 2;
        self.shards.insert(park.shard, Kept { since: now, others, away, needed });
    }

    /// A parked shard also wakes when the broker of one of its standby replicas is there again. These count for no quorum.
    pub fn add_standbys(&mut self, shard: ShardId, standbys: impl Iterator<Item = BrokerId>) {
        if let Some(kept) = self.shards.get_mut(&shard) {
            kept.away.extend(standbys);
        }
    }

    /// The shard ticks again, here and soon there.
    pub fn wake(&mut self, shard: ShardId) {
        self.pending.remove(&shard);
        self.doubtful.remove(&shard);
        let Some(kept) = self.shards.remove(&shard) else { return };
        for peer in kept.others {
            if let Some(list) = self.peers.get_mut(&peer) {
                list.take_out(shard);
            }
        }
    }

    /// What to tell a peer now, if anything. Must be sent in this order, or [`Self::forget`] be called.
    pub fn tell(&mut self, now: Duration, peer: BrokerId) -> Option<Told> {
        // What is not confirmed yet may need another answer.
        let repeat = if self.pending.is_empty() { self.rules.repeat } else { Duration::ZERO };
        self.peers.get_mut(&peer)?.tell(now, repeat)
    }

    /// A peer answered. What it has woken wakes here soon.
    pub fn answered(&mut self, peer: BrokerId, answer: &Confirmed) {
        let Some(list) = self.peers.get_mut(&peer).filter(|list| list.number == answer.list) else { return };
        if !answer.agreed {
            return self.forget(peer);
        }
        let Some(&(round, at)) = list.sent.iter().find(|(round, _)| *round == answer.round) else { return };
        list.sent.retain(|(sent, _)| *sent > round);
        if list.confirmed.is_none_or(|(newest, _)| newest < round) {
            list.confirmed = Some((round, at));
        }
        let told = |shard: &&ShardId| list.shards.get(shard).is_some_and(|(_, told)| (1..=round).contains(told));
        let withdrawn: Vec<ShardId> = answer.withdrawn.iter().filter(told).copied().collect();
        withdrawn.iter().for_each(|shard| _ = list.shards.get_mut(shard).map(|(_, told)| *told = u64::MAX));
        self.doubtful.extend(withdrawn);
        let Self { pending, shards, peers, .. } = self;
        pending.retain(|shard| {
            let confirmed = |peer| peers.get(peer).is_some_and(|list: &List| list.confirmed_at(*shard).is_some());
            shards.get(shard).is_some_and(|kept| !kept.others.iter().all(confirmed))
        });
    }

    /// A peer may have missed something: it is told a new list, which begins empty, and what it shares wakes soon.
    pub fn forget(&mut self, peer: BrokerId) {
        self.peers.remove(&peer);
        let with_peer = |(shard, kept): (&ShardId, &Kept)| {
            let shares = kept.others.contains(&peer) || kept.away.contains(&peer);
            shares.then_some(*shard)
        };
        self.doubtful.extend(self.shards.iter().filter_map(with_peer));
    }

    /// For how long this process leads the shard yet, as far as confirmations say.
    pub fn lease_left(&self, now: Duration, shard: ShardId) -> Duration {
        let Some(kept) = self.shards.get(&shard) else { return Duration::ZERO };
        if kept.needed == 0 {
            return self.rules.lease;
        }
        let confirmed = |peer| self.peers.get(peer).and_then(|list| list.confirmed_at(shard));
        let mut times: Vec<Duration> = kept.others.iter().filter_map(confirmed).collect();
        times.sort_unstable_by(|a, b| b.cmp(a));
        let since = times.get(kept.needed - 1).map(|at| now.saturating_sub(*at));
        since.map_or(Duration::ZERO, |since| self.rules.lease.saturating_sub(since))
    }

    /// The next shards that must wake, since a peer did not park them in time or is new, or a quorum has been silent. They
    /// wake here.
    #[must_use]
    pub fn lapsed(&mut self, now: Duration) -> Vec<ShardId> {
        let late = |shard: &&ShardId| {
            self.shards.get(shard).is_none_or(|kept| now.saturating_sub(kept.since) > self.rules.answer)
        };
        let mut woken: Vec<ShardId> = self.doubtful.iter().take(WAKES_AT_ONCE).copied().collect();
        woken.extend(self.pending.iter().filter(late).take(WAKES_AT_ONCE));
        let silent = |list: &List| {
            let heard = |(_, at): (u64, Duration)| now.saturating_sub(at) <= self.rules.silence;
            !list.shards.is_empty() && !list.confirmed.is_some_and(heard)
        };
        if self.peers.values().any(silent) {
            let least = self.rules.lease.saturating_sub(self.rules.silence);
            let lapsed = |shard: &&ShardId| !self.pending.contains(shard) && self.lease_left(now, **shard) < least;
            woken.extend(self.shards.keys().filter(lapsed).take(WAKES_AT_ONCE));
        }
        woken.iter().for_each(|&shard| self.wake(shard));
        woken
    }
}

#[cfg(test)]
#[path = "parking_tests.rs"]
mod tests;
