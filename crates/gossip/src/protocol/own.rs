//! The records that this node owns: its card, and one for each user who is connected to it or has just left.

use foldhash::fast::FixedState;
use hashbrown::HashMap;
use stentor_proto::internal::{NodeCard, UserStatus};

use super::{
    map::get_or_insert_with,
    record::{Device, Entry},
};

/// How long the record of a user who has left is kept, in ms.
const GONE_MS: u64 = 60_000;

#[derive(Default)]
struct Kept {
    entry: Entry,
    /// Since when none of the user's devices is here, by the node's own clock.
    gone_ms: Option<u64>,
}

#[derive(Default)]
pub(super) struct Own {
    records: HashMap<Box<str>, Kept, FixedState>,
    card: NodeCard,
}

impl Own {
    pub(super) fn card(&self) -> &NodeCard {
        &self.card
    }

    /// False: nothing has changed.
    pub(super) fn set_card(&mut self, card: NodeCard) -> bool {
        std::mem::replace(&mut self.card, card) != self.card
    }

    pub(super) fn entries(&self) -> impl Iterator<Item = (&str, &Entry)> {
        self.records.iter().map(|(key, kept)| (&**key, &kept.entry))
    }

    pub(super) fn get(&self, key: &str) -> Option<&Entry> {
        self.records.get(key).map(|kept| &kept.entry)
    }

    pub(super) fn keys(&self) -> impl Iterator<Item = &str> {
        self.records.keys().map(|key| &**key)
    }

    pub(super) fn len(&self) -> usize {
        self.records.len()
    }

    /// A device's new state. False: nothing has changed.
    pub(super) fn put(&mut self, now_ms: u64, key: &str, device: Device) -> bool {
        self.change(now_ms, key, |entry| entry.put(device))
    }

    /// What a user has set. False: nothing has changed.
    pub(super) fn set(&mut self, now_ms: u64, key: &str, status: &UserStatus) -> bool {
        self.change(now_ms, key, |entry| entry.set(status))
    }

    fn change(&mut self, now_ms: u64, key: &str, what: impl FnOnce(&mut Entry) -> bool) -> bool {
        let kept = get_or_insert_with(&mut self.records, key, Kept::default);
        if !what(&mut kept.entry) {
            return false;
        }
        kept.gone_ms = (!kept.entry.is_here()).then_some(now_ms);
        true
    }

    /// Forgets those who left long ago, and calls `gone` with each key.
    pub(super) fn forget(&mut self, now_ms: u64, mut gone: impl FnMut(&str)) {
        self.records.retain(|key, kept| {
            let stays = kept.gone_ms.is_none_or(|since| now_ms < since + GONE_MS);
            if !stays {
                gone(key);
            }
            stays
        });
    }
}
