//! Executes the moves of `stentor_engine::planner` on the meta shard's leader, a few shards at a time. A shard moves
//! again only after its members match the last placement, unless they wait for a lost or leaving broker.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use futures_util::future::join_all;
use openraft::async_runtime::WatchReceiver;
use stentor_engine::{
    command,
    planner::{self, Broker, Duty},
    usage::Usage,
};
use stentor_proto::{
    ids::{BrokerId, META_SHARD, ReplicaId, ShardId},
    internal::{
        BrokerState, Command, ResignRequest, SettledRequest, SettledResponse, ShardPlacement, peer_client::PeerClient,
    },
    reason::Reason,
    v1::Refusal,
};
use tokio::time::Instant;

use super::{
    hand_over, membership, step_down,
    usage::{self, FRESH_AGE, IDLE_AGE},
};
use crate::node::{
    Node,
    meta_view::{Meta, MetaView},
    move_state::Silence,
    router, space,
};

/// Between two looks while all is well, and while something moves.
const POLL_INTERVAL: (Duration, Duration) = (Duration::from_secs(1), Duration::from_millis(250));
/// Shards whose members change at the same time: each sends a replica everything that it has.
const AT_ONCE: usize = 8;
/// A broker that comes back leads nothing. After so long it is not about to go again.
const SETTLES: Duration = Duration::from_secs(30);
/// How long another broker may take to tell.
const ASK_TIMEOUT: Duration = Duration::from_secs(2);

impl Silence {
    fn look(&mut self, node: &Node, view: &MetaView) {
        let others = view.brokers.iter().map(|broker| BrokerId(broker.broker)).filter(|id| *id != node.broker);
        let silent: BTreeSet<BrokerId> = others.filter(|id| !node.links.reaches(*id)).collect();
        let before = self.since.len();
        self.since.retain(|broker, _| silent.contains(broker));
        let unfit = step_down::unfit_brokers(node);
        if unfit < std::mem::replace(&mut self.unfit, unfit) || self.since.len() < before {
            self.back = Some(Instant::now());
        }
        for broker in silent {
            self.since.entry(broker).or_insert_with(Instant::now);
        }
        if self.back.is_some_and(|at| at.elapsed() >= SETTLES) {
            self.back = None;
            node.moves.leaders.store(true, Ordering::Relaxed);
        }
    }
}

/// Looks for moves until the broker stops.
pub(crate) async fn run(node: Arc<Node>) {
    let mut pause = POLL_INTERVAL.0;
    loop {
        tokio::select! {
            () = tokio::time::sleep(pause) => {}
            () = node.moves.look.notified() => {}
        }
        pause = POLL_INTERVAL.0;
        let Some(view) = in_charge(&node) else {
            *node.moves.silence.lock() = Silence::default();
            continue;
        };
        node.moves.silence.lock().look(&node, &view);
        note_zones(&node, &view).await;
        if go_on(&node, &view).await {
            pause = POLL_INTERVAL.1;
        }
    }
}

/// The picture of the cluster, if this broker leads the meta shard and all brokers know how replicas move.
pub(super) fn in_charge(node: &Node) -> Option<Arc<MetaView>> {
    let leads = node.replicas.get(META_SHARD).is_some_and(|meta| meta.ready());
    node.meta.view().filter(|view| leads && view.level >= command::since(&command::put_zone(1, "")))
}

/// Nodes gossip their zones; those of brokers are kept, for brokers that are away.
async fn note_zones(node: &Node, view: &MetaView) {
    for gossiped in node.gossip.nodes().into_iter().filter(|gossiped| gossiped.is_up) {
        let card = gossiped.card;
        let broker = view.brokers.iter().find(|broker| card.role == "broker" && broker.name == card.name);
        if let Some(broker) = broker.filter(|broker| view.zone(BrokerId(broker.broker)) != card.zone) {
            // What was refused the next look tries again.
            let _ = propose(node, &command::put_zone(broker.broker, &card.zone)).await;
        }
    }
}

