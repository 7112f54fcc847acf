//! The files of a staged snapshot, and the manifest that lists them. All but `<shard>.manifest` end in `.rows`, which
//! 0.2.0 deletes when it starts.

use std::{
    io,
    ops::Range,
    path::{Path, PathBuf},
};

use stentor_engine::rows::row_crc;
use stentor_proto::{Message, ids::ShardId, internal::AppliedRow};

use crate::disk::Disk;

/// Written by 0.1.0 and 0.2.0.
pub(super) const ROWS_FORMAT: u8 = 1;
const TABLES_FORMAT: u8 = 2;
pub(super) const MANIFEST: &str = "manifest";
const STAGED: &str = "rows";

/// The complete tables of a snapshot. Stored as `u8 format = 2 │ u32 LE CRC32 │ protobuf`.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct Manifest {
    #[prost(uint32, tag = "1")]
    pub(crate) shard: u32,
    #[prost(uint32, tag = "2")]
    pub(crate) incarnation: u32,
    #[prost(uint32, tag = "3")]
    pub(crate) first_slot: u32,
    #[prost(uint32, tag = "4")]
    pub(crate) end_slot: u32,
    #[prost(message, required, tag = "5")]
    pub(crate) applied: AppliedRow,
    #[prost(uint64, tag = "6")]
    pub(crate) sender: u64,
    #[prost(fixed64, tag = "7")]
    pub(crate) transfer: u64,
    #[prost(uint32, tag = "8")]
    pub(crate) tables: u32,
    /// The size of their files.
    #[prost(uint64, tag = "9")]
    pub(crate) bytes: u64,
    #[prost(uint64, tag = "10")]
    pub(crate) row_count: u64,
    #[prost(bytes = "vec", tag = "11")]
    pub(crate) last_key: Vec<u8>,
}

/// The format and the content of a manifest file with a correct checksum.
pub(super) fn unseal(file: &[u8]) -> Option<(u8, &[u8])> {
    let (&format, rest) = file.split_first()?;
    let (crc, content) = rest.split_first_chunk()?;
    (u32::from_le_bytes(*crc) == row_crc(MANIFEST.as_bytes(), content)).then_some((format, content))
}

impl Manifest {
    pub(crate) fn shard(&self) -> ShardId {
        ShardId(self.shard)
    }

    pub(crate) fn slots(&self) -> Range<u16> {
        self.first_slot as u16..self.end_slot as u16
    }

    fn to_file(&self) -> Vec<u8> {
        let content = self.encode_to_vec();
        [&[TABLES_FORMAT][..], &row_crc(MANIFEST.as_bytes(), &content).to_le_bytes(), &content].concat()
    }

    pub(crate) fn from_file(file: &[u8]) -> Option<Self> {
        let (_, content) = unseal(file).filter(|(format, _)| *format == TABLES_FORMAT)?;
        Self::decode(content).ok()
    }

    /// Writes it atomically and durably, after the names of its tables.
    pub(crate) fn write(&self, disk: &Disk, dir: &Path, path: &Path) -> io::Result<()> {
        let temporary = dir.join(format!("{}.tmp.{STAGED}", self.shard));
        let mut file = disk.create(&temporary)?;
        file.write_all(&self.to_file())?;
        file.sync_all()?;
        disk.sync_dir(dir)?;
        disk.rename(&temporary, path)?;
        disk.sync_dir(dir)
    }

    pub(crate) fn table_path(&self, dir: &Path, table: u32) -> PathBuf {
        dir.join(format!("{}.{table}.{STAGED}", self.shard))
    }

    pub(crate) fn table_paths(&self, dir: &Path) -> impl Iterator<Item = PathBuf> {
        (0..self.tables).map(move |table| self.table_path(dir, table))
    }

    /// Whether all its tables are there.
    pub(crate) fn has_tables(&self, disk: &Disk, dir: &Path) -> io::Result<bool> {
        let files = disk.list(dir)?;
        Ok(self.table_paths(dir).all(|table| files.binary_search(&table).is_ok()))
    }
}

/// Exists while the replica's rows are being replaced.
pub(crate) fn manifest_path(dir: &Path, shard: ShardId) -> PathBuf {
    dir.join(format!("{shard}.{MANIFEST}"))
}

/// The manifest of a transfer that is not complete.
pub(crate) fn progress_path(dir: &Path, shard: ShardId) -> PathBuf {
    dir.join(format!("{shard}.progress.{STAGED}"))
}

/// The shard that a staged file belongs to.
pub(crate) fn staged_for(path: &Path) -> Option<ShardId> {
    let (shard, _) =
        path.file_name()?.to_str()?.split_once('.').filter(|_| path.extension() == Some(STAGED.as_ref()))?;
    shard.parse().ok().map(ShardId)
}

/// Removes a shard's staged files, except for `kept`.
pub(crate) fn remove_staged(disk: &Disk, dir: &Path, shard: ShardId, kept: &[PathBuf]) -> io::Result<()> {
    let mut files = disk.list(dir)?;
    files.retain(|path| staged_for(path) == Some(shard) && !kept.contains(path));
    files.iter().try_for_each(|path| disk.remove_file(path))?;
    // An old progress file must not return beside the tables of the next transfer.
    if files.is_empty() { Ok(()) } else { disk.sync_dir(dir) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_flipped_bit_of_a_manifest_is_found() {
        let applied = AppliedRow { term: 2, index: 7, applied_any: true, ..Default::default() };
        let manifest = Manifest { shard: 3, end_slot: 9, applied, tables: 2, row_count: 12, ..Manifest::default() };
        let good = manifest.to_file();
        assert_eq!(Manifest::from_file(&good), Some(manifest));
        for bit in 0..good.len() * 8 {
            let mut bytes = good.clone();
            bytes[bit / 8] ^= 1 << (bit % 8);
            assert!(
                Manifest::from_file(&bytes).is_none() && super::super::legacy::decode(&bytes).is_none(),
                "bit {bit}"
            );
        }
    }
}
