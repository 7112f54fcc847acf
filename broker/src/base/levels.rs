//! The apply levels that this build supports and the one that the cluster follows.

use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};

use stentor_control::upgrade::OLDEST;
use stentor_engine::apply::LEVEL;
use stentor_proto::ids::ApplyLevel;

/// Apply levels, as this broker knows them.
pub(crate) struct Levels {
    newest: ApplyLevel,
    stored: AtomicU32,
    is_founder: AtomicBool,
}

impl Levels {
    /// `newest` where it is not this build's.
    pub(crate) fn new(newest: Option<ApplyLevel>) -> Self {
        Self { newest: newest.unwrap_or(LEVEL), stored: AtomicU32::new(0), is_founder: AtomicBool::new(false) }
    }

    /// The newest that this broker knows.
    pub(crate) fn newest(&self) -> ApplyLevel {
        self.newest
    }

    /// The lowest at which this broker serves.
    pub(crate) fn oldest(&self) -> ApplyLevel {
        OLDEST.min(self.newest)
    }

    /// The level in this broker's copy of the meta shard; 0 until that is loaded.
    pub(crate) fn stored(&self) -> ApplyLevel {
        ApplyLevel(self.stored.load(Ordering::Relaxed))
    }

    /// The level of the entries that this broker proposes.
    pub(crate) fn active(&self) -> ApplyLevel {
        self.stored().max(self.oldest())
    }

    /// The gate of `stentor_control::upgrade`. While it is closed, the broker is not ready, accepts no user's token, and
    /// proposes only what founds, raises or rescues the cluster, since an older broker may still have to apply its entries.
    pub(crate) fn is_supported(&self) -> bool {
        self.stored() >= self.oldest()
    }

    /// Whether this process took part in founding the cluster.
    pub(crate) fn is_founder(&self) -> bool {
        self.is_founder.load(Ordering::Relaxed)
    }

    pub(crate) fn set_founder(&self) {
        self.is_founder.store(true, Ordering::Relaxed);
    }

    /// Notes the level of a view of the meta shard.
    pub(crate) fn heard(&self, level: ApplyLevel) {
        self.stored.fetch_max(level.0, Ordering::Relaxed);
    }
}
