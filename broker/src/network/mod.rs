//! Connections between brokers. Heartbeats and appends use separate lanes, so a large append cannot cost a lease.

pub(crate) mod client;
pub(crate) mod codec;
pub(crate) mod forward;
pub(crate) mod link;
pub(crate) mod pace;
pub(crate) mod pre_votes;
pub(crate) mod replaced;
pub(crate) mod snapshot;
pub(crate) mod traffic;

use std::{
    collections::BTreeMap,
    sync::{Arc, atomic::AtomicU64},
};

use arc_swap::ArcSwap;
use parking_lot::Mutex;
use stentor_engine::rescue::Fences;
use stentor_proto::{
    ids::{BrokerId, ReplicaId, ShardId},
    internal::Fence,
};
use stentor_transport::{Address, grpc::Channel};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use self::{
    forward::Forwarder,
    link::{Lane, Link},
    pace::Pace,
    replaced::Replaced,
};
use crate::replica::parked::Parking;

pub(crate) struct Peer {
    pub(crate) addr: Address,
    pub(crate) control: Arc<Link>,
    pub(crate) append: Arc<Link>,
    /// What came to the wrong broker.
    pub(crate) forwarder: Arc<Forwarder>,
    /// For calls and snapshots: a connection apart, so that a snapshot cannot delay a heartbeat.
    pub(crate) bulk: Channel,
    pub(crate) remote: traffic::Remote,
    /// Ends its lines.
    pub(crate) end: CancellationToken,
}

impl Peer {
    pub(crate) fn broken(&self) {
        self.control.broken();
        self.append.broken();
        self.forwarder.broken();
    }
}

/// The outgoing lines to all other brokers of the cluster.
pub(crate) struct Links {
    peers: ArcSwap<BTreeMap<BrokerId, Arc<Peer>>>,
    /// The address that each broker had announced when this process first saw it removed.
    pub(crate) removed: Mutex<BTreeMap<BrokerId, String>>,
    /// What peers say of this directory's places.
    pub(crate) replaced: Arc<Replaced>,
    /// Directories with which no Raft message is exchanged.
    fences: ArcSwap<Fences>,
    /// Which shards are parked: no vote may be asked for there.
    pub(crate) parking: Arc<Parking>,
    pub(crate) pre_votes: pre_votes::PreVotes,
    /// This broker's callers that wait for a feed.
    pub(crate) feed_hints: Arc<stentor_api::FeedHints>,
    /// What all snapshots share.
    pub(crate) snapshots: Pace,
    /// The id of the next snapshot transfer.
    pub(crate) transfers: AtomicU64,
    /// The open lines that peers have dialled.
    pub(crate) incoming: AtomicU64,
    /// When each shard last sent a chunk of a snapshot, or saw it installed.
    pub(crate) snapshot_progress: Mutex<BTreeMap<ShardId, Instant>>,
}

impl Links {
    /// Without any peer yet: see `cluster::peers::meet`.
    pub(crate) fn new(parking: Arc<Parking>, snapshot_bytes_per_s: u64) -> Arc<Self> {
        let snapshots = Pace::new(snapshot_bytes_per_s);
        Arc::new(Self {
            peers: ArcSwap::default(),
            removed: Mutex::default(),
            replaced: Arc::default(),
            fences: ArcSwap::default(),
            parking,
            pre_votes: Default::default(),
            feed_hints: Arc::default(),
            snapshots,
            transfers: AtomicU64::new(1),
            incoming: AtomicU64::new(0),
            snapshot_progress: Mutex::default(),
        })
    }

    pub(crate) fn peer(&self, peer: BrokerId) -> Option<Arc<Peer>> {
        self.peers.load().get(&peer).cloned()
    }

    /// The stream to a peer; `None` for one that is not known.
    pub(crate) fn link(&self, peer: BrokerId, lane: Lane) -> Option<Arc<Link>> {
        let peers = self.peers.load();
        let peer = peers.get(&peer)?;
        Some(match lane {
            Lane::Control => peer.control.clone(),
            Lane::Append => peer.append.clone(),
        })
    }

    /// Whether there is a stream to a peer. It is told to `parking` after it is there ([`Parking::connected`]).
    pub(crate) fn reaches(&self, peer: BrokerId) -> bool {
        self.peers.load().get(&peer).is_some_and(|peer| peer.control.is_connected())
    }

    /// Whether a rescue has fenced a directory.
    pub(crate) fn is_fenced(&self, id: ReplicaId) -> bool {
        self.fences.load().covers(id)
    }

    /// All fences.
    pub(crate) fn fences(&self) -> Vec<Fence> {
        self.fences.load().to_proto()
    }

    /// Enforces these fences too, until the process ends.
    pub(crate) fn fence(&self, more: &[Fence]) {
        self.fences.rcu(|fences| Fences::clone(fences).with(more));
    }

    /// All peers, ascending.
    pub(crate) fn peers(&self) -> Vec<BrokerId> {
        self.peers.load().keys().copied().collect()
    }

    /// Whatever waits for a peer fails now.
    pub(crate) fn close(&self) {
        self.peers.load().values().for_each(|peer| peer.broken());
    }

    /// The connection for calls and snapshots.
    pub(crate) fn channel(&self, peer: BrokerId) -> Option<Channel> {
        self.peer(peer).map(|peer| peer.bulk.clone())
    }

    /// The line for calls that came to the wrong broker.
    pub(crate) fn forwarder(&self, peer: BrokerId) -> Option<Arc<Forwarder>> {
        self.peer(peer).map(|peer| peer.forwarder.clone())
    }

    pub(crate) fn change(&self, change: impl Fn(&mut BTreeMap<BrokerId, Arc<Peer>>)) {
        self.peers.rcu(|peers| {
            let mut peers = BTreeMap::clone(peers);
            change(&mut peers);
            peers
        });
    }
}
