//! The queue of users at their device or cursor limits, filled on the apply thread and drained by `tasks/eviction.rs`.

use std::collections::BTreeSet;

use parking_lot::Mutex;
use stentor_engine::effect::{Crowd, Effect};
use stentor_proto::{Bytes, ids::ShardId};
use tokio::sync::Notify;

/// Users that wait to be looked at. What comes on top is forgotten: who stays crowded is told again.
const WAITING: usize = 1_024;
/// Who is crowded, in which shard and with what.
type Crowded = (ShardId, Bytes, Bytes, Crowd);

/// Those whom nobody has looked at yet.
#[derive(Default)]
pub(crate) struct Crowds {
    pub(crate) waiting: Mutex<BTreeSet<Crowded>>,
    pub(crate) come: Notify,
}

impl Crowds {
    /// Notes who is crowded, of what a leader has applied.
    pub(crate) fn note(&self, shard: ShardId, effects: &[Effect]) {
        for effect in effects {
            let Effect::Crowded { app, user, with } = effect else { continue };
            let mut waiting = self.waiting.lock();
            if waiting.len() < WAITING {
                // The effect shares its entry's memory.
                waiting.insert((shard, Bytes::copy_from_slice(app), Bytes::copy_from_slice(user), *with));
            }
            self.come.notify_one();
        }
    }
}
