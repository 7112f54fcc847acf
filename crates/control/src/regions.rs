//! Decisions about regions that are no moves of replicas (docs/operations/regions.md): where leaders belong, and how far
//! the standby region is behind.

use std::collections::VecDeque;

use stentor_proto::ids::{ReplicaId, ShardId};

/// The samples of one shard. More are merged in pairs.
const MAX_SAMPLES: usize = 64;

/// A region's position among the preferred ones. All others share the last position.
pub fn rank(preferred: &[String], region: &str) -> usize {
    preferred.iter().position(|name| name == region).unwrap_or(preferred.len())
}

/// The voter to which a leader of this rank hands over. `fit` has the ranks of the voters that can lead now.
pub fn better_leader(shard: ShardId, own_rank: usize, fit: &[(ReplicaId, usize)]) -> Option<ReplicaId> {
    let best = fit.iter().map(|(_, rank)| *rank).min().filter(|best| *best < own_rank)?;
    let equal: Vec<_> = fit.iter().filter(|(_, rank)| *rank == best).collect();
    equal.get(shard.0 as usize % equal.len()).map(|(id, _)| *id)
}

/// Measures the age of the oldest committed entry that no standby replica has. The stamp of the last entry would not do,
/// since it is always old in a quiet shard.
#[derive(Debug, Default)]
pub struct StandbyLag {
    /// The entries up to each index were committed after that time. Ascending.
    samples: VecDeque<(u64, u64)>,
    sampled_ms: Option<u64>,
    /// The commit index at the first sample. The age of the entries up to it is unknown.
    first_index: Option<u64>,
    is_known: bool,
}

impl StandbyLag {
    /// Whether the standby has all entries from before the first sample. Until then, the lag can be higher than measured.
    pub fn is_known(&self) -> bool {
        self.is_known
    }

    /// Takes a sample, and returns the lag in ms, rounded up. `matched`: the last index of the best standby replica.
    pub fn sample(&mut self, now_ms: u64, committed: u64, matched: Option<u64>) -> u64 {
        let since_ms = self.sampled_ms.replace(now_ms).unwrap_or(now_ms);
        self.is_known = matched >= Some(*self.first_index.get_or_insert(committed));
        if self.samples.back().is_none_or(|(index, _)| *index < committed) {
            self.samples.push_back((committed, since_ms));
        }
        while self.samples.front().is_some_and(|(index, _)| Some(*index) <= matched) {
            self.samples.pop_front();
        }
        if self.samples.len() > MAX_SAMPLES {
            let pairs = self.samples.make_contiguous().chunks(2);
            self.samples = pairs.filter_map(|pair| Some((pair.last()?.0, pair.first()?.1))).collect();
        }
        self.samples.front().map_or(0, |(_, since_ms)| now_ms.saturating_sub(*since_ms))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_leader_hands_over_only_to_a_better_region() {
        let preferred = ["a".to_owned(), "b".to_owned()];
        let [a, b, c, d] = ["a", "b", "c", "d"].map(|region| rank(&preferred, region));
        let id = ReplicaId::from_u64;
        let next = |own, fit: &[_]| better_leader(ShardId(1), own, fit);
        assert_eq!(next(c, &[(id(1), b), (id(2), a)]), Some(id(2)));
        assert_eq!(next(c, &[(id(1), b), (id(2), d)]), Some(id(1)));
        assert_eq!([next(c, &[(id(1), d)]), next(a, &[(id(1), a), (id(2), b)]), next(b, &[])], [None; 3]);
    }

    #[test]
    fn a_new_leader_does_not_know_the_age_of_what_the_standby_lacks() {
        let mut lag = StandbyLag::default();
        let mut is_known = |committed, matched| {
            lag.sample(0, committed, matched);
            lag.is_known()
        };
        assert_eq!([is_known(90, None), is_known(95, Some(10)), is_known(99, Some(90))], [false, false, true]);
    }

    #[test]
    fn a_quiet_shard_has_no_lag_and_an_absent_standby_a_growing_one() {
        let mut lag = StandbyLag::default();
        assert_eq!([0, 60_000].map(|now_ms| lag.sample(now_ms, 5, Some(5))), [0, 0]);
        let lags: Vec<_> = (1..=1_000).map(|n| lag.sample(60_000 + 100 * n, 5 + n, Some(5))).collect();
        assert_eq!((lags[0], lags[999]), (100, 100_000));
        assert!(lag.samples.len() <= MAX_SAMPLES);
        // Entry 996 was committed between 159,000 and 159,100 ms.
        assert!((1_000..5_000).contains(&lag.sample(160_000, 1_005, Some(995))));
        assert_eq!(lag.sample(160_100, 1_005, Some(1_005)), 0);
        assert_eq!([0, 700].map(|now_ms| lag.sample(200_000 + now_ms, 1_005, None)), [39_900, 40_600]);
    }
}
