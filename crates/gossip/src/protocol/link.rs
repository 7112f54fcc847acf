//! A reliable, ordered stream of packets between two nodes.
//!
//! A session is a pair of ids, one of each side. When either changes, both sides drop what they have from the other and
//! send everything again. Ids only rise, so a late or replayed packet changes nothing.

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;
use stentor_proto::internal::PresenceLink;

/// The most packets without an acknowledgement.
pub(super) const MAX_WINDOW: usize = 32;
/// How long an acknowledgement waits for a packet that can carry it, in ms.
const ACK_MS: u64 = 100;
/// The time until a packet is sent again, in ms: for the first tries, and afterwards.
const RESEND_MS: (u64, u64) = (250, 1_000);
const FAST_TRIES: u32 = 6;
/// After this many tries, about a minute, a session is given up. That bounds what waits for an unreachable node.
const MAX_TRIES: u32 = 64;

#[derive(Default)]
pub(super) struct Link {
    id: u64,
    /// 0: the other side has not been heard yet.
    peer_id: u64,
    sent: u64,
    /// The last packets up to `sent`.
    unacked: VecDeque<Bytes>,
    received: u64,
    /// Packets that came before their turn.
    ahead: BTreeMap<u64, Bytes>,
    ack_ms: Option<u64>,
    resend_ms: u64,
    tries: u32,
    /// No new packet goes before this time.
    pub(super) pause_until_ms: u64,
}

impl Link {
    pub(super) fn new(id: u64) -> Self {
        Self { id, ..Self::default() }
    }

    /// The link of a node to itself, which carries no packets.
    pub(super) fn local() -> Self {
        Self { peer_id: 1, ..Self::default() }
    }

    pub(super) fn is_connected(&self) -> bool {
        self.peer_id != 0
    }

    /// Whether the other side has not answered for over a second.
    pub(super) fn is_stalled(&self) -> bool {
        self.tries >= FAST_TRIES
    }

    pub(super) fn is_given_up(&self) -> bool {
        self.is_connected() && self.tries >= MAX_TRIES
    }

    /// Takes the ids of a packet. True: a new session begins.
    pub(super) fn greet(&mut self, packet: &PresenceLink) -> bool {
        // An earlier process at this address had a clock that was ahead.
        let is_overtaken = packet.to > self.id;
        let is_new = is_overtaken || packet.from > self.peer_id;
        if is_new {
            let id = if is_overtaken { packet.to.saturating_add(1) } else { self.id };
            *self = Self { id, peer_id: packet.from, ..Self::default() };
        }
        is_new
    }

    /// Takes a packet after [`Self::greet`]. Returns the payloads whose turn has come.
    pub(super) fn receive(&mut self, now_ms: u64, packet: PresenceLink) -> Vec<Bytes> {
        if (packet.from, packet.to) != (self.peer_id, self.id) {
            self.answer(now_ms);
            return Vec::new();
        }
        let waiting = self.sent.saturating_sub(packet.ack);
        while self.unacked.len() as u64 > waiting {
            self.unacked.pop_front();
            (self.tries, self.resend_ms) = (0, now_ms + RESEND_MS.0);
        }
        if packet.seq == 0 {
            return Vec::new();
        }
        // A second packet is acknowledged at once: the sender may be waiting for room.
        self.ack_ms = Some(if self.ack_ms.is_some() { now_ms } else { now_ms + ACK_MS });
        if packet.seq > self.received && packet.seq - self.received <= MAX_WINDOW as u64 {
            self.ahead.insert(packet.seq, packet.items);
        }
        let mut payloads = Vec::new();
        while let Some(payload) = self.ahead.remove(&(self.received + 1)) {
            self.received += 1;
            payloads.push(payload);
        }
        payloads
    }

    /// Makes this side tell its ids.
    pub(super) fn answer(&mut self, now_ms: u64) {
        self.ack_ms = Some(now_ms);
    }

    pub(super) fn has_room(&self, window: usize) -> bool {
        self.is_connected() && self.unacked.len() < window
    }

    pub(super) fn send(&mut self, now_ms: u64, items: Bytes) -> PresenceLink {
        if self.unacked.is_empty() {
            self.resend_ms = now_ms + RESEND_MS.0;
        }
        self.sent += 1;
        self.unacked.push_back(items.clone());
        self.packet(self.sent, items)
    }

    /// Adds the greetings, repeats and acknowledgements that are due.
    pub(super) fn tick(&mut self, now_ms: u64, out: &mut Vec<PresenceLink>) {
        if self.waits() && self.resend_ms <= now_ms {
            let (count, wait_ms) = if self.is_stalled() { (1, RESEND_MS.1) } else { (MAX_WINDOW, RESEND_MS.0) };
            (self.tries, self.resend_ms) = (self.tries.saturating_add(1), now_ms + wait_ms);
            self.ack_ms = Some(now_ms);
            let first = self.sent + 1 - self.unacked.len() as u64;
            let repeats: Vec<Bytes> = self.unacked.iter().take(count).cloned().collect();
            out.extend((first..).zip(repeats).map(|(seq, items)| self.packet(seq, items)));
        }
        if self.ack_ms.is_some_and(|due| due <= now_ms) {
            out.push(self.packet(0, Bytes::new()));
        }
    }

    /// When [`Self::tick`] has something to do.
    pub(super) fn due_ms(&self) -> u64 {
        let resend_ms = if self.waits() { self.resend_ms } else { u64::MAX };
        resend_ms.min(self.ack_ms.unwrap_or(u64::MAX))
    }

    fn waits(&self) -> bool {
        !self.is_connected() || !self.unacked.is_empty()
    }

    fn packet(&mut self, seq: u64, items: Bytes) -> PresenceLink {
        self.ack_ms = None;
        PresenceLink { from: self.id, to: self.peer_id, seq, ack: self.received, items }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn deliver(to: &mut Link, packet: &PresenceLink) -> (bool, Vec<Bytes>) {
        (to.greet(packet), to.receive(0, packet.clone()))
    }

    fn connect(one: &mut Link, other: &mut Link) {
        for _ in 0..3 {
            let (mut there, mut back) = (Vec::new(), Vec::new());
            one.tick(0, &mut there);
            there.iter().for_each(|packet| drop(deliver(other, packet)));
            other.tick(0, &mut back);
            back.iter().for_each(|packet| drop(deliver(one, packet)));
        }
        assert_eq!((one.id, one.peer_id), (other.peer_id, other.id));
    }

    #[test]
    fn packets_arrive_once_and_in_order() {
        let (mut one, mut other) = (Link::new(10), Link::new(20));
        connect(&mut one, &mut other);
        let [first, second] = ["a", "b"].map(|items| one.send(0, items.into()));
        assert_eq!(deliver(&mut other, &second), (false, vec![]));
        assert_eq!(deliver(&mut other, &first), (false, vec![Bytes::from("a"), Bytes::from("b")]));
        assert_eq!(deliver(&mut other, &first), (false, vec![]));
    }

    #[test]
    fn a_process_whose_clock_went_back_connects_and_its_predecessor_is_ignored() {
        let (mut before, mut other) = (Link::new(500), Link::new(20));
        connect(&mut before, &mut other);
        let late = before.send(0, "a".into());
        let mut after = Link::new(100);
        connect(&mut after, &mut other);
        assert_eq!(deliver(&mut other, &late), (false, vec![]));
        assert_eq!(deliver(&mut other, &after.send(0, "b".into())), (false, vec![Bytes::from("b")]));
    }
}
