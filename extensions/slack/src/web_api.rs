//! Serves the methods `chat.postMessage`, `chat.update` and `auth.test` of the Web API. No log or response has the token.

use http::{Method, StatusCode, header, request::Parts};
use serde_json::{Value, json};
use stentor_api::Handlers;
use stentor_proto::{
    Bytes,
    ids::{ConversationId, UserId},
    reason::Reason,
    v1::Refusal,
};
use stentor_transport::{
    prefix_route::{self, Refused, RequestBody},
    token::{self, Caller},
};

use crate::{
    Error,
    chat::{Chat, charge_call},
    error::Failure,
    extension::{Response, convert, read_body},
    ids::{self, Channel},
    layout::field,
    payload,
    request::Request,
};

const JSON: &str = "application/json; charset=utf-8";
/// The longest request whose token is in its body. It is read before its caller is known.
const MAX_ANONYMOUS_BYTES: usize = 128 * 1024;

#[derive(PartialEq, Eq)]
enum Action {
    Post,
    Update,
    Test,
}

pub(crate) async fn serve(
    handlers: &Handlers,
    method: &str,
    head: &Parts,
    body: RequestBody,
) -> Result<Response, Failure> {
    let action = match method.trim_matches('/') {
        "chat.postMessage" => Action::Post,
        "chat.update" => Action::Update,
        "auth.test" => Action::Test,
        _ => return Err(Error::new("unknown_method").into()),
    };
    if head.method != Method::POST && head.method != Method::GET {
        return Err(Error::INVALID_METHOD.into());
    }
    let (token, caller, body) = Box::pin(admit(handlers, head, body)).await?;
    if action == Action::Test {
        charge_call(handlers, &caller)?;
        return Ok(success(identity(&caller, head), &[]));
    }
    let query = head.uri.query().unwrap_or_default().to_owned();
    let parse = move |body: &[u8], max_bytes| Request::parse(&payload::of_method(&query, body)?, max_bytes);
    let Request { content, options } = convert(handlers, &caller, body, parse).await?;
    // The token can have been replaced while the body arrived.
    let caller = authenticate(handlers, &token).await?;
    let mut chat = open(handlers, &caller, &options.channel)?;
    let stored = match action {
        Action::Update => Box::pin(chat.update(content, &options)).await?,
        _ => Box::pin(chat.post(content, &options)).await?,
    };
    let (ts, user) = (ids::ts(stored.seq), caller.claims.user.as_str());
    let mut message =
        json!({"type": "message", "ts": ts, "user": user, "bot_id": bot_id(&caller), "text": options.text});
    if stored.root > 0 {
        message["thread_ts"] = ids::ts(stored.root).into();
    }
    let mut result = json!({"channel": ids::channel(&chat.conversation), "ts": ts, "message": message});
    if action == Action::Update {
        result["text"] = options.text.into();
    }
    Ok(success(result, &chat.warnings))
}

/// The token of a request, its caller and its body.
async fn admit(handlers: &Handlers, head: &Parts, body: RequestBody) -> Result<(String, Caller, Bytes), Failure> {
    if let Some(token) = token_of_head(head) {
        let caller = authenticate(handlers, &token).await?;
        let body = read_body(handlers, &caller, head, body).await?;
        return Ok((token, caller, body));
    }
    let services = handlers.cluster().services();
    let body = body.whole(MAX_ANONYMOUS_BYTES, services.memory.of_anonymous(&head.extensions)).await?;
    let unparsed = body.clone();
    let find = move || payload::of_method("", &unparsed).map(|arguments| field(&arguments, "token").into_owned());
    let token = services.queues.conversions.run_sized(&Default::default(), body.len(), find).await??;
    if token.is_empty() {
        return Err(Error::new("not_authed").into());
    }
    let caller = authenticate(handlers, &token).await?;
    handlers.admit_conversion(&caller, Some(body.len()), MAX_ANONYMOUS_BYTES)?;
    Ok((token, caller, body))
}

fn token_of_head(head: &Parts) -> Option<String> {
    let credentials = head.headers.get(header::AUTHORIZATION).and_then(|it| it.to_str().ok()?.split_once(' '));
    let bearer = credentials.filter(|(scheme, _)| scheme.eq_ignore_ascii_case("bearer"));
    bearer.map(|(_, token)| token.trim().to_owned()).or_else(|| {
        let mut arguments = form_urlencoded::parse(head.uri.query()?.as_bytes());
        arguments.find(|(name, _)| name == "token").map(|(_, token)| token.into_owned())
    })
}

/// Only a bot's token is accepted. Some tools demand that it begins as Slack's do.
async fn authenticate(handlers: &Handlers, token: &str) -> Result<Caller, Refusal> {
    let token = token.strip_prefix("xoxb-").unwrap_or(token);
    token::bot::number_of(token).ok_or(Reason::Unauthenticated)?;
    handlers.cluster().caller(token).await
}

fn open<'a>(handlers: &'a Handlers, caller: &'a Caller, channel: &str) -> Result<Chat<'a>, Refusal> {
    let (conversation, recipient) = match Channel::parse(channel) {
        Channel::Conversation(id) => (ConversationId::from_field("channel", id)?, None),
        Channel::User(id) => {
            (ConversationId::direct(&caller.claims.user, &UserId::from_field("channel", id)?), Some(id.to_owned()))
        }
    };
    let mut chat = Chat::new(handlers, caller, conversation.to_string());
    chat.recipient = recipient;
    Ok(chat)
}

fn bot_id(caller: &Caller) -> String {
    format!("B{}", caller.bot.as_ref().map_or(0, |bot| bot.number))
}

fn identity(caller: &Caller, head: &Parts) -> Value {
    let host = head.headers.get(header::HOST).and_then(|it| it.to_str().ok());
    let host = host.or(head.uri.authority().map(|it| it.as_str())).unwrap_or_default();
    let (app, user) = (caller.claims.app.as_str(), caller.claims.user.as_str());
    json!({
        "url": format!("https://{host}/"),
        "team": app,
        "team_id": app,
        "user": user,
        "user_id": user,
        "bot_id": bot_id(caller),
        "is_enterprise_install": false,
    })
}

fn success(mut result: Value, warnings: &[&str]) -> Response {
    result["ok"] = true.into();
    if !warnings.is_empty() {
        result["warning"] = warnings.join(",").into();
        result["response_metadata"] = json!({"warnings": warnings});
    }
    prefix_route::response(StatusCode::OK, JSON, result.to_string())
}

/// Only an error that can pass has another status than 200, since the SDKs retry all of those.
pub(crate) fn refuse(failure: &Failure) -> Response {
    let mut result = json!({"ok": false, "error": failure.method_error()});
    if let Some(refusal) = &failure.1 {
        result["response_metadata"] = json!({"messages": [format!("[ERROR] {}: {}", refusal.reason, refusal.message)]});
    }
    let status = StatusCode::from_u16(failure.0.status).ok().filter(|_| failure.0.is_retried());
    let mut response = prefix_route::response(status.unwrap_or(StatusCode::OK), JSON, result.to_string());
    response.extensions_mut().insert(Refused);
    response
}
