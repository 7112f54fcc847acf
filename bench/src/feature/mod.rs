//! Scenarios that fill a local cluster with one feature's data, measure single calls, and check every response. They
//! restart nodes and change settings, so they never run on a cluster that existed before.

mod directory;
mod flood;
mod inbox;
mod overload;
mod search;

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use bytes::Bytes;
use serde::Serialize;

pub use self::{
    directory::DirectorySettings, flood::FloodSettings, inbox::InboxSettings, overload::OverloadSettings,
    search::SearchSettings,
};
use crate::{BenchError, Histogram, Local, Outcome, Target, Usage, report::Phase, scrape::Scrape};

/// A cluster is quiet when it has written less than this for `QUIET_FOR`.
const QUIET_BYTES: u64 = 256_000;
const QUIET_FOR: Duration = Duration::from_secs(4);
const SETTLE_TIMEOUT: Duration = Duration::from_secs(600);
const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// The metrics of a broker's unfinished work.
const BACKLOGS: [&str; 5] = [
    "stentor_store_undurable_log_bytes",
    "stentor_store_dirty_rows_bytes",
    "stentor_broker_apply_lag_entries",
    "stentor_broker_replication_lag_entries",
    "stentor_broker_task_backlog{kind=\"outbox\"}",
];

/// A scenario with its settings.
#[derive(Debug, Clone, Serialize)]
#[serde(untagged)]
pub enum Feature {
    /// The first page of a large inbox.
    Inbox(InboxSettings),
    /// Searches for users.
    Directory(DirectorySettings),
    /// Searches for messages.
    Search(SearchSettings),
    /// Sends beside a user who floods.
    Flood(FloodSettings),
    /// More sends than the cluster can take.
    Overload(OverloadSettings),
}

/// The result of a scenario whose responses were all right.
#[derive(Debug, Default)]
pub struct Measured {
    /// The phases of its report.
    pub phases: Vec<Phase>,
    /// One sentence for each figure above its limit.
    pub exceeded: Vec<String>,
}

impl Measured {
    fn limit(&mut self, what: &str, value: f64, limit: f64) {
        if value > limit || value.is_nan() {
            self.exceeded.push(format!("{what} is {value:.1}, above the limit of {limit}"));
        }
    }
}

impl Feature {
    /// Its name in the command line and in reports.
    pub fn name(&self) -> &'static str {
        match self {
            Self::Inbox(_) => "inbox",
            Self::Directory(_) => "directory",
            Self::Search(_) => "search",
            Self::Flood(_) => "flood",
            Self::Overload(_) => "overload",
        }
    }

    /// The flags of `cluster up` that it needs.
    pub fn cluster_flags(&self) -> &'static [&'static str] {
        if matches!(self, Self::Search(_)) { &["--workers", "1"] } else { &[] }
    }

    /// Runs it. `texts` are the chat lines that it may send.
    pub async fn run(&self, cluster: &mut Local, texts: Vec<Bytes>) -> Result<Measured, BenchError> {
        match self {
            Self::Inbox(settings) => Box::pin(inbox::run(cluster, settings)).await,
            Self::Directory(settings) => Box::pin(directory::run(cluster, settings)).await,
            Self::Search(settings) => Box::pin(search::run(cluster, settings, &texts)).await,
            Self::Flood(settings) => Box::pin(flood::run(cluster, settings, texts)).await,
            Self::Overload(settings) => Box::pin(overload::run(cluster, settings)).await,
        }
    }
}

fn usages(target: &Target) -> Result<BTreeMap<String, Usage>, BenchError> {
    let running = target.nodes().iter().filter_map(|node| Some((node.name.clone(), node.pid?)));
    running.map(|(name, pid)| Ok((name, Usage::of(pid).map_err(BenchError::io("read /proc"))?))).collect()
}

/// Measures one call: its latency, and the CPU time of all nodes meanwhile, with their background work.
async fn measure_call(
    target: &Target,
    call: impl Future<Output = Result<(), BenchError>>,
) -> Result<Outcome, BenchError> {
    let (before, began) = (usages(target)?, Instant::now());
    call.await?;
    let (took, after) = (began.elapsed(), usages(target)?);
    let spent = after.iter().filter_map(|(name, now)| Some((name.clone(), now.since(before.get(name)?))));
    Ok(outcome_of([took]).with_servers(spent.collect()))
}

/// The outcome of calls that followed each other.
fn outcome_of(latencies: impl IntoIterator<Item = Duration>) -> Outcome {
    let (mut histogram, mut seconds) = (Histogram::default(), 0.0);
    for took in latencies {
        histogram.record(took);
        seconds += took.as_secs_f64();
    }
    Outcome::counted(seconds, histogram.count(), 0, &histogram)
}

fn median_cpu_ms(phase: &Phase) -> f64 {
    phase.median.server_cpu_us.unwrap_or(f64::INFINITY) / 1e3
}

/// Polls until `check` returns a value.
async fn wait_for<T>(
    what: &str,
    timeout: Duration,
    mut check: impl AsyncFnMut() -> Result<Option<T>, BenchError>,
) -> Result<T, BenchError> {
    let began = Instant::now();
    while began.elapsed() < timeout {
        if let Some(value) = check().await? {
            return Ok(value);
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    Err(BenchError::Late(what.into()))
}

/// Waits until the brokers have checkpointed everything and stopped writing.
async fn settle(target: &Target) -> Result<(), BenchError> {
    let (mut since, mut base) = (Instant::now(), 0);
    wait_for("the end of the brokers' writes", SETTLE_TIMEOUT, async || {
        let written: u64 = usages(target)?.values().filter_map(|usage| usage.write_bytes).sum();
        let mut is_busy = written.saturating_sub(base) > QUIET_BYTES;
        for http in target.nodes().iter().filter(|node| node.role == "broker").filter_map(|node| node.http) {
            let scrape = Scrape::of(http).await.map_err(BenchError::io("read a broker's metrics"))?;
            is_busy |= BACKLOGS.iter().any(|name| scrape.value(name) != Some(0.0));
        }
        if is_busy {
            (since, base) = (Instant::now(), written);
        }
        Ok((since.elapsed() >= QUIET_FOR).then_some(()))
    })
    .await
}

/// Restarts all nodes, which empties their caches.
async fn restart(cluster: &mut Local) -> Result<Target, BenchError> {
    cluster.run(&["cluster", "down"]).await?;
    cluster.run(&["cluster", "up", "--no-search"]).await?;
    let target = cluster.target()?;
    settle(&target).await?;
    Ok(target)
}

/// Fails the run unless a response was right.
fn check(is_right: bool, otherwise: impl FnOnce() -> String) -> Result<(), BenchError> {
    if is_right { Ok(()) } else { Err(BenchError::Wrong(otherwise())) }
}
