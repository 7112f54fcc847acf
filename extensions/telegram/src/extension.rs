//! The routes of Telegram's Bot API: `/botTOKEN/METHOD` and `/file/botTOKEN/PATH`. Their paths hold a token, so no log,
//! metric or error has them.

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use http::{HeaderValue, Method, Request, StatusCode, header, request::Parts, uri::Authority};
use percent_encoding::percent_decode_str;
use prometheus_client::metrics::counter::Counter;
use stentor_api::{Handlers, queue_owner};
use stentor_gateway::{
    StartError,
    extension::{BotBuffers, BotFiles, Core, Extension, Setup},
};
use stentor_proto::reason::Reason;
use stentor_queue::{INLINE_BYTES, Permit, QueueLimits, WorkQueue};
use stentor_transport::{
    prefix_route::{self, Prefix, RequestBody, ResponseBody},
    token::Caller,
};

use crate::{
    call::{Call, authenticate},
    error::Error,
    ids::native_file_path,
    params::{MAX_PARAMETER_BYTES, Params, is_multipart},
};

/// Telegram's Bot API.
pub const EXTENSION: Extension = Extension { name: "telegram", start };

type Response = http::Response<ResponseBody>;

const JSON: &str = "application/json";
/// The bytes of large parameters whose calls are running. Parsed JSON takes many times its size.
const PARAMETERS: QueueLimits = QueueLimits {
    capacity: 4 * MAX_PARAMETER_BYTES,
    per_app: 3 * MAX_PARAMETER_BYTES,
    per_user: MAX_PARAMETER_BYTES,
    waiting: 512,
    waiting_per_user: 128,
};
const QUEUE_TIMEOUT: Duration = Duration::from_secs(10);

struct Route {
    core: Arc<Core>,
    handlers: Handlers,
    buffers: BotBuffers,
    parameters: WorkQueue,
    requests: Counter,
    failures: Counter,
}

fn start(setup: &mut Setup<'_>) -> Result<(), StartError> {
    if setup.edge.is_none() {
        return Ok(());
    }
    let (requests, failures) = <(Counter, Counter)>::default();
    setup.add_metrics(|registry| {
        registry.register("telegram_calls", "Requests to Telegram's Bot API", requests.clone());
        registry.register("telegram_errors", "Requests to Telegram's Bot API that have failed", failures.clone());
    });
    let (core, handlers) = (setup.node.clone(), Handlers::new(setup.node.clone()));
    let parameters = WorkQueue::new("large requests", PARAMETERS);
    let route = Arc::new(Route { core, handlers, parameters, buffers: BotBuffers::default(), requests, failures });
    for prefix in [Prefix::Bot, Prefix::BotFile] {
        let route = route.clone();
        setup.add_routes(move |routes| {
            prefix_route::beside(routes, prefix, move |request| Box::pin(route.clone().respond(prefix, request)))
        });
    }
    Ok(())
}

impl Route {
    async fn respond(self: Arc<Self>, prefix: Prefix, request: Request<RequestBody>) -> Response {
        let (head, body) = request.into_parts();
        let path = percent_decode_str(prefix.rest(head.uri.path())).decode_utf8_lossy().into_owned();
        let (token, rest) = path.split_once('/').unwrap_or((&path, ""));
        let files = BotFiles { core: &self.core, buffers: &self.buffers, token };
        self.requests.inc();
        let served = if prefix == Prefix::BotFile {
            Box::pin(self.download(&files, rest, head)).await
        } else {
            let result = Box::pin(self.call(&files, rest, &head, body)).await;
            result.map(|it| prefix_route::response(StatusCode::OK, JSON, it))
        };
        served.unwrap_or_else(|error| self.failure(&error))
    }

