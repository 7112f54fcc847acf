//! The disk space that a database uses and still needs, and the options that limit it.

use std::sync::atomic::Ordering::Relaxed;

use super::{Db, DbError, Rocks};
use crate::db::options;

impl Db {
    /// An integer property of RocksDB; 0 on the simulated disk.
    pub(super) fn property(&self, name: &str) -> u64 {
        let Self::Rocks(rocks) = self else { return 0 };
        rocks.db.property_int_value(name).ok().flatten().unwrap_or(0)
    }

    /// What the next flush writes at most.
    pub(crate) fn memtable_bytes(&self) -> u64 {
        self.property("rocksdb.cur-size-all-mem-tables")
    }

    /// The estimated bytes of `[from, end)` in tables, including versions that no compaction has removed yet.
    pub(crate) fn size_of(&self, from: &[u8], end: &[u8]) -> u64 {
        match self {
            Self::Rocks(rocks) => rocks.db.get_approximate_sizes(&[rocksdb::Range::new(from, end)]).iter().sum(),
            Self::Memory(db) => db.view().map_or(0, |view| view.size_of(from, end)),
        }
    }

    /// Pauses or resumes automatic compactions. Writes do not stall while they are paused.
    pub(crate) fn pause_compactions(&self, pause: bool) -> Result<(), DbError> {
        self.set_option("disable_auto_compactions", &pause.to_string())
    }

    /// Changes the size of the memtable, and thereby what the next WAL file preallocates.
    pub(crate) fn resize_memtable(&self, bytes: u64) -> Result<(), DbError> {
        self.set_option("write_buffer_size", &bytes.to_string())
    }

    /// Fits the block cache to the size of the tables.
    pub(crate) fn resize_block_cache(&self, table_bytes: u64, max_cache_bytes: usize) {
        if let Self::Rocks(Rocks { block_cache: Some(cache), .. }) = self {
            cache.clone().set_capacity(options::block_cache_bytes(table_bytes, max_cache_bytes));
        }
    }

    /// Compresses new tables of the last level with zstd, until the database is closed. Blocks on the disk.
    pub(crate) fn enable_zstd(&self) -> Result<(), DbError> {
        let Self::Rocks(rocks) = self else { return Ok(()) };
        rocks.db.set_options(&options::ZSTD)?;
        rocks.writes_zstd.store(true, Relaxed);
        Ok(())
    }

    pub(crate) fn set_option(&self, name: &str, value: &str) -> Result<(), DbError> {
        let Self::Rocks(rocks) = self else { return Ok(()) };
        Ok(rocks.db.set_options(&[(name, value)])?)
    }
}
