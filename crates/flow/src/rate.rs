//! Token buckets for rate limiting. Time is an argument, in ms of a monotonic clock; even if it jumps back, a bucket
//! allows no more than its rate plus its burst.

/// A caller may spend `per_s` a second in the long run, and `burst` at once after a rest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
#[serde(deny_unknown_fields, expecting = "struct RateLimit")]
pub struct Rate {
    /// Refilled per second.
    pub per_s: u64,
    /// The most that can be saved up.
    pub burst: u64,
}

/// One caller's bucket; it begins full.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Bucket {
    /// In thousandths, so that no refill is lost to rounding. Below 0: owed.
    level: i64,
    at_ms: u64,
}

/// Thousandths.
fn milli(amount: u64) -> i64 {
    i64::try_from(amount).unwrap_or(i64::MAX).saturating_mul(1_000)
}

impl Bucket {
    /// Full at any rate.
    pub const FULL: Self = Self { level: i64::MAX, at_ms: 0 };

    /// A full one.
    pub fn new(rate: Rate, now_ms: u64) -> Self {
        Self { level: milli(rate.burst), at_ms: now_ms }
    }

    /// Spends `cost` if the bucket holds it; otherwise nothing changes.
    pub fn take(&mut self, rate: Rate, cost: u64, now_ms: u64) -> bool {
        self.refill(rate, now_ms);
        let is_enough = self.level >= milli(cost);
        if is_enough {
            self.level -= milli(cost);
        }
        is_enough
    }

    /// Spends `cost` whether the bucket holds it or not; at most a whole burst can be owed.
    pub fn charge(&mut self, rate: Rate, cost: u64, now_ms: u64) {
        self.refill(rate, now_ms);
        self.level = self.level.saturating_sub(milli(cost)).max(-milli(rate.burst));
    }

    /// Spends `cost`, and owes all that the bucket lacks.
    pub fn spend(&mut self, rate: Rate, cost: u64, now_ms: u64) {
        self.refill(rate, now_ms);
        self.level = self.level.saturating_sub(milli(cost));
    }

    /// The time until it holds `cost`, or until it is full if `cost` exceeds the burst.
    pub fn wait_ms(&mut self, rate: Rate, cost: u64, now_ms: u64) -> u64 {
        self.refill(rate, now_ms);
        let lacking = milli(cost.min(rate.burst)).saturating_sub(self.level).max(0);
        lacking.unsigned_abs().div_ceil(rate.per_s.max(1))
    }

    fn refill(&mut self, rate: Rate, now_ms: u64) {
        let elapsed_ms = now_ms.saturating_sub(self.at_ms);
        self.at_ms = self.at_ms.max(now_ms);
        // Per second and in thousandths: as many in a ms.
        let more = i64::try_from(u128::from(elapsed_ms) * u128::from(rate.per_s)).unwrap_or(i64::MAX);
        self.level = self.level.saturating_add(more).min(milli(rate.burst));
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn rates() -> impl Strategy<Value = Rate> {
        (1..2_000u64, 1..5_000u64).prop_map(|(per_s, burst)| Rate { per_s, burst })
    }

    proptest! {
        #[test]
        fn no_span_of_time_gets_more_than_burst_and_rate(
            rate in rates(), steps in prop::collection::vec((0..400u64, 0..3_000u64, any::<bool>()), 1..200),
        ) {
            let mut bucket = Bucket::new(rate, 0);
            let (mut now_ms, mut spent) = (0, Vec::new());
            for (pause_ms, cost, owes) in steps {
                now_ms += pause_ms;
                if owes {
                    bucket.charge(rate, cost, now_ms);
                } else if bucket.take(rate, cost, now_ms) {
                    spent.push((now_ms, cost));
                }
            }
            for (first, &(from_ms, _)) in spent.iter().enumerate() {
                let mut sum = 0;
                for &(at_ms, cost) in &spent[first..] {
                    sum += cost;
                    prop_assert!(sum * 1_000 <= rate.burst * 1_000 + rate.per_s * (at_ms - from_ms));
                }
            }
        }

        #[test]
        fn whoever_stays_below_the_rate_is_never_refused(rate in rates(), pauses in prop::collection::vec(0..50u64, 1..300)) {
            let mut bucket = Bucket::new(rate, 0);
            let (mut now_ms, mut earned, mut spent) = (0, 0, 0);
            for pause_ms in pauses {
                now_ms += pause_ms;
                earned += rate.per_s * pause_ms;
                let cost = (earned - spent) / 1_000;
                spent += cost * 1_000;
                // What was earned before a whole one was spent may have found a full bucket.
                if cost < rate.burst {
                    prop_assert!(bucket.take(rate, cost, now_ms));
                }
            }
        }

        #[test]
        fn any_numbers_are_taken_without_a_panic(
            per_s: u64, burst: u64, steps in prop::collection::vec((any::<u64>(), any::<u64>(), any::<bool>()), 0..20),
        ) {
            let rate = Rate { per_s, burst };
            let mut bucket = Bucket::new(rate, 7);
            for (now_ms, cost, owes) in steps {
                if owes {
                    bucket.charge(rate, cost, now_ms);
                } else {
                    bucket.take(rate, cost, now_ms);
                }
                prop_assert!(bucket.level <= milli(burst) && bucket.level >= -milli(burst));
            }
        }
    }

    #[test]
    fn what_is_owed_is_worked_off_first() {
        let rate = Rate { per_s: 100, burst: 10 };
        let mut bucket = Bucket::new(rate, 0);
        bucket.charge(rate, 1_000, 0);
        assert!(!bucket.take(rate, 1, 100), "a whole burst is owed, not more");
        assert!(!bucket.take(rate, 1, 50), "a clock that goes back gives nothing");
        assert!(bucket.take(rate, 1, 110));
        assert!(!bucket.take(rate, 1, 110));
    }
}
