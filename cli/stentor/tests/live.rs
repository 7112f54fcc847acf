//! Tests live rooms on real processes: viewers who comment without joining, moderation, and what a crowd costs the brokers.

use futures_util::future::join_all;
use serde_json::{Value, json};
use stentor_client::{Client, ConversationId, EventKind, From, Incoming, Item, Message, Seq, Timeline};
use tokio::time::timeout;

use crate::{
    api::ways::Way,
    support::{DEADLINE, next, processes::Processes, until, until_some},
};

const BROKERS: [&str; 3] = ["broker-1", "broker-2", "broker-3"];

/// A cluster with the live room `stage`, which ann owns.
struct Stage {
    cluster: Processes,
    id: ConversationId,
}

impl Stage {
    async fn open(gateways: u32, events_per_s: u32) -> Self {
        let stage = Self { cluster: Processes::up(gateways, 1), id: ConversationId::new("stage").unwrap() };
        let permissions = json!({ "public": true, "live": true, "liveEventsPerS": events_per_s });
        let create = json!({ "kind": "CONVERSATION_KIND_CHANNEL", "permissions": permissions, "clientId": "stage" });
        until_some("level 6", async || stage.call("ann", "Conversations/Create", create.clone()).await.ok()).await;
        stage
    }

    async fn call(&self, user: &str, method: &str, request: Value) -> Result<Value, String> {
        self.call_at("gateway-1", user, method, request).await
    }

    async fn call_at(&self, node: &str, user: &str, method: &str, mut request: Value) -> Result<Value, String> {
        request["conversation"] = json!("stage");
        Way::Http(self.cluster.channel(node), self.cluster.token(user, "desk")).call(method, &request).await
    }

    async fn set(&self, permissions: Value) {
        self.call("ann", "Conversations/SetPermissions", json!({ "permissions": permissions })).await.unwrap();
    }

    async fn restrict(&self, user: &str, restriction: &str) {
        self.call("ann", "Conversations/Restrict", json!({ "user": user, "restriction": restriction })).await.unwrap();
    }

    async fn device(&self, user: &str, gateway: &str) -> Client {
        let builder = Client::builder().gateway(self.cluster.quic(gateway)).tls(self.cluster.tls.clone());
        builder.token(self.cluster.token(user, "phone")).request_timeout(DEADLINE).connect().await.unwrap()
    }

    async fn viewer(&self, user: &str, gateway: &str) -> Viewer {
        Viewer::of(self.device(user, gateway).await, &self.id).await
    }

    async fn crowd(&self, count: usize) -> Vec<Viewer> {
        join_all((0..count).map(async |n| self.viewer(&format!("viewer-{n}"), "gateway-1").await)).await
    }

    async fn say(&self, client: &Client, text: &str) -> Result<Seq, String> {
        let sent = client.send(&self.id, Message::text(text)).await;
        sent.map(|sent| sent.seq).map_err(|error| error.refusal().unwrap().reason.clone())
    }

    fn pages(&self, brokers: &[&str]) -> u64 {
        brokers.iter().map(|broker| self.cluster.metric(broker, "stentor_broker_read_pages_total")).sum()
    }

    /// The leader of the only shard, or of the lower half.
    async fn leader(&self) -> String {
        until_some("a leader", async || {
            let rows = self.cluster.run(&["admin", "shards", "--json"], b"").rows();
            let leader = rows.iter().find(|row| row["shard"] == 1)?["leader"].as_str()?;
            leader.starts_with("broker").then(|| leader.to_owned())
        })
        .await
    }
}

/// A timeline as an application keeps it.
struct Viewer {
    client: Client,
    timeline: Timeline,
    /// The bodies of all live events.
    seen: Vec<Vec<u8>>,
    skips: usize,
    ended: Option<String>,
}

impl Viewer {
    async fn of(client: Client, id: &ConversationId) -> Self {
        let mut timeline = client.live_room(id, <_>::default()).await.unwrap();
        timeline.latest().await.unwrap();
        Self { client, timeline, seen: Vec::new(), skips: 0, ended: None }
    }

    fn texts(&self) -> Vec<String> {
        let text = |item: &Item| match item {
            Item::Event(event) if event.kind == EventKind::Message && !event.deleted => {
                Some(String::from_utf8_lossy(&event.body).trim_end().to_owned())
            }
            _ => None,
        };
        self.timeline.items().filter_map(text).collect()
    }

    fn has_seen(&self, text: &str) -> bool {
        self.seen.iter().any(|body| body == text.as_bytes())
    }

