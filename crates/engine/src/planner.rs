//! Plans replica moves: off lost or leaving brokers, into separate zones, and from full brokers to empty ones. A plan
//! never puts two replicas of a shard on one broker, and no move undoes another.

use std::{cmp::Reverse, collections::BTreeMap, fmt};

use stentor_proto::{
    ids::{BrokerId, META_SHARD, ReplicaId, ShardId},
    internal::ShardPlacement,
};

/// Replicas of the meta shard in a cluster that has brokers for them.
pub(crate) const META_REPLICAS: usize = 5;
/// With fewer brokers it has as many as a usual shard, and never fewer than this when brokers leave.
const META_LEAST: usize = 3;

/// What may be asked of a broker.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Duty {
    /// It gets replicas.
    Serves,
    /// An operator wants it to have none.
    Leaves,
    /// It does not answer now: it keeps what it has, and gets nothing.
    Away,
    /// It is away for so long that it is replaced.
    Lost,
}

/// A broker, as the planner sees it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Broker {
    /// Its directory.
    pub id: ReplicaId,
    /// What fails together has one name; empty: nobody has said.
    pub zone: String,
    /// What may be asked of it.
    pub duty: Duty,
}

/// Why a replica moves.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Why {
    /// Its broker has been away for too long.
    Lost,
    /// Its broker leaves.
    Leaves,
    /// The shard has fewer replicas than it should.
    TooFew,
    /// Another replica stands in its zone.
    Zone,
    /// Its broker has more than others.
    Balance,
    /// An operator wants it.
    Asked,
}

impl fmt::Display for Why {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Lost => "its broker is lost",
            Self::Leaves => "its broker leaves",
            Self::TooFew => "the shard has too few replicas",
            Self::Zone => "another replica is in the same zone",
            Self::Balance => "its broker has more replicas than others",
            Self::Asked => "an operator moves it",
        })
    }
}

/// One change of a shard's replicas.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Move {
    /// The shard.
    pub shard: ShardId,
    /// Who gives up a replica; `None`: the shard gets one more.
    pub from: Option<ReplicaId>,
    /// Who gets one; `None`: the shard has one less.
    pub to: Option<ReplicaId>,
    /// Why.
    pub why: Why,
}

/// Carries a move out on a plan.
pub fn carry_out(shards: &mut [ShardPlacement], step: &Move) {
    let Some(placed) = shards.iter_mut().find(|placed| placed.shard == step.shard.0) else { return };
    let from = step.from.map(ReplicaId::to_u64);
    match (placed.replicas.iter().position(|id| Some(*id) == from), step.to) {
        (Some(place), Some(to)) => placed.replicas[place] = to.to_u64(),
        (Some(place), None) => drop(placed.replicas.remove(place)),
        (None, Some(to)) => placed.replicas.push(to.to_u64()),
        (None, None) => {}
    }
}

/// All moves that are to come, in their order.
pub fn plan(shards: &[ShardPlacement], brokers: &[Broker], replicas: usize) -> Vec<Move> {
    let (mut shards, mut moves) = (shards.to_vec(), Vec::new());
    // Each replica moves a few times at most; the bound is for a fault of this file.
    let most = shards.len() * (replicas + 1) * 4;
    while moves.len() < most
        && let Some(step) = next_move(&shards, brokers, replicas, |_| false)
    {
        carry_out(&mut shards, &step);
        moves.push(step);
    }
    moves
}

/// The most urgent move; `None`: all is well, or waits for shards that are `busy`. `replicas`: of a usual shard.
pub fn next_move(
    shards: &[ShardPlacement],
    brokers: &[Broker],
    replicas: usize,
    busy: impl Fn(ShardId) -> bool,
) -> Option<Move> {
    let picture = Picture::new(shards, brokers, replicas);
    let free = || picture.shards.iter().filter(|placed| !busy(placed.shard));
    let leaving = |duty, why| free().find_map(|placed| picture.away_from(placed, duty, why));
    leaving(Duty::Lost, Why::Lost)
        .or_else(|| leaving(Duty::Leaves, Why::Leaves))
        .or_else(|| free().find_map(|placed| picture.one_more(placed)))
        .or_else(|| free().find_map(|placed| picture.apart(placed)))
        .or_else(|| picture.even(busy))
}

