//! Finds a user by the hash of the id. The hash gives the slot, so it takes at most one seek per 16,384 users of the app.

use std::ops::Bound;

use stentor_engine::key::{Entity, Parts, prefix_end};
use stentor_proto::ids::{Slot, id_hash};

use super::{ReadError, ShardReader, io_error};
use crate::{
    db::{Db, KeyRange},
    shard::ShardCore,
};

impl ShardReader {
    /// The user with this [`id_hash`]. Until the next checkpoint, it can be one whose rows were removed.
    pub async fn user_by_hash(&self, app: &str, hash: u64) -> Result<Option<String>, ReadError> {
        let app = app.to_owned();
        self.blocking(move |core, db| find(core, db, &app, hash)).await
    }
}

fn user_of(key: &[u8]) -> Option<&str> {
    str::from_utf8(Parts::of(key)?.id).ok()
}

fn find(core: &ShardCore, db: &Db, app: &str, hash: u64) -> Result<Option<String>, ReadError> {
    let first = Entity::users_in(Slot::of_hash(hash), app);
    let end = prefix_end(&first);
    let state = core.state.lock();
    for layer in state.cache.layers() {
        let keys = layer.order.range::<[u8], _>((Bound::Included(first.as_slice()), Bound::Excluded(end.as_slice())));
        if let Some(user) = keys.filter_map(|key| user_of(key.as_bytes())).find(|user| id_hash(app, user) == hash) {
            return Ok(Some(user.to_owned()));
        }
    }
    let snapshot = db.snapshot();
    drop(state);
    let mut iter = snapshot.iter(KeyRange::new(first.clone(), end));
    iter.seek_to_first();
    while let Some(key) = iter.key() {
        let Some(user) = user_of(key) else { break };
        if id_hash(app, user) == hash {
            return Ok(Some(user.to_owned()));
        }
        let next = prefix_end(&key[..first.len() + size_of::<u16>() + user.len()]);
        iter.seek(next);
    }
    iter.status().map_err(io_error)?;
    Ok(None)
}
