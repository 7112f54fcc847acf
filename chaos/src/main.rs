//! `stentor-chaos`: runs the fault tests on real processes (`make chaos`). It succeeds only if every run passes.

#![forbid(unsafe_code)]

use std::{path::PathBuf, process::ExitCode};

use clap::Parser;
use stentor_chaos::cluster::{ClusterError, Kind, Report, Scenario, find};

/// Kills real processes of Stentor under load, and judges what clients were promised.
#[derive(Debug, Parser)]
#[command(version)]
struct Args {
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
    /// Decides what is left to chance, as far as processes let it.
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// The binary under test; otherwise the one that was built beside this one.
    #[arg(long, env = "STENTOR_BIN")]
    stentor: Option<PathBuf>,
    /// One report a line on stdout.
    #[arg(long)]
    json: bool,
}

#[tokio::main]
async fn main() -> ExitCode {
    let args = Args::parse();
    // So that Ctrl-C takes the cluster down too: its end is in a drop.
    let outcome = tokio::select! {
        outcome = all(&args) => outcome,
        _ = tokio::signal::ctrl_c() => Err(ClusterError::Interrupted),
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

async fn all(args: &Args) -> Result<bool, ClusterError> {
    let binary = match &args.stentor {
        Some(named) if named.is_file() => named.clone(),
        Some(named) => return Err(ClusterError::NoBinary(named.clone())),
        None => find()?,
    };
    let runs = if args.runs.is_empty() { Kind::ALL.to_vec() } else { args.runs.clone() };
    let mut ok = true;
    for kind in runs {
        let make = if args.short { Scenario::short } else { Scenario::full };
        let scenario = make(kind, binary.clone(), args.seed);
        let scenario = Scenario {
            size: args.size.unwrap_or(scenario.size),
            faults: args.faults.unwrap_or(scenario.faults),
            ..scenario
        };
        eprintln!("{}: {} on {}", kind.name(), scenario.size, binary.display());
        let report = scenario.run().await?;
        ok &= report.ok;
        print(&report, args.json);
    }
    Ok(ok)
}

fn print(report: &Report, json: bool) {
    match serde_json::to_string(report) {
        Ok(line) if json => println!("{line}"),
        _ => print!("{report}"),
    }
}
