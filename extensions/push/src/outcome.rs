//! The result of one attempt to send a notification.

use std::time::Duration;

use stentor_transport::outbound::{OutboundError, Response};

/// The longest wait that a provider can ask for.
const MAX_WAIT: Duration = Duration::from_secs(3_600);

/// What became of a notification. The texts are for people, and contain no token, address or secret.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Outcome {
    /// The provider has accepted it.
    Sent,
    /// The token will never work again, and should be removed.
    DeadToken(String),
    /// The provider is overloaded or unreachable. After a timeout it may have accepted the notification.
    RetryAfter {
        /// The wait that the provider asks for, at most one hour. Without one, the caller backs off.
        wait: Option<Duration>,
        /// The cause.
        reason: String,
    },
    /// A retry would fail too, but the token may work for later notifications.
    Rejected(String),
    /// The app's credentials are missing or wrong. The token stays.
    BadCredentials(String),
}

impl Outcome {
    /// The name in `PushAttempt.result`.
    pub fn result(&self) -> &'static str {
        match self {
            Self::Sent => "SENT",
            Self::DeadToken(_) => "DEAD_TOKEN",
            Self::RetryAfter { .. } => "RETRYING",
            Self::Rejected(_) => "REJECTED",
            Self::BadCredentials(_) => "BAD_CREDENTIALS",
        }
    }

    /// The cause of a failure; empty for [`Outcome::Sent`].
    pub fn reason(&self) -> &str {
        match self {
            Self::Sent => "",
            Self::RetryAfter { reason, .. } => reason,
            Self::DeadToken(reason) | Self::Rejected(reason) | Self::BadCredentials(reason) => reason,
        }
    }

    /// A retry after the wait that the response asks for.
    pub(crate) fn retry(response: &Response, now_ms: u64, reason: String) -> Self {
        Self::RetryAfter { wait: response.retry_after(now_ms).map(|wait| wait.min(MAX_WAIT)), reason }
    }

    /// The outcome of a request without a response. `refused` describes an address that may not be called.
    pub(crate) fn unreachable(service: &str, error: &OutboundError, refused: fn(String) -> Self) -> Self {
        let reason = format!("{service} cannot be reached: {error}");
        match error {
            OutboundError::BadUrl | OutboundError::Denied => refused(reason),
            OutboundError::Timeout | OutboundError::Failed(_) => Self::RetryAfter { wait: None, reason },
        }
    }
}

/// Describes a response. `code` comes from another server, so only a plain word is quoted.
pub(crate) fn describe(service: &str, status: u16, code: &str) -> String {
    let is_word = (1..=64).contains(&code.len()) && code.bytes().all(|it| it.is_ascii_alphanumeric() || it == b'_');
    if is_word { format!("{service} answered {status} {code}") } else { format!("{service} answered {status}") }
}

/// The body of a response; `null` if it is not JSON, such as the error page of a proxy.
pub(crate) fn json_of(response: &Response) -> serde_json::Value {
    serde_json::from_slice(&response.body).unwrap_or_default()
}
