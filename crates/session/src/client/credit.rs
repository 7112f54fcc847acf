//! The device's flow control for events. The window doubles while the application consumes all of it quickly, so catching up
//! is not limited to one small window per round trip.

use super::Config;

/// The window doubles if it is consumed within this time.
const SAMPLE_MS: u64 = 500;

#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Credit {
    /// Received and not consumed yet.
    pub(super) held: u64,
    /// Consumed and not granted again yet.
    pub(super) owed: u64,
    growth: u64,
    sample_start_ms: u64,
    sample_bytes: u64,
}

impl Credit {
    pub(super) fn window(&self, config: &Config) -> u64 {
        config.credit_bytes + self.growth
    }

    /// The bytes of the next `Credit` frame, if one is due. The threshold does not grow with the window.
    pub(super) fn grant(&mut self, now: u64, config: &Config) -> Option<u64> {
        if self.owed == 0 || self.owed < config.credit_bytes / 2 {
            return None;
        }
        if now.saturating_sub(self.sample_start_ms) > SAMPLE_MS {
            (self.sample_start_ms, self.sample_bytes) = (now, 0);
        }
        self.sample_bytes += self.owed;
        let window = self.window(config);
        let added =
            if self.sample_bytes > window { window.min(config.max_credit_bytes.saturating_sub(window)) } else { 0 };
        self.growth += added;
        Some(std::mem::take(&mut self.owed) + added)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_window_grows_to_its_maximum_only_for_a_fast_consumer() {
        for (max_credit_bytes, step_ms, expected) in [(6_000, 10, 6_000), (6_000, 300, 1_000), (0, 10, 1_000)] {
            let config = Config { credit_bytes: 1_000, max_credit_bytes, ..Config::default() };
            let (mut credit, mut at_gateway) = (Credit::default(), config.credit_bytes);
            for step in 0..100 {
                credit.owed += 500;
                at_gateway += credit.grant(step * step_ms, &config).unwrap() - 500;
            }
            assert_eq!([at_gateway, credit.window(&config)], [expected; 2]);
        }
    }
}
