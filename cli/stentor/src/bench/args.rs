//! Options of `stentor bench`.

use std::{path::PathBuf, time::Duration};

use clap::{Arg, Args, Subcommand, ValueEnum};
use stentor_bench::{
    feature::{DirectorySettings, FloodSettings, InboxSettings, OverloadSettings, SearchSettings},
    hold::HoldSettings,
    parse::{rate, seconds},
    scenario::{
        connect::ConnectSettings, day::DaySettings, fanout::FanoutSettings, history::HistorySettings,
        idle::IdleSettings, live::LiveSettings, mixed::MixedSettings, presence::PresenceSettings,
        resume::ResumeSettings, send::SendSettings, steady::SteadySettings,
    },
};
use stentor_cli_core::args::duration;
use stentor_flow::limits;
use stentor_transport::Address;

/// What to measure.
#[derive(Debug, Subcommand)]
pub(crate) enum BenchVerb {
    /// A messenger's ordinary traffic, with cursors, receipts, typing, presence and search: the cost of one message
    #[command(mut_args = day_defaults)]
    Day {
        #[command(flatten)]
        run: RunArgs,
        #[command(flatten)]
        load: DaySettings,
    },
    /// Messages until they are acknowledged
    Send(SendBenchArgs),
    /// Messages until every device has them
    Fanout(FanoutBenchArgs),
    /// Messages until every device's durable cursor has passed them
    Cursors(FanoutBenchArgs),
    /// A trickle over many conversations, whose connected readers keep durable cursors
    Steady {
        #[command(flatten)]
        run: RunArgs,
        #[command(flatten)]
        load: SteadySettings,
        /// Messages per second, all conversations together
        #[arg(long, value_name = "N", default_value_t = 100.0, value_parser = rate)]
        rate: f64,
    },
    /// One live room: comments within its budget, until every viewer has them
    Live {
        #[command(flatten)]
        run: RunArgs,
        #[command(flatten)]
        load: LiveSettings,
        /// Attempted messages per second
        #[arg(long, value_name = "N", default_value_t = 200.0, value_parser = rate)]
        rate: f64,
    },
    /// Keep devices connected and count them by gateway; after Ctrl-C, check that each receives a message
    Hold(HoldArgs),
    /// Devices that connect, are authenticated and go away again
    Connect {
        #[command(flatten)]
        run: RunArgs,
        #[command(flatten)]
        load: ConnectSettings,
        /// Open loop: connections per second
        #[arg(long, value_name = "N", value_parser = rate)]
        rate: Option<f64>,
    },
    /// Connected devices without traffic
    Idle {
        #[command(flatten)]
        run: RunArgs,
        #[command(flatten)]
        load: IdleSettings,
    },
    /// NATS, RabbitMQ, Redis, mosquitto, ejabberd and bare QUIC and bare RocksDB beside us, in turn, in one run
    Peers(PeersBenchArgs),
    /// Everybody was away and comes back at once
    Resume {
        #[command(flatten)]
        run: RunArgs,
        #[command(flatten)]
        load: ResumeSettings,
    },
    /// The last messages of random conversations
    History {
        #[command(flatten)]
        run: RunArgs,
        #[command(flatten)]
        load: HistorySettings,
        /// Open loop: pages per second
        #[arg(long, value_name = "N", value_parser = rate)]
        rate: Option<f64>,
    },
    /// Few writers in conversations of very different sizes, with reconnecting devices and receipts
    Mixed {
        #[command(flatten)]
        run: RunArgs,
        #[command(flatten)]
        load: MixedSettings,
    },
    /// Presence changes, until a watching user is notified
    Presence {
        #[command(flatten)]
        run: RunArgs,
        #[command(flatten)]
        load: PresenceSettings,
        /// Open loop: changes per second
        #[arg(long, value_name = "N", value_parser = rate)]
        rate: Option<f64>,
    },
    /// The first page of one user's many conversations
    Inbox {
        #[command(flatten)]
        cluster: OwnClusterArgs,
        #[command(flatten)]
        load: InboxSettings,
    },
    /// Searches by name among many users
    Directory {
        #[command(flatten)]
        cluster: OwnClusterArgs,
        #[command(flatten)]
        load: DirectorySettings,
    },
    /// One user's message searches in a large app
    Search {
        #[command(flatten)]
        cluster: OwnClusterArgs,
        #[command(flatten)]
        load: SearchSettings,
    },
    /// Sends alone, and beside one user who floods every transport
    Flood {
        #[command(flatten)]
        cluster: OwnClusterArgs,
        #[command(flatten)]
        load: FloodSettings,
    },
    /// A multiple of the peak rate in an open loop with timeouts and retries, and the recovery from it
    Overload {
        #[command(flatten)]
        cluster: OwnClusterArgs,
        #[command(flatten)]
        load: OverloadSettings,
    },
    /// A load generator that waits for a coordinator: `stentor bench SCENARIO --workers HOST:PORT,…`
    Worker(WorkerBenchArgs),
    /// Remove the apps of all runs with this signing key: those that were killed, and those that still run
    Clean(CleanArgs),
    /// What changed between two reports beyond noise; ends with 1 when something got worse
    Compare(CompareArgs),
}

