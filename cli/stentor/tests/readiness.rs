//! Tests `/readyz` of brokers that return: with an empty directory, and with a replica that has moved away meanwhile.
//! Also tests the cordon.

use std::{fs, process::Stdio};

use serde_json::{Value, json};

use crate::support::{eventually, kill, processes::Processes, stentor, wait_until};

fn shard(cluster: &Processes) -> Value {
    cluster.run(&["admin", "shards", "--json"], b"").well().rows().remove(1)
}

#[tokio::test]
async fn an_empty_broker_is_ready_only_when_the_next_one_can_be_stopped() {
    let cluster = Processes::up(1, 1);
    cluster.run(&["cluster", "down"], b"").well();
    for broker in ["broker-1", "broker-2"] {
        let text = fs::read_to_string(cluster.config(broker)).unwrap();
        let is_kept = |line: &&str| !line.starts_with("snapshot_bytes_per_s") && !line.starts_with("keep_log_bytes");
        let text = text.lines().filter(is_kept).collect::<Vec<_>>().join("\n");
        let text = if text.contains("[store]") { text } else { text + "\n[store]" };
        let text = text.replace("[store]", "[store]\nkeep_log_bytes = 1048576");
        fs::write(cluster.config(broker), format!("snapshot_bytes_per_s = 1000000\n{text}\n")).unwrap();
    }
    cluster.run(&["cluster", "up"], b"").well();
    cluster.run(&["conversation", "create", "--id", "tea", "--kind", "group"], b"").well();
    let noise = |n: u64| format!("{:016x}", n.wrapping_mul(0x9e37_79b9_7f4a_7c15).rotate_left(n as u32));
    let lines: String = (0..250_000).map(|n| noise(n) + if n % 2_500 == 2_499 { "\n" } else { "" }).collect();
    cluster.run(&["send", "tea", "--stdin", "--window", "8"], lines.as_bytes()).well();
    for broker in ["broker-1", "broker-2"] {
        cluster.until(broker, "stentor_broker_purged_entries", |entries| entries > 0.0).await;
    }
    cluster.run(&["cluster", "kill", "broker-3"], b"").well();
    fs::remove_dir_all(cluster.dir.join("broker-3")).unwrap();
    // This waits for `/readyz`.
    cluster.run(&["cluster", "start", "broker-3"], b"").well();
    cluster.run(&["cluster", "kill", "broker-2"], b"").well();
    cluster.run(&["send", "tea", "hello", "--timeout", "60"], b"").well();
}

#[tokio::test]
async fn a_broker_gives_up_a_replica_that_moved_while_it_was_away() {
    let cluster = Processes::with(&["--brokers", "5", "--gateways", "1", "--shards", "1"]);
    let before = shard(&cluster);
    let from = before["leader"].as_str().unwrap();
    let is_free = |name: &String| !before["voters"].as_array().unwrap().contains(&json!(name));
    let to = (1..=5).rev().map(|n| format!("broker-{n}")).find(is_free).unwrap();
    let signal = |name: &str| kill(name, cluster.pid(&to));
    // The placement changes while `from` runs, and the members change after it has stopped.
    cluster.run(&["admin", "transfer-leader", "0", from], b"").well();
    signal("-STOP");
    let mut moving = stentor(&["admin", "move", "1", from, &to, "--dir", cluster.dir.to_str().unwrap()]);
    let mut moving = moving.stdout(Stdio::null()).spawn().unwrap();
    wait_until("the move begins", || shard(&cluster)["learners"] == json!([to]));
    cluster.run(&["cluster", "stop", from], b"").well();
    signal("-CONT");
    moving.wait().unwrap();
    eventually("the move ends", || (!shard(&cluster)["voters"].as_array()?.contains(&json!(from))).then_some(()));
    cluster.run(&["cluster", "start", from], b"").well();
    // Only the meta shard is left.
    cluster.until(from, "stentor_broker_hosted_replicas", |replicas| replicas == 1.0).await;
    assert_eq!(cluster.metrics(from)["stentor_broker_shards_without_quorum"], 0.0);
}

#[test]
fn a_cordoned_broker_leads_only_what_no_other_can_also_after_a_restart() {
    let cluster = Processes::up(1, 6);
    let admin = |command: &str| {
        let args: Vec<_> = ["admin"].into_iter().chain(command.split(' ')).chain(["--json"]).collect();
        cluster.run(&args, b"")
    };
    let leads_all = |broker: &str| admin("shards").rows().iter().all(|shard| shard["leader"] == broker);
    assert_eq!(admin("cordon nobody").error()["reason"], "UNKNOWN_BROKER");
    for broker in ["broker-1", "broker-2"] {
        wait_until("the broker leads nothing", || admin(&format!("cordon {broker}")).code == 0);
    }
    cluster.node("kill", "broker-2");
    cluster.node("start", "broker-2");
    wait_until("the cordon is back", || admin("status").rows()[0]["nodes"][1]["cordoned"] == true);
    admin("rebalance").well();
    wait_until("the third broker leads", || leads_all("broker-3"));

    cluster.node("kill", "broker-3");
    wait_until("the cordoned brokers lead", || admin("status").code == 0);
    admin("cordon broker-2 --undo").well();
    wait_until("the uncordoned broker leads", || leads_all("broker-2"));
}
