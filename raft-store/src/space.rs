//! Measures the store's disks, and keeps the databases, the reserve and incoming snapshots within the budget
//! that `stentor_control::space` derives for each.

mod reclaim;
mod reserve;
mod volume;

use std::{
    collections::BTreeMap,
    io,
    os::unix::fs::MetadataExt,
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
};

use parking_lot::Mutex;
use rocksdb::Options;
use stentor_control::space::Budget;
use stentor_proto::ids::ShardId;

use self::{reclaim::Remains, reserve::Reserve, volume::Volume};
use crate::{
    db::Db,
    disk::Disk,
    log::wal::WalStats,
    shard::{Undurable, key_range},
    store::{Store, StoreConfig, StoreError},
};

/// With less free space, a start releases the reserve and preallocates nothing: it may flush two log memtables of 256 MiB.
const TIGHT_START_BYTES: u64 = 1 << 30;
/// Between two measurements, each byte of log counts this many times: for the WAL, the log's tables and the state's.
const WRITE_AMPLIFICATION: u64 = 4;

/// Bytes that this process may still write there, and bytes in all.
///
/// # Errors
/// The directory is not there, or the system does not tell.
pub fn space(dir: &Path) -> io::Result<(u64, u64)> {
    let system = rustix::fs::statvfs(dir)?;
    let bytes = |blocks: u64| blocks.saturating_mul(system.f_frsize);
    Ok((bytes(system.f_bavail), bytes(system.f_blocks)))
}

fn is_tight(dir: &Path) -> bool {
    space(dir).is_ok_and(|(free, _)| free < TIGHT_START_BYTES)
}

/// Releases the reserve if the recovery of the databases may need it.
pub(crate) fn prepare_start(disk: &Disk, dir: &Path) {
    if matches!(disk, Disk::Real) && is_tight(dir) {
        Reserve::release(dir);
    }
}

/// The options for opening a database in `dir`. A preallocation that fails can keep all remaining blocks, and a
/// compaction must wait for the first measurement.
pub(crate) fn fit_options(mut options: Options, dir: &Path) -> Result<Options, rocksdb::Error> {
    if !is_tight(dir) {
        return Ok(options);
    }
    options.get_options_from_string("allow_fallocate=false;disable_auto_compactions=true")
}

/// The last measurement of the data directory's disk, in bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DiskSpace {
    /// Free on the file system.
    pub free: u64,
    /// The size of the file system.
    pub total: u64,
    /// Allocated to the reserve, and therefore not free.
    pub reserve: u64,
    /// How much the stored data may grow. If negative, new data is refused until this much is freed.
    pub spare: i64,
    /// The same for the log's disk. While it is negative, so is `spare`.
    pub log_spare: i64,
    /// Whether there is space for a compaction. Automatic ones are paused otherwise.
    pub may_compact: bool,
}

/// The disk space of one store.
pub(crate) struct Space {
    disk: Disk,
    configured_memtable: u64,
    log_db: Arc<Db>,
    wal: Arc<WalStats>,
    pub(crate) undurable: Arc<Undurable>,
    /// The counts of WAL bytes from which space is low, and exhausted. A burst cannot outrun the next measurement.
    low_at: AtomicU64,
    exhausted_at: AtomicU64,
    last: Mutex<Option<DiskSpace>>,
    /// What incoming snapshots have still to write.
    claims: Mutex<BTreeMap<ShardId, u64>>,
    /// What they have written.
    staged: Mutex<BTreeMap<ShardId, u64>>,
    /// Removed replicas whose tables wait for a compaction.
    remains: Mutex<BTreeMap<ShardId, Remains>>,
    /// Locked during I/O.
    settings: Mutex<Settings>,
}

struct Settings {
    data: Volume,
    /// Only if the log is on another file system.
    log: Option<Volume>,
    log_memtable: u64,
}

impl Space {
    pub(crate) fn open(
        disk: &Disk,
        config: &StoreConfig,
        (log_db, state_db): (&Arc<Db>, &Db),
        wal: Arc<WalStats>,
    ) -> Self {
        let log_memtable = config.log_memtable_bytes() as u64;
        let device = |dir: &Path| dir.metadata().ok().map(|it| it.dev());
        let log_dir =
            config.log_volume().filter(|dir| matches!(disk, Disk::Real) && device(dir) != device(&config.dir));
        let data = Volume::open(disk, &config.dir, config.min_free_bytes);
        let log = log_dir.map(|dir| Volume::open(disk, dir, 0));
        let space = Self {
            disk: disk.clone(),
            configured_memtable: log_memtable,
            log_db: log_db.clone(),
            wal,
            undurable: Arc::default(),
            low_at: AtomicU64::new(u64::MAX),
            exhausted_at: AtomicU64::new(u64::MAX),
            last: Mutex::default(),
            claims: Mutex::default(),
            staged: Mutex::default(),
            remains: Mutex::default(),
            settings: Mutex::new(Settings { data, log, log_memtable }),
        };
        space.measure(state_db, false);
        space
    }

