//! The timing of a run, and the coordinator's snapshots of the cluster's resource usage. Measuring
//! must not stall the load.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::{Duration, Instant},
};

use futures_util::future::join_all;
use serde::{Deserialize, Serialize};

use crate::{
    Outcome, Spent, Target, Usage, processes,
    scrape::{self, Scrape},
};

/// A broker's count of fsynced log batches.
const FSYNCS: &str = "stentor_store_fsync_seconds_count";
const ALLOCATIONS: &str = "process_allocations_total";
const ENTRIES: &str = "stentor_broker_bundles_total";

/// How the figures of kinds of threads end: CPU of all servers, µs per unit.
pub(crate) const THREAD_FIGURE: &str = "_threads_cpu_us";
/// How the longest latency of a meter ends.
pub(crate) const MAX_FIGURE: &str = "_max_ms";
/// How the warning about a silent or restarted node begins.
pub(crate) const MISSING: &str = "server figures are missing";
/// Kinds that need less for a unit are not told.
const LEAST_THREAD_US: f64 = 0.05;

/// How long is measured.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
pub struct Timing {
    /// Before anything counts.
    pub warm_up_s: f64,
    /// One repeat.
    pub seconds: f64,
    /// How many.
    pub repeats: u32,
}

/// The cluster's processes at one moment.
#[derive(Debug, Clone)]
pub struct Snapshot {
    at: Instant,
    servers: BTreeMap<String, Usage>,
    pids: BTreeMap<u32, String>,
    /// CPU time in µs, over all servers.
    threads: BTreeMap<String, u64>,
    /// The brokers' fsyncs and entries.
    counters: Option<[u64; 2]>,
    allocations: Option<u64>,
    /// The nodes whose metrics could not be read.
    silent: Vec<String>,
}

/// What they used between two moments.
#[derive(Debug, Clone, Default)]
pub struct Cost {
    /// How long that was.
    pub elapsed: Duration,
    /// The cluster's processes by name; empty when they could not be measured.
    pub servers: BTreeMap<String, Spent>,
    /// The same by kinds of threads, over all of them: CPU time in µs.
    pub threads: BTreeMap<String, u64>,
    /// Batches of the brokers' logs that were fsynced.
    pub fsyncs: Option<u64>,
    /// Raft entries that were proposed.
    pub entries: Option<u64>,
    /// Heap allocations of all servers.
    pub allocations: Option<u64>,
    /// Why figures are missing.
    pub missing: Option<String>,
}

impl Snapshot {
    /// Looks at everything.
    pub async fn take(target: &Target) -> Self {
        let (at, nodes) = (Instant::now(), target.current_nodes().await);
        let pids = processes_of(nodes.iter().filter_map(|node| Some((node.name.as_str(), node.pid?))));
        let mut threads = BTreeMap::new();
        for (kind, us) in pids.keys().copied().flat_map(processes::threads) {
            *threads.entry(kind).or_default() += us;
        }
        let local = || pids.iter().filter_map(|(pid, name)| Some((name.clone(), Usage::of(*pid).ok()?))).collect();
        let local: Option<BTreeMap<_, _>> = (!target.is_remote()).then(local);
        let scrapes = join_all(nodes.iter().map(|node| async { Some(Scrape::of(node.http?).await.ok()) })).await;
        let scrapes = || nodes.iter().zip(&scrapes).filter_map(|(node, scrape)| Some((node, scrape.as_ref()?)));
        let processes = scrape::by_process(scrapes().map(|(node, scrape)| (node, scrape.as_ref()))).unwrap_or_default();
        let allocations = processes.iter().map(|(.., it)| it.value(ALLOCATIONS)).reduce(|a, b| Some(a? + b?)).flatten();
        let servers = local.unwrap_or_else(|| processes.into_iter().map(|(name, usage, _)| (name, usage)).collect());
        let silent = scrapes().filter(|(_, scrape)| scrape.is_none()).map(|(node, _)| node.name.clone()).collect();
        let sum = |name| {
            let brokers = scrapes().filter(|(node, _)| node.role == "broker");
            brokers.map(|(_, scrape)| scrape.as_ref()?.value(name)).reduce(|a, b| Some(a? + b?)).flatten()
        };
        let counters = sum(FSYNCS).zip(sum(ENTRIES)).map(|(fsyncs, entries)| [fsyncs as u64, entries as u64]);
        Self { at, servers, pids, threads, counters, allocations: allocations.map(|count| count as u64), silent }
    }

