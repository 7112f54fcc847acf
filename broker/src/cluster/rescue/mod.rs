//! Coordinates a rescue on the broker that got the admin call; `stentor_engine::rescue` plans it. The order matters: all
//! survivors are fenced before any shard changes, and the meta shard comes last, so that a repeat finds the remaining work.
//! Only a meta shard with unapplied entries comes first, since they can change the placement.
//!
//! A shard that has lost its majority can commit nothing, not even the change of members that would repair it. A rescue
//! goes around Raft, and gives up the entries that only the lost replicas had. Just declaring a survivor the only voter
//! would fail in two ways. A lost directory may only be cut off, and could still change the survivors' logs, during the
//! rescue or after it. And devices may have seen the lost seqs, so they would drop new events under those numbers as
//! repeats. So every survivor first persists a `Fence` for each lost directory, and `run` plans again from the logs
//! behind the fences, which are final. The replica with the most complete log then gets a `Takeover`: one append in a
//! much later term, which makes it the only voter and raises the shard's seq floor above every number that lost entries
//! can have assigned. `FenceBrokers` finally removes the lost directories from the placement, and ordinary moves
//! restore the replicas.

mod promotion;
pub(crate) mod survivor;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use futures_util::future::{join_all, try_join_all};
use stentor_control::rescue::{Broker, Plan, Rescued, Survey, Unconfirmed, lists};
use stentor_proto::{
    ids::{BrokerId, META_SHARD, ReplicaId, ShardId},
    internal::{Fence, RescueOrder, SurveyRequest, SurveyResponse, Takeover, peer_client::PeerClient},
    reason::Reason,
    text::quoted,
    v1::{Refusal, RescueRequest, RescueResponse, RescuedShard},
};
use stentor_transport::{grpc::Channel, status};
use tokio::time::{Instant, sleep};
use tonic::{Response, Status};

use super::ask::ask_at;
use crate::node::{Node, meta_view::MetaView};

/// How long a survivor may take for a step.
const STEP_TIMEOUT: Duration = Duration::from_secs(15);
/// How long a survivor may take to open the child of a split.
const CHILD_TIMEOUT: Duration = Duration::from_secs(5);
const RETRY_DELAY: Duration = Duration::from_millis(50);

/// Returns the plan, and carries it out if the request confirms it.
pub(crate) async fn run(node: &Arc<Node>, request: &RescueRequest) -> Result<RescueResponse, Refusal> {
    let view = node.meta.view().ok_or_else(|| Reason::Unavailable.refusal())?;
    let brokers = identify(node, &view).await;
    let before = survey(node, &view, brokers, &[]).await?;
    let plan = before.plan();
    let standby = promotion::next_standby(&view, &before, &plan, &request.promote_region)?;
    if request.confirm_lost.is_empty() {
        return Ok(response(&view, &plan, false));
    }
    let named = named(&view, &plan, &request.confirm_lost)?;
    let confirm = |survey: &Survey, plan: &Plan| {
        survey.confirm(plan, &named, request.confirm_empty_shards).map_err(|why| refusal(&view, why))
    };
    confirm(&before, &plan)?;
    if plan.lost.is_empty() {
        return Ok(response(&view, &plan, false));
    }
    // Only behind the fences are the survivors' logs final.
    let alive: Vec<ReplicaId> = before.survivors().collect();
    let brokers = before.brokers.iter().map(|it| Broker { answers: it.answers.filter(|id| alive.contains(id)), ..*it });
    let mut fenced = survey(node, &view, brokers.collect(), &plan.finish.fences).await?;
    let first_plan = fenced.plan();
    let early = first_plan.shards.iter().find(|it| is_meta(it) && has_unapplied(&view, it)).cloned();
    let view = if let Some(meta) = &early {
        confirm(&fenced, &first_plan)?;
        let view = take_over_meta(node, &view, meta).await?;
        fenced = survey(node, &view, fenced.brokers, &[]).await?;
        view
    } else {
        view.clone()
    };
    // This call's own fences are no sign of an interruption.
    let fenced = Survey { is_resumed: before.is_resumed, ..fenced };
    let (fences, mut plan) = (plan.lost, fenced.plan());
    plan.finish.standby = standby;
    plan.finish.lost = lists::lost_changes(&plan, fenced.is_resumed, request.confirm_empty_shards, fenced.now_ms);
    if plan.lost != fences {
        return Err(Reason::Unavailable.with("the cluster has changed during the rescue; run it again"));
    }
    confirm(&fenced, &plan)?;
    take_over(node, &view, &plan.shards).await?;
    take_over_children(node, &view, &fenced, &mut plan).await?;
    finish(node, &view, &plan).await?;
    plan.shards.splice(..0, early);
    Ok(response(&view, &plan, true))
}

fn has_unapplied(view: &MetaView, meta: &Rescued) -> bool {
    meta.takeover.last.is_some_and(|last| view.position < last.index)
}

