//! The scenarios: load, faults and final checks. Each ends with the oracle's verdict and `admin verify`.

use std::{path::PathBuf, process::Stdio, sync::Arc, time::Duration};

use clap::ValueEnum;
use tokio::{
    io::{AsyncBufReadExt, BufReader},
    time::{Instant, timeout},
};

use super::{
    ClusterError, Fault, Report,
    devices::Gateways,
    json,
    lines::{self, Pace, Progress},
    nemesis, operator,
    processes::Processes,
    report::Splits,
};
use crate::{
    oracle::{Answer, Call, Device, Name, Outcome, Recorder, Start, judge},
    workload::{Dice, Plan, Workload},
};

/// After the last fault, everything has come within this time; generous, since machines may be busy.
pub(super) const SETTLE_WITHIN: Duration = Duration::from_secs(120);
/// Lines per second while single nodes are killed.
const RATE: u32 = 200;
/// Lines unanswered at most while all brokers are killed.
const WINDOW: usize = 1_024;

/// Events of the creation: itself, and the follower.
const CREATED: u64 = 2;

/// What is broken.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Kind {
    /// A random broker is killed every 3 s, under 200 lines a second.
    Brokers,
    /// A random gateway is killed every 3 s, under 200 lines a second.
    Gateways,
    /// All three brokers are killed at once, with many sends in flight.
    All,
    /// A random node is killed every 3 s, under many devices that do everything.
    Mixed,
    /// All nodes are restarted in turn, twice, under 200 lines a second.
    Restarts,
    /// A broker is added and removed, and another one killed meanwhile, under 200 lines a second.
    Growth,
    /// 4 shards become 64 and 3 brokers 6, while a random node is killed every 3 s under the mixed workload.
    Split,
    /// 4 shards become 64 and 3 brokers 6, without kills. No send may wait over 500 ms.
    SplitWait,
    /// A shard of 1 GB becomes 4 without kills. No send may wait over 500 ms.
    SplitLarge,
}

impl Kind {
    /// All but the runs with splits, which `make split-test` makes.
    pub const ALL: [Kind; 6] = [Self::Brokers, Self::Gateways, Self::All, Self::Mixed, Self::Restarts, Self::Growth];

    /// As it is called on the command line.
    pub fn name(self) -> &'static str {
        match self {
            Self::Brokers => "brokers",
            Self::Gateways => "gateways",
            Self::All => "all",
            Self::Mixed => "mixed",
            Self::Restarts => "restarts",
            Self::Growth => "growth",
            Self::Split => "split",
            Self::SplitWait => "split-wait",
            Self::SplitLarge => "split-large",
        }
    }

    /// The data shards at the start.
    fn shards(self) -> u32 {
        match self {
            Self::Split | Self::SplitWait => 4,
            Self::SplitLarge => 1,
            _ => 16,
        }
    }
}

/// One run to be made.
#[derive(Debug, Clone)]
pub struct Scenario {
    /// What is broken.
    pub kind: Kind,
    /// The binary under test.
    pub binary: PathBuf,
    /// Decides what is left to chance, as far as processes let it.
    pub seed: u64,
    /// The minimum of lines to send, or of operations of each device of the mixed workload; shards after the
    /// splits; megabytes of the large shard.
    pub size: u64,
    /// At least so many faults must have met it; except while random nodes are killed, exactly so many are made.
    pub faults: u64,
    /// A split without kills fails if a send waits too long, which also depends on the machine.
    pub has_speed_limits: bool,
}

impl Scenario {
    /// As the project's goals ask for it.
    pub fn full(kind: Kind, binary: PathBuf, seed: u64) -> Self {
        let (size, faults) = match kind {
            Kind::Brokers | Kind::Gateways => (20_000, 20),
            Kind::All => (15_000, 10),
            Kind::Mixed => (600, 15),
            // Twice each of five nodes.
            Kind::Restarts => (5_000, 10),
            Kind::Growth => (5_000, 5),
            Kind::Split => (64, 10),
            Kind::SplitWait => (64, 0),
            Kind::SplitLarge => (1_000, 0),
        };
        Self { kind, binary, seed, size, faults, has_speed_limits: true }
    }