    /// What was used since an earlier moment.
    pub fn since(&self, earlier: &Self) -> Cost {
        let spent = |(name, now): (&String, &Usage)| Some((name.clone(), now.since(earlier.servers.get(name)?)));
        // A restart resets the counters, and a sum without that node would be too low.
        let names: BTreeSet<_> = self.servers.keys().chain(earlier.servers.keys()).cloned().collect();
        let changed: Vec<_> = names.into_iter().filter(|name| self.process(name) != earlier.process(name)).collect();
        let restarted = !changed.is_empty();
        let silent = Vec::from_iter(self.silent.iter().chain(&earlier.silent).cloned().collect::<BTreeSet<_>>());
        let causes = [(silent, "served no metrics"), (changed, "stopped or restarted")];
        let cause = causes.into_iter().find(|(nodes, _)| !nodes.is_empty());
        let counters = self.counters.zip(earlier.counters).filter(|_| !restarted);
        let [fsyncs, entries] = [0, 1].map(|n| counters.and_then(|(now, then)| now[n].checked_sub(then[n])));
        let allocations = self.allocations.zip(earlier.allocations).filter(|_| !restarted);
        Cost {
            allocations: allocations.and_then(|(now, then)| now.checked_sub(then)),
            elapsed: self.at - earlier.at,
            servers: self.servers.iter().filter(|_| cause.is_none()).filter_map(spent).collect(),
            threads: self
                .threads
                .iter()
                .filter_map(|(kind, now)| Some((kind.clone(), now.checked_sub(*earlier.threads.get(kind)?)?)))
                .collect(),
            fsyncs,
            entries,
            missing: cause.map(|(nodes, what)| format!("{MISSING}: {} {what}", nodes.join(", "))),
        }
    }

    /// What identifies a node's process.
    fn process(&self, name: &str) -> Option<u64> {
        let pid = self.pids.iter().find(|(_, names)| *names == name).map(|(pid, _)| u64::from(*pid));
        self.servers.get(name)?.scraped_start_us.or(pid)
    }
}

impl Cost {
    /// Puts it to what was counted, with what the load generators used, by their names.
    pub fn of(self, mut outcome: Outcome, benches: BTreeMap<String, Spent>) -> Outcome {
        outcome.flushes_per_message = self.fsyncs.and_then(|fsyncs| outcome.per_unit(fsyncs as f64));
        outcome.entries_per_message = self.entries.and_then(|entries| outcome.per_unit(entries as f64));
        outcome.allocations_per_message = self.allocations.and_then(|count| outcome.per_unit(count as f64));
        outcome.warnings.extend(self.missing);
        if self.servers.is_empty() {
            return outcome.with_benches(benches);
        }
        for (kind, us) in &self.threads {
            // What is next to nothing is noise in every comparison.
            if let Some(each) = outcome.per_unit(*us as f64).filter(|each| *each >= LEAST_THREAD_US) {
                outcome.figures.insert(format!("{kind}{THREAD_FIGURE}"), each);
            }
        }
        outcome.with_servers(self.servers).with_benches(benches)
    }
}

/// The processes of all nodes, or of those with one role: from `/metrics` for a remote cluster, otherwise from `/proc`.
pub(crate) async fn usages(target: &Target, role: Option<&str>) -> BTreeMap<String, Usage> {
    let nodes = target.current_nodes().await;
    let nodes: Vec<_> = nodes.iter().filter(|node| role.is_none_or(|role| node.role == role)).collect();
    if target.is_remote() {
        return scrape::processes(&nodes).await.into_iter().flatten().collect();
    }
    let pids = processes_of(nodes.iter().filter_map(|node| Some((node.name.as_str(), node.pid?))));
    pids.into_iter().filter_map(|(pid, name)| Some((name, Usage::of(pid).ok()?))).collect()
}

/// Each process once, with the names of its nodes: `stentor dev` has all of them in one.
fn processes_of<'a>(nodes: impl Iterator<Item = (&'a str, u32)>) -> BTreeMap<u32, String> {
    let mut pids: BTreeMap<u32, String> = BTreeMap::new();
    for (name, pid) in nodes {
        let names = pids.entry(pid).or_default();
        if !names.is_empty() {
            names.push('+');
        }
        names.push_str(name);
    }
    pids
}

/// One figure of a node's `/metrics`.
pub async fn metric(http: std::net::SocketAddr, name: &str) -> Option<f64> {
    Scrape::of(http).await.ok()?.value(name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_repeat_in_which_a_remote_node_restarted_has_no_server_figures() {
        let snapshot = |cpu_us, start_us| {
            let usage = |start_us| Usage { cpu_us, scraped_start_us: Some(start_us), ..Usage::default() };
            let servers = BTreeMap::from([("a".into(), usage(1)), ("b".into(), usage(start_us))]);
            let (pids, threads, silent) = Default::default();
            Snapshot {
                at: Instant::now(),
                servers,
                pids,
                threads,
                counters: Some([cpu_us; 2]),
                allocations: Some(cpu_us),
                silent,
            }
        };
        let before = snapshot(10, 2);
        let (steady, restarted) = (snapshot(30, 2).since(&before), snapshot(30, 3).since(&before));
        assert_eq!((steady.servers["b"].cpu_us(), steady.servers["b"].scraped, steady.fsyncs), (20, true, Some(20)));
        assert_eq!((restarted.servers.len(), restarted.fsyncs), (0, None));
        assert_eq!(restarted.missing.unwrap(), "server figures are missing: b stopped or restarted");
    }

    #[test]
    fn a_process_with_several_nodes_counts_once() {
        let nodes = [("broker-1", 7), ("broker-2", 7), ("gateway-1", 7), ("gateway-2", 8)];
        let found = processes_of(nodes.into_iter());
        assert_eq!(found, BTreeMap::from([(7, "broker-1+broker-2+gateway-1".into()), (8, "gateway-2".into())]));
    }
}
