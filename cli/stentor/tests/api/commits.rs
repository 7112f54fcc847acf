//! The server's part of an encrypted conversation over every transport, with commits as large as those of 500 devices. The
//! bodies are no MLS, which the server does not parse.

use base64::{Engine, prelude::BASE64_STANDARD};
use futures_util::future::join_all;
use serde_json::{Value, json};
use stentor_client::{Client, rpc};
use stentor_proto::{
    Message,
    frame::ServerFrame,
    ids::key_crc,
    record,
    v1::{self, item::Item},
};
use stentor_transport::grpc;

use super::{
    frames::Frames,
    ways::{Answer, Way},
};
use crate::support::{
    DEADLINE,
    device::{Device, hello, resume},
    processes::{APP, Processes},
    refused, until,
};

/// Bytes of a commit, of its Welcome and of its GroupInfo.
const PART_BYTES: usize = 340_000;

fn part(byte: u8) -> String {
    BASE64_STANDARD.encode(vec![byte; PART_BYTES])
}

/// The member id of a device, by the formula of the manual.
fn member(user: &str, device: &str) -> String {
    let digest = stentor_transport::join_token::hash(&format!("stentor device\0{APP}\0{user}\0{device}\0"));
    BASE64_STANDARD.encode(&digest[..16])
}

async fn connect(
    cluster: &Processes,
    mut device: Device,
    (user, name): (&str, &str),
    follows: &[(&str, u64)],
) -> Device {
    let stentor_proto::frame::ClientFrame::Hello(hello) = hello(cluster.token(user, name), [1; 16]) else { panic!() };
    device.reader.set_max_frame_bytes(2 << 20);
    device.send(v1::Hello { max_frame_bytes: 2 << 20, ..hello }).await;
    device.welcome().await.unwrap();
    device.send(resume(follows, true)).await;
    device.resumed().await;
    device
}

async fn within(id: &str, way: &Way, call: &str, mut request: Value) -> Answer {
    request["conversation"] = id.into();
    way.call(call, &request).await
}

fn creation() -> Value {
    json!({ "kind": "CONVERSATION_KIND_GROUP", "participants": ["bob"], "encrypted": true })
}

