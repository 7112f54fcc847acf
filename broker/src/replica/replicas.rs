//! The replicas that a broker hosts, by shard.

use std::{collections::BTreeMap, sync::Arc};

use arc_swap::ArcSwap;
use parking_lot::Mutex;
use stentor_engine::rules;
use stentor_proto::ids::{AppId, ShardId};

use super::{
    feeds::{ShardFeeds, Waiter},
    interest::Attached,
    shard::HostedShard,
};

/// All replicas, ascending by shard.
pub(crate) type All = Arc<[Arc<HostedShard>]>;

/// Read with every message, changed when a shard is opened.
#[derive(Default)]
pub(crate) struct Replicas {
    hosted: ArcSwap<Hosted>,
    /// The waits for the feeds of replicas that are not open yet. Gateways connect before that.
    early_waits: Mutex<BTreeMap<ShardId, ShardFeeds>>,
}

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
        let hosted = self.hosted.load();
        let place = hosted.shards.binary_search(&shard).ok()?;
        hosted.all.get(place).cloned()
    }

    /// All of them.
    pub(crate) fn all(&self) -> All {
        self.hosted.load().all.clone()
    }

    /// Those that lead their shard.
    pub(crate) fn leaders(&self) -> Vec<Arc<HostedShard>> {
        self.all().iter().filter(|hosted| hosted.leadership().leads).cloned().collect()
    }

    /// Adds one, or replaces the one of the same shard.
    pub(crate) fn add(&self, shard: &Arc<HostedShard>) {
        self.hosted.rcu(|hosted| {
            let mut all = hosted.all.to_vec();
            let place = all.partition_point(|other| other.shard < shard.shard);
            match all.get_mut(place).filter(|known| known.shard == shard.shard) {
                Some(known) => *known = shard.clone(),
                None => all.insert(place, shard.clone()),
            }
            Hosted { shards: all.iter().map(|hosted| hosted.shard).collect(), all: all.into() }
        });
        if let Some(early) = self.early_waits.lock().remove(&shard.shard) {
            shard.effects.feeds.take_waiters(early);
        }
    }

    /// Registers a wait for a feed or an inbox. Returns the replica if it is open.
    pub(crate) fn wait_for_feed(
        &self,
        shard: ShardId,
        topic: (&AppId, &str),
        waiter: Waiter,
    ) -> Option<Arc<HostedShard>> {
        let mut early = self.early_waits.lock();
        let Some(hosted) = self.get(shard) else {
            if early.len() < rules::MAX_SHARDS as usize || early.contains_key(&shard) {
                early.entry(shard).or_insert_with(|| ShardFeeds::new(shard)).wait(topic, waiter);
            }
            return None;
        };
        drop(early);
        hosted.effects.feeds.wait(topic, waiter);
        Some(hosted)
    }

    /// Removes the waits and the interests of a stream that has ended.
    pub(crate) fn forget(&self, stream: &Arc<Attached>) {
        self.early_waits.lock().values().for_each(|feeds| feeds.forget(stream));
        for hosted in self.all().iter() {
            hosted.effects.interest.forget(stream);
            hosted.effects.feeds.forget(stream);
        }
    }

    /// Lets go of one.
    pub(crate) fn remove(&self, shard: ShardId) {
        self.hosted.rcu(|hosted| {
            let all: Vec<_> = hosted.all.iter().filter(|known| known.shard != shard).cloned().collect();
            Hosted { shards: all.iter().map(|hosted| hosted.shard).collect(), all: all.into() }
        });
    }

    /// Lets go of all of them.
    pub(crate) fn take(&self) -> All {
        self.hosted.swap(Arc::default()).all.clone()
    }
}
