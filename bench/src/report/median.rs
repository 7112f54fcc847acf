//! Medians over repeats, per figure. Failures are summed, and the rarest latencies are those of the worst repeat.

use std::collections::BTreeMap;

use crate::{Latency, Outcome, Spent, measure::MAX_FIGURE};

/// The middle one; between two, their mean. `None` of nothing.
pub fn median(values: &[f64]) -> Option<f64> {
    let mut sorted: Vec<f64> = values.iter().copied().filter(|value| value.is_finite()).collect();
    sorted.sort_by(f64::total_cmp);
    let middle = sorted.len() / 2;
    match sorted.len() {
        0 => None,
        n if n % 2 == 1 => Some(sorted[middle]),
        _ => Some(sorted[middle - 1].midpoint(sorted[middle])),
    }
}

/// Each figure is from the repeats that have it.
pub fn median_of(runs: &[Outcome]) -> Outcome {
    let of = |field: &dyn Fn(&Outcome) -> f64| median(&runs.iter().map(field).collect::<Vec<_>>()).unwrap_or(0.0);
    let optional = |field: &dyn Fn(&Outcome) -> Option<f64>| median(&runs.iter().filter_map(field).collect::<Vec<_>>());
    let worst = |field: fn(&Outcome) -> f64| runs.iter().map(field).fold(0.0, f64::max);
    let figure = |name: &str, values: Vec<f64>| match name.ends_with(MAX_FIGURE) {
        true => values.into_iter().fold(0.0, f64::max),
        false => median(&values).unwrap_or(0.0),
    };
    let warnings =
        runs.iter().zip(1..).flat_map(|(run, n)| run.warnings.iter().map(move |it| format!("repeat {n}: {it}")));
    Outcome {
        seconds: of(&|run| run.seconds),
        count: of(&|run| run.count as f64) as u64,
        rate_per_s: of(&|run| run.rate_per_s),
        latency: Latency {
            count: of(&|run| run.latency.count as f64) as u64,
            mean_ms: of(&|run| run.latency.mean_ms),
            p50_ms: of(&|run| run.latency.p50_ms),
            p90_ms: of(&|run| run.latency.p90_ms),
            p99_ms: of(&|run| run.latency.p99_ms),
            p999_ms: of(&|run| run.latency.p999_ms),
            p9999_ms: worst(|run| run.latency.p9999_ms),
            max_ms: worst(|run| run.latency.max_ms),
        },
        server_cpu_us: optional(&|run| run.server_cpu_us),
        client_cpu_us: optional(&|run| run.client_cpu_us),
        flushes_per_message: optional(&|run| run.flushes_per_message),
        bytes_written_per_message: optional(&|run| run.bytes_written_per_message),
        allocations_per_message: optional(&|run| run.allocations_per_message),
        entries_per_message: optional(&|run| run.entries_per_message),
        drained: runs.iter().map(|run| run.drained).sum(),
        unanswered: runs.iter().map(|run| run.unanswered).sum(),
        warnings: warnings.collect(),
        series: Vec::new(),
        errors: runs.iter().map(|run| run.errors).sum(),
        first_error: runs.iter().find_map(|run| run.first_error.clone()),
        processes: by_name(runs, |run| &run.processes, |_, spent| median_spent(&spent)),
        figures: by_name(runs, |run| &run.figures, figure),
        // Of a single repeat, the one in the middle by rate: points of different runs make no curve.
        curve: middle(runs).map(|run| run.curve.clone()).unwrap_or_default(),
    }
}

fn middle(runs: &[Outcome]) -> Option<&Outcome> {
    let mut sorted: Vec<&Outcome> = runs.iter().collect();
    sorted.sort_by(|a, b| a.rate_per_s.total_cmp(&b.rate_per_s));
    sorted.get(sorted.len() / 2).copied()
}

fn by_name<T: Clone, U>(
    runs: &[Outcome],
    map: impl Fn(&Outcome) -> &BTreeMap<String, T>,
    join: impl Fn(&str, Vec<T>) -> U,
) -> BTreeMap<String, U> {
    let mut all = BTreeMap::<_, Vec<T>>::new();
    runs.iter().flat_map(map).for_each(|(name, value)| all.entry(name).or_default().push(value.clone()));
    all.into_iter().map(|(name, values)| (name.clone(), join(name, values))).collect()
}

fn median_spent(all: &[Spent]) -> Spent {
    let of = |field: &dyn Fn(&Spent) -> u64| {
        median(&all.iter().map(|spent| field(spent) as f64).collect::<Vec<_>>()).unwrap_or(0.0) as u64
    };
    let written: Vec<f64> = all.iter().filter_map(|spent| spent.write_bytes).map(|bytes| bytes as f64).collect();
    Spent {
        user_us: of(&|s| s.user_us),
        system_us: of(&|s| s.system_us),
        rss_kib: of(&|s| s.rss_kib),
        anonymous_kib: of(&|s| s.anonymous_kib),
        voluntary_switches: of(&|s| s.voluntary_switches),
        involuntary_switches: of(&|s| s.involuntary_switches),
        write_bytes: median(&written).filter(|_| written.len() == all.len()).map(|bytes| bytes as u64),
        scraped: all.iter().any(|spent| spent.scraped),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_middle_is_found_whatever_the_order() {
        assert_eq!(median(&[3.0, 1.0, 2.0]), Some(2.0));
        assert_eq!(median(&[4.0, 1.0, 3.0, 2.0]), Some(2.5));
        assert_eq!(median(&[]), None);
    }

    #[test]
    fn one_wild_repeat_does_not_show_but_its_errors_do() {
        let run = |rate: f64, errors: u64| Outcome {
            rate_per_s: rate,
            errors,
            server_cpu_us: Some(1_000.0 / rate),
            figures: BTreeMap::from([("x".to_owned(), rate)]),
            curve: vec![(50.0, rate)],
            ..Outcome::default()
        };
        let all = median_of(&[run(100.0, 0), run(1.0, 5), run(110.0, 0)]);
        assert_eq!((all.rate_per_s, all.errors, all.figures["x"]), (100.0, 5, 100.0));
        assert_eq!((all.server_cpu_us, all.curve), (Some(10.0), vec![(50.0, 100.0)]));
    }

    #[test]
    fn a_repeat_with_a_restart_keeps_its_maximum_and_costs_the_others_no_figure() {
        let known = Outcome { flushes_per_message: Some(1.0), ..Outcome::default() };
        let latency = Latency { max_ms: 4_000.0, ..Latency::default() };
        let restarted = Outcome { latency, warnings: vec!["missing".into()], ..Outcome::default() };
        let all = median_of(&[known.clone(), restarted, known]);
        assert_eq!((all.flushes_per_message, all.server_cpu_us, all.latency.max_ms), (Some(1.0), None, 4_000.0));
        assert_eq!(all.warnings, ["repeat 2: missing"]);
    }
}
