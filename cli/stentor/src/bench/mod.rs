//! `stentor bench`: loads a cluster through its public interfaces and prints the cost. It stops any cluster that it
//! started, removes any app that it created, and marks the report of a run that failed.

pub(crate) mod args;
mod feature;
mod hold;
#[cfg(feature = "peers")]
mod peers;
mod print;
mod progress;
mod remote;
mod temporary;
mod work;
mod worker;

use std::path::Path;

use stentor_bench::{
    BenchError, Local, Observer, Report, Size, Target, Timing,
    feature::Feature,
    report::{self, Cluster},
    scenario::{Work, unary::Encoding},
    workers::{self, Keys, Run},
};
use stentor_cli_core::{failure::Failure, output::Output, session, shutdown::stop_signal};
use stentor_proto::v1::Refusal;

use self::{
    args::{BenchVerb, CompareArgs, FanoutBenchArgs, RunArgs, SendBenchArgs, Via},
    progress::Progress,
    work::pace,
};

/// The name in a coordinator's certificate.
const COORDINATOR: &str = "bench-coordinator";

/// Runs one verb.
pub(crate) async fn run(verb: BenchVerb, output: Output) -> Result<(), Failure> {
    let (run, work) = match verb {
        #[cfg(feature = "peers")]
        BenchVerb::Peers(args) => return peers::run(&args, output).await,
        #[cfg(not(feature = "peers"))]
        BenchVerb::Peers(_) => {
            return Err(Failure::misuse(
                "this binary lacks the other servers' clients; `make peers` builds one with them",
            ));
        }
        BenchVerb::Day { mut run, load } => {
            run.search = !load.no_search;
            (run, Work::Day(load))
        }
        BenchVerb::Send(args) => send(args),
        BenchVerb::Fanout(args) => fanout(args, false),
        BenchVerb::Cursors(args) => fanout(args, true),
        BenchVerb::Connect { run, load, rate } => (run, Work::Connect { load, pace: pace(rate) }),
        BenchVerb::Idle { run, load } => (run, Work::Idle(load)),
        BenchVerb::Resume { run, load } => (run, Work::Resume(load)),
        BenchVerb::History { run, mut load, rate } => {
            load.sessions = load.sessions.min(load.conversations);
            (run, Work::History { load, pace: pace(rate) })
        }
        BenchVerb::Mixed { run, load } => (run, Work::Mixed(load)),
        BenchVerb::Presence { run, load, rate } => (run, Work::Presence { load, pace: pace(rate) }),
        BenchVerb::Live { run, load, rate } => (run, Work::Live { load, pace: pace(Some(rate)) }),
        BenchVerb::Steady { run, load, rate } => (run, Work::Steady { load, pace: pace(Some(rate)) }),
        BenchVerb::Inbox { cluster, load } => {
            return Box::pin(feature::run(&cluster, Feature::Inbox(load), output)).await;
        }
        BenchVerb::Directory { cluster, load } => {
            return Box::pin(feature::run(&cluster, Feature::Directory(load), output)).await;
        }
        BenchVerb::Search { cluster, load } => {
            return Box::pin(feature::run(&cluster, Feature::Search(load), output)).await;
        }
        BenchVerb::Flood { cluster, load } => {
            return Box::pin(feature::run(&cluster, Feature::Flood(load), output)).await;
        }
        BenchVerb::Overload { cluster, load } => {
            return Box::pin(feature::run(&cluster, Feature::Overload(load), output)).await;
        }
        BenchVerb::Hold(args) => return Box::pin(hold::run(&args, output)).await,
        BenchVerb::Worker(args) => return Box::pin(worker::run(&args, output)).await,
        BenchVerb::Clean(args) => return Box::pin(temporary::clean(&args, output)).await,
        BenchVerb::Compare(args) => return compare(&args, output),
    };
    work::check(&work).map_err(failure)?;
    if run.remote.server.is_some() {
        return Box::pin(temporary::run(&run, &work, output)).await;
    }
    let (stop, mut progress) = (stop_signal()?, Progress::default());
    let result =
        progress.run_until(stop, async |progress| Box::pin(measure(&run, &work, progress, output)).await).await;
    progress.finish(result, (&run, &work), output)
}

fn stopped() -> Failure {
    Failure::failed("the run was stopped")
}

/// Prints the report, and writes its page.
fn publish(report: &Report, run: &RunArgs, output: Output) -> Result<(), Failure> {
    warn(report, output);
    // First, so that a page that cannot be written does not cost the run.
    print::report(report, output)?;
    if let Some(path) = &run.html {
        std::fs::write(path, report::page(report))
            .map_err(|error| Failure::failed(format_args!("cannot write {}: {error}", path.display())))?;
    }
    Ok(())
}

fn send(SendBenchArgs { run, load, rate, find_p99, via }: SendBenchArgs) -> (RunArgs, Work) {
    let unary = match via {
        Via::Gateway | Via::Api => None,
        Via::Grpc => Some(Encoding::Grpc),
        Via::Json => Some(Encoding::Json),
    };
    (run, Work::Send { load, pace: pace(rate), find_p99_ms: find_p99, via_api: via == Via::Api, unary })
}

