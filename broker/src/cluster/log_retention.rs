//! Decides how much log a replica keeps for the others, so that a broker that was away for minutes needs no snapshot.

use std::{collections::BTreeMap, time::Duration};

use openraft::async_runtime::WatchReceiver;
use stentor_proto::ids::ShardId;
use stentor_raft_store::{ShardPosition, types::RaftLogId};
use tokio::time::Instant;

use crate::{node::Node, replica::shard::HostedShard};

/// How long log is kept for a broker that does not answer, unless configured.
const ABSENCE: Duration = Duration::from_secs(15 * 60);
/// The same for one in another region. An absent region is not replaced, and its snapshots are expensive.
const REGION_ABSENCE: Duration = Duration::from_secs(24 * 60 * 60);
/// How long the receiver of a snapshot may take for each step: the next chunk, the installation, and catching up.
const SNAPSHOT_GRACE: Duration = Duration::from_secs(60);
/// How long the whole of `keep_log_bytes` is kept while no replica is behind. A start writes the kept log twice.
const KEEP_AGE: Duration = Duration::from_secs(60);

/// Why other replicas need this one's log.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Lag {
    /// If the broker of one does not answer: how long its log is kept. Followers keep it too, since they can become the leader.
    absence: Option<Duration>,
    /// If this replica leads and another one lacks checkpointed entries: how far the slowest is.
    catching_up: Option<Option<RaftLogId>>,
    /// This replica is sending a snapshot, or has just sent one.
    pub(crate) is_sending: bool,
}

/// The lag of a shard's other replicas.
pub(crate) fn lag(node: &Node, hosted: &HostedShard) -> Lag {
    let durable = node.store.position(hosted.shard).and_then(|position| position.durable);
    let metrics = hosted.raft.metrics();
    let metrics = metrics.borrow_watched();
    let is_reached = |broker| broker == node.broker || node.links.reaches(broker);
    let progress_at = node.links.snapshot_progress.lock().get(&hosted.shard).copied();
    let is_sending = progress_at.is_some_and(|at| at.elapsed() < SNAPSHOT_GRACE);
    // A snapshot's receiver counts while its link is down, since the transfer resumes.
    let followers = metrics.replication.iter().flatten().filter(|(id, _)| is_sending || is_reached(id.broker));
    let keep_for = |broker| match node.config.store.catch_up_log_ms {
        Some(configured_ms) => Duration::from_millis(configured_ms),
        None if node.links.peer(broker).is_some_and(|peer| peer.remote.load().is_some()) => REGION_ABSENCE,
        None => ABSENCE,
    };
    let members = metrics.membership_config.membership().nodes().map(|(id, _)| id.broker);
    Lag {
        is_sending,
        absence: members.filter(|broker| !is_reached(*broker)).map(keep_for).max(),
        catching_up: followers.map(|(_, matched)| *matched).min().filter(|matched| *matched < durable),
    }
}

/// The timers of the shards' logs.
#[derive(Default)]
pub(crate) struct LogRetention {
    /// Since when a shard has had an absent replica.
    absent: BTreeMap<ShardId, Instant>,
    /// Since when no replica of a shard has been behind, and its `purgeable_later` at that time.
    in_sync: BTreeMap<ShardId, (Instant, Option<RaftLogId>)>,
}

impl LogRetention {
    /// Up to where a replica's log is to be purged now.
    pub(crate) fn purgeable(&mut self, shard: ShardId, position: &ShardPosition, lag: Lag) -> Option<RaftLogId> {
        let expired = self.expired(shard, position, lag);
        if let Some(matched) = lag.catching_up.filter(|_| lag.is_sending) {
            // Not even for erased data: a purge would cause the next snapshot, and each one delays the erasure.
            return matched.min(position.purgeable);
        }
        match lag.absence {
            None => _ = self.absent.remove(&shard),
            Some(limit) if self.absent.entry(shard).or_insert_with(Instant::now).elapsed() < limit => {
                return position.must_purge;
            }
            Some(_) => {}
        }
        let purgeable = position.purgeable.max(expired);
        lag.catching_up.map_or(purgeable, |matched| matched.min(purgeable)).max(position.must_purge)
    }

    /// The kept log that no replica has needed for [`KEEP_AGE`].
    fn expired(&mut self, shard: ShardId, position: &ShardPosition, lag: Lag) -> Option<RaftLogId> {
        let (since, upto) = self.in_sync.remove(&shard).unwrap_or((Instant::now(), position.purgeable_later));
        if lag != Lag::default() || upto <= position.purgeable {
            return None;
        }
        if since.elapsed() < KEEP_AGE {
            self.in_sync.insert(shard, (since, upto));
            return None;
        }
        // The replica may have been replaced meanwhile.
        upto.min(position.purgeable_later)
    }
}

#[cfg(test)]
mod tests {
    use stentor_raft_store::log::wire;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn kept_log_expires_only_while_no_replica_is_behind() {
        let id = |index| Some(wire::log_id(1, index));
        let mut retention = LogRetention::default();
        let mut purgeable = |later, is_absent: bool| {
            let position = ShardPosition { purgeable: id(10), purgeable_later: id(later), ..ShardPosition::default() };
            retention.purgeable(ShardId(1), &position, Lag { absence: is_absent.then_some(ABSENCE), ..Lag::default() })
        };
        assert_eq!(purgeable(50, false), id(10));
        tokio::time::advance(KEEP_AGE).await;
        assert_eq!((purgeable(90, false), purgeable(90, false)), (id(50), id(10)), "newer entries stay");
        assert_eq!(purgeable(90, true), None);
        tokio::time::advance(ABSENCE).await;
        assert_eq!((purgeable(90, true), purgeable(90, false)), (id(10), id(10)), "a late return finds the log");
    }

    #[tokio::test(start_paused = true)]
    async fn log_is_kept_for_an_absent_or_slow_replica_within_bounds() {
        let id = |index| Some(wire::log_id(1, index));
        let position = ShardPosition { purgeable: id(90), must_purge: id(10), ..ShardPosition::default() };
        let mut retention = LogRetention::default();
        let mut purgeable = |is_absent: bool, catching_up| {
            retention.purgeable(
                ShardId(1),
                &position,
                Lag { absence: is_absent.then_some(ABSENCE), catching_up, is_sending: false },
            )
        };
        assert_eq!(purgeable(false, None), id(90));
        assert_eq!(purgeable(false, Some(id(50))), id(50));
        assert_eq!(purgeable(false, Some(id(5))), id(10), "a deadline or the size limit wins");
        assert_eq!(purgeable(true, None), id(10));
        tokio::time::advance(ABSENCE).await;
        assert_eq!(purgeable(true, Some(id(50))), id(50), "the replacement of the absent one catches up");
        assert_eq!(purgeable(true, None), id(90));
        assert_eq!((purgeable(false, None), purgeable(true, None)), (id(90), id(10)), "each absence has its own time");
        let sending = Lag { absence: None, catching_up: Some(id(5)), is_sending: true };
        assert_eq!(retention.purgeable(ShardId(1), &position, sending), id(5), "one snapshot must be enough");
    }
}
