//! `overload`: finds the peak rate of backends' sends, offers a multiple of it in an open loop with timeouts and retries,
//! and measures the recovery. Latencies count from the time at which a call was due.

use std::{
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    time::Duration,
};

use bytes::Bytes;
use clap::Args;
use parking_lot::Mutex;
use serde::Serialize;
use stentor_proto::{
    Message,
    method::{Method, admin, conversations, messages},
    v1,
};
use stentor_transport::unary;
use tokio::{
    task::JoinSet,
    time::{Instant, sleep, sleep_until, timeout},
};

use super::{Measured, check, outcome_of, usages};
use crate::{
    BenchError, Histogram, Local, Outcome, Target, Usage,
    caller::{self, Caller},
    parse,
    report::Phase,
    scrape::Scrape,
};

const CONNECTIONS: usize = 16;
const CONVERSATIONS: usize = 500;
const BODY_BYTES: usize = 256;
/// The messages in flight with which the peak is looked for.
const WINDOWS: [usize; 3] = [256, 1_024, 4_096];
const ATTEMPTS: u32 = 3;
/// The SDKs' retry budget, for all connections together.
const CALLS_PER_RETRY: u64 = 10;
const MAX_RETRY_CREDIT: u64 = 10 * CALLS_PER_RETRY * CONNECTIONS as u64;
/// The mean delay before the first retry. It doubles.
const RETRY_DELAY: Duration = Duration::from_millis(200);
/// The load before and after the overload, as a share of the peak.
const NORMAL_LOAD: f64 = 0.25;
const RECOVERY_S: f64 = 10.0;
const PROBE_INTERVAL: Duration = Duration::from_millis(100);
const PROBE_TIMEOUT: Duration = Duration::from_secs(5);
const MAX_MEMORY_MIB: f64 = 1024.0;
const BYSTANDER: &str = "bystander";
const LATE: &str = "late_or_failed_calls";

/// The load and its limits.
#[derive(Debug, Clone, Serialize, Args)]
pub struct OverloadSettings {
    /// How long the overload lasts
    #[arg(long, value_name = "S", default_value_t = 120.0, value_parser = parse::seconds)]
    seconds: f64,
    /// The offered rate without retries, as a multiple of the peak
    #[arg(long, value_name = "FACTOR", default_value_t = 3.0, value_parser = parse::rate)]
    factor: f64,
    /// Messages per call of `SendBatch`; 1 calls `Send`
    #[arg(long, value_name = "N", default_value_t = 50, value_parser = parse::count(1..=500))]
    batch: usize,
    /// The timeout of each of a call's 3 attempts. A call is in time if all of them together take no longer
    #[arg(long, value_name = "S", default_value_t = 2.0, value_parser = parse::seconds)]
    timeout: f64,
    /// Retry every failed attempt, which can triple the load. By default 10 calls earn one retry, as in the SDKs
    #[arg(long)]
    no_retry_budget: bool,
    /// Fail if a smaller share of the peak is acknowledged in time
    #[arg(long, value_name = "PERCENT", default_value_t = 70.0, value_parser = parse::rate)]
    min_percent: f64,
    /// Report that share and the latency after the recovery without judging them
    #[arg(long, conflicts_with = "min_percent")]
    no_speed_limits: bool,
    /// Fail if a node's resident memory exceeds this [default: 1024, or a broker's budget for its cache if that is more]
    #[arg(long, value_name = "MIB", value_parser = parse::rate)]
    max_memory: Option<f64>,
}

struct Load {
    target: Target,
    backends: Vec<Caller>,
    /// The calls that retries have not used up. `None` without a budget.
    retry_credit: Option<AtomicU64>,
    /// Encoded requests without a client id.
    requests: Vec<Vec<u8>>,
    batch: usize,
    timeout: Duration,
    calls: AtomicU64,
    acknowledged_calls: AtomicU64,
    running: Mutex<JoinSet<bool>>,
    tally: Mutex<Tally>,
}

/// What has ended since the start of a phase.
#[derive(Default)]
struct Tally {
    in_time: Histogram,
    late_or_failed: u64,
    refusals: u64,
    timeouts: u64,
}

