//! The runs with splits: a cluster that grows while nodes are killed, and the longest wait of a send without kills. A consumer
//! group reads the feed in all of them.

use std::time::Duration;

use futures_util::future::try_join_all;
use parking_lot::Mutex;
use rand::{Rng, SeedableRng, rngs::StdRng};
use serde::Deserialize;
use stentor_client::{ClientError, ConversationId, Create, Message, feed::Consumer};
use stentor_proto::{ids::SLOTS, v1::FeedEntry};
use tokio::time::{Instant, sleep, timeout};

use super::{
    ClusterError, Fault, Kind, Scenario,
    devices::Gateways,
    lines::Progress,
    processes::Processes,
    report::Splits,
    scenario::{Ran, SETTLE_WITHIN},
};
use crate::{
    oracle::{Delivered, Device, Recorder},
    workload::{Connect, Dice, Plan, Workload},
};

/// The longest wait of a send in a run without kills.
const WAIT_LIMIT: Duration = Duration::from_millis(500);
/// The brokers at the end of a run that adds some.
const BROKERS: usize = 6;
/// How long the splits may make no progress.
const SPLIT_WITHIN: Duration = Duration::from_secs(120);
const REBALANCE_WITHIN: Duration = Duration::from_secs(600);
/// The pause after each attempt to split.
const PAUSE: Duration = Duration::from_millis(500);
/// How long the load continues after the last split, while indexes are rebuilt.
const AFTERMATH: Duration = Duration::from_secs(10);
/// A killed node stays dead for `DEAD_FOR`. The next kill follows `ALIVE_FOR` after its start.
const DEAD_FOR: Duration = Duration::from_secs(1);
const ALIVE_FOR: Duration = Duration::from_secs(2);
/// A megabyte of the large shard is so many conversations, each with `MESSAGES` bodies of `BODY_BYTES`.
const CONVERSATIONS_PER_MB: u64 = 10;
const MESSAGES: usize = 5;
const BODY_BYTES: usize = 20_000;
const FILLERS: u64 = 16;
const GROUP: &str = "chaos";

/// A line of `admin shards --json`.
#[derive(Debug, Deserialize)]
struct Shard {
    shard: u32,
    first_slot: u64,
    end_slot: u64,
    bytes: u64,
    voters: Vec<String>,
}

impl Scenario {
    /// Splits under load until the cluster has all its shards.
    pub(super) async fn splits(&self, processes: &Processes, recorder: &Recorder) -> Result<Ran, ClusterError> {
        let (gateways, has_kills) = (Gateways::of(processes)?, self.kind == Kind::Split);
        let target = if self.kind == Kind::SplitLarge { 4 } else { self.size };
        if self.kind == Kind::SplitLarge {
            try_join_all((0..FILLERS).map(|filler| fill(&gateways, filler, self.size, self.seed))).await?;
        }
        let before = shards(processes).await?;
        let token = processes.run(&["admin", "feed", "create", GROUP]).await?;
        let (consumer, delivered) = (gateways.consumer(GROUP, token.trim())?, Mutex::new(Delivered::default()));
        let plan = Plan {
            users: 4,
            conversations: 2 * target.max(16) as usize,
            operations: u64::MAX,
            pause: Duration::from_millis(80),
            sends_only: !has_kills,
            ..Plan::small(self.seed)
        };
        let mut workload = Workload::begin(plan, gateways, recorder.clone()).await?;
        let run = async {
            let (faults, mut missing) = workload.run_during(Box::pin(self.operate(processes, target))).await?;
            missing.extend(Box::pin(workload.settle(SETTLE_WITHIN)).await);
            let (history, deadline) = (recorder.history(), Instant::now() + SETTLE_WITHIN);
            while delivered.lock().missing(&history).is_some() && Instant::now() < deadline {
                sleep(PAUSE).await;
            }
            missing.extend(delivered.lock().violations(&history));
            Ok::<_, ClusterError>((faults, missing))
        };
        let (faults, mut missing) = tokio::select! {
            ran = Box::pin(run) => ran?,
            error = Box::pin(consume(consumer, &delivered)) => return Err(error.into()),
        };
        let (after, wait) = (shards(processes).await?, workload.longest_send());
        let hosts: std::collections::BTreeSet<_> = after.iter().flat_map(|shard| &shard.voters).collect();
        if self.kind != Kind::SplitLarge && hosts.len() < BROKERS {
            missing.push(format!("{} of {BROKERS} brokers have replicas", hosts.len()));
        }
        if self.has_speed_limits && !has_kills && wait > WAIT_LIMIT {
            missing.push(format!("a send has waited {} ms, of at most {}", wait.as_millis(), WAIT_LIMIT.as_millis()));
        }
        let splits = Splits {
            shards_before: before.len(),
            shards_after: after.len(),
            brokers: hosts.len(),
            largest_shard_bytes: before.iter().map(|shard| shard.bytes).max().unwrap_or(0),
            longest_send_ms: wait.as_millis() as u64,
            feed_entries: delivered.lock().entries(),
        };
        Ok(Ran { faults, longest_stall: None, missing, splits: Some(splits) })
    }

