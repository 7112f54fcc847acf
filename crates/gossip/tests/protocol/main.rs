//! Tests that presence and membership converge quickly on an unreliable network.

#![allow(clippy::unwrap_used, clippy::panic)]
#![deny(clippy::disallowed_methods, clippy::disallowed_types)]

mod figures;
mod fleet;
mod homes;
mod model;
mod net;

use stentor_gossip::protocol::{Device, device_hash, user_key};
use stentor_proto::{
    internal::{NodeCard, UserStatus},
    v1::PresenceState,
};

use net::{Net, WALL_MS, addr};

/// Invariant I8.
const CONVERGES_MS: u64 = 10_000;

fn device(name: &str, session_no: u64, since_ms: u64, state: PresenceState) -> Device {
    Device { id: device_hash(name), session_no, since_ms, state, seen_ms: 0 }
}

fn online(since_ms: u64) -> Device {
    device("phone", 1, since_ms, PresenceState::Online)
}

/// How others see a user from a node that watches the user. Unspecified: the node does not know.
fn state(net: &Net, node: usize, user: &str) -> PresenceState {
    let (node, key) = (net.nodes[node].as_ref().unwrap(), user_key("app", user));
    if !node.knows(&key) {
        return PresenceState::Unspecified;
    }
    node.see(&key).unwrap_or_default().shown(user, WALL_MS + net.now_ms, true).state()
}

fn all_see(net: &Net, user: &str, wanted: PresenceState) -> bool {
    (0..net.nodes.len()).filter(|&n| net.nodes[n].is_some()).all(|n| state(net, n, user) == wanted)
}

fn all_know_all(net: &Net) -> bool {
    let up: Vec<_> = (0..net.nodes.len()).filter(|&n| net.nodes[n].is_some()).collect();
    up.iter().all(|&n| {
        let nodes = net.nodes[n].as_ref().unwrap().nodes();
        up.iter().all(|&other| nodes.iter().any(|node| node.addr == addr(other) && node.is_up))
    })
}

fn cluster(nodes: usize, seed: u64) -> Net {
    let mut net = Net::new(nodes, seed);
    for node in 0..nodes {
        let name = format!("node-{node}");
        net.node(node).set_card(NodeCard { name, ..NodeCard::default() });
    }
    assert!(net.run_until(CONVERGES_MS, all_know_all).is_some(), "they find each other");
    net
}

#[test]
fn a_change_is_known_everywhere_within_milliseconds() {
    let mut net = cluster(5, 1);
    net.watch(["ann"]);
    net.run(1_000);
    let now_ms = net.now_ms;
    net.node(3).put(now_ms, "app/ann", online(WALL_MS));
    let took = net.run_until(1_000, |net| all_see(net, "ann", PresenceState::Online)).unwrap();
    assert!(took <= 30, "{took} ms");
    net.node(2).unwatch("app/ann");
    net.nodes.iter_mut().flatten().for_each(|node| drop(node.take_changed()));
    let now_ms = net.now_ms;
    net.node(3).put(now_ms, "app/ann", Device { state: PresenceState::Away, ..online(WALL_MS) });
    assert!(net.run_until(1_000, |net| state(net, 1, "ann") == PresenceState::Away).is_some());
    net.run(100);
    assert_eq!(net.node(1).take_changed().len(), 1, "who watches is told");
    assert_eq!(net.node(2).take_changed().len(), 0);
}

/// The connected users of the app, as node 0 lists them.
fn listed(net: &mut Net, limit: usize) -> (Vec<String>, bool) {
    let id = net.node(0).list_connected("app", limit);
    net.run_until(1_000, |net| net.nodes[0].as_ref().unwrap().is_listed(id));
    net.node(0).take_listing(id)
}

