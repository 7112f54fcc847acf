//! A bounded map of what a sender keeps per credential: tokens and connections. Its keys are hashes, so changed
//! credentials get a new entry.

use std::collections::HashMap;

use parking_lot::Mutex;
use ring::digest::{SHA256, digest};

/// Users choose the origins of Web Push endpoints, and each origin needs a token.
const MAX_ENTRIES: usize = 4_096;
/// An entry is dropped after this long without use. No token lasts longer.
const MAX_IDLE_MS: u64 = 12 * 3_600_000;

pub(crate) struct Cache<T> {
    /// Each value with the time of its last use.
    entries: Mutex<HashMap<Vec<u8>, (T, u64)>>,
}

impl<T> Default for Cache<T> {
    fn default() -> Self {
        Self { entries: Mutex::default() }
    }
}

impl<T: Clone> Cache<T> {
    /// The value of `key`, which `create` makes on first use.
    pub(crate) fn get(&self, key: &[u8], now_ms: u64, create: impl FnOnce() -> T) -> T {
        let key = digest(&SHA256, key).as_ref().to_vec();
        let mut entries = self.entries.lock();
        if let Some((value, used_ms)) = entries.get_mut(&key) {
            *used_ms = now_ms;
            return value.clone();
        }
        entries.retain(|_, (_, used_ms)| now_ms.saturating_sub(*used_ms) < MAX_IDLE_MS);
        if entries.len() >= MAX_ENTRIES
            && let Some(oldest) = entries.iter().min_by_key(|(_, (_, used_ms))| *used_ms).map(|(key, _)| key.clone())
        {
            entries.remove(&oldest);
        }
        entries.entry(key).or_insert((create(), now_ms)).0.clone()
    }
}

/// A bearer token.
#[derive(Clone)]
pub(crate) struct Token {
    pub(crate) text: String,
    pub(crate) issued_ms: u64,
    /// It is replaced at this age.
    pub(crate) renew_after_ms: u64,
}

impl Token {
    /// A token from the future is stale too: the clock has been corrected since. Concurrent callers read the clock at
    /// slightly different times, so a minute is tolerated.
    pub(crate) fn is_fresh(&self, now_ms: u64) -> bool {
        (self.issued_ms.saturating_sub(60_000)..self.issued_ms.saturating_add(self.renew_after_ms)).contains(&now_ms)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn idle_entries_and_the_least_recently_used_one_are_dropped() {
        let cache = Cache::default();
        for n in 0..=MAX_ENTRIES as u64 {
            cache.get(&n.to_be_bytes(), n, || n);
            assert_eq!(cache.get(&0_u64.to_be_bytes(), n + 1, || u64::MAX), 0);
        }
        assert_eq!(cache.entries.lock().len(), MAX_ENTRIES);
        cache.get(b"later", 2 * MAX_IDLE_MS, || 0);
        assert_eq!(cache.entries.lock().len(), 1);
    }
}
