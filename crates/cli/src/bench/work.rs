//! Turns benchmark options into workloads, and runs a prepared workload to produce the phases of a report.

use std::time::Duration;

use stentor_bench::{
    BenchError, Pace, Timing,
    body::{Bodies, BodySize},
    max_rate::{self, Wanted},
    report::{Phase, SEARCHED},
    scenario::{
        Work, connect::ConnectSettings, fanout::FanoutSettings, history::HistorySettings, idle::IdleSettings,
        mixed::MixedSettings, presence::PresenceSettings, resume::ResumeSettings, send::SendSettings,
    },
    workers::Crew,
};
use stentor_demo as demo;

use crate::bench::args::{
    ConnectBenchArgs, FanoutBenchArgs, HistoryBenchArgs, IdleBenchArgs, MixedBenchArgs, PresenceBenchArgs,
    ResumeBenchArgs, SendBenchArgs, SizeArg, Via,
};

pub(super) fn send(args: &SendBenchArgs) -> Work {
    let load = SendSettings {
        conversations: args.conversations as usize,
        window: args.window as usize,
        sessions: args.sessions as usize,
        body: body_size(args.size),
    };
    Work::Send { load, pace: pace(args.rate), find_p99_ms: args.find_p99, via_api: args.via == Via::Api }
}

pub(super) fn fanout(args: &FanoutBenchArgs, cursors: bool) -> Work {
    let load = FanoutSettings {
        conversations: args.conversations as usize,
        devices: args.devices as usize,
        devices_per_user: args.devices_per_user as usize,
        stuck: args.stuck as usize,
        window: args.window as usize,
        body: body_size(args.size),
        cursors,
        offline: args.offline as usize,
        receipts: args.receipts,
        typing: args.typing,
    };
    Work::Fanout { load, pace: pace(args.rate), find_p99_ms: args.find_p99 }
}

pub(super) fn connect(args: &ConnectBenchArgs) -> Work {
    let load = ConnectSettings { concurrency: args.concurrency as usize, resumed: args.resumed, back: args.back };
    Work::Connect { load, pace: pace(args.rate) }
}

pub(super) fn idle(args: &IdleBenchArgs) -> Work {
    Work::Idle(IdleSettings { devices: args.devices as usize, conversations: args.conversations as usize })
}

pub(super) fn resume(args: &ResumeBenchArgs) -> Work {
    Work::Resume(ResumeSettings {
        devices: args.devices as usize,
        conversations: args.conversations as usize,
        missed: args.missed as usize,
        within_s: args.within,
        body: body_size(args.size),
    })
}

pub(super) fn history(args: &HistoryBenchArgs) -> Work {
    let load = HistorySettings {
        conversations: args.conversations as usize,
        messages: args.messages as usize,
        page: args.page,
        sessions: (args.sessions as usize).min(args.conversations as usize),
        concurrency: args.concurrency as usize,
        body: body_size(args.size),
    };
    Work::History { load, pace: pace(args.rate) }
}

pub(super) fn mixed(args: &MixedBenchArgs) -> Work {
    Work::Mixed(MixedSettings {
        users: args.users as usize,
        conversations: args.conversations as usize,
        largest: args.largest as usize,
        zipf: args.zipf,
        rate_per_s: args.rate,
        churn: args.churn,
        body: body_size(args.size),
        seed: args.seed,
    })
}

pub(super) fn presence(args: &PresenceBenchArgs) -> Work {
    Work::Presence { load: PresenceSettings { pairs: args.pairs as usize }, pace: pace(args.rate) }
}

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
        _ => Ok(()),
    }
}

fn pace(rate: Option<f64>) -> Pace {
    rate.map_or(Pace::Closed, |rate_per_s| Pace::Open { rate_per_s })
}

fn body_size(size: SizeArg) -> BodySize {
    match size {
        SizeArg::Real => BodySize::Real,
        SizeArg::Bytes(bytes) => BodySize::Bytes(bytes),
    }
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
