//! Users' keys on real processes: how changes of devices reach encrypted conversations, claims, the archive, and what the
//! operator's tools do with ciphertext. The server parses no MLS, so the keys and messages here are arbitrary bytes.

use std::time::Instant;

use base64::{Engine, engine::general_purpose::STANDARD};
use futures_util::{StreamExt, stream};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};
use stentor_proto::{
    frame::ServerFrame,
    ids::{SLOTS, Slot},
    v1::{EncryptionMode, Welcome},
};
use stentor_transport::grpc::Channel;

use super::ways::{Answer, Way};
use crate::support::{
    device::{Device, hello},
    eventually, list, number,
    processes::{APP, Processes},
    until, wait_until,
};

struct App {
    cluster: Processes,
    channel: Channel,
}

fn coded(bytes: impl AsRef<[u8]>) -> String {
    STANDARD.encode(bytes)
}

/// An approved device under this user key, with one single-use package.
fn publication(user_key: u8, device: &str) -> Value {
    json!({
        "userKey": coded([user_key; 32]), "device": { "key": coded([device.len() as u8; 32]), "signature": coded([3; 64]) },
        "keyPackages": [coded(format!("{device:400}"))], "keyPackagesNo": 1, "lastResort": coded("last"),
    })
}

impl App {
    fn new(cluster: Processes) -> Self {
        Self { channel: cluster.channel("gateway-1"), cluster }
    }

    /// `who` is `admin`, a user with the device `phone`, or `USER/DEVICE`.
    async fn try_call(&self, who: &str, call: &str, request: Value) -> Answer {
        let (user, device) = who.split_once('/').unwrap_or((who, "phone"));
        let token = if who == "admin" { self.cluster.admin_token() } else { self.cluster.token(user, device) };
        Way::Http(self.channel.clone(), token).call(call, &request).await
    }

    async fn call(&self, who: &str, call: &str, request: Value) -> Value {
        self.try_call(who, call, request).await.unwrap_or_else(|reason| panic!("{call} by {who}: {reason}"))
    }

    async fn welcome(&self) -> Welcome {
        let mut device = Device::connect(self.cluster.quic("gateway-1"), &self.cluster.tls, "probe").await;
        device.send(hello(self.cluster.token("probe", "phone"), [1; 16])).await;
        let ServerFrame::Welcome(welcome) = device.next().await else { panic!("no welcome") };
        welcome
    }

    async fn allow(&self) {
        self.cluster.run(&["admin", "config", "set", "encryption.mode=allow"], b"").well();
        until("the policy", async || self.welcome().await.encryption() == EncryptionMode::Allow).await;
    }

    async fn create(&self, id: &str, participants: &[&str]) {
        let request = json!({ "conversation": id, "kind": "CONVERSATION_KIND_GROUP", "participants": participants, "encrypted": true });
        self.call("ann", "Conversations/Create", request).await;
    }

    async fn publish(&self, who: &str) {
        self.call(who, "Encryption/PublishKeys", publication(1, who)).await;
    }

    /// The number of changes, and the devices as `USER/DEVICE`.
    async fn listed(&self, id: &str) -> (u64, Vec<String>) {
        let listed = self.call("ann", "Encryption/ListGroupKeys", json!({ "conversation": id })).await;
        let name = |user: &Value, device: &Value| format!("{}/{}", user["user"], device["device"]).replace('"', "");
        let users = list(&listed["users"]).iter();
        let devices = users.flat_map(|user| list(&user["devices"]).iter().map(move |device| name(user, device)));
        (number(&listed["changes"]), devices.collect())
    }

    /// Runs an act, and waits until the conversation demands a commit for exactly these devices.
    async fn changes(&self, id: &str, act: impl Future, devices: &[&str]) {
        let before = self.listed(id).await.0;
        act.await;
        until(&format!("{id} has heard of {devices:?}"), async || self.listed(id).await.0 > before).await;
        assert_eq!(self.listed(id).await.1, devices);
    }

    async fn claim(&self, id: &str, client_id: &str, devices: &[&str]) -> Vec<Value> {
        let named = |name: &&str| name.split_once('/').map(|(user, device)| json!({ "user": user, "device": device }));
        let request =
            json!({ "conversation": id, "clientId": client_id, "devices": Vec::from_iter(devices.iter().map(named)) });
        let claimed = self.call("ann", "Encryption/ClaimKeyPackages", request).await;
        list(&claimed["devices"]).iter().map(|it| it["keyPackage"].clone()).collect()
    }

