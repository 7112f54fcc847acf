//! What all parts of one app's push consumer use: the cluster, the metrics, and retries of reads.

use std::{sync::Arc, time::Duration};

use prometheus_client::{
    metrics::{counter::Counter, family::Family, gauge::Gauge},
    registry::Registry,
};
use stentor_api::{Cluster, Handlers};
use stentor_proto::{ids::AppId, internal::Integrations, reason::Reason, v1::Refusal};
use tokio::time::timeout;

use stentor_worker::retried;

type Counters<const N: usize> = Family<[(&'static str, &'static str); N], Counter>;

#[derive(Clone, Default)]
pub(super) struct Metrics {
    pub(super) attempts: Counters<2>,
    pub(super) skipped: Counters<1>,
    pub(super) waiting: Gauge,
    read_failures: Counter,
}

impl Metrics {
    pub(super) fn new(registry: &mut Registry) -> Self {
        let metrics = Self::default();
        registry.register(
            "push_attempts",
            "Attempts to notify a device, by provider and result",
            metrics.attempts.clone(),
        );
        registry.register("push_skipped", "Devices that were not notified, by reason", metrics.skipped.clone());
        registry.register("push_waiting", "Notifications that wait for a push service", metrics.waiting.clone());
        let help = "Reads that were given up, each of which loses notifications";
        registry.register("push_read_failures", help, metrics.read_failures.clone());
        metrics
    }
}

pub(super) struct App {
    pub(super) id: AppId,
    pub(super) cluster: Arc<dyn Cluster>,
    pub(super) handlers: Handlers,
    pub(super) sender: Arc<crate::Sender>,
    pub(super) metrics: Metrics,
}

impl App {
    pub(super) fn now_ms(&self) -> u64 {
        self.cluster.time_ms()
    }

    pub(super) fn integrations(&self) -> Arc<Integrations> {
        self.cluster.integrations(&self.id)
    }

    /// Repeats a read while its shard is unavailable. `None`: it was given up, or the conversation is gone.
    pub(super) async fn read<T, F>(&self, limit: Duration, read: impl Fn() -> F) -> Option<T>
    where
        F: Future<Output = Result<T, Refusal>>,
    {
        let refusal = match timeout(limit, retried(read)).await {
            Ok(Ok(found)) => return Some(found),
            Ok(Err(refusal)) => refusal,
            Err(_) => Reason::Unavailable.refusal(),
        };
        if refusal.reason != Reason::UnknownConversation.code() {
            self.metrics.read_failures.inc();
            tracing::debug!(app = %self.id, reason = refusal.reason, "a read for push notifications was given up");
        }
        None
    }
}
