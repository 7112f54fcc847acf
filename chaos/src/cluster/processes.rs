//! Controls a cluster of the test harness without blocking, and reports failures as errors. Dropping it kills the nodes.

use std::{
    net::SocketAddr,
    path::{Path, PathBuf},
    process::Stdio,
};

use serde::Deserialize;
use stentor_testkit::Folder;
use tokio::process::{Child, Command};

use super::ClusterError;

/// What is read of `cluster.json`.
#[derive(Debug, Clone, Deserialize)]
pub(super) struct ClusterFile {
    pub(super) nodes: Vec<Node>,
    pub(super) ca: PathBuf,
    pub(super) app: String,
    pub(super) signing_key: SigningKey,
}

/// A node of it.
#[derive(Debug, Clone, Deserialize)]
pub(super) struct Node {
    pub(super) name: String,
    pub(super) role: String,
    pub(super) pid: Option<i32>,
    pub(super) api: Option<SocketAddr>,
    pub(super) peer: Option<SocketAddr>,
    pub(super) quic: Option<SocketAddr>,
    pub(super) http: Option<SocketAddr>,
}

/// A development key of it.
#[derive(Debug, Clone, Deserialize)]
pub(super) struct SigningKey {
    pub(super) private_key: PathBuf,
}

/// A running cluster.
#[derive(Debug)]
pub(super) struct Processes(Folder);

impl Processes {
    /// Three brokers and two gateways.
    pub(super) async fn up(binary: PathBuf, shards: u32) -> Result<Self, ClusterError> {
        Self::with_brokers(binary, (3, ""), shards).await
    }

    /// The nodes of each role are in the regions, such as `a,b`, in turn.
    pub(super) async fn with_brokers(
        binary: PathBuf,
        (brokers, regions): (u8, &str),
        shards: u32,
    ) -> Result<Self, ClusterError> {
        let (brokers, shards) = (brokers.to_string(), shards.to_string());
        let folder = tempfile::Builder::new().prefix("stentor-chaos-").tempdir();
        let folder = folder.map_err(ClusterError::io("a folder for the cluster"))?;
        let processes = Self(Folder::new(binary, folder.path().to_owned(), folder));
        let mut up = vec!["cluster", "up", "--brokers", &brokers, "--gateways", "2", "--shards", &shards];
        up.extend(["--regions", regions].into_iter().filter(|_| !regions.is_empty()));
        processes.run(&up).await?;
        Ok(processes)
    }

    /// A command of the binary against this cluster.
    pub(super) fn command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::from(self.0.command(arguments));
        command.kill_on_drop(true);
        command
    }

    /// Starts one whose output is read as it comes.
    pub(super) fn spawn(&self, arguments: &[&str], stdin: Stdio) -> Result<Child, ClusterError> {
        let mut command = self.command(arguments);
        // What it says besides goes to a file: a pipe that nobody reads would stop it.
        let said = std::fs::File::create(self.0.path().join(format!("{}.said", arguments.first().unwrap_or(&""))));
        let said = said.map_err(ClusterError::io("a file for what a command says"))?;
        let spawned = command.stdin(stdin).stdout(Stdio::piped()).stderr(said).spawn();
        spawned.map_err(ClusterError::io("start the binary"))
    }

    /// Runs one to its end; what it printed.
    pub(super) async fn run(&self, arguments: &[&str]) -> Result<String, ClusterError> {
        let output = self.command(arguments).stdin(Stdio::null()).output().await;
        let output = output.map_err(ClusterError::io("start the binary"))?;
        if output.status.success() {
            return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
        }
        let said = String::from_utf8_lossy(&output.stderr);
        let last = said.lines().rev().take(3).collect::<Vec<_>>().into_iter().rev().collect::<Vec<_>>().join("; ");
        let code = output.status.code().unwrap_or(-1);
        Err(ClusterError::Command { command: arguments.join(" "), code, said: last })
    }

    /// The same for a command that says with its exit code that what it printed is bad news.
    pub(super) async fn ask(&self, arguments: &[&str]) -> Result<(bool, String), ClusterError> {
        let output = self.command(arguments).stdin(Stdio::null()).output().await;
        let output = output.map_err(ClusterError::io("start the binary"))?;
        Ok((output.status.success(), String::from_utf8_lossy(&output.stdout).into_owned()))
    }

    pub(super) fn dir(&self) -> &Path {
        self.0.path()
    }

    pub(super) fn log(&self, node: &str) -> String {
        self.0.log(node)
    }

    pub(super) fn file(&self) -> Result<ClusterFile, ClusterError> {
        let unreadable = |error: serde_json::Error| ClusterError::Output {
            command: "cluster up".into(),
            why: format!("cluster.json: {error}"),
        };
        serde_json::from_value(self.0.file()).map_err(unreadable)
    }

    /// The nodes of a role.
    pub(super) fn nodes(&self, role: &str) -> Result<Vec<String>, ClusterError> {
        Ok(self.file()?.nodes.into_iter().filter(|node| node.role == role).map(|node| node.name).collect())
    }

    pub(super) async fn kill(&self, node: &str) -> Result<(), ClusterError> {
        self.run(&["cluster", "kill", node]).await.map(drop)
    }

    /// Kills several at the same moment.
    pub(super) fn kill_at_once(&self, nodes: &[String]) -> Result<(), ClusterError> {
        self.0.kill(|name| nodes.iter().any(|node| node == name)).map_err(ClusterError::io("kill a broker"))
    }

    pub(super) async fn start(&self, node: &str) -> Result<(), ClusterError> {
        self.run(&["cluster", "start", node]).await.map(drop)
    }

    /// Starts several, which may need each other to become ready.
    pub(super) async fn start_all(&self, nodes: &[String]) -> Result<(), ClusterError> {
        let starts = nodes.iter().map(|node| self.start(node));
        futures_util::future::try_join_all(starts).await.map(drop)
    }

    /// Keeps the folder with data and logs, for a look at what went wrong.
    pub(super) fn keep(&mut self) -> PathBuf {
        self.0.keep().to_owned()
    }
}
