//! The changes of the placement that an operator asks for, and their previews. They run on the meta shard's leader.

use stentor_control::{
    planner::{self, Broker},
    usage::Usage,
};
use stentor_engine::command;
use stentor_proto::{
    ids::{BrokerId, META_SHARD, ReplicaId, ShardId},
    internal::{BrokerState, ShardPlacement},
    reason::Reason,
    v1::Refusal,
};

use super::{
    moves::{brokers, data_leaders, in_charge, propose, settled, shows, tell, unsettled},
    regions,
    usage::{self, FRESH_AGE},
};
use crate::{
    cluster::leaders::step_down,
    node::{Node, meta_view::MetaView},
};

/// What is to come.
pub(crate) struct Outlook {
    pub(crate) moves: Vec<planner::Move>,
    /// Shards that change now.
    pub(crate) under_way: Vec<ShardId>,
    /// Shards that another broker should lead.
    pub(crate) leaders: Vec<planner::Succession>,
}

/// Looks ahead.
pub(crate) async fn outlook(node: &Node, view: &MetaView) -> Outlook {
    outlook_from(node, view, view.placement.shards.clone(), brokers(node, view, |id| view.state(id))).await
}

/// What would come of [`move_one`], or its refusal.
pub(crate) async fn if_moved(node: &Node, shard: ShardId, from: &str, to: &str) -> Result<Outlook, Refusal> {
    let view = in_charge(node).ok_or_else(|| Reason::Unavailable.refusal())?;
    let step = checked_move(node, &view, shard, from, to).await?;
    let mut shards = view.placement.shards.clone();
    planner::carry_out(&mut shards, &step);
    let mut outlook = outlook_from(node, &view, shards, brokers(node, &view, |id| view.state(id))).await;
    outlook.moves.insert(0, step);
    Ok(outlook)
}

/// What would come of [`change_broker`], or its refusal.
pub(crate) async fn if_changed(node: &Node, name: &str, state: Option<BrokerState>) -> Result<Outlook, Refusal> {
    let view = in_charge(node).ok_or_else(|| Reason::Unavailable.refusal())?;
    let broker = view.find(name)?;
    let state = state.unwrap_or_else(|| view.state(broker));
    if view.state(broker) != state {
        check_room(node, &view, broker, state)?;
    }
    let brokers = brokers(node, &view, |id| if id == broker { state } else { view.state(id) });
    Ok(outlook_from(node, &view, view.placement.shards.clone(), brokers).await)
}

async fn outlook_from(node: &Node, view: &MetaView, shards: Vec<ShardPlacement>, brokers: Vec<Broker>) -> Outlook {
    let replicas = node.config.replicas;
    let led = settled(node, view).await;
    let under_way = unsettled(view, &led).collect();
    let usage = usage::collect(node, FRESH_AGE).await;
    let eligible = regions::preferred(view, step_down::eligible(node, shards.clone()));
    // Thousands of shards take a while.
    let plan = node.environment.blocking(move || {
        let leaders = planner::leaders(&data_leaders(&led), &eligible, &brokers);
        (planner::plan(&shards, &brokers, &usage, replicas), leaders)
    });
    let (moves, leaders) = plan.await.unwrap_or_default();
    Outlook { moves, under_way, leaders }
}

/// Moves one replica, because an operator wants it.
///
/// # Errors
/// The refusal; nothing has changed.
pub(crate) async fn move_one(node: &Node, shard: ShardId, from: &str, to: &str) -> Result<(), Refusal> {
    let _one = node.moves.changing.lock().await;
    let view = in_charge(node).ok_or_else(|| Reason::Unavailable.refusal())?;
    let (old, new) = (view.find(from), view.find(to));
    let has = |broker| view.slots.replicas(shard).iter().any(|id| id.broker == broker);
    // A repeat finds the placement as it asks for.
    if old.is_ok_and(|old| !has(old)) && new.is_ok_and(has) {
        return Ok(());
    }
    let step = checked_move(node, &view, shard, from, to).await?;
    let mut shards = view.placement.shards.clone();
    planner::carry_out(&mut shards, &step);
    propose(node, &command::change_placement(&view.placement, shards)).await.map_err(|refusal| {
        // Somebody else's change was faster.
        if refusal.reason == Reason::WrongVersion.code() { Reason::MoveUnderWay.refusal() } else { refusal }
    })?;
    tell(&view, &step);
    shows(&node.meta, |now| now.version() > view.version()).await;
    node.moves.look.notify_one();
    Ok(())
}

