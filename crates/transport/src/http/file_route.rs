//! The route `/files`, whose request and response bodies are streamed. The gateway implements its protocol.

use std::{io, time::Duration};

use axum::{
    body::{Body, BodyDataStream},
    http::{HeaderName, HeaderValue, Request, Response, Version, header},
    routing::any,
};
use bytes::Bytes;
use futures_util::{Stream, StreamExt, TryStreamExt};
use stentor_proto::{reason::Reason, v1::Refusal};
use tokio::{runtime::Handle, time::timeout};
use tonic::service::Routes;

use super::request_body;
use crate::{connect::Refused, status::from_refusal};

/// Where uploads are created. Files are below it.
pub const PATH: &str = "/files";
/// How long the rest of a refused HTTP/1 request is discarded. Closing at once would reset the connection, and the client
/// could lose the response.
const LINGER: Duration = Duration::from_secs(5);
/// The reason of a refusal, which a response to `HEAD` cannot have in its body.
const REASON: &str = "stentor-reason";

/// What pages of other origins may send.
pub(crate) const REQUEST_HEADERS: [&str; 10] = [
    "tus-resumable",
    "upload-length",
    "upload-metadata",
    "upload-offset",
    "upload-defer-length",
    "x-http-method-override",
    "x-request-id",
    "range",
    "if-range",
    "if-none-match",
];

/// What they may read.
pub(crate) const RESPONSE_HEADERS: [&str; 12] = [
    "location",
    "tus-resumable",
    "upload-offset",
    "upload-length",
    "upload-metadata",
    "upload-expires",
    REASON,
    "retry-after",
    "accept-ranges",
    "content-range",
    "content-disposition",
    "etag",
];

/// Whether a request for this path belongs to the route.
pub(crate) fn has(path: &str) -> bool {
    path.strip_prefix(PATH).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

/// A request's body. It fails if it pauses for 30 s or drips.
pub struct RequestBody {
    /// `None` after its end.
    chunks: Option<BodyDataStream>,
    lingers: bool,
}

impl RequestBody {
    /// The next bytes; `None` at the end. It can be cancelled without loss.
    ///
    /// # Errors
    /// `UNAVAILABLE` for a request that was cut short or is too slow.
    pub async fn chunk(&mut self) -> Result<Option<Bytes>, Refusal> {
        let Some(chunks) = &mut self.chunks else { return Ok(None) };
        let next = chunks.try_next().await;
        if !matches!(next, Ok(Some(_))) {
            self.chunks = None;
        }
        next.map_err(|_| Reason::Unavailable.with("the request's body was cut short or did not arrive in time"))
    }
}

impl Drop for RequestBody {
    fn drop(&mut self) {
        if let (Some(chunks), Ok(runtime)) = (self.chunks.take().filter(|_| self.lingers), Handle::try_current()) {
            runtime.spawn(timeout(LINGER, chunks.for_each(|_| async {})));
        }
    }
}

/// A response's body; empty by default.
#[derive(Debug, Default)]
pub struct ResponseBody(Body);

impl ResponseBody {
    /// A streamed body. An error aborts the response, so that the client cannot take it for complete.
    pub fn streamed(chunks: impl Stream<Item = Result<Bytes, Refusal>> + Send + 'static) -> Self {
        Self(Body::from_stream(chunks.map_err(|refusal| io::Error::other(refusal.reason))))
    }
}

impl From<Bytes> for ResponseBody {
    fn from(bytes: Bytes) -> Self {
        Self(bytes.into())
    }
}

/// A refusal with the API's status and JSON body, and with its reason in the header `Stentor-Reason`.
pub fn refused(refusal: &Refusal) -> Response<ResponseBody> {
    let mut response = Refused::from(&from_refusal(refusal)).into_response().map(ResponseBody);
    let headers = response.headers_mut();
    headers.extend(HeaderValue::from_str(&refusal.reason).ok().map(|it| (HeaderName::from_static(REASON), it)));
    headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
    response
}

/// Adds the route to `routes`. The future of `serve` is dropped when its client disconnects.
pub fn beside<F, S>(routes: Routes, serve: F) -> Routes
where
    F: Fn(Request<RequestBody>) -> S + Clone + Send + Sync + 'static,
    S: Future<Output = Response<ResponseBody>> + Send + 'static,
{
    let respond = any(move |request: Request<Body>| {
        let headers = request.headers();
        let has_body = headers.contains_key(header::CONTENT_LENGTH) || headers.contains_key(header::TRANSFER_ENCODING);
        // Reading would tell a client with `Expect: 100-continue` to send its body.
        let lingers = has_body && request.version() < Version::HTTP_2 && !headers.contains_key(header::EXPECT);
        let streamed = |body| RequestBody { chunks: Some(request_body::timed(body).into_data_stream()), lingers };
        let response = serve(request.map(streamed));
        async move { response.await.map(|body| body.0) }
    });
    let paths = [PATH.to_owned(), format!("{PATH}/"), format!("{PATH}/{{*file}}")];
    Routes::from(paths.iter().fold(routes.into_axum_router(), |router, path| router.route(path, respond.clone())))
}
