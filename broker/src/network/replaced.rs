//! Records the shards in which, according to peers, a newer data directory has replaced this one.

use std::collections::BTreeSet;

use stentor_proto::ids::{Incarnation, ShardId};
use tokio::sync::watch;

/// Why a message of a replaced replica is refused. Its sender leaves the shard for good.
pub(crate) const REPLACED: &str = "REPLACED";
/// Why a message of a fenced directory is refused. Its sender stops.
pub(crate) const FENCED: &str = "FENCED";

/// What others have said.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Told {
    /// Shards whose committed members lack this directory and have a newer one of its broker.
    pub(crate) shards: BTreeSet<ShardId>,
    /// The newest directory of its broker; 0: nobody has said it.
    pub(crate) newest: Incarnation,
    /// A rescue has fenced this directory.
    pub(crate) fenced: bool,
}

/// What others have said so far. It never becomes less: see `stentor_control::membership`.
#[derive(Default)]
pub(crate) struct Replaced(pub(crate) watch::Sender<Told>);

impl Replaced {
    /// Another broker says that this directory's place in a shard is taken.
    pub(crate) fn note(&self, shard: ShardId) {
        self.0.send_if_modified(|told| told.shards.insert(shard));
    }

    /// The same of many shards, and by whom. True: that there is a newer one is news.
    pub(crate) fn note_all(&self, shards: impl IntoIterator<Item = ShardId>, newest: Incarnation) -> bool {
        let before = self.0.borrow().clone();
        self.0.send_if_modified(|told| {
            told.shards.extend(shards);
            told.newest = told.newest.max(newest);
            *told != before
        });
        before.newest == Incarnation(0)
    }

    /// Another broker says that this directory is fenced.
    pub(crate) fn note_fenced(&self) {
        self.0.send_if_modified(|told| !std::mem::replace(&mut told.fenced, true));
    }

    /// Whether the place in a shard is taken.
    pub(crate) fn has(&self, shard: ShardId) -> bool {
        self.0.borrow().shards.contains(&shard)
    }
}
