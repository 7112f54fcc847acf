//! The index across splits: while its nodes are down, and during a scan of history.

use serde_json::json;

use super::{Setup, is_built, upkeep::is_on_disk};
use crate::{api::ways::Way, support::wait_until};

const ROOMS: usize = 16;
const MESSAGES: usize = 40;

fn split(setup: &Setup, shards: &[u32]) {
    for shard in shards {
        wait_until("the shard is split", || setup.run(&format!("admin split {shard}")).code == 0);
    }
}

fn until_ready(setup: &Setup, shards: u32) {
    let is_ready = |status: serde_json::Value| status["state"] == "ready" && status["shards"] == shards;
    wait_until("all shards are built", || is_ready(setup.status()));
}

/// The cluster has 2 shards, and these nodes have the index.
pub(super) async fn check(setup: &Setup, nodes: &[&str]) {
    let mut doomed = Vec::new();
    for room in (0..ROOMS).map(|n| format!("room-{n}")) {
        setup.group(&room, &["bob"]).await;
        let seqs = setup.say_all(&room, (0..MESSAGES).map(|n| format!("divided w{n}x"))).await;
        doomed.push((room, seqs[0].clone()));
    }
    setup.until_found("bob", &format!("w{}x", MESSAGES - 1), ROOMS).await;
    let is_embedded = setup.status()["engine"] == "embedded";
    assert!(!is_embedded || is_on_disk(setup, "w0x_"));

    // The nodes miss a deletion in every room, and then two generations of splits.
    nodes.iter().for_each(|node| drop(setup.run(&format!("cluster stop {node}")).well()));
    let broker = setup.cluster.channel("broker-1");
    let ann = Way::Http(broker, setup.cluster.token("ann", "desk"));
    for (room, seq) in &doomed {
        ann.call("Messages/Delete", &json!({ "conversation": room, "seq": seq })).await.unwrap();
    }
    split(setup, &[1, 3, 1]);
    for node in nodes {
        let config = std::fs::read_to_string(setup.cluster.config(node)).unwrap();
        let slow = config.replace("[search]\n", "[search]\nrebuild_events_per_s = 100\n");
        std::fs::write(setup.cluster.config(node), slow).unwrap();
        setup.run(&format!("cluster start {node}")).well();
    }
    for (room, _) in &doomed {
        setup.say("ann", room, "afterwards").await;
    }
    setup.until_found("bob", "afterwards", ROOMS).await;
    until_ready(setup, 5);
    assert_eq!((setup.metric("rebuilds_total") as u64, setup.metric("indexed_total") as usize), (0, ROOMS));
    wait_until("the deleted word leaves the disk", || !is_embedded || !is_on_disk(setup, "w0x_"));

    // Both halves continue a scan.
    let (rebuilds, indexed) = (setup.metric("rebuilds_total"), setup.metric("indexed_total"));
    setup.run("admin search rebuild").well();
    wait_until("the scan has begun", || setup.metric("indexed_total") > indexed + 100.0);
    let before_splits = setup.metric("rebuilds_total") - rebuilds;
    split(setup, &[2, 3, 4]);
    assert_eq!(setup.status()["state"], "building");
    until_ready(setup, 8);
    setup.until("ann", json!({}), is_built).await.unwrap();
    for n in 1..MESSAGES {
        setup.until_found("bob", &format!("w{n}x"), ROOMS).await;
    }
    let all = setup.metric("rebuilds_total") - rebuilds;
    assert!(all <= nodes.len() as f64, "{all} rebuilds, {before_splits} of them before the splits");
}
