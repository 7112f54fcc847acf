//! What a node still has to send to one other node, or to itself. The queues hold keys, and values are read when a packet
//! is filled. So a user who changes again before being sent is sent once, and a slow node costs bounded memory.

use std::{
    collections::{BTreeMap, VecDeque},
    mem::take,
    net::SocketAddr,
};

use bytes::Bytes;
use foldhash::fast::FixedState;
use hashbrown::HashSet;
use stentor_proto::{
    Message,
    internal::{PresenceFollow, PresenceItem, Record, presence_item::Kind},
    v1::PresenceState,
};

use super::{
    DATAGRAM_BYTES,
    buckets::{Buckets, Homes, NodeId, bucket_of},
    home::Home,
    link::Link,
    own::Own,
    watched::Watched,
};

/// Bytes of the items of a packet; the rest is for the address, the ids and the numbers.
const ITEMS_BYTES: usize = DATAGRAM_BYTES - 72;

/// The nodes that are up, this one included.
pub(super) type Peers = BTreeMap<NodeId, Peer>;

/// A set of keys that is emptied in rounds, so that none waits for ever.
#[derive(Default)]
pub(super) struct Keys {
    round: Vec<Box<str>>,
    later: HashSet<Box<str>, FixedState>,
}

impl Keys {
    pub(super) fn push(&mut self, key: &str) {
        self.later.insert(key.into());
    }

    fn pop(&mut self) -> Option<Box<str>> {
        if self.round.is_empty() {
            self.round = take(&mut self.later).into_iter().collect();
        }
        self.round.pop()
    }

    fn is_empty(&self) -> bool {
        self.round.is_empty() && self.later.is_empty()
    }

    fn remove_buckets(&mut self, buckets: &Buckets) {
        self.round.retain(|key| !buckets.contains(bucket_of(key)));
        self.later.retain(|key| !buckets.contains(bucket_of(key)));
    }
}

/// Where the values of items come from.
pub(super) struct Tables<'a> {
    pub(super) own: &'a Own,
    pub(super) home: &'a Home,
    pub(super) watched: &'a Watched,
    pub(super) homes: &'a Homes,
    /// The buckets that all peers have opened here.
    pub(super) complete: &'a Buckets,
    pub(super) roster: u64,
}

/// Everything that ends with a link's session.
#[derive(Default)]
pub(super) struct Session {
    pub(super) is_card_due: bool,
    pub(super) is_roster_due: bool,
    pub(super) closing: Buckets,
    pub(super) records: Keys,
    pub(super) opening: Buckets,
    /// Users whose watch has begun or ended.
    pub(super) interests: Keys,
    /// By app, the buckets that are followed anew or no longer.
    pub(super) follows: BTreeMap<Box<str>, Buckets>,
    pub(super) statuses: Keys,
    pub(super) views: Keys,
    /// Views that wait until their bucket is complete.
    held: BTreeMap<u16, Keys>,
    /// Items whose value is fixed: notices, queries and replies.
    pub(super) fixed: VecDeque<Kind>,
    /// The item that did not fit into the last packet.
    carried: Option<Box<PresenceItem>>,
    /// The buckets in which this node has all records of the peer.
    pub(super) opened: Buckets,
    /// A hash of the nodes that are up for the peer.
    pub(super) roster: u64,
    /// Whether the peer expects the records of the same nodes as this one.
    pub(super) agrees: bool,
    /// Whether any item has come.
    pub(super) is_heard: bool,
}

pub(super) struct Peer {
    pub(super) addr: SocketAddr,
    pub(super) link: Link,
    pub(super) session: Session,
}

impl Peer {
    pub(super) fn new(addr: SocketAddr, link: Link) -> Self {
        Self { addr, link, session: Session::default() }
    }

    pub(super) fn due_ms(&self, window: usize) -> u64 {
        let can_send = self.link.has_room(window) && self.session.has_items();
        self.link.due_ms().min(if can_send { self.link.pause_until_ms } else { u64::MAX })
    }
}

impl Session {
    pub(super) fn has_items(&self) -> bool {
        let has_keys =
            [&self.records, &self.interests, &self.statuses, &self.views].iter().any(|keys| !keys.is_empty());
        let has_buckets = !self.closing.is_empty() || !self.opening.is_empty() || !self.follows.is_empty();
        let has_others = self.is_card_due || self.is_roster_due || self.carried.is_some() || !self.fixed.is_empty();
        has_keys || has_buckets || has_others
    }