    /// Splits, and adds and kills nodes as the run requires. Returns the faults, and what was not achieved.
    async fn operate(&self, processes: &Processes, target: u64) -> Result<(Vec<Fault>, Vec<String>), ClusterError> {
        let progress = Progress::begun();
        let splitting = async {
            let missing = split_all(processes, target).await.err();
            progress.finish();
            missing
        };
        if self.kind != Kind::Split {
            let growing = async {
                while self.kind == Kind::SplitWait && processes.nodes("broker")?.len() < BROKERS {
                    grow(processes, target, progress.is_finished()).await?;
                    sleep(PAUSE).await;
                }
                Ok::<_, ClusterError>(())
            };
            let (missing, ()) = tokio::try_join!(async { Ok(splitting.await) }, growing)?;
            let missing = missing.into_iter().chain(rebalance(processes).await?).collect();
            sleep(AFTERMATH).await;
            return Ok((Vec::new(), missing));
        }
        let killing = self.kill_and_grow(processes, target, &progress);
        let (missing, faults) = tokio::try_join!(async { Ok(splitting.await) }, killing)?;
        Ok((faults, missing.into_iter().chain(rebalance(processes).await?).collect()))
    }

    /// Kills one node after the other, and adds brokers.
    async fn kill_and_grow(
        &self,
        processes: &Processes,
        target: u64,
        progress: &Progress,
    ) -> Result<Vec<Fault>, ClusterError> {
        let (mut dice, mut faults) = (Dice::new(self.seed).fork("nemesis"), Vec::new());
        loop {
            let is_done = progress.is_finished();
            if !grow(processes, target, is_done).await? && is_done && faults.len() as u64 >= self.faults {
                return Ok(faults);
            }
            let nodes = processes.nodes(if dice.chance(1, 5) { "gateway" } else { "broker" })?;
            let Some(node) = dice.pick(&nodes) else { return Ok(faults) };
            processes.kill(node).await?;
            sleep(DEAD_FOR).await;
            processes.start(node).await?;
            faults.push(Fault { nodes: vec![node.clone()], unanswered: 0, answered: 0 });
            sleep(ALIVE_FOR).await;
        }
    }
}

/// Adds a broker after each quarter of the shards. Returns whether it has added one.
async fn grow(processes: &Processes, target: u64, is_done: bool) -> Result<bool, ClusterError> {
    let brokers = processes.nodes("broker")?.len();
    let quarters = shards(processes).await.map_or(0, |shards| 4 * shards.len() / target as usize);
    let is_due = brokers < BROKERS && (is_done || brokers < 3 + quarters);
    if is_due {
        processes.run(&["cluster", "add", "--role", "broker"]).await?;
    }
    Ok(is_due)
}

