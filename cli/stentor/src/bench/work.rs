//! Checks a workload, and runs a prepared one to produce the phases of a report.

use std::time::Duration;

use stentor_bench::{
    BenchError, Pace, Timing,
    body::{Bodies, BodySize},
    max_rate::{self, Wanted},
    report::{Phase, SEARCHED},
    scenario::Work,
    workers::Crew,
};
use stentor_demo as demo;

/// The phases of a work that the crew has prepared.
pub(super) async fn phases(crew: &mut Crew<'_>, work: &Work, timing: Timing) -> Result<Vec<Phase>, BenchError> {
    if let Some((ms, units)) = work.search() {
        let wanted = Wanted { p99: Duration::from_secs_f64(ms / 1e3), units };
        return search_phases(crew, wanted, timing).await;
    }
    Ok(vec![Phase::new(work.name(), crew.run(work.pace(), timing).await?)])
}

/// What cannot be done, before anything is started.
pub(super) fn check(work: &Work) -> Result<(), BenchError> {
    match work {
        Work::Send { via_api: true, find_p99_ms: Some(_), .. } => {
            Err(BenchError::Settings("--find-p99 is for devices at gateways".into()))
        }
        Work::Live { load, .. } => load.check(),
        Work::Steady { load, .. } => load.check(),
        _ => Ok(()),
    }
}

/// An open loop at this rate, or a closed loop without one.
pub(super) fn pace(rate: Option<f64>) -> Pace {
    rate.map_or(Pace::Closed, |rate_per_s| Pace::Open { rate_per_s })
}

/// What is sent.
pub(super) fn bodies(size: BodySize) -> Bodies {
    match size {
        BodySize::Bytes(bytes) => Bodies::of_bytes(bytes),
        BodySize::Real => Bodies::real(demo::sample_texts()),
    }
}

/// Every rate that was tried, and the highest that held: measured as often as asked for, it holds in most repeats, or the next
/// lower one is taken.
async fn search_phases(crew: &mut Crew<'_>, wanted: Wanted, timing: Timing) -> Result<Vec<Phase>, BenchError> {
    let steps = max_rate::find_p99(crew, wanted, timing).await?;
    let mut held: Vec<f64> = steps.iter().filter(|step| step.held).map(|step| step.rate_per_s).collect();
    held.sort_by(f64::total_cmp);
    let step = |step: max_rate::Step| {
        let verdict = if step.held { "held" } else { "not held" };
        Phase::new(format!("{:.0}/s {verdict}", step.rate_per_s), vec![step.outcome])
    };
    let mut phases: Vec<Phase> = steps.into_iter().map(step).collect();
    while let Some(rate_per_s) = held.pop() {
        let runs = crew.run(Pace::Open { rate_per_s }, timing).await?;
        let good = runs.iter().filter(|run| wanted.held(run, rate_per_s)).count();
        if 2 * good > runs.len() {
            phases.push(Phase::new(SEARCHED, runs));
            return Ok(phases);
        }
        phases.push(Phase::new(format!("{rate_per_s:.0}/s held once, not again"), runs));
    }
    Err(BenchError::Cluster(format!("no rate holds a p99 of {:?}", wanted.p99)))
}
