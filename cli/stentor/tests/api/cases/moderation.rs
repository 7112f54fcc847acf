//! Cases for edits of polls, and for what a moderator removes: reactions, votes, hidden pins and scheduled messages.

use serde_json::{Value, json};

use super::{
    Case,
    Told::{Fields, Refused},
    words::{changed, group, seq, shown, unchanged, within},
};

pub(super) fn groups() -> Vec<Vec<Case>> {
    vec![edited_polls(), reactions(), hidden_pins(), scheduled(), muted_owner()]
}

fn poll(options: &[&str]) -> Value {
    let text = json!({ "question": "tea?", "options": options }).to_string();
    json!({ "seq": 3, "contentType": "application/vnd.stentor.poll+json", "text": text })
}

fn edited_polls() -> Vec<Case> {
    let case = |call, fields, told| within("edited-poll", call, fields, told);
    let (edit, vote) = ("Messages/Edit", "bob:Messages/Vote");
    vec![
        group("edited-poll"),
        case("Messages/Send", json!({ "text": "tea?" }), seq(3)),
        case(edit, poll(&["yes", "no"]), seq(4)),
        case(edit, poll(&["yes", "no", "later"]), seq(5)),
        case(vote, json!({ "seq": 3, "choices": [1], "expectEditedSeq": 4 }), Refused("POLL_CHANGED")),
        case(vote, json!({ "seq": 3, "choices": [2], "expectEditedSeq": 5 }), seq(6)),
        case(edit, poll(&["later", "no", "yes"]), Refused("POLL_HAS_VOTES")),
        case(edit, json!({ "seq": 3, "text": "no poll" }), Refused("POLL_HAS_VOTES")),
        case(edit, poll(&["yes", "no", "later"]), seq(7)),
        case("ann:Messages/Vote", json!({ "seq": 3, "user": "bob", "choices": [0] }), Refused("MALFORMED")),
        case(vote, json!({ "seq": 3, "user": "ann" }), Refused("PERMISSION_DENIED")),
        case("ann:Messages/Vote", json!({ "seq": 3, "user": "bob" }), seq(8)),
        case(edit, json!({ "seq": 3, "text": "no poll" }), seq(9)),
        case(vote, json!({ "seq": 3, "choices": [0] }), Refused("BAD_KIND")),
    ]
}

fn reactions() -> Vec<Case> {
    let case = |call, user: &str, remove: bool, told| {
        within("moderated", call, json!({ "seq": 3, "reaction": "spam", "user": user, "remove": remove }), told)
    };
    vec![
        group("moderated"),
        within("moderated", "Messages/Send", json!({ "text": "news" }), seq(3)),
        case("bob:Messages/React", "", false, seq(4)),
        case("ann:Messages/React", "bob", false, Refused("MALFORMED")),
        case("ann:Messages/React", "a/b", true, Refused("BAD_ID")),
        case("bob:Messages/React", "ann", true, Refused("PERMISSION_DENIED")),
        case("ann:Messages/React", "bob", true, seq(5)),
        case("ann:Messages/React", "bob", true, unchanged()),
        shown("moderated", 3, json!({ "text": "news", "reactions": null })),
        shown("moderated", 5, json!({ "relation": "RELATION_REACTION_REMOVED", "sender": "ann", "subject": "bob" })),
    ]
}

fn hidden_pins() -> Vec<Case> {
    let case = |call, fields, told| within("hidden-pins", call, fields, told);
    let unpin = || json!({ "seq": 2, "remove": true });
    vec![
        case("Conversations/Create", json!({ "kind": "CONVERSATION_KIND_GROUP" }), seq(1)),
        case("Messages/Send", json!({ "text": "old" }), seq(2)),
        case("Messages/Pin", json!({ "seq": 2 }), seq(3)),
        case("Conversations/AddParticipant", json!({ "user": "bob" }), changed(4, 2)),
        case("bob:Messages/ListPins", json!({}), Refused("PERMISSION_DENIED")),
        case("bob:Messages/Pin", unpin(), Refused("UNKNOWN_EVENT")),
        case("Conversations/ChangeRole", json!({ "user": "bob", "role": "ROLE_ADMIN" }), changed(5, 3)),
        case("bob:Messages/ListPins", json!({}), Fields(json!({ "pins": [{ "seq": "2", "hidden": true }] }))),
        case("bob:Messages/Pin", unpin(), seq(6)),
        case("admin:Messages/ListPins", json!({}), Fields(json!({ "pins": null }))),
    ]
}

fn scheduled() -> Vec<Case> {
    let case = |call, fields, told| within("spam", call, fields, told);
    let at_ms = std::time::UNIX_EPOCH.elapsed().unwrap().as_millis() as u64 + 3_600_000;
    let later = json!({ "message": { "conversation": "$c-spam", "text": "buy" }, "atMs": at_ms });
    let (listed, done) = (|messages: Value| Fields(json!({ "messages": messages })), || Fields(json!({})));
    let failed = || listed(json!([{ "body": "YnV5", "refusal": "CANCELLED_BY_MODERATOR" }]));
    vec![
        group("spam"),
        ("bob:Messages/Schedule", later, done()),
        case("bob:Messages/ListScheduled", json!({ "all": true }), Refused("PERMISSION_DENIED")),
        case("ann:Messages/ListScheduled", json!({ "all": true }), listed(json!([{ "user": "bob", "body": null }]))),
        case("ann:Messages/Unschedule", json!({ "user": "bob" }), done()),
        case("ann:Messages/ListScheduled", json!({ "all": true }), listed(Value::Null)),
        case("bob:Messages/ListScheduled", json!({}), failed()),
        case("bob:Conversations/RemoveParticipant", json!({ "user": "bob" }), changed(3, 3)),
        case("bob:Messages/ListScheduled", json!({}), failed()),
        case("bob:Messages/Unschedule", json!({ "user": "bob" }), done()),
        case("bob:Messages/ListScheduled", json!({}), Refused("NOT_A_PARTICIPANT")),
    ]
}

fn muted_owner() -> Vec<Case> {
    let case = |call, fields, told| within("muted-owner", call, fields, told);
    let mute = |for_ms: u64| json!({ "user": "ann", "restriction": "RESTRICTION_MUTE", "forMs": for_ms });
    let role = |role: &str| json!({ "user": "bob", "role": role });
    vec![
        group("muted-owner"),
        case("admin:Conversations/Restrict", mute(0), Refused("LAST_OWNER")),
        case("admin:Conversations/Restrict", mute(3_600_000), seq(3)),
        case("Conversations/ChangeRole", role("ROLE_READER"), Refused("MUTED")),
        case("Conversations/ChangeRole", role("ROLE_OWNER"), changed(4, 3)),
    ]
}
