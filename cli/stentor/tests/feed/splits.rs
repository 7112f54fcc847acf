//! Consumer groups, a webhook, push and search while shards are split, and after idle times.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    sync::{Arc, Mutex},
    time::Duration,
};

use axum::{Router, extract::State, http::StatusCode, routing::post};
use serde_json::{Value, json};
use stentor_proto::ids::Slot;
use tokio::time::timeout;

use super::{
    at_gateway,
    groups::{ROOMS, Reader, create, lag, texts},
    send, until,
};
use crate::{
    api::ways::Way,
    support::processes::{APP, Processes},
};

#[derive(Default)]
struct Received {
    is_down: bool,
    /// The conversations that `/retried` has refused.
    refused: BTreeSet<String>,
    /// The `data` of the accepted requests, by path.
    accepted: BTreeMap<String, Vec<Value>>,
}

type Shared = Arc<Mutex<Received>>;

async fn receive(State(received): State<Shared>, uri: axum::http::Uri, body: String) -> StatusCode {
    let (data, mut received) = (serde_json::from_str::<Value>(&body).unwrap()["data"].take(), received.lock().unwrap());
    if received.is_down && uri.path() != "/push" {
        if uri.path() == "/retried" {
            received.refused.insert(data["conversation"].to_string());
        }
        return StatusCode::INTERNAL_SERVER_ERROR;
    }
    if data["notification"]["kind"] != "clear" {
        received.accepted.entry(uri.path().to_owned()).or_default().push(data);
    }
    StatusCode::NO_CONTENT
}

struct World {
    cluster: Processes,
    admin: Way,
    received: Shared,
    url: String,
}

impl World {
    /// Ann and Bob are in all rooms, and Bob has a push token.
    async fn start(save_interval_ms: i64) -> Self {
        let (received, listener) = (Shared::default(), tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap());
        let url = format!("http://{}", listener.local_addr().unwrap());
        let routes = Router::new().route("/{path}", post(receive)).with_state(received.clone());
        tokio::spawn(async move { axum::serve(listener, routes).await });
        let cluster = Processes::with(&["--brokers", "1", "--gateways", "1", "--shards", "1"]);
        let mut config: toml::Table = fs::read_to_string(cluster.config("gateway-1")).unwrap().parse().unwrap();
        let worker = config.entry("worker").or_insert(toml::Table::new().into()).as_table_mut().unwrap();
        worker.insert("save_interval_ms".into(), save_interval_ms.into());
        fs::write(cluster.config("gateway-1"), config.to_string()).unwrap();
        cluster.run_line("cluster stop gateway-1").well();
        cluster.run_line("cluster start gateway-1").well();
        cluster.run_line(&format!("admin push delivery --delay 0s --webhook {url}/push")).well();
        let [ann, bob] = ["ann", "bob"].map(|user| at_gateway(&cluster, &cluster.token(user, "phone")));
        let token = json!({ "token": { "provider": "PUSH_PROVIDER_CUSTOM", "token": "bob" } });
        bob.call("Push/Register", &token).await.unwrap();
        for room in ROOMS {
            let create = json!({ "conversation": room, "kind": "CONVERSATION_KIND_GROUP", "participants": ["bob"] });
            ann.call("Conversations/Create", &create).await.unwrap();
        }
        Self { admin: at_gateway(&cluster, &cluster.admin_token()), cluster, received, url }
    }

    fn webhook(&self, path_and_options: &str) -> String {
        let added = self.cluster.run_line(&format!("admin webhook add {}/{path_and_options} --json", self.url));
        added.well().rows()[0]["id"].as_str().unwrap().to_owned()
    }

    fn accepted(&self, path: &str) -> Vec<Value> {
        self.received.lock().unwrap().accepted.get(path).cloned().unwrap_or_default()
    }

    /// Ann says it in every room. Returns when Bob is notified of all, which is his `round`th time.
    async fn say(&self, text: &str, round: usize) {
        let send = |room| json!({ "sender": "ann", "message": { "conversation": room, "text": text } });
        self.admin.call("Messages/SendBatch", &json!({ "sends": ROOMS.map(send) })).await.unwrap();
        until("bob is notified", async || self.notified().len() == round * ROOMS.len()).await;
    }

    fn notified(&self) -> BTreeSet<String> {
        let about = |it: &Value| format!("{}/{}", it["notification"]["conversation"], it["notification"]["seq"]);
        self.accepted("/push").iter().map(about).collect()
    }

    async fn until_found(&self, word: &str) {
        let (request, way) = (json!({ "query": word, "limit": 100 }), &self.admin);
        let hits = async || way.call("Search/Messages", &request).await.ok()?["hits"].as_array().map(Vec::len);
        until(word, async || hits().await == Some(ROOMS.len())).await;
    }

