//! Checks every second which brokers are reachable, and reports it in the log, a metric and refusal messages.
//! `stentor_control::health` decides what counts as lost. A shard counts as without a quorum when this gateway cannot
//! reach a majority of its brokers, although it may have one and keep responding.

pub(crate) mod readiness;

use std::{sync::Arc, time::Duration};

use stentor_control::health::{Health, NEWS, News, in_short};
use tokio::time::Instant;

use crate::core::Core;

/// Between two looks.
const EVERY: Duration = Duration::from_secs(1);
/// Other nodes are told every so many looks how many devices are here.
const TELL_ROUNDS: u32 = 5;
/// A gateway may be started before its brokers.
const STARTING: Duration = Duration::from_secs(20);

/// Runs until the task is dropped.
pub(crate) async fn run(core: Arc<Core>) {
    let mut health = Health::default();
    let (started, mut has_begun, mut lacks_placement) = (Instant::now(), false, false);
    let mut told_devices = 0;
    for round in 0..u32::MAX {
        if round.is_multiple_of(TELL_ROUNDS) {
            let devices = core.metrics.connections.get() as u32;
            if std::mem::replace(&mut told_devices, devices) != devices {
                core.gossip.change_card(|card| card.connections = devices);
            }
            core.metrics.gossip_nodes.set(core.gossip.nodes().iter().filter(|node| node.is_up).count() as i64);
            core.metrics.gossip_users.set(core.gossip.users() as i64);
            core.metrics.gossip_stalled_links.set(core.gossip.stalled_links() as i64);
        }
        has_begun |= core.links.up() > 0 || started.elapsed() >= STARTING;
        if core.knows_placement() {
            if has_begun {
                look(&core, &mut health);
            }
        } else if has_begun && !std::mem::replace(&mut lacks_placement, true) {
            // Its lines to the brokers begin with it.
            tracing::warn!(
                target: NEWS,
                event = "placement_missing",
                "{}: no broker has told where the shards are",
                core.config.name
            );
        }
        tokio::time::sleep(EVERY).await;
    }
}

fn look(core: &Core, health: &mut Health) {
    let silent = core.links.brokers().into_iter().filter(|broker| !core.links.is_up(*broker));
    let news = health.look(core.now_ms(), silent, core.without_quorum());
    core.metrics.shards_without_quorum.set(health.lost_shards().len() as i64);
    core.lose(|shard| health.explain(shard, |broker| core.broker_name(broker)));
    core.links.uplinks.publish_faults(|broker| core.broker_name(broker));
    let away = health.silent(|broker| core.broker_name(broker));
    news.iter().for_each(|news| tell(core, news, &away));
}

fn tell(core: &Core, news: &News, away: &str) {
    let own = &core.config.name;
    match news {
        News::BrokerLost(broker) => {
            tracing::info!(target: NEWS, event = "broker_lost", "{own}: {} does not answer", core.broker_name(*broker))
        }
        News::BrokerFound(broker) => {
            tracing::info!(target: NEWS, event = "broker_found", "{own}: {} answers again", core.broker_name(*broker))
        }
        News::QuorumLost(shards) => {
            let shards = in_short(shards);
            tracing::warn!(
                target: NEWS,
                event = "quorum_lost",
                "{own}: shards without a quorum: {shards}; no answer from {away}"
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
        // A gateway leads nothing and keeps nothing.
        News::Leads(..) | News::DiskLow(_) | News::DiskFine(_) => {}
    }
}
