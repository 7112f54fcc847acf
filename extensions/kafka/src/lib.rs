//! Writes an app's feed to a Kafka topic. A position is saved only when Kafka has acknowledged all entries before it, so a
//! missing topic or a dead cluster makes the sink lag and loses nothing.

#![forbid(unsafe_code)]

mod connection;
mod cursors;
mod layout;
mod pool;
mod producer;
mod records;
mod shard;

use std::{
    collections::BTreeMap,
    sync::{Arc, Weak},
};

use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use prometheus_client::{metrics::counter::Counter, registry::Registry};
use stentor_engine::integrations::webhook::kafka::CONSUMER;
use stentor_gateway::extension::Extension;
use stentor_proto::{
    ids::AppId,
    internal::Integrations,
    v1::{KafkaSink, Refusal},
};
use stentor_worker::{Consumer, ShardFeed};

use self::producer::Producer;

/// The Kafka sink.
pub const EXTENSION: Extension = Extension {
    name: "kafka",
    start: |setup| {
        setup.add_consumer("kafka", Kafka::new);
        Ok(())
    },
};

#[derive(Clone, Default)]
struct Metrics {
    records: Counter,
    truncated: Counter,
    failures: Counter,
    expirations: Counter,
    throttled: Counter,
}

/// The consumer for all Kafka sinks of one worker.
struct Kafka {
    metrics: Metrics,
    producers: Mutex<BTreeMap<AppId, Weak<Producer>>>,
}

impl Kafka {
    /// Registers the metrics.
    fn new(registry: &mut Registry) -> Self {
        let metrics = Metrics::default();
        for (name, help, counter) in [
            ("kafka_records", "Records that Kafka has acknowledged", &metrics.records),
            ("kafka_truncated", "Records that were too large or invalid, and lost their content", &metrics.truncated),
            ("kafka_failures", "Attempts to write to Kafka that failed", &metrics.failures),
            ("kafka_throttled", "Responses in which Kafka asked for a pause because of a quota", &metrics.throttled),
            ("kafka_feed_expired", "Times that a sink was behind the feed's retention", &metrics.expirations),
        ] {
            registry.register(name, help, counter.clone());
        }
        Self { metrics, producers: Mutex::default() }
    }

    /// The producer that the app's shards share. New settings get a new one.
    fn producer(&self, feed: &ShardFeed, sink: &KafkaSink) -> Arc<Producer> {
        let mut all = self.producers.lock();
        if let Some(known) = all.get(feed.app()).and_then(Weak::upgrade).filter(|known| known.sink() == sink) {
            return known;
        }
        let new =
            Arc::new(Producer::new(sink.clone(), feed.cluster().services().outbound.clone(), self.metrics.clone()));
        all.retain(|_, producer| producer.strong_count() > 0);
        all.insert(feed.app().clone(), Arc::downgrade(&new));
        new
    }
}

impl Consumer for Kafka {
    fn names(&self, _: &AppId, integrations: &Integrations) -> Vec<String> {
        integrations.kafka.iter().map(|_| CONSUMER.to_owned()).collect()
    }

    fn run(self: Arc<Self>, feed: ShardFeed) -> BoxFuture<'static, Result<(), Refusal>> {
        Box::pin(shard::run(self, feed))
    }
}
