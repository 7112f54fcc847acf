//! The command line: every verb of the public face with its options. Only shapes: nothing here may decide or do
//! anything, and a verb that is not built must still parse, so that it can say so.

mod access;
mod admin;
mod backup;
pub(crate) mod bench;
pub(crate) mod config;
mod content;
mod conversation;
pub(crate) mod kubernetes;
mod message;
mod profile;
mod time;

use std::{path::PathBuf, time::Duration};

pub(crate) use access::{AccessVerb, LinkVerb, Needed, NeededArgs, RestrictArgs};
pub(crate) use admin::{AdminVerb, UpgradeVerb};
pub(crate) use backup::{BackupVerb, PlaceArgs, RestoreArgs};
use bench::BenchVerb;
use clap::{Args, Parser, Subcommand, ValueEnum};
use config::ConfigVerb;
pub(crate) use content::{ContentVerb, EntityArgs, InArgs};
pub(crate) use conversation::{ConversationVerb, HistoryShown, KeptArgs, Kind, Role};
pub(crate) use conversation::{SpaceVerb, UpdateArgs};
use kubernetes::KubernetesVerb;
pub(crate) use message::MessageVerb;
pub(crate) use message::ReadVerb;
pub(crate) use profile::{BlockArgs, ProfileVerb};
use stentor_transport::Address;
use time::{duration, duration_or_none, retention};

/// Stentor: ordered, durable conversations for chat.
#[derive(Debug, Parser)]
#[command(name = "stentor", version, about, disable_help_subcommand = true)]
pub(crate) struct Cli {
    #[command(subcommand)]
    pub(crate) verb: Verb,
}

/// What to do.
#[derive(Debug, Subcommand)]
pub(crate) enum Verb {
    /// Run a cluster of 3 brokers and 1 gateway in this process, for trying things out
    Dev(DevArgs),
    /// Run one broker
    Broker(NodeArgs),
    /// Run one gateway
    Gateway(NodeArgs),
    /// Print a token for a user's device, signed with --signing-key or the development key of --dir
    Token(TokenArgs),
    /// Create and look at conversations, add and remove participants
    #[command(subcommand)]
    Conversation(ConversationVerb),
    /// Reply to messages, edit them, react to them
    #[command(subcommand)]
    Message(MessageVerb),
    /// Send messages to a conversation, one a line
    Send(SendArgs),
    /// Follow a conversation
    Tail(TailArgs),
    /// Read a conversation's events
    History(HistoryArgs),
    /// See who is here, and set what others see
    Presence(PresenceArgs),
    /// See what users tell of themselves, and change one's own
    #[command(subcommand)]
    Profile(ProfileVerb),
    /// Block a user, or list who is blocked
    Block(BlockArgs),
    /// Look after a cluster
    #[command(subcommand)]
    Admin(AdminVerb),
    /// Run a cluster of real processes in a folder
    #[command(subcommand)]
    Cluster(ClusterVerb),
    /// Chat in the terminal
    Chat(ChatArgs),
    /// Measure again and again how long a message takes from one device to another
    Canary(CanaryArgs),
    /// Measure a cluster under load
    #[command(subcommand)]
    Bench(BenchVerb),
    /// Write and check configurations of nodes
    #[command(subcommand)]
    Config(ConfigVerb),
    /// Look whether a machine and a cluster are as they should be, and tell what to do; exit code 1 if there is a problem
    Doctor(DoctorArgs),
    /// Prepare what a cluster on Kubernetes needs, from one of its pods
    #[command(subcommand)]
    Kubernetes(KubernetesVerb),
    /// Break things on purpose (not built yet)
    Chaos(NotBuiltArgs),
}

impl Verb {
    /// Whether the caller asked for JSON, so that errors come as JSON too.
    pub(crate) fn json(&self) -> bool {
        match self {
            Self::Dev(args) => args.json,
            Self::Broker(_) | Self::Gateway(_) => false,
            Self::Token(args) => args.context.json,
            Self::Conversation(verb) => verb.context().json,
            Self::Message(verb) => verb.context().json,
            Self::Send(args) => args.context.json,
            Self::Tail(args) => args.context.json,
            Self::History(args) => args.context.json,
            Self::Presence(args) => args.context().json,
            Self::Profile(verb) => verb.context().json,
            Self::Block(args) => args.context.json,
            Self::Admin(verb) => verb.json(),
            Self::Cluster(verb) => verb.json(),
            Self::Chat(args) => args.context.json,
            Self::Canary(args) => args.context.json,
            Self::Bench(verb) => verb.json(),
            Self::Config(verb) => verb.json(),
            Self::Doctor(args) => args.context.json,
            Self::Kubernetes(verb) => verb.json(),
            Self::Chaos(args) => args.json(),
        }
    }
}