    async fn parts(&self, who: &str) -> Vec<Value> {
        list(&self.call(who, "Encryption/ListArchiveParts", json!({})).await["parts"]).to_vec()
    }

    /// Starts a new MLS group, and returns its epoch.
    async fn reset(&self, id: &str) -> u64 {
        let epoch = number(&self.call("ann", "Encryption/GetGroup", json!({ "conversation": id })).await["epoch"]);
        let commit = json!({
            "conversation": id, "expectEpoch": epoch, "expectChanges": self.listed(id).await.0, "groupInfo": coded("info"),
            "commit": { "reset": true, "message": coded([0xff; 100_000]) },
        });
        self.call("ann", "Encryption/Commit", commit).await;
        epoch + 1
    }
}

async fn every_end_of_a_device_reaches_its_encrypted_conversations(app: &App) {
    app.create("tea", &["bob"]).await;
    let mut devices = Vec::new();
    for device in ["bob/phone", "bob/removed", "bob/signed-out", "bob/revoked"] {
        devices.push(device);
        app.changes("tea", app.publish(device), &devices).await;
    }
    let waiting =
        json!({ "expectUserKey": coded([1; 32]), "device": { "key": coded([9; 32]), "approvalProof": coded("p") } });
    app.call("bob/new", "Encryption/PublishKeys", waiting).await;
    for (device, secrets) in [("new", "for the device"), ("", "for the recovery key")] {
        let share = json!({ "expectUserKey": coded([1; 32]), "device": device, "secrets": coded(secrets) });
        app.call("bob", "Encryption/ShareSecrets", share).await;
    }
    let own = app.call("bob/new", "Encryption/GetKeys", json!({})).await;
    assert_eq!((list(&own["keys"]["devices"]).len(), &own["approvalSecrets"]), (5, &json!(coded("for the device"))));
    assert!(app.call("bob", "Encryption/GetKeys", json!({})).await["approvalSecrets"].is_null());
    for other in ["ann/new", "admin"] {
        let seen = app.call(other, "Encryption/GetKeys", json!({ "user": "bob" })).await;
        assert_eq!((seen.as_object().unwrap().len(), list(&seen["keys"]["devices"]).len()), (1, 4), "{seen}");
    }
    let revoke = app.call("admin", "Admin/Revoke", json!({ "user": "bob", "device": "revoked" }));
    app.changes("tea", revoke, &devices[..3]).await;
    let sign_out =
        app.call("bob/signed-out", "Users/SignOut", json!({ "token": app.cluster.token("bob", "signed-out") }));
    app.changes("tea", sign_out, &devices[..2]).await;
    app.changes("tea", app.call("bob", "Users/RemoveDevice", json!({ "device": "removed" })), &devices[..1]).await;
}

async fn packages_are_claimed_once_and_only_of_participants(app: &App) {
    app.publish("eve/phone").await;
    let named = ["bob/phone", "bob/phone", "bob/new", "bob/removed", "eve/phone", "nobody/phone"];
    let first = app.claim("tea", "first", &named).await;
    assert_eq!(first, [coded(format!("{:400}", "bob/phone"))]);
    assert_eq!(app.claim("tea", "second", &named).await, [coded("last")]);
    assert_eq!(app.claim("tea", "first", &named).await, first);
    assert_eq!(app.call("eve", "Encryption/GetKeys", json!({})).await["keyPackages"], 1);
    for call in ["Encryption/ClaimKeyPackages", "Encryption/ListGroupKeys"] {
        assert_eq!(app.try_call("eve", call, json!({ "conversation": "tea" })).await.unwrap_err(), "NOT_A_PARTICIPANT");
    }
}

