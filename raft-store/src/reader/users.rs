//! Lists the users of one app. It seeks from user to user, past conversations and other apps.

use std::collections::{BTreeMap, BTreeSet};

use stentor_engine::key::{Class, Entity, Parts, RowKey, prefix_end};
use stentor_proto::ids::UserId;

use super::{ReadError, ShardReader, io_error};
use crate::{
    db::{Db, KeyRange},
    shard::{ShardCore, key_range},
};

impl ShardReader {
    /// The first `limit` users of `app` who have a row in this shard, in key order, beginning behind `after`.
    pub async fn users(&self, app: &str, after: Option<&UserId>, limit: usize) -> Result<Vec<String>, ReadError> {
        let from = after.map(|user| prefix_end(Entity::user(app, user.as_str()).as_bytes())).unwrap_or_default();
        let app = app.to_owned();
        self.blocking(move |core, db| users(core, db, &app, from, limit)).await
    }
}

/// The user of `app` whose row this is.
fn owner<'a>(key: &'a [u8], app: &str) -> Option<&'a str> {
    let parts = Parts::of(key).filter(|it| it.app == app.as_bytes() && it.kind.class() == Some(Class::User))?;
    str::from_utf8(parts.id).ok()
}

/// A sign-in code or a revocation that was made for an id does not make it a user, nor is a bucket of push tokens one.
fn is_code(key: &[u8]) -> bool {
    use stentor_engine::key::Kind;
    Parts::of(key).is_some_and(|it| matches!(it.kind, Kind::SignInCodes | Kind::DevicePasswords | Kind::PushOwners))
}

fn users(core: &ShardCore, db: &Db, app: &str, from: Vec<u8>, limit: usize) -> Result<Vec<String>, ReadError> {
    let (start, end) = key_range(&core.slots());
    let from = from.max(start);
    if from >= end {
        return Ok(Vec::new());
    }
    // Whether each row in memory exists. Dirty rows override frozen ones, and both override the disk.
    let mut exists: BTreeMap<RowKey, bool> = BTreeMap::new();
    let state = core.state.lock();
    for layer in state.cache.frozen().map(AsRef::as_ref).into_iter().chain([state.cache.dirty()]) {
        let changed =
            layer.rows.iter().filter(|(key, _)| *key.as_bytes() >= *from && owner(key.as_bytes(), app).is_some());
        exists.extend(changed.map(|(key, row)| (key.clone(), row.is_some() && !is_code(key.as_bytes()))));
    }
    let snapshot = db.snapshot();
    drop(state);
    let in_memory = exists.iter().filter(|(_, exists)| **exists).filter_map(|(key, _)| owner(key.as_bytes(), app));
    let mut found: BTreeSet<_> = in_memory.map(|user| (Entity::user(app, user), user.to_owned())).collect();
    let first_user =
        |slot: u16| [&slot.to_be_bytes()[..], &[app.len() as u8], app.as_bytes(), &[Class::User as u8]].concat();
    let (mut iter, mut on_disk) = (snapshot.iter(KeyRange::new(from, end).once()), 0);
    iter.seek_to_first();
    while let Some(key) = iter.key().filter(|_| on_disk < limit) {
        let skip_to = match owner(key, app) {
            Some(_) if exists.get(key) == Some(&false) || is_code(key) => None,
            Some(user) => {
                let entity = Entity::user(app, user);
                let next = prefix_end(entity.as_bytes());
                found.insert((entity, user.to_owned()));
                on_disk += 1;
                Some(next)
            }
            None => Parts::of(key).map(|parts| {
                let here = first_user(parts.area);
                if *key < *here { here } else { first_user(parts.area + 1) }
            }),
        };
        match skip_to {
            Some(key) => iter.seek(key),
            None => iter.next(),
        }
    }
    iter.status().map_err(io_error)?;
    Ok(found.into_iter().map(|(_, user)| user).take(limit).collect())
}
