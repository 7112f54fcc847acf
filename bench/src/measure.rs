//! The timing of a run, progress observers, and the coordinator's snapshots of the cluster's resource usage. Measuring
//! must not stall the load.

use std::{
    collections::BTreeMap,
    sync::Arc,
    time::{Duration, Instant},
};

use futures_util::future::join_all;
use serde::{Deserialize, Serialize};

use crate::{
    Outcome, Spent, Target, Usage, processes,
    scrape::{self, Scrape},
};

/// A broker's count of fsynced log batches.
const FSYNCS: &str = "stentor_store_wal_syncs";

/// How the figures of kinds of threads end: CPU of all servers, µs per unit.
pub(crate) const THREAD_FIGURE: &str = "_threads_cpu_us";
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

/// What somebody who watches sees.
#[derive(Debug, Clone, Copy, Default)]
pub struct Live {
    /// The repeat, from 1; 0 is the warm-up.
    pub repeat: u32,
    /// How long it has run.
    pub elapsed: Duration,
    /// Units per second in it.
    pub rate_per_s: f64,
    /// Half took at most this.
    pub p50_ms: f64,
    /// 99 of 100 took at most this.
    pub p99_ms: f64,
    /// Units that failed.
    pub errors: u64,
}

type Watch = dyn Fn(&Live) + Send + Sync;

/// Who watches; called a few times a second.
#[derive(Clone, Default)]
pub struct Observer(Option<Arc<Watch>>);

impl std::fmt::Debug for Observer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("Observer").field(&self.0.is_some()).finish()
    }
}

impl Observer {
    /// This one.
    pub fn new(watch: impl Fn(&Live) + Send + Sync + 'static) -> Self {
        Self(Some(Arc::new(watch)))
    }

    /// Whether anybody watches.
    pub(crate) fn is_there(&self) -> bool {
        self.0.is_some()
    }

    pub(crate) fn look(&self, live: &Live) {
        if let Some(watch) = &self.0 {
            watch(live);
        }
    }
}

/// The cluster's processes at one moment.
#[derive(Debug, Clone)]
pub struct Snapshot {
    at: Instant,
    servers: BTreeMap<String, Usage>,
    /// CPU time in µs, over all servers.
    threads: BTreeMap<String, u64>,
    fsyncs: Option<u64>,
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
}

impl Snapshot {
    /// Looks at everything.
    pub async fn take(target: &Target) -> Self {
        let fsyncs = fsyncs(target).await;
        let pids = processes_of(target.nodes().iter().filter_map(|node| Some((node.name.as_str(), node.pid?))));
        let mut threads = BTreeMap::new();
        for (kind, us) in pids.keys().copied().flat_map(processes::threads) {
            *threads.entry(kind).or_default() += us;
        }
        Self { servers: usages(target, None).await, threads, fsyncs, at: Instant::now() }
    }

    /// What was used since an earlier moment.
    pub fn since(&self, earlier: &Self) -> Cost {
        let spent = |(name, now): (&String, &Usage)| Some((name.clone(), now.since(earlier.servers.get(name)?)));
        // A restart resets the counters, and a sum without that node would be too low.
        let restarted = self.servers.iter().any(|(name, now)| {
            earlier.servers.get(name).is_some_and(|then| then.scraped_start_us != now.scraped_start_us)
        });
        Cost {
            elapsed: self.at - earlier.at,
            servers: self.servers.iter().filter(|_| !restarted).filter_map(spent).collect(),
            threads: self
                .threads
                .iter()
                .filter_map(|(kind, now)| Some((kind.clone(), now.checked_sub(*earlier.threads.get(kind)?)?)))
                .collect(),
            fsyncs: self.fsyncs.zip(earlier.fsyncs).filter(|_| !restarted).map(|(now, then)| now.saturating_sub(then)),
        }
    }
}

impl Cost {
    /// Puts it to what was counted, with what the load generators used, by their names.
    pub fn of(self, mut outcome: Outcome, benches: BTreeMap<String, Spent>) -> Outcome {
        outcome.flushes_per_message = self.fsyncs.and_then(|fsyncs| outcome.per_unit(fsyncs as f64));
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
    let nodes: Vec<_> = target.nodes().iter().filter(|node| role.is_none_or(|role| node.role == role)).collect();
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

/// Of all brokers together; `None` when one does not say.
async fn fsyncs(target: &Target) -> Option<u64> {
    let brokers: Vec<_> = target.nodes().iter().filter(|node| node.role == "broker").collect();
    let asked = brokers.iter().map(|node| async { metric(node.http?, FSYNCS).await });
    join_all(asked).await.into_iter().sum::<Option<f64>>().filter(|_| !brokers.is_empty()).map(|count| count as u64)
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
            Snapshot { at: Instant::now(), servers, threads: BTreeMap::new(), fsyncs: Some(cpu_us) }
        };
        let before = snapshot(10, 2);
        let (steady, restarted) = (snapshot(30, 2).since(&before), snapshot(30, 3).since(&before));
        assert_eq!((steady.servers["b"].cpu_us(), steady.servers["b"].scraped, steady.fsyncs), (20, true, Some(20)));
        assert_eq!((restarted.servers.len(), restarted.fsyncs), (0, None));
    }

    #[test]
    fn a_process_with_several_nodes_counts_once() {
        let nodes = [("broker-1", 7), ("broker-2", 7), ("gateway-1", 7), ("gateway-2", 8)];
        let found = processes_of(nodes.into_iter());
        assert_eq!(found, BTreeMap::from([(7, "broker-1+broker-2+gateway-1".into()), (8, "gateway-2".into())]));
    }
}
