//! Why an operation has failed, and why a message cannot be decrypted.

use std::fmt::Display;

use stentor_proto::{reason::Reason, v1::Refusal};

/// The result of a device's operation.
pub type Result<T, E = Error> = std::result::Result<T, E>;

/// Why an operation has failed. After any error, the device is in the state of its last write, and the operation can be repeated.
#[derive(Debug, Clone, PartialEq, thiserror::Error)]
pub enum Error {
    /// The server or the device has refused it. The SDK retries if the refusal is retryable.
    #[error("{}: {}", .0.reason, .0.message)]
    Refused(Refusal),
    /// A request got no response, so the outcome is unknown. The SDK retries with the same client id.
    #[error("no response: {0}")]
    Lost(String),
    /// The store has failed, or holds a row that cannot be read. Its reason is `STORAGE`.
    #[error("the device store has failed: {0}")]
    Storage(String),
}

impl Error {
    /// A final refusal by the device.
    pub fn refused(reason: &str, message: impl Display) -> Self {
        Self::Refused(Refusal { reason: reason.into(), message: message.to_string(), ..Refusal::default() })
    }

    /// Whether this is a refusal with that reason.
    pub fn is(&self, reason: Reason) -> bool {
        matches!(self, Self::Refused(refusal) if refusal.reason == reason.code())
    }

    pub(crate) fn not_approved() -> Self {
        Self::refused("DEVICE_NOT_APPROVED", "approve this device on another one, or with the recovery key")
    }

    /// A failure of a library on input that is not the server's or a peer's.
    pub(crate) fn internal(error: impl Display) -> Self {
        Self::refused(Reason::Internal.code(), error)
    }
}

impl From<Refusal> for Error {
    fn from(refusal: Refusal) -> Self {
        Self::Refused(refusal)
    }
}

/// Why a message cannot be decrypted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Cause {
    /// This device awaits approval.
    NotApproved,
    /// It was sent while this device was not in the group. The device asks its sender for it.
    NotAMember,
    /// This device has missed a commit, or has lost its keys. It asks the sender for the message.
    MissedCommit,
    /// The ciphertext or its content is not valid.
    Invalid,
    /// It does not come from the sender that the server names, or from an approved device, or was meant for another message.
    Forged,
    /// It is plain text in an encrypted conversation.
    NotEncrypted,
}

impl Cause {
    const ALL: [Self; 6] =
        [Self::NotApproved, Self::NotAMember, Self::MissedCommit, Self::Invalid, Self::Forged, Self::NotEncrypted];

    /// The stable code.
    pub fn code(self) -> &'static str {
        match self {
            Self::NotApproved => "NOT_APPROVED",
            Self::NotAMember => "NOT_A_MEMBER",
            Self::MissedCommit => "MISSED_COMMIT",
            Self::Invalid => "INVALID",
            Self::Forged => "FORGED",
            Self::NotEncrypted => "NOT_ENCRYPTED",
        }
    }

    /// Whether the message becomes readable once this device is approved and a device of its sender has been online.
    pub fn is_waiting(self) -> bool {
        matches!(self, Self::NotApproved | Self::NotAMember | Self::MissedCommit)
    }

    /// The cause with this code.
    pub fn from_code(code: &[u8]) -> Option<Self> {
        Self::ALL.into_iter().find(|cause| cause.code().as_bytes() == code)
    }
}
