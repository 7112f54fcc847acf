//! Adds up the intervals of one repeat, and names what makes its figures doubtful.

use super::merge::{self, BUSY, Part, UNANSWERED};
use crate::{
    Interval, Outcome, Pace,
    measure::Cost,
    meter::{TIMED_OUT, Tally},
    report::number,
    scenario::SENT,
};

/// A generator is saturated if its threads are busy for so many ms per second.
const SATURATED_MS: f64 = 900.0;
/// The share of an open loop's units that a repeat must complete, less the scatter of random arrivals.
const REACHED: f64 = 0.98;

/// What the workers have measured in a repeat so far.
#[derive(Debug, Default)]
pub(super) struct Repeat {
    /// By worker.
    parts: Vec<(String, Part)>,
    series: Vec<Interval>,
    drained: u64,
    unanswered: u64,
    has_random_arrivals: bool,
    warm_up_warning: Option<String>,
}

impl Repeat {
    pub(super) fn new(has_random_arrivals: bool) -> Self {
        Self { has_random_arrivals, ..Self::default() }
    }

    /// An error in the warm-up may have ended a part of the load for good.
    pub(super) fn after_warm_up(self, warm_up: &Self) -> Self {
        let Outcome { errors, first_error, .. } = warm_up.outcome(Pace::Closed, Cost::default());
        let warm_up_warning = first_error.map(|first| format!("the warm-up had {errors} errors, first: {first}"));
        Self { warm_up_warning, ..self }
    }

    /// Adds the interval that ends `at_s` after the start of the load.
    pub(super) fn add(&mut self, at_s: f64, mut parts: Vec<(String, Part)>) -> Interval {
        let mut units = Tally::default();
        for (_, part) in &mut parts {
            self.count_unanswered(part);
            units.add(&part.units);
            units.errors += part.others.iter().map(|(_, other)| other.errors).sum::<u64>();
        }
        let interval = Interval::new(at_s, parts.iter().map(|(_, part)| part.rate_per_s()).sum(), &units);
        self.series.push(interval);
        if self.parts.is_empty() {
            self.parts = parts;
        } else {
            self.parts.iter_mut().zip(parts).for_each(|((_, sum), (_, part))| sum.add(part));
        }
        interval
    }

    /// Adds what became of the units that were waiting at the end. They count in latencies and errors, but not in rates.
    pub(super) fn add_tail(&mut self, mut tail: Part) {
        self.count_unanswered(&mut tail);
        let Some((_, sum)) = self.parts.first_mut() else { return };
        self.drained += tail.units.count;
        sum.units.add(&Tally { count: 0, ..tail.units });
        for (name, tally) in tail.others {
            sum.add_other(&name, &Tally { count: 0, ..tally });
        }
    }

    /// Their waits become latencies of the units.
    fn count_unanswered(&mut self, part: &mut Part) {
        for (_, tally) in part.others.extract_if(.., |(name, _)| name == UNANSWERED || name == TIMED_OUT) {
            self.unanswered += tally.count;
            part.units.latencies.add(&tally.latencies);
        }
    }

    /// What stays if the run ends now.
    pub(super) fn unfinished(&self, pace: Pace) -> Outcome {
        let mut missing = "it is unfinished, and lacks server figures and the units that were waiting".to_owned();
        if let silent @ 1.. = self.series.iter().rev().take_while(|it| it.rate_per_s == 0.0).count() {
            missing += &format!("; nothing was answered in its last {silent} intervals");
        }
        self.outcome(pace, Cost { missing: Some(missing), ..Cost::default() })
    }

