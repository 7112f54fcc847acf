//! HTTP with JSON for every gRPC service, using the Connect protocol. Requests and responses are translated by the services'
//! descriptors. Calls of both protocols pass the [`Gate`] before their body is read.

mod codec;
mod envelope;
mod error;
mod gate;
mod openapi;
mod response;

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

pub use super::connection::{ConnectionMemory, late::late_calls};
use super::{
    accept::OpenWrites,
    connection::{Authenticated, Backlog, late::Late},
};
use crate::{request_context, status};
use codec::Codec;
use envelope::{Answers, END, envelope, only};
pub(crate) use error::Refused;
use error::end_of_stream;
pub use gate::{Admitted, CallKind, Gate, Job};
use gate::{Decoder, INLINE_BYTES, offload};
use response::OpenCall;
pub(crate) use response::refused as grpc_refusal;

/// A quiet stream of lines gets a space this often, since proxies cut silent responses. JSON parsers skip it.
const KEEP_ALIVE: Duration = Duration::from_secs(20);

/// Answers of a stream to a caller who asked with plain JSON: one message a line.
const JSON_LINES: &str = "application/jsonl";

/// The caller reads JSON: what he could only get as base64 may be left out. Handlers find it among a request's extensions.
#[derive(Debug, Clone, Copy)]
pub struct ReadsJson;

/// Descriptors that cannot be used: whoever made them is at fault.
#[derive(Debug, Clone, Error)]
#[error("service descriptors cannot be used: {0}")]
pub struct BadDescriptors(String);

/// Decoded service descriptors; cheap to clone.
#[derive(Clone)]
pub struct Descriptors(DescriptorPool);

impl Descriptors {
    /// Decodes file descriptor sets.
    pub fn decode(sets: &[&[u8]]) -> Result<Self, BadDescriptors> {
        let mut pool = DescriptorPool::new();
        for &set in sets {
            pool.decode_file_descriptor_set(set).map_err(|error| BadDescriptors(error.to_string()))?;
        }
        Ok(Self(pool))
    }
}

/// Puts the protocol in front of gRPC services, which must all be in the descriptors. `pages` are calls that are also a plain
/// GET, with the path of each: its query has the fields of the request.
pub fn in_front_of(
    routes: Routes,
    Descriptors(pool): Descriptors,
    pages: &[(&str, &'static str)],
    gate: Arc<dyn Gate>,
) -> Routes {
    let methods = pool.services().flat_map(|service| service.methods().collect::<Vec<_>>());
    let methods = Arc::new(methods.map(|method| (path(&method), method)).collect());
    let connect = Connect { grpc: routes.prepare().into_axum_router(), methods, gate };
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
    Routes::from(router.fallback_service(connect))
}

/// The call that a page stands for.
fn as_call(page: Request<Body>, call: &'static str) -> Request<Body> {
    let query = page.uri().query().unwrap_or_default();
    let fields: HashMap<_, _> = form_urlencoded::parse(query.as_bytes()).into_owned().collect();
    let mut request = Request::new(Body::from(serde_json::json!(fields).to_string()));
    (*request.method_mut(), *request.uri_mut()) = (Verb::POST, Uri::from_static(call));
    request.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static("application/json"));
    *request.extensions_mut() = page.into_parts().0.extensions;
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
    gate: Arc<dyn Gate>,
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
        let connect = self.clone();
        Box::pin(async move { Ok(connect.serve(request).await) })
    }
}

impl Connect {
    async fn serve(self, request: Request<Body>) -> Response<Body> {
        let wanted = match (!is_grpc(request.headers())).then(|| Wanted::of(&self.methods, &request)).transpose() {
            Ok(wanted) => wanted,
            Err(refused) => return refused.into_response(),
        };
        let refused = |status: Status| {
            request_context::fail(&status);
            match &wanted {
                Some(wanted) => wanted.refused(&status),
                None => response::refused(status),
            }
        };
        if let Some(Late) = request.extensions().get() {
            return refused(Late::status());
        }
        let (mut head, body) = request.into_parts();
        let Admitted { memory, kind, max_list_items, anonymous } = match self.gate.admit(&mut head).await {
            Ok(admitted) => admitted,
            Err(status) => return refused(status),
        };
        let (method, user) = (self.methods.get(head.uri.path()), anonymous.is_none().then(|| memory.member()));
        let codec = wanted.as_ref().map_or(Codec::Proto, |wanted| wanted.codec);
        let input = method.map(MethodDescriptor::input);
        let decoder = Decoder { input, codec, max_list_items, anonymous, gate: self.gate };
        let exchange = Exchange { grpc: self.grpc, head, decoder, call: OpenCall { memory, kind, write: None } };
        let served = match &wanted {
            Some(wanted) => wanted.call(exchange, body).await,
            None => exchange.of_grpc(body, method.is_none_or(MethodDescriptor::is_client_streaming)).await,
        };
        let mut response = served.unwrap_or_else(refused);
        if let Some(user) = user {
            response.extensions_mut().insert(Authenticated(user));
        }
        response
    }
}

/// An admitted call on its way to its service.
struct Exchange {
    grpc: Router,
    head: Parts,
    decoder: Decoder,
    call: OpenCall,
}

