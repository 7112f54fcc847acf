//! A user's encrypted history archive. Each part has two rows, under the generation of the user key and the part's id. A new
//! user key therefore empties the archive at once, and its task removes the old rows.

use stentor_proto::{
    internal::{ArchiveDataRow, ArchiveEntryRow, ArchiveSweep},
    reason::Reason,
    v1::{PutArchivePartRequest, Refusal},
};

use super::Keys;
use crate::{
    apply::Txn,
    key::{Entity, Kind, RowKey},
    operation::Stop,
    rows::Rows,
    state,
};

/// Parts that one sweep removes.
pub const SWEPT_AT_ONCE: usize = 512;
const ID_BYTES: usize = 16;
pub(super) const MAX_PART_BYTES: usize = 256 * 1024;
pub(super) const MAX_BYTES: u64 = 64 * 1024 * 1024;
pub(super) const MAX_PARTS: u32 = 20_000;

/// The row that lists a part. Without an id, the prefix of all such rows of a generation.
pub fn entry_key(user: &Entity, generation: u64, id: &[u8]) -> RowKey {
    user.key(Kind::ArchiveEntry, &[&generation.to_be_bytes(), id])
}

/// The row with a part's bytes.
pub fn data_key(user: &Entity, generation: u64, id: &[u8]) -> RowKey {
    user.key(Kind::ArchiveData, &[&generation.to_be_bytes(), id])
}

/// Whether the row with this sub key is of an earlier user key.
pub fn is_obsolete(sub: &[u8], generation: u64) -> bool {
    sub.first_chunk().is_some_and(|of| u64::from_be_bytes(*of) < generation)
}

/// Checks the id of a part.
pub fn check_id(field: &str, id: &[u8]) -> Result<(), Refusal> {
    if id.len() == ID_BYTES {
        return Ok(());
    }
    Err(Reason::Malformed.with(format!("`{field}` has {} bytes; expected {ID_BYTES}", id.len())))
}

pub(super) fn check_put(put: &PutArchivePartRequest) -> Result<(), Refusal> {
    check_id("id", &put.id)?;
    Reason::BodyTooLarge.at_most("data", put.data.len(), MAX_PART_BYTES, "bytes")
}

pub(super) fn check_sweep(sweep: &ArchiveSweep) -> Result<(), Refusal> {
    Reason::Malformed.at_most("subs", sweep.subs.len(), SWEPT_AT_ONCE, "entries")?;
    sweep.subs.iter().try_for_each(|sub| check_id("subs", sub.get(size_of::<u64>()..).unwrap_or_default()))
}

pub(super) fn put<R: Rows>(txn: &mut Txn<'_, R>, keys: &mut Keys, put: &PutArchivePartRequest) -> Result<(), Stop> {
    keys.expect(&put.expect_user_key)?;
    let generation = keys.row.generation;
    let (entry, data) = (entry_key(&keys.user, generation, &put.id), data_key(&keys.user, generation, &put.id));
    let old = state::read::<ArchiveEntryRow>(txn.rows, &entry)?.map(|row| u64::from(row.bytes));
    let new = Some(put.data.len() as u64).filter(|bytes| *bytes > 0);
    let row = &mut keys.row;
    row.archive_bytes = row.archive_bytes.saturating_sub(old.unwrap_or_default()) + new.unwrap_or_default();
    row.archive_parts = row.archive_parts.saturating_sub(old.is_some().into()) + u32::from(new.is_some());
    if new > old && (row.archive_bytes > MAX_BYTES || row.archive_parts > MAX_PARTS) {
        return Err(Reason::ArchiveFull.into());
    }
    if new.is_some() {
        let version = keys.tick(txn);
        txn.rows.put(entry, ArchiveEntryRow { version, bytes: put.data.len() as u32 }.into());
        txn.rows.put(data, ArchiveDataRow { data: state::own(&put.data) }.into());
    } else if old.is_some() {
        txn.rows.remove(&entry);
        txn.rows.remove(&data);
    }
    if old.is_some() && new < old {
        // The part has lost deleted messages, which the recovery key could still decrypt.
        txn.rows.scrub_replaced(&keys.user);
    }
    Ok(())
}

pub(super) fn sweep<R: Rows>(txn: &mut Txn<'_, R>, keys: &Keys, sweep: &ArchiveSweep) {
    for sub in sweep.subs.iter().filter(|sub| is_obsolete(sub, keys.row.generation)) {
        txn.rows.remove(&keys.user.key(Kind::ArchiveEntry, &[sub]));
        txn.rows.remove(&keys.user.key(Kind::ArchiveData, &[sub]));
    }
    txn.rows.scrub(&keys.user);
}
