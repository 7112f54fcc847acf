//! Errors in the shape of Telegram's. Bots match on their descriptions, so the common ones have Telegram's words.

use std::fmt;

use serde_json::{Value, json};
use stentor_proto::{reason::Reason, v1::Refusal};

/// Why a method has failed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Error {
    /// The HTTP status, which is also the `error_code`.
    pub status: u16,
    description: String,
    /// Stentor's reason, if it was Stentor that refused.
    reason: Option<Reason>,
    until_ms: u64,
}

impl Error {
    fn new(status: u16, what: impl fmt::Display) -> Self {
        let prefix = match status {
            401 => "Unauthorized",
            403 => "Forbidden",
            404 => "Not Found",
            409 => "Conflict",
            413 => "Request Entity Too Large",
            429 => "Too Many Requests",
            502 => "Bad Gateway",
            _ => "Bad Request",
        };
        let what = what.to_string();
        let description = if what.is_empty() { prefix.to_owned() } else { format!("{prefix}: {what}") };
        Self { status, description, reason: None, until_ms: 0 }
    }

    /// An error with the status 400.
    pub(crate) fn bad(what: impl fmt::Display) -> Self {
        Self::new(400, what)
    }

    /// An error with the status 404.
    pub fn not_found(what: impl fmt::Display) -> Self {
        Self::new(404, what)
    }

    pub(crate) fn unauthorized() -> Self {
        Self::new(401, "")
    }

    pub(crate) fn is(&self, reason: Reason) -> bool {
        self.reason == Some(reason)
    }

    /// Replaces the error if it has this reason.
    pub(crate) fn or_if(self, reason: Reason, status: u16, what: &str) -> Self {
        if self.is(reason) { Self { reason: self.reason, ..Self::new(status, what) } } else { self }
    }

    /// The seconds after which a call with the status 429 can be repeated.
    pub fn retry_after(&self, now_ms: u64) -> Option<u64> {
        (self.status == 429).then(|| self.until_ms.saturating_sub(now_ms).div_ceil(1_000).max(1))
    }

    /// The body of the response.
    pub fn json(&self, now_ms: u64) -> Value {
        let mut json = json!({"ok": false, "error_code": self.status, "description": self.description});
        if let Some(seconds) = self.retry_after(now_ms) {
            json["description"] = format!("Too Many Requests: retry after {seconds}").into();
            json["parameters"] = json!({"retry_after": seconds});
        }
        if let Some(reason) = self.reason {
            json["stentor_reason"] = reason.code().into();
        }
        json
    }
}

impl fmt::Display for Error {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.description)
    }
}

impl std::error::Error for Error {}

impl From<Refusal> for Error {
    fn from(refusal: Refusal) -> Self {
        let reason = Reason::from_code(&refusal.reason);
        let (status, what) = match reason.unwrap_or(Reason::Internal) {
            Reason::RateLimited | Reason::SlowMode | Reason::Overloaded => (429, refusal.message.as_str()),
            // Libraries stop for good at 401 and 409, and retry after 502.
            _ if refusal.retryable => (502, refusal.message.as_str()),
            Reason::Unauthenticated | Reason::TokenExpired | Reason::TokenRevoked | Reason::NotABot => (401, ""),
            Reason::UnknownConversation => (400, "chat not found"),
            Reason::NotAParticipant => (403, "bot is not a member of the supergroup chat"),
            Reason::Banned => (403, "bot was kicked from the supergroup chat"),
            Reason::RecipientErased => (403, "user is deactivated"),
            Reason::Muted => (400, "not enough rights to send text messages to the chat"),
            Reason::PermissionDenied => (400, "not enough rights"),
            Reason::UnknownEvent => (400, "message not found"),
            Reason::EmptyBody => (400, "message text is empty"),
            Reason::UnknownFile => (400, "wrong file identifier/HTTP URL specified"),
            Reason::BodyTooLarge | Reason::FileTooLarge => (413, refusal.message.as_str()),
            Reason::WebhookActive => (
                409,
                "can't use getUpdates method while webhook is active; use deleteWebhook to delete the webhook first",
            ),
            Reason::MissingScope
            | Reason::UserSuspended
            | Reason::EncryptionRequired
            | Reason::MessageRequestPending
            | Reason::NotAContact => (403, refusal.message.as_str()),
            _ => (400, refusal.message.as_str()),
        };
        Self { reason, until_ms: refusal.until_ms, ..Self::new(status, what) }
    }
}

impl From<crate::markup::Error> for Error {
    fn from(error: crate::markup::Error) -> Self {
        Self::bad(error)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rate_limit_says_when_to_retry() {
        let error = Error::from(Reason::RateLimited.until(12_001));
        let json = error.json(10_000);
        assert_eq!(json["description"], "Too Many Requests: retry after 3");
        assert_eq!((&json["error_code"], &json["parameters"]["retry_after"]), (&json!(429), &json!(3)));
        assert_eq!(error.retry_after(20_000), Some(1));
    }

    #[test]
    fn no_retryable_refusal_stops_a_library() {
        for reason in Reason::ALL.iter().filter(|reason| reason.retryable()) {
            assert!(matches!(Error::from(reason.refusal()).status, 429 | 502), "{reason:?}");
        }
    }
}
