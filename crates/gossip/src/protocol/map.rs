//! Maps whose keys are `Box<str>`, which is smaller than `String`.

use std::hash::BuildHasher;

use hashbrown::{HashMap, hash_map::EntryRef};

/// The value of `key`. The key is allocated only if it is new.
pub fn get_or_insert_with<'a, V>(
    map: &'a mut HashMap<Box<str>, V, impl BuildHasher>,
    key: &str,
    new: impl FnOnce() -> V,
) -> &'a mut V {
    match map.entry_ref(key) {
        EntryRef::Occupied(entry) => entry.into_mut(),
        EntryRef::Vacant(entry) => entry.insert_with_key(key.into(), new()),
    }
}
