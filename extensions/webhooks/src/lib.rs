//! Delivers an app's feed to its webhooks. `stentor_engine::webhook` decides; this crate reads, sends and waits.

#![forbid(unsafe_code)]

mod endpoint;
pub mod export;
mod metrics;
mod presence;
mod shard;

use std::sync::Arc;

use futures_util::future::BoxFuture;
use prometheus_client::registry::Registry;
use stentor_engine::webhook::consumer_name;
use stentor_gateway::extension::Extension;
use stentor_proto::{
    ids::AppId,
    internal::{FeedConsumerRow, Integrations},
    v1::Refusal,
};
use stentor_worker::{Consumer, ShardFeed};

use self::{
    endpoint::{Config, Endpoints},
    metrics::Metrics,
};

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
}

impl Webhooks {
    /// Registers the metrics.
    fn new(registry: &mut Registry) -> Self {
        Self { metrics: Metrics::new(registry), endpoints: Endpoints::new() }
    }
}

impl Consumer for Webhooks {
    fn names(&self, _: &AppId, integrations: &Integrations) -> Vec<String> {
        integrations.webhooks.iter().map(|endpoint| consumer_name(&endpoint.id)).collect()
    }

    fn has_work(&self, stored: &FeedConsumerRow, integrations: &Integrations) -> bool {
        let webhook = integrations.webhooks.iter().find(|endpoint| consumer_name(&endpoint.id) == stored.name);
        // One note is the status. Backlogs, replays and dead letters are never saved without it.
        stored.notes > 1 || presence::wants_presence(&Config::new(webhook))
    }

    fn run(self: Arc<Self>, feed: ShardFeed) -> BoxFuture<'static, Result<(), Refusal>> {
        Box::pin(shard::run(self, feed))
    }
}
