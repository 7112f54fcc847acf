//! An upgrade from the first release, node by node, under load, with real processes of both builds: no send fails, the way
//! back is open until the upgrade is finalized, and nothing is lost or doubled. `make upgrade-test` builds the old binary.

use std::{
    io::Write,
    path::PathBuf,
    process::{Command, Stdio},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    thread::JoinHandle,
};

use serde_json::Value;

use crate::support::{Ended, brokers::eventually, stentor};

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
    fn start() -> Self {
        let released = std::env::var_os("STENTOR_RELEASED").expect("STENTOR_RELEASED names the old binary").into();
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

    fn verified(&self) {
        eventually("verify is clean", || (self.run(Build::This, &["admin", "verify"]).code == 0).then_some(()));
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
    sender: JoinHandle<usize>,
}

impl Traffic {
    fn start(cluster: &Mixed, conversation: &str) -> Self {
        let stop = Arc::new(AtomicBool::new(false));
        let (stopped, mut sent) = (stop.clone(), 0);
        let args = ["send", conversation, "--stdin", "--rate", "100", "--json", "--timeout", "120"];
        let mut child = cluster.command(Build::Released, &args);
        child.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = child.spawn().unwrap();
        let sender = std::thread::spawn(move || {
            let mut lines = child.stdin.take().unwrap();
            let output = std::thread::spawn(move || Ended::new(child.wait_with_output().unwrap()));
            while !stopped.load(Ordering::Relaxed) {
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
        Self { stop, sender }
    }

    fn stop(self) -> usize {
        self.stop.store(true, Ordering::Relaxed);
        self.sender.join().unwrap()
    }
}

#[test]
#[ignore = "needs a binary of the first release: make upgrade-test"]
fn the_first_release_is_upgraded_under_load_and_can_return_until_it_is_finalized() {
    let cluster = Mixed::start();
    let create = ["conversation", "create", "--kind", "group", "--participant", "bob"];
    let group = cluster.run(Build::Released, &create).well().stdout.trim().to_owned();
    let traffic = Traffic::start(&cluster, &group);
    // Helm begins with the gateways.
    cluster.replace("gateway-1", Build::This);
    cluster.replace("broker-1", Build::This);
    cluster.replace("broker-2", Build::This);
    assert_eq!(cluster.upgrade("hold")["active_level"], 3);
    cluster.replace("broker-3", Build::This);
    eventually("all brokers are seen to be new", || {
        let told = cluster.upgrade("status");
        (told["waits_for"] == "it is held back until it is finalized" && told["active_level"] == 3).then_some(())
    });
    // The way back.
    cluster.replace("gateway-1", Build::Released);
    cluster.replace("broker-2", Build::Released);
    cluster.replace("broker-1", Build::Released);
    cluster.verified();
    cluster.replace("broker-1", Build::This);
    cluster.replace("broker-2", Build::This);
    // The other way round it works too.
    cluster.replace("gateway-1", Build::This);
    eventually("the level rises", || (cluster.upgrade("finalize")["active_level"] == 4).then_some(()));
    let sent = traffic.stop();
    assert!(sent > 100);
    cluster.verified();
    let rows =
        cluster.run(Build::This, &["history", &group, "--kind", "message", "--json", "--user", "bob"]).well().rows();
    let bodies: Vec<_> = rows.iter().map(|row| row["body"].as_str().unwrap().to_owned()).collect();
    let expected: Vec<_> = (0..sent).map(|n| format!("line {n}")).collect();
    assert!(bodies == expected, "{} of {sent} lines, or in another order", bodies.len());
}
