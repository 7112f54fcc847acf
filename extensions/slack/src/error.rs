//! The errors of incoming webhooks: an HTTP status, and one word as the body.

use stentor_proto::{reason::Reason, v1::Refusal};

/// An error as Slack's clients expect it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Error {
    /// The HTTP status.
    pub status: u16,
    /// The response's body.
    pub word: &'static str,
}

impl Error {
    /// The request is no POST.
    pub const INVALID_METHOD: Self = Self { status: 405, word: "invalid_method" };
    pub(crate) const INVALID_PAYLOAD: Self = Self { status: 400, word: "invalid_payload" };
    pub(crate) const NO_TEXT: Self = Self { status: 400, word: "no_text" };
    pub(crate) const INVALID_BLOCKS: Self = Self { status: 400, word: "invalid_blocks" };
    pub(crate) const INVALID_ATTACHMENTS: Self = Self { status: 400, word: "invalid_attachments" };
    pub(crate) const TOO_MANY_ATTACHMENTS: Self = Self { status: 400, word: "too_many_attachments" };
}

/// Senders retry after 429 and 5xx, so only a refusal that can pass has such a status.
impl From<&Refusal> for Error {
    fn from(refusal: &Refusal) -> Self {
        let (status, word) = match Reason::from_code(&refusal.reason) {
            Some(Reason::RateLimited | Reason::SlowMode) => (429, "rate_limited"),
            Some(Reason::Internal) => (500, "rollup_error"),
            _ if refusal.retryable => (503, "service_unavailable"),
            Some(Reason::Malformed) => return Self::INVALID_PAYLOAD,
            Some(Reason::BodyTooLarge) => (413, "payload_too_large"),
            Some(Reason::Unauthenticated) => (403, "invalid_token"),
            Some(Reason::UnknownBot | Reason::TokenRevoked) => (404, "no_service"),
            Some(Reason::UnknownConversation | Reason::NotAParticipant) => (404, "channel_not_found"),
            _ => (403, "action_prohibited"),
        };
        Self { status, word }
    }
}
