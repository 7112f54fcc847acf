//! The fault table on real processes. Each row gets a new cluster in user, network and PID namespaces of its own, so it
//! needs no root, and its faults reach nothing else.

mod clients;
mod inject;
mod machine;
mod outcome;
mod rows;
mod run;
mod switch;

use std::{fmt, io, path::Path, process::Stdio};

use tokio::process::Command;

pub use self::{outcome::Outcome, rows::Row, run::remote};

/// A node, by the last byte of the address from which it connects.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Host(u8);

impl Host {
    const CLIENTS: Self = Self(1);

    const fn broker(number: u8) -> Self {
        Self(10 + number)
    }

    const fn gateway(number: u8) -> Self {
        Self(20 + number)
    }
}

impl fmt::Display for Host {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            ..10 => f.write_str("clients"),
            10..20 => write!(f, "broker-{}", self.0 - 10),
            20.. => write!(f, "gateway-{}", self.0 - 20),
        }
    }
}

impl fmt::Debug for Host {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl Row {
    /// Runs the row in a child process of this program. A row that cannot run has failed.
    pub async fn run(&self, binary: &Path, seed: u64, seconds: u64) -> Outcome {
        self.spawn(binary, seed, seconds).await.unwrap_or_else(|error| {
            let mut outcome = Outcome::new(self.name, self.what);
            outcome.violations.push(format!("it could not run: {error}"));
            outcome
        })
    }

    async fn spawn(&self, binary: &Path, seed: u64, seconds: u64) -> io::Result<Outcome> {
        let mut folder = tempfile::tempdir()?;
        let mut child = in_namespaces(binary, folder.path()).await?;
        child.args(["row", self.name, &seconds.to_string(), "--seed", &seed.to_string()]);
        let outcome: Outcome = serde_json::from_slice(&output(&mut child).await?)?;
        folder.disable_cleanup(outcome.kept.is_some());
        Ok(outcome)
    }

    /// Runs a program beside the row's cluster, in place of its workload and fault. Returns whether it has succeeded.
    ///
    /// # Errors
    /// The namespaces cannot be created.
    pub async fn run_program(&self, binary: &Path, program: &[String]) -> io::Result<bool> {
        let folder = tempfile::tempdir()?;
        let mut child = in_namespaces(binary, folder.path()).await?;
        child.args(["row", self.name, "0", "--"]).args(program);
        Ok(child.stdin(Stdio::null()).kill_on_drop(true).status().await?.success())
    }
}

/// This program in new namespaces, with the preloaded library.
async fn in_namespaces(binary: &Path, folder: &Path) -> io::Result<Command> {
    let (source, shim) = (folder.join("shim.c"), folder.join("shim.so"));
    std::fs::write(&source, include_str!("shim.c"))?;
    output(Command::new("cc").args(["-O1", "-shared", "-fPIC", "-o"]).args([&shim, &source]).arg("-ldl")).await?;
    let mut child = Command::new("unshare");
    child.args(["--map-root-user", "--net", "--pid", "--mount-proc", "--kill-child"]);
    child.arg("env").arg(format!("LD_PRELOAD={}", shim.display())).arg(std::env::current_exe()?);
    child.env("STENTOR_BIN", binary).env("CHAOS_TUN", switch::DEVICE).env(machine::CONTROLS, folder);
    // A child that is killed cannot remove its cluster's folder.
    child.env("TMPDIR", folder);
    Ok(child)
}

async fn output(command: &mut Command) -> io::Result<Vec<u8>> {
    let output = command.stdin(Stdio::null()).kill_on_drop(true).output().await?;
    match output.status.success() {
        true => Ok(output.stdout),
        false => Err(io::Error::other(String::from_utf8_lossy(&output.stderr).trim())),
    }
}
