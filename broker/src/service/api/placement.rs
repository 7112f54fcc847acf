//! Admin methods for the placement: planned moves, and draining or removing brokers.

use stentor_control::planner;
use stentor_proto::{
    ids::{ReplicaId, ShardId},
    internal::BrokerState,
    reason::Reason,
    v1::{
        BrokerAction, ChangeBrokerRequest, ChangeBrokerResponse, Move, PreviewRequest, PreviewResponse,
        RebalanceRequest, RebalanceResponse, Refusal, preview_request::Change,
    },
};

use crate::{
    cluster::placement::operator_moves::{self, Outlook},
    node::{Node, meta_view::MetaView},
};

/// Tells what is to come; at once, unless the caller only wants to know.
pub(super) async fn rebalance(node: &Node, asked: &RebalanceRequest) -> Result<RebalanceResponse, Refusal> {
    let view = node.meta.view().ok_or_else(|| Reason::Unavailable.refusal())?;
    let Outlook { moves: plan, under_way, leaders } = operator_moves::outlook(node, &view).await;
    if !asked.dry_run {
        node.moves.hurry();
    }
    let under_way = under_way.into_iter().map(|shard| shard.0).collect();
    Ok(RebalanceResponse { moves: told(&view, &plan), under_way, leaders: leaders.len() as u32 })
}

/// Tells what would come of a change.
pub(super) async fn preview(node: &Node, asked: &PreviewRequest) -> Result<PreviewResponse, Refusal> {
    let view = node.meta.view().ok_or_else(|| Reason::Unavailable.refusal())?;
    let Outlook { moves: plan, under_way, leaders } = match &asked.change {
        None => operator_moves::outlook(node, &view).await,
        Some(Change::ChangeBroker(change)) => operator_moves::if_changed(node, &change.broker, wanted(change)).await?,
        Some(Change::MoveReplica(step)) => {
            operator_moves::if_moved(node, ShardId(step.shard), &step.from, &step.to).await?
        }
    };
    // Who leads after replicas have moved cannot be told before.
    let leaders = leaders.into_iter().filter(|_| asked.change.is_none()).map(|(shard, from, to)| Move {
        shard: shard.0,
        from: view.broker_name(from),
        to: view.broker_name(to),
        reason: "its broker leads more shards than others".into(),
    });
    let under_way = under_way.into_iter().map(|shard| shard.0).collect();
    Ok(PreviewResponse { moves: told(&view, &plan), under_way, leaders: leaders.collect() })
}

fn told(view: &MetaView, plan: &[planner::Move]) -> Vec<Move> {
    let name = |id: Option<ReplicaId>| id.map(|id| view.broker_name(id.broker)).unwrap_or_default();
    let told = plan.iter().map(|step| Move {
        shard: step.shard.0,
        from: name(step.from),
        to: name(step.to),
        reason: step.why.to_string(),
    });
    told.collect()
}

fn wanted(asked: &ChangeBrokerRequest) -> Option<BrokerState> {
    match asked.action() {
        BrokerAction::Unspecified => None,
        BrokerAction::Drain => Some(BrokerState::Drained),
        BrokerAction::Resume => Some(BrokerState::Unspecified),
        BrokerAction::Remove => Some(BrokerState::Leaving),
    }
}

/// Carries out the action, and tells how far the broker is.
pub(super) async fn change_broker(node: &Node, asked: &ChangeBrokerRequest) -> Result<ChangeBrokerResponse, Refusal> {
    if let Some(state) = wanted(asked) {
        operator_moves::change_broker(node, &asked.broker, state).await?;
    }
    let (state, replicas) = operator_moves::state_of(node, &asked.broker).await?;
    Ok(ChangeBrokerResponse { state: state.into(), replicas })
}
