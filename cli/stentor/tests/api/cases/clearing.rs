//! Cases for deleting and clearing conversations, deleting for oneself, history filters, signals and the inbox.

use serde_json::{Value, json};

use super::{
    Case,
    Told::{Eventually, Fields, Refused},
    words::{events, group, seq, within},
};

pub(super) fn groups() -> Vec<Vec<Case>> {
    vec![deleting(), clearing(), filtering(), refused_filters()]
}

fn send(topic: &str, call: &'static str, number: u64) -> Case {
    within(topic, call, json!({ "text": format!("text {number}") }), seq(number))
}

/// The reader sees exactly these messages.
fn messages(topic: &str, call: &'static str, seqs: &[u64]) -> Case {
    within(topic, call, json!({ "messagesOnly": true }), events(of_seqs(seqs)))
}

fn of_seqs(seqs: &[u64]) -> Value {
    seqs.iter().map(|seq| json!({ "seq": seq.to_string() })).collect()
}

fn deleting() -> Vec<Case> {
    let at = |call, fields, told| within("gone", call, fields, told);
    let delete = || json!({ "clientId": "first" });
    vec![
        group("gone"),
        send("gone", "Messages/Send", 3),
        at("bob:Conversations/Delete", json!({}), Refused("PERMISSION_DENIED")),
        at("Conversations/Delete", delete(), Eventually(json!({ "finished": true }))),
        at("bob:Messages/History", json!({}), Refused("UNKNOWN_CONVERSATION")),
        at("Conversations/Show", json!({}), Refused("UNKNOWN_CONVERSATION")),
        at("Conversations/Delete", json!({}), Refused("UNKNOWN_CONVERSATION")),
        // The deletion has taken seq 4, and the device continues with its next send number.
        at("Conversations/Create", json!({ "kind": "CONVERSATION_KIND_GROUP" }), seq(5)),
        send("gone", "Messages/Send", 6),
        at("Conversations/Delete", delete(), Fields(json!({ "finished": true }))),
        messages("gone", "Messages/History", &[6]),
        at("bob:Messages/History", json!({}), Refused("NOT_A_PARTICIPANT")),
        at("bob:Conversations/Delete", json!({}), Refused("NOT_A_PARTICIPANT")),
        at("bob:Conversations/Clear", json!({}), Refused("NOT_A_PARTICIPANT")),
        at("bob:Conversations/Clear", json!({ "forEverybody": true }), Refused("NOT_A_PARTICIPANT")),
        at("bob:Messages/DeleteForMe", json!({ "seq": 6 }), Refused("NOT_A_PARTICIPANT")),
        at("bob:Messages/Signal", json!({ "contentType": "typing" }), Refused("NOT_A_PARTICIPANT")),
    ]
}

fn clearing() -> Vec<Case> {
    let at = |call, fields, told| within("cleared", call, fields, told);
    let cleared = |seq: &str| Fields(json!({ "clearedSeq": seq }));
    vec![
        group("cleared"),
        send("cleared", "bob:Messages/Send", 3),
        send("cleared", "bob:Messages/Send", 4),
        at("Messages/DeleteForMe", json!({ "seq": 3 }), Fields(json!({}))),
        at("Messages/DeleteForMe", json!({ "seq": 3 }), Fields(json!({}))),
        at("Messages/DeleteForMe", json!({ "seq": 2 }), Refused("BAD_KIND")),
        at("Messages/DeleteForMe", json!({ "seq": 9 }), Refused("UNKNOWN_EVENT")),
        messages("cleared", "Messages/History", &[4]),
        at("Messages/History", json!({ "seqs": [3] }), Fields(json!({ "events": null }))),
        at("Conversations/Clear", json!({}), cleared("4")),
        send("cleared", "bob:Messages/Send", 5),
        messages("cleared", "Messages/History", &[5]),
        messages("cleared", "bob:Messages/History", &[3, 4, 5]),
        at("bob:Conversations/Clear", json!({ "forEverybody": true }), Refused("PERMISSION_DENIED")),
        at("Conversations/Clear", json!({ "forEverybody": true, "clientId": "once" }), cleared("5")),
        send("cleared", "bob:Messages/Send", 7),
        at("Conversations/Clear", json!({ "forEverybody": true, "clientId": "once" }), cleared("5")),
        messages("cleared", "bob:Messages/History", &[7]),
        at(
            "Messages/History",
            json!({ "afterSeq": 5 }),
            events(json!([{ "relation": "RELATION_CLEARED" }, { "seq": "7" }])),
        ),
        at("Users/SetView", json!({ "hidden": true }), Refused("BAD_KIND")),
    ]
}

