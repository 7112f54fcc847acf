//! When and how the index is built again. These checks restart nodes many times, so `make soak` runs them.

use std::fs;

use serde_json::json;

use super::{HOLDER, Setup, is_built, is_refused, texts, upkeep::is_on_disk};
use crate::support::{processes::Processes, wait_until};

fn until_gone(setup: &Setup, word: &str) {
    wait_until(&format!("`{word}` leaves the disk"), || !is_on_disk(setup, word));
}

/// A killed holder continues from its position.
pub(super) async fn restart(setup: &Setup) {
    let seq = setup.say("ann", "old", "doomed").await;
    setup.until_found("bob", "doomed", 1).await;
    setup.run("cluster kill gateway-1").well();
    setup.call("ann", "Messages/Delete", "old", json!({ "seq": seq })).await;
    setup.say("ann", "old", "absent for now").await;
    setup.run("cluster start gateway-1").well();
    setup.until_found("bob", "absent", 1).await;
    until_gone(setup, "doomed");
    assert_eq!(setup.metric("rebuilds_total") as u64, 0);
}

/// An admin rebuilds the index, and empties it by switching search off.
pub(super) async fn switches(setup: &Setup) {
    let before = setup.metric("indexed_total");
    setup.run("admin search rebuild --wait").well();
    assert!(setup.metric("indexed_total") >= before + 38.0);
    assert_eq!(setup.found("bob", "ancient").await.len(), 38);
    setup.run("admin search off").well();
    setup.until("ann", json!({ "query": "ancient" }), is_refused("SEARCH_OFF")).await.unwrap_err();
    wait_until("the index is empty", || setup.status()["documents"] == 0);
    assert_eq!(setup.run("admin search rebuild --json").error()["reason"], "SEARCH_OFF");
    setup.run("admin search on").well();
    setup.run("admin search status --wait").well();
    setup.until_found("bob", "ancient", 38).await;
}

/// A short and a long import are found without a rebuild.
pub(super) async fn import(setup: &Setup) {
    let source =
        Setup { cluster: Processes::with(&["--brokers", "1", "--gateways", "2", "--shards", "1", "--no-search"]) };
    for (id, batches, size) in [("brief", 1, 2), ("long", 6, 500)] {
        source.group(id, &["bob"]).await;
        for batch in 0..batches {
            source.say_all(id, (0..size).map(|n| format!("imported {id}{batch}x{n}"))).await;
        }
    }
    let (file, before) = (source.cluster.dir.join("export.jsonl"), setup.metric("rebuilds_total"));
    source.run(&format!("admin export {}", file.display())).well();
    setup.run(&format!("admin import {}", file.display())).well();
    for word in ["brief0x1", "long0x0", "long5x499"] {
        setup.until_found("bob", word, 1).await;
    }
    assert_eq!(setup.metric("rebuilds_total") as u64, before as u64);
}

/// A slow rebuild lets new messages in, brings no deleted one back, and continues after a kill.
pub(super) async fn interrupted(setup: &Setup) {
    // A rebuild repeats the feed from the saved position, which must lie behind the import.
    let lag = || setup.run("admin feed list --json").well().rows()[0]["lag_entries"].as_u64().unwrap();
    wait_until("the position is saved", || lag() == 0);
    setup.restart_with(HOLDER, |config| format!("{config}rebuild_events_per_s = 200\n"));
    setup.until("ann", json!({}), is_built).await.unwrap();
    let mut doomed = Vec::new();
    for word in ["long0x1", "long5x498"] {
        doomed.push(setup.until_found("bob", word, 1).await["hits"][0]["event"]["seq"].take());
    }
    setup.run("admin search rebuild").well();
    setup.until_found("bob", "long5x498", 0).await;
    setup.until_found("bob", "long2x0", 1).await;
    for seq in doomed {
        setup.call("ann", "Messages/Delete", "long", json!({ "seq": seq })).await;
    }
    setup.say("ann", "long", "meanwhile").await;
    let page = setup.until_found("bob", "meanwhile", 1).await;
    assert_eq!(page["building"], true, "{page}");
    setup.restart_with(HOLDER, |config| config.replace("rebuild_events_per_s = 200\n", ""));
    setup.until("ann", json!({}), is_built).await.unwrap();
    assert_eq!(setup.metric("rebuilds_total") as u64, 0);
    let indexed = setup.metric("indexed_total");
    assert!(indexed < 2_200.0, "the first third is not read again: {indexed}");
    assert_eq!(setup.found("bob", "long5x499").await.len(), 1);
    // A word is a term with an underscore after it; without one, it is also a prefix of others.
    ["long0x1_", "long5x498_"].iter().for_each(|word| until_gone(setup, word));
    assert!(is_on_disk(setup, "long0x2_"));
}

