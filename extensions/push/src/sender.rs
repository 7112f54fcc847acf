//! Sends the API's payload to a registered token: by its provider, or by the app's push webhook.

use std::{convert::identity, time::Duration};

use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use jiff::Timestamp;
use ring::digest::{SHA256, digest};
use serde_json::{Map, Value, json};
use stentor_api::decisions::push::{message::CLEAR, rtc, texts};
use stentor_engine::integrations::push::providers;
use stentor_proto::{
    internal::{Integrations, PushRegistration},
    reason::Reason,
    v1::{PushPayload, PushProvider, PushToken, Refusal},
};
use stentor_transport::{
    outbound::{Outbound, Request},
    webhook,
};

use crate::{
    Notification, Outcome, Purpose, Target,
    apns::Apns,
    fcm::Fcm,
    outcome::{describe, json_of},
    web_push::{self, WebPush},
};

/// How long a provider keeps a notification for a device that is offline.
const TTL: Duration = Duration::from_secs(86_400);
const WEBHOOK: &str = "the push webhook";

/// The target of a token; `None` for a custom one. A malformed token is refused with `BAD_PUSH_TOKEN`.
pub fn target_of(token: &PushToken) -> Result<Option<Target>, Refusal> {
    let key = |field: &str, text: &str| {
        let bytes = URL_SAFE_NO_PAD.decode(text.trim_end_matches('=').replace('+', "-").replace('/', "_"));
        bytes.map_err(|_| Reason::BadPushToken.with(format!("`token.{field}` is not base64url")))
    };
    if !token.voip_token.is_empty() && voip_target(token).is_none_or(|target| target.check().is_err()) {
        return Err(
            Reason::BadPushToken.with("`token.voipToken` needs the provider APNs, and up to 512 hexadecimal digits")
        );
    }
    for (field, is_set, provider) in [
        ("bundleId", !token.bundle_id.is_empty(), PushProvider::Apns),
        ("projectId", !token.project_id.is_empty(), PushProvider::Fcm),
        ("dataOnly", token.data_only && token.provider() != PushProvider::Custom, PushProvider::Fcm),
    ] {
        if is_set && token.provider() != provider {
            return Err(Reason::BadPushToken.with(format!("`token.{field}` needs {}", provider.as_str_name())));
        }
    }
    let text = token.token.clone();
    let target = match token.provider() {
        PushProvider::Web => {
            Target::WebPush { endpoint: text, p256dh: key("p256dh", &token.p256dh)?, auth: key("auth", &token.auth)? }
        }
        PushProvider::Apns => Target::Apns { token: text, sandbox: token.sandbox, bundle_id: token.bundle_id.clone() },
        PushProvider::Fcm => Target::Fcm { token: text, project_id: token.project_id.clone() },
        PushProvider::Custom => return Ok(None),
        PushProvider::Unspecified => return Err(Reason::BadPushToken.with("`token.provider` is missing or unknown")),
    };
    target.check().map_err(|refusal| Reason::BadPushToken.with(refusal.message))?;
    Ok(Some(target))
}

fn voip_target(token: &PushToken) -> Option<Target> {
    let is_set = token.provider() == PushProvider::Apns && !token.voip_token.is_empty();
    is_set.then(|| Target::Apns {
        token: token.voip_token.clone(),
        sandbox: token.sandbox,
        bundle_id: token.bundle_id.clone(),
    })
}

/// The payload as a device gets it.
fn to_json(payload: &PushPayload) -> Map<String, Value> {
    let members = [
        ("app", json!(payload.app)),
        ("user", json!(payload.user)),
        ("conversation", json!(payload.conversation)),
        ("seq", json!(payload.seq)),
        ("timeMs", json!(payload.time_ms)),
        ("sender", json!(payload.sender)),
        ("senderName", json!(payload.sender_name)),
        ("conversationTitle", json!(payload.conversation_title)),
        ("kind", json!(payload.kind)),
        ("text", json!(payload.text)),
        ("title", json!(payload.title)),
        ("body", json!(payload.body)),
        ("mention", json!(payload.mention)),
        ("tag", json!(payload.tag)),
        ("call", json!(payload.call)),
        ("video", json!(payload.video)),
        ("ringUntilMs", json!(payload.ring_until_ms)),
        ("stopReason", json!(payload.stop_reason)),
        ("update", json!(payload.update)),
    ];
    let empty = [json!(""), json!(0), json!(false)];
    let members = members.into_iter().filter(|(_, value)| !empty.contains(value));
    members
        .chain(payload.badge.map(|badge| ("badge", json!(badge))))
        .map(|(name, value)| (name.into(), value))
        .collect()
}

