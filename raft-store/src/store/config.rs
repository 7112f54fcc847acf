//! The store's directory and its memory, log and checkpoint limits.

use std::{
    path::{Path, PathBuf},
    time::Duration,
};

/// Where and how much.
#[derive(Debug, Clone)]
pub struct StoreConfig {
    /// The data directory; made when missing.
    pub dir: PathBuf,
    /// Another directory for the log, usually on a faster volume.
    pub log_dir: Option<PathBuf>,
    /// Bytes of rows in memory, dirty and clean, of all shards.
    pub cache_bytes: usize,
    /// Disk space that stays free in addition to what the store needs for its own work, in bytes.
    pub min_free_bytes: u64,
    /// Bytes of rows in one table of a received snapshot. After a crash, a transfer repeats the last one.
    pub snapshot_table_bytes: usize,
    /// A shard is checkpointed after this much log, in bytes, or up to four times as much where it lies in many rows.
    pub checkpoint_log_bytes: u64,
    /// A shard with changes is checkpointed at the latest after this time.
    pub checkpoint_interval: Duration,
    /// No more log than this, in bytes and over all shards, waits for a checkpoint.
    pub undurable_log_bytes: u64,
    /// Bytes of log entries per shard that stay in memory for replication and apply.
    pub tail_bytes: usize,
    /// Bytes of log that a replica keeps below its checkpoint for slower ones; less where there are many shards
    /// ([`stentor_flow::limits::KEPT_LOG_BYTES`]).
    pub keep_log_bytes: u64,
    /// The most log that is kept for replicas that are absent or catching up, in bytes over all shards.
    pub catch_up_log_bytes: Option<u64>,
}

impl StoreConfig {
    /// The size of the tables that RocksDB writes itself.
    pub const SNAPSHOT_TABLE_BYTES: usize = 64 << 20;

    /// The log's directory, unless it is the data directory.
    pub(crate) fn log_volume(&self) -> Option<&Path> {
        self.log_dir.as_deref().filter(|dir| *dir != self.dir.as_path())
    }

    /// The part of the cache that is for dirty rows: from there on they are checkpointed early.
    pub(crate) fn dirty_bytes(&self) -> usize {
        self.cache_bytes / 4
    }

    /// The field of this name, or its default.
    pub(crate) fn catch_up_log_bytes(&self) -> u64 {
        self.catch_up_log_bytes.unwrap_or(self.keep_log_bytes.saturating_mul(64))
    }

    /// A memtable of the log instance, in bytes: half of the cache, and on top of it. What 16 busy shards keep of their logs
    /// fits into the largest.
    pub(crate) fn log_memtable_bytes(&self) -> usize {
        (self.cache_bytes / 2).clamp(32 << 20, 256 << 20)
    }

    /// The figures of the design under a directory.
    pub fn new(dir: impl Into<PathBuf>) -> Self {
        Self {
            dir: dir.into(),
            log_dir: None,
            cache_bytes: 512 << 20,
            min_free_bytes: 0,
            snapshot_table_bytes: Self::SNAPSHOT_TABLE_BYTES,
            checkpoint_log_bytes: 4 << 20,
            checkpoint_interval: Duration::from_secs(30),
            undurable_log_bytes: 256 << 20,
            tail_bytes: 4 << 20,
            keep_log_bytes: 64 << 20,
            catch_up_log_bytes: None,
        }
    }
}
