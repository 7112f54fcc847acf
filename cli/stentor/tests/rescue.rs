//! Destroys brokers under load, and rescues the cluster with the runbook's commands. Devices continue, no seq is assigned
//! twice, only announced changes are lost, and the old directories are fenced.

mod promoted;
mod regions;

use std::{
    collections::BTreeMap,
    fs,
    process::{Child, Stdio},
    sync::{Arc, Mutex},
    time::Duration,
};

use serde_json::{Value, json};
use stentor_client::{Client, ClientError, ConversationId, Create, Incoming, Message, UserId};
use stentor_engine::placement::{SlotMap, plan};
use stentor_proto::ids::{PlacementVersion, ReplicaId, Seq};
use tokio::task::JoinSet;

use crate::{
    api::ways::{self, Way},
    support::{
        DEADLINE, eventually,
        processes::{APP, Processes},
        stentor, wait_until,
    },
};

const SHARDS: u32 = 3;
const UNDER_REPLICATED: &str = "stentor_broker_under_replicated_shards";

fn shard_of(conversation: &str) -> u64 {
    let shards = plan(&[ReplicaId::from_u64(1 << 32 | 1)], SHARDS, 1).unwrap();
    SlotMap::new(PlacementVersion(1), &shards).unwrap().shard_of_id(APP, conversation).unwrap().0.into()
}

/// What the devices have seen, by conversation and seq.
#[derive(Default)]
struct Seen {
    /// Each acknowledged message with its stamp.
    acknowledged: BTreeMap<(String, u64), (String, u64)>,
    /// What each reading device has received.
    received: BTreeMap<&'static str, BTreeMap<(String, u64), String>>,
    faults: Vec<String>,
}

/// Devices that stay connected throughout: ann sends to one conversation of each shard, and bob's devices read.
struct Load {
    ann: Arc<Client>,
    conversations: Vec<String>,
    seen: Arc<Mutex<Seen>>,
    tasks: JoinSet<()>,
}

impl Load {
    async fn start(cluster: &Processes) -> Self {
        let ann = Arc::new(cluster.client("ann", "phone").connect().await.unwrap());
        let of_shard = |shard| (0..).map(|n| format!("talk-{n}")).find(|id| shard_of(id) == shard).unwrap();
        let conversations = (1..=u64::from(SHARDS)).map(of_shard).collect();
        let mut load = Self { ann, conversations, seen: Arc::default(), tasks: JoinSet::new() };
        let draining = load.ann.clone();
        load.tasks.spawn(async move { while draining.next().await.is_some() {} });
        for id in load.conversations.clone() {
            load.create(&id).await;
            let (ann, seen) = (load.ann.clone(), load.seen.clone());
            load.tasks.spawn(async move {
                for n in 0..u32::MAX {
                    send(&ann, &seen, &id, format!("message {n}")).await;
                    tokio::time::sleep(Duration::from_millis(20)).await;
                }
            });
        }
        load.read(cluster, "desk").await;
        load.continues();
        load
    }

    async fn create(&self, id: &str) {
        let create = Create::group([UserId::new("bob").unwrap()]).id(ConversationId::new(id).unwrap());
        self.ann.create_conversation(create).await.unwrap();
    }

    async fn read(&mut self, cluster: &Processes, device: &'static str) {
        let (bob, seen) = (cluster.client("bob", device).follow_all().connect().await.unwrap(), self.seen.clone());
        seen.lock().unwrap().received.entry(device).or_default();
        self.tasks.spawn(async move {
            while let Some(incoming) = bob.next().await {
                let Incoming::Event { conversation, event } = incoming else { continue };
                bob.delivered(&conversation, event.seq);
                let (at, body) =
                    ((conversation.as_str().to_owned(), event.seq.0), String::from_utf8_lossy(&event.body));
                seen.lock().unwrap().received.entry(device).or_default().insert(at, body.into_owned());
            }
            seen.lock().unwrap().faults.push(format!("{device} has ended: {:?}", bob.ended()));
        });
    }

