//! Counts heap allocations for the binary's global allocator. Unlike CPU time, the count does not depend on the machine.

use std::{
    cell::Cell,
    sync::atomic::{AtomicU64, Ordering::Relaxed},
};

/// A thread adds to the total in steps, so that threads do not contend for it.
const STEP: u64 = 1 << u8::BITS;

static TOTAL: AtomicU64 = AtomicU64::new(0);

thread_local! {
    static UNREPORTED: Cell<u8> = const { Cell::new(0) };
}

/// Counts one allocation. It neither allocates nor panics.
#[inline]
pub fn count_allocation() {
    if UNREPORTED.try_with(|count| count.replace(count.get().wrapping_add(1))) == Ok(u8::MAX) {
        TOTAL.fetch_add(STEP, Relaxed);
    }
}

pub(crate) fn total() -> u64 {
    TOTAL.load(Relaxed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_total_lags_by_less_than_a_step() {
        (0..1_000).for_each(|_| count_allocation());
        assert_eq!(total(), 3 * STEP);
    }
}