/// Retention removes words. A holder that has missed entries of the feed starts over.
pub(super) async fn expiry(setup: &Setup) {
    setup.restart_with("broker-1", |config| {
        let shorten = |line: &str| match line.split_once(" = ") {
            Some((key @ ("expire_every_ms" | "feed_retention_ms"), _)) => format!("{key} = 2000\n"),
            _ => format!("{line}\n"),
        };
        config.lines().map(shorten).collect()
    });
    setup.run("conversation update brief --retention 5s").well();
    until_gone(setup, "brief0x1_");
    let seq = setup.say("ann", "old", "missed").await;
    setup.until_found("bob", "missed", 1).await;
    setup.run("cluster kill gateway-1").well();
    // The indexer's saved position may be older than the index's. This group has exactly the entries that it misses.
    setup.run("admin feed create probe").well();
    setup.call("ann", "Messages/Delete", "old", json!({ "seq": seq })).await;
    setup.say("ann", "old", "unseen").await;
    let expired = "stentor_broker_feed_expired_shards{app=\"demo\",consumer=\"group:probe\"}";
    setup.cluster.until("broker-1", expired, |shards| shards > 0.0).await;
    setup.run("cluster start gateway-1").well();
    setup.until_found("bob", "unseen", 1).await;
    until_gone(setup, "missed");
    assert_eq!(setup.metric("rebuilds_total") as u64, 1);
}

/// A cluster that is given another one's index keeps nothing of it. The words of a removed app go too.
pub(super) async fn another_cluster(setup: &Setup) {
    let other = Setup { cluster: Processes::with(&["--brokers", "1", "--gateways", "2", "--shards", "2"]) };
    other.group("old", &["bob"]).await;
    other.say("ann", "old", "native").await;
    for cluster in [setup, &other] {
        cluster.run("cluster stop gateway-1").well();
    }
    fs::remove_dir_all(other.cluster.dir.join("search")).unwrap();
    fs::rename(setup.cluster.dir.join("search"), other.cluster.dir.join("search")).unwrap();
    assert!(is_on_disk(&other, "ancient"));
    other.run("cluster start gateway-1").well();
    assert_eq!(texts(&other.until_found("bob", "native", 1).await), ["native"]);
    other.run("admin scrub").well();
    until_gone(&other, "ancient");

    setup.run("cluster start gateway-1").well();
    setup.until_found("bob", "ancient", 38).await;
    let (private, public) = stentor_transport::token::generate_key().unwrap();
    let key = json!({ "kid": "shop", "algorithm": "EdDSA", "publicKeyPem": public });
    setup.way("admin").call("Admin/PutApp", &json!({ "app": { "app": "shop", "keys": [key] } })).await.unwrap();
    let path = setup.cluster.dir.join("keys/shop.key");
    fs::write(&path, private).unwrap();
    let shop = |command: &str| setup.run(&format!("{command} --app shop --signing-key {}", path.display()));
    wait_until("the app is known", || shop("conversation create --id old --user ann").code == 0);
    shop("send old merchandise --user ann").well();
    wait_until("it is found", || shop("search merchandise --user ann").stdout.contains("merchandise"));
    assert!(setup.found("ann", "merchandise").await.is_empty());
    shop("admin remove-app shop").well();
    until_gone(setup, "merchandise");
    assert_eq!(setup.found("bob", "ancient").await.len(), 38);
}
