//! `stentor doctor`: checks a machine and a cluster and suggests remedies. It changes nothing that it checks.

pub(crate) mod certificates;
mod cluster;
mod disk;
mod erasure;
mod faults;
mod file_store;
pub(crate) mod finding;
mod machine;
mod rtc;

use std::path::{Path, PathBuf};

use clap::Args;
use serde::Deserialize;
use stentor_cli_core::{args::ContextArgs, cluster_file::Role, failure::Failure, output::Output};

use self::finding::{Finding, State};
use crate::{config, node::Source};

/// The key that says where a broker's data lie, whatever else there is.
#[derive(Deserialize)]
struct Data {
    data_dir: PathBuf,
    log_dir: Option<PathBuf>,
    #[serde(default)]
    development: bool,
}

/// Options of `doctor`. A cluster is looked at when one is named.
#[derive(Debug, Args)]
pub(crate) struct DoctorArgs {
    #[command(flatten)]
    pub(crate) context: ContextArgs,
    /// Measure the disk of this folder; default: the one of --config
    #[arg(long, value_name = "DIR")]
    pub(crate) data_dir: Option<PathBuf>,
    /// Check the configuration and the certificates of this node
    #[arg(long, value_name = "FILE")]
    pub(crate) config: Option<PathBuf>,
}

/// Looks at this machine, at a node's configuration and at a cluster, as far as they were named.
pub(crate) async fn run(args: DoctorArgs, output: Output) -> Result<(), Failure> {
    let source = args.config.as_deref().map(|file| Source::new(Some(file))).transpose()?;
    let mut findings = vec![machine::open_files(), machine::udp_buffers(), machine::clock()];
    let (mut data_dir, mut log_dir) = (args.data_dir, None);
    if let Some(source) = &source {
        let checked = config::look(source, None);
        findings.push(configuration(&checked.mistakes));
        findings.extend(checked.certificates);
        findings.extend(file_store::look(source).await);
        if checked.role != Role::Worker {
            findings.extend(rtc::diagnose(source).await);
        }
        if checked.role == Role::Broker {
            let own = source.written.part::<Data>().map(|data| source.folder.join(data.data_dir));
            let has_data = own.as_deref().and_then(|dir| dir.read_dir().ok()?.next()).is_some();
            let is_production = source.written.part::<Data>().is_some_and(|data| !data.development);
            findings.extend((has_data && is_production && source.written.has("bootstrap")).then(bootstrap));
            let own_log = source.written.part::<Data>().and_then(|data| data.log_dir);
            log_dir = own_log.filter(|_| data_dir.is_none()).map(|dir| source.folder.join(dir));
            data_dir = data_dir.or(own);
        }
    }
    if let Some(dir) = data_dir {
        let looked = tokio::task::spawn_blocking(move || disk::look(nearest(&dir), log_dir.as_deref().map(nearest)));
        findings.extend(looked.await.map_err(Failure::failed)?);
    }
    if args.context.dir.is_some() || args.context.server.is_some() {
        findings.extend(cluster::look(&args.context).await);
    }
    finding::conclude(&findings, output)
}

fn configuration(mistakes: &[String]) -> Finding {
    let state = State::of(!mistakes.is_empty(), false);
    let figure = if mistakes.is_empty() { "complete".to_owned() } else { mistakes.join("; ") };
    Finding::new("configuration", state, figure)
        .explained("The node does not start.", "mend it; `stentor config print-default` lists all keys")
}

fn bootstrap() -> Finding {
    Finding::new("bootstrap", State::Warning, "the broker has data, and its configuration still has [bootstrap]")
        .explained(
            "If all data directories are lost, the brokers create an empty cluster in place of this one.",
            "remove [bootstrap] from the configuration of all brokers",
        )
}

/// The folder itself, or the one in which it would be made.
fn nearest(dir: &Path) -> &Path {
    dir.ancestors().find(|folder| folder.is_dir()).unwrap_or(dir)
}
