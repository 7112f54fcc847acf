//! Lists the row keys of one app, for its removal. It seeks past other apps and past event blocks.

use std::collections::BTreeMap;

use stentor_engine::key::{Kind, Parts, RowKey, prefix_end};

use super::{ReadError, ShardReader, io_error};
use crate::{
    db::{Db, KeyRange},
    shard::{ShardCore, key_range},
};

impl ShardReader {
    /// The first `limit` row keys of `app` after the key `after`, ascending, without event blocks.
    pub async fn app_keys(&self, app: &str, after: &[u8], limit: usize) -> Result<Vec<RowKey>, ReadError> {
        let (app, from) = (app.as_bytes().to_vec(), [after, &[0]].concat());
        self.blocking(move |core, db| app_keys(core, db, &app, from, limit)).await
    }
}

fn app_keys(core: &ShardCore, db: &Db, app: &[u8], from: Vec<u8>, limit: usize) -> Result<Vec<RowKey>, ReadError> {
    let (start, end) = key_range(&core.slots());
    let from = from.max(start);
    if from >= end {
        return Ok(Vec::new());
    }
    let is_wanted =
        |key: &RowKey| *key.as_bytes() >= *from && Parts::of(key.as_bytes()).is_some_and(|it| it.app == app);
    // Whether each row exists. Dirty rows override frozen ones, and both override the disk.
    let mut exists = BTreeMap::new();
    let state = core.state.lock();
    for layer in state.cache.frozen().map(AsRef::as_ref).into_iter().chain([state.cache.dirty()]) {
        let changed = layer.rows.iter().filter(|(key, _)| is_wanted(key));
        exists.extend(changed.map(|(key, row)| (key.clone(), row.is_some())));
    }
    let snapshot = db.snapshot();
    drop(state);
    let app_start = |slot: u16| [&slot.to_be_bytes()[..], &[app.len() as u8], app].concat();
    let (mut iter, mut on_disk) = (snapshot.iter(KeyRange::new(from, end).once()), 0);
    iter.seek_to_first();
    while let Some(key) = iter.key().filter(|_| on_disk < limit) {
        let skip_to = match Parts::of(key) {
            Some(parts) if parts.app != app => {
                let here = app_start(parts.area);
                Some(if *key < *here { here } else { app_start(parts.area + 1) })
            }
            Some(parts) if parts.kind == Kind::EventBlock => Some(prefix_end(&key[..key.len() - parts.sub.len()])),
            Some(_) if !exists.contains_key(key) => {
                exists.insert(RowKey::from_bytes(key), true);
                on_disk += 1;
                None
            }
            _ => None,
        };
        match skip_to {
            Some(key) => iter.seek(key),
            None => iter.next(),
        }
    }
    iter.status().map_err(io_error)?;
    Ok(exists.into_iter().filter_map(|(key, exists)| exists.then_some(key)).take(limit).collect())
}
