//! The follower's side of parking: which shards each leader keeps parked here, and until when votes are refused.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use stentor_proto::ids::{BrokerId, ShardId};

use super::{Confirmed, Park, Rules, Told, WAKES_AT_ONCE, digest_of};

/// Shards that one leader may keep parked in one process: more than a cluster can have.
const PARKED_MOST: usize = 65_536;

/// The follower's half: every shard that others keep parked in this process.
#[derive(Debug)]
pub struct Follows {
    rules: Rules,
    pub(super) lists: BTreeMap<BrokerId, Followed>,
    /// Until when no vote is given or asked for, by whom that was promised.
    pub(super) gates: BTreeMap<(ShardId, BrokerId), Duration>,
    /// Parked under a list that is gone.
    orphans: BTreeSet<ShardId>,
}

#[derive(Debug, Default)]
pub(super) struct Followed {
    number: u64,
    /// Of the last message.
    round: u64,
    digest: u64,
    heard: Duration,
    pub(super) shards: BTreeMap<ShardId, (u64, ParkState)>,
    /// All of them were parked when they were last looked at, and none has changed since.
    all_parked: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ParkState {
    /// It is being looked whether it can be parked, since this round. No votes from here on.
    Asked(u64),
    Parked,
    /// It ticks.
    Withdrawn,
}

/// What to do after a leader's message.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Todo {
    /// Look whether this replica has these logs, under this leader, and park them. Then say so to [`Follows::checked`].
    pub park: Vec<Park>,
    /// Let these tick soon: their leader's own message, which is on its way, had better come first.
    pub wake: Vec<ShardId>,
}

/// What becomes of a request for votes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Asked {
    /// It must not be granted, nor be sent.
    pub refused: bool,
    /// The replica was parked and must tick again: it may have to grant one later.
    pub woke: bool,
}

impl Follows {
    /// Nothing is parked yet.
    pub fn new(rules: Rules) -> Self {
        Self { rules, lists: BTreeMap::new(), gates: BTreeMap::new(), orphans: BTreeSet::new() }
    }

    /// How many shards are parked.
    pub fn parked(&self) -> usize {
        let parked = |list: &Followed| match list.all_parked {
            true => list.shards.len(),
            false => list.shards.values().filter(|(_, state)| *state == ParkState::Parked).count(),
        };
        self.lists.values().map(parked).sum()
    }

    /// Whether a replica may be parked: whoever finds another one parked must let it tick.
    pub fn keeps(&self, shard: ShardId) -> bool {
        let kept = |list: &Followed| list.shards.get(&shard).is_some_and(|(_, state)| *state != ParkState::Withdrawn);
        self.orphans.contains(&shard) || self.lists.values().any(kept)
    }

    /// A leader's message came.
    #[must_use]
    pub fn told(&mut self, now: Duration, leader: BrokerId, told: &Told) -> Todo {
        let mut todo = Todo::default();
        if self.lists.get(&leader).is_some_and(|list| list.number != told.list) {
            self.drop_list(leader);
        }
        let list = self.lists.entry(leader).or_default();
        if told.round != list.round + 1 {
            // Something was lost, or comes late: what it takes out may have been added again since.
            self.drop_list(leader);
            return todo;
        }
        (list.number, list.round, list.heard) = (told.list, told.round, now);
        list.all_parked &= told.parks.is_empty();
        for shard in &told.wakes {
            if let Some((term, state)) = list.shards.remove(shard) {
                // Its leader has given it up itself and now counts on what Raft says. A message of an older list says
                // nothing of that.
                self.gates.remove(&(*shard, leader));
                list.digest ^= digest_of(*shard, term);
                todo.wake.extend((state != ParkState::Withdrawn).then_some(*shard));
            }
        }
        for park in &told.parks {
            self.orphans.remove(&park.shard);
            if let Some((term, _)) = list.shards.insert(park.shard, (park.term, ParkState::Asked(told.round))) {
                list.digest ^= digest_of(park.shard, term);
            }
            list.digest ^= digest_of(park.shard, park.term);
            todo.park.push(*park);
        }
        if list.digest != told.digest || list.shards.len() > PARKED_MOST {
            todo.park.clear();
            self.drop_list(leader);
        }
        todo
    }

