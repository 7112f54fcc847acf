//! Cluster backups: deduplicated chunks of rows, and one manifest per backup (docs/internals/storage.md, "Backups").
//! Rows come from a [`Source`] and go to a [`Target`]. A backup is complete only with all its chunks, and a restore
//! verifies every byte.

#![forbid(unsafe_code)]

mod chunk;
mod compare;
mod copy;
mod create;
mod cutter;
mod erase;
mod manifest;
mod place;
mod prune;
mod restore;
mod verify;

pub use compare::{Differences, compare};
pub use copy::{Copied, Wanted, copy};
pub use create::{Created, Source, create};
pub use erase::{Erased, Subject, erase};
pub use manifest::{App, AppKey, Manifest, Piece, Shard, Totals, What};
pub use place::{BackupError, Place};
pub use prune::prune;
pub use restore::{PART_BYTES, Part, Restored, Target, restore};
pub use verify::{Finding, Verified, verify};
