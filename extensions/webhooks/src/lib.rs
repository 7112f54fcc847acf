//! Delivers an app's feed to its webhooks. `decisions` orders the requests; the rest reads, sends and waits.

#![forbid(unsafe_code)]

pub mod decisions;
mod endpoint;
pub mod export;
mod metrics;
mod presence;
mod shard;

use std::sync::Arc;

use futures_util::{future::BoxFuture, stream::BoxStream};
use prometheus_client::registry::Registry;
use stentor_api::{Cluster, decisions::webhook::consumer_name};
use stentor_gateway::extension::Extension;
use stentor_proto::{
    ids::{AppId, ShardId},
    internal::{FeedConsumerRow, Integrations},
    v1::Refusal,
};
use stentor_worker::{Consumer, ShardFeed};

use self::{endpoint::Endpoints, metrics::Metrics};

/// Signed deliveries of the feed.
pub const EXTENSION: Extension = Extension {
    name: "webhooks",
    start: |setup| {
        setup.add_consumer("webhook", Webhooks::new);
        Ok(())
    },
};

/// The consumer for all webhooks of one worker.
struct Webhooks {
    metrics: Metrics,
    endpoints: Endpoints,
    presence: Arc<presence::Queues>,
}

impl Webhooks {
    /// Registers the metrics.
    fn new(registry: &mut Registry) -> Self {
        Self { metrics: Metrics::new(registry), endpoints: Endpoints::new(), presence: Arc::default() }
    }
}

impl Consumer for Webhooks {
    fn names(&self, _: &AppId, integrations: &Integrations) -> Vec<String> {
        integrations.webhooks.iter().map(|endpoint| consumer_name(&endpoint.id)).collect()
    }

    fn has_work(&self, stored: &FeedConsumerRow) -> bool {
        // One note is the status. The others are never saved without it.
        stored.notes > 1
    }

    fn trigger(
        self: Arc<Self>,
        cluster: &Arc<dyn Cluster>,
        app: &AppId,
        name: &str,
        shard: ShardId,
        integrations: &Integrations,
    ) -> Option<BoxStream<'static, ()>> {
        integrations.webhooks.iter().find(|it| presence::wants_presence(it) && consumer_name(&it.id) == name)?;
        let queue = self.presence.get(app, name, shard);
        Some(presence::track(cluster.clone(), queue, self.metrics.presence_dropped.clone()))
    }

    fn run(self: Arc<Self>, feed: ShardFeed) -> BoxFuture<'static, Result<(), Refusal>> {
        Box::pin(shard::run(self, feed))
    }
}
