//! Starts and stops the jobs of one shard. An idle consumer has no job.
//!
//! No entry is missed, because an app is checked whenever one of its jobs ends, its settings change, or wake-ups may have
//! been lost. A check finds the work up to then, and makes the leader report the app's next change as a wake-up.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    sync::Arc,
    time::Duration,
};

use futures_util::{
    StreamExt,
    future::BoxFuture,
    stream::{self, AbortHandle, BoxStream, FuturesUnordered, SelectAll},
};
use stentor_control::feed::wakeups::MAX_STATES;
use stentor_proto::{
    ids::{AppId, ShardId},
    internal::{FeedState, FeedStateRead, FeedWakeups},
    v1::Refusal,
};
use tokio::{
    sync::{mpsc, oneshot},
    task::JoinSet,
    time::{Instant, sleep, sleep_until},
};

use super::{
    Assignment, Shared, Update,
    jobs::{self, Job, Work},
};
use crate::{Consumer, retried};

/// Queued jobs that run at a time.
const MAX_STARTING: usize = 4;
/// A long job, such as an index build, frees its slot after this time. It must exceed a short job's time on an overloaded
/// node, or jobs start faster than they end.
const STARTING_TIMEOUT: Duration = Duration::from_secs(10);
/// The head of a feed whose state was not read.
const UNKNOWN_HEAD: u64 = u64::MAX;
/// The wait after an error that is not transient.
const RETRY: Duration = Duration::from_secs(1);

struct Running {
    work: Work,
    /// Dropping it stops the job.
    stop: Option<oneshot::Sender<()>>,
    /// The consumer has asked for a run since this one began.
    is_stale: bool,
}

/// The order of queued jobs.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Priority {
    NewConsumer,
    UsedFeed,
    EmptyFeed,
}

/// An app, and whether its check also looks for consumers to close.
type Check = (AppId, bool);

pub(super) struct Supervisor {
    shared: Arc<Shared>,
    shard: ShardId,
    assignment: Assignment,
    running: BTreeMap<Job, Running>,
    /// A job returns the feed's head if it has ended because it was idle.
    tasks: JoinSet<(Job, Option<u64>)>,
    unchecked: BTreeMap<AppId, bool>,
    /// When to look for consumers that no setting names. Until then, a node with older settings may open them again.
    sweeps: VecDeque<(Instant, AppId)>,
    /// The head at which a consumer with external state became idle. Without an entry it must run.
    idle_heads: BTreeMap<(AppId, &'static str), u64>,
    /// Such runs are paced, since a node's start needs one for every app. So are those that only pass a rescue's gap.
    queued: BTreeSet<(Priority, Job)>,
    starting: VecDeque<(Instant, Job)>,
    /// The streams of [`Consumer::trigger`].
    triggers: SelectAll<BoxStream<'static, Job>>,
    trigger_handles: BTreeMap<Job, AbortHandle>,
}

impl Supervisor {
    pub(super) fn new(shared: Arc<Shared>, shard: ShardId) -> Self {
        Self {
            shared,
            shard,
            assignment: Assignment::default(),
            running: BTreeMap::new(),
            tasks: JoinSet::new(),
            unchecked: BTreeMap::new(),
            sweeps: VecDeque::new(),
            idle_heads: BTreeMap::new(),
            queued: BTreeSet::new(),
            starting: VecDeque::new(),
            triggers: SelectAll::new(),
            trigger_handles: BTreeMap::new(),
        }
    }

    /// Runs until the sender is dropped, and then waits for the jobs' last saves.
    pub(super) async fn run(mut self, mut updates: mpsc::Receiver<Update>) {
        let (shared, shard) = (self.shared.clone(), self.shard);
        let mut wakeups = stream::unfold(0, move |after| next_wakeups(shared.clone(), shard, after)).boxed();
        let (mut checks, mut has_position) = (FuturesUnordered::new(), false);
        loop {
            let due = self.run_timers();
            // The first wake-up is a reset, which checks all apps.
            if checks.is_empty() && !self.unchecked.is_empty() && has_position {
                checks.push(self.next_checks());
            }
            tokio::select! {
                biased;
                update = updates.recv() => match update {
                    Some(update) => self.update(update),
                    None => break,
                },
                Some(woken) = wakeups.next() => {
                    has_position = true;
                    self.wake(&woken);
                }
                Some(states) = checks.next() => {
                    for (check, state) in states {
                        self.checked(check, &state);
                    }
                }
                Some(ended) = self.tasks.join_next() => match ended {
                    Ok((job, idle_head)) => self.ended(job, idle_head),
                    // The runtime starts a new supervisor.
                    Err(_) => break,
                },
                Some(job) = self.triggers.next() => match self.running.get_mut(&job) {
                    Some(running) => running.is_stale = true,
                    None => self.start(job, Work::Consume),
                },
                () = sleep_until(due.unwrap_or_else(Instant::now)), if due.is_some() => {}
            }
        }
        drop(updates);
        self.triggers.clear();
        self.running.clear();
        while self.tasks.join_next().await.is_some() {}
    }