#[test]
fn a_device_is_connected_where_it_came_last_while_that_node_lives() {
    let mut net = cluster(3, 1);
    net.watch(["ann", "bob"]);
    let now_ms = net.now_ms;
    for key in ["app/ann", "app/bob", "apple/eve"] {
        net.node(2).put(now_ms, key, online(WALL_MS));
    }
    net.node(1).put(now_ms, "app/ann", online(WALL_MS + 1));
    net.run(1_000);
    let at = |net: &mut Net, key| net.node(0).connections(key).into_values().map(|(node, _)| node).collect::<Vec<_>>();
    assert_eq!(at(&mut net, "app/ann"), ["node-1"]);
    assert_eq!(listed(&mut net, 2), (vec!["ann".into(), "bob".into()], false));
    assert_eq!(listed(&mut net, 1), (vec!["ann".into()], true));
    assert_eq!(at(&mut net, "app/bob"), ["node-2"]);
    net.kill(2);
    assert!(listed(&mut net, 2).1, "a gateway has not answered");
    assert!(net.run_until(2 * CONVERGES_MS, |net| all_see(net, "bob", PresenceState::Offline)).is_some());
    assert_eq!(at(&mut net, "app/bob"), [""; 0]);
    assert_eq!(listed(&mut net, 2), (vec!["ann".into()], false));
}

#[test]
fn many_users_of_one_node_are_known_soon_though_datagrams_overtake_each_other() {
    let mut net = cluster(3, 1);
    let now_ms = net.now_ms;
    for user in 0..40_000 {
        net.node(0).put(now_ms, &user_key("app", &format!("u{user}")), online(WALL_MS));
    }
    let all = |net: &Net| {
        let homed = net.nodes.iter().flatten().map(|node| node.counts().homed);
        net.now_ms.is_multiple_of(20) && homed.sum::<usize>() == 40_000
    };
    let took = net.run_until(10_000, all);
    assert!(took.is_some_and(|took| took <= 2_000), "{took:?}");
}

#[test]
fn what_was_lost_is_found_again() {
    for seed in 0..10 {
        let mut net = cluster(4, seed);
        net.lost_per_mille = 300;
        net.watch((0..200).map(|user| format!("u{user}")));
        for user in 0..200 {
            let (now_ms, key) = (net.now_ms, user_key("app", &format!("u{user}")));
            net.node(user % 4).put(now_ms, &key, online(WALL_MS + now_ms));
            net.run(2);
        }
        let all = |net: &Net| {
            let is_looked_at = net.now_ms.is_multiple_of(50);
            is_looked_at && (0..200).all(|user| all_see(net, &format!("u{user}"), PresenceState::Online))
        };
        assert!(net.run_until(CONVERGES_MS, all).is_some(), "seed {seed}");
    }
}

#[test]
fn after_a_partition_all_agree_within_ten_seconds() {
    for (seed, away_ms) in (100..112).zip([500, 3_000, 20_000, 100_000].into_iter().cycle()) {
        let mut net = cluster(6, seed);
        net.watch(["u0", "u1", "u2", "u3", "u4", "u5", "new"]);
        let now_ms = net.now_ms;
        for (node, user) in ["u0", "u1", "u2", "u3", "u4", "u5"].into_iter().enumerate() {
            net.node(node).put(now_ms, &user_key("app", user), online(WALL_MS));
        }
        net.run(1_000);
        net.cut_off(&[0, 3]);
        net.run(away_ms);
        // Changes on both sides: one leaves, one comes, one is set busy.
        let (now_ms, wall_ms) = (net.now_ms, WALL_MS + net.now_ms);
        net.node(0).left(now_ms, wall_ms, "app/u0", online(WALL_MS));
        net.node(1).put(now_ms, "app/new", online(wall_ms));
        let busy = UserStatus { state: PresenceState::Busy.into(), version: 1, ..Default::default() };
        net.node(5).set(now_ms, "app/u5", &busy);
        net.run(away_ms);
        net.cuts.clear();
        let agreed = |net: &Net| {
            all_know_all(net)
                && all_see(net, "u0", PresenceState::Offline)
                && all_see(net, "new", PresenceState::Online)
                && all_see(net, "u5", PresenceState::Busy)
                && ["u1", "u2", "u3", "u4"].iter().all(|user| all_see(net, user, PresenceState::Online))
        };
        assert!(net.run_until(CONVERGES_MS, agreed).is_some(), "seed {seed}, {away_ms} ms apart");
    }
}

