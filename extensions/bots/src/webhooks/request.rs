//! The requests that deliver one update: signed as Standard Webhooks, or in the format of Telegram's Bot API.

use std::{
    sync::{Arc, LazyLock},
    time::Duration,
};

use base64::{Engine, engine::general_purpose::STANDARD};
use prometheus_client::{
    metrics::{counter::Counter, family::Family},
    registry::Registry,
};
use prost_reflect::{DescriptorPool, DynamicMessage, MessageDescriptor};
use stentor_api::decisions::webhook::payload;
use stentor_proto::{DESCRIPTORS, Message, internal::StoredBot, v1::BotUpdate};
use stentor_transport::{
    outbound::{Outbound, Request, Response},
    webhook,
};
use stentor_worker::{
    Lease,
    decisions::{Cause, Failure, short_error},
    judge_attempt,
};

use crate::decisions::delivery::{request_id, type_name, webhook_of};

/// Many bots do their work before they respond.
const TIMEOUT: Duration = Duration::from_secs(60);
/// The longest response that can hold a method of Telegram's Bot API.
const MAX_METHOD_BYTES: usize = 256 * 1024;

static UPDATE: LazyLock<Option<MessageDescriptor>> =
    LazyLock::new(|| DescriptorPool::decode(DESCRIPTORS).ok()?.get_message_by_name("stentor.v1.BotUpdate"));

#[derive(Clone, Default)]
pub(super) struct Metrics {
    requests: Family<[(&'static str, &'static str); 1], Counter>,
    failed_methods: Counter,
}

impl Metrics {
    pub(super) fn new(registry: &mut Registry) -> Self {
        let metrics = Self::default();
        registry.register("bot_webhook_requests", "Requests to bots' webhooks, by result", metrics.requests.clone());
        let help = "Methods in the responses of bots' webhooks that have failed";
        registry.register("bot_webhook_failed_methods", help, metrics.failed_methods.clone());
        metrics
    }
}

/// A bot's webhook with one version of its settings.
pub(super) struct Receiver {
    pub(super) stored: StoredBot,
    lease: Arc<Lease>,
    metrics: Metrics,
    outbound: Outbound,
}

impl Receiver {
    pub(super) fn new(lease: Arc<Lease>, metrics: Metrics, stored: StoredBot) -> Arc<Self> {
        let shared = &lease.cluster.services().outbound;
        let pin = stored.webhook.as_ref().map(|it| it.certificate_sha256.clone()).filter(|it| !it.is_empty());
        let outbound = pin.map_or_else(|| shared.clone(), |sha256| shared.pinned(sha256));
        Arc::new(Self { stored, lease, metrics, outbound })
    }

    /// Makes one attempt to deliver an update.
    pub(super) async fn send(&self, update: &BotUpdate) -> Result<(), Failure> {
        let Self { lease, metrics, stored, .. } = self;
        let (Some(bot), Some(target)) = (&stored.bot, webhook_of(stored)) else { return Err(failure("no webhook")) };
        if !target.telegram {
            let key = target.secret.strip_prefix("whsec_").and_then(|key| STANDARD.decode(key).ok());
            let key = key.ok_or_else(|| failure("the secret is not a `whsec_` key"))?;
            let body = native_body(update).ok_or_else(|| unclear("the update has no JSON form"))?;
            let id = request_id(lease.cluster.instance(), bot.number, update.number);
            let headers = webhook::headers(&id, lease.cluster.host().wall_ms(), body.as_bytes(), &[key.as_slice()]);
            return self.post(Request::post(&target.url, headers, body)).await.map(drop);
        }
        let parts = Box::pin(stentor_telegram::webhook_updates(&lease.handlers, &lease.app, stored, update)).await;
        for part in parts.map_err(|refusal| unclear(&refusal.reason))? {
            let mut headers = vec![("content-type", "application/json".to_owned())];
            if !target.secret.is_empty() {
                headers.push(("x-telegram-bot-api-secret-token", target.secret.clone()));
            }
            let request = Request::post(&target.url, headers, part.to_string());
            let response = self.post(Request { max_response_bytes: MAX_METHOD_BYTES, ..request }).await?;
            // The update is delivered whatever becomes of the method.
            if !run_method(lease, stored, response).await {
                metrics.failed_methods.inc();
            }
        }
        Ok(())
    }

    async fn post(&self, request: Request) -> Result<Response, Failure> {
        let Self { lease, metrics, outbound, .. } = self;
        let sent = Box::pin(outbound.send(Request { timeout: TIMEOUT, ..request })).await;
        let (result, sent) = judge_attempt(sent, lease.cluster.host().wall_ms());
        metrics.requests.get_or_create(&[("result", result)]).inc();
        sent.map_err(|failure| Failure { error: short_error(&failure.error), ..failure })
    }
}

/// Runs the method in a response, if it has one. Returns false if that fails.
async fn run_method(lease: &Lease, stored: &StoredBot, response: Response) -> bool {
    let content_type = response.header("content-type").unwrap_or_default().to_ascii_lowercase();
    // Many frameworks answer with a text such as "OK".
    let may_hold_one = ["application/json", "application/x-www-form-urlencoded"].map(|it| content_type.starts_with(it));
    if response.body.is_empty() || !may_hold_one.contains(&true) {
        return true;
    }
    let (handlers, app, is_whole) = (&lease.handlers, &lease.app, !response.is_truncated);
    is_whole
        && Box::pin(stentor_telegram::call_from_webhook(handlers, app, stored, &content_type, response.body.into()))
            .await
            .is_ok()
}

fn failure(error: &str) -> Failure {
    Failure { error: short_error(error), retry_after_ms: 0, cause: Cause::Receiver }
}

/// A failure that the update may have caused.
fn unclear(error: &str) -> Failure {
    Failure { cause: Cause::Unclear, ..failure(error) }
}

/// Its `data` is the update in the JSON of the API.
fn native_body(update: &BotUpdate) -> Option<String> {
    let message = DynamicMessage::decode(UPDATE.clone()?, &update.encode_to_vec()[..]).ok()?;
    Some(payload(type_name(update.kind()), update.time_ms, &serde_json::to_string(&message).ok()?))
}
