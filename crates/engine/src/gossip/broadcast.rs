//! The protocol of 0.2.0 and earlier, for rolling upgrades: each node sends all its records to all others, and keeps a copy
//! of theirs. A node speaks it only with nodes that know nothing else. Their users have no home.

use std::{net::SocketAddr, sync::Arc};

use stentor_proto::internal::{Records, Want, datagram};

use super::{Gossip, buckets::node_id, copy::Protocol};

/// Changes go at once, and then no more for so long, in ms: a datagram has room for 25 of them.
const PUSH_EVERY_MS: u64 = 20;
/// Datagrams that go to each node at a time: beyond 40,000 changes a second, presence is late.
const PUSHED: usize = 32;
/// Datagrams that answer a question.
const ANSWERED: usize = 32;
/// After its last change a node says how far its records have come, first after this and then ever more seldom, in ms.
const HEADS_MS: (u64, u64) = (500, 4_000);

#[derive(Default)]
pub(super) struct Broadcast {
    /// The nodes that are up and speak this protocol.
    to: Arc<[SocketAddr]>,
    /// Up to where they were told.
    pushed: u64,
    push_ms: u64,
    heads_ms: u64,
    heads_pause_ms: u64,
}

impl Gossip {
    /// Must follow each change of a node's protocol or state.
    pub(super) fn list_broadcast(&mut self) {
        let nodes = self.copies.iter().filter(|(_, copy)| copy.down.is_none() && copy.protocol == Protocol::Broadcast);
        let to: Arc<[SocketAddr]> = nodes.map(|(&addr, _)| addr).collect();
        if self.broadcast.to.is_empty() {
            self.broadcast.pushed = self.own.head();
        }
        if to.len() > self.broadcast.to.len() {
            self.broadcast.heads_ms = 0;
        }
        self.own.keep_order(!to.is_empty());
        self.broadcast.to = to;
    }

    /// The nodes of earlier releases that count as up, but whose regular datagram is overdue.
    pub(super) fn silent_broadcasters(&self, now_ms: u64) -> impl Iterator<Item = SocketAddr> {
        let is_silent = move |addr: &SocketAddr| {
            self.copies.get(addr).is_some_and(|copy| now_ms > copy.received_ms + HEADS_MS.1 + HEADS_MS.0)
        };
        self.broadcast.to.iter().copied().filter(is_silent)
    }

    /// The process at this address has homes. Nothing of an earlier process there holds.
    pub(super) fn stop_broadcast(&mut self, addr: SocketAddr) {
        self.note_all(addr);
        if let Some(copy) = self.copies.get_mut(&addr) {
            copy.clear(Protocol::Homes);
        }
        if !self.peers.contains_key(&node_id(addr)) {
            self.add_peer(addr);
        }
        self.stale.homes = true;
        self.list_broadcast();
    }

    /// Whether a datagram of this protocol counts. A sender with homes does not know yet that this node has them too.
    fn admit(&mut self, now_ms: u64, from: SocketAddr, has_homes: bool) -> bool {
        let is_ignored = has_homes && self.options.has_homes;
        if let Some(peer) = self.peers.get_mut(&node_id(from)).filter(|_| is_ignored && from != self.addr) {
            peer.link.answer(now_ms);
        } else if is_ignored && self.up.contains(&from) {
            self.stop_broadcast(from);
        }
        !is_ignored
    }

    pub(super) fn take_want(&mut self, now_ms: u64, from: SocketAddr, want: Want) {
        if !self.admit(now_ms, from, want.has_homes) {
            return;
        }
        let after = if want.epoch == self.own.at_head().epoch { want.after } else { 0 };
        self.own.keep_order(true);
        for records in self.own.since(after, want.forgotten, ANSWERED) {
            self.send_records([from].into(), records);
        }
    }

