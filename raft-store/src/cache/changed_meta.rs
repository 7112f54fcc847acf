//! Notes which rows of the meta shard have changed, so that a broker updates its view without reading the others. It is off
//! until a reader asks, and after a snapshot.

use std::collections::BTreeSet;

use stentor_engine::{
    key::{Kind, RowKey},
    rows::Row,
};

use crate::{
    ReadError, ShardReader,
    db::Db,
    reader::{decode_row, io_error},
    shard::ShardCore,
};

/// The watched kinds and the changed keys; `None` while it is off.
#[derive(Default)]
pub(crate) struct ChangedMeta(Option<(&'static [Kind], BTreeSet<RowKey>)>);

impl ChangedMeta {
    pub(crate) fn add(&mut self, key: &RowKey) {
        if let Some((kinds, keys)) = &mut self.0
            && key.kind().is_some_and(|kind| kinds.contains(&kind))
        {
            keys.insert(key.clone());
        }
    }
}

/// Changed rows, all as of the same command.
pub struct MetaChanges {
    /// The index of the last entry that they include completely.
    pub position: u64,
    /// `None` is a removed row.
    pub rows: Vec<(RowKey, Option<Row>)>,
}

impl ShardReader {
    /// The rows of these kinds that were written since the last call. `None`: any may have been, and the caller must scan
    /// them and call again. A shard supports one caller.
    pub async fn take_changed_meta(&self, kinds: &'static [Kind]) -> Result<Option<MetaChanges>, ReadError> {
        let read = move |core: &ShardCore, db: &Db| {
            let mut state = core.state.lock();
            let Some((_, keys)) = state.cache.changed_meta.0.replace((kinds, BTreeSet::new())) else { return Ok(None) };
            let (mut rows, mut evicted) = (Vec::new(), Vec::<RowKey>::new());
            for key in keys {
                match state.cache.peek(&key) {
                    Some(row) => rows.push((key, row.cloned())),
                    None => evicted.push(key),
                }
            }
            let (position, snapshot) = (state.progress.applied.map_or(0, |id| id.index), db.snapshot());
            drop(state);
            if !evicted.is_empty() {
                for (key, value) in evicted.iter().zip(snapshot.multi_get(evicted.iter().map(|key| key.as_bytes()))) {
                    let row = value.map_err(io_error)?.map(|value| decode_row(key.as_bytes(), &value)).transpose()?;
                    rows.push((key.clone(), row));
                }
            }
            Ok(Some(MetaChanges { position, rows }))
        };
        self.blocking(read).await
    }
}
