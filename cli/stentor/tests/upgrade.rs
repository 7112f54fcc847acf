//! Tests a rolling upgrade from each release under load, with real processes of both builds: no send fails, rollback
//! works until it is finalized, and nothing is lost or duplicated. `make upgrade-test` builds the old binaries.

use std::{
    cell::Cell,
    io::Write,
    path::PathBuf,
    process::{Command, Stdio},
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    thread::JoinHandle,
};

use serde_json::Value;
use stentor_client::{Client, ClientTls, ConversationId, Incoming};
use stentor_engine::apply::LEVEL;

use crate::support::{Ended, cluster_file, eventually, list, stentor, wait_until};

/// A folder whose nodes are of either build.
struct Mixed {
    folder: tempfile::TempDir,
    released: PathBuf,
}

#[derive(Clone, Copy)]
enum Build {
    Released,
    This,
}

impl Mixed {
    fn start(commit: &str) -> Self {
        let binaries = std::env::var_os("STENTOR_RELEASED").expect("STENTOR_RELEASED names the folder of old binaries");
        let released = PathBuf::from(binaries).join(commit);
        let mixed = Self { folder: tempfile::tempdir().unwrap(), released };
        mixed.run(Build::Released, &["cluster", "up", "--shards", "4"]).well();
        mixed
    }

    fn command(&self, build: Build, args: &[&str]) -> Command {
        let mut command = match build {
            Build::Released => Command::new(&self.released),
            Build::This => stentor(&[]),
        };
        command.args(args).arg("--dir").arg(self.folder.path());
        command
    }

    fn run(&self, build: Build, args: &[&str]) -> Ended {
        Ended::new(self.command(build, args).output().unwrap())
    }

    /// Stops a node and starts it again as this build.
    fn replace(&self, node: &str, build: Build) {
        self.run(Build::This, &["cluster", "stop", node]).well();
        self.run(build, &["cluster", "start", node]).well();
    }

    fn upgrade(&self, verb: &str) -> Value {
        self.run(Build::This, &["admin", "upgrade", verb, "--json"]).well().rows().remove(0)
    }

    /// The output of a command that must succeed. Spaces separate its words.
    fn output(&self, build: Build, line: &str) -> String {
        self.run(build, &line.split(' ').collect::<Vec<_>>()).well().stdout
    }

    fn split_all_shards(&self) {
        for shard in ["1", "2", "3", "4"] {
            let is_split = || self.run(Build::This, &["admin", "split", shard]).code == 0;
            wait_until("the shard is split", is_split);
        }
    }

    fn verified(&self) {
        wait_until("verify is clean", || self.run(Build::This, &["admin", "verify"]).code == 0);
    }
}

impl Drop for Mixed {
    fn drop(&mut self) {
        for node in ["gateway-1", "broker-1", "broker-2", "broker-3"] {
            let _ = self.run(Build::This, &["cluster", "kill", node]);
        }
    }
}

/// Sends lines, a hundred a second, until it is told to stop; every line must be acknowledged.
struct Traffic {
    stop: Arc<AtomicBool>,
    /// Nothing is sent while this is locked.
    pause: Arc<Mutex<()>>,
    sender: JoinHandle<usize>,
}

impl Traffic {
    fn start(cluster: &Mixed, conversation: &str) -> Self {
        let stop = Arc::new(AtomicBool::new(false));
        let pause = Arc::new(Mutex::new(()));
        let (stopped, paused, mut sent) = (stop.clone(), pause.clone(), 0);
        let args = ["send", conversation, "--stdin", "--rate", "100", "--json", "--timeout", "120"];
        let mut child = cluster.command(Build::Released, &args);
        child.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = child.spawn().unwrap();
        let sender = std::thread::spawn(move || {
            let mut lines = child.stdin.take().unwrap();
            let output = std::thread::spawn(move || Ended::new(child.wait_with_output().unwrap()));
            while !stopped.load(Ordering::Relaxed) {
                drop(paused.lock());
                writeln!(lines, "line {sent}").unwrap();
                sent += 1;
                std::thread::sleep(std::time::Duration::from_millis(10));
            }
            drop(lines);
            let ended = output.join().unwrap().well();
            let acknowledged = ended.rows().iter().filter(|row| row["seq"].is_u64()).count();
            assert_eq!(acknowledged, sent, "{}", ended.stderr);
            sent
        });
        Self { stop, pause, sender }
    }

    fn paused(&self, during: impl FnOnce()) {
        let _pause = self.pause.lock();
        during();
    }