/// A shard whose leader should be another one, so that brokers lead equally many: the shard, and who leads then. `led`: who
/// leads what now.
pub fn next_leader(
    led: &BTreeMap<ShardId, BrokerId>,
    shards: &[ShardPlacement],
    brokers: &[Broker],
) -> Option<(ShardId, ReplicaId)> {
    let mut counts: BTreeMap<BrokerId, usize> =
        brokers.iter().filter(|broker| broker.duty == Duty::Serves).map(|broker| (broker.id.broker, 0)).collect();
    led.values().for_each(|broker| *counts.entry(*broker).or_default() += 1);
    let better = |placed: &ShardPlacement| {
        let shard = ShardId(placed.shard);
        let leads = *counts.get(led.get(&shard)?)?;
        let replicas = placed.replicas.iter().map(|&id| ReplicaId::from_u64(id));
        let least = replicas.filter_map(|id| Some((*counts.get(&id.broker)?, id))).min()?;
        (least.0 + 2 <= leads).then_some((Reverse(leads - least.0), shard, least.1))
    };
    shards.iter().filter_map(better).min().map(|(_, shard, to)| (shard, to))
}

/// How many replicas the meta shard has: every change of the cluster needs a majority of them. `replicas`: of a usual shard.
pub fn meta_replicas(brokers: usize, replicas: usize) -> usize {
    if brokers >= META_REPLICAS { META_REPLICAS } else { replicas.min(brokers) }
}

/// A shard, who leads it, and who should.
pub type Succession = (ShardId, BrokerId, BrokerId);

/// The shards that another broker should lead: see [`next_leader`].
pub fn leaders(led: &BTreeMap<ShardId, BrokerId>, shards: &[ShardPlacement], brokers: &[Broker]) -> Vec<Succession> {
    let (mut led, mut steps) = (led.clone(), Vec::new());
    while steps.len() < shards.len()
        && let Some((shard, to)) = next_leader(&led, shards, brokers)
        && let Some(from) = led.insert(shard, to.broker)
    {
        steps.push((shard, from, to.broker));
    }
    steps
}

struct Placed {
    shard: ShardId,
    replicas: Vec<ReplicaId>,
}

struct Picture<'a> {
    shards: Vec<Placed>,
    brokers: BTreeMap<BrokerId, &'a Broker>,
    held: BTreeMap<BrokerId, usize>,
    replicas: usize,
}

impl<'a> Picture<'a> {
    fn new(shards: &[ShardPlacement], brokers: &'a [Broker], replicas: usize) -> Self {
        // A shard that has never committed keeps its first members: another set of them could begin it a second time.
        let begun = shards.iter().filter(|placed| placed.initialized || ShardId(placed.shard) == META_SHARD);
        let placed = |placed: &ShardPlacement| Placed {
            shard: ShardId(placed.shard),
            replicas: placed.replicas.iter().map(|&id| ReplicaId::from_u64(id)).collect(),
        };
        let mut held: BTreeMap<BrokerId, usize> = brokers.iter().map(|broker| (broker.id.broker, 0)).collect();
        // The meta shard has little to do: its replicas only stand in zones of their own.
        let data = shards.iter().filter(|placed| ShardId(placed.shard) != META_SHARD);
        for replica in data.flat_map(|placed| &placed.replicas) {
            *held.entry(ReplicaId::from_u64(*replica).broker).or_default() += 1;
        }
        let brokers = brokers.iter().map(|broker| (broker.id.broker, broker)).collect();
        Self { shards: begun.map(placed).collect(), brokers, held, replicas }
    }

    fn duty(&self, broker: BrokerId) -> Duty {
        // One that the cluster does not know any more has left.
        self.brokers.get(&broker).map_or(Duty::Leaves, |known| known.duty)
    }

    fn zone(&self, broker: BrokerId) -> &str {
        self.brokers.get(&broker).map_or("", |known| &known.zone)
    }