async fn the_archive_is_private_and_ends_with_its_user_key(app: &App) {
    let put = |id: u16, bytes: usize| {
        let id = coded([&id.to_be_bytes()[..], &[0; 14]].concat());
        json!({ "expectUserKey": coded([1; 32]), "id": id, "data": coded(vec![7; bytes]) })
    };
    let (large, id) = (put(0, 256 * 1024), json!({ "id": coded([0; 16]) }));
    app.call("bob", "Encryption/PutArchivePart", large.clone()).await;
    assert!(app.call("bob/new", "Encryption/GetArchivePart", id.clone()).await["data"] == large["data"]);
    assert_eq!(app.call("eve", "Encryption/GetArchivePart", id.clone()).await, json!({}));
    // More than a page, and than one sweep.
    let eve = Way::Http(app.channel.clone(), app.cluster.token("eve", "phone"));
    let store = async |id| drop(eve.call("Encryption/PutArchivePart", &put(id, 1)).await.unwrap());
    stream::iter(0..1_001).for_each_concurrent(32, store).await;
    let page = app.call("eve", "Encryption/ListArchiveParts", json!({})).await;
    let rest = app.call("eve", "Encryption/ListArchiveParts", json!({ "after": page["next"] })).await;
    assert_eq!((list(&page["parts"]).len(), list(&rest["parts"]).len(), &rest["next"]), (1_000, 1, &Value::Null));
    store(0).await;
    assert_ne!(app.parts("eve").await[0]["version"], page["parts"][0]["version"]);
    let mut replacement = publication(2, "eve/phone");
    replacement["expectUserKey"] = coded([1; 32]).into();
    app.call("eve", "Encryption/PublishKeys", replacement).await;
    assert!(app.parts("eve").await.is_empty());
    assert_eq!(app.try_call("eve", "Encryption/PutArchivePart", large).await.unwrap_err(), "WRONG_USER_KEY");
    // The erasure counts the rows that the sweep has left.
    let backlog = |broker: &str| app.cluster.metrics(broker).get("stentor_broker_task_backlog{kind=\"keys\"}").copied();
    until("the sweep", async || backlog("broker-1") == Some(0.0)).await;
    let erased = app.cluster.run(&["admin", "erase-user", "eve", "--json"], b"").well().rows().remove(0);
    assert!((1..10).contains(&erased["rows"].as_u64().unwrap()), "{erased}");
    assert_eq!(
        app.call("ann", "Encryption/GetKeys", json!({ "user": "eve" })).await,
        json!({ "keys": { "user": "eve" } })
    );
}

async fn an_import_keeps_a_conversation_encrypted(app: &App) {
    let epoch = app.reset("tea").await;
    let send = |id: &str, epoch: u64| {
        let entities = json!([{ "kind": "ENTITY_KIND_MENTION", "value": "bob" }]);
        json!({ "conversation": id, "contentType": "message/mls", "body": coded("ascii"), "expectEpoch": epoch, "entities": entities })
    };
    let seq = app.call("ann", "Messages/Send", send("tea", epoch)).await["seq"].take();
    let change = json!({ "conversation": "tea", "seq": seq, "body": coded("more"), "expectEpoch": epoch });
    app.call("bob", "Encryption/Annotate", change.clone()).await;
    let mut edit = change;
    edit["contentType"] = "message/mls".into();
    app.call("ann", "Messages/Edit", edit).await;
    app.call(
        "bob",
        "Moderation/Report",
        json!({ "conversation": "tea", "seq": seq, "category": "REPORT_CATEGORY_SPAM" }),
    )
    .await;
    let export = |id: &str| app.cluster.run(&["admin", "export", "--conversation", id], b"").well().stdout;
    let exported = export("tea");
    assert!(exported.contains("\"encrypted\":true") && exported.contains(&coded("ascii")), "{exported:.2000}");
    let renamed = exported.replace("\"tea\"", "\"copy\"");
    app.cluster.run(&["admin", "import", "-"], renamed.as_bytes()).well();
    assert!(export("copy") == renamed);
    let plain = json!({ "conversation": "copy", "text": "hi" });
    assert_eq!(app.try_call("ann", "Messages/Send", plain).await.unwrap_err(), "ENCRYPTION_REQUIRED");
    app.call("ann", "Messages/Send", send("copy", app.reset("copy").await)).await;
}

