//! Repairs a membership that has missed the news of a death. SWIM spreads that news for about a second. A node that misses it
//! would need up to two probes per member to find out by itself, and until then the homes hold back views.

use std::net::SocketAddr;

use super::{Gossip, buckets::node_id, members::Todo, peer::Peer};

/// How often a node compares its roster with those of its peers, in ms.
const COMPARE_EVERY_MS: u64 = 1_000;

#[derive(Default)]
pub(super) struct Comparison {
    pub(super) due_ms: u64,
    /// The nodes that the last comparison has found silent and missing from most rosters.
    missing: Vec<SocketAddr>,
}

impl Gossip {
    /// Declares nodes gone that are silent and that most peers do not count. It takes two comparisons in a row, since the peers
    /// may not have heard of a node that has just come.
    pub(super) fn compare_rosters(&mut self, now_ms: u64, todo: &mut Todo) {
        if now_ms < self.comparison.due_ms {
            return;
        }
        let next = Comparison { due_ms: now_ms + COMPARE_EVERY_MS, missing: Vec::new() };
        let missing_before = std::mem::replace(&mut self.comparison, next).missing;
        let others = self.peers.values().filter(|peer| peer.addr != self.addr);
        let (stalled, answering): (Vec<&Peer>, Vec<&Peer>) = others.partition(|peer| peer.link.is_stalled());
        let silent: Vec<_> = stalled.iter().map(|peer| peer.addr).collect();
        // 0: the peer has sent none yet.
        let rosters: Vec<_> = answering.iter().map(|peer| peer.session.roster).filter(|&roster| roster != 0).collect();
        let count = |wanted: u64| rosters.iter().filter(|&&roster| roster == wanted).count();
        if rosters.is_empty() || 2 * count(self.roster) >= rosters.len() {
            return;
        }
        let without_silent = silent.iter().map(|&addr| node_id(addr)).fold(self.roster, u64::wrapping_sub);
        if 2 * count(without_silent) <= rosters.len() {
            // Only a link with something to send can stall.
            self.sessions().for_each(|session| session.is_roster_due = true);
        } else if silent == missing_before {
            self.members.declare_down(now_ms, &silent, todo);
        } else {
            self.comparison.missing = silent;
        }
    }
}
