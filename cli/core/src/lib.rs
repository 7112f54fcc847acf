//! What all `stentor` commands share: the acting user and cluster, API calls and sessions, output and exit codes.

pub mod api;
pub mod args;
pub mod cluster_file;
pub mod context;
pub mod credential;
mod devices;
pub mod event_line;
pub mod failure;
pub mod files;
pub mod keys;
pub mod listing;
pub mod lock_file;
pub mod output;
pub mod push;
pub mod route;
pub mod session;
pub mod shutdown;
pub mod text;
pub mod text_file;
pub mod wait_notice;

/// A running command. The compiler generates the code of an `async fn` in the crate that polls it, so each crate boxes
/// its commands: otherwise the binary's crate would compile all of them again after every edit.
pub type VerbFuture<'a, T = ()> = futures_util::future::LocalBoxFuture<'a, Result<T, failure::Failure>>;

/// A time in ms since the Unix epoch; `None` beyond the year 9999.
pub fn timestamp(ms: u64) -> Option<jiff::Timestamp> {
    jiff::Timestamp::from_millisecond(ms.try_into().ok()?).ok()
}

/// The time since the Unix epoch.
pub fn unix_time() -> std::time::Duration {
    std::time::UNIX_EPOCH.elapsed().unwrap_or_default()
}
