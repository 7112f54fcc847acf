//! Notices that a user's profile has changed. They travel in a fixed ring of records, so a bulk update does not grow the
//! nodes' tables, and lost datagrams are repaired as for presence. A record holds its topic as the text of a status.

use stentor_proto::internal::UserStatus;
use twox_hash::XxHash3_64;

use super::{Gossip, record::Entry, user_key};

/// Records in a node's ring. A peer that is behind by more notices misses the oldest.
const RING: u64 = 4_096;

/// The key to watch for changes of a profile. It does not name the user, who may have been erased.
pub fn profile_topic(app: &str, user: &str) -> String {
    format!("/{:016x}", XxHash3_64::oneshot(user_key(app, user).as_bytes()))
}

/// The key that a changed record concerns. No user's key begins with a slash.
pub(super) fn subject<'a>(key: &'a str, entry: &'a Entry) -> &'a str {
    match &entry.status {
        Some(notice) if key.starts_with('/') => &notice.text,
        _ => key,
    }
}

impl Gossip {
    /// Wakes the watchers of a topic on all nodes.
    pub fn announce(&mut self, now_ms: u64, topic: &str) {
        self.notices += 1;
        let notice = UserStatus { text: topic.to_owned(), version: self.notices, ..UserStatus::default() };
        self.own.set(now_ms, &format!("/{}", self.notices % RING), &notice);
        self.note(topic);
    }
}