pub(super) async fn run(cluster: &mut Local, settings: &OverloadSettings) -> Result<Measured, BenchError> {
    let load = Arc::new(Load::prepare(cluster.target()?, settings).await?);
    let bystander = Caller::user(&load.target, BYSTANDER).await?;
    let broker_budget_mib = read_broker_budget_mib(&load.target).await?;
    let (step_s, heads) = ((settings.seconds / 10.0).min(10.0), load.heads().await?);
    let (peak, window) = load.find_peak(step_s).await?;
    check(peak.count > 0, || "no message was acknowledged in time".into())?;
    let offer = |factor: f64, seconds| load.measure(load.open_loop(factor * peak.rate_per_s, seconds));
    let before = offer(NORMAL_LOAD, step_s).await?;
    let mut probes = Probes::default();
    let mut during = tokio::select! {
        during = offer(settings.factor, settings.seconds) => during?,
        Err(error) = probes.run(&load, &bystander) => return Err(error),
    };
    offer(NORMAL_LOAD, RECOVERY_S).await?;
    let after = offer(NORMAL_LOAD, step_s).await?;
    // The peak is that of a new store, which has hardly had a checkpoint.
    let sustained = load.measure(load.closed_loop(window, settings.seconds / 2.0)).await?;
    load.verify(heads).await?;

    let (mut measured, percent) = (Measured::default(), 100.0 * during.rate_per_s / peak.rate_per_s);
    let [gateway_mib, broker_mib] = [probes.gateway_kib, probes.broker_kib].map(|kib| kib as f64 / 1024.0);
    let figures = [("of_peak_percent", percent), ("gateway_peak_mib", gateway_mib), ("broker_peak_mib", broker_mib)];
    during.figures.extend(figures.map(|(name, value)| (name.into(), value)));
    if !settings.no_speed_limits {
        measured.limit("the lost percentage of the peak", 100.0 - percent, 100.0 - settings.min_percent);
        measured.limit(
            "the median in ms after the recovery",
            after.latency.p50_ms,
            (2.0 * before.latency.p50_ms).ceil(),
        );
    }
    measured.limit("a gateway's memory in MiB", gateway_mib, settings.max_memory.unwrap_or(MAX_MEMORY_MIB));
    let max_broker_mib = settings.max_memory.unwrap_or(broker_budget_mib.max(MAX_MEMORY_MIB));
    measured.limit("a broker's memory in MiB", broker_mib, max_broker_mib);
    measured.limit("the number of failed calls after the recovery", after.figures[LATE], 0.0);
    measured.limit("the number of failed calls of the other user and the admin", probes.failures as f64, 0.0);
    let phases = [
        ("peak", peak),
        ("before", before),
        ("overload", during),
        ("another user meanwhile", outcome_of(probes.sends)),
        ("admin calls meanwhile", outcome_of(probes.admin_calls)),
        ("10 s later", after),
        ("sustained closed loop", sustained),
    ];
    measured.phases = phases.into_iter().map(|(name, outcome)| Phase::new(name, vec![outcome])).collect();
    Ok(measured)
}

/// The brokers of a local cluster size their cache by the machine's memory, up to 1 GiB, so no constant bounds them.
async fn read_broker_budget_mib(target: &Target) -> Result<f64, BenchError> {
    let missing = || BenchError::Cluster("no broker reports the size of its cache".into());
    let http = target.nodes().iter().filter(|node| node.role == "broker").find_map(|node| node.http);
    let scrape = Scrape::of(http.ok_or_else(missing)?).await.map_err(BenchError::io("read a broker's metrics"))?;
    let cache_bytes = scrape.value("stentor_broker_queue_limit_bytes{queue=\"dirty_rows\"}").ok_or_else(missing)?;
    let replicas = scrape.value("stentor_broker_hosted_replicas").ok_or_else(missing)?;
    Ok(broker_budget_mib(cache_bytes / f64::from(1 << 20), replicas))
}

/// The sum of docs/operations/configuration.md, "Memory", with the default `tail_bytes`.
fn broker_budget_mib(cache_mib: f64, replicas: f64) -> f64 {
    let (log, checkpoints, tails, block_caches) = (cache_mib.clamp(64.0, 512.0), 64.0, 4.0 * replicas, 72.0);
    (cache_mib + log + checkpoints + tails + block_caches).ceil()
}

fn conversation(number: usize) -> String {
    format!("overload-{}", number % CONVERSATIONS)
}

fn message(conversation: String) -> v1::Send {
    v1::Send { conversation, text: "x".repeat(BODY_BYTES), ..Default::default() }
}

