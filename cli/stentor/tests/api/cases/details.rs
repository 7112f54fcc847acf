//! Cases for titles, descriptions, pictures and custom fields.

use serde_json::{Map, Value, json};

use super::{
    Case,
    Told::{self, Fields, Refused},
    words::{again, changed, eventually, group, seq, shown, within},
};

const UPDATE: &str = "Conversations/Update";

pub(super) fn groups() -> Vec<Vec<Case>> {
    vec![changes(), texts(), fields(), conditions()]
}

fn update(topic: &str, details: Value, told: Told) -> Case {
    within(topic, UPDATE, json!({ "details": details }), told)
}

fn changes() -> Vec<Case> {
    let case = |details, told| update("details", details, told);
    let told =
        |details: Value| within("details", "Conversations/Show", json!({}), Fields(json!({ "details": details })));
    // It is the next one behind this name.
    let listed = |details: Value| {
        let conversation = json!({ "conversation": "$c-details", "details": details });
        let told = Fields(json!({ "conversations": [conversation] }));
        ("Conversations/List", json!({ "after": "$c-detail", "limit": 1 }), told)
    };
    let line = "one\n\ttwo";
    vec![
        group("details"),
        eventually(listed(Value::Null)),
        case(json!({ "title": "Tea" }), changed(3, 3)),
        told(json!({ "title": "Tea", "description": null, "picture": null, "fields": null })),
        case(json!({ "description": line, "picture": "https://example.org/tea.png" }), changed(4, 4)),
        case(json!({ "fields": { "colour": "green", "cups": "2" } }), changed(5, 5)),
        told(json!({
            "title": "Tea", "description": line, "picture": "https://example.org/tea.png",
            "fields": { "colour": "green", "cups": "2" },
        })),
        listed(
            json!({ "title": "Tea", "picture": "https://example.org/tea.png", "description": null, "fields": null }),
        ),
        shown(
            "details",
            5,
            json!({
                "relation": "RELATION_DETAILS", "sender": "ann", "version": "5", "kind": null, "text": null,
                "details": { "title": null, "fields": { "colour": "green", "cups": "2" } },
            }),
        ),
        case(json!({ "title": "", "fields": { "colour": "", "cups": "3" } }), changed(6, 6)),
        told(json!({ "title": null, "description": line, "fields": { "colour": null, "cups": "3" } })),
        case(json!({ "title": "Tea for two" }), changed(7, 7)),
        within(
            "details",
            "bob:Conversations/Show",
            json!({}),
            Fields(json!({ "details": { "title": "Tea for two" } })),
        ),
    ]
}

fn texts() -> Vec<Case> {
    let case = |name: &str, text: &str, told| update("texts-of-details", json!({ name: text }), told);
    let bad = || Refused("BAD_DETAILS");
    vec![
        group("texts-of-details"),
        case("title", &"x".repeat(256), changed(3, 3)),
        case("title", &"x".repeat(257), bad()),
        case("title", &"é".repeat(129), bad()),
        case("title", "two\nlines", bad()),
        case("title", "\u{1b}[2J", bad()),
        case("title", "\u{200f}שלום 👩\u{200d}👧", changed(4, 4)),
        case("description", &"x".repeat(4_096), changed(5, 5)),
        case("description", &"x".repeat(4_097), bad()),
        case("description", "a\0b", bad()),
        case("picture", &"x".repeat(1_024), changed(6, 6)),
        case("picture", &"x".repeat(1_025), bad()),
        case("picture", "two\nlines", bad()),
        update("texts-of-details", json!({}), bad()),
        within(
            "texts-of-details",
            "Conversations/Show",
            json!({}),
            Fields(json!({ "version": "6", "details": { "title": "\u{200f}שלום 👩\u{200d}👧" } })),
        ),
    ]
}

fn fields() -> Vec<Case> {
    let case = |name: &str, value: &str, told| update("fields", json!({ "fields": { name: value } }), told);
    let some = |count| Value::Object((0..count).map(|n| (format!("f{n}"), json!("x"))).collect::<Map<_, _>>());
    let bad = || Refused("BAD_DETAILS");
    vec![
        group("fields"),
        case("", "x", bad()),
        case(&"x".repeat(65), "x", bad()),
        case("two\nlines", "x", bad()),
        case("x", &"x".repeat(1_025), bad()),
        case("x", "\u{7}", bad()),
        update("fields", json!({ "fields": some(65) }), bad()),
        update("fields", json!({ "fields": some(64) }), changed(3, 3)),
        case("one more", "x", bad()),
        case("f0", "two\nlines", changed(4, 4)),
        case("f1", "", changed(5, 5)),
        case(&"é".repeat(32), &"x".repeat(1_024), changed(6, 6)),
    ]
}

fn conditions() -> Vec<Case> {
    let case = |mut fields: Value, told| {
        fields["details"] = json!({ "title": "x" });
        within("versions-of-details", UPDATE, fields, told)
    };
    vec![
        group("versions-of-details"),
        case(json!({ "expectVersion": 1 }), Refused("WRONG_VERSION")),
        case(json!({ "expectVersion": 2 }), changed(3, 3)),
        case(json!({ "clientId": "k" }), seq(4)),
        case(json!({ "clientId": "k" }), again(4)),
        within(
            "versions-of-details",
            UPDATE,
            json!({ "clientId": "k", "details": { "title": "y" } }),
            Refused("CLIENT_ID_REUSED"),
        ),
        case(json!({ "clientId": "k\n" }), Refused("BAD_ID")),
    ]
}
