//! Routes that own all paths with a prefix and speak a protocol of their own. Their bodies are streamed, so a handler can
//! refuse a request before it reads it. Their paths can hold secrets, and are never logged.

use std::io;

use axum::{
    body::{Body, BodyDataStream},
    http::{HeaderValue, Request, Response, StatusCode, header},
    routing::any,
};
use bytes::Bytes;
use futures_util::{Stream, TryStreamExt};
use stentor_proto::{reason::Reason, v1::Refusal};
use tonic::service::Routes;

use super::{connection::Backlog, request_body};
use crate::memory::Reservation;

/// Where uploads are created. Files are below it.
pub const FILES: &str = "/files";

/// The beginning of a route's paths.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Prefix {
    /// `/files/`, and `/files` itself: uploads and downloads.
    Files,
    /// `/bot`: the methods of Telegram's Bot API.
    Bot,
    /// `/file/bot`: its downloads.
    BotFile,
    /// `/slack/`: incoming webhooks and the Web API.
    Slack,
    /// `/payments/`: callbacks of payment providers.
    Payments,
    /// `/sign-in/`: requests of the pages to an identity provider that demands a client secret.
    SignIn,
}

impl Prefix {
    const ALL: [Self; 6] = [Self::Files, Self::Bot, Self::BotFile, Self::Slack, Self::Payments, Self::SignIn];

    /// The prefix as text.
    pub const fn path(self) -> &'static str {
        match self {
            Self::Files => "/files/",
            Self::Bot => "/bot",
            Self::BotFile => "/file/bot",
            Self::Slack => "/slack/",
            Self::Payments => "/payments/",
            Self::SignIn => "/sign-in/",
        }
    }

    /// What follows the prefix in a path, still percent-encoded.
    pub fn rest(self, path: &str) -> &str {
        path.strip_prefix(self.path()).unwrap_or_default()
    }
}

/// Whether a request for this path belongs to one of these routes.
pub(crate) fn has(path: &str) -> bool {
    prefix_of(path).is_some()
}

/// The prefix of the route that has this path.
pub(crate) fn prefix_of(path: &str) -> Option<&'static str> {
    Prefix::ALL
        .into_iter()
        .map(Prefix::path)
        .find(|prefix| path.starts_with(*prefix))
        .or((path == FILES).then_some(FILES))
}

/// Whether a path that no route has may still hold a secret, as behind a proxy that leaves its own prefix in place.
pub(crate) fn may_hold_secret(path: &str) -> bool {
    [Prefix::Bot, Prefix::Slack].iter().any(|prefix| path.contains(prefix.path()))
}

/// A request's body. It fails if it pauses for 30 s or drips.
pub struct RequestBody {
    /// `None` after its end.
    chunks: Option<BodyDataStream>,
    declared_bytes: usize,
    backlog: Option<Backlog>,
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

    /// Charges the bytes that arrive before they are read, and lets the HTTP/2 window grow.
    pub fn charge_to(&self, memory: Reservation) {
        if let Some(backlog) = &self.backlog {
            backlog.allow_window_growth(|| memory.for_window());
            backlog.charge_to(memory);
        }
    }

    /// Reads the rest, which is charged to `memory` until it is dropped.
    ///
    /// # Errors
    /// `BODY_TOO_LARGE` above `max_bytes`, `OVERLOADED` above the caller's share, or as [`Self::chunk`].
    pub async fn whole(mut self, max_bytes: usize, mut memory: Reservation) -> Result<Bytes, Refusal> {
        if let Some(backlog) = &self.backlog {
            backlog.allow_window_growth(|| memory.for_window());
        }
        let mut whole = Vec::new();
        while whole.len().max(self.declared_bytes) <= max_bytes {
            let Some(chunk) = self.chunk().await? else { return Ok(memory.attach(whole.into())) };
            memory.grow(chunk.len() * request_body::COPIES)?;
            whole.extend_from_slice(&chunk);
        }
        Err(Reason::BodyTooLarge.with(format!("this request has at most {max_bytes} bytes")))
    }
}

