//! Decides how much log a replica keeps for the others, so that a broker that was away for minutes needs no snapshot.

use std::{collections::BTreeMap, time::Duration};

use openraft::async_runtime::WatchReceiver;
use stentor_proto::ids::ShardId;
use stentor_raft_store::{ShardPosition, types::RaftLogId};
use tokio::time::Instant;

use crate::{node::Node, replica::shard::HostedShard};

/// How long log is kept for a broker that does not answer.
const ABSENCE: Duration = Duration::from_secs(15 * 60);

/// Why another replica needs this one's log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Lag {
    /// Its broker does not answer. Followers keep log for it too, since they can become the leader.
    Absent,
    /// It is catching up with this replica, which leads, and has the log up to here.
    CatchingUp(Option<RaftLogId>),
}

/// The lag of the other replica that is furthest behind, if it lacks checkpointed entries or is absent.
pub(crate) fn lag(node: &Node, hosted: &HostedShard) -> Option<Lag> {
    let durable = node.store.position(hosted.shard)?.durable;
    let metrics = hosted.raft.metrics();
    let metrics = metrics.borrow_watched();
    let is_reached = |broker| broker == node.broker || node.links.reaches(broker);
    let reached = metrics.replication.iter().flatten().filter(|(id, _)| is_reached(id.broker));
    let slowest = reached.map(|(_, matched)| *matched).min().filter(|matched| *matched < durable);
    let is_absent = metrics.membership_config.membership().nodes().any(|(id, _)| !is_reached(id.broker));
    if is_absent { Some(Lag::Absent) } else { slowest.map(Lag::CatchingUp) }
}

/// Since when each shard has had an absent replica.
#[derive(Default)]
pub(crate) struct LogRetention(BTreeMap<ShardId, Instant>);

impl LogRetention {
    /// Up to where a replica's log is to be purged now.
    pub(crate) fn purgeable(
        &mut self,
        shard: ShardId,
        position: &ShardPosition,
        lag: Option<Lag>,
    ) -> Option<RaftLogId> {
        let needed_after = match lag {
            Some(Lag::Absent) if self.0.entry(shard).or_insert_with(Instant::now).elapsed() < ABSENCE => None,
            Some(Lag::Absent) => position.purgeable,
            Some(Lag::CatchingUp(matched)) => matched,
            None => position.purgeable,
        };
        if lag != Some(Lag::Absent) {
            self.0.remove(&shard);
        }
        position.purgeable.min(needed_after).max(position.must_purge)
    }
}

#[cfg(test)]
mod tests {
    use stentor_raft_store::wire;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn log_is_kept_for_an_absent_or_slow_replica_within_bounds() {
        let id = |index| Some(wire::log_id(1, index));
        let position = ShardPosition { purgeable: id(90), must_purge: id(10), ..ShardPosition::default() };
        let mut retention = LogRetention::default();
        let mut purgeable = |lag| retention.purgeable(ShardId(1), &position, lag);
        assert_eq!(purgeable(None), id(90));
        assert_eq!(purgeable(Some(Lag::CatchingUp(id(50)))), id(50));
        assert_eq!(purgeable(Some(Lag::CatchingUp(id(5)))), id(10), "a deadline or the size limit wins");
        assert_eq!(purgeable(Some(Lag::Absent)), id(10));
        tokio::time::advance(ABSENCE).await;
        assert_eq!(purgeable(Some(Lag::Absent)), id(90));
        assert_eq!((purgeable(None), purgeable(Some(Lag::Absent))), (id(90), id(10)), "each absence has its own time");
    }
}
