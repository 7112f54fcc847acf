//! Cluster membership and presence. SWIM (`members`) tells which nodes are up. A node sends the records of its devices (`own`)
//! to each user's home node (`buckets`, `home`), and keeps the homes' views of the users whom it watches (`watched`). There
//! is no I/O here: the inputs are datagrams, method calls and the time, and the outputs are datagrams.
//!
//! Times are in ms of the caller's monotonic clock, except `wall_ms`, which is for display.
//!
//! The homes are the gateways that are up and do not drain; without any, the other nodes serve. Of two records of one
//! device, the higher session number counts, then the later connection.

#![deny(clippy::disallowed_methods, clippy::disallowed_types)]

mod buckets;
mod connections;
mod exchange;
mod home;
pub mod keys;
mod link;
mod locate;
pub mod map;
mod members;
mod notices;
mod own;
mod peer;
mod read;
mod record;
mod roster;
mod seen;
mod watched;

use std::{
    collections::{BTreeMap, BTreeSet},
    net::{IpAddr, SocketAddr},
};

use bytes::Bytes;
use stentor_proto::{
    Message,
    internal::{Datagram, Detour, NodeCard, UserStatus, datagram},
    v1::PresenceState,
};

pub use self::{
    buckets::slot_of,
    notices::profile_topic,
    record::{Device, app_of, device_hash, user_key},
    seen::Seen,
};
use self::{
    buckets::{Buckets, Homes, NodeId, bucket_of, node_id},
    connections::Listing,
    exchange::{Stale, session_for},
    home::Home,
    link::Link,
    members::{Change, Members, Todo},
    notices::Notices,
    own::Own,
    peer::{Peer, Peers},
    roster::Comparison,
    watched::Watched,
};

/// Bytes of a datagram before it is sealed: it then fits into the packets of any network.
pub const DATAGRAM_BYTES: usize = 1_200;
/// Room that a datagram of SWIM leaves for what stands around it.
const AROUND_BYTES: usize = 40;
/// How long a device whose connection ended may take to come back before it is told as gone, in ms.
pub const LINGER_MS: u64 = 5_000;
/// How often users who left are forgotten, in ms.
const FORGET_EVERY_MS: u64 = 30_000;
/// How long a node that is gone is remembered with its users, in ms.
const NODE_KEPT_MS: u64 = 60_000;
/// How often a node that knows nobody looks for the others, and one that does, in ms.
const SEEK_MS: (u64, u64) = (500, 5_000);
/// How long a new process that has met none of its seeds expects to meet them, in ms.
const START_MS: u64 = 3_000;
/// The least time between two introductions to nodes that know this one but are unknown here, in ms.
const MEET_EVERY_MS: u64 = 20;

/// The users of whom a node keeps something, by the reason. One user can count in several.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Counts {
    /// Connected here, now or in the last minute.
    pub own: usize,
    /// This node is their home, and they are connected or watched somewhere.
    pub homed: usize,
    /// Watched or followed here.
    pub watched: usize,
}

/// A datagram to be sealed, and who gets it.
#[derive(Debug, Clone)]
pub struct Outgoing {
    /// The receiver.
    pub to: SocketAddr,
    /// At most [`DATAGRAM_BYTES`], but for a user with all that one can have.
    pub bytes: Bytes,
}

/// Another node.
#[derive(Debug, Clone, PartialEq)]
pub struct Node {
    /// Where it gossips.
    pub addr: SocketAddr,
    /// What it says of itself.
    pub card: NodeCard,
    /// False: nobody can reach it.
    pub is_up: bool,
}

/// What this node keeps of another one.
#[derive(Default)]
struct Other {
    card: Option<NodeCard>,
    /// Since when the node is gone.
    down_ms: Option<u64>,
    /// False while only the membership protocol has reported it.
    has_greeted: bool,
}

impl Other {
    fn is_up(&self) -> bool {
        self.down_ms.is_none()
    }
}

/// A device that has gone, unless it comes back.
struct Leaving {
    key: Box<str>,
    device: Device,
}

/// See the module.
pub struct Gossip {
    addr: SocketAddr,
    id: NodeId,
    members: Members,
    others: BTreeMap<SocketAddr, Other>,
    up: Vec<SocketAddr>,
    /// A hash of `up` and this node.
    roster: u64,
    comparison: Comparison,
    seeds: Vec<SocketAddr>,
    seek_ms: u64,
    meet_ms: u64,
    is_starting: bool,
    own: Own,
    home: Home,
    watched: Watched,
    homes: Homes,
    peers: Peers,
    /// The id of the last link that was opened.
    link_id: u64,
    /// The buckets in which this node has the records of all peers.
    complete: Buckets,
    stale: Stale,
    forget_ms: u64,
    leaving: BTreeMap<(u64, u64), Leaving>,
    left: u64,
    notices: Notices,
    /// The watched topics of notices.
    topics: BTreeSet<Box<str>>,
    listings: BTreeMap<u64, Listing>,
    listed: u64,
    changed: BTreeSet<Box<str>>,
    out: Vec<Outgoing>,
    /// Packets on a detour that have come, with the gateway that sent them.
    detours: Vec<(SocketAddr, Detour)>,
}

