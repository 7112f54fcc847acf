//! When erased data is removed from a broker's files, and how fast. Removal is batched, since one compaction of a table
//! removes any number of deleted messages. The deadline wins over the I/O budget and over slower replicas.

/// The default of `erase_after_ms`.
pub const AFTER_MS: u64 = 30_000;
/// The default of `erase_bytes_per_s`.
pub const BYTES_PER_S: u64 = 16 << 20;
/// The deadline of clusters that were founded by 0.3.0 or later.
pub const NEW_CLUSTER_WITHIN_MS: u64 = 24 * 3_600_000;
/// The shortest deadline: the checkpoint after a deletion, and the compactions.
pub const MIN_WITHIN_MS: u64 = 90_000;
/// A store up to this size is cheap to compact, and is not batched.
pub const SMALL_STORE_BYTES: u64 = 64 << 20;

/// The deadline of a broker. Without `erase_within`, only a new cluster that leaves `erase_after_ms` alone gets the long one.
pub fn deadline_ms(within_ms: Option<u64>, (after_ms, checkpoint_ms): (u64, u64), is_new_cluster: bool) -> u64 {
    within_ms.unwrap_or(match is_new_cluster && after_ms == AFTER_MS {
        true => NEW_CLUSTER_WITHIN_MS,
        false => after_ms.saturating_add(work_ms(checkpoint_ms)),
    })
}

/// The part of a deadline that is for the checkpoint and the compactions.
fn work_ms(checkpoint_ms: u64) -> u64 {
    checkpoint_ms.saturating_add(60_000).max(MIN_WITHIN_MS)
}

/// The settings and circumstances of one broker. An age counts from the checkpoint after a deletion.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Policy {
    /// How long the log is kept for slower replicas at least.
    pub after_ms: u64,
    /// The deadline, from the deletion.
    pub within_ms: u64,
    /// The longest time from a deletion to its checkpoint.
    pub checkpoint_ms: u64,
    /// The I/O budget.
    pub bytes_per_s: u64,
    /// Whether another replica needs log that a batch would purge.
    pub is_replica_behind: bool,
}

impl Policy {
    /// The policy of a store that should not wait for a batch: a small one, or one that needs the space.
    #[must_use]
    pub fn unbatched(self) -> Self {
        Self { within_ms: self.within_ms.min(self.after_ms.saturating_add(work_ms(self.checkpoint_ms))), ..self }
    }

    /// The policy for a store of this size.
    #[must_use]
    pub fn for_store(self, store_bytes: u64) -> Self {
        if store_bytes <= SMALL_STORE_BYTES { self.unbatched() } else { self }
    }

    /// The bytes that batches write per day if deletions never stop and touch every table.
    pub fn daily_rewrite_bytes(&self, store_bytes: u64) -> u64 {
        let period_ms = self.for_store(store_bytes).start_age_ms().max(self.interval_ms());
        u64::try_from(u128::from(store_bytes) * 86_400_000 / u128::from(period_ms)).unwrap_or(u64::MAX)
    }

    /// The shortest deadline at which a batch rewrites the whole store within the I/O budget. A batch starts at half of
    /// the deadline, or at `after_ms` if that is later, and ends at nine tenths.
    pub fn affordable_within_ms(&self, store_bytes: u64) -> u64 {
        let batch_ms = u128::from(store_bytes) * 1_000 / u128::from(self.bytes_per_s.max(1));
        let from_checkpoint_ms = (batch_ms * 5 / 2).max((batch_ms + u128::from(self.after_ms)) * 10 / 9);
        match store_bytes <= SMALL_STORE_BYTES {
            true => MIN_WITHIN_MS,
            false => u64::try_from(from_checkpoint_ms + u128::from(self.checkpoint_ms))
                .unwrap_or(u64::MAX)
                .max(MIN_WITHIN_MS),
        }
    }

    /// Whether replaced drafts, profiles and status texts count as erased data. Drafts change all the time in all tables,
    /// so a large store that does not batch would rewrite itself without end.
    pub fn covers_replaced(&self, store_bytes: u64) -> bool {
        store_bytes <= SMALL_STORE_BYTES || self.unbatched() != *self
    }

    /// The age from which a shard's erased data joins a batch.
    pub fn min_age_ms(&self) -> u64 {
        self.after_ms.min(self.latest_start_ms())
    }

    /// The age of the oldest erased data at which a batch starts: near half of the deadline, or near two thirds while a
    /// replica is behind.
    pub fn start_age_ms(&self) -> u64 {
        let latest_ms = self.latest_start_ms();
        let share_ms = if self.is_replica_behind { latest_ms / 3 * 2 } else { latest_ms / 2 };
        share_ms.max(self.min_age_ms())
    }

    /// The shortest time between the starts of two batches.
    pub fn interval_ms(&self) -> u64 {
        self.after_ms.clamp(1_000, 15_000)
    }

