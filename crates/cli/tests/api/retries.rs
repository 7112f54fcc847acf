//! A repeat at another node returns the first result, whatever has happened to that result since.

use std::time::{Duration, Instant, UNIX_EPOCH};

use serde_json::{Value, json};
use stentor_transport::grpc;

use super::ways::Way;
use crate::support::{DEADLINE, processes::Processes};

/// Makes a call at the gateway and repeats it at a broker. Both must succeed, with the same response but for `repeat`.
async fn twice([first, second]: &[Way; 2], call: &str, request: &Value) -> Value {
    let response = first.call(call, request).await.unwrap();
    let mut repeated = second.call(call, request).await.unwrap();
    repeated.as_object_mut().unwrap().remove("repeat");
    assert_eq!(repeated, response, "{call}");
    response
}

async fn head(way: &Way) -> Value {
    way.call("Conversations/Show", &json!({ "conversation": "tea" })).await.unwrap()["head"].take()
}

async fn links(ann: &[Way; 2], bob: &[Way; 2]) {
    let create = json!({ "conversation": "tea", "approval": true, "forMs": 3_600_000, "clientId": "guessable" });
    let made = twice(ann, "Conversations/CreateLink", &create).await;
    twice(bob, "Conversations/Join", &json!({ "token": made["token"], "clientId": "join" })).await;
    let answer = json!({ "conversation": "tea", "user": "bob", "clientId": "answer" });
    assert_eq!(twice(ann, "Conversations/AnswerApplicant", &answer).await["seq"], "4");
    let revoke = json!({ "conversation": "tea", "link": made["link"]["link"], "clientId": "revoke" });
    assert_eq!(twice(ann, "Conversations/RevokeLink", &revoke).await["seq"], "5");
    assert_eq!(twice(ann, "Conversations/CreateLink", &create).await, made);
    assert_eq!(ann[0].call("Conversations/ListLinks", &json!({ "conversation": "tea" })).await, Ok(json!({})));
    let history = ann[0].call("Messages/History", &json!({ "conversation": "tea" })).await.unwrap();
    assert!(!history.to_string().contains("guessable"), "the client id of a link is a part of its secret: {history}");
}

async fn schedules(ann: &[Way; 2]) {
    let schedule = |key: &str, in_ms: u64| {
        let at_ms = UNIX_EPOCH.elapsed().unwrap().as_millis() as u64 + in_ms;
        json!({ "message": { "conversation": "tea", "text": key }, "atMs": at_ms, "clientId": key })
    };
    let (cancelled, sent) = (schedule("cancelled", 3_600_000), schedule("sent", 5_000));
    let ids = [twice(ann, "Messages/Schedule", &sent).await, twice(ann, "Messages/Schedule", &cancelled).await];
    let cancel = json!({ "conversation": "tea", "atMs": cancelled["atMs"], "id": ids[1]["id"], "clientId": "cancel" });
    twice(ann, "Messages/Unschedule", &cancel).await;
    let deadline = Instant::now() + DEADLINE;
    while head(&ann[0]).await != "6" {
        assert!(Instant::now() < deadline, "the scheduled message is not sent");
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    assert_eq!([twice(ann, "Messages/Schedule", &sent).await, twice(ann, "Messages/Schedule", &cancelled).await], ids);
    assert_eq!(ann[0].call("Messages/ListScheduled", &json!({ "conversation": "tea" })).await, Ok(json!({})));
    assert_eq!(head(&ann[0]).await, "6");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_repeat_returns_the_first_result() {
    let cluster = Processes::up(1, 4);
    let nodes = [cluster.quic("gateway-1"), cluster.api("broker-2")].map(|at| grpc::channel(at, &cluster.tls).unwrap());
    let ways = |user| nodes.clone().map(|node| Way::Http(node, cluster.token(user, "phone")));
    let (ann, bob) = (ways("ann"), ways("bob"));
    let create = json!({ "conversation": "tea", "kind": "CONVERSATION_KIND_GROUP", "clientId": "create" });
    twice(&ann, "Conversations/Create", &create).await;
    links(&ann, &bob).await;
    schedules(&ann).await;
    twice(&bob, "Users/MoveCursors", &json!({ "delivered": [{ "conversation": "tea", "seq": 6 }] })).await;
    twice(&bob, "Users/RemoveDevice", &json!({ "device": "phone", "allowMissing": true })).await;
    assert_eq!(bob[0].call("Users/ListDevices", &json!({})).await, Ok(json!({})));
}
