//! The index of a shard's pending tasks on disk, ordered by due time. It is derived from the rows and local to a replica:
//! a checkpoint writes it in the same batch as the rows, and a replica whose summary is missing or names another
//! checkpoint rebuilds it when it opens.
//!
//! ```text
//! entry     u16 area │ u32 shard │ u8 row kind │ u64 due time │ row key
//! summary   u16 SUMMARY_AREA │ u32 shard   →   u64 term │ u64 index │ u64 pending tasks per kind
//! ```

use std::ops::Range;

use stentor_engine::{
    key::{RowKey, SHARD_AREA, prefix_end},
    rows::Row,
    task::{self, Task, TaskKind},
};
use stentor_proto::{ids::ShardId, internal::AppliedRow};

use crate::{
    cache::Layer,
    db::{Batch, Db, DbError, KeyRange, Snapshot},
    log::logkey,
    shard::key_range,
};

/// Tasks that are due at once. Their keys can name users, so erasure rewrites this area, which is nearly empty.
pub(crate) const UNTIMED_AREA: [u8; 2] = (SHARD_AREA + 1).to_be_bytes();
const TIMED_AREA: [u8; 2] = (SHARD_AREA + 2).to_be_bytes();
/// Last, so that no entry is the largest key of a flushed table, which RocksDB copies into its MANIFEST.
const SUMMARY_AREA: [u8; 2] = (SHARD_AREA + 3).to_be_bytes();
const REBUILD_BATCH_BYTES: usize = 1 << 20;

/// A number for each kind of task.
pub(crate) type Counts = [i64; TaskKind::ALL.len()];

/// What memory keeps of the index, whatever its size.
#[derive(Default)]
pub(crate) struct Summary {
    /// Pending tasks. Each checkpoint corrects what writes of rows that were not in memory have miscounted.
    pub(crate) backlog: Counts,
    /// The part of `backlog` that is newer than the last cut.
    pub(crate) since_cut: Counts,
    /// No entry before this one is pending; `None` if none is. Reads start here, past the tombstones of finished tasks.
    pub(crate) first: [Option<Task>; TaskKind::ALL.len()],
}

fn area_prefix(area: [u8; 2], shard: ShardId) -> Vec<u8> {
    [&area[..], &shard.0.to_be_bytes()].concat()
}

fn kind_prefix(shard: ShardId, kind: TaskKind) -> Vec<u8> {
    let declaration = kind.declaration();
    let mut prefix = area_prefix(if declaration.timed { TIMED_AREA } else { UNTIMED_AREA }, shard);
    prefix.push(declaration.row as u8);
    prefix
}

pub(crate) fn entry_key(shard: ShardId, kind: TaskKind, task: &Task) -> Vec<u8> {
    [&kind_prefix(shard, kind), &task.due_ms.to_be_bytes()[..], task.key.as_bytes()].concat()
}

/// The key of a row's entry, if the row is a pending task.
pub(crate) fn entry_of(shard: ShardId, key: &[u8], row: &Row) -> Option<(TaskKind, Vec<u8>)> {
    let (kind, task) = Task::of(key).filter(|(kind, _)| kind.is_pending(Some(row)))?;
    Some((kind, entry_key(shard, kind, &task)))
}

/// Passes the entries from `from` on to `visit`, in order, for as long as it returns true.
pub(crate) fn read(
    snapshot: &Snapshot<'_>,
    (shard, kind): (ShardId, TaskKind),
    from: Option<&Task>,
    mut visit: impl FnMut(Task) -> bool,
) -> Result<(), DbError> {
    let prefix = kind_prefix(shard, kind);
    let from = from.map_or_else(|| prefix.clone(), |task| entry_key(shard, kind, task));
    let mut iter = snapshot.iter(KeyRange::new(from, prefix_end(&prefix)));
    iter.seek_to_first();
    while let Some((key, value)) = iter.item() {
        logkey::unseal(key, value).map_err(DbError::Corrupt)?;
        let task = key.get(prefix.len() + size_of::<u64>()..).and_then(Task::of);
        let (_, task) = task.ok_or_else(|| DbError::Corrupt(format!("{} names no task", key.escape_ascii())))?;
        if !visit(task) {
            break;
        }
        iter.next();
    }
    iter.status()
}

/// The checkpoint that the index belongs to, and its counts. `None` also if the kinds of tasks have changed since.
fn read_summary(db: &Db, shard: ShardId) -> Result<Option<([u64; 2], Counts)>, DbError> {
    let key = area_prefix(SUMMARY_AREA, shard);
    let Some(value) = db.get(&key)? else { return Ok(None) };
    let (numbers, _) = logkey::unseal(&key, &value).map_err(DbError::Corrupt)?.as_chunks();
    let [term, index, counts @ ..] = numbers else { return Ok(None) };
    let counts = <[_; TaskKind::ALL.len()]>::try_from(counts).ok();
    Ok(counts.map(|counts| ([*term, *index].map(u64::from_le_bytes), counts.map(i64::from_le_bytes))))
}

fn put_summary(batch: &mut Batch, shard: ShardId, applied: &AppliedRow, counts: Counts) {
    let key = area_prefix(SUMMARY_AREA, shard);
    let position = [applied.term, applied.index].map(u64::to_le_bytes);
    let value = [position.as_flattened(), counts.map(i64::to_le_bytes).as_flattened()].concat();
    batch.put(&key, logkey::seal(&key, &value));
}

