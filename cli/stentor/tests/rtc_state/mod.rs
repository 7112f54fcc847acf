//! The state of voice and video calls on real processes: races, timers, and the loss of access.

mod access;
mod faults;

use std::time::{Duration, Instant};

use futures_util::future::join_all;
use serde_json::{Value, json};
use stentor_transport::grpc::Channel;

use crate::{
    api::ways::{Answer, Way},
    support::{DEADLINE, list, number, processes::Processes, refused},
};

const USERS: [&str; 6] = ["ann", "bob", "cat", "dan", "eve", "fay"];

/// The users in the call of a response.
fn users(response: &Value) -> Vec<&str> {
    list(&response["call"]["devices"]).iter().map(|device| device["user"].as_str().unwrap()).collect()
}

/// A call event in words, such as `LEFT TIMEOUT`.
fn step(event: &Value) -> String {
    let word = |field: &str, prefix: &str| event["call"][field].as_str()?.strip_prefix(prefix);
    [word("step", "CALL_STEP_"), word("reason", "CALL_REASON_")].into_iter().flatten().collect::<Vec<_>>().join(" ")
}

/// A token at one node, in one conversation.
struct Phone {
    way: Way,
    conversation: String,
}

impl Phone {
    /// Retries while the cluster starts, elects a leader or learns of an app.
    async fn call(&self, method: &str, mut request: Value) -> Answer {
        if method.starts_with("Calls/") || method.starts_with("Conversations/") || method.starts_with("Messages/") {
            request["conversation"] = json!(self.conversation);
        }
        let is_transient = |reason: &String| ["UNAVAILABLE", "OUTCOME_UNKNOWN", "UNAUTHENTICATED"].contains(&&**reason);
        let deadline = Instant::now() + DEADLINE;
        loop {
            let answer = Box::pin(self.way.call(method, &request)).await;
            if !answer.as_ref().is_err_and(is_transient) || Instant::now() > deadline {
                return answer;
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }

    async fn ok(&self, method: &str, request: Value) -> Value {
        let answer = self.call(method, request).await;
        answer.unwrap_or_else(|reason| panic!("{method} in {}: {reason}", self.conversation))
    }

    /// Creates the conversation as a group of all users.
    async fn create(&self) {
        let create = json!({ "kind": "CONVERSATION_KIND_GROUP", "participants": USERS[1..], "clientId": "create" });
        self.ok("Conversations/Create", create).await;
    }

    /// Starts a call that rings for longer than any test, and returns a request that names it.
    async fn start(&self) -> Value {
        let started = self.ok("Calls/Start", json!({ "ringMs": 120_000 })).await;
        json!({ "call": started["call"]["call"] })
    }

    async fn get(&self) -> Value {
        self.ok("Calls/Get", json!({})).await
    }

    async fn events(&self) -> Vec<Value> {
        let page = self.ok("Messages/History", json!({ "linearizable": true })).await;
        list(&page["events"]).iter().filter(|event| event["relation"] == "RELATION_CALL").cloned().collect()
    }

    /// Waits for as many call events as there are steps, and compares them.
    async fn sees(&self, steps: &[&str]) -> Vec<Value> {
        let deadline = Instant::now() + DEADLINE;
        loop {
            let events = self.events().await;
            if events.len() >= steps.len() || Instant::now() > deadline {
                assert_eq!(events.iter().map(step).collect::<Vec<_>>(), steps, "in {}", self.conversation);
                return events;
            }
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    }
}

struct World {
    cluster: Processes,
    gateways: Vec<Channel>,
}

impl World {
    fn new(brokers: &str, gateways: usize) -> Self {
        let cluster = Processes::with(&["--brokers", brokers, "--gateways", &gateways.to_string(), "--shards", "1"]);
        let channel = |n| cluster.channel(&format!("gateway-{n}"));
        let gateways = (1..=gateways).map(channel).collect();
        Self { cluster, gateways }
    }

    fn at(&self, gateway: usize, token: String, conversation: &str) -> Phone {
        let way = Way::Http(self.gateways[gateway % self.gateways.len()].clone(), token);
        Phone { way, conversation: conversation.into() }
    }

    /// The phones of all users, at the gateways in turn.
    fn phones(&self, conversation: &str) -> [Phone; 6] {
        std::array::from_fn(|n| self.at(n, self.cluster.token(USERS[n], "phone"), conversation))
    }

    async fn group(&self, conversation: &str) -> [Phone; 6] {
        let phones = self.phones(conversation);
        phones[0].create().await;
        phones
    }

    /// Ann's direct conversation with a later one of the users: her phone and theirs.
    async fn direct(&self, other: &str) -> [Phone; 2] {
        let phone = |n, user: &str, id: &str| self.at(n, self.cluster.token(user, "phone"), id);
        let create = json!({ "kind": "CONVERSATION_KIND_DIRECT", "participants": [other] });
        let created = phone(0, "ann", "").ok("Conversations/Create", create).await;
        let id = created["conversation"].as_str().unwrap();
        [phone(0, "ann", id), phone(1, other, id)]
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn races_have_one_outcome_and_timers_and_lost_access_end_participation() {
    let world = World::new("1", 2);
    let races = async {
        Box::pin(simultaneous_starts_give_one_call(&world)).await;
        Box::pin(two_users_who_call_each_other_are_connected(&world)).await;
        Box::pin(the_first_device_to_answer_wins(&world)).await;
        Box::pin(late_requests_leave_the_next_call_alone(&world)).await;
        Box::pin(access::moderation_removes_a_user(&world)).await;
        Box::pin(access::another_app_reaches_nothing(&world)).await;
        Box::pin(access::a_block_ends_the_call(&world)).await;
        Box::pin(access::an_erased_starter_is_named_nowhere(&world)).await;
    };
    tokio::join!(
        Box::pin(races),
        Box::pin(an_unanswered_call_is_missed(&world)),
        Box::pin(a_crashed_device_leaves(&world)),
    );
}

async fn simultaneous_starts_give_one_call(world: &World) {
    let phones = world.group("race").await;
    let answers = join_all(phones.iter().map(|phone| phone.call("Calls/Start", json!({})))).await;
    let (joined, full): (Vec<_>, Vec<_>) = answers.into_iter().partition(Result::is_ok);
    assert_eq!(full, [refused("CALL_FULL"), refused("CALL_FULL")]);
    let events = phones[0].sees(&["STARTED", "JOINED", "JOINED", "JOINED"]).await;
    assert!(joined.iter().flatten().all(|joined| joined["call"]["call"] == events[0]["seq"]), "{joined:?}");

    // All hang up at once, and the call ends once.
    let call = json!({ "call": events[0]["seq"] });
    join_all(phones.iter().map(|phone| phone.ok("Calls/Leave", call.clone()))).await;
    let events = phones[0].events().await;
    assert_eq!(events.iter().map(step).filter(|step| step.starts_with("ENDED")).collect::<Vec<_>>(), ["ENDED HUNG_UP"]);
    assert_eq!(phones[0].get().await["call"], Value::Null);
}

async fn two_users_who_call_each_other_are_connected(world: &World) {
    let phones = world.direct("fay").await;
    join_all(phones.iter().map(|phone| phone.ok("Calls/Start", json!({})))).await;
    for phone in &phones {
        let state = &phone.get().await["call"];
        assert!(number(&state["answeredMs"]) > 0 && number(&state["ringsForMs"]) == 0, "{state}");
    }
    phones[0].sees(&["STARTED", "JOINED"]).await;
}

async fn the_first_device_to_answer_wins(world: &World) {
    let [ann, _] = world.direct("bob").await;
    let devices = [0, 1, 2].map(|n| world.at(n, world.cluster.token("bob", &format!("device-{n}")), &ann.conversation));
    let call = ann.start().await;
    let rings = async || {
        let responses = join_all(devices.iter().map(Phone::get)).await;
        responses.iter().filter(|response| number(&response["call"]["ringsForMs"]) > 0).count()
    };
    assert_eq!(rings().await, 3);
    let answers = join_all(devices.iter().map(|device| device.call("Calls/Join", call.clone()))).await;
    assert_eq!(answers.iter().filter(|answer| **answer == refused("CALL_ANSWERED")).count(), 2, "{answers:?}");
    assert_eq!(rings().await, 0);

    // A device that has lost the race can neither decline nor hang up for the winner.
    let [winner, loser] = [true, false].map(|won| &devices[answers.iter().position(|it| it.is_ok() == won).unwrap()]);
    for method in ["Calls/Decline", "Calls/Leave"] {
        assert_eq!(users(&loser.ok(method, call.clone()).await), ["ann", "bob"], "{method}");
    }
    winner.ok("Calls/Leave", call).await;
    let events = ann.sees(&["STARTED", "JOINED", "ENDED HUNG_UP"]).await;
    assert!(number(&events[2]["call"]["durationMs"]) > 0, "{}", events[2]);
}

async fn late_requests_leave_the_next_call_alone(world: &World) {
    let [ann, cat] = world.direct("cat").await;
    let keyed = json!({ "clientId": "once" });
    let first = ann.ok("Calls/Start", keyed.clone()).await;
    assert_eq!(ann.ok("Calls/Start", keyed.clone()).await["joinedSeq"], first["joinedSeq"]);
    let old = json!({ "call": first["call"]["call"] });
    ann.ok("Calls/Leave", old.clone()).await;
    assert_eq!(ann.call("Calls/Start", keyed.clone()).await, refused("CALL_ENDED"));

    ann.start().await;
    assert_eq!(ann.call("Calls/Start", keyed).await, refused("CALL_ENDED"));
    assert_eq!(cat.call("Calls/Join", old.clone()).await, refused("CALL_ENDED"));
    for (phone, method) in [(&cat, "Calls/Decline"), (&ann, "Calls/Leave"), (&cat, "Calls/End")] {
        phone.ok(method, old.clone()).await;
    }
    assert_eq!(users(&cat.get().await), ["ann"]);
    cat.sees(&["STARTED", "ENDED CANCELLED", "STARTED"]).await;
}

async fn an_unanswered_call_is_missed(world: &World) {
    let [ann, dan] = world.direct("dan").await;
    let started = ann.ok("Calls/Start", json!({ "ringMs": 2_000 })).await;
    let events = dan.sees(&["STARTED", "ENDED MISSED"]).await;
    assert!(number(&events[1]["timeMs"]) >= number(&events[0]["timeMs"]) + 2_000, "{events:?}");
    assert_eq!((&events[1]["subject"], number(&events[1]["call"]["durationMs"])), (&json!("ann"), 0));
    assert_eq!(dan.call("Calls/Join", json!({ "call": started["call"]["call"] })).await, refused("CALL_ENDED"));
}

async fn a_crashed_device_leaves(world: &World) {
    let [ann, bob, ..] = world.group("crash").await;
    let call = ann.start().await["call"].clone();
    let joined = bob.ok("Calls/Join", json!({ "call": call, "leaseMs": 3_000 })).await;
    let events = ann.sees(&["STARTED", "JOINED", "LEFT TIMEOUT"]).await;
    assert!(number(&events[2]["timeMs"]) >= number(&events[1]["timeMs"]) + 3_000, "{events:?}");
    let earlier = json!({ "call": call, "joinedSeq": joined["joinedSeq"] });
    assert_eq!(bob.call("Calls/Renew", earlier.clone()).await, refused("NOT_IN_CALL"));

    // The device returns, and a delayed request of its earlier stay does not remove it.
    bob.ok("Calls/Join", json!({ "call": call })).await;
    assert_eq!(users(&bob.ok("Calls/Leave", earlier).await), ["ann", "bob"]);
}
