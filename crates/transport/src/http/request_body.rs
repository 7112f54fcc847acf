//! Reads request bodies within bounds of size and time, and decompresses them.

use std::{
    future::ready,
    io::Read,
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    task::{Context, Poll},
    time::Duration,
};

use axum::{
    body::Body,
    http::{HeaderValue, Request, Response, header},
};
use bytes::Bytes;
use flate2::read::MultiGzDecoder;
use futures_util::{StreamExt, stream};
use http_body_util::BodyExt;
use hyper::body::{Body as _, Frame, Incoming};
use stentor_proto::reason::Reason;
use tokio::{
    runtime::Handle,
    time::{Instant, timeout, timeout_at},
};
use tonic::Status;

use crate::{prefix_route, status::from_refusal};

/// The estimated copies of a request while it is served: received, decoded and as a command.
pub(crate) const COPIES: usize = 3;
/// How long the rest of a refused request is discarded. Closing at once would reset the connection, and the client could
/// lose the response.
pub(crate) const LINGER: Duration = Duration::from_secs(5);
/// An HTTP/1 body of this size is received with its head.
const SMALL_BYTES: u64 = 16 * 1024;
/// The longest request, also after decompression: the largest body as base64, with room.
pub(crate) const MAX_REQUEST_BYTES: usize = 4 * 1024 * 1024;
/// How long a body may pause, and how far it may fall behind [`MIN_BYTES_PER_S`].
const TIMEOUT: Duration = Duration::from_secs(30);
const MIN_BYTES_PER_S: u32 = 1_000;

/// A body that fails with a [`Status`] when it arrives too slowly.
pub(crate) fn timed(body: Body) -> Body {
    let state = Some((body.into_data_stream(), Instant::now() + TIMEOUT));
    Body::from_stream(stream::unfold(state, async |state| {
        let (mut chunks, deadline) = state?;
        match timeout_at(deadline, chunks.next()).await {
            Ok(Some(Ok(chunk))) => {
                let earned = Duration::from_secs(chunk.len() as u64) / MIN_BYTES_PER_S;
                Some((Ok(chunk), Some((chunks, (deadline + earned).min(Instant::now() + TIMEOUT)))))
            }
            Ok(Some(Err(error))) => Some((Err(failure(error)), None)),
            Ok(None) => None,
            Err(_) => Some((Err(from_refusal(&Reason::Unavailable.with("the request did not arrive in time"))), None)),
        }
    }))
}

/// Reads a body whose length is bounded.
async fn whole(body: Body) -> Result<Bytes, Status> {
    timed(body).collect().await.map(|whole| whole.to_bytes()).map_err(failure)
}

/// The refusal that an error of a body stands for.
pub(crate) fn failure(error: axum::Error) -> Status {
    Status::try_from_error(error.into()).ok().filter(|status| !status.details().is_empty()).unwrap_or_else(cut_short)
}

pub(crate) fn cut_short() -> Status {
    from_refusal(&Reason::Malformed.with("the request was cut short"))
}

/// Decompresses a message, up to one byte more than `max_bytes`. An empty one stays empty, since some clients do not
/// compress it.
pub(crate) fn gunzip(compressed: &[u8], max_bytes: usize) -> Result<Bytes, Status> {
    let mut plain = Vec::new();
    if !compressed.is_empty() {
        let read = MultiGzDecoder::new(compressed).take(max_bytes as u64 + 1).read_to_end(&mut plain);
        read.map_err(|error| from_refusal(&Reason::Malformed.with(format!("the request is not valid gzip: {error}"))))?;
    }
    Ok(plain.into())
}

/// Prepares an HTTP/1 request for a handler that may refuse it unread. A small body is received first, so that its
/// connection stays usable.
pub(crate) async fn of_http1(request: Request<Incoming>) -> (Request<Body>, Unread) {
    let (head, body) = request.into_parts();
    let unread = Unread(Arc::new(AtomicBool::new(!body.is_end_stream())));
    // Reading would tell a client with `Expect: 100-continue` to send its body.
    let is_sent = !head.headers.contains_key(header::EXPECT);
    let is_small = body.size_hint().exact().is_some_and(|bytes| bytes <= SMALL_BYTES);
    let body = if body.is_end_stream() {
        Body::empty()
    } else if is_small && is_sent && !prefix_route::has(head.uri.path()) {
        let received = whole(Body::new(body)).await.inspect(|_| unread.0.store(false, Relaxed));
        // The routes report a failure in the form that the caller expects.
        Body::from_stream(stream::once(ready(received)))
    } else {
        Body::new(Lingering { body: Body::new(body), is_sent, unread: unread.clone() })
    };
    (Request::from_parts(head, body), unread)
}

/// Whether part of an HTTP/1 body is still on its connection.
#[derive(Clone)]
pub(crate) struct Unread(Arc<AtomicBool>);

impl Unread {
    /// Tells the client if the connection cannot take another request.
    pub(crate) fn note<B>(&self, response: &mut Response<B>) {
        if self.0.load(Relaxed) {
            response.headers_mut().insert(header::CONNECTION, HeaderValue::from_static("close"));
        }
    }
}

/// A body whose rest is discarded after it is dropped.
struct Lingering {
    body: Body,
    is_sent: bool,
    unread: Unread,
}

impl hyper::body::Body for Lingering {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        self.is_sent = true;
        let frame = Pin::new(&mut self.body).poll_frame(context);
        if matches!(frame, Poll::Ready(None)) || self.body.is_end_stream() {
            self.unread.0.store(false, Relaxed);
        }
        frame
    }
}

impl Drop for Lingering {
    fn drop(&mut self) {
        if let (true, Ok(runtime)) = (self.is_sent && self.unread.0.load(Relaxed), Handle::try_current()) {
            let mut body = std::mem::take(&mut self.body);
            runtime.spawn(timeout(LINGER, async move { while let Some(Ok(_)) = body.frame().await {} }));
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::sleep;

    use super::*;
    use crate::status::to_refusal;

    /// The length of a body that arrives in equal chunks, or the reason for which it is refused.
    async fn received(chunks: usize, bytes: usize, pause_s: u64) -> Result<usize, String> {
        let chunks = stream::iter(0..chunks).then(move |_| async move {
            sleep(Duration::from_secs(pause_s)).await;
            Ok::<_, Status>(vec![0u8; bytes])
        });
        let body = whole(Body::from_stream(chunks)).await;
        body.map(|body| body.len()).map_err(|status| to_refusal(&status).unwrap().reason)
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_link_is_served_and_a_stalled_or_dripping_body_is_not() {
        assert_eq!(received(200, 5_000, 4).await, Ok(1_000_000));
        assert_eq!(received(2, 1_000_000, 31).await, Err("UNAVAILABLE".into()));
        assert_eq!(received(100, 1, 1).await, Err("UNAVAILABLE".into()));
    }
}
