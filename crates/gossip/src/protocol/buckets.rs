//! Divides users into buckets, and gives each bucket a home node by rendezvous hashing. Releases must agree on both.

use std::{net::SocketAddr, ops::Range};

use bytes::Bytes;
use stentor_proto::{
    backoff::Draws,
    ids::{SLOTS, Slot},
};
use twox_hash::XxHash3_64;

use super::ip_bytes;

const BUCKETS: u16 = 4_096;
/// A bucket is a run of slots, so the users of a shard are a run of buckets.
const SLOTS_PER_BUCKET: u16 = SLOTS / BUCKETS;

/// A hash of a node's gossip address.
pub(super) type NodeId = u64;

pub(super) fn node_id(addr: SocketAddr) -> NodeId {
    XxHash3_64::oneshot_with_seed(addr.port().into(), &ip_bytes(addr))
}

/// The slot of the user with this [`super::user_key`].
pub fn slot_of(key: &str) -> Slot {
    let (app, user) = key.split_once('/').unwrap_or_default();
    Slot::of(app, user)
}

pub(super) fn bucket_of(key: &str) -> u16 {
    slot_of(key).0 / SLOTS_PER_BUCKET
}

/// The buckets that hold any of these slots.
pub(super) fn buckets_of(slots: &Range<u16>) -> Range<u16> {
    slots.start / SLOTS_PER_BUCKET..slots.end.min(SLOTS).div_ceil(SLOTS_PER_BUCKET)
}

/// A set of buckets: a bitmap whose last byte is not zero.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Buckets(Vec<u8>);

impl Buckets {
    pub(super) fn from_bytes(bytes: &[u8]) -> Self {
        let mut set = Self(bytes.iter().copied().take(usize::from(BUCKETS / 8)).collect());
        set.trim();
        set
    }

    pub(super) fn into_bytes(self) -> Bytes {
        self.0.into()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn contains(&self, bucket: u16) -> bool {
        self.0.get(usize::from(bucket / 8)).is_some_and(|byte| byte & (1 << (bucket % 8)) != 0)
    }

    pub(super) fn insert(&mut self, bucket: u16) {
        let at = usize::from(bucket / 8);
        if self.0.len() <= at {
            self.0.resize(at + 1, 0);
        }
        self.0[at] |= 1 << (bucket % 8);
    }

    pub(super) fn remove(&mut self, bucket: u16) {
        if let Some(byte) = self.0.get_mut(usize::from(bucket / 8)) {
            *byte &= !(1 << (bucket % 8));
        }
        self.trim();
    }

    pub(super) fn add(&mut self, other: &Self) {
        self.0.resize(self.0.len().max(other.0.len()), 0);
        self.0.iter_mut().zip(&other.0).for_each(|(own, other)| *own |= other);
    }

    pub(super) fn subtract(&mut self, other: &Self) {
        self.0.iter_mut().zip(&other.0).for_each(|(own, other)| *own &= !other);
        self.trim();
    }

    pub(super) fn intersect(&mut self, other: &Self) {
        self.0.truncate(other.0.len());
        self.0.iter_mut().zip(&other.0).for_each(|(own, other)| *own &= other);
        self.trim();
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = u16> + '_ {
        let bytes = (0u16..).zip(&self.0).filter(|(_, byte)| **byte != 0);
        bytes.flat_map(|(at, &byte)| (0..8u16).filter(move |&bit| byte & (1 << bit) != 0).map(move |bit| at * 8 + bit))
    }

    fn trim(&mut self) {
        while self.0.last() == Some(&0) {
            self.0.pop();
        }
    }
}

impl FromIterator<u16> for Buckets {
    fn from_iter<I: IntoIterator<Item = u16>>(buckets: I) -> Self {
        let mut set = Self::default();
        buckets.into_iter().for_each(|bucket| set.insert(bucket));
        set
    }
}

/// The home of each bucket, as this node computes it.
pub(super) struct Homes {
    /// Ascending, and never empty.
    nodes: Vec<NodeId>,
    of_bucket: Vec<NodeId>,
}

impl Homes {
    pub(super) fn new(own: NodeId) -> Self {
        Self { nodes: vec![own], of_bucket: vec![own; BUCKETS.into()] }
    }

    pub(super) fn of(&self, bucket: u16) -> NodeId {
        self.of_bucket[usize::from(bucket)]
    }

    pub(super) fn buckets_at(&self, node: NodeId) -> Buckets {
        (0..BUCKETS).filter(|&bucket| self.of(bucket) == node).collect()
    }

    /// Divides the buckets among these nodes. Returns those that move, each with its former home.
    pub(super) fn set(&mut self, mut nodes: Vec<NodeId>) -> Vec<(u16, NodeId)> {
        nodes.sort_unstable();
        let mut moved = Vec::new();
        if nodes == self.nodes || nodes.is_empty() {
            return moved;
        }
        let added: Vec<NodeId> = nodes.iter().copied().filter(|node| self.nodes.binary_search(node).is_err()).collect();
        for (bucket, home) in (0..BUCKETS).zip(&mut self.of_bucket) {
            // A home that stays has already beaten the other nodes that stay.
            let stays = nodes.binary_search(home).is_ok().then_some(*home);
            let rivals = if stays.is_some() { &added } else { &nodes };
            let best = rivals.iter().copied().chain(stays).max_by_key(|&node| (weight(node, bucket), node));
            if let Some(best) = best.filter(|best| *best != *home) {
                moved.push((bucket, std::mem::replace(home, best)));
            }
        }
        self.nodes = nodes;
        moved
    }
}

fn weight(node: NodeId, bucket: u16) -> u64 {
    Draws::new(node ^ Draws::new(bucket.into()).draw()).draw()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ids(ports: Range<u16>) -> Vec<NodeId> {
        ports.map(|port| node_id(([10, 0, 0, 1], port).into())).collect()
    }

    #[test]
    fn homes_depend_on_the_nodes_alone_and_a_new_node_takes_only_its_share() {
        let all = ids(0..10);
        let (mut direct, mut stepwise) = (Homes::new(all[0]), Homes::new(all[9]));
        direct.set(all.clone());
        for nodes in [ids(5..20), ids(0..3), ids(0..9)] {
            stepwise.set(nodes);
        }
        let moved: Buckets = stepwise.set(all.clone()).into_iter().map(|(bucket, _)| bucket).collect();
        assert_eq!(direct.of_bucket, stepwise.of_bucket);
        assert_eq!(moved, direct.buckets_at(all[9]));
        assert!(all.iter().all(|&node| (330..490).contains(&direct.buckets_at(node).iter().count())));
    }

    #[test]
    fn sets_are_bounded_and_cover_partial_buckets() {
        assert_eq!(Buckets::from_bytes(&[0xff; 600]).iter().last(), Some(BUCKETS - 1));
        assert!(Buckets::from_bytes(&[0; 9]).is_empty());
        assert_eq!([buckets_of(&(5..6)), buckets_of(&(0..SLOTS))], [1..2, 0..BUCKETS]);
    }
}
