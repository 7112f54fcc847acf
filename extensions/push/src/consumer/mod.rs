//! The consumer `push` (docs/features/push.md). `shard` follows one feed, `jobs` finds whom a job concerns, `decide` reads what
//! the decisions need, and `dispatch` calls the push services for all shards of an app. `rtc` rings devices for calls.

mod app;
mod decide;
mod dispatch;
mod jobs;
mod notice;
mod rtc;
mod shard;
mod suppressed;

use std::{
    collections::BTreeMap,
    sync::{Arc, Weak},
};

use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use prometheus_client::registry::Registry;
use stentor_engine::integrations::push::{CONSUMER, is_active};
use stentor_proto::{
    ids::AppId,
    internal::{FeedConsumerRow, Integrations},
    v1::Refusal,
};
use stentor_worker::{Consumer, ShardFeed};

use self::{
    app::{App, Counts, Metrics},
    dispatch::Dispatcher,
    suppressed::SuppressedCache,
};
use crate::Sender;

/// Sends push notifications for the apps that have tokens.
pub(crate) struct Push {
    sender: Arc<Sender>,
    metrics: Metrics,
    /// It outlives the dispatchers, which stop when their app is idle.
    suppressed: Arc<SuppressedCache>,
    /// An app's dispatcher lives while this node consumes one of the app's shards.
    dispatchers: Mutex<BTreeMap<AppId, Weak<Dispatcher>>>,
}

impl Push {
    /// `registry` has the prefix `stentor_worker`.
    pub(crate) fn new(sender: Arc<Sender>, registry: &mut Registry) -> Self {
        Self { sender, metrics: Metrics::new(registry), suppressed: Arc::default(), dispatchers: Mutex::default() }
    }

    fn dispatcher(&self, feed: &ShardFeed) -> Arc<Dispatcher> {
        let mut all = self.dispatchers.lock();
        all.retain(|_, dispatcher| dispatcher.strong_count() > 0);
        if let Some(running) = all.get(feed.app()).and_then(Weak::upgrade).filter(|it| !it.queue.is_closed()) {
            return running;
        }
        let (cluster, handlers) = (feed.cluster().clone(), feed.handlers().clone());
        let app = App {
            id: feed.app().clone(),
            cluster,
            handlers,
            sender: self.sender.clone(),
            metrics: self.metrics.clone(),
            suppressed: self.suppressed.clone(),
            counts: Counts::default(),
            failing_until_ms: Mutex::default(),
            user_ids: Mutex::default(),
        };
        let dispatcher = Arc::new(Dispatcher::start(Arc::new(app)));
        all.insert(feed.app().clone(), Arc::downgrade(&dispatcher));
        dispatcher
    }
}

impl Consumer for Push {
    fn names(&self, _: &AppId, integrations: &Integrations) -> Vec<String> {
        if is_active(integrations) { vec![CONSUMER.into()] } else { Vec::new() }
    }

    fn has_work(&self, stored: &FeedConsumerRow) -> bool {
        stored.notes > 0
    }

    fn run(self: Arc<Self>, feed: ShardFeed) -> BoxFuture<'static, Result<(), Refusal>> {
        Box::pin(async move { shard::run(self.dispatcher(&feed), feed).await })
    }
}
