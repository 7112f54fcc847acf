//! What all parts of one app's push consumer use: the cluster, the metrics, badges, and retries of reads.

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    time::Duration,
};

use parking_lot::Mutex;
use prometheus_client::{
    metrics::{counter::Counter, family::Family, gauge::Gauge},
    registry::Registry,
};
use stentor_api::{Cluster, Handlers};
use stentor_proto::{
    ids::{AppId, ShardId, UserId, id_hash},
    internal::Integrations,
    reason::Reason,
    v1::Refusal,
};
use stentor_transport::token::Claims;
use tokio::{sync::Semaphore, time::timeout};

use stentor_worker::retried;

use super::suppressed::SuppressedCache;

/// How long a count may take: before a notification, which otherwise goes without a badge, and in a recount.
const COUNT_TIMEOUT: Duration = Duration::from_secs(2);
const RECOUNT_TIMEOUT: Duration = Duration::from_secs(10);
const COUNTS_AT_ONCE: usize = 32;
/// After a count has timed out, notifications wait for none for this long.
const COUNT_PAUSE_MS: u64 = 5_000;
const CACHED_USER_IDS: usize = 65_536;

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
        let help = "Reads that have failed, each of which delays notifications";
        registry.register("push_read_failures", help, metrics.read_failures.clone());
        metrics
    }
}

/// Bounds the counting of badges, each of which is a pass over a user's list.
pub(super) struct Counts {
    first: Semaphore,
    again: Semaphore,
    paused_until_ms: AtomicU64,
}

impl Default for Counts {
    fn default() -> Self {
        Self {
            first: Semaphore::new(COUNTS_AT_ONCE),
            again: Semaphore::new(COUNTS_AT_ONCE),
            paused_until_ms: AtomicU64::new(0),
        }
    }
}

pub(super) struct App {
    pub(super) id: AppId,
    pub(super) cluster: Arc<dyn Cluster>,
    pub(super) handlers: Handlers,
    pub(super) sender: Arc<crate::Sender>,
    pub(super) metrics: Metrics,
    pub(super) suppressed: Arc<SuppressedCache>,
    pub(super) counts: Counts,
    /// The shards in which a read of users has timed out.
    pub(super) failing_until_ms: Mutex<BTreeMap<Option<ShardId>, u64>>,
    /// A cache by [`id_hash`], which is all that jobs have.
    pub(super) user_ids: Mutex<BTreeMap<u64, String>>,
}

impl App {
    pub(super) fn now_ms(&self) -> u64 {
        self.cluster.time_ms()
    }

    pub(super) fn integrations(&self) -> Arc<Integrations> {
        self.cluster.integrations(&self.id)
    }

    pub(super) fn delay_ms(&self) -> u64 {
        stentor_engine::integrations::push::delay_ms(&self.integrations()).into()
    }

    pub(super) fn remember_user(&self, user: &str) {
        let mut cached = self.user_ids.lock();
        if cached.len() >= CACHED_USER_IDS {
            cached.clear();
        }
        cached.entry(id_hash(self.id.as_str(), user)).or_insert_with(|| user.to_owned());
    }

    /// The user of a job; empty after an erasure.
    pub(super) async fn find_user(&self, hash: u64) -> Option<String> {
        let cached = self.user_ids.lock().get(&hash).cloned();
        if cached.is_some() {
            return cached;
        }
        let user = self.read(RECOUNT_TIMEOUT, || self.handlers.push_find_user(&self.id, hash)).await?;
        self.remember_user(&user);
        Some(user)
    }

    /// The badge for a notification that is about to be sent.
    pub(super) async fn badge(&self, user: &str) -> Option<u32> {
        if self.now_ms() < self.counts.paused_until_ms.load(Relaxed) {
            return None;
        }
        let counted = timeout(COUNT_TIMEOUT, self.count(user, &self.counts.first)).await;
        counted.inspect_err(|_| self.counts.paused_until_ms.store(self.now_ms() + COUNT_PAUSE_MS, Relaxed)).ok()?
    }

    pub(super) async fn recount(&self, user: &str) -> Option<u32> {
        timeout(RECOUNT_TIMEOUT, self.count(user, &self.counts.again)).await.ok()?
    }

    async fn count(&self, user: &str, permits: &Semaphore) -> Option<u32> {
        let _permit = permits.acquire().await.ok()?;
        let claims =
            Claims { app: self.id.clone(), user: UserId::new(user).ok()?, device: None, admin: false, expires_s: 0 };
        Box::pin(self.handlers.count_unread_conversations(&claims)).await.ok()
    }

    /// Repeats a read while its shard is unavailable; `None` if it has failed. A conversation that is gone reads as empty.
    pub(super) async fn read<T: Default, F>(&self, limit: Duration, read: impl Fn() -> F) -> Option<T>
    where
        F: Future<Output = Result<T, Refusal>>,
    {
        let refusal = match timeout(limit, retried(read)).await {
            Ok(Ok(found)) => return Some(found),
            Ok(Err(refusal)) if refusal.reason == Reason::UnknownConversation.code() => return Some(T::default()),
            Ok(Err(refusal)) => refusal,
            Err(_) => Reason::Unavailable.refusal(),
        };
        self.metrics.read_failures.inc();
        tracing::debug!(app = %self.id, reason = refusal.reason, "a read for push notifications has failed");
        None
    }
}
