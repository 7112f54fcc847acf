//! Lists which devices are connected to which gateway, for operators. The caller holds a lock, so scans are bounded.

use std::collections::{BTreeMap, BTreeSet};

use stentor_proto::internal::{ConnectedQuery, ConnectedReply, presence_item::Kind};

use super::{
    Device, Gossip,
    buckets::{NodeId, node_id},
    notices::KEPT,
    own::Own,
    user_key,
};

/// Records that a node looks at for one query.
const LOOKED_AT: usize = 10_000;
/// The most users of one list.
const MAX_LISTED: usize = 1_000;

/// A list of connected users that the gateways are filling.
pub(super) struct Listing {
    waiting: BTreeSet<NodeId>,
    users: BTreeSet<String>,
    limit: usize,
    more: bool,
}

impl Listing {
    fn new(limit: usize) -> Self {
        Self { waiting: BTreeSet::new(), users: BTreeSet::new(), limit: limit.min(MAX_LISTED), more: false }
    }

    fn add(&mut self, user: String) {
        self.users.insert(user);
        if self.users.len() > self.limit {
            self.users.pop_last();
            self.more = true;
        }
    }

    fn scan(&mut self, app: &str, own: &Own) {
        let (prefix, mut records) = (user_key(app, ""), own.entries());
        let here = records.by_ref().take(LOOKED_AT).filter(|(_, entry)| entry.is_here());
        here.filter_map(|(key, _)| key.strip_prefix(&prefix)).for_each(|user| self.add(user.to_owned()));
        self.more |= records.next().is_some();
    }
}

impl Gossip {
    /// A watched user's connected devices, by [`Device::id`], each with the name of its node.
    pub fn connections(&self, key: &str) -> BTreeMap<u64, (String, Device)> {
        let view = self.watched.view(key).unwrap_or_default();
        let gateway = |device: &Device| {
            if self.own.get(key).is_some_and(|entry| entry.devices.contains(device)) {
                return Some(self.own.card());
            }
            let mut viewed = view.devices.iter().map(Device::from_proto).zip(&view.gateways);
            let (_, id) = viewed.find(|(viewed, _)| viewed == device)?;
            self.others.iter().find(|(addr, _)| node_id(**addr) == *id)?.1.card.as_ref()
        };
        let here = self.see(key).unwrap_or_default().devices.into_iter().filter(Device::is_here);
        here.filter_map(|device| Some((device.id, (gateway(&device)?.name.clone(), device)))).collect()
    }

    /// Asks all gateways for up to `limit` connected users of an app. Each call needs one of [`Self::take_listing`].
    pub fn list_connected(&mut self, app: &str, limit: usize) -> u64 {
        self.listed += 1;
        let mut listing = Listing::new(limit);
        listing.scan(app, &self.own);
        let query = ConnectedQuery { id: self.listed, app: app.to_owned(), limit: listing.limit as u32 };
        for (&id, peer) in self.peers.iter_mut().filter(|(id, _)| **id != self.id) {
            let card = self.others.get(&peer.addr).and_then(|other| other.card.as_ref());
            if card.is_some_and(|card| matches!(&*card.role, "broker" | "worker")) {
                continue;
            }
            if peer.link.is_connected() && peer.session.fixed.len() < KEPT {
                peer.session.fixed.push_back(Kind::Query(query.clone()));
                listing.waiting.insert(id);
            } else {
                listing.more = true;
            }
        }
        self.listings.insert(self.listed, listing);
        self.listed
    }

    /// Whether all gateways have answered.
    pub fn is_listed(&self, id: u64) -> bool {
        self.listings.get(&id).is_none_or(|listing| listing.waiting.is_empty())
    }

    /// The users so far, ascending; and whether there may be more.
    pub fn take_listing(&mut self, id: u64) -> (Vec<String>, bool) {
        let Some(Listing { waiting, users, more, .. }) = self.listings.remove(&id) else { return (Vec::new(), true) };
        (users.into_iter().collect(), more || !waiting.is_empty())
    }

    pub(super) fn reply(&mut self, to: NodeId, query: &ConnectedQuery) {
        let Some(peer) = self.peers.get_mut(&to).filter(|peer| peer.session.fixed.len() < KEPT) else { return };
        let mut listing = Listing::new(query.limit as usize);
        listing.scan(&query.app, &self.own);
        let (id, more) = (query.id, listing.more);
        let users = listing.users.into_iter().chain([String::new()]);
        peer.session.fixed.extend(users.map(|user| Kind::Reply(ConnectedReply { id, user, more })));
    }

    pub(super) fn take_reply(&mut self, from: NodeId, reply: ConnectedReply) {
        let Some(listing) = self.listings.get_mut(&reply.id) else { return };
        if reply.user.is_empty() {
            listing.waiting.remove(&from);
            listing.more |= reply.more;
        } else {
            listing.add(reply.user);
        }
    }
}
