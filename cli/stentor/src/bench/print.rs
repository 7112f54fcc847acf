//! Prints a benchmark report as text or as one JSON line. An unknown figure is a dash, never a zero.

use stentor_bench::{
    Outcome, Report,
    report::{Change, Phase, Verdict, number},
};
use stentor_cli_core::{
    failure::Failure,
    output::{Cell, Output},
};

const COLUMNS: [&str; 14] = [
    "",
    "rate/s",
    "p50 ms",
    "p99 ms",
    "p99.9 ms",
    "p99.99 ms",
    "max ms",
    "server µs",
    "bench µs",
    "flushes",
    "bytes",
    "entries",
    "errors",
    "unanswered",
];

/// Prints a report of many short repeats. Only its JSON form has each of them.
pub(super) fn medians(report: &Report, output: Output) -> Result<(), Failure> {
    if output.json() {
        return output.value(report);
    }
    output.table(&COLUMNS, report.phases.iter().map(|phase| row(&phase.name, &phase.median)))?;
    for phase in &report.phases {
        for (name, value) in &phase.median.figures {
            output.text(&format!("{}: {name} {}", phase.name, number(*value)))?;
        }
    }
    Ok(())
}

/// Prints a whole report.
pub(super) fn report(report: &Report, output: Output) -> Result<(), Failure> {
    if output.json() {
        return output.value(report);
    }
    let mut rows = Vec::new();
    for phase in &report.phases {
        rows.push(row(&phase.name, &phase.median));
        if phase.runs.len() > 1 {
            rows.extend(phase.runs.iter().enumerate().map(|(n, run)| row(&format!("  repeat {}", n + 1), run)));
        }
    }
    output.table(&COLUMNS, rows)?;
    if !report.workers.is_empty() {
        output.text("")?;
        let rows = report.workers.iter().map(|worker| {
            let machine = &worker.machine;
            let (cpus, load) = (machine.cpus.to_string(), number(machine.load_before));
            vec![worker.process.clone(), worker.address.clone(), cpus, load]
        });
        output.table(&["worker", "at", "CPUs", "load before"], rows)?;
    }
    for phase in &report.phases {
        if report.phases.len() == 1 || phase.runs.len() > 1 {
            details(phase, output)?;
        }
    }
    report.warnings().try_for_each(|warning| output.text(&format!("warning: {warning}")))
}

/// Prints a comparison; a failure when something got worse.
pub(super) fn changes(before: &Report, after: &Report, changes: &[Change], output: Output) -> Result<(), Failure> {
    if before.machine.cpu != after.machine.cpu || before.machine.cpus != after.machine.cpus {
        output.notice("the reports are of different machines");
    }
    let worse = changes.iter().filter(|change| change.verdict == Verdict::Worse).count();
    if output.json() {
        output.value(&serde_json::json!({ "worse": worse, "changes": changes }))?;
    } else {
        let rows = changes.iter().map(changed);
        output.table(&["phase", "figure", "before", "after", "ratio", "99 % interval", ""], rows)?;
    }
    match worse {
        0 => Ok(()),
        1 => Err(Failure::failed("one figure got worse")),
        n => Err(Failure::failed(format_args!("{n} figures got worse"))),
    }
}

fn changed(change: &Change) -> Vec<Cell> {
    let interval = change.interval.map_or_else(|| "-".to_owned(), |(low, high)| format!("{low:.2} to {high:.2}"));
    let verdict = match change.verdict {
        Verdict::Same => "same".into(),
        Verdict::Better => Cell::verdict(true, "better"),
        Verdict::Worse => Cell::verdict(false, "worse"),
        Verdict::Unknown => "unknown: an outage, much scatter, or fewer than 3 repeats".into(),
    };
    vec![
        change.phase.as_str().into(),
        change.figure.as_str().into(),
        number(change.before).into(),
        number(change.after).into(),
        format!("{:.3}", change.ratio).into(),
        interval.into(),
        verdict,
    ]
}

fn row(name: &str, outcome: &Outcome) -> Vec<String> {
    let cell = |value: Option<f64>| value.map_or_else(|| "-".to_owned(), number);
    let latency = &outcome.latency;
    vec![
        name.to_owned(),
        number(outcome.rate_per_s),
        number(latency.p50_ms),
        number(latency.p99_ms),
        number(latency.p999_ms),
        number(latency.p9999_ms),
        number(latency.max_ms),
        cell(outcome.server_cpu_us),
        cell(outcome.client_cpu_us),
        cell(outcome.flushes_per_message),
        cell(outcome.bytes_written_per_message),
        cell(outcome.entries_per_message),
        outcome.errors.to_string(),
        outcome.unanswered.to_string(),
    ]
}

/// Each process, and what else was measured.
fn details(phase: &Phase, output: Output) -> Result<(), Failure> {
    let median = &phase.median;
    let per_s = |count: u64| number(count as f64 / median.seconds.max(1e-9));
    output.text("")?;
    let rows = median.processes.iter().map(|(name, spent)| {
        let each = median.per_unit(spent.cpu_us() as f64).map_or_else(|| "-".to_owned(), number);
        let share = number(spent.cpu_us() as f64 / 1e4 / median.seconds.max(1e-9));
        let memory = number(spent.rss_kib as f64 / 1024.0);
        let switches = |count| if spent.scraped { "-".to_owned() } else { per_s(count) };
        vec![
            name.clone(),
            each,
            share,
            memory,
            switches(spent.voluntary_switches),
            switches(spent.involuntary_switches),
        ]
    });
    output.table(&["process", "CPU µs", "CPU %", "RSS MiB", "waits/s", "preempted/s"], rows)?;
    for (name, value) in &median.figures {
        output.text(&format!("{name} {}", number(*value)))?;
    }
    if let Some(error) = &median.first_error {
        output.text(&format!("the first error: {error}"))?;
    }
    Ok(())
}
