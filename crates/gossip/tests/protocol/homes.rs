//! Tests that a node keeps only its share of presence, and that a change of homes shows no change of users.

use stentor_gossip::protocol::{Device, slot_of, user_key};
use stentor_proto::{
    internal::{NodeCard, UserStatus},
    v1::PresenceState::{Away, Offline, Online, Unspecified},
};

use super::{CONVERGES_MS, Net, WALL_MS, addr, all_see, cluster, online, state};

fn names(count: usize) -> impl Iterator<Item = String> {
    (0..count).map(|user| format!("u{user}"))
}

fn connect(net: &mut Net, users: usize, node_of: impl Fn(usize) -> usize, device: Device) {
    for (n, user) in names(users).enumerate() {
        let now_ms = net.now_ms;
        net.node(node_of(n)).put(now_ms, &user_key("app", &user), device);
    }
}

fn set_roles(net: &mut Net, roles: &[&str]) {
    for (node, role) in roles.iter().enumerate() {
        net.node(node).set_card(NodeCard { role: (*role).into(), ..NodeCard::default() });
    }
    net.run(1_000);
}

#[test]
fn a_node_keeps_only_its_share_and_sees_every_user_that_it_watches() {
    let mut net = cluster(5, 3);
    connect(&mut net, 600, |user| 1 + user % 4, online(WALL_MS));
    net.run(2_000);
    let kept = net.node(0).users();
    net.watch(names(600));
    net.run(2_000);
    assert!(names(600).all(|user| state(&net, 0, &user) == Online));
    assert!((60..180).contains(&kept), "{kept}");
}

#[test]
fn a_lookup_waits_for_the_successor_of_a_dead_home() {
    for seed in 0..4 {
        let mut net = cluster(5, seed);
        // Away is the hard case: a home tells of a user who is online even before it has all records.
        connect(&mut net, 100, |user| user % 4, Device { state: Away, ..online(WALL_MS) });
        net.run(1_000);
        net.kill(4);
        net.watch(names(100));
        net.run(500);
        assert!(names(100).any(|user| state(&net, 0, &user) == Unspecified));
        let known = net.run_until(7_500, |net| {
            let states = || (0..4).flat_map(|node| names(100).map(move |user| state(net, node, &user)));
            net.now_ms.is_multiple_of(25) && {
                assert!(states().all(|state| state != Offline), "seed {seed}");
                states().all(|state| state == Away)
            }
        });
        assert!(known.is_some(), "seed {seed}");
    }
}

#[test]
fn brokers_are_no_homes_and_a_draining_gateway_hands_over_before_it_stops() {
    let mut net = cluster(4, 5);
    set_roles(&mut net, &["broker", "gateway", "gateway", "gateway"]);
    connect(&mut net, 100, |_| 1, Device { state: Away, ..online(WALL_MS) });
    net.run(200);
    assert_eq!(net.node(0).users(), 0);
    assert!(net.node(3).counts().homed > 0);
    net.node(3).set_card(NodeCard { role: "gateway".into(), draining: true, ..NodeCard::default() });
    net.run(200);
    assert_eq!(net.node(3).users(), 0);
    net.kill(3);
    net.watch(names(100));
    net.run(100);
    assert!(names(100).all(|user| all_see(&net, &user, Away)));
}

#[test]
fn a_status_that_was_set_at_another_node_outlasts_that_node() {
    let mut net = cluster(3, 8);
    connect(&mut net, 20, |_| 2, online(WALL_MS));
    let hidden = UserStatus { hidden: true, version: 1, ..UserStatus::default() };
    let now_ms = net.now_ms;
    names(20).for_each(|user| net.node(1).set(now_ms, &user_key("app", &user), &hidden));
    net.run(2_000);
    net.start(1);
    net.run(CONVERGES_MS);
    // Only the gateway's own record counts here.
    assert!(names(20).all(|user| net.node(2).see(&user_key("app", &user)).unwrap().status == Some(hidden.clone())));
}

