//! Serves HTTP/1.1 and HTTP/2 on one accepted connection, and closes it when the client stalls at any stage.

use std::{
    convert::Infallible,
    io,
    pin::{Pin, pin},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    task::{Context, Poll},
    time::Duration,
};

use http_body_util::BodyExt;
use hyper::{Request, body::Incoming, header::RETRY_AFTER, service::service_fn};
use hyper_util::{
    rt::{TokioExecutor, TokioIo, TokioTimer},
    server::conn::auto,
};
use parking_lot::Mutex;
use tokio::{
    io::{AsyncRead, AsyncWrite, ReadBuf},
    time::{Instant, Sleep, sleep},
};
use tokio_util::sync::CancellationToken;
use tonic::{
    service::Routes,
    transport::server::{TcpConnectInfo, TlsConnectInfo},
};

use super::{
    accept,
    grpc::{CONNECTION_WINDOW_BYTES, MAX_FRAME_BYTES, STREAM_WINDOW_BYTES},
    request_body,
};
use crate::admission::Permit;

/// What a server holds for one stream whose reader is slow, before writing waits.
const MAX_SEND_BYTES: usize = 512 * 1024;
/// What a port with uploads receives of one request before it is read. Every upload fills this while its store is slow. Ten
/// of them leave room for other calls in their connection's window.
const UPLOAD_WINDOW_BYTES: u32 = 256 * 1024;
/// Calls at a time on one connection; the next waits at the caller.
const MAX_STREAMS: u32 = 1_024;
/// HTTP/2 pings find clients that have vanished.
const PING_INTERVAL: Duration = Duration::from_secs(20);
/// A ping waits behind the responses that a slow link still has to carry.
const CLIENT_PING_TIMEOUT: Duration = Duration::from_secs(40);
const NODE_PING_TIMEOUT: Duration = Duration::from_secs(10);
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

/// The other end of a connection.
pub(super) struct Caller {
    pub(super) address: TcpConnectInfo,
    pub(super) tls: Option<TlsConnectInfo<TcpConnectInfo>>,
    /// False for a node of the cluster.
    pub(super) is_client: bool,
    /// Whether its port takes uploads.
    pub(super) may_upload: bool,
}

/// Serves a connection to its end. Only those of clients have an idle timeout: nodes keep theirs.
pub(super) async fn serve<S>(stream: S, caller: Caller, routes: Routes, stop: CancellationToken)
where
    S: AsyncRead + AsyncWrite + Send + Unpin + 'static,
{
    let Caller { address, tls, is_client, may_upload } = caller;
    let calls = Arc::new(Calls::default());
    let counted = calls.clone();
    let service = service_fn(move |mut request: Request<Incoming>| {
        request.extensions_mut().insert(address.clone());
        if let Some(tls) = &tls {
            request.extensions_mut().insert(tls.clone());
        }
        let (call, response) = (Call::begin(&counted), request_body::route(routes.clone(), request));
        let calls = counted.clone();
        async move {
            // The call lasts as long as its response body. `map_err` keeps the body's length known.
            let hold = move |error| {
                let _ = &call;
                error
            };
            let response = response.await?;
            if response.headers().contains_key(RETRY_AFTER) {
                sleep(calls.pace_refusal()).await;
            }
            Ok::<_, Infallible>(response.map(|body| body.map_err(hold)))
        }
    });
    let mut builder = auto::Builder::new(TokioExecutor::new());
    // Nobody reads the date, and it would bring the real clock into a simulation.
    builder.http1().timer(TokioTimer::new()).auto_date_header(false);
    builder
        .http2()
        .timer(TokioTimer::new())
        .initial_connection_window_size(CONNECTION_WINDOW_BYTES)
        .initial_stream_window_size(STREAM_WINDOW_BYTES)
        .max_frame_size(MAX_FRAME_BYTES)
        .max_send_buf_size(MAX_SEND_BYTES)
        .max_concurrent_streams(MAX_STREAMS)
        .keep_alive_interval(PING_INTERVAL)
        .keep_alive_timeout(if is_client { CLIENT_PING_TIMEOUT } else { NODE_PING_TIMEOUT })
        .auto_date_header(false);
    if may_upload {
        builder.http2().initial_stream_window_size(UPLOAD_WINDOW_BYTES);
        // HTTP/1 holds one buffer while it fills the next.
        builder.http1().max_buf_size(UPLOAD_WINDOW_BYTES as usize / 2);
    }
    let connection = pin!(builder.serve_connection_with_upgrades(TokioIo::new(stream), service));
    let stop = stop.child_token();
    tokio::select! {
        biased;
        () = accept::drive(connection, stop.clone(), |connection| connection.graceful_shutdown()) => {}
        () = calls.close_when_idle(&stop), if is_client => {}
    }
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
struct Call(Arc<Calls>);

impl Call {
    fn begin(calls: &Arc<Calls>) -> Self {
        calls.begun.fetch_add(1, Relaxed);
        Self(calls.clone())
    }
}

impl Drop for Call {
    fn drop(&mut self) {
        self.0.ended.fetch_add(1, Relaxed);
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