impl From<Bytes> for RequestBody {
    fn from(bytes: Bytes) -> Self {
        Self { chunks: Some(Body::from(bytes).into_data_stream()), declared_bytes: 0, backlog: None }
    }
}

/// A response's body; empty by default.
#[derive(Debug, Default)]
pub struct ResponseBody(pub(super) Body);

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

/// The extension of a response that refuses its request whatever its status, so that its connection gains no priority.
#[derive(Debug, Clone, Copy)]
pub struct Refused;

/// A complete response, which no cache keeps and no browser takes for another type.
pub fn response(status: StatusCode, content_type: &'static str, body: impl Into<Bytes>) -> Response<ResponseBody> {
    let mut response = Response::new(ResponseBody::from(body.into()));
    *response.status_mut() = status;
    let headers = response.headers_mut();
    headers.insert(header::CONTENT_TYPE, HeaderValue::from_static(content_type));
    headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
    headers.insert(header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    response
}

/// Serves all methods and all paths that begin with `prefix`. The future of `serve` is dropped when its client disconnects.
pub fn beside<F, S>(routes: Routes, prefix: Prefix, serve: F) -> Routes
where
    F: Fn(Request<RequestBody>) -> S + Clone + Send + Sync + 'static,
    S: Future<Output = Response<ResponseBody>> + Send + 'static,
{
    let respond = any(move |request: Request<Body>| {
        let declared = request.headers().get(header::CONTENT_LENGTH).and_then(|it| it.to_str().ok()?.parse().ok());
        let (declared_bytes, backlog) = (declared.unwrap_or(0), request.extensions().get().cloned());
        let streamed =
            |body| RequestBody { chunks: Some(request_body::timed(body).into_data_stream()), declared_bytes, backlog };
        let response = serve(request.map(streamed));
        async move { response.await.map(|body| body.0) }
    });
    let path = prefix.path();
    let mut router = routes.into_axum_router();
    if prefix == Prefix::Files {
        router = router.route(FILES, respond.clone());
    }
    Routes::from(router.route(path, respond.clone()).route(&format!("{path}{{*rest}}"), respond))
}

#[cfg(test)]
mod tests {
    use http_body_util::BodyExt;
    use tower::ServiceExt;

    use super::*;

    /// The route that serves the path, the rest of the path, and the body or the reason of its refusal.
    async fn served(path: &str, body: &'static str) -> String {
        let routes = Prefix::ALL.into_iter().fold(Routes::default(), |routes, prefix| {
            beside(routes, prefix, move |request: Request<RequestBody>| async move {
                let (head, body) = request.into_parts();
                let memory = crate::memory::MemoryBudget::new(100).account(0, 0);
                let body =
                    body.whole(4, memory).await.map_or_else(|refusal| refusal.reason, |body| body.len().to_string());
                response(StatusCode::OK, "text/plain", format!("{prefix:?} {} {body}", prefix.rest(head.uri.path())))
            })
        });
        let request = Request::post(path).body(Body::from(body)).unwrap();
        let response = routes.into_axum_router().oneshot(request).await.unwrap();
        let text = String::from_utf8(response.into_body().collect().await.unwrap().to_bytes().into()).unwrap();
        assert_eq!(has(path), !text.is_empty(), "{path}");
        text
    }

    #[tokio::test]
    async fn a_prefix_gets_its_paths_and_a_bounded_body() {
        assert_eq!(served("/bot1:a/getMe?x=1", "1234").await, "Bot 1:a/getMe 4");
        assert_eq!(served("/file/bot1:a/b/c", "").await, "BotFile 1:a/b/c 0");
        assert_eq!(served("/files", "").await, "Files  0");
        assert_eq!(served("/slack/", "12345").await, "Slack  BODY_TOO_LARGE");
        assert_eq!(served("/payments/%ff", "").await, "Payments %ff 0");
        assert_eq!(served("/filesystem", "").await, "");
    }
}
