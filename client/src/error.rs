//! The SDK's error type. An operation that may have taken effect is reported as `Unknown`, never as `Refused`.

use stentor_session::client::Full;
use thiserror::Error;

use crate::{Refusal, StoreError};

pub(crate) type Result<T> = std::result::Result<T, ClientError>;

/// Why a call failed.
#[derive(Debug, Error)]
pub enum ClientError {
    /// The server refused the call, and nothing changed. `retryable` says whether it may succeed later.
    #[error("{}: {}", .0.reason, .0.message)]
    Refused(Refusal),
    /// The call was transmitted but has no result. It may or may not have taken effect.
    #[error("the outcome is unknown: {0}")]
    Unknown(String),
    /// The client was closed before the call was transmitted. It had no effect.
    #[error("the client is closed")]
    Closed,
    /// The session was refused permanently, for example for its token or because a newer one replaced it. The call had no
    /// effect.
    #[error("the session has ended: {}: {}", .0.reason, .0.message)]
    Ended(Refusal),
    /// No gateway accepted the session within the timeout, or none has a trusted certificate.
    #[error("no gateway took the session: {0}")]
    Unreachable(String),
    /// The session has too many subscriptions or pending calls. The call had no effect.
    #[error(transparent)]
    Full(#[from] Full),
    /// The server's response violates the protocol or fails its checksums.
    #[error("the server's answer is damaged: {0}")]
    Damaged(String),
    /// A setting or an argument is invalid.
    #[error("{0}")]
    Config(String),
    /// The cursor store failed or belongs to another device.
    #[error(transparent)]
    Store(#[from] StoreError),
}

impl ClientError {
    /// Whether the call may have taken effect despite the error.
    pub fn is_unknown(&self) -> bool {
        matches!(self, Self::Unknown(_))
    }

    /// The server's refusal, if there was one.
    pub fn refusal(&self) -> Option<&Refusal> {
        match self {
            Self::Refused(refusal) | Self::Ended(refusal) => Some(refusal),
            _ => None,
        }
    }
}
