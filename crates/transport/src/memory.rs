//! A memory budget that callers share. Nobody has a fixed share: a caller may hold less the less is free, so the largest
//! holders are refused first, and some memory is always left for the next caller.

use std::{
    collections::{HashMap, hash_map::Entry},
    hash::{BuildHasher, BuildHasherDefault, DefaultHasher, Hash},
    sync::Arc,
};

use bytes::Bytes;
use parking_lot::Mutex;
use stentor_proto::{reason::Reason, v1::Refusal};

/// A group may hold this many times what is free: alone, three quarters of the budget.
const GROUP_FACTOR: usize = 3;

/// A budget; clones share it.
#[derive(Debug, Clone)]
pub struct MemoryBudget(Arc<Mutex<Ledger>>);

#[derive(Debug, Default)]
struct Ledger {
    limit: usize,
    used: usize,
    /// By the hash of a group or of a member.
    held: HashMap<u64, usize>,
    refusals: u64,
    windows: Option<WindowBudgets>,
}

/// The budgets within which flow-control windows grow.
#[derive(Debug, Clone)]
pub struct WindowBudgets {
    /// For growth that ends with its transfer.
    pub transfers: MemoryBudget,
    /// For QUIC's receive windows, which idle connections keep.
    pub connections: MemoryBudget,
}

impl WindowBudgets {
    /// Two unused budgets of `limit` bytes each.
    pub fn new(limit: usize) -> Self {
        Self { transfers: MemoryBudget::new(limit), connections: MemoryBudget::new(limit) }
    }
}

/// A budget's figures.
#[derive(Debug, Clone, Copy)]
pub struct Usage {
    /// Reserved bytes.
    pub used: usize,
    /// The size of the budget.
    pub limit: usize,
    /// Reservations that were refused so far.
    pub refusals: u64,
}

impl MemoryBudget {
    /// An unused budget of `limit` bytes.
    pub fn new(limit: usize) -> Self {
        Self(Arc::new(Mutex::new(Ledger { limit, ..Ledger::default() })))
    }

    /// Lets the flow-control windows of this budget's members grow within `windows`. Those are separate, so that unused
    /// credit never causes the refusal of a request.
    #[must_use]
    pub fn with_windows(self, windows: WindowBudgets) -> Self {
        self.0.lock().windows = Some(windows);
        self
    }

    /// An empty reservation for a member of a group: a user of an app, or a connection of an address.
    pub fn account(&self, group: impl Hash, member: impl Hash) -> Reservation {
        let hasher = BuildHasherDefault::<DefaultHasher>::default();
        let group = hasher.hash_one(group);
        Reservation { budget: self.clone(), owner: [group, hasher.hash_one((group, member))], bytes: 0 }
    }

    /// The current figures.
    pub fn usage(&self) -> Usage {
        let Ledger { used, limit, refusals, .. } = *self.0.lock();
        Usage { used, limit, refusals }
    }
}

impl Ledger {
    /// A member may hold as much as its group could still add: alone, three eighths of the budget.
    fn allows(&self, owner: [u64; 2], bytes: usize) -> bool {
        let Some(free) = (self.limit - self.used).checked_sub(bytes) else { return false };
        let [group, member] = owner.map(|key| self.held.get(&key).unwrap_or(&0) + bytes);
        group + member * (GROUP_FACTOR + 1) <= free * GROUP_FACTOR
    }
}

/// Bytes of a budget, which return to it when this is dropped.
#[derive(Debug)]
pub struct Reservation {
    budget: MemoryBudget,
    owner: [u64; 2],
    bytes: usize,
}

impl Reservation {
    /// Reserves `bytes` more.
    ///
    /// # Errors
    /// `OVERLOADED`; the reservation is unchanged.
    pub fn grow(&mut self, bytes: usize) -> Result<(), Refusal> {
        if bytes == 0 {
            return Ok(());
        }
        let mut ledger = self.budget.0.lock();
        if !ledger.allows(self.owner, bytes) {
            ledger.refusals += 1;
            return Err(Reason::Overloaded.with("the caller's open requests hold its share of this node's memory"));
        }
        self.owner.iter().for_each(|key| *ledger.held.entry(*key).or_default() += bytes);
        ledger.used += bytes;
        self.bytes += bytes;
        Ok(())
    }