#[test]
fn a_follower_gets_only_its_app_and_slots_and_a_quiet_cluster_sends_no_presence() {
    let mut net = cluster(4, 2);
    set_roles(&mut net, &["worker", "gateway", "gateway", "gateway"]);
    connect(&mut net, 200, |user| 1 + user % 3, online(WALL_MS));
    let now_ms = net.now_ms;
    names(200).for_each(|user| net.node(1).put(now_ms, &user_key("other", &user), online(WALL_MS)));
    net.run(500);
    net.node(0).follow("app", 0..4_096);
    net.run(500);
    let keys = names(200).map(|user| user_key("app", &user)).filter(|key| slot_of(key).0 < 4_096);
    assert_eq!(net.node(0).take_changed(), keys.map(Box::<str>::from).collect());
    net.run(5_000);
    let before = net.link_packets;
    net.run(10_000);
    assert!(before > 0);
    assert_eq!(net.link_packets, before);
    net.node(0).unfollow("app", &(0..4_096));
    connect(&mut net, 200, |user| 1 + user % 3, online(WALL_MS + 1));
    net.run(500);
    assert_eq!((net.node(0).users(), net.node(0).take_changed().len()), (0, 0));
}

#[test]
fn a_user_who_changes_all_the_time_costs_few_datagrams() {
    let mut net = cluster(8, 4);
    net.watch(["star"]);
    net.run(5_000);
    let before = net.datagrams;
    for change in 0..1_000 {
        let (now_ms, state) = (net.now_ms, if change % 2 == 0 { Online } else { Away });
        net.node(0).put(now_ms, "app/star", Device { state, ..online(WALL_MS + change) });
        net.run(1);
    }
    assert!(net.run_until(100, |net| all_see(net, "star", Away)).is_some());
    // At most 8 links carry a packet every 8 ms, and every second packet is acknowledged.
    assert!(net.datagrams - before < 1_700, "{}", net.datagrams - before);
}

#[test]
fn a_node_that_misses_the_news_of_a_death_catches_up() {
    const NODES: usize = 30;
    const DEAD: usize = NODES - 1;
    let has_noticed = |net: &Net, node: usize| {
        let known = net.nodes[node].as_ref().unwrap().nodes();
        known.iter().any(|other| other.addr == addr(DEAD) && !other.is_up)
    };
    for seed in 0..2 {
        let mut net = cluster(NODES, seed);
        connect(&mut net, 100, |_| DEAD, online(WALL_MS));
        net.watch(names(100));
        net.run(1_000);
        net.kill(DEAD);
        net.run_until(CONVERGES_MS, |net| (0..DEAD).any(|node| has_noticed(net, node))).unwrap();
        let deaf = (0..DEAD).rfind(|&node| !has_noticed(&net, node)).unwrap();
        net.cuts.extend((0..DEAD).map(|node| (node, deaf)));
        net.run(2_000);
        net.cuts.clear();
        net.run(CONVERGES_MS);
        assert!(has_noticed(&net, deaf), "seed {seed}");
        for node in 0..DEAD {
            assert!(names(100).all(|user| state(&net, node, &user) == Offline), "seed {seed}, node {node}");
        }
    }
}

#[test]
fn a_new_node_stays_up_although_one_node_cannot_reach_it_and_another_has_not_heard_of_it() {
    const NEW: usize = 7;
    const BLOCKED: usize = 4;
    const DEAF: usize = 5;
    let is_up_at = |net: &Net, node: usize| {
        let known = net.nodes[node].as_ref().unwrap().nodes();
        known.iter().any(|other| other.addr == addr(NEW) && other.is_up)
    };
    for seed in 0..8 {
        let mut net = cluster(NEW, seed);
        net.run(1_000);
        net.cuts.extend([(NEW, BLOCKED), (BLOCKED, NEW)]);
        net.cuts.extend((0..=NEW).map(|node| (node, DEAF)));
        net.nodes.push(None);
        net.start(NEW);
        net.node(NEW).set_card(NodeCard { name: "new".into(), ..NodeCard::default() });
        net.run_until(1_000, |net| is_up_at(net, 0)).unwrap();
        net.run(1_500);
        net.cuts.retain(|&(from, to)| to != DEAF || from == NEW);
        assert_eq!(net.run_until(3_000, |net| !is_up_at(net, 0)), None, "seed {seed}");
    }
}
