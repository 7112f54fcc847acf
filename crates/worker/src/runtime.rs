//! Runs the built-in consumers on this node's share of the shards. Each (app, consumer, shard) is a task of its own.
//!
//! The runtime reads only this node's memory to decide what runs, so it never wakes a shard by itself.

mod jobs;

use std::{
    collections::BTreeMap,
    ops::Range,
    panic::{AssertUnwindSafe, catch_unwind},
    sync::Arc,
    time::Duration,
};

use prometheus_client::{
    metrics::{counter::Counter, family::Family, gauge::Gauge},
    registry::Registry,
};
use serde::{Deserialize, Serialize};
use stentor_api::{Cluster, Handlers};
use stentor_engine::{
    consumer_groups,
    workers::{members, owner},
};
use stentor_proto::{
    ids::{AppId, META_SHARD, ShardId},
    internal::Integrations,
};
use tokio::{
    sync::{oneshot, watch},
    task::JoinSet,
    time::{Instant, sleep},
};

use crate::Consumer;

/// How often the settings and the members are compared with what runs.
const TICK: Duration = Duration::from_millis(500);
/// A new member waits this long, so that it learns of the others and they save the shards that it takes over.
const SETTLE: Duration = Duration::from_millis(1_500);
/// The same for a member that hears no other node.
const SETTLE_ALONE: Duration = Duration::from_secs(5);
/// The child of a split is consumed after this time, so that the parent's consumers stop and hand their progress over first.
const SETTLE_CHILD: Duration = Duration::from_secs(1);

/// The section `[worker]`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct RuntimeConfig {
    /// False: this node takes no share of the webhooks, the Kafka sink and push notifications.
    pub enabled: bool,
    /// How often a consumer's position is saved. A crash repeats at most this much.
    pub save_interval_ms: u64,
    /// A consumer that no setting names is closed after this time.
    pub close_after_ms: u64,
}

impl Default for RuntimeConfig {
    fn default() -> Self {
        Self { enabled: true, save_interval_ms: 5_000, close_after_ms: 60_000 }
    }
}

impl RuntimeConfig {
    /// Whether nothing is set.
    pub fn is_default(&self) -> bool {
        *self == Self::default()
    }

    /// The values that are out of range.
    pub fn contradictions(&self) -> Vec<String> {
        let ranges = [("save_interval_ms", self.save_interval_ms, 100), ("close_after_ms", self.close_after_ms, 2_000)];
        let wrong = ranges.into_iter().filter(|(_, value, least)| !(*least..=3_600_000).contains(value));
        wrong.map(|(key, _, least)| format!("`worker.{key}` must be from {least} to 3600000")).collect()
    }
}

type ByKind<M> = Family<[(&'static str, &'static str); 1], M>;

/// What all jobs use.
struct Shared {
    cluster: Arc<dyn Cluster>,
    handlers: Handlers,
    config: RuntimeConfig,
    /// The data shards with their slots, as of the last tick.
    placed: watch::Sender<BTreeMap<ShardId, Range<u16>>>,
    shards: ByKind<Gauge>,
    restarts: ByKind<Counter>,
}

/// One task of the runtime. It is replaced when any field changes.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Job {
    kind: &'static str,
    app: AppId,
    work: Work,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Work {
    /// Runs the named consumer on a shard.
    Consume(String, ShardId),
    /// Makes these the only open consumers of the kind.
    Reconcile(Vec<String>),
}

/// The consumers of one node.
pub struct Runtime {
    shared: Arc<Shared>,
    /// By kind. Consumer groups have none: the runtime only opens and closes them.
    consumers: BTreeMap<&'static str, Option<Arc<dyn Consumer>>>,
}

impl Runtime {
    /// A runtime without consumers. `registry` has the prefix `stentor_worker`.
    pub fn new(cluster: Arc<dyn Cluster>, config: RuntimeConfig, registry: &mut Registry) -> Self {
        let (shards, restarts) = (ByKind::<Gauge>::default(), ByKind::<Counter>::default());
        registry.register("shards", "Shards that this node consumes, once per app and consumer", shards.clone());
        registry.register("restarts", "Times that a consumer of a shard failed or lost its lease", restarts.clone());
        let consumers = config.enabled.then_some((consumer_groups::KIND, None)).into_iter().collect();
        let (handlers, placed) = (Handlers::new(cluster.clone()), watch::Sender::new(BTreeMap::new()));
        let shared = Shared { handlers, cluster, config, placed, shards, restarts };
        Self { shared: Arc::new(shared), consumers }
    }

    /// Adds the consumer whose names are `kind` or begin with `kind:`. With `enabled = false`, only search is added, which
    /// a section of its own turns on.
    pub fn add(&mut self, kind: &'static str, consumer: Arc<dyn Consumer>) {
        if self.shared.config.enabled || kind == stentor_api::SEARCH_CONSUMER {
            self.consumers.insert(kind, Some(consumer));
        }
    }

