//! What a node keeps of another one: its card, whether it is up, and for a node of an earlier release a copy of its records.
//! Changes apply in version order; after a gap, the missing ones are requested.

use std::collections::BTreeMap;

use foldhash::fast::FixedState;
use hashbrown::HashMap;
use stentor_proto::{
    Message,
    internal::{NodeCard, Record, Records, Want},
};

use super::record::Entry;

/// How long an answer may take before it is asked for again, in ms.
const ASK_AGAIN_MS: u64 = 200;
/// Datagrams that came before their turn and are kept for it: twice as many as come at a time.
const AHEAD: usize = 64;

/// A datagram below this size had room for further records, so it reaches the owner's last version.
const LAST_BYTES: usize = 800;
/// Calls of [`Copy::forget`] that a user who has left outlasts.
const GONE_ROUNDS: u8 = 3;

/// How a node exchanges presence.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Protocol {
    /// Only the membership protocol has told of it.
    #[default]
    Unknown,
    Broadcast,
    Homes,
}

struct Copied {
    entry: Entry,
    /// In which pass it came last; see [`Copy::begin_anew`].
    pass: u8,
    gone_rounds: u8,
}

#[derive(Default)]
pub(super) struct Copy {
    epoch: u64,
    upto: u64,
    /// How far the owner's records have come, as far as he was heard.
    heard: u64,
    asked_ms: Option<u64>,
    entries: HashMap<Box<str>, Copied, FixedState>,
    /// The last answer so far ends here, and there is more to ask for.
    more_at: u64,
    /// What came before its turn, by what it follows.
    ahead: BTreeMap<u64, Records>,
    pass: u8,
    /// A copy that began anew is whole from here on; 0: it is.
    whole_upto: u64,
    forgotten: u64,
    /// A version that was the owner's last.
    last: Option<u64>,
    /// Whether the copy has had all records at some time.
    was_whole: bool,
    /// Whether users were left out for lack of room.
    is_cut: bool,
    pub(super) protocol: Protocol,
    /// When its last records came, or when it came up.
    pub(super) received_ms: u64,
    pub(super) card: Option<NodeCard>,
    /// Since when the node is gone: by this node's clock, and by the wall.
    pub(super) down: Option<(u64, u64)>,
}

impl Copy {
    pub(super) fn get(&self, key: &str) -> Option<&Entry> {
        self.entries.get(key).map(|copied| &copied.entry)
    }

    pub(super) fn entries(&self) -> impl Iterator<Item = (&str, &Entry)> {
        self.entries.iter().map(|(key, copied)| (&**key, &copied.entry))
    }

    pub(super) fn len(&self) -> usize {
        self.entries.len()
    }

    /// Whether this node may have users that neither the copy nor a home tells of.
    pub(super) fn may_lack_users(&self) -> bool {
        match self.protocol {
            _ if self.down.is_some() => false,
            Protocol::Unknown => true,
            Protocol::Broadcast => self.is_cut || !self.was_whole,
            Protocol::Homes => false,
        }
    }

    /// Drops all records.
    pub(super) fn clear(&mut self, protocol: Protocol) {
        *self = Self { protocol, card: self.card.take(), down: self.down, ..Self::default() };
    }

    /// Forgets users who left long ago. Their owner does not tell when it does.
    pub(super) fn forget(&mut self) {
        self.entries.retain(|_, copied| {
            copied.gone_rounds += u8::from(!copied.entry.is_here());
            copied.gone_rounds <= GONE_ROUNDS
        });
    }