impl Gossip {
    /// A node that others reach at `addr`, and that knows nobody yet. `epoch` is when its process began, by the wall clock.
    pub fn new(addr: SocketAddr, epoch: u64, seed: u64) -> Self {
        let id = node_id(addr);
        let homes = Homes::new(id);
        Self {
            addr,
            id,
            members: Members::new(addr, epoch, seed),
            others: BTreeMap::new(),
            up: Vec::new(),
            roster: id,
            comparison: Comparison::default(),
            seeds: Vec::new(),
            seek_ms: 0,
            meet_ms: 0,
            is_starting: true,
            own: Own::default(),
            home: Home::default(),
            watched: Watched::default(),
            stale: Stale { buckets: homes.buckets_at(id), ..Stale::default() },
            homes,
            peers: [(id, Peer::new(addr, Link::local()))].into(),
            link_id: epoch << 16,
            complete: Buckets::default(),
            forget_ms: FORGET_EVERY_MS,
            leaving: BTreeMap::new(),
            left: 0,
            notices: Notices::default(),
            topics: BTreeSet::new(),
            listings: BTreeMap::new(),
            listed: 0,
            changed: BTreeSet::new(),
            out: Vec::new(),
            detours: Vec::new(),
        }
    }

    /// Where other nodes may be found.
    pub fn set_seeds(&mut self, seeds: Vec<SocketAddr>) {
        self.seeds = seeds;
        self.seeds.retain(|&seed| seed != self.addr);
    }

    /// What this node says of itself.
    pub fn card(&self) -> &NodeCard {
        self.own.card()
    }

    /// Says something else of itself.
    pub fn set_card(&mut self, card: NodeCard) {
        if self.own.set_card(card) {
            self.sessions().for_each(|session| session.is_card_due = true);
            self.stale.homes = true;
        }
    }

    /// Takes a device's state on this node: it has come, or is used, or is not. An older connection's is passed over.
    pub fn put(&mut self, now_ms: u64, key: &str, device: Device) {
        if self.own.put(now_ms, key, device) {
            self.publish(key);
        }
    }

    /// A device's connection has ended. If it does not come back here it is told as gone in a moment.
    pub fn left(&mut self, now_ms: u64, wall_ms: u64, key: &str, device: Device) {
        self.left += 1;
        let device = Device { state: PresenceState::Offline, seen_ms: wall_ms, ..device };
        self.leaving.insert((now_ms + LINGER_MS, self.left), Leaving { key: key.into(), device });
    }

    /// Takes what a user has set.
    pub fn set(&mut self, now_ms: u64, key: &str, status: &UserStatus) {
        if self.own.set(now_ms, key, status) {
            self.publish(key);
        }
    }

    /// All nodes that were heard of lately, this one first.
    pub fn nodes(&self) -> Vec<Node> {
        let own = Node { addr: self.addr, card: self.own.card().clone(), is_up: true };
        let others = self
            .others
            .iter()
            .filter_map(|(&addr, other)| Some(Node { addr, card: other.card.clone()?, is_up: other.is_up() }));
        [own].into_iter().chain(others).collect()
    }

    /// The users of whom this node keeps something.
    pub fn counts(&self) -> Counts {
        Counts { own: self.own.len(), homed: self.home.len(), watched: self.watched.len() }
    }

    /// The sum of [`Self::counts`].
    pub fn users(&self) -> usize {
        let Counts { own, homed, watched } = self.counts();
        own + homed + watched
    }

    /// Nodes that are up, but have not answered this one for over a second.
    pub fn stalled_links(&self) -> usize {
        self.peers.values().filter(|peer| peer.link.is_stalled()).count()
    }

    /// Packets of devices that have come from other gateways.
    pub fn take_detours(&mut self) -> Vec<(SocketAddr, Detour)> {
        std::mem::take(&mut self.detours)
    }

    /// Datagrams to send.
    pub fn take_out(&mut self) -> Vec<Outgoing> {
        std::mem::take(&mut self.out)
    }

    /// Takes a datagram, unsealed. What makes no sense is dropped.
    pub fn receive(&mut self, now_ms: u64, wall_ms: u64, datagram: Bytes) {
        let Ok(Datagram { ip, port, message: Some(message) }) = Datagram::decode(datagram) else { return };
        let Some(from) = address(&ip, port) else { return };
        match message {
            datagram::Message::Members(message) => {
                let mut todo = Todo::default();
                self.members.receive(now_ms, &message, &mut todo);
                self.carry_out(now_ms, wall_ms, todo);
            }
            datagram::Message::Detour(detour) => self.detours.push((from, detour)),
            _ if from == self.addr => {}
            datagram::Message::Link(packet) => self.take_packet(now_ms, wall_ms, from, packet),
        }
    }