    /// Runs until `stop` completes, and then saves all progress. The node's card names the kinds until then.
    pub async fn run(self, stop: impl Future<Output = ()>) {
        if self.consumers.is_empty() {
            return;
        }
        let gossip = self.shared.cluster.gossip();
        gossip.change_card(|card| card.consumers = self.consumers.keys().map(ToString::to_string).collect());
        let mut tasks = JoinSet::new();
        tokio::select! {
            biased;
            () = stop => {}
            () = self.follow(&mut tasks) => {}
        }
        while tasks.join_next().await.is_some() {}
        gossip.change_card(|card| card.consumers.clear());
    }

    /// Starts and stops jobs. When the future is dropped, all jobs are told to stop.
    async fn follow(&self, tasks: &mut JoinSet<()>) {
        let cluster = &self.shared.cluster;
        let started = Instant::now();
        while cluster.gossip().nodes().len() < 2 && started.elapsed() + SETTLE < SETTLE_ALONE {
            sleep(TICK / 5).await;
        }
        sleep(SETTLE).await;
        let mut running: BTreeMap<Job, oneshot::Sender<()>> = BTreeMap::new();
        let mut children = BTreeMap::new();
        loop {
            let (mut next, mut wanted) = (BTreeMap::new(), self.wanted());
            self.follow_placement(&mut children);
            wanted.retain(|job| !matches!(&job.work, Work::Consume(_, shard) if children.contains_key(shard)));
            for job in wanted {
                let stop = running.remove(&job).unwrap_or_else(|| self.spawn(job.clone(), tasks));
                next.insert(job, stop);
            }
            // Dropping its sender stops a job.
            running = next;
            while tasks.try_join_next().is_some() {}
            sleep(TICK).await;
        }
    }

    /// Tells the jobs of a new placement. `children` has the new shards that still wait, and since when.
    fn follow_placement(&self, children: &mut BTreeMap<ShardId, Instant>) {
        children.retain(|_, since| since.elapsed() < SETTLE_CHILD);
        let placed = self.shared.handlers.feed_slots();
        self.shared.placed.send_if_modified(|known| {
            let new = placed.keys().filter(|shard| !known.is_empty() && !known.contains_key(*shard));
            children.extend(new.map(|shard| (*shard, Instant::now())));
            std::mem::replace(known, placed) != *known
        });
    }

    fn spawn(&self, job: Job, tasks: &mut JoinSet<()>) -> oneshot::Sender<()> {
        let (stop, stopped) = oneshot::channel();
        let consumer = self.consumers.get(job.kind).cloned().flatten();
        tasks.spawn(jobs::run(self.shared.clone(), job, consumer, stopped));
        stop
    }

    /// The jobs that this node should run now.
    fn wanted(&self) -> Vec<Job> {
        let cluster = &self.shared.cluster;
        // Below apply level 5 and during a restore.
        if cluster.instance() == 0 {
            return Vec::new();
        }
        let apps: Vec<_> = cluster.keys().apps().into_iter().map(|app| (cluster.integrations(&app), app)).collect();
        let mut jobs = Vec::new();
        for (&kind, consumer) in &self.consumers {
            let mut own: Option<Vec<ShardId>> = None;
            for (integrations, app) in &apps {
                let Some(names) = names(consumer.as_deref(), app, integrations) else { continue };
                if names.is_empty() && integrations.version == 0 {
                    continue;
                }
                let own = own.get_or_insert_with(|| self.own_shards(kind, consumer.as_deref()));
                let job = |work| Job { kind, app: app.clone(), work };
                for &shard in own.iter().filter(|shard| **shard != META_SHARD && consumer.is_some()) {
                    jobs.extend(names.iter().map(|name| job(Work::Consume(name.clone(), shard))));
                }
                // The meta shard has no feed. Its owner looks after the list of consumers.
                if own.contains(&META_SHARD) && integrations.version > 0 {
                    jobs.push(job(Work::Reconcile(names)));
                }
            }
        }
        jobs
    }

    fn own_shards(&self, kind: &str, consumer: Option<&dyn Consumer>) -> Vec<ShardId> {
        let (mut shards, nodes) = (self.shared.cluster.shards(), self.shared.cluster.gossip().nodes());
        if !consumer.is_some_and(|consumer| consumer.takes_all_shards()) {
            let (members, own) = (members(&nodes, kind), nodes.first().map(|node| node.card.name.as_str()));
            shards.retain(|shard| owner(&members, *shard) == own);
        }
        shards
    }
}

/// The names that an app needs, sorted and without repeats; `None` if the consumer has panicked.
fn names(consumer: Option<&dyn Consumer>, app: &AppId, integrations: &Integrations) -> Option<Vec<String>> {
    let mut names = match consumer {
        Some(consumer) => catch_unwind(AssertUnwindSafe(|| consumer.names(app, integrations))).ok()?,
        None => integrations.groups.iter().map(|group| consumer_groups::consumer(&group.name)).collect(),
    };
    names.sort();
    names.dedup();
    Some(names)
}
