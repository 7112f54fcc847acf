//! The `stentor` binary: parses the command line, runs the command and maps its result to an exit code (0 done, 1
//! failed, 2 misuse, 3 refused). This crate is recompiled after every edit, so new commands belong in `cli-user` or
//! `cli-admin` unless they start a broker or gateway.

mod allocator;
mod args;
mod assets;
mod bench;
mod cluster;
mod config;
mod dev;
mod doctor;
mod drill;
mod extensions;
mod layout;
mod log_json;
mod log_writer;
mod logs;
mod node;
mod ports;
mod runtime;

use std::{io::IsTerminal, process::ExitCode};

use clap::error::ErrorKind;
use stentor_cli_core::{failure::Failure, output::Output};

use crate::{
    args::{Cli, Verb},
    runtime::Purpose,
};

/// Runs the command in the arguments of this process.
pub fn main() -> ExitCode {
    let (verb, json) = match Cli::read(std::env::args_os()) {
        Ok(read) => read,
        Err(error) => return misuse(&error),
    };
    // What reads a node's log reads its last words too.
    let output = Output::new(json || runs_on(&verb) && logs::are_json());
    let ended = start(verb, output);
    let Err(failure) = ended else { return ExitCode::SUCCESS };
    output.failure(&failure);
    ExitCode::from(failure.exit_code())
}

/// What clap could not read. Help and version are no failures.
fn misuse(error: &clap::Error) -> ExitCode {
    let wants_json = std::env::args().any(|arg| arg == "--json");
    match error.kind() {
        ErrorKind::DisplayHelp | ErrorKind::DisplayVersion => {
            let _ = error.print();
            return ExitCode::SUCCESS;
        }
        _ if wants_json => {
            let text = error.render().to_string();
            let first = text.lines().next().unwrap_or_default();
            Output::new(true).failure(&Failure::misuse(first.trim_start_matches("error: ")));
        }
        // It quotes what it was given.
        _ => Output::new(false).notice(error.render().to_string().trim_end()),
    }
    ExitCode::from(2)
}

/// Whether its log is read by operators, who were not there when it began.
fn runs_on(verb: &Verb) -> bool {
    matches!(verb, Verb::Broker(_) | Verb::Gateway(_) | Verb::Worker(_) | Verb::Canary(_))
}

fn start(verb: Verb, output: Output) -> Result<(), Failure> {
    // A log line in the middle of a drawn screen helps nobody.
    let is_drawn_over = matches!(verb, Verb::Chat(_)) && std::io::stderr().is_terminal();
    if !is_drawn_over {
        logs::begin(runs_on(&verb));
    }
    runtime::raise_file_limit();
    if matches!(verb, Verb::Broker(_)) {
        allocator::keep_what_was_used();
    }
    let purpose = match &verb {
        Verb::Worker(_) => Purpose::Node,
        // A worker's machine has nothing else to do.
        Verb::Broker(_) | Verb::Gateway(_) | Verb::Bench(bench::args::BenchVerb::Worker(_)) => Purpose::Node,
        Verb::Bench(_) => Purpose::Load,
        _ => Purpose::Tool,
    };
    let runtime = runtime::build(purpose).map_err(Failure::failed)?;
    runtime.block_on(dispatch(verb, output))
}

async fn dispatch(verb: Verb, output: Output) -> Result<(), Failure> {
    let not_built = |what: &str| Err(Failure::NotBuilt(format!("`stentor {what}`")));
    match verb {
        Verb::Dev(args) => Box::pin(dev::run(args, output)).await,
        Verb::Broker(args) => Box::pin(node::broker(&args)).await,
        Verb::Gateway(args) => Box::pin(node::gateway(&args)).await,
        Verb::Worker(args) => Box::pin(node::worker(&args)).await,
        Verb::Token(args) => Box::pin(dev::urls::token(args, output)).await,
        Verb::User(verb) => stentor_cli_user::run(verb, output).await,
        Verb::Admin(verb) => stentor_cli_admin::run(verb, drill::run, output).await,
        Verb::Cluster(verb) => Box::pin(cluster::run(verb, output)).await,
        #[cfg(feature = "tui")]
        Verb::Chat(args) => stentor_tui::run(args, output).await,
        #[cfg(not(feature = "tui"))]
        Verb::Chat(_) => Err(Failure::without_feature("tui")),
        Verb::Canary(args) => stentor_cli_user::canary::run(args, output).await,
        Verb::Bench(verb) => Box::pin(bench::run(verb, output)).await,
        Verb::Config(verb) => config::run(verb, output),
        Verb::Doctor(args) => Box::pin(doctor::run(args, output)).await,
        Verb::Kubernetes(verb) => stentor_cli_admin::kubernetes::run(verb, output).await,
        Verb::Chaos(_) => not_built("chaos"),
    }
}
