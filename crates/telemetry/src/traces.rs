//! OpenTelemetry traces of sampled messages across nodes. No trace context is sent: every node derives the same
//! sampling decision and ids from the message's conversation and number. If the export queue is full, spans are
//! dropped. `calls` continues the traces of callers.

mod calls;

use std::{
    borrow::Cow,
    ops::RangeInclusive,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    time::{Duration, SystemTime},
};

use opentelemetry::{
    InstrumentationScope, KeyValue, SpanId, TraceFlags, TraceId,
    trace::{SpanContext, SpanKind, Status, TraceState},
};
use opentelemetry_otlp::{Protocol, SpanExporter, WithExportConfig};
use opentelemetry_sdk::{
    Resource,
    trace::{SpanData, SpanEvents, SpanExporter as _, SpanLinks},
};
use serde::{Deserialize, Serialize};
use thiserror::Error;
use tokio::{
    sync::mpsc,
    task::JoinSet,
    time::{Instant, timeout_at},
};
use twox_hash::XxHash3_64;

pub use self::calls::Span;

/// `[traces]` of a node's configuration.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TracesConfig {
    /// An OTLP receiver that takes HTTP: `http://collector:4318`.
    pub endpoint: String,
    /// One message in so many is traced. Nodes with other numbers trace other messages.
    #[serde(default = "one_in")]
    pub one_in: u64,
}

fn one_in() -> u64 {
    10_000
}

/// The receiver's address cannot be used.
#[derive(Debug, Error)]
#[error("`endpoint` of `[traces]` cannot be used: {0}")]
pub struct BadEndpoint(String);

/// Spans that wait to be sent; more are dropped.
const WAITING: usize = 4_096;
/// Spans of one request.
const BATCH: usize = 512;
/// How long the first of them waits for others.
const LINGER: Duration = Duration::from_secs(2);
/// How long the receiver may take.
const SEND_WITHIN: Duration = Duration::from_secs(5);

/// What a message passes, in order. Each is a span.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Hop {
    /// At the node that took it, until its sender has the answer: the trace's root.
    Send,
    /// At the shard's leader, until its bundle is proposed.
    Bundle,
    /// Until a majority has it on disk.
    Commit,
    /// Until it is applied and answered.
    Apply,
    /// Until it is on its way to all gateways that want it.
    FanOut,
    /// At a gateway with readers, until all of their sessions have taken it.
    Deliver,
}

impl Hop {
    fn name(self) -> &'static str {
        match self {
            Self::Send => "send",
            Self::Bundle => "bundle",
            Self::Commit => "commit",
            Self::Apply => "apply",
            Self::FanOut => "fan out",
            Self::Deliver => "deliver",
        }
    }
}

/// A message that is traced.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Trace {
    id: u128,
    seq: u64,
}

impl Trace {
    /// There is one span of each hop, but of the last as many as gateways.
    fn span(self, hop: Hop, node: u64) -> SpanId {
        let node = if hop == Hop::Deliver { node } else { 0 };
        let bytes = [self.id.to_be_bytes().as_slice(), &[hop as u8], &node.to_be_bytes()].concat();
        // 0 stands for no span.
        SpanId::from(XxHash3_64::oneshot(&bytes).max(1))
    }

    fn parent(self, hop: Hop) -> SpanId {
        match hop {
            Hop::Send => SpanId::INVALID,
            Hop::Deliver => self.span(Hop::FanOut, 0),
            _ => self.span(Hop::Send, 0),
        }
    }
}

/// A conversation of an app, as lots are drawn for its messages.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Conversation(u64);

impl Conversation {
    /// Both ids as bytes.
    pub fn new(app: &[u8], conversation: &[u8]) -> Self {
        Self(XxHash3_64::oneshot(&[app, &[0], conversation].concat()))
    }
}

/// Draws the lots and takes spans; clones do it together.
#[derive(Debug, Clone)]
pub struct Traces(Arc<Inner>);

#[derive(Debug)]
struct Inner {
    one_in: u64,
    /// Clusters with the same names must not share traces.
    cluster: AtomicU64,
    node: u64,
    spans: mpsc::Sender<SpanData>,
    limits: calls::Limits,
}