/// Which cluster of processes.
#[derive(Debug, Clone, Args)]
pub(crate) struct FolderArgs {
    /// The cluster's folder
    #[arg(long, env = "STENTOR_DIR")]
    pub(crate) dir: PathBuf,
    /// Print results as JSON
    #[arg(long)]
    pub(crate) json: bool,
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
    Start {
        /// broker-1, gateway-1…
        name: String,
        #[command(flatten)]
        folder: FolderArgs,
    },
    /// Stop a node with SIGTERM and wait for its end
    Stop {
        /// broker-1, gateway-1…
        name: String,
        #[command(flatten)]
        folder: FolderArgs,
    },
    /// Stop a node with SIGKILL
    Kill {
        /// broker-1, gateway-1…
        name: String,
        #[command(flatten)]
        folder: FolderArgs,
    },
    /// Add a node and start it
    Add {
        /// What it does
        #[arg(long, value_enum)]
        role: NodeRole,
        /// Where it stands: replicas of a shard stand in different zones, as far as there are some
        #[arg(long)]
        zone: Option<String>,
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

impl ClusterVerb {
    fn json(&self) -> bool {
        match self {
            Self::Up { folder, .. }
            | Self::Start { folder, .. }
            | Self::Stop { folder, .. }
            | Self::Kill { folder, .. }
            | Self::Add { folder, .. }
            | Self::Remove { folder, .. }
            | Self::Status(folder)
            | Self::Down(folder) => folder.json,
        }
    }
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
    /// Data shards of a new cluster [default: 16]
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..=4096))]
    pub(crate) shards: Option<u32>,
    /// Where the nodes of a new cluster stand, in turn: a,b,c
    #[arg(long, value_delimiter = ',')]
    pub(crate) zones: Vec<String>,
}

/// What a node does.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum NodeRole {
    /// Hosts replicas
    Broker,
    /// Ends client connections
    Gateway,
}

/// Whatever is given to a verb that is not built.
#[derive(Debug, Args)]
pub(crate) struct NotBuiltArgs {
    /// Ignored
    #[arg(trailing_var_arg = true, allow_hyphen_values = true, hide = true)]
    pub(crate) rest: Vec<String>,
}

impl NotBuiltArgs {
    fn json(&self) -> bool {
        self.rest.iter().any(|arg| arg == "--json")
    }
}

/// Options of `dev`.
#[derive(Debug, Args)]
pub(crate) struct DevArgs {
    /// Where data, keys and cluster.json live; without it a temporary folder, removed at the end
    #[arg(long, env = "STENTOR_DIR")]
    pub(crate) dir: Option<PathBuf>,
    /// Replay real conversations (a file, or a folder with one conversation a file; default: the bundled sample) and
    /// prove that every device got everything
    #[arg(long, value_name = "PATH", num_args = 0..=1)]
    pub(crate) demo: Option<Option<PathBuf>>,
    /// End after the demo instead of staying
    #[arg(long)]
    pub(crate) exit: bool,
    /// Print results as JSON
    #[arg(long)]
    pub(crate) json: bool,
    /// Brokers of a new cluster [default: 3]
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..=7))]
    pub(crate) brokers: Option<u32>,
    /// How many data shards a new cluster gets [default: 16]
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..=4096))]
    pub(crate) shards: Option<u32>,
}

/// Options of `broker` and `gateway`.
#[derive(Debug, Args)]
pub(crate) struct NodeArgs {
    /// The node's configuration (TOML; docs/operations/configuration.md). Variables like STENTOR__NAME add to it, and are
    /// enough without it
    #[arg(long, value_name = "FILE")]
    pub(crate) config: Option<PathBuf>,
}