/// Sends the notifications of all apps. It caches tokens and connections, and APNs refuses a sender that renews its
/// token too often, so a process should keep one.
pub struct Sender {
    web_push: WebPush,
    apns: Apns,
    fcm: Fcm,
    outbound: Outbound,
}

impl Sender {
    /// `outbound` is the node's client. Web Push uses its rules for the addresses that users supply.
    pub fn new(outbound: &Outbound) -> Self {
        Self {
            web_push: WebPush::new(outbound.for_users()),
            apns: Apns::new(outbound.clone()),
            fcm: Fcm::new(outbound.clone()),
            outbound: outbound.clone(),
        }
    }

    /// Makes one attempt, in the token's language.
    pub async fn send(
        &self,
        integrations: &Integrations,
        to: &PushRegistration,
        payload: &PushPayload,
        now_ms: u64,
    ) -> Outcome {
        let token = to.token.clone().unwrap_or_default();
        let mut payload = payload.clone();
        texts::translate(&mut payload, &integrations.push_texts, &token.language);
        let target = match target_of(&token) {
            Ok(Some(target)) => target,
            Ok(None) => return Box::pin(self.post(integrations, (&to.device, &token.token), &payload, now_ms)).await,
            Err(refusal) => return Outcome::DeadToken(refusal.message),
        };
        let ring_left = Duration::from_millis(payload.ring_until_ms.saturating_sub(now_ms));
        let (purpose, ttl) = match payload.kind.as_str() {
            rtc::RING => (Purpose::Ring, ring_left),
            rtc::STOPPED => (Purpose::Stop, ring_left),
            rtc::MISSED => (Purpose::Missed, TTL),
            CLEAR => (Purpose::Clear, TTL),
            _ if payload.update => (Purpose::Update, TTL),
            _ => (Purpose::Message, TTL),
        };
        let notification = Notification {
            purpose,
            is_data_only: providers::is_data_only(integrations, &token),
            title: payload.title.clone(),
            body: payload.body.clone(),
            data: to_json(&payload),
            collapse_key: payload.tag.clone(),
            thread: payload.tag.clone(),
            badge: payload.badge,
            ttl,
        };
        if let Some(voip) = voip_target(&token).filter(|_| purpose == Purpose::Ring) {
            let ring = Notification { purpose: Purpose::VoipRing, ..notification.clone() };
            let outcome = Box::pin(self.notify(integrations, &voip, &ring, now_ms)).await.unwrap_or_else(identity);
            // A refused PushKit token says nothing about the other token, which then gets the ring as an alert.
            if matches!(outcome, Outcome::Sent | Outcome::RetryAfter { .. }) {
                return outcome;
            }
        }
        Box::pin(self.notify(integrations, &target, &notification, now_ms)).await.unwrap_or_else(identity)
    }

    /// Makes one attempt with the credentials in `integrations`. Only an expired provider token causes a second
    /// request. Each request ends within 10 s.
    async fn notify(
        &self,
        integrations: &Integrations,
        target: &Target,
        notification: &Notification,
        now_ms: u64,
    ) -> Result<Outcome, Outcome> {
        let missing = |what: &str, id: &str| match id {
            "" => Outcome::BadCredentials(format!("the app has no {what}")),
            _ => Outcome::BadCredentials(format!("the app has no {what} for {id}")),
        };
        target.check().map_err(|refusal| Outcome::DeadToken(refusal.message))?;
        match target {
            Target::WebPush { endpoint, p256dh, auth } => {
                let vapid = integrations.vapid.as_ref().ok_or_else(|| missing("VAPID key", ""))?;
                let subscription = web_push::subscription(endpoint, p256dh, auth);
                let subscription = subscription.map_err(|refusal| Outcome::DeadToken(refusal.message))?;
                self.web_push.send(vapid, &subscription, notification, now_ms).await
            }
            Target::Apns { token, sandbox, bundle_id } => {
                let apns =
                    providers::apns(integrations, bundle_id).ok_or_else(|| missing("APNs credentials", bundle_id))?;
                self.apns.send(apns, token, *sandbox, notification, now_ms).await
            }
            Target::Fcm { token, project_id } => {
                let fcm =
                    providers::fcm(integrations, project_id).ok_or_else(|| missing("FCM credentials", project_id))?;
                self.fcm.send(fcm, token, notification, now_ms).await
            }
        }
    }

