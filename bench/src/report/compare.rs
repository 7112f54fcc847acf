//! Compares two reports of the same workload and settings, and finds the changes that exceed noise.
//!
//! A figure has changed when the 99 % confidence interval of its ratio excludes 1, and the ratio of the medians differs
//! from 1 by more than the figure's floor. The interval uses Student's t on the logarithms of the repeats with pooled
//! variance, since three repeats are too few to estimate two variances. The floor covers variation between runs that
//! repeats cannot show: other leaders, another memory layout, another state of the disk.

use serde::Serialize;

use super::{Phase, Report, median};
use crate::{
    BenchError, Outcome,
    measure::{MAX_FIGURE, MISSING, THREAD_FIGURE},
};

/// The phase of a search's result. Its rate is the one that was asked for in all repeats, and as rough as the search's steps.
pub const SEARCHED: &str = "highest";
const SEARCHED_FLOOR: f64 = 0.15;

/// Fewer repeats say nothing about noise.
const MIN_REPEATS: usize = 3;

/// The ratio of an interval's ends up to which a figure can be called the same.
const WIDEST_SAME: f64 = 4.0;

/// Which way is better.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Better {
    Higher,
    Lower,
}

/// A figure that is compared.
struct Figure {
    name: &'static str,
    better: Better,
    /// Smaller changes are not told.
    floor: f64,
    of: fn(&Outcome) -> Option<f64>,
}

const FIGURES: &[Figure] = &[
    Figure { name: "rate_per_s", better: Better::Higher, floor: 0.05, of: |o| Some(o.rate_per_s) },
    Figure { name: "p50_ms", better: Better::Lower, floor: 0.05, of: |o| Some(o.latency.p50_ms) },
    Figure { name: "p99_ms", better: Better::Lower, floor: TAIL_FLOOR, of: |o| Some(o.latency.p99_ms) },
    Figure { name: "server_cpu_us", better: Better::Lower, floor: 0.03, of: |o| o.server_cpu_us },
    Figure { name: "client_cpu_us", better: Better::Lower, floor: 0.05, of: |o| o.client_cpu_us },
    Figure { name: "flushes_per_message", better: Better::Lower, floor: 0.10, of: |o| o.flushes_per_message },
    Figure { name: "allocations_per_message", better: Better::Lower, floor: 0.10, of: |o| o.allocations_per_message },
    Figure { name: "entries_per_message", better: Better::Lower, floor: 0.10, of: |o| o.entries_per_message },
    Figure {
        name: "bytes_written_per_message",
        better: Better::Lower,
        floor: 0.05,
        of: |o| o.bytes_written_per_message,
    },
];
/// Of figures that only some works have.
const OTHER_FLOOR: f64 = 0.05;

/// Of the last ones of many.
const TAIL_FLOOR: f64 = 0.10;

/// What a process uses while nothing happens; a part of a percent is a few ticks of the clock.
const IDLE_FIGURE: &str = "_idle_cpu_percent";
const IDLE_FLOOR: f64 = 0.25;

/// Of a kind of threads: where the scheduler puts them differs from run to run.
const THREAD_FLOOR: f64 = 0.10;

/// What became of a figure.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Verdict {
    /// Nothing beyond noise.
    Same,
    /// It changed for the better.
    Better,
    /// It changed for the worse.
    Worse,
    /// Too few repeats, too much scatter, or an outage that hides a change.
    Unknown,
}

/// One figure of one phase, before and after.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Change {
    /// Which phase.
    pub phase: String,
    /// Which figure.
    pub figure: String,
    /// Median of the first report's repeats.
    pub before: f64,
    /// Median of the second's.
    pub after: f64,
    /// `after / before`.
    pub ratio: f64,
    /// The 99 % interval of the ratio; absent with too few repeats.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub interval: Option<(f64, f64)>,
    /// What that means.
    pub verdict: Verdict,
}

