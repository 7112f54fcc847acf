//! The replicas that a broker hosts, by shard.

use std::sync::Arc;

use arc_swap::ArcSwap;
use stentor_proto::ids::ShardId;

use super::shard::HostedShard;

/// All replicas, ascending by shard.
pub(crate) type All = Arc<[Arc<HostedShard>]>;

/// Read with every message, changed when a shard is opened.
#[derive(Default)]
pub(crate) struct Replicas(ArcSwap<Hosted>);

#[derive(Default)]
struct Hosted {
    /// Ascending.
    shards: Vec<ShardId>,
    /// In the same order.
    all: All,
}

impl Replicas {
    /// The replica of a shard, if this broker has one.
    pub(crate) fn get(&self, shard: ShardId) -> Option<Arc<HostedShard>> {
        let hosted = self.0.load();
        let place = hosted.shards.binary_search(&shard).ok()?;
        hosted.all.get(place).cloned()
    }

    /// All of them.
    pub(crate) fn all(&self) -> All {
        self.0.load().all.clone()
    }

    /// Those that lead their shard.
    pub(crate) fn leaders(&self) -> Vec<Arc<HostedShard>> {
        self.all().iter().filter(|hosted| hosted.leadership().leads).cloned().collect()
    }

    /// Adds one, or replaces the one of the same shard.
    pub(crate) fn add(&self, shard: &Arc<HostedShard>) {
        self.0.rcu(|hosted| {
            let mut all = hosted.all.to_vec();
            let place = all.partition_point(|other| other.shard < shard.shard);
            match all.get_mut(place).filter(|known| known.shard == shard.shard) {
                Some(known) => *known = shard.clone(),
                None => all.insert(place, shard.clone()),
            }
            Hosted { shards: all.iter().map(|hosted| hosted.shard).collect(), all: all.into() }
        });
    }

    /// Lets go of one.
    pub(crate) fn remove(&self, shard: ShardId) {
        self.0.rcu(|hosted| {
            let all: Vec<_> = hosted.all.iter().filter(|known| known.shard != shard).cloned().collect();
            Hosted { shards: all.iter().map(|hosted| hosted.shard).collect(), all: all.into() }
        });
    }

    /// Lets go of all of them.
    pub(crate) fn take(&self) -> All {
        self.0.swap(Arc::default()).all.clone()
    }
}