impl Exchange {
    async fn of_grpc(mut self, body: Body, is_stream: bool) -> Result<Response<Body>, Status> {
        let is_gzip = is_gzip(self.head.headers.remove("grpc-encoding").as_ref()).map_err(because)?;
        let body = if is_stream {
            let (memory, extensions) = (&self.call.memory, &self.head.extensions);
            extensions.get::<Backlog>().inspect(|backlog| backlog.charge_to(memory.sibling()));
            self.decoder.clone().stream(extensions.clone(), (body, is_gzip), memory.sibling())
        } else {
            self.read_message(body, true, is_gzip).await?
        };
        let (response, call) = self.forward(body).await;
        call.finish(response)
    }

    /// Reads a request with one message, and returns it as the body of a gRPC request.
    async fn read_message(&mut self, body: Body, has_envelope: bool, is_gzip: bool) -> Result<Body, Status> {
        let whole = self.decoder.read((&self.head, body), has_envelope, &mut self.call.memory).await?;
        let message = if has_envelope { only(whole, is_gzip)? } else { (whole, is_gzip) };
        let decoded = self.decoder.decode(&self.head.extensions, message).await;
        let (message, bytes) = decoded.inspect_err(|_| self.decoder.gate.charge_invalid(&self.head.extensions))?;
        self.call.memory.grow(bytes).map_err(because)?;
        Ok(envelope(0, &message).into())
    }

    async fn forward(self, body: Body) -> (Response<Body>, OpenCall) {
        let Self { grpc, mut head, mut call, .. } = self;
        head.headers.remove(header::CONTENT_LENGTH);
        if call.kind == CallKind::Write {
            call.write = head.extensions.get::<OpenWrites>().and_then(OpenWrites::begin);
        }
        let Ok(response) = grpc.oneshot(Request::from_parts(head, body)).await;
        (response, call)
    }
}

/// Not `application/grpc-web`: its callers could not read a response of gRPC's own.
pub(crate) fn is_grpc(headers: &HeaderMap) -> bool {
    let form = content_type(headers);
    form == "application/grpc" || form.starts_with("application/grpc+")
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
        let encoding = if form == Form::Envelopes { "connect-content-encoding" } else { "content-encoding" };
        let is_gzip = is_gzip(headers.get(encoding)).map_err(|it| Refused::new(StatusCode::NOT_IMPLEMENTED, it))?;
        let version = headers.get("connect-protocol-version");
        if let Some(version) = version.filter(|version| version.as_bytes() != b"1") {
            let what = format!("unknown version of the Connect protocol: {version:?}");
            return Err(Refused::new(StatusCode::BAD_REQUEST, Reason::Malformed.with(what)));
        }
        Ok(Self { method, codec, form, is_gzip, deadline: deadline(headers)? })
    }

    fn refused(&self, status: &Status) -> Response<Body> {
        match self.form {
            // A stream tells its errors where it ends.
            Form::Envelopes => answer(self.codec.enveloped_type(), envelope(END, &end_of_stream(Some(status))).into()),
            Form::Unary | Form::Lines => Refused::from(status).into_response(),
        }
    }

    async fn call(&self, mut exchange: Exchange, body: Body) -> Result<Response<Body>, Status> {
        let body = exchange.read_message(body, self.form == Form::Envelopes, self.is_gzip).await?;
        as_grpc(&mut exchange.head, self.codec);
        // The response of a write must not be shed.
        let is_json_read = self.codec == Codec::Json && exchange.call.kind == CallKind::Read;
        let queue = is_json_read.then(|| (exchange.decoder.gate.clone(), exchange.head.extensions.clone()));
        let (response, call) = within(self.deadline, Box::pin(async { Ok(exchange.forward(body).await) })).await?;
        if self.form != Form::Unary {
            return Ok(self.stream(Answers::of(call.finish(response)?)?));
        }
        let mut answers = Answers::of(response)?;
        let nothing = || because(Reason::Internal.with("the call was answered without a message"));
        let message = within(self.deadline, answers.next()).await?.ok_or_else(nothing)?;
        // What comes behind it says whether the call went well.
        while within(self.deadline, answers.next()).await?.is_some() {}
        let (codec, output) = (self.codec, self.method.output());
        let written = match queue.filter(|_| message.len() > INLINE_BYTES) {
            Some((gate, extensions)) => {
                let message = call.charge(message)?;
                within(self.deadline, offload(&*gate, &extensions, move || codec.write(&output, message))).await?
            }
            None => codec.write(&output, message)?,
        };
        let written = call.charge(written)?;
        Ok(answer(self.codec.plain_type(), call.memory.attach(written).into()))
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
fn is_gzip(encoding: Option<&HeaderValue>) -> Result<bool, Refusal> {
    match encoding.filter(|encoding| encoding.as_bytes() != b"identity") {
        None => Ok(false),
        Some(encoding) if encoding.as_bytes().eq_ignore_ascii_case(b"gzip") => Ok(true),
        Some(encoding) => {
            let what = format!("the encoding {encoding:?} is not supported; use `gzip` or `identity`");
            Err(Reason::NotBuilt.with(what))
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
    for name in [header::TRANSFER_ENCODING, header::CONNECTION, header::ACCEPT_ENCODING, header::CONTENT_ENCODING] {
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
