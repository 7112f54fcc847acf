//! Finishes an installation that 0.1.0 or 0.2.0 has begun. They stage all rows in one file.

use std::path::Path;

use stentor_flow::limits;
use stentor_proto::{Message, internal::AppliedRow};

use super::manifest::{self, Manifest, ROWS_FORMAT};
use crate::{
    db::{Db, DbError},
    disk::Disk,
    snapshot::rows_of,
};

/// The manifest and the checksum of the rows, from `u8 format = 1 │ u32 CRC32 │ u32 shard │ u32 incarnation │
/// u16 first slot │ u16 end slot │ u64 bytes │ u32 CRC32 of the rows │ u64 rows │ AppliedRow`, integers little-endian.
pub(super) fn decode(file: &[u8]) -> Option<(Manifest, u32)> {
    let (_, rest) = manifest::unseal(file).filter(|(format, _)| *format == ROWS_FORMAT)?;
    let (shard, rest) = rest.split_first_chunk()?;
    let (incarnation, rest) = rest.split_first_chunk()?;
    let (first, rest) = rest.split_first_chunk()?;
    let (end, rest) = rest.split_first_chunk()?;
    let (bytes, rest) = rest.split_first_chunk()?;
    let (rows_crc, rest) = rest.split_first_chunk()?;
    let (row_count, rest) = rest.split_first_chunk()?;
    let manifest = Manifest {
        shard: u32::from_le_bytes(*shard),
        incarnation: u32::from_le_bytes(*incarnation),
        first_slot: u16::from_le_bytes(*first).into(),
        end_slot: u16::from_le_bytes(*end).into(),
        bytes: u64::from_le_bytes(*bytes),
        row_count: u64::from_le_bytes(*row_count),
        applied: AppliedRow::decode(rest).ok()?,
        ..Manifest::default()
    };
    Some((manifest, u32::from_le_bytes(*rows_crc)))
}

pub(super) fn copy_rows(db: &Db, disk: &Disk, dir: &Path, manifest: &Manifest, rows_crc: u32) -> Result<(), DbError> {
    let mut file = disk.open_file(&dir.join(format!("{}.rows", manifest.shard)))?;
    let (mut crc, mut rows) = (crc32fast::Hasher::new(), 0);
    let mut left = manifest.bytes;
    let mut buffer = Vec::new();
    while left > 0 || !buffer.is_empty() {
        let had = buffer.len();
        let more = usize::try_from(left).unwrap_or(usize::MAX).min(limits::SNAPSHOT_MAX_CHUNK_BYTES);
        buffer.resize(had + more, 0);
        file.read_exact(&mut buffer[had..])?;
        crc.update(&buffer[had..]);
        left -= more as u64;
        let mut batch = db.batch();
        let mut used = 0;
        for row in rows_of(&buffer) {
            match row {
                Ok((key, value)) => {
                    batch.put(key, value);
                    used += 8 + key.len() + value.len();
                    rows += 1;
                }
                // The rest of this row is still in the file.
                Err(_) => break,
            }
        }
        if used == 0 {
            return Err(DbError::Corrupt("staged rows are damaged".into()));
        }
        db.write(batch)?;
        buffer.drain(..used);
    }
    if crc.finalize() != rows_crc || rows != manifest.row_count {
        return Err(DbError::Corrupt("staged rows are not those of their manifest".into()));
    }
    Ok(())
}
