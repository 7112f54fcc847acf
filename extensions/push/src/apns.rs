//! The Apple Push Notification service, over HTTP/2 with token-based authentication.

use std::sync::Arc;

use parking_lot::Mutex;
use serde_json::{Value, json};
use stentor_proto::{Message, internal::ApnsCredentials};
use stentor_transport::outbound::{Outbound, Request, Response};

use crate::{
    Notification, Outcome, Purpose,
    cache::{Cache, Token},
    credentials::sign_es256,
    notification::DATA_MEMBER,
    outcome::{describe, json_of},
};

const SERVICE: &str = "APNs";
const PRODUCTION_URL: &str = "https://api.push.apple.com";
const SANDBOX_URL: &str = "https://api.sandbox.push.apple.com";
const MAX_PAYLOAD_BYTES: usize = 4_096;
/// APNs refuses a token that is older than 60 minutes, and renewals less than 20 minutes apart.
const TOKEN_RENEWAL_MS: u64 = 40 * 60_000;
const MIN_RENEWAL_MS: u64 = 20 * 60_000;

pub(crate) struct Apns {
    outbound: Outbound,
    sessions: Cache<Arc<Session>>,
}

/// The state of one set of credentials. APNs ties a connection to the first team that uses it, so apps share none.
struct Session {
    outbound: Outbound,
    tokens: Mutex<Tokens>,
}

#[derive(Default)]
struct Tokens {
    current: Option<Token>,
    /// When a token was last replaced early, because APNs called it expired.
    replaced_ms: Option<u64>,
}

impl Tokens {
    /// The token to use. `expired` is one that APNs has refused; it is replaced unless that has just been tried.
    fn get(&mut self, apns: &ApnsCredentials, expired: Option<&str>, now_ms: u64) -> Result<String, Outcome> {
        if let Some(token) = self.current.as_ref().filter(|token| token.is_fresh(now_ms)) {
            let may_replace = self.replaced_ms.is_none_or(|at| now_ms.saturating_sub(at) >= MIN_RENEWAL_MS);
            if expired != Some(token.text.as_str()) || !may_replace {
                return Ok(token.text.clone());
            }
            self.replaced_ms = Some(now_ms);
        }
        let claims = json!({ "iss": apns.team_id, "iat": now_ms / 1_000 });
        let text = sign_es256(&apns.private_key, Some(apns.key_id.as_str()), &claims)?;
        self.current = Some(Token { text: text.clone(), issued_ms: now_ms, renew_after_ms: TOKEN_RENEWAL_MS });
        Ok(text)
    }
}

impl Apns {
    pub(crate) fn new(outbound: Outbound) -> Self {
        Self { outbound, sessions: Cache::default() }
    }

    pub(crate) async fn send(
        &self,
        apns: &ApnsCredentials,
        device: &str,
        is_sandbox: bool,
        notification: &Notification,
        now_ms: u64,
    ) -> Result<Outcome, Outcome> {
        let session = self.sessions.get(&apns.encode_to_vec(), now_ms, || {
            Arc::new(Session { outbound: self.outbound.with_own_connections(), tokens: Mutex::default() })
        });
        let mut headers = headers(notification, device.as_bytes(), now_ms);
        let suffix = if notification.purpose == Purpose::VoipRing { ".voip" } else { "" };
        headers.push(("apns-topic", format!("{}{suffix}", apns.topic)));
        let body = notification.fit(MAX_PAYLOAD_BYTES, payload)?.to_string();
        let request = Request::post(format!("{}/3/device/{device}", base_url(apns, is_sandbox)), headers, body);
        let token = session.tokens.lock().get(apns, None, now_ms)?;
        let mut response = session.post(request.clone(), &token).await?;
        if response.status == 403 && code_of(&response) == "ExpiredProviderToken" {
            let renewed = session.tokens.lock().get(apns, Some(token.as_str()), now_ms)?;
            if renewed != token {
                response = session.post(request, &renewed).await?;
            }
        }
        Ok(classify(&response, now_ms))
    }
}

impl Session {
    async fn post(&self, mut request: Request, token: &str) -> Result<Response, Outcome> {
        request.headers.push(("authorization", format!("bearer {token}")));
        let response = self.outbound.send(request).await;
        response.map_err(|error| Outcome::unreachable(SERVICE, &error, Outcome::BadCredentials))
    }
}

fn base_url(apns: &ApnsCredentials, is_sandbox: bool) -> &str {
    match apns.url.as_str() {
        "" if is_sandbox || apns.sandbox => SANDBOX_URL,
        "" => PRODUCTION_URL,
        url => url,
    }
}

/// The request headers that describe a notification. FCM passes them on too.
pub(crate) fn headers(notification: &Notification, salt: &[u8], now_ms: u64) -> Vec<(&'static str, String)> {
    let expiration = match notification.ttl_s() {
        0 => 0,
        ttl_s => now_ms / 1_000 + ttl_s,
    };
    let (push_type, priority) = match notification.purpose {
        Purpose::VoipRing => ("voip", "10"),
        // APNs refuses an urgent push that shows nothing.
        Purpose::Stop => ("background", "5"),
        Purpose::Clear if notification.badge.is_none() => ("background", "5"),
        Purpose::Message | Purpose::Update | Purpose::Clear | Purpose::Ring | Purpose::Missed => ("alert", "10"),
    };
    let mut headers = vec![
        ("apns-push-type", push_type.to_owned()),
        ("apns-priority", priority.to_owned()),
        ("apns-expiration", expiration.to_string()),
    ];
    headers.extend(notification.collapse_id(salt).map(|id| ("apns-collapse-id", id)));
    headers
}

