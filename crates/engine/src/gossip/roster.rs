//! Repairs a membership that has missed the news of a death. SWIM spreads that news for about a second. A node that misses it
//! would need up to two probes per member to find out by itself, and until then the homes hold back views.

use std::net::SocketAddr;

use super::{Gossip, buckets::node_id, members::Todo, peer::Peer};

/// How often a node compares its roster with those of its peers, in ms.
const COMPARE_EVERY_MS: u64 = 1_000;

impl Gossip {
    /// A node is declared gone on two grounds together: it is silent, and a peer no longer counts it.
    pub(super) fn compare_rosters(&mut self, now_ms: u64, todo: &mut Todo) {
        if now_ms < self.compare_ms {
            return;
        }
        self.compare_ms = now_ms + COMPARE_EVERY_MS;
        let others = self.peers.values().filter(|peer| peer.addr != self.addr);
        let (stalled, answering): (Vec<&Peer>, Vec<&Peer>) = others.partition(|peer| peer.link.is_stalled());
        let silent: Vec<SocketAddr> =
            stalled.iter().map(|peer| peer.addr).chain(self.silent_broadcasters(now_ms)).collect();
        let rosters: Vec<u64> = answering.iter().map(|peer| peer.session.roster).collect();
        let without_silent = silent.iter().map(|&addr| node_id(addr)).fold(self.roster, u64::wrapping_sub);
        if !silent.is_empty() && rosters.contains(&without_silent) {
            self.members.declare_down(now_ms, &silent, todo);
        } else if rosters.iter().any(|&roster| roster != self.roster) {
            // Only a link with something to send can stall.
            self.sessions().for_each(|session| session.is_roster_due = true);
        }
    }
}
