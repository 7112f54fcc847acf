//! The drills of docs/operations/regions.md under load. The fault table has them with latency and silent cuts.

use serde_json::{Value, json};

use super::{Load, SHARDS, abandon, destroy, finding, is_found, old_directories_are_fenced, send, start};
use crate::support::{eventually, list, processes::Processes, wait_until};

const REGION_A: &[&str] = &["broker-1", "broker-3", "broker-5"];
const REGION_B: &[&str] = &["broker-2", "broker-4", "broker-6"];

pub(super) fn up(regions: &str, brokers: &str) -> Processes {
    Processes::with(&["--regions", regions, "--brokers", brokers, "--shards", &SHARDS.to_string()])
}

pub(super) fn region(cluster: &Processes, command: &str) -> Option<Value> {
    let ended = cluster.run_line(&format!("admin region {command} --json"));
    (ended.code == 0).then(|| ended.rows().remove(0))
}

/// One field of every region.
fn column(cluster: &Processes, field: &str) -> Option<Value> {
    Some(region(cluster, "status")?["regions"].as_array()?.iter().map(|region| region[field].clone()).collect())
}

pub(super) fn lag_ms(cluster: &Processes) -> Option<u64> {
    region(cluster, "status")?["standby_lag_ms"].as_u64()
}

/// Waits until one region has all votes, and the other one a copy of every shard on each broker.
fn await_standby(cluster: &Processes, standby: usize) {
    wait_until("the standby has caught up", || {
        let shards = cluster.run_line("admin shards --json").rows();
        let is_complete =
            |shard: &Value| ["voters", "learners"].map(|it| shard[it].as_array().map(Vec::len)) == [Some(3); 2];
        let has_no_vote = column(cluster, "voters").is_some_and(|voters| voters[standby] == 0);
        has_no_vote && shards.iter().all(is_complete) && lag_ms(cluster).is_some_and(|ms| ms < 1_000)
    });
    wait_until("doctor approves", || finding(cluster, "regions")["state"] == "ok");
}

fn with_standby() -> Processes {
    let cluster = up("a,b", "6");
    wait_until("doctor names the weak layout", || finding(&cluster, "regions")["state"] == "warning");
    eventually("the brokers' regions are known", || region(&cluster, "set --standby b"));
    await_standby(&cluster, 1);
    cluster
}

