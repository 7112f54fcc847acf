//! The only crate that uses RocksDB: Raft log, state rows, checkpoints and snapshots (docs/internals/storage.md). It
//! acknowledges only after an fsync, never retries a failed fsync, and never serves bytes with a wrong checksum.

#![forbid(unsafe_code)]

mod apply;
pub mod baseline;
pub mod blocks;
mod bounds;
mod cache;
mod changed_meta;
pub mod changes;
mod checkpoint;
mod conversation_index;
mod db;
pub mod directory;
mod disk;
mod erased;
mod event_blocks;
mod exec;
mod expired;
mod fences;
mod framing;
mod giveup;
mod identity;
mod install;
mod loader;
pub mod log;
mod log_volume;
mod logkey;
pub mod machine;
mod marker;
pub mod memory;
mod open;
mod options;
mod pause;
mod prefetch;
mod quarantine;
pub mod reader;
pub mod runtime;
mod scrub;
mod seqs;
mod shard;
mod sieve;
pub mod snapshot;
mod space;
mod split;
mod split_step;
mod stall;
pub mod store;
mod synced;
mod tail;
mod task_index;
pub mod types;
mod unordered;
pub mod verify;
mod wal;
pub mod wire;

pub use changed_meta::MetaChanges;
pub use install::staging::{RESUME_WITHIN, SnapshotReceiver, Transfer};
pub use log::ShardLog;
pub use machine::ShardMachine;
pub use memory::{DiskError, DiskFaults, MemoryDisk, ReadFault};
pub use open::{open, open_in_memory};
pub use options::takes_direct_io;
pub use pause::Pause;
pub use reader::{ReadError, ShardReader};
pub use scrub::ScrubStats;
pub use snapshot::{ResumePoint, RowChunk, RowStream, SnapshotRows};
pub use space::{DiskSpace, space};
pub use split_step::SplitStep;
pub use store::{
    ApplyHook, Failure, Identity, META_SLOTS, OpenError, REBUILD, Shard, ShardPosition, Stats, Store, StoreConfig,
    StoreError,
};
pub use verify::ReplicaReport;