    async fn call(&self, files: &BotFiles<'_>, method: &str, head: &Parts, body: RequestBody) -> Result<Bytes, Error> {
        let caller = authenticate(&self.handlers, files.token).await?;
        if head.method != Method::GET && head.method != Method::POST {
            return Err(Reason::Malformed.with("a method is called by GET or POST").into());
        }
        let (params, _permit) = self.read_params(&caller, head, body).await?;
        let host = head.headers.get(header::HOST).and_then(|it| it.to_str().ok());
        let host = head.uri.authority().map(Authority::as_str).or(host).unwrap_or_default();
        let call = Call { host, ..Call::new(&self.handlers, &caller, Some(files), params)? };
        let method = method.trim_end_matches('/');
        // A long poll must not keep a gateway from stopping.
        let result = tokio::select! {
            result = call.run(method) => result?,
            () = self.core.drained(), if method.eq_ignore_ascii_case("getUpdates") => {
                return Err(Reason::Draining.refusal().into());
            }
        };
        let response = Bytes::from(format!(r#"{{"ok":true,"result":{result}}}"#));
        // The response of a write must not be shed.
        if response.len() <= INLINE_BYTES || !method.to_ascii_lowercase().starts_with("get") {
            return Ok(response);
        }
        let mut memory = self.core.services().memory.of_user(&caller);
        memory.grow(response.len())?;
        Ok(memory.attach(response))
    }

    /// Reads and parses a request. The permit covers the memory of large parameters.
    async fn read_params(
        &self,
        caller: &Caller,
        head: &Parts,
        body: RequestBody,
    ) -> Result<(Params, Option<Permit>), Error> {
        let content_type = head.headers.get(header::CONTENT_TYPE).and_then(|it| it.to_str().ok()).unwrap_or_default();
        let declared = head.headers.get(header::CONTENT_LENGTH).and_then(|it| it.to_str().ok()?.parse::<usize>().ok());
        let has_files = is_multipart(content_type);
        // Files are not parsed.
        let parsed = declared.map(|bytes| if has_files { bytes.min(MAX_PARAMETER_BYTES) } else { bytes });
        if declared.is_some() || !content_type.is_empty() {
            self.handlers.admit_conversion(caller, parsed, MAX_PARAMETER_BYTES)?;
        }
        let memory = self.core.services().memory.of_user(caller);
        body.charge_to(memory.sibling());
        let body = match has_files {
            true => self.buffers.read(&caller.claims, declared.unwrap_or(0), body).await?,
            false => body.whole(MAX_PARAMETER_BYTES, memory).await?,
        };
        let (query, content_type) = (head.uri.query().unwrap_or_default().to_owned(), content_type.to_owned());
        let (owner, bytes) = (queue_owner(caller), query.len() + body.len());
        let acquire = async |bytes| match bytes {
            ..=INLINE_BYTES => Ok(None),
            _ => self.parameters.acquire_within(&owner, bytes, QUEUE_TIMEOUT).await.map(Some),
        };
        let permit = if has_files { None } else { acquire(bytes).await? };
        let parse = move || Params::parse(&query, &content_type, &body);
        let params = self.core.services().queues.conversions.run_sized(&owner, bytes, parse).await??;
        let permit = if has_files { acquire(params.text_bytes()).await? } else { permit };
        Ok((params, permit))
    }

    async fn download(&self, files: &BotFiles<'_>, path: &str, head: Parts) -> Result<Response, Error> {
        authenticate(&self.handlers, files.token).await?;
        let path = native_file_path(path).filter(|_| head.method == Method::GET || head.method == Method::HEAD);
        files.download(head, &path.ok_or_else(|| Error::not_found(""))?).await.map_err(|refusal| {
            if refusal.reason == Reason::UnknownFile.code() { Error::not_found("") } else { refusal.into() }
        })
    }

    fn failure(&self, error: &Error) -> Response {
        self.failures.inc();
        let now_ms = self.core.wall_ms();
        let status = StatusCode::from_u16(error.status).unwrap_or(StatusCode::BAD_REQUEST);
        let mut response = prefix_route::response(status, JSON, error.json(now_ms).to_string());
        if let Some(seconds) = error.retry_after(now_ms) {
            response.headers_mut().insert(header::RETRY_AFTER, HeaderValue::from(seconds));
        }
        response
    }
}
