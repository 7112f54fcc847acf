//! A refusal names the field, the value and the limit, and never echoes a message or an unbounded value. The table of cases
//! checks all its refusals for a field (`ways::specific`); these are the exact texts of some.

use http_body_util::BodyExt;
use serde_json::{Value, json};

use super::ways::{Way, post};
use crate::support::processes::Processes;

fn cases() -> Vec<(&'static str, Value, &'static str)> {
    let long = |bytes| "x".repeat(bytes);
    let link = json!([{ "kind": "ENTITY_KIND_LINK", "length": 2, "value": "secret:x" }]);
    vec![
        ("Messages/Send", json!({ "text": long(61_441) }), "`text` or `body` has 61441 bytes; the limit is 61440"),
        ("Messages/Send", json!({ "text": long(2 << 20), "sendNo": 1 }), "has 2097152 bytes; the limit is 61440"),
        ("Messages/Send", json!({ "text": "secret", "body": "eA==" }), "`text` and `body` cannot be combined"),
        ("Messages/Send", json!({ "text": "secret", "vanishAfterMs": 7 }), "`vanishAfterMs` is 7; expected 5000 to"),
        ("Messages/Send", json!({ "text": "secret", "entities": link }), "`entities[0].value` is invalid (8 bytes)"),
        (
            "Messages/Send",
            json!({ "text": "secret", "clientId": long(9_000) }),
            "… (9000 bytes); expected 1 to 64 bytes",
        ),
        ("Messages/Send", json!({ "replyTo": true }), "`replyTo`"),
        ("Messages/Send", json!({ "kind": long(9_000) }), "`kind`"),
        ("Messages/Send", json!({ "\u{1b}[2J": 1 }), "\u{fffd}[2J"),
        ("Messages/History", json!({ "afterSeq": 1, "beforeSeq": 2 }), "`afterSeq` and `beforeSeq` cannot be combined"),
        ("Messages/ListScheduled", json!({ "after": "x" }), "`after` is \"x\"; expected the `next` of an earlier page"),
        (
            "Conversations/AddParticipant",
            json!({ "user": "a\u{1b}" }),
            "`user` is \"a\\u{1b}\"; expected 1 to 128 bytes",
        ),
        (
            "Conversations/Update",
            json!({ "details": { "title": long(257) } }),
            "`title` has 257 bytes; the limit is 256",
        ),
        ("Conversations/Update", json!({ "details": { "fields": { "a": long(1_025) } } }), "`fields[\"a\"]` has 1025"),
        (
            "Conversations/SetPermissions",
            json!({ "permissions": { "slowModeS": 86_401 } }),
            "86401 seconds; the limit is 86400",
        ),
    ]
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_refusal_names_the_field_the_value_and_the_limit() {
    let cluster = Processes::up(1, 4);
    let (node, token) = (cluster.channel("gateway-1"), cluster.token("ann", "phone"));
    let create = json!({ "conversation": "tea", "kind": "CONVERSATION_KIND_GROUP" });
    Way::Http(node.clone(), token.clone()).call("Conversations/Create", &create).await.unwrap();
    let mut wrong = Vec::new();
    for (call, mut request, expected) in cases() {
        request["conversation"] = json!("tea");
        let body = post(&node, &token, call, &request).await.unwrap().into_body().collect().await.unwrap().to_bytes();
        let error: Value = serde_json::from_slice(&body).unwrap();
        let message = error["message"].as_str().unwrap_or_default();
        let is_harmless = message.len() < 500 && !message.contains("secret") && !message.contains(char::is_control);
        if !(is_harmless && message.contains(expected)) {
            wrong.push(format!("{call}: {message:.600} lacks {expected}"));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}