impl Load {
    async fn prepare(target: Target, settings: &OverloadSettings) -> Result<Self, BenchError> {
        let backends = (0..CONNECTIONS).map(|_| Caller::admin(&target)).collect::<Result<Vec<_>, _>>()?;
        backends[0].call::<conversations::Create>(&caller::group(BYSTANDER.into(), vec![BYSTANDER.into()])).await?;
        let sender = |number: usize| format!("sender-{}", number % CONVERSATIONS);
        caller::for_each(0..CONVERSATIONS, CONNECTIONS, async |number| {
            let group = caller::group(conversation(number), vec![sender(number), "admin".into()]);
            backends[number % CONNECTIONS].call::<conversations::Create>(&group).await.map(drop)
        })
        .await?;
        let batch = settings.batch;
        let item = |number| v1::BatchSend { sender: sender(number), message: Some(message(conversation(number))) };
        let request = |first| match batch {
            1 => message(conversation(first)).encode_to_vec(),
            _ => v1::SendBatchRequest { sends: (first..first + batch).map(item).collect(), ..Default::default() }
                .encode_to_vec(),
        };
        let requests = (0..CONVERSATIONS).step_by(batch).map(request).collect();
        let timeout = Duration::from_secs_f64(settings.timeout);
        let (calls, acknowledged_calls, running, tally) = Default::default();
        let retry_credit = (!settings.no_retry_budget).then(|| AtomicU64::new(MAX_RETRY_CREDIT));
        Ok(Self { target, backends, retry_credit, requests, batch, timeout, calls, acknowledged_calls, running, tally })
    }

    /// Counts the messages whose calls end while `phase` runs.
    async fn measure(&self, phase: impl Future<Output = ()>) -> Result<Outcome, BenchError> {
        let own = || Usage::own().map_err(BenchError::io("read /proc"));
        let (nodes, bench, calls, began) = (usages(&self.target)?, own()?, self.calls.load(Relaxed), Instant::now());
        *self.tally.lock() = Tally::default();
        phase.await;
        let Tally { in_time, late_or_failed, refusals, timeouts } = std::mem::take(&mut *self.tally.lock());
        let (seconds, batch) = (began.elapsed().as_secs_f64(), self.batch as u64);
        let mut outcome = Outcome::counted(seconds, in_time.count() * batch, 0, &in_time);
        outcome.figures.extend([
            ("offered_per_s".into(), ((self.calls.load(Relaxed) - calls) * batch) as f64 / seconds),
            (LATE.into(), late_or_failed as f64),
            ("refused_attempts".into(), refusals as f64),
            ("timed_out_attempts".into(), timeouts as f64),
        ]);
        let now = usages(&self.target)?;
        let spent = now.iter().filter_map(|(name, now)| Some((name.clone(), now.since(nodes.get(name)?))));
        Ok(outcome.with_processes(own()?.since(&bench), spent.collect()))
    }

    /// The best closed loop, and its window.
    async fn find_peak(self: &Arc<Self>, seconds: f64) -> Result<(Outcome, usize), BenchError> {
        let mut best = (Outcome::default(), WINDOWS[0]);
        for window in WINDOWS {
            let outcome = self.measure(self.closed_loop(window, seconds)).await?;
            best = if outcome.rate_per_s > best.0.rate_per_s { (outcome, window) } else { best };
        }
        Ok(best)
    }

    async fn closed_loop(self: &Arc<Self>, window: usize, seconds: f64) {
        let end = Instant::now() + Duration::from_secs_f64(seconds);
        let lane = |load: Arc<Self>| async move {
            while Instant::now() < end {
                // A lane that spun on refusals would lower the peak.
                if !load.clone().call(Instant::now()).await {
                    sleep(load.timeout / 4).await;
                }
            }
        };
        (0..window.div_ceil(self.batch)).map(|_| lane(self.clone())).collect::<JoinSet<()>>().join_all().await;
    }

    /// Starts calls on schedule. They and their retries go on into the next phase.
    async fn open_loop(self: &Arc<Self>, rate_per_s: f64, seconds: f64) {
        let (began, calls_per_s) = (Instant::now(), rate_per_s / self.batch as f64);
        for number in 0..(seconds * calls_per_s) as u64 {
            let due = began + Duration::from_secs_f64(number as f64 / calls_per_s);
            if due > Instant::now() {
                sleep_until(due).await;
            }
            let mut running = self.running.lock();
            while running.try_join_next().is_some() {}
            running.spawn(self.clone().call(due));
        }
        sleep_until(began + Duration::from_secs_f64(seconds)).await;
    }

    /// False if `change` refuses.
    fn update_retry_credit(&self, change: impl Fn(u64) -> Option<u64>) -> bool {
        self.retry_credit.as_ref().is_none_or(|credit| credit.try_update(Relaxed, Relaxed, change).is_ok())
    }