    pub(super) fn outcome(&self, pace: Pace, cost: Cost) -> Outcome {
        let (drained, unanswered, series) = (self.drained, self.unanswered, self.series.clone());
        let mut outcome = Outcome { drained, unanswered, series, ..merge::joined(self.parts.clone(), cost) };
        outcome.warnings.extend(self.warm_up_warning.clone());
        if let Pace::Open { rate_per_s } = pace {
            let done: u64 = self.parts.iter().map(|(_, part)| part.other(SENT).unwrap_or(&part.units).count).sum();
            let due = rate_per_s * outcome.seconds;
            let scatter = if self.has_random_arrivals { 3.0 * due.sqrt() } else { 1.0 };
            if (done as f64) < due * REACHED - scatter {
                let (reached, wanted) = (number(done as f64 / outcome.seconds), number(rate_per_s));
                outcome.warnings.push(format!("the rate was missed: {reached} of {wanted} per second"));
            }
        }
        for (name, part) in &self.parts {
            if part.other(BUSY).is_some_and(|busy| busy.latencies.percentile_ms(50.0) >= SATURATED_MS) {
                outcome.warnings.push(format!("the load generator {name} was saturated, so the cluster may be faster"));
            }
        }
        outcome
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    const PACE: Pace = Pace::Open { rate_per_s: 100.0 };

    fn tally(count: u64, ms: u64) -> Tally {
        let mut tally = Tally { count, ..Tally::default() };
        tally.latencies.record_many(Duration::from_millis(ms), count);
        tally
    }

    fn seconds(counts: &[u64], busy_ms: u64) -> Repeat {
        let mut repeat = Repeat::default();
        for (n, count) in counts.iter().enumerate() {
            let (elapsed, others) = (Duration::from_secs(1), vec![(BUSY.into(), tally(1, busy_ms))]);
            let part = Part { elapsed, units: tally(*count, 2), others, ..Part::default() };
            repeat.add(n as f64 + 1.0, vec![("bench".into(), part)]);
        }
        repeat
    }

    #[test]
    fn an_outage_at_the_end_shows_in_counts_latency_and_series() {
        let mut repeat = seconds(&[100, 100, 0, 0], 100);
        assert!(repeat.unfinished(PACE).warnings[0].ends_with("its last 2 intervals"));
        let others = vec![(UNANSWERED.into(), tally(150, 5_000))];
        repeat.add_tail(Part { units: tally(50, 3_000), others, ..Part::default() });
        let outcome = repeat.outcome(PACE, Cost::default());
        assert_eq!((outcome.count, outcome.drained, outcome.unanswered, outcome.latency.count), (200, 50, 150, 400));
        assert!(outcome.latency.p90_ms >= 5_000.0 && outcome.figures.is_empty());
        assert_eq!(outcome.series.iter().map(|it| it.rate_per_s).collect::<Vec<_>>(), [100.0, 100.0, 0.0, 0.0]);
        assert_eq!(outcome.warnings, ["the rate was missed: 50.0 of 100 per second"]);
    }

    #[test]
    fn a_timeout_counts_in_its_own_repeat() {
        let (mut repeat, others) = (seconds(&[100], 0), vec![(TIMED_OUT.into(), tally(3, 20_000))]);
        repeat.add(2.0, vec![("bench".into(), Part { elapsed: Duration::from_secs(1), others, ..Part::default() })]);
        let outcome = repeat.outcome(Pace::Closed, Cost::default());
        assert_eq!((outcome.count, outcome.unanswered), (100, 3));
        assert!(outcome.latency.max_ms >= 20_000.0);
    }

    #[test]
    fn errors_of_the_warm_up_are_named() {
        let mut warm_up = seconds(&[100], 0);
        let warnings =
            |warm_up: &Repeat| seconds(&[100], 0).after_warm_up(warm_up).outcome(PACE, Cost::default()).warnings;
        assert!(warnings(&warm_up).is_empty());
        let units = Tally { errors: 2, first_error: Some("refused".into()), ..Tally::default() };
        warm_up.add_tail(Part { units, ..Part::default() });
        assert_eq!(warnings(&warm_up), ["the warm-up had 2 errors, first: refused"]);
    }

    #[test]
    fn only_a_saturated_generator_is_named() {
        let warnings = |busy_ms| seconds(&[97, 101], busy_ms).outcome(PACE, Cost::default()).warnings.concat();
        assert_eq!(warnings(700), "");
        assert!(warnings(980).contains("bench was saturated"));
    }
}