    /// Takes changes. Calls `changed` for each user; without room no new ones are taken in. True when an answer has come to its end
    /// with this, and there is more: once for each answer, or a question would follow on every datagram.
    pub(super) fn take(
        &mut self,
        now_ms: u64,
        records: Records,
        has_room: bool,
        mut changed: impl FnMut(&str, &Entry),
    ) -> bool {
        if records.epoch != self.epoch {
            // Another process: nothing of the one before holds.
            let gone = std::mem::take(&mut self.entries);
            self.clear(self.protocol);
            self.epoch = records.epoch;
            gone.keys().for_each(|key| changed(key, &Entry::default()));
        }
        self.heard = self.heard.max(records.upto);
        if self.last.is_none() && !records.more && records.encoded_len() < LAST_BYTES {
            self.last = Some(records.upto);
        }
        if records.whole_upto > 0 && records.after == 0 {
            self.begin_anew(&records);
        }
        if records.more {
            self.more_at = records.upto;
        }
        if records.after > self.upto {
            if self.ahead.len() < AHEAD {
                self.ahead.insert(records.after, records);
            }
            return false;
        }
        let (before, mut next) = (self.upto, Some(records));
        while let Some(records) = next {
            if records.upto > self.upto {
                self.follow(records, has_room, &mut changed);
            }
            next = self.ahead.first_entry().filter(|first| *first.key() <= self.upto).map(|first| first.remove());
        }
        if self.upto > before {
            // What has come is part of an answer, perhaps, and the rest is on its way.
            self.asked_ms = (self.upto < self.heard).then_some(now_ms);
        }
        self.was_whole |= self.last.is_some_and(|last| self.upto >= last);
        self.upto > before && self.upto == self.more_at
    }

    fn follow(&mut self, records: Records, has_room: bool, changed: &mut impl FnMut(&str, &Entry)) {
        self.upto = records.upto;
        for record in records.records {
            self.put(record, has_room, changed);
        }
        if self.whole_upto > 0 && self.upto >= self.whole_upto {
            self.whole_upto = 0;
            let pass = self.pass;
            self.entries.retain(|key, copied| {
                let stays = copied.pass == pass;
                if !stays {
                    changed(key, &Entry::default());
                }
                stays
            });
        }
    }

    /// All records come again. Those that have not come by the end are gone.
    fn begin_anew(&mut self, records: &Records) {
        self.pass = self.pass.wrapping_add(1);
        (self.upto, self.whole_upto, self.forgotten) = (0, records.whole_upto, records.forgotten);
        self.more_at = 0;
        self.ahead.clear();
    }

    fn put(&mut self, record: Record, has_room: bool, changed: &mut impl FnMut(&str, &Entry)) {
        if let Some(card) = record.node {
            self.card = Some(card);
            return;
        }
        let (key, pass) = (record.key.as_str().into(), self.pass);
        let entry = Entry::from_proto(record);
        match self.entries.entry(key) {
            hashbrown::hash_map::Entry::Occupied(mut known) => {
                let is_new = known.get().entry != entry;
                if is_new {
                    changed(known.key(), &entry);
                }
                known.insert(Copied { entry, pass, gone_rounds: 0 });
            }
            hashbrown::hash_map::Entry::Vacant(place) if has_room => {
                changed(place.key(), &entry);
                place.insert(Copied { entry, pass, gone_rounds: 0 });
            }
            hashbrown::hash_map::Entry::Vacant(_) => self.is_cut = true,
        }
    }

    /// What to ask the owner for, if anything is missing and no answer is on its way.
    pub(super) fn want(&mut self, now_ms: u64, at_once: bool) -> Option<Want> {
        let waits = self.asked_ms.is_some_and(|asked| now_ms < asked + ASK_AGAIN_MS);
        if !at_once && (self.heard <= self.upto || waits) {
            return None;
        }
        self.asked_ms = Some(now_ms);
        let forgotten = if self.whole_upto > 0 { self.forgotten } else { 0 };
        Some(Want { epoch: self.epoch, after: self.upto, forgotten, has_homes: false })
    }

    /// When to ask again.
    pub(super) fn due_ms(&self) -> Option<u64> {
        let waits = self.heard > self.upto && self.down.is_none();
        waits.then(|| self.asked_ms.map_or(0, |asked| asked + ASK_AGAIN_MS))
    }
}
