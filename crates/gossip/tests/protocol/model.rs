//! Compares presence with a model after random connections, watches, kills, restarts, drains, partitions and
//! packet loss. `STENTOR_SEEDS=0..300` runs more seeds.

use std::{collections::BTreeSet, ops::Range};

use stentor_gossip::protocol::{Device, user_key};
use stentor_proto::{
    backoff::Draws,
    ids::SLOTS,
    internal::{NodeCard, UserStatus},
    v1::PresenceState::{self, Away, Busy, Offline, Online},
};

use super::{CONVERGES_MS, Net, WALL_MS, online, state};

const NODES: usize = 7;
/// Nodes below this one never stop. Node 0 is a broker that follows all users, as a worker does.
const STEADY_NODES: usize = 3;
const USERS: usize = 60;
/// Users below this one stay connected to steady nodes.
const STEADY_USERS: usize = 20;

#[derive(Default)]
struct User {
    at: Option<(usize, Device)>,
    status: Option<UserStatus>,
}

struct Model {
    net: Net,
    seed: u64,
    draws: Draws,
    users: Vec<User>,
    watched: BTreeSet<(usize, usize)>,
    /// The users who are connected according to node 0's reports of changes.
    followed: BTreeSet<Box<str>>,
    has_partitions: bool,
}

fn key(user: usize) -> String {
    user_key("app", &user.to_string())
}

impl Model {
    fn new(seed: u64) -> Self {
        let mut model = Self {
            net: Net::new(NODES, seed),
            seed,
            draws: Draws::new(!seed),
            users: (0..USERS).map(|_| User::default()).collect(),
            watched: BTreeSet::new(),
            followed: BTreeSet::new(),
            has_partitions: seed % 2 == 1,
        };
        (0..NODES).for_each(|node| model.start(node));
        model.net.node(0).follow("app", 0..SLOTS);
        model.net.run(3_000);
        (0..STEADY_USERS).for_each(|user| model.connect(user, 1 + user % (STEADY_NODES - 1)));
        model.net.run(1_000);
        model.net.lost_per_mille = 50;
        model
    }

    fn pick(&mut self, range: Range<usize>) -> usize {
        range.start + self.draws.below(range.len() as u64) as usize
    }

    fn stop(&mut self, node: usize) {
        self.net.kill(node);
        self.watched.retain(|&(at, _)| at != node);
        self.users.iter_mut().for_each(|user| user.at = user.at.filter(|(at, _)| *at != node));
    }

    fn start(&mut self, node: usize) {
        self.stop(node);
        self.net.start(node);
        let role = if node == 0 { "broker" } else { "gateway" };
        self.net.node(node).set_card(NodeCard { role: role.into(), ..NodeCard::default() });
    }

    fn leave(&mut self, user: usize) {
        let now_ms = self.net.now_ms;
        if let Some((node, device)) = self.users[user].at.take() {
            self.net.node(node).left(now_ms, WALL_MS + now_ms, &key(user), device);
        }
    }

    fn connect(&mut self, user: usize, node: usize) {
        self.leave(user);
        let (now_ms, state) = (self.net.now_ms, [Online, Away][self.pick(0..2)]);
        let device = Device { state, ..online(WALL_MS + now_ms) };
        // A session brings the status from the user's shard.
        if let Some(status) = &self.users[user].status {
            self.net.node(node).set(now_ms, &key(user), status);
        }
        self.net.node(node).put(now_ms, &key(user), device);
        self.users[user].at = Some((node, device));
    }

    fn act(&mut self) {
        let (node, user, fickle) = (self.pick(0..NODES), self.pick(0..USERS), self.pick(STEADY_USERS..USERS));
        let (is_up, now_ms) = (self.net.nodes[node].is_some(), self.net.now_ms);
        match self.pick(0..200) {
            0..3 if node >= STEADY_NODES => self.stop(node),
            3..9 if node >= STEADY_NODES => self.start(node),
            9..12 if is_up => {
                let card = self.net.node(node).card().clone();
                self.net.node(node).set_card(NodeCard { draining: !card.draining, ..card });
            }
            12 if self.has_partitions => self.net.cut_off(&[node, user % NODES]),
            13 if self.has_partitions => drop(self.net.cuts.insert((node, user % NODES))),
            14 => self.net.cuts.clear(),
            15..25 if node < STEADY_NODES => {
                let state = [Busy, PresenceState::Unspecified][self.pick(0..2)].into();
                let status = UserStatus { state, version: now_ms, ..UserStatus::default() };
                self.net.node(node).set(now_ms, &key(user), &status);
                self.users[user].status = Some(status);
            }
            25..70 if is_up && node > 0 => self.connect(fickle, node),
            70..90 => self.leave(fickle),
            90..110 if self.watched.remove(&(node, user)) => self.net.node(node).unwatch(&key(user)),
            110.. if is_up => {
                self.watched.insert((node, user));
                self.net.node(node).watch(&key(user));
            }
            _ => {}
        }
    }

    /// Lets time pass. Without partitions, no node may ever show a steady user as offline.
    fn run(&mut self, ms: u64) {
        for _ in 0..ms / 20 {
            self.net.run(20);
            let (seed, now_ms) = (self.seed, self.net.now_ms);
            for changed in self.net.node(0).take_changed() {
                if self.net.node(0).see(&changed).is_some_and(|seen| seen.is_here()) {
                    self.followed.insert(changed);
                } else {
                    let is_steady = (0..STEADY_USERS).any(|user| key(user) == *changed);
                    assert!(self.has_partitions || !is_steady, "seed {seed}: {changed} left at {now_ms}");
                    self.followed.remove(&changed);
                }
            }
            let steady = self.watched.iter().filter(|&&(_, user)| user < STEADY_USERS);
            for &(node, user) in steady.filter(|_| !self.has_partitions) {
                let shown = state(&self.net, node, &user.to_string());
                assert_ne!(shown, Offline, "seed {seed}: user {user} at node {node} at {now_ms}");
            }
        }
    }

    fn check(&self) {
        for &(node, user) in &self.watched {
            let User { at, status } = &self.users[user];
            let is_busy = status.as_ref().is_some_and(|status| status.state() == Busy);
            let expected = at.map_or(Offline, |(_, device)| if is_busy { Busy } else { device.state });
            let shown = state(&self.net, node, &user.to_string());
            assert_eq!(shown, expected, "seed {}: user {user} at node {node}", self.seed);
        }
        let connected = (0..USERS).filter(|&user| self.users[user].at.is_some());
        assert_eq!(self.followed, connected.map(|user| key(user).into()).collect(), "seed {}", self.seed);
    }
}

#[test]
fn all_nodes_agree_with_the_model_and_never_show_a_connected_user_as_offline() {
    let seeds = std::env::var("STENTOR_SEEDS").unwrap_or_else(|_| "0..4".into());
    let (first, end) = seeds.split_once("..").unwrap();
    for seed in first.parse::<u64>().unwrap()..end.parse().unwrap() {
        let mut model = Model::new(seed);
        for _ in 0..600 {
            model.act();
            model.run(40);
        }
        model.net.cuts.clear();
        model.net.lost_per_mille = 0;
        model.run(CONVERGES_MS);
        model.check();
    }
}
