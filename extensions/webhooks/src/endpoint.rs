//! One webhook as all its shards on this worker share it: the limits on requests, and the sending of one request.

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering::Relaxed},
    },
    time::Duration,
};

use parking_lot::Mutex;
use prometheus_client::metrics::gauge::Gauge;
use stentor_api::Cluster;
use stentor_engine::integrations::webhook::settings::signing_secrets;
use stentor_proto::{
    ids::AppId,
    internal::WebhookEndpoint,
    v1::{DeliveryFilter, WebhookSettings},
};
use stentor_transport::{outbound::Request, webhook::headers};
use stentor_worker::{
    decisions::{Failure, Health},
    judge_attempt,
};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::{Webhooks, metrics::Labels};
use crate::decisions::MAX_FAILING;

/// Requests of one worker to fast receivers, and as many to slow ones. Each webhook also has one of its own.
const POOL_REQUESTS: usize = 256;
/// A receiver is slow if its last request took this long, in ms.
const SLOW_MS: u64 = 1_000;

/// A webhook's stored settings.
#[derive(Debug, Default, PartialEq)]
pub(super) struct Config {
    pub(super) stored: WebhookEndpoint,
    pub(super) settings: WebhookSettings,
    pub(super) filter: DeliveryFilter,
}

impl Config {
    /// A webhook that was removed counts as paused until the runtime stops it.
    pub(super) fn new(stored: Option<&WebhookEndpoint>) -> Self {
        let stored = stored.cloned().unwrap_or_else(|| WebhookEndpoint { paused: true, ..Default::default() });
        let settings = stored.settings.clone().unwrap_or_default();
        Self { filter: settings.filter.clone().unwrap_or_default(), settings, stored }
    }
}

/// The webhooks that have a shard on this worker.
pub(super) struct Endpoints {
    /// Each with the number of its handles.
    all: Mutex<BTreeMap<Labels, (usize, Arc<Shared>)>>,
    /// For fast receivers, and for slow ones.
    pools: [Arc<Semaphore>; 2],
}

impl Endpoints {
    pub(super) fn new() -> Self {
        Self { all: Mutex::default(), pools: [POOL_REQUESTS; 2].map(|size| Arc::new(Semaphore::new(size))) }
    }
}

struct Shared {
    /// `max_in_flight`, and a semaphore of that size.
    requests: Mutex<(u32, Arc<Semaphore>)>,
    own_request: Arc<Semaphore>,
    is_slow: AtomicBool,
    gauges: [Gauge; 4],
    /// The conversations whose backlog waits for a retry. It is not exported.
    blocked: Gauge,
    /// The `resumed_ms` at which the receiver answered 410.
    gone_at_resume: Mutex<Option<u64>>,
    /// A 429 has asked for no requests before this time.
    hold_until_ms: AtomicU64,
    health: Health,
}

/// The result of a request.
pub(super) enum Sent {
    Delivered,
    Failed(Failure),
    /// The status was 410.
    Gone,
}

/// Allows one request.
pub(super) type Permit = [Option<OwnedSemaphorePermit>; 2];

/// One shard's handle on a webhook.
pub(super) struct Endpoint {
    pub(super) webhooks: Arc<Webhooks>,
    pub(super) cluster: Arc<dyn Cluster>,
    pub(super) app: AppId,
    pub(super) id: String,
    labels: Labels,
    shared: Arc<Shared>,
    /// This shard's part of the gauges.
    published: Mutex<[usize; 6]>,
}

impl Endpoint {
    pub(super) fn new(webhooks: Arc<Webhooks>, cluster: Arc<dyn Cluster>, app: AppId, id: String) -> Self {
        let labels = [("app", app.to_string()), ("webhook", id.clone())];
        let new = || Shared {
            requests: Mutex::new((0, Arc::new(Semaphore::new(0)))),
            own_request: Arc::new(Semaphore::new(1)),
            is_slow: AtomicBool::new(false),
            gauges: webhooks.metrics.gauges.each_ref().map(|family| family.get_or_create(&labels).clone()),
            blocked: Gauge::default(),
            gone_at_resume: Mutex::default(),
            hold_until_ms: AtomicU64::new(0),
            health: Health::default(),
        };
        let shared = {
            let mut all = webhooks.endpoints.all.lock();
            let (handles, shared) = all.entry(labels.clone()).or_insert_with(|| (0, Arc::new(new())));
            *handles += 1;
            shared.clone()
        };
        Self { webhooks, cluster, app, id, labels, shared, published: Mutex::default() }
    }

