//! Cluster backups: deduplicated chunks of rows, and one manifest per backup (docs/internals/storage.md, "Backups").
//! Rows come from [`Leaders`] and go to a [`Target`]. A backup is complete only with all its chunks, and a restore
//! verifies every byte.

#![forbid(unsafe_code)]

mod chunk;
mod compare;
mod copy;
mod create;
mod cutter;
mod digest;
mod encryption;
mod erase;
mod files;
mod forget;
mod incremental;
mod lineage;
mod listing;
mod manifest;
mod one_app;
mod pairs;
mod place;
mod prune;
mod restore;
mod run;
mod settings;
#[cfg(test)]
mod tests;
mod verify;

pub use compare::{Additions, Comparison, Differences, Existing, Source, Strictness, Survey};
pub use copy::{Copied, Wanted, copy};
pub use create::{About, Created, Leaders, Options, Pages, check_scope, create, lineage};
pub use encryption::Key;
pub use erase::{Erased, Subject, erase};
pub use files::{FilesCopied, restore_files};
pub use lineage::Lineage;
pub use manifest::{App, AppKey, Hex, Manifest, Piece, Revocation, Shard, Suspension, Totals, What};
pub use one_app::one_app;
pub use place::{BackupError, Place};
pub use prune::{Pruned, prune, remove};
pub use restore::{PART_BYTES, Part, Restored, Target, restore};
pub use settings::{AccessSource, read_access};
pub use verify::{Finding, Verified, verify};