/// Compares two reports of the same scenario with the same settings.
pub fn compare(before: &Report, after: &Report) -> Result<Vec<Change>, BenchError> {
    for (what, same) in [
        ("scenarios", before.scenario == after.scenario),
        ("settings", before.settings == after.settings),
        ("clusters", before.cluster == after.cluster),
        ("timings", before.timing == after.timing),
        ("numbers of workers", before.workers.len() == after.workers.len()),
    ] {
        if !same {
            return Err(BenchError::Settings(format!("the reports have different {what}")));
        }
    }
    let mut changes = Vec::new();
    for phase in &before.phases {
        let Some(other) = after.phases.iter().find(|other| other.name == phase.name) else { continue };
        let first = changes.len();
        for figure in FIGURES {
            let searched = phase.name == SEARCHED && figure.name == "rate_per_s";
            let floor = if searched { SEARCHED_FLOOR } else { figure.floor };
            let (old, new) = (all(&phase.runs, figure.of), all(&other.runs, figure.of));
            changes.extend(change(&phase.name, figure.name, figure.better, floor, &old, &new));
        }
        for name in phase.median.figures.keys() {
            let floor = match name.as_str() {
                name if name.ends_with(THREAD_FIGURE) => THREAD_FLOOR,
                name if name.contains("_bytes_per_") => OTHER_FLOOR,
                name if name.ends_with(IDLE_FIGURE) => IDLE_FLOOR,
                // What the generator was late says nothing of the cluster.
                name if name.ends_with("_p99_ms") && !name.starts_with("late") => TAIL_FLOOR,
                "all_up_to_date_s" | "gateway_peak_resident_mib" => TAIL_FLOOR,
                _ => continue,
            };
            let of =
                |runs: &[Outcome]| runs.iter().filter_map(|run| run.figures.get(name).copied()).collect::<Vec<_>>();
            let (old, new) = (of(&phase.runs), of(&other.runs));
            changes.extend(change(&phase.name, name, Better::Lower, floor, &old, &new));
        }
        let failures = [
            exact(&phase.name, "errors", [phase, other].map(|it| it.median.errors as f64), 1.0),
            exact(&phase.name, "unanswered", [phase, other].map(|it| it.median.unanswered as f64), 1.0),
            exact(&phase.name, "stall_ms", stalls_ms([phase, other]), 2.0),
            exact(&phase.name, "node_outages", [phase, other].map(node_outages), 1.0),
            exact(&phase.name, "incomplete", [before, after].map(|it| f64::from(it.incomplete.is_some())), 1.0),
        ];
        // An outage widens every interval, so that nothing would differ beyond noise.
        if failures.iter().any(|change| change.verdict != Verdict::Same) {
            let same = changes[first..].iter_mut().filter(|change| change.verdict == Verdict::Same);
            same.for_each(|change| change.verdict = Verdict::Unknown);
        }
        changes.extend(failures);
    }
    if changes.is_empty() {
        return Err(BenchError::Settings("the reports have no phase in common".into()));
    }
    Ok(changes)
}

fn all(runs: &[Outcome], of: fn(&Outcome) -> Option<f64>) -> Vec<f64> {
    runs.iter().filter_map(of).collect()
}

/// The repeats in which a node was down or restarted.
fn node_outages(phase: &Phase) -> f64 {
    phase.runs.iter().flat_map(|run| &run.warnings).filter(|warning| warning.starts_with(MISSING)).count() as f64
}

/// The longest latency of each phase, among the meters in which either has a stall: at least 1 s, and ten times the lowest median.
fn stalls_ms(phases: [&Phase; 2]) -> [f64; 2] {
    let units = phases.map(|phase| {
        let runs = || phase.runs.iter();
        let medians = runs().flat_map(|run| run.series.iter().filter_map(|it| it.p50_ms).chain([run.latency.p50_ms]));
        (runs().map(|run| run.latency.max_ms).fold(0.0, f64::max), medians.fold(f64::INFINITY, f64::min))
    });
    let meters = phases[1].median.figures.keys().filter_map(|name| name.strip_suffix(MAX_FIGURE));
    let others = meters.filter(|meter| *meter != "late").filter_map(|meter| {
        let figure = |n: usize, end| phases[n].median.figures.get(&format!("{meter}{end}")).copied();
        let of = |n| figure(n, MAX_FIGURE).zip(figure(n, "_p50_ms"));
        Some([of(0)?, of(1)?])
    });
    let is_stall = |(max_ms, p50_ms): &(f64, f64)| *max_ms >= (10.0 * p50_ms).max(1_000.0);
    let stalled = others.chain([units]).filter(|both| both.iter().any(is_stall));
    stalled.fold([0.0; 2], |longest, both| [0, 1].map(|n| both[n].0.max(longest[n])))
}

/// Failures need no statistics: they have changed if they differ by more than `factor`. Only none is the same as none.
fn exact(phase: &str, figure: &str, [before, after]: [f64; 2], factor: f64) -> Change {
    let verdict = match (before, after) {
        (0.0, 0.0) => Verdict::Same,
        _ if after > before * factor => Verdict::Worse,
        _ if before > after * factor => Verdict::Better,
        _ => Verdict::Unknown,
    };
    let ratio = if before == after { 1.0 } else { after / before.max(1.0) };
    Change { phase: phase.into(), figure: figure.into(), before, after, ratio, interval: None, verdict }
}

