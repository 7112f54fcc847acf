//! Decides when a gateway or worker is cut off, and leaves its work to the others of its role. It needs evidence that a
//! third of them are better off, so a failure that all share takes none out of service.

use std::collections::BTreeMap;

use stentor_proto::internal::NodeCard;

/// The evidence must last this long. The others notice a shared failure up to one ping later.
const CONFIRM_MS: u64 = 2_000;
/// A peer that vanished this shortly before the brokers did may be on their side of a partition.
const VANISHED_WITHIN_MS: u64 = 10_000;

/// Whether a node's card says that it is cut off. Such a node also drains, so that it gets no devices.
pub fn is_cut_off(card: &NodeCard) -> bool {
    card.draining && card.unreachable_shards > Some(0)
}

/// See the module.
#[derive(Debug, Default)]
pub struct CutOff {
    /// When each peer was last up.
    seen_ms: BTreeMap<String, u64>,
    /// Since when enough peers are better off.
    worse_since_ms: Option<u64>,
}

impl CutOff {
    /// Whether this node is cut off. It has no path to a majority in `unreachable` of all `shards`. `peers` are the
    /// other nodes of its role that are up.
    pub fn update(&mut self, now_ms: u64, (unreachable, shards): (u32, u32), peers: &[NodeCard]) -> bool {
        #[cfg(feature = "planted")]
        if stentor_engine::planted::is_planted(stentor_engine::planted::Bug::LatchedReadiness) {
            return false;
        }
        for peer in peers {
            match peer.draining {
                true => self.seen_ms.remove(&peer.name),
                false => self.seen_ms.insert(peer.name.clone(), now_ms),
            };
        }
        let is_in_minority = unreachable > shards / 2;
        let serving = || peers.iter().filter(|peer| !peer.draining);
        // A peer that shared the failure is no hope after it has vanished.
        for peer in serving().filter(|peer| peer.unreachable_shards > Some(shards / 2)) {
            self.seen_ms.remove(&peer.name);
        }
        self.seen_ms.retain(|_, seen_ms| is_in_minority || now_ms <= *seen_ms + VANISHED_WITHIN_MS);
        let vanished = self.seen_ms.values().filter(|seen_ms| is_in_minority && **seen_ms < now_ms).count();
        let better = serving().filter(|peer| peer.unreachable_shards.is_some_and(|it| it < unreachable)).count();
        let is_worse = (better + vanished) * 3 > serving().count() + vanished;
        self.worse_since_ms = is_worse.then(|| self.worse_since_ms.unwrap_or(now_ms));
        self.worse_since_ms.is_some_and(|since_ms| now_ms >= since_ms + CONFIRM_MS)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The verdict after phases of 20 s. Each has this node's unreachable shards of 10, and those of its peers.
    fn after(phases: &[(u32, &[u32])]) -> bool {
        let (mut state, mut is_cut_off) = (CutOff::default(), false);
        for (second, (own, peers)) in (0..).zip(phases.iter().flat_map(|phase| [phase; 20])) {
            let card = |(n, &shards): (usize, &u32)| NodeCard {
                name: n.to_string(),
                unreachable_shards: Some(shards),
                ..NodeCard::default()
            };
            let peers: Vec<_> = peers.iter().enumerate().map(card).collect();
            is_cut_off = state.update(second * 1_000, (*own, 10), &peers);
        }
        is_cut_off
    }

    #[test]
    fn a_node_leaves_while_others_reach_more_or_are_behind_the_partition() {
        assert!(after(&[(1, &[0, 1])]));
        assert!(after(&[(0, &[0, 0]), (10, &[10])]));
        assert!(!after(&[(0, &[0]), (10, &[]), (0, &[])]));
    }

    #[test]
    fn a_shared_failure_takes_nobody_out() {
        assert!(!after(&[(0, &[]), (10, &[])]));
        assert!(!after(&[(0, &[0]), (10, &[10])]));
        assert!(!after(&[(0, &[0]), (10, &[10]), (10, &[])]), "the peer crashed later");
        assert!(!after(&[(0, &[0]), (0, &[]), (10, &[])]), "the peer crashed earlier");
        assert!(!after(&[(0, &[0]), (2, &[])]), "most shards work here");
        assert!(!after(&[(3, &[0, 3, 3])]), "one of four cannot take all devices");
    }
}
