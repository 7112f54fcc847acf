//! Runs the consumers of the feed inside gateways or `stentor worker`. Extensions supply the consumers.

#![forbid(unsafe_code)]

mod attempt;
mod consumer;
pub mod decisions;
mod runtime;

pub use attempt::judge_attempt;
pub use consumer::{Consumer, Lease, Progress, ShardFeed, retried};
pub use runtime::{Runtime, RuntimeConfig};
