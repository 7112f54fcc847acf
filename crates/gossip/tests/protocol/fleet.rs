//! Simulates presence for 10 million connected users, and prints memory and traffic per gateway: `make presence-test`.
//!
//! Every node is a complete `Gossip` that encodes and decodes its datagrams. Clock and network are simulated; sockets,
//! encryption and the devices' sessions are left out. `STENTOR_PRESENCE_USERS` and `STENTOR_PRESENCE_GATEWAYS` set the size.

use std::{fs, ops::Range};

use bytes::Bytes;
use stentor_gossip::protocol::{Counts, Device, Gossip};
use stentor_proto::{
    backoff::Draws,
    internal::NodeCard,
    v1::PresenceState::{self, Away, Offline, Online},
};

use super::{
    CONVERGES_MS, WALL_MS,
    net::{addr, node_at},
    online,
};

const BROKERS: usize = 3;
/// The step of the clock, and the delay of a datagram.
const STEP_MS: u64 = 5;
/// One datagram in this many is lost.
const LOSS: u64 = 1_000;
/// Bytes that sealing, UDP and IPv4 add to a datagram.
const WRAPPING_BYTES: u64 = 41 + 28;
/// One connected user in this many has a list of users on the screen, which has `LIST` of them.
const WATCHING: usize = 10;
const LIST: usize = 20;
/// A connected user's state changes, and a list is replaced, once in this many seconds on average.
const CHANGE_S: usize = 300;
/// A prime that is larger than any population, so its multiples visit every user once.
const STRIDE: usize = 1_000_000_007;
/// Watches of each node that are compared with the model.
const SAMPLE: usize = 500;
/// Every node watches this user, who changes ten times a second.
const STAR: &str = "app/star";

struct Node {
    gossip: Gossip,
    is_up: bool,
    inbox: Vec<Bytes>,
    /// The node watches the users `nth(node, n)` for each `n` of this range.
    watches: Range<usize>,
    /// Bytes and datagrams.
    sent: [u64; 2],
}

impl Node {
    fn step(&mut self, now_ms: u64) {
        self.inbox.drain(..).for_each(|datagram| self.gossip.receive(now_ms, WALL_MS + now_ms, datagram));
        if self.gossip.due_ms() <= now_ms {
            self.gossip.tick(now_ms, WALL_MS + now_ms);
        }
        self.gossip.take_changed();
    }
}

struct Fleet {
    now_ms: u64,
    nodes: Vec<Node>,
    /// The model: each user's node, state and time of connection. Half of the users are offline.
    users: Vec<(u16, PresenceState, u32)>,
    star: PresenceState,
    draws: Draws,
}

fn key(user: usize) -> String {
    format!("app/user-{user:08}")
}

fn setting(name: &str, default: usize) -> usize {
    std::env::var(name).map_or(default, |value| value.parse().unwrap())
}

/// A line of this process's status, in MB.
fn memory_mb(name: &str) -> f64 {
    let status = fs::read_to_string("/proc/self/status").unwrap();
    let kib = status.lines().find_map(|line| line.strip_prefix(name)?.split_whitespace().next()).unwrap();
    kib.parse::<f64>().unwrap() * 1_024.0 / 1e6
}

impl Fleet {
    fn new(connected: usize, gateways: usize) -> Self {
        let node = |n: usize| {
            let mut gossip = Gossip::new(addr(n), WALL_MS, n as u64);
            gossip.set_seeds((0..BROKERS).map(addr).collect());
            let role = if n < BROKERS { "broker" } else { "gateway" };
            gossip.set_card(NodeCard { role: role.into(), ..NodeCard::default() });
            gossip.watch(STAR);
            Node { gossip, is_up: true, inbox: Vec::new(), watches: 0..0, sent: [0; 2] }
        };
        let (nodes, users) = ((0..BROKERS + gateways).map(node).collect(), vec![(0, Offline, 0); 2 * connected]);
        Self { now_ms: 0, nodes, users, star: Offline, draws: Draws::new(1) }
    }

    fn gateways(&self) -> Vec<usize> {
        (BROKERS..self.nodes.len()).filter(|&n| self.nodes[n].is_up).collect()
    }

    /// The lists of one node never overlap, which is the most expensive case.
    fn nth(&self, node: usize, n: usize) -> usize {
        let count = self.users.len();
        (Draws::new(node as u64).below(count as u64) as usize + n * (STRIDE % count)) % count
    }

