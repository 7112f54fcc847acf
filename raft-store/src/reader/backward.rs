//! Scans rows in descending order of their keys.

use std::{
    collections::{BTreeMap, btree_map::Entry},
    ops::Bound,
};

use stentor_engine::{key::RowKey, rows::Row};

use super::{ReadError, ShardReader, decode_row, io_error, listed};
use crate::{
    db::{Db, KeyRange},
    shard::ShardCore,
};

impl ShardReader {
    /// As [`Self::scan`], for the rows from `last` down to `first`, both included.
    pub async fn scan_back(&self, first: RowKey, last: RowKey, limit: usize) -> Result<Vec<(RowKey, Row)>, ReadError> {
        if first > last {
            return Ok(Vec::new());
        }
        self.blocking(move |core, db| scan_back(core, db, (first.as_bytes(), last.as_bytes()), limit)).await
    }
}

fn scan_back(
    core: &ShardCore,
    db: &Db,
    (first, last): (&[u8], &[u8]),
    limit: usize,
) -> Result<Vec<(RowKey, Row)>, ReadError> {
    let mut merged: BTreeMap<RowKey, Option<Row>> = BTreeMap::new();
    let state = core.state.lock();
    for layer in state.cache.layers() {
        let mut found = 0;
        for key in layer.order.range::<[u8], _>((Bound::Included(first), Bound::Included(last))).rev() {
            if found == limit {
                break;
            }
            if let (Some(row), Entry::Vacant(place)) = (layer.rows.get(key), merged.entry(key.clone())) {
                found += usize::from(row.is_some());
                place.insert(row.clone());
            }
        }
    }
    let snapshot = db.snapshot();
    drop(state);
    let mut iter = snapshot.iter(KeyRange::new(first, [last, &[0]].concat()));
    iter.seek_for_prev(last);
    let mut on_disk = 0;
    while let Some((key, value)) = iter.item().filter(|_| on_disk < limit) {
        if listed(key) && !merged.contains_key(key) {
            merged.insert(RowKey::from_bytes(key), Some(decode_row(key, value)?));
            on_disk += 1;
        }
        iter.prev();
    }
    iter.status().map_err(io_error)?;
    Ok(merged.into_iter().rev().filter_map(|(key, row)| Some((key, row?))).take(limit).collect())
}
