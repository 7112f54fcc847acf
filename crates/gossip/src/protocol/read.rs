//! Watches and reads presence. A user appears as the merge of this node's record and the home's view.

use std::{collections::BTreeSet, ops::Range};

use stentor_proto::v1::PresenceState;

use super::{
    Device, Gossip, Seen,
    buckets::{Buckets, bucket_of, buckets_of},
    exchange::session_for,
    notices::is_topic,
    record::Entry,
};

impl Gossip {
    /// Whether [`Self::see`] is the truth about a watched user. If not, the user's presence is unknown, which is not offline.
    pub fn knows(&self, key: &str) -> bool {
        // A node that is alone is every user's home, so its views say little until it has met the others.
        let may_lack_users = self.is_starting && !self.seeds.is_empty()
            || self.others.values().any(|other| other.is_up() && !other.has_greeted);
        self.watched.is_answered(key) && (!may_lack_users || self.see(key).is_some_and(|seen| seen.is_here()))
    }

    /// What this node has of a user; `None` if that is nothing. See [`Self::knows`].
    pub fn see(&self, key: &str) -> Option<Seen> {
        let view = self.watched.view(key).map(Entry::from_proto).filter(|view| *view != Entry::default());
        // Of equal records the first counts, and the view's record of this node may be older than its own.
        let entries: Vec<&Entry> = self.own.get(key).into_iter().chain(&view).collect();
        // A status without a device stands with one that nobody has.
        let nobody = Device { id: 0, session_no: 0, since_ms: 0, state: PresenceState::Offline, seen_ms: 0 };
        let told = entries.iter().flat_map(|entry| {
            let devices = entry.devices.iter().copied().chain(entry.devices.is_empty().then_some(nobody));
            devices.map(|device| (device, entry.status.as_deref()))
        });
        (!entries.is_empty()).then(|| Seen::of(told))
    }

    /// Makes this node learn a user's presence, and [`Self::take_changed`] report the first answer and each change. The key
    /// can also be a [`profile_topic`].
    pub fn watch(&mut self, key: &str) {
        if is_topic(key) {
            self.topics.insert(key.into());
        } else if self.watched.watch(key) {
            self.tell_interest(key);
        }
    }

    /// Ends that.
    pub fn unwatch(&mut self, key: &str) {
        if is_topic(key) {
            self.topics.remove(key);
        } else if self.watched.unwatch(key) {
            self.tell_interest(key);
        }
    }

    /// Watches all users of an app in these slots, and perhaps in adjacent ones. Those who are connected count as changed.
    pub fn follow(&mut self, app: &str, slots: Range<u16>) {
        let buckets: Buckets = buckets_of(&slots).collect();
        self.watched.follow(app, slots);
        self.tell_follow(app, &buckets);
    }

    /// Ends one [`Self::follow`] of exactly these slots.
    pub fn unfollow(&mut self, app: &str, slots: &Range<u16>) {
        let ended = self.watched.unfollow(app, slots);
        self.tell_follow(app, &ended);
    }

    /// Watched users who have changed since this was last asked.
    pub fn take_changed(&mut self) -> BTreeSet<Box<str>> {
        std::mem::take(&mut self.changed)
    }

    fn tell_interest(&mut self, key: &str) {
        if let Some(session) = session_for(&mut self.peers, &self.homes, bucket_of(key)) {
            session.interests.push(key);
        }
    }

    fn tell_follow(&mut self, app: &str, buckets: &Buckets) {
        for bucket in buckets.iter() {
            if let Some(session) = session_for(&mut self.peers, &self.homes, bucket) {
                session.follows.entry(app.into()).or_default().insert(bucket);
            }
        }
    }

    pub(super) fn note(&mut self, key: &str) {
        if self.topics.contains(key) || self.watched.wants(key) {
            self.changed.insert(key.into());
        }
    }
}
