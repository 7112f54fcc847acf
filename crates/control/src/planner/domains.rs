//! Spreads each shard's replicas over failure domains: first over regions, then over zones.

use std::collections::{BTreeMap, BTreeSet};

use stentor_proto::{
    ids::{META_SHARD, ReplicaId},
    internal::ShardPlacement,
};

use super::{Broker, Duty, META_LEAST, META_REPLICAS, Move, Picture, Placed, Why};
use crate::usage::SHED_PERCENT;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Domain {
    Region,
    Zone,
}

impl Domain {
    const ALL: [Self; 2] = [Self::Region, Self::Zone];

    /// `None` if it is unknown. Regions can have zones of the same name.
    fn of(self, broker: &Broker) -> Option<(&str, &str)> {
        match self {
            Self::Region => (!broker.region.is_empty()).then_some((&broker.region, "")),
            Self::Zone => (!broker.zone.is_empty()).then_some((&broker.region, &broker.zone)),
        }
    }
}

/// The regions and zones without which shards have no majority, with the number of those shards. A region has an empty zone.
/// Regions count from two on, unless one is a standby, and zones from three on.
pub fn exposed<'b>(shards: &[ShardPlacement], brokers: &'b [Broker]) -> BTreeMap<(&'b str, &'b str), usize> {
    let mut exposed = BTreeMap::new();
    for (domain, least) in [(Domain::Region, 2), (Domain::Zone, 3)] {
        let voting = brokers.iter().filter(|broker| !broker.is_standby);
        let names: BTreeMap<_, _> = voting.filter_map(|it| Some((it.id.broker, domain.of(it)?))).collect();
        if BTreeSet::from_iter(names.values()).len() < least {
            continue;
        }
        for placed in shards {
            let mut voters = BTreeMap::<_, usize>::new();
            for name in placed.replicas.iter().filter_map(|id| names.get(&ReplicaId::from_u64(*id).broker)) {
                *voters.entry(*name).or_default() += 1;
            }
            voters.retain(|_, count| 2 * *count >= placed.replicas.len());
            voters.into_keys().for_each(|name| *exposed.entry(name).or_default() += 1);
        }
    }
    exposed
}

impl Picture<'_> {
    /// How many of these replicas share the broker's domain.
    fn sharing<'r>(&self, domain: Domain, broker: &Broker, replicas: impl Iterator<Item = &'r ReplicaId>) -> usize {
        let Some(name) = domain.of(broker) else { return 0 };
        replicas.filter(|id| self.brokers.get(&id.broker).is_some_and(|other| domain.of(other) == Some(name))).count()
    }

    /// How many of these replicas share the broker's region, and its zone.
    pub(super) fn crowding<'r>(
        &self,
        broker: &Broker,
        replicas: impl Iterator<Item = &'r ReplicaId> + Clone,
    ) -> [usize; 2] {
        Domain::ALL.map(|domain| self.sharing(domain, broker, replicas.clone()))
    }

    /// Whether five voters of the meta shard would give a region or a zone the majority, and three would not.
    pub(super) fn crowds_meta(&self) -> bool {
        Domain::ALL.into_iter().any(|domain| {
            let mut counts: BTreeMap<_, usize> = BTreeMap::new();
            for broker in self.brokers.values().filter(|broker| matches!(broker.duty, Duty::Serves | Duty::Away)) {
                *counts.entry(domain.of(broker)).or_default() += 1;
            }
            let unnamed = counts.remove(&None).unwrap_or(0);
            let spread = unnamed + counts.values().map(|brokers| *brokers.min(&(META_REPLICAS / 2))).sum::<usize>();
            counts.len() >= META_LEAST && spread < META_REPLICAS && self.replicas <= META_LEAST
        })
    }

    /// A replica leaves the domain that has most, for one that has at least two fewer.
    pub(super) fn apart(&self, placed: &Placed, domain: Domain) -> Option<Move> {
        let crowd = |broker: &Broker| self.sharing(domain, broker, placed.replicas.iter());
        let held = placed.replicas.iter().filter_map(|id| Some((*id, *self.brokers.get(&id.broker)?)));
        let (leaving, from) = held.filter(|(_, broker)| crowd(broker) > 1).max_by_key(|(id, broker)| {
            (crowd(broker), self.crowding(broker, placed.replicas.iter()), self.load(id.broker).weight)
        })?;
        let in_region =
            |broker: &Broker| self.sharing(Domain::Region, broker, placed.replicas.iter().filter(|id| **id != leaving));
        let is_better =
            |to: &&Broker| domain.of(to).is_some() && crowd(to) + 2 <= crowd(from) && in_region(to) <= in_region(from);
        let to = self.candidate(placed, Some(leaving), SHED_PERCENT).filter(is_better).map(|to| to.id);
        let shrinks = placed.shard == META_SHARD
            && placed.replicas.len() > META_LEAST
            && placed.replicas.iter().all(|id| self.duty(id.broker) == Duty::Serves)
            && self.crowds_meta();
        let why = if domain == Domain::Region { Why::Region } else { Why::Zone };
        (to.is_some() || shrinks).then_some(Move::new(placed.shard, Some(leaving), to, why))
    }
}
