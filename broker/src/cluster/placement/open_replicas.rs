//! Opens the replicas that the placement assigns to this broker. A shard that has ever committed is not initialized
//! again, because an empty log could elect a leader without its history.

use std::{collections::BTreeMap, ops::Range, sync::Arc};

use futures_util::{StreamExt, TryStreamExt, stream};
use openraft::{RaftLogReader, storage::RaftLogStorage};
use stentor_api::overload::Gate;
use stentor_control::overload::Policy;
use stentor_engine::command;
use stentor_proto::{
    ids::{META_SHARD, ReplicaId, ShardId},
    internal::ShardPlacement,
};
use stentor_raft_store::{REBUILD, Shard, StoreError};
use thiserror::Error;
use tokio::sync::watch;

use crate::{
    base::raft::{self, Raft},
    cluster::leaders::leadership::follow_leadership,
    network::client::Factory,
    node::{Node, meta_view::MetaView, router},
    replica::{batcher, effects::ShardEffects, leadership::Leadership, shard::HostedShard},
    tasks::runner,
};

/// Replicas that are opened and begun at the same time.
const OPENED_AT_ONCE: usize = 32;
/// Shards that are marked as initialized at the same time: they share the meta shard's entries.
const MARKED_AT_ONCE: usize = 64;

/// Why a replica cannot be opened; the broker cannot serve it.
#[derive(Debug, Error)]
pub(crate) enum HostError {
    /// What is stored here is not what was written.
    #[error("DAMAGED: shard {0}: {1}; {REBUILD}")]
    Damaged(ShardId, String),
    /// The store refuses.
    #[error("shard {0}: {1}")]
    Store(ShardId, StoreError),
    /// Its log cannot be read.
    #[error("shard {0}: {1}")]
    Log(ShardId, std::io::Error),
    /// openraft refuses to start.
    #[error("shard {0}: {1}")]
    Raft(ShardId, String),
}

/// Opens one replica and starts everything that belongs to it.
pub(crate) async fn open(
    node: &Arc<Node>,
    shard: ShardId,
    slots: Range<u16>,
    own: ReplicaId,
) -> Result<Arc<HostedShard>, HostError> {
    start(node, shard, node.store.shard(shard, slots).await, own).await
}

/// The same for the child that a split has just created.
pub(crate) async fn open_child(
    node: &Arc<Node>,
    shard: ShardId,
    own: ReplicaId,
) -> Result<Arc<HostedShard>, HostError> {
    start(node, shard, node.store.child(shard).await, own).await
}

async fn start(
    node: &Arc<Node>,
    shard: ShardId,
    opened: Result<Shard, StoreError>,
    own: ReplicaId,
) -> Result<Arc<HostedShard>, HostError> {
    let mut parts = opened.map_err(|e| match e {
        StoreError::Damaged { what, .. } => HostError::Damaged(shard, what),
        other => HostError::Store(shard, other),
    })?;
    let effects = ShardEffects::new(shard, node.watched.clone());
    node.hook.add(shard, effects.clone());
    let vote = parts.log.get_log_reader().await.read_vote().await.map_err(|e| HostError::Log(shard, e))?;
    let voted_before = vote.is_some();
    let silent = voted_before && node.within_first_lease();
    let owed = parts.owed;
    let config = raft::config(shard, !silent && owed.is_none() && !node.links.replaced.has(shard))
        .map_err(|e| HostError::Raft(shard, e.to_string()))?;
    let factory = Factory { shard, own, links: node.links.clone() };
    let raft = Raft::new(own, config, factory, parts.log, parts.machine)
        .await
        .map_err(|e| HostError::Raft(shard, e.to_string()))?;
    let idle = node.links.parking.idle(shard, raft.clone());
    let (known, leadership) = watch::channel(Leadership::default());
    let end = node.stop.child_token();
    let (proposer, batching) = batcher::start(
        batcher::Parts {
            shard,
            raft: raft.clone(),
            reader: parts.reader.clone(),
            store: node.store.clone(),
            clocks: node.clocks.clone(),
            leadership: leadership.clone(),
            metrics: node.metrics.clone(),
            host: node.host.clone(),
            idle: idle.clone(),
            levels: node.levels.clone(),
            traces: node.hook.traces.clone(),
        },
        end.clone(),
    );
    node.spawn(batching);
    let reader = parts.reader;
    let hosted = Arc::new(HostedShard {
        shard,
        own,
        raft,
        reader,
        voted_before,
        leadership,
        proposer,
        reads: Gate::new(Policy::READS, "reads", &node.metrics.shed),
        effects,
        idle,
        push_attempts: Default::default(),
        owed,
        caught_up_ms: Default::default(),
        end,
    });
    if silent || owed.is_some() {
        node.spawn(stand_later(node.clone(), hosted.clone()));
    }
    node.replicas.add(&hosted);
    node.metrics.replicas.set(node.replicas.all().len() as i64);
    // Whoever is told that leaders have changed must find it.
    node.spawn(follow_leadership(node.clone(), hosted.clone(), known));
    if node.links.replaced.has(shard) {
        // Told while it was being opened: whoever looked for it then did not find it.
        hosted.idle.allow_elections(false);
    }
    node.spawn(runner::run(node.clone(), hosted.clone()));
    Ok(hosted)
}

