//! Serves HTTP/1.1 and HTTP/2 on one accepted connection, and closes it when the client stalls at any stage.

mod http2;
pub(crate) mod late;
mod metered;
mod windows;

use std::{
    io,
    pin::{Pin, pin},
    sync::{
        Arc, OnceLock,
        atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering::Relaxed},
    },
    task::{Context, Poll},
    time::Duration,
};

use axum::body::Body;
use http::{HeaderValue, Method, Request, Response, StatusCode, header};
use http_body_util::BodyExt;
pub(crate) use http2::Backlog;
use hyper::{body::Incoming, server::conn::http1, service::service_fn};
use hyper_util::rt::{TokioIo, TokioTimer};
use parking_lot::Mutex;
use stentor_proto::method::{Method as _, messages};
use tokio::{
    io::{AsyncBufReadExt, AsyncRead, AsyncWrite, BufReader, ReadBuf},
    time::{Instant, Sleep, sleep, sleep_until},
};
use tokio_util::sync::CancellationToken;
use tonic::{
    service::Routes,
    transport::server::{TcpConnectInfo, TlsConnectInfo},
};
use tower::ServiceExt;

use super::{
    accept::{self, Slot},
    prefix_route, request_body,
    request_context::{self, RequestContext},
};
use crate::{
    admission::{Permit, subscriber},
    idle::Busy,
    memory::{MemoryBudget, Reservation},
};

/// What a client can send of one request before it is read, unless a long path makes the window grow.
const UPLOAD_WINDOW_BYTES: u32 = 256 * 1024;
/// How HTTP/2's preface begins. No method of HTTP/1 does.
const PREFACE: &[u8] = b"PRI";
/// The estimated memory of a stream that waits for its client.
const STREAM_BYTES: usize = 4 * 1024;
/// Three eighths of this are a connection's own: two calls without a token.
const OWN_BUDGET_BYTES: usize = 56 * 1024;
/// A client's connection takes calls for this long, and up to a fifth longer. Its next one can go to a new node.
const MAX_AGE: Duration = Duration::from_secs(300);
/// Calls at a time on one connection; the next waits at the caller.
const MAX_STREAMS: u32 = 1_024;
/// From the end of TLS to the first request. hyper allows HTTP/1.1 the same for the head of each later request.
const FIRST_REQUEST_TIMEOUT: Duration = Duration::from_secs(30);
/// A connection without a call is closed after one to two such periods.
const IDLE_PERIOD: Duration = Duration::from_secs(150);
/// How long a client may accept no byte while the server has some to write.
const WRITE_TIMEOUT: Duration = Duration::from_secs(120);
/// A connection gets one refusal for a rate per interval, after a burst. A waiting refusal keeps its stream, which slows a
/// flood down. HTTP/2 has no other back-pressure that spares the other callers on the connection.
const REFUSAL_INTERVAL: Duration = Duration::from_millis(10);
const PROMPT_REFUSALS: u32 = 32;
/// A connection has low priority after so many consecutive calls that were refused or had no token.
const LOW_PRIORITY_CALLS: u32 = 3;

/// The other end of a connection.
pub(super) struct Caller {
    pub(super) address: TcpConnectInfo,
    pub(super) tls: Option<TlsConnectInfo<TcpConnectInfo>>,
    /// False for a node of the cluster.
    pub(super) is_client: bool,
}

/// Marks the response to a call with a valid token, which has paid for its memory. It has a hash of the app and user.
#[derive(Clone)]
pub(crate) struct Authenticated(pub(crate) u64);

/// Marks a response with `Retry-After` that is no refusal for a rate.
#[derive(Clone)]
pub(crate) struct Unpaced;

/// A little memory of the connection's own, so that no flood fails its health check. It is among a request's extensions.
#[derive(Clone)]
pub struct ConnectionMemory(MemoryBudget);

impl ConnectionMemory {
    /// Reserves `bytes`, if they are free.
    pub fn reserve(&self, bytes: usize) -> Option<Reservation> {
        let mut memory = self.0.account((), ());
        memory.grow(bytes).ok().map(|()| memory)
    }
}

