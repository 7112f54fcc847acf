//! HTTP with JSON for every gRPC service, using the Connect protocol. Requests and responses are translated by the services'
//! descriptors. Request size is bounded, and a request that cannot be parsed is refused.

mod codec;
mod envelope;
mod error;
mod openapi;

use std::{
    collections::HashMap,
    convert::Infallible,
    pin::Pin,
    sync::{Arc, OnceLock},
    time::Duration,
};

use axum::{
    Router,
    body::Body,
    http::{
        HeaderMap, HeaderValue, Method as Verb, Request, Response, StatusCode, Uri, Version, header, request::Parts,
    },
    routing::get,
};
use bytes::Bytes;
use futures_util::stream;
use prost_reflect::{DescriptorPool, MethodDescriptor};
use stentor_proto::{reason::Reason, v1::Refusal};
use thiserror::Error;
use tokio::time::{Instant, sleep, timeout_at};
use tonic::{Status, service::Routes};
use tower::{Service, ServiceExt};

use super::request_body::{gunzip, timed, whole};
use crate::status;
use codec::Codec;
use envelope::{Answers, END, decompressed, envelope, only};
pub(crate) use error::Refused;
use error::end_of_stream;

/// A quiet stream of lines gets a space this often, since proxies cut silent responses. JSON parsers skip it.
const KEEP_ALIVE: Duration = Duration::from_secs(20);

/// Answers of a stream to a caller who asked with plain JSON: one message a line.
const JSON_LINES: &str = "application/jsonl";

/// The caller reads JSON: what he could only get as base64 may be left out. Handlers find it among a request's extensions.
#[derive(Debug, Clone, Copy)]
pub struct ReadsJson;

/// Descriptors that cannot be used: whoever made them is at fault.
#[derive(Debug, Error)]
#[error("service descriptors cannot be used: {0}")]
pub struct BadDescriptors(String);

/// Puts the protocol in front of gRPC services. `descriptors` are encoded sets of files that have them all. `pages` are calls that
/// are also a plain GET, with the path of each: its query has the fields of the request.
pub fn in_front_of(
    routes: Routes,
    descriptors: &[&[u8]],
    pages: &[(&str, &'static str)],
) -> Result<Routes, BadDescriptors> {
    let mut pool = DescriptorPool::new();
    for &set in descriptors {
        pool.decode_file_descriptor_set(set).map_err(|error| BadDescriptors(error.to_string()))?;
    }
    let methods = pool.services().flat_map(|service| service.methods().collect::<Vec<_>>());
    let methods = Arc::new(methods.map(|method| (path(&method), method)).collect());
    let connect = Connect { grpc: routes.prepare().into_axum_router(), methods };
    let made = Arc::new(OnceLock::new());
    let document = get(move || async move {
        let document: &Bytes = made.get_or_init(|| openapi::document(&pool).to_string().into());
        answer("application/json", document.clone().into())
    });
    let mut router = Router::new().route(openapi::PATH, document);
    for &(path, call) in pages {
        let connect = connect.clone();
        router = router.route(path, get(move |page: Request<Body>| connect.clone().call(as_call(page, call))));
    }
    Ok(Routes::from(router.fallback_service(connect)))
}

/// The call that a page stands for.
fn as_call(page: Request<Body>, call: &'static str) -> Request<Body> {
    let query = page.uri().query().unwrap_or_default();
    let fields: HashMap<_, _> = form_urlencoded::parse(query.as_bytes()).into_owned().collect();
    let mut request = Request::new(Body::from(serde_json::json!(fields).to_string()));
    (*request.method_mut(), *request.uri_mut()) = (Verb::POST, Uri::from_static(call));
    request.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static("application/json"));
    request
}

fn path(method: &MethodDescriptor) -> String {
    format!("/{}/{}", method.parent_service().full_name(), method.name())
}

#[derive(Clone)]
struct Connect {
    grpc: Router,
    /// By path.
    methods: Arc<HashMap<String, MethodDescriptor>>,
}

impl Service<Request<Body>> for Connect {
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = Pin<Box<dyn Future<Output = Result<Response<Body>, Infallible>> + Send>>;

    fn poll_ready(&mut self, _: &mut std::task::Context<'_>) -> std::task::Poll<Result<(), Infallible>> {
        // Routes are always ready.
        std::task::Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        let grpc = self.grpc.clone();
        let form = content_type(request.headers());
        // Not `application/grpc-web`: its callers could not read an answer of gRPC's own.
        if form == "application/grpc" || form.starts_with("application/grpc+") {
            let is_stream = self.methods.get(request.uri().path()).is_none_or(MethodDescriptor::is_client_streaming);
            return Box::pin(grpc.oneshot(of_grpc(request, is_stream)));
        }
        let wanted = Wanted::of(&self.methods, &request);
        Box::pin(async move {
            let answer = match wanted {
                Ok(wanted) => wanted.answer(grpc, request).await,
                Err(refused) => Err(refused),
            };
            Ok(answer.unwrap_or_else(Refused::into_response))
        })
    }
}

/// Decompresses a gRPC request, and bounds its time unless it is a stream.
fn of_grpc(mut request: Request<Body>, is_stream: bool) -> Request<Body> {
    let is_gzip = request.headers().get("grpc-encoding").is_some_and(|encoding| encoding == "gzip");
    if is_gzip {
        request.headers_mut().remove("grpc-encoding");
    }
    match (is_stream, is_gzip) {
        (true, true) => request.map(decompressed),
        (true, false) => request,
        (false, true) => request.map(|body| Body::from_stream(stream::once(only_decompressed(body)))),
        (false, false) => request.map(timed),
    }
}

/// Decompresses a request's one message when the request is complete. The token is checked only then, so a stranger could
/// otherwise hold megabytes with each few kilobytes sent.
async fn only_decompressed(body: Body) -> Result<Bytes, Status> {
    Ok(envelope(0, &only(whole(body).await?, true)?))
}

/// A media type without its parameters.
fn content_type(headers: &HeaderMap) -> &str {
    let value = headers.get(header::CONTENT_TYPE).and_then(|value| value.to_str().ok()).unwrap_or_default();
    value.split(';').next().unwrap_or_default().trim()
}

/// How messages are put into bodies.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Form {
    /// One message is the whole body.
    Unary,
    /// Each message in an envelope, both ways.
    Envelopes,
    /// One message as the request, a line for each of the answers.
    Lines,
}

