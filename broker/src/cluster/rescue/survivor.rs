//! A surviving broker's part of a rescue: it enforces fences, reports its replicas, and takes shards over.
//!
//! A takeover is one append to the running replica, as if from the leader of a later term. Its entries make the replica the
//! only voter and raise the seq floor. They reach the disk in one batch, so no shard can lead without its floor.

use std::{
    sync::{Arc, atomic::Ordering::Relaxed},
    time::Duration,
};

use futures_util::{StreamExt, TryStreamExt, stream};
use openraft::{EntryPayload, raft::AppendEntriesRequest};
use stentor_control::health::NEWS;
use stentor_engine::{command, split};
use stentor_proto::{
    bundle::Builder,
    ids::{META_SHARD, ShardId},
    internal::{
        Command, FenceBrokers, Membership, MembershipConfig, RaftVote, ReplicaSurvey, RescueOrder, SurveyRequest,
        SurveyResponse, Takeover,
    },
    reason::Reason,
    v1::Refusal,
};
use stentor_raft_store::{
    log::wire,
    types::{BundleBytes, RaftLogEntry},
};

use crate::{cluster::placement::open_replicas, node::Node, replica::shard::HostedShard};

/// Replicas that are handled at the same time; they share fsyncs.
const CONCURRENCY: usize = 64;
/// How long a replica may take to apply its takeover.
const APPLY_TIMEOUT: Duration = Duration::from_secs(10);

fn unavailable(why: impl std::fmt::Display) -> Refusal {
    Reason::Unavailable.with(why.to_string())
}

/// Persists the request's fences, then reports every replica of this directory.
pub(crate) async fn survey(node: &Node, request: SurveyRequest) -> Result<SurveyResponse, Refusal> {
    if !request.fences.is_empty() {
        let (store, fences) = (node.store.clone(), request.fences.clone());
        node.environment
            .blocking(move || store.add_fences(&fences))
            .await
            .map_err(unavailable)?
            .map_err(unavailable)?;
        node.links.fence(&request.fences);
    }
    let store = node.store.clone();
    let on_disk = node.environment.blocking(move || store.shards_on_disk()).await;
    let on_disk = on_disk.map_err(unavailable)?.map_err(unavailable)?;
    // A replica that is not reported would count as lost.
    let hosted = on_disk.iter().map(|(shard, _)| node.replicas.get(*shard)).collect::<Option<Vec<_>>>();
    let hosted = hosted.ok_or_else(|| unavailable("the broker is still opening its replicas"))?;
    let replicas = stream::iter(hosted).map(|hosted| async move { report(&hosted).await });
    let replicas = replicas.buffered(CONCURRENCY).try_collect().await?;
    let view = node.meta.view().unwrap_or_default();
    let brokers = view.brokers.iter().map(|broker| broker.broker).collect();
    Ok(SurveyResponse { replicas, fences: node.links.fences(), position: view.position, brokers })
}

async fn report(hosted: &HostedShard) -> Result<ReplicaSurvey, Refusal> {
    // Before the log's end, so that the log contains this stamp.
    let stamp_ms = hosted.reader.last_stamp().0.max(hosted.caught_up_ms.load(Relaxed));
    let state = hosted.raft.with_raft_state(|state| {
        let membership = wire::membership_to_proto(state.membership_state.effective().membership());
        (state.vote_ref().leader_id.term, state.log_ids.last().map(wire::log_id_to_proto), membership)
    });
    let (term, last, membership) = state.await.map_err(unavailable)?;
    Ok(ReplicaSurvey {
        shard: hosted.shard.0,
        replica: hosted.own.to_u64(),
        term,
        last,
        membership: Some(membership),
        may_vote: !hosted.is_indebted(),
        stamp_ms,
        highest_seq: hosted.reader.highest_seq(),
        end_slot: hosted.slots().end.into(),
    })
}

/// Takes the ordered shards over, or proposes the rescue's last command as the leader of the meta shard.
pub(crate) async fn carry_out(node: &Arc<Node>, order: RescueOrder) -> Result<(), Refusal> {
    let RescueOrder { takeovers, finish } = order;
    if takeovers.is_empty() {
        return propose(node, finish.ok_or(Reason::Malformed)?).await;
    }
    let takeovers = stream::iter(takeovers).map(|takeover| {
        let command = match ShardId(takeover.shard) {
            META_SHARD => finish.clone().map(command::fence_brokers),
            _ => Some(command::raise_seq_floor(takeover.floor)),
        };
        take_over(node, takeover, command)
    });
    takeovers.buffer_unordered(CONCURRENCY).try_collect().await
}

