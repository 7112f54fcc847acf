//! Measures the bytes that one app has in a replica, as of its last checkpoint.

use stentor_engine::key::{Parts, prefix_end};

use super::{ReadError, ShardReader, io_error};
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
}

fn app_bytes(core: &ShardCore, db: &Db, app: &[u8], exact_bytes: u64) -> Result<u64, ReadError> {
    let (start, end) = key_range(&core.slots);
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