    fn consumer(&self, kind: &str) -> Option<&Arc<dyn Consumer>> {
        self.assignment.consumers.get(kind)?.as_ref()
    }

    /// Starts the sweeps and the queued jobs that are due. Returns when to call it again.
    fn run_timers(&mut self) -> Option<Instant> {
        let now = Instant::now();
        let due = self.sweeps.partition_point(|(at, _)| *at <= now);
        self.unchecked.extend(self.sweeps.drain(..due).map(|(_, app)| (app, true)));
        if self.sweeps.is_empty() {
            self.sweeps.shrink_to_fit();
        }
        self.starting.retain(|(until, job)| *until > now && self.running.contains_key(job));
        while self.starting.len() < MAX_STARTING {
            let Some((_, job)) = self.queued.pop_first() else { break };
            if !self.running.contains_key(&job) && self.assignment.jobs(&job.app).contains(&job) {
                self.starting.push_back((now + STARTING_TIMEOUT, job.clone()));
                self.start(job, Work::Visit);
            }
        }
        self.sweeps.front().map(|it| it.0).into_iter().chain(self.starting.front().map(|it| it.0)).min()
    }

    fn update(&mut self, Update { assignment, changed, requested }: Update) {
        let old = std::mem::replace(&mut self.assignment, assignment);
        let mut apps: BTreeSet<AppId> = changed.iter().cloned().collect();
        let has_other_kinds = !old.consumers.keys().eq(self.assignment.consumers.keys());
        if has_other_kinds {
            apps.extend(self.assignment.keys.apps());
        }
        let sweep_at = Instant::now() + self.shared.config.close_step();
        for app in apps {
            let (before, jobs) = (old.jobs(&app), self.assignment.jobs(&app));
            let has_settings = self.assignment.has_settings(&app);
            let first = Job { app: app.clone(), kind: "", name: String::new() };
            for (job, running) in self.running.range_mut(first..).take_while(|(job, _)| job.app == app) {
                let is_wanted = match running.work {
                    Work::Close => has_settings && !has_other_kinds && !jobs.contains(job),
                    _ => jobs.contains(job),
                };
                running.stop.take_if(|_| !is_wanted);
            }
            for job in before.iter().filter(|job| !jobs.contains(job)) {
                self.idle_heads.remove(&(app.clone(), job.kind));
                self.remove_trigger(job);
            }
            jobs.iter().for_each(|job| self.update_trigger(job));
            if has_settings && (has_other_kinds || before != jobs || !old.has_settings(&app)) {
                self.sweeps.push_back((sweep_at, app.clone()));
            }
            self.request_check(app);
        }
        for (app, kind) in requested.iter() {
            self.idle_heads.remove(&(app.clone(), *kind));
            for job in self.assignment.jobs(app).into_iter().filter(|job| job.kind == *kind) {
                self.running.entry(job).and_modify(|running| running.is_stale = true);
            }
            self.request_check(app.clone());
        }
    }

    fn update_trigger(&mut self, job: &Job) {
        let Some(consumer) = self.consumer(job.kind).cloned() else { return };
        let integrations = self.assignment.keys.integrations(&job.app);
        match consumer.trigger(&self.shared.cluster, &job.app, &job.name, self.shard, &integrations) {
            None => self.remove_trigger(job),
            Some(_) if self.trigger_handles.contains_key(job) => {}
            Some(trigger) => {
                let ((trigger, handle), job) = (stream::abortable(trigger), job.clone());
                self.trigger_handles.insert(job.clone(), handle);
                self.triggers.push(trigger.map(move |()| job.clone()).boxed());
            }
        }
    }

    fn remove_trigger(&mut self, job: &Job) {
        if let Some(handle) = self.trigger_handles.remove(job) {
            handle.abort();
        }
    }

    fn request_check(&mut self, app: AppId) {
        if self.assignment.jobs(&app).iter().any(|job| !self.running.contains_key(job)) {
            self.unchecked.entry(app).or_default();
        }
    }

    fn wake(&mut self, wakeups: &FeedWakeups) {
        if wakeups.reset {
            self.assignment.keys.apps().into_iter().for_each(|app| self.request_check(app));
        }
        for app in wakeups.apps.iter().filter_map(|app| AppId::new(app).ok()) {
            // The job of an active app may never end.
            self.starting.retain(|(_, job)| job.app != app);
            for job in self.assignment.jobs(&app) {
                if self.consumer(job.kind).is_some() {
                    self.start(job, Work::Consume);
                }
            }
        }
    }

