//! The top-level command line; each command's options are defined beside it. A command that is not built still parses,
//! so that it can report that.

use std::ffi::OsString;

use clap::{Args, CommandFactory, FromArgMatches, Parser, Subcommand};
use stentor_cli_admin::{AdminArgs, kubernetes::KubernetesVerb};
use stentor_cli_core::args::TokenArgs;
use stentor_cli_user::{UserVerb, canary::CanaryArgs};
#[cfg(feature = "tui")]
use stentor_tui::ChatArgs;

use crate::{
    bench::args::BenchVerb,
    cluster::args::ClusterVerb,
    config::args::ConfigVerb,
    dev::DevArgs,
    doctor::DoctorArgs,
    node::{BrokerArgs, NodeArgs},
};

/// Stentor: ordered, durable conversations for chat.
#[derive(Debug, Parser)]
#[command(name = "stentor", version, about, disable_help_subcommand = true)]
pub(crate) struct Cli {
    #[command(subcommand)]
    pub(crate) verb: Verb,
}

#[cfg(not(feature = "tui"))]
type ChatArgs = NotBuiltArgs;

/// What to do.
#[derive(Debug, Subcommand)]
pub(crate) enum Verb {
    /// Run a cluster of 3 brokers and 1 gateway in this process, for trying things out
    Dev(DevArgs),
    /// Run one broker
    Broker(BrokerArgs),
    /// Run one gateway
    Gateway(NodeArgs),
    /// Run one worker: webhooks, the Kafka sink, push notifications and the search index, apart from the gateways
    Worker(NodeArgs),
    /// Print a token for a user's device, signed with --signing-key or the development key of --dir
    Token(TokenArgs),
    #[command(flatten)]
    User(UserVerb),
    /// Administer a cluster
    Admin(AdminArgs),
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
    /// Check a machine and a cluster, and suggest fixes; exit code 1 if there is a problem
    Doctor(DoctorArgs),
    /// Prepare what a cluster on Kubernetes needs, from one of its pods
    #[command(subcommand)]
    Kubernetes(KubernetesVerb),
    /// Break things on purpose (not built yet)
    Chaos(NotBuiltArgs),
}

impl Cli {
    /// Parses a command line. The flag says whether the command was given `--json`, so that errors are JSON too.
    pub(crate) fn read(line: impl IntoIterator<Item = OsString>) -> Result<(Verb, bool), clap::Error> {
        let matches = Self::command().try_get_matches_from(line)?;
        let mut command = &matches;
        while let Some((_, subcommand)) = command.subcommand() {
            command = subcommand;
        }
        let verb = Self::from_arg_matches(&matches)?.verb;
        let json = match &verb {
            Verb::Chaos(args) => args.rest.iter().any(|arg| arg == "--json"),
            _ => matches!(command.try_get_one("json"), Ok(Some(&true))),
        };
        Ok((verb, json))
    }
}

/// Whatever is given to a verb that is not built.
#[derive(Debug, Args)]
pub(crate) struct NotBuiltArgs {
    /// Ignored
    #[arg(trailing_var_arg = true, allow_hyphen_values = true, hide = true)]
    pub(crate) rest: Vec<String>,
}

#[cfg(test)]
mod tests {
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
            "admin rescue --confirm-lost broker-2,broker-3 --confirm-empty-shards --json",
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
            "worker --config w.toml",
            "cluster up --dir d --workers 2",
            "config check broker.toml --role broker --json",
            "config print-default gateway",
            "config certificates d --name broker-1 --role broker --host b.internal --host 10.0.0.1",
            "doctor --json",
            "doctor --data-dir d --config broker.toml --server b:7410 --signing-key k --app a",
            "kubernetes secrets --authority ca --broker b --gateway g --host chat.example --host *.b.svc --label a=b",
            "kubernetes secrets --authority ca --operator-key k --renew-before 60 --service-account d --json",
            "kubernetes secrets --operator-key k",
            "kubernetes bootstrap --name b-0 --record r --data-dir d --config c --section s --to t",
            "kubernetes service --name g --spec {} --annotations {}",
            "kubernetes zone --node node-1.example --to /zone/zone",
            "cluster up --dir d --brokers 3 --gateways 2 --shards 16",
            "cluster kill broker-2 --dir d",
            "cluster add --role gateway --zone z --dir d",
            "cluster status --json --dir d",
            "chat --dir d --user ann --device phone",
            "canary --dir d --every 5s --within 20s --listen 0.0.0.0:7490",
            "canary --dir d --count 3 --json",
            "bench send --local --json",
        ] {
            assert!(parse(line).is_ok(), "{line}: {}", parse(line).err().unwrap());
        }
    }

    #[test]
    fn bench_and_transfer_verbs_parse() {
        for line in [
            "bench send --server g:443 --ca c --signing-key k --app a --metrics b:7490,g:7490 --workers w:1 --wait 5m",
            "bench worker --listen [::]:7600 --server g:443 --once-within 5m",
            "bench clean --server g:443 --dry-run --json",
            "bench send --dir d --conversations 1 --window 64 --size 256 --rate 5000 --seconds 2 --repeats 5",
            "bench send --local --find-p99 20 --size real --via gateway",
            "bench fanout --local --devices 1000 --gateways 2 --stuck 1 --rate 20 --html report.html",
            "bench connect --local --concurrency 32 --resumed",
            "bench idle --local --devices 5000 --conversations 5",
            "bench peers --only one-64 --only cursors --quick --repeats 5 --json",
            "bench peers --list",
            "bench peers --only steady,one-1 --nats --targets --shards 16",
            "bench steady --local --conversations 10000 --readers 100 --rate 1000 --size 256",
            "bench hold --dir d --devices 20000 --group 5 --foreground --json",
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
    fn json_is_found_at_any_depth() {
        let json = |line: &str| Cli::read(format!("stentor {line}").split(' ').map(OsString::from)).unwrap().1;
        for line in [
            "dev",
            "send c text",
            "presence set busy",
            "admin backup list d",
            "bench send",
            "config check f",
            "cluster status --dir d",
            "chaos",
        ] {
            assert_eq!((json(line), json(&format!("{line} --json"))), (false, true), "{line}");
        }
        assert!(!json("gateway") && !json("send c -- --json"));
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