/// With 48 shards, each has as many messages as in a cluster of a million devices.
fn day_defaults(arg: Arg) -> Arg {
    match arg.get_id().as_str() {
        "shards" => arg.default_value("48"),
        "gateways" => arg.default_value("3"),
        "seconds" => arg.default_value("30"),
        "warm_up" => arg.default_value("10"),
        "search" => arg.hide(true).conflicts_with("no_search"),
        _ => arg,
    }
}

/// Where and how long.
#[derive(Debug, Clone, Args)]
pub(crate) struct RunArgs {
    /// Start a cluster for the run, in a temporary folder (TMPDIR), and take it down afterwards
    #[arg(long, conflicts_with = "server")]
    pub(crate) local: bool,
    /// Use the cluster of this folder
    #[arg(long, env = "STENTOR_DIR")]
    pub(crate) dir: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) remote: RemoteArgs,
    /// With --server: read the nodes' CPU time and memory from /metrics here; a name stands for all its addresses
    #[arg(long, value_name = "HOST:PORT,…", value_delimiter = ',', requires = "server")]
    pub(crate) metrics: Vec<Address>,
    /// Let these make the load together (`stentor bench worker` on each machine), and this process lead them
    #[arg(long, value_name = "HOST:PORT,…", value_delimiter = ',', conflicts_with = "local")]
    pub(crate) workers: Vec<String>,
    /// Wait so long for workers that are still starting
    #[arg(long, value_name = "TIME", value_parser = duration, requires = "workers")]
    pub(crate) wait: Option<Duration>,
    #[command(flatten)]
    pub(crate) keys: KeyArgs,
    /// Brokers of a local cluster
    #[arg(long, value_name = "N", default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..=64))]
    pub(crate) brokers: u32,
    /// Gateways of a local cluster
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=64))]
    pub(crate) gateways: u32,
    /// Data shards of a local cluster
    #[arg(long, value_name = "N", default_value_t = limits::SHARDS, value_parser = clap::value_parser!(u32).range(1..=4096))]
    pub(crate) shards: u32,
    /// Index the messages of a local cluster for search, as `cluster up` does
    #[arg(long, requires = "local")]
    pub(crate) search: bool,
    /// How long one repeat is measured
    #[arg(long, value_name = "S", default_value_t = 10.0, value_parser = seconds)]
    pub(crate) seconds: f64,
    /// How long before anything counts
    #[arg(long, value_name = "S", default_value_t = 3.0, value_parser = seconds)]
    pub(crate) warm_up: f64,
    /// How often it is measured; results are medians
    #[arg(long, value_name = "N", default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..=100))]
    pub(crate) repeats: u32,
    /// Print the report as JSON
    #[arg(id = "json", long = "json")]
    _json: bool,
    /// Write the report as a page with plots
    #[arg(long, value_name = "FILE")]
    pub(crate) html: Option<PathBuf>,
}

