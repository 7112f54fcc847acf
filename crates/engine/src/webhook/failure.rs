//! Classifies a failed request: did the receiver refuse this entry, or does it fail for all?

/// What a failure says about its cause.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Cause {
    /// The receiver is unavailable, throttles, or refuses the credentials.
    #[default]
    Receiver,
    /// The handler gave no response, as in an outage, or when the body makes it hang or crash.
    NoResponse,
    /// An error that is often transient, and can also depend on the body.
    Unclear,
    /// The status blames the body. A receiver with a wrong secret may give it to every request.
    Body,
}

impl Cause {
    /// The cause of a status other than 2xx.
    pub fn of_status(status: u16) -> Self {
        match status {
            400 | 413 | 415 | 422 => Self::Body,
            408 | 502 | 504 => Self::NoResponse,
            401 | 407 | 410 | 425 | 429 => Self::Receiver,
            _ if (400..=501).contains(&status) => Self::Unclear,
            _ => Self::Receiver,
        }
    }
}

/// A failed attempt.
#[derive(Debug, Clone, Default)]
pub struct Failure {
    /// For admins.
    pub error: String,
    /// The wait that the receiver has asked for; 0: none.
    pub retry_after_ms: u64,
    /// Decides whether later entries are tried.
    pub cause: Cause,
}
