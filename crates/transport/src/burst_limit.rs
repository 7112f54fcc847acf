//! A rate limit for log lines and spans, whose number callers control.

use std::time::Duration;

use tokio::time::Instant;

/// Admits a burst of events, and then one per interval.
#[derive(Debug, Clone, Copy)]
pub struct BurstLimit {
    burst: u32,
    interval: Duration,
    /// When the whole burst is available again.
    refilled: Option<Instant>,
    skipped: u64,
}

impl BurstLimit {
    /// A limit whose burst is unused.
    pub const fn new(burst: u32, interval: Duration) -> Self {
        Self { burst, interval, refilled: None, skipped: 0 }
    }

    /// `None` over the limit; otherwise the number of events that were skipped since the last admitted one.
    pub fn admit(&mut self, now: Instant) -> Option<u64> {
        let refilled = self.refilled.map_or(now, |refilled| refilled.max(now)) + self.interval;
        if refilled > now + self.interval * self.burst {
            self.skipped += 1;
            return None;
        }
        self.refilled = Some(refilled);
        Some(std::mem::take(&mut self.skipped))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flood_gets_the_burst_and_then_the_rate() {
        let (mut limit, start) = (BurstLimit::new(3, Duration::from_secs(1)), Instant::now());
        let mut flood =
            |second| (0..10).filter_map(|_| limit.admit(start + Duration::from_secs(second))).collect::<Vec<_>>();
        assert_eq!(flood(0), [0, 0, 0]);
        assert_eq!(flood(1), [7]);
        assert_eq!(flood(100), [9, 0, 0]);
    }
}