    pub(super) fn now_ms(&self) -> u64 {
        self.cluster.time_ms()
    }

    /// Sets this shard's part of the webhook's gauges, of its blocked conversations, and of the late shards.
    pub(super) fn publish(&self, values: [usize; 6]) {
        let old = std::mem::replace(&mut *self.published.lock(), values);
        let gauges = self.shared.gauges.iter().chain([&self.shared.blocked, &self.webhooks.metrics.late_shards]);
        for ((gauge, new), old) in gauges.zip(values).zip(old) {
            gauge.inc_by(new as i64 - old as i64);
        }
    }

    pub(super) fn has_too_many_failures(&self) -> bool {
        self.shared.blocked.get() >= MAX_FAILING as i64
    }

    pub(super) fn gone_at_resume(&self) -> Option<u64> {
        *self.shared.gone_at_resume.lock()
    }

    /// Returns whether this is news.
    pub(super) fn mark_gone(&self, resumed_ms: Option<u64>) -> bool {
        let mut gone = self.shared.gone_at_resume.lock();
        let is_news = resumed_ms > *gone;
        *gone = resumed_ms.max(*gone);
        is_news
    }

    /// Neither paused nor disabled.
    pub(super) fn is_active(&self, config: &Config) -> bool {
        !config.stored.paused && self.gone_at_resume() < Some(config.stored.resumed_ms)
    }

    pub(super) fn hold_until_ms(&self) -> u64 {
        self.shared.hold_until_ms.load(Relaxed)
    }

    pub(super) fn health(&self) -> Health {
        self.shared.health.clone()
    }

    pub(super) fn end_hold(&self) {
        self.shared.hold_until_ms.store(0, Relaxed);
    }

    /// Waits until the webhook and the worker have room for a request.
    pub(super) async fn permit(&self, config: &Config) -> Permit {
        let requests = {
            let (mut requests, limit) = (self.shared.requests.lock(), config.settings.max_in_flight().max(1));
            if requests.0 != limit {
                *requests = (limit, Arc::new(Semaphore::new(limit as usize)));
            }
            requests.1.clone()
        };
        let of_webhook = requests.acquire_owned().await;
        let pool = self.webhooks.endpoints.pools[usize::from(self.shared.is_slow.load(Relaxed))].clone();
        let of_worker = tokio::select! {
            biased;
            own = self.shared.own_request.clone().acquire_owned() => own,
            shared = pool.acquire_owned() => shared,
        };
        [of_webhook.ok(), of_worker.ok()]
    }

    /// Signs and sends one attempt.
    pub(super) async fn send(&self, config: &Config, id: &str, body: String) -> Sent {
        let now_ms = self.now_ms();
        let headers = headers(id, now_ms, body.as_bytes(), &signing_secrets(&config.stored, now_ms));
        let timeout = Duration::from_millis(config.settings.timeout_ms().into());
        let request = Request { timeout, ..Request::post(config.settings.url(), headers, body) };
        let sent = Box::pin(self.cluster.services().outbound.send(request)).await;
        let (status, ended_ms) = (sent.as_ref().ok().map(|response| response.status), self.now_ms());
        let (result, sent) = match judge_attempt(sent, ended_ms) {
            (result, Ok(_)) => (result, Sent::Delivered),
            _ if status == Some(410) => {
                if self.mark_gone(Some(config.stored.resumed_ms)) {
                    let (app, webhook) = (self.app.as_str(), self.id.as_str());
                    tracing::warn!(event = "webhook_disabled", app, webhook, "the receiver answered 410");
                }
                ("gone", Sent::Gone)
            }
            (result, Err(failure)) => {
                if status == Some(429) {
                    self.shared.hold_until_ms.fetch_max(ended_ms + failure.retry_after_ms, Relaxed);
                }
                (result, Sent::Failed(failure))
            }
        };
        self.shared.is_slow.store(ended_ms >= now_ms + SLOW_MS, Relaxed);
        self.webhooks.metrics.count_request(result);
        sent
    }
}

impl Drop for Endpoint {
    fn drop(&mut self) {
        self.publish([0; 6]);
        let mut all = self.webhooks.endpoints.all.lock();
        let Some((handles, _)) = all.get_mut(&self.labels) else { return };
        *handles -= 1;
        if *handles == 0 {
            all.remove(&self.labels);
            for family in &self.webhooks.metrics.gauges {
                family.remove(&self.labels);
            }
        }
    }
}
