//! The order, batches and retries of deliveries. There is no I/O, and time is an argument.

#![deny(clippy::disallowed_methods, clippy::disallowed_types)]

pub mod batch;
mod job;
mod lanes;
#[cfg(test)]
mod tests;

pub use self::lanes::{Action, Counts, JobId, Lanes, RetryRules};

/// A worker stops reading a webhook's feed while this many conversations are failing.
pub const MAX_FAILING: usize = 1_000;
