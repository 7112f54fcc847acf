//! Runs one row inside its namespaces, or the workload alone against a remote cluster.

use std::{net::SocketAddr, path::PathBuf, sync::Arc, time::Duration};

use futures_util::{FutureExt, future::join_all};
use serde_json::Value;
use stentor_client::MemoryCursors;
use stentor_transport::{grpc, probe};
use tokio::time::{Instant, sleep, sleep_until};

use super::{
    Host, Outcome, Row,
    inject::{Action, Lab, SHARDS},
    rows::Service,
};
use crate::{
    cluster::{ClusterError, devices::Gateways},
    invariants::availability::{Diagnosis, SERVES_WITHIN, Samples},
    monitor::{Endpoints, Monitor, Monitored},
    oracle::{Device, Recorder},
    workload::{Connect, Dice, Plan, Workload},
};

/// The workload runs this long before the fault, so that shards park and logs fill.
const WARM_UP: Duration = Duration::from_secs(4);
/// The longest stall at the gateways of the other regions.
const REGION_FAILOVER: Duration = Duration::from_secs(5);
const PROBE_TIMEOUT: Duration = Duration::from_secs(3);
const SETTLE_WITHIN: Duration = Duration::from_secs(30);
/// The workload then stays below the default rate limit of a user.
const REMOTE_PAUSE: Duration = Duration::from_millis(1_500);
const MAX_NODE_MEMORY_MIB: u64 = 512;
/// The checks of `doctor` that blame a node, link, disk or clock.
const BLAMING_CHECKS: [&str; 4] = ["nodes", "links", "progress", "clocks"];

fn plan(seed: u64) -> Plan {
    Plan { operations: u64::MAX, users: 4, conversations: 9, pause: Duration::from_millis(400), ..Plan::small(seed) }
}

/// Runs the workload and the oracle against any cluster until `end`, while its operator injects the faults.
///
/// # Errors
/// The workload cannot begin.
pub async fn remote(
    gateways: Gateways,
    seed: u64,
    conversations: usize,
    end: impl Future,
) -> Result<Outcome, ClusterError> {
    // The workload would retry a wrong key for a minute.
    gateways.connect(&plan(seed).owner(0), Arc::new(MemoryCursors::new()), 0).await?.close().await;
    let (plan, recorder) = (Plan { conversations, pause: REMOTE_PAUSE, ..plan(seed) }, Recorder::new());
    let mut workload = Workload::begin(plan, gateways, recorder.clone()).await?;
    let now = stentor_proto::text::utc(stentor_transport::Host::real().wall_ms());
    let (began, mut outcome) = (Instant::now(), Outcome::new("remote", &format!("the operator's faults since {now}")));
    let ended = workload.run_during(end.map(|_| Instant::now())).await;
    outcome.violations.extend(workload.settle(SETTLE_WITHIN).await);
    outcome.add_verdict(&recorder.history());
    outcome.add_sends(began..ended, &workload.sends());
    Ok(outcome)
}

