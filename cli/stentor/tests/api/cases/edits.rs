//! Cases for edits: who may edit what, and what history returns.

use serde_json::{Value, json};

use super::{
    Case,
    Told::Refused,
    words::{events, group, seq, shown, within},
};

const EDIT: &str = "Messages/Edit";

pub(super) fn groups() -> Vec<Vec<Case>> {
    vec![words(), authors(), client_ids()]
}

fn words() -> Vec<Case> {
    let case = |mut fields: Value, told| {
        fields["seq"] = json!(3);
        within("edits", EDIT, fields, told)
    };
    vec![
        group("edits"),
        within("edits", "Messages/Send", json!({ "text": "frist" }), seq(3)),
        case(json!({ "text": "first" }), seq(4)),
        within(
            "edits",
            "Messages/History",
            json!({ "afterSeq": 2, "limit": 1, "withDeleted": false }),
            events(json!([{ "seq": "3", "text": "first", "editedSeq": "4", "kind": "EVENT_KIND_MESSAGE" }])),
        ),
        shown("edits", 4, json!({ "relation": "RELATION_EDIT", "aboutSeq": "3", "text": "first", "kind": null })),
        case(json!({ "text": "*first*", "contentType": "text/markdown" }), seq(5)),
        shown("edits", 3, json!({ "text": "*first*", "contentType": "text/markdown" })),
        shown("edits", 4, json!({ "text": "first", "contentType": "text/plain; charset=utf-8" })),
        case(json!({ "body": "AP+A", "contentType": "image/png" }), seq(6)),
        shown("edits", 3, json!({ "body": "AP+A", "contentType": "image/png", "text": null })),
        case(json!({ "text": "é".repeat(30_721) }), Refused("BODY_TOO_LARGE")),
        case(json!({ "text": "x", "contentType": "text/é" }), Refused("BAD_CONTENT_TYPE")),
        case(json!({ "text": "x", "body": "aGk=" }), Refused("MALFORMED")),
        shown("edits", 3, json!({ "body": "AP+A" })),
    ]
}

fn authors() -> Vec<Case> {
    let case = |call, seq: u64, told| within("authors", call, json!({ "seq": seq, "text": "edited" }), told);
    let send = |call, fields, at| within("authors", call, fields, seq(at));
    vec![
        group("authors"),
        send("Messages/Send", json!({ "text": "waves", "kind": "EVENT_KIND_ACTION" }), 3),
        case(EDIT, 3, seq(4)),
        shown("authors", 3, json!({ "text": "edited", "kind": "EVENT_KIND_ACTION", "sender": "ann" })),
        send("bob:Messages/Send", json!({ "text": "of bob", "replyTo": 3 }), 5),
        // Also for the owner.
        case(EDIT, 5, Refused("PERMISSION_DENIED")),
        case("bob:Messages/Edit", 5, seq(6)),
        shown("authors", 5, json!({ "text": "edited", "relation": "RELATION_REPLY", "aboutSeq": "3" })),
        case(EDIT, 4, Refused("BAD_KIND")),
    ]
}

fn client_ids() -> Vec<Case> {
    let case = |text: &str, told| within("edit-keys", EDIT, json!({ "seq": 3, "text": text, "clientId": "k" }), told);
    vec![
        group("edit-keys"),
        within("edit-keys", "Messages/Send", json!({ "text": "one" }), seq(3)),
        case("two", seq(4)),
        within("edit-keys", EDIT, json!({ "seq": 3, "text": "three" }), seq(5)),
        // A repeat does not undo what came between.
        case("two", seq(4)),
        shown("edit-keys", 3, json!({ "text": "three" })),
        case("four", Refused("CLIENT_ID_REUSED")),
        within("edit-keys", "Messages/Send", json!({ "text": "two", "clientId": "k" }), Refused("CLIENT_ID_REUSED")),
        within("edit-keys", EDIT, json!({ "seq": 3, "text": "x", "clientId": "k".repeat(65) }), Refused("BAD_ID")),
    ]
}
