//! Limits the reads that run at a time, by user, by app and in all. A read queues at each level only while it holds a slot
//! of the level before, so a caller's backlog waits behind that caller alone, and slow reads cost their own caller most.

use std::{collections::BTreeMap, sync::Arc};

use parking_lot::Mutex;
use stentor_control::overload::Owner;
use stentor_flow::limits;
use stentor_proto::ids::ShardId;
use tokio::sync::Semaphore;

/// A shard, an app, and perhaps a user. With the shard in it, a stuck shard blocks none of a caller's other reads.
type Key = (ShardId, u64, Option<u64>);

/// The slots of one line, or of this broker's own API.
pub(crate) struct ReadSlots {
    all: Semaphore,
    /// Each semaphore with the number of reads that use it.
    by_caller: Mutex<BTreeMap<Key, (Arc<Semaphore>, usize)>>,
}

impl Default for ReadSlots {
    fn default() -> Self {
        Self { all: Semaphore::new(limits::GATEWAY_CALLS_IN_FLIGHT), by_caller: Mutex::default() }
    }
}

impl ReadSlots {
    /// Runs a read when it has its slots.
    pub(crate) async fn run<T>(&self, shard: ShardId, owner: Owner, read: impl Future<Output = T>) -> T {
        let Owner::Caller { app, user } = owner else { return read.await };
        let of_user = self.level((shard, app, Some(user)), limits::USER_READS_IN_FLIGHT);
        let of_app = self.level((shard, app, None), limits::APP_READS_IN_FLIGHT);
        let slots =
            async { (of_user.semaphore.acquire().await, of_app.semaphore.acquire().await, self.all.acquire().await) };
        // Tokio's budget would make the task poll its whole backlog again for every few reads.
        let _slots = tokio::task::unconstrained(slots).await;
        // A read from memory never waits. Without this, such reads would run in their order of arrival.
        tokio::task::yield_now().await;
        read.await
    }

    fn level(&self, key: Key, slots: usize) -> Level<'_> {
        let mut by_caller = self.by_caller.lock();
        let (semaphore, reads) = by_caller.entry(key).or_insert_with(|| (Arc::new(Semaphore::new(slots)), 0));
        *reads += 1;
        Level { slots: self, key, semaphore: semaphore.clone() }
    }
}

struct Level<'a> {
    slots: &'a ReadSlots,
    key: Key,
    semaphore: Arc<Semaphore>,
}

impl Drop for Level<'_> {
    fn drop(&mut self) {
        let mut by_caller = self.slots.by_caller.lock();
        match by_caller.get_mut(&self.key) {
            Some((_, reads @ 2..)) => *reads -= 1,
            _ => drop(by_caller.remove(&self.key)),
        }
    }
}