    fn step(&mut self) {
        self.now_ms += STEP_MS;
        let (now_ms, cores) = (self.now_ms, std::thread::available_parallelism().map_or(1, usize::from));
        let share = self.nodes.len().div_ceil(cores.min(4));
        std::thread::scope(|scope| {
            for nodes in self.nodes.chunks_mut(share) {
                scope.spawn(move || nodes.iter_mut().filter(|node| node.is_up).for_each(|node| node.step(now_ms)));
            }
        });
        for from in 0..self.nodes.len() {
            for out in self.nodes[from].gossip.take_out() {
                let to = node_at(out.to);
                self.nodes[from].sent[0] += out.bytes.len() as u64 + WRAPPING_BYTES;
                self.nodes[from].sent[1] += 1;
                if self.nodes[to].is_up && self.draws.below(LOSS) > 0 {
                    self.nodes[to].inbox.push(out.bytes);
                }
            }
        }
    }

    /// Runs for a time, over which `act` is called `count` times.
    fn run(&mut self, ms: u64, count: usize, mut act: impl FnMut(&mut Self, usize)) {
        let steps = (ms / STEP_MS) as usize;
        for step in 0..steps {
            (step * count / steps..(step + 1) * count / steps).for_each(|n| act(self, n));
            self.step();
        }
    }

    /// Runs until a condition holds; returns the time in ms.
    fn until(&mut self, most_ms: u64, what: &str, is_so: impl Fn(&Self) -> bool) -> u64 {
        let began = self.now_ms;
        while !is_so(self) {
            assert!(self.now_ms < began + most_ms, "not after {most_ms} ms: {what}");
            self.run(100, 0, |_, _| {});
        }
        self.now_ms - began
    }

    fn put(&mut self, user: usize, node: usize, state: PresenceState, since_ms: u32) {
        let (now_ms, device) = (self.now_ms, Device { state, ..online(WALL_MS + u64::from(since_ms)) });
        match state {
            Offline => self.nodes[node].gossip.left(now_ms, WALL_MS + now_ms, &key(user), device),
            _ => self.nodes[node].gossip.put(now_ms, &key(user), device),
        }
        self.users[user] = (node as u16, state, since_ms);
    }

    fn connect(&mut self, user: usize, gateways: &[usize]) {
        let node = gateways[self.draws.below(gateways.len() as u64) as usize];
        self.put(user, node, Online, self.now_ms as u32);
    }

    fn add_list(&mut self, node: usize) {
        for _ in 0..LIST {
            let user = self.nth(node, self.nodes[node].watches.end);
            self.nodes[node].gossip.watch(&key(user));
            self.nodes[node].watches.end += 1;
        }
    }

    fn replace_list(&mut self, node: usize) {
        for _ in 0..LIST {
            let user = self.nth(node, self.nodes[node].watches.start);
            self.nodes[node].gossip.unwatch(&key(user));
            self.nodes[node].watches.start += 1;
        }
        self.add_list(node);
    }

    /// A third each of the changes are arrivals, departures, and changes between online and away.
    fn change(&mut self, n: usize, gateways: &[usize]) {
        let (user, (node, state, since_ms)) = loop {
            let user = self.draws.below(self.users.len() as u64) as usize;
            if (self.users[user].1 == Offline) == n.is_multiple_of(3) {
                break (user, self.users[user]);
            }
        };
        match n % 3 {
            0 => self.connect(user, gateways),
            1 => self.put(user, node.into(), Offline, since_ms),
            _ => self.put(user, node.into(), if state == Online { Away } else { Online }, since_ms),
        }
        if n.is_multiple_of(WATCHING) {
            self.replace_list(gateways[n / WATCHING % gateways.len()]);
        }
        let star = if (self.now_ms / 100).is_multiple_of(2) { Online } else { Away };
        if std::mem::replace(&mut self.star, star) != star {
            self.nodes[BROKERS].gossip.put(self.now_ms, STAR, Device { state: star, ..online(WALL_MS) });
        }
    }

