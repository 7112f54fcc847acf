//! Which worker consumes a shard, and what a failed request means. There is no I/O, and time is an argument.

#![deny(clippy::disallowed_methods, clippy::disallowed_types)]

pub mod assignment;
mod failure;

pub use self::failure::{Cause, Failure, Health, REFUSED};

/// The longest wait that `Retry-After` can ask for, in ms.
pub const MAX_RETRY_AFTER_MS: u64 = 3_600_000;
/// An error text in a note is cut to this many bytes.
const MAX_ERROR_BYTES: usize = 200;

/// An error text as notes store it: short, and without control characters.
pub fn short_error(error: &str) -> String {
    let fitting = error.char_indices().take_while(|(at, next)| at + next.len_utf8() <= MAX_ERROR_BYTES);
    fitting.map(|(_, next)| if next.is_control() { ' ' } else { next }).collect()
}
