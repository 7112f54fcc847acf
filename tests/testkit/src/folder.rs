//! The temporary folder of a cluster, with the processes that run in it.

use std::{
    fs, io,
    path::{Path, PathBuf},
    process::Command,
    time::{Duration, Instant},
};

use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use tempfile::TempDir;

use crate::{DEADLINE, command};

/// The lines of each node's log that a failed test prints.
const LOG_LINES: usize = 15;

/// A cluster's folder. Dropping it kills the nodes, and removes it unless the test is failing.
#[derive(Debug)]
pub struct Folder {
    binary: PathBuf,
    dir: PathBuf,
    temporary: TempDir,
}

impl Folder {
    /// `dir` is `temporary` or lies in it.
    pub fn new(binary: PathBuf, dir: PathBuf, temporary: TempDir) -> Self {
        Self { binary, dir, temporary }
    }

    /// Its path.
    pub fn path(&self) -> &Path {
        &self.dir
    }

    /// A command against this cluster.
    pub fn command(&self, args: &[&str]) -> Command {
        let mut command = command::command(&self.binary, args);
        command.arg("--dir").arg(&self.dir);
        command
    }

    /// The content of `cluster.json`; `null` before the first start.
    pub fn file(&self) -> Value {
        fs::read(self.dir.join("cluster.json")).ok().and_then(|it| serde_json::from_slice(&it).ok()).unwrap_or_default()
    }

    /// Kills the chosen nodes at the same moment, and waits until they have ended.
    pub fn kill(&self, is_chosen: impl Fn(&str) -> bool) -> io::Result<()> {
        let file = self.file();
        let nodes =
            file["nodes"].as_array().into_iter().flatten().filter(|node| node["name"].as_str().is_some_and(&is_chosen));
        let pids = nodes.filter_map(|node| Pid::from_raw(node["pid"].as_i64()? as i32));
        // A copied folder names the processes of the original, and a pid can be reused.
        let dir = self.dir.canonicalize()?.to_string_lossy().into_owned();
        let is_ours =
            |pid: &Pid| fs::read_to_string(format!("/proc/{pid}/cmdline")).is_ok_and(|line| line.contains(&dir));
        let pids: Vec<Pid> = pids.filter(is_ours).collect();
        pids.iter().for_each(|&pid| _ = kill_process(pid, Signal::KILL));
        // Until its last thread has ended, a process holds its ports and files.
        let has_ended =
            |pid: &Pid| !is_ours(pid) && fs::read_dir(format!("/proc/{pid}/task")).map_or(0, Iterator::count) <= 1;
        let deadline = Instant::now() + DEADLINE;
        while !pids.iter().all(has_ended) {
            if Instant::now() > deadline {
                return Err(io::Error::other("a node survived SIGKILL"));
            }
            std::thread::sleep(Duration::from_millis(2));
        }
        Ok(())
    }

    /// A node's log so far.
    pub fn log(&self, node: &str) -> String {
        String::from_utf8_lossy(&fs::read(self.dir.join("logs").join(format!("{node}.log"))).unwrap_or_default()).into()
    }

    /// Keeps data and logs after the drop, and returns their place.
    pub fn keep(&mut self) -> &Path {
        self.temporary.disable_cleanup(true);
        &self.dir
    }
}

impl Drop for Folder {
    fn drop(&mut self) {
        let _ = self.kill(|_| true);
        if !std::thread::panicking() {
            return;
        }
        let file = self.file();
        for name in file["nodes"].as_array().into_iter().flatten().filter_map(|node| node["name"].as_str()) {
            let log = self.log(name);
            log.lines()
                .skip(log.lines().count().saturating_sub(LOG_LINES))
                .for_each(|line| eprintln!("{name}: {line}"));
        }
        eprintln!("the cluster's data and logs are kept in {}", self.keep().display());
    }
}
