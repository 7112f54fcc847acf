//! Tests that `stentor doctor` names each fault and its remedy. Faults are injected by intercepting the C library and
//! by lowering process limits.

use std::{fs, path::PathBuf, process::Command};

use serde_json::Value;
use tempfile::TempDir;

use crate::support::{Cluster, Ended, stentor};

/// Syncs that take longer, and a clock that is ahead.
const FAULTS: &str = r#"
#define _GNU_SOURCE
#include <dlfcn.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>
static long number(const char *name) { const char *text = getenv(name); return text ? atol(text) : 0; }
int fdatasync(int file) {
  static int (*real)(int);
  if (!real) real = (int (*)(int))dlsym(RTLD_NEXT, "fdatasync");
  usleep(1000 * number("SYNC_MS"));
  return real(file);
}
int clock_gettime(clockid_t clock, struct timespec *at) {
  static int (*real)(clockid_t, struct timespec *);
  if (!real) real = (int (*)(clockid_t, struct timespec *))dlsym(RTLD_NEXT, "clock_gettime");
  int done = real(clock, at);
  if (clock == CLOCK_REALTIME) at->tv_sec += number("AHEAD_S");
  return done;
}
"#;

pub(crate) struct Machine {
    folder: TempDir,
    faults: PathBuf,
}

impl Machine {
    pub(crate) fn new() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let (source, faults) = (folder.path().join("faults.c"), folder.path().join("faults.so"));
        fs::write(&source, FAULTS).unwrap();
        let built = Command::new("cc").args(["-shared", "-fPIC", "-o"]).args([&faults, &source]).arg("-ldl").status();
        assert!(built.unwrap().success(), "cc, which links every Rust program, builds this too");
        Self { folder, faults }
    }

    pub(crate) fn run(&self, args: &[&str], fault: (&str, &str)) -> Ended {
        Ended::new(stentor(args).env("LD_PRELOAD", &self.faults).env(fault.0, fault.1).output().unwrap())
    }

    fn doctor(&self, args: &[&str], fault: (&str, &str)) -> Vec<Value> {
        self.run(&[&["doctor", "--json"], args].concat(), fault).rows()
    }
}

fn found(findings: &[Value], check: &str) -> (String, String, String) {
    let finding = findings.iter().find(|finding| finding["check"] == check);
    let finding = finding.unwrap_or_else(|| panic!("no {check} in {findings:#?}"));
    let text = |key: &str| finding[key].as_str().unwrap().to_owned();
    (text("state"), text("figure"), text("remedy"))
}

/// A shell that changes its own limits and becomes the doctor.
fn limited(limits: &str) -> Ended {
    let script = format!("{limits} {} doctor --json", env!("CARGO_BIN_EXE_stentor"));
    let mut command = Command::new("bash");
    command.args(["-c", &script]).env_remove("STENTOR_DIR");
    Ended::new(command.output().unwrap())
}

#[test]
fn small_limits_are_named_with_their_remedies() {
    let few = limited("ulimit -n 512; exec");
    let (state, figure, remedy) = found(&few.rows(), "open_files");
    assert_eq!((few.code, state.as_str(), figure.as_str()), (1, "problem", "at most 512"));
    assert!(remedy.contains("ulimit -n 65536"), "{remedy}");
    // Whoever may change the network gets any buffer that he asks for, so root gives that right away.
    let is_root = rustix::process::geteuid().is_root();
    let plain = if is_root { "exec setpriv --inh-caps=-all --bounding-set=-net_admin" } else { "exec" };
    let (state, figure, remedy) = found(&limited(plain).rows(), "udp_buffers");
    assert_eq!(state == "warning", remedy.contains("net.core.rmem_max=4194304"), "{figure}");
    let most = |name: &str| fs::read_to_string(format!("/proc/sys/net/core/{name}")).ok()?.trim().parse::<u64>().ok();
    // Containers may not see them.
    if let Some((receive, send)) = most("rmem_max").zip(most("wmem_max")) {
        assert_eq!(state == "warning", receive.min(send) < 4 << 20, "{figure}");
    }
}

#[test]
fn a_slow_disk_is_named_with_its_figures() {
    let machine = Machine::new();
    let dir = machine.folder.path().to_str().unwrap();
    let (state, figure, remedy) = found(&machine.doctor(&["--data-dir", dir], ("SYNC_MS", "80")), "fsync");
    let p50: f64 = figure.split(' ').nth(1).unwrap().parse().unwrap();
    assert!(state == "problem" && p50 >= 80.0 && remedy.contains("SSD"), "{state}: {figure}");
}

#[test]
fn a_wrong_clock_is_found_by_the_clusters() {
    let (machine, cluster) = (Machine::new(), Cluster::start());
    let dir = cluster.dir.path().to_str().unwrap();
    let well = cluster.run(&["doctor", "--json"], b"").well().rows();
    for check in ["clocks", "nodes", "majority", "lag", "versions"] {
        assert_eq!(found(&well, check).0, "ok", "{well:#?}");
    }
    let (state, figure, remedy) = found(&machine.doctor(&["--dir", dir], ("AHEAD_S", "600")), "clocks");
    let ahead = figure.strip_prefix("this machine is ").and_then(|rest| rest.strip_suffix(" s ahead"));
    assert!((590.0..610.0).contains(&ahead.unwrap().parse::<f64>().unwrap()), "{figure}");
    assert!(state == "problem" && remedy.contains("timesyncd"), "{remedy}");
}
