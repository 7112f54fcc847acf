//! Tests that failures are reported quickly and accurately: to a foreground device whose gateway dies, by a broker
//! without a majority, and by a command that reaches no node.

use crate::support;

use std::time::{Duration, Instant};

use stentor_client::{Connection, Incoming};
use stentor_transport::pki::Pki;
use support::{Cluster, DEADLINE, eventually, processes::Processes, run, wait_until};

/// The 3 s that docs/sdks/rust.md promises, and half a second to connect to the other gateway.
const LEFT_WITHIN: Duration = Duration::from_millis(3_500);

#[tokio::test(flavor = "multi_thread")]
async fn a_device_in_the_foreground_leaves_a_killed_gateway_in_time() {
    let cluster = Processes::up(2, 2);
    let client = cluster.client("ann", "phone").gateway(cluster.quic("gateway-2")).connect().await.unwrap();
    client.set_foreground(true);
    let Connection::Online { gateway, .. } = client.connection() else { panic!("it has just connected") };
    // It is idle, and its gateway has nothing to say either.
    while tokio::time::timeout(Duration::from_secs(2), client.next()).await.is_ok() {}
    cluster.run(&["cluster", "kill", &gateway], b"").well();
    let killed = Instant::now();
    let elsewhere = async {
        loop {
            let item = client.next().await.expect("the session goes on");
            if matches!(item, Incoming::Connected { gateway: next } if next != gateway) {
                return;
            }
        }
    };
    tokio::time::timeout(DEADLINE, elsewhere).await.unwrap();
    assert!(killed.elapsed() < LEFT_WITHIN, "it took {:?}", killed.elapsed());
    client.close().await;
}

#[test]
fn a_lost_majority_is_seen_by_whoever_is_left() {
    const WITHOUT: [(&str, &str); 2] =
        [("broker-3", "stentor_broker_shards_without_quorum"), ("gateway-1", "stentor_gateway_shards_without_quorum")];
    // Four data shards and the meta shard.
    const LOST: &str = "shards without a quorum: 5 (0-4); no answer from broker-1, broker-2";
    let cluster = Processes::up(1, 4);
    let led = || (1..=3).map(|n| cluster.metric(&format!("broker-{n}"), "stentor_broker_led_shards")).sum::<u64>();
    wait_until("every shard is led", || led() == 5);
    ["broker-1", "broker-2"].iter().for_each(|broker| cluster.node("kill", broker));
    for (node, metric) in WITHOUT {
        wait_until("it counts the lost shards", || cluster.metric(node, metric) == 5);
        let told = || {
            let log = cluster.log(node);
            let lines: Vec<_> = log.lines().filter(|line| line.contains("shards without a quorum: ")).collect();
            lines.last().map(|line| assert!(line.contains("no answer from broker-1"), "{line}"))
        };
        eventually("it names them", told);
    }
    wait_until("nobody leads", || cluster.metric("broker-3", "stentor_broker_led_shards") == 0);
    let status = cluster.run(&["admin", "status"], b"");
    assert!(status.code == 1 && status.stderr.contains(LOST), "{} {}", status.code, status.stderr);
    let list = cluster.run(&["conversation", "list"], b"");
    assert_eq!(list.code, 1, "{}", list.stdout);
    assert!(list.stderr.contains("still waiting") && list.stderr.contains("has no quorum"), "{}", list.stderr);
    let id = &list.stderr.split_once("request id ").expect("a request id").1[..20];
    wait_until("the log has the request id", || cluster.log("broker-3").contains(id));
    for (node, _) in WITHOUT {
        // Again where more shards are lost than it named, but not with every look: this took 20 s.
        let log = cluster.log(node);
        assert!(log.matches("shards without a quorum: ").count() <= 5, "{log}");
    }

    cluster.node("start", "broker-1");
    cluster.has_a_quorum_everywhere();
    for (node, metric) in WITHOUT {
        wait_until("it counts none", || cluster.metric(node, metric) == 0);
        wait_until("it says so", || cluster.log(node).contains("all shards have a quorum again"));
    }
}

/// As docs/features/cli.md promises.
const TOLD_WITHIN: Duration = Duration::from_secs(3);

#[test]
fn a_command_that_reaches_nobody_says_so_in_time() {
    let cluster = Cluster::start();
    let group = cluster.group(&[]);
    let stranger = tempfile::tempdir().unwrap();
    let stranger = Pki::create(stranger.path()).unwrap().ca_path().to_str().unwrap().to_owned();
    let commands = [&["send", &group, "hi"][..], &["conversation", "list"], &["admin", "status"]];
    let fails = |args: &[&str], words: &str| {
        let began = Instant::now();
        let ended = run(args, b"");
        assert_eq!(ended.code, 1, "{args:?}: {}", ended.stderr);
        assert!(ended.stderr.contains(words), "{args:?}: {}", ended.stderr);
        assert!(began.elapsed() < TOLD_WITHIN, "{args:?} took {:?}", began.elapsed());
    };
    let dir = cluster.dir.path().to_str().unwrap().to_owned();
    for command in commands {
        fails(&[command, &["--dir", &dir, "--ca", &stranger]].concat(), "not signed by the authority");
    }
    let _folder = cluster.stop();
    // The cluster of another test may take the usual ports at once. None listens at this address.
    let nobody = std::net::TcpListener::bind("127.0.0.9:0").unwrap().local_addr().unwrap().to_string();
    for command in commands {
        fails(&[command, &["--dir", &dir, "--server", &nobody]].concat(), "can be reached");
    }
}
