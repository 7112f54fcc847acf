//! Which brokers are low on disk space, and which commands a leader refuses because of it.

use std::{collections::BTreeMap, time::Duration};

use parking_lot::RwLock;
use stentor_engine::command::adds_data;
use stentor_proto::{
    ids::{BrokerId, META_SHARD, ReplicaId},
    internal::Command,
};
use tokio::time::Instant;

use super::Node;
use crate::replica::shard::HostedShard;

/// A report counts for this long, so that a shard continues without a broker that was stopped.
const REPORT_LIFETIME: Duration = Duration::from_secs(5);
/// Work that frees space runs at least this often while a broker is low.
const URGENT_INTERVAL: Duration = Duration::from_secs(10);

/// The other brokers that are low on space, and when each last reported it.
#[derive(Default)]
pub(crate) struct LowBrokers(RwLock<BTreeMap<BrokerId, Instant>>);

impl LowBrokers {
    pub(crate) fn report(&self, broker: BrokerId, is_low: bool) {
        let mut low = self.0.write();
        low.retain(|other, at| *other != broker && at.elapsed() < REPORT_LIFETIME);
        low.extend(is_low.then(|| (broker, Instant::now())));
    }

    fn any(&self, matters: impl Fn(BrokerId) -> bool) -> bool {
        self.0.read().iter().any(|(broker, at)| at.elapsed() < REPORT_LIFETIME && matters(*broker))
    }
}

/// Whether this broker or any other is low on space.
pub(crate) fn is_any_low(node: &Node) -> bool {
    node.store.is_low_on_space() || node.low_brokers.any(|_| true)
}

/// Whether the broker of any of a shard's replicas is low on space. A standby region does not count.
pub(crate) fn has_low_member(node: &Node, hosted: &HostedShard) -> bool {
    let is_standby = |id: &ReplicaId| node.meta.view().is_some_and(|view| view.is_standby(id.broker));
    let members = || hosted.raft.voter_ids().chain(hosted.raft.learner_ids().filter(|id| !is_standby(id)));
    let is_member = |broker| members().any(|id| id.broker == broker);
    node.store.is_low_on_space() || node.low_brokers.any(is_member)
}

/// Sleeps, but only briefly while any broker is low on space.
pub(crate) async fn sleep_unless_low(node: &Node, duration: Duration) {
    let end = Instant::now() + duration;
    loop {
        tokio::time::sleep_until(end.min(Instant::now() + URGENT_INTERVAL)).await;
        if Instant::now() >= end || is_any_low(node) {
            return;
        }
    }
}

/// Whether a command of this size is refused with `DISK_FULL`. Every replica counts, not just a majority: one that fell
/// behind would miss the deletions that free its space.
pub(crate) fn refuses(node: &Node, hosted: &HostedShard, command: &Command, bytes: usize) -> bool {
    let refuses = adds_data(command) && has_low_member(node, hosted) || !node.store.has_space_for_entries(bytes);
    // A follower redirects to the leader instead.
    refuses && hosted.shard != META_SHARD && hosted.ready()
}
