//! Crashes brokers at the steps of a split. The crash happens inside the broker's hook, so the broker takes no further step.

use std::{
    collections::BTreeSet,
    sync::{Arc, Weak},
    time::Duration,
};

use stentor_broker::Observer;
use stentor_engine::{command, effect::Applied};
use stentor_proto::{
    ids::{META_SHARD, ReplicaId, ShardId},
    internal::PlacementRow,
};
use stentor_raft_store::{ApplyHook, SplitStep, types::RaftLogId};
use stentor_transport::sim::Death;
use tokio::{
    sync::oneshot,
    time::{Instant, sleep},
};

use super::{Cluster, Inner};
use crate::sim::{Aim, Victim, applied::Agreement};

/// How long a crash waits for its operation of the disk. The victim then crashes anyway.
const OPERATION_WITHIN: Duration = Duration::from_millis(200);

/// A victim: its number, its life, and the count of its disk's operations at which it is dead.
type Struck = (usize, u64, u64);

/// The crashes that wait for their step, and those that have happened.
#[derive(Default)]
pub(super) struct Aims {
    waiting: Vec<(Aim, oneshot::Sender<Vec<Struck>>)>,
    hits: Vec<Aim>,
    /// The shards that have had a leader.
    led: BTreeSet<ShardId>,
    /// The steps that can be observed again and were reported, by broker and child.
    seen: BTreeSet<(usize, u32, SplitStep)>,
}

/// Observes one life of one broker.
struct Watcher {
    cluster: Weak<Inner>,
    agreement: Arc<Agreement>,
    broker: usize,
    life: u64,
}

impl Watcher {
    /// `None` once this life has ended.
    fn cluster(&self) -> Option<Cluster> {
        self.cluster.upgrade().map(Cluster).filter(|cluster| cluster.life(self.broker) == Some(self.life))
    }
}

impl ApplyHook for Watcher {
    fn applied(&self, shard: ShardId, log_id: RaftLogId, applied: &mut Applied) {
        self.agreement.applied(shard, log_id, applied);
    }

    fn synced(&self, _: Duration) {
        let Some(cluster) = self.cluster() else { return };
        if !cluster.0.aims.lock().waiting.iter().any(|(aim, _)| aim.step == SplitStep::Appended) {
            return;
        }
        for (shard, split) in cluster.placement().into_iter().filter_map(|placed| Some((placed.shard, placed.split?))) {
            let entry = command::encode(&stentor_engine::split::split(split));
            if cluster.disk(self.broker).is_some_and(|disk| disk.log_contains(&entry)) {
                cluster.reached_once(self.broker, (shard, split.child), SplitStep::Appended);
            }
        }
    }

    fn split_reached(&self, shard: ShardId, step: SplitStep) {
        if let Some(cluster) = self.cluster() {
            cluster.reached(self.broker, shard, step);
        }
    }
}

impl Observer for Watcher {
    fn leads(&self, shard: ShardId, own: ReplicaId, term: u64) {
        self.agreement.leads(shard, own, term);
        let Some(cluster) = self.cluster() else { return };
        let is_first = cluster.0.aims.lock().led.insert(shard);
        if is_first && shard.0 > cluster.0.shards {
            cluster.reached(self.broker, shard, SplitStep::Elected);
        }
    }

    fn placed(&self, placement: &PlacementRow) {
        for placed in &placement.shards {
            let Some(cluster) = self.cluster() else { return };
            if placed.parent > 0 {
                cluster.reached_once(self.broker, (placed.parent, placed.shard), SplitStep::Finished);
            }
            if let Some(split) = placed.split {
                cluster.reached_once(self.broker, (placed.shard, split.child), SplitStep::Recorded);
            }
        }
    }
}

impl Cluster {
    pub(super) fn observer(&self, broker: usize, life: u64) -> Arc<dyn Observer> {
        Arc::new(Watcher { cluster: Arc::downgrade(&self.0), agreement: self.0.agreement.clone(), broker, life })
    }

    /// The aimed crashes that have happened.
    pub(in crate::sim) fn hits(&self) -> Vec<Aim> {
        self.0.aims.lock().hits.clone()
    }

