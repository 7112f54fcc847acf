//! The parking state of one replica. A parked replica must be woken before it is used.

use std::{
    collections::BTreeSet,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU8, Ordering},
    },
};

use futures_util::FutureExt;
use openraft::ReadPolicy;
use parking_lot::Mutex;
use stentor_proto::ids::ShardId;

use crate::base::raft::{LEASE, Raft};

pub(crate) const AWAKE: u8 = 0;
/// It ticks, and no quorum has answered its leader yet.
const WAKING: u8 = 1;
const PARKED: u8 = 2;

/// What has woken since the tables were last brought up to date.
pub(crate) type Woken = Arc<Mutex<Vec<ShardId>>>;
/// The shards of all replicas that tick: whoever looks at all of them regularly looks at these.
pub(crate) type Ticking = Arc<Mutex<BTreeSet<ShardId>>>;

/// Whether one replica is parked.
pub(crate) struct Idle {
    pub(crate) shard: ShardId,
    pub(crate) raft: Raft,
    pub(crate) state: AtomicU8,
    /// Held while the state and the ticks change together.
    pub(crate) change: Mutex<()>,
    pub(crate) used: AtomicBool,
    pub(crate) woken: Woken,
    pub(crate) ticking: Ticking,
}

impl Idle {
    pub(crate) fn is_parked(&self) -> bool {
        self.state.load(Ordering::Acquire) == PARKED
    }

    /// It ticks again, and its leader says at once that it is there.
    pub(crate) fn wake(&self) {
        if !self.is_parked() {
            return;
        }
        let changing = self.change.lock();
        if self.is_parked() {
            self.used.store(true, Ordering::Relaxed);
            self.state.store(WAKING, Ordering::Release);
            // Polled once: a full queue or a stopped replica sends none, and the next heartbeat does. A follower sends none.
            let _ = tokio::task::unconstrained(self.raft.trigger().heartbeat()).now_or_never();
            self.raft.runtime_config().tick(true);
            self.ticking.lock().insert(self.shard);
            self.woken.lock().push(self.shard);
        }
        drop(changing);
    }

    /// The leader is going to do something: returns when a quorum has answered it since it woke, or one lease later.
    pub(crate) async fn in_use(&self) {
        if !self.used.load(Ordering::Relaxed) {
            self.used.store(true, Ordering::Relaxed);
        }
        if self.state.load(Ordering::Acquire) == AWAKE {
            return;
        }
        self.wake();
        // What came of it whoever called finds out: by then the lease is there, or another leader is.
        let _ = tokio::time::timeout(LEASE, self.raft.get_read_linearizer(ReadPolicy::ReadIndex)).await;
        let _ = self.state.compare_exchange(WAKING, AWAKE, Ordering::AcqRel, Ordering::Acquire);
    }

    pub(crate) fn park(&self) {
        let changing = self.change.lock();
        self.state.store(PARKED, Ordering::Release);
        self.raft.runtime_config().tick(false);
        self.ticking.lock().remove(&self.shard);
        drop(changing);
    }
}
