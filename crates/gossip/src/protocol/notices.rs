//! Notices that a user's profile has changed. They go to all nodes: profiles change far less often than devices begin to
//! watch them, so homes would cost more than they save.

use std::collections::VecDeque;

use stentor_proto::internal::presence_item::Kind;
use twox_hash::XxHash3_64;

use super::{Gossip, user_key};

/// Notices that are kept for new sessions, and that wait for one node. A node that is behind by more misses some.
pub(super) const KEPT: usize = 4_096;
/// How long a notice is repeated to new sessions, in ms.
const KEPT_MS: u64 = 60_000;

/// The key to watch for changes of a profile. It does not name the user, who may have been erased.
pub fn profile_topic(app: &str, user: &str) -> String {
    format!("/{:016x}", XxHash3_64::oneshot(user_key(app, user).as_bytes()))
}

/// No user's key begins with a slash.
pub(super) fn is_topic(key: &str) -> bool {
    key.starts_with('/')
}

/// This node's last notices with their times, the oldest first.
#[derive(Default)]
pub(super) struct Notices(VecDeque<(u64, Box<str>)>);

impl Notices {
    pub(super) fn recent(&self, now_ms: u64) -> impl Iterator<Item = Kind> + '_ {
        let recent = self.0.iter().filter(move |(at_ms, _)| now_ms < at_ms + KEPT_MS);
        recent.map(|(_, topic)| Kind::Notice(topic.to_string()))
    }
}

impl Gossip {
    /// Wakes the watchers of a topic on all nodes.
    pub fn announce(&mut self, now_ms: u64, topic: &str) {
        if self.notices.0.len() >= KEPT {
            self.notices.0.pop_front();
        }
        self.notices.0.push_back((now_ms, topic.into()));
        for session in self.sessions() {
            if session.fixed.len() >= KEPT {
                session.fixed.pop_front();
            }
            session.fixed.push_back(Kind::Notice(topic.to_owned()));
        }
        self.note(topic);
    }
}