    /// One call; true if it is in time. It fails when the budget denies a retry, as with gRPC's retry throttling.
    async fn call(self: Arc<Self>, due: Instant) -> bool {
        let number = self.calls.fetch_add(1, Relaxed) as usize;
        let client_id = number.to_string();
        let (path, key) = match self.batch {
            1 => (messages::Send::PATH, v1::Send { client_id, ..Default::default() }.encode_to_vec()),
            _ => (messages::SendBatch::PATH, v1::SendBatchRequest { client_id, ..Default::default() }.encode_to_vec()),
        };
        // Concatenated protobuf messages merge.
        let request = Bytes::from([&self.requests[number % self.requests.len()][..], &key].concat());
        let is_complete =
            |response: &[u8]| self.batch == 1 || v1::BatchResponse::decode(response).is_ok_and(|it| it.refused == 0);
        self.update_retry_credit(|credit| Some(MAX_RETRY_CREDIT.min(credit + 1)));
        for attempt in 0..ATTEMPTS {
            if attempt > 0 {
                if !self.update_retry_credit(|credit| credit.checked_sub(CALLS_PER_RETRY)) {
                    break;
                }
                sleep(RETRY_DELAY.mul_f64(f64::from(1 << attempt) * rand::random::<f64>())).await;
            }
            let Caller { channel, metadata } = self.backends[number % CONNECTIONS].clone();
            match timeout(self.timeout, unary::call_encoded(channel, path, metadata, request.clone())).await {
                Ok(Ok(response)) if is_complete(&response) => {
                    self.acknowledged_calls.fetch_add(1, Relaxed);
                    if due.elapsed() > self.timeout {
                        break;
                    }
                    self.tally.lock().in_time.record(due.elapsed());
                    return true;
                }
                Ok(_) => self.tally.lock().refusals += 1,
                Err(_) => self.tally.lock().timeouts += 1,
            }
        }
        self.tally.lock().late_or_failed += 1;
        false
    }

    /// The sum of the conversations' heads.
    async fn heads(&self) -> Result<u64, BenchError> {
        let sum = AtomicU64::new(0);
        caller::for_each(0..CONVERSATIONS, CONNECTIONS, async |number| {
            let show = v1::ShowRequest { conversation: conversation(number), linearizable: true };
            sum.fetch_add(self.backends[0].call::<conversations::Show>(&show).await?.head, Relaxed);
            Ok(())
        })
        .await?;
        Ok(sum.into_inner())
    }

    /// Checks that the cluster has at least the acknowledged messages, and at most the offered ones.
    async fn verify(&self, heads_before: u64) -> Result<(), BenchError> {
        let mut running = std::mem::take(&mut *self.running.lock());
        running.shutdown().await;
        let stored = self.heads().await?.saturating_sub(heads_before);
        let [acknowledged, offered] =
            [&self.acknowledged_calls, &self.calls].map(|it| it.load(Relaxed) * self.batch as u64);
        check((acknowledged..=offered).contains(&stored), || {
            format!("{stored} messages are stored, of {offered} offered and {acknowledged} acknowledged")
        })
    }
}

/// Another user's sends, the admin's calls and the nodes' memory during the overload. No call is retried.
#[derive(Default)]
struct Probes {
    sends: Vec<Duration>,
    admin_calls: Vec<Duration>,
    failures: u64,
    gateway_kib: u64,
    broker_kib: u64,
}

impl Probes {
    async fn run(&mut self, load: &Load, bystander: &Caller) -> Result<(), BenchError> {
        let operator = Caller::admin(&load.target)?;
        let (send, status) = (message(BYSTANDER.into()), v1::StatusRequest::default());
        for round in 0u64.. {
            let sent = self.call::<messages::Send>(bystander.clone(), &send).await;
            self.sends.push(sent);
            // These cost the machine more.
            if round % 4 == 0 {
                let called = self.call::<admin::Status>(operator.clone(), &status).await;
                self.admin_calls.push(called);
                for (name, usage) in usages(&load.target)? {
                    let peak = if name.starts_with("gateway") { &mut self.gateway_kib } else { &mut self.broker_kib };
                    *peak = usage.rss_kib.max(*peak);
                }
            }
            sleep(PROBE_INTERVAL).await;
        }
        Ok(())
    }

    async fn call<M: Method>(&mut self, caller: Caller, request: &M::Request) -> Duration {
        let began = Instant::now();
        let response = timeout(PROBE_TIMEOUT, unary::call::<M>(caller.channel, caller.metadata, request)).await;
        self.failures += u64::from(!matches!(response, Ok(Ok(_))));
        began.elapsed()
    }
}