    async fn until(&mut self, holds: impl Fn(&Self) -> bool) {
        while !holds(self) {
            let Ok(incoming) = timeout(DEADLINE, self.client.next()).await else { panic!("only {:?}", self.texts()) };
            let incoming = incoming.unwrap();
            self.skips += usize::from(matches!(incoming, Incoming::Skipped { .. }));
            match &incoming {
                Incoming::Ended { refusal, .. } => self.ended = Some(refusal.reason.clone()),
                Incoming::Viewed { item: Item::Event(event), .. } => self.seen.push(event.body.to_vec()),
                _ => {}
            }
            if self.timeline.apply(&incoming) {
                Box::pin(self.timeline.refresh()).await.unwrap();
            }
        }
    }

    async fn reads(&mut self, last: &str) {
        self.until(|viewer| viewer.texts().iter().any(|text| text == last)).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn viewers_comment_without_joining_and_are_moderated() {
    let stage = Stage::open(2, 1_000).await;
    let (mut bob, mut eve) = (stage.viewer("bob", "gateway-1").await, stage.viewer("eve", "gateway-2").await);
    let (ann, released) = (stage.device("ann", "gateway-1").await, stage.device("dan", "gateway-2").await);
    released.subscribe(&stage.id, From::Seq(Seq(0))).await.unwrap();
    let (own, rude) = (stage.say(&bob.client, "typo").await.unwrap(), stage.say(&eve.client, "rude").await.unwrap());
    bob.reads("rude").await;
    next(&released, |it| matches!(it, Incoming::Event { event, .. } if event.seq == rude).then_some(())).await;
    assert!(bob.client.list("", 10).await.unwrap().conversations.is_empty());
    assert_eq!(ann.show(&stage.id).await.unwrap().participants, 1);

    stage.call("bob", "Messages/Edit", json!({ "seq": own.0, "text": "mended" })).await.unwrap();
    stage.call("bob", "Messages/React", json!({ "seq": rude.0, "reaction": "-" })).await.unwrap();
    let history = stage.call("bob", "Messages/History", json!({})).await.unwrap();
    assert!(history.to_string().contains(r#""own":true"#), "{history}");
    let report = json!({ "seq": rude.0, "category": "REPORT_CATEGORY_SPAM" });
    stage.call("bob", "Moderation/Report", report).await.unwrap();
    assert!(stage.call("bob", "Messages/Delete", json!({ "seq": rude.0 })).await.is_err());
    stage.call("ann", "Messages/Delete", json!({ "seq": rude.0 })).await.unwrap();
    bob.until(|bob| bob.texts() == ["mended"]).await;
    stage.restrict("eve", "RESTRICTION_MUTE").await;
    assert_eq!(stage.say(&eve.client, "muted").await.unwrap_err(), "MUTED");
    assert_eq!(stage.call("eve", "Conversations/Show", json!({})).await.unwrap()["muted"], true);
    let mutes = stage.call("ann", "Conversations/ListMutes", json!({})).await.unwrap();
    assert_eq!(mutes, json!({ "mutes": [{ "user": "eve" }] }));

    // All three share one combined frame, unless the machine is slow.
    stage.say(&ann, "before").await.unwrap();
    stage.restrict("eve", "RESTRICTION_BAN").await;
    stage.say(&ann, "after").await.unwrap();
    eve.until(|eve| eve.ended.is_some()).await;
    assert!(eve.ended.as_deref() == Some("BANNED") && eve.texts().is_empty() && !eve.has_seen("after"));
    assert_eq!(stage.say(&eve.client, "banned").await.unwrap_err(), "BANNED");

    stage.call("fay", "Messages/Send", json!({ "text": "erased" })).await.unwrap();
    bob.reads("erased").await;
    stage.cluster.run(&["admin", "erase-user", "fay"], b"").well();
    bob.until(|bob| bob.texts() == ["mended", "before", "after"]).await;
    stage.call("bob", "Messages/Delete", json!({ "seq": own.0 })).await.unwrap();

    stage.set(json!({ "liveEventsPerS": 1 })).await;
    let burst = join_all((0..50).map(|_| stage.say(&bob.client, "burst"))).await;
    assert!(burst.contains(&Err("ROOM_BUSY".into())) && burst.iter().flatten().count() < 25, "{burst:?}");
    assert!(join_all((0..50).map(|_| stage.say(&ann, "news"))).await.iter().all(Result::is_ok));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_comment_notifies_no_host_and_can_be_deleted_after_the_stream() {
    let stage = Stage::open(1, 20).await;
    let seq = stage.call("bob", "Messages/Send", json!({ "text": "hello" })).await.unwrap()["seq"].clone();
    let ann = Way::Http(stage.cluster.channel("gateway-1"), stage.cluster.token("ann", "desk"));
    let token = json!({ "token": { "provider": "PUSH_PROVIDER_CUSTOM", "token": "desk" } });
    let webhook = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    stage.cluster.run_line(&format!("admin push delivery --webhook http://{}", webhook.local_addr().unwrap())).well();
    until("the gateway knows the webhook", async || ann.call("Push/Register", &token).await.is_ok()).await;
    let verdict = async || stage.call("ann", "Push/Explain", json!({ "seq": seq })).await.unwrap().to_string();
    assert!(verdict().await.contains("NOT_MENTIONED"), "{}", verdict().await);
    stage.set(json!({ "live": false })).await;
    assert!(!verdict().await.contains("NOT_MENTIONED"));
    assert_eq!(stage.call("eve", "Messages/Delete", json!({ "seq": seq })).await.unwrap_err(), "NOT_A_PARTICIPANT");
    stage.call("bob", "Messages/Delete", json!({ "seq": seq })).await.unwrap();
    assert!(!stage.call("ann", "Messages/History", json!({})).await.unwrap().to_string().contains("hello"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_crowd_costs_no_read_per_viewer_after_a_setting_an_election_or_a_split() {
    const CROWD: usize = 40;
    let stage = Stage::open(2, 1_000).await;
    let (ann, mut crowd) = (stage.device("ann", "gateway-1").await, stage.crowd(CROWD).await);
    let mut all_read = async |text: &str| {
        stage.say(&ann, text).await.unwrap();
        join_all(crowd.iter_mut().map(|viewer| viewer.reads(text))).await;
    };
    all_read("first").await;
    let before = stage.pages(&BROKERS);
    stage.set(json!({ "slowModeS": 5, "invite": "ROLE_READER", "public": true })).await;
    stage.restrict("eve", "RESTRICTION_BAN").await;
    all_read("slow").await;
    // The search indexer and a leader transfer also read a few pages.
    assert!(stage.pages(&BROKERS) - before <= 10, "{} pages", stage.pages(&BROKERS) - before);

    // A paused gateway misses what the next leader commits.
    let (leader, gateway) = (stage.leader().await, stage.cluster.pid("gateway-1"));
    let others: Vec<&str> = BROKERS.into_iter().filter(|broker| *broker != leader).collect();
    crate::support::kill("-STOP", gateway);
    stage.cluster.node("kill", &leader);
    let elsewhere = async |method, request: Value| {
        until_some(method, async || stage.call_at("gateway-2", "ann", method, request.clone()).await.ok()).await
    };
    elsewhere("Messages/Send", json!({ "text": "missed", "clientId": "1" })).await;
    let sent = elsewhere("Messages/Send", json!({ "text": "deleted", "clientId": "2" })).await;
    elsewhere("Messages/Delete", json!({ "seq": sent["seq"], "clientId": "3" })).await;
    let before = stage.pages(&others);
    crate::support::kill("-CONT", gateway);
    all_read("elected").await;
    assert!(stage.pages(&others) - before <= 10, "{} pages", stage.pages(&others) - before);

    stage.cluster.node("start", &leader);
    until("a split is possible", async || stage.cluster.run(&["admin", "split", "1", "--dry-run"], b"").code == 0)
        .await;
    let before = stage.pages(&BROKERS);
    stage.cluster.run(&["admin", "split", "1"], b"").well();
    all_read("split").await;
    stage.set(json!({ "public": false })).await;
    stage.say(&ann, "private").await.unwrap();
    for viewer in &mut crowd {
        assert_eq!(viewer.texts(), ["first", "slow", "missed", "elected", "split"]);
        viewer.until(|viewer| viewer.ended.is_some()).await;
        assert!(viewer.skips == 0 && !viewer.has_seen("private"));
    }
    assert!(stage.pages(&BROKERS) - before <= 10, "{} pages", stage.pages(&BROKERS) - before);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_crowd_costs_no_read_per_viewer_after_an_erasure_or_the_deletion_of_the_room() {
    let stage = Stage::open(1, 20).await;
    stage.set(json!({ "public": false })).await;
    stage.call("ann", "Conversations/AddParticipant", json!({ "user": "bob", "role": "ROLE_WRITER" })).await.unwrap();
    stage.call("bob", "Messages/Send", json!({ "text": "private" })).await.unwrap();
    stage.set(json!({ "public": true, "live": true })).await;
    stage.call("bob", "Messages/Send", json!({ "text": "public" })).await.unwrap();
    let mut crowd = stage.crowd(40).await;
    join_all(crowd.iter_mut().map(|viewer| viewer.until(|it| it.timeline.viewers() == 40))).await;
    assert_eq!(crowd[0].texts(), ["public"]);

    let before = stage.pages(&BROKERS);
    stage.cluster.run(&["admin", "erase-user", "bob"], b"").well();
    join_all(crowd.iter_mut().map(|viewer| viewer.until(|it| it.texts().is_empty()))).await;
    assert!(stage.pages(&BROKERS) - before <= 10, "{} pages", stage.pages(&BROKERS) - before);
    stage.call("ann", "Conversations/Delete", json!({})).await.unwrap();
    join_all(crowd.iter_mut().map(|viewer| viewer.until(|it| it.ended.is_some()))).await;
    assert!(crowd.iter().all(|viewer| viewer.ended.as_deref() == Some("UNKNOWN_CONVERSATION")));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn viewers_and_applause_are_summed_over_gateways() {
    let stage = Stage::open(2, 20).await;
    let (mut crowd, mut eve) = (stage.crowd(3).await, stage.viewer("eve", "gateway-2").await);
    eve.until(|eve| eve.timeline.viewers() == 4).await;
    for (viewer, reaction) in crowd.iter_mut().zip([0, 2, 2]) {
        viewer.until(|viewer| viewer.timeline.viewers() == 4).await;
        viewer.client.applaud(&stage.id, reaction).await.unwrap();
    }
    eve.until(|eve| eve.timeline.applause()[..3] == [1, 0, 2]).await;
    assert_eq!(stage.call("bob", "Conversations/Show", json!({})).await.unwrap()["viewers"], 4);

    let Viewer { client: _connected, timeline, .. } = crowd.pop().unwrap();
    drop(timeline);
    eve.until(|eve| eve.timeline.viewers() == 3).await;
    stage.cluster.node("kill", "gateway-2");
    crowd[0].until(|viewer| viewer.timeline.viewers() != 4).await;
    stage.set(json!({ "live": false })).await;
    crowd[0].until(|viewer| viewer.timeline.viewers() == 0).await;
    assert_eq!(stage.say(&crowd[0].client, "late").await.unwrap_err(), "NOT_A_PARTICIPANT");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_room_that_is_closed_and_opened_in_quick_turns_stays_live() {
    let stage = Stage::open(1, 20).await;
    let ann = stage.device("ann", "gateway-1").await;
    let client = stage.cluster.client("bob", "phone").follow_all().connect().await.unwrap();
    for turn in 0..20 {
        for _ in 0..turn % 4 {
            drop(client.live_room(&stage.id, <_>::default()).await.unwrap());
        }
        let (mut bob, text) = (Viewer::of(client.clone(), &stage.id).await, turn.to_string());
        stage.say(&ann, &text).await.unwrap();
        bob.until(|bob| bob.has_seen(&text)).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_slow_viewer_skips_to_the_head_and_keeps_no_deleted_message() {
    let stage = Stage::open(1, 20).await;
    let ann = stage.device("ann", "gateway-1").await;
    let doomed = stage.say(&ann, "doomed").await.unwrap();
    let client = stage.cluster.client("bob", "phone").inbox_bytes(16 << 10).connect().await.unwrap();
    let mut bob = Viewer::of(client, &stage.id).await;
    bob.until(|bob| bob.timeline.viewers() == 1 && bob.texts() == ["doomed"]).await;
    let filler = format!("filler{}", " ".repeat(1_000));
    for deletes in [true, false] {
        join_all((0..300).map(|_| stage.say(&ann, &filler))).await;
        if deletes {
            stage.call("ann", "Messages/Delete", json!({ "seq": doomed.0 })).await.unwrap();
        }
    }
    stage.say(&ann, "last").await.unwrap();
    bob.until(|bob| bob.skips > 0).await;
    assert!(!bob.texts().contains(&"doomed".into()));
    bob.reads("last").await;

    stage.call("bob", "Conversations/Join", json!({})).await.unwrap();
    let seq = stage.say(&ann, "joined").await.unwrap();
    next(&bob.client, |it| matches!(it, Incoming::Event { event, .. } if event.seq == seq).then_some(())).await;
}
