//! Counts the writes that reach this broker by slot, so that a split does not affect the counts.

use std::{
    ops::Range,
    sync::atomic::{AtomicU64, Ordering::Relaxed},
};

use stentor_proto::ids::{SLOTS, Slot};

/// The counts since the broker's start.
pub(crate) struct SlotWrites(Box<[AtomicU64]>);

impl Default for SlotWrites {
    fn default() -> Self {
        Self((0..SLOTS).map(|_| AtomicU64::new(0)).collect())
    }
}

impl SlotWrites {
    pub(crate) fn add(&self, slot: Option<Slot>, writes: usize) {
        if let Some(count) = slot.and_then(|slot| self.0.get(usize::from(slot.0))) {
            count.fetch_add(writes as u64, Relaxed);
        }
    }

    pub(crate) fn sum(&self, slots: Range<u16>) -> u64 {
        let counts = self.0.get(usize::from(slots.start)..usize::from(slots.end)).unwrap_or_default();
        counts.iter().map(|count| count.load(Relaxed)).sum()
    }
}