    async fn post(
        &self,
        integrations: &Integrations,
        (device, token): (&str, &str),
        payload: &PushPayload,
        now_ms: u64,
    ) -> Outcome {
        let Some(delivery) = integrations.push_delivery.as_ref().filter(|it| !it.webhook_url.is_empty()) else {
            return Outcome::BadCredentials("the app has no push webhook".into());
        };
        let sent = i64::try_from(payload.time_ms).ok().and_then(|ms| Timestamp::from_millisecond(ms).ok());
        let data = json!({ "device": device, "token": token, "notification": to_json(payload) });
        let kind = if payload.kind == CLEAR { "push.clear" } else { "push.notification" };
        let body = json!({ "type": kind, "timestamp": sent.map(|it| it.to_string()), "data": data }).to_string();
        let id = webhook_id(device, payload, &body, now_ms);
        let mut secrets = vec![&delivery.webhook_secret[..]];
        secrets.extend((now_ms < delivery.previous_until_ms).then_some(&delivery.previous_secret[..]));
        let headers = webhook::headers(&id, now_ms, body.as_bytes(), &secrets);
        let response = match self.outbound.send(Request::post(delivery.webhook_url.as_str(), headers, body)).await {
            Ok(response) => response,
            Err(error) => return Outcome::unreachable(WEBHOOK, &error, Outcome::BadCredentials),
        };
        let reason = describe(WEBHOOK, response.status, "");
        // A 404 or 410 can come from a proxy, and must not remove the tokens of all users.
        match response.status {
            200..=299 if json_of(&response)["deadToken"] == true => {
                Outcome::DeadToken(format!("{WEBHOOK} reported a dead token"))
            }
            200..=299 => Outcome::Sent,
            408 | 429 | 500.. => Outcome::retry(&response, now_ms, reason),
            401 | 403 => Outcome::BadCredentials(reason),
            _ => Outcome::Rejected(reason),
        }
    }
}

/// A receiver drops a repeated id. A retry keeps its id even with a new badge, but a correction never does: the same
/// correction can be needed twice, as after the edits B, C, B.
fn webhook_id(device: &str, payload: &PushPayload, body: &str, now_ms: u64) -> String {
    let correction = if payload.update || payload.kind == CLEAR { format!("/{now_ms}{body}") } else { String::new() };
    let name = format!("{}/{device}/{}/{}{correction}", payload.tag, payload.seq, payload.time_ms);
    format!("push_{}", URL_SAFE_NO_PAD.encode(&digest(&SHA256, name.as_bytes()).as_ref()[..18]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_retry_keeps_its_webhook_id() {
        let payload = |seq, badge| PushPayload { seq, badge: Some(badge), ..PushPayload::default() };
        let id = webhook_id("phone", &payload(1, 1), "first", 1);
        assert_eq!(id, webhook_id("phone", &payload(1, 2), "retry", 2));
        assert_ne!(id, webhook_id("phone", &payload(2, 1), "first", 1));
        assert_ne!(id, webhook_id("tablet", &payload(1, 1), "first", 1));
    }

    #[test]
    fn each_correction_has_its_own_webhook_id() {
        let update = PushPayload { update: true, ..PushPayload::default() };
        let clear = PushPayload { kind: CLEAR.into(), ..PushPayload::default() };
        for correction in [update, clear] {
            let id = webhook_id("phone", &correction, "B", 1);
            assert_ne!(id, webhook_id("phone", &PushPayload::default(), "B", 1));
            assert_ne!(id, webhook_id("phone", &correction, "C", 1));
            assert_ne!(id, webhook_id("phone", &correction, "B", 2));
        }
    }
}