/// Who acts, and on which cluster.
#[derive(Debug, Clone, Default, Args)]
pub(crate) struct ContextArgs {
    /// The folder of a development cluster
    #[arg(long, env = "STENTOR_DIR")]
    pub(crate) dir: Option<PathBuf>,
    /// Act as this user (needs a key that signs a token: --dir or --signing-key); default: the first user of cluster.json
    #[arg(long, value_name = "USER")]
    pub(crate) user: Option<String>,
    /// Act as exactly this device; default: the first free cli-N
    #[arg(long, value_name = "DEVICE")]
    pub(crate) device: Option<String>,
    /// Use this token
    #[arg(long, env = "STENTOR_TOKEN", hide_env_values = true)]
    pub(crate) token: Option<String>,
    /// Sign tokens with this private key (PEM), whose name without extension is its key id
    #[arg(long, value_name = "FILE", env = "STENTOR_SIGNING_KEY")]
    pub(crate) signing_key: Option<PathBuf>,
    /// The app whose key it is; default: the one of cluster.json
    #[arg(long, value_name = "APP", env = "STENTOR_APP")]
    pub(crate) app: Option<String>,
    /// Use this gateway (for `admin` and `conversation`: this broker's API)
    #[arg(long, value_name = "HOST:PORT")]
    pub(crate) server: Option<Address>,
    /// Trust this certificate authority; default: that of --dir, or those that this machine trusts
    #[arg(long, value_name = "FILE", env = "STENTOR_CA")]
    pub(crate) ca: Option<PathBuf>,
    /// Print results as JSON
    #[arg(long)]
    pub(crate) json: bool,
}

/// Options of `token`; `--user` and `--device` are those of the context.
#[derive(Debug, Args)]
pub(crate) struct TokenArgs {
    #[command(flatten)]
    pub(crate) context: ContextArgs,
    /// The token may call Admin; it needs neither --user nor --device
    #[arg(long)]
    pub(crate) admin: bool,
    /// How long it is good for: 10m, 8h, 30d [default: 1h, and 30d with the key of --dir]
    #[arg(long = "for", value_name = "TIME", value_parser = duration)]
    pub(crate) lasts: Option<Duration>,
}

/// Options of `send`.
#[derive(Debug, Args)]
pub(crate) struct SendArgs {
    #[command(flatten)]
    pub(crate) context: ContextArgs,
    /// The conversation
    pub(crate) conversation: String,
    /// The message
    #[arg(required_unless_present = "stdin", conflicts_with = "stdin")]
    pub(crate) text: Option<String>,
    /// Send every line of the standard input, as the bytes that it is
    #[arg(long)]
    pub(crate) stdin: bool,
    /// An idempotency key: a repeat gets the first result (with --stdin: ID-<line>)
    #[arg(long, value_name = "ID")]
    pub(crate) client_id: Option<String>,
    /// At most so many messages a second
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    pub(crate) rate: Option<u32>,
    /// At most so many unanswered messages
    #[arg(long, value_name = "N", default_value_t = 256, value_parser = clap::value_parser!(u32).range(1..=1024))]
    pub(crate) window: u32,
    /// Give up after so many seconds without progress
    #[arg(long, value_name = "S", default_value_t = 60, value_parser = clap::value_parser!(u64).range(1..=86_400))]
    pub(crate) timeout: u64,
    /// Send as an action ("/me waves") instead of a message
    #[arg(long)]
    pub(crate) action: bool,
    /// The content type; default: text/plain; charset=utf-8
    #[arg(long, value_name = "TYPE")]
    pub(crate) content_type: Option<String>,
}

/// Options of `chat`.
#[derive(Debug, Args)]
pub(crate) struct ChatArgs {
    #[command(flatten)]
    pub(crate) context: ContextArgs,
}

