//! Cases for deleting messages: who may, and what remains.

use serde_json::{Value, json};

use super::{
    Case,
    Told::{Fields, Refused},
    words::{at, events, group, seq, shown, unchanged, within},
};

const DELETE: &str = "Messages/Delete";

pub(super) fn groups() -> Vec<Vec<Case>> {
    vec![left(), authors(), direct()]
}

/// What can still be done about a deleted message, and what is told of it.
fn left() -> Vec<Case> {
    let case = |call, mut fields: Value, told| {
        fields["seq"] = json!(3);
        within("deleted", call, fields, told)
    };
    let stub = |mut event: Value| {
        event["deleted"] = json!(true);
        let fields = json!({ "afterSeq": 2, "limit": 1, "withDeleted": true });
        within("deleted", "Messages/History", fields, events(json!([event])))
    };
    vec![
        group("deleted"),
        within("deleted", "Messages/Send", json!({ "text": "gone" }), seq(3)),
        case("bob:Messages/React", json!({ "reaction": "👍" }), seq(4)),
        case("Messages/Pin", json!({}), seq(5)),
        within("deleted", "bob:Messages/Send", json!({ "text": "an answer", "replyTo": 3 }), seq(6)),
        case(DELETE, json!({}), seq(7)),
        shown("deleted", 7, json!({ "relation": "RELATION_DELETED", "aboutSeq": "3", "sender": "ann", "kind": null })),
        stub(json!({ "text": null, "reactions": null, "pinned": null, "replies": 1 })),
        within("deleted", "Conversations/Show", json!({}), Fields(json!({ "pinned": null, "head": "7" }))),
        case(DELETE, json!({}), unchanged()),
        case("Messages/React", json!({ "reaction": "👍" }), Refused("UNKNOWN_EVENT")),
        case("bob:Messages/React", json!({ "reaction": "👍", "remove": true }), Refused("UNKNOWN_EVENT")),
        case("Messages/Edit", json!({ "text": "back" }), Refused("UNKNOWN_EVENT")),
        case("Messages/Pin", json!({}), Refused("UNKNOWN_EVENT")),
        case("Messages/Pin", json!({ "remove": true }), Refused("UNKNOWN_EVENT")),
        // Whoever writes it may not have heard of the deletion.
        within("deleted", "Messages/Send", json!({ "text": "a late answer", "replyTo": 3 }), seq(8)),
        stub(json!({ "replies": 2 })),
    ]
}

fn authors() -> Vec<Case> {
    let case = |call, seq: u64, told| within("deleters", call, json!({ "seq": seq }), told);
    let send = |call, at| within("deleters", call, json!({ "text": "x" }), seq(at));
    vec![
        group("deleters"),
        send("Messages/Send", 3),
        send("bob:Messages/Send", 4),
        send("bob:Messages/Send", 5),
        case("bob:Messages/Delete", 4, seq(6)),
        case(DELETE, 5, seq(7)),
        case(DELETE, 6, Refused("BAD_KIND")),
        case(DELETE, 2, Refused("BAD_KIND")),
        case(DELETE, 8, Refused("UNKNOWN_EVENT")),
        case(DELETE, 0, Refused("UNKNOWN_EVENT")),
    ]
}

/// Nobody leads a conversation of two. All ways share this one: its first message is of bob, whichever way began it.
fn direct() -> Vec<Case> {
    let case = |call, fields, told| at("direct/ann/bob", call, fields, told);
    vec![
        case(
            "bob:Conversations/Create",
            json!({ "kind": "CONVERSATION_KIND_DIRECT", "participants": ["ann"] }),
            Fields(json!({ "conversation": "direct/ann/bob", "seq": "1" })),
        ),
        case("bob:Messages/Send", json!({ "text": "x" }), Fields(json!({}))),
        case(DELETE, json!({ "seq": 3 }), Refused("PERMISSION_DENIED")),
    ]
}