    fn stop(self) -> usize {
        self.stop.store(true, Ordering::Relaxed);
        self.sender.join().unwrap()
    }
}

/// Revokes a user, a device and a token, suspends a user and erases one. Returns their tokens.
fn bar_users(cluster: &Mixed, prefix: &str) -> Vec<String> {
    let acts = [
        "revoke --user USER",
        "revoke --user USER --device phone",
        "revoke --revoked-token TOKEN",
        "suspend USER",
        "erase-user USER",
    ];
    let bar = |(n, act): (usize, &str)| {
        let user = format!("{prefix}-{n}");
        let token = cluster.output(Build::Released, &format!("token --user {user} --device phone")).trim().to_owned();
        let accepted = || {
            Probe::commands(cluster, &token)
                .iter_mut()
                .map(|it| it.output().unwrap())
                .filter(|it| it.status.success())
                .count()
        };
        wait_until("all nodes accept the token", || accepted() == 4);
        cluster.output(Build::Released, &format!("admin {}", act.replace("USER", &user).replace("TOKEN", &token)));
        wait_until("the token is refused", || accepted() == 0);
        token
    };
    acts.into_iter().enumerate().map(bar).collect()
}

/// Calls all nodes with refused tokens until it is stopped. None may ever be accepted.
struct Probe(Traffic);

impl Probe {
    /// A call at each node.
    fn commands(cluster: &Mixed, token: &str) -> Vec<Command> {
        let at = |node: &Value| {
            let server = node["quic"].as_str().or(node["api"].as_str()).unwrap();
            cluster.command(Build::Released, &["conversation", "list", "--server", server, "--token", token])
        };
        list(&cluster_file(cluster.folder.path())["nodes"]).iter().map(at).collect()
    }

    fn start(cluster: &Mixed, tokens: Vec<String>) -> Self {
        let mut commands: Vec<_> = tokens.iter().flat_map(|token| Self::commands(cluster, token)).collect();
        let stop = Arc::new(AtomicBool::new(false));
        let (stopped, mut refused, mut is_last) = (stop.clone(), 0, false);
        let sender = std::thread::spawn(move || {
            while !std::mem::replace(&mut is_last, stopped.load(Ordering::Relaxed)) {
                for command in &mut commands {
                    let ended = Ended::new(command.output().unwrap());
                    assert_ne!(ended.code, 0, "{command:?}");
                    refused +=
                        usize::from(["TOKEN_REVOKED", "USER_SUSPENDED"].iter().any(|it| ended.stderr.contains(it)));
                }
            }
            refused
        });
        Self(Traffic { stop, pause: Arc::default(), sender })
    }

    fn stop(self) {
        let refused = self.0.stop();
        println!("{refused} attempts with revoked tokens were refused");
        assert!(refused >= 20);
    }
}

/// A device of Bob that moves both cursors with every event of a conversation.
struct Reader {
    client: Client,
    conversation: ConversationId,
    /// The lower of the two cursors, as the server has confirmed them.
    confirmed: Arc<AtomicU64>,
    runtime: tokio::runtime::Runtime,
}

impl Reader {
    fn start(cluster: &Mixed, conversation: &str) -> Self {
        let (file, runtime) = (cluster_file(cluster.folder.path()), tokio::runtime::Runtime::new().unwrap());
        let gateway = list(&file["nodes"]).iter().find(|node| node["name"] == "gateway-1").unwrap();
        let builder = Client::builder()
            .gateway(gateway["quic"].as_str().unwrap().parse::<std::net::SocketAddr>().unwrap())
            .tls(ClientTls::public(file["ca"].as_str().unwrap().as_ref()).unwrap())
            .token(cluster.output(Build::Released, "token --user bob --device reader").trim());
        let (client, conversation) =
            (runtime.block_on(builder.connect()).unwrap(), ConversationId::new(conversation).unwrap());
        runtime.block_on(client.subscribe(&conversation, stentor_client::From::Cursor)).unwrap();
        let confirmed = Arc::default();
        runtime.spawn(Self::read(client.clone(), Arc::clone(&confirmed)));
        Self { client, conversation, confirmed, runtime }
    }

    async fn read(client: Client, confirmed: Arc<AtomicU64>) {
        let mut cursors = [0; 2];
        while let Some(incoming) = client.next().await {
            if let Incoming::Event { conversation, event } = incoming {
                client.delivered(&conversation, event.seq);
                client.read(&conversation, event.seq);
            } else if let Incoming::CursorsMoved { delivered, read, refused, .. } = incoming {
                assert!(refused.is_empty(), "{refused:?}");
                for (cursor, moves) in cursors.iter_mut().zip([delivered, read]) {
                    *cursor = moves.iter().map(|(_, seq)| seq.0).fold(*cursor, u64::max);
                }
                confirmed.store(cursors[0].min(cursors[1]), Ordering::Relaxed);
            }
        }
    }

