//! Divides a broker's free disk space between new data, the databases' own work and a reserve for the next start.
//! While space is low, a broker refuses the commands that `command::adds_data` names.

/// The reserve grows and shrinks in steps of this size.
pub const RESERVE_STEP_BYTES: u64 = 4 << 20;
/// Allowance for manifests, votes, deletions and other small writes.
const SLACK_BYTES: u64 = 8 << 20;
/// The output of a large compaction, which exists beside its input until it ends.
const COMPACTION_BYTES: u64 = 1 << 30;
/// The reserve is larger only if deletions and a start need more.
const MAX_RESERVE_BYTES: u64 = 1 << 30;
/// The margin covers writes in flight until all leaders know that a broker is low: 1/64 of the disk, within these bounds.
const MARGIN_BYTES: (u64, u64) = (4 << 20, 512 << 20);
const MIN_LOG_MEMTABLE_BYTES: u64 = 4 << 20;

/// A measurement of a data directory, in bytes.
#[derive(Debug, Clone, Copy, Default)]
pub struct Measured {
    /// Free on the file system.
    pub free: u64,
    /// The size of the file system.
    pub total: u64,
    /// Allocated to the reserve.
    pub reserve: u64,
    /// Accepted, and still to be written to tables.
    pub unflushed: u64,
    /// The tables of both databases.
    pub tables: u64,
    /// What the operator wants to stay free in addition.
    pub min_free: u64,
}

/// What follows from a measurement, in bytes.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Budget {
    /// The size that the reserve should have.
    pub reserve: u64,
    /// How much the stored data may grow. If negative, new data is refused until this much is freed.
    pub spare: i64,
    /// How much can be written before a flush might fail, when all but the start's part of the reserve is released.
    pub writable: u64,
    /// Whether a compaction has enough space.
    pub may_compact: bool,
}

impl Budget {
    /// Computes the budget. A disk that `was_low` needs one more margin to recover, so that the state does not flap.
    pub fn of(disk: &Measured, was_low: bool) -> Self {
        let available = disk.free.saturating_add(disk.reserve);
        // A start flushes what the log has.
        let start = (disk.unflushed + SLACK_BYTES).next_multiple_of(RESERVE_STEP_BYTES);
        let compaction = (disk.tables + disk.unflushed).min(COMPACTION_BYTES);
        let work = disk.unflushed + compaction + SLACK_BYTES;
        let margin = (disk.total / 64).clamp(MARGIN_BYTES.0, MARGIN_BYTES.1);

        let wanted = (start + work).min(MAX_RESERVE_BYTES).max(2 * start).next_multiple_of(RESERVE_STEP_BYTES);
        // `unflushed` changes all the time, and the files should not.
        let wanted = disk.reserve.clamp(wanted, 2 * wanted);
        // A running broker never releases the start's part: whatever has filled the disk might take it too.
        let kept = start.min(disk.reserve.max(available / 2));
        // A second part of that size is for deletions. It is released last, when a flush would not fit without it.
        let held = (2 * start).min(available.saturating_sub(start)).max(kept);
        let reserve = wanted.min(available.saturating_sub(work + margin).max(held));
        let reserve = reserve - reserve % RESERVE_STEP_BYTES;

        let needed = (2 * start + work + margin * (1 + u64::from(was_low))).saturating_add(disk.min_free);
        let signed = |bytes: u64| i64::try_from(bytes).unwrap_or(i64::MAX);
        let spare = match available.checked_sub(needed) {
            // In a small store, each new byte needs a second one for its compaction.
            Some(left) => signed(left - (left / 2).min(COMPACTION_BYTES - compaction)),
            None => -signed(needed - available),
        };
        Self {
            reserve,
            spare,
            writable: available.saturating_sub(kept.min(reserve) + disk.unflushed),
            may_compact: available - reserve >= disk.unflushed + compaction,
        }
    }

    /// Whether new data is refused.
    pub fn is_low(&self) -> bool {
        self.spare < 0
    }

