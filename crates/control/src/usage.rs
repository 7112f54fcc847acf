//! The sizes of shards and the capacities of brokers, as the planner weighs them.

use std::collections::BTreeMap;

use stentor_proto::ids::{BrokerId, ShardId};

/// A replica weighs this much in addition to its bytes, so that small shards are spread by their number.
pub(crate) const REPLICA_WEIGHT: u64 = 64 << 20;
/// Moves that are not urgent fill a broker up to this percentage of its capacity.
pub(crate) const FILL_PERCENT: u64 = 80;
/// Above this percentage, replicas move away. The gap to [`FILL_PERCENT`] keeps them from moving back.
pub(crate) const SHED_PERCENT: u64 = 90;
/// Bounds a reported size, so that sums cannot overflow.
const MAX_SHARD_BYTES: u64 = 1 << 48;

/// What the brokers have reported. Without reports, the planner counts replicas.
#[derive(Debug, Clone, Default)]
pub struct Usage {
    /// Bytes on disk of one replica of each shard.
    pub sizes: BTreeMap<ShardId, u64>,
    /// Bytes of replicas that each broker can hold before it refuses new data; unlimited if missing.
    pub capacities: BTreeMap<BrokerId, u64>,
}

impl Usage {
    /// At least 1: an empty replica does not fit on a full disk either.
    pub(crate) fn size(&self, shard: ShardId) -> u64 {
        self.sizes.get(&shard).copied().unwrap_or(0).clamp(1, MAX_SHARD_BYTES)
    }

    /// Whether these bytes are within a percentage of the broker's capacity.
    pub(crate) fn fits(&self, broker: BrokerId, bytes: u64, percent: u64) -> bool {
        let within = |capacity: &u64| u128::from(bytes) * 100 <= u128::from(*capacity) * u128::from(percent);
        self.capacities.get(&broker).is_none_or(within)
    }
}