    /// Waits until the cursors have reached the present head, and the receipts too if the cluster has them.
    fn keeps_up(&self, has_receipts: bool) {
        let Self { client, conversation, confirmed, runtime } = self;
        let head = eventually("the head", || runtime.block_on(client.show(conversation)).ok()).head;
        wait_until("the cursors move", || confirmed.load(Ordering::Relaxed) >= head);
        let receipts = || runtime.block_on(client.participants(conversation, "", 0));
        let has_read =
            || receipts().is_ok_and(|all| all.participants.iter().any(|it| it.user == "bob" && it.read >= head));
        wait_until("the receipts move", || !has_receipts || has_read());
    }
}

#[test]
#[ignore = "needs a released binary: make upgrade-test"]
fn the_first_release_is_upgraded_under_load_and_can_return_until_it_is_finalized() {
    upgrade_and_roll_back(&Mixed::start("ba6ca41"), 3, |_| {}, split_once_no_gateway_is_old);
}

#[test]
#[ignore = "needs a released binary: make upgrade-test"]
fn the_second_release_is_upgraded_and_serves_its_calls_in_every_mix() {
    let cluster = Mixed::start("cac3629");
    let old = |line: &str| cluster.output(Build::Released, line);
    for line in [
        "conversation create --id tea --participant bob --participant carol",
        "send tea hello",
        "message react tea 4 👍 --user bob",
        "message schedule tea later --in 24h",
        "conversation link create tea",
        "conversation ban tea carol",
        "profile set --name Ann",
        "block mallory",
    ] {
        old(line);
    }
    let reads = ["history tea", "message scheduled tea", "conversation link list tea", "conversation bans tea"];
    let reads = [&reads[..], &["conversation explain tea bob", "profile show ann --user bob", "block"]].concat();
    let check = same_reads(&cluster, &reads);
    let place = cluster.folder.path().join("backups").display().to_string();
    upgrade_and_roll_back(&cluster, 4, check, |cluster| {
        // The act leaves an audit record, which the released backup job does not know.
        old("admin revoke --user carol");
        old(&format!("admin backup create {place}"));
        split_once_no_gateway_is_old(cluster);
    });
    let after_splits = cluster.run(Build::Released, &["admin", "backup", "create", &place]);
    assert_ne!(after_splits.code, 0, "the released job cannot follow splits");
    crate::support::run(&["admin", "backup", "drill", &place], b"").well();
}

#[test]
#[ignore = "needs a released binary: make upgrade-test"]
fn the_third_release_is_upgraded_and_exchanges_encrypted_messages_in_every_mix() {
    let cluster = Mixed::start("465fcf0");
    let old = |line: &str| cluster.output(Build::Released, line);
    let folder = cluster.folder.path().display().to_string();
    std::fs::write(format!("{folder}/menu.txt"), "soup").unwrap();
    old("admin config set encryption.mode=allow");
    for user in ["ann", "bob"] {
        let status = ["encryption", "status", "--user", user, "--device", "laptop"];
        wait_until("the policy allows keys", || cluster.run(Build::Released, &status).code == 0);
    }
    for line in [
        "conversation create --id vault --participant bob --encrypted --device laptop",
        "conversation create --id work --participant bob",
        format!("send work rhubarb --file {folder}/menu.txt").as_str(),
        "card tasks work Packing Tent Stove",
        "card tick work 4 1 --user bob",
        "push set --user bob --level mentions",
        "contact request bob",
        "contact accept ann --user bob",
    ] {
        old(line);
    }
    let reads = ["history work", "card show work 4", "push show --user bob", "contact list"];
    let (check_reads, round) = (same_reads(&cluster, &reads), Cell::new(0));
    let probe = Probe::start(&cluster, bar_users(&cluster, "early"));
    let check = |cluster: &Mixed| {
        check_reads(cluster);
        assert_eq!(cluster.output(Build::This, "file get work 3 --output - --user bob"), "soup");
        wait_until("search finds the message", || {
            cluster.run(Build::Released, &["search", "rhubarb"]).stdout.contains("work")
        });
        // Ann's device stays on the release. Bob's store was written by it, and moves to this build.
        let (ann, bob) = ((Build::Released, "--user ann --device laptop"), (Build::This, "--user bob --device laptop"));
        for ((sender_build, sender), (reader_build, reader)) in [(ann, bob), (bob, ann)] {
            let text = format!("secret-{}.", round.replace(round.get() + 1));
            cluster.output(sender_build, &format!("send vault {text} {sender}"));
            let history = cluster.output(reader_build, &format!("history vault --linearizable {reader}"));
            assert!(history.contains(&text), "{text} is not in {history}");
        }
    };
    upgrade_and_roll_back(&cluster, 5, check, |cluster| {
        // Gateways and backup jobs of this release follow splits.
        cluster.replace("gateway-1", Build::Released);
        // They also learn what is revoked after the migration.
        cluster.split_all_shards();
        let late = Probe::start(cluster, bar_users(cluster, "late"));
        old(&format!("admin backup create {folder}/backups"));
        cluster.replace("gateway-1", Build::This);
        late.stop();
    });
    probe.stop();
    crate::support::run(&["admin", "backup", "drill", &format!("{folder}/backups")], b"").well();
}

