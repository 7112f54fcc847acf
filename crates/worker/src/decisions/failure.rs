//! Classifies a failed request: did the receiver refuse this entry, or does it fail for all?

use std::{
    cmp::Ordering,
    sync::{
        Arc,
        atomic::{AtomicI64, Ordering::Relaxed},
    },
};

/// At this score an entry counts as refused, and may be overtaken.
pub const REFUSED: u32 = 12;
/// What a status that blames the body adds to the score.
const BODY_SCORE: u32 = 3;
/// One failure outweighs this many successes.
const FAILURE_WEIGHT: i64 = 3;

/// What a failure says about its cause.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Cause {
    /// The receiver is unavailable, throttles, or refuses the credentials.
    #[default]
    Receiver,
    /// An error or no response, as in an outage, or when the body makes the handler fail or hang.
    Unclear,
    /// The status blames the body. A receiver with a wrong secret may give it to every request.
    Body,
}

impl Cause {
    /// The cause of a status other than 2xx.
    pub fn of_status(status: u16) -> Self {
        match status {
            400 | 413 | 415 | 422 => Self::Body,
            401 | 407 | 410 | 425 | 429 | 503 => Self::Receiver,
            _ if (400..=504).contains(&status) => Self::Unclear,
            _ => Self::Receiver,
        }
    }

    /// An entry's score after this failure. An unclear one counts only if the receiver was healthy since the last attempt.
    /// That never happens in an outage, and with random errors of any rate for about a quarter of the attempts at most.
    pub fn score(self, before: u32, health_trend: Ordering) -> u32 {
        let score = match (self, health_trend) {
            (Self::Body, _) => before + BODY_SCORE,
            (Self::Unclear, Ordering::Greater) => before + 1,
            (Self::Unclear, Ordering::Equal) => before,
            (Self::Unclear, Ordering::Less) | (Self::Receiver, _) => 0,
        };
        score.min(REFUSED)
    }
}

/// A counter that rises while a receiver accepts over three quarters of the first attempts. Retries are left out, since
/// poison entries would dominate them. Clones share the counter.
#[derive(Debug, Clone, Default)]
pub struct Health(Arc<AtomicI64>);

impl Health {
    /// Counts a first attempt.
    pub fn record(&self, result: Result<(), Cause>) {
        let change = match result {
            Ok(()) => 1,
            Err(Cause::Body) => 0,
            Err(_) => -FAILURE_WEIGHT,
        };
        self.0.fetch_add(change, Relaxed);
    }

    /// Compares the counter with `seen`, and stores it there.
    pub fn trend(&self, seen: &mut Option<i64>) -> Ordering {
        let now = self.0.load(Relaxed);
        now.cmp(&seen.replace(now).unwrap_or(now))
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