    /// A few seconds of the same.
    pub fn short(kind: Kind, binary: PathBuf, seed: u64) -> Self {
        let (size, faults) = match kind {
            Kind::Brokers | Kind::Gateways => (1_500, 2),
            Kind::All => (2_000, 2),
            Kind::Mixed => (60, 2),
            Kind::Restarts => (500, 5),
            Kind::Growth => (500, 1),
            Kind::Split => (16, 3),
            Kind::SplitWait => (8, 0),
            Kind::SplitLarge => (20, 0),
        };
        Self { kind, binary, seed, size, faults, has_speed_limits: true }
    }

    /// Makes it, on a cluster of its own.
    ///
    /// # Errors
    /// Why it could not be made or judged. What was judged and is bad is in the report.
    pub async fn run(&self) -> Result<Report, ClusterError> {
        let began = Instant::now();
        let mut processes = Processes::up(self.binary.clone(), self.kind.shards()).await?;
        let recorder = Recorder::new();
        let ran = match self.kind {
            Kind::Mixed => self.mixed(&processes, &recorder).await,
            Kind::Split | Kind::SplitWait | Kind::SplitLarge => Box::pin(self.splits(&processes, &recorder)).await,
            _ => self.lines(&processes, &recorder).await,
        };
        let Ran { faults, longest_stall, mut missing, splits } = ran.inspect_err(|_| drop(processes.keep()))?;
        let (_, printed) = processes.ask(&["admin", "verify", "--json"]).await?;
        let verify: serde_json::Value =
            printed.lines().last().and_then(|line| serde_json::from_str(line).ok()).unwrap_or_default();
        if (faults.len() as u64) < self.faults {
            missing.push(format!("{} faults met it, of at least {}", faults.len(), self.faults));
        }
        let verdict = judge(&recorder.history());
        let ok = verdict.is_clean() && missing.is_empty() && verify["ok"] == true && verdict.judged.acknowledged > 0;
        Ok(Report {
            scenario: self.kind.name(),
            ok,
            seed: self.seed,
            wall_s: began.elapsed().as_secs_f64(),
            faults,
            longest_stall_ms: longest_stall.map(|stall| stall.as_millis() as u64),
            splits,
            verdict,
            missing,
            verify,
            kept: (!ok).then(|| processes.keep().display().to_string()),
        })
    }

    /// One sender of lines and one who follows, while nodes die.
    async fn lines(&self, processes: &Processes, recorder: &Recorder) -> Result<Ran, ClusterError> {
        let (sender, follower) = (Device::new("ann", "sender"), Device::new("bob", "follower"));
        let conversation = create(processes, recorder, &sender, &follower).await?;
        let progress = Arc::new(Progress::default());
        let (rate, window) = if self.kind == Kind::All { (None, WINDOW) } else { (Some(RATE), WINDOW) };
        let pace = Pace { lines: self.size, rate, window };
        let sending = lines::send(processes, recorder, &conversation, (&sender, self.seed, pace), &progress);
        let following = follow(processes, recorder, &conversation, &follower, &progress);
        let breaking = self.breaking(processes, &progress);
        let ((), faults, followed) = tokio::try_join!(sending, breaking, following)?;
        let mut missing = Vec::new();
        let events = progress.in_all().map_or(u64::MAX, |lines| lines + CREATED);
        missing.extend((followed < events).then(|| format!("{follower} got {followed} of {events} events")));
        read_all(processes, recorder, &conversation, &sender).await?;
        let unanswered = recorder.unanswered();
        missing.extend((unanswered > 0).then(|| format!("{unanswered} lines have no answer")));
        if self.kind == Kind::All {
            let few = faults.iter().filter(|fault| fault.unanswered < nemesis::IN_FLIGHT).count();
            missing.extend((few > 0).then(|| format!("{few} blows met fewer than {} sends", nemesis::IN_FLIGHT)));
        }
        Ok(Ran { faults, longest_stall: Some(progress.longest_stall()), missing, splits: None })
    }

