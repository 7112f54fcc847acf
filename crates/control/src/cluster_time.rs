//! Derives the cluster's time from the brokers' wall clocks. One wrong clock neither deletes anything early nor dates a new
//! event wrongly, also while other brokers are away.

use crate::stamp::median;

/// Two brokers' clocks agree if they differ by at most this much.
pub const AGREEMENT_MS: u64 = 5_000;
/// A gateway or a backup job deletes nothing by age while its clock differs from the cluster's time by more.
pub const MAX_SKEW_MS: u64 = 300_000;

/// What a broker knows about the time.
#[derive(Debug, Clone, Copy, Default)]
pub struct Clocks<'a> {
    /// Its own wall clock.
    pub own_ms: u64,
    /// The wall clocks of the other brokers that it has heard lately.
    pub peers_ms: &'a [u64],
    /// The last agreed time, advanced by the monotonic clock. `None` until the first agreement after a start.
    pub remembered_ms: Option<u64>,
    /// Whether it is the cluster's only broker.
    pub is_alone: bool,
}

/// The cluster's time at one broker.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ClusterTime {
    /// The best estimate. New events get it.
    pub now_ms: u64,
    /// The agreed time, or else the earliest of at least two clocks. Only this time may delete data or fire a timer.
    /// It is 0 while no other clock is known, so that nothing is due.
    pub reached_ms: u64,
    /// Whether two clocks agree on `now_ms`, or the cluster has only one.
    pub is_agreed: bool,
}

impl Clocks<'_> {
    /// The time that follows from these clocks.
    pub fn time(&self) -> ClusterTime {
        let own_ms = self.own_ms;
        let agree = |a: u64, b: u64| a.abs_diff(b) <= AGREEMENT_MS;
        let (now_ms, reached_ms, is_agreed) = match *self.peers_ms {
            _ if self.is_alone => (own_ms, own_ms, true),
            [] => (self.remembered_ms.filter(|&ms| !agree(ms, own_ms)).unwrap_or(own_ms), 0, false),
            [peer_ms] if agree(own_ms, peer_ms) => (own_ms, own_ms.min(peer_ms), true),
            // Two clocks contradict each other, and the last agreed time breaks the tie. Without one, the later clock is
            // safer: events that are dated by a clock that is behind expire as soon as it is corrected.
            [peer_ms] => {
                let past_ms = self.remembered_ms.unwrap_or(u64::MAX);
                let nearer_ms = std::cmp::min_by_key(own_ms, peer_ms, |ms| ms.abs_diff(past_ms));
                (nearer_ms, own_ms.min(peer_ms), false)
            }
            _ => {
                let all = [self.peers_ms, &[own_ms]].concat();
                let median_ms = median(&all).unwrap_or(own_ms);
                match all.iter().filter(|&&ms| agree(ms, median_ms)).count() {
                    2.. => (median_ms, median_ms, true),
                    _ => (median_ms, all.into_iter().min().unwrap_or(0), false),
                }
            }
        };
        ClusterTime { now_ms, reached_ms, is_agreed }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const NOW: u64 = 1_800_000_000_000;
    const DAY: u64 = 86_400_000;

    fn time(own_ms: u64, peers_ms: &[u64], remembered_ms: Option<u64>) -> (u64, u64, bool) {
        let time = Clocks { own_ms, peers_ms, remembered_ms, is_alone: false }.time();
        (time.now_ms, time.reached_ms, time.is_agreed)
    }

    #[test]
    fn nothing_is_due_by_one_clock_unless_the_cluster_has_no_other() {
        assert_eq!(time(NOW, &[], None), (NOW, 0, false));
        assert_eq!(time(NOW + 40 * DAY, &[], Some(NOW)), (NOW, 0, false));
        let alone = Clocks { own_ms: NOW, peers_ms: &[5], remembered_ms: Some(7), is_alone: true };
        assert_eq!(alone.time(), ClusterTime { now_ms: NOW, reached_ms: NOW, is_agreed: true });
    }

    #[test]
    fn of_two_clocks_the_later_one_waits_for_the_earlier() {
        assert_eq!(time(NOW + 300, &[NOW], None), (NOW + 300, NOW, true));
        assert_eq!(time(NOW + 40 * DAY, &[NOW], Some(NOW)), (NOW, NOW, false));
        assert_eq!(time(NOW, &[NOW - 40 * DAY], Some(NOW)), (NOW, NOW - 40 * DAY, false));
    }

    #[test]
    fn a_broker_that_has_just_started_dates_no_event_by_the_earlier_of_two_clocks() {
        assert_eq!(time(NOW, &[NOW - 40 * DAY], None), (NOW, NOW - 40 * DAY, false));
        assert_eq!(time(NOW - 40 * DAY, &[NOW], None), (NOW, NOW - 40 * DAY, false));
    }

    #[test]
    fn clocks_that_are_all_set_together_replace_the_remembered_time() {
        assert_eq!(time(NOW - DAY, &[NOW - DAY], Some(NOW)), (NOW - DAY, NOW - DAY, true));
    }

    #[test]
    fn three_clocks_that_all_differ_give_the_median_and_delete_by_the_earliest() {
        assert_eq!(time(NOW + DAY, &[NOW, NOW - DAY], None), (NOW, NOW - DAY, false));
    }

    proptest! {
        #[test]
        fn one_wrong_clock_neither_advances_deletion_nor_misdates_events(
            wrong_ms: u64, right in 1..6usize, is_own: bool,
        ) {
            let mut peers_ms = vec![NOW; right];
            let own_ms = if is_own { wrong_ms } else { std::mem::replace(&mut peers_ms[0], wrong_ms) };
            let (now_ms, reached_ms, is_agreed) = time(own_ms, &peers_ms, Some(NOW));
            prop_assert!(reached_ms <= NOW && reached_ms <= now_ms);
            prop_assert!(now_ms.abs_diff(NOW) <= AGREEMENT_MS);
            prop_assert!(right == 1 || (is_agreed && reached_ms == NOW));
        }
    }
}
