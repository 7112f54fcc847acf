//! Cases for receipt counts, messages that vanish after being read, and saved messages.

use serde_json::{Value, json};

use super::{
    Case,
    Told::{Fields, Refused},
    words::{eventually, group, seq, shown, within},
};

pub(super) fn groups() -> Vec<Vec<Case>> {
    let case = |call, fields, told| within("reading", call, fields, told);
    let secret = |after_ms: u64| json!({ "text": "psst", "vanishAfterMs": after_ms, "vanishFromRead": true });
    let to = |seq: u64| json!([{ "conversation": "$c-reading", "seq": seq }]);
    let counts = json!({ "counts": [{ "seq": "4", "delivered": 2, "read": null }, { "seq": "3", "read": 1 }] });
    let two_of_three = json!({ "counts": [{ "seq": "7", "delivered": 2 }] });
    let saved = |seqs: Value| case("Conversations/Show", json!({}), Fields(json!({ "view": { "saved": seqs } })));
    let view = |fields| case("Users/SetView", fields, Fields(json!({})));
    vec![vec![
        group("reading"),
        case("Messages/Send", secret(600_000), seq(3)),
        case("Messages/Send", secret(600_000), seq(4)),
        case("Messages/Send", secret(0), Refused("BAD_TIME")),
        shown("reading", 3, json!({ "vanishAfterReadMs": "600000" })),
        // A device SDK moves this cursor by itself, at any time.
        ("Users/MoveCursors", json!({ "delivered": to(4) }), Fields(json!({}))),
        ("bob:Users/MoveCursors", json!({ "delivered": to(4), "read": to(3) }), Fields(json!({}))),
        eventually(case("Messages/CountReceipts", json!({ "seqs": [4, 3] }), Fields(counts))),
        shown("reading", 5, json!({ "relation": "RELATION_OPENED", "sender": "bob", "fromSeq": "3", "aboutSeq": "3" })),
        case("Messages/CountReceipts", json!({ "seqs": [3, 6] }), Refused("UNKNOWN_EVENT")),
        case("Messages/CountReceipts", json!({ "seqs": vec![3; 101] }), Refused("MALFORMED")),
        view(json!({ "save": 4 })),
        view(json!({ "save": 3 })),
        saved(json!(["3", "4"])),
        view(json!({ "unsave": 3 })),
        saved(json!(["4"])),
        case("Users/SetView", json!({ "save": 6 }), Refused("UNKNOWN_EVENT")),
        case("Users/SetView", json!({ "save": 5 }), Refused("BAD_KIND")),
        // A participant without a device is not counted.
        case("Conversations/AddParticipant", json!({ "user": "never-connected" }), seq(6)),
        case("Messages/Send", json!({ "text": "for three" }), seq(7)),
        ("Users/MoveCursors", json!({ "delivered": to(7) }), Fields(json!({}))),
        ("bob:Users/MoveCursors", json!({ "delivered": to(7) }), Fields(json!({}))),
        eventually(case("Messages/CountReceipts", json!({ "seqs": [7] }), Fields(two_of_three))),
    ]]
}
