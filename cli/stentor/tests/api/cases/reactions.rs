//! Cases for reactions: who may react to what, and the counts in history.

use serde_json::{Value, json};

use super::{
    Case,
    Told::Refused,
    words::{events, group, seq, shown, unchanged, within},
};

pub(super) fn groups() -> Vec<Vec<Case>> {
    vec![counts(), texts()]
}

fn of(reaction: &str, count: u32, own: bool) -> Value {
    json!({ "reaction": reaction, "count": count, "own": if own { json!(true) } else { Value::Null } })
}

fn counts() -> Vec<Case> {
    let case = |call, seq: u64, reaction: &str, told| {
        within("reactions", call, json!({ "seq": seq, "reaction": reaction }), told)
    };
    let back = |call, reaction: &str, told| {
        within("reactions", call, json!({ "seq": 3, "reaction": reaction, "remove": true }), told)
    };
    let counted = |reactions: Value| shown("reactions", 3, json!({ "reactions": reactions }));
    vec![
        group("reactions"),
        within("reactions", "Messages/Send", json!({ "text": "tea?" }), seq(3)),
        counted(Value::Null),
        case("Messages/React", 3, "👍", seq(4)),
        case("Messages/React", 3, "👍", unchanged()),
        case("bob:Messages/React", 3, "🎉", seq(5)),
        case("bob:Messages/React", 3, "👍", seq(6)),
        counted(json!([of("👍", 2, true), of("🎉", 1, false)])),
        within(
            "reactions",
            "bob:Messages/History",
            json!({ "afterSeq": 2, "limit": 1 }),
            events(json!([{ "reactions": [of("👍", 2, true), of("🎉", 1, true)] }])),
        ),
        shown(
            "reactions",
            5,
            json!({
                "relation": "RELATION_REACTION_ADDED", "aboutSeq": "3", "reaction": "🎉", "sender": "bob", "kind": null,
                "text": null,
            }),
        ),
        back("Messages/React", "🎉", unchanged()),
        back("Messages/React", "👍", seq(7)),
        counted(json!([of("👍", 1, false), of("🎉", 1, false)])),
        shown("reactions", 7, json!({ "relation": "RELATION_REACTION_REMOVED", "aboutSeq": "3", "reaction": "👍" })),
        back("bob:Messages/React", "👍", seq(8)),
        back("bob:Messages/React", "🎉", seq(9)),
        counted(Value::Null),
        case("Messages/React", 2, "👋", seq(10)),
        shown("reactions", 2, json!({ "kind": "EVENT_KIND_PARTICIPANT_ADDED", "reactions": [of("👋", 1, true)] })),
        case("Messages/React", 0, "👍", Refused("UNKNOWN_EVENT")),
        // The reaction itself would be event 11.
        case("Messages/React", 11, "👍", Refused("UNKNOWN_EVENT")),
    ]
}

fn texts() -> Vec<Case> {
    let case = |reaction: &str, told| {
        within("reaction-texts", "Messages/React", json!({ "seq": 1, "reaction": reaction }), told)
    };
    vec![
        group("reaction-texts"),
        case("👋", seq(3)),
        // Another colour is another reaction.
        case("👋🏽", seq(4)),
        case("👩\u{200d}👩\u{200d}👧\u{200d}👦", seq(5)),
        case(":tea:", seq(6)),
        case(&"x".repeat(64), seq(7)),
        case(&"x".repeat(65), Refused("BAD_REACTION")),
        case("two\nlines", Refused("BAD_REACTION")),
        case("\0", Refused("BAD_REACTION")),
        shown(
            "reaction-texts",
            1,
            json!({ "reactions": [
                of("👋", 1, true), of("👋🏽", 1, true), of("👩\u{200d}👩\u{200d}👧\u{200d}👦", 1, true), of(":tea:", 1, true),
                of(&"x".repeat(64), 1, true),
            ] }),
        ),
    ]
}