/// Waits until all replicas have moved. Returns a complaint if that takes too long.
async fn rebalance(processes: &Processes) -> Result<Option<String>, ClusterError> {
    let done = timeout(REBALANCE_WITHIN, processes.run(&["admin", "rebalance"])).await.ok().transpose()?;
    Ok(done.is_none().then(|| format!("replicas still move after {} s", REBALANCE_WITHIN.as_secs())))
}

/// The data shards.
async fn shards(processes: &Processes) -> Result<Vec<Shard>, ClusterError> {
    let printed = processes.run(&["admin", "shards", "--json"]).await?;
    let shards: Result<Vec<Shard>, _> = printed.lines().map(serde_json::from_str).collect();
    let shards = shards.map_err(|why| ClusterError::Output { command: "admin shards".into(), why: why.to_string() })?;
    Ok(shards.into_iter().filter(|shard| shard.shard != 0).collect())
}

/// Splits the widest shards until none has more than its share of the slots. A shard that refuses, as during a move, is tried
/// again later.
async fn split_all(processes: &Processes, target: u64) -> Result<(), String> {
    let (mut deadline, mut refusals, mut last_error) = (Instant::now() + SPLIT_WITHIN, 0, String::new());
    let mut most = 0;
    while Instant::now() < deadline {
        sleep(PAUSE).await;
        let Ok(mut wide) = shards(processes).await else { continue };
        if wide.len() > most {
            (most, deadline) = (wide.len(), Instant::now() + SPLIT_WITHIN);
        }
        wide.retain(|shard| (shard.end_slot - shard.first_slot) * target > u64::from(SLOTS));
        wide.sort_by_key(|shard| std::cmp::Reverse(shard.end_slot - shard.first_slot));
        let Some(next) = wide.get(refusals % wide.len().max(1)) else { return Ok(()) };
        match processes.run(&["admin", "split", &next.shard.to_string()]).await {
            Ok(_) => refusals = 0,
            Err(error) => (refusals, last_error) = (refusals + 1, error.to_string()),
        }
    }
    Err(format!("the splits have stopped at {most} of {target} shards: {last_error}"))
}

/// Reads the feed until it is refused.
async fn consume(mut consumer: Consumer, delivered: &Mutex<Delivered>) -> ClientError {
    loop {
        match consumer.next().await {
            Ok(entries) => {
                for stentor_client::feed::FeedEntry { id, kind, conversation, from_seq, to_seq, .. } in entries {
                    delivered.lock().add(&FeedEntry {
                        id,
                        kind,
                        conversation,
                        from_seq,
                        to_seq,
                        ..FeedEntry::default()
                    });
                }
            }
            Err(ClientError::Unreachable(_)) => sleep(PAUSE).await,
            Err(error) => return error,
        }
    }
}

/// Writes one filler's part of so many megabytes of random bodies.
async fn fill(gateways: &Gateways, filler: u64, megabytes: u64, seed: u64) -> Result<(), ClientError> {
    let client = gateways.connect(&Device::new(&format!("filler-{filler}"), "desk"), Default::default(), 0).await?;
    let mut random = StdRng::seed_from_u64(seed ^ filler);
    for n in (filler..megabytes * CONVERSATIONS_PER_MB).step_by(FILLERS as usize) {
        let id = ConversationId::new(format!("filled-{n}")).map_err(|error| ClientError::Config(error.to_string()))?;
        client.create_conversation(Create::group([]).id(id.clone())).await?;
        let mut answers = Vec::new();
        for _ in 0..MESSAGES {
            let mut body = vec![0; BODY_BYTES];
            random.fill_bytes(&mut body);
            answers.push(client.send_pipelined(&id, Message::bytes("application/octet-stream", body)).await?);
        }
        try_join_all(answers).await?;
    }
    client.close().await;
    Ok(())
}
