//! Cases for message search.

use serde_json::{Value, json};

use super::{
    Case,
    Told::{self, Fields, Refused},
    words::{eventually, group, seq, within},
};

pub(super) fn groups() -> Vec<Vec<Case>> {
    let search = |request: Value, told: Told| within("search", "Search/Messages", request, told);
    let hit = json!({
        "conversation": "$c-search", "highlights": [{ "start": 6, "length": 6 }],
        "event": { "seq": "3", "sender": "bob", "text": "微信支付 at the Café" },
    });
    vec![vec![
        group("search"),
        within("search", "bob:Messages/Send", json!({ "text": "微信支付 at the Café" }), seq(3)),
        eventually(search(json!({ "query": "支付" }), Fields(json!({ "hits": [hit], "next": null })))),
        search(json!({ "query": "\"THE cafe\"", "sender": "bob" }), Fields(json!({ "hits": [{}] }))),
        search(json!({ "query": "caf*", "hasFile": true }), Fields(json!({ "hits": null }))),
        search(json!({ "query": "cafe", "after": "nonsense" }), Refused("MALFORMED")),
        search(json!({ "sender": "a/b" }), Refused("BAD_ID")),
        ("Search/Messages", json!({ "query": "cafe", "conversation": "nowhere" }), Refused("UNKNOWN_CONVERSATION")),
    ]]
}
