//! Tests that a development cluster's folder can be moved, copied and shared by `dev` and `cluster`, and that a start
//! succeeds only when its own nodes are ready.

use std::{path::Path, process::Command};

use crate::support::{Cluster, processes::Processes, run};

fn bodies(cluster: &Processes, conversation: &str) -> Vec<String> {
    cluster.messages(conversation).into_iter().map(|(_, body)| body).collect()
}

fn copy(from: &Path) -> tempfile::TempDir {
    let to = tempfile::tempdir().unwrap();
    let copied = Command::new("cp").arg("-a").arg(from.join(".")).arg(to.path()).status();
    assert!(copied.unwrap().success());
    to
}

#[test]
fn a_copy_of_a_folder_is_a_cluster_of_its_own_beside_the_original() {
    let original = Processes::up(1, 2);
    let group = original.group(&[]);
    original.run(&["send", &group, "in both"], b"").well();
    original.run(&["cluster", "down"], b"").well();
    let copied = Processes::at(copy(original.dir()));
    original.run(&["cluster", "up"], b"").well();

    // Nothing that is done in the copy reaches the original, whose broker-2 would let the copy's take its place.
    original.node("stop", "broker-2");
    let astray = ["send", &group, "astray"];
    for command in [&astray[..], &["cluster", "start", "broker-2"], &["cluster", "add", "--role", "gateway"], &astray] {
        let refused = copied.run(command, b"");
        assert_eq!(refused.code, 2, "{}", refused.stderr);
        assert!(refused.stderr.contains("`cluster up`"), "{}", refused.stderr);
    }
    assert_eq!(copied.state("broker-2"), "stopped");
    original.node("start", "broker-2");

    copied.run(&["cluster", "up"], b"").well();
    copied.run(&["send", &group, "in the copy"], b"").well();
    original.run(&["send", &group, "in the original"], b"").well();
    assert_eq!(bodies(&copied, &group), ["in both", "in the copy"]);
    assert_eq!(bodies(&original, &group), ["in both", "in the original"]);
    copied.verified(3);

    // The first start noted where the brokers were; the copy's gateway must not pass an admin's call on to the original's.
    let nodes = copied.run(&["cluster", "status", "--json"], b"").well().rows().remove(0)["nodes"].clone();
    let place = |name: &str, kind: &str| {
        let node = nodes.as_array().unwrap().iter().find(|node| node["name"] == name).unwrap();
        node[kind].as_str().unwrap().to_owned()
    };
    let told = copied.run(&["admin", "status", "--json", "--server", &place("gateway-1", "quic")], b"").well().rows();
    assert_eq!(told[0]["nodes"][0]["api"], place("broker-1", "api"));
}

#[test]
fn a_folder_of_dev_becomes_one_of_processes_and_back() {
    let dev = Cluster::start();
    let group = dev.group(&[]);
    dev.run(&["send", &group, "one"], b"").well();
    let in_use = dev.run(&["cluster", "up"], b"");
    assert_eq!(in_use.code, 2, "{}", in_use.stderr);
    assert!(in_use.stderr.contains("in use by process"), "{}", in_use.stderr);

    let folder = Processes::at(dev.stop());
    for (option, value) in [("--shards", "8"), ("--brokers", "1")] {
        let refused = folder.run(&["cluster", "up", option, value], b"");
        assert_eq!((refused.code, refused.stderr.lines().count()), (2, 1), "{}", refused.stderr);
        assert!(refused.stderr.contains(option), "{}", refused.stderr);
    }
    folder.run(&["cluster", "up", "--shards", "4"], b"").well();
    folder.run(&["send", &group, "two"], b"").well();
    let running = folder.run(&["dev", "--exit"], b"");
    assert_eq!(running.code, 2, "{}", running.stderr);
    folder.run(&["cluster", "down"], b"").well();
    folder.run(&["dev", "--exit"], b"").well();
    folder.run(&["cluster", "up"], b"").well();
    assert_eq!(bodies(&folder, &group), ["one", "two"]);
}

#[test]
fn one_broker_is_a_cluster_and_stays_one() {
    let dir = tempfile::tempdir().unwrap();
    let folder = ["--dir", dir.path().to_str().unwrap()];
    let dev = |args: &[&str]| run(&[&["dev", "--exit"][..], args, &folder].concat(), b"");
    let report = dev(&["--brokers", "1", "--demo", "--json"]).well().rows().remove(0);
    assert_eq!((&report["ok"], &report["acknowledged"]), (&true.into(), &report["sent"]), "{report}");
    let refused = dev(&["--brokers", "3"]);
    assert!(refused.code == 2 && refused.stderr.contains("--brokers"), "{}", refused.stderr);
    dev(&["--brokers", "1"]).well();
}

#[test]
fn a_cluster_with_more_brokers_than_replicas_is_verified() {
    let cluster = Processes::up(1, 2);
    cluster.run(&["cluster", "add", "--role", "broker"], b"").well();
    cluster.run(&["admin", "rebalance"], b"").well();
    cluster.run(&["admin", "verify", "--json"], b"").well();
}

#[test]
fn new_nodes_take_their_ports_from_the_configured_range() {
    use crate::support::{Ended, next_ports, processes::Processes, stentor};
    let cluster = Processes::at(tempfile::tempdir().unwrap());
    let up = |ports: &str| {
        let mut command = stentor(&["cluster", "up", "--shards", "1", "--dir", cluster.dir().to_str().unwrap()]);
        Ended::new(command.env("STENTOR_PORTS", ports).output().unwrap())
    };
    for invalid in ["20000", "9-8", "0-9", "1-70000"] {
        let refused = up(invalid);
        assert!(refused.code == 2 && refused.stderr.contains("STENTOR_PORTS"), "{invalid}: {}", refused.stderr);
    }
    let ports = next_ports();
    up(&ports).well();
    let (first, last) = ports.split_once('-').unwrap();
    let file = std::fs::read_to_string(cluster.dir().join("cluster.json")).unwrap();
    let used: Vec<&str> = file.split("127.0.0.1:").skip(1).map(|rest| &rest[..5]).collect();
    assert!(used.len() > 8 && used.iter().all(|port| (first..=last).contains(port)), "{used:?} of {ports}");
}