    /// What the nodes show for a sample of their watches, each with the model's state. `None` is unknown.
    fn sample(&self) -> impl Iterator<Item = (Option<PresenceState>, PresenceState)> + '_ {
        self.nodes.iter().enumerate().filter(|(_, node)| node.is_up).flat_map(move |(n, node)| {
            let users =
                node.watches.clone().step_by((node.watches.len() / SAMPLE).max(1)).map(move |at| self.nth(n, at));
            let keys = users.map(move |user| (key(user), self.users[user].1)).chain([(STAR.to_owned(), self.star)]);
            keys.map(move |(key, expected)| {
                let shown = node.gossip.see(&key).unwrap_or_default().shown("", WALL_MS + self.now_ms, true);
                (node.gossip.knows(&key).then(|| shown.state()), expected)
            })
        })
    }

    fn is_right(&self) -> bool {
        self.sample().all(|(shown, expected)| shown == Some(expected))
    }

    /// Prints what the gateways have sent since the last call.
    fn print_traffic(&mut self, what: &str, ms: u64) {
        let gateways = self.gateways();
        let rates = |at: usize| gateways.iter().map(|&n| self.nodes[n].sent[at] * 1_000 / ms).collect::<Vec<u64>>();
        let [(bytes, most_bytes), (datagrams, most_datagrams)] = [rates(0), rates(1)]
            .map(|rates| (rates.iter().sum::<u64>() / rates.len() as u64, rates.into_iter().max().unwrap()));
        let [kb, most_kb] = [bytes, most_bytes].map(|bytes| bytes as f64 / 1e3);
        println!(
            "{what}: a gateway sends {kb:.1} kB/s in {datagrams} datagrams/s; the busiest {most_kb:.1} in {most_datagrams}"
        );
        self.reset_traffic();
    }

    fn reset_traffic(&mut self) {
        self.nodes.iter_mut().for_each(|node| node.sent = [0; 2]);
    }

    fn print_memory(&self, before_mb: f64) {
        let all: Vec<Counts> = self.gateways().into_iter().map(|n| self.nodes[n].gossip.counts()).collect();
        let of = |count: fn(&Counts) -> usize| {
            format!(
                "{} (at most {})",
                all.iter().map(count).sum::<usize>() / all.len(),
                all.iter().map(count).max().unwrap()
            )
        };
        let (own, homed, watched) = (of(|it| it.own), of(|it| it.homed), of(|it| it.watched));
        let each_mb = (memory_mb("VmRSS:") - before_mb) / all.len() as f64;
        println!("memory: {each_mb:.1} MB per gateway, for {own} own, {homed} homed and {watched} watched users");
        println!("a broker keeps {} users, all of whom it watches", self.nodes[0].gossip.users());
    }

    /// Kills a gateway. Half of its users connect to others within 5 s.
    fn kill(&mut self) {
        let (dead, began) = (self.nodes.len() - 1, self.now_ms);
        self.nodes[dead].is_up = false;
        let is_its = |user: &usize| usize::from(self.users[*user].0) == dead && self.users[*user].1 != Offline;
        let (its, gateways): (Vec<usize>, _) = ((0..self.users.len()).filter(is_its).collect(), self.gateways());
        its.iter().for_each(|&user| self.users[user].1 = Offline);
        self.reset_traffic();
        self.run(5_000, its.len() / 2, |fleet, n| fleet.connect(its[n], &gateways));
        self.until(CONVERGES_MS - 5_000, "the sample is right after a kill", Self::is_right);
        let took = self.now_ms - began;
        println!("a gateway with {} users is killed: the sample is right again after {took} ms", its.len());
        self.print_traffic("meanwhile", took);
    }
}

#[test]
#[ignore = "needs 12 GB: make presence-test"]
fn presence_of_ten_million_users() {
    let connected = setting("STENTOR_PRESENCE_USERS", 10_000_000);
    let mut fleet = Fleet::new(connected, setting("STENTOR_PRESENCE_GATEWAYS", (connected / 100_000).max(4)));
    let (gateways, before_mb, lists) = (fleet.gateways(), memory_mb("VmRSS:"), connected / WATCHING);
    println!("simulated in full: {connected} connected users, {} gateways, {BROKERS} brokers", gateways.len());
    println!("{lists} users watch {LIST} others each, half of whom are offline; 1 in {LOSS} datagrams is lost");
    fleet.until(60_000, "all nodes know each other", |fleet| {
        fleet.nodes.iter().all(|node| node.gossip.nodes().iter().filter(|it| it.is_up).count() == fleet.nodes.len())
    });
    fleet.run(10_000, connected, |fleet, user| {
        fleet.connect(user, &gateways);
        if user.is_multiple_of(WATCHING) {
            fleet.add_list(gateways[user / WATCHING % gateways.len()]);
        }
    });
    let took = fleet.until(60_000, "the sample is right after the start", Fleet::is_right);
    println!("all connect within 10 s: a sample of {} watches is right {took} ms later", fleet.sample().count());

    fleet.run(2_000, 0, |_, _| {});
    fleet.reset_traffic();
    fleet.run(3_000, 0, |_, _| {});
    fleet.print_traffic("at rest", 3_000);
    fleet.run(10_000, 10 * connected / CHANGE_S, |fleet, n| fleet.change(n, &gateways));
    fleet.print_traffic(&format!("{} changes/s and {} new lists/s", connected / CHANGE_S, lists / CHANGE_S), 10_000);
    fleet.until(CONVERGES_MS, "the sample is right after the changes", Fleet::is_right);

    (0..SAMPLE / LIST).for_each(|_| fleet.add_list(0));
    let took = fleet.until(1_000, "a broker's lookup is right", Fleet::is_right);
    println!("a broker looks up {SAMPLE} users within {took} ms");
    fleet.print_memory(before_mb);
    fleet.kill();
    println!("the simulation used {:.0} MB", memory_mb("VmHWM:"));
}
