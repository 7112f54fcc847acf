//! The one error of the bindings.

use stentor_client::{ClientError, Refusal, StoreError, files::TransferError};
use stentor_proto::{reason::Reason, v1};

pub(crate) type Result<T> = std::result::Result<T, NativeError>;

/// Why something has failed.
#[derive(Debug, Clone, PartialEq, Eq, uniffi::Record)]
pub struct Failure {
    /// A stable code, such as `NOT_A_PARTICIPANT`.
    pub reason: String,
    /// An explanation for developers. Its wording can change.
    pub message: String,
    /// The same call may succeed later.
    pub retryable: bool,
    /// The call may have taken effect.
    pub outcome_unknown: bool,
    /// When the cause expires, as of a rate limit or a mute.
    pub until_ms: Option<i64>,
}

/// Carries a failure across the binding. Applications get it as `StentorException` or `StentorError`.
#[derive(Debug, thiserror::Error, uniffi::Error)]
pub enum NativeError {
    #[error("{}: {}", .failure.reason, .failure.message)]
    Failed { failure: Failure },
}

impl NativeError {
    pub(crate) fn failure(self) -> Failure {
        let Self::Failed { failure } = self;
        failure
    }
}

impl Failure {
    /// A failure that the server has no reason for.
    pub(crate) fn local(reason: &str, message: impl ToString) -> Self {
        let (reason, message) = (reason.to_owned(), message.to_string());
        Self { reason, message, retryable: false, outcome_unknown: false, until_ms: None }
    }

    pub(crate) fn closed() -> Self {
        Self::local("CLOSED", ClientError::Closed)
    }

    pub(crate) fn paused() -> Self {
        Self { retryable: true, ..Self::local("PAUSED", "the client is paused") }
    }

    pub(crate) fn of_store(error: &StoreError) -> Self {
        match error {
            StoreError::InUse { .. } => Self { retryable: true, ..Self::local("STORE_IN_USE", error) },
            StoreError::OtherDevice { .. } => Self::local("OTHER_DEVICE", error),
            _ => Self::local("STORAGE", error),
        }
    }

    pub(crate) fn of_client(error: &ClientError) -> Self {
        match error {
            ClientError::Refused(refusal) => refusal.clone().into(),
            ClientError::Ended(refusal) => Self { retryable: false, ..refusal.clone().into() },
            ClientError::Unknown(why) => Reason::OutcomeUnknown.with(why).into(),
            ClientError::Closed => Self::closed(),
            ClientError::Unreachable(why) => Reason::Unavailable.with(why).into(),
            ClientError::Full(full) => Reason::Overloaded.with(full.to_string()).into(),
            ClientError::Damaged(what) => Reason::Damaged.with(what).into(),
            ClientError::Config(what) => Self::local("BAD_OPTION", what),
            ClientError::Store(error) => Self::of_store(error),
        }
    }
}

impl From<Refusal> for Failure {
    fn from(Refusal { reason, message, retryable, until_ms, .. }: Refusal) -> Self {
        let outcome_unknown = reason == Reason::OutcomeUnknown.code();
        Self { reason, message, retryable, outcome_unknown, until_ms: (until_ms > 0).then(|| signed(until_ms)) }
    }
}

impl From<v1::Refusal> for Failure {
    fn from(refusal: v1::Refusal) -> Self {
        Refusal::from(refusal).into()
    }
}

impl From<ClientError> for Failure {
    fn from(error: ClientError) -> Self {
        Self::of_client(&error)
    }
}

impl From<TransferError> for Failure {
    fn from(error: TransferError) -> Self {
        match error {
            TransferError::Refused(refusal) => refusal.into(),
            TransferError::Stalled(why) => Reason::Unavailable.with(why).into(),
            TransferError::Io(error) => error.into(),
            TransferError::Config(what) => Reason::Malformed.with(what).into(),
            error => Reason::Damaged.with(error.to_string()).into(),
        }
    }
}

impl From<std::io::Error> for Failure {
    fn from(error: std::io::Error) -> Self {
        Self::local("LOCAL_FILE", error)
    }
}

/// Without it, UniFFI panics when a callback throws.
impl From<uniffi::UnexpectedUniFFICallbackError> for Failure {
    fn from(error: uniffi::UnexpectedUniFFICallbackError) -> Self {
        Reason::Internal.with(error.reason).into()
    }
}

impl<T: Into<Failure>> From<T> for NativeError {
    fn from(failure: T) -> Self {
        Self::Failed { failure: failure.into() }
    }
}

pub(crate) fn signed(number: u64) -> i64 {
    number.try_into().unwrap_or(i64::MAX)
}

pub(crate) fn count(number: impl TryInto<i32>) -> i32 {
    number.try_into().unwrap_or(i32::MAX)
}

/// Checks a number of the application.
pub(crate) fn unsigned<T: TryFrom<i64>>(field: &str, number: impl Into<i64>) -> Result<T> {
    let number = number.into();
    number.try_into().map_err(|_| Reason::Malformed.invalid(field, number, "0 or more").into())
}