/// Ann's device has the name of the conversation. She creates it, adds bob's phone, and sends event 5.
async fn converse(id: &str, ann: &Way, [bob, desk]: &[Way; 2]) {
    let call = async |way: &Way, call: &str, request: Value| within(id, way, call, request).await;
    call(ann, "Conversations/Create", creation()).await.unwrap();
    assert_eq!(call(bob, "Conversations/Show", json!({})).await.unwrap()["encrypted"], true);
    let group = json!({ "encryptedSeq": "3", "head": "3", "needsCommit": true, "receivedSeq": "1" });
    assert_eq!(call(ann, "Encryption/GetGroup", json!({ "withGroupInfo": true })).await, Ok(group));
    let send = |send_no: u64, epoch: u64| json!({ "sendNo": send_no, "contentType": "message/mls", "body": "AAH/", "expectEpoch": epoch });
    assert_eq!(call(ann, "Messages/Send", send(1, 0)).await, refused("COMMIT_NEEDED"));
    let commit = json!({
        "clientId": "k", "expectChanges": 0, "welcome": part(2), "groupInfo": part(3),
        "commit": { "message": part(1), "reset": true, "added": [member("bob", "phone"), member("ann", id)] },
    });
    assert_eq!(call(ann, "Encryption/Commit", commit.clone()).await, Ok(json!({ "seq": "4" })));
    assert_eq!(call(ann, "Encryption/Commit", commit.clone()).await, Ok(json!({ "seq": "4", "repeat": true })));
    assert_eq!(call(bob, "Encryption/Commit", commit).await, refused("WRONG_EPOCH"));
    let group = call(ann, "Encryption/GetGroup", json!({ "withGroupInfo": true })).await.unwrap();
    assert!(group["groupInfo"] == part(3) && group["needsCommit"].is_null());
    assert_eq!(["epoch", "groupEpoch", "welcomeSeq", "welcomeEpoch"].map(|field| &group[field]), ["1", "1", "4", "1"]);
    let epoch = || json!({ "epoch": 1 });
    assert!(call(ann, "Encryption/GetWelcome", epoch()).await.unwrap()["welcome"] == part(2));
    assert_eq!(call(desk, "Encryption/GetWelcome", epoch()).await, refused("UNKNOWN_WELCOME"));
    assert_eq!(call(ann, "Encryption/ConfirmWelcome", epoch()).await, Ok(json!({})));
    assert_eq!(call(ann, "Encryption/GetWelcome", epoch()).await, refused("UNKNOWN_WELCOME"));
    assert_eq!(call(bob, "Encryption/GetGroup", json!({})).await.unwrap()["welcomeSeq"], "4");
    assert_eq!(call(ann, "Messages/Send", json!({ "sendNo": 2, "text": "hi" })).await, refused("ENCRYPTION_REQUIRED"));
    assert_eq!(call(ann, "Messages/Send", send(3, 1)).await.unwrap()["seq"], "5");
    let edit = |epoch: u64| json!({ "seq": 5, "contentType": "message/mls", "body": "AAL/", "expectEpoch": epoch });
    for (method, request, expected) in [
        ("Messages/Edit", edit(0), refused("WRONG_EPOCH")),
        ("Messages/Edit", edit(1), Ok(json!({ "seq": "6" }))),
        ("Encryption/Annotate", json!({ "seq": 5, "body": "AAP/", "expectEpoch": 1 }), Ok(json!({ "seq": "7" }))),
        ("Messages/React", json!({ "seq": 5, "reaction": "+" }), refused("ENCRYPTION_REQUIRED")),
        ("Users/SetView", json!({ "draft": "plain" }), refused("ENCRYPTION_REQUIRED")),
        ("Messages/Delete", json!({ "seq": 4 }), refused("BAD_KIND")),
        ("Messages/DeleteForMe", json!({ "seq": 4 }), refused("BAD_KIND")),
        ("Encryption/Enable", json!({}), Ok(json!({}))),
    ] {
        assert_eq!(call(ann, method, request).await, expected, "{method} by {id}");
    }
    call(bob, "Conversations/Clear", json!({})).await.unwrap();
    let page = call(bob, "Messages/History", json!({ "afterSeq": 3 })).await.unwrap();
    assert_eq!(page["events"][0]["seq"], "4", "who clears still gets the commits");
}

/// Bob is removed while a Welcome waits for his phone, and a later commit names the phone too.
async fn removed_user_gets_earlier_welcome(id: &str, ann: &Way, bob: &Way) {
    let call = async |way: &Way, call: &str, request: Value| within(id, way, call, request).await;
    call(ann, "Conversations/RemoveParticipant", json!({ "user": "bob" })).await.unwrap();
    let commit = json!({
        "clientId": "late", "expectEpoch": 1, "expectChanges": 1, "welcome": "AAAA", "groupInfo": "AAAA",
        "commit": { "message": "AAAA", "added": [member("bob", "phone")] },
    });
    assert_eq!(call(ann, "Encryption/Commit", commit).await, Ok(json!({ "seq": "9" })));
    assert_eq!(call(bob, "Encryption/GetGroup", json!({})).await, refused("NOT_A_PARTICIPANT"));
    let (request, group) = (
        json!({ "uptoRemoval": true, "withGroupInfo": true }),
        json!({ "encryptedSeq": "3", "head": "8", "welcomeSeq": "4", "welcomeEpoch": "1" }),
    );
    assert_eq!(call(bob, "Encryption/GetGroup", request).await, Ok(group));
    assert!(call(bob, "Encryption/GetWelcome", json!({ "epoch": 1 })).await.unwrap()["welcome"] == part(2));
    assert_eq!(call(bob, "Encryption/GetWelcome", json!({ "epoch": 2 })).await, refused("UNKNOWN_WELCOME"));
}