/// Returns a check that the released command line still prints what it prints now, and that this one succeeds.
fn same_reads(cluster: &Mixed, reads: &[&str]) -> impl Fn(&Mixed) + use<> {
    let reads: Vec<String> = reads.iter().map(|line| format!("{line} --json")).collect();
    let expected: Vec<String> = reads.iter().map(|line| cluster.output(Build::Released, line)).collect();
    move |cluster: &Mixed| {
        for (line, expected) in reads.iter().zip(&expected) {
            assert_eq!(&cluster.output(Build::Released, line), expected, "{line}");
            cluster.output(Build::This, line);
        }
    }
}

/// Splits all four shards. A gateway older than 0.3.0 cannot follow a split, so it has to be replaced first.
fn split_once_no_gateway_is_old(cluster: &Mixed) {
    let split = |shard, options: &[&str]| cluster.run(Build::This, &[&["admin", "split", shard], options].concat());
    cluster.replace("gateway-1", Build::Released);
    wait_until("the old gateway is seen", || split("1", &["--dry-run"]).stderr.contains("gateway-1"));
    assert!(split("1", &[]).stderr.contains("NOT_BUILT"));
    cluster.replace("gateway-1", Build::This);
    cluster.split_all_shards();
}

/// Upgrades a cluster from `level`, rolls it back, upgrades it for good and calls `split`. `check` runs after each
/// replaced node.
fn upgrade_and_roll_back(cluster: &Mixed, level: u32, check: impl Fn(&Mixed), split: impl FnOnce(&Mixed)) {
    let create = ["conversation", "create", "--kind", "group", "--participant", "bob"];
    let group = cluster.run(Build::Released, &create).well().stdout.trim().to_owned();
    let (traffic, reader) = (Traffic::start(cluster, &group), Reader::start(cluster, &group));
    let replace = |node, build| {
        cluster.replace(node, build);
        check(cluster);
        reader.keeps_up(level >= 4);
    };
    // Helm begins with the gateways.
    replace("gateway-1", Build::This);
    replace("broker-1", Build::This);
    replace("broker-2", Build::This);
    assert_eq!(cluster.upgrade("hold")["active_level"], level);
    replace("broker-3", Build::This);
    // A release that has the newest level leaves nothing to wait for.
    let waits_for = if level < LEVEL.0 { "it is held back until it is finalized" } else { "" };
    eventually("all brokers are seen to be new", || {
        let told = cluster.upgrade("status");
        (told["waits_for"] == waits_for && told["active_level"] == level).then_some(())
    });
    // The way back.
    replace("gateway-1", Build::Released);
    replace("broker-2", Build::Released);
    replace("broker-1", Build::Released);
    // Replicas are compared at equal positions, which constant writes can keep apart.
    traffic.paused(|| cluster.verified());
    replace("broker-1", Build::This);
    replace("broker-2", Build::This);
    // The other way round it works too.
    replace("gateway-1", Build::This);
    wait_until("the level rises", || cluster.upgrade("finalize")["active_level"] == LEVEL.0);
    check(cluster);
    split(cluster);
    check(cluster);
    let sent = traffic.stop();
    assert!(sent > 100);
    reader.keeps_up(true);
    cluster.verified();
    let rows =
        cluster.run(Build::This, &["history", &group, "--kind", "message", "--json", "--user", "bob"]).well().rows();
    let bodies: Vec<_> = rows.iter().map(|row| row["body"].as_str().unwrap().to_owned()).collect();
    let expected: Vec<_> = (0..sent).map(|n| format!("line {n}")).collect();
    assert!(bodies == expected, "{} of {sent} lines, or in another order", bodies.len());
}