#[test]
fn users_of_a_dead_node_go_offline_and_come_back_elsewhere_without_a_flicker() {
    for seed in 200..220 {
        let mut net = cluster(5, seed);
        net.watch(["ann", "bob"]);
        let now_ms = net.now_ms;
        net.node(4).put(now_ms, "app/ann", online(WALL_MS));
        net.node(4).put(now_ms, "app/bob", online(WALL_MS));
        net.run(500);
        net.kill(4);
        net.run(1_000);
        // Bob's device finds another gateway, with the same session.
        let (now_ms, wall_ms) = (net.now_ms, WALL_MS + net.now_ms);
        net.node(2).put(now_ms, "app/bob", online(wall_ms));
        let mut flickers = false;
        let gone = net.run_until(CONVERGES_MS, |net| {
            flickers |= !all_see(net, "bob", PresenceState::Online);
            all_see(net, "ann", PresenceState::Offline)
        });
        assert!(gone.is_some() && !flickers, "seed {seed}");
        let seen = net.node(0).see("app/ann").unwrap();
        assert!(seen.last_seen_ms().abs_diff(wall_ms) < CONVERGES_MS, "it is told when he was here last");
    }
}

#[test]
fn the_newer_session_decides_and_a_short_absence_is_not_told() {
    let mut net = cluster(3, 7);
    net.watch(["ann"]);
    let now_ms = net.now_ms;
    let old = device("phone", 1, WALL_MS, PresenceState::Online);
    net.node(0).put(now_ms, "app/ann", old);
    // The old gateway has not noticed that the device has gone; the new one is told that the application is in the background.
    net.node(1).put(now_ms, "app/ann", device("phone", 2, WALL_MS + 5, PresenceState::Away));
    assert!(net.run_until(1_000, |net| all_see(net, "ann", PresenceState::Away)).is_some());
    let (now_ms, wall_ms) = (net.now_ms, WALL_MS + net.now_ms);
    net.node(0).left(now_ms, wall_ms, "app/ann", old);
    net.run(10_000);
    assert!(all_see(&net, "ann", PresenceState::Away));
    let (now_ms, wall_ms) = (net.now_ms, WALL_MS + net.now_ms);
    let here = device("phone", 2, WALL_MS + 5, PresenceState::Online);
    net.node(1).left(now_ms, wall_ms, "app/ann", here);
    net.run(3_000);
    assert!(all_see(&net, "ann", PresenceState::Away), "it may come back");
    let (now_ms, back_ms) = (net.now_ms, WALL_MS + net.now_ms);
    net.node(1).put(now_ms, "app/ann", device("phone", 2, back_ms, PresenceState::Online));
    let mut offline = false;
    net.run_until(10_000, |net| {
        offline |= state(net, 0, "ann") == PresenceState::Offline;
        false
    });
    assert!(!offline && all_see(&net, "ann", PresenceState::Online));
}

#[test]
fn a_node_that_missed_departures_catches_up() {
    let mut net = cluster(3, 9);
    net.watch((0..300).map(|user| format!("u{user}")));
    for user in 0..300 {
        let now_ms = net.now_ms;
        net.node(0).put(now_ms, &user_key("app", &format!("u{user}")), online(WALL_MS));
    }
    net.run(1_000);
    // One way only: node 2 hears nothing of node 0, but lives for all.
    net.cuts.insert((0, 2));
    for user in 0..150 {
        let (now_ms, wall_ms) = (net.now_ms, WALL_MS + net.now_ms);
        net.node(0).left(now_ms, wall_ms, &user_key("app", &format!("u{user}")), online(WALL_MS));
    }
    net.run(200_000);
    net.cuts.clear();
    let agreed = |net: &Net| {
        let expected = |user| if user < 150 { PresenceState::Offline } else { PresenceState::Online };
        net.now_ms.is_multiple_of(50) && (0..300).all(|user| state(net, 2, &format!("u{user}")) == expected(user))
    };
    assert!(net.run_until(CONVERGES_MS, agreed).is_some());
    for node in net.nodes.iter_mut().flatten() {
        (0..300).for_each(|user| node.unwatch(&user_key("app", &format!("u{user}"))));
    }
    net.run(1_000);
    assert!(net.nodes[2].as_ref().unwrap().users() <= 150, "who has left is forgotten");
}

