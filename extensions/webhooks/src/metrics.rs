//! The metrics of webhooks. The series of one webhook exist only while it is not idle.

use prometheus_client::{
    metrics::{counter::Counter, family::Family, gauge::Gauge},
    registry::Registry,
};

/// The labels `app` and `webhook`.
pub(super) type Labels = [(&'static str, String); 2];

#[derive(Default)]
pub(super) struct Metrics {
    requests: Family<[(&'static str, &'static str); 1], Counter>,
    pub(super) given_up: Counter,
    pub(super) expirations: Counter,
    pub(super) presence_dropped: Counter,
    /// In the order of [`GAUGES`].
    pub(super) gauges: [Family<Labels, Gauge>; 4],
    pub(super) late_shards: Gauge,
}

const GAUGES: [(&str, &str); 4] = [
    ("webhook_failing_conversations", "Conversations whose last delivery failed"),
    ("webhook_pending_conversations", "Conversations with entries that are read, but not delivered"),
    ("webhook_dead_letters", "Stored dead letters"),
    ("webhook_deferred", "Refused entries, or runs of them, that are retried separately"),
];

impl Metrics {
    pub(super) fn new(registry: &mut Registry) -> Self {
        let metrics = Self::default();
        registry.register("webhook_requests", "Requests to webhooks, by result", metrics.requests.clone());
        for (name, help, counter) in [
            ("webhook_given_up", "Entries that became dead letters", &metrics.given_up),
            ("webhook_feed_expired", "Times that a webhook was behind the feed's retention", &metrics.expirations),
            ("webhook_presence_dropped", "Presence events that were not delivered", &metrics.presence_dropped),
        ] {
            registry.register(name, help, counter.clone());
        }
        for ((name, help), gauge) in GAUGES.into_iter().zip(&metrics.gauges) {
            registry.register(name, help, gauge.clone());
        }
        let help = "Shards with an entry that has waited more than 5 minutes, once per webhook";
        registry.register("webhook_late_shards", help, metrics.late_shards.clone());
        metrics
    }

    pub(super) fn count_request(&self, result: &'static str) {
        self.requests.get_or_create(&[("result", result)]).inc();
    }
}
