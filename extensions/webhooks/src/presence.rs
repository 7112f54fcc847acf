//! Best-effort presence events. The worker that holds a shard follows its users at their homes and sends their changes, so a
//! change is sent once however many gateways there are. Nothing is stored, and nothing is retried.

use std::{collections::BTreeSet, ops::Range, sync::Arc};

use prometheus_client::metrics::counter::Counter;
use ring::digest::{SHA256, digest};
use serde_json::json;
use stentor_api::Cluster;
use stentor_engine::{
    gossip::{Seen, slot_of},
    webhook::{OFFLINE, ONLINE, payload, wants_type},
};
use stentor_proto::ids::{AppId, ShardId, Slot};
use tokio::{sync::mpsc, task::JoinSet};

use super::{
    endpoint::{Config, Sent},
    shard::Delivery,
};

/// Changes that wait per webhook and shard. More are dropped.
const QUEUE: usize = 256;
/// For this long after its start a tracker may still be learning of old connections, in ms.
const WARM_UP_MS: u64 = 10_000;

#[derive(Debug, Clone, PartialEq)]
struct Change {
    type_name: &'static str,
    user: String,
    time_ms: u64,
}

/// The users who are online.
struct Online {
    users: BTreeSet<Box<str>>,
    started_ms: u64,
}

impl Online {
    /// What a user's current state changes. Further devices change nothing.
    fn update(&mut self, now_ms: u64, user: &str, seen: &Seen) -> Option<Change> {
        let change = |type_name, time_ms| Change { type_name, user: user.to_owned(), time_ms };
        match seen.devices.iter().filter(|device| device.is_here()).map(|device| device.since_ms).min() {
            Some(since_ms) => {
                let is_old = since_ms < self.started_ms && now_ms < self.started_ms + WARM_UP_MS;
                // After a partition the connection is older than the offline event, whose id must not be repeated.
                let time_ms = if since_ms + WARM_UP_MS < now_ms { now_ms } else { since_ms };
                (self.users.insert(user.into()) && !is_old).then(|| change(ONLINE, time_ms))
            }
            None => {
                let time_ms = Some(seen.last_seen_ms()).filter(|&ms| ms > 0).unwrap_or(now_ms);
                self.users.remove(user).then(|| change(OFFLINE, time_ms))
            }
        }
    }
}

fn slots_of(cluster: &dyn Cluster, shard: ShardId) -> Range<u16> {
    cluster.slots().shard_slots().into_iter().find(|(id, _)| *id == shard).map_or(0..0, |(_, slots)| slots)
}

/// Queues the changes of an app's users in a shard.
async fn track(cluster: Arc<dyn Cluster>, app: AppId, shard: ShardId, queue: mpsc::Sender<Change>, dropped: Counter) {
    let mut online = Online { users: BTreeSet::new(), started_ms: cluster.host().wall_ms() };
    let (mut watch, mut slots) = (cluster.gossip().watch(), slots_of(&*cluster, shard));
    watch.follow(app.as_str(), slots.clone());
    loop {
        for key in watch.changed().await {
            tokio::task::coop::consume_budget().await;
            let user = key.split_once('/').unwrap_or_default().1;
            if cluster.shard_of(&app, user).is_ok_and(|of| of != shard) {
                // The shard was split.
                if slots.contains(&slot_of(&key).0) {
                    slots = slots_of(&*cluster, shard);
                    watch.follow(app.as_str(), slots.clone());
                    online.users.retain(|user| slots.contains(&Slot::of(app.as_str(), user).0));
                }
                continue;
            }
            let seen = cluster.gossip().see(app.as_str(), user).unwrap_or_default();
            let Some(change) = online.update(cluster.host().wall_ms(), user, &seen) else { continue };
            if queue.try_send(change).is_err() {
                dropped.inc();
            }
        }
    }
}

pub(super) fn wants_presence(config: &Config) -> bool {
    [ONLINE, OFFLINE].into_iter().any(|type_name| wants_type(&config.filter, type_name))
}

/// Sends the changes of a shard's users, one after the other, while the webhook's filter selects them.
pub(super) async fn deliver(delivery: &Delivery, shard: ShardId) {
    let mut configs = delivery.config.subscribe();
    while configs.wait_for(|config| wants_presence(config)).await.is_ok() {
        let (endpoint, (queue, mut changes), mut tracker) = (&delivery.endpoint, mpsc::channel(QUEUE), JoinSet::new());
        let dropped = endpoint.webhooks.metrics.presence_dropped.clone();
        tracker.spawn(track(endpoint.cluster.clone(), endpoint.app.clone(), shard, queue, dropped));
        let sending = async {
            while let Some(change) = changes.recv().await {
                send(delivery, change).await;
            }
        };
        tokio::select! {
            biased;
            _ = async { configs.wait_for(|config| !wants_presence(config)).await.is_ok() } => {}
            () = sending => {}
        }
    }
}

async fn send(delivery: &Delivery, Change { type_name, user, time_ms }: Change) {
    let (endpoint, config) = (&delivery.endpoint, delivery.config());
    if !wants_type(&config.filter, type_name) || !endpoint.is_active(&config) {
        return;
    }
    let hash = digest(&SHA256, format!("{}/{user}/{type_name}/{time_ms}", endpoint.app).as_bytes());
    let id = hash.as_ref()[..16].iter().fold("presence_".to_owned(), |id, byte| format!("{id}{byte:02x}"));
    let data = json!({ "id": id, "app": endpoint.app.as_str(), "user": user }).to_string();
    let _permit = endpoint.permit(&config).await;
    let is_held = endpoint.hold_until_ms() > endpoint.now_ms();
    if is_held || !matches!(endpoint.send(&config, &id, payload(type_name, time_ms, &data)).await, Sent::Delivered) {
        endpoint.webhooks.metrics.presence_dropped.inc();
    }
}

#[cfg(test)]
mod tests {
    use stentor_engine::gossip::Device;
    use stentor_proto::v1::PresenceState;

    use super::*;

    #[test]
    fn only_the_first_and_the_last_device_change_presence() {
        let mut online = Online { users: BTreeSet::new(), started_ms: 100 };
        let mut update = |connected: &[u64]| {
            let device = |&since_ms: &u64| Device {
                id: since_ms,
                session_no: 1,
                since_ms,
                state: PresenceState::Online,
                seen_ms: 0,
            };
            let seen = Seen { devices: connected.iter().map(device).collect(), ..Seen::default() };
            online.update(500, "ann", &seen).map(|change| change.type_name)
        };
        assert_eq!(update(&[50]), None, "connected before the tracker began");
        assert_eq!([update(&[]), update(&[])], [Some(OFFLINE), None]);
        assert_eq!([update(&[200]), update(&[200, 300]), update(&[300])], [Some(ONLINE), None, None]);
    }
}
