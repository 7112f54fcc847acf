//! Measures the bytes that one app has in a replica, as of its last checkpoint, and the bytes of its files as of now.

use std::collections::BTreeSet;

use stentor_engine::{
    conversation::files::quota::FileBytes,
    key::{Kind, Parts, RowKey, prefix_end},
    rows::Row,
};

use super::{ReadError, ShardReader, decode_row, io_error};
use crate::{
    db::{Db, KeyRange},
    shard::{ShardCore, key_range},
};

impl ShardReader {
    /// The bytes of `app`'s keys and values. The first `exact_bytes` are counted. The rest is estimated from the tables,
    /// where data is compressed and deleted data remains until its compaction.
    pub async fn app_bytes(&self, app: &str, exact_bytes: u64) -> Result<u64, ReadError> {
        let app = app.as_bytes().to_vec();
        self.blocking(move |core, db| app_bytes(core, db, &app, exact_bytes)).await
    }

    /// The sizes of `app`'s files, unsent ones included. It takes two seeks per conversation or user, and reads each file's row.
    pub async fn app_file_bytes(&self, app: &str, by_user: bool) -> Result<FileBytes, ReadError> {
        let app = app.as_bytes().to_vec();
        self.blocking(move |core, db| file_bytes(core, db, &app, by_user)).await
    }
}

fn app_bytes(core: &ShardCore, db: &Db, app: &[u8], exact_bytes: u64) -> Result<u64, ReadError> {
    let (start, end) = key_range(&core.slots());
    let app_start = |slot: u16| [&slot.to_be_bytes()[..], &[app.len() as u8], app].concat();
    let (mut iter, mut bytes) = (db.iter(KeyRange::new(start, end).once()), 0);
    iter.seek_to_first();
    while let Some((key, value)) = iter.item() {
        let skip_to = match Parts::of(key) {
            Some(parts) if parts.app != app => {
                let here = app_start(parts.area);
                Some(if *key < *here { here } else { app_start(parts.area + 1) })
            }
            Some(parts) if bytes >= exact_bytes => {
                bytes += db.size_of(key, &prefix_end(&app_start(parts.area)));
                Some(app_start(parts.area + 1))
            }
            Some(_) => {
                bytes += (key.len() + value.len()) as u64;
                None
            }
            None => None,
        };
        match skip_to {
            Some(key) => iter.seek(key),
            None => iter.next(),
        }
    }
    iter.status().map_err(io_error)?;
    Ok(bytes)
}

fn file_bytes(core: &ShardCore, db: &Db, app: &[u8], by_user: bool) -> Result<FileBytes, ReadError> {
    let mut bytes = FileBytes::default();
    let mut count = |row: &Row| {
        if let Row::File(row) = row
            && let Some(file) = &row.file
        {
            bytes.add(by_user.then_some(file.sender.as_str()), file.size);
        }
    };
    let is_file = |key: &&RowKey| Parts::of(key.as_bytes()).is_some_and(|it| it.kind == Kind::File && it.app == app);
    // One upload can fill a quota, so the rows in memory count too.
    let state = core.state.lock();
    let changed: BTreeSet<RowKey> = state.cache.changed_keys().filter(is_file).cloned().collect();
    changed.iter().filter_map(|key| state.cache.peek(key).flatten()).for_each(&mut count);
    let snapshot = db.snapshot();
    drop(state);
    let (start, end) = key_range(&core.slots());
    let app_start = |slot: u16| [&slot.to_be_bytes()[..], &[app.len() as u8], app].concat();
    let mut iter = snapshot.iter(KeyRange::new(start, end).once());
    iter.seek_to_first();
    while let Some((key, value)) = iter.item() {
        let skip_to = match Parts::of(key) {
            Some(parts) if parts.app != app => {
                let here = app_start(parts.area);
                Some(if *key < *here { here } else { app_start(parts.area + 1) })
            }
            Some(parts) if parts.kind != Kind::File => {
                let entity = &key[..key.len() - parts.sub.len() - 1];
                Some(if parts.kind < Kind::File { [entity, &[Kind::File as u8]].concat() } else { prefix_end(entity) })
            }
            Some(_) if !changed.contains(key) => {
                count(&decode_row(key, value)?);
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
    Ok(bytes)
}
