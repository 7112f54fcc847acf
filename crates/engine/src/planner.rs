//! Plans replica moves: off lost or leaving brokers, into separate zones, and from full brokers to empty ones. A plan
//! never puts two replicas of a shard on one broker or a replica where it does not fit, and it always ends.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
    fmt,
};

use stentor_proto::{
    ids::{BrokerId, META_SHARD, ReplicaId, ShardId},
    internal::ShardPlacement,
};

use crate::usage::{FILL_PERCENT, REPLICA_WEIGHT, SHED_PERCENT, Usage};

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
    /// Its broker's disk is nearly full.
    Space,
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
            Self::Space => "its broker is short of disk space",
            Self::Balance => "its broker has more replicas or bytes than others",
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
pub fn plan(shards: &[ShardPlacement], brokers: &[Broker], usage: &Usage, replicas: usize) -> Vec<Move> {
    let (mut shards, mut moves) = (shards.to_vec(), Vec::new());
    // Each replica moves a few times at most; the bound is for a fault of this file.
    let most = shards.len() * (replicas + 1) * 4;
    while moves.len() < most
        && let Some(step) = next_move(&shards, brokers, usage, replicas, |_| false)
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
    usage: &Usage,
    replicas: usize,
    busy: impl Fn(ShardId) -> bool,
) -> Option<Move> {
    let picture = Picture::new(shards, brokers, usage, replicas);
    let free = || picture.shards.iter().filter(|placed| !busy(placed.shard));
    let leaving = |duty, why| free().find_map(|placed| picture.away_from(placed, duty, why));
    leaving(Duty::Lost, Why::Lost)
        .or_else(|| leaving(Duty::Leaves, Why::Leaves))
        .or_else(|| free().find_map(|placed| picture.one_more(placed)))
        .or_else(|| free().find_map(|placed| picture.apart(placed)))
        .or_else(|| picture.shed(free()))
        .or_else(|| picture.even(free()))
}

/// The brokers that cannot hold all the replicas that are placed on them.
pub fn overfull(shards: &[ShardPlacement], usage: &Usage) -> BTreeSet<BrokerId> {
    let loads = loads(shards, usage).into_iter();
    loads.filter(|(broker, load)| !usage.fits(*broker, load.bytes, 100)).map(|(broker, _)| broker).collect()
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

/// What is placed on a broker.
#[derive(Clone, Copy, Default)]
struct Load {
    bytes: u64,
    /// The bytes, and [`REPLICA_WEIGHT`] for each replica.
    weight: u64,
}

fn loads(shards: &[ShardPlacement], usage: &Usage) -> BTreeMap<BrokerId, Load> {
    let mut loads: BTreeMap<BrokerId, Load> = BTreeMap::new();
    // The meta shard has little to do: its replicas only stand in zones of their own.
    for placed in shards.iter().filter(|placed| ShardId(placed.shard) != META_SHARD) {
        let size = usage.size(ShardId(placed.shard));
        for replica in &placed.replicas {
            let load = loads.entry(ReplicaId::from_u64(*replica).broker).or_default();
            load.bytes += size;
            load.weight += size + REPLICA_WEIGHT;
        }
    }
    loads
}

struct Picture<'a> {
    shards: Vec<Placed>,
    brokers: BTreeMap<BrokerId, &'a Broker>,
    loads: BTreeMap<BrokerId, Load>,
    usage: &'a Usage,
    replicas: usize,
}

impl<'a> Picture<'a> {
    fn new(shards: &[ShardPlacement], brokers: &'a [Broker], usage: &'a Usage, replicas: usize) -> Self {
        // A shard that has never committed keeps its first members: another set of them could begin it a second time.
        let begun = shards.iter().filter(|placed| placed.initialized || ShardId(placed.shard) == META_SHARD);
        // The child of a split starts with the members that its parent has at the entry.
        let begun = begun.filter(|placed| placed.split.is_none());
        let placed = |placed: &ShardPlacement| Placed {
            shard: ShardId(placed.shard),
            replicas: placed.replicas.iter().map(|&id| ReplicaId::from_u64(id)).collect(),
        };
        let brokers = brokers.iter().map(|broker| (broker.id.broker, broker)).collect();
        Self { shards: begun.map(placed).collect(), brokers, loads: loads(shards, usage), usage, replicas }
    }

