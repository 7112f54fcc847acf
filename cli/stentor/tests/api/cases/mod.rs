//! The table of API cases: an RPC, its request, and the response expected over every transport that offers it.

mod access;
mod backends;
mod basics;
mod bot_inbox;
mod bot_tokens;
mod cards;
mod clearing;
mod commits;
mod contacts;
mod creating;
mod cursors;
mod deletions;
mod details;
mod edits;
mod entities;
mod files;
mod history;
mod keys;
mod messages;
mod mini_apps;
mod moderation;
mod numbers;
mod own;
mod payments;
mod people;
mod pins;
mod polls;
mod presence;
mod reaction_lists;
mod reactions;
mod reading;
mod reports;
mod retries;
mod roles;
mod rtc;
mod search;
mod spaces;
mod strangers;
mod texts;
mod threads;
mod words;

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use futures_util::future::join_all;
use serde_json::{Value, json};
use stentor_client::Client;
use stentor_transport::grpc;

use super::{
    frames::Frames,
    presence::nodes_know,
    ways::{Answer, Way, health, pool},
};
use crate::support::{
    DEADLINE,
    device::{Device, resume},
    processes::{APP, Processes},
};

/// How long an eventual case, or a call that finds no leader, is retried.
const RETRY_TIMEOUT: Duration = Duration::from_secs(15);
/// A busy machine may lose a leader for a moment. More `UNAVAILABLE` cases than this in one run are a fault.
const MAX_UNAVAILABLE: usize = 3;