/// `None` where one side lacks the figure, or it is zero on both.
fn change(phase: &str, figure: &str, better: Better, floor: f64, old: &[f64], new: &[f64]) -> Option<Change> {
    let (before, after) = (median(old)?, median(new)?);
    if before <= 0.0 && after <= 0.0 {
        return None;
    }
    let ratio = after / before;
    let interval = interval(old, new);
    let verdict = match interval {
        // Nothing at all any more needs no statistics.
        None if after <= 0.0 && better == Better::Higher => Verdict::Worse,
        None => Verdict::Unknown,
        // So much scatter could hide a collapse.
        Some((low, high)) if (low..=high).contains(&1.0) && high / low > WIDEST_SAME => Verdict::Unknown,
        Some((low, high)) if (low..=high).contains(&1.0) || (ratio - 1.0).abs() <= floor => Verdict::Same,
        Some(_) if (ratio > 1.0) == (better == Better::Higher) => Verdict::Better,
        Some(_) => Verdict::Worse,
    };
    Some(Change { phase: phase.into(), figure: figure.into(), before, after, ratio, interval, verdict })
}

/// The 99 % interval of new / old.
fn interval(old: &[f64], new: &[f64]) -> Option<(f64, f64)> {
    let enough = old.len() >= MIN_REPEATS && new.len() >= MIN_REPEATS;
    if !enough || old.iter().chain(new).any(|value| *value <= 0.0) {
        return None;
    }
    let ((mean_old, squares_old), (mean_new, squares_new)) = (log_mean(old), log_mean(new));
    let (count_old, count_new) = (old.len() as f64, new.len() as f64);
    let freedom = count_old + count_new - 2.0;
    let variance = (squares_old + squares_new) / freedom;
    let half = t_99(freedom) * (variance * (1.0 / count_old + 1.0 / count_new)).sqrt();
    let difference = mean_new - mean_old;
    Some(((difference - half).exp(), (difference + half).exp()))
}

/// Mean of the logarithms, and the sum of the squares of what they are off it.
fn log_mean(values: &[f64]) -> (f64, f64) {
    let mean = values.iter().map(|value| value.ln()).sum::<f64>() / values.len() as f64;
    (mean, values.iter().map(|value| (value.ln() - mean).powi(2)).sum())
}

/// Student's t that 99 % of a distribution lie within.
fn t_99(freedom: f64) -> f64 {
    const SMALL: [f64; 20] = [
        63.66, 9.92, 5.84, 4.60, 4.03, 3.71, 3.50, 3.36, 3.25, 3.17, 3.11, 3.05, 3.01, 2.98, 2.95, 2.92, 2.90, 2.88,
        2.86, 2.85,
    ];
    let whole = freedom.floor().max(1.0);
    match SMALL.get(whole as usize - 1) {
        Some(t) => *t,
        None if whole < 60.0 => 2.85,
        None => 2.66,
    }
}

#[cfg(test)]
mod tests {
    use rand::{RngExt, SeedableRng, rngs::StdRng};

    use super::*;
    use crate::{
        Latency, Size, Timing,
        report::{Cluster, Phase},
    };

    /// A run whose figures scatter by `noise`; `slower` is what everything costs more.
    fn report(random: &mut StdRng, noise: f64, slower: f64) -> Report {
        let mut runs = Vec::new();
        for _ in 0..3 {
            let mut about = |value: f64| value * (1.0 + noise * (random.random::<f64>() * 2.0 - 1.0));
            let latency = Latency { p50_ms: about(4.0) * slower, p99_ms: about(12.0) * slower, ..Latency::default() };
            runs.push(Outcome {
                rate_per_s: about(50_000.0) / slower,
                latency,
                server_cpu_us: Some(about(30.0) * slower),
                client_cpu_us: Some(about(5.0)),
                flushes_per_message: Some(about(0.01)),
                ..Outcome::default()
            });
        }
        let timing = Timing { warm_up_s: 1.0, seconds: 5.0, repeats: 3 };
        let mut report =
            Report::begin("send", Cluster::local(Size { brokers: 3, gateways: 1, shards: 16 }), &"s", timing);
        report.phases = vec![Phase::new("send", runs)];
        report
    }

    fn verdict(changes: &[Change], figure: &str) -> Verdict {
        changes.iter().find(|change| change.figure == figure).unwrap().verdict
    }

