//! The parking state of one replica, and its ticks. A parked replica writes and reads like any other. Whatever changes its
//! leader or its members, or goes wrong, must wake it.

use std::{
    pin::pin,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::Duration,
};

use openraft::{Instant as _, ReadPolicy, async_runtime::WatchReceiver};
use parking_lot::Mutex;
use stentor_proto::ids::ShardId;
use tokio::time::{Instant, timeout, timeout_at};

use super::{control::Control, parked::Parking};
use crate::base::raft::{HEARTBEAT, LEASE, READ_LEASE, Raft};

/// A parked leader wakes when its Raft has not answered for this long. If that Raft is stuck, the followers then miss its
/// heartbeats and elect another leader.
pub(crate) const STALLED: Duration = HEARTBEAT.saturating_mul(3);

/// Whether one replica is parked.
pub(crate) struct Idle {
    shard: ShardId,
    raft: Raft,
    parking: Arc<Parking>,
    /// Changes only while `state` is locked.
    parked: AtomicBool,
    state: Mutex<State>,
    /// When it last proposed or accepted an append, in ms of [`Parking::now`]; 0: never.
    used_ms: AtomicU64,
}

struct State {
    /// Whether openraft's timers run.
    ticks: bool,
    /// Whether the election timer is one of them.
    may_stand: bool,
    /// [`Idle::wake`] was called since [`Idle::take_disturbed`].
    disturbed: bool,
    /// When it last left the parked state.
    woke: Option<Instant>,
}

impl Idle {
    /// A replica that is awake and ticks, as a new Raft does.
    pub(super) fn new(shard: ShardId, raft: Raft, parking: Arc<Parking>) -> Self {
        let may_stand = Control(&raft).has_election_timer();
        let state = Mutex::new(State { ticks: true, may_stand, disturbed: false, woke: None });
        Self { shard, raft, parking, parked: AtomicBool::new(false), state, used_ms: AtomicU64::new(0) }
    }

    /// The origin of [`Parking::now`].
    pub(crate) fn broker_origin(&self) -> Instant {
        self.parking.origin
    }

    pub(crate) fn is_parked(&self) -> bool {
        self.parked.load(Ordering::Acquire)
    }

    /// Ends the parking, and restarts the wait for the next one. A leader sends a heartbeat at once. From here on, its
    /// followers learn of commits within 5 ms.
    pub(crate) fn wake(&self) {
        let mut state = self.state.lock();
        state.disturbed = true;
        if self.parked.swap(false, Ordering::AcqRel) {
            state.woke = Some(Instant::now());
            // If this one is dropped, the next round sends another.
            Control(&self.raft).try_send_heartbeat();
            self.parking.ticking.lock().insert(self.shard);
            self.parking.woken.lock().push(self.shard);
        }
    }

    /// Whether [`Self::wake`] was called since the last call of this.
    pub(crate) fn take_disturbed(&self) -> bool {
        std::mem::take(&mut self.state.lock().disturbed)
    }

    /// Parks a follower.
    pub(crate) fn park(&self) {
        self.park_locked(&mut self.state.lock());
    }

    /// Parks a leader, unless [`Self::wake`] was called since [`Self::take_disturbed`].
    #[must_use]
    pub(crate) fn park_if_undisturbed(&self) -> bool {
        let mut state = self.state.lock();
        if !state.disturbed {
            self.park_locked(&mut state);
        }
        !state.disturbed
    }

    fn park_locked(&self, state: &mut State) {
        self.parked.store(true, Ordering::Release);
        self.set_ticks(state, false);
        self.parking.ticking.lock().remove(&self.shard);
    }

    /// Turns openraft's ticks on or off, and returns whether they are on. Those of a parked replica stay off.
    pub(crate) fn tick(&self, on: bool) -> bool {
        let mut state = self.state.lock();
        self.set_ticks(&mut state, on && !self.is_parked());
        state.ticks
    }

    fn set_ticks(&self, state: &mut State, on: bool) {
        if std::mem::replace(&mut state.ticks, on) != on {
            Control(&self.raft).set_timers(on, on && state.may_stand);
        }
    }

    /// Whether the replica stands for election by itself while it ticks.
    pub(crate) fn allow_elections(&self, allowed: bool) {
        let mut state = self.state.lock();
        state.may_stand = allowed;
        Control(&self.raft).set_timers(state.ticks, state.ticks && allowed);
    }

    /// Notes that the replica proposes, or has accepted an append of its leader.
    pub(crate) fn note_use(&self) {
        self.used_ms.store(self.parking.now().as_millis() as u64 + 1, Ordering::Relaxed);
    }

    /// Whether [`Self::note_use`] was called within `span` before `now`, a time of [`Parking::now`].
    pub(crate) fn is_used_within(&self, now: Duration, span: Duration) -> bool {
        let used_ms = self.used_ms.load(Ordering::Relaxed);
        used_ms > 0 && now < Duration::from_millis(used_ms) + span
    }

    /// Whether this replica leads a parked shard, and a quorum of brokers has promised lately to elect nobody else.
    pub(crate) fn has_parked_lease(&self) -> bool {
        #[cfg(feature = "planted")]
        if stentor_engine::planted::is_planted(stentor_engine::planted::Bug::IgnoredLease) {
            return self.is_parked();
        }
        self.is_parked() && !self.parking.lease_left(self.shard).is_zero()
    }

    /// Renews openraft's lease if parking has let it lapse, since openraft refuses writes and lease reads without it. That
    /// takes one round trip to a quorum, and at most one lease. The caller's next request finds out whether it succeeded.
    pub(crate) async fn renew_lease(&self) {
        if self.has_raft_lease() {
            return;
        }
        // A leader that has been awake for a whole lease has lost its quorum, and callers should hear that at once.
        let since = if self.is_parked() { Some(Instant::now()) } else { self.state.lock().woke };
        let Some(deadline) = since.map(|since| since + LEASE).filter(|deadline| *deadline > Instant::now()) else {
            return;
        };
        let renewal = self.watch(self.raft.get_read_linearizer(ReadPolicy::ReadIndex));
        if !matches!(timeout_at(deadline, renewal).await, Ok(Ok(_))) {
            self.wake();
        }
    }

    /// Whether a leader has either kind of lease now.
    pub(crate) fn has_lease(&self) -> bool {
        self.has_parked_lease() || self.has_raft_lease()
    }

    fn has_raft_lease(&self) -> bool {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        metrics.last_quorum_acked.as_ref().is_some_and(|at| at.elapsed() < READ_LEASE)
            || metrics.membership_config.voter_ids().count() == 1
    }

    /// Awaits a call of this replica's Raft, and wakes the replica if the call [stalls](STALLED).
    pub(crate) async fn watch<T>(&self, call: impl Future<Output = T>) -> T {
        let mut call = pin!(call);
        loop {
            match timeout(STALLED, &mut call).await {
                Ok(result) => return result,
                Err(_) => self.wake(),
            }
        }
    }
}
