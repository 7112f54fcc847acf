//! Cluster membership and presence: SWIM (`members`), this node's records (`own`), and a copy of every other node's
//! (`copy`). Changes are broadcast at once; lost ones are requested when the owner announces its version. There is no
//! I/O here: the inputs are datagrams, method calls and the time, and the outputs are datagrams.
//!
//! Times are in ms of the caller's monotonic clock, except `wall_ms`, which is for display.

mod connections;
mod copy;
pub mod keys;
mod locate;
mod members;
mod notices;
mod own;
mod record;
mod seen;

use std::{
    collections::{BTreeMap, BTreeSet},
    net::{IpAddr, SocketAddr},
    sync::Arc,
};

use bytes::Bytes;
use stentor_proto::{
    Message,
    internal::{Datagram, Detour, NodeCard, Records, UserStatus, Want, datagram},
    v1::PresenceState,
};

use self::{
    copy::Copy,
    members::{Change, Members, Todo},
    own::Own,
};
pub use self::{
    notices::profile_topic,
    record::{Device, app_key, device_hash, user_key},
    seen::Seen,
};

/// Bytes of a datagram before it is sealed: it then fits into the packets of any network.
pub const DATAGRAM_BYTES: usize = 1_200;
/// Room that a datagram of SWIM leaves for what stands around it.
const AROUND_BYTES: usize = 40;
/// Users of whom a node keeps what the others tell. More of them appear as offline.
pub const USERS: usize = 2_000_000;
/// Changes go at once, and then no more for so long, in ms: a datagram has room for 25 of them.
const PUSH_EVERY_MS: u64 = 20;
/// Datagrams that go to each node at a time: beyond 40,000 changes a second, presence is late.
const PUSHED: usize = 32;
/// Datagrams that answer a question.
const ANSWERED: usize = 32;
/// After its last change a node says how far its records have come, first after this and then ever more seldom, in ms.
const HEADS_MS: (u64, u64) = (500, 4_000);
/// How long a device whose connection ended may take to come back before it is told as gone, in ms.
pub const LINGER_MS: u64 = 5_000;
/// How often users who left are forgotten, in ms. Copies that are being made must not begin anew all the time.
const FORGET_EVERY_MS: u64 = 30_000;
/// How long a node that is gone is remembered with its users, in ms.
const NODE_KEPT_MS: u64 = 60_000;
/// How often a node that knows nobody looks for the others, and one that does, in ms.
const SEEK_MS: (u64, u64) = (500, 5_000);