pub(super) async fn propose(node: &Node, command: &Command) -> Result<(), Refusal> {
    router::propose_once(node, META_SHARD, command::encode(command)).await?.into_result().map(drop)
}

/// The brokers as the planner sees them, in these states.
fn brokers(node: &Node, view: &MetaView, state: impl Fn(BrokerId) -> BrokerState) -> Vec<Broker> {
    let silence = node.moves.silence.lock();
    let replaced_after = Duration::from_millis(node.config.replace_after_ms);
    let of = |broker: BrokerId| {
        let duty = match (state(broker), silence.since.get(&broker)) {
            (BrokerState::Drained | BrokerState::Leaving, _) => Duty::Leaves,
            (_, None) => Duty::Serves,
            (_, Some(at)) if node.config.replace_after_ms > 0 && at.elapsed() >= replaced_after => Duty::Lost,
            (_, Some(_)) => Duty::Away,
        };
        Broker {
            id: ReplicaId { broker, incarnation: view.incarnation(broker) },
            zone: view.zone(broker).to_owned(),
            duty,
        }
    };
    view.brokers.iter().map(|broker| of(BrokerId(broker.broker))).collect()
}

/// Begins what is due. Whether something is under way.
async fn go_on(node: &Node, view: &MetaView) -> bool {
    let (mut brokers, replicas) = (brokers(node, view, |id| view.state(id)), node.config.replicas);
    let mut shards = view.placement.shards.clone();
    let leaving: Vec<_> =
        view.brokers.iter().filter(|b| view.state(BrokerId(b.broker)) == BrokerState::Leaving).collect();
    let spreads = node.moves.leaders.load(Ordering::Relaxed);
    let usage = usage::collect(node, if space::is_any_low(node) { FRESH_AGE } else { IDLE_AGE }).await;
    if leaving.is_empty() && !spreads && planner::next_move(&shards, &brokers, &usage, replicas, |_| false).is_none() {
        return false;
    }
    let usage = usage::collect(node, FRESH_AGE).await;
    // A broker that has just joined may have no space.
    for broker in brokers.iter_mut().filter(|it| it.duty == Duty::Serves && !usage::was_asked(node, it.id.broker)) {
        broker.duty = Duty::Away;
    }
    let led = settled(node, view).await;
    let unsettled: BTreeSet<ShardId> = unsettled(view, &led).collect();
    // Who waits for a broker that is lost, or is to have nothing, would wait for ever.
    let overfull = planner::overfull(&shards, &usage);
    let in_vain =
        |shard: &ShardId| waits_in_vain(view, &brokers, *shard) || cannot_arrive(node, view, &overfull, *shard);
    let busy: BTreeSet<ShardId> = unsettled.iter().copied().filter(|shard| !in_vain(shard)).collect();
    let begun = next_moves(&mut shards, &brokers, &usage, replicas, busy);
    if !begun.is_empty() {
        // The members' leaders go where there are fewer.
        node.moves.leaders.store(true, Ordering::Relaxed);
        match propose(node, &command::change_placement(&view.placement, shards, view.level)).await {
            Ok(()) => begun.iter().for_each(|step| tell(view, step)),
            Err(refusal) => tracing::debug!(reason = refusal.reason, "replicas do not move yet"),
        }
        return true;
    }
    if !unsettled.is_empty() {
        return true;
    }
    for broker in &leaving {
        let gone = command::put_broker_state(broker.broker, BrokerState::Removed);
        match propose(node, &gone).await {
            Ok(()) => tracing::info!(broker = broker.name, "the broker has left the cluster"),
            // It has replicas yet, and nobody can take them.
            Err(refusal) => tracing::debug!(broker = broker.name, reason = refusal.reason, "the broker stays"),
        }
    }
    spreads && spread_leaders(node, &led, &step_down::eligible(node, shards), &brokers).await
}

