//! The hook of `apply`: fans events out to gateways and wakes background work. It must not block, and acts
//! only on entries of the term that this replica leads.

use std::{
    sync::{
        Arc,
        atomic::{AtomicU16, AtomicU64, Ordering},
    },
    time::Duration,
};

use arc_swap::ArcSwap;
use hashbrown::HashMap;
use parking_lot::Mutex;
use stentor_api::decisions::bot::answers::Answers;
use stentor_engine::{
    effect::{Applied, Effect},
    task::TaskKind,
};
use stentor_proto::ids::ShardId;
use stentor_raft_store::{ApplyHook, SplitStep, types::RaftLogId};
use stentor_session::live::viewers::Totals;
use stentor_telemetry::{Conversation, Hop, Traces};
use tokio::{sync::Notify, time::Instant};

use super::{
    feeds::ShardFeeds,
    interest::{ShardInterest, Watched},
    wakeups::Crowds,
};
use crate::base::{environment::Observer, metrics::Metrics};

/// One shard's place on the apply thread.
pub(crate) struct ShardEffects {
    /// The term that this replica leads in; 0 while it does not lead.
    leading: AtomicU64,
    /// The lowest slot at which this replica has proposed a split.
    pub(crate) proposed_split: AtomicU16,
    pub(crate) interest: ShardInterest,
    pub(crate) feeds: ShardFeeds,
    /// What gateways have reported of the shard's live rooms.
    pub(crate) viewers: Mutex<Totals>,
    /// The answers that bots are streaming.
    pub(crate) answers: Mutex<Answers>,
    /// Wakes the shard's task runner.
    pub(crate) tasks: Notify,
    /// Since when the oldest task of each kind has waited, for metrics.
    pub(crate) oldest_task_ms: Mutex<[Option<u64>; TaskKind::ALL.len()]>,
}

impl ShardEffects {
    pub(crate) fn new(shard: ShardId, watched: Watched) -> Arc<Self> {
        let interest = ShardInterest::new(shard, watched);
        Arc::new(Self {
            leading: AtomicU64::new(0),
            proposed_split: AtomicU16::new(u16::MAX),
            interest,
            feeds: ShardFeeds::new(shard),
            viewers: Mutex::default(),
            answers: Mutex::default(),
            tasks: Notify::new(),
            oldest_task_ms: Mutex::default(),
        })
    }

    /// From now on entries of this term are this leader's; 0: it leads no more.
    pub(crate) fn lead(&self, term: u64) {
        self.leading.store(term, Ordering::Release);
    }

    /// The term that this replica leads in; 0 while it does not lead.
    pub(crate) fn leading(&self) -> u64 {
        self.leading.load(Ordering::Acquire)
    }

    fn applied(&self, applied: &Applied, metrics: &Metrics) {
        self.interest.fan_out(&applied.effects, metrics);
        self.feeds.applied(&applied.effects);
        if applied.effects.contains(&Effect::Tasks) {
            self.tasks.notify_one();
        }
    }
}

/// The hook that the store calls. Shards are added before their replicas start.
pub(crate) struct Hook {
    shards: ArcSwap<HashMap<ShardId, Arc<ShardEffects>>>,
    metrics: Arc<Metrics>,
    observer: Option<Arc<dyn Observer>>,
    /// Where traced messages are told; none unless asked for.
    pub(crate) traces: Option<Traces>,
    /// Users who have much.
    pub(crate) crowds: Crowds,
}

impl Hook {
    pub(crate) fn new(metrics: Arc<Metrics>, observer: Option<Arc<dyn Observer>>, traces: Option<Traces>) -> Arc<Self> {
        Arc::new(Self { shards: ArcSwap::default(), metrics, observer, traces, crowds: Crowds::default() })
    }

    pub(crate) fn remove(&self, shard: ShardId) {
        self.shards.rcu(|shards| {
            let mut shards = HashMap::clone(shards);
            shards.remove(&shard);
            shards
        });
    }

    pub(crate) fn add(&self, shard: ShardId, effects: Arc<ShardEffects>) {
        self.shards.rcu(|shards| {
            let mut shards = HashMap::clone(shards);
            shards.insert(shard, effects.clone());
            shards
        });
    }
}

fn trace_fan_out(traces: &Traces, effects: &[Effect], since: Instant) {
    for effect in effects {
        if let Effect::FanOut { app, conversation, seq, .. } = effect
            && let Some(trace) = traces.of(Conversation::new(app, conversation), seq.0)
        {
            traces.passed(trace, Hop::FanOut, since);
        }
    }
}

impl ApplyHook for Hook {
    fn applied(&self, shard: ShardId, log_id: RaftLogId, applied: &mut Applied) {
        if let Some(observer) = &self.observer {
            observer.applied(shard, log_id, applied);
        }
        if applied.effects.is_empty() {
            return;
        }
        let shards = self.shards.load();
        let Some(effects) = shards.get(&shard) else { return };
        if effects.leading() == log_id.leader_id.term {
            let began = self.traces.as_ref().map(|traces| (traces, Instant::now()));
            effects.applied(applied, &self.metrics);
            if let Some((traces, since)) = began {
                trace_fan_out(traces, &applied.effects, since);
            }
            self.crowds.note(shard, &applied.effects);
        }
        applied.effects.clear();
    }

    fn synced(&self, took: Duration) {
        self.metrics.fsync.observe(took);
        self.observer.iter().for_each(|observer| observer.synced(took));
    }

    fn split_reached(&self, shard: ShardId, step: SplitStep) {
        self.observer.iter().for_each(|observer| observer.split_reached(shard, step));
    }
}
