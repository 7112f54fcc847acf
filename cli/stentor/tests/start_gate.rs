//! Starts a cluster of release 0.3.0 whose apply level is held at 5. It serves nobody until the hold is removed, and the
//! revocations, sign-outs and suspensions in its old lists never lapse. `released.rs` starts the clusters without a hold.

use std::process::Stdio;

use serde_json::{Value, json};
use stentor_client::ClientTls;

use crate::{
    api::ways::{Way, post},
    released::{assert_histories, assert_upgraded, assert_writable, recorded, unpack},
    support::{Ended, Process, eventually, processes::Processes, soon, stentor, wait_until},
};

const HELD: &str = "465fcf0-held";
const BROKERS: [&str; 3] = ["broker-1", "broker-2", "broker-3"];
const CALL: &str = "Conversations/List";

/// The held cluster, not yet started.
fn held() -> Processes {
    let mut cluster = Processes::at(unpack(HELD, "cluster"));
    cluster.tls = ClientTls::public(&cluster.dir.join("pki/ca.pem")).unwrap();
    cluster
}

/// Starts a broker as an operator does, without `stentor cluster`.
fn start_broker(cluster: &Processes, name: &str, options: &[&str]) -> Process {
    let mut broker = stentor(&["broker"]);
    broker.arg("--config").arg(cluster.config(name)).args(options).current_dir(cluster.dir.join("config"));
    Process(broker.stdout(Stdio::null()).spawn().unwrap())
}

fn token(row: &Value) -> &str {
    row["token"].as_str().unwrap()
}

/// A node refuses each recorded token for the recorded reason, and accepts those without one.
async fn assert_tokens(cluster: &Processes, node: &str) {
    let channel = cluster.channel(node);
    for row in recorded(HELD, "tokens") {
        let answer = Way::Http(channel.clone(), token(&row).to_owned()).call(CALL, &json!({})).await;
        assert_eq!(answer.err().as_deref(), row["reason"].as_str(), "{node}: {}", row["what"]);
    }
}

/// Offers the refused tokens to the gateway until it is ready.
async fn probe_until_ready(cluster: &Processes) {
    let (channel, mut rows) = (cluster.channel("gateway-1"), recorded(HELD, "tokens"));
    rows.retain(|row| row["reason"].is_string());
    while !cluster.is_ready("gateway-1") {
        for row in &rows {
            let response = post(&channel, token(row), CALL, &json!({})).await;
            assert!(!response.is_some_and(|response| response.status().is_success()), "{}", row["what"]);
        }
        tokio::time::sleep(std::time::Duration::from_millis(5)).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_held_cluster_starts_only_with_the_option_that_finalizes_and_needs_no_silent_broker() {
    let cluster = held();
    assert_ne!(cluster.run_line("cluster up").code, 0);
    for broker in BROKERS {
        wait_until("the broker exits", || cluster.state(broker) == "failed");
        let log = cluster.log(broker);
        assert!(log.contains("stentor admin upgrade finalize") && log.contains("--finalize-upgrade"), "{log}");
    }
    // The refused start has changed nothing, so the next one fails too.
    for mut broker in BROKERS.map(|name| start_broker(&cluster, name, &[])) {
        assert!(!eventually("the broker exits again", || broker.0.try_wait().unwrap()).success());
    }
    assert!(!cluster.is_ready("gateway-1"));

    let _majority = ["broker-1", "broker-2"].map(|name| start_broker(&cluster, name, &["--finalize-upgrade"]));
    soon("the gateway's readiness", probe_until_ready(&cluster)).await;
    assert_tokens(&cluster, "gateway-1").await;

    // Its directory still has the hold, which no longer keeps the cluster below level 6.
    cluster.node("start", "broker-3");
    assert_tokens(&cluster, "broker-3").await;
    assert_upgraded(&cluster);
    assert_histories(&cluster, HELD);
    assert_writable(&cluster, HELD);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn cluster_up_passes_on_the_variable_that_finalizes() {
    let cluster = held();
    let mut up = stentor(&["cluster", "up"]);
    Ended::new(up.arg("--dir").arg(&cluster.dir).env("STENTOR_FINALIZE_UPGRADE", "true").output().unwrap()).well();
    for node in ["gateway-1"].into_iter().chain(BROKERS) {
        assert_tokens(&cluster, node).await;
    }
    assert_upgraded(&cluster);
    assert_eq!(cluster.run_line("admin upgrade status --json").well().rows()[0]["held"], false);
}