/// Plans moves until [`AT_ONCE`] shards are busy, and applies them to `shards`.
fn next_moves(
    shards: &mut [ShardPlacement],
    brokers: &[Broker],
    usage: &Usage,
    replicas: usize,
    mut busy: BTreeSet<ShardId>,
) -> Vec<planner::Move> {
    let mut begun = Vec::new();
    while busy.len() < AT_ONCE
        && let Some(step) = planner::next_move(shards, brokers, usage, replicas, |shard| busy.contains(&shard))
    {
        planner::carry_out(shards, &step);
        busy.insert(step.shard);
        begun.push(step);
    }
    begun
}

fn waits_in_vain(view: &MetaView, brokers: &[Broker], shard: ShardId) -> bool {
    let is_away = |id: &ReplicaId| {
        let duty = brokers.iter().find(|broker| broker.id.broker == id.broker).map(|broker| broker.duty);
        matches!(duty, None | Some(Duty::Lost | Duty::Leaves))
    };
    view.slots.replicas(shard).iter().any(is_away)
}

/// Whether a shard's new replica is placed on a broker that has no room for it any more.
fn cannot_arrive(node: &Node, view: &MetaView, overfull: &BTreeSet<BrokerId>, shard: ShardId) -> bool {
    view.slots.replicas(shard).iter().any(|id| overfull.contains(&id.broker) && usage::lacks(node, id.broker, shard))
}

fn tell(view: &MetaView, step: &planner::Move) {
    let name = |id: Option<ReplicaId>| id.map_or_else(|| "nobody".into(), |id| view.broker_name(id.broker));
    tracing::info!(shard = %step.shard, from = name(step.from), to = name(step.to), why = %step.why, "a replica moves");
}

/// Whoever leads the meta shard is busy with this: its leader stays.
fn data_leaders(led: &BTreeMap<ShardId, BrokerId>) -> BTreeMap<ShardId, BrokerId> {
    led.iter().filter(|(shard, _)| **shard != META_SHARD).map(|(&shard, &broker)| (shard, broker)).collect()
}

/// Lets one shard be led elsewhere. False: all is even.
async fn spread_leaders(
    node: &Node,
    led: &BTreeMap<ShardId, BrokerId>,
    shards: &[ShardPlacement],
    brokers: &[Broker],
) -> bool {
    let led = data_leaders(led);
    let Some((shard, successor)) = planner::next_leader(&led, shards, brokers) else {
        node.moves.leaders.store(false, Ordering::Relaxed);
        return false;
    };
    match led.get(&shard) {
        Some(leader) if *leader == node.broker => resign(node, shard, successor).await,
        Some(leader) => {
            if let Some(channel) = node.links.channel(*leader) {
                let asked = ResignRequest { shard: shard.0, successor: successor.to_u64() };
                // What came of it the next look sees.
                let _ = tokio::time::timeout(ASK_TIMEOUT, PeerClient::new(channel).resign(asked)).await;
            }
        }
        None => {}
    }
    true
}

/// Lets another replica lead a shard that is led here.
pub(crate) async fn resign(node: &Node, shard: ShardId, successor: ReplicaId) {
    if let Some(hosted) = node.replicas.get(shard).filter(|hosted| hosted.leadership().leads) {
        hand_over::to(node, &hosted, successor).await;
    }
}

/// Who leads each shard whose members are those of the placement, as far as brokers answer.
pub(crate) async fn settled(node: &Node, view: &MetaView) -> BTreeMap<ShardId, BrokerId> {
    let leaders = |(broker, response): (BrokerId, SettledResponse)| {
        response.shards.into_iter().map(move |shard| (ShardId(shard), broker))
    };
    ask_settled(node, view).await.into_iter().flat_map(leaders).collect()
}

/// The responses of this broker and of the others that answer.
pub(crate) async fn ask_settled(node: &Node, view: &MetaView) -> Vec<(BrokerId, SettledResponse)> {
    let placement_version = view.version();
    let others = node.links.peers().into_iter().map(|peer| async move {
        let mut client = PeerClient::new(node.links.channel(peer)?);
        let asked = client.settled(SettledRequest { placement_version });
        let answer = tokio::time::timeout(ASK_TIMEOUT, asked).await.ok()?.ok()?;
        Some((peer, answer.into_inner()))
    });
    let told = join_all(others).await.into_iter().flatten();
    told.chain([(node.broker, settled_here(node, placement_version))]).collect()
}

