//! Serves Slack's incoming webhooks at `/slack/`. The path is a secret: it is checked before the body is read, and never
//! logged.

use std::sync::Arc;

use http::{HeaderValue, Method, Request, Response, StatusCode, header};
use prometheus_client::metrics::counter::Counter;
use stentor_api::{Handlers, queue_owner};
use stentor_gateway::{
    StartError,
    extension::{Core, Extension, Setup},
};
use stentor_proto::{
    method::messages,
    reason::Reason,
    v1::{EntityKind, Refusal, Send},
};
use stentor_transport::prefix_route::{self, Prefix, RequestBody, ResponseBody};

use crate::{
    error::Error,
    payload::{self, MAX_REQUEST_BYTES},
};

/// Slack's incoming webhooks.
pub const EXTENSION: Extension = Extension { name: "slack", start };

const TEXT: &str = "text/plain; charset=utf-8";

/// Slack's error, and Stentor's refusal if there is one behind it.
struct Failure(Error, Option<Refusal>);

impl From<Refusal> for Failure {
    fn from(refusal: Refusal) -> Self {
        Self(Error::from(&refusal), Some(refusal))
    }
}

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        Self(error, None)
    }
}

fn start(setup: &mut Setup<'_>) -> Result<(), StartError> {
    if setup.edge.is_none() {
        return Ok(());
    }
    let (requests, failures) = <(Counter, Counter)>::default();
    setup.add_metrics(|registry| {
        registry.register("slack_posts", "Requests to Slack addresses", requests.clone());
        registry.register("refused_slack_posts", "Requests to Slack addresses that were refused", failures.clone());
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

async fn respond(core: Arc<Core>, failures: Counter, request: Request<RequestBody>) -> Response<ResponseBody> {
    let Err(Failure(error, refusal)) = Box::pin(post(&core, request)).await else {
        return prefix_route::response(StatusCode::OK, TEXT, "ok");
    };
    failures.inc();
    let status = StatusCode::from_u16(error.status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
    let mut response = prefix_route::response(status, TEXT, error.word);
    let headers = response.headers_mut();
    if error == Error::INVALID_METHOD {
        headers.insert(header::ALLOW, HeaderValue::from_static("POST"));
    }
    if let Some(refusal) = refusal {
        if let Ok(reason) = HeaderValue::from_str(&refusal.reason) {
            headers.insert("stentor-reason", reason);
        }
        if matches!(error.status, 429 | 503) {
            let wait_s = refusal.until_ms.saturating_sub(core.wall_ms()).div_ceil(1_000).max(1);
            headers.insert(header::RETRY_AFTER, wait_s.into());
        }
    }
    response
}

async fn post(core: &Arc<Core>, request: Request<RequestBody>) -> Result<(), Failure> {
    let (head, body) = request.into_parts();
    if head.method != Method::POST {
        return Err(Error::INVALID_METHOD.into());
    }
    // A gateway that has just started knows no bot, and a sender does not retry after 404.
    if !core.knows_placement() {
        return Err(Reason::Unavailable.refusal().into());
    }
    let (handlers, address) = (Handlers::new(core.clone()), Prefix::Slack.rest(head.uri.path()));
    let (caller, _) = handlers.open_slack_address(address).await?;
    let declared_bytes =
        head.headers.get(header::CONTENT_LENGTH).and_then(|it| it.to_str().ok()?.parse::<usize>().ok());
    handlers.admit_conversion(&caller, declared_bytes, MAX_REQUEST_BYTES)?;
    let body = body.whole(MAX_REQUEST_BYTES, core.services().memory.of_user(&caller)).await?;
    let max_bytes = core.services().max_body_bytes;
    let (queue, owner) = (&core.services().queues.conversions, queue_owner(&caller));
    let message = queue.run_sized(&owner, body.len(), move || payload::message(&body, max_bytes)).await??;
    // The address can have been revoked while the body arrived.
    let (caller, conversation) = handlers.open_slack_address(address).await?;
    let mut send = Send { conversation, ..message };
    let sent = match Box::pin(handlers.call::<messages::Send>(&caller, send.clone())).await {
        // The alert matters more than its `<!channel>`.
        Err(refusal) if Reason::from_code(&refusal.reason) == Some(Reason::MentionDenied) => {
            send.entities.retain(|entity| entity.kind() != EntityKind::MentionAll);
            Box::pin(handlers.call::<messages::Send>(&caller, send)).await
        }
        sent => sent,
    };
    Ok(sent.map(drop)?)
}