/// The cluster of a scenario that restarts nodes or changes settings: 3 brokers and a gateway.
#[derive(Debug, Args)]
pub(crate) struct OwnClusterArgs {
    /// The `stentor` program that runs the nodes, to compare releases [default: this one]
    #[arg(long, value_name = "FILE")]
    pub(crate) binary: Option<PathBuf>,
    /// Start a cluster for the run, in a temporary folder (TMPDIR); this scenario runs on no other
    #[arg(id = "local", long = "local", required = true)]
    _local: bool,
    /// Data shards of the cluster
    #[arg(long, value_name = "N", default_value_t = 16, value_parser = clap::value_parser!(u32).range(1..=4096))]
    pub(crate) shards: u32,
    /// Print the report as JSON
    #[arg(id = "json", long = "json")]
    _json: bool,
}

/// A cluster that is known by its address. The flags are those of the other commands.
#[derive(Debug, Clone, Args)]
pub(crate) struct RemoteArgs {
    /// Use the cluster of this gateway, in a temporary app; devices are spread over all addresses of a name
    #[arg(long, value_name = "HOST:PORT")]
    pub(crate) server: Option<Address>,
    /// With --server: trust this certificate authority; default: that of --dir, or those that this machine trusts
    #[arg(long, value_name = "FILE", env = "STENTOR_CA")]
    pub(crate) ca: Option<PathBuf>,
    /// With --server: the private key (PEM) of an existing app, whose name without extension is its key id
    #[arg(long, value_name = "FILE", env = "STENTOR_SIGNING_KEY")]
    pub(crate) signing_key: Option<PathBuf>,
    /// The app whose key it is; its data is not touched
    #[arg(long, value_name = "APP", env = "STENTOR_APP")]
    pub(crate) app: Option<String>,
    /// With --server: the `aud` of all tokens, also those of the temporary app
    #[arg(long, value_name = "NAME", env = "STENTOR_AUDIENCE")]
    pub(crate) audience: Option<String>,
    /// With --server: the `iss` of the tokens of --app
    #[arg(long, value_name = "NAME", env = "STENTOR_ISSUER")]
    pub(crate) issuer: Option<String>,
}

/// Options of `bench hold`.
#[derive(Debug, Args)]
pub(crate) struct HoldArgs {
    /// Use the cluster of this folder
    #[arg(long, env = "STENTOR_DIR")]
    pub(crate) dir: PathBuf,
    #[command(flatten)]
    pub(crate) load: HoldSettings,
    /// Print the counts as lines of JSON
    #[arg(id = "json", long = "json")]
    _json: bool,
}

/// Options of `bench clean`.
#[derive(Debug, Args)]
pub(crate) struct CleanArgs {
    #[command(flatten)]
    pub(crate) remote: RemoteArgs,
    /// Take the authority and the signing key from the folder of a development cluster
    #[arg(long, env = "STENTOR_DIR")]
    pub(crate) dir: Option<PathBuf>,
    /// List the apps, and remove nothing
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// Print results as JSON
    #[arg(id = "json", long = "json")]
    _json: bool,
}

/// With what coordinator and workers know each other.
#[derive(Debug, Clone, Args)]
pub(crate) struct KeyArgs {
    /// Certificate of the cluster's authority for coordinator or worker (PEM); without it one is issued by D/pki/ca.key
    #[arg(long, value_name = "FILE", requires = "key", conflicts_with = "server")]
    pub(crate) cert: Option<PathBuf>,
    /// The certificate's private key (PEM)
    #[arg(long, value_name = "FILE", requires = "cert")]
    pub(crate) key: Option<PathBuf>,
}

/// Options of `bench worker`. It serves one coordinator at a time, run after run, until it is stopped. Both sides show a
/// certificate of the cluster's authority, or with `--server` one that derives from the signing key.
#[derive(Debug, Args)]
pub(crate) struct WorkerBenchArgs {
    /// Where to wait; port 0 takes any free one
    #[arg(long, value_name = "HOST:PORT")]
    pub(crate) listen: Address,
    /// The cluster's folder, or a copy of its cluster.json, keys/ and pki/
    #[arg(long, env = "STENTOR_DIR", required_unless_present = "server")]
    pub(crate) dir: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) remote: RemoteArgs,
    /// Exit after one run, and fail if none begins within this time
    #[arg(long, value_name = "TIME", value_parser = duration)]
    pub(crate) once_within: Option<Duration>,
    #[command(flatten)]
    pub(crate) keys: KeyArgs,
    /// Print where it listens as JSON
    #[arg(id = "json", long = "json")]
    _json: bool,
}

