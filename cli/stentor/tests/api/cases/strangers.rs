//! Cases for non-participants, unknown conversations and admin tokens.

use serde_json::{Value, json};

use super::{
    Case,
    Told::{Fields, Refused},
    words::{changed, events, group, seq, within},
};

pub(super) fn groups() -> Vec<Vec<Case>> {
    vec![closed(), all_refused("nobody", "UNKNOWN_CONVERSATION"), admin(), hold()]
}

/// What only participants may do.
fn all_refused(topic: &str, reason: &'static str) -> Vec<Case> {
    let calls = [
        ("Messages/React", json!({ "seq": 3, "reaction": "👍" })),
        ("Messages/Edit", json!({ "seq": 3, "text": "x" })),
        ("Messages/Delete", json!({ "seq": 3 })),
        ("Messages/Pin", json!({ "seq": 3 })),
        ("Messages/Vote", json!({ "seq": 3, "choices": [0] })),
        ("Messages/EndPoll", json!({ "seq": 3 })),
        ("Messages/GetSendState", json!({})),
        ("Conversations/Update", json!({ "details": { "title": "x" } })),
        ("Conversations/AddParticipant", json!({ "user": "ann" })),
        ("Conversations/RemoveParticipant", json!({ "user": "carol" })),
        ("Conversations/ChangeRole", json!({ "user": "carol", "role": "ROLE_ADMIN" })),
        ("Conversations/ListParticipants", json!({})),
    ];
    calls.into_iter().map(|(call, fields)| within(topic, call, fields, Refused(reason))).collect()
}

fn closed() -> Vec<Case> {
    let case = |call, fields, told| within("closed", call, fields, told);
    let cursor = json!({ "conversation": "$c-closed", "seq": 1 });
    let refused =
        |conversation: &str, reason: &str| json!({ "conversation": conversation, "refusal": { "reason": reason } });
    let mut cases = vec![
        case(
            "bob:Conversations/Create",
            json!({ "kind": "CONVERSATION_KIND_GROUP", "participants": ["carol"] }),
            seq(1),
        ),
        case("bob:Messages/Send", json!({ "text": "for carol" }), seq(3)),
        case("Conversations/Show", json!({}), Refused("NOT_A_PARTICIPANT")),
        case("Messages/History", json!({}), Refused("NOT_A_PARTICIPANT")),
        case("Messages/Send", json!({ "text": "x" }), Refused("NOT_A_PARTICIPANT")),
        (
            "Users/MoveCursors",
            json!({ "read": [cursor], "delivered": [{ "conversation": "$c-nobody", "seq": 1 }] }),
            Fields(json!({ "read": null, "delivered": null, "refused": [
                refused("$c-nobody", "UNKNOWN_CONVERSATION"), refused("$c-closed", "NOT_A_PARTICIPANT"),
            ] })),
        ),
        ("Presence/Get", json!({ "conversations": ["$c-closed"] }), Refused("NOT_A_PARTICIPANT")),
    ];
    cases.extend(all_refused("closed", "NOT_A_PARTICIPANT"));
    cases
}

/// An admin has an owner's rights without being there.
fn admin() -> Vec<Case> {
    let case = |call, fields, told| within("overseen", call, fields, told);
    vec![
        group("overseen"),
        case("Messages/Send", json!({ "text": "of ann" }), seq(3)),
        case("admin:Messages/History", json!({ "limit": 1 }), events(json!([{ "seq": "3", "text": "of ann" }]))),
        case(
            "admin:Conversations/ListParticipants",
            json!({}),
            Fields(json!({ "participants": [{ "user": "ann" }, { "user": "bob" }] })),
        ),
        case("admin:Messages/Send", json!({ "text": "of an admin" }), seq(4)),
        case("admin:Messages/React", json!({ "seq": 3, "reaction": "👍" }), seq(5)),
        case("admin:Messages/Edit", json!({ "seq": 3, "text": "amended" }), Refused("PERMISSION_DENIED")),
        case("admin:Messages/Edit", json!({ "seq": 4, "text": "amended" }), seq(6)),
        case("admin:Messages/Pin", json!({ "seq": 3 }), seq(7)),
        case("admin:Conversations/AddParticipant", json!({ "user": "carol", "role": "ROLE_OWNER" }), changed(8, 3)),
        case("admin:Conversations/RemoveParticipant", json!({ "user": "ann" }), changed(9, 4)),
        case("admin:Conversations/Update", json!({ "details": { "title": "overseen" } }), changed(10, 5)),
        case("admin:Messages/GetSendState", json!({}), Refused("UNKNOWN_DEVICE")),
        (
            "admin:Presence/Get",
            json!({ "users": ["$c-nobody"] }),
            Fields(json!({ "users": [{ "user": "$c-nobody" }] })),
        ),
        ("admin:Users/ListDevices", json!({ "user": "$c-nobody" }), Fields(json!({ "devices": null }))),
        case("admin:Conversations/Show", json!({}), Fields(json!({ "head": "10", "participants": 2 }))),
    ]
}

fn hold() -> Vec<Case> {
    let case = |call, fields, told| within("held", call, fields, told);
    let third = |mut fields: Value| {
        (fields["afterSeq"], fields["limit"]) = (json!(2), json!(1));
        fields
    };
    let hidden = || events(json!([{ "hidden": { "from": "3", "to": "3", "reason": "HIDDEN_REASON_REDACTED" } }]));
    vec![
        group("held"),
        case("Admin/Hold", json!({}), Refused("ADMIN_ONLY")),
        within("nobody", "admin:Admin/Hold", json!({}), Refused("UNKNOWN_CONVERSATION")),
        case("admin:Admin/Hold", json!({}), Fields(json!({}))),
        case("Messages/Send", json!({ "text": "evidence" }), seq(3)),
        case("Messages/Delete", json!({ "seq": 3 }), seq(4)),
        case("Messages/History", third(json!({ "held": true })), Refused("ADMIN_ONLY")),
        case("Messages/History", third(json!({ "withDeleted": false })), hidden()),
        case("admin:Messages/History", third(json!({})), hidden()),
        case("admin:Messages/History", third(json!({ "held": true })), events(json!([{ "text": "evidence" }]))),
        case("admin:Admin/Hold", json!({ "release": true }), Fields(json!({}))),
        case("admin:Messages/History", third(json!({ "held": true })), hidden()),
    ]
}
