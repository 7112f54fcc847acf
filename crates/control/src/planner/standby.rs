//! Plans a cluster with a standby region as two clusters: the voters outside that region, and then the replicas without a
//! vote inside it. When the roles change, each standby replica takes the vote of one that it then keeps as a standby.

use std::collections::BTreeMap;

use stentor_proto::{
    ids::{META_SHARD, ReplicaId, ShardId},
    internal::ShardPlacement,
};

use super::{Broker, Duty, Move, Picture, Why};
use crate::usage::Usage;

/// The brokers of the other role leave.
fn of_role(brokers: &[Broker], is_standby: bool) -> Vec<Broker> {
    let duty = |broker: &Broker| if broker.is_standby == is_standby { broker.duty } else { Duty::Leaves };
    brokers.iter().map(|broker| Broker { duty: duty(broker), ..broker.clone() }).collect()
}

pub(super) fn next_move(
    shards: &[ShardPlacement],
    brokers: &[Broker],
    usage: &Usage,
    replicas: usize,
    busy: impl Fn(ShardId) -> bool,
) -> Option<Move> {
    let known: BTreeMap<_, _> = brokers.iter().map(|broker| (broker.id.broker, broker)).collect();
    let stays_as_standby =
        |id: ReplicaId| known.get(&id.broker).is_some_and(|broker| broker.is_standby && broker.duty != Duty::Leaves);
    let primaries = of_role(brokers, false);
    if let Some(step) = Picture::new(shards, &primaries, usage, replicas).next_move(&busy) {
        let why = if step.from.is_some_and(stays_as_standby) { Why::Demoted } else { step.why };
        return Some(Move { why, ..step });
    }
    // Until a shard has its voters, its standby replicas may be needed for them.
    let wanted = primaries.iter().filter(|broker| broker.duty != Duty::Leaves).count().min(replicas);
    let is_primary = |id: &u64| known.get(&ReplicaId::from_u64(*id).broker).is_some_and(|broker| !broker.is_standby);
    let as_standby = |placed: &ShardPlacement| ShardPlacement {
        replicas: placed.standbys.clone(),
        standbys: Vec::new(),
        initialized: placed.initialized && placed.replicas.len() >= wanted && placed.replicas.iter().all(is_primary),
        ..placed.clone()
    };
    let data: Vec<_> = shards.iter().filter(|placed| ShardId(placed.shard) != META_SHARD).map(as_standby).collect();
    let standbys = of_role(brokers, true);
    let picture = Picture::new(&data, &standbys, usage, replicas);
    // No majority needs a standby replica, so it also goes if no broker can take its place.
    let dropped = || {
        picture.shards.iter().filter(|placed| !busy(placed.shard)).find_map(|placed| {
            let from = placed.replicas.iter().find(|id| picture.duty(id.broker) == Duty::Leaves)?;
            Some(Move::new(placed.shard, Some(*from), None, Why::Leaves))
        })
    };
    picture.next_move(&busy).or_else(dropped).map(|step| Move { is_standby: true, ..step })
}
