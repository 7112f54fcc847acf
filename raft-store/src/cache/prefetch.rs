//! Decides whether to look for rows to prefetch. With all rows in memory the lookup is wasted, and it cost a sixth as
//! much as applying. This affects only timing, not what is loaded.

use std::sync::atomic::{AtomicU32, Ordering::Relaxed};

/// After so many bundles in a row whose rows were all there…
const SURE: u32 = 64;
/// …every so many are looked at.
const SAMPLE: u32 = 16;

/// One shard's memory of how that went.
#[derive(Default)]
pub(crate) struct Prefetch {
    /// Bundles since a row was missing.
    found: AtomicU32,
}

impl Prefetch {
    /// Whether the rows of the next bundle should be looked for.
    pub(crate) fn is_due(&self) -> bool {
        let found = self.found.fetch_add(1, Relaxed);
        found < SURE || found.is_multiple_of(SAMPLE)
    }

    /// One was missing, here or when it was needed.
    pub(crate) fn missed(&self) {
        self.found.store(0, Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn whoever_finds_everything_looks_now_and_then_until_something_is_missing() {
        let prefetch = Prefetch::default();
        let looks = |bundles: u32| (0..bundles).filter(|_| prefetch.is_due()).count() as u32;
        assert_eq!(looks(SURE), SURE);
        assert_eq!(looks(10 * SAMPLE), 10);
        prefetch.missed();
        assert_eq!(looks(SURE + SAMPLE), SURE + 1);
    }
}
