//! Exponential backoff, for every delay that doubles. The caller counts the attempts and supplies the randomness, so that
//! simulations are reproducible.

use std::time::Duration;

/// How long to wait before a retry.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Backoff {
    /// Ceiling of the first wait, in ms.
    pub first_ms: u64,
    /// Ceiling of every wait, in ms.
    pub max_ms: u64,
}

impl Backoff {
    /// The wait in ms before the `attempt`-th retry (from 0), without jitter.
    pub fn ceiling_ms(&self, attempt: u32) -> u64 {
        self.first_ms.saturating_mul(1 << attempt.min(20)).min(self.max_ms)
    }

    /// [`Self::ceiling_ms`] as a duration.
    pub fn ceiling(&self, attempt: u32) -> Duration {
        Duration::from_millis(self.ceiling_ms(attempt))
    }

    /// A wait in ms with full jitter: anything from nothing to the ceiling, since waits that only vary around a mean let
    /// a crowd of devices come back in waves.
    pub fn wait_ms(&self, attempt: u32, draws: &mut Draws) -> u64 {
        draws.below(self.ceiling_ms(attempt).saturating_add(1))
    }

    /// A wait in ms with equal jitter: `random` takes up to a half off the ceiling. It is for a failing peer that needs a rest.
    pub fn equal_jitter_ms(&self, attempt: u32, random: u64) -> u64 {
        let ceiling = self.ceiling_ms(attempt);
        ceiling - random % (ceiling / 2 + 1)
    }
}

/// A stream of numbers from a seed (splitmix64): spreads waits, and is good for nothing that must not be guessed.
#[derive(Debug, Clone)]
pub struct Draws(u64);

impl Draws {
    /// The stream of this seed.
    pub fn new(seed: u64) -> Self {
        Self(seed)
    }

    /// The next number.
    pub fn draw(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut z = self.0;
        z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        z ^ (z >> 31)
    }

    /// The next number below `bound`; 0 for a bound of 0.
    pub fn below(&mut self, bound: u64) -> u64 {
        self.draw().checked_rem(bound).unwrap_or(0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_ceiling_doubles_up_to_the_limit_and_equal_jitter_leaves_half_of_it() {
        let backoff = Backoff { first_ms: 250, max_ms: 30_000 };
        assert_eq!(
            [0, 1, 6, 7, u32::MAX].map(|attempt| backoff.ceiling_ms(attempt)),
            [250, 500, 16_000, 30_000, 30_000]
        );
        assert_eq!([0, 1, 250, 251].map(|random| backoff.equal_jitter_ms(1, random)), [500, 499, 250, 500]);
        assert_eq!(Backoff { max_ms: 0, ..backoff }.equal_jitter_ms(3, u64::MAX), 0);
    }

    #[test]
    fn waits_grow_to_their_ceiling_and_spread_from_nothing() {
        let backoff = Backoff { first_ms: 100, max_ms: 5_000 };
        let mut draws = Draws::new(7);
        for attempt in [0, 1, 3, 10, u32::MAX] {
            let ceiling = (100u64 << attempt.min(20)).min(5_000);
            let waits: Vec<_> = (0..500).map(|_| backoff.wait_ms(attempt, &mut draws)).collect();
            assert!(waits.iter().all(|&w| w <= ceiling));
            assert!(waits.iter().any(|&w| w < ceiling / 5) && waits.iter().any(|&w| w > ceiling - ceiling / 5));
        }
    }
}
