//! Replaces a node's wrong wall clock by the time on which the brokers agree.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use tokio::time::Instant;

#[derive(Debug)]
pub(crate) struct ClusterTime {
    origin: Instant,
    /// The cluster's time at `origin`; 0: unknown.
    origin_ms: AtomicU64,
    tolerance_ms: u64,
}

impl ClusterTime {
    pub(super) fn new(tolerance_ms: u64) -> Self {
        Self { origin: Instant::now(), origin_ms: AtomicU64::new(0), tolerance_ms }
    }

    pub(super) fn set(&self, agreed_ms: u64) {
        self.origin_ms.store(agreed_ms.saturating_sub(self.origin.elapsed().as_millis() as u64), Relaxed);
    }

    /// The cluster's time, if it contradicts the machine's.
    pub(super) fn instead_of(&self, machine_ms: u64) -> Option<u64> {
        let origin_ms = Some(self.origin_ms.load(Relaxed)).filter(|ms| *ms > 0)?;
        let agreed_ms = origin_ms.saturating_add(self.origin.elapsed().as_millis() as u64);
        (agreed_ms.abs_diff(machine_ms) > self.tolerance_ms).then_some(agreed_ms)
    }
}
