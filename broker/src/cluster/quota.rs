//! Measures the storage use of apps with a quota. Each broker measures the shards that it leads, and asks the others
//! for theirs. Nothing is stored: after a start, the figures come from the data again.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, atomic::Ordering::Relaxed},
    time::Duration,
};

use stentor_proto::{
    ids::{AppId, META_SHARD, ShardId},
    internal::{DiskUsageRequest, DiskUsageResponse},
    reason::Reason,
    v1::{AppUsage, Refusal},
};
use stentor_transport::token::Keys;
use tokio::time::{Instant, sleep};

use crate::node::{
    Node,
    quota::{Basis, MEASUREMENT_WAIT, Measured, Reported, Totals, ask_peers, led_shards, quotas, top_users_per_shard},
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
    tokio::select! {
        biased;
        () = measure_urgent(&node) => {}
        () = run_rounds(&node) => {}
    }
}

/// Measures for waiting uploads. A round would be too late, since it waits for silent brokers.
async fn measure_urgent(node: &Node) {
    loop {
        node.app_bytes.has_urgent.notified().await;
        let apps = std::mem::take(&mut *node.app_bytes.urgent.lock());
        for app in apps {
            local(node, &app).await;
        }
    }
}

async fn run_rounds(node: &Node) {
    let mut changes = node.meta.watch();
    let (mut seen, mut apps) = (Arc::<Keys>::default(), BTreeSet::<String>::new());
    let mut turn = 0;
    loop {
        let view = changes.borrow_and_update().clone();
        if let Some(view) = view {
            for app in view.keys.changed_apps(&seen) {
                if quotas(&view, &app).is_unlimited() {
                    apps.remove(app.as_str());
                } else {
                    node.app_bytes.reported.write().entry(app.to_string()).or_default();
                    apps.insert(app.to_string());
                }
            }
            seen = view.keys.clone();
        }
        node.app_bytes.reported.write().retain(|name, _| apps.contains(name));
        node.app_bytes.accounts.lock().retain(|name, _| apps.contains(name));
        let round = next_round(&node.app_bytes.reported.read(), &mut turn);
        node.app_bytes.round_apps.store(round.len(), Relaxed);
        for app in &round {
            collect(node, app).await;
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
    let (led, account) = (led_shards(node), node.app_bytes.account(app));
    for hosted in &led {
        let _turn = node.app_bytes.measuring.lock().await;
        let (count, began) = ((led.len() * node.app_bytes.round_apps.load(Relaxed).max(1)) as u32, Instant::now());
        let basis = Basis::of(node, app, hosted);
        if !hosted.ready() || account.lock().current(hosted.shard, basis).is_some_and(|it| began < it.valid_until) {
            continue;
        }
        let Ok(row_bytes) = hosted.reader.app_bytes(app, EXACT_BYTES).await else { continue };
        // These are applied, so the scan finds them unless they were removed.
        let covered = account.lock().added.get(&hosted.shard).cloned().unwrap_or_default();
        let Ok(files) = hosted.reader.app_file_bytes(app, basis.by_user).await else { continue };
        let top_users = files.top_users(top_users_per_shard(led.len()));
        let validity = began.elapsed().saturating_mul(count.saturating_mul(IDLE_FACTOR));
        let repeatable_at = (began.elapsed() < MEASUREMENT_WAIT / 2).then_some(began + validity / 10);
        let valid_until = began + validity.clamp(INTERVAL, MAX_VALIDITY);
        let mut account = account.lock();
        account.added.entry(hosted.shard).and_modify(|added| added.subtract(&covered));
        account
            .measured
            .insert(hosted.shard, Measured { row_bytes, files, top_users, valid_until, repeatable_at, basis });
    }
    let mut account = account.lock();
    let leads = |shard: ShardId| node.replicas.get(shard).is_some_and(|hosted| hosted.leadership().leads);
    account.measured.retain(|shard, _| leads(*shard));
    account.added.retain(|shard, _| leads(*shard));
    account.report(node, app, None)
}

/// Asks all brokers. Returns the app's bytes, and the number of shards that they cover.
async fn collect(node: &Node, app: &AppId) -> (Totals, usize) {
    let view = node.meta.view().unwrap_or_default();
    let request = DiskUsageRequest { app: app.to_string(), ..Default::default() };
    let (_, mut reports) = tokio::join!(local(node, app.as_str()), ask_peers(node, request, REQUEST_TIMEOUT));
    reports.push(node.app_bytes.account(app.as_str()).lock().report(node, app.as_str(), None));
    let mut reported = node.app_bytes.reported.write();
    let known = reported.entry(app.to_string()).or_default();
    known.update(&view.placement.shards, reports, None);
    (known.totals, known.shards.len())
}

/// Answers `Admin/GetAppUsage`.
pub(crate) async fn usage(node: &Node, app: &AppId) -> Result<AppUsage, Refusal> {
    let view = node.meta.view().ok_or(Reason::Unavailable)?;
    let (Totals { bytes: storage_bytes, file_bytes }, measured) = collect(node, app).await;
    let shards = view.slots.shards().filter(|(shard, _)| *shard != META_SHARD).count();
    let quotas = quotas(&view, app);
    Ok(AppUsage {
        storage_bytes,
        storage_quota_bytes: quotas.app_bytes,
        storage_full: quotas.is_full(storage_bytes, file_bytes),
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
}