    /// The pause after a compaction that wrote `written` bytes in `took_ms`, when about `remaining` bytes are still to be
    /// written and the batch is `age_ms` old. It keeps the budget, unless the batch would then miss its deadline.
    pub fn pause_ms(&self, age_ms: u64, (written, took_ms): (u64, u64), remaining: u64) -> u64 {
        let budget_ms = written.saturating_mul(1_000) / self.bytes_per_s.max(1);
        // A tenth is kept in reserve, since `remaining` is an estimate.
        let left_ms = (self.within_ms.saturating_sub(self.checkpoint_ms) / 10 * 9).saturating_sub(age_ms);
        let share_ms = u128::from(left_ms) * u128::from(written) / u128::from(written.saturating_add(remaining).max(1));
        budget_ms.min(u64::try_from(share_ms).unwrap_or(u64::MAX).saturating_sub(took_ms))
    }

    fn latest_start_ms(&self) -> u64 {
        self.within_ms.saturating_sub(work_ms(self.checkpoint_ms))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const MINUTE_MS: u64 = 60_000;
    const TABLE: u64 = 64 << 20;

    fn policy(within_ms: u64) -> Policy {
        let (after_ms, bytes_per_s) = (AFTER_MS, BYTES_PER_S);
        Policy { after_ms, within_ms, checkpoint_ms: 30_000, bytes_per_s, is_replica_behind: false }
    }

    /// The age at which a batch of so many tables ends, if each takes 1 s.
    fn end_ms(policy: Policy, tables: u64) -> u64 {
        (0..tables).rev().fold(policy.start_age_ms(), |age_ms, left| {
            let pause_ms = if left == 0 { 0 } else { policy.pause_ms(age_ms + 1_000, (TABLE, 1_000), left * TABLE) };
            age_ms + 1_000 + pause_ms
        })
    }

    #[test]
    fn only_a_new_cluster_gets_the_long_deadline_by_default() {
        assert_eq!(deadline_ms(None, (AFTER_MS, 30_000), true), 24 * 60 * MINUTE_MS);
        assert_eq!(deadline_ms(None, (AFTER_MS, 30_000), false), 2 * MINUTE_MS);
        assert_eq!(deadline_ms(Some(10 * MINUTE_MS), (AFTER_MS, 30_000), false), 10 * MINUTE_MS);
    }

    #[test]
    fn erase_after_ms_alone_is_the_start_of_a_batch() {
        for (after_ms, is_new) in [(0, true), (AFTER_MS, false), (10 * MINUTE_MS, true), (10 * MINUTE_MS, false)] {
            let policy =
                Policy { after_ms, is_replica_behind: true, ..policy(deadline_ms(None, (after_ms, 30_000), is_new)) };
            assert_eq!((policy.min_age_ms(), policy.start_age_ms()), (after_ms, after_ms));
        }
    }

    #[test]
    fn a_replica_that_is_behind_delays_a_batch_but_the_deadline_wins() {
        let ten = policy(10 * MINUTE_MS);
        assert_eq!((ten.start_age_ms(), Policy { is_replica_behind: true, ..ten }.start_age_ms()), (255_000, 340_000));
        assert_eq!(Policy { after_ms: 60 * MINUTE_MS, ..ten }.start_age_ms(), 510_000);
        assert_eq!(Policy { checkpoint_ms: 5 * MINUTE_MS, is_replica_behind: true, ..ten }.start_age_ms(), 160_000);
    }

    #[test]
    fn a_small_store_does_not_wait_for_a_batch() {
        assert_eq!(policy(NEW_CLUSTER_WITHIN_MS).unbatched(), policy(2 * MINUTE_MS));
    }

    #[test]
    fn the_budget_is_kept_while_the_deadline_allows() {
        assert_eq!(policy(NEW_CLUSTER_WITHIN_MS).pause_ms(12 * 60 * MINUTE_MS, (TABLE, 1_000), 1_000 * TABLE), 4_000);
        assert_eq!(policy(2 * MINUTE_MS).pause_ms(2 * MINUTE_MS, (TABLE, 1_000), TABLE), 0);
    }

    #[test]
    fn four_terabytes_need_a_week() {
        let (day_ms, bytes) = (NEW_CLUSTER_WITHIN_MS, 4_000_000_000_000);
        assert_eq!([1, 28].map(|days| policy(days * day_ms).daily_rewrite_bytes(bytes) / 1_000_000_000), [8_008, 285]);
        let within_ms = policy(day_ms).affordable_within_ms(bytes);
        assert_eq!(within_ms.div_ceil(day_ms), 7);
        let pause_ms = |policy: Policy| policy.pause_ms(policy.start_age_ms(), (TABLE, 0), bytes - TABLE);
        assert!(pause_ms(policy(within_ms)) == 4_000 && pause_ms(policy(within_ms / 100 * 99)) < 4_000);
    }

    proptest! {
        #[test]
        fn pauses_never_cause_a_missed_deadline(minutes in 2..2_000u64, tables in 1..3_000u64, is_replica_behind: bool) {
            let policy = Policy { is_replica_behind, ..policy(minutes * MINUTE_MS) };
            let without_pauses_ms = policy.start_age_ms() + tables * 1_000;
            prop_assert!(end_ms(policy, tables) <= without_pauses_ms.max(policy.within_ms - policy.checkpoint_ms));
        }
    }
}