/// What a request asks for.
struct Wanted {
    method: MethodDescriptor,
    codec: Codec,
    form: Form,
    is_gzip: bool,
    deadline: Option<Instant>,
}

impl Wanted {
    fn of(methods: &HashMap<String, MethodDescriptor>, request: &Request<Body>) -> Result<Self, Refused> {
        let (path, headers) = (request.uri().path(), request.headers());
        let unknown = || {
            let shown = if crate::prefix_route::may_hold_secret(path) { "at this path" } else { path };
            Refused::new(StatusCode::NOT_FOUND, Reason::NotBuilt.with(format!("there is no call {shown}")))
        };
        let method = methods.get(path).ok_or_else(unknown)?.clone();
        if request.method() != Verb::POST {
            let what = format!("a call is a POST, not a {}", request.method());
            return Err(Refused::new(StatusCode::METHOD_NOT_ALLOWED, Reason::Malformed.with(what))
                .with_header(header::ALLOW, HeaderValue::from_static("POST")));
        }
        if method.is_client_streaming() {
            let what = format!("{path} takes a stream of requests: call it by gRPC");
            return Err(Refused::new(StatusCode::NOT_IMPLEMENTED, Reason::NotBuilt.with(what)));
        }
        let (codec, form) = form(content_type(headers), method.is_server_streaming())?;
        let is_gzip = is_gzip(headers, form)?;
        let version = headers.get("connect-protocol-version");
        if let Some(version) = version.filter(|version| version.as_bytes() != b"1") {
            let what = format!("unknown version of the Connect protocol: {version:?}");
            return Err(Refused::new(StatusCode::BAD_REQUEST, Reason::Malformed.with(what)));
        }
        Ok(Self { method, codec, form, is_gzip, deadline: deadline(headers)? })
    }

    async fn answer(self, grpc: Router, request: Request<Body>) -> Result<Response<Body>, Refused> {
        let form = self.form;
        match self.call(grpc, request).await {
            // A stream tells its errors where it ends.
            Err(status) if form == Form::Envelopes => {
                let (codec, end) = (self.codec, envelope(END, &end_of_stream(Some(&status))));
                Ok(answer(codec.enveloped_type(), end.into()))
            }
            answered => answered.map_err(|status| Refused::from(&status)),
        }
    }

    async fn call(&self, grpc: Router, request: Request<Body>) -> Result<Response<Body>, Status> {
        let (mut parts, body) = request.into_parts();
        let message = match self.form {
            Form::Envelopes => only(whole(body).await?, self.is_gzip)?,
            Form::Unary | Form::Lines if self.is_gzip => gunzip(&whole(body).await?)?,
            Form::Unary | Form::Lines => whole(body).await?,
        };
        let message = self.codec.read(&self.method.input(), message)?;
        as_grpc(&mut parts, self.codec);
        let called = grpc.oneshot(Request::from_parts(parts, Body::from(envelope(0, &message))));
        // A router never fails by itself.
        let response = within(self.deadline, async { called.await.map_err(|never| match never {}) }).await?;
        let mut answers = Answers::of(response)?;
        if self.form != Form::Unary {
            return Ok(self.stream(answers));
        }
        let nothing = || because(Reason::Internal.with("the call was answered without a message"));
        let message = within(self.deadline, answers.next()).await?.ok_or_else(nothing)?;
        // What comes behind it says whether the call went well.
        while within(self.deadline, answers.next()).await?.is_some() {}
        let written = self.codec.write(&self.method.output(), message)?;
        Ok(answer(self.codec.plain_type(), written.into()))
    }

