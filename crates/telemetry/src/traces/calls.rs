//! Spans that continue a caller's trace. Callers decide what is sampled, so these spans have rate limits, and leave part of
//! the export queue to the traces of messages.

use std::{
    borrow::Cow,
    sync::{Mutex, OnceLock, PoisonError},
    time::Duration,
};

use opentelemetry::{
    KeyValue, SpanId, TraceFlags, TraceId,
    trace::{Link, SpanContext, SpanKind, Status, TraceState},
};
use opentelemetry_sdk::trace::SpanData;
use stentor_transport::{
    Host,
    burst_limit::BurstLimit,
    request_context::{self, OpenSpan, TraceContext},
};
use tokio::time::Instant;
use twox_hash::XxHash3_64;

use super::{Hop, Traces, WAITING, span_data};

/// The traced calls, commands and reads of one user.
const USER_LIMIT: BurstLimit = BurstLimit::new(250, Duration::from_millis(4));
/// Users share this many limits, by a hash.
const USER_BUCKETS: usize = 256;
/// The traced calls, commands and reads of a node.
const NODE_LIMIT: BurstLimit = BurstLimit::new(1_000, Duration::from_millis(1));

#[derive(Debug)]
pub(super) struct Limits {
    users: Vec<Mutex<BurstLimit>>,
    node: Mutex<BurstLimit>,
}

impl Default for Limits {
    fn default() -> Self {
        Self { users: (0..USER_BUCKETS).map(|_| Mutex::new(USER_LIMIT)).collect(), node: Mutex::new(NODE_LIMIT) }
    }
}

fn bucket_of((app, user): (&str, &str)) -> usize {
    XxHash3_64::oneshot_with_seed(XxHash3_64::oneshot(app.as_bytes()), user.as_bytes()) as usize % USER_BUCKETS
}

fn admit(limit: &Mutex<BurstLimit>) -> Option<u64> {
    limit.lock().unwrap_or_else(PoisonError::into_inner).admit(Instant::now())
}

/// A span in a caller's trace. It is exported when it is dropped.
#[derive(Debug)]
pub struct Span {
    traces: Traces,
    context: TraceContext,
    parent: u64,
    /// The caller's place in [`Limits::users`].
    bucket: Option<usize>,
    name: Cow<'static, str>,
    began: Instant,
    attributes: Vec<KeyValue>,
    /// The reason, and whether the cluster is at fault.
    failure: OnceLock<(String, bool)>,
}

impl Traces {
    /// Gives the current request a span, if its caller has sampled it. `caller` is the app and user of a verified token, or
    /// `None` for another node.
    pub fn continue_request(&self, caller: Option<(&str, &str)>) {
        request_context::with_current(|request| {
            let parent = request.sampled_parent()?;
            let bucket = caller.map(bucket_of);
            if let Some(bucket) = bucket {
                admit(&self.0.limits.users[bucket])?;
            }
            let mut span = self.span(parent, request.method().to_owned().into())?;
            span.attributes.push(KeyValue::new("stentor.request_id", request.id().to_owned()));
            span.attributes.extend(caller.map(|(app, _)| KeyValue::new("stentor.app", app.to_owned())));
            span.bucket = bucket;
            request.set_span(span);
            Some(())
        });
    }

    /// Begins the span of a command or a read at a shard's leader.
    pub fn shard_span(&self, parent: TraceContext, name: &'static str, shard: u32) -> Option<Box<Span>> {
        let mut span = self.span(parent, name.into())?;
        span.attributes.push(KeyValue::new("stentor.shard", i64::from(shard)));
        Some(span)
    }

    fn span(&self, parent: TraceContext, name: Cow<'static, str>) -> Option<Box<Span>> {
        admit(&self.0.limits.node)?;
        Some(Box::new(Span {
            traces: self.clone(),
            context: child_of(parent),
            parent: parent.span,
            bucket: None,
            name,
            began: Instant::now(),
            attributes: Vec::new(),
            failure: OnceLock::new(),
        }))
    }