    /// The next size of the log's memtable. RocksDB preallocates as much for each WAL file, which must not take the
    /// last free space.
    pub fn log_memtable(&self, current: u64, configured: u64) -> u64 {
        let fits = (self.spare.max(0).unsigned_abs() / 4).max(MIN_LOG_MEMTABLE_BYTES);
        if current > fits {
            1 << fits.ilog2()
        } else if fits >= 4 * current {
            (2 * current).min(configured)
        } else {
            current
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const MIB: u64 = 1 << 20;

    fn disk(free: u64, reserve: u64) -> Measured {
        Measured { free, total: 100 << 30, reserve, unflushed: 100 * MIB, tables: 50 << 30, min_free: 0 }
    }

    #[test]
    fn a_low_disk_recovers_only_after_one_more_margin() {
        // 108 each for a start and for deletions, 1,132 for flushes and a compaction, and a margin of 512.
        let is_low = |free, was_low| Budget::of(&disk(free * MIB, 0), was_low).is_low();
        assert_eq!([is_low(1_860, false), is_low(1_859, false)], [false, true]);
        assert_eq!([is_low(2_371, true), is_low(2_372, true)], [true, false]);
        assert!(Budget::of(&Measured { min_free: u64::MAX, ..disk(40 << 30, 0) }, false).is_low());
    }

    #[test]
    fn a_disk_that_another_program_fills_gets_all_of_the_reserve_but_the_part_for_a_start() {
        let reserve = Budget::of(&disk(40 << 30, 0), false).reserve;
        assert_eq!(reserve, 1_024 * MIB);
        let filled = Budget::of(&disk(0, reserve), false);
        assert_eq!((filled.reserve, filled.writable, filled.may_compact), (216 * MIB, 816 * MIB, false));
        let again = Budget::of(&disk(0, filled.reserve), true);
        assert_eq!((again.reserve, again.writable), (108 * MIB, 8 * MIB));
        let last = Budget::of(&disk(0, again.reserve), true);
        assert_eq!((last.reserve, last.writable), (108 * MIB, 0));
    }

    #[test]
    fn deletions_fit_when_another_program_takes_the_rest_of_a_low_disk() {
        let low = Budget::of(&disk(1_700 * MIB, 0), false);
        assert!(low.is_low() && low.may_compact);
        assert_eq!(Budget::of(&disk(0, low.reserve), true).writable, SLACK_BYTES);
    }

    #[test]
    fn a_small_disk_takes_data() {
        let small = Measured { free: 64 * MIB, total: 64 * MIB, ..Measured::default() };
        let budget = Budget::of(&small, false);
        assert_eq!((budget.reserve, budget.spare), (16 * MIB, 18 << 20));
        assert_eq!(budget.log_memtable(256 * MIB, 256 * MIB), 4 * MIB);
        let enlarged = Budget::of(&disk(40 << 30, 0), true);
        assert_eq!((0..9).fold(4 * MIB, |now, _| enlarged.log_memtable(now, 200 * MIB)), 200 * MIB);
    }

    proptest! {
        #[test]
        fn a_disk_that_takes_data_can_flush_compact_and_start(
            [free, steps, unflushed, tables] in [0..6_000u64, 0..400, 0..700, 0..3_000],
            was_low: bool,
        ) {
            let (free, reserve) = (free * MIB, steps * RESERVE_STEP_BYTES);
            let disk = Measured { unflushed: unflushed * MIB, tables: tables * MIB, ..disk(free, reserve) };
            let budget = Budget::of(&disk, was_low);
            prop_assert!(budget.reserve <= free + reserve);
            if !budget.is_low() {
                prop_assert!(budget.may_compact && budget.reserve >= disk.unflushed + SLACK_BYTES);
                let spare = budget.spare.unsigned_abs();
                let left = free + reserve - spare;
                let grown = Measured { free: left, reserve: 0, tables: disk.tables + spare.saturating_sub(1), ..disk };
                prop_assert!(!Budget::of(&grown, false).is_low(), "`spare` does not fit");
            }
            let resized = Measured { free: free + reserve - budget.reserve, reserve: budget.reserve, ..disk };
            let again = Budget::of(&resized, was_low);
            prop_assert_eq!((again.reserve, again.spare), (budget.reserve, budget.spare));
        }
    }
}
