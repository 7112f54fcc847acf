//! Proxies admin RPCs to the first broker that responds. A request that may have been executed is never retried.

use std::{convert::Infallible, pin::Pin, sync::Arc, time::Duration};

use futures_util::{StreamExt, stream::FuturesUnordered};
use hashbrown::HashMap;
use http_body_util::{BodyExt, Full, Limited};
use parking_lot::Mutex;
use stentor_proto::{Bytes, reason::Reason};
use stentor_transport::{
    Address,
    grpc::Channel,
    status::{from_refusal, may_have_happened},
    tls::ClientTls,
    unary,
};
use tonic::{
    Status,
    body::Body,
    codegen::{Service, http},
    server::NamedService,
};
use tower::ServiceExt;

use crate::core::Core;

/// No call of an admin is longer.
const MAX_REQUEST_BYTES: usize = 1024 * 1024;
/// How long a broker may take for a sign of life before the next one is asked too.
const HEAD_START: Duration = Duration::from_millis(200);

/// A broker that is not serving may be cut off from the others, so it waits this long for a better one.
const NOT_SERVING_DELAY: Duration = Duration::from_millis(700);
const HEALTH_CHECK: &str = "/grpc.health.v1.Health/Check";
/// Its encoded response with the status `SERVING`.
const SERVING: &[u8] = &[8, 1];

/// `stentor.v1.Admin` at a gateway; cheap to clone.
#[derive(Clone)]
pub(crate) struct Admin {
    core: Arc<Core>,
    tls: ClientTls,
    channels: Arc<Mutex<HashMap<Address, Channel>>>,
    /// Who answered last, and is asked first.
    last: Arc<Mutex<Option<Address>>>,
}

impl Admin {
    /// `tls` is what callers of brokers' public API need.
    pub(crate) fn new(core: Arc<Core>, tls: ClientTls) -> Self {
        Self { core, tls, channels: Arc::default(), last: Arc::default() }
    }

    fn channel(&self, broker: Address) -> Option<Channel> {
        let mut channels = self.channels.lock();
        if let Some(known) = channels.get(&broker) {
            return Some(known.clone());
        }
        let channel = self.core.host.channel(broker.clone(), &self.tls).ok()?;
        channels.insert(broker, channel.clone());
        Some(channel)
    }

    /// A broker that hangs keeps its connections open, and a call that it has got cannot be given to another one.
    async fn if_alive(&self, broker: Address, place: u32) -> Option<(u32, Channel)> {
        tokio::time::sleep(HEAD_START * place).await;
        let channel = self.channel(broker.clone())?;
        match unary::call_encoded(channel.clone(), HEALTH_CHECK, Default::default(), Bytes::new()).await {
            // A status that the broker itself has sent has no source.
            Err(status) if std::error::Error::source(&status).is_some() => None,
            response => {
                if response.is_ok_and(|status| status != SERVING) {
                    tokio::time::sleep(NOT_SERVING_DELAY).await;
                }
                *self.last.lock() = Some(broker);
                Some((place, channel))
            }
        }
    }

    async fn pass_on(self, request: http::Request<Body>) -> Result<http::Response<Body>, Status> {
        let (mut parts, body) = request.into_parts();
        // The broker is called by its own name.
        parts.headers.remove(http::header::HOST);
        let bad = |_| from_refusal(&Reason::Malformed.with("the request was cut short, or is too long"));
        let body = Limited::new(body, MAX_REQUEST_BYTES).collect().await.map_err(bad)?.to_bytes();
        let (mut brokers, last) = (self.core.broker_apis(), self.last.lock().clone());
        let first = brokers.iter().position(|broker| Some(broker) == last.as_ref());
        brokers.rotate_left(first.unwrap_or(0));
        let mut alive: FuturesUnordered<_> =
            brokers.iter().cloned().zip(0..).map(|(broker, place)| self.if_alive(broker, place)).collect();
        while let Some(channel) = alive.next().await {
            let Some((place, channel)) = channel else { continue };
            let again = http::Request::from_parts(parts.clone(), Body::new(Full::new(body.clone())));
            match channel.oneshot(again).await.map_err(|error| Status::from_error(Box::new(error))) {
                Ok(answer) => {
                    // It may be cut off from the others: the caller's next try goes to the next one.
                    if Status::from_header_map(answer.headers())
                        .is_some_and(|told| told.code() == tonic::Code::Unavailable)
                    {
                        *self.last.lock() = brokers.iter().cycle().nth(place as usize + 1).cloned();
                    }
                    return Ok(answer);
                }
                Err(status) if may_have_happened(&status) => {
                    return Err(from_refusal(&Reason::OutcomeUnknown.refusal()));
                }
                Err(_) => {}
            }
        }
        Err(from_refusal(&Reason::Unavailable.with("no broker can be reached")))
    }
}

impl NamedService for Admin {
    const NAME: &'static str = "stentor.v1.Admin";
}

impl Service<http::Request<Body>> for Admin {
    type Response = http::Response<Body>;
    type Error = Infallible;
    type Future = Pin<Box<dyn Future<Output = Result<http::Response<Body>, Infallible>> + Send>>;

    fn poll_ready(&mut self, _: &mut std::task::Context<'_>) -> std::task::Poll<Result<(), Infallible>> {
        std::task::Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: http::Request<Body>) -> Self::Future {
        let admin = self.clone();
        Box::pin(async move { Ok(admin.pass_on(request).await.unwrap_or_else(Status::into_http)) })
    }
}
