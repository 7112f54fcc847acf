//! The errors of incoming webhooks and of methods: an HTTP status, and one word.

use stentor_proto::{reason::Reason, v1::Refusal};

/// An error as Slack's clients expect it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Error {
    /// The HTTP status of a webhook's response.
    pub status: u16,
    /// The body of a webhook's response, or the `error` of a method's.
    pub word: &'static str,
}

impl Error {
    /// The request has the wrong HTTP method.
    pub const INVALID_METHOD: Self = Self { status: 405, word: "invalid_method" };
    pub(crate) const INVALID_PAYLOAD: Self = Self::new("invalid_payload");
    pub(crate) const NO_TEXT: Self = Self::new("no_text");
    pub(crate) const INVALID_BLOCKS: Self = Self::new("invalid_blocks");
    pub(crate) const INVALID_ATTACHMENTS: Self = Self::new("invalid_attachments");
    pub(crate) const TOO_MANY_ATTACHMENTS: Self = Self::new("too_many_attachments");
    pub(crate) const THREAD_NOT_FOUND: Self = Self::new("thread_not_found");
    pub(crate) const MESSAGE_NOT_FOUND: Self = Self::new("message_not_found");

    /// An error in the request.
    pub(crate) const fn new(word: &'static str) -> Self {
        Self { status: 400, word }
    }

    /// Whether senders retry it.
    pub(crate) fn is_retried(self) -> bool {
        matches!(self.status, 429 | 500..)
    }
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

/// A webhook's error, and Stentor's refusal if there is one behind it.
pub(crate) struct Failure(pub(crate) Error, pub(crate) Option<Refusal>);

impl Failure {
    /// The `error` of a method's response.
    pub(crate) fn method_error(&self) -> &'static str {
        let Some(refusal) = &self.1 else { return self.0.word };
        match Reason::from_code(&refusal.reason) {
            _ if self.0.status == 429 => "ratelimited",
            Some(Reason::Internal) => "internal_error",
            _ if self.0.is_retried() => "service_unavailable",
            Some(Reason::Unauthenticated | Reason::UnknownBot) => "invalid_auth",
            Some(Reason::TokenRevoked) => "token_revoked",
            Some(Reason::UserSuspended) => "account_inactive",
            Some(Reason::MissingScope) => "missing_scope",
            Some(Reason::UnknownConversation | Reason::BadId | Reason::RecipientErased) => "channel_not_found",
            Some(Reason::NotAParticipant | Reason::Banned) => "not_in_channel",
            Some(Reason::TooManyReplies) => "cannot_reply_to_message",
            Some(Reason::BodyTooLarge) => "msg_too_long",
            Some(Reason::Malformed) => "invalid_arguments",
            _ => "restricted_action",
        }
    }
}

impl From<Refusal> for Failure {
    fn from(refusal: Refusal) -> Self {
        Self(Error::from(&refusal), Some(refusal))
    }
}

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        Self(error, None)
    }
}