    fn load(&self, broker: BrokerId) -> Load {
        self.loads.get(&broker).copied().unwrap_or_default()
    }

    /// Whether a broker that gets a replica stays within a percentage of its capacity. Every broker has a copy of the
    /// meta shard already.
    fn has_room(&self, broker: BrokerId, shard: ShardId, percent: u64) -> bool {
        shard == META_SHARD || self.usage.fits(broker, self.load(broker).bytes + self.usage.size(shard), percent)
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

    /// Who should get a replica of a shard, `without` one that it gives up, and is then at most `percent` full.
    fn candidate(&self, placed: &Placed, without: Option<ReplicaId>, percent: u64) -> Option<&'a Broker> {
        let stay = || placed.replicas.iter().filter(|id| Some(**id) != without);
        let free = self.brokers.values().filter(|broker| {
            broker.duty == Duty::Serves
                && placed.replicas.iter().all(|id| id.broker != broker.id.broker)
                && self.has_room(broker.id.broker, placed.shard, percent)
        });
        let rank = |broker: &&&Broker| {
            let is_tight = !self.has_room(broker.id.broker, placed.shard, FILL_PERCENT);
            (self.in_zone(&broker.zone, stay()), is_tight, self.load(broker.id.broker).weight, broker.id)
        };
        free.min_by_key(rank).copied()
    }

    /// A replica leaves a broker of this kind.
    fn away_from(&self, placed: &Placed, duty: Duty, why: Why) -> Option<Move> {
        let from = *placed.replicas.iter().find(|id| self.duty(id.broker) == duty)?;
        let to = self.candidate(placed, Some(from), 100).map(|broker| broker.id);
        // The meta shard may have more replicas than the brokers that stay can hold.
        let spare = duty == Duty::Leaves && placed.shard == META_SHARD && placed.replicas.len() > META_LEAST;
        (to.is_some() || spare).then_some(Move { shard: placed.shard, from: Some(from), to, why })
    }

    fn one_more(&self, placed: &Placed) -> Option<Move> {
        let serving = self.brokers.values().filter(|broker| broker.duty == Duty::Serves).count();
        let wanted = match placed.shard {
            META_SHARD if self.crowds_meta() => meta_replicas(serving, self.replicas).min(META_LEAST),
            META_SHARD => meta_replicas(serving, self.replicas),
            _ => self.replicas.min(serving),
        };
        if placed.replicas.len() >= wanted {
            return None;
        }
        let to = self.candidate(placed, None, 100)?.id;
        Some(Move { shard: placed.shard, from: None, to: Some(to), why: Why::TooFew })
    }

    /// Whether five voters of the meta shard would give a zone the majority, and three would not.
    fn crowds_meta(&self) -> bool {
        let mut zones: BTreeMap<&str, usize> = BTreeMap::new();
        for broker in self.brokers.values().filter(|broker| matches!(broker.duty, Duty::Serves | Duty::Away)) {
            *zones.entry(&broker.zone).or_default() += 1;
        }
        let unnamed = zones.remove("").unwrap_or(0);
        let spread = unnamed + zones.values().map(|brokers| *brokers.min(&(META_REPLICAS / 2))).sum::<usize>();
        zones.len() >= META_LEAST && spread < META_REPLICAS && self.replicas <= META_LEAST
    }

