//! The route `/payments/APP`, to which an app's payment provider posts its callbacks.

use std::sync::Arc;

use http::{Method, Request, StatusCode};
use percent_encoding::percent_decode_str;
use stentor_api::Handlers;
use stentor_proto::{reason::Reason, v1::Refusal};
use stentor_transport::{
    file_route,
    grpc::Routes,
    payment::Callback,
    prefix_route::{self, Prefix, RequestBody},
};

use crate::core::Core;

const MAX_BODY_BYTES: usize = 16 * 1024;

/// Adds the route to `routes`.
pub(crate) fn beside(routes: Routes, core: Arc<Core>) -> Routes {
    let handlers = Handlers::new(core);
    prefix_route::beside(routes, Prefix::Payments, move |request| {
        let handlers = handlers.clone();
        Box::pin(async move {
            match settle(&handlers, request).await {
                Ok(repeat) => {
                    prefix_route::response(StatusCode::OK, "application/json", format!("{{\"repeat\":{repeat}}}"))
                }
                Err(refusal) => file_route::refused(&refusal),
            }
        })
    })
}

async fn settle(handlers: &Handlers, request: Request<RequestBody>) -> Result<bool, Refusal> {
    let (head, body) = request.into_parts();
    if head.method != Method::POST {
        return Err(Reason::Malformed.with("a callback is a POST"));
    }
    let header = |name: &str| head.headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default();
    // The signature covers the body. An early refusal that depends on the app would reveal which apps have a provider.
    if header("webhook-signature").is_empty() {
        return Err(Reason::Unauthenticated.with("the header `webhook-signature` is missing"));
    }
    let body = body.whole(MAX_BODY_BYTES, handlers.cluster().services().memory.of_anonymous(&head.extensions)).await?;
    let callback = Callback {
        id: header("webhook-id"),
        timestamp: header("webhook-timestamp"),
        signatures: header("webhook-signature"),
        body: &body,
    };
    let app = percent_decode_str(Prefix::Payments.rest(head.uri.path())).decode_utf8_lossy();
    handlers.settle_payment(&app, callback).await
}
