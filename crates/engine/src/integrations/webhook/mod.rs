//! The settings of webhooks and of the Kafka sink, and the filters that select their entries.

mod filter;
pub mod kafka;
pub mod settings;
#[cfg(test)]
mod tests;

pub use self::filter::{OFFLINE, ONLINE, TYPES, passes, strip_content, type_of, wants_type};