#[test]
fn others_see_what_a_user_lets_them_see() {
    let mut net = cluster(3, 11);
    net.watch(["ann"]);
    net.run(1_000);
    let now_ms = net.now_ms;
    net.node(0).put(now_ms, "app/ann", online(WALL_MS));
    let until_ms = WALL_MS + now_ms + 60_000;
    let status = |state: PresenceState, version, hidden| UserStatus {
        state: state.into(),
        text: "lunch".into(),
        until_ms,
        hidden,
        last_seen_hidden: false,
        version,
        blocks: false,
    };
    // He sets it by another node; the one that he is connected to takes it over.
    net.node(1).set(now_ms, "app/ann", &status(PresenceState::Busy, 1, false));
    net.run(200);
    let shown = |net: &Net, wall_ms, to_others| {
        net.nodes[2].as_ref().unwrap().see("app/ann").unwrap().shown("ann", wall_ms, to_others)
    };
    let busy = shown(&net, until_ms - 1, true);
    assert_eq!((busy.state(), busy.text.as_str(), busy.last_seen_ms), (PresenceState::Busy, "lunch", until_ms - 1));
    let later = shown(&net, until_ms, true);
    assert_eq!((later.state(), later.text.as_str()), (PresenceState::Online, ""), "it has ended");
    let now_ms = net.now_ms;
    net.node(1).set(now_ms, "app/ann", &status(PresenceState::Unspecified, 2, true));
    net.node(1).set(now_ms, "app/ann", &status(PresenceState::Busy, 1, false));
    net.run(200);
    let (hidden, own) = (shown(&net, until_ms - 1, true), shown(&net, until_ms - 1, false));
    assert_eq!((hidden.state(), hidden.text.as_str(), hidden.last_seen_ms), (PresenceState::Offline, "", 0));
    assert_eq!((own.state(), own.text.as_str()), (PresenceState::Online, "lunch"));
}

#[test]
fn notices_reach_watchers_after_a_loss_and_take_bounded_room() {
    use stentor_gossip::protocol::profile_topic;
    let (mut net, ann) = (cluster(3, 7), profile_topic("app", "ann"));
    net.node(1).watch(&ann);
    net.node(1).watch(&profile_topic("other", "ann"));
    for round in 0..2 {
        // The first datagram is lost.
        net.cut_off(&[1]);
        let now_ms = net.now_ms;
        net.node(0).announce(now_ms, &ann);
        net.node(2).announce(now_ms, &profile_topic("app", "bob"));
        net.run(100);
        assert!(net.node(1).take_changed().is_empty());
        net.cuts.clear();
        net.run(CONVERGES_MS);
        assert_eq!(Vec::from_iter(net.node(1).take_changed()), [Box::<str>::from(ann.as_str())], "round {round}");
    }
    let (now_ms, topics) = (net.now_ms, (0..10_000).map(|n| profile_topic("app", &n.to_string())));
    topics.for_each(|topic| net.node(1).watch(&topic));
    (0..10_000).for_each(|n| net.node(0).announce(now_ms, &profile_topic("app", &n.to_string())));
    net.run(CONVERGES_MS);
    assert_eq!((net.node(1).take_changed().len(), net.node(1).users()), (4_096, 0));
}

#[test]
fn notices_do_not_count_in_the_scan_for_connected_users() {
    let mut net = cluster(4, 7);
    let now_ms = net.now_ms;
    for node in 1..4 {
        (0..4_096).for_each(|_| net.node(node).announce(now_ms, "/topic"));
    }
    net.run(CONVERGES_MS);
    assert_eq!(listed(&mut net, 1), (Vec::new(), false));
}