/// Options of `bench peers`. `make peers` installs the servers; each is started and stopped here, on free ports.
#[derive(Debug, Args)]
pub(crate) struct PeersBenchArgs {
    /// Only these works (--list names them); `steady` stands for both of its rates
    #[arg(long, value_name = "WORK,…", value_delimiter = ',')]
    pub(crate) only: Vec<String>,
    /// Only beside NATS JetStream with the same durability; the other servers need not be installed
    #[arg(long)]
    pub(crate) nats: bool,
    /// Only the works whose ratios to NATS have limits; ends with 1 when one is missed
    #[arg(long)]
    pub(crate) targets: bool,
    /// Our data shards, where a work has no number of its own; by default those of a new cluster
    #[arg(long, value_name = "N", default_value_t = limits::SHARDS, value_parser = clap::value_parser!(u32).range(1..=4096))]
    pub(crate) shards: u32,
    /// Shorter repeats, and only the first peer of each work: one work in less than a
    /// minute (growth in a quarter of an hour: it creates a million conversations)
    #[arg(long)]
    pub(crate) quick: bool,
    /// How often both sides are measured, in turn; results are medians
    #[arg(long, value_name = "N", default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..=100))]
    pub(crate) repeats: u32,
    /// How long each repeat is measured (10; 2 with --quick)
    #[arg(long, value_name = "S", value_parser = seconds)]
    pub(crate) seconds: Option<f64>,
    /// Print the names of all works and who is beside us
    #[arg(long)]
    pub(crate) list: bool,
    /// Print the table as JSON
    #[arg(id = "json", long = "json")]
    _json: bool,
}

/// Options of `bench send`.
#[derive(Debug, Args)]
pub(crate) struct SendBenchArgs {
    #[command(flatten)]
    pub(crate) run: RunArgs,
    #[command(flatten)]
    pub(crate) load: SendSettings,
    /// Open loop: messages per second; latencies count from when each was due
    #[arg(long, value_name = "N", value_parser = rate)]
    pub(crate) rate: Option<f64>,
    /// Find the highest rate at which 99 of 100 messages take at most this many ms
    #[arg(long, value_name = "MS", conflicts_with = "rate", value_parser = seconds)]
    pub(crate) find_p99: Option<f64>,
    /// Who sends, and how
    #[arg(long, value_enum, default_value_t = Via::Gateway)]
    pub(crate) via: Via,
}

/// Options of `bench fanout`.
#[derive(Debug, Args)]
pub(crate) struct FanoutBenchArgs {
    #[command(flatten)]
    pub(crate) run: RunArgs,
    #[command(flatten)]
    pub(crate) load: FanoutSettings,
    /// Open loop: messages per second, all conversations together
    #[arg(long, value_name = "N", value_parser = rate)]
    pub(crate) rate: Option<f64>,
    /// Find the highest rate at which 99 of 100 deliveries take at most this many ms
    #[arg(long, value_name = "MS", conflicts_with = "rate", value_parser = seconds)]
    pub(crate) find_p99: Option<f64>,
}

/// Options of `bench compare`.
#[derive(Debug, Args)]
pub(crate) struct CompareArgs {
    /// The report of before (written by `--json`)
    #[arg(value_name = "A.json")]
    pub(crate) before: PathBuf,
    /// The report of after
    #[arg(value_name = "B.json")]
    pub(crate) after: PathBuf,
    /// Print results as JSON
    #[arg(id = "json", long = "json")]
    _json: bool,
}

/// What messages go through.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Via {
    /// Devices at gateways
    Gateway,
    /// gRPC streams at the brokers
    Api,
    /// A backend's unary gRPC calls at gateways, from --window callers
    Grpc,
    /// The same calls with JSON
    Json,
}
