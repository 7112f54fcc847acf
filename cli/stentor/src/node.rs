//! `stentor broker`, `gateway` and `worker`: runs one node until SIGTERM. The configuration file is only read.

use std::{
    future::pending,
    path::{Path, PathBuf},
    time::Duration,
};

use clap::Args;
use stentor_broker::{Broker, BrokerConfig, ConfigError, Environment, ReadyError};
use stentor_cli_core::{failure::Failure, output::Output, shutdown::terminated};
use stentor_control::health::NEWS;
use stentor_gateway::{GatewayConfig, WorkerNode, WorkerNodeConfig};
use stentor_transport::config::{self, NodeConfig, Written};
use tokio::signal::unix::{SignalKind, signal};

use crate::{
    assets::ASSETS,
    extensions::{EXTENSIONS, broker_environment},
    logs,
};

/// Options of `broker`, `gateway` and `worker`.
#[derive(Debug, Args)]
pub(crate) struct NodeArgs {
    /// The node's configuration (TOML; docs/operations/configuration.md). Variables like STENTOR__NAME add to it, and are
    /// enough without it
    #[arg(long, value_name = "FILE")]
    pub(crate) config: Option<PathBuf>,
}

/// Options of `broker`.
#[derive(Debug, Args)]
pub(crate) struct BrokerArgs {
    #[command(flatten)]
    node: NodeArgs,
    /// End a hold under which this release cannot serve the cluster, when no broker runs to take `admin upgrade finalize`. The
    /// previous release cannot return afterwards
    #[arg(long, env = "STENTOR_FINALIZE_UPGRADE")]
    finalize_upgrade: bool,
}

/// A node's configuration, not read yet.
pub(crate) struct Source {
    file: Option<PathBuf>,
    /// The text of the file, and the environment.
    pub(crate) written: Written,
    /// From which relative paths count: the file's, or where this process was started.
    pub(crate) folder: PathBuf,
}

impl Source {
    /// Looks at a file, if there is one, and at the environment.
    pub(crate) fn new(file: Option<&Path>) -> Result<Self, Failure> {
        let variables = config::variables().map_err(Failure::misuse)?;
        let Some(path) = file else {
            if variables.is_empty() {
                let example = format!("{}NAME", config::PREFIX);
                return Err(Failure::misuse(format_args!(
                    "say what to run: --config FILE, or variables like {example}"
                )));
            }
            let folder = std::env::current_dir().map_err(Failure::failed)?;
            return Ok(Self { file: None, written: Written::new("", variables), folder });
        };
        let cannot = |error| Failure::misuse(format_args!("cannot read {}: {error}", path.display()));
        let text = std::fs::read_to_string(path).map_err(cannot)?;
        let canonical = path.canonicalize().map_err(cannot)?;
        let folder = canonical.parent().unwrap_or(&canonical).to_owned();
        Ok(Self { file: Some(path.to_owned()), written: Written::new(text, variables), folder })
    }

    fn read<T: NodeConfig>(&self) -> Result<T, Failure> {
        self.written.read().map_err(|error| Failure::Misuse(self.told(&error)))
    }

    /// A mistake, with the name of the file unless it is the environment's.
    pub(crate) fn told(&self, error: &ConfigError) -> String {
        let told = error.to_string();
        match &self.file {
            Some(file) if !told.starts_with(config::PREFIX) => format!("{}: {told}", file.display()),
            _ => told,
        }
    }
}

/// How long a node may take to come up before it says what it lacks: well before `cluster up` gives up and quotes it.
const READY_WITHIN: Duration = Duration::from_secs(20);

/// Runs a broker.
pub(crate) async fn broker(args: &BrokerArgs) -> Result<(), Failure> {
    ignore_hangup()?;
    let source = Source::new(args.node.config.as_deref())?;
    let config = source.read::<BrokerConfig>()?.in_folder(&source.folder);
    let name = config.name.clone();
    let environment = Environment { finalizes_upgrade: args.finalize_upgrade, ..broker_environment() };
    // Nobody waits for SIGTERM yet, so that it ends the process at once, however long the directory takes to be opened. That
    // is a crash, which the directory survives.
    let broker = Box::pin(stentor_broker::start_in(environment, config)).await.map_err(Failure::failed)?;
    let stop = terminated()?;
    let ended = tokio::select! {
        ended = end_of(&name, stop, broker.failed()) => ended,
        () = say_what_it_lacks(&broker, &name) => Ok(()),
    };
    broker.shutdown().await;
    ended
}

/// Its peers may still be starting: it goes on, and /readyz says so too. Never ends.
async fn say_what_it_lacks(broker: &Broker, name: &str) {
    if let Err(why @ ReadyError::Deadline(_)) = broker.ready(READY_WITHIN).await {
        match logs::are_json() {
            true => tracing::warn!(target: NEWS, event = "not_ready", "{name}: {why}"),
            false => Output::new(false).notice(&format!("{name}: {why}")),
        }
    }
    pending().await
}

/// Runs a gateway.
pub(crate) async fn gateway(args: &NodeArgs) -> Result<(), Failure> {
    ignore_hangup()?;
    let source = Source::new(args.config.as_deref())?;
    let config = source.read::<GatewayConfig>()?.in_folder(&source.folder);
    let name = config.name.clone();
    let gateway = Box::pin(stentor_gateway::start(config, ASSETS, EXTENSIONS)).await.map_err(Failure::failed)?;
    let ended = end_of(&name, terminated()?, gateway.failed()).await;
    gateway.shutdown().await;
    ended
}

/// Runs a worker.
pub(crate) async fn worker(args: &NodeArgs) -> Result<(), Failure> {
    ignore_hangup()?;
    let source = Source::new(args.config.as_deref())?;
    let config = source.read::<WorkerNodeConfig>()?.in_folder(&source.folder);
    let name = config.name.clone();
    let mut worker = Box::pin(WorkerNode::start(config, EXTENSIONS)).await.map_err(Failure::failed)?;
    let ended = end_of(&name, terminated()?, worker.failed()).await;
    worker.shutdown().await;
    ended
}

/// Waits until a node is told to stop, or fails.
async fn end_of(name: &str, stop: impl Future<Output = ()>, why: impl Future<Output = String>) -> Result<(), Failure> {
    tokio::select! {
        () = stop => {
            tracing::info!(target: NEWS, event = "stopping", "{name} was told to stop");
            Ok(())
        }
        why = why => Err(Failure::failed(format_args!("{name} has stopped: {why}"))),
    }
}

/// A node has no terminal to lose, and reads its certificates again by itself.
fn ignore_hangup() -> Result<(), Failure> {
    // Its handler stays when this is dropped, and does nothing.
    signal(SignalKind::hangup()).map(drop).map_err(Failure::failed)
}
