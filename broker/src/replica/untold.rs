//! The queue of users whose blocks have not reached their direct conversations yet.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use stentor_engine::effect::Effect;
use stentor_proto::{Bytes, ids::ShardId};
use tokio::{sync::Notify, time::Instant};

/// Users whose blocks wait to be told. What comes on top is said again with the users' next moves.
const WAITING: usize = 10_000;
/// A user's shard, his app and he himself.
pub(crate) type Whose = (ShardId, Bytes, Bytes);

/// Users who have said something that a direct conversation may not have heard, and when that is told.
#[derive(Default)]
pub(crate) struct Untold {
    waiting: Mutex<BTreeMap<Whose, Instant>>,
    pub(crate) come: Notify,
}

impl Untold {
    /// Notes them, of what a leader has applied.
    pub(crate) fn note(&self, shard: ShardId, effects: &[Effect]) {
        for effect in effects {
            let Effect::Untold { app, user } = effect else { continue };
            // The effect shares its entry's memory.
            self.add((shard, Bytes::copy_from_slice(app), Bytes::copy_from_slice(user)), Instant::now());
        }
    }

    pub(crate) fn add(&self, whose: Whose, at: Instant) {
        let mut waiting = self.waiting.lock();
        if waiting.len() < WAITING {
            waiting.entry(whose).or_insert(at);
        }
        drop(waiting);
        self.come.notify_one();
    }

    pub(crate) fn next(&self) -> Option<Whose> {
        let (mut waiting, now) = (self.waiting.lock(), Instant::now());
        let whose = waiting.iter().find(|(_, at)| **at <= now)?.0.clone();
        waiting.remove(&whose);
        Some(whose)
    }

    pub(crate) fn due(&self) -> Option<Instant> {
        self.waiting.lock().values().min().copied()
    }
}