/// Options of `canary`.
#[derive(Debug, Args)]
pub(crate) struct CanaryArgs {
    #[command(flatten)]
    pub(crate) context: ContextArgs,
    /// Between two messages: 5s, 1m
    #[arg(long, value_name = "TIME", default_value = "5s", value_parser = duration)]
    pub(crate) every: Duration,
    /// A message that has not arrived by then is a failure
    #[arg(long, value_name = "TIME", default_value = "10s", value_parser = duration)]
    pub(crate) within: Duration,
    /// Where /metrics and /livez are served [default: 0.0.0.0:7490, and nowhere with --count]
    #[arg(long, value_name = "HOST:PORT")]
    pub(crate) listen: Option<Address>,
    /// End after so many messages, with exit code 1 if one has failed
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    pub(crate) count: Option<u64>,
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

/// Options of `tail`.
#[derive(Debug, Args)]
pub(crate) struct TailArgs {
    #[command(flatten)]
    pub(crate) context: ContextArgs,
    /// The conversation
    pub(crate) conversation: String,
    /// Start after this seq; default: after the head
    #[arg(long, value_name = "N")]
    pub(crate) after_seq: Option<u64>,
    /// End after so many printed events
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    pub(crate) count: Option<u64>,
    /// Only this kind of events: message, action, created, participant_added…
    #[arg(long)]
    pub(crate) kind: Option<String>,
    /// Fail when it has not ended after so many seconds
    #[arg(long, value_name = "S", value_parser = clap::value_parser!(u64).range(1..=86_400))]
    pub(crate) timeout: Option<u64>,
}

/// Options of `history`.
#[derive(Debug, Args)]
pub(crate) struct HistoryArgs {
    #[command(flatten)]
    pub(crate) context: ContextArgs,
    /// The conversation
    pub(crate) conversation: String,
    /// Only what comes after this seq
    #[arg(long, value_name = "N")]
    pub(crate) after_seq: Option<u64>,
    /// Only what comes before this seq
    #[arg(long, value_name = "N", conflicts_with = "after_seq")]
    pub(crate) before_seq: Option<u64>,
    /// At most so many events; without --after-seq the last ones
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    pub(crate) limit: Option<u64>,
    /// Only this kind of events
    #[arg(long)]
    pub(crate) kind: Option<String>,
    /// See everything that was acknowledged before this call, whatever the clocks do
    #[arg(long)]
    pub(crate) linearizable: bool,
}

/// Options of `presence`.
#[derive(Debug, Args)]
#[command(args_conflicts_with_subcommands = true)]
pub(crate) struct PresenceArgs {
    #[command(subcommand)]
    pub(crate) verb: Option<PresenceVerb>,
    #[command(flatten)]
    context: ContextArgs,
    /// Whose; default: everybody with whom the acting user has a direct conversation
    #[arg(value_name = "USER")]
    pub(crate) users: Vec<String>,
    /// Everybody in this conversation; may be repeated
    #[arg(long = "conversation", value_name = "ID")]
    pub(crate) conversations: Vec<String>,
    /// Go on, and print who changes
    #[arg(long)]
    pub(crate) watch: bool,
}

impl PresenceArgs {
    /// Who asks.
    pub(crate) fn context(&self) -> &ContextArgs {
        match &self.verb {
            Some(PresenceVerb::Set { context, .. }) => context,
            None => &self.context,
        }
    }
}

/// What to do with one's own presence.
#[derive(Debug, Subcommand)]
pub(crate) enum PresenceVerb {
    /// Set what others see of the acting user
    Set {
        #[command(flatten)]
        context: ContextArgs,
        /// online: what his devices say; offline: others see him as offline
        #[arg(value_enum)]
        state: ShownState,
        /// A line beside the name, at most 140 characters
        #[arg(long)]
        text: Option<String>,
        /// State and text end after this: 90s, 30m, 8h, 2d
        #[arg(long = "for", value_name = "TIME", value_parser = duration)]
        lasts: Option<Duration>,
        /// Others always see him as offline, or no longer
        #[arg(long, value_name = "BOOL", num_args = 0..=1, default_missing_value = "true")]
        hidden: Option<bool>,
        /// Others do not see when he was here last, or do again
        #[arg(long, value_name = "BOOL", num_args = 0..=1, default_missing_value = "true")]
        last_seen_hidden: Option<bool>,
    },
}

/// A state that can be set.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum ShownState {
    /// What the devices say
    Online,
    /// Not at the moment
    Away,
    /// Not to be disturbed
    Busy,
    /// Not here, whatever the devices say
    Offline,
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;

    fn parse(line: &str) -> Result<Cli, clap::Error> {
        Cli::try_parse_from(std::iter::once("stentor").chain(line.split_whitespace()))
    }

    #[test]
    fn the_command_line_is_consistent() {
        Cli::command().debug_assert();
    }