/// The SDK sends a large commit by WebSocket, a device gets it live, and the SDK reads it from the history.
async fn large_commit_travels(cluster: &Processes, sdk: Client, id: &str) {
    let follower = Device::connect(cluster.quic("gateway-1"), &cluster.tls, "ann").await;
    let mut follower = connect(cluster, follower, ("ann", "follower"), &[(id, 7)]).await;
    let mut request = rpc::CommitRequest::default();
    (request.conversation, request.expect_epoch, request.group_info) = (id.into(), 1, vec![4; PART_BYTES].into());
    request.commit.get_or_insert_default().message = vec![5; PART_BYTES].into();
    assert_eq!(sdk.call::<rpc::encryption::Commit>(request).await.unwrap().seq, 8);
    let events = loop {
        if let ServerFrame::Events(events) = follower.next().await {
            break events;
        }
    };
    let Some(Item::Record(live)) = &events.items[0].item else { panic!("the commit is hidden") };
    let body = record::decode(live, key_crc(APP.as_bytes(), id.as_bytes())).unwrap().body;
    assert_eq!(v1::CommitEvent::decode(body).unwrap().message.len(), PART_BYTES);
    let mut request = rpc::HistoryRequest::default();
    (request.conversation, request.after_seq) = (id.into(), Some(7));
    let page = sdk.call::<rpc::messages::History>(request).await.unwrap();
    assert!(matches!(&page.items[0].item, Some(rpc::item::Item::Record(stored)) if stored == live));
    // Requests of other services keep the usual limit.
    let rpc = v1::Rpc { method: "/stentor.v1.Calls/Get".into(), request: vec![0; 70_000].into() };
    follower.send(v1::Request { id: 1, call: Some(v1::request::Call::Rpc(rpc)) }).await;
    loop {
        if let ServerFrame::Fatal(fatal) = follower.next().await {
            break assert_eq!(fatal.refusal.unwrap().reason, "FRAME_TOO_LARGE");
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_transport_carries_an_encrypted_group() {
    let cluster = Processes::up(1, 2);
    let gateway = cluster.quic("gateway-1");
    let channel = grpc::channel(gateway, &cluster.tls).unwrap();
    let http = |token| Way::Http(channel.clone(), token);
    let (admin, bob) = (http(cluster.admin_token()), ["phone", "desk"].map(|name| http(cluster.token("bob", name))));
    assert_eq!(within("probe", &admin, "Conversations/Create", creation()).await, refused("ENCRYPTION_FORBIDDEN"));
    let config = json!({ "config": { "encryption": { "mode": "ENCRYPTION_MODE_REQUIRE" } } });
    admin.call("Admin/SetAppConfig", &config).await.unwrap();
    let is_created = async || within("probe", &admin, "Conversations/Create", creation()).await.is_ok();
    until("the gateway learns the policy", is_created).await;
    let plain = json!({ "kind": "CONVERSATION_KIND_GROUP" });
    assert_eq!(within("plain", &admin, "Conversations/Create", plain).await, refused("ENCRYPTION_REQUIRED"));
    let frames = async |device: Device, name: &str| {
        Way::Frames(Frames::new(APP, connect(&cluster, device, ("ann", name), &[]).await))
    };
    let ways = [
        ("http", http(cluster.token("ann", "http"))),
        ("grpc", Way::Grpc(channel.clone(), cluster.token("ann", "grpc"))),
        ("quic", frames(Device::connect(gateway, &cluster.tls, "ann").await, "quic").await),
        ("websocket", frames(Device::connect_by_websocket(gateway, &cluster.tls, "ann").await, "websocket").await),
    ];
    join_all(ways.iter().map(|(id, way)| Box::pin(converse(id, way, &bob)))).await;
    Box::pin(removed_user_gets_earlier_welcome(ways[1].0, &ways[1].1, &bob[0])).await;
    let (stranger, request) = (http(cluster.token("eve", "phone")), json!({ "uptoRemoval": true }));
    assert_eq!(within("grpc", &stranger, "Encryption/GetGroup", request).await, refused("NOT_A_PARTICIPANT"));
    let sdk = Client::builder().gateway(format!("wss://{gateway}")).tls(cluster.tls.clone());
    let sdk = sdk.token(cluster.token("ann", "sdk")).connect_timeout(DEADLINE).request_timeout(DEADLINE);
    Box::pin(large_commit_travels(&cluster, sdk.connect().await.unwrap(), "http")).await;
}