    pub(super) fn take_records(&mut self, now_ms: u64, wall_ms: u64, from: SocketAddr, records: Records) {
        if !self.admit(now_ms, from, records.has_homes) {
            return;
        }
        let counts = self.counts();
        let has_room = counts.own + counts.copied < self.options.copied_users;
        // Who is not a member, or is gone, is not heard: his records come again when he is one.
        let Some(copy) = self.copies.get_mut(&from).filter(|copy| copy.down.is_none()) else { return };
        copy.received_ms = now_ms;
        let is_first = std::mem::replace(&mut copy.protocol, Protocol::Broadcast) != Protocol::Broadcast;
        let (own, watched, changed, mut adopted) = (&self.own, &self.watched, &mut self.changed, Vec::new());
        let more = copy.take(now_ms, records, has_room, |key, entry| {
            // The user has set it elsewhere, and is here as well: from here it is told longer.
            if let Some(status) = entry.status.as_ref().filter(|_| own.get(key).is_some()) {
                adopted.push((key.to_owned(), status.clone()));
            }
            if watched.wants(key) {
                changed.insert(key.into());
            }
        });
        if let Some(want) = copy.want(now_ms, more) {
            self.send_want(from, want);
        }
        if is_first {
            self.remove_peer(now_ms, wall_ms, from);
            self.list_broadcast();
        }
        for (key, status) in adopted {
            self.set(now_ms, &key, &status);
        }
    }

    /// Sends changes, and asks for what is missing.
    pub(super) fn tick_broadcast(&mut self, now_ms: u64) {
        if self.broadcast.to.is_empty() {
            return;
        }
        let to = self.broadcast.to.clone();
        if self.broadcast.pushed < self.own.head() && self.broadcast.push_ms <= now_ms {
            self.broadcast.push_ms = now_ms + PUSH_EVERY_MS;
            // Nothing that was not told yet can have been forgotten.
            for records in self.own.since(self.broadcast.pushed, u64::MAX, PUSHED) {
                self.broadcast.pushed = records.upto;
                self.send_records(to.clone(), Records { more: false, ..records });
            }
            (self.broadcast.heads_pause_ms, self.broadcast.heads_ms) = (HEADS_MS.0, now_ms + HEADS_MS.0);
        } else if self.broadcast.heads_ms <= now_ms {
            self.send_records(to.clone(), self.own.at_head());
            self.broadcast.heads_pause_ms = (self.broadcast.heads_pause_ms * 2).clamp(HEADS_MS.0, HEADS_MS.1);
            self.broadcast.heads_ms = now_ms + self.broadcast.heads_pause_ms;
        }
        for &addr in to.iter() {
            if let Some(want) = self.copies.get_mut(&addr).and_then(|copy| copy.want(now_ms, false)) {
                self.send_want(addr, want);
            }
        }
    }

    pub(super) fn broadcast_due_ms(&self) -> Option<u64> {
        let Broadcast { to, pushed, push_ms, heads_ms, .. } = &self.broadcast;
        let push = (*pushed < self.own.head()).then_some(*push_ms);
        let asks = to.iter().filter_map(|addr| self.copies.get(addr)?.due_ms());
        (!to.is_empty()).then(|| asks.chain(push).fold(*heads_ms, u64::min))
    }

    /// A node came or went, and with it the users of its copy.
    pub(super) fn note_all(&mut self, addr: SocketAddr) {
        let users = self.copies.get(&addr).into_iter().flat_map(|copy| copy.entries()).map(|(key, _)| key);
        self.changed.extend(users.filter(|key| self.watched.wants(key)).map(Box::from));
    }

    pub(super) fn send_want(&mut self, to: SocketAddr, want: Want) {
        self.send([to].into(), datagram::Message::Want(Want { has_homes: self.options.has_homes, ..want }));
    }

    fn send_records(&mut self, to: Arc<[SocketAddr]>, records: Records) {
        self.send(to, datagram::Message::Records(Records { has_homes: self.options.has_homes, ..records }));
    }
}