    fn next_checks(&mut self) -> BoxFuture<'static, Vec<(Check, FeedState)>> {
        let checks: Vec<Check> = std::iter::from_fn(|| self.unchecked.pop_first()).take(MAX_STATES).collect();
        let mut feeds = Vec::new();
        for (app, _) in &checks {
            let integrations = self.assignment.keys.integrations(app);
            let inboxes = self.assignment.consumers.values().flatten().flat_map(|it| it.inboxes(app, &integrations));
            feeds.push(FeedStateRead { app: app.to_string(), inboxes: inboxes.collect() });
        }
        let (shared, shard) = (self.shared.clone(), self.shard);
        Box::pin(async move {
            let states = match retried(|| shared.handlers.feed_states(shard, &feeds)).await {
                Ok(states) => states,
                Err(refusal) => {
                    report(shard, &refusal).await;
                    // All their jobs start, so one damaged feed does not hold up the other apps.
                    vec![FeedState { head: UNKNOWN_HEAD, ..FeedState::default() }; checks.len()]
                }
            };
            checks.into_iter().zip(states).collect()
        })
    }

    fn checked(&mut self, (app, is_sweep): Check, state: &FeedState) {
        let (jobs, integrations) = (self.assignment.jobs(&app), self.assignment.keys.integrations(&app));
        if is_sweep && self.assignment.has_settings(&app) {
            for row in state.consumers.iter().filter(|row| jobs.iter().all(|job| job.name != row.name)) {
                if let Some(kind) = self.assignment.kind_of(&app, &row.name) {
                    self.start(Job { app: app.clone(), kind, name: row.name.clone() }, Work::Close);
                }
            }
        }
        for job in jobs {
            let row = state.consumers.iter().find(|row| row.name == job.name);
            match (self.consumer(job.kind).cloned(), row) {
                _ if self.running.contains_key(&job) => {}
                (None, None) => self.start(job, Work::Open),
                (None, Some(_)) => {}
                (Some(consumer), None) if consumer.has_external_state() => {
                    self.queued.insert((Priority::NewConsumer, job));
                }
                (Some(_), None) if state.head == UNKNOWN_HEAD => self.start(job, Work::Visit),
                (Some(_), None) => self.start(job, Work::Open),
                (Some(consumer), Some(row)) => {
                    let has_updates = state.has_updates && !consumer.inboxes(&app, &integrations).is_empty();
                    let idle_head = self.idle_heads.get(&(app.clone(), job.kind)).copied();
                    if row.saved < state.head.saturating_sub(state.gap) || has_updates || consumer.has_work(row) {
                        self.start(job, Work::Consume);
                    } else if row.saved < state.head || (consumer.has_external_state() && idle_head != Some(state.head))
                    {
                        self.queued
                            .insert((if state.head > 0 { Priority::UsedFeed } else { Priority::EmptyFeed }, job));
                    }
                }
            }
        }
    }

    fn start(&mut self, job: Job, work: Work) {
        if self.running.contains_key(&job) {
            return;
        }
        let (stop, stopped) = oneshot::channel();
        let (shared, shard, consumer) = (self.shared.clone(), self.shard, self.consumer(job.kind).cloned());
        self.running.insert(job.clone(), Running { work, stop: Some(stop), is_stale: false });
        self.tasks.spawn(async move {
            let idle_head = jobs::run(&shared, shard, (&job, work), consumer, stopped).await;
            (job, idle_head)
        });
    }

    fn ended(&mut self, job: Job, idle_head: Option<u64>) {
        let Some(Running { work, stop, is_stale }) = self.running.remove(&job) else { return };
        if self.consumer(job.kind).is_some_and(|consumer| consumer.has_external_state()) {
            let key = (job.app.clone(), job.kind);
            match idle_head.filter(|_| !is_stale && stop.is_some()) {
                Some(head) => self.idle_heads.insert(key, head),
                None => self.idle_heads.remove(&key),
            };
        }
        // The trigger may have fired after the run's last check for work.
        if is_stale && self.trigger_handles.contains_key(&job) {
            self.start(job.clone(), Work::Consume);
        }
        if work != Work::Open || stop.is_none() || self.consumer(job.kind).is_some() {
            self.request_check(job.app);
        }
    }
}

async fn next_wakeups(shared: Arc<Shared>, shard: ShardId, after: u64) -> Option<(FeedWakeups, u64)> {
    loop {
        match retried(|| shared.handlers.next_wakeups(shard, after)).await {
            Ok(wakeups) => {
                let head = wakeups.head;
                return Some((wakeups, head));
            }
            Err(refusal) => report(shard, &refusal).await,
        }
    }
}

/// Logs an error, and waits before the retry.
async fn report(shard: ShardId, refusal: &Refusal) {
    let (shard, reason) = (shard.0, refusal.reason.as_str());
    tracing::warn!(event = "consumer_failed", shard, reason, "cannot find the active apps: {}", refusal.message);
    sleep(RETRY).await;
}
