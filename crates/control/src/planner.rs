//! Plans replica moves: off lost or leaving brokers, into separate regions and zones, and from full brokers to empty
//! ones. A plan never puts two replicas of a shard on one broker or a replica where it does not fit, and it always ends.

mod domains;
#[cfg(test)]
mod region_tests;
mod standby;

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
    fmt,
};

use stentor_proto::{
    ids::{BrokerId, META_SHARD, ReplicaId, ShardId},
    internal::ShardPlacement,
};

use self::domains::Domain;
pub use self::domains::exposed;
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
    /// Its region; empty: unknown.
    pub region: String,
    /// Its region is the standby, so its replicas have no vote.
    pub is_standby: bool,
    /// What may be asked of it.
    pub duty: Duty,
}

impl Broker {
    /// A broker without a region.
    pub fn new(id: ReplicaId, zone: &str, duty: Duty) -> Self {
        Self { id, zone: zone.into(), region: String::new(), is_standby: false, duty }
    }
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
    /// Its region has more of the shard's replicas than another.
    Region,
    /// Its region has become the standby. The replica stays, without a vote.
    Demoted,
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
            Self::Region => "another replica is in the same region",
            Self::Demoted => "its region is the standby",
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
    /// It concerns the replicas without a vote.
    pub is_standby: bool,
}

impl Move {
    /// A move of a voter.
    pub fn new(shard: ShardId, from: Option<ReplicaId>, to: Option<ReplicaId>, why: Why) -> Self {
        Self { shard, from, to, why, is_standby: false }
    }
}

/// Carries a move out on a plan.
pub fn carry_out(shards: &mut [ShardPlacement], step: &Move) {
    let Some(placed) = shards.iter_mut().find(|placed| placed.shard == step.shard.0) else { return };
    let from = step.from.map(ReplicaId::to_u64);
    if !step.is_standby {
        placed.standbys.retain(|&id| step.to.is_none_or(|to| to.broker != ReplicaId::from_u64(id).broker));
    }
    let list = if step.is_standby { &mut placed.standbys } else { &mut placed.replicas };
    match (list.iter().position(|id| Some(*id) == from), step.to) {
        (Some(place), Some(to)) => list[place] = to.to_u64(),
        (Some(place), None) => drop(list.remove(place)),
        (None, Some(to)) => list.push(to.to_u64()),
        (None, None) => {}
    }
    if step.why == Why::Demoted && step.shard != META_SHARD && placed.standbys.len() < placed.replicas.len() {
        placed.standbys.extend(from);
    }
}

/// All moves that are to come, in their order.
pub fn plan(shards: &[ShardPlacement], brokers: &[Broker], usage: &Usage, replicas: usize) -> Vec<Move> {
    let (mut shards, mut moves) = (shards.to_vec(), Vec::new());
    // Each replica moves a few times at most; the bound is for a fault of this file.
    let most = shards.len() * (replicas + 1) * 8;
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
    if brokers.iter().any(|broker| broker.is_standby) || shards.iter().any(|placed| !placed.standbys.is_empty()) {
        return standby::next_move(shards, brokers, usage, replicas, busy);
    }
    Picture::new(shards, brokers, usage, replicas).next_move(busy)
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
        // The least busy candidate can lead more than the leader, who need not be among the candidates.
        let gap = leads.checked_sub(least.0).filter(|gap| *gap >= 2)?;
        Some((Reverse(gap), shard, least.1))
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
    standbys: Vec<ReplicaId>,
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
            standbys: placed.standbys.iter().map(|&id| ReplicaId::from_u64(id)).collect(),
        };
        let brokers = brokers.iter().map(|broker| (broker.id.broker, broker)).collect();
        Self { shards: begun.map(placed).collect(), brokers, loads: loads(shards, usage), usage, replicas }
    }

    fn next_move(&self, busy: impl Fn(ShardId) -> bool) -> Option<Move> {
        let free = || self.shards.iter().filter(|placed| !busy(placed.shard));
        let leaving = |duty, why| free().find_map(|placed| self.away_from(placed, duty, why));
        let apart = |domain| free().find_map(|placed| self.apart(placed, domain));
        leaving(Duty::Lost, Why::Lost)
            .or_else(|| leaving(Duty::Leaves, Why::Leaves))
            .or_else(|| free().find_map(|placed| self.one_more(placed)))
            .or_else(|| apart(Domain::Region))
            .or_else(|| apart(Domain::Zone))
            .or_else(|| self.shed(free()))
            .or_else(|| self.even(free()))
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
            // A standby replica needs no snapshot.
            let is_empty = !placed.standbys.contains(&broker.id);
            (is_empty, self.crowding(broker, stay()), is_tight, self.load(broker.id.broker).weight, broker.id)
        };
        free.min_by_key(rank).copied()
    }

    /// A replica leaves a broker of this kind.
    fn away_from(&self, placed: &Placed, duty: Duty, why: Why) -> Option<Move> {
        let from = *placed.replicas.iter().find(|id| self.duty(id.broker) == duty)?;
        let to = self.candidate(placed, Some(from), 100).map(|broker| broker.id);
        // The meta shard may have more replicas than the brokers that stay can hold.
        let spare = duty == Duty::Leaves && placed.shard == META_SHARD && placed.replicas.len() > META_LEAST;
        (to.is_some() || spare).then_some(Move::new(placed.shard, Some(from), to, why))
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
        Some(Move::new(placed.shard, None, Some(to), Why::TooFew))
    }

    /// The serving brokers, the lightest first.
    fn serving(&self) -> Vec<(Load, &'a Broker)> {
        let serving = self.brokers.values().filter(|broker| broker.duty == Duty::Serves);
        let mut serving: Vec<_> = serving.map(|broker| (self.load(broker.id.broker), *broker)).collect();
        serving.sort_by_key(|(load, broker)| (load.weight, broker.id));
        serving
    }

    /// A move that is not urgent, if it is possible: it leaves `to` some room, and crowds no region or zone more.
    fn optional(&self, placed: &Placed, from: &Broker, to: &Broker, why: Why) -> Option<Move> {
        let replica = |broker: &Broker| placed.replicas.iter().find(|id| id.broker == broker.id.broker).copied();
        let leaving = replica(from).filter(|_| placed.shard != META_SHARD && replica(to).is_none())?;
        let stay = || placed.replicas.iter().filter(|id| **id != leaving);
        let fits = self.has_room(to.id.broker, placed.shard, FILL_PERCENT)
            && self.crowding(to, stay()).into_iter().zip(self.crowding(from, stay())).all(|(to, from)| to <= from);
        fits.then_some(Move::new(placed.shard, Some(leaving), Some(to.id), why))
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