async fn copies_reach_only_those_who_may_read_their_events(app: &App) {
    let call = async |who: &str, call: &str, mut request: Value| {
        request["conversation"] = "late".into();
        app.call(who, call, request).await
    };
    let send = async |epoch: u64| {
        let message = json!({ "contentType": "message/mls", "body": coded("x"), "expectEpoch": epoch });
        call("ann", "Messages/Send", message).await["seq"].take()
    };
    app.create("late", &[]).await;
    let before = send(app.reset("late").await).await;
    call("ann", "Conversations/AddParticipant", json!({ "user": "lea" })).await;
    let commit = json!({ "expectEpoch": 1, "expectChanges": app.listed("late").await.0, "groupInfo": "AAAA", "commit": { "message": "AAAA" } });
    call("ann", "Encryption/Commit", commit).await;
    let (deleted, kept) = (send(2).await, send(2).await);
    let (key, wanted) = (coded([5; 32]), json!([{ "sender": "ann", "seqs": [{ "from": "1", "to": "99" }] }]));
    call(
        "lea",
        "Encryption/AskResend",
        json!({ "key": key, "signature": coded([6; 64]), "wanted": wanted, "notify": ["ann", "bob"] }),
    )
    .await;
    let notices =
        async |who: &str| app.call(who, "Encryption/ListResendNotices", json!({})).await["conversations"].take();
    assert_eq!((notices("ann").await, notices("bob").await), (json!(["late"]), Value::Null));
    let requests = async || call("ann", "Encryption/ListResendRequests", json!({})).await["requests"].take();
    assert_eq!(requests().await[0]["seqs"], wanted[0]["seqs"]);
    let copies = [&before, &deleted, &kept].map(|seq| json!({ "seq": seq, "sealed": coded("copy") }));
    call("ann", "Encryption/PutCopies", json!({ "user": "lea", "device": "phone", "key": key, "copies": copies }))
        .await;
    call("ann", "Messages/Delete", json!({ "seq": deleted })).await;
    assert_eq!(notices("lea").await, json!(["late"]));
    assert_eq!(call("lea", "Encryption/GetCopies", json!({})).await["batches"][0]["copies"], json!([copies[2]]));
    assert_eq!(call("lea/other", "Encryption/GetCopies", json!({})).await, json!({}));
    call("ann", "Conversations/RemoveParticipant", json!({ "user": "lea" })).await;
    assert_eq!(requests().await, Value::Null);
    let fetch = app.try_call("lea", "Encryption/GetCopies", json!({ "conversation": "late" })).await;
    assert_eq!(fetch.unwrap_err(), "NOT_A_PARTICIPANT");
    assert_eq!(call("lea", "Encryption/GetDeletion", json!({})).await, json!({}));
    call("ann", "Conversations/Delete", json!({})).await;
    assert_eq!(call("lea", "Encryption/GetDeletion", json!({})).await, json!({ "deleted": true }));
}

async fn a_token_alone_cannot_replace_the_secrets_for_recovery(app: &App) {
    let renew = async || {
        app.cluster.run_line("encryption recovery-key --user rita").well();
        app.call("rita/thief", "Encryption/GetKeys", json!({})).await
    };
    let (earlier, present) = (renew().await, renew().await);
    assert_ne!(earlier["recoverySecrets"], present["recoverySecrets"]);
    for secrets in [json!(""), json!(coded("garbage")), earlier["recoverySecrets"].clone()] {
        let share = json!({ "expectUserKey": present["keys"]["userKey"], "secrets": secrets });
        assert_eq!(
            app.try_call("rita/thief", "Encryption/ShareSecrets", share).await.unwrap_err(),
            "PERMISSION_DENIED"
        );
    }
    assert_eq!(app.call("rita/thief", "Encryption/GetKeys", json!({})).await, present);
}

