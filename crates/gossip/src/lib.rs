//! Runs gossip on a node: cluster membership, and which users are connected where. The logic is in
//! [`protocol`]; the rest adds the socket and the clock. Its lock is held briefly, and never across an
//! await.

#![forbid(unsafe_code)]

mod config;
mod detour;
pub mod protocol;
mod run;
mod watch;

use std::{
    collections::BTreeMap,
    net::SocketAddr,
    sync::{Arc, OnceLock},
    time::Duration,
};

use parking_lot::Mutex;
use stentor_proto::{
    Bytes,
    internal::{NodeCard, UserStatus},
    v1::Refusal,
};
use stentor_transport::Host;
use tokio::{sync::Notify, time::Instant};

pub use self::{config::GossipConfig, detour::Detoured, run::start, watch::Watch};
use self::{
    detour::OnDetour,
    protocol::{Device, Node, Seen, keys::KeyRing, user_key},
    watch::Watchers,
};

/// How long a list of connected users waits for the gateways, and how often it looks for their answers.
const LISTING: (Duration, Duration) = (Duration::from_secs(1), Duration::from_millis(2));

/// What all of a node ask, and tell; clones are the same one.
#[derive(Clone)]
pub struct Gossip(Arc<Inner>);

struct Inner {
    host: Host,
    started: Instant,
    state: Mutex<State>,
    /// Something is to be sent.
    wake: Notify,
    /// Where others reach this node.
    addr: SocketAddr,
    /// Who takes packets of other gateways.
    on_detour: OnceLock<OnDetour>,
    /// Datagrams with packets for other gateways. Apart from the state: whoever sends a device's packets must not wait for that.
    detours: Mutex<Vec<(SocketAddr, Bytes)>>,
}

struct State {
    gossip: protocol::Gossip,
    keys: KeyRing,
    watchers: Watchers,
}

impl Gossip {
    fn new(host: Host, addr: SocketAddr, card: NodeCard) -> Self {
        let mut gossip = protocol::Gossip::new(addr, host.wall_ms(), host.random());
        gossip.set_card(card);
        let state = State { gossip, keys: KeyRing::default(), watchers: Watchers::default() };
        Self(Arc::new(Inner {
            host,
            started: Instant::now(),
            state: Mutex::new(state),
            wake: Notify::new(),
            addr,
            on_detour: OnceLock::new(),
            detours: Mutex::default(),
        }))
    }

    /// A node's own, which talks to nobody.
    pub fn alone(host: Host, card: NodeCard) -> Self {
        Self::new(host, SocketAddr::from(([127, 0, 0, 1], 0)), card)
    }

    /// The cluster seals with these keys, the newest first. Nothing is sent or heard before the first.
    pub fn hear_keys(&self, keys: &[Bytes]) {
        let now_ms = self.now_ms();
        self.0.state.lock().keys.hear(now_ms, keys);
    }

    /// The keys that are good now, the newest first.
    pub fn keys(&self) -> Vec<Bytes> {
        let now_ms = self.now_ms();
        self.0.state.lock().keys.opens(now_ms).to_vec()
    }

    /// Changes what this node says of itself.
    pub fn change_card(&self, change: impl FnOnce(&mut NodeCard)) {
        self.tell(|gossip, _| {
            let mut card = gossip.card().clone();
            change(&mut card);
            gossip.set_card(card);
        });
    }

    /// A device of a user is connected here, in this state.
    pub fn connected(&self, app: &str, user: &str, device: Device) {
        self.tell(|gossip, now_ms| gossip.put(now_ms, &user_key(app, user), device));
    }

    /// Its connection has ended. It is told as gone unless it comes back in a moment.
    pub fn left(&self, app: &str, user: &str, device: Device) {
        let wall_ms = self.0.host.wall_ms();
        self.tell(|gossip, now_ms| gossip.left(now_ms, wall_ms, &user_key(app, user), device));
    }

    /// A user has set this.
    pub fn set(&self, app: &str, user: &str, status: &UserStatus) {
        self.tell(|gossip, now_ms| gossip.set(now_ms, &user_key(app, user), status));
    }

    /// Tells the watchers of [`gossip::profile_topic`] on all nodes that a user's profile has changed.
    pub fn profile_changed(&self, app: &str, user: &str) {
        let topic = protocol::profile_topic(app, user);
        self.tell(|gossip, now_ms| gossip.announce(now_ms, &topic));
    }

