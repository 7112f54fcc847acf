//! The id and the trace context of the request that a task serves, and the log of failed requests.
//!
//! Only the requests of clients get a random id. Simulated connections count as those of nodes, so a simulation draws none.

mod headers;
#[cfg(test)]
mod tests;

use std::{
    collections::BTreeMap,
    convert::Infallible,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicBool, AtomicU64, Ordering::Relaxed},
    },
    time::Duration,
};

use http::{HeaderMap, HeaderName, HeaderValue, Request, Response};
use parking_lot::Mutex;
pub use stentor_proto::internal::TraceContext;
use stentor_proto::v1::Refusal;
use tokio::time::Instant;
use tonic::{Code, Status, metadata::MetadataMap};

use crate::{
    burst_limit::BurstLimit,
    file_route, prefix_route,
    status::{from_refusal, to_refusal},
};

/// The header with the id, in requests and responses.
pub const REQUEST_ID: &str = "x-request-id";
/// What pages of other origins may send. Tracing libraries add the last two by themselves.
pub(crate) const REQUEST_HEADERS: [&str; 4] = [REQUEST_ID, "traceparent", "tracestate", "baggage"];

pub(crate) static ID_HEADER: HeaderName = HeaderName::from_static(REQUEST_ID);
static TRACEPARENT: HeaderName = HeaderName::from_static("traceparent");

/// The log target that nodes show by default, as in `stentor_control::health`.
const NEWS: &str = "stentor::node";
/// Each reason has a limit of its own, so that a flood of bad tokens hides no timeout.
const LOG_LIMIT: BurstLimit = BurstLimit::new(100, Duration::from_secs(1));
const MAX_METHOD_BYTES: usize = 80;
const MAX_DETAIL_CHARS: usize = 300;
/// The commands and reads of one request that are traced. A stream would otherwise make an endless trace.
const MAX_CHILD_SPANS: u64 = 256;

tokio::task_local! {
    static CURRENT: Arc<RequestContext>;
}

/// A span that ends when it is dropped.
pub trait OpenSpan: Send + Sync {
    /// The context of its children.
    fn context(&self) -> TraceContext;

    /// Charges one child to the caller's rate. False if that is used up.
    fn admit_child(&self) -> bool;

    /// Records the reason of a refusal. `is_error` is false if the caller caused it.
    fn fail(&self, reason: &str, is_error: bool);

    /// Records a refusal.
    fn refuse(&self, refusal: &Refusal) {
        self.fail(&refusal.reason, is_server_failure(from_refusal(refusal).code()));
    }
}

/// One request, until its response has ended.
pub struct RequestContext {
    id: HeaderValue,
    /// `None` for pages, probes and unknown paths, whose failures are not logged.
    method: Option<Box<str>>,
    /// The caller's span, and whether it is sampled.
    parent: Option<(TraceContext, bool)>,
    began: Instant,
    span: OnceLock<Box<dyn OpenSpan>>,
    child_spans: AtomicU64,
    has_response: AtomicBool,
    has_failed: AtomicBool,
}

/// Calls `read` with the request that this task serves, if there is one.
pub fn with_current<T>(read: impl FnOnce(&Arc<RequestContext>) -> Option<T>) -> Option<T> {
    CURRENT.try_with(read).ok().flatten()
}

/// The trace context for one command or read of the current request, if that is traced.
pub fn child_trace() -> Option<TraceContext> {
    with_current(|request| {
        let span = request.span.get()?;
        (request.child_spans.fetch_add(1, Relaxed) < MAX_CHILD_SPANS && span.admit_child()).then(|| span.context())
    })
}

/// Adds the current request's id and trace context to the headers of a call to another node.
pub fn propagate(outgoing: &mut HeaderMap) {
    let _ = CURRENT.try_with(|request| {
        outgoing.insert(&ID_HEADER, request.id.clone());
        if let Some(value) = request.trace().and_then(headers::format_traceparent) {
            outgoing.insert(&TRACEPARENT, value);
        }
    });
}

/// A gRPC request with the headers of [`propagate`].
pub fn outgoing<T>(message: T) -> tonic::Request<T> {
    let mut headers = HeaderMap::new();
    propagate(&mut headers);
    tonic::Request::from_parts(MetadataMap::from_headers(headers), Default::default(), message)
}

/// Whether a status with this code reports a failure of the cluster, and not one of the caller.
pub fn is_server_failure(code: Code) -> bool {
    matches!(code, Code::Unknown | Code::DeadlineExceeded | Code::Internal | Code::Unavailable | Code::DataLoss)
}

/// Records that the current request is refused.
pub(crate) fn fail(status: &Status) {
    let _ = CURRENT.try_with(|request| request.fail(status));
}

/// Runs a handler with its request as the current one.
pub(crate) async fn serve<B>(
    request: Option<Arc<RequestContext>>,
    handler: impl Future<Output = Result<Response<B>, Infallible>>,
) -> Result<Response<B>, Infallible> {
    let Some(request) = request else { return handler.await };
    let mut response = CURRENT.scope(request.clone(), handler).await?;
    request.respond(&mut response);
    Ok(response)
}

