//! One file system of a store: its measurement, its reserve, and the compactions of the databases on it.

use std::path::{Path, PathBuf};

use stentor_control::space::{Budget, Measured};

use super::{TIGHT_START_BYTES, reserve::Reserve, space};
use crate::{db::Db, disk::Disk};

pub(super) struct Volume {
    dir: PathBuf,
    /// The simulated disk has none.
    reserve: Option<Reserve>,
    last: Measured,
    was_low: bool,
    /// `None` until it has been set.
    is_paused: Option<bool>,
}

impl Volume {
    pub(super) fn open(disk: &Disk, dir: &Path, min_free: u64) -> Self {
        let reserve = matches!(disk, Disk::Real).then(|| Reserve::open(dir));
        // A recovery does not free this much, so `fit_options` has paused nothing.
        let has_plenty = reserve.is_some() && space(dir).is_ok_and(|(free, _)| free > 4 * TIGHT_START_BYTES);
        let last = Measured { min_free, ..Measured::default() };
        Self { dir: dir.to_path_buf(), reserve, last, was_low: false, is_paused: has_plenty.then_some(false) }
    }

    /// The budget for these databases, which have still to take `pending` bytes. `None` if the disk does not report its space.
    pub(super) fn measure(&mut self, disk: &Disk, databases: &[&Db], pending: u64) -> Option<Budget> {
        self.reserve.iter_mut().for_each(Reserve::recount);
        let (free, total) = match disk {
            Disk::Real => space(&self.dir).ok()?,
            Disk::Memory(life) => life.with(|platter, _| Ok(platter.space)).ok()??,
        };
        self.last = Measured {
            free,
            total,
            reserve: self.reserved(),
            unflushed: pending + databases.iter().map(|db| db.memtable_bytes()).sum::<u64>(),
            tables: databases.iter().map(|db| db.table_bytes().unwrap_or(0)).sum(),
            min_free: self.last.min_free,
        };
        let budget = Budget::of(&self.last, self.was_low);
        self.was_low = budget.is_low();
        Some(budget)
    }

    /// Resizes the reserve, and pauses or resumes compactions. That can fail on a full disk; the next call retries it.
    pub(super) fn apply(&mut self, budget: &Budget, databases: &[&Db], may_grow_reserve: bool) {
        if let Some(reserve) = self.reserve.as_mut().filter(|it| may_grow_reserve || budget.reserve < it.bytes()) {
            reserve.resize(budget.reserve);
        }
        let pause = !budget.may_compact;
        if self.is_paused != Some(pause) {
            let failures = databases.iter().filter(|db| db.pause_compactions(pause).is_err()).count();
            self.is_paused = (failures == 0).then_some(pause);
        }
    }

    pub(super) fn reserved(&self) -> u64 {
        self.reserve.as_ref().map_or(0, Reserve::bytes)
    }

    /// The free bytes at the last measurement, with the present reserve.
    pub(super) fn free(&self) -> u64 {
        (self.last.free + self.last.reserve).saturating_sub(self.reserved())
    }

    pub(super) fn total(&self) -> u64 {
        self.last.total
    }
}