/// The move that an operator wants, if it can begin now.
async fn checked_move(
    node: &Node,
    view: &MetaView,
    shard: ShardId,
    from: &str,
    to: &str,
) -> Result<planner::Move, Refusal> {
    let placed = view.placement.shards.iter().find(|placed| placed.shard == shard.0);
    let placed = placed.ok_or_else(|| Reason::UnknownShard.refusal())?;
    let (from, to) = (view.find(from)?, view.find(to)?);
    let of = |broker: BrokerId| ReplicaId { broker, incarnation: view.incarnation(broker) };
    let has = |broker: BrokerId| placed.replicas.iter().any(|&id| ReplicaId::from_u64(id).broker == broker);
    let name = |broker| view.broker_name(broker);
    if !has(from) {
        return Err(Reason::UnknownBroker.with(format!("{} has no replica of shard {shard}", name(from))));
    }
    if has(to) {
        return Err(Reason::AlreadyExists.with(format!("{} has a replica of shard {shard} already", name(to))));
    }
    if view.state(to) != BrokerState::Unspecified || to != node.broker && !node.links.reaches(to) {
        return Err(Reason::Unavailable.with(format!("{} is drained, or does not answer", name(to))));
    }
    if view.is_standby(to) {
        return Err(Reason::Malformed.with(format!("{} is in the standby region", name(to))));
    }
    if placed.split.is_some() {
        return Err(Reason::MoveUnderWay.with(format!("shard {shard} is being split")));
    }
    if !settled(node, view).await.contains_key(&shard) {
        return Err(Reason::MoveUnderWay.refusal());
    }
    let step = planner::Move::new(shard, Some(of(from)), Some(of(to)), planner::Why::Asked);
    if overfills(view, &usage::collect(node, FRESH_AGE).await, &step) {
        return Err(Reason::DiskFull.with(format!("{} has no disk space for shard {shard}", name(to))));
    }
    Ok(step)
}

fn overfills(view: &MetaView, usage: &Usage, step: &planner::Move) -> bool {
    let mut shards = view.placement.shards.clone();
    planner::carry_out(&mut shards, step);
    step.shard != META_SHARD && step.to.is_some_and(|to| planner::overfull(&shards, usage).contains(&to.broker))
}

/// Changes whether a broker gets replicas.
///
/// # Errors
/// The refusal; nothing has changed.
pub(crate) async fn change_broker(node: &Node, name: &str, state: BrokerState) -> Result<(), Refusal> {
    let _one = node.moves.changing.lock().await;
    let view = in_charge(node).ok_or_else(|| Reason::Unavailable.refusal())?;
    let broker = match view.find(name) {
        // A repeat of a removal that is complete.
        Err(_) if state == BrokerState::Leaving && view.removed.contains(name) => return Ok(()),
        found => found?,
    };
    if view.state(broker) == state {
        return Ok(());
    }
    check_room(node, &view, broker, state)?;
    propose(node, &command::put_broker_state(broker.0, state)).await?;
    shows(&node.meta, |now| now.state(broker) == state).await;
    node.moves.look.notify_one();
    Ok(())
}

/// Refuses a state that leaves too few brokers.
fn check_room(node: &Node, view: &MetaView, broker: BrokerId, state: BrokerState) -> Result<(), Refusal> {
    let name = view.broker_name(broker);
    let serves_standby = |id: BrokerId| view.is_standby(id) && view.state(id) == BrokerState::Unspecified;
    let standbys: Vec<_> = view.brokers.iter().map(|it| BrokerId(it.broker)).filter(|id| serves_standby(*id)).collect();
    if state != BrokerState::Unspecified && standbys == [broker] && node.links.reaches(broker) {
        let text = format!("{name} is the last broker of the standby region; add another, or end the standby first");
        return Err(Reason::TooFewBrokers.with(text));
    }
    let stays = |other: &&stentor_proto::internal::BrokerInfo| {
        let id = BrokerId(other.broker);
        let answers = id == node.broker || node.links.reaches(id);
        id != broker && answers && view.state(id) == BrokerState::Unspecified && !view.is_standby(id)
    };
    let staying = view.brokers.iter().filter(stays).count();
    let data = view.placement.shards.iter().filter(|placed| ShardId(placed.shard) != META_SHARD);
    let needed = data.map(|placed| placed.replicas.len()).max().unwrap_or(1);
    if state != BrokerState::Unspecified && staying < needed && !view.is_standby(broker) {
        let text = format!("shards have {needed} replicas, and without {name} there are {staying} brokers for them");
        return Err(Reason::TooFewBrokers.with(text));
    }
    Ok(())
}

/// What a broker's state is called, and how many replicas it has yet.
pub(crate) async fn state_of(node: &Node, name: &str) -> Result<(&'static str, u32), Refusal> {
    let view = node.meta.view().ok_or_else(|| Reason::Unavailable.refusal())?;
    let broker = match view.find(name) {
        Ok(broker) => broker,
        Err(_) if view.removed.contains(name) => return Ok(("removed", 0)),
        Err(refusal) => return Err(refusal),
    };
    let state = match view.state(broker) {
        BrokerState::Unspecified => "serving",
        BrokerState::Drained => "drained",
        BrokerState::Leaving => "leaving",
        BrokerState::Removed => "removed",
    };
    let replicas = view.placement.shards.iter().flat_map(|placed| placed.replicas.iter().chain(&placed.standbys));
    let placed = replicas.filter(|&&id| ReplicaId::from_u64(id).broker == broker).count();
    if placed > 0 {
        return Ok((state, placed as u32));
    }
    // Until the others have taken over.
    let led = settled(node, &view).await;
    Ok((state, unsettled(&view, &led).count() as u32))
}