/// The caller's id, or for a client a new one.
pub(crate) fn id_of<B>(request: &Request<B>, is_client: bool) -> Option<HeaderValue> {
    let id = request.headers().get(&ID_HEADER).and_then(headers::valid_id);
    let mut id = id.or_else(|| is_client.then(headers::new_id).flatten())?;
    // Unique values would evict the useful entries of HPACK's table.
    id.set_sensitive(true);
    Some(id)
}

impl RequestContext {
    /// `None` for a call that a node makes on no client's behalf.
    pub(crate) fn of<B>(request: &Request<B>, is_client: bool) -> Option<Arc<Self>> {
        let id = id_of(request, is_client)?;
        let mut parents = request.headers().get_all(&TRACEPARENT).iter();
        Some(Arc::new(Self {
            id,
            method: logged_method(request.uri().path()).map(Box::from),
            parent: parents.next().filter(|_| parents.next().is_none()).and_then(headers::parse_traceparent),
            began: Instant::now(),
            span: OnceLock::new(),
            child_spans: AtomicU64::new(0),
            has_response: AtomicBool::new(false),
            has_failed: AtomicBool::new(false),
        }))
    }

    /// The id, which needs no escaping.
    pub fn id(&self) -> &str {
        self.id.to_str().unwrap_or_default()
    }

    /// The gRPC method, or the prefix of another route.
    pub fn method(&self) -> &str {
        self.method.as_deref().unwrap_or_default()
    }

    /// The caller's span, if the caller records it.
    pub fn sampled_parent(&self) -> Option<TraceContext> {
        self.parent.and_then(|(parent, is_sampled)| is_sampled.then_some(parent))
    }

    /// Gives the request its span, which ends with the response.
    pub fn set_span(&self, span: Box<dyn OpenSpan>) {
        self.span.get_or_init(|| span);
    }

    /// The context of that span.
    pub fn trace(&self) -> Option<TraceContext> {
        self.span.get().map(|span| span.context())
    }

    /// Polls a streamed response with this request as the current one.
    pub(crate) fn enter<T>(self: &Arc<Self>, poll: impl FnOnce() -> T) -> T {
        CURRENT.sync_scope(self.clone(), poll)
    }

    /// Adds the id to the response, and records a failure that its head shows.
    fn respond<B>(&self, response: &mut Response<B>) {
        self.has_response.store(true, Relaxed);
        let (http, headers) = (response.status(), response.headers());
        if http.as_u16() >= 400 {
            let reason = headers.get(file_route::REASON).and_then(|reason| reason.to_str().ok());
            let code = if http.is_server_error() { Code::Unknown } else { Code::InvalidArgument };
            self.record_failure(code, "", || reason.map_or_else(|| format!("HTTP_{}", http.as_u16()), str::to_owned));
        } else if !self.has_failed.load(Relaxed)
            && let Some(status) = Status::from_header_map(headers).filter(|status| status.code() != Code::Ok)
        {
            self.fail(&status);
        }
        response.headers_mut().insert(&ID_HEADER, self.id.clone());
    }

    /// Records a refusal in the span and in the log. Only a request's first one counts.
    pub(crate) fn fail(&self, status: &Status) {
        let reason = || to_refusal(status).map_or_else(|| format!("{:?}", status.code()), |refusal| refusal.reason);
        self.record_failure(status.code(), status.message(), reason);
    }

    fn record_failure(&self, code: Code, message: &str, reason: impl FnOnce() -> String) {
        // No caller chooses the text of a reason, so the map is bounded.
        static LIMITS: Mutex<BTreeMap<String, BurstLimit>> = Mutex::new(BTreeMap::new());
        if self.has_failed.swap(true, Relaxed) || self.method.is_none() {
            return;
        }
        let reason = reason();
        if let Some(span) = self.span.get() {
            span.fail(&reason, is_server_failure(code));
        }
        let now = Instant::now();
        let admitted = LIMITS.lock().entry(reason.clone()).or_insert(LOG_LIMIT).admit(now);
        let Some(skipped) = admitted else { return };
        // Other refusals quote the caller's input.
        let has_detail = is_server_failure(code) && !message.is_empty();
        let detail = has_detail.then(|| message.chars().take(MAX_DETAIL_CHARS).collect::<String>());
        let trace_id = self.parent.map(|(parent, _)| format!("{:016x}{:016x}", parent.trace_high, parent.trace_low));
        let elapsed_ms = now.duration_since(self.began).as_millis() as u64;
        tracing::info!(
            target: NEWS,
            event = "request_failed",
            request_id = self.id(),
            trace_id = trace_id.as_deref(),
            method = self.method(),
            reason = reason.as_str(),
            detail = detail.as_deref(),
            elapsed_ms,
            skipped,
            "a request has failed"
        );
    }
}

impl Drop for RequestContext {
    fn drop(&mut self) {
        if !self.has_response.load(Relaxed) {
            self.record_failure(Code::Cancelled, "", || "CANCELLED".to_owned());
        }
    }
}

/// The part of a path that holds no secret.
fn logged_method(path: &str) -> Option<&str> {
    if !path.starts_with("/stentor.") {
        return prefix_route::prefix_of(path);
    }
    let is_name = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'/');
    path.get(1..).filter(|method| method.len() <= MAX_METHOD_BYTES && method.bytes().all(is_name))
}
