//! Sends records and watches to their homes, and views back.
//!
//! A home says that a user is not online only when it cannot lack a record: every node that is up has opened the user's
//! bucket there, and the watcher counts the same nodes as up. Until then the watcher keeps its last view, or has none.

use std::{mem::take, net::SocketAddr};

use stentor_proto::{
    Message,
    internal::{NodeCard, PresenceItem, PresenceLink, datagram, presence_item::Kind},
};

use super::{
    Gossip,
    buckets::{Buckets, Homes, NodeId, bucket_of, node_id},
    link::{Link, MAX_WINDOW},
    peer::{Peer, Peers, Session, Tables},
    record::Entry,
};

/// Packets without an acknowledgement on all links together, and at least on one.
const WINDOW: (usize, usize) = (256, 4);
/// The pause of a link after it has filled its window, in ms.
const BURST_PAUSE_MS: u64 = 10;
/// Otherwise a link pauses 1 ms per peer, up to this. So a node sends about 1,000 partly filled packets a second at most.
const MAX_PAUSE_MS: u64 = 100;
/// Items that a node hands to itself in one tick, which holds the caller's lock.
const LOCAL_ITEMS: usize = 4_096;

/// What must be computed again before anything is sent.
#[derive(Default)]
pub(super) struct Stale {
    /// Nodes or their cards have changed.
    pub(super) homes: bool,
    /// Buckets were opened or closed, or a roster has changed.
    pub(super) complete: bool,
    /// Buckets whose home has nothing of this node.
    pub(super) buckets: Buckets,
}

/// The session with a bucket's home. Without one there is nothing to queue: a new session gets everything.
pub(super) fn session_for<'a>(peers: &'a mut Peers, homes: &Homes, bucket: u16) -> Option<&'a mut Session> {
    peers.get_mut(&homes.of(bucket)).filter(|peer| peer.link.is_connected()).map(|peer| &mut peer.session)
}

/// The nodes of the lowest rank are the homes. Gateways grow in number with the users, and one that drains hands over first.
fn rank(card: &NodeCard) -> (bool, bool, bool) {
    (card.draining, card.role != "gateway", card.standby)
}

impl Gossip {
    /// Opens a link to a node, with a higher id than any before.
    pub(super) fn add_peer(&mut self, addr: SocketAddr) {
        self.link_id += 1;
        self.peers.insert(node_id(addr), Peer::new(addr, Link::new(self.link_id)));
        (self.stale.homes, self.stale.complete) = (true, true);
    }

    pub(super) fn remove_peer(&mut self, now_ms: u64, wall_ms: u64, addr: SocketAddr) {
        self.end_session(now_ms, wall_ms, node_id(addr));
        self.peers.remove(&node_id(addr));
        self.stale.homes = true;
    }

    fn end_session(&mut self, now_ms: u64, wall_ms: u64, id: NodeId) {
        if self.peers.get_mut(&id).is_some_and(|peer| take(&mut peer.session).is_heard) {
            self.home.lose(now_ms, wall_ms, id, &mut self.peers);
        }
        self.stale.complete = true;
    }

    /// The sessions with other nodes.
    pub(super) fn sessions(&mut self) -> impl Iterator<Item = &mut Session> {
        let own = self.id;
        let others = self.peers.iter_mut().filter(move |(id, peer)| **id != own && peer.link.is_connected());
        others.map(|(_, peer)| &mut peer.session)
    }

    pub(super) fn take_packet(&mut self, now_ms: u64, wall_ms: u64, from: SocketAddr, packet: PresenceLink) {
        let Some(other) = self.others.get_mut(&from).filter(|other| other.is_up()) else {
            return self.meet(now_ms, wall_ms, from);
        };
        other.has_greeted = true;
        let id = node_id(from);
        if self.peers.get_mut(&id).is_some_and(|peer| peer.link.greet(&packet)) {
            self.end_session(now_ms, wall_ms, id);
            self.stale.buckets.add(&self.homes.buckets_at(id));
            let fixed = self.notices.recent(now_ms).collect();
            if let Some(Peer { session, .. }) = self.peers.get_mut(&id) {
                (session.is_card_due, session.is_roster_due, session.fixed) = (true, true, fixed);
            }
        }
        let Some(peer) = self.peers.get_mut(&id) else { return };
        for mut payload in peer.link.receive(now_ms, packet) {
            while !payload.is_empty() {
                let Ok(PresenceItem { kind }) = PresenceItem::decode_length_delimited(&mut payload) else { break };
                // A later release may send further kinds.
                if let Some(kind) = kind {
                    self.apply(now_ms, wall_ms, id, kind);
                }
            }
        }
    }

