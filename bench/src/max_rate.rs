//! Finds by bisection the highest rate that meets a p99 latency target. A rate passes only if it was reached without
//! errors.

use std::time::Duration;

use crate::{BenchError, Outcome, Pace, Timing, workers::Crew};

/// Of the rate that was asked for, so much must have been done.
const REACHED: f64 = 0.98;
/// Rates closer together than this are the same.
const CLOSE: f64 = 0.04;
/// More steps tell nothing new.
const STEPS: usize = 12;

/// One rate that was tried.
#[derive(Debug, Clone, PartialEq)]
pub struct Step {
    /// Asked for.
    pub rate_per_s: f64,
    /// What came out.
    pub outcome: Outcome,
    /// Whether it held.
    pub held: bool,
}

/// Which rate to try next, and what was found so far.
#[derive(Debug, Clone, Copy)]
struct Bisection {
    held: f64,
    broke: f64,
}

impl Bisection {
    /// `highest` is what a closed loop reaches: more cannot be held.
    fn new(highest: f64) -> Self {
        Self { held: 0.0, broke: highest * 1.1 }
    }

    fn next(&self) -> Option<f64> {
        if self.broke - self.held <= self.broke * CLOSE {
            return None;
        }
        // Far below the highest rate a smaller step up finds the order of magnitude sooner.
        Some(if self.held == 0.0 { self.broke * 0.5 } else { self.held.midpoint(self.broke) })
    }

    fn note(&mut self, rate: f64, held: bool) {
        if held { self.held = rate } else { self.broke = rate }
    }
}

/// What is looked for.
#[derive(Debug, Clone, Copy)]
pub struct Wanted {
    /// Of a message's units.
    pub p99: Duration,
    /// Units that one message is: its devices, where each delivery counts.
    pub units: f64,
}

impl Wanted {
    /// Whether a run at this rate of messages did all of it in time, without an error.
    pub fn held(&self, outcome: &Outcome, rate_per_s: f64) -> bool {
        let reached = outcome.rate_per_s >= rate_per_s * self.units * REACHED;
        outcome.errors + outcome.unanswered == 0 && reached && outcome.latency.p99_ms <= self.p99.as_secs_f64() * 1e3
    }
}

/// Tries rates for `timing.seconds` each; returns the steps, the last one that held is the answer.
pub async fn find_p99(crew: &mut Crew<'_>, wanted: Wanted, timing: Timing) -> Result<Vec<Step>, BenchError> {
    let once = Timing { repeats: 1, ..timing };
    let closed = crew.run(Pace::Closed, once).await?;
    let highest = closed.first().map_or(0.0, |outcome| outcome.rate_per_s / wanted.units);
    let (mut bisection, mut steps) = (Bisection::new(highest), Vec::new());
    while let Some(rate_per_s) = bisection.next().filter(|_| steps.len() < STEPS) {
        let mut outcomes = crew.run(Pace::Open { rate_per_s }, once).await?;
        let Some(outcome) = outcomes.pop() else { break };
        let held = wanted.held(&outcome, rate_per_s);
        bisection.note(rate_per_s, held);
        steps.push(Step { rate_per_s, outcome, held });
        if rate_per_s < highest * 0.01 {
            break;
        }
    }
    Ok(steps)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Latency;

    fn found(limit: f64, highest: f64) -> (f64, usize) {
        let (mut bisection, mut steps) = (Bisection::new(highest), 0);
        while let Some(rate) = bisection.next() {
            bisection.note(rate, rate <= limit);
            steps += 1;
            assert!(steps < 20);
        }
        (bisection.held, steps)
    }

    #[test]
    fn the_limit_is_found_from_below_in_few_steps() {
        for limit in [9_900.0, 7_000.0, 3_000.0, 400.0] {
            let (rate, steps) = found(limit, 10_000.0);
            assert!(rate <= limit && rate >= limit * 0.94 && steps <= STEPS, "{limit}: {rate} in {steps}");
        }
    }

    #[test]
    fn late_slow_or_failed_is_not_held() {
        let latency = Latency { p99_ms: 9.0, ..Latency::default() };
        let good = Outcome { rate_per_s: 990.0, latency, ..Outcome::default() };
        let within = |ms| Wanted { p99: Duration::from_millis(ms), units: 1.0 };
        assert!(within(10).held(&good, 1_000.0));
        assert!(!within(10).held(&good, 1_100.0) && !within(8).held(&good, 1_000.0));
        assert!(!within(10).held(&Outcome { errors: 1, ..good.clone() }, 1_000.0));
        let deliveries = Wanted { units: 10.0, ..within(10) };
        assert!(deliveries.held(&good, 100.0) && !deliveries.held(&good, 110.0));
    }
}