    /// Measures the disks and applies their budgets. Returns that of the data directory; `None` if a disk does not report
    /// its space. Blocks on the disks.
    fn measure(&self, state_db: &Db, may_grow_reserve: bool) -> Option<Budget> {
        let mut settings = self.settings.lock();
        let (written, undurable) = (self.wal.bytes.load(Relaxed), self.undurable.log.load(Relaxed));
        let both = [state_db, &*self.log_db];
        let (on_data, on_log) = both.split_at(if settings.log.is_some() { 1 } else { 2 });
        let data = settings.data.measure(&self.disk, on_data, undurable)?;
        let log = match &mut settings.log {
            Some(volume) => volume.measure(&self.disk, on_log, 0)?,
            None => data,
        };
        let spare = data.spare.min(log.spare);
        let allowance = |bytes: u64| written.saturating_add(bytes / WRITE_AMPLIFICATION);
        self.low_at.store(u64::try_from(spare).map_or(0, |spare| allowance(spare) + 1), Relaxed);
        self.exhausted_at.store(allowance(data.writable.min(log.writable)), Relaxed);
        settings.data.apply(&data, on_data, may_grow_reserve);
        settings.log.iter_mut().for_each(|volume| volume.apply(&log, on_log, may_grow_reserve));
        let memtable = log.log_memtable(settings.log_memtable, self.configured_memtable);
        if memtable != settings.log_memtable && self.log_db.resize_memtable(memtable).is_ok() {
            settings.log_memtable = memtable;
        }
        *self.last.lock() = Some(DiskSpace {
            free: settings.data.free(),
            total: settings.data.total(),
            reserve: settings.data.reserved(),
            // The log does not grow with the data, so a small volume for it limits no placement.
            spare: if log.is_low() { spare } else { data.spare },
            log_spare: log.spare,
            may_compact: data.may_compact && log.may_compact,
        });
        Some(data)
    }

    /// Sets space aside for the rest of a snapshot. A new replica must not make the disk low. One that `replaces`
    /// another may, since the old one's space is freed afterwards. Blocks on the disk.
    pub(crate) fn claim(&self, state_db: &Db, shard: ShardId, needed: u64, replaces: bool) -> Result<(), StoreError> {
        let Some(budget) = self.measure(state_db, false) else { return Ok(()) };
        let mut claims = self.claims.lock();
        claims.remove(&shard);
        let room = if replaces { budget.writable } else { budget.spare.max(0).unsigned_abs() };
        let room = claims.values().fold(room, |room, claimed| room.saturating_sub(*claimed));
        if needed >= room {
            if replaces {
                tracing::warn!(
                    event = "snapshot_refused",
                    %shard,
                    "a replica cannot catch up: its snapshot does not fit on the disk beside the old data; \
                     free disk space, or see StentorDiskFull in the runbook"
                );
            }
            return Err(StoreError::NoSpace { shard, needed, room });
        }
        claims.insert(shard, needed);
        Ok(())
    }

    /// Records how much an incoming snapshot has written, until it is released.
    pub(crate) fn note_staged(&self, shard: ShardId, bytes: u64) {
        self.staged.lock().insert(shard, bytes);
    }

    pub(crate) fn release(&self, shard: ShardId) {
        self.claims.lock().remove(&shard);
        self.staged.lock().remove(&shard);
    }
}

impl Store {
    /// Whether new data must be refused (`DISK_FULL`). It only loads two atomics.
    pub fn is_low_on_space(&self) -> bool {
        let space = &self.parts.space;
        space.wal.bytes.load(Relaxed) >= space.low_at.load(Relaxed)
    }

    /// Whether the disk can take log entries of this size. Deletions and other small commands fit long after it is low.
    pub fn has_space_for_entries(&self, bytes: usize) -> bool {
        let space = &self.parts.space;
        let written = space.wal.bytes.load(Relaxed);
        written + bytes as u64 <= space.exhausted_at.load(Relaxed)
    }

    /// The bytes of all entries that were written to the log since the store was opened.
    pub fn log_written_bytes(&self) -> u64 {
        self.parts.space.wal.bytes.load(Relaxed)
    }

    /// The last measurement; `None` if the disk does not report its space.
    pub fn disk_space(&self) -> Option<DiskSpace> {
        *self.parts.space.last.lock()
    }

    /// Measures the disk, resizes the reserve and removes abandoned snapshots. Call it at least once a second.
    ///
    /// # Errors
    /// The store has failed or is closed.
    pub async fn check_space(&self) -> Result<(), StoreError> {
        self.parts.check()?;
        let parts = self.parts.clone();
        let work = move || {
            let budget = parts.space.measure(&parts.state_db, true);
            parts.staging.expire(&parts, budget.is_some_and(|budget| !budget.may_compact))
        };
        self.parts.disk.exec().run(work).await.map_err(|_| StoreError::Closed)?
    }

    /// The bytes on disk of the snapshots that are being received.
    pub fn staged_bytes(&self) -> u64 {
        self.parts.space.staged.lock().values().sum()
    }

    /// The estimated size on disk of each range of slots; empty if the store is closed.
    pub async fn slot_sizes(&self, ranges: Vec<std::ops::Range<u16>>) -> Vec<u64> {
        let db = self.parts.state_db.clone();
        let work = move || ranges.iter().map(key_range).map(|(from, end)| db.size_of(&from, &end)).collect();
        self.parts.disk.exec().run(work).await.unwrap_or_default()
    }

    /// The estimated size on disk of each replica that has applied anything.
    pub async fn replica_sizes(&self) -> BTreeMap<ShardId, u64> {
        let with_data = self.cores().into_iter().filter(|core| core.applied.borrow().is_some());
        let ranges: Vec<_> = with_data.map(|core| (core.shard, key_range(&core.slots()))).collect();
        let db = self.parts.state_db.clone();
        let work = move || ranges.iter().map(|(shard, (from, end))| (*shard, db.size_of(from, end))).collect();
        self.parts.disk.exec().run(work).await.unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_directory_has_no_more_room_than_its_file_system() {
        let dir = tempfile::tempdir().unwrap();
        let (free, all) = space(dir.path()).unwrap();
        assert!(free <= all && all > 0);
        assert!(space(&dir.path().join("nothing")).is_err());
    }
}
