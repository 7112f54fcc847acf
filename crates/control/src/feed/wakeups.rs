//! Tells workers which apps have become active in a shard, so that one wait per shard serves all idle consumers.
//!
//! The list lives in the leader's memory. An app is added at its first change, and then not again until a worker rearms it.
//! A worker rearms an app before it reads the feed's state, so every change is in that state or in the list.

use std::collections::{BTreeSet, VecDeque};

use stentor_engine::dedup::send_no::hash_words;
use stentor_proto::{ids::AppId, internal::FeedWakeups};

/// The app and the inbox of a `FeedWait` for the list. No user id has a line break.
pub const TOPIC: (&str, &str) = ("feed", "\nwakeups");
/// Apps in one `FeedStatesRead`.
pub const MAX_STATES: usize = 128;
/// Entries of the list. A worker that is further behind checks all apps.
const MAX_ENTRIES: usize = 1_024;
/// At this many, all apps are rearmed, which forgets the removed ones.
const MAX_LISTED: usize = 100_000;

/// The wake-ups of one shard in one term.
#[derive(Debug)]
pub struct Wakeups {
    /// The leader's term.
    pub term: u64,
    head: u64,
    entries: VecDeque<String>,
    /// The apps that were added and not rearmed since.
    listed: BTreeSet<Vec<u8>>,
}

impl Wakeups {
    /// Starts at a position that is not 0, and far from those of other lists.
    pub fn new(term: u64, now_ms: u64) -> Self {
        let head = hash_words([term, now_ms]) / 2 + 1;
        Self { term, head, entries: VecDeque::new(), listed: BTreeSet::new() }
    }

    /// The position after the newest entry.
    pub fn head(&self) -> u64 {
        self.head
    }

    /// Records a change of an app's feed or of one of its inboxes. Returns the head if that has moved.
    pub fn record(&mut self, app: &[u8]) -> Option<u64> {
        if self.listed.contains(app) {
            return None;
        }
        if self.listed.len() >= MAX_LISTED {
            self.listed.clear();
        }
        if self.entries.len() >= MAX_ENTRIES {
            self.entries.pop_front();
        }
        self.listed.insert(app.to_vec());
        self.entries.push_back(String::from_utf8_lossy(app).into_owned());
        self.head += 1;
        Some(self.head)
    }

    /// Makes the app's next change an entry.
    pub fn rearm(&mut self, app: &AppId) {
        self.listed.remove(app.as_str().as_bytes());
    }

    /// The entries after a position.
    pub fn after(&self, position: u64) -> FeedWakeups {
        let skipped = self.head.checked_sub(position).and_then(|new| (self.entries.len() as u64).checked_sub(new));
        let apps = skipped.map(|skipped| self.entries.range(skipped as usize..).cloned().collect());
        FeedWakeups { head: self.head, reset: skipped.is_none(), apps: apps.unwrap_or_default() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_app_is_listed_once_until_it_is_rearmed() {
        let mut wakeups = Wakeups::new(1, 5);
        let start = wakeups.head();
        assert_eq!([b"a", b"b", b"a"].map(|app| wakeups.record(app)), [Some(start + 1), Some(start + 2), None]);
        wakeups.rearm(&AppId::new("a").unwrap());
        assert_eq!([b"a", b"b"].map(|app| wakeups.record(app)), [Some(start + 3), None]);
        assert_eq!(wakeups.after(start + 1).apps, ["b", "a"]);
        assert_eq!(wakeups.after(start + 3), FeedWakeups { head: start + 3, ..FeedWakeups::default() });
    }

    #[test]
    fn a_foreign_or_overwritten_position_gets_a_reset() {
        let mut wakeups = Wakeups::new(1, 5);
        let start = wakeups.head();
        for app in 0..=MAX_ENTRIES {
            wakeups.record(app.to_string().as_bytes());
        }
        assert_eq!(wakeups.after(start + 1).apps.len(), MAX_ENTRIES);
        for position in [0, start, u64::MAX, Wakeups::new(2, 5).head(), Wakeups::new(1, 6).head()] {
            assert!(wakeups.after(position).reset, "{position}");
        }
    }
}
