//! Begins splits on the meta shard's leader: those that an operator asks for, and those of `stentor_control::auto_split`.
//! It only records the intention in the placement. The shard's own leader carries it out.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use futures_util::future::join_all;
use stentor_control::{
    auto_split::{self, Cause, Planned, Planner, Reports, Settings},
    health::NEWS,
};
use stentor_engine::{command, split};
use stentor_proto::{
    ids::{BrokerId, META_SHARD, ShardId},
    internal::{
        BrokerState, DiskUsageRequest, DiskUsageResponse, ShardPlacement, SlotRange, SlotUsage, Split,
        peer_client::PeerClient,
    },
    reason::Reason,
    v1::{Refusal, ShardHalf, SplitShardRequest, SplitShardResponse},
};
use tokio::time::Instant;

use super::moves;
use crate::node::{Node, meta_view::MetaView};

/// Samples within the delay of the settings, and the longest time between two.
const SAMPLES_PER_DELAY: u32 = 6;
const MAX_INTERVAL: Duration = Duration::from_secs(10);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);
/// Right after a change of the placement, the shard's leader has not heard of it, and this broker may not show it.
const ATTEMPTS: u32 = 8;
const RETRY_DELAY: Duration = Duration::from_millis(50);

/// Samples the shards and begins the splits that are due, until the broker stops.
pub(crate) async fn run(node: Arc<Node>) {
    let (mut changes, origin) = (node.meta.watch(), Instant::now());
    let settings_of = |view: &Option<Arc<MetaView>>| view.as_ref().map(|view| Settings::from(view.auto_split));
    loop {
        let current = settings_of(&changes.borrow_and_update());
        let sampling = async {
            let Some(settings) = current.filter(|settings| settings.enabled) else {
                return std::future::pending::<()>().await;
            };
            let interval = (Duration::from_millis(settings.delay_ms.into()) / SAMPLES_PER_DELAY).min(MAX_INTERVAL);
            let mut planner = Planner::default();
            loop {
                tokio::time::sleep(interval).await;
                match moves::in_charge(&node).filter(|view| check_cluster(view).is_ok()) {
                    Some(view) => round(&node, &view, (&mut planner, &settings), origin).await,
                    None => planner = Planner::default(),
                }
            }
        };
        let changed = async { changes.wait_for(|view| settings_of(view) != current).await.is_ok() };
        tokio::select! {
            biased;
            is_open = changed => if !is_open { return },
            () = sampling => {}
        }
    }
}

async fn round(node: &Node, view: &MetaView, (planner, settings): (&mut Planner, &Settings), origin: Instant) {
    let data: Vec<&ShardPlacement> = view.placement.shards.iter().filter(|it| it.shard != META_SHARD.0).collect();
    let ranges: Vec<_> = data.iter().map(|it| (ShardId(it.shard), it.first_slot..it.end_slot)).collect();
    let reports = measure(node, view, &ranges, settings.max_bytes).await;
    let now_ms = origin.elapsed().as_millis() as u64;
    let brokers = view.brokers.iter().map(|broker| BrokerId(broker.broker)).filter(|id| !view.is_standby(*id));
    let serving = brokers.filter(|id| view.state(*id) == BrokerState::Unspecified && answers(node, *id));
    planner.count_brokers(now_ms, serving.count());
    // A replica that misses a split has more to catch up, and an automatic one can wait for it.
    let mut complete = BTreeSet::new();
    for (placed, reports) in data.into_iter().zip(reports) {
        complete.extend((reports.len() == placed.replicas.len()).then_some(ShardId(placed.shard)));
        planner.observe(now_ms, settings, placed, reports);
    }
    if planner.plan(now_ms, settings, &view.placement.shards, |shard| complete.contains(&shard)).0.is_empty() {
        return;
    }
    let Ok(settled) = settled(node, view).await else { return };
    let is_ready = |shard: ShardId| complete.contains(&shard) && settled.contains(&shard);
    let (planned, shards) = planner.plan(now_ms, settings, &view.placement.shards, is_ready);
    if !planned.is_empty()
        && let Err(refusal) = begin(node, view, shards, &planned).await
    {
        tracing::debug!(reason = refusal.reason, "no shard is split yet");
    }
}

