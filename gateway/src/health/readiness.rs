//! Keeps the readiness of a gateway or worker true. While `stentor_control::health::cut_off` says so, the node is not ready
//! and leaves its devices and consumers to the others.

use std::{sync::Arc, time::Duration};

use stentor_api::Health;
use stentor_control::health::{NEWS, cut_off::CutOff};
use stentor_transport::probes::Probes;

use crate::{core::Core, wait_ready};

/// Between two checks.
const INTERVAL: Duration = Duration::from_millis(250);
/// While all brokers are reachable, only every so many checks read the other nodes' cards.
const IDLE_CHECKS: u64 = 8;

/// Runs until the node drains. A worker has no gRPC health service.
pub(crate) async fn run(core: Arc<Core>, probes: Probes, health: Option<Health>) {
    tokio::select! {
        biased;
        () = core.drained() => {}
        () = follow(&core, &probes, health.as_ref()) => {}
    }
    probes.set_ready(false);
    if let Some(health) = health {
        health.stop().await;
    }
}

async fn set_ready(probes: &Probes, health: Option<&Health>, is_ready: bool) {
    probes.set_ready(is_ready);
    if let Some(health) = health {
        health.set(is_ready).await;
    }
}

async fn follow(core: &Core, probes: &Probes, health: Option<&Health>) {
    set_ready(probes, health, false).await;
    wait_ready(core).await;
    tracing::info!(target: NEWS, event = "ready", cluster = core.cluster_id(), "{} is ready", core.config.name);
    set_ready(probes, health, true).await;
    let (mut state, mut published) = (CutOff::default(), None);
    for check in 0..u64::MAX {
        tokio::time::sleep(INTERVAL).await;
        if published == Some((0, false)) && core.links.up() == core.brokers().len() && check % IDLE_CHECKS > 0 {
            continue;
        }
        let mut nodes = core.gossip.nodes().into_iter();
        let role = nodes.next().map(|own| own.card.role).unwrap_or_default();
        let peers: Vec<_> = nodes.filter(|node| node.is_up && node.card.role == role).map(|node| node.card).collect();
        let unreachable = core.without_quorum().len() as u32;
        let is_cut_off = state.update(core.now_ms(), (unreachable, core.shard_count() as u32), &peers);
        if published.replace((unreachable, is_cut_off)) == Some((unreachable, is_cut_off)) {
            continue;
        }
        core.gossip.change_card(|card| {
            card.unreachable_shards = Some(unreachable);
            card.draining = is_cut_off || *core.services.draining.borrow();
        });
        if core.links.uplinks.own(|own| std::mem::replace(&mut own.cut_off, is_cut_off)) != is_cut_off {
            set_ready(probes, health, !is_cut_off).await;
            core.send_devices_away(is_cut_off);
        }
    }
}

impl Core {
    /// Begins to shut down.
    pub(crate) fn drain(&self) {
        self.services.draining.send_replace(true);
        self.send_devices_away(true);
    }

    /// How long a device may take to leave.
    pub(crate) fn drain_ms(&self) -> u32 {
        let limit_ms = if *self.services.draining.borrow() { u32::MAX } else { stentor_flow::limits::CUT_OFF_DRAIN_MS };
        self.config.limits.drain_ms.min(limit_ms)
    }

    fn send_devices_away(&self, on: bool) {
        self.refuses_devices.send_modify(|refuses| *refuses = on || *self.services.draining.borrow());
        let sessions = self.places.read().everybody();
        sessions.iter().for_each(|session| session.wake());
    }
}
