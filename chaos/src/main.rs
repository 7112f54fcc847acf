//! `stentor-chaos`: runs the fault tests on real processes (`make chaos`). It succeeds only if every run passes.

#![forbid(unsafe_code)]

use std::{path::PathBuf, process::ExitCode, time::Duration};

use clap::{
    Parser, Subcommand,
    builder::{PossibleValue, PossibleValuesParser},
};
use futures_util::{StreamExt, stream};
use stentor_chaos::cluster::{
    ClusterError, Gateways, Kind, Scenario, find,
    table::{self, Outcome, Row},
};
use tokio::{
    signal::unix::{SignalKind, signal},
    sync::Notify,
};

/// Breaks real processes of Stentor under load, and judges what clients were promised.
#[derive(Debug, Parser)]
#[command(version)]
struct Args {
    #[command(subcommand)]
    mode: Option<Mode>,
    /// Which runs, in this order; all but those with splits if none is named.
    #[arg(value_enum)]
    runs: Vec<Kind>,
    /// A few seconds of each.
    #[arg(long)]
    short: bool,
    /// How many lines are sent; operations of each device in `mixed`; the shards after `split` and `split-wait`, a power of two;
    /// the megabytes of `split-large`.
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..))]
    size: Option<u64>,
    /// The minimum number of faults in a run; in `all`, the exact number.
    #[arg(long)]
    faults: Option<u64>,
    /// Report the longest send of `split-wait` and `split-large` without judging it.
    #[arg(long)]
    no_speed_limits: bool,
    /// Decides what is left to chance, as far as processes let it.
    #[arg(long, global = true, default_value_t = 1)]
    seed: u64,
    /// The binary under test; otherwise the one that was built beside this one.
    #[arg(long, global = true, env = "STENTOR_BIN")]
    stentor: Option<PathBuf>,
    /// One report a line on stdout.
    #[arg(long, global = true)]
    json: bool,
    /// Where `table` and `remote` write their page of timelines.
    #[arg(long, global = true, default_value = "chaos.html")]
    page: PathBuf,
}

#[derive(Debug, Subcommand)]
enum Mode {
    /// Runs the fault table: one lasting fault per row, each on a new cluster.
    Table {
        /// Which rows; all but skipped-fsync, which must fail, if none is named.
        #[arg(value_parser = PossibleValuesParser::new(known_rows().map(|it| PossibleValue::new(it.name).help(it.what))))]
        rows: Vec<String>,
        /// How long each fault lasts.
        #[arg(long, default_value_t = 35, value_parser = clap::value_parser!(u64).range(5..=80_000))]
        seconds: u64,
        /// Rows that run at the same time. `storm` always runs alone.
        #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u8).range(1..))]
        jobs: u8,
    },
    /// Runs the workload and the oracle against a cluster while you inject the faults.
    Remote {
        /// A gateway; repeat it for several.
        #[arg(long, required = true, value_name = "HOST:PORT")]
        server: Vec<String>,
        /// The cluster's certificate authority; otherwise those that this machine trusts.
        #[arg(long)]
        ca: Option<PathBuf>,
        /// An app for tests. The workload writes as its users user-0 to user-3.
        #[arg(long)]
        app: String,
        /// A private key of that app (PEM), whose name without extension is its key id.
        #[arg(long)]
        signing_key: PathBuf,
        /// How many conversations it writes to. Four per shard reach nearly all shards.
        #[arg(long, default_value_t = 64, value_parser = clap::value_parser!(u16).range(1..=1_000))]
        conversations: u16,
        /// How long the workload runs, unless Ctrl-C ends it. End your faults before that.
        #[arg(long, default_value_t = 300, value_parser = clap::value_parser!(u64).range(1..=80_000))]
        seconds: u64,
    },
    /// Runs a program beside the cluster of a row, with its latencies and without its fault.
    Beside {
        /// The row.
        #[arg(value_parser = PossibleValuesParser::new(known_rows().map(|it| it.name)), hide_possible_values = true)]
        row: String,
        /// The program and its arguments. It gets the cluster's folder as `STENTOR_DIR`.
        #[arg(last = true, required = true)]
        program: Vec<String>,
    },
    /// What `table` and `beside` start in a row's namespaces.
    #[command(hide = true)]
    Row {
        name: String,
        seconds: u64,
        #[arg(last = true)]
        program: Vec<String>,
    },
}

fn known_rows() -> impl Iterator<Item = Row> {
    Row::all().into_iter().chain([Row::skipped_fsync()])
}

