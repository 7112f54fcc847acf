//! Edits event blocks outside a store, for backups.

use stentor_proto::internal::ErasedRow;

use crate::events::{
    erased::Erased,
    event_blocks::{EventBlock, EventRun},
};

/// The key of a conversation's block that would begin at `seq`, given the key of any of its blocks.
pub fn key_at(key: &[u8], seq: u64) -> Vec<u8> {
    [&key[..key.len().saturating_sub(size_of::<u64>())], &seq.to_be_bytes()].concat()
}

/// The seqs of a block's events.
///
/// # Errors
/// The block is damaged.
pub fn seqs(key: &[u8], value: &[u8]) -> Result<std::ops::Range<u64>, String> {
    EventBlock::parse(key, value).map(|block| block.first()..block.next())
}

/// The key and value of the blocks that hold a block's events from `first` on.
///
/// # Errors
/// The block is damaged.
pub fn trimmed(key: &[u8], value: &[u8], first: u64, mut put: impl FnMut(Vec<u8>, &[u8])) -> Result<(), String> {
    let block = EventBlock::parse(key, value)?;
    if first <= block.first() {
        put(key.to_vec(), value);
        return Ok(());
    }
    let mut left = EventRun::new(first);
    (first..block.next()).filter_map(|seq| block.record(seq)).for_each(|record| left.push(&record));
    left.blocks(|seq| key_at(key, seq), put);
    Ok(())
}

/// A block's value with the records that `replace` returns; `None` if it returns none.
///
/// # Errors
/// The block is damaged.
pub fn replaced(
    key: &[u8],
    value: &[u8],
    mut replace: impl FnMut(u64) -> Option<Vec<u8>>,
) -> Result<Option<Vec<u8>>, String> {
    EventBlock::parse(key, value)?.with(key, |seq, _| Ok(replace(seq)))
}

/// A block's value without the content and names that these rows mark as erased; `None` if it has none of them.
///
/// # Errors
/// The block is damaged.
pub fn stripped(key: &[u8], value: &[u8], marks: &[ErasedRow]) -> Result<Option<Vec<u8>>, String> {
    let mut erased = Erased::default();
    marks.iter().for_each(|row| erased.add(row));
    EventBlock::parse(key, value)?.with(key, |seq, event| erased.without(seq, event))
}
