//! A node's part as a home: for each user of its buckets, the records of all nodes and the nodes that watch the user.

use std::collections::BTreeMap;

use foldhash::fast::FixedState;
use hashbrown::HashMap;
use stentor_proto::{internal::Record, v1::PresenceState};

use super::{
    NODE_KEPT_MS,
    buckets::{Buckets, NodeId},
    map::get_or_insert_with,
    peer::Peers,
    record::{Device, Entry, VIEWED_DEVICES, app_of},
};

/// One node's record of a user.
struct Source {
    node: NodeId,
    entry: Entry,
    /// When the record is dropped, if its node is gone; 0: never.
    until_ms: u64,
}

#[derive(Default)]
struct User {
    sources: Vec<Source>,
    watchers: Vec<NodeId>,
}

impl User {
    fn is_needed(&self) -> bool {
        !self.sources.is_empty() || !self.watchers.is_empty()
    }

    /// Hands the newest status to the nodes that have an older one. The node where it was set forgets it in a minute.
    fn spread_status(&mut self, key: &str, peers: &mut Peers) {
        let version = |source: &Source| source.entry.status.as_ref().map(|status| status.version);
        let Some(newest) = self.sources.iter().max_by_key(|source| version(source)) else { return };
        let (newest, status) = (version(newest), newest.entry.status.clone());
        for source in self.sources.iter_mut().filter(|source| version(source) < newest) {
            if source.until_ms > 0 {
                source.entry.status.clone_from(&status);
            } else if let Some(peer) = peers.get_mut(&source.node) {
                peer.session.statuses.push(key);
            }
        }
    }
}

/// By app and node, the buckets in which that node watches all users.
#[derive(Default)]
struct Followers(BTreeMap<Box<str>, BTreeMap<NodeId, Buckets>>);

impl Followers {
    /// Queues a user's view for all nodes that want it.
    fn tell(&self, bucket: u16, key: &str, user: &User, peers: &mut Peers) {
        let of_app = self.0.get(app_of(key)).into_iter().flatten();
        let followers = of_app.filter(|(_, buckets)| buckets.contains(bucket)).map(|(node, _)| node);
        for node in user.watchers.iter().chain(followers) {
            if let Some(peer) = peers.get_mut(node) {
                peer.session.views.push(key);
            }
        }
    }

    fn change(&mut self, mut change: impl FnMut(NodeId, &mut Buckets)) {
        self.0.retain(|_, nodes| {
            nodes.retain(|&node, buckets| {
                change(node, buckets);
                !buckets.is_empty()
            });
            !nodes.is_empty()
        });
    }
}

#[derive(Default)]
pub(super) struct Home {
    buckets: BTreeMap<u16, HashMap<Box<str>, User, FixedState>>,
    followers: Followers,
    /// Whether any record is of a node that is gone.
    has_orphans: bool,
}

impl Home {
    pub(super) fn len(&self) -> usize {
        self.buckets.values().map(HashMap::len).sum()
    }

    /// All records of a user in one, without the key.
    pub(super) fn view(&self, bucket: u16, key: &str) -> Record {
        let Some(user) = self.buckets.get(&bucket).and_then(|users| users.get(key)) else { return Record::default() };
        let mut newest: Vec<(Device, NodeId)> = Vec::new();
        for source in &user.sources {
            for device in &source.entry.devices {
                match newest.iter_mut().find(|(known, _)| known.id == device.id) {
                    Some(known) if device.is_after(&known.0) => *known = (*device, source.node),
                    Some(_) => {}
                    None => newest.push((*device, source.node)),
                }
            }
        }
        let rank = |device: &Device| (device.state != PresenceState::Online, !device.is_here(), !device.seen_ms);
        newest.sort_unstable_by_key(|(device, _)| (rank(device), device.id));
        newest.truncate(VIEWED_DEVICES);
        let statuses = user.sources.iter().filter_map(|source| source.entry.status.as_deref());
        Record {
            devices: newest.iter().map(|(device, _)| device.to_proto()).collect(),
            gateways: newest.iter().map(|(_, node)| *node).collect(),
            status: statuses.max_by_key(|status| status.version).cloned(),
            ..Record::default()
        }
    }