/// Commits the whole log of the meta shard, and returns the view after it.
async fn take_over_meta(node: &Arc<Node>, view: &MetaView, meta: &Rescued) -> Result<Arc<MetaView>, Refusal> {
    let takeovers = vec![meta.takeover.clone()];
    order(node, view, meta.holder.broker, RescueOrder { takeovers, finish: None }).await?;
    // The takeover appends one entry, and the new leader another.
    let (elected, deadline) = (meta.takeover.last.map_or(0, |last| last.index) + 2, Instant::now() + STEP_TIMEOUT);
    while Instant::now() < deadline {
        if let Some(view) = node.meta.view().filter(|view| view.position >= elected) {
            return Ok(view);
        }
        sleep(RETRY_DELAY).await;
    }
    Err(Reason::Unavailable.with(format!("{} has the newest placement; call that one", name(view, meta.holder.broker))))
}

/// Asks which directory answers for each broker.
async fn identify(node: &Node, view: &MetaView) -> Vec<Broker> {
    let brokers = view.brokers.iter().map(|info| BrokerId(info.broker)).map(|broker| async move {
        let incarnation = match node.links.channel(broker) {
            _ if broker == node.broker => node.store.identity().map(|identity| identity.incarnation),
            Some(channel) => {
                let answer = ask_at(node, channel).await.filter(|it| it.broker == broker && it.has_directory());
                answer.filter(|it| it.answer.cluster_id == view.cluster_id).map(|it| it.incarnation)
            }
            None => None,
        };
        let answers = incarnation.map(|incarnation| ReplicaId { broker, incarnation });
        Broker { id: ReplicaId { broker, incarnation: view.incarnation(broker) }, given: view.given(broker), answers }
    });
    join_all(brokers).await
}

/// Collects the reports of all brokers that answer, after each has persisted `fences`.
async fn survey(node: &Node, view: &MetaView, brokers: Vec<Broker>, fences: &[Fence]) -> Result<Survey, Refusal> {
    let answering = brokers.iter().filter_map(|broker| broker.answers).filter(|id| !node.links.is_fenced(*id));
    let reports = answering.map(|ReplicaId { broker, .. }| async move {
        let request = SurveyRequest { fences: fences.to_vec() };
        let report = match broker == node.broker {
            true => survivor::survey(node, request).await?,
            false => step(view, broker, client(node, broker)?.survey(request)).await?,
        };
        check_view(view, broker, &report).map(|()| (broker, report))
    });
    let reports: Vec<(BrokerId, SurveyResponse)> = try_join_all(reports).await?;
    let completed = view.fences();
    let enforced = reports.iter().fold(completed.clone(), |all, (_, report)| all.with(&report.fences));
    Ok(Survey {
        brokers,
        placement: view.placement.shards.clone(),
        rescues: view.rescues,
        is_resumed: enforced != completed,
        without_meta: reports.iter().filter(|(_, report)| report.position == 0).map(|(broker, _)| *broker).collect(),
        enforced,
        completed,
        replicas: reports.into_iter().flat_map(|(_, report)| report.replicas).collect(),
        now_ms: node.wall_ms(),
    })
}

/// Refuses, so that the caller tries another broker, if this one is too far behind to know all survivors.
fn check_view(view: &MetaView, peer: BrokerId, report: &SurveyResponse) -> Result<(), Refusal> {
    let is_known = |broker: &u32| view.brokers.iter().any(|known| known.broker == *broker);
    if report.position > view.position && !report.brokers.iter().all(is_known) {
        return Err(Reason::Unavailable.with(format!("{} knows newer brokers; call that one", name(view, peer))));
    }
    Ok(())
}

fn is_meta(rescued: &&Rescued) -> bool {
    ShardId(rescued.takeover.shard) == META_SHARD
}

/// Orders the takeovers of the data shards among these that have a replica of their own.
async fn take_over(node: &Arc<Node>, view: &MetaView, shards: &[Rescued]) -> Result<(), Refusal> {
    let mut by_holder: BTreeMap<BrokerId, Vec<Takeover>> = BTreeMap::new();
    for rescued in shards.iter().filter(|rescued| !is_meta(rescued) && !rescued.is_split_off) {
        by_holder.entry(rescued.holder.broker).or_default().push(rescued.takeover.clone());
    }
    let orders = by_holder.into_iter().map(|(holder, takeovers)| (holder, RescueOrder { takeovers, finish: None }));
    try_join_all(orders.map(|(holder, it)| order(node, view, holder, it))).await.map(drop)
}

/// A takeover commits the splits in its holder's log. Their children have the parent's old members, and need a takeover too.
async fn take_over_children(
    node: &Arc<Node>,
    view: &MetaView,
    fenced: &Survey,
    plan: &mut Plan,
) -> Result<(), Refusal> {
    let deadline = Instant::now() + CHILD_TIMEOUT;
    let remaining = loop {
        match survey(node, view, fenced.brokers.clone(), &[]).await {
            Ok(survey) => break survey.plan(),
            // A survivor refuses while it opens a child.
            Err(_) if Instant::now() < deadline => sleep(RETRY_DELAY).await,
            Err(refusal) => return Err(refusal),
        }
    };
    // The placement can list a child before the rescue ends.
    let holders = &mut plan.finish.holders;
    let planned: BTreeSet<u32> = holders.iter().map(|it| it.shard).collect();
    holders.extend(remaining.finish.holders.into_iter().filter(|it| !planned.contains(&it.shard)));
    let mut children = remaining.shards;
    let is_taken = |shard| plan.shards.iter().any(|it| it.takeover.shard == shard && !it.is_split_off);
    children.retain(|it| it.takeover.last.is_some() && !is_taken(it.takeover.shard));
    take_over(node, view, &children).await
}

