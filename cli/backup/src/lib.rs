//! Cluster backups: deduplicated chunks of rows, and one manifest per backup (docs/internals/storage.md, "Backups").
//! Rows come from [`Leaders`] and go to a [`Target`]. A backup is complete only with all its chunks, and a restore
//! verifies every byte.

#![forbid(unsafe_code)]

mod chunk;
mod compare;
mod copy;
mod create;
mod cutter;
mod encryption;
mod erase;
mod files;
mod forget;
mod incremental;
mod lineage;
mod manifest;
mod place;
mod prune;
mod restore;
mod run;
#[cfg(test)]
mod tests;
mod verify;

pub use compare::{Additions, Differences, Inventory, Source, Strictness};
pub use copy::{Copied, Wanted, copy};
pub use create::{About, Created, Leaders, Options, Pages, create, lineage};
pub use encryption::Key;
pub use erase::{Erased, Subject, erase};
pub use files::{FilesCopied, restore_files};
pub use lineage::Lineage;
pub use manifest::{App, AppKey, Hex, Manifest, Piece, Revocation, Shard, Suspension, Totals, What};
pub use place::{BackupError, Place};
pub use prune::{Pruned, prune, remove};
pub use restore::{PART_BYTES, Part, Restored, Target, restore};
pub use verify::{Finding, Verified, verify};
