//! Cases for pinned messages and who may pin.

use serde_json::{Value, json};

use super::{
    Case,
    Told::{Fields, Refused},
    words::{changed, group, seq, shown, unchanged, within},
};

const PIN: &str = "Messages/Pin";

pub(super) fn groups() -> Vec<Vec<Case>> {
    vec![order(), channel()]
}

fn order() -> Vec<Case> {
    let case = |seq: u64, remove: bool, told| within("pins", PIN, json!({ "seq": seq, "remove": remove }), told);
    let pinned = |seqs: Value| within("pins", "Conversations/Show", json!({}), Fields(json!({ "pinned": seqs })));
    let send = |at| within("pins", "Messages/Send", json!({ "text": "x" }), seq(at));
    vec![
        group("pins"),
        send(3),
        send(4),
        case(4, false, seq(5)),
        case(3, false, seq(6)),
        pinned(json!(["4", "3"])),
        case(4, false, unchanged()),
        shown("pins", 4, json!({ "text": "x", "pinned": true })),
        shown("pins", 5, json!({ "relation": "RELATION_PINNED", "aboutSeq": "4", "kind": null })),
        case(4, true, seq(7)),
        pinned(json!(["3"])),
        case(4, true, unchanged()),
        shown("pins", 4, json!({ "text": "x", "pinned": null })),
        shown("pins", 7, json!({ "relation": "RELATION_UNPINNED", "aboutSeq": "4" })),
        case(4, false, seq(8)),
        pinned(json!(["3", "4"])),
        case(5, false, Refused("BAD_KIND")),
        case(1, false, Refused("BAD_KIND")),
        case(9, false, Refused("UNKNOWN_EVENT")),
    ]
}

/// Those who lead a channel choose what stands out.
fn channel() -> Vec<Case> {
    let case = |call, fields, told| within("pins-of-a-channel", call, fields, told);
    let role = |role: &str| json!({ "user": "bob", "role": role });
    vec![
        case("Conversations/Create", json!({ "kind": "CONVERSATION_KIND_CHANNEL", "participants": ["bob"] }), seq(1)),
        case("Messages/Send", json!({ "text": "news" }), seq(3)),
        case("bob:Messages/Pin", json!({ "seq": 3 }), Refused("PERMISSION_DENIED")),
        case("Conversations/ChangeRole", role("ROLE_WRITER"), changed(4, 3)),
        case("bob:Messages/Pin", json!({ "seq": 3 }), Refused("PERMISSION_DENIED")),
        case("bob:Messages/Send", json!({ "text": "of a writer" }), seq(5)),
        case("Conversations/ChangeRole", role("ROLE_ADMIN"), changed(6, 4)),
        case("bob:Messages/Pin", json!({ "seq": 3 }), seq(7)),
    ]
}
