//! The change journal: which rows each checkpoint wrote, so that a backup reads only those. It is derived and local to
//! a replica. Each record names its checkpoint and the one before, so a reader notices every checkpoint that wrote no
//! record (an earlier release, an installed snapshot) and falls back to reading everything.
//!
//! ```text
//! record    u16 0x8020 │ u32 shard │ u64 index   →   position before │ position │ entries
//! summary   u16 0x8021 │ u32 shard               →   u64 bytes of all records │ u64 oldest index │ u64 its stamp
//! ```

mod entry;
mod files;
mod read;

use std::ops::Range;

use bytes::Bytes;
use stentor_engine::{apply::chain, key::prefix_end};
use stentor_proto::{Message, ids::ShardId, internal::AppliedRow};

pub use self::read::{ChangedPage, Changes};
use crate::{
    cache::Layer,
    db::{Batch, Db, DbError, KeyRange},
    log::logkey,
    shard::applied_row,
};

const RECORD_AREA: u16 = 0x8020;
const SUMMARY_AREA: u16 = 0x8021;
/// Records are kept this long, which covers weekly backups.
const MAX_AGE_MS: u64 = 8 * 24 * 60 * 60 * 1_000;
/// The journal's size limit for each slot of a shard: 1 GiB for all slots together.
const MAX_BYTES_PER_SLOT: u64 = 64 << 10;
/// The most records that one checkpoint removes.
const TRIM_RECORDS: usize = 64;
const POSITION_BYTES: usize = 40;
/// The top byte of a position's term. Raise it when backups gain an existing kind of row: earlier records do not list its
/// changes, and must match no later position.
const VERSION: u64 = 1 << 56;

/// The keys `[from, end)`.
type Span = (Vec<u8>, Vec<u8>);

/// A checkpoint of a shard, as a backup remembers it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Position {
    term: u64,
    index: u64,
    stamp_ms: u64,
    chain_hash: u64,
    /// A hash of the Raft membership and its log id.
    members: u64,
}

impl Position {
    /// The position of a checkpoint.
    pub fn of(row: &AppliedRow) -> Self {
        let members = row.membership.as_ref().map(Message::encode_to_vec).unwrap_or_default();
        let members = chain(row.membership_term.rotate_left(32) ^ row.membership_index, &members);
        Self {
            term: row.term | VERSION,
            index: row.index,
            stamp_ms: row.last_stamp_ms,
            chain_hash: row.chain_hash,
            members,
        }
    }

    /// Its opaque form.
    pub fn encode(&self) -> Bytes {
        let numbers = [self.term, self.index, self.stamp_ms, self.chain_hash, self.members];
        Bytes::copy_from_slice(numbers.map(u64::to_le_bytes).as_flattened())
    }

    /// The inverse of [`Self::encode`].
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let [term, index, stamp_ms, chain_hash, members] = numbers(bytes)?;
        Some(Self { term, index, stamp_ms, chain_hash, members })
    }

    /// Whether this position, perhaps another replica's, lies in the log from `before` up to but excluding `after`.
    fn is_between(&self, before: &Self, after: &Self) -> bool {
        if self.index == before.index {
            return self == before;
        }
        let is_within = |of: fn(&Self) -> u64| (of(before)..=of(after)).contains(&of(self));
        // Within a term the log has one author. Across terms, committed entries are lost only with a forced change of
        // the membership.
        let is_same_log = self.term == after.term || self.members == after.members;
        is_same_log && is_within(|it| it.index) && is_within(|it| it.term) && is_within(|it| it.stamp_ms)
    }
}

fn numbers<const N: usize>(bytes: &[u8]) -> Option<[u64; N]> {
    let (numbers, []) = bytes.as_chunks() else { return None };
    Some(<[[u8; 8]; N]>::try_from(numbers).ok()?.map(u64::from_le_bytes))
}

fn area_prefix(area: u16, shard: ShardId) -> Vec<u8> {
    [&area.to_be_bytes()[..], &shard.0.to_be_bytes()].concat()
}