fn filtering() -> Vec<Case> {
    let at = |call, fields, told| within("filtered", call, fields, told);
    let page = |seqs, older: Option<&str>, newer: Option<&str>| {
        Fields(json!({ "events": of_seqs(seqs), "olderSeq": older, "newerSeq": newer }))
    };
    let history = |fields, told| at("Messages/History", fields, told);
    vec![
        group("filtered"),
        send("filtered", "Messages/Send", 3),
        at("Messages/React", json!({ "seq": 3, "reaction": "👍" }), seq(4)),
        send("filtered", "Messages/Send", 5),
        send("filtered", "Messages/Send", 6),
        at("Messages/Delete", json!({ "seq": 5 }), seq(7)),
        send("filtered", "Messages/Send", 8),
        history(json!({ "messagesOnly": true }), page(&[3, 6, 8], None, None)),
        // A bound skips the other events that the scan has passed.
        history(json!({ "messagesOnly": true, "limit": 2 }), page(&[6, 8], Some("4"), None)),
        history(json!({ "messagesOnly": true, "beforeSeq": 4 }), page(&[3], None, None)),
        history(json!({ "messagesOnly": true, "afterSeq": 0, "limit": 2 }), page(&[3, 6], None, Some("7"))),
        history(json!({ "seqs": [8, 4, 4, 5, 99, 0], "withDeleted": false }), page(&[4, 8], None, None)),
        history(json!({ "seqs": [8, 4, 3], "messagesOnly": true }), page(&[3, 8], None, None)),
        history(json!({ "aroundMs": 0, "limit": 4 }), page(&[1, 2], None, Some("2"))),
        history(json!({ "aroundMs": 1_u64 << 50, "limit": 2, "messagesOnly": true }), page(&[6, 8], Some("4"), None)),
        at("Messages/Signal", json!({ "contentType": "typing" }), Fields(json!({}))),
        at("Messages/Signal", json!({ "contentType": "x".repeat(16_385) }), Refused("BODY_TOO_LARGE")),
    ]
}

fn refused_filters() -> Vec<Case> {
    let requests = [
        json!({ "seqs": [1], "afterSeq": 0 }),
        json!({ "aroundMs": 1, "beforeSeq": 3 }),
        json!({ "aroundMs": 1, "seqs": [1] }),
        json!({ "messagesOnly": true, "thread": 3, "withDeleted": false }),
        json!({ "seqs": (1..=101).collect::<Vec<u64>>() }),
    ];
    requests.map(|request| within("filtered", "Messages/History", request, Refused("MALFORMED"))).into()
}

/// It runs alone, after the cases of cursors and presence. All ways share one user, and a page is shorter if another way
/// deletes one of its conversations meanwhile, or has just sent a message that fills a frame. `api/inbox.rs` checks the
/// order and the counts.
pub(super) fn inbox() -> Vec<Case> {
    let short = |topic| within(topic, "bob:Messages/Send", json!({ "text": "short" }), Fields(json!({})));
    vec![
        short("cursors"),
        short("presence"),
        (
            "Conversations/Inbox",
            json!({ "limit": 2 }),
            Fields(json!({ "entries": [{ "conversation": {} }, {}], "unread": {} })),
        ),
        ("Conversations/Inbox", json!({ "after": "nonsense" }), Refused("MALFORMED")),
        ("Users/CountUnread", json!({}), Fields(json!({}))),
    ]
}
