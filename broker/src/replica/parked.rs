//! A broker's tables of parked shards, both those that it leads and those that it follows. A follower refuses votes
//! while its leader's lease relies on it. `cluster/leaders/parking.rs` runs the protocol.

use std::{
    collections::BTreeSet,
    sync::{Arc, atomic::AtomicU32},
    time::Duration,
};

use hashbrown::HashMap;
use parking_lot::Mutex;
use stentor_control::parking::{Follows, Leads, Rules};
use stentor_proto::ids::{BrokerId, ShardId};
use stentor_raft_store::types::RaftLogId;
use tokio::time::Instant;

use super::{idle::Idle, replicas::Replicas, shard::HostedShard};
use crate::base::raft::{HEARTBEAT, LEASE, Raft};

/// Four heartbeats, and less than a follower's shortest election time-out.
const SILENCE: Duration = Duration::from_millis(590);
/// Two heartbeats.
const ANSWER: Duration = Duration::from_millis(300);
/// With every second heartbeat, whatever its clock's steps: what nobody uses should cost next to nothing.
const REPEAT: Duration = Duration::from_millis(250);
/// Clocks may differ in speed by so much: a leader counts on less than what its followers keep.
const DRIFT: u32 = 10;

/// What one broker knows of parked shards, of those that it leads and of those that it follows.
pub(crate) struct Parking {
    pub(super) origin: Instant,
    /// `None`: nothing parks.
    pub(crate) after: Option<Duration>,
    pub(crate) tables: Mutex<Tables>,
    /// What has woken since the tables were last brought up to date.
    pub(crate) woken: Mutex<Vec<ShardId>>,
    /// The shards of the replicas that are awake.
    pub(crate) ticking: Mutex<BTreeSet<ShardId>>,
    /// What must wake with the next heartbeat.
    pub(crate) must_wake: Mutex<Vec<ShardId>>,
    pub(crate) rounds: AtomicU32,
}

pub(crate) struct Tables {
    pub(crate) leads: Leads,
    pub(crate) follows: Follows,
    pub(crate) stable: HashMap<ShardId, Stable>,
}

/// Since when a shard that is led here has not been woken.
#[derive(Clone, Copy, Default)]
pub(crate) struct Stable {
    pub(crate) term: u64,
    /// The entry that brought its members.
    pub(crate) members: Option<RaftLogId>,
    /// Its commit index at `since`.
    pub(crate) committed: u64,
    /// In the future while a failed attempt to park is not repeated. While the shard is parked: when it parked.
    pub(crate) since: Duration,
    /// Failed attempts to park in a row.
    pub(crate) failures: u32,
}

impl Parking {
    /// `first_list`: differs from that of every earlier process.
    pub(crate) fn new(after: Option<Duration>, first_list: u64) -> Self {
        let follows = Rules { lease: LEASE, answer: ANSWER, silence: SILENCE, repeat: REPEAT };
        let leads = Rules { lease: LEASE - LEASE / DRIFT, ..follows };
        let tables =
            Tables { leads: Leads::new(leads, first_list), follows: Follows::new(follows), stable: HashMap::new() };
        Self {
            origin: Instant::now(),
            after,
            tables: Mutex::new(tables),
            woken: Mutex::default(),
            ticking: Mutex::default(),
            must_wake: Mutex::default(),
            rounds: AtomicU32::new(0),
        }
    }

    pub(crate) fn idle(self: &Arc<Self>, shard: ShardId, raft: Raft) -> Arc<Idle> {
        self.ticking.lock().insert(shard);
        Arc::new(Idle::new(shard, raft, self.clone()))
    }

    /// The first round after `now`, of every `nth` round. Work that waits for the same round shares its wake-up.
    pub(crate) fn next_round(&self, now: Instant, nth: u32) -> Instant {
        let period = HEARTBEAT * nth;
        let past = now.saturating_duration_since(self.origin).as_nanos() % period.as_nanos();
        now + (period - Duration::from_nanos(past as u64))
    }

    pub(crate) fn now(&self) -> Duration {
        self.origin.elapsed()
    }

    /// For how long this broker leads a parked shard yet, without that Raft knows it.
    pub(crate) fn lease_left(&self, shard: ShardId) -> Duration {
        self.tables.lock().leads.lease_left(self.now(), shard)
    }

    /// Whether votes for the shard must neither be given nor be asked for: its leader counts on it. Either way the replica
    /// wakes soon.
    pub(crate) fn refuses(&self, shard: ShardId) -> bool {
        let (now, mut tables) = (self.now(), self.tables.lock());
        let leads = !tables.leads.lease_left(now, shard).is_zero();
        let asked = tables.follows.refuses(now, shard);
        drop(tables);
        if leads || asked.woke {
            self.must_wake.lock().push(shard);
        }
        asked.refused || leads
    }

    /// Whether a replica is awake. One that is not hosted here is not.
    pub(crate) fn is_awake(&self, shard: ShardId) -> bool {
        self.ticking.lock().contains(&shard)
    }

    /// The replicas that are awake, or had traffic within `span`, ascending.
    pub(crate) fn active(&self, replicas: &Replicas, span: Duration) -> Vec<Arc<HostedShard>> {
        let now = self.now();
        let is_active = |hosted: &&Arc<HostedShard>| !hosted.idle.is_parked() || hosted.idle.is_used_within(now, span);
        replicas.all().iter().filter(is_active).cloned().collect()
    }

    /// The replicas that are awake, ascending.
    pub(crate) fn ticking(&self, replicas: &Replicas) -> Vec<Arc<HostedShard>> {
        let shards: Vec<ShardId> = self.ticking.lock().iter().copied().collect();
        shards.into_iter().filter_map(|shard| replicas.get(shard)).collect()
    }

    /// The parked replicas that lead, ascending.
    pub(crate) fn led(&self, replicas: &Replicas) -> Vec<Arc<HostedShard>> {
        let shards: Vec<ShardId> = self.tables.lock().leads.shards().collect();
        shards.into_iter().filter_map(|shard| replicas.get(shard)).collect()
    }

    /// How many of the parked replicas lead.
    pub(crate) fn leaders(&self) -> usize {
        self.tables.lock().leads.len()
    }

    /// How many replicas are parked here.
    pub(crate) fn parked(&self) -> usize {
        let tables = self.tables.lock();
        tables.leads.len() + tables.follows.parked()
    }

    /// A replica is here no more.
    pub(crate) fn forget(&self, shard: ShardId) {
        self.ticking.lock().remove(&shard);
        self.woken.lock().push(shard);
        self.tables.lock().stable.remove(&shard);
    }

    /// A stream to a peer is new: what was on the way to it may be lost, and its process may have restarted. Its learners
    /// confirm no parking, so an awake leader must hear from them again before it parks.
    pub(crate) fn connected(&self, replicas: &Replicas, peer: BrokerId) {
        let has_learner = |hosted: &Arc<HostedShard>| hosted.raft.learner_ids().any(|id| id.broker == peer);
        self.ticking(replicas).into_iter().filter(has_learner).for_each(|hosted| hosted.idle.wake());
        self.tables.lock().leads.forget(peer);
    }
}
