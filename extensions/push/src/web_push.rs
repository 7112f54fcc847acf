//! Web Push: the protocol of RFC 8030, the encryption of RFC 8291 and the VAPID authentication of RFC 8292.

use std::sync::Arc;

use parking_lot::Mutex;
use serde_json::{Value, json};
use stentor_api::vapid_public_key;
use stentor_proto::{Message, internal::VapidCredentials, reason::Reason, v1::Refusal};
use stentor_transport::outbound::{Outbound, Request, Response, Url};
use web_push_native::Auth;

use crate::{
    Notification, Outcome,
    cache::{Cache, Token},
    credentials::{sign_es256, vapid_subject},
    outcome::{describe, json_of},
};

const SERVICE: &str = "the push service";
/// Every service accepts 4,096 bytes, of which the header takes 86, the delimiter 1 and the tag 16.
const MAX_PAYLOAD_BYTES: usize = 3_993;
/// RFC 8292 allows 24 hours. Half of that leaves room for a clock that is ahead.
const TOKEN_LIFETIME_S: u64 = 12 * 3_600;
const TOKEN_RENEWAL_MS: u64 = 6 * 3_600_000;

/// A checked subscription.
pub(crate) struct Subscription {
    endpoint: Url,
    key: p256::PublicKey,
    auth: [u8; 16],
}

pub(crate) fn subscription(endpoint: &str, p256dh: &[u8], auth: &[u8]) -> Result<Subscription, Refusal> {
    let malformed = |text: &str| Reason::Malformed.with(text);
    // A password in the URL would become a second `Authorization` header.
    let is_plain =
        |url: &Url| matches!(url.scheme(), "http" | "https") && url.username().is_empty() && url.password().is_none();
    let endpoint = Url::parse(endpoint).ok().filter(is_plain);
    let endpoint = endpoint.ok_or_else(|| malformed("`endpoint` is not an https URL without user and password"))?;
    let key = p256::PublicKey::from_sec1_bytes(p256dh).ok().filter(|_| p256dh.len() == 65);
    let key = key.ok_or_else(|| malformed("`p256dh` is not an uncompressed P-256 public key of 65 bytes"))?;
    let auth = auth.try_into().map_err(|_| malformed("`auth` is not a secret of 16 bytes"))?;
    Ok(Subscription { endpoint, key, auth })
}

pub(crate) struct WebPush {
    outbound: Outbound,
    /// By credentials and origin.
    tokens: Cache<Arc<Mutex<Option<Token>>>>,
}

impl WebPush {
    pub(crate) fn new(outbound: Outbound) -> Self {
        Self { outbound, tokens: Cache::default() }
    }

    pub(crate) async fn send(
        &self,
        vapid: &VapidCredentials,
        subscription: &Subscription,
        notification: &Notification,
        now_ms: u64,
    ) -> Result<Outcome, Outcome> {
        let payload = notification.fit(MAX_PAYLOAD_BYTES, |it| Value::Object(it.data.clone()))?.to_string();
        let body = web_push_native::encrypt(payload.into_bytes(), &subscription.key, &Auth::from(subscription.auth));
        let body = body.map_err(|error| Outcome::Rejected(format!("the payload cannot be encrypted: {error}")))?;
        let token = self.token(vapid, &subscription.endpoint.origin().ascii_serialization(), now_ms)?;
        let mut headers = vec![
            ("authorization", format!("vapid t={token}, k={}", vapid_public_key(vapid))),
            ("content-encoding", "aes128gcm".to_owned()),
            ("content-type", "application/octet-stream".to_owned()),
            ("ttl", notification.ttl_s().to_string()),
            ("urgency", "high".to_owned()),
        ];
        headers.extend(notification.collapse_id(&subscription.auth).map(|id| ("topic", id)));
        let response = self.outbound.send(Request::post(subscription.endpoint.as_str(), headers, body)).await;
        let response = response.map_err(|error| Outcome::unreachable(SERVICE, &error, Outcome::Rejected))?;
        Ok(classify(&response, now_ms))
    }

    /// Reusing a token saves a signature here and a verification at the service.
    fn token(&self, vapid: &VapidCredentials, origin: &str, now_ms: u64) -> Result<String, Outcome> {
        let key = [&vapid.encode_length_delimited_to_vec()[..], origin.as_bytes()].concat();
        let slot = self.tokens.get(&key, now_ms, Arc::default);
        let mut slot = slot.lock();
        if let Some(token) = slot.as_ref().filter(|token| token.is_fresh(now_ms)) {
            return Ok(token.text.clone());
        }
        let claims = json!({ "aud": origin, "exp": now_ms / 1_000 + TOKEN_LIFETIME_S, "sub": vapid_subject(vapid) });
        let text = sign_es256(&vapid.private_key, None, &claims)?;
        *slot = Some(Token { text: text.clone(), issued_ms: now_ms, renew_after_ms: TOKEN_RENEWAL_MS });
        Ok(text)
    }
}

fn classify(response: &Response, now_ms: u64) -> Outcome {
    let body = json_of(response);
    let code = body["reason"].as_str().unwrap_or_default();
    let reason = describe(SERVICE, response.status, code);
    match (response.status, code) {
        (200..=299, _) => Outcome::Sent,
        (404 | 410, _) => Outcome::DeadToken(reason),
        // Apple's service answers a wrong key with 400.
        (401 | 403, _) | (400, "VapidPkHashMismatch") => Outcome::BadCredentials(format!(
            "{reason}: the subscription is for another VAPID key, or the VAPID subject or this server's clock is wrong"
        )),
        // Microsoft's service throttles with 406.
        (406 | 408 | 429 | 500..=599, _) => Outcome::retry(response, now_ms, reason),
        _ => Outcome::Rejected(reason),
    }
}
