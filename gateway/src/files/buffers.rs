//! Bounds the memory of all transfers together, and each user's share of it.
//!
//! A transfer waits for one frame in the pool of its direction, and gets more of that pool only while it is mostly free. The
//! spare pool is for transfers that are fast at this moment, so slow ones cost them no speed.

use std::{
    collections::HashMap,
    sync::{Arc, Weak},
    time::Duration,
};

use bytes::Bytes;
use parking_lot::Mutex;
use stentor_files::PIECE_BYTES;
use stentor_proto::{reason::Reason, v1::Refusal};
use stentor_queue::{Owner, Permit, QueueLimits, WorkQueue};
use stentor_transport::token::Claims;
use tokio::{
    sync::{OwnedSemaphorePermit, Semaphore, oneshot},
    time::timeout,
};

/// The bytes of one permit.
const UNIT: usize = 1024;
/// Users without a transfer are forgotten when a pool knows this many.
const MIN_USERS: usize = 64;
/// Transfers that are within their users' shares and wait for a pool.
const MAX_WAITING: usize = 4_096;
/// The spare pool has a twelfth of the memory, and at least this much if two fifths allow it.
const MIN_SPARE_BYTES: usize = 16 * 1024 * 1024;

/// Whose share a transfer uses.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct User(pub(super) Owner);

impl User {
    /// A separate share for inspections, so that the user's paused downloads cannot hold up the inspector's queues.
    pub(super) fn inspecting(claims: &Claims) -> Self {
        // No id has a line break.
        Self(Owner::new(claims.app.as_str(), &format!("{}\n", claims.user)))
    }
}

impl From<&Claims> for User {
    fn from(claims: &Claims) -> Self {
        Self(stentor_api::queue_owner(claims))
    }
}

/// The three pools of a gateway.
pub(super) struct Buffers {
    pub(super) uploads: Pool,
    pub(super) downloads: Pool,
    pub(super) spare: Pool,
}

impl Buffers {
    pub(super) fn new(bytes: usize) -> Self {
        let spare = (bytes / 12).max(MIN_SPARE_BYTES.min(bytes / 5 * 2));
        let half = (bytes - spare) / 2;
        Self {
            uploads: Pool::new(half, (half / 8).max(PIECE_BYTES)),
            downloads: Pool::new(half, (half / 8).max(PIECE_BYTES / 2)),
            spare: Pool::new(spare, spare / 2),
        }
    }
}

/// Memory of which each user gets at most a share. One app can use all of it, so other apps have an eighth more.
pub(super) struct Pool {
    bytes: usize,
    queue: WorkQueue,
    share_bytes: usize,
    shares: Mutex<HashMap<User, Weak<Semaphore>>>,
}

/// Memory that returns to its pool when this is dropped.
#[derive(Debug)]
pub(super) struct Lease {
    share: OwnedSemaphorePermit,
    pooled: Permit,
}

impl Lease {
    /// A guard that counts against the pool for at most `time`, and against the user's share until it is dropped. Bytes
    /// cannot be taken back from a connection, and an HTTP/2 client can pause a response for good, as video players do.
    pub(super) fn pooled_for(self, time: Duration) -> impl Send + Sync + 'static {
        let Self { share, pooled } = self;
        let (held, dropped) = oneshot::channel::<()>();
        tokio::spawn(async move {
            let _ = timeout(time, dropped).await;
            drop(pooled);
        });
        (share, held)
    }
}

impl Pool {
    pub(super) fn new(bytes: usize, share_bytes: usize) -> Self {
        let units = bytes / UNIT;
        let limits = QueueLimits {
            capacity: units + units / 8,
            per_app: units,
            per_user: units,
            waiting: MAX_WAITING,
            waiting_per_user: MAX_WAITING,
        };
        Self { bytes, queue: WorkQueue::new("transfers", limits), share_bytes, shares: Mutex::default() }
    }

    /// The bytes that are leased, and the pool's size.
    pub(super) fn usage(&self) -> (usize, usize) {
        (self.queue.held() * UNIT, self.bytes)
    }

    /// Waits for memory. Apps and users who hold the least get it first.
    pub(super) async fn lease(&self, user: &User, bytes: usize, patience: Duration) -> Result<Lease, Refusal> {
        let (share, units) = (self.share(user), units(bytes));
        let own = timeout(patience, share.acquire_many_owned(units)).await.ok().and_then(Result::ok);
        let own = own.ok_or_else(|| Reason::Overloaded.with("the user has too many transfers at this gateway"))?;
        Ok(Lease { share: own, pooled: self.queue.acquire_within(&user.0, units as usize, patience).await? })
    }

    /// Takes memory if it is free now.
    pub(super) fn try_lease(&self, user: &User, bytes: usize) -> Option<Lease> {
        let own = self.share(user).try_acquire_many_owned(units(bytes)).ok()?;
        Some(Lease { share: own, pooled: self.queue.try_acquire(&user.0, units(bytes) as usize)? })
    }