    async fn breaking(&self, processes: &Processes, progress: &Progress) -> Result<Vec<Fault>, ClusterError> {
        let nodes = match self.kind {
            Kind::Brokers | Kind::All | Kind::Growth => processes.nodes("broker")?,
            Kind::Gateways => processes.nodes("gateway")?,
            _ => [processes.nodes("broker")?, processes.nodes("gateway")?].concat(),
        };
        let mut dice = Dice::new(self.seed).fork("nemesis");
        let faults = match self.kind {
            Kind::All => nemesis::all_at_once(processes, &nodes, self.faults, progress).await,
            Kind::Restarts => operator::restart_in_turn(processes, &nodes, self.faults, progress).await,
            Kind::Growth => operator::grow_and_shrink(processes, self.faults, &mut dice, progress).await,
            _ => nemesis::one_at_a_time(processes, &nodes, self.faults, &mut dice, progress).await,
        };
        progress.allow_finish();
        faults
    }

    /// Many devices through the SDK, while nodes of both kinds die.
    async fn mixed(&self, processes: &Processes, recorder: &Recorder) -> Result<Ran, ClusterError> {
        let plan = Plan { operations: self.size, users: 4, conversations: 6, ..Plan::small(self.seed) };
        let mut workload = Workload::begin(plan, Gateways::of(processes)?, recorder.clone()).await?;
        let progress = Arc::new(Progress::begun());
        let working = async {
            workload.run().await;
            while !progress.may_finish() {
                workload.run().await;
            }
            progress.finish();
            Ok(())
        };
        let ((), faults) = tokio::try_join!(working, self.breaking(processes, &progress))?;
        let missing = workload.settle(SETTLE_WITHIN).await;
        Ok(Ran { faults, longest_stall: None, missing, splits: None })
    }
}

/// How a run went, before it is judged.
pub(super) struct Ran {
    pub(super) faults: Vec<Fault>,
    pub(super) longest_stall: Option<Duration>,
    pub(super) missing: Vec<String>,
    pub(super) splits: Option<Splits>,
}

/// A group of the sender's, with the follower in it.
async fn create(
    processes: &Processes,
    recorder: &Recorder,
    owner: &Device,
    other: &Device,
) -> Result<Name, ClusterError> {
    let id: Name = "lines".into();
    let operation = recorder.invoke(owner, &id, Call::Create { history_full: false });
    let arguments =
        ["conversation", "create", "--id", &id, "--participant", &other.user, "--user", &owner.user, "--json"];
    processes.run(&arguments).await?;
    recorder.answer(operation, Outcome::Acknowledged(Answer::Event { seq: 1, repeat: false }));
    Ok(id)
}

/// Follows the conversation from its beginning until all lines have come, or none comes any more. Returns how far it got.
async fn follow(
    processes: &Processes,
    recorder: &Recorder,
    conversation: &Name,
    by: &Device,
    progress: &Progress,
) -> Result<u64, ClusterError> {
    let stream = recorder.subscribe(by, conversation, Start::After(0));
    let arguments = ["tail", conversation, "--after-seq", "0", "--json", "--user", &by.user, "--device", &by.name];
    let mut child = processes.spawn(&arguments, Stdio::null())?;
    let Some(stdout) = child.stdout.take() else { return Ok(0) };
    let mut lines = BufReader::new(stdout).lines();
    let mut last = 0;
    while progress.in_all().is_none_or(|lines| last < lines + CREATED) {
        let Ok(line) = timeout(SETTLE_WITHIN, lines.next_line()).await else { break };
        let Some(line) = line.map_err(ClusterError::io("read what came"))? else { break };
        let item = json::item(&line)?;
        last = item.span().1;
        recorder.deliver(stream, item);
    }
    Ok(last)
}

/// The whole conversation, read linearizably when all is over.
async fn read_all(
    processes: &Processes,
    recorder: &Recorder,
    conversation: &Name,
    by: &Device,
) -> Result<(), ClusterError> {
    let arguments = ["history", conversation, "--linearizable", "--json", "--user", &by.user];
    let printed = processes.run(&arguments).await?;
    let items = printed.lines().map(json::item).collect::<Result<Vec<_>, _>>()?;
    let head = items.last().map_or(0, |item| item.span().1);
    recorder.read_all(conversation, items, head);
    Ok(())
}