    /// How many of these replicas stand in the zone.
    fn in_zone<'r>(&self, zone: &str, replicas: impl Iterator<Item = &'r ReplicaId>) -> usize {
        if zone.is_empty() { 0 } else { replicas.filter(|replica| self.zone(replica.broker) == zone).count() }
    }

    /// Who should get a replica of a shard, `without` one that it gives up.
    fn candidate(&self, placed: &Placed, without: Option<ReplicaId>) -> Option<&'a Broker> {
        let stay = || placed.replicas.iter().filter(|id| Some(**id) != without);
        let free = self.brokers.values().filter(|broker| {
            broker.duty == Duty::Serves && placed.replicas.iter().all(|id| id.broker != broker.id.broker)
        });
        let rank = |broker: &&&Broker| {
            let held = self.held.get(&broker.id.broker).copied().unwrap_or(0);
            (self.in_zone(&broker.zone, stay()), held, broker.id)
        };
        free.min_by_key(rank).copied()
    }

    /// A replica leaves a broker of this kind.
    fn away_from(&self, placed: &Placed, duty: Duty, why: Why) -> Option<Move> {
        let from = *placed.replicas.iter().find(|id| self.duty(id.broker) == duty)?;
        let to = self.candidate(placed, Some(from)).map(|broker| broker.id);
        // The meta shard may have more replicas than the brokers that stay can hold.
        let spare = duty == Duty::Leaves && placed.shard == META_SHARD && placed.replicas.len() > META_LEAST;
        (to.is_some() || spare).then_some(Move { shard: placed.shard, from: Some(from), to, why })
    }

    fn one_more(&self, placed: &Placed) -> Option<Move> {
        let serving = self.brokers.values().filter(|broker| broker.duty == Duty::Serves).count();
        let wanted = match placed.shard {
            META_SHARD => meta_replicas(serving, self.replicas),
            _ => self.replicas.min(serving),
        };
        if placed.replicas.len() >= wanted {
            return None;
        }
        let to = self.candidate(placed, None)?.id;
        Some(Move { shard: placed.shard, from: None, to: Some(to), why: Why::TooFew })
    }

    /// One of two replicas in a zone goes to a zone that has none.
    fn apart(&self, placed: &Placed) -> Option<Move> {
        let crowded = placed.replicas.iter().filter(|id| {
            let zone = self.zone(id.broker);
            self.in_zone(zone, placed.replicas.iter()) > 1
        });
        let from = *crowded.max_by_key(|id| self.held.get(&id.broker))?;
        let to = self.candidate(placed, Some(from))?;
        let alone = self.in_zone(&to.zone, placed.replicas.iter().filter(|id| **id != from)) == 0;
        (alone && !to.zone.is_empty()).then_some(Move {
            shard: placed.shard,
            from: Some(from),
            to: Some(to.id),
            why: Why::Zone,
        })
    }

    /// From the fullest broker to the emptiest one that may have what it gives.
    fn even(&self, busy: impl Fn(ShardId) -> bool) -> Option<Move> {
        let mut serving: Vec<(usize, &Broker)> = self
            .brokers
            .values()
            .filter(|broker| broker.duty == Duty::Serves)
            .map(|broker| (self.held.get(&broker.id.broker).copied().unwrap_or(0), *broker))
            .collect();
        serving.sort_by_key(|(held, broker)| (*held, broker.id));
        for (most, from) in serving.iter().rev() {
            for (least, to) in serving.iter().take_while(|(least, _)| least + 2 <= *most) {
                debug_assert!(least < most);
                let mut free = self.shards.iter().filter(|placed| placed.shard != META_SHARD && !busy(placed.shard));
                let found = free.find(|placed| {
                    let has = |broker: &Broker| placed.replicas.iter().any(|id| id.broker == broker.id.broker);
                    let stay = || placed.replicas.iter().filter(|id| id.broker != from.id.broker);
                    has(from) && !has(to) && self.in_zone(&to.zone, stay()) <= self.in_zone(&from.zone, stay())
                });
                if let Some(placed) = found {
                    let from = placed.replicas.iter().find(|id| id.broker == from.id.broker).copied();
                    return Some(Move { shard: placed.shard, from, to: Some(to.id), why: Why::Balance });
                }
            }
        }
        None
    }
}

#[cfg(test)]
#[path = "planner_tests.rs"]
mod tests;
