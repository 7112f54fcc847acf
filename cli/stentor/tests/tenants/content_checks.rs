//! Word filters and the hook before a send, on every path by which a user's text reaches a conversation.

use std::{
    sync::{Arc, Mutex},
    time::{Duration, Instant, UNIX_EPOCH},
};

use axum::{Router, extract::State, http::HeaderMap, http::StatusCode, routing::post};
use base64::{Engine, prelude::BASE64_STANDARD};
use serde_json::{Value, json};
use stentor_proto::{frame::ServerFrame, v1};
use stentor_transport::webhook;

use super::{refused, until, way};
use crate::{
    api::ways::Way,
    support::{device::Device, processes::Processes},
};

#[derive(Default)]
struct Hook {
    requests: Vec<(HeaderMap, String)>,
    refuses_all: bool,
}

type Shared = Arc<Mutex<Hook>>;

/// Decides by the text. A rewrite differs each time, as one with a tracking link would.
async fn decide(State(hook): State<Shared>, headers: HeaderMap, body: String) -> (StatusCode, String) {
    let text = serde_json::from_str::<Value>(&body).unwrap()["data"]["text"].as_str().unwrap().to_owned();
    let (count, refuses_all) = {
        let mut hook = hook.lock().unwrap();
        hook.requests.push((headers, body));
        (hook.requests.len(), hook.refuses_all)
    };
    let response = match text.as_str() {
        _ if refuses_all || text == "spam" => json!({ "action": "refuse", "message": "no spam here" }),
        "card 4111" => json!({ "action": "rewrite", "text": format!("card #{count}") }),
        "crash" => return (StatusCode::INTERNAL_SERVER_ERROR, String::new()),
        "hang" => std::future::pending().await,
        "slow" => {
            // Responds only after the send behind it was checked.
            while !hook.lock().unwrap().requests.iter().any(|(_, body)| body.contains("\"fast\"")) {
                tokio::time::sleep(Duration::from_millis(2)).await;
            }
            json!({ "action": "allow" })
        }
        _ => return (StatusCode::NO_CONTENT, String::new()),
    };
    (StatusCode::OK, response.to_string())
}

fn message(text: &str) -> Value {
    json!({ "conversation": "tea", "text": text })
}

fn keyed(text: &str, key: &str) -> Value {
    json!({ "conversation": "tea", "text": text, "clientId": key })
}

fn edit(seq: &Value, text: &str) -> Value {
    json!({ "conversation": "tea", "seq": seq, "text": text })
}

fn schedule(text: &str, in_ms: u64) -> Value {
    json!({ "message": message(text), "atMs": UNIX_EPOCH.elapsed().unwrap().as_millis() as u64 + in_ms })
}

async fn text_at(way: &Way, seq: &Value) -> String {
    let page = way.call("Messages/History", &json!({ "conversation": "tea", "seqs": [seq] })).await.unwrap();
    page["events"][0]["text"].as_str().unwrap().to_owned()
}

async fn sent_text(way: &Way, request: &Value) -> String {
    text_at(way, &way.call("Messages/Send", request).await.unwrap()["seq"]).await
}

