//! The decisions of webhooks and the Kafka sink: type names, filters, valid settings, and the order and retries of deliveries.

pub mod batch;
mod failure;
mod filter;
mod job;
pub mod kafka;
mod lanes;
pub mod notes;
pub mod settings;
#[cfg(test)]
mod tests;

use stentor_proto::text::utc_exact;

pub(crate) use self::failure::REFUSED;
pub use self::{
    failure::{Cause, Failure, Health},
    filter::{OFFLINE, ONLINE, TYPES, passes, strip_content, type_of, wants_type},
    lanes::{Action, Counts, JobId, Lanes, RetryRules},
};

/// A worker stops reading a webhook's feed while this many conversations are failing.
pub const MAX_FAILING: usize = 1_000;
/// The longest wait that `Retry-After` can ask for, in ms.
pub const MAX_RETRY_AFTER_MS: u64 = 3_600_000;
/// An error text in a note is cut to this many bytes.
const MAX_ERROR_BYTES: usize = 200;

/// The feed's consumer for a webhook.
pub fn consumer_name(id: &str) -> String {
    format!("webhook:{id}")
}

/// The body of a request or a Kafka record. `data` is JSON.
pub fn payload(type_name: &str, time_ms: u64, data: &str) -> String {
    format!(r#"{{"type":"{type_name}","timestamp":"{}","data":{data}}}"#, utc_exact(time_ms))
}

/// An error text as notes store it: short, and without control characters.
pub fn short_error(error: &str) -> String {
    let fitting = error.char_indices().take_while(|(at, next)| at + next.len_utf8() <= MAX_ERROR_BYTES);
    fitting.map(|(_, next)| if next.is_control() { ' ' } else { next }).collect()
}
