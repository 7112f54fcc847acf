//! Measures the storage use of apps with a quota. Each broker measures the shards that it leads, and asks the others
//! for theirs. Nothing is stored: after a start, the figures come from the data again.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, atomic::Ordering::Relaxed},
    time::Duration,
};

use futures_util::future::join_all;
use stentor_proto::{
    ids::{AppId, META_SHARD},
    internal::{DiskUsageRequest, DiskUsageResponse, ShardPlacement, peer_client::PeerClient},
    reason::Reason,
    v1::{AppUsage, Refusal},
};
use stentor_transport::token::Keys;
use tokio::time::{Instant, sleep, timeout};

use crate::node::{
    Node,
    quota::{Measured, Reported, quota_bytes},
};

/// Between two rounds, and the least time for which a measurement is valid.
const INTERVAL: Duration = Duration::from_secs(2);
/// Between two apps of a round, which bounds the requests between brokers.
const APP_PAUSE: Duration = Duration::from_millis(50);
/// Apps without recent commands that a round measures, in turn.
const IDLE_APPS: usize = 8;
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
/// Bytes of an app in one shard that are counted exactly.
const EXACT_BYTES: u64 = 4 << 20;
/// Measurements take about one in so many parts of a core.
const IDLE_FACTOR: u32 = 50;
const MAX_VALIDITY: Duration = Duration::from_secs(600);

/// Runs until the broker stops.
pub(crate) async fn run(node: Arc<Node>) {
    let mut changes = node.meta.watch();
    let (mut seen, mut apps) = (Arc::<Keys>::default(), BTreeSet::<String>::new());
    let mut turn = 0;
    loop {
        let view = changes.borrow_and_update().clone();
        if let Some(view) = view {
            for app in view.keys.changed_apps(&seen) {
                if quota_bytes(&view, &app) == 0 {
                    apps.remove(app.as_str());
                } else {
                    node.app_bytes.reported.write().entry(app.to_string()).or_default();
                    apps.insert(app.to_string());
                }
            }
            seen = view.keys.clone();
        }
        node.app_bytes.reported.write().retain(|name, _| apps.contains(name));
        node.app_bytes.measured.lock().await.retain(|name, _| apps.contains(name));
        let round = next_round(&node.app_bytes.reported.read(), &mut turn);
        node.app_bytes.round_apps.store(round.len(), Relaxed);
        for app in &round {
            collect(&node, app).await;
            sleep(APP_PAUSE).await;
        }
        if !apps.is_empty() {
            sleep(INTERVAL).await;
        } else if changes.changed().await.is_err() {
            return;
        }
    }
}

/// The active apps, and a few others from position `turn` on.
fn next_round(apps: &BTreeMap<String, Reported>, turn: &mut usize) -> Vec<AppId> {
    let idle = *turn..*turn + IDLE_APPS;
    *turn = if idle.end < apps.len() { idle.end } else { 0 };
    let due = apps.iter().enumerate().filter(|(at, (_, app))| app.take_round() || idle.contains(at));
    due.filter_map(|(_, (name, _))| AppId::new(name).ok()).collect()
}

/// An app's bytes in each shard that this broker leads.
pub(crate) async fn local(node: &Node, app: &str) -> DiskUsageResponse {
    let mut led = node.replicas.all().to_vec();
    led.retain(|hosted| hosted.shard != META_SHARD && hosted.leadership().leads);
    let mut response = DiskUsageResponse::default();
    for hosted in &led {
        let mut measured = node.app_bytes.measured.lock().await;
        let (count, began) = ((led.len() * node.app_bytes.round_apps.load(Relaxed).max(1)) as u32, Instant::now());
        let shards = measured.entry(app.to_owned()).or_default();
        let end_slot = hosted.slots().end;
        if shards.get(&hosted.shard).is_none_or(|known| known.valid_until <= began || known.end_slot != end_slot) {
            let Ok(bytes) = hosted.reader.app_bytes(app, EXACT_BYTES).await else { continue };
            let Ok(file_bytes) = hosted.reader.app_file_bytes(app).await else { continue };
            let bytes = bytes.saturating_add(file_bytes);
            let validity = began.elapsed().saturating_mul(count.saturating_mul(IDLE_FACTOR));
            let valid_until = began + validity.clamp(INTERVAL, MAX_VALIDITY);
            shards.insert(hosted.shard, Measured { bytes, valid_until, end_slot });
        }
        response.replica_bytes.extend(shards.get(&hosted.shard).map(|known| (hosted.shard.0, known.bytes)));
    }
    response
}

