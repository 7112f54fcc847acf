//! Executes the moves of `stentor_control::planner` on the meta shard's leader, a few shards at a time. A shard moves
//! again only after its members match the last placement, unless they wait for a lost or leaving broker.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use futures_util::future::join_all;
use openraft::async_runtime::WatchReceiver;
use stentor_control::{
    planner::{self, Broker, Duty},
    usage::Usage,
};
use stentor_engine::command;
use stentor_proto::{
    ids::{BrokerId, META_SHARD, ReplicaId, ShardId},
    internal::{
        BrokerState, Command, ResignRequest, SettledRequest, SettledResponse, ShardPlacement, peer_client::PeerClient,
    },
    v1::Refusal,
};
use tokio::time::Instant;

use super::{
    membership, regions,
    usage::{self, FRESH_AGE, IDLE_AGE},
};
use crate::{
    cluster::leaders::{hand_over, step_down},
    node::{
        Node,
        meta_view::{Meta, MetaView},
        move_state::Silence,
        router, space,
    },
};

/// Between two looks while all is well, and while something moves.
const POLL_INTERVAL: (Duration, Duration) = (Duration::from_secs(1), Duration::from_millis(250));
/// Shards whose members change at the same time: each sends a replica everything that it has.
const AT_ONCE: usize = 8;
/// A broker that comes back leads nothing. After so long it is not about to go again.
pub(in crate::cluster) const SETTLES: Duration = Duration::from_secs(30);
/// How long another broker may take to tell.
const ASK_TIMEOUT: Duration = Duration::from_secs(2);