    fn apply(&mut self, now_ms: u64, wall_ms: u64, from: NodeId, item: Kind) {
        let Some(Peer { addr, session, .. }) = self.peers.get_mut(&from) else { return };
        session.is_heard = true;
        match item {
            Kind::Card(card) => {
                self.others.entry(*addr).or_default().card = Some(card);
                self.stale.homes = true;
            }
            Kind::Roster(roster) => (session.roster, self.stale.complete) = (roster, true),
            Kind::Notice(topic) => self.note(&topic),
            Kind::Record(mut record) => {
                let key = take(&mut record.key);
                self.home.put(bucket_of(&key), &key, from, Entry::from_proto(record), &mut self.peers);
            }
            Kind::Open(buckets) => {
                session.opened.add(&Buckets::from_bytes(&buckets));
                self.stale.complete = true;
            }
            Kind::Close(buckets) => {
                let buckets = Buckets::from_bytes(&buckets);
                session.close(&buckets);
                self.home.close(from, &buckets, &mut self.peers);
                self.stale.complete = true;
            }
            Kind::Watch(key) => {
                session.views.push(&key);
                self.home.watch(bucket_of(&key), &key, from);
            }
            Kind::Unwatch(key) => self.home.unwatch(bucket_of(&key), &key, from),
            Kind::Ask(key) => {
                session.views.push(&key);
                self.home.unwatch(bucket_of(&key), &key, from);
            }
            Kind::Follow(follow) => {
                let buckets = [&follow.start, &follow.stop].map(|buckets| Buckets::from_bytes(buckets));
                self.home.follow(&follow.app, from, buckets, &mut self.peers);
            }
            Kind::View(mut view) => {
                let key = take(&mut view.key);
                let bucket = bucket_of(&key);
                if self.homes.of(bucket) == from && self.watched.put(wall_ms, bucket, &key, &view) {
                    self.changed.insert(key.into());
                }
            }
            Kind::Status(record) => {
                if let Some(status) = record.status.as_ref().filter(|_| self.own.get(&record.key).is_some()) {
                    self.set(now_ms, &record.key, status);
                }
            }
            Kind::Query(query) => self.reply(from, &query),
            Kind::Reply(reply) => self.take_reply(from, reply),
        }
    }

    /// Sends what is due on all links.
    pub(super) fn exchange(&mut self, now_ms: u64, wall_ms: u64) {
        if take(&mut self.stale.homes) {
            self.choose_homes();
        }
        if !self.stale.buckets.is_empty() {
            self.fill_homes();
        }
        for _ in 0..LOCAL_ITEMS {
            self.check_complete();
            let id = self.id;
            let Some((peer, tables)) = self.peer_with_tables(id) else { break };
            let Some(item) = peer.session.next_item(id, &tables) else { break };
            self.apply(now_ms, wall_ms, id, item);
        }
        self.check_complete();
        let window = self.window();
        let due = self.peers.iter().filter(|(id, peer)| **id != self.id && peer.due_ms(window) <= now_ms);
        for id in due.map(|(id, _)| *id).collect::<Vec<_>>() {
            self.transmit(now_ms, wall_ms, id);
        }
    }

    /// When [`Self::exchange`] has something to do.
    pub(super) fn exchange_due_ms(&self) -> u64 {
        if self.stale.homes || self.stale.complete || !self.stale.buckets.is_empty() {
            return 0;
        }
        let window = self.window();
        self.peers.values().map(|peer| peer.due_ms(window)).min().unwrap_or(u64::MAX)
    }

    fn window(&self) -> usize {
        (WINDOW.0 / self.peers.len().max(1)).clamp(WINDOW.1, MAX_WINDOW)
    }