    /// Replaces a node's record of a user. An empty one removes it.
    pub(super) fn put(&mut self, bucket: u16, key: &str, node: NodeId, entry: Entry, peers: &mut Peers) {
        let users = self.buckets.entry(bucket).or_default();
        let user = get_or_insert_with(users, key, User::default);
        user.sources.retain(|source| source.node != node);
        if entry != Entry::default() {
            user.sources.reserve_exact(1);
            user.sources.push(Source { node, entry, until_ms: 0 });
        }
        if user.sources.len() > 1 {
            user.spread_status(key, peers);
        }
        self.followers.tell(bucket, key, user, peers);
        if !user.is_needed() {
            users.remove(key);
        }
    }

    pub(super) fn watch(&mut self, bucket: u16, key: &str, node: NodeId) {
        let user = get_or_insert_with(self.buckets.entry(bucket).or_default(), key, User::default);
        if !user.watchers.contains(&node) {
            user.watchers.reserve_exact(1);
            user.watchers.push(node);
        }
    }

    pub(super) fn unwatch(&mut self, bucket: u16, key: &str, node: NodeId) {
        let Some(users) = self.buckets.get_mut(&bucket) else { return };
        let Some(user) = users.get_mut(key) else { return };
        user.watchers.retain(|&watcher| watcher != node);
        if !user.is_needed() {
            users.remove(key);
        }
    }

    /// Changes the buckets in which a node watches all users of an app, and queues the views of those that start.
    pub(super) fn follow(&mut self, app: &str, node: NodeId, [start, stop]: [Buckets; 2], peers: &mut Peers) {
        let nodes = self.followers.0.entry(app.into()).or_default();
        let mut buckets = nodes.remove(&node).unwrap_or_default();
        buckets.add(&start);
        buckets.subtract(&stop);
        if !buckets.is_empty() {
            nodes.insert(node, buckets);
        } else if nodes.is_empty() {
            self.followers.0.remove(app);
        }
        let Some(peer) = peers.get_mut(&node) else { return };
        for (key, user) in start.iter().filter_map(|bucket| self.buckets.get(&bucket)).flatten() {
            if app_of(key) == app && !user.sources.is_empty() {
                peer.session.views.push(key);
            }
        }
    }

    /// Drops a node's records and watches in these buckets.
    pub(super) fn close(&mut self, node: NodeId, closed: &Buckets, peers: &mut Peers) {
        self.followers.change(|follower, buckets| {
            if follower == node {
                buckets.subtract(closed);
            }
        });
        let change = |user: &mut User| {
            let before = user.sources.len();
            user.watchers.retain(|&watcher| watcher != node);
            user.sources.retain(|source| source.node != node);
            user.sources.len() < before
        };
        self.change_all(|bucket| closed.contains(bucket), peers, change);
    }

    /// A node's session has ended. Its watches end, and its devices are offline unless it sends them again.
    pub(super) fn lose(&mut self, now_ms: u64, wall_ms: u64, node: NodeId, peers: &mut Peers) {
        self.followers.change(|follower, buckets| {
            if follower == node {
                *buckets = Buckets::default();
            }
        });
        self.has_orphans = true;
        let change = |user: &mut User| {
            user.watchers.retain(|&watcher| watcher != node);
            let is_its = |source: &&mut Source| source.node == node && source.until_ms == 0;
            let Some(source) = user.sources.iter_mut().find(is_its) else { return false };
            source.until_ms = now_ms + NODE_KEPT_MS;
            source.entry.devices.iter_mut().for_each(|device| *device = device.ended(wall_ms));
            true
        };
        self.change_all(|_| true, peers, change);
    }

    /// Drops the records of nodes that have been gone for long.
    pub(super) fn forget(&mut self, now_ms: u64, peers: &mut Peers) {
        if !self.has_orphans {
            return;
        }
        let mut has_orphans = false;
        let change = |user: &mut User| {
            let before = user.sources.len();
            user.sources.retain(|source| source.until_ms == 0 || now_ms < source.until_ms);
            has_orphans |= user.sources.iter().any(|source| source.until_ms > 0);
            user.sources.len() < before
        };
        self.change_all(|_| true, peers, change);
        self.has_orphans = has_orphans;
    }

    /// `change` returns whether the user's view may have changed.
    fn change_all(
        &mut self,
        is_in: impl Fn(u16) -> bool,
        peers: &mut Peers,
        mut change: impl FnMut(&mut User) -> bool,
    ) {
        let followers = &self.followers;
        self.buckets.retain(|&bucket, users| {
            if is_in(bucket) {
                users.retain(|key, user| {
                    if change(user) {
                        followers.tell(bucket, key, user, peers);
                    }
                    user.is_needed()
                });
            }
            !users.is_empty()
        });
    }
}
