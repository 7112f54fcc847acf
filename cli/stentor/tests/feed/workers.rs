//! `stentor worker`, and the runtime with consumers that panic and hang.

use std::{
    collections::BTreeSet,
    fs,
    future::pending,
    sync::{
        Arc, Mutex,
        atomic::{AtomicU32, Ordering::SeqCst},
    },
};

use futures_util::future::BoxFuture;
use serde_json::json;
use stentor_gateway::GatewayConfig;
use stentor_proto::{
    ids::{AppId, ShardId},
    internal::Integrations,
    v1::Refusal,
};
use stentor_worker::{Consumer, Runtime, RuntimeConfig, ShardFeed};

use super::{at_gateway, send, until};
use crate::support::{
    DEADLINE,
    processes::{APP, Processes},
};

const SHARDS: f64 = 8.0;
const WEBHOOK_SHARDS: &str = "stentor_worker_shards{consumer=\"webhook\"}";

/// Three consumers: one hangs, one panics at its first two entries, and one works.
#[derive(Default)]
struct Probe {
    seen: Mutex<BTreeSet<(String, u64)>>,
    panics: AtomicU32,
}

impl Consumer for Probe {
    fn names(&self, _: &AppId, _: &Integrations) -> Vec<String> {
        ["probe:hangs", "probe:panics", "probe:works"].map(String::from).into()
    }

    fn run(self: Arc<Self>, mut feed: ShardFeed) -> BoxFuture<'static, Result<(), Refusal>> {
        Box::pin(async move {
            loop {
                for item in feed.next(10).await? {
                    if feed.name() == "probe:hangs" {
                        pending::<()>().await;
                    }
                    assert!(feed.name() != "probe:panics" || self.panics.fetch_add(1, SeqCst) >= 2, "on purpose");
                    feed.progress().put_note("last", item.position.to_string());
                    feed.progress().done(item.position);
                    self.seen.lock().unwrap().insert((feed.name().to_owned(), item.entry.unwrap().from_seq));
                }
            }
        })
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn workers_share_the_shards_and_outlive_their_consumers() {
    let cluster = Processes::with(&["--brokers", "1", "--workers", "2", "--shards", "8", "--no-search"]);
    let checked =
        crate::support::run(&["config", "check", cluster.config("worker-1").to_str().unwrap(), "--json"], b"");
    assert_eq!(checked.well().rows()[0]["role"], "worker");
    let admin = at_gateway(&cluster, &cluster.admin_token());
    // It never answers, and no event matches the filter.
    let receiver = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    cluster.run_line(&format!("admin webhook add http://{}/ --prefix none", receiver.local_addr().unwrap())).well();
    let held = |node: &str| cluster.metrics(node).get(WEBHOOK_SHARDS).copied().unwrap_or(0.0);
    let are_shared =
        async || held("worker-1") + held("worker-2") == SHARDS && held("worker-1") * held("worker-2") > 0.0;
    until("both workers have shards", are_shared).await;
    assert_eq!(held("gateway-1"), 0.0);
    assert!(cluster.metrics("worker-1").keys().all(|name| !name.starts_with("stentor_gateway_")));

    let status = cluster.run_line("admin status --json").well().rows().remove(0);
    let worker = status["nodes"].as_array().unwrap().iter().find(|node| node["name"] == "worker-2").unwrap();
    assert_eq!((&worker["role"], &worker["state"]), (&json!("worker"), &json!("up")));
    let located = admin.call("Gateways/Locate", &json!({})).await.unwrap();
    assert_eq!(located["gateways"].as_array().unwrap().len(), 1);

    cluster.run_line("cluster stop worker-2").well();
    cluster.until("worker-1", WEBHOOK_SHARDS, |shards| shards == SHARDS).await;
    Box::pin(faulty_consumers(&cluster)).await;
}

/// Runs the cluster's gateway in this process, with a runtime of the test's.
async fn faulty_consumers(cluster: &Processes) {
    cluster.run_line("cluster stop gateway-1").well();
    let config = GatewayConfig::from_toml(&fs::read_to_string(cluster.config("gateway-1")).unwrap()).unwrap();
    let gateway =
        Box::pin(stentor_gateway::start(config.in_folder(&cluster.dir.join("config")), &[], &[])).await.unwrap();
    gateway.ready(DEADLINE).await.unwrap();
    let (handlers, app, probe) = (gateway.handlers(), AppId::new(APP).unwrap(), Arc::new(Probe::default()));
    handlers.open_consumer(&app, "probe:removed").await.unwrap();
    let config = RuntimeConfig { enabled: true, save_interval_ms: 3_600_000, close_after_ms: 2_000 };
    let mut runtime = Runtime::new(handlers.cluster().clone(), config, &mut Default::default());
    runtime.add("probe", probe.clone());
    let (stop, stopped) = tokio::sync::oneshot::channel::<()>();
    let running = tokio::spawn(runtime.run(async { drop(stopped.await) }));

    let shard: ShardId = handlers.cluster().shard_of(&app, "tea").unwrap();
    let lags = async || {
        let all = handlers.list_consumers(&app, shard).await.unwrap().into_iter();
        all.filter_map(|it| Some((it.name.strip_prefix("probe:")?.to_owned(), it.lag_entries))).collect::<Vec<_>>()
    };
    until("the consumers are opened", async || lags().await.iter().filter(|it| it.0 != "removed").count() == 3).await;
    send(&at_gateway(cluster, &cluster.admin_token()), &["tea"], &["one", "two"]).await;
    until("two consumers have all three events", async || probe.seen.lock().unwrap().len() == 6).await;
    until("the unnamed consumer is closed", async || lags().await.len() == 3).await;

    // Only the stop saves them.
    let expected =
        |lags: [u64; 3]| ["hangs", "panics", "works"].map(String::from).into_iter().zip(lags).collect::<Vec<_>>();
    assert_eq!(lags().await, expected([3, 3, 3]));
    drop(stop);
    running.await.unwrap();
    assert_eq!(lags().await, expected([3, 0, 0]));
    assert_eq!(handlers.list_notes(&app, shard, "probe:works", b"", b"", 10).await.unwrap().len(), 1);
    gateway.shutdown().await;
}
