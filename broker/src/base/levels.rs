//! The apply level that this build supports and the one that is active in the cluster.

use std::sync::atomic::{AtomicU32, Ordering};

use stentor_engine::apply::{LEVEL, RELEASED};
use stentor_proto::ids::ApplyLevel;

/// Apply levels, as this broker knows them.
pub(crate) struct Levels {
    newest: ApplyLevel,
    active: AtomicU32,
}

impl Levels {
    /// `newest` where it is not this build's.
    pub(crate) fn new(newest: Option<ApplyLevel>) -> Self {
        Self { newest: newest.unwrap_or(LEVEL), active: AtomicU32::new(RELEASED.0) }
    }

    /// The newest that this broker knows.
    pub(crate) fn newest(&self) -> ApplyLevel {
        self.newest
    }

    /// The one that the cluster follows.
    pub(crate) fn active(&self) -> ApplyLevel {
        ApplyLevel(self.active.load(Ordering::Relaxed))
    }

    /// The meta shard says so.
    pub(crate) fn heard(&self, level: ApplyLevel) {
        self.active.fetch_max(level.0, Ordering::Relaxed);
    }
}
