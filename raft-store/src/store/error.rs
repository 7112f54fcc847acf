//! Why a data directory cannot be opened, or the store refuses a call.

use std::{io, ops::Range, path::PathBuf};

use stentor_proto::ids::ShardId;
use thiserror::Error;

use super::Identity;

/// What to do with a damaged directory, for people.
pub const REBUILD: &str =
    "put the directory aside and start again: it joins empty, and gets its replicas from the others";

/// Why a directory cannot be opened. Nothing in it was changed.
#[derive(Debug, Error)]
pub enum OpenError {
    /// Another process has it open.
    #[error("{0} is in use by another process")]
    InUse(PathBuf),
    /// Written by a newer version of Stentor.
    #[error("{dir} has format {found}; this version knows formats up to {known}")]
    NewerFormat {
        /// The directory.
        dir: PathBuf,
        /// What it says.
        found: u32,
        /// What this build knows.
        known: u32,
    },
    /// Bytes on disk are not what was written: the disk is at fault. The broker's replicas must come back empty, under
    /// a new incarnation, from their peers.
    #[error("DAMAGED: {dir}: {what}; {REBUILD}")]
    Corrupt {
        /// The directory.
        dir: PathBuf,
        /// What does not fit.
        what: String,
    },
    /// The data directory and the log's directory do not belong together.
    #[error(
        "WRONG_LOG_DIR: {dir}: {what}; check `data_dir`, `log_dir` and their mounts. If one volume is lost, empty both: \
         the broker then gets its replicas from the others"
    )]
    WrongLogDir {
        /// The log's directory, or the data directory without one.
        dir: PathBuf,
        /// What does not match.
        what: &'static str,
    },
    /// The operating system refused.
    #[error("{dir}: {source}")]
    Io {
        /// The directory or file.
        dir: PathBuf,
        /// Its words.
        source: io::Error,
    },
}

/// Why the store refuses a call.
#[derive(Debug, Clone, Error)]
pub enum StoreError {
    /// A compaction failed. Nothing is lost, and it can be retried.
    #[error("a compaction failed: {0}")]
    Compaction(String),
    /// A write or an fsync has failed before: the broker must stop. It is unknown what reached the disk.
    #[error("the store has failed: {0}")]
    Failed(Failure),
    /// The directory belongs to another cluster, broker or incarnation already; nothing changed.
    #[error("the directory belongs to cluster {}, broker {}, incarnation {}", .0.cluster_id, .0.broker, .0.incarnation)]
    OtherIdentity(Identity),
    /// The shard lies on disk with other slots; nothing changed.
    #[error("shard {shard} has slots {found:?} on disk, not {asked:?}")]
    OtherSlots {
        /// The shard.
        shard: ShardId,
        /// On disk.
        found: Range<u16>,
        /// Asked for.
        asked: Range<u16>,
    },
    /// Another replica still has some of the slots, since it has not applied its split; nothing changed.
    #[error("shard {other} still has slots of shard {shard} on this broker")]
    Overlap {
        /// The shard.
        shard: ShardId,
        /// The replica in its way.
        other: ShardId,
    },
    /// A snapshot is from before a split that this replica has been opened after; nothing changed.
    #[error("a snapshot of shard {0} is older than its last split")]
    BeforeSplit(ShardId),
    /// Stored bytes are not what was written; the replica must not be used.
    #[error("shard {shard} is damaged: {what}")]
    Damaged {
        /// The shard.
        shard: ShardId,
        /// What does not fit.
        what: String,
    },
    /// A snapshot does not fit on the disk; the replica is unchanged.
    #[error("a snapshot of shard {shard} needs {needed} more bytes, and the disk has room for {room}")]
    NoSpace {
        /// The shard.
        shard: ShardId,
        /// What is still to be received.
        needed: u64,
        /// What it may use.
        room: u64,
    },
    /// The shard is not open here; nothing changed.
    #[error("shard {0} is not open")]
    UnknownShard(ShardId),
    /// The shard's handles are in use: one raft per shard.
    #[error("shard {0} is open already")]
    Open(ShardId),
    /// The store is closed.
    #[error("the store is closed")]
    Closed,
}

/// What made the store stop for good: the disk's fault. Everything after it is refused, nothing is retried.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("{what}")]
pub struct Failure {
    /// What failed, and the operating system's words.
    pub what: String,
}