/// A datagram to be sealed, and who gets it.
#[derive(Debug, Clone)]
pub struct Outgoing {
    /// All of them get the same.
    pub to: Arc<[SocketAddr]>,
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

/// A device that has gone, unless it comes back.
struct Leaving {
    key: Box<str>,
    device: Device,
}

/// See the module.
pub struct Gossip {
    addr: SocketAddr,
    members: Members,
    own: Own,
    copies: BTreeMap<SocketAddr, Copy>,
    up: Arc<[SocketAddr]>,
    seeds: Vec<SocketAddr>,
    seek_ms: u64,
    /// Up to where all nodes were told.
    pushed: u64,
    push_ms: u64,
    heads_ms: u64,
    heads_pause_ms: u64,
    forget_ms: u64,
    leaving: BTreeMap<(u64, u64), Leaving>,
    left: u64,
    /// How many notices this node has announced.
    notices: u64,
    watched: BTreeSet<Box<str>>,
    changed: BTreeSet<Box<str>>,
    out: Vec<Outgoing>,
    /// Packets on a detour that have come, with the gateway that sent them.
    detours: Vec<(SocketAddr, Detour)>,
}

impl Gossip {
    /// A node that others reach at `addr`, and that knows nobody yet. `epoch` is when its process began, by the wall clock.
    pub fn new(addr: SocketAddr, epoch: u64, seed: u64) -> Self {
        Self {
            addr,
            members: Members::new(addr, epoch, seed),
            own: Own::new(epoch),
            copies: BTreeMap::new(),
            up: Arc::default(),
            seeds: Vec::new(),
            seek_ms: 0,
            pushed: 0,
            push_ms: 0,
            heads_ms: 0,
            heads_pause_ms: HEADS_MS.0,
            forget_ms: FORGET_EVERY_MS,
            leaving: BTreeMap::new(),
            left: 0,
            notices: 0,
            watched: BTreeSet::new(),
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
        self.own.set_card(card);
    }

    /// Takes a device's state on this node: it has come, or is used, or is not. An older connection's is passed over.
    pub fn put(&mut self, now_ms: u64, key: &str, device: Device) {
        if self.own.put(now_ms, key, device) {
            self.note(key);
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
            self.note(key);
        }
    }

    /// How a user appears; `None` if no node tells anything of him.
    pub fn see(&self, key: &str) -> Option<Seen> {
        let own = self.own.get(key).map(|entry| (entry, None));
        let copies = self.copies.values().filter_map(|copy| Some((copy.get(key)?, copy.down.map(|(_, wall)| wall))));
        let entries: Vec<_> = own.into_iter().chain(copies).collect();
        // A status without a device stands with one that nobody has.
        let nobody = Device { id: 0, session_no: 0, since_ms: 0, state: PresenceState::Offline, seen_ms: 0 };
        let told = entries.iter().flat_map(|(entry, down)| {
            let device = move |device: &Device| match down {
                Some(wall) if device.is_here() => Device { state: PresenceState::Offline, seen_ms: *wall, ..*device },
                _ => *device,
            };
            let devices = entry.devices.iter().map(device).chain(entry.devices.is_empty().then_some(nobody));
            devices.map(|device| (device, entry.status.as_deref()))
        });
        (!entries.is_empty()).then(|| Seen::of(told))
    }

    /// All nodes that were heard of lately, this one first.
    pub fn nodes(&self) -> Vec<Node> {
        let own = Node { addr: self.addr, card: self.own.card().clone(), is_up: true };
        let others = self
            .copies
            .iter()
            .filter_map(|(&addr, copy)| Some(Node { addr, card: copy.card.clone()?, is_up: copy.down.is_none() }));
        [own].into_iter().chain(others).collect()
    }

    /// Users of whom this node knows anything.
    pub fn users(&self) -> usize {
        self.own.len() + self.copies.values().map(Copy::len).sum::<usize>()
    }

    /// Makes [`Self::take_changed`] report changes of this user. An [`app_key`] watches all users of the app, and marks those
    /// that are already known as changed.
    pub fn watch(&mut self, key: &str) {
        if !self.watched.contains(key) {
            self.watched.insert(key.into());
        }
        if app_key(key) == Some(key) {
            let all = self.copies.values().flat_map(Copy::entries).map(|(user, _)| user).chain(self.own.keys());
            self.changed.extend(all.filter(|user| user.starts_with(key)).map(Box::from));
        }
    }

    /// Ends that.
    pub fn unwatch(&mut self, key: &str) {
        self.watched.remove(key);
    }

    /// Watched users who have changed since this was last asked.
    pub fn take_changed(&mut self) -> BTreeSet<Box<str>> {
        std::mem::take(&mut self.changed)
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
            datagram::Message::Records(records) => self.records(now_ms, from, records),
            datagram::Message::Detour(detour) => self.detours.push((from, detour)),
            datagram::Message::Want(want) => {
                let after = if want.epoch == self.own.at_head().epoch { want.after } else { 0 };
                for records in self.own.since(after, want.forgotten, ANSWERED) {
                    self.send([from].into(), datagram::Message::Records(records));
                }
            }
        }
    }

    fn records(&mut self, now_ms: u64, from: SocketAddr, records: Records) {
        let has_room = self.users() < USERS;
        // Who is not a member, or is gone, is not heard: his records come again when he is one.
        let Some(copy) = self.copies.get_mut(&from).filter(|copy| copy.down.is_none()) else { return };
        let (own, watched, changed) = (&mut self.own, &self.watched, &mut self.changed);
        let more = copy.take(now_ms, records, has_room, |key, entry| {
            // The user has set it elsewhere, and is here as well: from here it is told longer.
            if let Some(status) = entry.status.as_ref().filter(|_| !key.starts_with('/') && own.get(key).is_some()) {
                own.set(now_ms, key, status);
            }
            let key = notices::subject(key, entry);
            if is_watched(watched, key) {
                changed.insert(key.into());
            }
        });
        if let Some(want) = copy.want(now_ms, more) {
            self.send([from].into(), datagram::Message::Want(want));
        }
    }

