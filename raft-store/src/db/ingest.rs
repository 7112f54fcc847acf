//! Writes sorted rows straight into table files, and adds or drops whole tables without copying their rows.

use std::{
    fs,
    path::Path,
    sync::{LazyLock, atomic::Ordering::Relaxed},
    thread,
    time::{Duration, Instant},
};

use rocksdb::{
    BottommostLevelCompaction, Cache, CompactOptions, DBCompressionType, IngestExternalFileOptions, LiveFile, Options,
    SstFileWriter,
};

use super::{Db, DbError};
use crate::{
    db::options,
    disk::{Disk, DiskFile},
    snapshot::{put_row, rows_of},
    space::space,
};

/// Tables get the filters, indexes and compression of the state's lowest level.
static TABLE_OPTIONS: LazyLock<Options> = LazyLock::new(|| options::state(false, &Cache::new_lru_cache(0), 0));
static ZSTD_TABLE_OPTIONS: LazyLock<Options> = LazyLock::new(|| {
    let mut options = TABLE_OPTIONS.clone();
    options.set_bottommost_compression_type(DBCompressionType::Zstd);
    options
});

/// An ingestion waits for a running compaction at this many files in level 0. At 20, RocksDB slows all writes.
const MAX_LEVEL_0_FILES: u64 = 12;
const COMPACTION_TIMEOUT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// A table file that is being written. On the simulated disk, it is the rows followed by their CRC32.
pub(crate) enum TableWriter {
    Rocks(SstFileWriter<'static>),
    Memory(DiskFile, Vec<u8>),
}

impl TableWriter {
    /// The path must not exist: it could be a link to a table of the database.
    pub(crate) fn create(db: &Db, disk: &Disk, path: &Path) -> Result<Self, DbError> {
        let Db::Rocks(rocks) = db else { return Ok(Self::Memory(disk.create(path)?, Vec::new())) };
        let options = if rocks.writes_zstd.load(Relaxed) { &ZSTD_TABLE_OPTIONS } else { &TABLE_OPTIONS };
        let writer = SstFileWriter::create(options);
        writer.open(path)?;
        Ok(Self::Rocks(writer))
    }

    /// Keys must ascend.
    pub(crate) fn put(&mut self, key: &[u8], value: &[u8]) -> Result<(), DbError> {
        match self {
            Self::Rocks(writer) => writer.put(key, value)?,
            Self::Memory(_, rows) => put_row(key, value, rows),
        }
        Ok(())
    }

    /// The size of the file so far.
    pub(crate) fn bytes(&self) -> u64 {
        match self {
            Self::Rocks(writer) => writer.file_size(),
            Self::Memory(_, rows) => rows.len() as u64,
        }
    }

    /// Completes and syncs a table that has at least one row, and returns its size.
    pub(crate) fn finish(mut self) -> Result<u64, DbError> {
        match &mut self {
            Self::Rocks(writer) => writer.finish()?,
            Self::Memory(file, rows) => {
                rows.extend(crc32fast::hash(rows).to_le_bytes());
                file.write_all(rows)?;
                file.sync_all()?;
            }
        }
        Ok(self.bytes())
    }
}

impl Db {
    /// Adds a table durably. The file keeps its name too, so that an interrupted installation can be repeated.
    pub(crate) fn ingest(&self, disk: &Disk, table: &Path) -> Result<(), DbError> {
        let Self::Rocks(rocks) = self else { return self.ingest_simulated(&disk.read(table)?) };
        let deadline = Instant::now() + COMPACTION_TIMEOUT;
        while self.property("rocksdb.num-files-at-level0") >= MAX_LEVEL_0_FILES
            && self.property("rocksdb.num-running-compactions") > 0
            && Instant::now() < deadline
        {
            thread::sleep(POLL_INTERVAL);
        }
        // RocksDB removes the name that it moves. Without hard links, it copies the file.
        let link = table.with_extension("link.rows");
        let _ = fs::remove_file(&link);
        let is_linked = fs::hard_link(table, &link).is_ok();
        let mut options = IngestExternalFileOptions::default();
        options.set_move_files(is_linked);
        Ok(rocks.db.ingest_external_file_opts(&options, vec![if is_linked { &link } else { table }])?)
    }

    fn ingest_simulated(&self, file: &[u8]) -> Result<(), DbError> {
        let intact = file.split_last_chunk().filter(|(rows, crc)| crc32fast::hash(rows) == u32::from_le_bytes(**crc));
        let (rows, _) = intact.ok_or_else(|| DbError::Corrupt("a staged table is damaged".into()))?;
        let mut batch = self.batch();
        for row in rows_of(rows) {
            let (key, value) = row.map_err(DbError::Corrupt)?;
            batch.put(key, value);
        }
        self.write(batch)?;
        self.flush_now()
    }

    /// Deletes the tables that lie wholly in `[from, end)`. This can uncover older versions of rows, so a deletion of
    /// the range must follow. Database snapshots would lose the rows too, so nothing happens while one is open that is
    /// older than `sequence`.
    pub(crate) fn drop_tables(&self, from: &[u8], end: &[u8], sequence: u64) -> Result<(), DbError> {
        let Self::Rocks(rocks) = self else { return Ok(()) };
        let oldest = self.property("rocksdb.oldest-snapshot-sequence");
        if oldest == 0 || oldest >= sequence {
            rocks.db.delete_file_in_range(from, end)?;
        }
        Ok(())
    }

    /// Compacts the remains of a deleted range away, if that writes less than the `incoming` tables have. They would
    /// otherwise land above the remains, and be rewritten on their way down.
    pub(crate) fn clear_range(&self, from: &[u8], end: &[u8], incoming: u64) -> Result<(), DbError> {
        let Self::Rocks(rocks) = self else { return Ok(()) };
        let files = rocks.db.live_files()?;
        // Files of level 0 span all shards, so their compaction includes the whole next level.
        let base_level = files.iter().map(|file| file.level).filter(|level| *level > 0).min().unwrap_or(0);
        let overlaps = |file: &LiveFile| file.start_key.as_deref() < Some(end) && file.end_key.as_deref() >= Some(from);
        let inputs = files.iter().filter(|file| file.level <= base_level || overlaps(file));
        let output = inputs.map(|file| file.size as u64).sum::<u64>().saturating_sub(self.size_of(from, end));
        if output <= incoming && space(rocks.db.path()).is_ok_and(|(free, _)| free / 2 > output) {
            let mut options = CompactOptions::default();
            options.set_exclusive_manual_compaction(false);
            options.set_bottommost_level_compaction(BottommostLevelCompaction::ForceOptimized);
            rocks.db.compact_range_opt(Some(from), Some(end), &options);
        }
        Ok(())
    }
}
