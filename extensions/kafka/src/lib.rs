//! Writes an app's feed to a Kafka topic. A position is saved only when Kafka has acknowledged all entries before it, so a
//! missing topic or a dead cluster makes the sink lag and loses nothing.

#![forbid(unsafe_code)]

mod producer;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Weak},
    time::Duration,
};

use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use prometheus_client::{metrics::counter::Counter, registry::Registry};
use stentor_engine::webhook::{kafka::CONSUMER, passes};
use stentor_gateway::extension::Extension;
use stentor_proto::{
    ids::AppId,
    internal::{FeedItem, Integrations},
    reason::Reason,
    v1::{KafkaSink, Refusal},
};
use stentor_webhooks::export::Report;
use stentor_worker::{Consumer, ShardFeed};
use tokio::time::sleep;

use self::producer::Producer;

/// The Kafka sink.
pub const EXTENSION: Extension = Extension {
    name: "kafka",
    start: |setup| {
        setup.add_consumer("kafka", Kafka::new);
        Ok(())
    },
};

const READ_ENTRIES: u32 = 500;
/// The first and the longest wait after a failure, in ms.
const RETRY_MS: (u64, u64) = (250, 10_000);

#[derive(Clone, Default)]
struct Metrics {
    records: Counter,
    truncated: Counter,
    failures: Counter,
    expirations: Counter,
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
            ("kafka_truncated", "Records that were too large, and lost their content", &metrics.truncated),
            ("kafka_failures", "Attempts to write to Kafka that failed", &metrics.failures),
            ("kafka_feed_expired", "Times that a sink was behind the feed's retention", &metrics.expirations),
        ] {
            registry.register(name, help, counter.clone());
        }
        Self { metrics, producers: Mutex::default() }
    }

    /// The producer that the app's shards share. New settings get a new one.
    fn producer(&self, feed: &ShardFeed, sink: &KafkaSink) -> Arc<Producer> {
        let mut all = self.producers.lock();
        if let Some(known) = all.get(feed.app()).and_then(Weak::upgrade).filter(|known| known.sink == *sink) {
            return known;
        }
        let new =
            Arc::new(Producer::new(sink.clone(), feed.cluster().services().outbound.clone(), self.metrics.clone()));
        all.retain(|_, producer| producer.strong_count() > 0);
        all.insert(feed.app().clone(), Arc::downgrade(&new));
        new
    }

    async fn consume(self: Arc<Self>, mut feed: ShardFeed) -> Result<(), Refusal> {
        let (mut report, progress, cluster) = (Report::load(&feed).await?, feed.progress(), feed.cluster().clone());
        // After a split, the failing conversations can all be in the other half. The next attempt counts them again.
        report.status().failing_conversations = 0;
        // Positions that Kafka has, beyond the last complete batch. A retry leaves them out.
        let mut written = BTreeSet::new();
        let (mut wait_ms, mut producer) = (RETRY_MS.0, None);
        // The text is removed later, since the settings can change while the read waits.
        feed.with_content(true);
        feed.stop_when_idle(|_| true);
        loop {
            report.save(&progress);
            let start = feed.position();
            let items = match feed.next(READ_ENTRIES).await {
                Err(refusal) if refusal.reason == Reason::FeedExpired.code() => {
                    feed.skip_expired(&self.metrics.expirations).await?;
                    report.status().expired_ms = cluster.host().wall_ms();
                    progress.done(feed.position());
                    continue;
                }
                read => read?,
            };
            let integrations = cluster.integrations(feed.app());
            let Some(sink) = &integrations.kafka else { return Ok(()) };
            let wanted = wanted(items, sink, &written);
            let conversations = wanted.iter().map(|(_, entry)| &entry.conversation).collect::<BTreeSet<_>>().len();
            let result = Box::pin(producer.insert(self.producer(&feed, sink)).write(wanted, &mut written)).await;
            let now_ms = cluster.host().wall_ms();
            let Err(error) = result else {
                written.retain(|&position| position > feed.position());
                progress.done(feed.position());
                let status = report.status();
                status.failing_conversations = 0;
                if conversations > 0 {
                    status.last_success_ms = now_ms;
                }
                wait_ms = RETRY_MS.0;
                continue;
            };
            self.metrics.failures.inc();
            report.note_error(now_ms, &error);
            report.status().failing_conversations = conversations as u32;
            report.save(&progress);
            sleep(Duration::from_millis(wait_ms / 2 + cluster.host().random::<u64>() % (wait_ms / 2))).await;
            wait_ms = (wait_ms * 2).min(RETRY_MS.1);
            // Reading again keeps out the text that was deleted meanwhile.
            feed.seek(start);
        }
    }
}

fn wanted(items: Vec<FeedItem>, sink: &KafkaSink, written: &BTreeSet<u64>) -> Vec<producer::Item> {
    let filter = sink.filter.clone().unwrap_or_default();
    let entries = items.into_iter().filter_map(|item| Some((item.position, item.entry?)));
    entries.filter(|(position, entry)| !written.contains(position) && passes(&filter, entry)).collect()
}

impl Consumer for Kafka {
    fn names(&self, _: &AppId, integrations: &Integrations) -> Vec<String> {
        integrations.kafka.iter().map(|_| CONSUMER.to_owned()).collect()
    }

    fn run(self: Arc<Self>, feed: ShardFeed) -> BoxFuture<'static, Result<(), Refusal>> {
        Box::pin(self.consume(feed))
    }
}