    fn until<T>(&self, what: &str, condition: impl Fn(&Seen) -> Option<T>) -> T {
        eventually(what, || {
            let seen = self.seen.lock().unwrap();
            assert!(seen.faults.is_empty(), "{:?}", seen.faults);
            condition(&seen)
        })
    }

    fn is_received(&self, id: &str, seq: u64) {
        let at = (id.to_owned(), seq);
        self.until(&format!("all devices receive {at:?}"), |seen| {
            let body = &seen.acknowledged[&at].0;
            seen.received.values().all(|received| received.get(&at) == Some(body)).then_some(())
        });
    }

    /// Waits until further messages of each conversation are acknowledged and received.
    fn continues(&self) {
        let seqs = |seen: &Seen, id: &str| -> Vec<u64> {
            seen.acknowledged.keys().filter(|(of, _)| of == id).map(|(_, seq)| *seq).collect()
        };
        for id in &self.conversations {
            let before = seqs(&self.seen.lock().unwrap(), id).len();
            let seq = self.until(&format!("{id} continues"), |seen| seqs(seen, id).get(before + 3).copied());
            self.is_received(id, seq);
        }
    }

    /// Stops, and checks that each acknowledged message is kept or was announced as lost. Returns the number of lost ones.
    async fn check(mut self, cluster: &Processes, rescue: &Value) -> usize {
        self.tasks.shutdown().await;
        let (seen, mut kept) = (std::mem::take(&mut *self.seen.lock().unwrap()), BTreeMap::new());
        for id in &self.conversations {
            let history = cluster.run(&["history", id, "--kind", "message", "--user", "bob", "--json"], b"").well();
            let event = |row: &Value| Some(((id.clone(), row["seq"].as_u64()?), row["body"].as_str()?.to_owned()));
            kept.extend(history.rows().iter().filter_map(event));
        }
        for (at, body) in seen.received.values().flatten() {
            assert!(kept.get(at).is_none_or(|kept| kept == body), "{at:?} was assigned twice");
        }
        let mut lost = 0;
        for (at, (body, stamp_ms)) in &seen.acknowledged {
            if let Some(kept) = kept.get(at) {
                assert_eq!(kept, body, "{at:?} was assigned twice");
                continue;
            }
            let announced = rescue["shards"].as_array().unwrap().iter().find(|it| it["shard"] == shard_of(&at.0));
            let since_ms = announced.and_then(|it| it["complete_until_ms"].as_u64());
            assert!(since_ms.is_some_and(|ms| ms > 0 && ms <= *stamp_ms), "{at:?} of {stamp_ms} is lost: {rescue}");
            lost += 1;
        }
        lost
    }
}

async fn send(ann: &Client, seen: &Mutex<Seen>, id: &str, body: String) -> Option<u64> {
    let sent = ann.send(&ConversationId::new(id).unwrap(), Message::text(body.clone())).await;
    let mut seen = seen.lock().unwrap();
    match &sent {
        Ok(sent) => {
            if let Some(first) = seen.acknowledged.insert((id.to_owned(), sent.seq.0), (body, sent.stamp_ms.0)) {
                seen.faults.push(format!("seq {} of {id} was assigned to {first:?} before", sent.seq));
            }
        }
        // It was under way when its shard was lost.
        Err(ClientError::Unknown(_)) => {}
        Err(error) => seen.faults.push(format!("{id}: {error}")),
    }
    sent.ok().map(|sent| sent.seq.0)
}

/// Kills brokers, and moves their directories away.
fn destroy(cluster: &Processes, brokers: &[&str]) {
    for broker in brokers {
        cluster.run(&["cluster", "kill", broker], b"").well();
        fs::rename(cluster.dir.join(broker), cluster.dir.join(format!("{broker}.lost"))).unwrap();
    }
}

/// Starts a broker without waiting until it is ready.
fn start(cluster: &Processes, broker: &str) -> Child {
    let mut command = stentor(&["cluster", "start", broker, "--dir", cluster.dir.to_str().unwrap()]);
    command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap()
}

fn abandon(mut starting: Child) {
    let _ = starting.kill();
    starting.wait().unwrap();
}

