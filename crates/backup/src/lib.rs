//! Backups of a cluster: its rows in chunks that are stored once, whoever has them, and a manifest for each backup
//! (docs/internals/storage.md, "Backups"). Knows no cluster: rows come from a [`Source`] and go to a [`Target`]. Must never
//! call a backup complete of which a part is missing, nor restore bytes that are not those that were backed up.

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
