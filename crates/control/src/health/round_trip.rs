//! Estimates a link's round-trip time from pings. One lost packet or one pause does not raise the estimate.

use std::collections::VecDeque;

/// Consecutive pings that must be slow.
const SAMPLES: usize = 3;

/// The pings of one connection. Times are in ms of the sender's monotonic clock.
#[derive(Debug, Default)]
pub struct RoundTrip {
    /// The latest pings, the newest first: when each was sent, and its round trip.
    pings: VecDeque<(u64, Option<u64>)>,
    /// The latest round trips, the newest first.
    samples: VecDeque<u64>,
}

impl RoundTrip {
    /// Records a ping.
    pub fn sent(&mut self, now_ms: u64) {
        self.pings.truncate(SAMPLES);
        self.pings.push_front((now_ms, None));
    }

    /// Records the response to the ping of `sent_ms`.
    pub fn received(&mut self, sent_ms: u64, now_ms: u64) {
        let sample = now_ms.saturating_sub(sent_ms);
        self.pings.iter_mut().filter(|ping| ping.0 == sent_ms).for_each(|ping| ping.1 = Some(sample));
        self.samples.truncate(SAMPLES - 1);
        self.samples.push_front(sample);
    }

    /// The latest round trip, for timeouts.
    pub fn latest_ms(&self) -> u64 {
        self.samples.front().copied().unwrap_or(0)
    }

    /// The time that three consecutive pings took at least. It is 0 until the first response.
    pub fn sustained_ms(&self, now_ms: u64) -> u64 {
        let Some(&answered) = self.samples.iter().min().filter(|_| self.pings.len() > SAMPLES) else { return 0 };
        let waited = self.pings.iter().skip(1).map(|(sent_ms, took)| took.unwrap_or(now_ms.saturating_sub(*sent_ms)));
        waited.min().unwrap_or(0).max(answered)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The estimate after one ping a second with these round trips.
    fn after(round_trips: &[Option<u64>]) -> u64 {
        let mut link = RoundTrip::default();
        for (second, took) in (0..).zip(round_trips) {
            link.sent(second * 1_000);
            took.iter().for_each(|took| link.received(second * 1_000, second * 1_000 + took));
        }
        link.sustained_ms(round_trips.len() as u64 * 1_000)
    }

    #[test]
    fn only_three_slow_pings_in_a_row_raise_the_estimate() {
        assert_eq!(after(&[5, 5, 900, 900].map(Some)), 5);
        assert_eq!(after(&[5, 400, 350, 900].map(Some)), 350);
        assert_eq!(after(&[Some(5), None, None, None, None]), 2_000);
    }

    #[test]
    fn there_is_no_estimate_before_the_first_response() {
        assert_eq!(after(&[None; 9]), 0);
    }
}