    /// What this node has of a user. It is the whole truth only for one who is watched; see [`Self::look_up`].
    pub fn see(&self, app: &str, user: &str) -> Option<Seen> {
        self.0.state.lock().gossip.see(&user_key(app, user))
    }

    /// The presence of these users, in their order. Their homes are asked about those who are not watched here.
    ///
    /// # Errors
    /// As [`Watch::until_known`].
    pub async fn look_up(&self, app: &str, users: &[&str]) -> Result<Vec<Seen>, Refusal> {
        let keys: Vec<String> = users.iter().map(|user| user_key(app, user)).collect();
        let see = |gossip: &protocol::Gossip| -> Vec<Seen> {
            keys.iter().map(|key| gossip.see(key).unwrap_or_default()).collect()
        };
        {
            let state = self.0.state.lock();
            if keys.iter().all(|key| state.gossip.knows(key)) {
                return Ok(see(&state.gossip));
            }
        }
        let mut watch = self.watch();
        watch.set(keys.iter().cloned().collect());
        watch.until_known().await?;
        let seen = see(&self.0.state.lock().gossip);
        Ok(seen)
    }

    /// See [`gossip::Gossip::connections`].
    ///
    /// # Errors
    /// As [`Watch::until_known`].
    pub async fn connections(&self, app: &str, user: &str) -> Result<BTreeMap<u64, (String, Device)>, Refusal> {
        let watch = self.watch_user(app, user);
        watch.until_known().await?;
        let connections = self.0.state.lock().gossip.connections(&user_key(app, user));
        Ok(connections)
    }

    /// Up to `limit` connected users of an app, ascending; and whether there may be more.
    pub async fn connected_users(&self, app: &str, limit: usize) -> (Vec<String>, bool) {
        /// Ends the listing also if the caller goes away.
        struct Listing<'a>(&'a Gossip, u64);
        impl Drop for Listing<'_> {
            fn drop(&mut self) {
                self.0.0.state.lock().gossip.take_listing(self.1);
            }
        }
        let id = self.0.state.lock().gossip.list_connected(app, limit);
        let (_listing, deadline) = (Listing(self, id), Instant::now() + LISTING.0);
        self.0.wake.notify_one();
        let is_listed = || self.0.state.lock().gossip.is_listed(id);
        while !is_listed() && Instant::now() < deadline {
            tokio::time::sleep(LISTING.1).await;
        }
        let (users, more) = self.0.state.lock().gossip.take_listing(id);
        (users, more)
    }

    /// All nodes that were heard of lately, this one first.
    pub fn nodes(&self) -> Vec<Node> {
        self.0.state.lock().gossip.nodes()
    }

    /// Gateways that a device in this region and zone should try, the best first ([`gossip::Gossip::locate`]). An empty name
    /// stands for that of this node.
    pub fn locate(&self, (region, zone): (&str, &str), most: usize, with_own: bool) -> Vec<NodeCard> {
        let (seed, state) = (self.0.host.random(), self.0.state.lock());
        let zone = if zone.is_empty() { &state.gossip.card().zone } else { zone };
        let region = if region.is_empty() { &state.gossip.card().region } else { region };
        state.gossip.locate((region, zone), seed, most, with_own).into_iter().cloned().collect()
    }

    /// See [`gossip::Gossip::stalled_links`].
    pub fn stalled_links(&self) -> usize {
        self.0.state.lock().gossip.stalled_links()
    }

    /// See [`gossip::Gossip::users`].
    pub fn users(&self) -> usize {
        self.0.state.lock().gossip.users()
    }

    /// Tells of changes; of nobody's yet.
    pub fn watch(&self) -> Watch {
        Watch::new(self.clone())
    }

    /// A watch of one user.
    pub fn watch_user(&self, app: &str, user: &str) -> Watch {
        let mut watch = self.watch();
        watch.set([user_key(app, user)].into());
        watch
    }

    fn now_ms(&self) -> u64 {
        self.0.started.elapsed().as_millis() as u64
    }

    fn tell(&self, what: impl FnOnce(&mut protocol::Gossip, u64)) {
        let now_ms = self.now_ms();
        what(&mut self.0.state.lock().gossip, now_ms);
        self.0.wake.notify_one();
    }
}
