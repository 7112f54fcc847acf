//! Reads request bodies within bounds of size and time, and decompresses them.

use std::{convert::Infallible, future::ready, io::Read, time::Duration};

use axum::{
    body::Body,
    http::{HeaderValue, Request, Response, Version, header},
};
use bytes::Bytes;
use flate2::read::MultiGzDecoder;
use futures_util::{StreamExt, stream};
use http_body_util::{BodyExt, LengthLimitError, Limited};
use hyper::body::{Body as _, Incoming};
use stentor_proto::reason::Reason;
use tokio::time::{Instant, timeout_at};
use tonic::{Status, service::Routes};
use tower::Service;

use crate::{prefix_route, status::from_refusal};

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
            Ok(Some(Err(error))) => Some((Err(failure(error.into())), None)),
            Ok(None) => None,
            Err(_) => Some((Err(from_refusal(&Reason::Unavailable.with("the request did not arrive in time"))), None)),
        }
    }))
}

/// Reads a whole body.
pub(crate) async fn whole(body: Body) -> Result<Bytes, Status> {
    Limited::new(timed(body), MAX_REQUEST_BYTES).collect().await.map(|whole| whole.to_bytes()).map_err(failure)
}

/// The refusal that an error of a body stands for.
pub(crate) fn failure(error: axum::BoxError) -> Status {
    if error.is::<LengthLimitError>() {
        return too_large();
    }
    let refusal = Status::try_from_error(error).ok().filter(|status| !status.details().is_empty());
    refusal.unwrap_or_else(|| from_refusal(&Reason::Malformed.with("the request was cut short")))
}

pub(crate) fn too_large() -> Status {
    from_refusal(&Reason::BodyTooLarge.with(format!("a request has at most {MAX_REQUEST_BYTES} bytes")))
}

/// Decompresses a message. An empty one stays empty, since some clients do not compress it.
pub(crate) fn gunzip(compressed: &[u8]) -> Result<Bytes, Status> {
    let mut plain = Vec::new();
    if !compressed.is_empty() {
        let read = MultiGzDecoder::new(compressed).take(MAX_REQUEST_BYTES as u64 + 1).read_to_end(&mut plain);
        read.map_err(|error| from_refusal(&Reason::Malformed.with(format!("the request is not valid gzip: {error}"))))?;
    }
    if plain.len() > MAX_REQUEST_BYTES { Err(too_large()) } else { Ok(plain.into()) }
}

/// Passes a request to the routes. With HTTP/1 its body is read first: a response to a request that was not read would
/// end the connection without notice. The bodies of [`prefix_route`] are streamed.
pub(crate) async fn route(
    mut routes: Routes,
    request: Request<Incoming>,
) -> Result<Response<tonic::body::Body>, Infallible> {
    if request.version() >= Version::HTTP_2 || request.body().is_end_stream() || prefix_route::has(request.uri().path())
    {
        return routes.call(request).await;
    }
    let (parts, body) = request.into_parts();
    match whole(Body::new(body)).await {
        Ok(bytes) => routes.call(Request::from_parts(parts, Body::from(bytes))).await,
        Err(status) => {
            // The routes report it in the form that the caller expects.
            let failed = Body::from_stream(stream::once(ready(Err::<Bytes, _>(status))));
            let mut response = routes.call(Request::from_parts(parts, failed)).await?;
            response.headers_mut().insert(header::CONNECTION, HeaderValue::from_static("close"));
            Ok(response)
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
            Ok::<_, Infallible>(vec![0u8; bytes])
        });
        let body = whole(Body::from_stream(chunks)).await;
        body.map(|body| body.len()).map_err(|status| to_refusal(&status).unwrap().reason)
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_link_is_served_and_a_stalled_or_dripping_body_is_not() {
        assert_eq!(received(200, 5_000, 4).await, Ok(1_000_000));
        assert_eq!(received(2, 1_000_000, 31).await, Err("UNAVAILABLE".into()));
        assert_eq!(received(100, 1, 1).await, Err("UNAVAILABLE".into()));
        assert_eq!(received(5, 1_000_000, 0).await, Err("BODY_TOO_LARGE".into()));
    }
}