/// The plan, as soon as it names these brokers.
fn planned(cluster: &Processes, lost: &[&str]) -> Value {
    eventually("a rescue is planned", || {
        let plan = cluster.run(&["admin", "rescue", "--dry-run", "--json"], b"").rows().pop();
        plan.filter(|plan| plan["lost"] == json!(lost))
    })
}

fn rescue(cluster: &Processes, lost: &[&str], more: &[&str]) -> Value {
    let lost = lost.join(",");
    let args = [&["admin", "rescue", "--confirm-lost", &lost, "--json"], more].concat();
    cluster.run(&args, b"").well().rows().remove(0)
}

fn refusal(cluster: &Processes, lost: &str) -> Value {
    cluster.run(&["admin", "rescue", "--confirm-lost", lost, "--json"], b"").error()["reason"].clone()
}

fn finding(cluster: &Processes, check: &str) -> Value {
    cluster.run(&["doctor", "--json"], b"").rows().into_iter().find(|it| it["check"] == check).unwrap()
}

/// Starts the old directories together, which have a majority of their own.
fn old_directories_are_fenced(cluster: &Processes, brokers: &[&str]) {
    for broker in brokers {
        fs::rename(cluster.dir.join(format!("{broker}.lost")), cluster.dir.join(broker)).unwrap();
    }
    let starting: Vec<Child> = brokers.iter().map(|broker| start(cluster, broker)).collect();
    for (broker, mut starting) in brokers.iter().zip(starting) {
        assert!(!starting.wait().unwrap().success(), "{broker} has become ready");
        let log = fs::read_to_string(cluster.dir.join(format!("logs/{broker}.log"))).unwrap();
        assert!(log.contains("FENCED"), "{log}");
        fs::remove_dir_all(cluster.dir.join(broker)).unwrap();
    }
}

fn is_fully_replicated(cluster: &Processes) {
    cluster.run(&["cluster", "up"], b"").well();
    wait_until("all replicas are back", || finding(cluster, "replicas")["state"] == "ok");
    cluster.run(&["admin", "rebalance"], b"").well();
}

fn is_found(cluster: &Processes, word: &str) -> bool {
    cluster.run(&["search", word, "--user", "bob", "--json"], b"").stdout.contains(word)
}

fn five_brokers() -> Processes {
    Processes::with(&["--brokers", "5", "--gateways", "1", "--shards", &SHARDS.to_string()])
}