/// The dictionary `aps` without the alert. `mutable-content` lets the app's extension translate the text.
pub(crate) fn aps(notification: &Notification) -> Value {
    let mut aps = json!({ "mutable-content": 1 });
    if let Some(badge) = notification.badge {
        aps["badge"] = json!(badge);
    }
    match notification.purpose {
        Purpose::Update => aps["interruption-level"] = json!("passive"),
        _ => aps["sound"] = json!("default"),
    }
    if !notification.thread.is_empty() {
        aps["thread-id"] = json!(notification.thread);
    }
    aps
}

/// The whole dictionary `aps`.
pub(crate) fn full_aps(notification: &Notification) -> Value {
    let mut aps = aps(notification);
    aps["alert"] = json!({ "title": notification.title, "body": notification.body });
    match notification.purpose {
        Purpose::Message | Purpose::Update => {}
        Purpose::Ring => {
            aps["interruption-level"] = json!("time-sensitive");
            aps["category"] = json!("STENTOR_CALL");
        }
        // It wakes an app that still rings.
        Purpose::Missed => aps["content-available"] = json!(1),
        Purpose::VoipRing => return json!({}),
        // iOS sets the badge itself. Only the app can remove a notification, so it is woken.
        Purpose::Clear if notification.badge.is_some() => {
            return json!({ "content-available": 1, "badge": notification.badge });
        }
        Purpose::Stop | Purpose::Clear => return json!({ "content-available": 1 }),
    }
    aps
}

fn payload(notification: &Notification) -> Value {
    json!({ "aps": full_aps(notification), DATA_MEMBER: notification.data })
}

fn code_of(response: &Response) -> String {
    json_of(response)["reason"].as_str().unwrap_or_default().to_owned()
}

fn classify(response: &Response, now_ms: u64) -> Outcome {
    let code = code_of(response);
    let reason = describe(SERVICE, response.status, &code);
    match (response.status, code.as_str()) {
        (200, _) => Outcome::Sent,
        (410, _) => Outcome::DeadToken(reason),
        (400, "BadDeviceToken") => {
            Outcome::DeadToken(format!("{reason}: the token is invalid, or is for the other of sandbox and production"))
        }
        // The app's topic may be what is wrong, and that must not remove every token.
        (400, "DeviceTokenNotForTopic") => {
            Outcome::BadCredentials(format!("{reason}: the token is for another bundle id"))
        }
        (403, "ExpiredProviderToken") => Outcome::BadCredentials(format!("{reason}: check this server's clock")),
        (403 | 404, _) | (400, "BadTopic" | "MissingTopic" | "TopicDisallowed") => Outcome::BadCredentials(reason),
        (429 | 500..=599, _) | (400, "IdleTimeout") => Outcome::retry(response, now_ms, reason),
        _ => Outcome::Rejected(reason),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MINUTE: u64 = 60_000;
    const START: u64 = 1_800_000_000_000;

    fn credentials() -> ApnsCredentials {
        ApnsCredentials {
            private_key: crate::credentials::generate_vapid_key().unwrap().private_key,
            ..Default::default()
        }
    }

    #[test]
    fn a_clear_has_no_alert_and_an_update_no_sound() {
        for (badge, push_type, expected) in [
            (Some(0), "alert", json!({ "content-available": 1, "badge": 0 })),
            (None, "background", json!({ "content-available": 1 })),
        ] {
            let clear = Notification { purpose: Purpose::Clear, badge, ..Default::default() };
            assert_eq!(full_aps(&clear), expected);
            assert!(headers(&clear, b"", START).contains(&("apns-push-type", push_type.to_owned())));
        }
        let update = full_aps(&Notification { purpose: Purpose::Update, body: "new".into(), ..Default::default() });
        assert_eq!((update.get("sound"), update["alert"]["body"].as_str()), (None, Some("new")));
    }

    #[test]
    fn a_token_is_renewed_between_20_and_60_minutes_and_after_the_clock_is_set_back() {
        let (apns, mut tokens) = (credentials(), Tokens::default());
        let first = tokens.get(&apns, None, START).unwrap();
        assert_eq!(tokens.get(&apns, None, START - 1_000).unwrap(), first);
        assert_eq!(tokens.get(&apns, None, START + 39 * MINUTE).unwrap(), first);
        let second = tokens.get(&apns, None, START + 40 * MINUTE).unwrap();
        assert_ne!(second, first);
        assert_ne!(tokens.get(&apns, None, START + 10 * MINUTE).unwrap(), second);
    }

    #[test]
    fn an_expired_token_is_replaced_once_in_20_minutes() {
        let (apns, mut tokens) = (credentials(), Tokens::default());
        let first = tokens.get(&apns, None, START).unwrap();
        let second = tokens.get(&apns, Some(first.as_str()), START + MINUTE).unwrap();
        assert_ne!(second, first);
        for refused in [&first, &second] {
            assert_eq!(tokens.get(&apns, Some(refused.as_str()), START + 20 * MINUTE).unwrap(), second);
        }
        assert_ne!(tokens.get(&apns, Some(second.as_str()), START + 21 * MINUTE).unwrap(), second);
    }

    #[test]
    fn the_token_or_the_app_selects_the_sandbox() {
        let mut apns = credentials();
        assert_eq!((base_url(&apns, false), base_url(&apns, true)), (PRODUCTION_URL, SANDBOX_URL));
        apns.sandbox = true;
        assert_eq!(base_url(&apns, false), SANDBOX_URL);
        apns.url = "https://relay.example".into();
        assert_eq!(base_url(&apns, true), "https://relay.example");
    }
}
