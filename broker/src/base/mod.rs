//! Configuration, metrics, clocks and other types that depend on nothing else in the broker.

mod app_source;
pub(crate) mod clocks;
pub(crate) mod config;
pub(crate) mod deadline;
pub(crate) mod environment;
pub(crate) mod error;
pub(crate) mod levels;
pub(crate) mod metrics;
pub(crate) mod queue;
pub(crate) mod raft;
pub(crate) mod read_slots;
pub(crate) mod reports;

/// Stored bytes as text, with replacement characters for what is not UTF-8.
pub(crate) fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}