/// Asks all brokers. Returns the app's bytes, and the number of shards that they cover.
async fn collect(node: &Node, app: &AppId) -> (u64, usize) {
    let view = node.meta.view().unwrap_or_default();
    let reached = node.links.peers().into_iter().filter(|peer| node.links.reaches(*peer));
    let channels: Vec<_> = reached.filter_map(|peer| node.links.channel(peer)).collect();
    let mut asked = Vec::new();
    for channel in channels {
        let request = DiskUsageRequest { app: app.to_string(), ..Default::default() };
        asked.push(timeout(REQUEST_TIMEOUT, async move { PeerClient::new(channel).disk_usage(request).await }));
    }
    let (own, others) = tokio::join!(local(node, app.as_str()), join_all(asked));
    let others = others.into_iter().flatten().flatten().map(tonic::Response::into_inner);
    let mut reported = node.app_bytes.reported.write();
    let known = reported.entry(app.to_string()).or_default();
    add_reports(
        &mut known.shards,
        &view.placement.shards,
        others.chain([own]).flat_map(|it| it.replica_bytes).collect(),
    );
    known.total = known.shards.values().fold(0, |sum, bytes| sum.saturating_add(*bytes));
    (known.total, known.shards.len())
}

/// Takes a round's reports. The child of a split counts only once its parent has been measured without it: the child must be
/// in the placement from before the round, and the parent must have answered in it.
fn add_reports(known: &mut BTreeMap<u32, u64>, placement: &[ShardPlacement], reports: BTreeMap<u32, u64>) {
    for ShardPlacement { shard, parent, .. } in placement {
        let is_in_parent = known.contains_key(parent) && !reports.contains_key(parent) && !known.contains_key(shard);
        known.extend(reports.get(shard).filter(|_| !is_in_parent).map(|bytes| (*shard, *bytes)));
    }
}

/// Answers `Admin/GetAppUsage`.
pub(crate) async fn usage(node: &Node, app: &AppId) -> Result<AppUsage, Refusal> {
    let view = node.meta.view().ok_or(Reason::Unavailable)?;
    let (storage_bytes, measured) = collect(node, app).await;
    let shards = view.slots.shards().filter(|(shard, _)| *shard != META_SHARD).count();
    let storage_quota_bytes = quota_bytes(&view, app);
    Ok(AppUsage {
        storage_bytes,
        storage_quota_bytes,
        storage_full: (1..=storage_bytes).contains(&storage_quota_bytes),
        unmeasured_shards: shards.saturating_sub(measured) as u32,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn active_apps_are_measured_in_every_round_and_idle_ones_in_turn() {
        let apps: BTreeMap<_, _> = (100..180).map(|number: u32| (number.to_string(), Reported::default())).collect();
        apps["150"].mark_active();
        let (active, mut turn) = (AppId::new("150").unwrap(), 0);
        let rounds: Vec<_> = (0..40).map(|_| next_round(&apps, &mut turn)).collect();
        assert!(rounds[..30].iter().all(|round| round.contains(&active) && round.len() <= IDLE_APPS + 1));
        assert!(rounds[30..].iter().flatten().map(AppId::as_str).eq(apps.keys().map(String::as_str)));
    }

    #[test]
    fn the_bytes_of_a_child_are_never_counted_twice() {
        let placement = [(1, 0), (2, 1)].map(|(shard, parent)| ShardPlacement { shard, parent, ..Default::default() });
        let mut known = BTreeMap::new();
        add_reports(&mut known, &placement[..1], [(1, 100), (2, 40)].into());
        add_reports(&mut known, &placement, [(2, 40)].into());
        assert_eq!(known, [(1, 100)].into());
        add_reports(&mut known, &placement, [(1, 60), (2, 40)].into());
        add_reports(&mut known, &placement, [(2, 45)].into());
        assert_eq!(known, [(1, 60), (2, 45)].into());
    }
}
