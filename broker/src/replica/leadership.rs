//! A replica's view of who leads its shard.

use stentor_proto::ids::{BrokerId, ReplicaId};

/// Who leads a shard, as this replica knows.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Leadership {
    /// The highest term seen.
    pub(crate) term: u64,
    /// Its leader, as far as known.
    pub(crate) leader: Option<ReplicaId>,
    /// This replica leads.
    pub(crate) leads: bool,
    /// This replica leads and has applied the first entry of its term: it may answer.
    pub(crate) ready: bool,
}

impl Leadership {
    /// The broker to ask instead of this one.
    pub(crate) fn elsewhere(&self) -> Option<BrokerId> {
        self.leader.filter(|_| !self.leads).map(|leader| leader.broker)
    }
}