    /// A replica leaves the zone that has most, for one that has at least two fewer.
    fn apart(&self, placed: &Placed) -> Option<Move> {
        let in_zone = |zone| self.in_zone(zone, placed.replicas.iter());
        let crowd = |id: &ReplicaId| in_zone(self.zone(id.broker));
        let crowded = placed.replicas.iter().filter(|id| crowd(id) > 1);
        let from = *crowded.max_by_key(|id| (crowd(id), self.load(id.broker).weight))?;
        let to = self.candidate(placed, Some(from), SHED_PERCENT);
        let to = to.filter(|to| !to.zone.is_empty() && in_zone(&to.zone) + 2 <= crowd(&from)).map(|to| to.id);
        let shrinks = placed.shard == META_SHARD
            && placed.replicas.len() > META_LEAST
            && placed.replicas.iter().all(|id| self.duty(id.broker) == Duty::Serves)
            && self.crowds_meta();
        (to.is_some() || shrinks).then_some(Move { shard: placed.shard, from: Some(from), to, why: Why::Zone })
    }

    /// The serving brokers, the lightest first.
    fn serving(&self) -> Vec<(Load, &'a Broker)> {
        let serving = self.brokers.values().filter(|broker| broker.duty == Duty::Serves);
        let mut serving: Vec<_> = serving.map(|broker| (self.load(broker.id.broker), *broker)).collect();
        serving.sort_by_key(|(load, broker)| (load.weight, broker.id));
        serving
    }

    /// A move that is not urgent, if it is possible: it leaves `to` some room, and crowds no zone more.
    fn optional(&self, placed: &Placed, from: &Broker, to: &Broker, why: Why) -> Option<Move> {
        let replica = |broker: &Broker| placed.replicas.iter().find(|id| id.broker == broker.id.broker).copied();
        let leaving = replica(from).filter(|_| placed.shard != META_SHARD && replica(to).is_none())?;
        let stay = || placed.replicas.iter().filter(|id| **id != leaving);
        let fits = self.has_room(to.id.broker, placed.shard, FILL_PERCENT)
            && self.in_zone(&to.zone, stay()) <= self.in_zone(&from.zone, stay());
        fits.then_some(Move { shard: placed.shard, from: Some(leaving), to: Some(to.id), why })
    }

    /// The largest replica that another broker can take leaves a broker that is nearly full.
    fn shed<'p>(&self, free: impl Iterator<Item = &'p Placed> + Clone) -> Option<Move> {
        let serving = self.serving();
        let mut full =
            serving.iter().rev().filter(|(load, broker)| !self.usage.fits(broker.id.broker, load.bytes, SHED_PERCENT));
        full.find_map(|(_, from)| {
            let target = |placed| serving.iter().find_map(|(_, to)| self.optional(placed, from, to, Why::Space));
            free.clone().filter_map(target).min_by_key(|step| Reverse(self.usage.size(step.shard)))
        })
    }

    /// From the heaviest broker to the lightest one that may have what it gives. A move must narrow the gap between them
    /// by more than sizes fluctuate. Each one lowers the sum of the squared weights, so balancing ends.
    fn even<'p>(&self, free: impl Iterator<Item = &'p Placed> + Clone) -> Option<Move> {
        let serving = self.serving();
        let weight = |shard| self.usage.size(shard) + REPLICA_WEIGHT;
        for (most, from) in serving.iter().rev() {
            let least_gap = |weight: u64| weight + (weight / 2).max(most.bytes / 10);
            let lighter = |(least, _): &&(Load, &Broker)| least.weight + least_gap(REPLICA_WEIGHT) <= most.weight;
            let is_held = |placed: &&Placed| placed.replicas.iter().any(|id| id.broker == from.id.broker);
            let mut held: Option<Vec<&Placed>> = None;
            for (least, to) in serving.iter().take_while(lighter) {
                let held = held.get_or_insert_with(|| free.clone().filter(is_held).collect());
                let gap = most.weight - least.weight;
                let moves = held.iter().filter_map(|placed| self.optional(placed, from, to, Why::Balance));
                let useful = moves.filter(|step| least_gap(weight(step.shard)) <= gap);
                if let Some(step) = useful.min_by_key(|step| weight(step.shard).abs_diff(gap / 2)) {
                    return Some(step);
                }
            }
        }
        None
    }
}

#[cfg(test)]
#[path = "planner_tests.rs"]
mod tests;
