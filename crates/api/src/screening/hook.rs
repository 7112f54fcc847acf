//! Calls an app's hook before a send: the signed request, and the decision in its response.

use std::{
    collections::BTreeMap,
    time::{Duration, UNIX_EPOCH},
};

use base64::{Engine, engine::general_purpose::STANDARD};
use serde::Deserialize;
use serde_json::{Value, json};
use stentor_proto::{
    internal::StoredSendHook,
    reason::Reason,
    v1::{EntityKind, Refusal, TextEntity},
};
use stentor_queue::Owner;
use stentor_transport::{
    outbound::{Outbound, Request},
    webhook,
};

use super::{
    Checks,
    content::{Content, Format},
    hook_queue::{Cause, Failure},
};

/// The timeout of a hook that names none.
pub const DEFAULT_TIMEOUT_MS: u32 = 1_000;
/// The longest timeout. Callers wait for the hook and then for the log.
pub const MAX_TIMEOUT_MS: u32 = 3_000;
/// Characters of a refusal's message.
const MESSAGE_CHARS: usize = 200;

/// What is about to happen.
pub(super) struct Subject<'a> {
    /// The `type` of the request.
    pub(super) kind: &'static str,
    pub(super) conversation: &'a str,
    pub(super) user: &'a str,
    pub(super) device: &'a str,
    /// Further keys of `data`. Those with a default value are left out.
    pub(super) more: Value,
}

/// A refusal, or the new content if there is any.
type Decision = Result<Option<Content>, Refusal>;

#[derive(Deserialize)]
#[serde(tag = "action", rename_all = "lowercase")]
enum Response {
    Allow,
    Refuse { message: Option<String> },
    Rewrite { text: Option<String>, entities: Option<Vec<Entity>>, fields: Option<BTreeMap<String, String>> },
}

#[derive(Deserialize)]
struct Entity {
    kind: String,
    #[serde(default)]
    start: u32,
    length: u32,
    #[serde(default)]
    value: String,
}

/// The time that a call has once it is sent.
pub(super) fn timeout(stored: Option<&StoredSendHook>) -> Duration {
    let timeout_ms = stored.and_then(|it| it.hook.as_ref()).map_or(DEFAULT_TIMEOUT_MS, |hook| hook.timeout_ms);
    Duration::from_millis(timeout_ms.clamp(1, MAX_TIMEOUT_MS).into())
}

/// The hook's decision, or why there is none.
pub(super) async fn call(
    checks: &Checks,
    stored: &StoredSendHook,
    subject: &Subject<'_>,
    content: &Content,
) -> Result<Decision, Failure> {
    let (node, Some(hook)) = (&checks.node, &stored.hook) else { return Ok(Ok(None)) };
    let now_ms = node.host.wall_ms();
    let body = request(checks.app.as_str(), subject, content, now_ms).to_string();
    let previous = (now_ms < stored.previous_until_ms).then_some(&stored.previous_secret[..]);
    let secrets: Vec<&[u8]> = std::iter::once(&stored.secret[..]).chain(previous).collect();
    let id = format!("hook_{:032x}", node.host.random::<u128>());
    let post = Request::post(&hook.url, webhook::headers(&id, now_ms, body.as_bytes(), &secrets), body);
    // JSON can take 6 bytes for a byte of text.
    let post =
        Request { timeout: timeout(Some(stored)), max_response_bytes: 6 * node.max_body_bytes + 16 * 1024, ..post };
    let user = Owner::new(checks.app.as_str(), subject.user);
    let body = checks.hook_calls.clone().run(user, Box::pin(send(node.outbound.clone(), post))).await?;
    decision(&body, content, node.max_body_bytes).map_err(|problem| (Cause::Invalid, problem))
}

/// The body of a successful response.
async fn send(outbound: Outbound, request: Request) -> Result<Vec<u8>, Failure> {
    let response = outbound.send(request).await.map_err(|error| (Cause::Unavailable, error.to_string()))?;
    let cause = match response.status {
        200..300 if response.is_truncated => {
            return Err((Cause::Unavailable, "the response is too long, or broke off".into()));
        }
        200..300 => return Ok(response.body),
        429 => Cause::RateLimited,
        500..=504 => Cause::Unavailable,
        _ => Cause::Invalid,
    };
    Err((cause, format!("the status is {}", response.status)))
}

fn request(app: &str, subject: &Subject<'_>, content: &Content, now_ms: u64) -> Value {
    let entity = |it: &TextEntity| json!({ "kind": it.kind().as_str_name(), "start": it.start, "length": it.length, "value": it.value });
    let mut data = json!({
        "app": app, "conversation": subject.conversation, "sender": subject.user, "device": subject.device,
        "contentType": String::from_utf8_lossy(&content.content_type), "fields": content.fields,
        "entities": content.entities.iter().map(entity).collect::<Vec<_>>(),
    });
    match content.format() {
        Format::Opaque => data["body"] = STANDARD.encode(&content.body).into(),
        _ => data["text"] = String::from_utf8_lossy(&content.body).into(),
    }
    let is_set = |value: &Value| ![json!(""), json!("0"), json!(false), json!([])].contains(value);
    for (key, value) in subject.more.as_object().into_iter().flatten().filter(|(_, value)| is_set(value)) {
        data[key] = value.clone();
    }
    let timestamp = humantime::format_rfc3339_millis(UNIX_EPOCH + Duration::from_millis(now_ms)).to_string();
    json!({ "type": subject.kind, "timestamp": timestamp, "data": data })
}

/// An empty body allows. Anything else must name its action, so that a mistake cannot pass for consent.
pub(super) fn decision(body: &[u8], content: &Content, max_body_bytes: usize) -> Result<Decision, String> {
    let body = body.strip_prefix("\u{feff}".as_bytes()).unwrap_or(body).trim_ascii();
    if body.is_empty() {
        return Ok(Ok(None));
    }
    let invalid = |_| "the response is not JSON with the `action` allow, refuse or rewrite and valid fields".to_owned();
    let (text, entities, fields) = match serde_json::from_slice(body).map_err(invalid)? {
        Response::Allow => return Ok(Ok(None)),
        Response::Refuse { message } => {
            let message = message.unwrap_or_default();
            let shown: String = message.chars().filter(|c| !c.is_control()).take(MESSAGE_CHARS).collect();
            let reason = Reason::HookRefused;
            return Ok(Err(if shown.trim().is_empty() { reason.refusal() } else { reason.with(shown) }));
        }
        // Any change would make it undecryptable.
        Response::Rewrite { .. } if content.is_ciphertext() => return Ok(Ok(None)),
        Response::Rewrite { text: None, entities: None, fields: None } => {
            return Err("a rewrite needs `text`, `entities` or `fields`".into());
        }
        Response::Rewrite { text, entities, fields } => (text, entities, fields),
    };
    let mut new = content.clone();
    if let Some(text) = text.filter(|text| text.as_bytes() != &content.body[..]) {
        if text.is_empty() {
            return Err("the rewritten `text` is empty".into());
        }
        // Their offsets belong to the old text.
        (new.body, new.entities) = (text.into(), Vec::new());
    }
    let entity = |Entity { kind, start, length, value }| TextEntity {
        kind: EntityKind::from_str_name(&kind).unwrap_or_default().into(),
        start,
        length,
        value,
    };
    new.entities = entities.map_or(new.entities, |entities| entities.into_iter().map(entity).collect());
    new.fields = fields.unwrap_or(new.fields);
    new.check(max_body_bytes).map_err(|refusal| format!("the rewrite is invalid: {}", refusal.reason))?;
    Ok(Ok((new != *content).then_some(new)))
}
