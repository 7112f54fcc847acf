//! The disk space that a database uses and still needs, and the options that limit it.

use super::{Db, DbError};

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

    fn set_option(&self, name: &str, value: &str) -> Result<(), DbError> {
        let Self::Rocks(rocks) = self else { return Ok(()) };
        Ok(rocks.db.set_options(&[(name, value)])?)
    }
}