/// Adds a checkpoint's changes of the index to its batch, and returns the new counts.
pub(crate) fn update(
    db: &Db,
    (shard, applied): (ShardId, &AppliedRow),
    layer: &Layer,
    batch: &mut Batch,
) -> Result<Counts, DbError> {
    let mut counts = read_summary(db, shard)?.map(|(_, counts)| counts).unwrap_or_default();
    let change = |(key, row): (&RowKey, &Option<Row>)| {
        let (kind, task) = Task::of(key.as_bytes())?;
        Some((kind, entry_key(shard, kind, &task), kind.is_pending(row.as_ref())))
    };
    let changes: Vec<_> = layer.rows.iter().filter_map(change).collect();
    let stored = db.multi_get(changes.iter().map(|(_, key, _)| key.as_slice()));
    for ((kind, key, is_pending), stored) in changes.iter().zip(stored) {
        let is_stored = stored?.is_some();
        counts[*kind as usize] += i64::from(*is_pending) - i64::from(is_stored);
        match (is_stored, is_pending) {
            (false, true) => batch.put(key, logkey::seal(key, &[])),
            (true, false) => batch.delete(key),
            _ => {}
        }
    }
    put_summary(batch, shard, applied, counts);
    Ok(counts)
}

/// Removes a shard's index.
pub(crate) fn remove(shard: ShardId, batch: &mut Batch) {
    batch.delete(area_prefix(SUMMARY_AREA, shard));
    for prefix in [UNTIMED_AREA, TIMED_AREA].map(|area| area_prefix(area, shard)) {
        batch.delete_range(&prefix, prefix_end(&prefix));
    }
}

/// Opens the index of a replica whose rows are those of the checkpoint `applied`.
pub(crate) fn open(
    db: &Db,
    shard: ShardId,
    slots: &Range<u16>,
    applied: &AppliedRow,
    is_cancelled: &dyn Fn() -> bool,
) -> Result<Summary, DbError> {
    let backlog = match read_summary(db, shard)? {
        Some((position, counts)) if position == [applied.term, applied.index] => counts,
        _ => rebuild(db, shard, slots, applied, is_cancelled)?,
    };
    let (mut summary, snapshot) = (Summary { backlog, ..Summary::default() }, db.snapshot());
    for (kind, first) in TaskKind::ALL.into_iter().zip(&mut summary.first) {
        read(&snapshot, (shard, kind), None, |task| {
            *first = Some(task);
            false
        })?;
    }
    Ok(summary)
}

/// The summary is removed first and written last, so an interrupted or cancelled rebuild is repeated.
fn rebuild(
    db: &Db,
    shard: ShardId,
    slots: &Range<u16>,
    applied: &AppliedRow,
    is_cancelled: &dyn Fn() -> bool,
) -> Result<Counts, DbError> {
    let (mut counts, mut batch, mut bytes) = (Counts::default(), db.batch(), 0);
    remove(shard, &mut batch);
    let (from, end) = key_range(slots);
    let mut rows = db.iter(KeyRange::new(from, end).once());
    rows.seek_to_first();
    while let Some((key, value)) = rows.item() {
        if is_cancelled() {
            return Ok(counts);
        }
        if let Some(next) = task::seek_from(key) {
            rows.seek(next);
            continue;
        }
        let row = Row::decode(key, value).map_err(|e| DbError::Corrupt(format!("row {}: {e}", key.escape_ascii())))?;
        if let Some((kind, entry)) = entry_of(shard, key, &row) {
            batch.put(&entry, logkey::seal(&entry, &[]));
            counts[kind as usize] += 1;
            bytes += entry.len();
        }
        if bytes >= REBUILD_BATCH_BYTES {
            db.write(std::mem::replace(&mut batch, db.batch()))?;
            bytes = 0;
        }
        rows.next();
    }
    rows.status()?;
    put_summary(&mut batch, shard, applied, counts);
    db.write(batch)?;
    Ok(counts)
}

#[cfg(test)]
mod tests {
    use stentor_engine::key::Entity;
    use stentor_proto::internal::DueRow;

    use super::*;
    use crate::db::Rocks;

    #[test]
    fn rows_that_an_earlier_release_has_changed_are_indexed_again() {
        let dir = tempfile::tempdir().unwrap();
        let db = Db::Rocks(Rocks::new(rocksdb::DB::open_default(dir.path()).unwrap()));
        let [early, late] = [10, 20].map(|at_ms| Entity::conversation("app", "tea").due(at_ms, 1));
        let timers = |index, is_cancelled| {
            let applied = AppliedRow { index, ..AppliedRow::default() };
            let summary = open(&db, ShardId(1), &(0..16_384), &applied, &|| is_cancelled).unwrap();
            let kind = TaskKind::Timer as usize;
            (summary.backlog[kind], summary.first[kind].as_ref().map(|task| task.due_ms))
        };
        let replace = |old: &RowKey, new: &RowKey| {
            let mut batch = db.batch();
            batch.delete(old.as_bytes());
            batch.put(new.as_bytes(), Row::from(DueRow::default()).encode(new));
            db.write(batch).unwrap();
        };
        replace(&late, &early);
        assert_eq!(timers(1, false), (1, Some(10)));
        replace(&early, &late);
        assert_eq!(timers(1, false), (1, Some(10)), "an index of the same checkpoint is not rebuilt");
        assert_eq!(timers(2, true).0, 0, "a cancelled rebuild reads no row");
        assert_eq!(timers(2, false), (1, Some(20)));
    }
}
