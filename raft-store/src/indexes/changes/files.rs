//! Reads from the journal which file rows were written or removed, for the sweeper of the file store.

use stentor_engine::key::{Kind, Parts, RowKey};
use stentor_proto::{
    ids::ShardId,
    internal::{ChangedFile, ChangedFiles, FileCursor},
};

use super::{Position, Record, entry, records_from};
use crate::{
    db::{DbError, Snapshot},
    reader::{ReadError, ShardReader, io_error},
    shard,
};

/// The most files in one page.
pub(super) const PAGE_FILES: usize = 256;
/// A page ends after this many bytes of records.
const PAGE_BYTES: usize = 4 << 20;

impl ShardReader {
    /// The next page of the files whose rows checkpoints have written or removed since `cursor`.
    pub async fn changed_files(&self, cursor: FileCursor) -> Result<ChangedFiles, ReadError> {
        let applied = self.applied().borrow().as_ref().map_or(0, |id| id.index);
        self.blocking(move |core, db| page(&db.snapshot(), core.shard, applied, cursor).map_err(io_error)).await
    }

    /// Whether a file row has changed since the last checkpoint.
    pub fn has_dirty_files(&self) -> bool {
        self.core.state.lock().cache.changed_keys().any(|key| key.kind() == Some(Kind::File))
    }
}

fn cursor_at(position: Position) -> FileCursor {
    FileCursor { position: position.encode(), stamp_ms: position.stamp_ms, ..FileCursor::default() }
}

fn changed_file(key: &[u8]) -> Option<ChangedFile> {
    let parts = Parts::of(key)?;
    let [app, conversation, id] = [parts.app, parts.id, parts.sub].map(|it| String::from_utf8_lossy(it).into_owned());
    Some(ChangedFile { app, conversation, id })
}

/// `applied` is the index of the replica's last applied entry.
pub(super) fn page(
    snapshot: &Snapshot<'_>,
    shard: ShardId,
    applied: u64,
    cursor: FileCursor,
) -> Result<ChangedFiles, DbError> {
    let key = RowKey::applied(shard);
    let checkpoint = match snapshot.get(key.as_bytes())? {
        Some(value) => Position::of(&shard::decode_applied(&key, &value).map_err(DbError::Corrupt)?),
        None => Position::default(),
    };
    let gap = ChangedFiles { next: Some(cursor_at(checkpoint)), has_gap: true, ..ChangedFiles::default() };
    let Some(since) = Position::decode(&cursor.position) else { return Ok(gap) };
    // A new leader's last checkpoint can be older than the previous leader's.
    if checkpoint.index < since.index && since.index <= applied {
        return Ok(ChangedFiles { next: Some(cursor), ..ChangedFiles::default() });
    }
    let (mut files, mut reached, mut bytes) = (Vec::new(), since, 0);
    let mut records = snapshot.iter(records_from(shard, since.index.saturating_add(1)));
    records.seek_to_first();
    while let Some((key, value)) = records.item() {
        let Record { before, after, entries } = Record::parse(key, value)?;
        let follows = if reached == since { since.is_between(&before, &after) } else { reached == before };
        let Some(keys) = entry::keys_of(Kind::File, entries).filter(|_| follows) else { return Ok(gap) };
        // Another replica has other records, and begins its own again.
        let record = vec![before.index, after.index];
        let skip = if record == cursor.record { keys.len().min(cursor.skip as usize) } else { 0 };
        let end = keys.len().min(skip + PAGE_FILES - files.len());
        files.extend(keys[skip..end].iter().filter_map(|key| changed_file(key)));
        bytes += value.len();
        if end < keys.len() || bytes >= PAGE_BYTES {
            let within = FileCursor { record, skip: end as u64, ..cursor_at(reached) };
            let next = Some(if end < keys.len() { within } else { cursor_at(after) });
            return Ok(ChangedFiles { files, next, has_more: true, has_gap: false });
        }
        reached = after;
        records.next();
    }
    records.status()?;
    Ok(if reached == checkpoint { ChangedFiles { files, has_gap: false, ..gap } } else { gap })
}
