//! Tests a node as a process: Unix signals, limits and log output.

use crate::support;

use std::{
    fs::{self, File},
    os::unix::process::ExitStatusExt,
    time::{Duration, Instant},
};

use support::{Process, eventually, kill, processes::Processes, stentor, wait_until};

/// A broker that waits for others used to say first what it lacks, after 20 s.
const ENDED_WITHIN: Duration = Duration::from_secs(15);

/// A line of one of the kernel's files on a process.
fn proc_field(node: &Process, file: &str, name: &str) -> String {
    let text = fs::read_to_string(format!("/proc/{}/{file}", node.0.id())).unwrap();
    text.lines().find_map(|line| line.strip_prefix(name)).unwrap().trim().to_owned()
}

#[test]
fn a_broker_that_waits_for_others_ends_at_once_when_told_and_not_with_its_terminal() {
    let cluster = Processes::up(1, 2);
    cluster.run(&["cluster", "down"], b"").well();
    let (config, log) = (cluster.dir().join("config/broker-1.toml"), cluster.dir().join("alone.log"));
    let stderr = File::create(&log).unwrap();
    let mut node = Process(stentor(&["broker", "--config", config.to_str().unwrap()]).stderr(stderr).spawn().unwrap());
    let said = |words: &str| fs::read_to_string(&log).unwrap().contains(words).then_some(());
    eventually("it has started", || said("broker-1 has started"));

    // Bit 0 is signal 1: it is caught, and nothing comes of it.
    let caught = u64::from_str_radix(&proc_field(&node, "status", "SigCgt:"), 16).unwrap();
    assert_eq!(caught & 1, 1, "{caught:x}");
    kill("-HUP", node.0.id());
    let pending = |node: &Process| u64::from_str_radix(&proc_field(node, "status", "ShdPnd:"), 16).unwrap();
    wait_until("the signal was taken", || pending(&node) & 1 == 0);
    assert!(node.0.try_wait().unwrap().is_none(), "it goes on");

    let limits = proc_field(&node, "limits", "Max open files");
    let limits: Vec<&str> = limits.split_whitespace().collect();
    assert_eq!(limits[0], limits[1], "the soft limit of open files is the hard one");

    kill("-TERM", node.0.id());
    let since = Instant::now();
    let status = eventually("it ends", || node.0.try_wait().unwrap());
    assert!(status.success() || status.signal() == Some(15), "{status}");
    assert!(since.elapsed() < ENDED_WITHIN, "it took {:?}", since.elapsed());
    let log = fs::read_to_string(&log).unwrap();
    assert!(!log.contains('\x1b'), "colours are for terminals: {log}");
}
