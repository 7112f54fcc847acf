//! Tests who may begin a split and when: the operator's call with its refusals, and the automatic splits.

use std::time::Duration;

use stentor_broker::status;
use stentor_proto::{
    ids::Slot,
    v1::{
        AutoSplit, GetAutoSplitRequest, MoveReplicaRequest, SetAutoSplitRequest, ShardStatus, SplitShardRequest,
        SplitShardResponse, admin_client::AdminClient,
    },
};
use tonic::{Request, Response, Status};

use crate::support::{APP, Cluster, eventually, with_token};

fn signed<T>(cluster: &Cluster, request: T) -> Request<T> {
    with_token(request, &cluster.token("operator", None, true))
}

fn reason<T>(result: Result<Response<T>, Status>) -> Result<T, String> {
    result.map(Response::into_inner).map_err(|status| status::to_refusal(&status).unwrap().reason)
}

async fn split(cluster: &Cluster, shard: u32, end_slot: u32, dry_run: bool) -> Result<SplitShardResponse, String> {
    let request = signed(cluster, SplitShardRequest { shard, end_slot, dry_run });
    reason(AdminClient::new(cluster.api(0)).split_shard(request).await)
}

async fn set(cluster: &Cluster, change: SetAutoSplitRequest) -> Result<AutoSplit, String> {
    reason(AdminClient::new(cluster.api(0)).set_auto_split(signed(cluster, change)).await)
}

async fn settings(cluster: &Cluster) -> AutoSplit {
    let get = async || AdminClient::new(cluster.api(0)).get_auto_split(signed(cluster, GetAutoSplitRequest {})).await;
    eventually("the settings are read", || async { get().await.ok() }).await.into_inner()
}

/// Waits until there are so many data shards, all at rest.
async fn shards(cluster: &Cluster, count: usize) -> Vec<ShardStatus> {
    eventually(&format!("there are {count} shards"), || async {
        let shards = cluster.status(0).await.ok()?.shards.split_off(1);
        let rests = shards.iter().all(|it| it.quorum && it.settled && it.splitting_into == 0);
        (rests && shards.len() == count).then_some(shards)
    })
    .await
}

