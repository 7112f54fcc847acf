//! Tracks the other brokers' wall clocks from their heartbeats. Only the median is used, so one wrong clock has no
//! effect.

use std::{collections::BTreeMap, time::Duration};

use parking_lot::Mutex;
use stentor_engine::stamp::median;
use stentor_proto::ids::BrokerId;
use tokio::time::Instant;

/// Older words do not count.
const FRESH: Duration = Duration::from_secs(2);
/// Closer to the others than this a clock is right, in ms: their words were on their way for a moment.
const RIGHT_WITHIN_MS: u64 = 1_000;
/// How often a wrong clock is told at most.
const TELL_EVERY: Duration = Duration::from_secs(60);

/// When a peer's clock stood where.
type Heard = (u64, Instant);

/// What each peer's clock said, and when.
#[derive(Default)]
pub(crate) struct Clocks {
    peers: Mutex<BTreeMap<BrokerId, Heard>>,
    /// When this broker's clock was last told to be wrong.
    told: Mutex<Option<Instant>>,
}

/// Where a clock stands now, if its word is fresh.
fn stands(&(wall_ms, at): &Heard, now: Instant) -> Option<u64> {
    let age = now.saturating_duration_since(at);
    (age <= FRESH).then(|| wall_ms.saturating_add(age.as_millis() as u64))
}

impl Clocks {
    /// A peer's clock came with its heartbeats.
    pub(crate) fn heard(&self, peer: BrokerId, wall_ms: u64, at: Instant) {
        self.peers.lock().insert(peer, (wall_ms, at));
    }

    /// Where the fresh clocks of these peers stand at `now`.
    pub(crate) fn of(&self, peers: impl Iterator<Item = BrokerId>, now: Instant) -> Vec<u64> {
        let known = self.peers.lock();
        peers.filter_map(|peer| stands(known.get(&peer)?, now)).collect()
    }

    /// The time to go by: that of this broker's own clock, or the median's where two others at least are far from it.
    pub(crate) fn wall_ms(&self, own_ms: u64, now: Instant) -> u64 {
        let mut all: Vec<u64> = self.peers.lock().values().filter_map(|heard| stands(heard, now)).collect();
        all.push(own_ms);
        let wrong = |median: &u64| all.len() > 2 && median.abs_diff(own_ms) > RIGHT_WITHIN_MS;
        median(&all).filter(wrong).unwrap_or(own_ms)
    }

    /// How far this broker's clock is ahead of the median of all, in ms; `None` with less than two others, where nobody knows
    /// which one is right.
    pub(crate) fn offset_ms(&self, own_ms: u64, now: Instant) -> Option<i64> {
        let mut all: Vec<u64> = self.peers.lock().values().filter_map(|heard| stands(heard, now)).collect();
        all.push(own_ms);
        let median = median(&all).filter(|_| all.len() > 2)?;
        Some(own_ms.wrapping_sub(median) as i64)
    }

    /// Where this broker's clock should stand, if that must be told now: it is wrong, and nobody was told lately.
    pub(crate) fn should_tell(&self, own_ms: u64, now: Instant) -> Option<u64> {
        let right_ms = self.wall_ms(own_ms, now);
        let mut told = self.told.lock();
        let due = right_ms != own_ms && told.is_none_or(|at| now.saturating_duration_since(at) >= TELL_EVERY);
        due.then(|| {
            *told = Some(now);
            right_ms
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_fresh_clocks_count_and_they_run_on() {
        let (clocks, start) = (Clocks::default(), Instant::now());
        clocks.heard(BrokerId(2), 1_000, start);
        clocks.heard(BrokerId(3), 5_000, start);
        let later = start + Duration::from_millis(300);
        clocks.heard(BrokerId(3), 6_000, later + Duration::from_secs(2));
        let all = || [BrokerId(1), BrokerId(2), BrokerId(3)].into_iter();
        assert_eq!(clocks.of(all(), later), [1_300, 6_000]);
        assert_eq!(clocks.of(all(), start + Duration::from_millis(2_100)), [6_000]);
    }

    #[test]
    fn a_clock_far_from_two_others_is_not_gone_by_and_told_once_a_minute() {
        let (clocks, start) = (Clocks::default(), Instant::now());
        clocks.heard(BrokerId(2), 500_000, start);
        assert_eq!(clocks.wall_ms(9_000_000, start), 9_000_000, "one against one: nobody knows");
        assert_eq!(clocks.offset_ms(9_000_000, start), None);
        clocks.heard(BrokerId(3), 500_010, start);
        assert_eq!(clocks.wall_ms(9_000_000, start), 500_010);
        assert_eq!(clocks.wall_ms(5, start), 500_000);
        assert_eq!([500_110, 5].map(|own_ms| clocks.offset_ms(own_ms, start)), [Some(100), Some(-499_995)]);
        assert_eq!(clocks.wall_ms(500_900, start), 500_900, "close enough");
        let tell = |own_ms, after_s| {
            let now = start + Duration::from_secs(after_s);
            clocks.heard(BrokerId(2), 500_000, now);
            clocks.heard(BrokerId(3), 500_000, now);
            clocks.should_tell(own_ms, now)
        };
        assert_eq!(tell(500_000, 1), None);
        assert_eq!(
            [tell(9_000_000, 2), tell(9_000_000, 61), tell(9_000_000, 62)],
            [Some(500_000), None, Some(500_000)]
        );
    }
}