/// The shards that have a leader and are not moving. Refuses while a broker has a shard that the placement lacks.
async fn settled(node: &Node, view: &MetaView) -> Result<BTreeSet<ShardId>, Refusal> {
    let responses = moves::ask_settled(node, view).await;
    let highest = responses.iter().map(|(_, response)| response.highest_shard).max().unwrap_or(0);
    split::check_listed(&view.placement.shards, ShardId(highest))?;
    Ok(responses.into_iter().flat_map(|(_, response)| response.shards).map(ShardId).collect())
}

fn answers(node: &Node, broker: BrokerId) -> bool {
    broker == node.broker || node.links.reaches(broker)
}

/// Proposes the placement that begins these splits, unless another change has come first.
async fn begin(node: &Node, view: &MetaView, shards: Vec<ShardPlacement>, planned: &[Planned]) -> Result<(), Refusal> {
    moves::propose(node, &command::change_placement(&view.placement, shards)).await?;
    for Planned { shard, split: Split { child, slot }, cause } in planned {
        let (shard, child, slot, cause) = (shard.0, *child, *slot, cause.name());
        node.metrics.splits.get_or_create(&[("cause", cause)]).inc();
        tracing::info!(target: NEWS, event = "split_begun", shard, child, slot, cause, "shard {shard} is being split");
    }
    moves::shows(&node.meta, |now| now.version() > view.version()).await;
    // A child starts with its parent's leader.
    node.moves.leaders.store(true, Ordering::Relaxed);
    Ok(())
}

/// Refuses while no shard at all may be split.
pub(crate) fn check_cluster(view: &MetaView) -> Result<(), Refusal> {
    if view.restoring != 0 {
        return Err(Reason::CannotSplit.with("a restore is unfinished"));
    }
    Ok(())
}

/// Answers `Admin/SplitShard`.
pub(crate) async fn split_one(node: &Node, request: &SplitShardRequest) -> Result<SplitShardResponse, Refusal> {
    let mut attempts = 1;
    let (view, slots, split) = loop {
        match attempt(node, request).await {
            Err(refusal) if refusal.reason == Reason::MoveUnderWay.code() && attempts < ATTEMPTS => attempts += 1,
            result => break result?,
        }
        tokio::time::sleep(RETRY_DELAY).await;
    };
    let shard = ShardId(request.shard);
    let ranges = [(shard, slots.start..split.slot), (shard, split.slot..slots.end)];
    let reports = measure(node, &view, &ranges, 0).await;
    let half = |place: usize, shard: u32| {
        let (Range { start, end }, reports) = (&ranges[place].1, reports[place].values());
        let bytes = reports.map(|report| report.bytes).max().unwrap_or(0);
        Some(ShardHalf { shard, first_slot: *start, end_slot: *end, bytes })
    };
    let brokers = view.slots.replicas(shard).iter().map(|id| view.broker_name(id.broker)).collect();
    Ok(SplitShardResponse { parent: half(0, shard.0), child: half(1, split.child), brokers })
}