    /// Crashes the victims at the next such step of any split, unless `given_up` ends before. Returns them.
    pub(in crate::sim) async fn crash_at(&self, aim: Aim, given_up: impl Future<Output = ()>) -> Vec<usize> {
        let (sender, receiver) = oneshot::channel();
        self.0.aims.lock().waiting.push((aim, sender));
        let struck = tokio::select! {
            biased;
            struck = receiver => struck.unwrap_or_default(),
            () = given_up => Vec::new(),
        };
        let (deadline, mut dying) = (Instant::now() + OPERATION_WITHIN, struck.clone());
        loop {
            dying.retain(|&(broker, life, _)| self.life(broker) == Some(life));
            if dying.is_empty() {
                return struck.into_iter().map(|(broker, ..)| broker).collect();
            }
            sleep(Duration::from_millis(1)).await;
            for &(broker, life, due) in &dying {
                let is_due = Instant::now() >= deadline || self.disk(broker).is_some_and(|it| it.operations() >= due);
                if is_due && self.life(broker) == Some(life) {
                    self.crash_broker(broker, aim.death);
                }
            }
        }
    }

    fn life(&self, broker: usize) -> Option<u64> {
        self.0.brokers.lock().get(broker).map(|place| place.life)
    }

    fn reached_once(&self, broker: usize, (parent, child): (u32, u32), step: SplitStep) {
        let is_first = self.0.aims.lock().seen.insert((broker, child, step));
        if is_first {
            self.reached(broker, ShardId(parent), step);
        }
    }

    fn reached(&self, broker: usize, shard: ShardId, step: SplitStep) {
        let what = format!("{step:?}");
        self.0.network.transcript().note("split", &[broker as u64, shard.0.into()], what.as_bytes());
        let (aim, sender, victims) = {
            let mut aims = self.0.aims.lock();
            aims.waiting.retain(|(_, sender)| !sender.is_closed());
            let of_step = aims.waiting.iter().enumerate().filter(|(_, (aim, _))| aim.step == step);
            let mut due = of_step.map(|(at, (aim, _))| (at, self.victims(*aim, broker, shard)));
            let Some((at, victims)) = due.find(|(_, victims)| !victims.is_empty()) else { return };
            let (aim, sender) = aims.waiting.remove(at);
            aims.hits.push(aim);
            (aim, sender, victims)
        };
        let _ = sender.send(victims.into_iter().filter_map(|victim| self.hit(victim, aim)).collect());
    }

    /// The running brokers that `aim` hits when `broker` reaches its step; none if it waits for another broker.
    fn victims(&self, aim: Aim, broker: usize, shard: ShardId) -> Vec<usize> {
        let leader = |shard| self.0.agreement.leader(shard).map(|id| id.broker.0 as usize - 1);
        let leads = leader(shard) == Some(broker);
        let is_leaders_step = matches!(aim.step, SplitStep::Proposed | SplitStep::Elected);
        let running = (0..self.brokers()).filter(|&n| self.life(n).is_some_and(|life| life % 2 == 1));
        match aim.victim {
            Victim::Leader if leads || is_leaders_step => vec![broker],
            Victim::Follower if is_leaders_step => running.filter(|&n| n != broker).take(1).collect(),
            Victim::Follower if !leads => vec![broker],
            Victim::Leader | Victim::Follower => Vec::new(),
            Victim::MetaLeader => running.filter(|&n| leader(META_SHARD) == Some(n)).collect(),
            Victim::All => running.collect(),
            Victim::First(count) => running.filter(|&n| n < count).collect(),
            Victim::AllBut(survivor) => running.filter(|&n| n != survivor).collect(),
        }
    }

    /// Crashes a broker now, or tells its disk when to.
    fn hit(&self, broker: usize, aim: Aim) -> Option<Struck> {
        let mut brokers = self.0.brokers.lock();
        let place = brokers.get_mut(broker)?;
        let struck = (broker, place.life, place.disk.operations() + aim.operation);
        if aim.operation > 0 && place.running.as_ref().is_some_and(|running| running.failure().is_none()) {
            place.excused = Some(place.life);
            match aim.death {
                Death::Power => place.disk.cut_power_at(aim.operation),
                Death::Process => place.disk.kill_process_at(aim.operation),
            }
        } else {
            drop(brokers);
            self.crash_broker(broker, aim.death);
        }
        Some(struck)
    }
}
