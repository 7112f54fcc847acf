//! Runs commands of the binary.

use std::{
    io::Write,
    path::{Path, PathBuf},
    process::{Command, Output, Stdio},
};

use serde_json::Value;

use crate::next_ports;

/// The binary that Cargo has built with this test program, which lies in `build/PACKAGE/HASH/out` beside it.
pub(crate) fn binary() -> PathBuf {
    std::env::current_exe().unwrap().ancestors().nth(5).unwrap().join("stentor")
}

/// That binary with arguments, without the variables of the caller's environment that could steer it.
pub fn stentor(args: &[&str]) -> Command {
    command(&binary(), args)
}

pub(crate) fn command(binary: &Path, args: &[&str]) -> Command {
    let mut command = Command::new(binary);
    command.args(args);
    for (name, _) in
        std::env::vars_os().filter(|(name, _)| name.to_string_lossy().starts_with("STENTOR_") && name != "STENTOR_LOG")
    {
        command.env_remove(name);
    }
    if matches!(args, ["dev" | "bench", ..] | ["cluster", "up" | "add", ..] | ["admin", "backup", "drill", ..]) {
        command.env("STENTOR_PORTS", next_ports());
    }
    command
}

/// How a command ended.
pub struct Ended {
    /// The exit code; -1 after a signal.
    pub code: i32,
    /// Its standard output.
    pub stdout: String,
    /// Its standard error.
    pub stderr: String,
}

impl Ended {
    /// Reads the output of a process.
    pub fn new(output: Output) -> Self {
        let text = |bytes| String::from_utf8(bytes).unwrap();
        Self { code: output.status.code().unwrap_or(-1), stdout: text(output.stdout), stderr: text(output.stderr) }
    }

    /// The JSON lines of stdout.
    pub fn rows(&self) -> Vec<Value> {
        self.stdout.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
    }

    /// The one error line of stderr.
    pub fn error(&self) -> Value {
        let line = self.stderr.lines().find(|line| line.starts_with("{\"error\"")).unwrap_or("null");
        serde_json::from_str::<Value>(line).unwrap()["error"].clone()
    }

    /// Fails the test unless it ended well.
    pub fn well(self) -> Self {
        assert_eq!(self.code, 0, "stdout: {}\nstderr: {}", self.stdout, self.stderr);
        self
    }
}

/// Runs a command to its end.
pub fn run(args: &[&str], stdin: &[u8]) -> Ended {
    let mut child = stentor(args).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let mut input = child.stdin.take().unwrap();
    let bytes = stdin.to_vec();
    // On a thread: a child that prints before it reads everything would block both.
    let writer = std::thread::spawn(move || {
        let _ = input.write_all(&bytes);
    });
    let output = child.wait_with_output().unwrap();
    writer.join().unwrap();
    Ended::new(output)
}

/// The same against the cluster in a folder.
pub(crate) fn run_in(dir: &Path, args: &[&str], stdin: &[u8]) -> Ended {
    run(&[args, &["--dir", dir.to_str().unwrap()]].concat(), stdin)
}
