//! The apply level that this build supports and the one that is active in the cluster.

use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};

use stentor_engine::apply::{LEVEL, RELEASED};
use stentor_proto::ids::ApplyLevel;

/// Apply levels, as this broker knows them.
pub(crate) struct Levels {
    newest: ApplyLevel,
    active: AtomicU32,
    is_founder: AtomicBool,
}

impl Levels {
    /// `newest` where it is not this build's.
    pub(crate) fn new(newest: Option<ApplyLevel>) -> Self {
        Self { newest: newest.unwrap_or(LEVEL), active: AtomicU32::new(RELEASED.0), is_founder: AtomicBool::new(false) }
    }

    /// The newest that this broker knows.
    pub(crate) fn newest(&self) -> ApplyLevel {
        self.newest
    }

    /// The one that the cluster follows.
    pub(crate) fn active(&self) -> ApplyLevel {
        ApplyLevel(self.active.load(Ordering::Relaxed))
    }

    /// Whether this process took part in founding the cluster.
    pub(crate) fn is_founder(&self) -> bool {
        self.is_founder.load(Ordering::Relaxed)
    }

    pub(crate) fn set_founder(&self) {
        self.is_founder.store(true, Ordering::Relaxed);
    }

    /// The meta shard says so.
    pub(crate) fn heard(&self, level: ApplyLevel) {
        self.active.fetch_max(level.0, Ordering::Relaxed);
    }
}
