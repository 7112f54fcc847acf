//! Options of `stentor cluster`.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use stentor_cli_core::cluster_file::Role;

/// Which cluster of processes.
#[derive(Debug, Clone, Args)]
pub(crate) struct FolderArgs {
    /// The cluster's folder
    #[arg(long, env = "STENTOR_DIR")]
    pub(crate) dir: PathBuf,
    /// Print results as JSON
    #[arg(id = "json", long = "json")]
    _json: bool,
}

/// One node of a cluster.
#[derive(Debug, Args)]
pub(crate) struct NamedArgs {
    /// broker-1, gateway-1…
    pub(crate) name: String,
    #[command(flatten)]
    pub(crate) folder: FolderArgs,
}

/// What to do with a cluster of processes. The processes go on when the command has ended.
#[derive(Debug, Subcommand)]
pub(crate) enum ClusterVerb {
    /// Make a cluster, or start all nodes of the one that is there; ends when all are ready
    Up {
        #[command(flatten)]
        folder: FolderArgs,
        #[command(flatten)]
        size: SizeArgs,
    },
    /// Start a node; ends when it is ready
    Start(NamedArgs),
    /// Stop a node with SIGTERM and wait for its end
    Stop(NamedArgs),
    /// Stop a node with SIGKILL
    Kill(NamedArgs),
    /// Add a node and start it
    Add {
        /// What it does
        #[arg(long, value_enum)]
        role: Role,
        /// Its zone: replicas of a shard are placed in different zones where possible
        #[arg(long)]
        zone: Option<String>,
        /// Its region
        #[arg(long, value_parser = region)]
        region: Option<String>,
        #[command(flatten)]
        folder: FolderArgs,
    },
    /// Stop a node and forget it; a broker gives its replicas to others first
    Remove {
        /// broker-4, gateway-2…
        name: String,
        #[command(flatten)]
        folder: FolderArgs,
    },
    /// Which nodes run
    Status(FolderArgs),
    /// Stop all nodes; `up` starts them again
    Down(FolderArgs),
}

/// How large a new cluster is; one that is there may be asked for by its own numbers.
#[derive(Debug, Args)]
pub(crate) struct SizeArgs {
    /// Brokers of a new cluster [default: 3]
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..=32))]
    pub(crate) brokers: Option<u32>,
    /// Gateways of a new cluster [default: 1]
    #[arg(long, value_parser = clap::value_parser!(u32).range(0..=64))]
    pub(crate) gateways: Option<u32>,
    /// Workers of a new cluster; with 0, the gateways run the feed's consumers [default: 0]
    #[arg(long, value_parser = clap::value_parser!(u32).range(0..=64))]
    pub(crate) workers: Option<u32>,
    /// Data shards of a new cluster [default: 6]
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..=4096))]
    pub(crate) shards: Option<u32>,
    /// The zones of a new cluster's nodes, assigned in turn: a,b,c
    #[arg(long, value_delimiter = ',')]
    pub(crate) zones: Vec<String>,
    /// The regions of a new cluster's nodes, assigned in turn: a,b,c. Each gets a gateway unless --gateways is given
    #[arg(long, value_delimiter = ',', value_parser = region)]
    pub(crate) regions: Vec<String>,
    /// The file store of a new cluster: a folder, or s3://, gs:// or az:// [default: files in the cluster's folder]
    #[arg(long, value_name = "URL")]
    pub(crate) file_store: Option<String>,
    /// Found a new cluster with all safeguards, and with the operator's key in keys/operator.key
    #[arg(long)]
    pub(crate) safeguards: bool,
    /// Start without message search, and remove its index
    #[arg(long)]
    pub(crate) no_search: bool,
    /// Serve XMPP clients for the domain localhost; the folder keeps this
    #[arg(long)]
    pub(crate) xmpp: bool,
}

fn region(name: &str) -> Result<String, &'static str> {
    stentor_engine::meta::regions::check_name(name).map(|()| name.to_owned())
}
