//! Cases for text entities and unread mentions.

use serde_json::{Value, json};

use super::{
    Case,
    Told::{Fields, Refused},
    words::{eventually, group, seq, shown, within},
};

pub(super) fn groups() -> Vec<Vec<Case>> {
    vec![marks(), mentions()]
}

fn entity(kind: &str, start: u32, length: u32, value: &str) -> Value {
    let value = (!value.is_empty()).then_some(value);
    let mut entity = json!({ "kind": format!("ENTITY_KIND_{kind}"), "start": start, "length": length });
    value.into_iter().for_each(|value| entity["value"] = json!(value));
    entity
}

fn marks() -> Vec<Case> {
    let case = |call, fields, told| within("marks", call, fields, told);
    let bad = |entities: Vec<Value>| {
        case("Messages/Send", json!({ "text": "a né b", "entities": entities }), Refused("BAD_ENTITY"))
    };
    let first =
        json!({ "text": "a né b", "entities": [entity("LINK", 2, 3, "https://a.b/c"), entity("SPOILER", 6, 1, "")] });
    let code = [entity("CODE", 1, 2, "sh")];
    vec![
        group("marks"),
        case("Messages/Send", first.clone(), seq(3)),
        shown("marks", 3, first),
        bad(vec![entity("BOLD", 2, 2, "")]),
        bad(vec![entity("BOLD", 6, 2, "")]),
        bad(vec![entity("BOLD", 1, 0, "")]),
        bad(vec![entity("BOLD", u32::MAX, u32::MAX, "")]),
        bad(vec![entity("UNSPECIFIED", 0, 1, "")]),
        bad(vec![entity("LINK", 0, 1, "javascript:alert(1)")]),
        bad(vec![entity("MENTION", 0, 1, "a/b")]),
        bad(vec![entity("BOLD", 0, 1, ""); 101]),
        case("Messages/Edit", json!({ "seq": 3, "text": "x", "entities": code }), Refused("BAD_ENTITY")),
        case("Messages/Edit", json!({ "seq": 3, "text": "$ls", "entities": code }), seq(4)),
        shown("marks", 3, json!({ "text": "$ls", "entities": code })),
        case("Messages/Delete", json!({ "seq": 3 }), seq(5)),
        case(
            "Messages/History",
            json!({ "afterSeq": 2, "limit": 2, "withDeleted": true }),
            Fields(json!({ "events": [{ "deleted": true, "entities": null }, { "deleted": true, "entities": null }] })),
        ),
    ]
}

fn mentions() -> Vec<Case> {
    let case = |call, fields, told| within("mentions", call, fields, told);
    let of = |kind, user| json!({ "text": "hi @you", "entities": [entity(kind, 3, 4, user)] });
    let listed = |seqs: Value| {
        let told = Fields(json!({ "conversations": [{ "conversation": "$c-mentions", "mentions": seqs }] }));
        ("Conversations/List", json!({ "after": "$c-mention", "limit": 1 }), told)
    };
    vec![
        group("mentions"),
        case("bob:Messages/Send", of("MENTION", "ann"), seq(3)),
        case("bob:Messages/Send", of("MENTION", "carol"), seq(4)),
        case("bob:Messages/Send", of("MENTION_ALL", ""), seq(5)),
        case("Messages/Send", of("MENTION_ALL", ""), seq(6)),
        case("bob:Messages/Send", of("MENTION", "ann"), seq(7)),
        eventually(listed(json!(["3", "5", "7"]))),
        case("bob:Messages/Delete", json!({ "seq": 5 }), seq(8)),
        ("Users/MoveCursors", json!({ "read": [{ "conversation": "$c-mentions", "seq": 3 }] }), Fields(json!({}))),
        listed(json!(["7"])),
    ]
}