/// What the calls of a connection share.
struct Connection {
    caller: Caller,
    routes: Routes,
    slot: Slot,
    calls: Calls,
    expires: Instant,
    /// Set by the first valid token whose user is within a share of the port. HTTP/2 is then never evicted, and HTTP/1 only
    /// between calls.
    protection: OnceLock<(Reservation, Busy, Option<Busy>)>,
    /// Counts towards [`LOW_PRIORITY_CALLS`].
    unserved_calls: AtomicU32,
    is_http2: AtomicBool,
    /// tonic fails the first call after a `GOAWAY` that leaves streams running, so its connections have no maximum age.
    is_tonic: AtomicBool,
    memory: ConnectionMemory,
}

/// Serves a connection to its end. Only those of clients have an idle timeout and a maximum age: nodes keep theirs.
pub(super) async fn serve<S>(stream: S, caller: Caller, routes: Routes, slot: Slot)
where
    S: AsyncRead + AsyncWrite + Send + Unpin + 'static,
{
    let (stop, is_client) = (slot.stop.child_token(), caller.is_client);
    // Connections that began together must not end together.
    let jitter = caller.address.remote_addr.map_or(0, |address| u32::from(address.port()) % 101);
    let expires = Instant::now() + MAX_AGE + MAX_AGE * jitter / 500;
    let shared = Arc::new(Connection {
        caller,
        routes,
        slot,
        calls: Calls::default(),
        expires,
        protection: OnceLock::new(),
        unserved_calls: AtomicU32::new(0),
        is_http2: AtomicBool::new(false),
        is_tonic: AtomicBool::new(false),
        memory: ConnectionMemory(MemoryBudget::new(OWN_BUDGET_BYTES)),
    });
    let serving = pin!(async {
        let mut stream = BufReader::with_capacity(PREFACE.len(), stream);
        let Some(Ok(first)) = stop.run_until_cancelled(stream.fill_buf()).await else { return };
        if first != PREFACE {
            return Box::pin(serve_http1(stream, shared.clone(), stop.clone())).await;
        }
        shared.is_http2.store(true, Relaxed);
        let mut serving = Box::pin(http2::serve(stream, shared.clone(), stop.clone()));
        let result = tokio::select! {
            biased;
            result = &mut serving => result,
            () = sleep_until(expires), if is_client => {
                if !shared.is_tonic.load(Relaxed) {
                    stop.cancel();
                }
                serving.await
            }
        };
        result.unwrap_or_else(|error| tracing::debug!(%error, "connection ended"));
    });
    tokio::select! {
        biased;
        () = shared.slot.port.low_priority.run(serving, || shared.has_low_priority()) => {}
        () = shared.calls.close_when_idle(&stop), if is_client => {}
    }
}

async fn serve_http1<S>(stream: S, shared: Arc<Connection>, stop: CancellationToken)
where
    S: AsyncRead + AsyncWrite + Send + Unpin + 'static,
{
    let service = service_fn(move |request: Request<Incoming>| {
        let mut call = shared.begin_call();
        async move {
            let (request, unread) = request_body::of_http1(request).await;
            let mut response = call.respond(request).await.ok_or("too many refusals wait")?;
            unread.note(&mut response);
            if response.headers().get(header::CONNECTION).is_some_and(|it| it == "close") {
                // The rest of the body is discarded.
                call.connection.unserved_calls.store(LOW_PRIORITY_CALLS, Relaxed);
            }
            if Instant::now() >= call.connection.expires {
                response.headers_mut().entry(header::CONNECTION).or_insert(HeaderValue::from_static("close"));
            }
            // The call lasts as long as its response body. `map_err` keeps the body's length known.
            let hold = move |error| {
                let _ = &call;
                error
            };
            Ok::<_, &'static str>(response.map(|body| body.map_err(hold)))
        }
    });
    let mut builder = http1::Builder::new();
    // Nobody reads the date. HTTP/1 holds one buffer while it fills the next.
    builder.timer(TokioTimer::new()).auto_date_header(false).max_buf_size(UPLOAD_WINDOW_BYTES as usize / 2);
    let connection = pin!(builder.serve_connection(TokioIo::new(stream), service).with_upgrades());
    accept::drive(connection, stop, |connection| connection.graceful_shutdown()).await;
}

