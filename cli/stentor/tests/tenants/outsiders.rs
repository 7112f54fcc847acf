//! Calls every method as another app's admin, a stranger, a banned user and a late joiner (`outsiders.txt`). No response may
//! contain what its caller must not read, and nothing that the group's owner and the app's admin see may change.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::{SystemTime, UNIX_EPOCH},
};

use http_body_util::BodyExt;
use prost_reflect::MethodDescriptor;
use serde_json::{Value, json};

use super::{create_app, isolated, put_app, token_of, until, way};
use crate::{
    api::{
        frames::Frames,
        ways::{Answer, Way, pool, post},
    },
    support::{
        DEADLINE,
        device::{Device, resume},
        processes::{APP, Processes},
    },
};

/// The columns of the table: each caller's user id, and the words that no response to that caller may contain. The other
/// app's admin has the id of the group's owner.
const CALLERS: [(&str, &[&str]); 4] = [
    ("ann", &["secret", "members only", "app only", APP]),
    ("stranger", &["secret", "members only"]),
    ("banned", &["secret", "members only"]),
    ("late", &["secret"]),
];

struct Line {
    method: &'static str,
    expected: [&'static str; 4],
    request: &'static str,
}

fn table() -> Vec<Line> {
    let text: &str = std::fs::read_to_string("tests/tenants/outsiders.txt").unwrap().leak();
    let lines = text.lines().filter(|line| !line.is_empty() && !line.starts_with('#'));
    let parse = |line: &'static str| {
        let cells: Vec<_> = line.split('|').map(str::trim).collect();
        let [method, a, b, c, d, request] = cells[..] else { panic!("not six cells: {line}") };
        let mut previous = "";
        let expected = [a, b, c, d].map(|cell| {
            previous = if cell == "-" { previous } else { cell };
            previous
        });
        Line { method, expected, request }
    };
    lines.map(parse).collect()
}

/// All methods of the public API, by `Service/Method`.
fn methods() -> BTreeMap<String, MethodDescriptor> {
    let methods = pool().services().flat_map(|service| service.methods().collect::<Vec<_>>());
    methods.map(|method| (format!("{}/{}", method.parent_service().name(), method.name()), method)).collect()
}

#[test]
fn every_method_has_an_expectation() {
    let listed: BTreeSet<String> = table().iter().map(|line| line.method.to_owned()).collect();
    let served: BTreeSet<String> = methods().into_keys().collect();
    let different: Vec<_> = listed.symmetric_difference(&served).collect();
    assert!(different.is_empty(), "outsiders.txt and api.proto differ in {different:?}");
}

