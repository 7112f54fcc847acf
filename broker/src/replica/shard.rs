//! A replica hosted by this broker: its Raft handle, reader, proposer and leadership.

use std::{
    ops::Range,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use openraft::{Instant as _, async_runtime::WatchReceiver};
use stentor_control::membership::is_replaced;
use stentor_engine::slots;
use stentor_proto::{
    ids::{ReplicaId, ShardId},
    reason::Reason,
};
use stentor_raft_store::{ShardReader, types::RaftLogId};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::{batcher::Proposer, control::Control, effects::ShardEffects, idle::Idle, leadership::Leadership};
use crate::base::raft::{LEASE, Raft};

/// A replica of this broker.
pub(crate) struct HostedShard {
    pub(crate) shard: ShardId,
    pub(crate) own: ReplicaId,
    pub(crate) raft: Raft,
    pub(crate) reader: ShardReader,
    /// It had a stored vote when this process started.
    pub(crate) voted_before: bool,
    pub(crate) leadership: watch::Receiver<Leadership>,
    pub(crate) proposer: Proposer,
    /// Admits the reads of all gateways and of this broker.
    pub(crate) reads: stentor_api::overload::Gate,
    pub(crate) effects: Arc<ShardEffects>,
    pub(crate) idle: Arc<Idle>,
    pub(crate) push_attempts: parking_lot::Mutex<stentor_api::decisions::push::attempts::Attempts>,
    /// Its log was given up once when it was so far.
    pub(crate) owed: Option<RaftLogId>,
    /// In a standby replica: its leader has reported that it has every change before this time.
    pub(crate) caught_up_ms: AtomicU64,
    /// Ends what runs beside the replica.
    pub(crate) end: CancellationToken,
}

impl HostedShard {
    /// Commands to its Raft.
    pub(crate) fn control(&self) -> Control<'_> {
        Control(&self.raft)
    }

    /// Its slots. Their end moves down when a split is applied, before the placement lists the child.
    pub(crate) fn slots(&self) -> Range<u16> {
        self.reader.slots()
    }

    /// Refuses with `WRONG_SHARD` unless it has all these slots.
    pub(crate) fn check_slots(&self, needed: &Range<u16>) -> Result<(), Reason> {
        if slots::covers(&self.slots(), needed) { Ok(()) } else { Err(Reason::WrongShard) }
    }

    /// Call it before proposing a split.
    pub(crate) fn expect_split(&self, slot: u16) {
        self.effects.proposed_split.fetch_min(slot, Ordering::SeqCst);
    }

    /// Whether it has proposed a split that it has not applied. Followers may have, and may be serving the child.
    pub(crate) fn awaits_split(&self) -> bool {
        self.effects.proposed_split.load(Ordering::SeqCst) < self.slots().end
    }

    /// Whether it has the slot of a conversation or a user.
    pub(crate) fn has(&self, app: &str, id: &str) -> bool {
        self.check_slots(&slots::of_id(app, id)).is_ok()
    }

    /// Who leads now.
    pub(crate) fn leadership(&self) -> Leadership {
        *self.leadership.borrow()
    }

    /// Whether a newer directory of its broker has this replica's place, as the members say that are committed here.
    pub(crate) fn has_replaced(&self, id: ReplicaId) -> bool {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        is_replaced(id, metrics.committed_membership_config.membership().nodes().map(|(id, _)| *id))
    }

    /// Whether a quorum has answered this replica, which leads and ticks, within the last lease.
    pub(crate) fn is_confirmed(&self) -> bool {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        // A shard with one replica has nobody who could answer.
        metrics.last_quorum_acked.as_ref().is_some_and(|at| at.elapsed() < LEASE)
            || metrics.membership_config.voter_ids().eq([self.own])
    }

    /// Whether it lacks what it once acknowledged: its vote could help to a leader that lacks it too.
    pub(crate) fn is_indebted(&self) -> bool {
        self.owed.is_some_and(|owed| *self.reader.applied().borrow() < Some(owed))
    }

    /// Whether this replica may answer for the shard.
    pub(crate) fn ready(&self) -> bool {
        self.leadership.borrow().ready
    }
}