    #[test]
    fn verbs_parse_as_the_public_face_says() {
        for line in [
            "dev",
            "dev --dir d --demo --exit --json",
            "dev --demo some/folder --exit",
            "token --user ann --device phone --dir d",
            "conversation create --kind group --user ann --participant bob --json --dir d",
            "conversation add c bob --dir d",
            "conversation list --dir d --json",
            "conversation slow c --off",
            "conversation link create c --for 2d --uses 5 --approval --json",
            "conversation join TOKEN --user eve",
            "send c --stdin --rate 200 --json --timeout 300 --dir d",
            "send c text --client-id k1 --user ann --dir d",
            "tail c --after-seq 0 --count 2 --json --user bob --dir d",
            "history c --json --linearizable --limit 50",
            "admin transfer-leader 3 broker-2 --dir d",
            "admin verify --json --dir d",
            "admin rotate-gossip-key --dir d",
            "presence --dir d",
            "presence ann bob --conversation c --watch --json --dir d",
            "presence set busy --text lunch --for 30m --user ann --dir d",
            "presence set online --hidden=false --last-seen-hidden --dir d",
            "admin move 1 broker-1 broker-2 --json",
            "admin remove-broker broker-4 --signing-key operator.key --app operator --server brokers:7410 --ca ca.crt",
            "admin remove-broker --ordinals-from 3 --prefix stentor-broker",
            "token --signing-key app.key --app chat --admin --for 10m",
            "broker --config b.toml",
            "gateway",
            "config check broker.toml --role broker --json",
            "config print-default gateway",
            "config certificates d --name broker-1 --role broker --host b.internal --host 10.0.0.1",
            "doctor --json",
            "doctor --data-dir d --config broker.toml --server b:7410 --signing-key k --app a",
            "kubernetes secrets --authority ca --broker b --gateway g --host chat.example --host *.b.svc --label a=b",
            "kubernetes secrets --authority ca --operator-key k --renew-before 60 --service-account d --json",
            "kubernetes secrets --operator-key k",
            "kubernetes zone --node node-1.example --to /zone/zone",
            "cluster up --dir d --brokers 3 --gateways 2 --shards 16",
            "cluster kill broker-2 --dir d",
            "cluster add --role gateway --zone z --dir d",
            "cluster status --json --dir d",
            "chat --dir d --user ann --device phone",
            "canary --dir d --every 5s --within 20s --listen 0.0.0.0:7490",
            "canary --dir d --count 3 --json",
            "bench send --local --json",
            "bench send --dir d --conversations 1 --window 64 --size 256 --rate 5000 --seconds 2 --repeats 5",
            "bench send --local --find-p99 20 --size real --via gateway",
            "bench fanout --local --devices 1000 --gateways 2 --stuck 1 --rate 20 --html report.html",
            "bench connect --local --concurrency 32 --resumed",
            "bench idle --local --devices 5000 --conversations 5",
            "bench peers --only one-64 --only cursors --quick --repeats 5 --json",
            "bench peers --list",
            "bench cursors --local --devices 100 --window 64",
            "bench resume --local --devices 10000 --conversations 20 --missed 5 --within 1",
            "bench history --dir d --conversations 100000 --messages 50 --page 50",
            "bench mixed --local --users 10000 --largest 10000 --zipf 1.1 --rate 1000 --churn 10 --json",
            "bench presence --local --gateways 3 --pairs 1000 --rate 5000",
            "bench compare a.json b.json --json",
            "admin export --dir d",
            "admin export --conversation tea --conversation direct/ann/bob chats.jsonl --dir d --json",
            "admin export --user ann --signing-key k --app a --server b:7410",
            "admin import - --dir d --json",
        ] {
            assert!(parse(line).is_ok(), "{line}: {}", parse(line).err().unwrap());
        }
    }

    #[test]
    fn what_belongs_to_a_user_is_set_by_verbs_of_its_own() {
        for line in [
            "conversation list --archived --dir d",
            "conversation list --archived=false",
            "conversation archive c --remove",
            "conversation favourite c 2",
            "conversation mute c --for 8h",
            "conversation unread c",
            "conversation draft c text",
            "conversation draft c",
            "profile show ann bob --json",
            "profile set --name Ann --field colour=green --dir d",
            "block bob --remove",
            "block --json",
        ] {
            assert!(parse(line).is_ok(), "{line}: {}", parse(line).err().unwrap());
        }
    }

    #[test]
    fn misuse_is_found() {
        for line in [
            "send --no-such-flag",
            "conversation slow c",
            "conversation permissions c --send everybody",
            "send c",
            "send c text --stdin",
            "history c --after-seq 1 --before-seq 2",
            "dance",
            "bench dance",
            "bench send --size 0",
            "bench send --rate 1 --find-p99 2",
            "bench send --seconds -1",
            "bench peers --repeats 0",
            "presence set",
            "presence set busy --for 30",
            "presence set busy --for 9999d",
            "block --remove",
            "conversation favourite c 0",
            "conversation mute c --for 8h --remove",
        ] {
            assert!(parse(line).is_err(), "{line}");
        }
    }

    #[test]
    fn demo_takes_a_path_or_none() {
        let Verb::Dev(args) = parse("dev --demo --exit").unwrap().verb else { unreachable!() };
        assert_eq!(args.demo, Some(None));
        let Verb::Dev(args) = parse("dev --demo a/b").unwrap().verb else { unreachable!() };
        assert_eq!(args.demo, Some(Some("a/b".into())));
    }
}
