//! Tests that bad input on the command line gets a stable reason and a clear message, and harms nothing else. Bodies,
//! kinds and unknown conversations are tested in `face.rs`.

use crate::support;

use std::{
    fs,
    io::{BufRead, BufReader, Write},
    path::{Path, PathBuf},
    process::{Command, Stdio},
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use serde_json::Value;
use stentor_proto::ids::{AppId, DeviceId, UserId};
use stentor_transport::token::{self, Claims};
use support::{Cluster, Ended, cluster_file, processes::Processes, run, stentor, wait_until};

/// Starts one node from a changed copy of its configuration; it must end by itself, and say why.
fn start(config: &Path, change: impl Fn(&str) -> String) -> Ended {
    let changed = config.with_extension("changed.toml");
    fs::write(&changed, change(&fs::read_to_string(config).unwrap())).unwrap();
    let role = if config.to_str().unwrap().contains("gateway") { "gateway" } else { "broker" };
    run(&[role, "--config", changed.to_str().unwrap()], b"")
}

fn fails(ended: &Ended, code: i32, words: &[&str]) {
    assert_eq!(ended.code, code, "{}", ended.stderr);
    for word in words {
        assert!(ended.stderr.contains(word), "{word:?} is not said: {}", ended.stderr);
    }
    assert!(!ended.stderr.contains("panicked"), "{}", ended.stderr);
}

#[test]
fn a_node_that_cannot_start_says_why_and_changes_nothing() {
    let folder = tempfile::tempdir().unwrap();
    let cluster = Processes::up_in(folder.path().to_owned(), folder, 1, 2);
    let group = cluster.run(&["conversation", "create", "--json"], b"").well().rows().remove(0);
    let group = group["conversation"].as_str().unwrap();
    cluster.run(&["send", group, "--stdin"], b"one\ntwo\n").well();
    let (broker, gateway) = (cluster.config("broker-1"), cluster.config("gateway-1"));
    let same = |text: &str| text.to_owned();

    let elsewhere = |text: &str| {
        let line = |line: &str| match line.split_once("_listen = ") {
            Some((which, _)) => format!("{which}_listen = \"127.0.0.1:0\"\n"),
            None => format!("{line}\n"),
        };
        text.lines().map(line).collect()
    };
    fails(&start(&broker, elsewhere), 1, &["broker-1 is in use"]);
    cluster.run(&["cluster", "stop", "broker-1"], b"").well();
    cluster.run(&["cluster", "stop", "gateway-1"], b"").well();

    let misspelt = |text: &str| text.replacen("api_listen", "api_lisen", 1);
    fails(&start(&broker, misspelt), 2, &["unknown key `api_lisen`", "did you mean `api_listen`"]);
    let misspelt = |text: &str| text.replace("max_body_bytes", "max_body_byte");
    fails(&start(&gateway, misspelt), 2, &["unknown key `max_body_byte`", "did you mean `max_body_bytes`"]);
    fails(&start(&broker, |text| text.replacen('=', ":", 1)), 2, &["broker-1"]);
    fails(
        &start(&broker, |text| text.replacen("park_after_ms = ", "park_after_ms = \"10s\" # ", 1)),
        2,
        &["line", "`park_after_ms`"],
    );
    fails(&run(&["broker", "--config", "no/such.toml"], b""), 2, &["no/such.toml"]);

    let node = |name: &str| cluster.nodes().into_iter().find(|n| n["name"] == name).unwrap();
    let api = node("broker-1")["api"].as_str().unwrap().to_owned();
    let taken = std::net::TcpListener::bind(&api).unwrap();
    fails(&start(&broker, same), 1, &[&api, "`api_listen`", "in use"]);
    drop(taken);
    let quic = node("gateway-1")["quic"].as_str().unwrap().to_owned();
    let taken = std::net::UdpSocket::bind(&quic).unwrap();
    fails(&start(&gateway, same), 1, &[&quic, "in use"]);
    drop(taken);

    let other = |text: &str| text.replacen("cluster_id = \"", "cluster_id = \"other-", 1);
    fails(&start(&broker, other), 1, &["cluster"]);

    let identity = cluster.dir.join("broker-1/identity");
    let bytes = fs::read(&identity).unwrap();
    let mut newer = bytes.clone();
    newer[8] = 9;
    fs::write(&identity, &newer).unwrap();
    fails(&start(&broker, same), 1, &["format 9", "broker-1"]);
    assert_eq!(fs::read(&identity).unwrap(), newer, "nothing was changed");
    fs::write(&identity, &bytes).unwrap();

    cluster.run(&["cluster", "start", "broker-1"], b"").well();
    cluster.run(&["cluster", "start", "gateway-1"], b"").well();
    let messages = cluster.run(&["history", group, "--kind", "message", "--json"], b"").well().rows();
    assert_eq!(messages.iter().map(|m| m["body"].as_str().unwrap()).collect::<Vec<_>>(), ["one", "two"]);
    let report = cluster.run(&["admin", "verify", "--json"], b"").well().rows().remove(0);
    assert_eq!(report["ok"], true, "{report}");
}

#[test]
fn a_bad_token_is_refused_with_its_reason_by_gateway_and_broker() {
    let cluster = Cluster::start();
    let file = cluster_file(cluster.dir.path());
    let own = fs::read_to_string(file["signing_key"]["private_key"].as_str().unwrap()).unwrap();
    let (foreign, _) = token::generate_key().unwrap();
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap();
    let claims = |app: &str, expires_s: u64| Claims {
        app: AppId::new(app).unwrap(),
        user: UserId::new("ann").unwrap(),
        device: Some(DeviceId::new("phone").unwrap()),
        admin: false,
        expires_s,
    };
    let (later, before) = ((now + Duration::from_secs(3_600)).as_secs(), now.as_secs() - 3_600);
    let good = token::mint(&own, "dev", &claims("demo", later)).unwrap();
    // Another user's name under a signature that was made for ann's.
    let forged = {
        let stranger = token::mint(&foreign, "dev", &claims("demo", later)).unwrap();
        let (payload, signature) = (stranger.rsplit_once('.').unwrap().0, good.rsplit_once('.').unwrap().1);
        format!("{payload}.{signature}x")
    };
    for (what, token, reason) in [
        ("expired", token::mint(&own, "dev", &claims("demo", before)).unwrap(), "TOKEN_EXPIRED"),
        ("signed by a foreign key", token::mint(&foreign, "dev", &claims("demo", later)).unwrap(), "UNAUTHENTICATED"),
        ("of an unknown key", token::mint(&foreign, "x", &claims("demo", later)).unwrap(), "UNAUTHENTICATED"),
        ("forged", forged, "UNAUTHENTICATED"),
        ("of another app", token::mint(&own, "dev", &claims("other", later)).unwrap(), "WRONG_APP"),
        ("no token", "rubbish".into(), "UNAUTHENTICATED"),
        ("empty", " ".into(), "UNAUTHENTICATED"),
    ] {
        refused(&file, what, &token, reason);
    }
    let (server, ca) = (server(&file, "quic"), file["ca"].as_str().unwrap());
    let history = run(&["history", "c", "--json", "--token", &good, "--server", &server, "--ca", ca], b"");
    assert_eq!((history.code, &history.error()["reason"]), (3, &"UNKNOWN_CONVERSATION".into()), "{}", history.stderr);
    let admin =
        run(&["admin", "status", "--json", "--token", &good, "--server", &self::server(&file, "api"), "--ca", ca], b"");
    assert_eq!((admin.code, &admin.error()["reason"]), (3, &"ADMIN_ONLY".into()), "{}", admin.stderr);
}

#[test]
fn one_name_typed_on_two_systems_is_one_user() {
    let cluster = Cluster::start();
    let create =
        |user: &str| cluster.run(&["conversation", "create", "--kind", "direct", "--participant", user, "--json"], b"");
    create("j\u{fc}rgen").well();
    for twin in ["ju\u{308}rgen", "j\u{fc}r\u{200b}gen"] {
        let refused = create(twin);
        assert_eq!((refused.code, &refused.error()["reason"]), (3, &"BAD_ID".into()), "{}", refused.stderr);
        let added = cluster.run(&["conversation", "add", &cluster.group(&["bob"]), twin, "--json"], b"");
        assert_eq!((added.code, &added.error()["reason"]), (3, &"BAD_ID".into()), "{}", added.stderr);
    }
}

fn server(file: &Value, kind: &str) -> String {
    file["nodes"].as_array().unwrap().iter().find_map(|node| node[kind].as_str()).unwrap().to_owned()
}

fn refused(file: &Value, what: &str, token: &str, reason: &str) {
    let ca = file["ca"].as_str().unwrap();
    let (quic, api) = (server(file, "quic"), server(file, "api"));
    let send = ["send", "c", "x", "--json", "--token", token, "--server", &quic, "--ca", ca];
    let list = ["conversation", "list", "--json", "--token", token, "--server", &api, "--ca", ca];
    for args in [&send[..], &list[..]] {
        let ended = run(args, b"");
        let said = ended.error();
        assert_eq!((ended.code, said["reason"].as_str()), (3, Some(reason)), "{what}, {}: {}", args[0], ended.stderr);
        assert_eq!(said["retryable"], false);
    }
}

#[test]
fn whoever_is_removed_while_he_sends_hears_it_for_what_comes_later() {
    let cluster = Cluster::start();
    let group = cluster.group(&["bob"]);
    let dir = cluster.dir.path().to_str().unwrap();
    let mut child = stentor(&["send", &group, "--stdin", "--json", "--user", "bob", "--dir", dir])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let mut input = child.stdin.take().unwrap();
    let mut answers = BufReader::new(child.stdout.take().unwrap()).lines();
    let mut answer = || serde_json::from_str::<Value>(&answers.next().unwrap().unwrap()).unwrap();
    input.write_all(b"before\n").unwrap();
    assert_eq!(answer()["seq"], 3);
    cluster.run(&["conversation", "remove", &group, "bob"], b"").well();
    input.write_all(b"after\n").unwrap();
    drop(input);
    assert_eq!(answer()["error"]["reason"], "NOT_A_PARTICIPANT");
    assert_eq!(child.wait().unwrap().code(), Some(3));
    let rows = cluster.run(&["history", &group, "--kind", "message", "--json"], b"").well().rows();
    assert_eq!(rows.len(), 1);
}

#[test]
fn a_device_or_a_folder_in_use_is_misuse_that_names_the_process() {
    let cluster = Cluster::start();
    let group = cluster.group(&[]);
    let dir = cluster.dir.path().to_str().unwrap();
    let mut holder = stentor(&["tail", &group, "--after-seq", "0", "--json", "--device", "phone", "--dir", dir])
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let mut lines = BufReader::new(holder.stdout.take().unwrap()).lines();
    lines.next().unwrap().unwrap();
    let pid = holder.id().to_string();
    fails(&cluster.run(&["history", &group, "--device", "phone"], b""), 2, &["phone", &pid]);
    holder.kill().unwrap();
    holder.wait().unwrap();
    cluster.run(&["history", &group, "--device", "phone"], b"").well();
    fails(&run(&["dev", "--dir", dir], b""), 2, &["in use", &cluster.pid().to_string()]);
}

/// A file system of its own, gone when dropped. The nodes on it must be gone before.
struct SmallDisk(PathBuf);

impl SmallDisk {
    /// `None` where this test may not mount anything.
    fn new(at: &Path, size: &str) -> Option<Self> {
        let mounted =
            Command::new("mount").args(["-t", "tmpfs", "-o", &format!("size={size}"), "none"]).arg(at).status();
        mounted.is_ok_and(|status| status.success()).then(|| Self(at.to_owned()))
    }

    /// Moves a stopped broker's data to a disk of its own. Each broker plans with all free space of its disk, so brokers that
    /// share one can take what another has counted on.
    fn for_broker(&self, name: &str) -> Self {
        let (at, old) = (self.0.join(name), self.0.join("moving"));
        fs::rename(&at, &old).unwrap();
        fs::create_dir(&at).unwrap();
        let own = Self::new(&at, "2g").unwrap();
        assert!(Command::new("cp").arg("-aT").arg(&old).arg(&at).status().unwrap().success());
        fs::remove_dir_all(old).unwrap();
        own
    }

    /// So many bytes more can be written.
    fn leave(&self, bytes: u64) {
        let now = rustix::fs::statvfs(&self.0).unwrap();
        self.resize(&((now.f_blocks - now.f_bfree) * now.f_frsize + bytes).to_string());
    }

    fn free(&self) -> u64 {
        let now = rustix::fs::statvfs(&self.0).unwrap();
        now.f_bfree * now.f_frsize
    }

    fn resize(&self, size: &str) {
        let options = format!("remount,size={size}");
        assert!(Command::new("mount").args(["-o", &options]).arg(&self.0).status().unwrap().success());
    }
}

impl Drop for SmallDisk {
    fn drop(&mut self) {
        let _ = Command::new("umount").arg("-l").arg(&self.0).status();
    }
}

/// What an operator does about a full disk must work on one.
fn look_after(cluster: &Processes, group: &str, seq: u64) {
    let status = cluster.run(&["admin", "status", "--json"], b"").well().rows().remove(0);
    assert!(status["nodes"].as_array().unwrap().iter().any(|node| node["disk"]["full"] == true), "{status}");
    let doctor = cluster.run(&["doctor", "--json"], b"");
    assert!(doctor.code == 1 && doctor.stdout.contains("new data is refused"), "{}", doctor.stdout);
    assert_eq!(cluster.run(&["history", group, "--kind", "message", "--limit", "1", "--json"], b"").code, 0);
    cluster.run(&["message", "delete", group, &seq.to_string()], b"").well();
    cluster.run(&["admin", "retention", "30d"], b"").well();
    let backups = tempfile::tempdir().unwrap();
    cluster.run(&["admin", "backup", "create", backups.path().to_str().unwrap()], b"").well();
}

#[test]
#[ignore = "needs root"]
fn a_full_disk_refuses_sends_and_loses_nothing_as_root() {
    let folder = tempfile::tempdir().unwrap();
    let dir = folder.path().join("disk");
    fs::create_dir(&dir).unwrap();
    // It gets small when all brokers have come up: their logs take some of it in advance.
    let disk = SmallDisk::new(&dir, "2g").expect("only root can mount the small disk");
    let cluster = Processes::up_in(dir, folder, 1, 2);
    let group = cluster.run(&["conversation", "create", "--json"], b"").well().rows().remove(0);
    let group = group["conversation"].as_str().unwrap().to_owned();
    cluster.run(&["cluster", "down"], b"").well();
    let brokers = ["broker-1", "broker-2", "broker-3"];
    let disks = brokers.map(|name| disk.for_broker(name));
    let leave = |bytes| disks.iter().for_each(|own| own.leave(bytes));
    for name in brokers {
        let config: toml::Table = fs::read_to_string(cluster.config(name)).unwrap().parse().unwrap();
        let cache = format!("cache_bytes = {}", config["store"]["cache_bytes"]);
        // The smallest logs.
        let text = fs::read_to_string(cluster.config(name)).unwrap().replace(&cache, "cache_bytes = 67108864");
        fs::write(cluster.config(name), text).unwrap();
    }
    cluster.run(&["cluster", "up"], b"").well();
    let doomed = cluster.run(&["send", &group, "0 is deleted", "--json"], b"").well().rows().remove(0);
    leave(60 << 20);
    let line = |n: u32| format!("{n} {}\n", "x".repeat(50_000));
    let lines: String = (1..=2_000).map(line).collect();
    let sent = cluster.run(&["send", &group, "--stdin", "--json", "--timeout", "5"], lines.as_bytes());
    assert_eq!(sent.code, 1, "some stay without an answer: {}", sent.stderr);
    let acknowledged: Vec<(u64, u64)> = sent
        .rows()
        .iter()
        .map(|row| (row["line"].as_u64().unwrap(), row["seq"].as_u64().unwrap_or_else(|| panic!("refused: {row}"))))
        .collect();
    assert!(!acknowledged.is_empty());
    // Another program takes nearly all of the rest.
    leave(2 << 20);
    // The brokers were low before, so only this shows that they have noticed.
    wait_until("each broker releases reserve", || disks.iter().all(|own| own.free() > 4 << 20));
    wait_until("each broker reports its full disk", || {
        brokers.iter().all(|name| cluster.metrics(name)["stentor_store_disk_spare_bytes"] < 0.0)
    });
    look_after(&cluster, &group, doomed["seq"].as_u64().unwrap());
    for node in cluster.nodes() {
        let log = disk.0.join(format!("logs/{}.log", node["name"].as_str().unwrap()));
        assert!(node["state"] != "failed", "{node}: {:?}", fs::read_to_string(log));
    }
    cluster.run(&["cluster", "down"], b"").well();
    // Just enough for the files of `cluster up` itself.
    disk.leave(64 << 10);
    leave(64 << 10);
    cluster.run(&["cluster", "up"], b"").well();
    cluster.run(&["history", &group, "--limit", "1"], b"").well();
    disks.iter().chain([&disk]).for_each(|own| own.resize("3g"));
    cluster.run(&["send", &group, "is accepted again", "--action"], b"").well();
    assert_eq!(cluster.run(&["admin", "verify", "--json"], b"").well().rows()[0]["ok"], true);
    let rows = cluster.run(&["history", &group, "--kind", "message", "--linearizable", "--json"], b"").well().rows();
    let number = |row: &Value| row["body"].as_str().unwrap().split(' ').next().unwrap().parse::<u64>().unwrap();
    let kept = rows.iter().filter(|row| row["seq"] != doomed["seq"]);
    let there: Vec<(u64, u64)> = kept.map(|row| (number(row), row["seq"].as_u64().unwrap())).collect();
    assert_eq!(there[..acknowledged.len()], acknowledged, "each acknowledged line, once, in order, under its seq");
    assert!(there.iter().enumerate().all(|(n, &(line, _))| line == n as u64 + 1), "{there:?}");
    drop((cluster, disks, disk));
}
