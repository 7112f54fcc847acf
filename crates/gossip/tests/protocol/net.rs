//! A simulated network of gossiping nodes, in which a test delays or drops datagrams and partitions nodes.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::SocketAddr,
};

use bytes::Bytes;
use stentor_gossip::protocol::{Gossip, user_key};
use stentor_proto::{
    Message,
    backoff::Draws,
    internal::{Datagram, datagram},
};

/// Where the wall clocks stand when it begins.
pub(crate) const WALL_MS: u64 = 1_700_000_000_000;

/// See the module.
pub(crate) struct Net {
    pub(crate) now_ms: u64,
    pub(crate) nodes: Vec<Option<Gossip>>,
    /// Of a thousand datagrams so many are lost.
    pub(crate) lost_per_mille: u64,
    /// One way.
    pub(crate) cuts: BTreeSet<(usize, usize)>,
    pub(crate) datagrams: u64,
    /// Those of the datagrams that carry presence rather than membership.
    pub(crate) link_packets: u64,
    pub(crate) bytes: u64,
    under_way: BTreeMap<(u64, u64), (usize, Bytes)>,
    draws: Draws,
    lives: u64,
}

pub(crate) fn addr(node: usize) -> SocketAddr {
    SocketAddr::from(([10, 0, (node / 250) as u8, (node % 250) as u8 + 1], 7411))
}

/// The reverse of [`addr`].
pub(crate) fn node_at(addr: SocketAddr) -> usize {
    let SocketAddr::V4(addr) = addr else { panic!("{addr}") };
    let [_, _, high, low] = addr.ip().octets();
    usize::from(high) * 250 + usize::from(low) - 1
}

impl Net {
    /// Nodes that know the first three by their addresses.
    pub(crate) fn new(nodes: usize, seed: u64) -> Self {
        let mut net = Self {
            now_ms: 0,
            nodes: Vec::new(),
            lost_per_mille: 0,
            cuts: BTreeSet::new(),
            datagrams: 0,
            link_packets: 0,
            bytes: 0,
            under_way: BTreeMap::new(),
            draws: Draws::new(seed),
            lives: 0,
        };
        net.nodes.resize_with(nodes, || None);
        (0..nodes).for_each(|node| net.start(node));
        net
    }

    /// A new process; whatever the one before knew is gone.
    pub(crate) fn start(&mut self, node: usize) {
        self.lives += 1;
        let mut gossip = Gossip::new(addr(node), WALL_MS + self.now_ms + self.lives, self.draws.draw());
        gossip.set_seeds((0..3).map(addr).collect());
        self.nodes[node] = Some(gossip);
    }

    pub(crate) fn kill(&mut self, node: usize) {
        self.nodes[node] = None;
    }

    pub(crate) fn node(&mut self, node: usize) -> &mut Gossip {
        self.nodes[node].as_mut().unwrap()
    }

    /// All nodes watch these users of the app `app`.
    pub(crate) fn watch(&mut self, users: impl IntoIterator<Item = impl AsRef<str>>) {
        for user in users {
            self.nodes.iter_mut().flatten().for_each(|node| node.watch(&user_key("app", user.as_ref())));
        }
    }

    /// Cuts these off from all others, both ways.
    pub(crate) fn cut_off(&mut self, island: &[usize]) {
        for &one in island {
            for other in (0..self.nodes.len()).filter(|other| !island.contains(other)) {
                self.cuts.extend([(one, other), (other, one)]);
            }
        }
    }

    /// Lets so many ms pass.
    pub(crate) fn run(&mut self, ms: u64) {
        self.run_until(ms, |_| false);
    }

    /// Until something is so, at most for so long; how long it took.
    pub(crate) fn run_until(&mut self, most_ms: u64, mut is_so: impl FnMut(&Self) -> bool) -> Option<u64> {
        let began = self.now_ms;
        while self.now_ms < began + most_ms {
            self.now_ms += 1;
            self.step();
            if is_so(self) {
                return Some(self.now_ms - began);
            }
        }
        None
    }

    fn step(&mut self) {
        let (now_ms, wall_ms) = (self.now_ms, WALL_MS + self.now_ms);
        while self.under_way.first_key_value().is_some_and(|((at, _), _)| *at <= now_ms) {
            let Some((_, (to, datagram))) = self.under_way.pop_first() else { break };
            if let Some(node) = &mut self.nodes[to] {
                node.receive(now_ms, wall_ms, datagram);
            }
        }
        for from in 0..self.nodes.len() {
            let Some(node) = &mut self.nodes[from] else { continue };
            if node.due_ms() <= now_ms {
                node.tick(now_ms, wall_ms);
            }
            for out in node.take_out() {
                self.send(from, out.to, &out.bytes);
            }
        }
    }

    fn send(&mut self, from: usize, to: SocketAddr, datagram: &Bytes) {
        self.datagrams += 1;
        let message = Datagram::decode(datagram.clone()).unwrap().message;
        self.link_packets += u64::from(matches!(message, Some(datagram::Message::Link(_))));
        self.bytes += datagram.len() as u64;
        let to = node_at(to);
        let is_lost = self.draws.below(1_000) < self.lost_per_mille || self.cuts.contains(&(from, to));
        if !is_lost {
            let at = self.now_ms + 1 + self.draws.below(5);
            self.under_way.insert((at, self.datagrams), (to, datagram.clone()));
        }
    }
}
