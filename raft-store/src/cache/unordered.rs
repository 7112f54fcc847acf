//! Lists send states, which the cache keeps unordered because every send changes them. Each call scans the rows that
//! changed since the last checkpoint, so it is meant for rare work.

use std::collections::BTreeMap;

use stentor_engine::key::{RowKey, prefix_end};

use crate::{
    db::KeyRange,
    reader::{ReadError, ShardReader, io_error},
};

impl ShardReader {
    /// The keys of the first `limit` send states under a prefix, ascending.
    pub async fn send_states(&self, prefix: RowKey, limit: usize) -> Result<Vec<RowKey>, ReadError> {
        self.blocking(move |core, db| {
            let (prefix, state) = (prefix.as_bytes(), core.state.lock());
            let changed = state.cache.changed_keys().filter(|key| key.as_bytes().starts_with(prefix));
            let mut exists: BTreeMap<_, _> =
                changed.map(|key| (key.clone(), state.cache.peek(key).flatten().is_some())).collect();
            let (snapshot, most) = (db.snapshot(), exists.len() + limit);
            drop(state);
            let mut iter = snapshot.iter(KeyRange::new(prefix, prefix_end(prefix)).once());
            iter.seek_to_first();
            while let Some(key) = iter.key().filter(|_| exists.len() < most) {
                exists.entry(RowKey::from_bytes(key)).or_insert(true);
                iter.next();
            }
            iter.status().map_err(io_error)?;
            Ok(exists.into_iter().filter_map(|(key, exists)| exists.then_some(key)).take(limit).collect())
        })
        .await
    }
}
