//! The change feed: for each app and shard, a list of references to what has changed in conversations, and the positions of
//! its consumers (docs/internals/storage.md, "Feed"). It never holds a message's text.
//!
//! A position counts entries, and is never used twice: like a seq, it moves up to the shard's seq floor.

pub(crate) mod change;
mod page;
pub mod split;
pub(crate) mod trim;
pub(crate) mod write;

pub use page::{Span, spans};
pub use trim::{AT_ONCE, expired, oldest_ms};

use stentor_proto::{
    ids::ApplyLevel,
    internal::{FeedConsumerRow, FeedConsumersRow, FeedPageRow, FeedRow},
};

use crate::{
    key::{Entity, Kind, RowKey},
    rules::LEVEL_5,
};

/// The level from which feeds exist. The bounds below are frozen with it.
pub const SINCE: ApplyLevel = LEVEL_5;
/// Consumers of one app.
pub const MAX_CONSUMERS: usize = 256;
/// Bytes of a consumer's name.
pub const MAX_NAME_BYTES: usize = 160;
/// Notes of one consumer in one shard.
pub const MAX_NOTES: u32 = 10_000;
/// Bytes of a note's key.
pub const MAX_NOTE_KEY_BYTES: usize = 512;
/// Bytes of a note's value.
pub const MAX_NOTE_VALUE_BYTES: usize = 1_024;

/// What a command has done to a feed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Changed {
    /// It has added entries.
    Appended {
        /// The position after them.
        head: u64,
    },
    /// It has closed a consumer or removed the feed. Waiting readers must read again.
    Closed,
    /// It has opened a consumer, saved progress or removed old rows.
    Other,
}

/// The keys of one app's feed in one shard.
#[derive(Debug, Clone)]
pub struct Keys(pub Entity);

impl Keys {
    /// The keys in the shard that begins with this slot. The app must have been checked.
    pub fn new(first_slot: u16, app: &str) -> Self {
        Self(Entity::feed(first_slot, app))
    }

    /// The head, with the open page.
    pub fn head(&self) -> RowKey {
        self.0.key(Kind::Feed, &[])
    }

    /// The list of consumers.
    pub fn consumers(&self) -> RowKey {
        self.0.key(Kind::FeedConsumers, &[])
    }

    /// The prefix of all closed pages.
    pub fn pages(&self) -> RowKey {
        self.0.key(Kind::FeedPage, &[])
    }

    /// The closed page that ends at this position. The first key above it is the page with the next entry.
    pub fn page(&self, end: u64) -> RowKey {
        self.0.key(Kind::FeedPage, &[&end.to_be_bytes()])
    }

    /// A note of the consumer with this number.
    pub fn note(&self, consumer: u64, key: &[u8]) -> RowKey {
        self.0.key(Kind::FeedNote, &[&consumer.to_be_bytes(), key])
    }
}

/// The position after a page's last entry.
pub fn end(page: &FeedPageRow) -> u64 {
    page.start.saturating_add(page.entries)
}

/// The position after the newest entry, as readers get it. It covers the positions that a rescue has lost.
pub fn head(feed: &FeedRow, seq_floor: u64) -> u64 {
    feed.open.as_ref().map_or(0, end).max(seq_floor)
}

/// The number of entries that were ever added.
pub fn total(feed: &FeedRow) -> u64 {
    feed.open.as_ref().map_or(0, |open| open.earlier + open.entries)
}

/// The consumer with this name.
pub fn consumer<'a>(row: &'a FeedConsumersRow, name: &str) -> Option<&'a FeedConsumerRow> {
    row.consumers.iter().find(|consumer| consumer.name == name)
}

/// Replaces the open page with an empty one that begins at `start`, and returns the old one.
fn turn_page(feed: &mut FeedRow, start: u64) -> FeedPageRow {
    let empty = FeedPageRow { start, earlier: total(feed), ..FeedPageRow::default() };
    feed.open.replace(empty).unwrap_or_default()
}

#[cfg(test)]
mod tests;
