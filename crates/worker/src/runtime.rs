//! Runs the built-in consumers on this node's share of the shards. Each shard has a supervisor, which runs one job per
//! app and consumer that has work.

mod jobs;
mod supervisor;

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
use stentor_api::{Cluster, Handlers, decisions::consumer_groups};
use stentor_proto::ids::{AppId, ShardId};
use stentor_transport::token::Keys;
use tokio::{
    sync::{mpsc, watch},
    task::JoinSet,
    time::{Instant, sleep},
};

use self::{jobs::Job, supervisor::Supervisor};
use crate::{
    Consumer,
    decisions::assignment::{members, owner},
};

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

    /// The wait before the search for consumers to close, and the wait after it.
    fn close_step(&self) -> Duration {
        Duration::from_millis(self.close_after_ms / 2)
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
    tasks: Gauge,
    restarts: ByKind<Counter>,
}

/// By kind. Consumer groups have none: the runtime only opens and closes them.
type Consumers = BTreeMap<&'static str, Option<Arc<dyn Consumer>>>;

/// What this node runs in one shard.
#[derive(Default)]
struct Assignment {
    consumers: Consumers,
    keys: Arc<Keys>,
}

impl Assignment {
    /// The consumers that an app's settings name.
    fn jobs(&self, app: &AppId) -> Vec<Job> {
        let mut jobs = Vec::new();
        for (&kind, consumer) in &self.consumers {
            let names = names(consumer.as_deref(), app, &self.keys).unwrap_or_default();
            jobs.extend(names.into_iter().map(|name| Job { app: app.clone(), kind, name }));
        }
        jobs
    }

    /// The kind of a consumer's name, if [`Self::jobs`] has all consumers of that kind.
    fn kind_of(&self, app: &AppId, name: &str) -> Option<&'static str> {
        let (kind, consumer) = self.consumers.get_key_value(name.split(':').next()?)?;
        names(consumer.as_deref(), app, &self.keys).map(|_| *kind)
    }

    /// Whether the app's integrations were ever set. Otherwise it has no consumer to close.
    fn has_settings(&self, app: &AppId) -> bool {
        self.keys.has_app(app) && self.keys.integrations(app).version > 0
    }
}