    fn export_for_caller(&self, span: SpanData) {
        if self.0.spans.capacity() > WAITING / 4 {
            self.export(span);
        }
    }
}

impl Span {
    /// Records a finished stage as a child.
    pub fn record(&self, hop: Hop, since: Instant, until: Instant) {
        let (context, parent) = (span_context(child_of(self.context)), SpanId::from(self.context.span));
        self.traces.export_for_caller(span_data(context, parent, hop.name().into(), (since, until)));
    }
}

impl OpenSpan for Span {
    fn context(&self) -> TraceContext {
        self.context
    }

    fn admit_child(&self) -> bool {
        self.bucket.is_none_or(|bucket| admit(&self.traces.0.limits.users[bucket]).is_some())
    }

    fn fail(&self, reason: &str, is_error: bool) {
        self.failure.get_or_init(|| (reason.to_owned(), is_error));
    }
}

impl Drop for Span {
    fn drop(&mut self) {
        let (name, times) = (std::mem::take(&mut self.name), (self.began, Instant::now()));
        let mut span = span_data(span_context(self.context), SpanId::from(self.parent), name, times);
        (span.span_kind, span.parent_span_is_remote) = (SpanKind::Server, true);
        span.attributes = std::mem::take(&mut self.attributes);
        if let Some((reason, is_error)) = self.failure.take() {
            if is_error {
                span.status = Status::error(reason.clone());
            }
            span.attributes.push(KeyValue::new("stentor.reason", reason));
        }
        self.traces.export_for_caller(span);
    }
}

/// A link to the span of the current request.
pub(super) fn link_to_request() -> Option<Link> {
    request_context::with_current(|request| request.trace()).map(|trace| Link::with_context(span_context(trace)))
}

fn child_of(parent: TraceContext) -> TraceContext {
    TraceContext { span: Host::real().random::<u64>().max(1), ..parent }
}

fn span_context(TraceContext { trace_high, trace_low, span }: TraceContext) -> SpanContext {
    let trace = TraceId::from((u128::from(trace_high) << 64) | u128::from(trace_low));
    SpanContext::new(trace, SpanId::from(span), TraceFlags::SAMPLED, false, TraceState::default())
}

#[cfg(test)]
mod tests {
    use super::{super::tests::traces, *};

    const PARENT: TraceContext = TraceContext { trace_high: 1, trace_low: 2, span: 3 };

    #[tokio::test(start_paused = true)]
    async fn a_flood_leaves_room_for_other_users_and_for_messages() {
        let (traces, queue) = traces("broker-1", 1);
        for user in ["eve", "ann"] {
            let mut call = traces.span(PARENT, "call".into()).unwrap();
            call.bucket = Some(bucket_of(("app", user)));
            assert_eq!((0..5_000).filter(|_| call.admit_child()).count(), 250);
        }
        for _ in 0..5 {
            tokio::time::advance(Duration::from_secs(1)).await;
            assert_eq!((0..5_000).filter_map(|_| traces.shard_span(PARENT, "read", 1)).count(), 1_000);
        }
        traces.sent("app", "tea", 1..=1, Instant::now());
        assert_eq!(queue.len(), WAITING / 4 * 3 + 1);
    }

    #[test]
    fn only_a_failure_of_the_cluster_is_an_error() {
        let (traces, mut queue) = traces("broker-1", 1);
        for (reason, is_error, status) in
            [("BAD_ID", false, Status::Unset), ("DAMAGED", true, Status::error("DAMAGED"))]
        {
            traces.shard_span(PARENT, "read", 1).unwrap().fail(reason, is_error);
            let span = queue.try_recv().unwrap();
            assert_eq!(span.status, status);
            assert!(span.attributes.contains(&KeyValue::new("stentor.reason", reason)));
        }
    }
}
