//! Periodic maintenance: checkpoints, log purges and failure checks. Only durably checkpointed log is
//! purged.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use openraft::async_runtime::WatchReceiver;
use stentor_proto::ids::ShardId;
use stentor_raft_store::{Store, types::RaftLogId};

use super::{
    log_retention::{self, Lag, LogRetention},
    placement::open_replicas,
};
use crate::{node::Node, replica::shard::HostedShard};

/// How often logs are purged, lag is measured and new shards are noted as initialized.
const ROUND: Duration = Duration::from_secs(1);
/// A parked replica is looked at in every round for this long after its last traffic.
const ACTIVE: Duration = ROUND.saturating_mul(3);
/// The other parked replicas are looked at every so many rounds.
const PARKED_ROUNDS: u64 = 10;
/// How long a replica that is just starting is not asked for a checkpoint.
const STARTING: Duration = Duration::from_millis(100);

/// Starts a checkpoint whenever the store asks for one.
pub(crate) async fn checkpoints(node: Arc<Node>) {
    loop {
        let shard = node.store.checkpoint_due().await;
        let Some(hosted) = node.replicas.get(shard) else {
            // Open in the store and not yet here: its Raft is just starting.
            tokio::time::sleep(STARTING).await;
            continue;
        };
        if hosted.control().start_checkpoint().await.is_err() && !node.stop.is_cancelled() {
            tokio::time::sleep(ROUND).await;
        }
    }
}

/// Purges, measures, notes.
pub(crate) async fn rounds(node: Arc<Node>) {
    let mut every = tokio::time::interval(ROUND);
    every.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    let mut purged: BTreeMap<ShardId, u64> = BTreeMap::new();
    // Parked, checkpointed and purged. One that wakes or has traffic is looked at again among the active ones.
    let mut at_rest: BTreeSet<ShardId> = BTreeSet::new();
    let mut retention = LogRetention::default();
    for round in 0u64.. {
        every.tick().await;
        if node.store.has_lost_a_thread() {
            return node.fail("a thread of the store has panicked");
        }
        let (mut worst_lag, mut worst_follower) = (0, 0);
        let mut all = node.links.parking.active(&node.replicas, ACTIVE);
        all.iter().for_each(|hosted| _ = at_rest.remove(&hosted.shard));
        // A shard without traffic may be checkpointed yet, and changes no more after that.
        if round.is_multiple_of(PARKED_ROUNDS) {
            all = node.replicas.all().iter().filter(|hosted| !at_rest.contains(&hosted.shard)).cloned().collect();
            node.replicas.all().iter().for_each(|hosted| hosted.effects.answers.lock().expire(node.wall_ms()));
        }
        let (may_keep_log, may_keep_for_snapshot) = (node.store.may_keep_log(), node.store.may_keep_log_for_snapshot());
        for hosted in &all {
            let Progress { lag, follower_lag, purged: purged_here } = look(&node, hosted);
            worst_lag = worst_lag.max(lag);
            worst_follower = worst_follower.max(follower_lag);
            purged.insert(hosted.shard, purged_here.map_or(0, |id| id.index + 1));
            let others_lag = log_retention::lag(&node, hosted);
            let may_keep = if others_lag.is_sending { may_keep_for_snapshot } else { may_keep_log };
            let others_lag = if may_keep { others_lag } else { Lag::default() };
            let done = purge(&node.store, hosted, purged_here, (&mut retention, others_lag)).await;
            if done && lag == 0 && hosted.idle.is_parked() {
                at_rest.insert(hosted.shard);
            }
        }
        let backup_ms = node.meta.view().map_or(0, |view| view.backup_ms);
        node.metrics.last_backup.set((backup_ms / 1_000) as i64);
        node.metrics.parked.set(node.links.parking.parked() as i64);
        node.metrics.apply_lag.set(worst_lag as i64);
        node.metrics.replication_lag.set(worst_follower as i64);
        node.metrics.purged.set(purged.values().sum::<u64>() as i64);
        open_replicas::mark_initialized(&node).await;
    }
}

/// How far a replica is.
struct Progress {
    /// Entries that it has still to apply.
    lag: u64,
    /// Entries that the slowest of the others lacks, if this one leads.
    follower_lag: u64,
    /// Up to where its log is purged.
    purged: Option<RaftLogId>,
}

/// Stops the broker when the replica has failed.
fn look(node: &Node, hosted: &HostedShard) -> Progress {
    let metrics = hosted.raft.metrics();
    let metrics = metrics.borrow_watched();
    if let Err(fatal) = &metrics.running_state
        && !hosted.end.is_cancelled()
    {
        node.fail(&format!("shard {}: {fatal}", hosted.shard));
    } else if hosted.leadership.has_changed().is_err() && !hosted.end.is_cancelled() {
        // A Raft task that panics closes its channels without reporting a state.
        node.fail(&format!("shard {}: its Raft task has ended", hosted.shard));
    }
    let index = |id: Option<RaftLogId>| id.map_or(0, |id| id.index);
    let slowest = metrics.replication.iter().flat_map(|all| all.values()).map(|at| index(*at)).min();
    Progress {
        lag: index(metrics.local_committed).saturating_sub(index(metrics.last_applied)),
        follower_lag: slowest.map_or(0, |at| metrics.last_log_index.unwrap_or(0).saturating_sub(at)),
        purged: metrics.purged,
    }
}

/// Purges the log that neither this replica nor, within bounds, another one needs. Returns whether nothing is left to
/// purge or to checkpoint.
async fn purge(
    store: &Store,
    hosted: &HostedShard,
    purged: Option<RaftLogId>,
    (retention, lag): (&mut LogRetention, Lag),
) -> bool {
    let Some(position) = store.position(hosted.shard) else { return false };
    if let Some(upto) = retention.purgeable(hosted.shard, &position, lag)
        && purged.is_none_or(|purged| purged.index < upto.index)
    {
        // An error means that this replica has stopped; the next round sees it.
        let _ = hosted.control().purge_log(upto.index).await;
        return false;
    }
    position.durable == position.applied && !position.is_stale && position.purgeable_later <= purged
}

/// Stops the broker when its store has failed.
pub(crate) async fn failures(node: Arc<Node>) {
    let mut failed = node.store.failed();
    loop {
        let failure = failed.borrow_and_update().clone();
        if let Some(failure) = failure {
            return node.fail(&failure.to_string());
        }
        let Ok(()) = failed.changed().await else { return };
    }
}