fn record_key(shard: ShardId, index: u64) -> Vec<u8> {
    [&area_prefix(RECORD_AREA, shard)[..], &index.to_be_bytes()].concat()
}

fn records_from(shard: ShardId, index: u64) -> KeyRange {
    KeyRange::new(record_key(shard, index), prefix_end(&area_prefix(RECORD_AREA, shard))).once()
}

struct Record<'a> {
    before: Position,
    after: Position,
    entries: &'a [u8],
}

impl<'a> Record<'a> {
    fn parse(key: &[u8], value: &'a [u8]) -> Result<Self, DbError> {
        let bytes = logkey::unseal(key, value).map_err(DbError::Corrupt)?;
        let parse = || {
            let (before, rest) = bytes.split_at_checked(POSITION_BYTES)?;
            let (after, entries) = rest.split_at_checked(POSITION_BYTES)?;
            Some(Self { before: Position::decode(before)?, after: Position::decode(after)?, entries })
        };
        parse().ok_or_else(|| DbError::Corrupt(format!("journal record {} is truncated", key.escape_ascii())))
    }
}

/// Adds a checkpoint's record to its batch, and removes the records that are too old or too many.
pub(crate) fn record(
    db: &Db,
    (shard, slots): (ShardId, &Range<u16>),
    applied: &AppliedRow,
    layer: &Layer,
    batch: &mut Batch,
) -> Result<(), DbError> {
    let before = applied_row(db, shard)?.map(|row| Position::of(&row)).unwrap_or_default();
    let after = Position::of(applied);
    if !layer.removed.is_empty() {
        // Entries cannot say that a conversation was removed, and the records have its id. The next backup reads everything.
        remove(shard, batch);
        return Ok(());
    }
    if after.index <= before.index || *slots == crate::META_SLOTS {
        return Ok(());
    }
    let mut value = [before.encode(), after.encode()].concat();
    entry::encode(db, layer, &mut value)?;
    let key = record_key(shard, after.index);
    let value = logkey::seal(&key, &value);

    let summary_key = area_prefix(SUMMARY_AREA, shard);
    let summary = match db.get(&summary_key)? {
        Some(value) => numbers(logkey::unseal(&summary_key, &value).map_err(DbError::Corrupt)?),
        None => None,
    };
    let [mut bytes, mut oldest, mut oldest_ms] = summary.unwrap_or([0, after.index, after.stamp_ms]);
    bytes += value.len() as u64;
    let max_bytes = MAX_BYTES_PER_SLOT * slots.len() as u64;
    let is_over = |bytes: u64, stamp_ms: u64| bytes > max_bytes || stamp_ms.saturating_add(MAX_AGE_MS) < after.stamp_ms;
    if is_over(bytes, oldest_ms) {
        let mut records = db.iter(records_from(shard, oldest));
        records.seek_to_first();
        for _ in 0..TRIM_RECORDS {
            let Some((key, value)) = records.item() else { break };
            let position = Record::parse(key, value)?.after;
            (oldest, oldest_ms) = (position.index, position.stamp_ms);
            if !is_over(bytes, oldest_ms) {
                break;
            }
            batch.delete(key);
            bytes = bytes.saturating_sub(value.len() as u64);
            records.next();
        }
        records.status()?;
    }
    batch.put(&key, value);
    let summary = [bytes, oldest.min(after.index), oldest_ms].map(u64::to_le_bytes);
    batch.put(&summary_key, logkey::seal(&summary_key, summary.as_flattened()));
    Ok(())
}

/// The prefix of a shard's records.
pub(crate) fn prefix(shard: ShardId) -> Vec<u8> {
    area_prefix(RECORD_AREA, shard)
}

/// Removes a shard's journal.
pub(crate) fn remove(shard: ShardId, batch: &mut Batch) {
    let prefix = prefix(shard);
    batch.delete_range(&prefix, prefix_end(&prefix));
    batch.delete(area_prefix(SUMMARY_AREA, shard));
}

#[cfg(test)]
mod tests;
