//! The gateway's metrics. Labels must not contain user or conversation ids.

pub(crate) mod scrape;

use std::{fmt, sync::atomic::AtomicI64};

use parking_lot::Mutex;
use prometheus_client::{
    encoding::text,
    metrics::{counter::Counter, family::Family, gauge::Gauge},
    registry::Registry,
};
use stentor_proto::frame::ClientFrame;
use stentor_telemetry::{AtScrape, Figures, Latency};
use stentor_transport::credentials::Credentials;

macro_rules! metrics {
    ($($(#[doc = $help:literal])* $name:ident: $kind:ty;)*) => {
        /// All counters and gauges; names are `stentor_gateway_<name>`.
        pub(crate) struct Metrics {
            registry: Mutex<Registry>,
            $($(#[doc = $help])* pub(crate) $name: $kind,)*
            device_frames: DeviceFrames,
        }

        impl Default for Metrics {
            fn default() -> Self {
                let mut registry = Registry::default();
                let gateway = registry.sub_registry_with_prefix("stentor_gateway");
                $(
                    let $name = <$kind>::default();
                    gateway.register(stringify!($name), concat!($($help),*).trim(), $name.clone());
                )*
                let device_frames = DeviceFrames::register(gateway);
                Self { registry: Mutex::new(registry), $($name,)* device_frames }
            }
        }
    };
}

type Level = Gauge<i64, AtomicI64>;

metrics! {
    /// Connections of devices that are open
    connections: Level;
    /// Connections refused because there were too many or this gateway was draining
    refused_connections: Counter;
    /// Sessions that were welcomed and have not ended
    sessions: Level;
    /// Streams of conversations to sessions
    subscriptions: Level;
    /// Subscriptions that only wait for the next event, and cost a few bytes each
    resting_subscriptions: Level;
    /// Events that came from brokers as live
    live_events: Counter;
    /// Events that sessions got live
    delivered_events: Counter;
    /// Events that sessions got by pulled pages
    pulled_events: Counter;
    /// Live pushes that a session could not take at once and had to pull later
    dropped_pushes: Counter;
    /// Signals and receipts that were lost
    dropped_signals: Counter;
    /// Sends that devices made
    sends: Counter;
    /// Sends that were refused
    refused_sends: Counter;
    /// Time from taking a send to its answer
    send_seconds: Latency;
    /// Sends, calls and sessions that were refused because they came too fast
    rate_limited: Counter;
    /// Acts whose records could not be stored in the audit log
    audit_records_lost: Counter;
    /// Requests that a word filter or the hook has refused
    content_refusals: Counter;
    /// Messages that a word filter or the hook has changed
    content_rewrites: Counter;
    /// Calls of a hook without a valid response in time
    send_hook_failures: Counter;
    /// Devices that have started or joined a voice or video call
    rtc_joins: Counter;
    /// Requests to LiveKit that have failed
    livekit_failures: Counter;
    /// Calls that devices made
    calls: Counter;
    /// Times that a shard's leader was looked for elsewhere
    reroutes: Counter;
    /// Requests that were shed under overload, by queue and cause
    shed: stentor_api::overload::ShedCounters;
    /// Shards of which this gateway reaches less than a majority of the brokers
    shards_without_quorum: Level;
    /// 1 for each fault that this node observes, by kind and peer
    faults: stentor_api::FaultGauges;
    /// Nodes of the cluster that are up, this one included
    gossip_nodes: Level;
    /// Users whose presence this gateway keeps: as their gateway, their home or their watcher
    gossip_users: Level;
    /// Nodes that are up but have not answered this one's gossip for over a second
    gossip_stalled_links: Level;
    /// Packets of other gateways' devices that came here and were passed on
    passed_on: Counter;
    /// Connections that ended because the device broke the protocol or was not let in
    fatals: Counter;
    /// Bytes of uploads that were stored
    uploaded_bytes: Counter;
    /// Bytes of files and thumbnails that were passed to connections
    downloaded_bytes: Counter;
    /// Uploads that were inspected and completed
    completed_uploads: Counter;
    /// Uploads that the scanner or the policy refused after their last byte
    rejected_uploads: Counter;
    /// Requests to the file store that failed or timed out
    file_store_errors: Counter;
    /// Reads of stored files that were missing or damaged
    damaged_file_reads: Counter;
    /// Files in the store at the last sweep; 0 at gateways that do not sweep
    stored_files: Level;
    /// Bytes in the file store at the last sweep
    stored_file_bytes: Level;
    /// Stored files that are deleted and wait for their removal
    unused_files: Level;
    /// Files that the sweeper has removed
    removed_files: Counter;
    /// The bytes of the files that the sweeper has removed
    removed_file_bytes: Counter;
    /// 1 if the last sweep of the file store failed or skipped files
    file_sweep_failing: Level;
}

/// Frames that devices sent, by kind.
struct DeviceFrames([Counter; FRAMES.len()]);

/// The kinds in the order of [`DeviceFrames`].
const FRAMES: [&str; 14] = [
    "hello",
    "resume",
    "subscribe",
    "unsubscribe",
    "send",
    "move_cursors",
    "credit",
    "ping",
    "request",
    "send_run",
    "signal",
    "activity",
    "watch_room",
    "applaud",
];

impl DeviceFrames {
    fn register(registry: &mut Registry) -> Self {
        let family = Family::<[(&'static str, &'static str); 1], Counter>::default();
        registry.register("device_frames", "Frames that devices sent", family.clone());
        // Looked up once: what a frame costs is one addition.
        Self(FRAMES.map(|kind| family.get_or_create(&[("kind", kind)]).clone()))
    }
}

impl Metrics {
    /// The counters of the API's handlers.
    pub(crate) fn of_handlers(&self) -> stentor_api::Counters {
        let (refused, rewritten) = (self.content_refusals.clone(), self.content_rewrites.clone());
        stentor_api::Counters {
            checks: stentor_api::screening::Counters {
                refused,
                rewritten,
                hook_failures: self.send_hook_failures.clone(),
            },
            rtc: stentor_api::RtcCounters {
                joins: self.rtc_joins.clone(),
                livekit_failures: self.livekit_failures.clone(),
            },
            shed: self.shed.clone(),
            rate_limited: self.rate_limited.clone(),
            audit_records_lost: self.audit_records_lost.clone(),
        }
    }

    /// A device sent this frame.
    pub(crate) fn device_frame(&self, frame: &ClientFrame) {
        let place = match frame {
            ClientFrame::Hello(_) => 0,
            ClientFrame::Resume(_) => 1,
            ClientFrame::Subscribe(_) => 2,
            ClientFrame::Unsubscribe(_) => 3,
            ClientFrame::Send(_) => 4,
            ClientFrame::MoveCursors(_) => 5,
            ClientFrame::Credit(_) => 6,
            ClientFrame::Ping(_) => 7,
            ClientFrame::Request(_) => 8,
            ClientFrame::SendRun(_) => 9,
            ClientFrame::Signal(_) => 10,
            ClientFrame::Activity(_) => 11,
            ClientFrame::WatchRoom(_) => 12,
            ClientFrame::Applaud(_) => 13,
        };
        self.device_frames.0[place].inc();
    }

    /// The metrics of `stentor worker`, which exports none of those about devices and files.
    pub(crate) fn of_worker(name: &str, keys: Credentials) -> Self {
        let (all, mut registry) = (Self::default(), Registry::default());
        stentor_telemetry::describe(&mut registry, "worker", name, Some(keys));
        let worker = registry.sub_registry_with_prefix("stentor_worker");
        let help = "Shards of which this worker reaches less than a majority of the brokers";
        worker.register("shards_without_quorum", help, all.shards_without_quorum.clone());
        worker.register("faults", "1 for each fault that this node observes, by kind and peer", all.faults.clone());
        let help = "Nodes of the cluster that are up, this one included";
        worker.register("gossip_nodes", help, all.gossip_nodes.clone());
        Self { registry: Mutex::new(registry), ..all }
    }

    /// Adds who this gateway is.
    pub(crate) fn describe(&self, name: &str, keys: Credentials) {
        stentor_telemetry::describe(&mut self.registry.lock(), "gateway", name, Some(keys));
    }

    /// Lets `add` register metrics whose names begin with `prefix`.
    pub(crate) fn register<T>(&self, prefix: &str, add: impl FnOnce(&mut Registry) -> T) -> T {
        add(self.registry.lock().sub_registry_with_prefix(prefix))
    }

    /// Adds what a function says at each scrape.
    pub(crate) fn ask(&self, figures: impl Fn(&mut Figures<'_>) -> fmt::Result + Send + Sync + 'static) {
        self.registry.lock().register_collector(Box::new(AtScrape(figures)));
    }

    /// In the text format of Prometheus.
    pub(crate) fn encode(&self) -> String {
        let mut out = String::new();
        // Writing to a string does not fail.
        let _ = text::encode(&mut out, &self.registry.lock());
        out
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn metrics_have_the_projects_names() {
        let metrics = Metrics::default();
        metrics.sends.inc();
        metrics.sessions.set(3);
        metrics.device_frame(&stentor_proto::v1::Resume::default().into());
        metrics.device_frame(&stentor_proto::v1::Request::default().into());
        let text = metrics.encode();
        for kind in FRAMES {
            let count = u32::from(["resume", "request"].contains(&kind));
            let line = format!("stentor_gateway_device_frames_total{{kind=\"{kind}\"}} {count}\n");
            assert!(text.contains(&line), "{text}");
        }
        assert!(text.contains("stentor_gateway_sends_total 1"), "{text}");
        assert!(text.contains("stentor_gateway_sessions 3"), "{text}");
    }
}