/// Takes the meta shard over, or tells its leader that the rescue is complete.
async fn finish(node: &Arc<Node>, view: &MetaView, plan: &Plan) -> Result<(), Refusal> {
    let meta = plan.shards.iter().find(is_meta);
    let leader = || Some(node.replicas.get(META_SHARD)?.leadership().leader?.broker);
    let last = meta.map(|meta| meta.holder.broker).or_else(leader).ok_or_else(|| Reason::Unavailable.refusal())?;
    let takeovers = meta.map(|meta| meta.takeover.clone()).into_iter().collect();
    order(node, view, last, RescueOrder { takeovers, finish: Some(plan.finish.clone()) }).await
}

async fn order(node: &Arc<Node>, view: &MetaView, broker: BrokerId, order: RescueOrder) -> Result<(), Refusal> {
    match broker == node.broker {
        true => survivor::carry_out(node, order).await,
        false => step(view, broker, client(node, broker)?.rescue(order)).await.map(drop),
    }
}

fn client(node: &Node, peer: BrokerId) -> Result<PeerClient<Channel>, Refusal> {
    node.links.channel(peer).map(PeerClient::new).ok_or_else(|| Reason::Unavailable.refusal())
}

/// Waits for a call to a survivor, and names the survivor in a refusal.
async fn step<T>(
    view: &MetaView,
    peer: BrokerId,
    call: impl Future<Output = Result<Response<T>, Status>>,
) -> Result<T, Refusal> {
    let name = name(view, peer);
    match tokio::time::timeout(STEP_TIMEOUT, call).await {
        Ok(Ok(response)) => Ok(response.into_inner()),
        Ok(Err(error)) => {
            let refusal = status::to_refusal(&error).unwrap_or_else(|| Reason::Unavailable.with(error.message()));
            Err(Refusal { message: format!("{name}: {}", refusal.message), ..refusal })
        }
        Err(_) => Err(Reason::Unavailable.with(format!("{name} has not answered in time"))),
    }
}

/// A broker's name, also after its removal.
fn name(view: &MetaView, broker: BrokerId) -> String {
    let known = view.known.get(&broker).map(|known| known.name.clone()).filter(|name| !name.is_empty());
    known.unwrap_or_else(|| format!("#{broker}"))
}

/// The brokers of these names. A removed broker can share its name with its successor.
fn named(view: &MetaView, plan: &Plan, names: &[String]) -> Result<BTreeSet<BrokerId>, Refusal> {
    let mut named = BTreeSet::new();
    for wanted in names {
        let is_it = |broker: &BrokerId| name(view, *broker) == *wanted;
        let mut found: Vec<BrokerId> = plan.lost.iter().map(|id| id.broker).filter(is_it).collect();
        if found.is_empty() {
            let fenced = view.fences().iter().map(|id| id.broker).find(is_it).filter(|_| plan.lost.is_empty());
            found.extend(fenced.or_else(|| view.known.keys().copied().rfind(is_it)));
        }
        if found.is_empty() {
            return Err(Reason::UnknownBroker.with(format!("the cluster has no broker {}", quoted(wanted))));
        }
        named.extend(found);
    }
    Ok(named)
}

fn refusal(view: &MetaView, why: Unconfirmed) -> Refusal {
    match why {
        Unconfirmed::Answers(broker) => {
            Reason::BrokerInUse.with(format!("{} still answers with its data directory", name(view, broker)))
        }
        Unconfirmed::NotNamed(broker) => Reason::Malformed
            .with(format!("{} is missing too; start it with its data, or confirm it as lost", name(view, broker))),
        Unconfirmed::Empty(shard) => Reason::TooFewBrokers
            .with(format!("no replica of shard {shard} has survived; confirm that such shards start empty")),
    }
}

fn response(view: &MetaView, plan: &Plan, done: bool) -> RescueResponse {
    let shard = |rescued: &Rescued| RescuedShard {
        shard: rescued.takeover.shard,
        survivor: rescued.takeover.last.map(|_| name(view, rescued.holder.broker)).unwrap_or_default(),
        last_index: rescued.takeover.last.map_or(0, |last| last.index),
        complete_until_ms: rescued.complete_until_ms,
        seq_floor: rescued.takeover.floor,
    };
    RescueResponse {
        lost: plan.lost.iter().map(|id| name(view, id.broker)).collect(),
        shards: plan.shards.iter().map(shard).collect(),
        done,
        ends_upgrade: false,
    }
}