/// What a call must be answered.
#[derive(Clone)]
enum Told {
    /// At least these fields, those with `null` left out; lists have so many entries.
    Fields(Value),
    /// The same, once another shard or node has received a change. Until then the call must succeed with other fields.
    Eventually(Value),
    /// This reason.
    Refused(&'static str),
}

/// A call of ann, its request and what must come of it. `bob:` or `admin:` before the call makes it another's, by one way
/// for all: what others do. `$c` in a request or an answer is a name of the way's own.
type Case = (&'static str, Value, Told);

/// In order, later cases build on earlier ones of their group. Conversations are named `$c-<topic>`, so that no group
/// disturbs another one; `$c` alone belongs to the basics.
fn groups(is_sdk: bool) -> Vec<Vec<Case>> {
    let mut groups = vec![[basics::of_a_conversation(), basics::of_later_events()].concat()];
    for topic in [
        creating::groups(),
        roles::groups(),
        strangers::groups(),
        messages::groups(),
        texts::groups(),
        history::groups(),
        reactions::groups(),
        reaction_lists::groups(),
        edits::groups(),
        deletions::groups(),
        clearing::groups(),
        pins::groups(),
        moderation::groups(),
        mini_apps::groups(),
        polls::groups(),
        cards::groups(),
        details::groups(),
        people::groups(),
        access::groups(),
        entities::groups(),
        reading::groups(),
        search::groups(),
        spaces::groups(),
        threads::groups(),
        backends::groups(),
        files::groups(),
        keys::groups(),
        reports::groups(),
        bot_inbox::groups(),
        bot_tokens::groups(),
        payments::groups(),
        rtc::groups(),
        commits::groups(),
    ] {
        groups.extend(topic);
    }
    if !is_sdk {
        // The SDK counts its sends and chooses client ids by itself.
        groups.extend(numbers::groups());
        groups.extend(retries::groups());
    }
    groups
}

/// What concerns ann herself, and not only her conversations: one way after the other.
fn of_ann() -> Vec<Vec<Case>> {
    let own = vec![own::of_a_user(), contacts::of_a_user(), people::of_a_user(), basics::of_presence()];
    [own, cursors::groups(), presence::groups(), vec![clearing::inbox()]].concat()
}

/// Puts the way's own conversation in.
fn of(way: &str, value: &Value) -> Value {
    serde_json::from_str(&value.to_string().replace("$c", &format!("of-{way}"))).unwrap()
}

/// Whether `value` has everything of `wanted`.
fn has(value: &Value, wanted: &Value) -> bool {
    match (value, wanted) {
        (Value::Object(value), Value::Object(wanted)) => {
            wanted.iter().all(|(key, wanted)| has(value.get(key).unwrap_or(&Value::Null), wanted))
        }
        (Value::Array(value), Value::Array(wanted)) => {
            value.len() == wanted.len() && value.iter().zip(wanted).all(|(value, wanted)| has(value, wanted))
        }
        _ => value == wanted,
    }
}

/// What is wrong with an answer.
fn wrong(name: &str, (call, request, told): &Case, answer: &Answer) -> Option<String> {
    let wanted = match (answer, told) {
        (Ok(answer), Told::Fields(wanted) | Told::Eventually(wanted)) if has(answer, &of(name, wanted)) => return None,
        (Err(reason), Told::Refused(wanted)) if reason == wanted => return None,
        (_, Told::Fields(wanted) | Told::Eventually(wanted)) => wanted.to_string(),
        (_, Told::Refused(wanted)) => (*wanted).to_owned(),
    };
    // Some texts are as long as texts may be.
    let [request, answer] = [request.to_string(), format!("{answer:?}")];
    Some(format!("{call} {request:.500} by {name}: {answer:.2000} instead of {wanted:.500}"))
}

/// Gives a device's send the next number of its conversation, unless the case has one.
fn numbered(mut send: Value, last: &mut BTreeMap<String, u64>) -> Value {
    if send["sendNo"].is_null() {
        let last = last.entry(send["conversation"].to_string()).or_default();
        *last += 1;
        send["sendNo"] = json!(*last);
    }
    send
}

/// Others, by what stands before their calls. The first one is ann herself, for what a way does not have.
type Others = [(&'static str, Way); 3];

/// All cases by one way.
async fn run(name: &str, way: &Way, others: &Others, groups: Vec<Vec<Case>>) -> Vec<String> {
    let (mut all_wrong, mut unavailable, mut last) = (Vec::new(), Vec::new(), BTreeMap::new());
    for case in groups.iter().flatten() {
        let (call, request) = (case.0, of(name, &case.1));
        let by_another = others.iter().find_map(|(who, other)| Some((other, call.strip_prefix(who)?, request.clone())));
        let (caller, call, request) = match by_another {
            Some(other) => other,
            None if !way.has(call, &request) => (&others[0].1, call, request),
            None if call == "Messages/Send" => (way, call, numbered(request, &mut last)),
            None => (way, call, request),
        };
        let (deadline, mut was_unavailable) = (Instant::now() + RETRY_TIMEOUT, false);
        for attempt in 0..u32::MAX {
            let answer = caller.call(call, &request).await;
            let is_unavailable = answer.as_ref().is_err_and(|reason| reason == "UNAVAILABLE");
            was_unavailable |= is_unavailable;
            let may_pass = is_unavailable || answer.is_ok() && matches!(case.2, Told::Eventually(_));
            let found = wrong(name, case, &answer);
            if found.is_none() || !may_pass || Instant::now() > deadline {
                all_wrong.extend(found);
                break;
            }
            // Eight callers that poll without backoff take the CPU from the search index, whose priority is low.
            tokio::time::sleep(Duration::from_millis(20 << attempt.min(6))).await;
        }
        unavailable.extend(was_unavailable.then_some(call));
    }
    if unavailable.len() > MAX_UNAVAILABLE {
        all_wrong.push(format!("UNAVAILABLE by {name}: {unavailable:?}"));
    }
    all_wrong
}

/// All conversations of a user.
async fn all(way: &Way) -> Vec<Value> {
    let (mut all, mut after) = (Vec::new(), json!(""));
    loop {
        let mut page = way.call("Conversations/List", &json!({ "after": after })).await.unwrap();
        all.extend(page["conversations"].as_array().cloned().unwrap_or_default());
        after = page["next"].take();
        if after.is_null() {
            return all;
        }
    }
}

/// A user's conversations of the basics, one of each way, once all are listed.
async fn list(way: &Way, names: &[&str]) -> Vec<Value> {
    let deadline = Instant::now() + DEADLINE;
    loop {
        let mut listed = all(way).await;
        listed.retain(|listed| names.iter().any(|name| listed["conversation"] == of(name, &json!("$c"))));
        if listed.len() == names.len() {
            return listed;
        }
        assert!(Instant::now() < deadline, "conversations of {names:?} are not listed: {listed:?}");
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

async fn frames(cluster: &Processes, name: &str, mut device: Device) -> Way {
    device.greet(cluster.token("ann", name), name.len() as u8).await.unwrap();
    device.send(resume(&[], true)).await;
    device.resumed().await;
    Way::Frames(Frames::new(APP, device))
}

/// Health checks may ask for each service by its name.
async fn every_service_is_healthy(node: &grpc::Channel) {
    let services = pool();
    let public = services.services().filter(|service| service.full_name().starts_with("stentor.v1."));
    let names: Vec<String> = public.map(|service| service.full_name().to_owned()).collect();
    assert!(names.len() >= 6, "{names:?}");
    for name in names.iter().map(String::as_str).chain([""]) {
        assert_eq!(health(node, name).await, json!({ "status": "SERVING" }), "{name}");
    }
    assert_eq!(health(node, "stentor.v1.Nothing").await["code"], "not_found");
}

/// What the Rust SDK is asked, as `cases.json` in the build's `tmp` folder.
#[test]
#[ignore = "no test: scripts/web.sh has the table written for the SDKs of other languages"]
fn write_table() {
    let cases = [groups(true), of_ann()].concat().concat().into_iter().map(|(call, request, told)| {
        let is_eventual = matches!(told, Told::Eventually(_));
        let answer = match told {
            Told::Fields(fields) | Told::Eventually(fields) => fields,
            Told::Refused(reason) => json!(reason),
        };
        json!({ "call": call, "request": request, "answer": answer, "isEventual": is_eventual })
    });
    std::fs::write(concat!(env!("CARGO_TARGET_TMPDIR"), "/cases.json"), Value::from_iter(cases).to_string()).unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_way_gives_the_same_answers() {
    let cluster = Processes::up(1, 4);
    let gateway = cluster.quic("gateway-1");
    let channel = grpc::channel(gateway, &cluster.tls).unwrap();
    let broker = cluster.channel("broker-2");
    every_service_is_healthy(&channel).await;
    every_service_is_healthy(&broker).await;
    let [ann, bob] = ["ann", "bob"].map(|user| Way::Http(channel.clone(), cluster.token(user, "phone")));
    let others = [("ann:", ann), ("bob:", bob), ("admin:", Way::Http(channel.clone(), cluster.admin_token()))];
    let device = async |name: &str, address: String| {
        let builder = Client::builder().gateway(address).tls(cluster.tls.clone()).token(cluster.token("ann", name));
        builder.connect_timeout(DEADLINE).request_timeout(DEADLINE).connect().await.unwrap()
    };
    let ways = [
        ("http", Way::Http(channel.clone(), cluster.token("ann", "http"))),
        ("grpc", Way::Grpc(channel, cluster.token("ann", "grpc"))),
        ("http-of-a-broker", Way::Http(broker.clone(), cluster.token("ann", "http-of-a-broker"))),
        ("grpc-of-a-broker", Way::Grpc(broker, cluster.token("ann", "grpc-of-a-broker"))),
        ("quic", Way::Sdk(device("quic", gateway.to_string()).await)),
        ("websocket", Way::Sdk(device("websocket", format!("wss://{gateway}")).await)),
        ("frames", frames(&cluster, "frames", Device::connect(gateway, &cluster.tls, "ann").await).await),
        (
            "frames-by-websocket",
            frames(&cluster, "frames-by-websocket", Device::connect_by_websocket(gateway, &cluster.tls, "ann").await)
                .await,
        ),
    ];
    nodes_know(&cluster, &["gateway-1"]).await;
    let groups = |way: &Way| groups(matches!(way, Way::Sdk(_)));
    let side_by_side = join_all(ways.iter().map(|(name, way)| run(name, way, &others, groups(way)))).await;
    let mut all_wrong = side_by_side.concat();
    for (name, way) in &ways {
        all_wrong.extend(run(name, way, &others, of_ann()).await);
    }
    assert!(all_wrong.is_empty(), "{} wrong answers:\n{}", all_wrong.len(), all_wrong.join("\n"));
    let names = ways.each_ref().map(|(name, _)| *name);
    for (name, way) in &ways {
        let listed = list(way, &names).await;
        let read = listed.iter().find(|listed| listed["conversation"] == "of-http").unwrap();
        assert_eq!(
            (&read["read"], &read["unread"]),
            (&json!("4"), &Value::Null),
            "all is ann's own, by {name}: {read}"
        );
        assert!(read["newestMs"].is_string() && read["maxBodyBytes"] == 61_440, "by {name}: {read}");
    }
    for listed in list(&others[1].1, &names).await {
        assert_eq!(listed["unread"], "3", "three messages, and neither reactions nor participants: {listed}");
    }
}
