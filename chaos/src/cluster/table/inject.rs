//! The cluster of one row, and the actions that break and heal it.

use std::{
    io,
    path::PathBuf,
    sync::Arc,
    time::{Duration, SystemTime},
};

use rustix::process::{Pid, Signal, kill_process};
use tokio::time::{Instant, sleep};

use super::{
    Host, Row, clients,
    machine::{self, Corruption, Knob},
    switch::{Path, Switch},
};
use crate::{
    cluster::{
        ClusterError,
        devices::Gateways,
        processes::{Node, Processes},
    },
    monitor::eventually,
    workload::Dice,
};

pub(super) const SHARDS: usize = 3;
/// How long [`Action::Launch`] waits. Snapshots take longer.
const LAUNCH_TIME: Duration = Duration::from_millis(1_500);
const REGION_ROUND_TRIP_MS: u64 = 60;
const ACTION_TIMEOUT: Duration = Duration::from_secs(20);

/// One step of a fault.
#[derive(Debug, Clone, Copy)]
pub(super) enum Action {
    /// Milliseconds.
    Wait(u64),
    Kill(&'static [Host]),
    PowerLoss(&'static [Host]),
    Start(&'static [Host]),
    Restart(Host),
    /// Starts a broker, and does not wait until it is ready.
    Launch(Host),
    /// Launches a broker, and waits until it receives a snapshot of shard 1.
    AwaitSnapshot(Host),
    /// Writes so much to shard 1 that its snapshot takes 8 s.
    Fill,
    Pause(Host),
    Resume(Host),
    /// Both directions between two sets of hosts.
    Link(&'static [Host], &'static [Host], Path),
    OneWay(&'static [Host], &'static [Host], Path),
    Set(&'static [Host], Knob, i64),
    Damage {
        node: Host,
        file: &'static str,
        corruption: Corruption,
    },
    /// Removes the file by which brokers notice a lost end of their log.
    ForgetSyncedPosition,
    /// A broker must find its damage and stop. It then starts with an empty directory, as its message advises.
    Rebuild(Host),
    /// Makes a broker the leader of shard 2.
    Lead(Host),
    /// Tries the same with a broker that does not run.
    LeadDead(Host),
    /// A command of the binary.
    Run(&'static str),
    Storm(usize),
    /// They stay until the fault ends.
    SlowConsumers(usize),
    BadFrames,
}

impl Action {
    /// Whether the node runs after this action; `None` if that does not change.
    pub(super) fn leaves_running(self, node: Host) -> Option<bool> {
        match self {
            Self::Kill(nodes) | Self::PowerLoss(nodes) | Self::Set(nodes, Knob::SyncErrno | Knob::WriteErrno, _) => {
                nodes.contains(&node).then_some(false)
            }
            Self::Start(nodes) => nodes.contains(&node).then_some(true),
            Self::Launch(one) | Self::AwaitSnapshot(one) | Self::Rebuild(one) => (one == node).then_some(true),
            _ => None,
        }
    }
}

pub(super) struct Lab {
    pub(super) processes: Processes,
    pub(super) gateways: Gateways,
    pub(super) nodes: Vec<Host>,
    switch: Arc<Switch>,
}

fn names(nodes: &[Host]) -> Vec<String> {
    nodes.iter().map(Host::to_string).collect()
}

fn failed(error: io::Error) -> ClusterError {
    ClusterError::io("inject a fault")(error)
}

async fn succeeds(attempt: impl AsyncFn() -> Result<(), String>) -> Result<(), ClusterError> {
    eventually(ACTION_TIMEOUT, attempt).await.map_err(io::Error::other).map_err(failed)
}

impl Lab {
    pub(super) async fn up(binary: PathBuf, row: &Row, dice: Dice) -> Result<Self, ClusterError> {
        let switch = Switch::start(dice).map_err(failed)?;
        let nodes: Vec<_> = (1..=row.brokers).map(Host::broker).chain([1, 2].map(Host::gateway)).collect();
        nodes.iter().try_for_each(|node| machine::reset(*node)).map_err(failed)?;
        let processes = Processes::with_brokers(binary, (row.brokers, row.regions), SHARDS as u32).await?;
        let lab = Self { gateways: Gateways::of(&processes)?, processes, nodes, switch };
        for &host in &lab.nodes {
            let Node { api, peer, quic, http, .. } = lab.node(host)?;
            lab.switch.rules.lock().ports.extend([api, peer, quic, http].iter().flatten().map(|it| (it.port(), host)));
        }
        if row.has_short_logs {
            lab.shorten_logs(&lab.nodes[..row.brokers.into()]).await?;
        }
        for (shard, broker) in [(0, 2), (1, 1), (2, 2), (3, 3)].into_iter().filter(|_| row.brokers == 3) {
            lab.run(&format!("admin transfer-leader {shard} broker-{broker}")).await?;
        }
        if !row.regions.is_empty() {
            lab.separate_regions(row.regions.split(',').count());
        }
        for command in row.setup {
            succeeds(async || lab.run(command).await.map(drop).map_err(|error| error.to_string())).await?;
        }
        Ok(lab)
    }

    /// Gives the links between regions their latency. Healing removes it.
    fn separate_regions(&self, regions: usize) {
        let region = |node: &Host| usize::from(node.0 % 10 - 1) % regions;
        for node in &self.nodes {
            let far: Vec<_> = self.nodes.iter().copied().filter(|other| region(other) != region(node)).collect();
            self.set_paths(&[*node], &far, Path { delay_ms: REGION_ROUND_TRIP_MS / 2, ..Path::default() });
        }
    }

    async fn shorten_logs(&self, brokers: &[Host]) -> Result<(), ClusterError> {
        self.kill(brokers).await?;
        for broker in brokers {
            let path = self.processes.dir().join(format!("config/{broker}.toml"));
            let text = std::fs::read_to_string(&path).map_err(failed)?;
            let is_replaced =
                |line: &str| line.starts_with("checkpoint_interval_ms") || line.starts_with("keep_log_bytes");
            let text = text.lines().filter(|line| !is_replaced(line)).collect::<Vec<_>>().join("\n");
            let text = text.replace("[store]", "[store]\ncheckpoint_interval_ms = 1000\nkeep_log_bytes = 64");
            std::fs::write(path, format!("snapshot_bytes_per_s = 500000\n{text}\n")).map_err(failed)?;
        }
        self.processes.start_all(&names(brokers)).await
    }

    pub(super) fn node(&self, host: Host) -> Result<Node, ClusterError> {
        let node = self.processes.file()?.nodes.into_iter().find(|node| node.name == host.to_string());
        node.ok_or_else(|| failed(io::ErrorKind::NotFound.into()))
    }

    fn data_dir(&self, broker: Host) -> PathBuf {
        self.processes.dir().join(broker.to_string())
    }

    pub(super) async fn run(&self, command: &str) -> Result<String, ClusterError> {
        self.processes.run(&command.split(' ').collect::<Vec<_>>()).await
    }

    /// `until`: when the fault ends.
    pub(super) async fn inject(&self, action: Action, until: Instant, dice: &mut Dice) -> Result<(), ClusterError> {
        match action {
            Action::Wait(ms) => sleep(Duration::from_millis(ms)).await,
            Action::Kill(nodes) => self.kill(nodes).await?,
            Action::PowerLoss(nodes) => {
                self.kill(nodes).await?;
                nodes.iter().try_for_each(|node| machine::lose_power(&self.data_dir(*node), dice)).map_err(failed)?;
            }
            Action::Start(nodes) => self.processes.start_all(&names(nodes)).await?,
            Action::Restart(node) => {
                self.run(&format!("cluster stop {node}")).await?;
                self.run(&format!("cluster start {node}")).await?;
            }
            Action::Launch(node) => self.launch(node).await,
            Action::AwaitSnapshot(node) => self.await_snapshot(node).await?,
            Action::Fill => clients::fill(&self.gateways, &self.processes.file()?.app, dice).await?,
            Action::Pause(node) => self.signal(node, Signal::STOP)?,
            Action::Resume(node) => self.signal(node, Signal::CONT)?,
            Action::Link(one, other, path) => {
                self.set_paths(one, other, path);
                self.set_paths(other, one, path);
            }
            Action::OneWay(from, to, path) => self.set_paths(from, to, path),
            Action::Set(nodes, knob, value) => {
                nodes.iter().try_for_each(|node| machine::set(*node, knob, value)).map_err(failed)?;
            }
            Action::Damage { node, file, corruption } => {
                machine::damage(&self.data_dir(node), file, corruption, dice).map_err(failed)?;
            }
            Action::ForgetSyncedPosition => {
                let files = self.nodes.iter().map(|node| self.data_dir(*node).join("synced"));
                files.filter(|file| file.exists()).try_for_each(std::fs::remove_file).map_err(failed)?;
            }
            Action::Rebuild(node) => self.rebuild(node).await?,
            Action::Lead(broker) => succeeds(async || self.lead(broker).await).await?,
            Action::LeadDead(broker) => drop(tokio::time::timeout(Duration::from_secs(3), self.lead(broker)).await),
            Action::Run(command) => drop(self.run(command).await?),
            Action::Storm(devices) => clients::storm(&self.gateways, devices).await?,
            Action::SlowConsumers(devices) => clients::slow_consumers(&self.gateways, devices, until).await?,
            Action::BadFrames => clients::bad_frames(&self.gateways, dice).await.map_err(failed)?,
        }
        Ok(())
    }

    async fn launch(&self, node: Host) {
        let _ = tokio::time::timeout(LAUNCH_TIME, self.run(&format!("cluster start {node}"))).await;
    }

    async fn await_snapshot(&self, node: Host) -> Result<(), ClusterError> {
        let (dir, since) = (self.data_dir(node), SystemTime::now());
        self.launch(node).await;
        succeeds(async || machine::receives_snapshot(&dir, since).then_some(()).ok_or("no snapshot arrives".into()))
            .await
    }

    async fn lead(&self, broker: Host) -> Result<(), String> {
        self.run(&format!("admin transfer-leader 2 {broker}")).await.map(drop).map_err(|error| error.to_string())
    }

    fn set_paths(&self, from: &[Host], to: &[Host], path: Path) {
        let pairs = from.iter().flat_map(|from| to.iter().map(|to| (*from, *to))).filter(|(from, to)| from != to);
        self.switch.rules.lock().paths.extend(pairs.map(|pair| (pair, path)));
    }

    /// The row has a PID namespace of its own, so no other process can have the number.
    fn signal(&self, node: Host, signal: Signal) -> Result<(), ClusterError> {
        let pid = self.node(node)?.pid.and_then(Pid::from_raw).ok_or(rustix::io::Errno::SRCH);
        pid.and_then(|pid| kill_process(pid, signal)).map_err(|error| failed(error.into()))
    }

    async fn kill(&self, nodes: &[Host]) -> Result<(), ClusterError> {
        self.processes.kill_at_once(&names(nodes))?;
        for node in names(nodes) {
            self.processes.kill(&node).await?;
        }
        Ok(())
    }

    async fn rebuild(&self, broker: Host) -> Result<(), ClusterError> {
        let name = broker.to_string();
        if self.processes.start(&name).await.is_ok() {
            // Damage in a table shows when it is read.
            self.processes.ask(&["admin", "verify"]).await?;
            self.kill(&[broker]).await?;
            let _ = self.processes.start(&name).await;
        }
        if !self.processes.log(&name).contains(stentor_raft_store::REBUILD) {
            return Err(failed(io::Error::other(format!("{name} has not found its damage"))));
        }
        std::fs::remove_dir_all(self.data_dir(broker)).map_err(failed)?;
        self.processes.start(&name).await
    }

    /// Ends all faults, and waits until every node is ready.
    pub(super) async fn heal(&self) -> Result<(), ClusterError> {
        self.switch.rules.lock().paths.clear();
        for &node in &self.nodes {
            machine::reset(node).map_err(failed)?;
            // It fails for a node that was killed.
            let _ = self.signal(node, Signal::CONT);
        }
        self.processes.start_all(&names(&self.nodes)).await
    }
}