/// The calls of one connection.
#[derive(Default)]
struct Calls {
    begun: AtomicU64,
    ended: AtomicU64,
    /// When the refusals so far would have ended, at one per interval.
    paced_until: Mutex<Option<Instant>>,
}

/// Counts one call while it lives.
struct Call {
    connection: Arc<Connection>,
    busy: Option<Busy>,
    has_token: bool,
    /// It has credentials, and its response is no refusal.
    is_served: bool,
    memory: Option<Reservation>,
}

impl Connection {
    fn begin_call(self: &Arc<Self>) -> Call {
        self.calls.begun.fetch_add(1, Relaxed);
        Call { connection: self.clone(), busy: None, has_token: !self.caller.is_client, is_served: false, memory: None }
    }

    fn protect(&self, user: u64) {
        if self.protection.get().is_none() {
            let Slot { port, anonymous, tracked, .. } = &self.slot;
            let mut share = port.protected.account(user, ());
            if share.grow(1).is_ok() {
                self.protection
                    .get_or_init(|| (share, anonymous.busy(), self.is_http2.load(Relaxed).then(|| tracked.busy())));
            }
        }
    }

    /// An HTTP/1 request waits for one turn only, so that an upload behind a proxy does not pay for its predecessors.
    fn has_low_priority(&self) -> bool {
        self.caller.is_client
            && self.unserved_calls.load(Relaxed) >= LOW_PRIORITY_CALLS
            && (self.is_http2.load(Relaxed) || self.calls.begun.load(Relaxed) == self.calls.ended.load(Relaxed))
    }

    fn restore_priority(&self) {
        self.unserved_calls.store(0, Relaxed);
    }
}

/// Whether a request outside the API succeeds only with a token or a signed URL.
fn needs_credentials<B>(request: &Request<B>) -> bool {
    let is_options = request.method() == Method::OPTIONS
        || request.headers().get("x-http-method-override").is_some_and(|method| method == "OPTIONS");
    prefix_route::has(request.uri().path()) && !is_options
}

impl Call {
    /// `None` if the call must be dropped, since too many refusals wait.
    async fn respond(&mut self, mut request: Request<Body>) -> Option<Response<tonic::body::Body>> {
        let Connection { caller, routes, slot, is_tonic, memory, .. } = &*self.connection;
        self.busy = Some(slot.tracked.busy());
        if request.headers().get(header::USER_AGENT).is_some_and(|it| it.to_str().is_ok_and(|it| it.contains("tonic/")))
        {
            is_tonic.store(true, Relaxed);
        }
        let needs_credentials = needs_credentials(&request);
        let is_send = [messages::Send::PATH, messages::SendBatch::PATH].contains(&request.uri().path());
        request.extensions_mut().insert(caller.address.clone());
        request.extensions_mut().insert(memory.clone());
        request.extensions_mut().insert(slot.port.writes.clone());
        if let Some(tls) = &caller.tls {
            request.extensions_mut().insert(tls.clone());
        }
        let context = RequestContext::of(&request, caller.is_client);
        let handler = pin!(routes.clone().oneshot(request));
        let Ok(response) = request_context::serve(context, handler).await;
        if let Some(Authenticated(user)) = response.extensions().get() {
            self.has_token = true;
            self.connection.protect(*user);
        }
        self.note_outcome(&response, self.has_token || needs_credentials, is_send);
        if response.headers().contains_key(header::RETRY_AFTER) && response.extensions().get::<Unpaced>().is_none() {
            let delay = self.connection.calls.pace_refusal();
            if !delay.is_zero() {
                self.may_wait().then(|| sleep(delay))?.await;
            }
        }
        Some(response)
    }

