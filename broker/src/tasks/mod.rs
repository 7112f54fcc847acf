//! Background work that a shard's leader does for that shard.

pub(crate) mod due;
pub(crate) mod eviction;
pub(crate) mod outbox;
pub(crate) mod retention;
pub(crate) mod user_blocks;
