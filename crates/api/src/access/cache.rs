//! A bounded cache of access rows, absent ones included, which the journal of changes keeps current.

use std::collections::HashMap;

use parking_lot::Mutex;
use stentor_engine::meta::access::journal;
use stentor_proto::{Bytes, internal::AccessJournalRow};
use tokio::sync::watch;

use super::Found;

/// The estimated memory of each of the two generations. It holds the keys of about 16,000 callers.
const GENERATION_BYTES: usize = 8 * 1024 * 1024;
const ENTRY_BYTES: usize = 64;
const REVOCATION_BYTES: usize = 320;

/// The access rows that a node has read.
#[derive(Default)]
pub struct Cache {
    /// It changes only while `rows` is locked.
    journal: watch::Sender<AccessJournalRow>,
    rows: Mutex<Generations>,
}

/// Keys with their rows, by tag.
#[derive(Default)]
struct Generations {
    recent: HashMap<u32, (Box<[u8]>, Found)>,
    older: HashMap<u32, (Box<[u8]>, Found)>,
    recent_bytes: usize,
}

impl Generations {
    fn get(&mut self, key: &[u8]) -> Option<Found> {
        let tag = journal::tag(key);
        if let Some((known, found)) = self.recent.get(&tag) {
            return (**known == *key).then(|| found.clone());
        }
        let (_, found) = self.older.remove(&tag).filter(|(known, _)| **known == *key)?;
        self.put(key, found.clone());
        Some(found)
    }

    fn put(&mut self, key: &[u8], found: Found) {
        if self.recent_bytes > GENERATION_BYTES {
            (self.older, self.recent_bytes) = (std::mem::take(&mut self.recent), 0);
        }
        let revocations = found.as_ref().map_or(0, |row| row.revoked.len().max(1));
        self.recent_bytes += ENTRY_BYTES + key.len() + revocations * REVOCATION_BYTES;
        self.recent.insert(journal::tag(key), (key.into(), found));
    }
}

impl Cache {
    /// The number of the latest change that this node knows; 0: the cluster has no rows.
    pub fn head(&self) -> u64 {
        self.journal.borrow().head
    }

    /// The latest changes.
    pub fn watch(&self) -> watch::Receiver<AccessJournalRow> {
        self.journal.subscribe()
    }

    /// Waits until a row with one of these tags may have changed after `head`.
    pub async fn changed(&self, mut head: u64, tags: &[u32]) {
        let is_touched = |now: &AccessJournalRow| journal::touches(now, std::mem::replace(&mut head, now.head), tags);
        drop(self.watch().wait_for(is_touched).await);
    }

    /// Takes in a broker's journal, and drops the rows that have changed. After a gap, it drops all.
    pub fn advance(&self, newer: &AccessJournalRow) {
        let mut rows = self.rows.lock();
        match journal::since(newer, self.head()) {
            Some([]) => {}
            Some(tags) => {
                for tag in tags {
                    rows.recent.remove(tag);
                    rows.older.remove(tag);
                }
                self.journal.send_modify(|own| journal::append(own, tags));
            }
            None => {
                *rows = Generations::default();
                self.journal.send_replace(newer.clone());
            }
        }
    }

    /// The head, and for each key its row if that is known.
    pub(super) fn get(&self, keys: &[Bytes]) -> (u64, Vec<Option<Found>>) {
        let mut rows = self.rows.lock();
        let head = self.head();
        (head, keys.iter().map(|key| if head == 0 { Some(None) } else { rows.get(key) }).collect())
    }

    /// Keeps a row that was read at `head` or later, unless a change has overtaken the read.
    pub(super) fn put(&self, head: u64, key: &[u8], found: Found) {
        let mut rows = self.rows.lock();
        if !journal::touches(&self.journal.borrow(), head, &[journal::tag(key)]) {
            rows.put(key, found);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn advance(cache: &Cache, head: u64, key: &str) {
        cache.advance(&AccessJournalRow { head, tags: vec![journal::tag(key.as_bytes())], removed: Vec::new() });
    }

    fn has(cache: &Cache, key: &'static str) -> bool {
        cache.get(&[key.into()]).1[0].is_some()
    }

    #[test]
    fn no_row_outlives_its_change() {
        let cache = Cache::default();
        advance(&cache, 1, "cat");
        ["ann", "bob"].iter().for_each(|key| cache.put(1, key.as_bytes(), None));
        advance(&cache, 2, "ann");
        assert!(!has(&cache, "ann") && has(&cache, "bob"));
        cache.put(1, b"ann", None);
        assert!(!has(&cache, "ann"), "the change has overtaken this read");
        advance(&cache, 1, "bob");
        assert!(has(&cache, "bob") && cache.head() == 2, "a broker that lags changes nothing");
        advance(&cache, 4, "cat");
        cache.put(2, b"ann", None);
        assert!(!has(&cache, "ann") && !has(&cache, "bob"), "change 3 is unknown");
    }

    #[test]
    fn keys_with_the_same_tag_are_told_apart() {
        let cache = Cache::default();
        advance(&cache, 1, "cat");
        assert_eq!(journal::tag(b"plumless"), journal::tag(b"buckeroo"));
        cache.put(1, b"plumless", None);
        assert!(has(&cache, "plumless") && !has(&cache, "buckeroo"));
    }

    #[test]
    fn only_unused_rows_are_evicted() {
        let cache = Cache::default();
        advance(&cache, 1, "cat");
        ["ann", "bob"].iter().for_each(|key| cache.put(1, key.as_bytes(), None));
        for n in 0..30 {
            cache.put(1, &vec![n; GENERATION_BYTES / 10], None);
            assert!(has(&cache, "ann"));
        }
        assert!(!has(&cache, "bob"));
    }
}