    /// Whether a shard that a message wanted parked is. False: it must tick.
    #[must_use]
    pub fn checked(&mut self, leader: BrokerId, (list, round): (u64, u64), shard: ShardId, parked: bool) -> bool {
        let list = self.lists.get_mut(&leader).filter(|known| known.number == list);
        // What was asked since then has a check of its own.
        if let Some((_, state)) = list.and_then(|list| list.shards.get_mut(&shard))
            && *state == ParkState::Asked(round)
        {
            // One that could not be parked was never confirmed: nobody counts on it.
            *state = if parked { ParkState::Parked } else { ParkState::Withdrawn };
        }
        parked && self.keeps(shard)
    }

    /// The answer to a message. It speaks for the last one of which everything was checked.
    pub fn confirm(&mut self, leader: BrokerId, list: u64, round: u64) -> Confirmed {
        let known = self.lists.get_mut(&leader).filter(|known| known.number == list);
        let Some(known) = known else { return Confirmed { list, round, ..Confirmed::default() } };
        if known.all_parked {
            return Confirmed { list, round: round.min(known.round), agreed: true, withdrawn: Vec::new() };
        }
        let unchecked = known.shards.values().filter_map(|(_, state)| match state {
            ParkState::Asked(round) => Some(round.saturating_sub(1)),
            ParkState::Parked | ParkState::Withdrawn => None,
        });
        // A message that was not taken may be asked about after an older one was.
        let round = unchecked.min().unwrap_or(round).min(round).min(known.round);
        let awake = known.shards.iter().filter(|(_, (_, state))| *state == ParkState::Withdrawn);
        let withdrawn: Vec<ShardId> = awake.map(|(shard, _)| *shard).collect();
        known.all_parked = known.shards.values().all(|(_, state)| *state == ParkState::Parked);
        Confirmed { list, round, agreed: true, withdrawn }
    }

    /// The replica ticks again, for whatever reason.
    pub fn woken(&mut self, shard: ShardId) {
        self.orphans.remove(&shard);
        let Self { rules, lists, gates, .. } = self;
        for (leader, list) in lists {
            let until = list.kept_until(rules);
            if let Some((_, state)) = list.shards.get_mut(&shard).filter(|(_, state)| *state != ParkState::Withdrawn) {
                *state = ParkState::Withdrawn;
                list.all_parked = false;
                gates.insert((shard, *leader), until);
            }
        }
    }

    /// Whether votes for another leader of the shard must neither be given nor be asked for.
    #[must_use]
    pub fn refuses(&mut self, now: Duration, shard: ShardId) -> Asked {
        let woke = self.keeps(shard);
        self.woken(shard);
        let mut gates = self.gates.range((shard, BrokerId(0))..=(shard, BrokerId(u32::MAX)));
        Asked { refused: gates.any(|(_, until)| now < *until), woke }
    }

    /// The next shards to wake because their leader is silent or has started a new list. Also drops expired gates.
    #[must_use]
    pub fn silent(&mut self, now: Duration) -> Vec<ShardId> {
        let Self { rules, lists, gates, orphans } = self;
        let mut woken: Vec<ShardId> = std::iter::from_fn(|| orphans.pop_first()).take(WAKES_AT_ONCE).collect();
        for (leader, list) in lists.iter_mut().filter(|(_, list)| now.saturating_sub(list.heard) > rules.silence) {
            let until = list.kept_until(rules);
            list.all_parked = false;
            let parked = list.shards.iter_mut().filter(|(_, (_, state))| *state != ParkState::Withdrawn);
            for (shard, (_, state)) in parked.take(WAKES_AT_ONCE) {
                *state = ParkState::Withdrawn;
                gates.insert((*shard, *leader), until);
                woken.push(*shard);
            }
        }
        gates.retain(|_, until| now < *until);
        woken
    }

    /// Forgets a leader's list. What was parked ticks again soon.
    fn drop_list(&mut self, leader: BrokerId) {
        let Some(list) = self.lists.remove(&leader) else { return };
        let until = list.kept_until(&self.rules);
        for (shard, _) in list.shards.into_iter().filter(|(_, (_, state))| *state != ParkState::Withdrawn) {
            self.gates.insert((shard, leader), until);
            self.orphans.insert(shard);
        }
    }
}

impl Followed {
    /// Nothing is confirmed after a message but that message.
    fn kept_until(&self, rules: &Rules) -> Duration {
        self.heard + rules.lease
    }
}
