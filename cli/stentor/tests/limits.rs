//! Tests an app's limits on real processes: rates on every transport, the preset for people, devices per kind, and the
//! storage quota. They share one cluster.

use std::time::{Duration, Instant};

use futures_util::future::join_all;
use serde_json::{Value, json};
use stentor_client::{Client, ConversationId, Message};
use stentor_proto::v1::{self, messages_client::MessagesClient};
use stentor_transport::grpc::Channel;

use crate::{
    api::{
        frames::Frames,
        ways::{Way, post},
    },
    support::{
        DEADLINE,
        device::Device,
        processes::{APP, Processes},
        with_token,
    },
};

struct App {
    cluster: Processes,
    gateway: Channel,
    broker: Channel,
}

async fn until(what: &str, mut condition: impl AsyncFnMut() -> bool) {
    let deadline = Instant::now() + DEADLINE;
    while !condition().await {
        assert!(Instant::now() < deadline, "timed out: {what}");
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}

fn text(conversation: &str) -> Value {
    json!({ "conversation": conversation, "text": "x" })
}

/// A rate that refills nothing during a test.
fn only(burst: u64) -> Value {
    json!({ "perMinute": 1, "burst": burst })
}

impl App {
    fn user(&self, user: &str) -> Way {
        Way::Http(self.gateway.clone(), self.cluster.token(user, "json"))
    }

    fn admin(&self) -> Way {
        Way::Http(self.gateway.clone(), self.cluster.admin_token())
    }

    fn acting_as(&self, user: &str) -> Way {
        Way::Http(self.gateway.clone(), format!("{}/{APP}/{user}", self.cluster.admin_token()))
    }

    /// Replaces limits and policy, and waits until both nodes follow them: every user then has one creation.
    async fn configure(&self, limits: Value, policy: Value) {
        for creations in [Value::Null, only(1)] {
            let is_limited = !creations.is_null();
            let mut policy = policy.clone();
            policy["userRates"] = if is_limited { json!({ "creations": creations }) } else { json!({}) };
            let config = json!({ "config": { "limits": limits, "policy": policy } });
            self.admin().call("Admin/SetAppConfig", &config).await.unwrap();
            for channel in [&self.gateway, &self.broker] {
                let probe = Way::Http(channel.clone(), self.cluster.token("probe", "json"));
                let is_refused =
                    async || probe.call("Conversations/Create", &json!({})).await == Err("RATE_LIMITED".into());
                until("the configuration arrives", async || is_refused().await == is_limited).await;
            }
        }
    }

    async fn group(&self, owner: &str, id: &str, participants: &[&str]) -> Result<Value, String> {
        let create = json!({ "conversation": id, "kind": "CONVERSATION_KIND_GROUP", "participants": participants });
        self.acting_as(owner).call("Conversations/Create", &create).await
    }

    async fn head(&self, user: &str, conversation: &str) -> u64 {
        let shown = self.acting_as(user).call("Conversations/Show", &json!({ "conversation": conversation })).await;
        shown.unwrap()["head"].as_str().unwrap().parse().unwrap()
    }

    async fn device(&self, user: &str, device: &str, nonce: u8) -> (Device, Result<u64, String>) {
        let mut connected = Device::connect(self.cluster.quic("gateway-1"), &self.cluster.tls, user).await;
        let welcome = connected.greet(self.cluster.token(user, device), nonce).await;
        (connected, welcome)
    }

    async fn usage(&self) -> Value {
        self.admin().call("Admin/GetAppUsage", &json!({})).await.unwrap_or_default()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_apps_limits_hold() {
    let cluster = Processes::with(&["--brokers", "1", "--gateways", "1", "--shards", "2"]);
    let [gateway, broker] = ["gateway-1", "broker-1"].map(|node| cluster.channel(node));
    let app = App { cluster, gateway, broker };
    all_transports_and_devices_share_a_users_rates(&app).await;
    creations_and_additions_have_rates(&app).await;
    an_app_has_rates_for_its_backend_too(&app).await;
    an_outbox_is_flushed_in_order_under_the_preset(&app).await;
    the_newest_device_of_a_kind_wins(&app).await;
    a_full_app_takes_no_data_until_some_is_deleted(&app).await;
}

async fn all_transports_and_devices_share_a_users_rates(app: &App) {
    app.configure(json!({ "userRates": { "sends": only(5), "connections": 2 } }), json!({})).await;
    app.group("ann", "rates", &["bob"]).await.unwrap();
    let before = app.head("ann", "rates").await;
    let react = |emoji: &str| json!({ "conversation": "rates", "seq": before + 1, "reaction": emoji });
    let (json, grpc) = (app.user("ann"), Way::Grpc(app.gateway.clone(), app.cluster.token("ann", "grpc")));
    let frames = Way::Frames(Frames::new(APP, app.device("ann", "frames", 1).await.0));
    let sdk = app.cluster.client("ann", "sdk").connect().await.unwrap();
    let id = ConversationId::new("rates").unwrap();
    sdk.send(&id, Message::text("x")).await.unwrap();
    json.call("Messages/Send", &text("rates")).await.unwrap();
    grpc.call("Messages/React", &react("a")).await.unwrap();
    frames.call("Messages/React", &react("b")).await.unwrap();
    // The fifth write is the first of a stream. The others wait.
    let send = v1::Send { conversation: "rates".into(), text: "x".into(), ..Default::default() };
    let request = with_token(tokio_stream::iter(vec![send; 50]), &app.cluster.token("ann", "stream"));
    let mut stream = MessagesClient::new(app.gateway.clone()).send_stream(request).await.unwrap().into_inner();
    assert!(matches!(stream.message().await.unwrap().unwrap().answer, Some(v1::send_answer::Answer::Sent(_))));
    for way in [&json, &grpc, &frames] {
        assert_eq!(way.call("Messages/React", &react("c")).await, Err("RATE_LIMITED".into()));
        way.call("Conversations/Show", &json!({ "conversation": "rates" })).await.unwrap();
    }
    let refused = post(&app.gateway, &app.cluster.token("ann", "json"), "Messages/Send", &text("rates")).await.unwrap();
    let seconds: u64 = refused.headers()["retry-after"].to_str().unwrap().parse().unwrap();
    assert!(refused.status() == 429 && (2..=60).contains(&seconds), "{refused:?}");
    let _waiting = sdk.send_pipelined(&id, Message::text("x")).await.unwrap();
    until("the SDK is refused", async || sdk.retry_reason().is_some_and(|it| it.reason == "RATE_LIMITED")).await;
    assert_eq!(app.head("ann", "rates").await, before + 5);
    assert_eq!(app.device("ann", "third", 1).await.1, Err("TOO_MANY_CONNECTIONS".into()));

    app.user("bob").call("Messages/Send", &text("rates")).await.unwrap();
    app.acting_as("ann").call("Messages/Send", &text("rates")).await.unwrap();
    let (at_broker, request) = (Way::Grpc(app.broker.clone(), app.cluster.token("bob", "grpc")), text("rates"));
    let answers = join_all((0..9).map(|_| at_broker.call("Messages/Send", &request))).await;
    assert_eq!(answers.iter().filter(|answer| answer.is_ok()).count(), 5, "{answers:?}");
}

async fn creations_and_additions_have_rates(app: &App) {
    app.configure(json!({ "userRates": { "additions": only(3) } }), json!({})).await;
    let eve = app.user("eve");
    let create =
        |id: &str| json!({ "conversation": id, "kind": "CONVERSATION_KIND_GROUP", "participants": ["a", "b"] });
    let add = |user: &str| json!({ "conversation": "spam", "user": user });
    eve.call("Conversations/Create", &create("spam")).await.unwrap();
    eve.call("Conversations/AddParticipant", &add("c")).await.unwrap();
    assert_eq!(eve.call("Conversations/AddParticipant", &add("d")).await, Err("RATE_LIMITED".into()));
    let link = eve.call("Conversations/CreateLink", &json!({ "conversation": "spam" })).await;
    assert_eq!(link, Err("RATE_LIMITED".into()));
    assert_eq!(eve.call("Conversations/Create", &create("more")).await, Err("RATE_LIMITED".into()));
    app.group("eve", "more", &["a", "b", "c", "d"]).await.expect("the refused creation has left nothing");
}

async fn an_app_has_rates_for_its_backend_too(app: &App) {
    app.configure(json!({ "appRates": { "additions": only(4) } }), json!({})).await;
    app.group("carol", "large", &["a", "b", "c", "d", "e"]).await.expect("a full bucket takes more than its burst");
    assert_eq!(app.group("dave", "next", &["a"]).await, Err("RATE_LIMITED".into()));
    let zero = json!({ "config": { "limits": { "appRates": { "sends": { "perMinute": 5 } } } } });
    assert_eq!(app.admin().call("Admin/SetAppConfig", &zero).await, Err("MALFORMED".into()));
}

async fn an_outbox_is_flushed_in_order_under_the_preset(app: &App) {
    app.configure(json!({ "preset": "RATE_PRESET_PEOPLE" }), json!({})).await;
    app.group("fay", "outbox", &[]).await.unwrap();
    let (fay, id) =
        (app.cluster.client("fay", "phone").connect().await.unwrap(), ConversationId::new("outbox").unwrap());
    let (began, mut sends) = (Instant::now(), Vec::new());
    for n in 0..110 {
        fay.signal(&id, "typing", "").await.unwrap();
        sends.push(fay.send_pipelined(&id, Message::text(n.to_string())).await.unwrap());
    }
    let seqs: Vec<u64> = join_all(sends).await.into_iter().map(|sent| sent.unwrap().seq.0).collect();
    assert!(seqs.into_iter().eq(2..112));
    assert!(began.elapsed() >= Duration::from_millis(1_900), "100 at once, then 5 per second");
}

async fn the_newest_device_of_a_kind_wins(app: &App) {
    app.configure(json!({}), json!({ "devicesPerKind": { "mobile": 1, "*": 1 } })).await;
    let builder = |device: &str, kind: &str| app.cluster.client("gus", device).device_kind(kind);
    let is_signed_out = |client: &Client| client.ended().is_some_and(|it| it.reason == "DEVICE_SIGNED_OUT");
    let old_token = app.cluster.token("gus", "old");
    let old = builder("old", "mobile").token(&old_token).connect().await.unwrap();
    let (mut unnamed, welcome) = app.device("gus", "unnamed", 1).await;
    welcome.unwrap();
    let new = builder("new", "mobile").follow_all().connect().await.unwrap();
    until("the old phone is signed out", async || is_signed_out(&old)).await;
    let again = builder("old", "mobile").token(&old_token).connect().await.map(drop).unwrap_err();
    assert!(format!("{again:?}").contains("DEVICE_SIGNED_OUT"), "{again:?}");
    let invented = builder("invented", "toaster").connect().await.unwrap();
    assert_eq!(unnamed.fatal().await, "DEVICE_SIGNED_OUT");
    assert_eq!(app.device("gus", "unnamed", 1).await.1, Err("DEVICE_SIGNED_OUT".into()));
    new.reconnect().await.unwrap();
    for client in [&new, &invented] {
        client.list("", 1).await.unwrap();
    }
}

async fn a_full_app_takes_no_data_until_some_is_deleted(app: &App) {
    app.configure(json!({ "storageBytes": 400_000 }), json!({})).await;
    app.group("hal", "full", &["ida"]).await.unwrap();
    let (hal, large) = (app.user("hal"), json!({ "conversation": "full", "text": "x".repeat(60_000) }));
    let sent = join_all((0..10).map(|_| hal.call("Messages/Send", &large))).await;
    let profile = json!({ "profile": { "name": "Hal" } });
    let is_refused = async || hal.call("Users/UpdateProfile", &profile).await == Err("STORAGE_QUOTA".into());
    until("the quota is reached", async || app.usage().await["storageFull"] == true).await;
    let used: u64 = app.usage().await["storageBytes"].as_str().unwrap().parse().unwrap();
    assert!((400_000..800_000).contains(&used), "{used}");
    for verb in ["stop", "start"] {
        app.cluster.run(&["cluster", verb, "broker-1"], b"").well();
    }
    until("the quota holds after a restart", is_refused).await;
    assert_eq!(hal.call("Messages/Send", &text("full")).await, Err("STORAGE_QUOTA".into()));
    let (sdk, id) = (app.cluster.client("hal", "sdk").connect().await.unwrap(), ConversationId::new("full").unwrap());
    let first = sdk.send_pipelined(&id, Message::text("1")).await.unwrap();
    let second = sdk.send_pipelined(&id, Message::text("2")).await.unwrap();
    until("the SDK is refused", async || sdk.retry_reason().is_some_and(|it| it.reason == "STORAGE_QUOTA")).await;
    hal.call("Messages/History", &json!({ "conversation": "full", "limit": 1 })).await.unwrap();
    let leave = json!({ "conversation": "full", "user": "ida" });
    app.user("ida").call("Conversations/RemoveParticipant", &leave).await.unwrap();
    for sent in sent.into_iter().flatten() {
        hal.call("Messages/Delete", &json!({ "conversation": "full", "seq": sent["seq"] })).await.unwrap();
    }
    // Instead of waiting for the next checkpoint.
    app.admin().call("Admin/Scrub", &json!({ "force": true })).await.unwrap();
    until("the deletions count", async || app.usage().await["storageFull"] != true).await;
    let (first, second) = (first.await.unwrap(), second.await.unwrap());
    assert_eq!(first.seq.0 + 1, second.seq.0);
}
