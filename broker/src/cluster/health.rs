//! Checks the cluster's health every second, for logs, metrics and refusals (`stentor_control::health` decides). It uses
//! only local knowledge, so it works when no peer responds.

use std::{cell::LazyCell, sync::Arc, time::Duration};

use stentor_control::health::{NEWS, News, in_short};
use tokio::time::Instant;

use super::{leaders::step_down, placement::replication, readiness::Readiness};
use crate::{node::Node, replica::shard::HostedShard};

/// Between two looks.
const EVERY: Duration = Duration::from_secs(1);
/// A cluster that starts has no leaders at first. A broker that is not ready by then says what it lacks.
const STARTING: Duration = Duration::from_secs(20);

/// Runs until the broker stops.
pub(crate) async fn run(node: Arc<Node>) {
    let mut starting = Some(Readiness::default());
    let mut looked = Instant::now();
    loop {
        node.heartbeats.notified().await;
        if looked.elapsed() < EVERY {
            continue;
        }
        looked = Instant::now();
        if starting.as_mut().is_some_and(|readiness| readiness.is_ready(&node)) {
            starting = None;
            tracing::info!(target: NEWS, event = "ready", "{} is ready", node.config.name);
        }
        look(&node, starting.is_none() || node.started.elapsed() >= STARTING);
    }
}

/// `has_begun`: what is missing counts.
fn look(node: &Node, has_begun: bool) {
    let parking = &node.links.parking;
    let ticking = parking.ticking(&node.replicas);
    let peers = node.links.peers().into_iter();
    let silent = peers.filter(|peer| has_begun && !node.links.reaches(*peer));
    let reports = LazyCell::new(|| (node.uplinks.report(), node.reports.of_brokers()));
    let unconfirmed = ticking.iter().filter(|hosted| has_begun && !has_quorum(node, hosted));
    let (elsewhere, without): (Vec<_>, Vec<_>) =
        unconfirmed.partition(|hosted| step_down::works_elsewhere(hosted, &reports));
    let without = without.iter().map(|hosted| hosted.shard);
    let disk = node.store.disk_space().map(|disk| (disk.free, disk.total));
    if let Some((free, all)) = disk {
        node.metrics.disk.0.set(free as i64);
        node.metrics.disk.1.set(all as i64);
    }
    node.metrics.under_replicated.set(if has_begun { replication::count(node) as i64 } else { 0 });
    let mut health = node.health.lock();
    let mut news = health.look(node.started.elapsed().as_millis() as u64, silent, without);
    let lost = health.lost_shards();
    // A parked shard has a quorum for as long as it is parked.
    let led = ticking.iter().filter(|hosted| hosted.leadership().leads && !lost.contains(&hosted.shard)).count();
    let deposed = elsewhere.iter().filter(|hosted| hosted.leadership().leads).count();
    let led = led.saturating_sub(deposed) + parking.leaders();
    node.metrics.leaders.set(led as i64);
    node.metrics.without_quorum.set(lost.len() as i64);
    news.extend(health.leads(led));
    news.extend(disk.and_then(|(free, all)| health.disk(free, all)));
    let away = health.silent(|broker| node.name_of(broker));
    drop(health);
    news.iter().for_each(|news| tell(node, news, &away));
    if has_begun {
        node.uplinks.publish_faults(|broker| node.name_of(broker));
    }
    let known = LazyCell::new(|| node.gossip.nodes());
    node.reports.prune(|name| known.iter().any(|known| known.card.name == name));
}

/// Whether a replica that ticks knows that its shard can be written to.
fn has_quorum(node: &Node, hosted: &HostedShard) -> bool {
    let known = hosted.leadership();
    match known.leader {
        _ if known.leads => hosted.is_confirmed(),
        // A follower keeps the name of a leader that is gone, until there is another.
        Some(leader) => leader.broker != node.broker && node.links.reaches(leader.broker),
        // A newer directory is in this one's place, and nobody tells it any more.
        None => node.links.replaced.has(hosted.shard),
    }
}

fn tell(node: &Node, news: &News, away: &str) {
    let own = &node.config.name;
    match news {
        News::BrokerLost(broker) => {
            tracing::info!(target: NEWS, event = "broker_lost", "{own}: {} does not answer", node.name_of(*broker))
        }
        News::BrokerFound(broker) => {
            tracing::info!(target: NEWS, event = "broker_found", "{own}: {} answers again", node.name_of(*broker))
        }
        News::QuorumLost(shards) => {
            let away = if away.is_empty() { String::new() } else { format!("; no answer from {away}") };
            tracing::warn!(
                target: NEWS,
                event = "quorum_lost",
                "{own}: shards without a quorum: {}{away}",
                in_short(shards)
            );
        }
        News::QuorumFound(after_ms) => {
            tracing::warn!(
                target: NEWS,
                event = "quorum_found",
                "{own}: all shards have a quorum again, after {} s",
                after_ms / 1_000
            );
        }
        News::Leads(now, before) => {
            tracing::info!(target: NEWS, event = "leaders_changed", "{own} leads {now} shards, {before} before")
        }
        News::DiskLow(free) => tracing::warn!(
            target: NEWS,
            event = "disk_low",
            dir = %node.config.data_dir.display(),
            "{own}: the disk is nearly full, {} MiB are free",
            free >> 20
        ),
        News::DiskFine(free) => {
            tracing::warn!(target: NEWS, event = "disk_fine", "{own}: the disk has room again, {} MiB", free >> 20)
        }
    }
}
