//! The journal of changed access rows. It has a tag of each key, so it names no user. A node drops the cached rows with
//! these tags, and checks their callers again.

use stentor_proto::internal::AccessJournalRow;

use crate::{
    apply::ApplyError,
    key::{Entity, Kind, RowKey},
    rows::Rows,
    state,
};

/// Changes that are kept. A node that has missed more checks all its callers again. Frozen at level 6.
pub const LENGTH: usize = 4_096;

/// The journal's row.
pub fn key() -> RowKey {
    Entity::meta().key(Kind::AccessJournal, &[])
}

/// The tag of an access key. Keys with the same tag only cause needless reads.
pub fn tag(key: &[u8]) -> u32 {
    crc32fast::hash(key)
}

/// The tags of the changes after `head`; `None` if some are no longer kept.
pub fn since(journal: &AccessJournalRow, head: u64) -> Option<&[u32]> {
    let count = usize::try_from(journal.head.saturating_sub(head)).ok()?;
    journal.tags.get(journal.tags.len().checked_sub(count)?..)
}

/// Whether a row with one of these tags may have changed after `head`.
pub fn touches(journal: &AccessJournalRow, head: u64, tags: &[u32]) -> bool {
    since(journal, head).is_none_or(|changed| changed.iter().any(|tag| tags.contains(tag)))
}

/// The part of a journal that a node at `head` needs.
pub fn after(journal: &AccessJournalRow, head: u64) -> AccessJournalRow {
    let tags = since(journal, head).unwrap_or(&journal.tags).to_vec();
    AccessJournalRow { head: journal.head, tags, removed: Vec::new() }
}

/// Adds the next changes.
pub fn append(journal: &mut AccessJournalRow, tags: &[u32]) {
    journal.head += tags.len() as u64;
    journal.tags.extend_from_slice(tags);
    journal.tags.drain(..journal.tags.len().saturating_sub(LENGTH));
}

/// Records a change, and returns its number. The command must have read the journal.
pub(super) fn record(rows: &mut impl Rows, changed: &[u8]) -> Result<u64, ApplyError> {
    if rows.get(&key())?.is_none() {
        rows.put(key(), AccessJournalRow::default().into());
    }
    let journal = state::change::<AccessJournalRow>(rows, &key())?;
    #[cfg(feature = "planted")]
    let changed = if crate::planted::is_planted(crate::planted::Bug::JournalOmitsKey) { &[] } else { changed };
    append(journal, &[tag(changed)]);
    Ok(journal.head)
}