async fn a_restore_brings_back_all_but_single_use_packages(app: App) {
    let folder = tempfile::tempdir().unwrap();
    let place = folder.path().to_str().unwrap();
    let mut refill = publication(1, "bob/phone");
    refill["keyPackagesNo"] = 2.into();
    app.call("bob", "Encryption/PublishKeys", refill).await;
    let (mut keys, parts) = (app.call("bob", "Encryption/GetKeys", json!({})).await, app.parts("bob").await);
    assert_eq!(keys.as_object_mut().unwrap().remove("keyPackages"), Some(json!(1)));
    app.cluster.run(&["admin", "backup", "create", place], b"").well();
    drop(app);
    let app = App::new(Processes::with(&["--brokers", "1", "--shards", "2"]));
    app.cluster.run(&["admin", "restore", place], b"").well();
    until("the policy", async || app.welcome().await.encryption() == EncryptionMode::Allow).await;
    assert_eq!((app.call("bob", "Encryption/GetKeys", json!({})).await, app.parts("bob").await), (keys, parts));
    assert_eq!(app.claim("tea", "restored", &["bob/phone"]).await, [coded("last")]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn keys_follow_their_devices_and_survive_a_restore() {
    let app = App::new(Processes::with(&["--brokers", "1", "--shards", "4"]));
    let refusal = async || app.try_call("ann", "Encryption/PublishKeys", publication(1, "ann")).await.unwrap_err();
    until("an app without a policy stores no keys", async || refusal().await == "ENCRYPTION_FORBIDDEN").await;
    assert_eq!(app.welcome().await.encryption(), EncryptionMode::Unspecified);
    let mut older = Device::connect(app.cluster.quic("gateway-1"), &app.cluster.tls, "older").await;
    older.greet(app.cluster.token("older", "phone"), 1).await.unwrap();
    app.allow().await;
    assert_eq!(older.fatal().await, "UNAVAILABLE", "a connection that is older than the policy ends");
    app.call("admin", "Admin/Retention", json!({ "retentionMs": 86_400_000 })).await;
    until("the retention", async || app.welcome().await.retention_ms == 86_400_000).await;
    every_end_of_a_device_reaches_its_encrypted_conversations(&app).await;
    packages_are_claimed_once_and_only_of_participants(&app).await;
    the_archive_is_private_and_ends_with_its_user_key(&app).await;
    an_import_keeps_a_conversation_encrypted(&app).await;
    copies_reach_only_those_who_may_read_their_events(&app).await;
    a_token_alone_cannot_replace_the_secrets_for_recovery(&app).await;
    a_restore_brings_back_all_but_single_use_packages(app).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_removed_device_is_reported_although_both_leaders_are_killed() {
    let app = App::new(Processes::up(1, 2));
    app.allow().await;
    // Each of the two shards has half of the slots.
    let in_shard = |shard: u16, prefix: &str| {
        (0..1_000).map(|n| format!("{prefix}-{n}")).find(|id| 1 + Slot::of(APP, id).0 / (SLOTS / 2) == shard).unwrap()
    };
    let (user, id) = (in_shard(1, "bob"), in_shard(2, "tea"));
    app.create(&id, &[&user]).await;
    for (shard, broker) in [("1", "broker-1"), ("2", "broker-2")] {
        let transfer = || (app.cluster.run(&["admin", "transfer-leader", shard, broker], b"").code == 0).then_some(());
        eventually("the shard has its leader", transfer);
    }
    let device = format!("{user}/phone");
    app.changes(&id, app.publish(&device), &[&device]).await;
    let before = app.listed(&id).await.0;
    let [of_user, of_group] = ["broker-1", "broker-2"].map(|name| Pid::from_raw(app.cluster.pid(name) as i32).unwrap());
    // Nobody leads the conversation's shard for a lease of 1 s, so the change cannot reach it before the second kill.
    kill_process(of_group, Signal::KILL).unwrap();
    app.call(&user, "Users/RemoveDevice", json!({ "device": "phone" })).await;
    kill_process(of_user, Signal::KILL).unwrap();
    wait_until("broker-2 is back", || app.cluster.run(&["cluster", "start", "broker-2"], b"").code == 0);
    let listed = async || app.try_call("ann", "Encryption/ListGroupKeys", json!({ "conversation": id })).await;
    until("the change", async || listed().await.is_ok_and(|listed| number(&listed["changes"]) > before)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "a measurement: make encryption-test"]
async fn the_keys_of_an_encrypted_group_of_500_are_listed_and_claimed() {
    let app = App::new(Processes::up(1, 16));
    app.allow().await;
    let users: Vec<String> = (1..500).map(|n| format!("user-{n}")).collect();
    let devices: Vec<String> =
        users.iter().map(String::as_str).chain(["ann"]).map(|it| format!("{it}/phone")).collect();
    stream::iter(&devices).for_each_concurrent(16, |device| app.publish(device)).await;
    app.create("all", &Vec::from_iter(users.iter().map(String::as_str))).await;
    for round in ["first", "second", "third"] {
        let began = Instant::now();
        assert_eq!(app.listed("all").await.1.len(), 500);
        let listed = began.elapsed();
        assert_eq!(app.claim("all", round, &Vec::from_iter(devices.iter().map(String::as_str))).await.len(), 500);
        println!("{round}: ListGroupKeys {listed:?}, ClaimKeyPackages {:?}", began.elapsed() - listed);
    }
    let (before, request) = (app.listed("all").await.0, json!({ "conversation": "all" }));
    let began = Instant::now();
    app.call("user-1", "Users/RemoveDevice", json!({ "device": "phone" })).await;
    let listed = async || app.call("ann", "Encryption/ListGroupKeys", request.clone()).await;
    until("the change", async || number(&listed().await["changes"]) > before).await;
    println!("a removed device is reported within {:?}", began.elapsed());
}
