//! Best-effort presence events. Every worker hears all changes by gossip, and the one that holds a user's shard sends them, so
//! a change is sent once however many gateways there are. Nothing is stored, and nothing is retried.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Weak},
};

use parking_lot::Mutex;
use prometheus_client::metrics::counter::Counter;
use ring::digest::{SHA256, digest};
use serde_json::json;
use stentor_api::Cluster;
use stentor_engine::{
    gossip::Seen,
    webhook::{OFFLINE, ONLINE, payload, wants_type},
};
use stentor_proto::ids::{AppId, ShardId};
use tokio::{sync::mpsc, task::JoinSet};

use super::{
    endpoint::{Config, Endpoint, Sent},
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

type Queues = Arc<Mutex<BTreeMap<ShardId, Vec<mpsc::Sender<Change>>>>>;

/// Follows the users of one app while a webhook wants it.
struct Tracker {
    queues: Queues,
    _task: JoinSet<()>,
}

/// The trackers of a worker, by app.
#[derive(Default)]
pub(super) struct Trackers(Mutex<BTreeMap<AppId, Weak<Tracker>>>);

impl Trackers {
    /// The changes of a shard's users. They come as long as the tracker is kept.
    fn subscribe(&self, endpoint: &Endpoint, shard: ShardId) -> (Arc<Tracker>, mpsc::Receiver<Change>) {
        let mut all = self.0.lock();
        all.retain(|_, tracker| tracker.strong_count() > 0);
        let tracker = all.get(&endpoint.app).and_then(Weak::upgrade).unwrap_or_else(|| {
            let (queues, mut task) = (Queues::default(), JoinSet::new());
            let dropped = endpoint.webhooks.metrics.presence_dropped.clone();
            task.spawn(track(endpoint.cluster.clone(), endpoint.app.clone(), queues.clone(), dropped));
            Arc::new(Tracker { queues, _task: task })
        });
        all.insert(endpoint.app.clone(), Arc::downgrade(&tracker));
        let (sender, receiver) = mpsc::channel(QUEUE);
        tracker.queues.lock().entry(shard).or_default().push(sender);
        (tracker, receiver)
    }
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

async fn track(cluster: Arc<dyn Cluster>, app: AppId, queues: Queues, dropped: Counter) {
    let mut online = Online { users: BTreeSet::new(), started_ms: cluster.host().wall_ms() };
    let mut watch = cluster.gossip().watch();
    watch.set_app(app.as_str());
    loop {
        for key in watch.changed().await {
            tokio::task::coop::consume_budget().await;
            let user = key.split_once('/').unwrap_or_default().1;
            let seen = cluster.gossip().see(app.as_str(), user).unwrap_or_default();
            let Some(change) = online.update(cluster.host().wall_ms(), user, &seen) else { continue };
            let mut queues = queues.lock();
            let Some(queues) = cluster.shard_of(&app, user).ok().and_then(|shard| queues.get_mut(&shard)) else {
                continue;
            };
            queues.retain(|queue| !queue.is_closed());
            dropped.inc_by(queues.iter().filter(|queue| queue.try_send(change.clone()).is_err()).count() as u64);
        }
    }
}

fn wants_presence(config: &Config) -> bool {
    [ONLINE, OFFLINE].into_iter().any(|type_name| wants_type(&config.filter, type_name))
}

/// Sends the changes of a shard's users, one after the other, while the webhook's filter selects them.
pub(super) async fn deliver(delivery: &Delivery, shard: ShardId) {
    let mut configs = delivery.config.subscribe();
    while configs.wait_for(|config| wants_presence(config)).await.is_ok() {
        let (_tracker, mut changes) = delivery.endpoint.webhooks.trackers.subscribe(&delivery.endpoint, shard);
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
