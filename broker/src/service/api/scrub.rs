//! `Admin/Scrub`: forces the removal of erased data from the brokers' files, and reports what is left.

use std::time::Duration;

use futures_util::future::join_all;
use stentor_proto::method::admin;
use stentor_proto::{
    ids::ShardId,
    internal::BrokerInfo,
    reason::Reason,
    v1::{Refusal, ScrubBacklog, ScrubRequest, ScrubResponse, ShardPosition, ShardStatus},
};
use stentor_transport::token::Claims;
use stentor_transport::unary;
use tonic::{Status, metadata::MetadataMap};

use super::{Api, because, refused};
use crate::{cluster::scrub, node::Node};

/// How long a broker waits for its replicas to apply and checkpoint what the leaders have applied.
const CHECKPOINT_TIMEOUT: Duration = Duration::from_secs(8);
/// How long another broker may take to respond.
const PEER_TIMEOUT: Duration = Duration::from_secs(9);
/// The same for the node with the search index.
const SEARCH_TIMEOUT: Duration = Duration::from_secs(2);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Asks all brokers, with the caller's token.
pub(super) async fn all(
    api: &Api,
    (admin, metadata): (&Claims, &MetadataMap),
    mut request: ScrubRequest,
) -> Result<ScrubResponse, Status> {
    if request.local {
        return Ok(ScrubResponse { brokers: vec![local(&api.node, &request).await.map_err(refused)?] });
    }
    let view = api.node.meta.view().ok_or_else(|| because(Reason::Unavailable))?;
    if request.force && request.min_age_ms == 0 {
        let shards = api.cluster_status(metadata).await?.shards;
        let position = |s: &ShardStatus| ShardPosition { shard: s.shard, applied_index: s.applied_index };
        request.at = shards.iter().map(position).collect();
        let _ = tokio::time::timeout(SEARCH_TIMEOUT, api.handlers().purge_search(admin)).await;
    }
    request.local = true;
    let brokers = join_all(view.brokers.iter().map(|broker| ask(api, broker, metadata, &request))).await;
    Ok(ScrubResponse { brokers })
}

async fn ask(api: &Api, broker: &BrokerInfo, metadata: &MetadataMap, request: &ScrubRequest) -> ScrubBacklog {
    let backlog = async {
        if broker.broker == api.node.broker.0 {
            return local(&api.node, request).await.map_err(|_| "lagging");
        }
        match unary::call::<admin::Scrub>(api.peer_api(broker).ok_or("unreachable")?, metadata.clone(), request).await {
            Ok(mut response) => response.brokers.pop().ok_or("unreachable"),
            Err(status) if crate::status::to_refusal(&status).is_some() => Err("lagging"),
            Err(_) => Err("unreachable"),
        }
    };
    let backlog = tokio::time::timeout(PEER_TIMEOUT, backlog).await.unwrap_or(Err("unreachable"));
    backlog.unwrap_or_else(|state| ScrubBacklog {
        name: broker.name.clone(),
        state: state.into(),
        ..Default::default()
    })
}

async fn local(node: &Node, request: &ScrubRequest) -> Result<ScrubBacklog, Refusal> {
    if request.force {
        // The backlog has a deletion only after its checkpoint.
        let checkpointed = tokio::time::timeout(CHECKPOINT_TIMEOUT, checkpoint(node, &request.at)).await;
        node.store.force_scrub(request.min_age_ms);
        checkpointed.map_err(|_| Reason::Unavailable.with("a replica lags behind its leader"))?;
    }
    let (daily_rewrite_bytes, affordable_within_ms) = scrub::cost(node);
    Ok(ScrubBacklog {
        name: node.config.name.clone(),
        state: "up".into(),
        age_ms: node.store.scrub_stats().backlog_age_ms,
        within_ms: scrub::within_ms(node),
        daily_rewrite_bytes,
        affordable_within_ms,
    })
}

/// Returns when the replicas here have durable checkpoints at these positions.
async fn checkpoint(node: &Node, positions: &[ShardPosition]) {
    let mut left: Vec<_> = positions.iter().map(|at| (ShardId(at.shard), at.applied_index)).collect();
    loop {
        left.retain(|&(shard, index)| {
            node.store.position(shard).is_some_and(|position| position.durable.map_or(0, |id| id.index) < index)
        });
        if left.is_empty() {
            return;
        }
        for (shard, index) in &left {
            let Some(hosted) = node.replicas.get(*shard) else { continue };
            if hosted.reader.applied().borrow().is_some_and(|id| id.index >= *index) {
                // An error means that the replica has stopped. A checkpoint that is under way ignores the trigger.
                let _ = hosted.control().start_checkpoint().await;
            }
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}
