//! Repeats under the same client id: the first result, no second effect, and a refusal for another request.

use serde_json::{Value, json};

use super::{
    Case,
    Told::{self, Fields, Refused},
    words::{again, changed, group, seq, within},
};

pub(super) fn groups() -> Vec<Vec<Case>> {
    vec![participants(), links(), schedules()]
}

fn participants() -> Vec<Case> {
    let case = |call, key, told| {
        within("retried", call, json!({ "user": "carol", "role": "ROLE_READER", "clientId": key }), told)
    };
    let first = |seq: u64| Fields(json!({ "seq": seq.to_string(), "version": seq.to_string(), "repeat": true }));
    vec![
        group("retried"),
        case("Conversations/AddParticipant", "add", changed(3, 3)),
        case("Conversations/AddParticipant", "add", first(3)),
        case("Conversations/ChangeRole", "role", changed(4, 4)),
        case("Conversations/RemoveParticipant", "add", Refused("CLIENT_ID_REUSED")),
        case("Conversations/RemoveParticipant", "remove", changed(5, 5)),
        case("Conversations/RemoveParticipant", "remove", first(5)),
        // Late repeats neither bring her back nor report the newer version.
        case("Conversations/AddParticipant", "add", first(3)),
        case("Conversations/ChangeRole", "role", again(4)),
        within("retried", "Conversations/Show", json!({}), Fields(json!({ "head": "5", "participants": 2 }))),
    ]
}

fn links() -> Vec<Case> {
    let create = |fields, told| within("retried-links", "Conversations/CreateLink", fields, told);
    let link = || Fields(json!({ "link": { "maxUses": 2 } }));
    vec![
        group("retried-links"),
        create(json!({ "maxUses": 2, "clientId": "k" }), link()),
        create(json!({ "maxUses": 2, "clientId": "k" }), link()),
        create(json!({ "maxUses": 3, "clientId": "k" }), Refused("CLIENT_ID_REUSED")),
        create(json!({ "clientId": "k".repeat(65) }), Refused("BAD_ID")),
        within("retried-links", "Conversations/ListLinks", json!({}), Fields(json!({ "links": [{}] }))),
        within("retried-links", "Messages/Send", json!({ "text": "x" }), seq(4)),
    ]
}

fn schedules() -> Vec<Case> {
    let now = std::time::UNIX_EPOCH.elapsed().unwrap().as_millis() as u64;
    let schedule = |mut message: Value, at_ms: u64, told: Told| -> Case {
        message["conversation"] = json!("$c-retried-later");
        ("Messages/Schedule", json!({ "message": message, "atMs": at_ms, "clientId": "k" }), told)
    };
    let (tea, at_ms) = (|| json!({ "text": "tea" }), now + 3_600_000);
    vec![
        group("retried-later"),
        schedule(tea(), 1, Refused("BAD_TIME")),
        schedule(json!({ "text": "tea", "sendNo": 1 }), at_ms, Refused("MALFORMED")),
        schedule(json!({}), at_ms, Refused("EMPTY_BODY")),
        schedule(tea(), at_ms, Fields(json!({}))),
        schedule(tea(), at_ms, Fields(json!({}))),
        schedule(tea(), at_ms + 1, Refused("CLIENT_ID_REUSED")),
        schedule(json!({ "text": "coffee" }), at_ms, Refused("CLIENT_ID_REUSED")),
        within("retried-later", "Messages/ListScheduled", json!({}), Fields(json!({ "messages": [{}] }))),
    ]
}