/// A message to a supervisor.
struct Update {
    assignment: Assignment,
    /// The apps that were created or removed, or whose integrations have changed.
    changed: Arc<[AppId]>,
    /// The results of [`Consumer::take_requested_runs`], each with its kind.
    requested: Arc<[(AppId, &'static str)]>,
}

/// What the runtime knew at its last tick.
#[derive(Default)]
struct State {
    keys: Arc<Keys>,
    /// The consumers of all apps, by kind.
    counts: BTreeMap<&'static str, i64>,
    /// False until an app has a consumer to run or to close.
    is_needed: bool,
    /// Each with its kinds. Dropping the sender stops a supervisor.
    supervisors: BTreeMap<ShardId, (Vec<&'static str>, mpsc::Sender<Update>)>,
}

/// The consumers of one node.
pub struct Runtime {
    shared: Arc<Shared>,
    consumers: Consumers,
}

impl Runtime {
    /// A runtime without consumers. `registry` has the prefix `stentor_worker`.
    pub fn new(cluster: Arc<dyn Cluster>, config: RuntimeConfig, registry: &mut Registry) -> Self {
        let (shards, restarts) = (ByKind::<Gauge>::default(), ByKind::<Counter>::default());
        registry.register("shards", "Shards that this node consumes, once per app and consumer", shards.clone());
        registry.register("restarts", "Times that a consumer of a shard failed or lost its lease", restarts.clone());
        let tasks: Gauge = Gauge::default();
        registry.register("tasks", "Consumers that are not idle, once per app and shard", tasks.clone());
        let consumers = config.enabled.then_some((consumer_groups::KIND, None)).into_iter().collect();
        let (handlers, placed) = (Handlers::new(cluster.clone()), watch::Sender::new(BTreeMap::new()));
        let shared = Shared { handlers, cluster, config, placed, shards, tasks, restarts };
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

    /// Starts and stops supervisors. When the future is dropped, all are told to stop.
    async fn follow(&self, tasks: &mut JoinSet<()>) {
        let cluster = &self.shared.cluster;
        let started = Instant::now();
        while cluster.gossip().nodes().len() < 2 && started.elapsed() + SETTLE < SETTLE_ALONE {
            sleep(TICK / 5).await;
        }
        sleep(SETTLE).await;
        let (mut state, mut children) = (State::default(), BTreeMap::new());
        loop {
            self.follow_placement(&mut children);
            let changed = self.follow_settings(&mut state);
            // The instance is 0 until the node has a view, and during a restore.
            let mut own = if state.is_needed && cluster.instance() != 0 { self.own_shards() } else { BTreeMap::new() };
            own.retain(|shard, _| !children.contains_key(shard));
            for (&kind, count) in &state.counts {
                let shards = own.values().filter(|kinds| kinds.contains(&kind)).count();
                self.shared.shards.get_or_create(&[("consumer", kind)]).set(count * shards as i64);
            }
            self.assign(&mut state, own, changed, tasks).await;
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

    /// Takes the current settings, and returns the apps whose consumers they may change.
    fn follow_settings(&self, state: &mut State) -> Arc<[AppId]> {
        let keys = self.shared.cluster.keys();
        let old = std::mem::replace(&mut state.keys, keys.clone());
        let mut changed = keys.changed_apps(&old);
        changed.retain(|app| keys.has_app(app) != old.has_app(app) || keys.integrations(app) != old.integrations(app));
        for app in &changed {
            for (&kind, consumer) in self.consumers.iter().filter(|(_, consumer)| consumer.is_some()) {
                let count = |keys: &Keys| names(consumer.as_deref(), app, keys).map_or(0, |names| names.len() as i64);
                let added = count(&keys) - count(&old);
                if added != 0 {
                    *state.counts.entry(kind).or_default() += added;
                }
            }
            state.is_needed |= !state.counts.is_empty() || keys.integrations(app).version > 0;
        }
        changed.into()
    }

    /// Keeps a supervisor for each of these shards, and tells it what has changed.
    async fn assign(
        &self,
        state: &mut State,
        own: BTreeMap<ShardId, Vec<&'static str>>,
        changed: Arc<[AppId]>,
        tasks: &mut JoinSet<()>,
    ) {
        let requested = self.requested_runs();
        let is_changed = !changed.is_empty() || !requested.is_empty();
        state.supervisors.retain(|shard, (_, updates)| own.contains_key(shard) && !updates.is_closed());
        for (shard, kinds) in own {
            let (known, updates) = state.supervisors.entry(shard).or_insert_with(|| {
                let (updates, receiver) = mpsc::channel(1);
                tasks.spawn(Supervisor::new(self.shared.clone(), shard).run(receiver));
                (Vec::new(), updates)
            });
            if is_changed || *known != kinds {
                let mut consumers = self.consumers.clone();
                consumers.retain(|kind, _| kinds.contains(kind));
                *known = kinds;
                let assignment = Assignment { consumers, keys: state.keys.clone() };
                // A supervisor that has failed is replaced at the next tick.
                let _ =
                    updates.send(Update { assignment, changed: changed.clone(), requested: requested.clone() }).await;
            }
        }
    }

    fn requested_runs(&self) -> Arc<[(AppId, &'static str)]> {
        let mut requested = Vec::new();
        for (&kind, consumer) in &self.consumers {
            requested.extend(consumer.iter().flat_map(|it| it.take_requested_runs()).map(|app| (app, kind)));
        }
        requested.into()
    }

    /// This node's shards, each with the kinds of consumer that it runs there.
    fn own_shards(&self) -> BTreeMap<ShardId, Vec<&'static str>> {
        let (nodes, placed) = (self.shared.cluster.gossip().nodes(), self.shared.placed.borrow());
        let (name, mut own) = (nodes.first().map(|node| node.card.name.as_str()), BTreeMap::<_, Vec<_>>::new());
        // Most kinds have the same members.
        let mut kinds_by_members = BTreeMap::<_, Vec<&'static str>>::new();
        for (&kind, consumer) in &self.consumers {
            let is_divided = !consumer.as_ref().is_some_and(|consumer| consumer.takes_all_shards());
            kinds_by_members.entry(is_divided.then(|| members(&nodes, kind))).or_default().push(kind);
        }
        for (members, kinds) in kinds_by_members {
            for &shard in placed.keys() {
                if members.as_ref().is_none_or(|members| owner(members, shard) == name) {
                    own.entry(shard).or_default().extend_from_slice(&kinds);
                }
            }
        }
        own
    }
}

/// The names that an app needs, sorted and without repeats; `None` if the app is gone or the consumer has panicked.
fn names(consumer: Option<&dyn Consumer>, app: &AppId, keys: &Keys) -> Option<Vec<String>> {
    let integrations = keys.has_app(app).then(|| keys.integrations(app))?;
    let mut names = match consumer {
        Some(consumer) => catch_unwind(AssertUnwindSafe(|| consumer.names(app, &integrations))).ok()?,
        None => integrations.groups.iter().map(|group| consumer_groups::consumer(&group.name)).collect(),
    };
    names.sort();
    names.dedup();
    Some(names)
}
