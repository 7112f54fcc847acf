//! The broker's Prometheus metrics. Updating one takes no lock and allocates nothing.

use std::fmt;

use parking_lot::Mutex;
use prometheus_client::{
    encoding::text::encode,
    metrics::{counter::Counter, family::Family, gauge::Gauge, histogram::Histogram},
    registry::Registry,
};
use stentor_telemetry::{AtScrape, Figures, Latency};
use stentor_transport::credentials::Credentials;

/// Everything that a broker counts.
#[derive(Default)]
pub(crate) struct Metrics {
    /// Commands that were proposed.
    pub(crate) proposals: Counter,
    /// Commands that were refused before they were proposed, for want of room.
    pub(crate) overloads: Counter,
    /// Requests that were shed under overload.
    pub(crate) shed: stentor_api::overload::ShedCounters,
    /// The bad links, disk and clock that this broker observes.
    pub(crate) faults: stentor_api::FaultGauges,
    /// Leaderships that it gave up, by cause.
    pub(crate) step_downs: prometheus_client::metrics::family::Family<[(&'static str, &'static str); 1], Counter>,
    /// Commands that were refused with `DISK_FULL`.
    pub(crate) disk_full_refusals: Counter,
    /// Acts whose records could not be stored in the audit log.
    pub(crate) audit_records_lost: Counter,
    /// Of word filters and hooks.
    pub(crate) checks: stentor_api::screening::Counters,
    /// Of voice and video calls.
    pub(crate) rtc: stentor_api::RtcCounters,
    /// Entries that were proposed.
    pub(crate) bundles: Counter,
    /// Commands of one entry.
    pub(crate) commands_per_bundle: BundleSizes,
    /// Events carried to gateways.
    pub(crate) live_events: Counter,
    /// Events not carried to a gateway whose stream was full; it pulls them later.
    pub(crate) live_dropped: Counter,
    /// Pages read.
    pub(crate) pages: Counter,
    /// Streams to peers that were opened.
    pub(crate) peer_connects: Counter,
    /// Snapshots received from peers and installed.
    pub(crate) snapshots_received: Counter,
    /// Incoming transfers that continued an interrupted one.
    pub(crate) snapshots_resumed: Counter,
    /// Incoming transfers that did not fit on the disk.
    pub(crate) snapshots_refused: Counter,
    /// Splits that this broker has begun, by cause.
    pub(crate) splits: Family<[(&'static str, &'static str); 1], Counter>,
    /// Entries purged from the logs of all replicas here.
    pub(crate) purged: Gauge,
    /// Gateways attached.
    pub(crate) gateways: Gauge,
    /// Shards led here, with a quorum.
    pub(crate) leaders: Gauge,
    /// Shards of which this broker knows that they have no quorum or no leader.
    pub(crate) without_quorum: Gauge,
    /// Shards led here with fewer reachable, up-to-date voters than they should have.
    pub(crate) under_replicated: Gauge,
    /// Replicas hosted here.
    pub(crate) replicas: Gauge,
    /// Replicas that are parked.
    pub(crate) parked: Gauge,
    /// Entries that were proposed here and are not applied yet. The batchers wait longer when they are many.
    pub(crate) bundles_in_flight: Gauge,
    /// Replicas whose election timer runs.
    pub(crate) ticking: Gauge,
    /// Heartbeats and commit notices that replicas of data shards have received.
    pub(crate) empty_appends: Counter,
    /// Entries committed and not yet applied, the worst of all replicas.
    pub(crate) apply_lag: Gauge,
    /// Entries that the slowest replica of any shard led here lacks.
    pub(crate) replication_lag: Gauge,
    /// The shards that have no majority without a region or zone. Only the meta shard's leader reports them.
    pub(crate) exposed: Family<[(&'static str, String); 2], Gauge>,
    /// The age in seconds of the oldest entry that the standby region lacks, in the shards led here.
    pub(crate) standby_lag: Gauge<f64, std::sync::atomic::AtomicU64>,
    /// Bytes that are exchanged with other regions, by region and kind.
    pub(crate) region_bytes: Family<[(&'static str, String); 2], Counter>,
    /// Bytes that compression has saved there.
    pub(crate) region_saved_bytes: Counter,
    /// What the data directory's file system has free, and in all.
    pub(crate) disk: (Gauge, Gauge),
    /// When the newest complete backup was begun, in seconds since the Unix epoch; 0: there is none.
    pub(crate) last_backup: Gauge,
    /// How long commands take from here to their answers.
    pub(crate) ack: AckStages,
    /// How long the log's fsyncs take.
    pub(crate) fsync: Latency,
    registry: Mutex<Registry>,
}

/// The parts of an acknowledgement, one after the other; each is counted once for every message.
pub(crate) struct AckStages {
    /// Until its bundle is proposed.
    pub(crate) bundle: Latency,
    /// Until a majority has it on disk.
    pub(crate) commit: Latency,
    /// Until it is applied and answered.
    pub(crate) apply: Latency,
    family: Stages,
}

type Stages = Family<[(&'static str, &'static str); 1], Latency>;

impl Default for AckStages {
    fn default() -> Self {
        let family = Stages::default();
        // Looked up once: an observation takes no lock.
        let stage = |name| family.get_or_create_owned(&[("stage", name)]);
        Self { bundle: stage("bundle"), commit: stage("commit"), apply: stage("apply"), family }
    }
}

pub(crate) struct BundleSizes(pub(crate) Histogram);

impl Default for BundleSizes {
    fn default() -> Self {
        Self(Histogram::new([1.0, 2.0, 4.0, 8.0, 16.0, 32.0, 64.0, 128.0, 512.0, 4096.0]))
    }
}

impl Metrics {
    fn register(&self) {
        let mut registry = self.registry.lock();
        let broker = registry.sub_registry_with_prefix("stentor_broker");
        broker.register("proposals", "Commands proposed", self.proposals.clone());
        broker.register("overloads", "Commands refused for want of room", self.overloads.clone());
        broker.register("shed", "Requests that were shed under overload, by queue and cause", self.shed.clone());
        broker.register("disk_full_refusals", "Commands refused with DISK_FULL", self.disk_full_refusals.clone());
        broker.register("audit_records_lost", "Acts missing from the audit log", self.audit_records_lost.clone());
        let checks = self.checks.clone();
        broker.register("content_refusals", "Requests that a word filter or the hook has refused", checks.refused);
        broker.register("content_rewrites", "Messages that a word filter or the hook has changed", checks.rewritten);
        broker.register("send_hook_failures", "Calls of a hook without a valid response in time", checks.hook_failures);
        broker.register(
            "rtc_joins",
            "Devices that have started or joined a voice or video call",
            self.rtc.joins.clone(),
        );
        broker.register("livekit_failures", "Requests to LiveKit that have failed", self.rtc.livekit_failures.clone());
        broker.register("bundles", "Raft entries proposed", self.bundles.clone());
        broker.register(
            "bundle_commands",
            "Commands of one entry, each send of a run counted",
            self.commands_per_bundle.0.clone(),
        );
        broker.register("live_events", "Events carried to gateways", self.live_events.clone());
        broker.register("live_dropped_events", "Events that a gateway must pull", self.live_dropped.clone());
        broker.register("read_pages", "History pages read", self.pages.clone());
        broker.register("peer_connects", "Streams to peers that were opened", self.peer_connects.clone());
        broker.register("received_snapshots", "Snapshots installed", self.snapshots_received.clone());
        broker.register("resumed_snapshots", "Incoming snapshots that were resumed", self.snapshots_resumed.clone());
        broker.register("refused_snapshots", "Incoming snapshots that did not fit", self.snapshots_refused.clone());
        for cause in ["size", "load", "brokers", "operator"] {
            drop(self.splits.get_or_create(&[("cause", cause)]));
        }
        broker.register("splits_begun", "Splits begun as the meta shard's leader, by cause", self.splits.clone());
        broker.register("purged_entries", "Log entries purged, of all replicas", self.purged.clone());
        broker.register("attached_gateways", "Gateways attached", self.gateways.clone());
        broker.register("led_shards", "Shards led here, with a quorum", self.leaders.clone());
        let help = "Shards with a replica here and without a quorum or a leader";
        broker.register("shards_without_quorum", help, self.without_quorum.clone());
        let help = "Shards led here with fewer reachable, up-to-date voters than they should have";
        broker.register("under_replicated_shards", help, self.under_replicated.clone());
        broker.register("faults", "1 for each fault that this broker observes, by kind and peer", self.faults.clone());
        broker.register("step_downs", "Leaderships that this broker gave up, by cause", self.step_downs.clone());
        broker.register("hosted_replicas", "Replicas hosted here", self.replicas.clone());
        broker.register("parked_replicas", "Replicas that are parked", self.parked.clone());
        broker.register("bundles_in_flight", "Entries proposed and not applied", self.bundles_in_flight.clone());
        let help = "Replicas whose election timer runs, after 450 ms without a leader's message; normally 0";
        broker.register("ticking_replicas", help, self.ticking.clone());
        let help = "Heartbeats and commit notices that replicas of data shards have received";
        broker.register("empty_appends", help, self.empty_appends.clone());
        broker.register("apply_lag_entries", "Entries committed and not applied", self.apply_lag.clone());
        let help = "Entries that the slowest replica of a shard led here lacks";
        broker.register("replication_lag_entries", help, self.replication_lag.clone());
        self.register_regions(broker);
        let help = "When the newest complete backup was begun, in seconds since the Unix epoch; 0: there is none";
        broker.register("last_backup_timestamp_seconds", help, self.last_backup.clone());
        broker.register("ack_seconds", "Time until a message is acknowledged, by stage", self.ack.family.clone());
        let store = registry.sub_registry_with_prefix("stentor_store");
        store.register("fsync_seconds", "Time to write and fsync a batch of the log", self.fsync.clone());
        store.register("disk_free_bytes", "Free on the file system of the data directory", self.disk.0.clone());
        store.register("disk_size_bytes", "Size of the file system of the data directory", self.disk.1.clone());
    }

    fn register_regions(&self, broker: &mut Registry) {
        let help = "Shards that have no majority without this region, or this zone of it; from the meta shard's leader";
        broker.register("exposed_shards", help, self.exposed.clone());
        let help = "Age of the oldest committed entry that the standby region lacks, in the shards led here";
        broker.register("standby_lag_seconds", help, self.standby_lag.clone());
        // A metric without a series would look like a missing one.
        drop(self.region_bytes.get_or_create(&[("region", String::new()), ("kind", String::new())]));
        let help = "Bytes exchanged with another region, by kind: raft, snapshot or call. Only one end counts them";
        broker.register("region_bytes", help, self.region_bytes.clone());
        let help = "Bytes to other regions that compression has saved";
        broker.register("region_saved_bytes", help, self.region_saved_bytes.clone());
    }

    /// Registers the metrics above and the broker's identity.
    pub(crate) fn describe(&self, name: &str, keys: Credentials) {
        self.register();
        stentor_telemetry::describe(&mut self.registry.lock(), "broker", name, Some(keys));
    }

    /// Adds what a function says at each scrape.
    pub(crate) fn ask(&self, figures: impl Fn(&mut Figures<'_>) -> fmt::Result + Send + Sync + 'static) {
        self.registry.lock().register_collector(Box::new(AtScrape(figures)));
    }

    /// In Prometheus' text format.
    pub(crate) fn text(&self) -> String {
        let mut text = String::new();
        // Writing to a String cannot fail.
        let _ = encode(&mut text, &self.registry.lock());
        text
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn names_are_as_documented() {
        let metrics = Metrics::default();
        metrics.register();
        metrics.proposals.inc();
        metrics.fsync.observe(Duration::from_millis(2));
        metrics.ack.commit.observe_for(Duration::from_millis(3), 7);
        let text = metrics.text();
        for line in [
            "stentor_broker_proposals_total 1",
            "stentor_store_fsync_seconds_count 1",
            "stentor_broker_ack_seconds_count{stage=\"commit\"} 7",
            "stentor_broker_ack_seconds_bucket{le=\"0.0025\",stage=\"commit\"} 0",
            "stentor_broker_ack_seconds_count{stage=\"apply\"} 0",
        ] {
            assert!(text.contains(line), "{line} in {text}");
        }
    }
}
