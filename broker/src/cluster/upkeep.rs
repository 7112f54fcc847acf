//! Periodic maintenance: checkpoints, log purges, failure checks and readiness. Only durably checkpointed log is
//! purged.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use openraft::async_runtime::WatchReceiver;
use stentor_api::Health;
use stentor_proto::ids::ShardId;
use stentor_raft_store::{Store, types::RaftLogId};
use stentor_transport::probes::Probes;
use tokio::time::Instant;

use super::{
    log_retention::{self, Lag, LogRetention},
    open_replicas,
};
use crate::{
    node::{Node, meta_view::MetaView},
    replica::{replicas::All, shard::HostedShard},
};

/// How often logs are purged, lag is measured and new shards are noted as initialized.
const ROUND: Duration = Duration::from_secs(1);
/// Parked replicas are looked at every so many rounds.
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
        if hosted.raft.trigger().snapshot().await.is_err() && !node.stop.is_cancelled() {
            tokio::time::sleep(ROUND).await;
        }
    }
}

/// Purges, measures, notes.
pub(crate) async fn rounds(node: Arc<Node>) {
    let mut every = tokio::time::interval(ROUND);
    every.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    let mut purged: BTreeMap<ShardId, u64> = BTreeMap::new();
    // Parked, checkpointed and purged. One that wakes is looked at again among those that tick, which it does for a round
    // at least.
    let mut at_rest: BTreeSet<ShardId> = BTreeSet::new();
    let mut retention = LogRetention::default();
    for round in 0u64.. {
        every.tick().await;
        if node.store.has_lost_a_thread() {
            return node.fail("a thread of the store has panicked");
        }
        tell_of_clock(&node);
        let (mut worst_lag, mut worst_follower) = (0, 0);
        // What is parked may be checkpointed yet, and changes no more after that.
        let all = match round.is_multiple_of(PARKED_ROUNDS) {
            true => node.replicas.all().iter().filter(|hosted| !at_rest.contains(&hosted.shard)).cloned().collect(),
            false => node.links.parking.ticking(&node.replicas),
        };
        let may_keep_log = node.store.may_keep_log();
        for hosted in &all {
            let Progress { lag, follower_lag, purged: purged_here } = look(&node, hosted);
            worst_lag = worst_lag.max(lag);
            worst_follower = worst_follower.max(follower_lag);
            purged.insert(hosted.shard, purged_here.map_or(0, |id| id.index + 1));
            let others_lag = may_keep_log.then(|| log_retention::lag(&node, hosted)).unwrap_or_default();
            let done = purge(&node.store, hosted, purged_here, (&mut retention, others_lag)).await;
            match done && hosted.idle.is_parked() {
                true => at_rest.insert(hosted.shard),
                false => at_rest.remove(&hosted.shard),
            };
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

/// Nothing goes by a wrong clock as long as two others are there, but tokens are held against it.
fn tell_of_clock(node: &Node) {
    let own_ms = node.host.wall_ms();
    if let Some(others_ms) = node.clocks.should_tell(own_ms, Instant::now()) {
        let (off_ms, which) = (own_ms.abs_diff(others_ms), if own_ms > others_ms { "ahead of" } else { "behind" });
        tracing::warn!(
            event = "clock_off",
            broker = %node.broker,
            off_ms,
            "this broker's clock is {which} those of the others"
        );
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
        let _ = hosted.raft.trigger().purge_log(upto.index).await;
        return false;
    }
    position.durable == position.applied && !position.is_stale && position.purgeable <= purged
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

/// Judges whether callers should be sent to a broker.
#[derive(Default)]
pub(crate) struct Readiness {
    /// The picture of the cluster and the replicas here that were seen to have begun.
    begun: Option<(Arc<MetaView>, All)>,
}

impl Readiness {
    /// Whether the cluster is made, and every replica here knows a leader.
    pub(crate) fn is_ready(&mut self, node: &Node) -> bool {
        let Some(view) = node.meta.view() else { return false };
        if node.failed.borrow().is_some() || node.stop.is_cancelled() {
            return false;
        }
        let all = node.replicas.all();
        // Shards are many, and what they are is asked often and changes rarely.
        let same = |(of, here): &(Arc<MetaView>, All)| Arc::ptr_eq(of, &view) && Arc::ptr_eq(here, &all);
        if !self.begun.as_ref().is_some_and(same) {
            self.begun = have_begun(node, &view, &all).then_some((view, all));
        }
        // A parked replica knows its leader.
        let settled = |hosted: &Arc<HostedShard>| {
            let known = hosted.leadership();
            known.leader.is_some() && (known.ready || !known.leads)
        };
        self.begun.is_some() && node.links.parking.ticking(&node.replicas).iter().all(settled)
    }
}

/// Whether all shards are initialized, and those that ought to be here are.
fn have_begun(node: &Node, view: &MetaView, all: &All) -> bool {
    // Two ascending lists: who is here and who ought to be.
    let mut hosted = all.iter().map(|hosted| hosted.shard).peekable();
    let mut is_hosted = |shard| {
        while hosted.next_if(|at| *at < shard).is_some() {}
        hosted.peek() == Some(&shard) || node.replicas.get(shard).is_some()
    };
    view.placement.shards.iter().all(|placement| {
        let here = placement.replicas.iter().any(|&id| id >> 32 == u64::from(node.broker.0));
        placement.initialized && (!here || is_hosted(ShardId(placement.shard)))
    })
}

/// Keeps the probes and the gRPC health service true, after each heartbeat.
pub(crate) async fn probes(node: Arc<Node>, probes: Probes, health: Health) {
    let (mut told, mut readiness) = (None, Readiness::default());
    loop {
        tokio::select! {
            () = node.heartbeats.notified() => {}
            () = node.stop.cancelled() => break,
        }
        let ready = readiness.is_ready(&node);
        probes.set_ready(ready);
        probes.set_live(node.failed.borrow().is_none());
        if told.replace(ready) != Some(ready) {
            health.set(ready).await;
        }
    }
    probes.set_ready(false);
    health.set(false).await;
}