impl Row {
    /// Runs the row in this process, which [`Self::run`] has started.
    ///
    /// # Errors
    /// The cluster or the workload cannot begin.
    pub async fn run_here(&self, binary: PathBuf, seed: u64, lasts: Duration) -> Result<Outcome, ClusterError> {
        let (mut dice, recorder) = (Dice::new(seed), Recorder::new());
        let mut lab = Lab::up(binary, self, dice.fork("switch")).await?;
        let monitor = Monitor::begin(lab.endpoints()?, &lab.gateways).await;
        let monitor = monitor.map_err(std::io::Error::other).map_err(ClusterError::io("start the monitor"))?;
        let mut workload = Workload::begin(plan(seed), lab.gateways.clone(), recorder.clone()).await?;
        let (began, mut outcome) = (Instant::now(), Outcome::new(self.name, self.what));
        let faults = async {
            let ((), healthy) = tokio::join!(sleep(WARM_UP), monitor.healthy(&lab));
            outcome.violations.extend(healthy.err().map(|state| format!("T: before the fault, {state}")));
            let (terms, from) = (lab.terms().await, began.elapsed());
            let fault = self.inject(&lab, (began, Instant::now() + lasts), &mut dice, &mut outcome);
            let (injected, samples) = Box::pin(monitor.during(&lab, fault)).await;
            outcome.fault_ms = Some([from, began.elapsed()].map(|time| time.as_millis() as u64));
            outcome.named_ms = samples.named_after(self.expected).map(|after| after.as_millis() as u64);
            outcome.longest_stall_ms = samples.longest_stall().as_millis() as u64;
            let elsewhere = samples.longest_stall_at(self.expected.stay_ready);
            outcome.longest_stall_elsewhere_ms = elsewhere.as_millis() as u64;
            if !self.regions.is_empty() && elsewhere > REGION_FAILOVER {
                outcome.violations.push(format!("L2: a gateway of a healthy region has stalled for {elsewhere:.1?}"));
            }
            outcome.violations.extend(self.check_service(&samples));
            outcome.violations.extend(lab.nodes.iter().filter_map(|node| self.check_process(&lab, *node)));
            outcome.violations.extend(injected.and(lab.heal().await).err().map(|error| format!("L: {error}")));
            outcome.violations.extend(monitor.verdict(&lab, &samples, self.expected).await);
            if self.is_calm {
                outcome.violations.extend(unexpected_election(terms, lab.terms().await));
            }
            Instant::now()
        };
        let ended = Box::pin(workload.run_during(faults)).await;
        outcome.violations.extend(workload.settle(SETTLE_WITHIN).await.iter().map(|missing| format!("L: {missing}")));
        outcome.violations.extend(lab.run("admin verify").await.err().map(|error| format!("I4: {error}")));
        if self.expected.serves && workload.longest_send() > SERVES_WITHIN {
            outcome.violations.push(format!("L2: a device's send took {:.1?}", workload.longest_send()));
        }
        outcome.add_verdict(&recorder.history());
        outcome.add_sends(began..ended, &workload.sends());
        outcome.kept = (!outcome.violations.is_empty()).then(|| lab.processes.keep());
        Ok(outcome)
    }

    /// The part of [`Self::run_program`] inside the namespaces. The program gets the cluster's folder as `STENTOR_DIR`.
    ///
    /// # Errors
    /// The cluster or the program cannot start.
    pub async fn run_program_here(
        &self,
        binary: PathBuf,
        program: &str,
        args: &[String],
    ) -> Result<bool, ClusterError> {
        let lab = Lab::up(binary, self, Dice::new(0)).await?;
        let mut command = tokio::process::Command::new(program);
        command.args(args).env("STENTOR_DIR", lab.processes.dir()).stdin(std::process::Stdio::null());
        Ok(command.status().await.map_err(ClusterError::io("run the program"))?.success())
    }

    /// What holds where L2 does not.
    fn check_service(&self, samples: &Samples) -> Option<String> {
        let serves_late = |shard| {
            let times = samples.acknowledged.iter().filter(|((_, of), _)| *of == shard);
            times.flat_map(|(_, times)| times).any(|at| *at > samples.lasted / 2)
        };
        match self.degraded? {
            Service::Slow if !(0..SHARDS).all(serves_late) => Some("L: a shard has stopped".into()),
            Service::Lost if samples.diagnoses.last().is_none_or(|(.., it)| !it.calls_shards_lost) => {
                Some("T: shards without a majority are not called lost".into())
            }
            _ => None,
        }
    }

    /// Healing starts every node, so it would hide a crash.
    fn check_process(&self, lab: &Lab, node: Host) -> Option<String> {
        let must_run = self.actions.iter().rev().find_map(|action| action.leaves_running(node)).unwrap_or(true);
        match lab.peak_memory_mib(node) {
            None if must_run => Some(format!("L: {node} has crashed")),
            Some(_) if !must_run => Some(format!("I1: {node} has not stopped")),
            Some(mib) if mib > MAX_NODE_MEMORY_MIB => Some(format!("L: {node} has used {mib} MiB")),
            _ => None,
        }
    }

    async fn inject(
        &self,
        lab: &Lab,
        (began, until): (Instant, Instant),
        dice: &mut Dice,
        outcome: &mut Outcome,
    ) -> Result<(), ClusterError> {
        let Outcome { marks, violations, .. } = outcome;
        let actions = async {
            loop {
                for &action in &self.actions {
                    if !matches!(action, Action::Wait(_) | Action::BadFrames) {
                        marks.push((began.elapsed().as_millis() as u64, format!("{action:?}")));
                    }
                    lab.inject(action, until, dice).await?;
                }
                if !self.repeats || Instant::now() >= until {
                    sleep_until(until).await;
                    return Ok(());
                }
            }
        };
        let readiness = async {
            while self.is_calm && violations.is_empty() && Instant::now() < until {
                let ready = join_all(lab.nodes.iter().map(|node| lab.is_node_ready(*node))).await;
                let unready = lab.nodes.iter().zip(ready).filter(|(_, is_ready)| !is_ready);
                violations.extend(unready.map(|(node, _)| format!("T: {node} was not ready without a cause")));
                sleep(Duration::from_millis(250)).await;
            }
        };
        tokio::join!(actions, readiness).0
    }
}