    /// Does what is due. Call it after everything else too: that may have something to send.
    pub fn tick(&mut self, now_ms: u64, wall_ms: u64) {
        let mut todo = Todo::default();
        self.members.tick(now_ms, &mut todo);
        self.compare_rosters(now_ms, &mut todo);
        if self.seek_ms <= now_ms {
            self.seek(now_ms, &mut todo);
        }
        self.carry_out(now_ms, wall_ms, todo);
        while self.leaving.first_key_value().is_some_and(|((due, _), _)| *due <= now_ms) {
            let Some((_, Leaving { key, device })) = self.leaving.pop_first() else { break };
            self.put(now_ms, &key, device);
        }
        if self.forget_ms <= now_ms {
            self.forget(now_ms);
        }
        self.is_starting &= self.up.is_empty() && now_ms < START_MS;
        self.exchange(now_ms, wall_ms);
    }

    /// When [`Self::tick`] has something to do.
    pub fn due_ms(&self) -> u64 {
        let leaving = self.leaving.first_key_value().map(|((due, _), _)| *due);
        let all = [leaving, self.members.due_ms(), Some(self.exchange_due_ms())];
        all.into_iter().flatten().fold(self.seek_ms.min(self.forget_ms).min(self.comparison.due_ms), u64::min)
    }

    fn forget(&mut self, now_ms: u64) {
        self.forget_ms = now_ms + FORGET_EVERY_MS;
        let Self { own, peers, homes, .. } = self;
        own.forget(now_ms, |key| {
            if let Some(session) = session_for(peers, homes, bucket_of(key)) {
                session.records.push(key);
            }
        });
        self.home.forget(now_ms, &mut self.peers);
        self.watched.shrink();
        self.others.retain(|_, other| other.down_ms.is_none_or(|since| now_ms < since + NODE_KEPT_MS));
    }

    /// Introduces this node to one that has greeted it, which is faster than waiting for the membership protocol.
    fn meet(&mut self, now_ms: u64, wall_ms: u64, stranger: SocketAddr) {
        if self.meet_ms <= now_ms {
            self.meet_ms = now_ms + MEET_EVERY_MS;
            let mut todo = Todo::default();
            self.members.announce(now_ms, stranger, &mut todo);
            self.carry_out(now_ms, wall_ms, todo);
        }
    }

    fn seek(&mut self, now_ms: u64, todo: &mut Todo) {
        let missing: Vec<SocketAddr> = self.seeds.iter().copied().filter(|seed| !self.up.contains(seed)).collect();
        missing.into_iter().for_each(|seed| self.members.announce(now_ms, seed, todo));
        self.seek_ms = now_ms + if self.up.is_empty() { SEEK_MS.0 } else { SEEK_MS.1 };
    }

    fn carry_out(&mut self, now_ms: u64, wall_ms: u64, todo: Todo) {
        for (to, message) in todo.send {
            self.send(to, datagram::Message::Members(message));
        }
        if todo.changes.is_empty() {
            return;
        }
        for change in todo.changes {
            match change {
                Change::Up(addr) | Change::Down(addr) if addr == self.addr => {}
                Change::Up(addr) => self.node_up(addr),
                Change::Down(addr) => {
                    if let Some(other) = self.others.get_mut(&addr) {
                        other.down_ms = Some(now_ms);
                        self.remove_peer(now_ms, wall_ms, addr);
                    }
                }
            }
        }
        self.up = self.others.iter().filter(|(_, other)| other.is_up()).map(|(&addr, _)| addr).collect();
        self.stale.homes = true;
    }

    /// The new link greets the node until it responds.
    fn node_up(&mut self, addr: SocketAddr) {
        self.others.entry(addr).or_default().down_ms = None;
        if !self.peers.contains_key(&node_id(addr)) {
            self.add_peer(addr);
        }
    }

    /// This node's record of a user has changed.
    fn publish(&mut self, key: &str) {
        if let Some(session) = session_for(&mut self.peers, &self.homes, bucket_of(key)) {
            session.records.push(key);
        }
        self.note(key);
    }

    fn send(&mut self, to: SocketAddr, message: datagram::Message) {
        self.out.push(Outgoing { to, bytes: datagram_of(self.addr, message) });
    }
}

/// The datagram with which the gateway at `from` passes a device's packet to another one.
pub fn detour(from: SocketAddr, detour: Detour) -> Bytes {
    datagram_of(from, datagram::Message::Detour(detour))
}

fn datagram_of(from: SocketAddr, message: datagram::Message) -> Bytes {
    Datagram { ip: ip_bytes(from), port: from.port().into(), message: Some(message) }.encode_to_vec().into()
}

/// The IP address as datagrams have it.
pub fn ip_bytes(addr: SocketAddr) -> Bytes {
    match addr.ip() {
        IpAddr::V4(ip) => Bytes::copy_from_slice(&ip.octets()),
        IpAddr::V6(ip) => Bytes::copy_from_slice(&ip.octets()),
    }
}

/// An address that datagrams have.
pub fn address(ip: &[u8], port: u32) -> Option<SocketAddr> {
    let v4 = <[u8; 4]>::try_from(ip).map(IpAddr::from);
    let ip = v4.or_else(|_| <[u8; 16]>::try_from(ip).map(IpAddr::from)).ok()?;
    Some(SocketAddr::new(ip, u16::try_from(port).ok()?))
}