    /// The answers as they come.
    fn stream(&self, answers: Answers) -> Response<Body> {
        let Self { method, codec, form, deadline, .. } = self;
        let (output, codec, form, deadline) = (method.output(), *codec, *form, *deadline);
        let parts = stream::unfold(Some(answers), move |answers| {
            let output = output.clone();
            async move {
                let mut answers = answers?;
                let next = tokio::select! {
                    biased;
                    next = within(deadline, answers.next()) => next,
                    () = sleep(KEEP_ALIVE), if form == Form::Lines => {
                        return Some((Ok(Bytes::from_static(b" ")), Some(answers)));
                    }
                };
                let written = next.and_then(|next| next.map(|message| codec.write(&output, message)).transpose());
                let (part, goes_on) = match (written, form) {
                    (Ok(Some(message)), Form::Envelopes) => (envelope(0, &message), true),
                    (Ok(Some(message)), _) => (line(&message), true),
                    (Ok(None), Form::Envelopes) => (envelope(END, &end_of_stream(None)), false),
                    (Ok(None), _) => (Bytes::new(), false),
                    (Err(status), Form::Envelopes) => (envelope(END, &end_of_stream(Some(&status))), false),
                    (Err(status), _) => (line(&end_of_stream(Some(&status))), false),
                };
                Some((Ok::<_, Infallible>(part), goes_on.then_some(answers)))
            }
        });
        let media_type = if form == Form::Lines { JSON_LINES } else { codec.enveloped_type() };
        let mut response = answer(media_type, Body::from_stream(parts));
        // nginx would hold the messages back until its buffer is full.
        response.headers_mut().insert("x-accel-buffering", HeaderValue::from_static("no"));
        response
    }
}

/// Which messages a media type stands for.
fn form(media_type: &str, streams: bool) -> Result<(Codec, Form), Refused> {
    let found = Codec::of(media_type).and_then(|(codec, enveloped)| match (enveloped, streams) {
        (false, false) => Some((codec, Form::Unary)),
        (true, true) => Some((codec, Form::Envelopes)),
        (false, true) if codec == Codec::Json => Some((codec, Form::Lines)),
        _ => None,
    });
    let types = match streams {
        true => "application/json, application/connect+json, application/connect+proto",
        false => "application/json, application/proto",
    };
    found.ok_or_else(|| {
        let what = format!("the content type `{media_type}` is none of those that this call takes: {types}");
        Refused::new(StatusCode::UNSUPPORTED_MEDIA_TYPE, Reason::Malformed.with(what))
            .with_header(header::HeaderName::from_static("accept-post"), HeaderValue::from_static(types))
    })
}

/// Whether the request is compressed. Responses never are.
fn is_gzip(headers: &HeaderMap, form: Form) -> Result<bool, Refused> {
    let name = if form == Form::Envelopes { "connect-content-encoding" } else { "content-encoding" };
    match headers.get(name).filter(|encoding| encoding.as_bytes() != b"identity") {
        None => Ok(false),
        Some(encoding) if encoding.as_bytes().eq_ignore_ascii_case(b"gzip") => Ok(true),
        Some(encoding) => {
            let what = format!("the encoding {encoding:?} is not supported; use `gzip` or `identity`");
            Err(Refused::new(StatusCode::NOT_IMPLEMENTED, Reason::NotBuilt.with(what)))
        }
    }
}

/// When the caller stops waiting.
fn deadline(headers: &HeaderMap) -> Result<Option<Instant>, Refused> {
    let Some(value) = headers.get("connect-timeout-ms") else { return Ok(None) };
    // Ten digits at most, as the protocol has it.
    let ms = value.to_str().ok().filter(|text| text.len() <= 10).and_then(|text| text.parse().ok());
    let bad = || Refused::new(StatusCode::BAD_REQUEST, Reason::Malformed.with("connect-timeout-ms is no number of ms"));
    Ok(Some(Instant::now() + Duration::from_millis(ms.ok_or_else(bad)?)))
}

async fn within<T>(deadline: Option<Instant>, work: impl Future<Output = Result<T, Status>>) -> Result<T, Status> {
    let Some(deadline) = deadline else { return work.await };
    timeout_at(deadline, work).await.unwrap_or_else(|_| Err(because(Reason::OutcomeUnknown.refusal())))
}

/// Makes the request one of gRPC. What else the caller sent goes with it, his token above all.
fn as_grpc(parts: &mut Parts, codec: Codec) {
    for name in [
        header::CONTENT_LENGTH,
        header::TRANSFER_ENCODING,
        header::CONNECTION,
        header::ACCEPT_ENCODING,
        header::CONTENT_ENCODING,
    ] {
        parts.headers.remove(name);
    }
    parts.headers.insert(header::CONTENT_TYPE, HeaderValue::from_static("application/grpc"));
    parts.headers.insert(header::TE, HeaderValue::from_static("trailers"));
    parts.version = Version::HTTP_2;
    if codec == Codec::Json {
        parts.extensions.insert(ReadsJson);
    }
}

fn because(refusal: Refusal) -> Status {
    status::from_refusal(&refusal)
}

fn line(json: &[u8]) -> Bytes {
    [json, b"\n"].concat().into()
}

fn answer(media_type: &'static str, body: Body) -> Response<Body> {
    let mut response = Response::new(body);
    response.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static(media_type));
    response
}

#[cfg(test)]
mod tests;