impl Silence {
    fn look(&mut self, node: &Node, view: &MetaView) {
        let others = view.brokers.iter().map(|broker| BrokerId(broker.broker)).filter(|id| *id != node.broker);
        let silent: BTreeSet<BrokerId> = others.filter(|id| !node.links.reaches(*id)).collect();
        let (before, mut returned) = (self.since.len(), regions::absent(view, &self.since));
        self.since.retain(|broker, _| silent.contains(broker));
        regions::absent(view, &self.since).iter().for_each(|region| _ = returned.remove(region));
        // The other brokers of a region that returns get their time to start.
        self.since.retain(|broker, _| !returned.contains(view.region(*broker)));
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
    regions::report_exposed(&node, &[], &[]);
    loop {
        tokio::select! {
            () = tokio::time::sleep(pause) => {}
            () = node.moves.look.notified() => {}
        }
        pause = POLL_INTERVAL.0;
        let Some(view) = in_charge(&node) else {
            *node.moves.silence.lock() = Silence::default();
            regions::report_exposed(&node, &[], &[]);
            continue;
        };
        node.moves.silence.lock().look(&node, &view);
        if regions::note_locations(&node, &view).await || go_on(&node, &view).await {
            pause = POLL_INTERVAL.1;
        }
    }
}

/// The view of the cluster, if this broker leads the meta shard.
pub(in crate::cluster) fn in_charge(node: &Node) -> Option<Arc<MetaView>> {
    let leads = node.replicas.get(META_SHARD).is_some_and(|meta| meta.ready());
    node.meta.view().filter(|_| leads)
}

pub(in crate::cluster) async fn propose(node: &Node, command: &Command) -> Result<(), Refusal> {
    router::propose_once(node, META_SHARD, command::encode(command)).await?.into_result().map(drop)
}

/// The brokers as the planner sees them, in these states.
pub(in crate::cluster) fn brokers(
    node: &Node,
    view: &MetaView,
    state: impl Fn(BrokerId) -> BrokerState,
) -> Vec<Broker> {
    let silence = node.moves.silence.lock();
    let replaced_after = Duration::from_millis(node.config.replace_after_ms);
    let (absent, unlocated) = (regions::absent(view, &silence.since), regions::unlocated(node, view));
    let may_replace = |broker| node.config.replace_after_ms > 0 && !absent.contains(view.region(broker));
    let of = |broker: BrokerId| {
        let duty = match (state(broker), silence.since.get(&broker)) {
            (BrokerState::Drained | BrokerState::Leaving, _) => Duty::Leaves,
            (_, None) if !unlocated.contains(&broker) => Duty::Serves,
            (_, Some(at)) if may_replace(broker) && at.elapsed() >= replaced_after => Duty::Lost,
            _ => Duty::Away,
        };
        let id = ReplicaId { broker, incarnation: view.incarnation(broker) };
        let (region, is_standby) = (view.region(broker).to_owned(), view.is_standby(broker));
        Broker { region, is_standby, ..Broker::new(id, view.zone(broker), duty) }
    };
    view.brokers.iter().map(|broker| of(BrokerId(broker.broker))).collect()
}

/// Begins what is due. Whether something is under way.
async fn go_on(node: &Node, view: &MetaView) -> bool {
    let (mut brokers, replicas) = (brokers(node, view, |id| view.state(id)), node.config.replicas);
    regions::report_exposed(node, &view.placement.shards, &brokers);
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
    let absent = regions::absent(view, &node.moves.silence.lock().since);
    let in_vain = |shard: &ShardId| {
        waits_in_vain(view, (&brokers, &absent), *shard) || cannot_arrive(node, view, &overfull, *shard)
    };
    let busy: BTreeSet<ShardId> = unsettled.iter().copied().filter(|shard| !in_vain(shard)).collect();
    let begun = next_moves(&mut shards, &brokers, &usage, replicas, busy);
    if !begun.is_empty() {
        // The members' leaders go where there are fewer.
        node.moves.leaders.store(true, Ordering::Relaxed);
        match propose(node, &command::change_placement(&view.placement, shards)).await {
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
    spreads && spread_leaders(node, &led, &regions::preferred(view, step_down::eligible(node, shards)), &brokers).await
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

fn waits_in_vain(view: &MetaView, (brokers, absent): (&[Broker], &BTreeSet<&str>), shard: ShardId) -> bool {
    let is_away = |id: &ReplicaId| {
        let duty = brokers.iter().find(|broker| broker.id.broker == id.broker).map(|broker| broker.duty);
        matches!(duty, None | Some(Duty::Lost | Duty::Leaves))
            || view.is_standby(id.broker)
            || absent.contains(view.region(id.broker))
    };
    view.slots.replicas(shard).iter().any(is_away)
}

/// Whether a shard's new replica is placed on a broker that has no room for it any more.
fn cannot_arrive(node: &Node, view: &MetaView, overfull: &BTreeSet<BrokerId>, shard: ShardId) -> bool {
    view.slots.replicas(shard).iter().any(|id| overfull.contains(&id.broker) && usage::lacks(node, id.broker, shard))
}

pub(in crate::cluster) fn tell(view: &MetaView, step: &planner::Move) {
    let name = |id: Option<ReplicaId>| id.map_or_else(|| "nobody".into(), |id| view.broker_name(id.broker));
    tracing::info!(shard = %step.shard, from = name(step.from), to = name(step.to), why = %step.why, "a replica moves");
}

/// Whoever leads the meta shard is busy with this: its leader stays.
pub(in crate::cluster) fn data_leaders(led: &BTreeMap<ShardId, BrokerId>) -> BTreeMap<ShardId, BrokerId> {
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
    // An absent standby must not delay each round by the timeout.
    let asked = node.links.peers().into_iter().filter(|peer| !view.is_standby(*peer) || node.links.reaches(*peer));
    let others = asked.map(|peer| async move {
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
    SettledResponse { shards: settled_leaders(node, version), highest_shard }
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

/// Waits until this broker's own picture has a change that was committed.
pub(in crate::cluster) async fn shows(meta: &Meta, change: impl Fn(&MetaView) -> bool) {
    let mut view = meta.watch();
    let shown = view.wait_for(|view| view.as_ref().is_some_and(|view| change(view)));
    // It comes at last in any case.
    let _ = tokio::time::timeout(ASK_TIMEOUT, shown).await;
}

#[cfg(test)]
#[path = "moves_tests.rs"]
mod tests;
