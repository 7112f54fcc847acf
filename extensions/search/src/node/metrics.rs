//! The metrics of a node that has the search index.

use prometheus_client::{
    metrics::{
        counter::Counter,
        gauge::Gauge,
        histogram::{Histogram, exponential_buckets},
    },
    registry::Registry,
};

pub(super) struct Metrics {
    pub(super) available: Gauge,
    pub(super) building_shards: Gauge,
    pub(super) documents: Gauge,
    pub(super) unpurged_documents: Gauge,
    pub(super) index_bytes: Gauge,
    pub(super) indexed: Counter,
    pub(super) rebuilds: Counter,
    pub(super) dropped_hits: Counter,
    pub(super) skipped_ranges: Counter,
    pub(super) query_seconds: Histogram,
}

impl Metrics {
    /// `registry` has the prefix `stentor_worker`.
    pub(super) fn register(registry: &mut Registry) -> Self {
        let registry = registry.sub_registry_with_prefix("search");
        let [available, building_shards, documents, unpurged_documents, index_bytes] = [
            ("available", "1 while the search index can be used"),
            ("building_shards", "Shards whose history is being indexed, once per app"),
            ("documents", "Messages in the index, and records of deleted ones"),
            ("unpurged_documents", "Deleted or replaced messages whose words are still on disk"),
            ("index_bytes", "The size of the index on disk"),
        ]
        .map(|(name, help)| {
            let gauge: Gauge = Gauge::default();
            registry.register(name, help, gauge.clone());
            gauge
        });
        let [indexed, rebuilds, dropped_hits, skipped_ranges] = [
            ("indexed", "Messages written to the index"),
            ("rebuilds", "Times that this node has emptied an app's part of the index to build it from history"),
            ("dropped_hits", "Hits of the index that the caller could not read, or that no longer matched"),
            ("skipped_ranges", "Ranges of damaged conversations that the indexer has skipped"),
        ]
        .map(|(name, help)| {
            let counter: Counter = Counter::default();
            registry.register(name, help, counter.clone());
            counter
        });
        let query_seconds = Histogram::new(exponential_buckets(0.002, 2.0, 12));
        registry.register("query_seconds", "The time of a search, with the brokers' reads", query_seconds.clone());
        Self {
            available,
            building_shards,
            documents,
            unpurged_documents,
            index_bytes,
            indexed,
            rebuilds,
            dropped_hits,
            skipped_ranges,
            query_seconds,
        }
    }
}