    /// All ids, by small pages.
    async fn dead_letters(&self, webhook: &str) -> Vec<String> {
        let broker = Way::Http(self.cluster.channel("broker-1"), self.cluster.admin_token());
        let (mut request, mut ids) = (json!({ "webhook": webhook, "limit": 5 }), Vec::new());
        loop {
            let page = broker.call("Admin/ListDeadLetters", &request).await.unwrap();
            let letters = page["deadLetters"].as_array().into_iter().flatten();
            ids.extend(letters.map(|letter| letter["id"].as_str().unwrap().to_owned()));
            if page["next"].is_null() {
                ids.sort();
                return ids;
            }
            request["after"] = page["next"].clone();
        }
    }

    /// Returns when the gateway knows that the cluster has `shards` shards.
    async fn split(&self, parents: &[u32], shards: u32) {
        for shard in parents {
            until("it is split", async || self.cluster.run_line(&format!("admin split {shard}")).code == 0).await;
        }
        until("it is heard", async || {
            self.admin.call("Feed/ListGroups", &json!({})).await.unwrap()["shards"] == shards
        })
        .await;
    }

    fn metric(&self, name: &str) -> u64 {
        self.cluster.metrics("gateway-1").get(&format!("stentor_worker_{name}")).copied().unwrap_or(0.0) as u64
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn idle_consumers_stop_and_the_next_entry_starts_them() {
    let world = World::start(100).await;
    world.webhook("presence --type=presence.online");
    world.webhook("hook");
    let words = ["first", "second", "third", "fourth"];
    for (round, word) in (1..).zip(words) {
        if round > 1 {
            until("no consumer runs", async || world.cluster.metrics("gateway-1")["stentor_worker_tasks"] == 0.0).await;
            assert!(world.cluster.metrics("gateway-1").keys().all(|name| !name.contains("webhook=")));
        }
        if round == 2 {
            let _device = world.cluster.client("eve", "phone").connect().await.unwrap();
            until("eve is online", async || world.accepted("/presence").iter().any(|it| it["user"] == "eve")).await;
        } else if round == 3 {
            world.cluster.run_line("cluster stop broker-1").well();
            world.cluster.run_line("cluster start broker-1").well();
            world.until_found("first").await;
        } else if round == 4 {
            world.split(&[1], 2).await;
        }
        world.say(word, round).await;
        world.until_found(word).await;
        until("the webhook has all", async || world.accepted("/hook").len() >= round * ROOMS.len()).await;
    }
    for room in ROOMS {
        assert_eq!(texts(&world.accepted("/hook"), room), words, "{room}");
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "make split-test"]
async fn built_in_consumers_continue_across_splits_without_repeats() {
    // Workers save only when they stop or hand over.
    let world = World::start(3_600_000).await;
    world.received.lock().unwrap().is_down = true;
    let (retried, given_up) = (world.webhook("retried"), world.webhook("given-up --retry-for 1s"));
    world.say("first", 1).await;
    world.until_found("first").await;
    until("all rooms fail", async || world.received.lock().unwrap().refused.len() == ROOMS.len()).await;
    // An update makes the worker save its notes.
    let are_dead = async || {
        world.cluster.run_line(&format!("admin webhook update {given_up} --retry-for 1s")).well();
        world.dead_letters(&given_up).await.len() == ROOMS.len()
    };
    until("all rooms have a dead letter", are_dead).await;
    world.cluster.run_line(&format!("admin webhook update {given_up} --retry-for 1h")).well();
    let dead = world.dead_letters(&given_up).await;
    let (rebuilds, indexed) = (world.metric("search_rebuilds_total"), world.metric("search_indexed_total"));

    world.split(&[1], 2).await;
    assert_eq!(world.dead_letters(&given_up).await, dead, "both halves have all notes now");
    world.say("second", 2).await;
    world.until_found("second").await;
    world.split(&[1, 2], 4).await;
    world.say("third", 3).await;
    world.until_found("third").await;
    assert_eq!(world.dead_letters(&given_up).await, dead);
    assert_eq!((world.metric("search_rebuilds_total"), world.metric("search_indexed_total")), (rebuilds, indexed + 24));

    world.received.lock().unwrap().is_down = false;
    world.cluster.run_line(&format!("admin webhook update {retried} --resume")).well();
    world.cluster.run_line(&format!("admin webhook replay {given_up} {}", dead.join(" "))).well();
    for path in ["/retried", "/given-up"] {
        until(path, async || world.accepted(path).len() >= 3 * ROOMS.len()).await;
    }
    assert_eq!(world.dead_letters(&given_up).await, [""; 0]);
    // A restart would repeat what a shard has kept of other shards' notes.
    world.cluster.run_line("cluster stop gateway-1").well();
    world.cluster.run_line("cluster start gateway-1").well();
    let world = World { admin: at_gateway(&world.cluster, &world.cluster.admin_token()), ..world };
    world.say("fourth", 4).await;
    for path in ["/retried", "/given-up"] {
        until(path, async || ROOMS.iter().all(|room| texts(&world.accepted(path), room).contains(&"fourth"))).await;
        assert_eq!(world.accepted(path).len(), 4 * ROOMS.len(), "{path}");
    }
    for room in ROOMS {
        assert_eq!(texts(&world.accepted("/retried"), room), ["first", "second", "third", "fourth"], "{room}");
    }
    // A batch that is under way at a split is repeated.
    let repeats = world.accepted("/push").len() - 4 * ROOMS.len();
    assert!(repeats < ROOMS.len() / 2, "{repeats} notifications were repeated");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "make split-test"]
async fn groups_continue_across_splits_from_any_position() {
    let cluster = Processes::with(&["--brokers", "1", "--shards", "1", "--no-search"]);
    let admin = at_gateway(&cluster, &cluster.admin_token());
    let world = World { admin, cluster, received: Shared::default(), url: String::new() };
    let (cluster, admin) = (&world.cluster, &world.admin);
    send(admin, &ROOMS, &["before the groups"]).await;
    let mut readers = Vec::new();
    for group in ["running", "acking", "parts", "absent"] {
        readers.push(Reader::new(cluster, &create(admin, group).await, json!({ "group": group, "maxEntries": 50 })));
    }
    let [running, acking, even, absent] = &mut readers[..] else { panic!("four groups") };
    even.request["parts"] = 2.into();
    let backlog: Vec<String> = (0..40).map(|n| n.to_string()).collect();
    for text in &backlog {
        send(admin, &ROOMS, &[text.as_str()]).await;
    }
    for reader in [&mut *running, &mut *acking, &mut *even] {
        assert_eq!(reader.drain().await.len(), 480);
    }

    // A call that waits notices the children, although its own shard stays idle. Nothing is repeated.
    let (upper, lower): (Vec<&str>, Vec<&str>) = ROOMS.into_iter().partition(|room| Slot::of(APP, room).0 >= 8_192);
    running.request["waitMs"] = 30_000.into();
    let waiting = async {
        loop {
            if let Some(entries) = running.pull().await.unwrap()["entries"].as_array() {
                assert_eq!((entries.len(), texts(entries, upper[0])), (1, vec!["after"]));
                return;
            }
        }
    };
    let splitting = async {
        admin.call("Feed/ListGroups", &json!({})).await.unwrap();
        world.split(&[1, 2, 1], 4).await;
        send(admin, &upper[..1], &["after"]).await;
    };
    timeout(Duration::from_secs(28), async { tokio::join!(waiting, splitting) }).await.unwrap();
    running.request["waitMs"] = 0.into();
    let others = [&upper[1..], &lower[..]].concat();
    send(admin, &others, &["after"]).await;
    let entries = running.drain().await;
    others.iter().for_each(|room| assert_eq!(texts(&entries, room), ["after"], "{room}"));

    acking.ack().await.unwrap();
    assert_eq!(lag(cluster, "acking")["lag_entries"], 12, "a position from before the splits counts in all shards");
    assert_eq!(lag(cluster, "absent")["lag_entries"], 492, "each entry counts once");

    // The other part takes two children before the first has acknowledged. It gets their entries again, in order.
    let mut odd = Reader::new(cluster, &cluster.admin_token(), json!({ "group": "parts", "part": 1, "parts": 2 }));
    let of_odd = odd.drain().await;
    even.ack().await.unwrap();
    let (of_even, all) = (even.drain().await, [&backlog[..], &["after".to_owned()]].concat());
    assert!(!of_odd.is_empty() && !of_even.is_empty());
    for room in ROOMS {
        let (even, odd) = (texts(&of_even, room), texts(&of_odd, room));
        assert!(even == ["after"] && odd.is_empty() || even.is_empty() && odd == all, "{room}: {even:?} {odd:?}");
    }

    for _ in 0..2 {
        let entries = absent.drain().await;
        ROOMS.iter().for_each(|room| assert_eq!(texts(&entries, room), all, "{room}"));
        absent.ack().await.unwrap();
        assert_eq!(lag(cluster, "absent")["lag_entries"], 0);
        cluster.run_line("admin feed reset absent --to oldest").well();
        absent.request["position"] = "".into();
    }
}