fn fanout(FanoutBenchArgs { run, mut load, rate, find_p99 }: FanoutBenchArgs, cursors: bool) -> (RunArgs, Work) {
    load.cursors = cursors;
    (run, Work::Fanout { load, pace: pace(rate), find_p99_ms: find_p99 })
}

/// What makes figures worth less than they look.
fn warn(report: &Report, output: Output) {
    let machine = &report.machine;
    if report.cluster.local && machine.file_system == "tmpfs" {
        output.news("the cluster's folder was in memory, where an fsync costs nothing: set TMPDIR");
    }
    if machine.load_before > machine.cpus as f64 * 0.5 {
        output.news(&format!("the machine was not quiet before: load {}", machine.load_before));
    }
    for worker in &report.workers {
        if worker.machine.load_before > worker.machine.cpus as f64 * 0.5 {
            output.news(&format!("{} was not quiet before: load {}", worker.address, worker.machine.load_before));
        }
    }
}

/// Finds or starts the cluster of a folder, and puts it under load.
async fn measure(run: &RunArgs, work: &Work, progress: &mut Progress, output: Output) -> Result<(), Failure> {
    let size = Size { brokers: run.brokers, gateways: run.gateways, shards: run.shards };
    let mut local = None;
    let (target, cluster) = match (&run.dir, run.local) {
        (_, true) => {
            let bar = output.spinner(&format!("starting {} brokers and {} gateways", size.brokers, size.gateways));
            let binary = std::env::current_exe().map_err(Failure::failed)?;
            let flags = (!run.search).then_some("--no-search");
            let started = local.insert(Local::start(&binary, size, flags.as_slice()).await.map_err(failure)?);
            bar.finish_and_clear();
            (started.target().map_err(failure)?, Cluster { search: run.search, ..Cluster::local(size) })
        }
        (Some(dir), false) => there_already(dir)?,
        (None, false) => {
            return Err(Failure::misuse("say which cluster: --local, --dir D (or STENTOR_DIR), or --server HOST:PORT"));
        }
    };
    let keys = || worker::keys(&target, &run.keys, COORDINATOR);
    Box::pin(load(&target, cluster, (run, work), keys, progress, output)).await
}

/// Puts a cluster under load, from this process or from workers. `keys` makes the certificate for these.
async fn load(
    target: &Target,
    cluster: Cluster,
    (run, work): (&RunArgs, &Work),
    keys: impl FnOnce() -> Result<Keys, Failure>,
    progress: &mut Progress,
    output: Output,
) -> Result<(), Failure> {
    if run.workers.is_empty() {
        session::somebody_listens(&target.gateways()).await?;
    }
    let timing = Timing { warm_up_s: run.warm_up, seconds: run.seconds, repeats: run.repeats };
    let (report, observer) = progress.begin(Report::begin(work.name(), cluster, &work.settings(), timing), output);
    match run.workers.is_empty() {
        true => Box::pin(make(report, target, work, observer)).await.map_err(failure),
        false => Box::pin(lead(report, target, (run, work), &keys()?, observer)).await,
    }
}

/// Makes the load in this process.
async fn make(report: &mut Report, target: &Target, work: &Work, observer: &Observer) -> Result<(), BenchError> {
    let mut load = Box::pin(work.prepare(target, work::bodies)).await?;
    let timing = report.timing;
    let lead = async |crew: &mut workers::Crew<'_>| work::phases(crew, work, timing).await;
    report.phases = workers::with(target, &mut load, work.rhythm(), observer, lead).await?;
    load.close().await;
    Ok(())
}

/// Leads workers that make it.
async fn lead(
    report: &mut Report,
    target: &Target,
    (run, work): (&RunArgs, &Work),
    keys: &Keys,
    observer: &Observer,
) -> Result<(), Failure> {
    let tls = keys.client().map_err(failure)?;
    let all = Run { workers: &run.workers, tls: &tls, work, observer, wait: run.wait.unwrap_or_default() };
    let (mut crew, found) = Box::pin(workers::gather(target, all)).await.map_err(failure)?;
    report.workers = found;
    report.phases = work::phases(&mut crew, work, report.timing).await.map_err(failure)?;
    crew.dismiss().await.map_err(failure)
}

fn there_already(dir: &Path) -> Result<(Target, Cluster), Failure> {
    let target = Target::read(dir).map_err(|error| Failure::misuse(error.to_string()))?;
    let (brokers, gateways) = target.size();
    let cluster =
        Cluster { local: false, brokers: brokers as u32, gateways: gateways as u32, shards: None, search: false };
    Ok((target, cluster))
}

fn compare(args: &CompareArgs, output: Output) -> Result<(), Failure> {
    let read = |path: &Path| Report::read(path).map_err(|error| Failure::misuse(error.to_string()));
    let (before, after) = (read(&args.before)?, read(&args.after)?);
    let changes = report::compare(&before, &after).map_err(failure)?;
    print::changes(&before, &after, &changes, output)
}

fn failure(error: BenchError) -> Failure {
    match error {
        BenchError::Settings(what) => Failure::Misuse(what),
        busy @ BenchError::Busy { .. } => Failure::Refused(Refusal {
            reason: workers::BUSY.into(),
            message: busy.to_string(),
            retryable: true,
            ..Refusal::default()
        }),
        other => Failure::failed(other),
    }
}
