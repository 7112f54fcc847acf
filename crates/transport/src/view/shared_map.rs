//! A copy-on-write map. Versions share their unchanged buckets, so a clone copies nothing, a write copies one bucket, and a
//! comparison visits only the buckets that were written.

use std::{
    borrow::Borrow,
    collections::BTreeMap,
    hash::{DefaultHasher, Hash, Hasher},
    sync::Arc,
};

const BUCKETS: usize = 256;

/// A map whose keys and values are cheap to clone. Its order is arbitrary, but the same in every run.
#[derive(Debug, Clone)]
pub struct SharedMap<K, V>(Arc<[Arc<BTreeMap<K, V>>; BUCKETS]>);

impl<K, V> Default for SharedMap<K, V> {
    fn default() -> Self {
        let empty = Arc::new(BTreeMap::new());
        Self(Arc::new(std::array::from_fn(|_| empty.clone())))
    }
}

fn bucket<Q: Hash + ?Sized>(key: &Q) -> usize {
    let mut hasher = DefaultHasher::new();
    key.hash(&mut hasher);
    hasher.finish() as usize % BUCKETS
}

impl<K: Ord + Hash + Clone, V: Clone> SharedMap<K, V> {
    /// The value of a key.
    pub fn get<Q: Ord + Hash + ?Sized>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        self.0[bucket(key)].get(key)
    }

    /// Sets a value, or with `None` removes the key.
    pub fn set(&mut self, key: K, value: Option<V>) {
        let entries = Arc::make_mut(&mut Arc::make_mut(&mut self.0)[bucket(&key)]);
        match value {
            Some(value) => entries.insert(key, value),
            None => entries.remove(&key),
        };
    }

    /// All entries.
    pub fn iter(&self) -> impl Iterator<Item = (&K, &V)> {
        self.0.iter().flat_map(|entries| entries.iter())
    }
}

impl<K: Ord + Clone, V: Eq + Clone> SharedMap<K, V> {
    /// The keys that only one map has, or whose values differ.
    pub(crate) fn differences(&self, other: &Self) -> Vec<K> {
        let mut keys = Vec::new();
        for (own, other) in self.0.iter().zip(other.0.iter()).filter(|(own, other)| !Arc::ptr_eq(own, other)) {
            let changed = own.iter().filter(|(key, value)| other.get(*key) != Some(*value)).map(|(key, _)| key);
            keys.extend(changed.chain(other.keys().filter(|key| !own.contains_key(*key))).cloned());
        }
        keys
    }

    /// Replaces each bucket that equals that of `other` with a reference to it.
    pub(crate) fn deduplicate(&mut self, other: &Self) {
        for (at, entries) in other.0.iter().enumerate() {
            if !Arc::ptr_eq(&self.0[at], entries) && self.0[at] == *entries {
                Arc::make_mut(&mut self.0)[at] = entries.clone();
            }
        }
    }
}