async fn propose(node: &Node, finish: FenceBrokers) -> Result<(), Refusal> {
    let meta = node.replicas.get(META_SHARD).ok_or(Reason::Unavailable)?;
    let command = command::fence_brokers(finish);
    match meta.proposer.call_at(node.levels.active(), command::encode(&command)).await.as_deref() {
        Ok([outcome]) => outcome.refusal().map_or(Ok(()), Err),
        _ => Err(unavailable("the meta shard has not committed the end of the rescue")),
    }
}

async fn take_over(node: &Arc<Node>, takeover: Takeover, command: Option<Command>) -> Result<(), Refusal> {
    command.iter().try_for_each(command::check)?;
    let shard = ShardId(takeover.shard);
    let hosted = replica(node, shard).await?;
    let now = report(&hosted).await?;
    // The append would cut off a longer log.
    if now.last != takeover.last || now.term >= takeover.term {
        return Err(unavailable(format_args!("shard {shard} has changed during the rescue")));
    }
    let alone = vec![hosted.own.to_u64()];
    let membership = Membership { configs: vec![MembershipConfig { voters: alone.clone() }], nodes: alone };
    let membership = wire::membership_from_proto(&membership).map_err(|_| Reason::Internal)?;
    let bundles = command.into_iter().chain(takeover.splits.iter().copied().map(split::split)).map(|command| {
        let mut bundle = Builder::new();
        bundle.push(&command::encode(&command));
        EntryPayload::Normal(BundleBytes::new(bundle.finish(node.levels.active(), hosted.reader.last_stamp())))
    });
    let first = takeover.last.map_or(0, |last| last.index + 1);
    let entry = |(payload, index)| RaftLogEntry { log_id: wire::log_id(takeover.term, index), payload };
    let payloads = [EntryPayload::Membership(membership)].into_iter().chain(bundles);
    let entries: Vec<_> = payloads.zip(first..).map(entry).collect();
    let append = AppendEntriesRequest {
        // No directory has the id 0.
        vote: wire::vote_from_proto(&RaftVote { term: takeover.term, node: 0, committed: true }),
        prev_log_id: takeover.last.as_ref().map(wire::log_id_from_proto),
        leader_commit: entries.last().map(|entry| entry.log_id),
        entries,
    };
    hosted.idle.wake();
    if let Err(refusal) = hosted.raft.append_entries(append).await.map_err(unavailable)? {
        return Err(unavailable(format_args!("shard {shard} has refused its rescue: {refusal}")));
    }
    tracing::warn!(
        target: NEWS,
        event = "rescued",
        %shard,
        first_new_index = first,
        complete_until_ms = now.stamp_ms,
        seq_floor = takeover.floor,
        "{} continues shard {shard} alone",
        node.config.name
    );
    // The log can have a split that was not applied. Its child must exist before the next survey.
    let mut applied = hosted.reader.applied();
    let is_applied = applied.wait_for(|id| shard == META_SHARD || id.is_some_and(|id| id.index > first));
    match tokio::time::timeout(APPLY_TIMEOUT, is_applied).await.is_ok_and(|applied| applied.is_ok()) {
        true => Ok(()),
        false => Err(unavailable(format_args!("shard {shard} is still applying its log; run the rescue again"))),
    }
}

/// The replica of a shard; a new, empty one if there is none.
async fn replica(node: &Arc<Node>, shard: ShardId) -> Result<Arc<HostedShard>, Refusal> {
    // Nobody else opens or removes a replica meanwhile.
    let _alone = node.removing.write().await;
    if let Some(hosted) = node.replicas.get(shard) {
        return Ok(hosted);
    }
    let (Some(view), Some(meta)) = (node.meta.view(), node.replicas.get(META_SHARD)) else {
        return Err(Reason::Unavailable.refusal());
    };
    let placed = view.placement.shards.iter().find(|placed| placed.shard == shard.0).ok_or(Reason::UnknownShard)?;
    let slots = placed.first_slot as u16..placed.end_slot as u16;
    open_replicas::open(node, shard, slots, meta.own).await.map_err(unavailable)
}