    /// Grows to at least `bytes`.
    ///
    /// # Errors
    /// As [`Self::grow`].
    pub fn grow_to(&mut self, bytes: usize) -> Result<(), Refusal> {
        self.grow(bytes.saturating_sub(self.bytes))
    }

    /// Grows to at least `bytes` if the owner could then take three times its holdings more. It is for memory that only adds speed.
    pub fn grow_to_if_spare(&mut self, bytes: usize) -> bool {
        let has_spare =
            |ledger: &Ledger| ledger.allows(self.owner, 3 * ledger.held.get(&self.owner[1]).unwrap_or(&0) + 4 * bytes);
        let is_allowed = bytes <= self.bytes || has_spare(&self.budget.0.lock());
        is_allowed && self.grow_to(bytes).is_ok()
    }

    /// Returns all reserved bytes.
    pub fn release(&mut self) {
        let bytes = std::mem::take(&mut self.bytes);
        if bytes == 0 {
            return;
        }
        let mut ledger = self.budget.0.lock();
        ledger.used -= bytes;
        for key in self.owner {
            match ledger.held.entry(key) {
                Entry::Occupied(held) if *held.get() == bytes => drop(held.remove()),
                entry => drop(entry.and_modify(|held| *held -= bytes)),
            }
        }
    }

    /// The hash that identifies the owner.
    pub(crate) fn member(&self) -> u64 {
        self.owner[1]
    }

    /// An empty reservation of the same owner.
    #[must_use]
    pub fn sibling(&self) -> Self {
        Self { budget: self.budget.clone(), owner: self.owner, bytes: 0 }
    }

    /// An empty reservation of the same owner in [`WindowBudgets::transfers`], if its windows may grow.
    pub(crate) fn for_window(&self) -> Option<Self> {
        let budget = self.budget.0.lock().windows.as_ref()?.transfers.clone();
        Some(Self { budget, owner: self.owner, bytes: 0 })
    }

    /// The same in [`WindowBudgets::connections`].
    pub(crate) fn for_connection_window(&self) -> Option<Self> {
        let budget = self.budget.0.lock().windows.as_ref()?.connections.clone();
        Some(Self { budget, owner: self.owner, bytes: 0 })
    }

    /// The same bytes, which keep this reservation until their last slice is dropped.
    pub fn attach(self, bytes: Bytes) -> Bytes {
        struct Charged {
            bytes: Bytes,
            _memory: Reservation,
        }
        impl AsRef<[u8]> for Charged {
            fn as_ref(&self) -> &[u8] {
                &self.bytes
            }
        }
        Bytes::from_owner(Charged { bytes, _memory: self })
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.release();
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const LIMIT: usize = 8_000;

    #[test]
    fn greedy_users_leave_memory_to_their_app_and_a_greedy_app_to_other_apps() {
        let budget = MemoryBudget::new(LIMIT);
        let greedy = |app: &str, user: usize| {
            let mut memory = budget.account(app, user);
            while memory.grow(1).is_ok() {}
            memory
        };
        let users: Vec<_> = (0..100).map(|user| greedy("greedy", user)).collect();
        assert_eq!([users[0].bytes, users[1].bytes], [LIMIT * 3 / 8, LIMIT * 3 / 16]);
        assert!(greedy("other", 0).bytes >= LIMIT / 4 * 3 / 8);
    }

    proptest! {
        #[test]
        fn the_limit_holds_and_all_bytes_return(steps in prop::collection::vec((0..12usize, 0..2_000usize), 0..100)) {
            let budget = MemoryBudget::new(LIMIT);
            let mut open: Vec<_> = (0..12).map(|index| budget.account(index % 2, index % 3)).collect();
            for (index, bytes) in steps {
                if open[index].grow(bytes).is_err() {
                    open[bytes % 12].release();
                }
                prop_assert_eq!(budget.usage().used, open.iter().map(|it| it.bytes).sum::<usize>());
                prop_assert!(budget.usage().used < LIMIT && open[index].grow(usize::MAX).is_err());
            }
            drop(open);
            prop_assert!(budget.usage().used == 0 && budget.0.lock().held.is_empty());
        }
    }
}