impl Traces {
    /// Begins to send what is recorded, in one of `tasks` that ends with the last clone.
    ///
    /// # Errors
    /// See [`BadEndpoint`].
    pub fn begin(
        config: &TracesConfig,
        role: &'static str,
        node: &str,
        tasks: &mut JoinSet<()>,
    ) -> Result<Self, BadEndpoint> {
        stentor_transport::tls::install_provider();
        let exporter = SpanExporter::builder()
            .with_http()
            .with_protocol(Protocol::HttpBinary)
            .with_endpoint(address(&config.endpoint))
            .with_timeout(SEND_WITHIN);
        let mut exporter = exporter.build().map_err(|error| BadEndpoint(error.to_string()))?;
        let about = [("service.instance.id", node.to_owned()), ("service.version", env!("CARGO_PKG_VERSION").into())];
        let about = about.map(|(key, value)| KeyValue::new(key, value));
        let name = format!("stentor-{role}");
        exporter.set_resource(&Resource::builder_empty().with_service_name(name).with_attributes(about).build());
        let (spans, waiting) = mpsc::channel(WAITING);
        tasks.spawn(send(exporter, waiting));
        let inner = Inner {
            one_in: config.one_in.max(1),
            cluster: AtomicU64::new(0),
            node: XxHash3_64::oneshot(node.as_bytes()),
            spans,
            limits: calls::Limits::default(),
        };
        Ok(Self(Arc::new(inner)))
    }

    /// The cluster is known now.
    pub fn of_cluster(&self, id: &str) {
        self.0.cluster.store(XxHash3_64::oneshot(id.as_bytes()), Relaxed);
    }

    /// The trace of a message, if the lot has fallen on it.
    pub fn of(&self, conversation: Conversation, seq: u64) -> Option<Trace> {
        let cluster = self.0.cluster.load(Relaxed);
        let bytes = [cluster, conversation.0, seq].map(u64::to_be_bytes).concat();
        let lot = XxHash3_64::oneshot(&bytes);
        let rest = || XxHash3_64::oneshot_with_seed(1, &bytes);
        lot.is_multiple_of(self.0.one_in).then(|| Trace { id: u128::from(lot) << 64 | u128::from(rest().max(1)), seq })
    }

    /// These messages of a conversation were taken then, and are acknowledged now.
    pub fn sent(&self, app: &str, conversation: &str, seqs: RangeInclusive<u64>, since: Instant) {
        let of = Conversation::new(app.as_bytes(), conversation.as_bytes());
        for trace in seqs.filter_map(|seq| self.of(of, seq)) {
            let names = [("stentor.app", app), ("stentor.conversation", conversation)];
            let names = names.map(|(key, name)| KeyValue::new(key, name.to_owned()));
            self.push(trace, Hop::Send, (since, Instant::now()), names.into());
        }
    }

    /// A message passed a hop, from then until now.
    pub fn passed(&self, trace: Trace, hop: Hop, since: Instant) {
        self.record(trace, hop, since, Instant::now());
    }

    /// The same until then.
    pub fn record(&self, trace: Trace, hop: Hop, since: Instant, until: Instant) {
        self.push(trace, hop, (since, until), Vec::new());
    }

    fn push(&self, trace: Trace, hop: Hop, (since, until): (Instant, Instant), mut attributes: Vec<KeyValue>) {
        attributes.push(KeyValue::new("stentor.seq", trace.seq as i64));
        let (id, flags) = (trace.span(hop, self.0.node), TraceFlags::SAMPLED);
        let context = SpanContext::new(TraceId::from(trace.id), id, flags, false, TraceState::default());
        let mut span = span_data(context, trace.parent(hop), hop.name().into(), (since, until));
        (span.attributes, span.parent_span_is_remote) = (attributes, hop != Hop::Send);
        if hop == Hop::Send {
            span.span_kind = SpanKind::Server;
            span.links.links.extend(calls::link_to_request());
        }
        self.export(span);
    }

    fn export(&self, span: SpanData) {
        if self.0.spans.try_send(span).is_err() {
            tracing::debug!("a span is dropped: too many wait for the receiver of traces");
        }
    }
}

/// An internal span without attributes.
fn span_data(
    context: SpanContext,
    parent: SpanId,
    name: Cow<'static, str>,
    (since, until): (Instant, Instant),
) -> SpanData {
    let (now, wall) = (Instant::now(), SystemTime::now());
    let at = |instant: Instant| wall.checked_sub(now.saturating_duration_since(instant)).unwrap_or(wall);
    SpanData {
        span_context: context,
        parent_span_id: parent,
        parent_span_is_remote: false,
        span_kind: SpanKind::Internal,
        name,
        start_time: at(since),
        end_time: at(until),
        attributes: Vec::new(),
        dropped_attributes_count: 0,
        events: SpanEvents::default(),
        links: SpanLinks::default(),
        status: Status::Unset,
        instrumentation_scope: InstrumentationScope::builder("stentor").build(),
    }
}