    /// Queues the held views of these buckets again.
    pub(super) fn release(&mut self, complete: &Buckets) {
        let views = &mut self.views;
        self.held.retain(|&bucket, keys| {
            while let Some(key) = complete.contains(bucket).then(|| keys.pop()).flatten() {
                views.later.insert(key);
            }
            !keys.is_empty()
        });
    }

    /// The peer has another home for these buckets.
    pub(super) fn close(&mut self, buckets: &Buckets) {
        self.opened.subtract(buckets);
        self.views.remove_buckets(buckets);
        self.held.retain(|&bucket, _| !buckets.contains(bucket));
    }

    /// The payload of the next packet to the node `to`.
    pub(super) fn pack(&mut self, to: NodeId, tables: &Tables<'_>) -> Option<Bytes> {
        let mut payload = Vec::new();
        loop {
            let carried = self.carried.take().map(|item| *item);
            let Some(item) = carried.or_else(|| Some(PresenceItem { kind: Some(self.next_item(to, tables)?) })) else {
                break;
            };
            // One item always goes.
            if !payload.is_empty() && payload.len() + item.encoded_len() + 2 > ITEMS_BYTES {
                self.carried = Some(Box::new(item));
                break;
            }
            // A vector has room for everything.
            let _ = item.encode_length_delimited(&mut payload);
        }
        (!payload.is_empty()).then(|| payload.into())
    }

    /// The order matters: a bucket is closed before it is filled again, and opened after its records.
    pub(super) fn next_item(&mut self, to: NodeId, tables: &Tables<'_>) -> Option<Kind> {
        if take(&mut self.is_card_due) {
            return Some(Kind::Card(tables.own.card().clone()));
        }
        if take(&mut self.is_roster_due) {
            return Some(Kind::Roster(tables.roster));
        }
        if !self.closing.is_empty() {
            return Some(Kind::Close(take(&mut self.closing).into_bytes()));
        }
        self.next_for_home(to, tables).or_else(|| self.next_from_home(tables)).or_else(|| self.next_fixed())
    }

    fn next_for_home(&mut self, to: NodeId, tables: &Tables<'_>) -> Option<Kind> {
        let is_its = |key: &str| tables.homes.of(bucket_of(key)) == to;
        if let Some(key) = std::iter::from_fn(|| self.records.pop()).find(|key| is_its(key)) {
            let record = tables.own.get(&key).map(|entry| entry.to_proto("")).unwrap_or_default();
            return Some(Kind::Record(Record { key: key.into(), ..record }));
        }
        if !self.opening.is_empty() {
            return Some(Kind::Open(take(&mut self.opening).into_bytes()));
        }
        if let Some(key) = std::iter::from_fn(|| self.interests.pop()).find(|key| is_its(key)) {
            return Some(match tables.watched {
                watched if watched.watches(&key) => Kind::Watch(key.into()),
                watched if watched.view(&key).is_some() => Kind::Ask(key.into()),
                _ => Kind::Unwatch(key.into()),
            });
        }
        let (app, changed) = self.follows.pop_first()?;
        let buckets = changed.iter().filter(|&bucket| tables.homes.of(bucket) == to);
        let (start, stop): (Vec<u16>, Vec<u16>) = buckets.partition(|&bucket| tables.watched.follows(&app, bucket));
        let [start, stop] = [start, stop].map(|buckets| Buckets::from_iter(buckets).into_bytes());
        Some(Kind::Follow(PresenceFollow { app: app.into(), start, stop }))
    }

    fn next_from_home(&mut self, tables: &Tables<'_>) -> Option<Kind> {
        if let Some(key) = self.statuses.pop() {
            let status = tables.home.view(bucket_of(&key), &key).status;
            return Some(Kind::Status(Record { key: key.into(), status, ..Record::default() }));
        }
        while let Some(key) = self.views.pop() {
            let bucket = bucket_of(&key);
            let view = tables.home.view(bucket, &key);
            // Records that are still missing cannot make a user more than online.
            let is_online = view.devices.iter().any(|device| device.state() == PresenceState::Online);
            if is_online || self.agrees && tables.complete.contains(bucket) {
                return Some(Kind::View(Record { key: key.into(), ..view }));
            }
            self.held.entry(bucket).or_default().later.insert(key);
        }
        None
    }

    fn next_fixed(&mut self) -> Option<Kind> {
        let item = self.fixed.pop_front();
        if self.fixed.is_empty() {
            self.fixed = VecDeque::new();
        }
        item
    }
}
