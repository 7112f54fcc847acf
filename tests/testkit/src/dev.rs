//! A cluster in one child process.

use std::{
    path::Path,
    process::{Child, Command, Stdio},
    time::{Duration, Instant},
};

use serde_json::Value;
use tempfile::TempDir;

use crate::{DEADLINE, Ended, command::run_in, stentor};

/// A running `stentor dev`, killed when dropped. Its log is part of the test's output.
pub struct Cluster {
    child: Child,
    /// Its folder.
    pub dir: TempDir,
}

impl Cluster {
    /// Starts one in a folder of its own and waits until it is ready.
    pub fn start() -> Self {
        Self::start_in(tempfile::tempdir().unwrap())
    }

    /// Starts one in a folder that may have seen one before.
    pub fn start_in(dir: TempDir) -> Self {
        let mut child = stentor(&["dev", "--shards", "4", "--dir", dir.path().to_str().unwrap()])
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .spawn()
            .unwrap();
        let deadline = Instant::now() + DEADLINE;
        while !is_ready(dir.path(), child.id()) {
            if let Some(status) = child.try_wait().unwrap() {
                panic!("the cluster ended early: {status}");
            }
            assert!(Instant::now() < deadline, "the cluster is not ready");
            std::thread::sleep(Duration::from_millis(20));
        }
        Self { child, dir }
    }

    /// Runs a command against it.
    pub fn run(&self, args: &[&str], stdin: &[u8]) -> Ended {
        run_in(self.dir.path(), args, stdin)
    }

    /// Creates a group of ann and others; returns its id.
    pub fn group(&self, participants: &[&str]) -> String {
        let mut args = vec!["conversation", "create", "--kind", "group", "--user", "ann", "--json"];
        participants.iter().for_each(|user| args.extend(["--participant", user]));
        self.run(&args, b"").well().rows()[0]["conversation"].as_str().unwrap().to_owned()
    }

    /// The process of all its nodes.
    pub fn pid(&self) -> u32 {
        self.child.id()
    }

    /// Ends it as Ctrl-C does and waits; the folder stays.
    pub fn stop(mut self) -> TempDir {
        terminate(&self.child);
        assert!(self.child.wait().unwrap().success());
        std::mem::replace(&mut self.dir, tempfile::tempdir().unwrap())
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
        self.dir.disable_cleanup(std::thread::panicking());
    }
}

fn is_ready(dir: &Path, pid: u32) -> bool {
    let Ok(text) = std::fs::read_to_string(dir.join("cluster.json")) else { return false };
    let file: Value = serde_json::from_str(&text).unwrap();
    file["nodes"][0]["pid"] == pid
}

fn terminate(child: &Child) {
    assert!(Command::new("kill").arg(child.id().to_string()).status().unwrap().success());
}