    /// Does what is due. Call it after everything else too: that may have something to send.
    pub fn tick(&mut self, now_ms: u64, wall_ms: u64) {
        let mut todo = Todo::default();
        self.members.tick(now_ms, &mut todo);
        if self.seek_ms <= now_ms {
            self.seek(now_ms, &mut todo);
        }
        self.carry_out(now_ms, wall_ms, todo);
        while self.leaving.first_key_value().is_some_and(|((due, _), _)| *due <= now_ms) {
            let Some((_, Leaving { key, device })) = self.leaving.pop_first() else { break };
            self.put(now_ms, &key, device);
        }
        if self.forget_ms <= now_ms {
            self.forget_ms = now_ms + FORGET_EVERY_MS;
            self.own.forget(now_ms);
            self.copies.retain(|_, copy| copy.down.is_none_or(|(since, _)| now_ms < since + NODE_KEPT_MS));
        }
        self.push(now_ms);
        let wants: Vec<(SocketAddr, Want)> = self
            .copies
            .iter_mut()
            .filter(|(_, copy)| copy.down.is_none())
            .filter_map(|(&addr, copy)| Some((addr, copy.want(now_ms, false)?)))
            .collect();
        for (addr, want) in wants {
            self.send([addr].into(), datagram::Message::Want(want));
        }
    }

    /// When [`Self::tick`] has something to do.
    pub fn due_ms(&self) -> u64 {
        let push = (self.pushed < self.own.head()).then_some(self.push_ms);
        let heads = (!self.up.is_empty()).then_some(self.heads_ms);
        let leaving = self.leaving.first_key_value().map(|((due, _), _)| *due);
        let asks = self.copies.values().filter_map(Copy::due_ms).min();
        let all = [push, heads, leaving, asks, self.members.due_ms()];
        all.into_iter().flatten().fold(self.seek_ms.min(self.forget_ms), u64::min)
    }

    fn seek(&mut self, now_ms: u64, todo: &mut Todo) {
        let missing: Vec<SocketAddr> = self.seeds.iter().copied().filter(|seed| !self.up.contains(seed)).collect();
        missing.into_iter().for_each(|seed| self.members.announce(now_ms, seed, todo));
        self.seek_ms = now_ms + if self.up.is_empty() { SEEK_MS.0 } else { SEEK_MS.1 };
    }

    fn push(&mut self, now_ms: u64) {
        if self.pushed < self.own.head() && self.push_ms <= now_ms {
            self.push_ms = now_ms + PUSH_EVERY_MS;
            // Nothing that was not told yet can have been forgotten.
            for records in self.own.since(self.pushed, u64::MAX, PUSHED) {
                self.pushed = records.upto;
                self.send(self.up.clone(), datagram::Message::Records(Records { more: false, ..records }));
            }
            (self.heads_pause_ms, self.heads_ms) = (HEADS_MS.0, now_ms + HEADS_MS.0);
        } else if self.heads_ms <= now_ms {
            self.send(self.up.clone(), datagram::Message::Records(self.own.at_head()));
            self.heads_pause_ms = (self.heads_pause_ms * 2).min(HEADS_MS.1);
            self.heads_ms = now_ms + self.heads_pause_ms;
        }
    }

    fn carry_out(&mut self, now_ms: u64, wall_ms: u64, todo: Todo) {
        for (to, message) in todo.send {
            self.send([to].into(), datagram::Message::Members(message));
        }
        if todo.changes.is_empty() {
            return;
        }
        for change in todo.changes {
            match change {
                Change::Up(addr) => {
                    let copy = self.copies.entry(addr).or_default();
                    copy.down = None;
                    if let Some(want) = copy.want(now_ms, true) {
                        self.send([addr].into(), datagram::Message::Want(want));
                    }
                    self.note_all(addr);
                }
                Change::Down(addr) => {
                    if let Some(copy) = self.copies.get_mut(&addr) {
                        copy.down = Some((now_ms, wall_ms));
                        self.note_all(addr);
                    }
                }
            }
        }
        let up = self.copies.iter().filter(|(_, copy)| copy.down.is_none());
        self.up = up.map(|(&addr, _)| addr).collect();
    }

    /// A node came or went, and with it all its users.
    fn note_all(&mut self, addr: SocketAddr) {
        let Some(copy) = self.copies.get(&addr) else { return };
        self.changed.extend(self.watched.iter().filter(|key| copy.get(key).is_some()).cloned());
        if self.watched.iter().any(|key| key.ends_with('/')) {
            let users = copy.entries().map(|(key, _)| key);
            self.changed.extend(users.filter(|key| is_watched(&self.watched, key)).map(Box::from));
        }
    }

    fn note(&mut self, key: &str) {
        if is_watched(&self.watched, key) {
            self.changed.insert(key.into());
        }
    }

    fn send(&mut self, to: Arc<[SocketAddr]>, message: datagram::Message) {
        if to.is_empty() {
            return;
        }
        self.out.push(Outgoing { to, bytes: datagram_of(self.addr, message) });
    }
}

fn is_watched(watched: &BTreeSet<Box<str>>, key: &str) -> bool {
    watched.contains(key) || app_key(key).is_some_and(|app| watched.contains(app))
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
