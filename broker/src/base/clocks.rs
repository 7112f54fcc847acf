//! Tracks the other brokers' wall clocks from their heartbeats. `stentor_control::cluster_time` decides what follows from them.

use std::{collections::BTreeMap, time::Duration};

use parking_lot::Mutex;
use stentor_control::cluster_time::{self, ClusterTime};
use stentor_proto::ids::BrokerId;
use tokio::time::Instant;

/// Older readings do not count.
const MAX_AGE: Duration = Duration::from_secs(2);
/// A clock this close to the cluster's time is right, since readings arrive with a delay.
pub(crate) const TOLERANCE_MS: u64 = 1_000;

/// A wall clock at one moment.
#[derive(Clone, Copy)]
struct Reading {
    wall_ms: u64,
    at: Instant,
}

impl Reading {
    fn advanced_to(self, now: Instant) -> u64 {
        self.wall_ms.saturating_add(now.saturating_duration_since(self.at).as_millis() as u64)
    }

    fn if_fresh(self, now: Instant) -> Option<u64> {
        (now.saturating_duration_since(self.at) <= MAX_AGE).then(|| self.advanced_to(now))
    }
}

#[derive(Default)]
struct State {
    peers: BTreeMap<BrokerId, Reading>,
    agreed: Option<Reading>,
    is_alone: bool,
}

/// What this broker knows about the clocks of the cluster.
#[derive(Default)]
pub(crate) struct Clocks(Mutex<State>);

impl Clocks {
    /// Records a peer's clock.
    pub(crate) fn heard(&self, peer: BrokerId, wall_ms: u64, at: Instant) {
        self.0.lock().peers.insert(peer, Reading { wall_ms, at });
    }

    /// Records whether this is the cluster's only broker. Until then it counts as one of several.
    pub(crate) fn set_alone(&self, is_alone: bool) {
        self.0.lock().is_alone = is_alone;
    }

    /// The clocks whose lower median begins a term's stamps. Until the first agreement, the estimate `wall_ms` may be far
    /// ahead, and stamps never go back, so the peers' fresh clocks count too.
    pub(crate) fn for_new_term(&self, wall_ms: u64, now: Instant) -> Vec<u64> {
        let state = self.0.lock();
        let peers = state.peers.values().filter(|_| state.agreed.is_none());
        peers.filter_map(|reading| reading.if_fresh(now)).chain([wall_ms]).collect()
    }

    /// The cluster's time. An agreed time is remembered for the moments in which too few clocks are known.
    pub(crate) fn time(&self, own_ms: u64, now: Instant) -> ClusterTime {
        let mut state = self.0.lock();
        let peers_ms: &Vec<u64> = &state.peers.values().filter_map(|reading| reading.if_fresh(now)).collect();
        let remembered_ms = state.agreed.map(|reading| reading.advanced_to(now));
        let time = cluster_time::Clocks { own_ms, peers_ms, remembered_ms, is_alone: state.is_alone }.time();
        if time.is_agreed {
            state.agreed = Some(Reading { wall_ms: time.now_ms, at: now });
        }
        time
    }

    /// The time for a new entry: the own clock, which runs evenly, unless it is wrong.
    pub(crate) fn wall_ms(&self, own_ms: u64, now: Instant) -> u64 {
        let now_ms = self.time(own_ms, now).now_ms;
        if now_ms.abs_diff(own_ms) > TOLERANCE_MS { now_ms } else { own_ms }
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
        assert_eq!(clocks.for_new_term(7, later), [1_300, 6_000, 7]);
        assert_eq!(clocks.for_new_term(7, start + Duration::from_millis(2_100)), [6_000, 7]);
    }

    #[test]
    fn after_an_agreement_a_clock_that_is_behind_does_not_hold_back_a_new_term() {
        let (clocks, start) = (Clocks::default(), Instant::now());
        clocks.heard(BrokerId(2), 500_000, start);
        assert!(clocks.time(500_000, start).is_agreed);
        clocks.heard(BrokerId(2), 5, start);
        assert_eq!(clocks.for_new_term(clocks.wall_ms(500_000, start), start), [500_000]);
    }

    #[test]
    fn a_wrong_clock_is_not_used_even_after_the_others_fall_silent() {
        let (clocks, start) = (Clocks::default(), Instant::now());
        clocks.heard(BrokerId(2), 500_000, start);
        clocks.heard(BrokerId(3), 500_010, start);
        assert_eq!(clocks.wall_ms(5, start), 500_000);
        assert_eq!(clocks.wall_ms(500_900, start), 500_900, "close enough");
        assert_eq!(clocks.wall_ms(9_000_000, start), 500_010);
        let expected = ClusterTime { now_ms: 560_010, reached_ms: 0, is_agreed: false };
        assert_eq!(clocks.time(9_060_000, start + Duration::from_secs(60)), expected);
    }
}