/// Returns the split, and the slots that it divides.
async fn attempt(node: &Node, request: &SplitShardRequest) -> Result<(Arc<MetaView>, Range<u32>, Split), Refusal> {
    let _one = node.moves.changing.lock().await;
    let leads = node.replicas.get(META_SHARD).is_some_and(|meta| meta.ready());
    let view = node.meta.view().filter(|_| leads).ok_or(Reason::Unavailable)?;
    let (shard, shards) = (ShardId(request.shard), &view.placement.shards);
    let placed = shards.iter().find(|placed| placed.shard == shard.0).ok_or(Reason::UnknownShard)?;
    let end_slot = if request.dry_run && request.end_slot == 0 { placed.end_slot } else { request.end_slot };
    let slots = placed.first_slot..end_slot;
    if let Some(split) = split::of_end(shards, shard, end_slot) {
        return Ok((view.clone(), slots, split));
    }
    check_cluster(&view)?;
    let begun = split::begin(shards, shard)?;
    if end_slot != placed.end_slot {
        let reason = if end_slot == 0 { Reason::Malformed } else { Reason::WrongVersion };
        return Err(reason.invalid("endSlot", end_slot, format!("the end of shard {shard}, {}", placed.end_slot)));
    }
    let parent = begun.iter().find(|placed| placed.shard == shard.0);
    let split = parent.and_then(|parent| parent.split).ok_or(Reason::Internal)?;
    if !settled(node, &view).await?.contains(&shard) {
        return Err(Reason::MoveUnderWay.with(format!("shard {shard} is moving, or has no leader")));
    }
    if !request.dry_run {
        let planned = [Planned { shard, split, cause: Cause::Operator }];
        begin(node, &view, begun, &planned).await.map_err(|refusal| {
            if refusal.reason == Reason::WrongVersion.code() { Reason::MoveUnderWay.refusal() } else { refusal }
        })?;
    }
    Ok((view.clone(), slots, split))
}

/// Asks the brokers of each range's shard about the range. The result is in the order of the ranges.
async fn measure(
    node: &Node,
    view: &MetaView,
    ranges: &[(ShardId, Range<u32>)],
    parts_from_bytes: u64,
) -> Vec<Reports> {
    let mut places: BTreeMap<BrokerId, Vec<usize>> = BTreeMap::new();
    for (place, (shard, _)) in ranges.iter().enumerate() {
        for replica in view.slots.replicas(*shard).iter().filter(|id| answers(node, id.broker)) {
            places.entry(replica.broker).or_default().push(place);
        }
    }
    let mut asked = Vec::new();
    for (broker, places) in &places {
        let of = |place: &usize| SlotRange { first: ranges[*place].1.start, end: ranges[*place].1.end };
        let ranges = places.iter().map(of).collect();
        asked.push(ask(node, *broker, DiskUsageRequest { ranges, parts_from_bytes, ..Default::default() }));
    }
    let mut reports = vec![Reports::new(); ranges.len()];
    for ((broker, places), response) in places.into_iter().zip(join_all(asked).await) {
        for (place, usage) in places.into_iter().zip(response.unwrap_or_default().ranges) {
            reports[place].insert(broker, usage);
        }
    }
    reports
}

async fn ask(node: &Node, broker: BrokerId, request: DiskUsageRequest) -> Option<DiskUsageResponse> {
    if broker == node.broker {
        return Some(local(node, &request).await);
    }
    let mut client = PeerClient::new(node.links.channel(broker)?);
    Some(tokio::time::timeout(REQUEST_TIMEOUT, client.disk_usage(request)).await.ok()?.ok()?.into_inner())
}

/// This broker's report about ranges of slots.
pub(crate) async fn local(node: &Node, request: &DiskUsageRequest) -> DiskUsageResponse {
    let parts_of = |range: &SlotRange| auto_split::parts(&(range.first..range.end)).collect::<Vec<_>>();
    let parts: Vec<Vec<Range<u16>>> = request.ranges.iter().map(parts_of).collect();
    let whole = |parts: &Vec<Range<u16>>| parts.first().map_or(0, |it| it.start)..parts.last().map_or(0, |it| it.end);
    let sizes = node.store.slot_sizes(parts.iter().map(whole).collect()).await;
    let mut response = DiskUsageResponse::default();
    for (parts, bytes) in parts.into_iter().zip(sizes) {
        let part_writes = parts.iter().map(|part| node.slot_writes.sum(part.clone())).collect();
        let is_large = (1..=bytes).contains(&request.parts_from_bytes);
        let part_bytes = if is_large { node.store.slot_sizes(parts).await } else { Vec::new() };
        response.ranges.push(SlotUsage { bytes, part_bytes, part_writes });
    }
    response
}
