//! The route `/slack/`: methods below `api/`, and incoming webhooks. Its paths hold secrets, and are never logged.

use std::sync::Arc;

use http::{HeaderValue, Request, header, request::Parts};
use prometheus_client::metrics::counter::Counter;
use stentor_api::{Handlers, queue_owner};
use stentor_gateway::{
    StartError,
    extension::{Core, Extension, Setup},
};
use stentor_proto::{Bytes, reason::Reason, v1::Refusal};
use stentor_transport::{
    prefix_route::{self, Prefix, RequestBody, ResponseBody},
    token::Caller,
};

use crate::{
    error::{Error, Failure},
    payload::MAX_REQUEST_BYTES,
    web_api, webhook,
};

/// Slack's incoming webhooks and Web API.
pub const EXTENSION: Extension = Extension { name: "slack", start };

pub(crate) type Response = http::Response<ResponseBody>;

fn start(setup: &mut Setup<'_>) -> Result<(), StartError> {
    if setup.edge.is_none() {
        return Ok(());
    }
    let (requests, failures) = <(Counter, Counter)>::default();
    setup.add_metrics(|registry| {
        registry.register("slack_posts", "Requests to Slack addresses and methods", requests.clone());
        let help = "Requests to Slack addresses and methods that were refused";
        registry.register("refused_slack_posts", help, failures.clone());
    });
    let core = setup.node.clone();
    setup.add_routes(move |routes| {
        prefix_route::beside(routes, Prefix::Slack, move |request| {
            requests.inc();
            Box::pin(respond(core.clone(), failures.clone(), request))
        })
    });
    Ok(())
}

async fn respond(core: Arc<Core>, failures: Counter, request: Request<RequestBody>) -> Response {
    let ((head, body), handlers) = (request.into_parts(), Handlers::new(core.clone()));
    let path = Prefix::Slack.rest(head.uri.path());
    let method = path.strip_prefix("api/");
    let served = match method {
        // A gateway that has just started knows no bot, and a sender does not retry when its bot is unknown.
        _ if !core.knows_placement() => Err(Reason::Unavailable.refusal().into()),
        Some(method) => Box::pin(web_api::serve(&handlers, method, &head, body)).await,
        None => Box::pin(webhook::serve(&handlers, path, &head, body)).await,
    };
    served.unwrap_or_else(|failure| {
        failures.inc();
        let mut response = if method.is_some() { web_api::refuse(&failure) } else { webhook::refuse(&failure) };
        if let Failure(error, Some(refusal)) = failure {
            if let Ok(reason) = HeaderValue::from_str(&refusal.reason) {
                response.headers_mut().insert("stentor-reason", reason);
            }
            if matches!(error.status, 429 | 503) {
                let wait_s = refusal.until_ms.saturating_sub(core.wall_ms()).div_ceil(1_000).max(1);
                response.headers_mut().insert(header::RETRY_AFTER, wait_s.into());
            }
        }
        response
    })
}

/// Reads a body within its caller's rates and memory.
pub(crate) async fn read_body(
    handlers: &Handlers,
    caller: &Caller,
    head: &Parts,
    body: RequestBody,
) -> Result<Bytes, Refusal> {
    let declared_bytes = head.headers.get(header::CONTENT_LENGTH).and_then(|it| it.to_str().ok()?.parse().ok());
    handlers.admit_conversion(caller, declared_bytes, MAX_REQUEST_BYTES)?;
    body.whole(MAX_REQUEST_BYTES, handlers.cluster().services().memory.of_user(caller)).await
}

/// Parses a body, a large one in the queue of conversions. `parse` also gets the size limit of a message.
pub(crate) async fn convert<T: Send + 'static>(
    handlers: &Handlers,
    caller: &Caller,
    body: Bytes,
    parse: impl FnOnce(&[u8], usize) -> Result<T, Error> + Send + 'static,
) -> Result<T, Failure> {
    let services = handlers.cluster().services();
    let (owner, max_bytes) = (queue_owner(caller), services.max_body_bytes);
    Ok(services.queues.conversions.run_sized(&owner, body.len(), move || parse(&body, max_bytes)).await??)
}