#[tokio::test(flavor = "multi_thread")]
async fn three_regions_keep_leaders_where_they_are_wanted_and_survive_the_loss_of_that_one() {
    let cluster = up("a,b,c", "7");
    let load = Load::start(&cluster).await;
    wait_until("no region has a majority", || column(&cluster, "needed_by") == Some(json!([[], [], []])));
    assert_eq!(cluster.run_line("admin region set --leaders a,mars --json").error()["reason"], "MALFORMED");
    region(&cluster, "set --leaders a,c").unwrap();
    let all = SHARDS + 1;
    wait_until("region a leads", || column(&cluster, "leaders") == Some(json!([all, 0, 0])));
    assert_eq!(finding(&cluster, "regions")["figure"], "every shard survives the loss of one of 3");
    for node in ["broker-1", "broker-4", "broker-7", "gateway-1"] {
        cluster.node("kill", node);
    }
    // The devices know only gateway-1 by their configuration.
    load.continues();
    wait_until("region c leads", || column(&cluster, "leaders") == Some(json!([0, 0, all])));
    wait_until("another region's index has the messages", || is_found(&cluster, "message"));
    cluster.node("start", "gateway-1");
    assert_eq!(load.check(&cluster, &json!({ "shards": [] })).await, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_switch_there_and_back_loses_nothing_and_needs_no_snapshot() {
    let cluster = with_standby();
    assert_eq!(cluster.run_line("admin region set --standby bb --json").error()["reason"], "MALFORMED");
    let parked = |broker: &&str| cluster.metric(broker, "stentor_broker_parked_replicas");
    wait_until("the voters park", || REGION_A.iter().map(parked).sum::<u64>() == 3 * u64::from(SHARDS));
    let load = Load::start(&cluster).await;
    // An empty replica of a split shard needs a snapshot, so a demoted voter that lost its data would show.
    cluster.run_line("admin split 1").well();
    await_standby(&cluster, 1);
    let received = |broker: &&str| cluster.metric(broker, "stentor_broker_received_snapshots_total");
    let snapshots = || REGION_A.iter().chain(REGION_B).map(received).sum::<u64>();
    let before = snapshots();
    for (primary, standby) in [("b", 0), ("b", 0), ("a", 1)] {
        let status = region(&cluster, &format!("switch {primary}")).unwrap();
        assert_eq!(
            [&status["regions"][standby]["standby"], &status["regions"][standby]["voters"]],
            [&json!(true), &json!(0)]
        );
        load.continues();
        await_standby(&cluster, standby);
    }
    assert_eq!(snapshots(), before);
    assert_eq!(load.check(&cluster, &json!({ "shards": [] })).await, 0);
    cluster.run_line("admin verify").well();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_promotion_loses_only_what_it_announces_and_the_old_primary_returns_as_the_standby() {
    let cluster = with_standby();
    let load = Load::start(&cluster).await;
    let talk = load.conversations[0].clone();
    let refusal = cluster.run_line("admin region promote b --dry-run --json").error();
    assert!(refusal["reason"] == "BROKER_IN_USE" && refusal.to_string().contains("region switch b"), "{refusal}");
    send(&load.ann, &load.seen, &talk, "replicated".into()).await.unwrap();
    wait_until("the standby has it", || lag_ms(&cluster) == Some(0));

    REGION_B.iter().for_each(|broker| cluster.node("kill", broker));
    load.continues();
    let lag_s = |broker: &&str| cluster.metrics(broker)["stentor_broker_standby_lag_seconds"];
    wait_until("the lag grows", || REGION_A.iter().map(lag_s).any(|seconds| seconds > 1.0));
    assert_eq!(cluster.run_line("admin region switch b --json").code, 3);
    cluster.node("kill", "gateway-1");
    destroy(&cluster, REGION_A);
    let starting: Vec<_> = REGION_B.iter().map(|broker| start(&cluster, broker)).collect();
    eventually("a promotion is planned", || {
        region(&cluster, "promote b --dry-run").filter(|it| it["lost"] == json!(REGION_A))
    });
    assert!(cluster.run_line("admin rescue --dry-run").stderr.contains("region promote b"));
    assert_eq!(cluster.run_line("admin region promote b").code, 1, "it needs a confirmation");
    let promote = format!("promote b --confirm-lost {}", REGION_A.join(","));
    let promoted = region(&cluster, &promote).unwrap();
    starting.into_iter().for_each(abandon);
    assert_eq!(region(&cluster, &promote).unwrap()["rescued"], false, "a repeat changes nothing");
    load.continues();
    wait_until("region b has three voters of each shard", || {
        column(&cluster, "voters") == Some(json!([3 * (SHARDS + 1)]))
    });
    let owner = || std::fs::read_to_string(cluster.dir.join("files/cluster")).unwrap_or_default();
    wait_until("the file store has a new owner", || owner().ends_with("/promotion-1"));

    old_directories_are_fenced(&cluster, REGION_A);
    cluster.run_line("cluster up").well();
    await_standby(&cluster, 0);
    region(&cluster, "switch a").unwrap();
    load.continues();
    wait_until("search works", || is_found(&cluster, "replicated"));
    assert!(load.check(&cluster, &promoted).await > 0);
    cluster.run_line("admin verify").well();
}

#[test]
fn a_standby_joins_a_single_broker_which_then_hands_everything_over() {
    let cluster = up("a", "1");
    add_standby(&cluster);
    region(&cluster, "switch b").unwrap();
    wait_until("region b leads", || column(&cluster, "leaders") == Some(json!([0, SHARDS + 1])));
    assert_eq!(column(&cluster, "voters"), Some(json!([0, SHARDS + 1])));
}

/// Adds a broker of region b to a single primary broker.
fn add_standby(cluster: &Processes) {
    eventually("the broker's region is known", || region(cluster, "set --standby b"));
    cluster.run_line("cluster add --role broker --region b").well();
    wait_until("the standby has caught up", || lag_ms(cluster) == Some(0));
}

fn edit_config(cluster: &Processes, broker: &str, from: &str, to: &str) {
    cluster.node("stop", broker);
    let config = std::fs::read_to_string(cluster.config(broker)).unwrap();
    assert!(config.contains(from), "{config}");
    std::fs::write(cluster.config(broker), config.replace(from, to)).unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_full_standby_refuses_no_send_and_catches_up_from_the_compressed_log() {
    const FULL: &str = "[store]\nmin_free_bytes = 1000000000000000\n";
    let cluster = up("a", "1");
    add_standby(&cluster);
    edit_config(&cluster, "broker-2", "[store]\n", FULL);
    let starting = start(&cluster, "broker-2");
    let load = Load::start(&cluster).await;
    wait_until("the standby reports its disk", || cluster.log("broker-2").contains("disk_full"));
    load.continues();
    wait_until("the leaders hear from it", || lag_ms(&cluster).is_some_and(|ms| ms < 1_000));
    load.continues();
    abandon(starting);
    edit_config(&cluster, "broker-2", FULL, "[store]\n");
    wait_until("the standby falls behind", || lag_ms(&cluster).is_some_and(|ms| ms > 3_000));
    cluster.node("start", "broker-2");
    wait_until("the standby has caught up", || lag_ms(&cluster).is_some_and(|ms| ms < 1_000));
    assert_eq!(load.check(&cluster, &json!({ "shards": [] })).await, 0);
    assert_eq!(cluster.metric("broker-2", "stentor_broker_received_snapshots_total"), 0);
    assert!(cluster.metric("broker-1", "stentor_broker_region_saved_bytes_total") > 0);
    let metrics = cluster.metrics("broker-1");
    assert!(metrics[r#"stentor_broker_region_bytes_total{region="b",kind="raft"}"#] > 0.0, "{metrics:?}");
}

#[test]
fn a_standby_keeps_its_last_broker_and_a_mistyped_region_moves_no_vote() {
    let cluster = up("a", "1");
    add_standby(&cluster);
    assert_eq!(cluster.run_line("admin drain broker-2 --json").error()["reason"], "TOO_FEW_BROKERS");
    edit_config(&cluster, "broker-2", "region = \"b\"", "region = \"bb\"");
    cluster.node("start", "broker-2");
    wait_until("the broker warns", || cluster.log("broker-2").contains("region_ignored"));
    assert_eq!(column(&cluster, "region"), Some(json!(["a", "b"])));
    eventually("the standby takes over", || region(&cluster, "switch b"));
}

#[test]
fn a_quiet_shard_announces_a_short_loss() {
    let cluster = up("a", "1");
    add_standby(&cluster);
    let now_ms = || std::time::UNIX_EPOCH.elapsed().unwrap().as_millis() as u64;
    let began_ms = now_ms();
    wait_until("the shards have been quiet for some reports", || now_ms() > began_ms + 5_000);
    cluster.node("kill", "broker-1");
    let plan = eventually("a plan", || region(&cluster, "promote b --dry-run"));
    assert!(list(&plan["shards"]).iter().all(|it| it["complete_until_ms"].as_u64() > Some(began_ms)), "{plan}");
}

#[test]
fn a_broker_that_has_joined_in_the_lost_time_is_fenced() {
    let cluster = up("a", "1");
    add_standby(&cluster);
    cluster.node("kill", "broker-2");
    cluster.run_line("cluster add --role broker --region a").well();
    ["broker-1", "broker-3"].iter().for_each(|broker| cluster.node("kill", broker));
    let starting = start(&cluster, "broker-2");
    eventually("the promotion", || region(&cluster, "promote b --confirm-lost broker-1"));
    abandon(starting);
    assert!(!start(&cluster, "broker-3").wait().unwrap().success() && cluster.log("broker-3").contains("FENCED"));
    cluster.wipe("broker-3");
    cluster.node("start", "broker-3");
    wait_until("it is the standby", || lag_ms(&cluster).is_some());
}
