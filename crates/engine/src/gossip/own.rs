//! The records that this node owns. For nodes of earlier releases they are also ordered by version: one that is behind gets
//! their current values. Dropping a tombstone must raise the version below which copies need a full resync.

use std::collections::BTreeMap;

use foldhash::fast::FixedState;
use hashbrown::HashMap;
use stentor_proto::{
    Message,
    internal::{NodeCard, Record, Records, UserStatus},
};

use super::{
    DATAGRAM_BYTES,
    map::get_or_insert_with,
    record::{Device, Entry},
};

/// What a datagram needs beside its records.
const OVERHEAD_BYTES: usize = 80;
/// How long a user who has left is told of, in ms.
const GONE_MS: u64 = 60_000;

struct Kept {
    version: u64,
    entry: Entry,
    /// Since when nobody of him is here, by the node's own clock.
    gone_ms: Option<u64>,
}

#[derive(Default)]
pub(super) struct Own {
    epoch: u64,
    head: u64,
    forgotten: u64,
    records: HashMap<Box<str>, Kept, FixedState>,
    /// By the version of each record; the node itself has the empty key. `None` while no node needs it.
    order: Option<BTreeMap<u64, Box<str>>>,
    card: NodeCard,
    card_version: u64,
}

impl Own {
    pub(super) fn new(epoch: u64) -> Self {
        Self { epoch, ..Self::default() }
    }

    pub(super) fn head(&self) -> u64 {
        self.head
    }

    pub(super) fn card(&self) -> &NodeCard {
        &self.card
    }

    pub(super) fn set_card(&mut self, card: NodeCard) -> bool {
        if card == self.card {
            return false;
        }
        self.head += 1;
        if let Some(order) = &mut self.order {
            order.remove(&self.card_version);
            order.insert(self.head, "".into());
        }
        (self.card, self.card_version) = (card, self.head);
        true
    }

    /// Builds or drops the order that [`Self::since`] needs.
    pub(super) fn keep_order(&mut self, is_needed: bool) {
        if !is_needed {
            self.order = None;
        } else if self.order.is_none() {
            let users = self.records.iter().map(|(key, kept)| (kept.version, key.clone()));
            self.order = Some(users.chain([(self.card_version, "".into())]).collect());
        }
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
        let new = || Kept { version: 0, entry: Entry::default(), gone_ms: None };
        let kept = get_or_insert_with(&mut self.records, key, new);
        if !what(&mut kept.entry) {
            return false;
        }
        self.head += 1;
        if let Some(order) = &mut self.order {
            let key = order.remove(&kept.version).filter(|_| kept.version > 0).unwrap_or_else(|| key.into());
            order.insert(self.head, key);
        }
        kept.version = self.head;
        kept.gone_ms = (!kept.entry.is_here()).then_some(now_ms);
        true
    }

    /// Forgets those who left long ago, and calls `gone` with each key.
    pub(super) fn forget(&mut self, now_ms: u64, mut gone: impl FnMut(&str)) {
        let Self { records, order, forgotten, .. } = self;
        records.retain(|key, kept| {
            let stays = kept.gone_ms.is_none_or(|since| now_ms < since + GONE_MS);
            if !stays {
                if let Some(order) = order {
                    order.remove(&kept.version);
                }
                gone(key);
                *forgotten = kept.version.max(*forgotten);
            }
            stays
        });
    }

    /// What changed behind `after`, in at most so many datagrams. `forgotten` is what the asking copy began with: once more than
    /// that is gone it begins anew.
    pub(super) fn since(&self, after: u64, forgotten: u64, datagrams: usize) -> Vec<Records> {
        let anew = after > self.head || self.forgotten > after.max(forgotten);
        let mut from = if anew { 0 } else { after };
        let mut pages = Vec::new();
        while from < self.head && pages.len() < datagrams {
            let (records, upto) = self.page(from);
            let whole_upto = if anew && from == 0 { self.head } else { 0 };
            let (epoch, forgotten) = (self.epoch, self.forgotten);
            pages.push(Records { epoch, after: from, upto, records, whole_upto, forgotten, ..Records::default() });
            from = upto;
        }
        if let Some(last) = pages.last_mut().filter(|last| last.upto < self.head) {
            last.more = true;
        }
        pages
    }

    /// Says only how far the records have come.
    pub(super) fn at_head(&self) -> Records {
        Records { epoch: self.epoch, after: self.head, upto: self.head, ..Records::default() }
    }

    fn page(&self, after: u64) -> (Vec<Record>, u64) {
        let (mut records, mut bytes) = (Vec::new(), OVERHEAD_BYTES);
        for (&version, key) in self.order.iter().flat_map(|order| order.range(after + 1..)) {
            let record = match self.records.get(key) {
                Some(kept) => kept.entry.to_proto(key),
                None => Record { node: Some(self.card.clone()), ..Record::default() },
            };
            // One always goes: the largest record fits into a datagram.
            bytes += record.encoded_len() + 4;
            if bytes > DATAGRAM_BYTES && !records.is_empty() {
                return (records, version - 1);
            }
            records.push(record);
        }
        (records, self.head)
    }
}