    #[test]
    fn a_planted_fifth_is_found_and_told_with_its_direction() {
        let mut random = StdRng::seed_from_u64(1);
        for _ in 0..50 {
            let (before, after) = (report(&mut random, 0.03, 1.0), report(&mut random, 0.03, 1.2));
            let changes = compare(&before, &after).unwrap();
            for figure in ["rate_per_s", "server_cpu_us"] {
                assert_eq!(verdict(&changes, figure), Verdict::Worse, "{changes:?}");
            }
            assert_eq!(verdict(&changes, "client_cpu_us"), Verdict::Same);
            let back = compare(&after, &before).unwrap();
            assert_eq!(verdict(&back, "rate_per_s"), Verdict::Better);
            assert!(back.iter().all(|change| change.verdict != Verdict::Worse));
        }
    }

    #[test]
    fn runs_of_the_same_thing_are_the_same() {
        let mut random = StdRng::seed_from_u64(2);
        let mut alarms = 0;
        for noise in [0.0, 0.01, 0.05, 0.2] {
            for _ in 0..100 {
                let (before, after) = (report(&mut random, noise, 1.0), report(&mut random, noise, 1.0));
                let changes = compare(&before, &after).unwrap();
                alarms += changes.iter().filter(|change| change.verdict == Verdict::Worse).count();
            }
        }
        // 400 comparisons of 6 figures; one in 200 is beyond a 99 % interval on that side.
        assert!(alarms <= 30, "{alarms} alarms");
    }

    #[test]
    fn what_cannot_be_compared_is_not() {
        let mut random = StdRng::seed_from_u64(3);
        let one = report(&mut random, 0.0, 1.0);
        let other = Report { settings: "other".into(), ..one.clone() };
        assert!(matches!(compare(&one, &other), Err(BenchError::Settings(_))));
        let mut short = report(&mut random, 0.0, 1.2);
        short.phases[0].runs.truncate(2);
        assert_eq!(verdict(&compare(&one, &short).unwrap(), "rate_per_s"), Verdict::Unknown);
    }

    #[test]
    fn nothing_done_is_worse_and_a_search_is_rough() {
        let mut random = StdRng::seed_from_u64(5);
        let before = report(&mut random, 0.01, 1.0);
        let mut after = before.clone();
        after.phases[0].runs.iter_mut().for_each(|run| run.rate_per_s = 0.0);
        assert_eq!(verdict(&compare(&before, &after).unwrap(), "rate_per_s"), Verdict::Worse);
        for (slower, expected) in [(1.1, Verdict::Same), (1.3, Verdict::Worse)] {
            let (mut before, mut after) = (before.clone(), report(&mut random, 0.01, slower));
            before.phases[0].name = SEARCHED.into();
            after.phases[0].name = SEARCHED.into();
            assert_eq!(verdict(&compare(&before, &after).unwrap(), "rate_per_s"), expected);
        }
    }

    #[test]
    fn an_outage_in_one_repeat_is_never_the_same() {
        let good = report(&mut StdRng::seed_from_u64(6), 0.01, 1.0);
        let mut collapsed = good.clone();
        collapsed.phases[0].runs[2].rate_per_s /= 10.0;
        assert_eq!(verdict(&compare(&good, &collapsed).unwrap(), "rate_per_s"), Verdict::Unknown);
        let [mut stalled, mut unanswered, mut stopped, mut down] = [(); 4].map(|()| good.clone());
        down.phases[0].runs[1].warnings.push(format!("{MISSING}: broker-1 served no metrics"));
        stalled.phases[0].runs[2].latency.max_ms = 4_000.0;
        unanswered.phases[0].median.unanswered = 1;
        stopped.incomplete = Some("stopped".into());
        for (bad, figure) in
            [(stalled, "stall_ms"), (unanswered, "unanswered"), (stopped, "incomplete"), (down, "node_outages")]
        {
            let changes = compare(&good, &bad).unwrap();
            assert_eq!(
                (verdict(&changes, figure), verdict(&changes, "rate_per_s")),
                (Verdict::Worse, Verdict::Unknown)
            );
            assert_eq!(verdict(&compare(&bad, &good).unwrap(), figure), Verdict::Better);
            assert_eq!(verdict(&compare(&bad, &bad).unwrap(), figure), Verdict::Unknown);
        }
    }

    #[test]
    fn new_errors_are_worse() {
        let mut random = StdRng::seed_from_u64(4);
        let (before, mut after) = (report(&mut random, 0.0, 1.0), report(&mut random, 0.0, 1.0));
        after.phases[0].median.errors = 1;
        assert_eq!(verdict(&compare(&before, &after).unwrap(), "errors"), Verdict::Worse);
        assert_eq!(verdict(&compare(&before, &before).unwrap(), "errors"), Verdict::Same);
    }
}