/// The shards of which nobody has said so, and those that are being split.
pub(crate) fn unsettled<'a>(
    view: &'a MetaView,
    settled: &'a BTreeMap<ShardId, BrokerId>,
) -> impl Iterator<Item = ShardId> + 'a {
    let is_unsettled =
        |placed: &&ShardPlacement| placed.split.is_some() || !settled.contains_key(&ShardId(placed.shard));
    view.placement.shards.iter().filter(is_unsettled).map(|placed| ShardId(placed.shard))
}

/// Answers `Peer/Settled`.
pub(crate) fn settled_here(node: &Node, version: u64) -> SettledResponse {
    let replicas = node.replicas.all();
    let children = replicas.iter().flat_map(|hosted| hosted.reader.splits()).map(|split| split.child);
    let highest_shard = replicas.iter().map(|hosted| hosted.shard.0).chain(children).max().unwrap_or(0);
    let old_gateway = node.moves.old_gateway().as_deref().unwrap_or_default().to_owned();
    SettledResponse { shards: settled_leaders(node, version), highest_shard, old_gateway }
}

/// The shards led here that have the members of a placement at least as new as this one, and have committed them.
fn settled_leaders(node: &Node, version: u64) -> Vec<u32> {
    let Some(view) = node.meta.view().filter(|view| view.version() >= version) else { return Vec::new() };
    let committed = |hosted: &crate::replica::shard::HostedShard| {
        let metrics = hosted.raft.metrics();
        let metrics = metrics.borrow_watched();
        metrics.membership_config.log_id() == metrics.committed_membership_config.log_id()
    };
    let leaders = node.replicas.leaders().into_iter();
    let settled = leaders.filter(|hosted| hosted.ready() && committed(hosted) && membership::is_settled(&view, hosted));
    settled.map(|hosted| hosted.shard.0).collect()
}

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
    let eligible = step_down::eligible(node, shards.clone());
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
    propose(node, &command::change_placement(&view.placement, shards, view.level)).await.map_err(|refusal| {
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
    if placed.split.is_some() {
        return Err(Reason::MoveUnderWay.with(format!("shard {shard} is being split")));
    }
    if !settled(node, view).await.contains_key(&shard) {
        return Err(Reason::MoveUnderWay.refusal());
    }
    let step = planner::Move { shard, from: Some(of(from)), to: Some(of(to)), why: planner::Why::Asked };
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

/// Waits until this broker's own picture has a change that was committed.
pub(super) async fn shows(meta: &Meta, change: impl Fn(&MetaView) -> bool) {
    let mut view = meta.watch();
    let shown = view.wait_for(|view| view.as_ref().is_some_and(|view| change(view)));
    // It comes at last in any case.
    let _ = tokio::time::timeout(ASK_TIMEOUT, shown).await;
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
    let stays = |other: &&stentor_proto::internal::BrokerInfo| {
        let id = BrokerId(other.broker);
        let answers = id == node.broker || node.links.reaches(id);
        id != broker && answers && view.state(id) == BrokerState::Unspecified
    };
    let staying = view.brokers.iter().filter(stays).count();
    let data = view.placement.shards.iter().filter(|placed| ShardId(placed.shard) != META_SHARD);
    let needed = data.map(|placed| placed.replicas.len()).max().unwrap_or(1);
    if state != BrokerState::Unspecified && staying < needed {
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
    let replicas = view.placement.shards.iter().flat_map(|placed| &placed.replicas);
    let placed = replicas.filter(|&&id| ReplicaId::from_u64(id).broker == broker).count();
    if placed > 0 {
        return Ok((state, placed as u32));
    }
    // Until the others have taken over.
    let led = settled(node, &view).await;
    Ok((state, unsettled(&view, &led).count() as u32))
}

#[cfg(test)]
#[path = "moves_tests.rs"]
mod tests;
