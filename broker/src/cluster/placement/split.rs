//! Carries out the splits that the placement asks for (`stentor_engine::split`). Each step follows from the placement and
//! the shard's own state, so any leader can continue.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use openraft::async_runtime::WatchReceiver;
use stentor_control::health::NEWS;
use stentor_engine::{
    command,
    split::{self, Step},
};
use stentor_proto::ids::{META_SHARD, ShardId};
use stentor_raft_store::{ApplyHook, SplitStep};
use tokio::task::JoinSet;

use super::open_replicas::{self, HostError};
use crate::{
    base::raft::LEASE,
    node::{Node, meta_view::MetaView, router},
    replica::shard::HostedShard,
};

/// The pause after a step that has failed.
const RETRY_DELAY: Duration = Duration::from_millis(100);
/// How long a step may take to be committed.
const STEP_TIMEOUT: Duration = Duration::from_secs(10);
/// The interval of the pre-votes in a new child, whose other replicas open a moment later.
const PRE_VOTE_INTERVAL: Duration = Duration::from_millis(10);

/// Runs until the broker stops. It has no timer: placement, leadership and store wake it.
pub(crate) async fn run(node: Arc<Node>) {
    let (mut meta, mut leaders, mut slots) = (node.meta.watch(), node.leaders.subscribe(), node.store.slots_changed());
    let (mut steps, mut under_way) = (JoinSet::new(), BTreeSet::new());
    loop {
        if let Err(error) = open_children(&node).await {
            return node.fail(&error.to_string());
        }
        let view = meta.borrow_and_update().clone();
        for (hosted, step) in view.iter().flat_map(|view| due(&node, view)) {
            if under_way.insert(hosted.shard) {
                steps.spawn(take(node.clone(), hosted, step));
            }
        }
        tokio::select! {
            Ok(()) = meta.changed() => {}
            Ok(()) = leaders.changed() => {}
            Ok(()) = slots.changed() => {}
            Some(done) = steps.join_next() => match done {
                Ok(shard) => drop(under_way.remove(&shard)),
                Err(error) => return node.fail(&format!("a step of a split failed: {error}")),
            },
            else => return,
        }
    }
}

/// Opens the children that the store has created. The parent's leader stands for election in its child at once.
async fn open_children(node: &Arc<Node>) -> Result<(), HostError> {
    let Some(own) = node.replicas.get(META_SHARD).map(|meta| meta.own) else { return Ok(()) };
    for shard in node.store.new_children() {
        let child = open_replicas::open_child(node, shard, own).await?;
        let is_parent = |hosted: &Arc<HostedShard>| hosted.reader.splits().iter().any(|split| split.child == shard.0);
        if !child.voted_before && node.replicas.leaders().iter().any(is_parent) {
            node.spawn(elect(child));
        }
    }
    Ok(())
}

/// Repeats the pre-vote until an election has begun. If that one fails, the usual timeouts apply.
async fn elect(child: Arc<HostedShard>) {
    let pre_votes = async {
        while child.leadership().term == 0 && child.control().start_election().await.is_ok() {
            tokio::time::sleep(PRE_VOTE_INTERVAL).await;
        }
    };
    let _ = child.end.run_until_cancelled(tokio::time::timeout(LEASE, pre_votes)).await;
}

/// The next steps of the shards that this broker leads.
fn due(node: &Node, view: &MetaView) -> Vec<(Arc<HostedShard>, Step)> {
    let step = |placed: &stentor_proto::internal::ShardPlacement| {
        let hosted = node.replicas.get(ShardId(placed.shard)).filter(|hosted| hosted.ready())?;
        let state = split::State {
            end_slot: hosted.slots().end,
            splits: &hosted.reader.splits(),
            is_busy: hosted.reader.is_splitting(),
            replays_too_much: refuses_first_entries(view, &hosted)
                && hosted.raft.metrics().borrow_watched().purged.is_none(),
        };
        split::next_step(placed, &state).map(|step| (hosted, step))
    };
    view.placement.shards.iter().filter(|placed| ShardId(placed.shard) != META_SHARD).filter_map(step).collect()
}

/// Whether an empty replica of this shard needs a snapshot. The first entries of the log have commands for slots that the
/// replica does not have, and another one on its broker may.
pub(crate) fn refuses_first_entries(view: &MetaView, hosted: &HostedShard) -> bool {
    let is_narrower = |info: &stentor_engine::placement::ShardInfo| info.was_split || info.slots != hosted.slots();
    hosted.shard != META_SHARD && view.slots.shard(hosted.shard).is_some_and(is_narrower)
}

/// Takes one step. Whatever comes of it, the next round sees.
async fn take(node: Arc<Node>, hosted: Arc<HostedShard>, step: Step) -> ShardId {
    let shard = hosted.shard;
    let attempt = async {
        match step {
            Step::Propose(split) => {
                // The followers of a parked shard would learn late of the commit, and the child needs them.
                hosted.idle.wake();
                hosted.expect_split(split.slot as u16);
                node.hook.split_reached(shard, SplitStep::Proposed);
                hosted.proposer.call(command::encode(&split::split(split)), 1).await.is_ok()
            }
            Step::Finish(split) => finish(&node, shard, split).await,
            Step::Purge => {
                // A purge needs a durable checkpoint. Errors mean that the replica has stopped.
                if hosted.raft.metrics().borrow_watched().snapshot.is_none_or(|id| id.index == 0) {
                    let _ = hosted.control().start_checkpoint().await;
                }
                let _ = hosted.control().purge_log(1).await;
                false
            }
        }
    };
    if tokio::time::timeout(STEP_TIMEOUT, attempt).await != Ok(true) {
        tokio::time::sleep(RETRY_DELAY).await;
    }
    shard
}

/// Has the child listed, and waits until this broker's placement has it.
async fn finish(node: &Node, shard: ShardId, split: stentor_proto::internal::Split) -> bool {
    if let Err(refusal) = router::commit(node, META_SHARD, &split::finish_split(shard, split)).await {
        tracing::debug!(%shard, reason = refusal.reason, "cannot finish the split yet");
        return false;
    }
    let (child, slot) = (ShardId(split.child), split.slot);
    tracing::info!(target: NEWS, event = "split_finished", %shard, %child, slot, "shard {child} was split off shard {shard}");
    let mut meta = node.meta.watch();
    meta.wait_for(|view| view.as_ref().is_some_and(|view| view.slots.shard(child).is_some())).await.is_ok()
}