async fn begun(cluster: &Cluster, cause: &str) -> u64 {
    let mut sum = 0;
    for n in 0..cluster.configs.len() {
        sum += cluster.metric(n, &format!("stentor_broker_splits_begun_total{{cause=\"{cause}\"}}")).await;
    }
    sum
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_split_is_previewed_made_once_and_refused_for_bad_input() {
    let cluster = Cluster::start(1, 1).await;
    assert!(settings(&cluster).await.enabled);
    let preview = eventually("a preview", || async { split(&cluster, 1, 0, true).await.ok() }).await;
    let halves = [preview.parent, preview.child].map(|half| half.map(|it| (it.shard, it.first_slot, it.end_slot)));
    assert_eq!(halves, [Some((1, 0, 8_192)), Some((2, 8_192, 16_384))]);
    let version = cluster.status(0).await.unwrap().placement_version;
    for (shard, end_slot, expected) in
        [(9, 16_384, "UNKNOWN_SHARD"), (0, 0, "CANNOT_SPLIT"), (1, 0, "MALFORMED"), (1, 8_192, "WRONG_VERSION")]
    {
        assert_eq!(split(&cluster, shard, end_slot, false).await, Err(expected.to_owned()));
    }
    assert_eq!(cluster.status(0).await.unwrap().placement_version, version);
    for _ in 0..2 {
        let repeats = tokio::join!(split(&cluster, 1, 16_384, false), split(&cluster, 1, 16_384, false));
        assert_eq!([repeats.0, repeats.1].map(|it| it.unwrap().child.unwrap().shard), [2, 2]);
        assert_eq!(shards(&cluster, 2).await[1].parent, 1);
    }
    assert_eq!(begun(&cluster, "operator").await, 1);
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: make split-test"]
async fn an_upgraded_cluster_keeps_its_setting_and_splits_down_to_a_single_slot() {
    let mut cluster = Cluster::configure(1, 1);
    cluster.start_older(0).await;
    cluster.ready().await;
    let soon = SetAutoSplitRequest { delay_ms: Some(100), ..Default::default() };
    set(&cluster, SetAutoSplitRequest { enabled: Some(false), ..soon }).await.unwrap();
    cluster.halt(0).await;
    cluster.start_one(0).await;
    assert!(!eventually("the upgrade", || async { set(&cluster, soon).await.ok() }).await.enabled);
    set(&cluster, SetAutoSplitRequest { enabled: Some(true), ..soon }).await.unwrap();
    shards(&cluster, 2).await;
    for (count, end_slot) in (3..).zip((1..14).rev().map(|bits| 1_u32 << bits)) {
        eventually("the split begins", || async { split(&cluster, 1, end_slot, false).await.ok() }).await;
        shards(&cluster, count).await;
    }
    assert_eq!(split(&cluster, 1, 1, false).await, Err("CANNOT_SPLIT".to_owned()));
    // Its configuration still says one shard.
    cluster.halt(0).await;
    cluster.start_one(0).await;
    shards(&cluster, 15).await;
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: make split-test"]
async fn added_brokers_cause_splits_and_a_moving_shard_is_not_split() {
    let mut cluster = Cluster::start(3, 2).await;
    set(&cluster, SetAutoSplitRequest { delay_ms: Some(300), ..Default::default() }).await.unwrap();
    let new = cluster.add("");
    cluster.start_one(new).await;
    shards(&cluster, 8).await;
    assert_eq!(begun(&cluster, "brokers").await, 6);
    let all = eventually("every broker leads", || async {
        let all = shards(&cluster, 8).await;
        cluster.configs.iter().all(|config| all.iter().any(|it| it.leader == config.name)).then_some(all)
    });
    let moved = all.await.into_iter().find(|it| !it.voters.contains(&"broker-4".to_owned())).unwrap();
    // The move cannot end while its target is down.
    let request = MoveReplicaRequest { shard: moved.shard, from: moved.voters[0].clone(), to: "broker-4".into() };
    let start = async || AdminClient::new(cluster.api(0)).move_replica(signed(&cluster, request.clone())).await.ok();
    eventually("the move begins", || async { start().await }).await;
    cluster.halt(new).await;
    assert_eq!(split(&cluster, moved.shard, moved.end_slot, false).await, Err("MOVE_UNDER_WAY".to_owned()));
    cluster.start_one(new).await;
    shards(&cluster, 8).await;
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: make split-test"]
async fn load_and_size_cause_splits_unless_one_conversation_has_them() {
    let mut cluster = Cluster::configure(1, 1);
    cluster.configs[0].store.checkpoint_interval_ms = 200;
    cluster.start_ready(0).await;
    let ann = cluster.caller(0, "ann");
    let in_eighth = |eighth| (0..).map(|n| format!("c{n}")).find(|id| Slot::of(APP, id).0 / 2_048 == eighth).unwrap();
    let conversations = [0, 4, 7].map(in_eighth);
    for conversation in &conversations {
        ann.create(conversation, &[]).await.unwrap();
    }
    let keys = std::sync::atomic::AtomicU64::new(0);
    let send = async |conversation: &str, body: &str| {
        let key = keys.fetch_add(1, std::sync::atomic::Ordering::Relaxed).to_string();
        eventually("a send is acknowledged", || async { ann.send(conversation, &key, body).await.ok() }).await;
    };
    let load = async |busy: &[String]| {
        for conversation in busy.iter().cycle() {
            futures_util::future::join_all((0..4).map(|_| send(conversation.as_str(), "x"))).await;
        }
    };
    let by_load = SetAutoSplitRequest { max_writes_per_s: Some(10), delay_ms: Some(1_500), ..Default::default() };
    set(&cluster, by_load).await.unwrap();
    assert!(tokio::time::timeout(Duration::from_secs(3), load(&conversations[..1])).await.is_err());
    assert_eq!(begun(&cluster, "load").await, 0);
    tokio::select! {
        () = load(&conversations[..2]) => {}
        _ = shards(&cluster, 2) => {}
    }
    assert_eq!(begun(&cluster, "load").await, 1);

    set(&cluster, SetAutoSplitRequest { max_writes_per_s: Some(0), max_bytes: Some(1_000_000), ..by_load })
        .await
        .unwrap();
    let mut random = 1_u64;
    for conversation in conversations[1..].iter().cycle().take(200) {
        let mut body = String::new();
        while body.len() < 30_000 {
            random = random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            body += &format!("{:08x}", random >> 32);
        }
        send(conversation.as_str(), body.as_str()).await;
    }
    shards(&cluster, 3).await;
    assert_eq!(begun(&cluster, "size").await, 1);
    cluster.stop().await;
}