/// A message on its way to sessions; recorded when the last one has let go of it.
#[derive(Debug)]
pub struct Delivery {
    traces: Traces,
    trace: Trace,
    since: Instant,
}

impl Delivery {
    /// It has arrived just now.
    pub fn begin(traces: &Traces, trace: Trace) -> Self {
        Self { traces: traces.clone(), trace, since: Instant::now() }
    }
}

impl Drop for Delivery {
    fn drop(&mut self) {
        self.traces.passed(self.trace, Hop::Deliver, self.since);
    }
}

/// An endpoint without a path means the usual one.
fn address(endpoint: &str) -> String {
    let has_path = endpoint.split_once("://").is_some_and(|(_, rest)| rest.trim_end_matches('/').contains('/'));
    if has_path { endpoint.to_owned() } else { format!("{}/v1/traces", endpoint.trim_end_matches('/')) }
}

async fn send(exporter: SpanExporter, mut waiting: mpsc::Receiver<SpanData>) {
    while let Some(first) = waiting.recv().await {
        let (mut batch, until) = (vec![first], Instant::now() + LINGER);
        while batch.len() < BATCH
            && let Ok(Some(next)) = timeout_at(until, waiting.recv()).await
        {
            batch.push(next);
        }
        let count = batch.len();
        if let Err(error) = exporter.export(batch).await {
            tracing::warn!(event = "traces_not_sent", count, %error, "the receiver of traces does not take them");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    pub(super) fn traces(node: &str, one_in: u64) -> (Traces, mpsc::Receiver<SpanData>) {
        let (spans, waiting) = mpsc::channel(WAITING);
        let node = XxHash3_64::oneshot(node.as_bytes());
        (
            Traces(Arc::new(Inner {
                one_in,
                cluster: AtomicU64::new(7),
                node,
                spans,
                limits: calls::Limits::default(),
            })),
            waiting,
        )
    }

    #[test]
    fn all_nodes_draw_the_same_lots() {
        let (one, _a) = traces("one", 100);
        let (other, _b) = traces("other", 100);
        let conversation = Conversation::new(b"app", b"tea");
        let drawn: Vec<u64> = (0..10_000).filter(|&seq| one.of(conversation, seq).is_some()).collect();
        assert!((50..200).contains(&drawn.len()), "{}", drawn.len());
        assert!((0..10_000).all(|seq| one.of(conversation, seq) == other.of(conversation, seq)));
        assert_ne!(one.of(Conversation::new(b"ap", b"ptea"), drawn[0]), one.of(conversation, drawn[0]));
        one.of_cluster("another");
        assert_ne!(one.of(conversation, drawn[0]), other.of(conversation, drawn[0]));
    }

    #[test]
    fn spans_of_different_nodes_find_each_other() {
        let (gateway, mut sent) = traces("gateway-1", 1);
        let (broker, mut carried) = traces("broker-1", 1);
        let trace = gateway.of(Conversation::new(b"app", b"tea"), 5).unwrap();
        gateway.passed(trace, Hop::Send, Instant::now());
        broker.passed(trace, Hop::FanOut, Instant::now());
        drop(Delivery::begin(&gateway, trace));
        let (root, fan_out, delivery) =
            (sent.try_recv().unwrap(), carried.try_recv().unwrap(), sent.try_recv().unwrap());
        assert_eq!(root.parent_span_id, SpanId::INVALID);
        assert_eq!(fan_out.parent_span_id, root.span_context.span_id());
        assert_eq!(delivery.parent_span_id, fan_out.span_context.span_id());
        assert_eq!(delivery.span_context.trace_id(), root.span_context.trace_id());
    }

    #[test]
    fn an_endpoint_may_have_a_path() {
        assert_eq!(address("http://collector:4318"), "http://collector:4318/v1/traces");
        assert_eq!(address("http://collector:4318/"), "http://collector:4318/v1/traces");
        assert_eq!(address("https://host/otlp/v1/traces"), "https://host/otlp/v1/traces");
    }
}
