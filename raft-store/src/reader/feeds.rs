//! Lists the apps that have a feed in a shard. Feeds lie in the shard's first slot, so it takes two seeks per app there.

use std::collections::BTreeSet;

use stentor_engine::key::{Class, Kind, Parts, prefix_end, toward};

use super::{ReadError, ShardReader, io_error};
use crate::{
    db::{Db, KeyRange},
    shard::ShardCore,
};

impl ShardReader {
    /// The apps with a feed, whether it is on or off. It can include one whose feed was just removed.
    pub async fn feed_apps(&self) -> Result<BTreeSet<Vec<u8>>, ReadError> {
        self.blocking(feed_apps).await
    }
}

pub(crate) fn feed_apps(core: &ShardCore, db: &Db) -> Result<BTreeSet<Vec<u8>>, ReadError> {
    let app_of = |key: &[u8]| Parts::of(key).filter(|it| it.kind == Kind::Feed).map(|it| it.app.to_vec());
    let state = core.state.lock();
    let mut apps: BTreeSet<Vec<u8>> = state.cache.changed_keys().filter_map(|key| app_of(key.as_bytes())).collect();
    let snapshot = db.snapshot();
    drop(state);
    let slot = core.slots().start.to_be_bytes();
    let mut iter = snapshot.iter(KeyRange::new(slot.to_vec(), prefix_end(&slot)).once());
    iter.seek_to_first();
    while let Some(key) = iter.key() {
        apps.extend(app_of(key));
        let app_end = || prefix_end(&key[..3 + usize::from(key[2])]);
        let next = toward(Class::Feed, key).unwrap_or_else(app_end);
        iter.seek(next);
    }
    iter.status().map_err(io_error)?;
    Ok(apps)
}
