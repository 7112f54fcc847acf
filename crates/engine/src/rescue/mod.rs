//! The recovery of shards that have lost their majority for good (docs/internals/architecture.md, "Rescue"): which data
//! directories are fenced, which replica continues each shard, and with which seqs.

pub mod floor;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use stentor_proto::{
    ids::{ApplyLevel, BrokerId, Incarnation, ReplicaId},
    internal::Fence,
};

/// The apply level that adds rescues.
pub const SINCE: ApplyLevel = ApplyLevel(5);

/// Lost entries of the meta shard may have assigned so many further incarnations.
pub const SKIPPED_INCARNATIONS: u32 = 100;

/// Up to which incarnation the directories of a broker that the cluster does not know are fenced. They have joined in entries
/// that a rescue has lost, and can hold other lost entries.
pub fn unknown_fence(rescues: u32, level: ApplyLevel) -> Option<Incarnation> {
    (rescues > 0 && level >= crate::rules::LEVEL_6).then(|| Incarnation(rescues.min(1 << 20) * SKIPPED_INCARNATIONS))
}

/// The data directories that a rescue has excluded for good: per broker, all up to an incarnation.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Fences(BTreeMap<BrokerId, Incarnation>);

impl Fences {
    /// Whether a directory is fenced. An empty one, which has incarnation 0, never is.
    pub fn covers(&self, id: ReplicaId) -> bool {
        id.incarnation.0 > 0 && self.0.get(&id.broker).is_some_and(|upto| id.incarnation <= *upto)
    }

    /// Whether some directory of a broker is fenced.
    pub fn has(&self, broker: BrokerId) -> bool {
        self.0.contains_key(&broker)
    }

    /// Whether nothing is fenced.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Fences a directory and the earlier ones of its broker.
    pub fn add(&mut self, id: ReplicaId) {
        if id.incarnation.0 > 0 {
            let upto = self.0.entry(id.broker).or_default();
            *upto = id.incarnation.max(*upto);
        }
    }

    /// Adds fences in their encoded form.
    #[must_use]
    pub fn with(mut self, fences: &[Fence]) -> Self {
        for fence in fences {
            self.add(ReplicaId { broker: BrokerId(fence.broker), incarnation: Incarnation(fence.incarnation) });
        }
        self
    }

    /// The newest fenced directory of each broker.
    pub fn iter(&self) -> impl Iterator<Item = ReplicaId> + '_ {
        self.0.iter().map(|(&broker, &incarnation)| ReplicaId { broker, incarnation })
    }

    /// The encoded form.
    pub fn to_proto(&self) -> Vec<Fence> {
        self.iter().map(|id| Fence { broker: id.broker.0, incarnation: id.incarnation.0 }).collect()
    }
}
