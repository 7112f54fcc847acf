//! Best-effort presence events. The worker that holds a shard follows its users at their homes and sends their changes, so a
//! change is sent once however many gateways there are. Nothing is stored, and nothing is retried.
//!
//! The tracker is a stream without a task or timer. It fills a queue, and makes the runtime start the run that sends it.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    ops::Range,
    sync::{Arc, Weak},
};

use futures_util::{
    FutureExt, StreamExt,
    stream::{self, BoxStream},
};
use parking_lot::Mutex;
use prometheus_client::metrics::counter::Counter;
use ring::digest::{SHA256, digest};
use serde_json::json;
use stentor_api::{Cluster, decisions::webhook::payload};
use stentor_engine::integrations::webhook::{OFFLINE, ONLINE, wants_type};
use stentor_gossip::{
    Watch,
    protocol::{Seen, slot_of},
};
use stentor_proto::{
    ids::{AppId, ShardId, Slot},
    internal::WebhookEndpoint,
};
use tokio::sync::Notify;

use super::{endpoint::Sent, shard::Delivery};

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

/// The app, the consumer's name and the shard.
type Key = (AppId, String, ShardId);

/// The queues that a tracker or a run uses.
#[derive(Default)]
pub(super) struct Queues(Mutex<BTreeMap<Key, Weak<Queue>>>);

impl Queues {
    pub(super) fn get(self: &Arc<Self>, app: &AppId, name: &str, shard: ShardId) -> Arc<Queue> {
        let (key, mut queues) = ((app.clone(), name.to_owned(), shard), self.0.lock());
        let known = queues.entry(key.clone()).or_default();
        if let Some(queue) = known.upgrade() {
            return queue;
        }
        let queue = Arc::new(Queue { all: self.clone(), key, changes: Mutex::default(), added: Notify::new() });
        *known = Arc::downgrade(&queue);
        queue
    }
}

/// The unsent changes of one webhook in one shard, including the one in flight.
pub(super) struct Queue {
    all: Arc<Queues>,
    key: Key,
    changes: Mutex<VecDeque<Change>>,
    added: Notify,
}

impl Queue {
    pub(super) fn is_empty(&self) -> bool {
        self.changes.lock().is_empty()
    }

    /// Returns false if the queue is full.
    fn push(&self, change: Change) -> bool {
        let mut changes = self.changes.lock();
        let has_room = changes.len() < QUEUE;
        if has_room {
            changes.push_back(change);
            self.added.notify_one();
        }
        has_room
    }
}

impl Drop for Queue {
    fn drop(&mut self) {
        let mut queues = self.all.0.lock();
        if queues.get(&self.key).is_some_and(|queue| queue.strong_count() == 0) {
            queues.remove(&self.key);
        }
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

fn slots_of(cluster: &dyn Cluster, shard: ShardId) -> Range<u16> {
    cluster.slots().shard_slots().into_iter().find(|(id, _)| *id == shard).map_or(0..0, |(_, slots)| slots)
}

struct Tracker {
    cluster: Arc<dyn Cluster>,
    queue: Arc<Queue>,
    dropped: Counter,
    online: Online,
    watch: Watch,
    slots: Range<u16>,
}

impl Tracker {
    /// Waits until a user comes online or goes offline, and queues the changes.
    async fn queue_next(&mut self) {
        let mut is_queued = false;
        while !is_queued {
            for key in self.watch.changed().await {
                tokio::task::coop::consume_budget().await;
                let Some(change) = self.change_of(&key) else { continue };
                is_queued = true;
                if !self.queue.push(change) {
                    self.dropped.inc();
                }
            }
        }
    }

    fn change_of(&mut self, key: &str) -> Option<Change> {
        let Self { cluster, queue, online, watch, slots, .. } = self;
        let ((app, _, shard), user) = (&queue.key, key.split_once('/').unwrap_or_default().1);
        if cluster.shard_of(app, user).is_ok_and(|of| of != *shard) {
            // The shard was split.
            if slots.contains(&slot_of(key).0) {
                *slots = slots_of(&**cluster, *shard);
                watch.follow(app.as_str(), slots.clone());
                online.users.retain(|user| slots.contains(&Slot::of(app.as_str(), user).0));
            }
            return None;
        }
        let seen = cluster.gossip().see(app.as_str(), user).unwrap_or_default();
        online.update(cluster.host().wall_ms(), user, &seen)
    }
}

/// Queues the changes of an app's users in a shard, from the first poll on. It yields after each batch.
pub(super) fn track(cluster: Arc<dyn Cluster>, queue: Arc<Queue>, dropped: Counter) -> BoxStream<'static, ()> {
    let started = async move {
        let online = Online { users: BTreeSet::new(), started_ms: cluster.host().wall_ms() };
        let (app, _, shard) = &queue.key;
        let (mut watch, slots) = (cluster.gossip().watch(), slots_of(&*cluster, *shard));
        watch.follow(app.as_str(), slots.clone());
        let tracker = Tracker { cluster, queue, dropped, online, watch, slots };
        stream::unfold(tracker, |mut tracker: Tracker| async move {
            tracker.queue_next().await;
            Some(((), tracker))
        })
    };
    started.flatten_stream().boxed()
}

pub(super) fn wants_presence(webhook: &WebhookEndpoint) -> bool {
    let filter = webhook.settings.as_ref().and_then(|settings| settings.filter.as_ref());
    filter.is_some_and(|filter| wants_type(filter, ONLINE) || wants_type(filter, OFFLINE))
}

/// Sends the queued changes in order, until the future is dropped.
pub(super) async fn deliver(delivery: &Delivery, queue: &Queue) {
    loop {
        let next = queue.changes.lock().front().cloned();
        if let Some(change) = next {
            Box::pin(send(delivery, change)).await;
            queue.changes.lock().pop_front();
        } else {
            queue.changes.lock().shrink_to_fit();
            queue.added.notified().await;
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
    use stentor_gossip::protocol::Device;
    use stentor_proto::v1::PresenceState;

    use super::*;

    #[test]
    fn a_queue_is_shared_bounded_and_removed_with_its_last_user() {
        let (queues, app) = (Arc::new(Queues::default()), AppId::new("a").unwrap());
        let get = |shard| queues.get(&app, "webhook:1", ShardId(shard));
        let (queue, change) = (get(1), Change { type_name: ONLINE, user: "ann".into(), time_ms: 1 });
        assert_eq!((0..=QUEUE).filter(|_| queue.push(change.clone())).count(), QUEUE);
        assert_eq!([1, 2].map(|shard| get(shard).is_empty()), [false, true]);
        drop(queue);
        assert!(queues.0.lock().is_empty());
    }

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
