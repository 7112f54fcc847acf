//! Measures gossip among 100 nodes with few users, in simulated time; `fleet` has the figures for many users:
//! `cargo test --release -p stentor-gossip -- figure_gossip --ignored --nocapture`.

use stentor_gossip::protocol::user_key;

use super::{Net, all_know_all, cluster, online};

fn connect(net: &mut Net, nodes: usize, users: usize) {
    let now_ms = net.now_ms;
    for user in 0..users {
        net.node(user % nodes).put(now_ms, &user_key("app", &format!("user-{user:07}")), online(now_ms + 1));
    }
}

/// Until all users are at their homes.
fn converges(net: &mut Net, users: usize) -> u64 {
    let all = |net: &Net| net.nodes.iter().flatten().map(|node| node.counts().homed).sum::<usize>() >= users;
    net.run_until(300_000, |net| net.now_ms.is_multiple_of(20) && all(net)).unwrap()
}

#[test]
#[ignore = "a figure"]
fn figure_gossip_of_100_gateways_with_10_000_users() {
    const NODES: usize = 100;
    let mut net = cluster(NODES, 1);
    println!("{NODES} nodes know each other after {} ms", net.now_ms);
    let rate = |net: &mut Net, what: &str, changes_per_s: usize| {
        let (bytes, datagrams, began) = (net.bytes, net.datagrams, net.now_ms);
        for n in 0..10 * changes_per_s {
            if changes_per_s > 0 && n.is_multiple_of(changes_per_s / 100) {
                net.run(10);
            }
            let now_ms = net.now_ms;
            let key = user_key("app", &format!("user-{:07}", n % 10_000));
            net.node(n % 10_000 % NODES).put(now_ms, &key, online(now_ms + 1));
        }
        if changes_per_s == 0 {
            net.run(10_000);
        }
        let seconds = (net.now_ms - began) / 1_000;
        let each = |count: u64| count / seconds / NODES as u64;
        println!(
            "{what}: each node sends {} bytes/s, {} datagrams/s",
            each(net.bytes - bytes),
            each(net.datagrams - datagrams)
        );
    };
    rate(&mut net, "at rest", 0);
    connect(&mut net, NODES, 10_000);
    println!("10,000 users who connect at once are at their homes after {} ms", converges(&mut net, 10_000));
    rate(&mut net, "1,000 changes/s", 1_000);
    net.lost_per_mille = 100;
    connect(&mut net, NODES, 10_000);
    net.cut_off(&(0..30).collect::<Vec<_>>());
    net.run(30_000);
    net.cuts.clear();
    println!("a partition of 30 nodes heals in {:?} ms", net.run_until(60_000, all_know_all));
}