/// The voters of shard 1.
fn voters(cluster: &Processes) -> Vec<String> {
    let placement = cluster.run(&["admin", "placement", "--json"], b"").well().rows().remove(0);
    serde_json::from_value(placement["shards"][1]["voters"].clone()).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn two_of_three_brokers_are_lost_with_messages_that_the_survivor_lacks() {
    const LOST: &[&str] = &["broker-2", "broker-3"];
    let cluster = Processes::up(1, SHARDS);
    let mut load = Load::start(&cluster).await;
    let talk = load.conversations[0].clone();
    let seq = send(&load.ann, &load.seen, &talk, "original".into()).await.unwrap();
    wait_until("the message is indexed", || is_found(&cluster, "original"));
    assert_eq!(refusal(&cluster, "broker-2"), "BROKER_IN_USE");
    // From here on everything is lost: messages, an edit, a conversation, a session, cursors and a change of the meta shard.
    cluster.run(&["cluster", "kill", "broker-1"], b"").well();
    load.continues();
    load.create("late").await;
    load.read(&cluster, "tablet").await;
    let lost_seq = send(&load.ann, &load.seen, "late", "lost".into()).await.unwrap();
    load.is_received("late", lost_seq);
    cluster.run(&["admin", "rotate-gossip-key"], b"").well();
    load.continues();
    cluster.run(&["message", "edit", &talk, &seq.to_string(), "edited", "--user", "ann"], b"").well();
    wait_until("the edit is indexed", || is_found(&cluster, "edited"));
    destroy(&cluster, LOST);

    let survivor = start(&cluster, "broker-1");
    let plan = planned(&cluster, LOST);
    assert!(finding(&cluster, "majority")["remedy"].as_str().unwrap().contains("stentor admin rescue"));
    let unconfirmed = cluster.run(&["admin", "rescue"], b"");
    assert!(
        unconfirmed.code == 1 && unconfirmed.stderr.contains("--confirm-lost broker-2,broker-3"),
        "{}",
        unconfirmed.stderr
    );
    assert_eq!(refusal(&cluster, "broker-2"), "MALFORMED");
    assert_eq!(refusal(&cluster, "broker-1,broker-2,broker-3"), "BROKER_IN_USE");
    assert!(!cluster.dir.join("broker-1/fenced").exists() && !cluster.is_ready("broker-1"));
    assert_eq!(rescue(&cluster, LOST, &[])["shards"].as_array().unwrap().len(), SHARDS as usize + 1);
    abandon(survivor);
    assert_eq!(rescue(&cluster, LOST, &[])["rescued"], false, "a repeat has nothing to do");
    load.continues();
    cluster.until("broker-1", UNDER_REPLICATED, |shards| shards == f64::from(SHARDS + 1)).await;
    load.create("late").await;
    let mut again = None;
    while again.is_none() {
        again = send(&load.ann, &load.seen, "late", "again".into()).await;
    }
    load.is_received("late", again.unwrap());

    old_directories_are_fenced(&cluster, LOST);
    is_fully_replicated(&cluster);
    wait_until("search has undone the lost edit", || is_found(&cluster, "original"));
    // The new replicas have the data, the votes and the floor.
    cluster.run(&["cluster", "stop", "broker-1"], b"").well();
    load.continues();
    cluster.run(&["cluster", "start", "broker-1"], b"").well();
    load.conversations.push("late".into());
    assert!(load.check(&cluster, &plan).await > 0, "the test has lost nothing");
    cluster.run(&["admin", "verify"], b"").well();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_device_with_a_lost_message_resumes_before_the_conversation_has_a_new_one() {
    const LOST: &[&str] = &["broker-2", "broker-3"];
    let cluster = Processes::up(1, SHARDS);
    // A cursor move is a command too, so it has a conversation of its own.
    for id in ["quiet", "unread"] {
        cluster.run_line(&format!("conversation create --id {id} --kind group --user ann --participant bob")).well();
    }
    wait_until("all brokers have it", || cluster.run_line("admin verify").code == 0);
    cluster.node("kill", "broker-1");
    let say = |id: &str, text: &str| {
        cluster.run_line(&format!("send {id} {text} --user ann --json")).well().rows()[0]["seq"].as_u64().unwrap()
    };
    let (lost, unread) = (say("quiet", "lost"), say("unread", "lost"));
    destroy(&cluster, LOST);
    let survivor = start(&cluster, "broker-1");
    planned(&cluster, LOST);
    rescue(&cluster, LOST, &[]);
    abandon(survivor);

    let bob = Way::Http(cluster.channel("gateway-1"), cluster.token("bob", "backend"));
    let read = |seq: u64| json!([{ "conversation": "unread", "seq": seq.to_string() }]);
    let moved = ways::until(&bob, "Users/MoveCursors", json!({ "read": read(unread) }), Result::is_ok).await.unwrap();
    assert_eq!(moved["read"], read(unread - 1), "{moved}");

    let quiet = ConversationId::new("quiet").unwrap();
    for (device, cursor, is_followed) in [("stray", 1 << 52, false), ("desk", lost, true)] {
        let bob = cluster
            .client("bob", device)
            .subscribe(&quiet, stentor_client::From::Seq(Seq(cursor)))
            .connect()
            .await
            .unwrap();
        loop {
            match tokio::time::timeout(DEADLINE, bob.next()).await.unwrap().unwrap() {
                Incoming::State { .. } => assert!(say("quiet", "new") > lost),
                Incoming::Event { event, .. } => break assert!(is_followed && event.body == "new", "{event:?}"),
                ended @ Incoming::Ended { .. } => break assert!(!is_followed, "{ended:?}"),
                _ => {}
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn two_of_five_brokers_are_lost_and_one_is_replaced_before_the_rescue() {
    let cluster = five_brokers();
    let load = Load::start(&cluster).await;
    let voters = voters(&cluster);
    let lost = [voters[0].as_str(), voters[1].as_str()];
    destroy(&cluster, &lost);
    // As Kubernetes does: the meta shard has its majority, and lets the empty directory join.
    let replacement = start(&cluster, lost[0]);
    eventually("it has joined", || {
        let status = cluster.run(&["admin", "status", "--json"], b"").rows().pop()?;
        let is_up = status["nodes"].as_array()?.iter().any(|node| node["name"] == lost[0] && node["state"] == "up");
        is_up.then_some(())
    });
    let plan = planned(&cluster, &lost);
    assert!(!cluster.is_ready(lost[0]));
    let shards = plan["shards"].as_array().unwrap();
    assert_eq!((&shards[0]["shard"], &shards[0]["survivor"]), (&json!(1), &json!(voters[2])), "{plan}");
    assert!(shards.len() < SHARDS as usize, "some shard has kept its majority: {plan}");
    let backups = tempfile::tempdir().unwrap();
    let back_up = ["admin", "backup", "create", backups.path().to_str().unwrap(), "--partial", "--json"];
    let without_majority: Vec<_> = shards.iter().map(|it| &it["shard"]).collect();
    eventually("exactly the other shards are backed up", || {
        cluster.run(&back_up, b"").rows().pop().filter(|made| made["missing_shards"] == json!(without_majority))
    });
    assert_eq!(rescue(&cluster, &lost, &[])["rescued"], true);
    abandon(replacement);
    load.continues();
    old_directories_are_fenced(&cluster, &lost[1..]);
    is_fully_replicated(&cluster);
    load.continues();
    load.check(&cluster, &plan).await;
    cluster.run(&["admin", "verify"], b"").well();
}

#[test]
fn a_shard_without_a_survivor_starts_empty_only_when_that_is_confirmed() {
    let cluster = five_brokers();
    let id = (0..).map(|n| format!("talk-{n}")).find(|id| shard_of(id) == 1).unwrap();
    // This user's shard survives.
    let user = (0..).map(|n| format!("user-{n}")).find(|id| shard_of(id) == 2).unwrap();
    let is_listed = || cluster.run(&["conversation", "list", "--user", &user], b"").stdout.contains(&id);
    cluster.run(&["conversation", "create", "--id", &id, "--kind", "group", "--participant", &user], b"").well();
    wait_until("the conversation is listed", is_listed);
    cluster.run(&["send", &id, "backed up"], b"").well();
    let backups = tempfile::tempdir().unwrap();
    let place = backups.path().to_str().unwrap();
    let back_up = || cluster.run(&["admin", "backup", "create", place, "--keep", "1", "--json"], b"").well().rows();
    let backup = back_up()[0]["backup"].as_str().unwrap().to_owned();
    let voters = voters(&cluster);
    let lost: Vec<&str> = voters.iter().map(String::as_str).collect();
    destroy(&cluster, &lost);
    let plan = planned(&cluster, &lost);
    assert!(plan["shards"][0]["survivor"].is_string() && plan["shards"][1]["survivor"].is_null(), "{plan}");
    assert_eq!(refusal(&cluster, &lost.join(",")), "TOO_FEW_BROKERS");
    let done = rescue(&cluster, &lost, &["--confirm-empty-shards"]);
    // Before the restore, which raises the floor too.
    let later = (0..).map(|n| format!("later-{n}")).find(|id| shard_of(id) == 1).unwrap();
    cluster.run(&["conversation", "create", "--id", &later, "--kind", "group"], b"").well();
    let sent = cluster.run(&["send", &later, "again", "--json"], b"").well().rows().remove(0);
    assert!(sent["seq"].as_u64() > done["shards"][1]["seq_floor"].as_u64(), "{sent} {done}");
    back_up();
    assert_eq!(cluster.run(&["admin", "restore", place, "--merge"], b"").code, 2, "the newest backup is no default");
    cluster.run(&["admin", "restore", place, "--backup", &backup, "--merge"], b"").well();
    assert!(cluster.run(&["history", &id], b"").well().stdout.contains("backed up"));
    wait_until("the conversation is listed again", is_listed);
    is_fully_replicated(&cluster);
    cluster.run(&["admin", "verify"], b"").well();
}