    /// Takes memory that a transfer can do without: only from the first quarter of the pool and of the user's share.
    pub(super) fn try_lease_extra(&self, user: &User, bytes: usize) -> Option<Lease> {
        let own = self.share_bytes - self.share(user).available_permits() * UNIT;
        let is_plentiful = self.usage().0 + bytes <= self.bytes / 4 && own + bytes <= self.share_bytes / 4;
        if is_plentiful { self.try_lease(user, bytes) } else { None }
    }

    fn share(&self, user: &User) -> Arc<Semaphore> {
        let mut shares = self.shares.lock();
        if let Some(share) = shares.get(user).and_then(Weak::upgrade) {
            return share;
        }
        if shares.len() >= shares.capacity().max(MIN_USERS) {
            shares.retain(|_, share| share.strong_count() > 0);
        }
        let share = Arc::new(Semaphore::new(self.share_bytes / UNIT));
        shares.insert(user.clone(), Arc::downgrade(&share));
        share
    }
}

fn units(bytes: usize) -> u32 {
    u32::try_from(bytes.div_ceil(UNIT)).unwrap_or(u32::MAX)
}

/// Bytes that keep `guard` until their last part is dropped, which is after the connection has written them.
pub(super) fn guarded(bytes: Bytes, guard: impl Send + 'static) -> Bytes {
    struct Guarded<G> {
        bytes: Bytes,
        _guard: G,
    }
    impl<G> AsRef<[u8]> for Guarded<G> {
        fn as_ref(&self) -> &[u8] {
            &self.bytes
        }
    }
    Bytes::from_owner(Guarded { bytes, _guard: guard })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn user(number: usize) -> User {
        User(Owner::new("app", &number.to_string()))
    }

    #[tokio::test]
    async fn one_user_gets_a_share_and_all_users_get_the_pool() {
        let pool = Pool::new(4 * UNIT, 2 * UNIT);
        let lease = async |number, bytes| pool.lease(&user(number), bytes, Duration::from_millis(1)).await;
        let first = guarded(Bytes::from_static(b"ab"), lease(1, 2 * UNIT).await.unwrap());
        assert!(lease(1, 1).await.unwrap_err().message.contains("the user"));
        let _second = lease(2, 2 * UNIT).await.unwrap();
        assert!(lease(3, 1).await.unwrap_err().retryable && pool.try_lease(&user(3), 1).is_none());
        let part = first.slice(1..);
        drop(first);
        assert_eq!(pool.usage(), (4 * UNIT, 4 * UNIT));
        drop(part);
        assert!(pool.try_lease(&user(1), 2 * UNIT).is_some());
    }

    #[tokio::test]
    async fn a_paused_download_leaves_the_pool_but_not_its_share() {
        let (pool, long) = (Pool::new(UNIT, UNIT), Duration::from_secs(60));
        let paused = pool.try_lease(&user(1), UNIT).unwrap().pooled_for(Duration::from_millis(1));
        drop(pool.lease(&user(2), UNIT, long).await.unwrap().pooled_for(10 * long));
        drop(pool.lease(&user(3), UNIT, long).await.unwrap());
        assert!(pool.try_lease(&user(1), UNIT).is_none());
        drop(paused);
        assert!(pool.try_lease(&user(1), UNIT).is_some());
    }

    #[test]
    fn the_users_of_one_app_leave_room_for_another_app() {
        let pool = Pool::new(8 * UNIT, UNIT);
        let held: Vec<_> = (0..99).filter_map(|number| pool.try_lease(&user(number), UNIT)).collect();
        assert_eq!(held.len(), 8);
        assert!(pool.try_lease(&User(Owner::new("other", "ann")), UNIT).is_some());
    }

    #[test]
    fn the_default_pools_have_a_frame_for_each_of_1000_transfers_beside_all_extras() {
        let Buffers { uploads, downloads, .. } = Buffers::new(super::super::FilesConfig::default().buffer_bytes);
        for pool in [uploads, downloads] {
            let frame = stentor_files::FRAME_BYTES;
            let extras: Vec<_> = (0..9_999).filter_map(|at| pool.try_lease_extra(&user(at % 12), frame)).collect();
            let frames: Vec<_> = (0..1_001).filter_map(|at| pool.try_lease(&user(at % 12), frame)).collect();
            assert!(!extras.is_empty() && frames.len() == 1_001);
        }
    }

    #[test]
    fn users_without_transfers_are_forgotten() {
        let pool = Pool::new(UNIT, UNIT);
        (0..10_000).for_each(|number| drop(pool.try_lease(&user(number), 1)));
        assert!(pool.shares.lock().len() <= 4 * MIN_USERS);
    }
}
