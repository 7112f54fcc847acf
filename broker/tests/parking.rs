//! Tests that stable shards park, serve sends and reads while parked, and wake for a leader transfer or the loss of a leader.

use crate::support;

use std::{
    sync::atomic::{AtomicU64, Ordering},
    time::Duration,
};

use futures_util::future::join_all;
use stentor_proto::{
    internal::{Interest, broker_frame::Frame as In, gateway_frame::Frame as Out, interest_state},
    v1::{TransferLeaderRequest, admin_client::AdminClient},
};
use support::{Cluster, Gateway, bodies, eventually, with_token};

const SHARDS: u32 = 4;
const EMPTY_APPENDS: &str = "stentor_broker_empty_appends_total";
const PARKED: &str = "stentor_broker_parked_replicas";

/// Returns when all replicas of these brokers are parked.
async fn all_parked(cluster: &Cluster, brokers: &[usize]) {
    for &n in brokers {
        let parked = || async move { (cluster.metric(n, PARKED).await == u64::from(SHARDS)).then_some(()) };
        eventually("every replica is parked", parked).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn idle_shards_park_and_wake_for_whatever_comes() {
    let mut cluster = Cluster::start(3, SHARDS).await;
    let ann = cluster.caller(0, "ann");
    let names = ["a", "b", "c", "d", "e", "f"];
    for name in names {
        ann.create(name, &[]).await.unwrap();
    }
    all_parked(&cluster, &[0, 1, 2]).await;
    for (n, name) in names.into_iter().enumerate() {
        let caller = cluster.caller(n % 3, "ann");
        assert_eq!(caller.send(name, &format!("{name}-1"), "after a rest").await.unwrap().seq, 2);
    }
    all_parked(&cluster, &[0, 1, 2]).await;
    for (n, name) in names.into_iter().enumerate() {
        let items = cluster.caller(n % 3, "ann").all(name, n % 2 == 0).await.unwrap();
        assert_eq!(bodies(name, &items).last().unwrap().1, "after a rest");
    }
    all_parked(&cluster, &[0, 1, 2]).await;
    // Who follows a leader that is lost wakes by himself; a broker that is back parks with the others again.
    let shard = 1;
    let leader = eventually("the shard has a leader", || cluster.leader_of(0, shard)).await;
    cluster.halt(leader).await;
    let others: Vec<_> = (0..3).filter(|n| *n != leader).collect();
    for (n, name) in names.into_iter().enumerate() {
        let caller = cluster.caller(others[n % 2], "ann");
        let sent = eventually("the send is taken", || async {
            caller.send(name, &format!("{name}-2"), "after a loss").await.ok()
        });
        assert_eq!(sent.await.seq, 3);
    }
    // Nobody stays awake for one that is away, and it gets what it has missed when it is back.
    all_parked(&cluster, &others).await;
    cluster.start_one(leader).await;
    all_parked(&cluster, &[0, 1, 2]).await;
    support::agree(&cluster).await;
    cluster.stop().await;
}

async fn total(cluster: &Cluster, name: &str) -> u64 {
    join_all((0..3).map(|n| cluster.metric(n, name))).await.into_iter().sum()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn traffic_starts_no_ticks_and_no_heartbeats() {
    const SENDS: u64 = 20;
    let cluster = Cluster::start(3, SHARDS).await;
    let ann = cluster.caller(0, "ann");
    ann.create("a", &[]).await.unwrap();
    all_parked(&cluster, &[0, 1, 2]).await;
    // A slow disk can wake the shard, so one of several attempts must show it.
    let attempts = AtomicU64::new(0);
    eventually("sends and reads leave all shards parked", || async {
        let attempt = attempts.fetch_add(1, Ordering::Relaxed);
        let before = total(&cluster, EMPTY_APPENDS).await;
        for n in 0..SENDS {
            ann.send("a", &format!("{attempt}-{n}"), "text").await.unwrap();
            let items = ann.all("a", false).await.unwrap();
            assert_eq!(bodies("a", &items).last().unwrap().0, 1 + attempt * SENDS + n + 1);
            // Longer than an awake shard holds a commit notice.
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        // An awake shard sends two notices for each entry.
        let is_quiet = total(&cluster, EMPTY_APPENDS).await - before < SENDS;
        let is_parked = total(&cluster, PARKED).await == 3 * u64::from(SHARDS);
        (is_quiet && is_parked && total(&cluster, "stentor_broker_ticking_replicas").await == 0).then_some(())
    })
    .await;
    // The followers learn of the last commit without another entry.
    support::agree(&cluster).await;
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_broker_that_restarts_in_an_idle_cluster_becomes_ready() {
    let mut cluster = Cluster::start(3, SHARDS).await;
    for n in [0, 1, 2, 0, 1, 2] {
        cluster.halt(n).await;
        cluster.start_ready(n).await;
    }
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_parked_shard_is_handed_over() {
    let cluster = Cluster::start(3, SHARDS).await;
    cluster.caller(0, "ann").create("a", &[]).await.unwrap();
    all_parked(&cluster, &[0, 1, 2]).await;
    let admin = cluster.token("ops", None, true);
    for shard in 1..=SHARDS {
        let leader = eventually("the shard has a leader", || cluster.leader_of(0, shard)).await;
        let broker = cluster.configs[(leader + 1) % 3].name.clone();
        let asked = with_token(TransferLeaderRequest { shard, broker: broker.clone() }, &admin);
        let told = AdminClient::new(cluster.api(leader)).transfer_leader(asked).await.unwrap();
        assert_eq!(told.into_inner().leader, broker);
    }
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_streams_of_a_parked_shard_stay() {
    let cluster = Cluster::start(3, SHARDS).await;
    let ann = cluster.caller(0, "ann");
    ann.create("a", &[]).await.unwrap();
    // Some shard has it: whoever leads it takes the interest.
    let (shard, mut gateway) = 'found: loop {
        for shard in 1..=SHARDS {
            let leader = eventually("the shard has a leader", || cluster.leader_of(0, shard)).await;
            let mut gateway = Gateway::attach(cluster.dialler(leader)).await.unwrap();
            let interest =
                Interest { id: 1, shard, app: support::APP.into(), conversation: "a".into(), ..Interest::default() };
            gateway.send(vec![Out::Interest(interest)]).await;
            if let Some(In::Interest(state)) = gateway.next_but_beats().await
                && matches!(state.result, Some(interest_state::Result::Registered(_)))
            {
                break 'found (shard, gateway);
            }
        }
    };
    all_parked(&cluster, &[0, 1, 2]).await;
    for _ in 0..4 {
        match gateway.next().await {
            Some(In::Beat(beat)) => assert!(beat.shard == shard && !beat.closing && beat.lease_ms > 0, "{beat:?}"),
            other => panic!("{other:?}"),
        }
    }
    let parked = || async { (cluster.metric(0, PARKED).await == u64::from(SHARDS)).then_some(()) };
    eventually("a stream wakes nothing", parked).await;
    ann.send("a", "key", "news").await.unwrap();
    match gateway.next_but_beats().await {
        Some(In::Live(live)) => assert_eq!((live.shard, live.records.len()), (shard, 1)),
        other => panic!("{other:?}"),
    }
    cluster.stop().await;
}
