//! What a shard's leader keeps in memory for the consumers of its feeds.

mod lease;
pub mod wakeups;

pub use self::lease::Leases;