/// A group with a past that its outsiders must not see, and the values of the table's variables.
struct Scene {
    group: &'static str,
    values: Vec<(&'static str, Value)>,
}

fn user(cluster: &Processes, name: &str) -> Way {
    way(cluster, cluster.token(name, if name == "bob" { "secret-device" } else { "desk" }))
}

async fn set_up_users(cluster: &Processes, admin: &Way) {
    let policy = json!({ "config": { "policy": { "backendOnlyFields": ["secret-field"] } } });
    let profile = json!({ "user": "bob", "profile": { "name": "app only", "fields": { "secret-field": "secret" } } });
    let direct = json!({ "kind": "CONVERSATION_KIND_DIRECT", "participants": ["carol"] });
    let (bob, carol) = (user(cluster, "bob"), user(cluster, "carol"));
    for (way, method, request) in [
        (admin, "Admin/SetAppConfig", policy),
        (admin, "Admin/SuspendUser", json!({ "user": "secret-suspended" })),
        (admin, "Users/UpdateProfile", profile),
        (admin, "Users/RequestContact", json!({ "owner": "bob", "user": "secret-contact", "accepted": true })),
        (&bob, "Users/Block", json!({ "user": "secret-blocked" })),
        (&bob, "Conversations/Create", direct),
        (&bob, "Messages/Send", json!({ "conversation": "direct/bob/carol", "text": "secret" })),
        (&carol, "Presence/Set", json!({ "text": "secret" })),
    ] {
        way.call(method, &request).await.unwrap_or_else(|reason| panic!("{method}: {reason}"));
    }
    let is_hidden = |answer: &Answer| !format!("{answer:?}").contains("secret");
    until(&carol, "Users/GetProfiles", json!({ "users": ["bob"] }), is_hidden).await.unwrap();
}

/// The seqs of a task list and a calendar event, which both have a state.
async fn set_up_cards(bob: &Way, group: &str) -> (Value, Value) {
    let send = async |name: &str, body: Value, method: &str, mut change: Value| {
        let content_type = format!("application/vnd.stentor.{name}+json");
        let message = json!({ "conversation": group, "contentType": content_type, "text": body.to_string() });
        let seq = bob.call("Messages/Send", &message).await.unwrap()["seq"].take();
        (change["conversation"], change["seq"]) = (group.into(), seq.clone());
        bob.call(method, &change).await.unwrap();
        seq
    };
    let list = json!({ "title": "secret", "tasks": [{ "id": "secret", "text": "secret" }] });
    let tasks = send("tasks", list, "Cards/ChangeTask", json!({ "task": "secret", "done": true })).await;
    (
        tasks,
        send("event", json!({ "title": "secret", "start_ms": 1 }), "Cards/Respond", json!({ "attendance": 1 })).await,
    )
}

async fn set_up_group(cluster: &Processes, group: &'static str) -> Scene {
    let (ann, bob) = (user(cluster, "ann"), user(cluster, "bob"));
    let call = async |way: &Way, method: &str, mut request: Value| {
        request["conversation"] = group.into();
        way.call(method, &request).await.unwrap_or_else(|reason| panic!("{method}: {reason}"))
    };
    let ban = |user| json!({ "user": user, "restriction": "RESTRICTION_BAN" });
    let create = json!({ "kind": "CONVERSATION_KIND_GROUP", "participants": ["bob", "banned"] });
    call(&ann, "Conversations/Create", create).await;
    call(&ann, "Conversations/Restrict", ban("banned")).await;
    call(&ann, "Conversations/Update", json!({ "details": { "title": "members only" } })).await;
    let old = call(&bob, "Messages/Send", json!({ "text": "secret" })).await["seq"].clone();
    let question = json!({ "question": "secret", "options": ["yes", "no"] }).to_string();
    let poll = json!({ "text": question, "contentType": "application/vnd.stentor.poll+json" });
    let poll = call(&bob, "Messages/Send", poll).await["seq"].clone();
    let (tasks, event) = set_up_cards(&bob, group).await;
    let path = cluster.dir.join("secret.txt");
    std::fs::write(&path, "secret").unwrap();
    cluster.run(&["send", group, "--file", path.to_str().unwrap(), "--user", "bob"], b"").well();
    let file = call(&bob, "Files/List", json!({})).await["files"][0]["id"].clone();
    call(&ann, "Conversations/AddParticipant", json!({ "user": "late" })).await;
    // All of this happens while the late joiner is there.
    let edit = call(&bob, "Messages/Edit", json!({ "seq": old, "text": "secret, corrected" })).await["seq"].clone();
    call(&ann, "Messages/React", json!({ "seq": old, "reaction": "secret" })).await;
    call(&ann, "Messages/Pin", json!({ "seq": old })).await;
    call(&ann, "Messages/Vote", json!({ "seq": poll, "choices": [0] })).await;
    call(&ann, "Conversations/Restrict", ban("secret-banned")).await;
    let link = call(&ann, "Conversations/CreateLink", json!({ "approval": true })).await;
    user(cluster, "secret-applicant").call("Conversations/Join", &json!({ "token": link["token"] })).await.unwrap();
    call(&ann, "Messages/Send", json!({ "text": "members only" })).await;
    let later = json!(SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_millis() as u64 + 86_400_000);
    let schedule = json!({ "message": { "conversation": group, "text": "secret" }, "atMs": later });
    let scheduled = bob.call("Messages/Schedule", &schedule).await.unwrap()["id"].clone();
    for (way, draft) in [(&bob, "secret"), (&user(cluster, "late"), "own")] {
        until(way, "Users/SetView", json!({ "conversation": group, "draft": draft }), Result::is_ok).await.unwrap();
    }
    call(&ann, "Moderation/Report", json!({ "seq": old, "category": "REPORT_CATEGORY_SPAM", "comment": "secret" }))
        .await;
    let report =
        call(&way(cluster, cluster.admin_token()), "Admin/ListReports", json!({})).await["reports"][0]["id"].clone();
    let values = vec![
        ("$group", json!(group)),
        ("$old", old),
        ("$report", report),
        ("$token", json!(cluster.token("bob", "secret-device"))),
        ("$poll", poll),
        ("$tasks", tasks),
        ("$event", event),
        ("$file", file),
        ("$edit", edit),
        ("$link", link["link"]["link"].clone()),
        ("$scheduled", scheduled),
        ("$later", later),
        ("$keys", put_app(cluster, "other")["app"]["keys"].clone()),
    ];
    Scene { group, values }
}

/// What those who belong there see.
async fn inside(cluster: &Processes, admin: &Way, bob: &Way, group: &str) -> Vec<Value> {
    let (ann, of_group) = (user(cluster, "ann"), json!({ "conversation": group }));
    let call = ann.call("Calls/Get", &of_group).await.unwrap()["call"]["call"].take();
    let mut seen = Vec::new();
    for (way, method, request) in [
        // This also keeps the call running.
        (&ann, "Calls/Renew", &json!({ "conversation": group, "call": call })),
        (&ann, "Messages/History", &of_group),
        (&ann, "Conversations/Show", &of_group),
        (&ann, "Conversations/ListBans", &of_group),
        (&ann, "Conversations/ListLinks", &of_group),
        (&ann, "Conversations/ListApplicants", &of_group),
        (bob, "Messages/ListScheduled", &of_group),
        (bob, "Users/ListDevices", &json!({})),
        (bob, "Users/ListContacts", &json!({})),
        (bob, "Messages/History", &json!({ "conversation": "direct/bob/carol" })),
        (admin, "Users/GetProfiles", &json!({ "users": ["bob"] })),
        (admin, "Admin/GetHold", &of_group),
        (admin, "Admin/GetAppConfig", &json!({})),
        (admin, "Admin/Retention", &json!({})),
        (admin, "Admin/ListSuspensions", &json!({})),
    ] {
        seen.push(way.call(method, request).await.unwrap_or_else(|reason| panic!("{method}: {reason}")));
    }
    seen
}

/// The lines of a stream until it has caught up, as one answer.
async fn stream(cluster: &Processes, token: &str, method: &str, request: &Value) -> Answer {
    let channel = cluster.channel("gateway-1");
    let response = post(&channel, token, method, request).await.unwrap();
    let (is_refused, mut body, mut text) = (!response.status().is_success(), response.into_body(), String::new());
    let end = if method == "Messages/Subscribe" { "upToDate" } else { "\n" };
    while !text.contains(end) {
        let Some(frame) = tokio::time::timeout(DEADLINE, body.frame()).await.unwrap() else { break };
        text += &String::from_utf8_lossy(&frame.unwrap().into_data().unwrap_or_default());
    }
    let lines: Vec<Value> = serde_json::Deserializer::from_str(&text).into_iter().map_while(Result::ok).collect();
    match is_refused {
        true => Err(lines[0]["details"][0]["debug"]["reason"].as_str().unwrap().to_owned()),
        false => Ok(lines.into()),
    }
}

/// An answer as the table writes it.
fn outcome(method: &MethodDescriptor, answer: &Answer) -> String {
    let item = |response: &Value| {
        let places = ["/results/0/refusal/reason", "/refused/0/refusal/reason", "/refused/refusal/reason"];
        let reason = places.iter().find_map(|place| response.pointer(place)?.as_str());
        reason.filter(|_| method.name() != "Subscribe").map(|reason| format!("ok:{reason}"))
    };
    answer.as_ref().map_or_else(Clone::clone, |response| item(response).unwrap_or_else(|| "ok".into()))
}

/// Runs one column of the table, by frames if a connection is given and otherwise by gRPC. Returns what is wrong.
async fn run_column(
    cluster: &Processes,
    scene: &Scene,
    column: usize,
    token: &str,
    frames: Option<Way>,
) -> Vec<String> {
    let ((name, forbidden), methods) = (CALLERS[column], methods());
    let grpc = Way::Grpc(cluster.channel("gateway-1"), token.to_owned());
    let mut wrong = Vec::new();
    for line in table() {
        let method = &methods[line.method];
        let request = line.request.replace("$self", &json!(name).to_string());
        let request = scene.values.iter().fold(request, |text, (name, value)| text.replace(name, &value.to_string()));
        let request: Value = serde_json::from_str(&request).unwrap();
        // A device has frames of its own for streams and cursors.
        let is_grpc_only = method.is_server_streaming() || line.method.starts_with("Admin/");
        let answer = match &frames {
            Some(_) if is_grpc_only => continue,
            Some(frames) => frames.call(line.method, &request).await,
            None if method.is_server_streaming() && !method.is_client_streaming() => {
                stream(cluster, token, line.method, &request).await
            }
            None => grpc.call(line.method, &request).await,
        };
        let needs_frames = matches!(line.method, "Users/WatchProfiles" | "Users/RenewToken") && frames.is_none();
        let (got, expected) =
            (outcome(method, &answer), if needs_frames { "MALFORMED" } else { line.expected[column] });
        let leaked: Vec<_> = forbidden.iter().filter(|word| format!("{answer:?}").contains(**word)).collect();
        if got != expected || !leaked.is_empty() {
            wrong.push(format!("{} {request} as {name}: {got}, expected {expected}; leaked {leaked:?}", line.method));
        }
    }
    wrong
}

#[tokio::test(flavor = "multi_thread")]
async fn outsiders_learn_and_change_nothing_by_any_method() {
    let cluster = isolated("1");
    let operator = way(&cluster, token_of(&cluster, "operator", "--admin"));
    operator.call("Admin/SetSafeguards", &json!({ "peopleRates": false })).await.unwrap();
    create_app(&cluster, "other").await;
    let (admin, bob) = (way(&cluster, cluster.admin_token()), user(&cluster, "bob"));
    set_up_users(&cluster, &admin).await;
    let (by_grpc, by_frames) = (set_up_group(&cluster, "one").await, set_up_group(&cluster, "two").await);
    let is_indexed = |answer: &Answer| answer.as_ref().is_ok_and(|page| page["hits"].is_array());
    until(&bob, "Search/Messages", json!({ "query": "secret", "conversation": "two" }), is_indexed).await.unwrap();
    let _connected = connect(&cluster, APP, &cluster.token("bob", "secret-device")).await;
    let mut wrong = Vec::new();
    for (mut scene, is_framed) in [(by_frames, true), (by_grpc, false)] {
        let start = json!({ "conversation": scene.group, "silent": true });
        let started = user(&cluster, "ann").call("Calls/Start", &start).await.unwrap();
        scene.values.push(("$call", started["joinedSeq"].clone()));
        let before = inside(&cluster, &admin, &bob, scene.group).await;
        for (column, (name, _)) in CALLERS.into_iter().enumerate() {
            let token = match column {
                0 => token_of(&cluster, "other", &format!("--admin --user {name} --device {}", scene.group)),
                _ => cluster.token(name, scene.group),
            };
            let frames = match is_framed {
                true => Some(connect(&cluster, if column == 0 { "other" } else { APP }, &token).await),
                false => None,
            };
            wrong.extend(run_column(&cluster, &scene, column, &token, frames).await);
            assert_eq!(inside(&cluster, &admin, &bob, scene.group).await, before, "after {name}: {wrong:#?}");
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

async fn connect(cluster: &Processes, app: &str, token: &str) -> Way {
    let mut device = Device::connect(cluster.quic("gateway-1"), &cluster.tls, "").await;
    device.greet(token.to_owned(), 1).await.unwrap();
    device.send(resume(&[], true)).await;
    device.resumed().await;
    Way::Frames(Frames::new(app, device))
}