fn json_lines(printed: &str) -> Vec<Value> {
    printed.lines().flat_map(serde_json::from_str).collect()
}

impl Lab {
    fn endpoints(&self) -> Result<Endpoints, ClusterError> {
        let file = self.processes.file()?;
        // Calls must outlast the pause of their node.
        let channel = |addr: Option<SocketAddr>| grpc::slow_channel(addr?, &self.gateways.tls).ok();
        Ok(Endpoints {
            gateways: file.nodes.iter().filter_map(|node| channel(node.quic)).collect(),
            brokers: file.nodes.iter().filter_map(|node| channel(node.api)).collect(),
            token: self.gateways.token(&Device::new("monitor", "api"))?,
            app: file.app,
            shards: SHARDS,
        })
    }

    /// `None` if the node does not run.
    fn peak_memory_mib(&self, node: Host) -> Option<u64> {
        let status = std::fs::read_to_string(format!("/proc/{}/status", self.node(node).ok()?.pid?)).ok()?;
        Some(status.split_once("VmHWM:")?.1.split_whitespace().next()?.parse::<u64>().ok()? / 1_024)
    }

    /// Each shard's Raft term; an error if one is not known.
    async fn terms(&self) -> Result<Vec<u64>, String> {
        let output = self.run("admin shards --json").await.map_err(|error| error.to_string())?;
        let terms: Option<Vec<_>> = json_lines(&output).iter().map(|shard| shard["term"].as_u64()).collect();
        terms.filter(|terms| !terms.is_empty()).ok_or(output)
    }

    async fn probe(&self, node: Host, path: &str) -> Option<String> {
        probe::get(self.node(node).ok()?.http?, path, PROBE_TIMEOUT).await.ok()
    }

    async fn is_node_ready(&self, node: Host) -> bool {
        self.probe(node, "/readyz").await.is_some()
    }

    /// Whether a ready node's metrics count shards without a quorum.
    async fn counts_lost_shards(&self, node: Host) -> bool {
        let counts =
            |line: &str| line.starts_with("stentor") && line.contains("without_quorum ") && !line.ends_with(" 0");
        self.is_node_ready(node).await && self.probe(node, "/metrics").await.is_some_and(|it| it.lines().any(counts))
    }
}

/// The violation, if the terms before and after a fault differ or could not be read.
fn unexpected_election(before: Result<Vec<u64>, String>, after: Result<Vec<u64>, String>) -> Option<String> {
    match (before, after) {
        (Ok(before), Ok(after)) if before == after => None,
        (Ok(before), Ok(after)) => Some(format!("T: an election without a cause: terms {before:?} became {after:?}")),
        (Err(error), _) | (_, Err(error)) => Some(format!("T: the terms could not be read: {error}")),
    }
}

impl Monitored for Lab {
    async fn is_ready(&self, gateway: usize) -> bool {
        self.is_node_ready(Host::gateway(gateway as u8 + 1)).await
    }

    async fn diagnose(&self) -> Option<Diagnosis> {
        let metrics = join_all(self.nodes.iter().map(|node| self.counts_lost_shards(*node)));
        let (doctor, metrics) = tokio::join!(self.processes.ask(&["doctor", "--json"]), metrics);
        let findings = json_lines(&doctor.ok()?.1);
        let majority = findings.iter().find(|finding| finding["check"] == "majority")?;
        let blames = |it: &&Value| it["state"] != "ok" && BLAMING_CHECKS.iter().any(|check| it["check"] == *check);
        let figures = findings.iter().filter(blames).filter_map(|finding| finding["figure"].as_str());
        Some(Diagnosis {
            complaints: figures.flat_map(|figure| figure.split("; ")).map(String::from).collect(),
            calls_shards_lost: majority["state"] != "ok" || metrics.contains(&true),
        })
    }
}