async fn until_send(way: &Way, text: &str, reason: &str) {
    until(way, "Messages/Send", message(text), |answer| *answer == refused(reason)).await.unwrap_err();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn filters_and_the_hook_stop_sends_edits_and_scheduled_messages() {
    let cluster = Processes::with(&["--brokers", "1", "--shards", "2"]);
    let token = cluster.token("ann", "api");
    let at_broker = Way::Http(cluster.channel("broker-1"), token.clone());
    let ann = way(&cluster, token);
    let create = json!({ "conversation": "tea", "kind": "CONVERSATION_KIND_GROUP", "participants": ["bob"] });
    ann.call("Conversations/Create", &create).await.unwrap();
    filters(&cluster, &ann, &at_broker).await;

    let (hook, listener) = (Shared::default(), tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap());
    let url = format!("http://{}/check", listener.local_addr().unwrap());
    let router = Router::new().route("/check", post(decide)).with_state(hook.clone());
    tokio::spawn(async { axum::serve(listener, router).await });
    let secret = cluster.run_line(&format!("admin hook set {url} --timeout-ms 3000")).well().stdout;
    assert!(!cluster.run_line("admin hook show --json").well().stdout.contains("whsec_"));
    until_send(&ann, "spam", "HOOK_REFUSED").await;
    until_send(&at_broker, "spam", "HOOK_REFUSED").await;
    assert_signed(&hook, &[&secret]);
    decisions(&ann, &hook).await;
    session(&cluster, &ann, &hook).await;

    let rotated = cluster.run_line("admin hook rotate").well().stdout;
    let ended = cluster.run_line(&format!("admin hook set {url} --timeout-ms 3001 --json"));
    assert_eq!(ended.error()["reason"], "MALFORMED");
    assert_eq!(ann.call("Messages/Send", &message("crash")).await, refused("HOOK_FAILED"));
    cluster.run_line(&format!("admin hook set {url} --timeout-ms 200 --on-failure allow")).well();
    until(&ann, "Messages/Send", message("crash"), Result::is_ok).await.unwrap();
    assert_signed(&hook, &[&rotated, &secret]);
    let began = Instant::now();
    assert_eq!(sent_text(&ann, &message("hang")).await, "hang");
    assert!(began.elapsed() >= Duration::from_millis(200));
    assert!(cluster.metrics("gateway-1")["stentor_gateway_send_hook_failures_total"] >= 3.0);

    cluster.run_line("admin hook remove").well();
    cluster.run_line("admin filter remove rude").well();
    until(&ann, "Messages/Send", message("darn"), Result::is_ok).await.unwrap();
    assert_eq!(sent_text(&ann, &message("spam")).await, "spam");
}

async fn filters(cluster: &Processes, ann: &Way, at_broker: &Way) {
    let first = ann.call("Messages/Send", &keyed("darn", "before")).await.unwrap();
    cluster.run(&["admin", "filter", "set", "rude", "--file", "-"], "darn\r\n赌博\n".as_bytes()).well();
    cluster.run_line("admin filter set mild heck* --mask").well();
    for way in [ann, at_broker] {
        until_send(way, "D\u{200b}arn!", "WORD_BLOCKED").await;
        assert_eq!(way.call("Messages/Send", &keyed("darn", "before")).await.unwrap()["seq"], first["seq"], "a retry");
        assert_eq!(way.call("Messages/Edit", &edit(&first["seq"], "网上赌博")).await, refused("WORD_BLOCKED"));
        assert_eq!(way.call("Messages/Schedule", &schedule("darn", 60_000)).await, refused("WORD_BLOCKED"));
    }
    let rename = json!({ "profile": { "name": "heck" } });
    until(ann, "Users/UpdateProfile", rename, Result::is_err).await.unwrap_err();
    assert_eq!(sent_text(ann, &message("hecking darning")).await, "****ing darning");
    ann.call("Messages/Edit", &edit(&first["seq"], "oh heck")).await.unwrap();
    assert_eq!(text_at(ann, &first["seq"]).await, "oh ****");
    for (call, request) in [
        ("Messages/React", json!({ "conversation": "tea", "seq": first["seq"], "reaction": "darn" })),
        ("Conversations/Update", json!({ "conversation": "tea", "details": { "title": "heck" } })),
        ("Conversations/Create", json!({ "kind": "CONVERSATION_KIND_GROUP", "details": { "description": "darn" } })),
        ("Users/UpdateProfile", json!({ "profile": { "name": "Darn" } })),
    ] {
        assert_eq!(ann.call(call, &request).await, refused("WORD_BLOCKED"), "{call}");
    }
    assert_eq!(sent_text(&way(cluster, cluster.admin_token()), &message("darn")).await, "darn");
}

async fn decisions(ann: &Way, hook: &Shared) {
    let first = ann.call("Messages/Send", &keyed("card 4111", "card")).await.unwrap();
    let rewritten = text_at(ann, &first["seq"]).await;
    assert!(rewritten.starts_with("card #"), "{rewritten}");
    assert_eq!(ann.call("Messages/Send", &keyed("card 4111", "card")).await.unwrap()["seq"], first["seq"]);
    assert_eq!(ann.call("Messages/Send", &keyed(&rewritten, "card")).await, refused("CLIENT_ID_REUSED"));
    assert_eq!(ann.call("Messages/Edit", &edit(&first["seq"], "spam")).await, refused("HOOK_REFUSED"));
    assert_eq!(ann.call("Messages/Schedule", &schedule("spam", 60_000)).await, refused("HOOK_REFUSED"));
    let mut again = edit(&first["seq"], "card 4111");
    again["clientId"] = "edit".into();
    let edited = ann.call("Messages/Edit", &again).await.unwrap();
    let mut later = schedule("card 4111", 60_000);
    later["clientId"] = "later".into();
    let scheduled = ann.call("Messages/Schedule", &later).await.unwrap();
    ann.call("Messages/Schedule", &schedule("allowed at first", 2_000)).await.unwrap();

    hook.lock().unwrap().refuses_all = true;
    assert_eq!(ann.call("Messages/Send", &keyed("card 4111", "card")).await.unwrap()["seq"], first["seq"]);
    assert_eq!(ann.call("Messages/Edit", &again).await, Ok(edited));
    assert_eq!(ann.call("Messages/Schedule", &later).await, Ok(scheduled));
    let is_refused = |list: &Value| list.to_string().contains("HOOK_REFUSED");
    let request = json!({ "conversation": "tea" });
    let list = until(ann, "Messages/ListScheduled", request.clone(), |it| it.as_ref().is_ok_and(is_refused)).await;
    assert_eq!(list.unwrap()["messages"].as_array().unwrap().len(), 2);
    hook.lock().unwrap().refuses_all = false;
    let history = ann.call("Messages/History", &request).await.unwrap().to_string();
    assert!(!history.contains("card 4111") && !history.contains("allowed at first"), "{history}");
}

/// A device's sends keep their order and their numbers, whatever the hook does and however long it takes.
async fn session(cluster: &Processes, ann: &Way, hook: &Shared) {
    let mut device = Device::connect(cluster.quic("gateway-1"), &cluster.tls, "bob").await;
    device.greet(cluster.token("bob", "phone"), 1).await.unwrap();
    let mut rounds = Vec::new();
    for refuses_all in [false, true] {
        hook.lock().unwrap().refuses_all = refuses_all;
        let items =
            ["slow", "spam", "darn", "card 4111"].map(|text| v1::SendItem { body: text.into(), ..Default::default() });
        device
            .send(v1::SendRun { conversation: "tea".into(), send_no: 1, items: items.into(), ..Default::default() })
            .await;
        device
            .send(v1::Send { conversation: "tea".into(), send_no: 5, text: "fast".into(), ..Default::default() })
            .await;
        let mut results = Vec::new();
        while results.len() < 5 {
            match device.next().await {
                ServerFrame::Sent(sent) => results.extend((0..=sent.more).map(|more| Ok(sent.seq + u64::from(more)))),
                ServerFrame::SendRefused(it) => results.push(Err(it.refusal.unwrap())),
                _ => {}
            }
        }
        rounds.push(results);
    }
    hook.lock().unwrap().refuses_all = false;
    assert_eq!(rounds[0][1].as_ref().unwrap_err().message, "no spam here");
    let reasons = |round: &[Result<u64, v1::Refusal>]| -> Vec<_> {
        round.iter().cloned().map(|result| result.map_err(|refusal| refusal.reason)).collect()
    };
    let seq = *rounds[0][0].as_ref().unwrap();
    let expected = [Ok(seq), Err("HOOK_REFUSED".to_owned()), Err("WORD_BLOCKED".to_owned()), Ok(seq + 1), Ok(seq + 2)];
    assert_eq!((reasons(&rounds[0]), reasons(&rounds[1])), (expected.to_vec(), expected.to_vec()));
    assert!(text_at(ann, &json!(seq + 1)).await.starts_with("card #"));
}

/// The last request has one signature for each secret.
fn assert_signed(hook: &Shared, secrets: &[&str]) {
    let (headers, body) = hook.lock().unwrap().requests.last().cloned().unwrap();
    let secrets: Vec<_> = secrets.iter().map(|text| BASE64_STANDARD.decode(&text.trim()[6..]).unwrap()).collect();
    let secrets: Vec<&[u8]> = secrets.iter().map(Vec::as_slice).collect();
    let header = |name: &str| headers[name].to_str().unwrap();
    let now_ms = header("webhook-timestamp").parse::<u64>().unwrap() * 1_000;
    for (name, value) in webhook::headers(header("webhook-id"), now_ms, body.as_bytes(), &secrets) {
        assert_eq!(header(name), value);
    }
    let request: Value = serde_json::from_str(&body).unwrap();
    assert_eq!((&request["type"], &request["data"]["sender"]), (&json!("message.before_send"), &json!("ann")));
}
