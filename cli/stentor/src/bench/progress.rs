//! Shows a run's intervals, and publishes its report however the run ends.

use std::{
    sync::atomic::{AtomicU64, Ordering},
    time::{Duration, Instant},
};

use indicatif::ProgressBar;
use serde_json::json;
use stentor_bench::{
    Interval, Observer, Pace, Report, Timing,
    report::{Phase, number},
    scenario::Work,
};
use stentor_cli_core::{failure::Failure, output::Output};

use super::{args::RunArgs, publish};

/// A run of this length prints its intervals as lines.
const LONG_RUN_S: f64 = 60.0;
/// `idle` and `resume` report their progress more often than a log needs it.
const LINE_INTERVAL_MS: u64 = 500;
/// How long a stopped run may take to count its waiting units and to read the nodes' metrics.
const STOP_TIMEOUT: Duration = Duration::from_secs(15);

/// What outlives a run that is dropped.
#[derive(Default)]
pub(super) struct Progress {
    observer: Observer,
    begun: Option<(Report, ProgressBar)>,
}

impl Progress {
    pub(super) fn begin(&mut self, report: Report, output: Output) -> (&mut Report, &Observer) {
        let bar = output.spinner("preparing");
        self.observer = with_display(self.observer.clone(), bar.clone(), report.timing, output);
        (&mut self.begun.insert((report, bar)).0, &self.observer)
    }

    /// Runs a load until it ends or `stop` comes. Dropping the run takes its cluster down.
    pub(super) async fn run_until(
        &mut self,
        stop: impl Future<Output = ()>,
        run: impl AsyncFnOnce(&mut Self) -> Result<(), Failure>,
    ) -> Result<(), Failure> {
        let observer = self.observer.clone();
        let mut run = Box::pin(run(self));
        tokio::select! {
            result = &mut run => return result,
            () = stop => {}
        }
        let has_finished = observer.interrupt() && matches!(tokio::time::timeout(STOP_TIMEOUT, run).await, Ok(Ok(())));
        if has_finished { Ok(()) } else { Err(super::stopped()) }
    }

    /// Publishes what was measured, and returns the run's result.
    pub(super) fn finish(
        self,
        result: Result<(), Failure>,
        (run, work): (&RunArgs, &Work),
        output: Output,
    ) -> Result<(), Failure> {
        let Self { observer, begun: Some((mut report, bar)) } = self else { return result };
        bar.finish_and_clear();
        if let Some(failure) = result.as_ref().err().filter(|_| report.phases.is_empty()) {
            let name = |pace| match pace {
                Pace::Open { rate_per_s } if work.search().is_some() => format!("{rate_per_s:.0}/s"),
                _ => work.name().to_owned(),
            };
            report.phases = observer.runs().into_iter().map(|(pace, runs)| Phase::new(name(pace), runs)).collect();
            report.incomplete = Some(failure.message().to_string());
        }
        if report.phases.is_empty() { result } else { result.and(publish(&report, run, output)) }
    }
}

fn with_display(observer: Observer, bar: ProgressBar, timing: Timing, output: Output) -> Observer {
    let is_long = timing.seconds * f64::from(timing.repeats) >= LONG_RUN_S;
    if bar.is_hidden() && !is_long {
        return observer;
    }
    let (began, next_line_ms) = (Instant::now(), AtomicU64::new(0));
    observer.with_watch(move |repeat, interval| {
        let (text, now_ms) = (line(repeat, timing.repeats, interval), began.elapsed().as_millis() as u64);
        if is_long && now_ms >= next_line_ms.load(Ordering::Relaxed) {
            next_line_ms.store(now_ms + LINE_INTERVAL_MS, Ordering::Relaxed);
            let json = json!({ "repeat": repeat, "interval": interval }).to_string();
            bar.suspend(|| output.notice(if output.json() { &json } else { &text }));
        }
        bar.set_message(if is_long { "running".into() } else { text });
    })
}

fn line(repeat: u32, repeats: u32, interval: &Interval) -> String {
    let part = if repeat == 0 { "warm-up".to_owned() } else { format!("{repeat} of {repeats}") };
    let Interval { at_s, rate_per_s, p50_ms, p99_ms, max_ms, errors } = *interval;
    let [p50, p99, max] = [p50_ms, p99_ms, max_ms].map(|ms| ms.map_or_else(|| "-".to_owned(), number));
    format!("{part}  {at_s:.0} s  {rate_per_s:.0}/s  p50 {p50} ms  p99 {p99} ms  max {max} ms  {errors} errors")
}