#[tokio::main]
async fn main() -> ExitCode {
    let args = Args::parse();
    // So that Ctrl-C takes the cluster down too: its end is in a drop.
    let stop = Notify::new();
    let abort = async {
        interrupt().await;
        if matches!(args.mode, Some(Mode::Remote { .. })) {
            eprintln!("the workload ends and is checked; a second Ctrl-C aborts");
            stop.notify_one();
            interrupt().await;
        }
    };
    let outcome = tokio::select! {
        outcome = Box::pin(run(&args, &stop)) => outcome,
        () = abort => Err(ClusterError::Interrupted),
    };
    match outcome {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(error) => {
            eprintln!("stentor-chaos: {error}");
            ExitCode::FAILURE
        }
    }
}

async fn interrupt() {
    tokio::select! {
        _ = tokio::signal::ctrl_c() => {}
        Some(()) = async { signal(SignalKind::terminate()).ok()?.recv().await } => {}
    }
}

async fn run(args: &Args, stop: &Notify) -> Result<bool, ClusterError> {
    let binary = || match &args.stentor {
        Some(named) if named.is_file() => Ok(named.clone()),
        Some(named) => Err(ClusterError::NoBinary(named.clone())),
        None => find(),
    };
    match &args.mode {
        None => scenarios(args, binary()?).await,
        Some(Mode::Table { rows, seconds, jobs }) => {
            let named = known_rows().filter(|row| rows.iter().any(|name| name == row.name));
            let (rows, binary) = (if rows.is_empty() { Row::all() } else { named.collect() }, binary()?);
            let groups = rows.chunk_by(|one, next| !one.runs_alone && !next.runs_alone);
            let outcomes = stream::iter(groups).flat_map(|group| {
                stream::iter(group).map(|row| row.run(&binary, args.seed, *seconds)).buffered(usize::from(*jobs))
            });
            publish(args, outcomes).await
        }
        Some(Mode::Remote { server, ca, app, signing_key, conversations, seconds }) => {
            let gateways = Gateways::new(server.clone(), ca.as_deref(), app, signing_key)?;
            let end = async {
                eprintln!("the workload runs for {seconds} s");
                let _ = tokio::time::timeout(Duration::from_secs(*seconds), stop.notified()).await;
            };
            // The seed names the conversations, which must be new.
            let outcome = table::remote(gateways, rand::random(), usize::from(*conversations), end).await?;
            publish(args, stream::iter([outcome])).await
        }
        Some(Mode::Beside { row, program }) => {
            let Some(row) = known_rows().find(|it| it.name == row) else { return Ok(false) };
            let what = "create the namespaces".into();
            row.run_program(&binary()?, program).await.map_err(|source| ClusterError::Io { what, source })
        }
        Some(Mode::Row { name, seconds, program }) => {
            let Some(row) = known_rows().find(|row| row.name == name) else { return Ok(false) };
            if let Some((program, args)) = program.split_first() {
                return row.run_program_here(binary()?, program, args).await;
            }
            print(&row.run_here(binary()?, args.seed, Duration::from_secs(*seconds)).await?, true);
            Ok(true)
        }
    }
}

/// Prints each outcome as it comes, and adds it to the page.
async fn publish(args: &Args, rows: impl stream::Stream<Item = Outcome>) -> Result<bool, ClusterError> {
    if !args.json {
        println!("{}", Outcome::HEADER);
    }
    let (mut rows, mut outcomes, page) = (Box::pin(rows), Vec::new(), args.page.display().to_string());
    while let Some(outcome) = rows.next().await {
        print(&outcome, args.json);
        outcomes.push(outcome);
        std::fs::write(&args.page, Outcome::page(&outcomes))
            .map_err(|source| ClusterError::Io { what: page.clone(), source })?;
    }
    eprintln!("the timelines are in {page}");
    Ok(outcomes.iter().all(|outcome| outcome.violations.is_empty()))
}

async fn scenarios(args: &Args, binary: PathBuf) -> Result<bool, ClusterError> {
    let runs = if args.runs.is_empty() { Kind::ALL.to_vec() } else { args.runs.clone() };
    let mut ok = true;
    for kind in runs {
        let make = if args.short { Scenario::short } else { Scenario::full };
        let scenario = make(kind, binary.clone(), args.seed);
        let scenario = Scenario {
            size: args.size.unwrap_or(scenario.size),
            faults: args.faults.unwrap_or(scenario.faults),
            has_speed_limits: !args.no_speed_limits,
            ..scenario
        };
        eprintln!("{}: {} on {}", kind.name(), scenario.size, binary.display());
        let report = scenario.run().await?;
        ok &= report.ok;
        print(&report, args.json);
    }
    Ok(ok)
}

fn print(report: &(impl serde::Serialize + ToString), json: bool) {
    match serde_json::to_string(report) {
        Ok(line) if json => println!("{line}"),
        _ => println!("{}", report.to_string().trim_end()),
    }
}