    /// Adjusts the connection's priority to a response.
    fn note_outcome<B>(&mut self, response: &Response<B>, has_credentials: bool, is_send: bool) {
        // A gRPC response has its status among the headers only if it has no message.
        let code = response.headers().get("grpc-status").map(|code| tonic::Code::from_bytes(code.as_bytes()));
        let is_limit =
            code == Some(tonic::Code::ResourceExhausted) || response.status() == StatusCode::TOO_MANY_REQUESTS;
        // A node that sheds sends must keep reading, or the calls that it accepts are stale.
        let is_shed = is_send && is_limit && response.extensions().get::<Unpaced>().is_some();
        let is_refused = code.is_some() || response.extensions().get::<prefix_route::Refused>().is_some();
        self.is_served = has_credentials && !is_refused && response.status().as_u16() < 400;
        if self.is_served {
            self.connection.restore_priority();
        } else if !(is_shed && self.connection.is_http2.load(Relaxed)) {
            self.connection.unserved_calls.fetch_add(1, Relaxed);
        }
    }

    /// Whether the stream may stay open after its handler has returned. Without a token, it is charged to its connection.
    fn may_wait(&mut self) -> bool {
        let Connection { caller, slot, memory, .. } = &*self.connection;
        let from = caller.address.remote_addr;
        let shared = || slot.port.waiting_streams.account(from.map(|it| subscriber(it.ip())), from);
        let account = || memory.reserve(STREAM_BYTES).unwrap_or_else(shared);
        self.has_token || self.memory.get_or_insert_with(account).grow_to(STREAM_BYTES).is_ok()
    }
}

impl Drop for Call {
    fn drop(&mut self) {
        self.connection.calls.ended.fetch_add(1, Relaxed);
    }
}

impl Calls {
    /// Counts a refusal for a rate, and returns how long its response waits.
    fn pace_refusal(&self) -> Duration {
        let (mut paced_until, now) = (self.paced_until.lock(), Instant::now());
        // Cancelled calls must not add up to an endless wait.
        let debt = paced_until.map_or(Duration::ZERO, |until| until - now).min(REFUSAL_INTERVAL * MAX_STREAMS);
        *paced_until = Some(now + debt + REFUSAL_INTERVAL);
        debt.saturating_sub(REFUSAL_INTERVAL * PROMPT_REFUSALS)
    }

    /// Asks an idle client to leave, and returns if it does not. A call that crosses the request is still served.
    async fn close_when_idle(&self, stop: &CancellationToken) {
        sleep(FIRST_REQUEST_TIMEOUT).await;
        if self.begun.load(Relaxed) > 0 {
            self.idle_for(IDLE_PERIOD).await;
        }
        stop.cancel();
        self.idle_for(FIRST_REQUEST_TIMEOUT).await;
    }

    async fn idle_for(&self, period: Duration) {
        loop {
            let ended = self.ended.load(Relaxed);
            sleep(period).await;
            if self.begun.load(Relaxed) == ended {
                return;
            }
        }
    }
}

/// An accepted stream with a write timeout. It holds the connection's permit, also after an upgrade to WebSocket.
pub(crate) struct Guarded<S> {
    stream: S,
    /// Runs while a write is pending.
    stalled: Option<Pin<Box<Sleep>>>,
    _permit: Permit,
}

impl<S: Unpin> Guarded<S> {
    pub(crate) fn new(stream: S, permit: Permit) -> Self {
        Self { stream, stalled: None, _permit: permit }
    }

    fn write<T>(
        &mut self,
        context: &mut Context<'_>,
        write: impl FnOnce(Pin<&mut S>, &mut Context<'_>) -> Poll<io::Result<T>>,
    ) -> Poll<io::Result<T>> {
        let written = write(Pin::new(&mut self.stream), context);
        if written.is_ready() {
            self.stalled = None;
            return written;
        }
        let timer = self.stalled.get_or_insert_with(|| Box::pin(sleep(WRITE_TIMEOUT)));
        timer.as_mut().poll(context).map(|()| Err(io::Error::new(io::ErrorKind::TimedOut, "the client does not read")))
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for Guarded<S> {
    fn poll_read(self: Pin<&mut Self>, context: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().stream).poll_read(context, buf)
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Guarded<S> {
    fn poll_write(self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.get_mut().write(context, |stream, context| stream.poll_write(context, bytes))
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.get_mut().write(context, |stream, context| stream.poll_write_vectored(context, slices))
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.get_mut().write(context, AsyncWrite::poll_flush)
    }

    fn poll_shutdown(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.get_mut().write(context, AsyncWrite::poll_shutdown)
    }
}

#[cfg(test)]
mod tests;