    fn peer_with_tables(&mut self, id: NodeId) -> Option<(&mut Peer, Tables<'_>)> {
        let Self { peers, own, home, watched, homes, complete, roster, .. } = self;
        Some((peers.get_mut(&id)?, Tables { own, home, watched, homes, complete, roster: *roster }))
    }

    fn transmit(&mut self, now_ms: u64, wall_ms: u64, id: NodeId) {
        let (window, pause_ms) = (self.window(), (self.peers.len() as u64).min(MAX_PAUSE_MS));
        let Some((Peer { addr, link, session }, tables)) = self.peer_with_tables(id) else { return };
        let (addr, mut packets) = (*addr, Vec::new());
        while link.pause_until_ms <= now_ms && link.has_room(window) {
            let Some(items) = session.pack(id, &tables) else { break };
            packets.push(link.send(now_ms, items));
        }
        if !packets.is_empty() {
            link.pause_until_ms = now_ms + if session.has_items() { BURST_PAUSE_MS } else { pause_ms };
        }
        link.tick(now_ms, &mut packets);
        if link.is_given_up() {
            self.remove_peer(now_ms, wall_ms, addr);
            self.add_peer(addr);
            // The other links of this tick must not answer from buckets that have just lost records.
            return self.check_complete();
        }
        for packet in packets {
            self.send(addr, datagram::Message::Link(packet));
        }
    }

    fn choose_homes(&mut self) {
        let up = self.others.iter().filter(|(_, other)| other.is_up());
        let others = up.filter_map(|(&addr, other)| Some((rank(other.card.as_ref()?), node_id(addr))));
        let all: Vec<(_, NodeId)> = others.chain([(rank(self.own.card()), self.id)]).collect();
        let lowest = all.iter().map(|(rank, _)| *rank).min();
        let nodes = all.into_iter().filter(|(rank, _)| Some(*rank) == lowest).map(|(_, id)| id).collect();
        for (bucket, former) in self.homes.set(nodes) {
            if let Some(peer) = self.peers.get_mut(&former).filter(|peer| peer.link.is_connected()) {
                peer.session.closing.insert(bucket);
                peer.session.opening.remove(bucket);
            }
            self.stale.buckets.insert(bucket);
        }
        let roster = self.up.iter().map(|&addr| node_id(addr)).fold(self.id, u64::wrapping_add);
        if std::mem::replace(&mut self.roster, roster) != roster {
            self.sessions().for_each(|session| session.is_roster_due = true);
            self.stale.complete = true;
        }
    }

    /// Queues this node's records and watches for the homes that have none of them.
    fn fill_homes(&mut self) {
        let buckets = take(&mut self.stale.buckets);
        let Self { peers, homes, own, watched, .. } = self;
        let is_stale = |(_, bucket): &(&str, u16)| buckets.contains(*bucket);
        for (key, bucket) in own.keys().map(|key| (key, bucket_of(key))).filter(is_stale) {
            if let Some(session) = session_for(peers, homes, bucket) {
                session.records.push(key);
            }
        }
        for (key, bucket) in watched.keys().map(|key| (key, bucket_of(key))).filter(is_stale) {
            if let Some(session) = session_for(peers, homes, bucket) {
                session.interests.push(key);
            }
        }
        for bucket in buckets.iter() {
            let Some(session) = session_for(peers, homes, bucket) else { continue };
            session.opening.insert(bucket);
            for (app, _) in watched.followed().filter(|(_, followed)| followed.contains(bucket)) {
                session.follows.entry(app.into()).or_default().insert(bucket);
            }
        }
    }

    /// Finds the buckets for which this node has the records of all nodes, and releases the views that waited for them.
    fn check_complete(&mut self) {
        if !take(&mut self.stale.complete) {
            return;
        }
        let mut opened = self.peers.values().map(|peer| &peer.session.opened);
        self.complete = opened.next().cloned().unwrap_or_default();
        opened.for_each(|opened| self.complete.intersect(opened));
        // A node that has just started may know only some others, so it trusts its own roster once a peer shares it.
        let is_confirmed = self.peers.len() == 1 || self.peers.values().any(|peer| peer.session.roster == self.roster);
        for (&id, Peer { session, .. }) in &mut self.peers {
            session.agrees = if id == self.id { is_confirmed } else { session.roster == self.roster };
            if session.agrees {
                session.release(&self.complete);
            }
        }
    }
}