/// Lets a replica stand for election when one lease has passed since the process's start, and it has again what it owes.
async fn stand_later(node: Arc<Node>, hosted: Arc<HostedShard>) {
    let mut applied = hosted.reader.applied();
    let owed = hosted.owed;
    let stands = async {
        tokio::time::sleep(node.first_lease_left()).await;
        applied.wait_for(|applied| owed.is_none() || *applied >= owed).await.is_ok()
    };
    if hosted.end.run_until_cancelled(stands).await == Some(true) {
        hosted.idle.allow_elections(!node.links.replaced.has(hosted.shard));
    }
}

/// Opens what the placement gives to this directory and what is on disk besides. It votes there until its vote is taken
/// over, shard by shard, by another broker or by a newer directory.
pub(crate) async fn reconcile(node: &Arc<Node>, view: &MetaView, own: ReplicaId) -> Result<(), HostError> {
    let is_ours =
        |placed: &&ShardPlacement| placed.replicas.iter().chain(&placed.standbys).any(|id| *id == own.to_u64());
    let mut ours: BTreeMap<_, _> = node.store.unopened().into_iter().map(|shard| (shard, None)).collect();
    ours.extend(view.placement.shards.iter().filter(is_ours).map(|it| (ShardId(it.shard), Some(it.clone()))));
    ours.remove(&META_SHARD);
    // Each waits for fsyncs and for nothing else.
    let opened = stream::iter(ours).map(|(shard, placed)| reconcile_one(node, shard, placed, own));
    opened.buffer_unordered(OPENED_AT_ONCE).try_for_each(async |()| Ok(())).await
}

async fn reconcile_one(
    node: &Arc<Node>,
    shard: ShardId,
    placed: Option<ShardPlacement>,
    own: ReplicaId,
) -> Result<(), HostError> {
    let _stays = node.removing.read().await;
    let slots = placed.as_ref().map(|placed| placed.first_slot as u16..placed.end_slot as u16);
    let hosted = match (node.replicas.get(shard), slots.or_else(|| node.store.recorded_slots(shard))) {
        (Some(hosted), _) => hosted,
        (None, None) => return Ok(()),
        (None, Some(slots)) => match open(node, shard, slots, own).await {
            // A child opens when its parent has applied the split, or has received a later snapshot.
            Err(HostError::Store(_, StoreError::Overlap { .. } | StoreError::Open(_))) => return Ok(()),
            opened => opened?,
        },
    };
    match placed {
        Some(placed) => initialize(&hosted, &placed, own).await,
        None => Ok(()),
    }
}

/// Begins a new shard, if it is this replica's to begin.
async fn initialize(hosted: &HostedShard, placement: &ShardPlacement, own: ReplicaId) -> Result<(), HostError> {
    let first = placement.replicas.first() == Some(&own.to_u64());
    if placement.initialized || !first {
        return Ok(());
    }
    begin(hosted, placement.replicas.iter().map(|&id| ReplicaId::from_u64(id))).await
}

/// Gives an empty Raft group its first members. A group that has any log already is left alone.
pub(crate) async fn begin(
    hosted: &HostedShard,
    voters: impl Iterator<Item = ReplicaId> + Send,
) -> Result<(), HostError> {
    let failed = |e: String| HostError::Raft(hosted.shard, e);
    if hosted.raft.is_initialized().await.map_err(|e| failed(e.to_string()))? {
        return Ok(());
    }
    let voters: BTreeMap<_, _> = voters.map(|id| (id, openraft::EmptyNode {})).collect();
    match hosted.raft.initialize(voters).await {
        Ok(()) => Ok(()),
        // Somebody's append came in between: it is initialized all the same.
        Err(openraft::errors::RaftError::APIError(openraft::errors::InitializeError::NotAllowed(_))) => Ok(()),
        Err(e) => Err(failed(e.to_string())),
    }
}

/// Tells the meta shard of shards that have committed, so that nobody initializes them again.
pub(crate) async fn mark_initialized(node: &Arc<Node>) {
    let Some(view) = node.meta.view() else { return };
    let new = view.placement.shards.iter().filter(|placement| !placement.initialized);
    // Another broker looks after those that it leads.
    let leads = |shard: &ShardId| node.replicas.get(*shard).is_some_and(|hosted| hosted.ready());
    let begun: Vec<ShardId> = new.map(|placement| ShardId(placement.shard)).filter(leads).collect();
    let marking = stream::iter(begun).map(|shard| async move {
        let mark = command::encode(&command::mark_initialized(shard.0));
        if let Err(refusal) = router::propose(node, META_SHARD, mark).await {
            tracing::debug!(%shard, reason = refusal.reason, "cannot mark the shard as initialized yet");
        }
    });
    marking.buffer_unordered(MARKED_AT_ONCE).collect::<()>().await;
}
