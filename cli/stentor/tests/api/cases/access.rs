//! Cases for permissions, bans, mutes and join links.

use serde_json::{Value, json};

use super::{
    Case,
    Told::{self, Fields, Refused},
    words::{changed, group, seq, shown, unchanged, within},
};

pub(super) fn groups() -> Vec<Vec<Case>> {
    vec![permissions(), slow_mode(), mutes(), bans(), links()]
}

fn set(topic: &str, permissions: Value, told: Told) -> Case {
    within(topic, "Conversations/SetPermissions", json!({ "permissions": permissions }), told)
}

fn permissions() -> Vec<Case> {
    let case = |call, fields, told| within("permissions", call, fields, told);
    let set = |permissions, told| set("permissions", permissions, told);
    let told =
        |permissions: Value| case("Conversations/Show", json!({}), Fields(json!({ "permissions": permissions })));
    let usual = json!({
        "send": "ROLE_WRITER", "react": "ROLE_READER", "pin": "ROLE_WRITER", "invite": "ROLE_ADMIN",
        "changeDetails": "ROLE_ADMIN", "deleteMessages": "ROLE_ADMIN", "slowModeS": null,
    });
    let now = json!({ "send": "ROLE_ADMIN", "invite": "ROLE_WRITER" });
    vec![
        group("permissions"),
        told(usual.clone()),
        set(now.clone(), seq(3)),
        set(now.clone(), unchanged()),
        told(now.clone()),
        shown("permissions", 3, json!({ "relation": "RELATION_PERMISSIONS", "access": { "permissions": now } })),
        case("bob:Messages/Send", json!({ "text": "x" }), Refused("PERMISSION_DENIED")),
        case("Messages/Send", json!({ "text": "x" }), seq(4)),
        case("bob:Conversations/AddParticipant", json!({ "user": "carol" }), changed(5, 4)),
        case(
            "bob:Conversations/SetPermissions",
            json!({ "permissions": { "send": "ROLE_READER" } }),
            Refused("PERMISSION_DENIED"),
        ),
        set(json!({}), Refused("MALFORMED")),
        case(
            "Conversations/SetPermissions",
            json!({ "permissions": { "pin": "ROLE_OWNER" }, "expectVersion": 3 }),
            Refused("WRONG_VERSION"),
        ),
        set(json!({ "send": "ROLE_UNSPECIFIED", "invite": "ROLE_UNSPECIFIED" }), seq(6)),
        told(usual),
    ]
}

fn slow_mode() -> Vec<Case> {
    let case = |call, fields, told| within("slow", call, fields, told);
    let set = |seconds: u64, told| set("slow", json!({ "slowModeS": seconds }), told);
    let send = |call, told| case(call, json!({ "text": "x" }), told);
    vec![
        group("slow"),
        set(86_401, Refused("MALFORMED")),
        set(86_400, seq(3)),
        send("bob:Messages/Send", seq(4)),
        send("bob:Messages/Send", Refused("SLOW_MODE")),
        case("bob:Messages/Edit", json!({ "seq": 4, "text": "y" }), seq(5)),
        send("Messages/Send", seq(6)),
        send("Messages/Send", seq(7)),
        set(0, seq(8)),
        send("bob:Messages/Send", seq(9)),
    ]
}

fn mutes() -> Vec<Case> {
    let case = |call, fields, told| within("mutes", call, fields, told);
    let mute = |user: &str, told| {
        case(
            "Conversations/Restrict",
            json!({ "user": user, "restriction": "RESTRICTION_MUTE", "forMs": 3_600_000 }),
            told,
        )
    };
    let lift = json!({ "user": "bob", "restriction": "RESTRICTION_MUTE", "lift": true });
    let muted = json!({ "refusal": { "reason": "MUTED" } });
    vec![
        group("mutes"),
        case("Messages/Send", json!({ "text": "x" }), seq(3)),
        mute("bob", seq(4)),
        shown("mutes", 4, json!({ "subject": "bob", "access": { "restriction": "RESTRICTION_MUTE", "lifted": null } })),
        case("bob:Messages/Send", json!({ "text": "x" }), Refused("MUTED")),
        case("bob:Messages/React", json!({ "seq": 3, "reaction": "👍" }), Refused("MUTED")),
        case("bob:Messages/History", json!({}), Fields(json!({ "head": "4" }))),
        case("bob:Conversations/Explain", json!({}), Fields(json!({ "explanations": vec![muted; 6] }))),
        case("Conversations/Restrict", lift.clone(), seq(5)),
        case("Conversations/Restrict", lift, unchanged()),
        mute("carol", Refused("NOT_A_PARTICIPANT")),
        mute("ann", Refused("PERMISSION_DENIED")),
        case("ann:Conversations/Restrict", json!({ "user": "bob" }), Refused("MALFORMED")),
        case("bob:Messages/Send", json!({ "text": "x" }), seq(6)),
    ]
}

fn bans() -> Vec<Case> {
    let case = |call, fields, told| within("bans", call, fields, told);
    let ban = |lift: bool| json!({ "user": "bob", "restriction": "RESTRICTION_BAN", "lift": lift });
    let listed = |bans: Value| case("Conversations/ListBans", json!({}), Fields(json!({ "bans": bans })));
    let banned = json!({ "allowed": null, "refusal": { "reason": "BANNED" } });
    vec![
        group("bans"),
        case("bob:Conversations/ListBans", json!({}), Refused("PERMISSION_DENIED")),
        listed(Value::Null),
        case("Conversations/Restrict", ban(false), seq(3)),
        shown("bans", 4, json!({ "kind": "EVENT_KIND_PARTICIPANT_REMOVED", "subject": "bob" })),
        listed(json!([{ "user": "bob", "by": "ann", "untilMs": null }])),
        case("Conversations/AddParticipant", json!({ "user": "bob" }), Refused("BANNED")),
        case("bob:Conversations/Explain", json!({}), Fields(json!({ "role": null, "explanations": vec![banned; 6] }))),
        case("bob:Conversations/Explain", json!({ "user": "ann" }), Refused("NOT_A_PARTICIPANT")),
        case("Conversations/Restrict", ban(true), seq(5)),
        case("Conversations/AddParticipant", json!({ "user": "bob" }), changed(6, 4)),
    ]
}

/// Their tokens are drawn: who joins by them is told elsewhere.
fn links() -> Vec<Case> {
    let case = |call, fields, told| within("links", call, fields, told);
    let link = json!({ "createdBy": "ann", "maxUses": 2, "uses": null, "endsMs": null, "approval": true });
    let revoke = |link: &str, told| case("Conversations/RevokeLink", json!({ "link": link }), told);
    vec![
        group("links"),
        case("bob:Conversations/CreateLink", json!({}), Refused("PERMISSION_DENIED")),
        case("Conversations/CreateLink", json!({ "maxUses": 2, "approval": true }), Fields(json!({ "link": link }))),
        case("Conversations/ListLinks", json!({}), Fields(json!({ "links": [link] }))),
        case("bob:Conversations/ListLinks", json!({}), Refused("PERMISSION_DENIED")),
        revoke("0123456789abcdef", unchanged()),
        revoke("tea", Refused("UNKNOWN_LINK")),
        ("Conversations/Join", json!({ "token": "tea" }), Refused("UNKNOWN_LINK")),
        case("Conversations/ListApplicants", json!({}), Fields(json!({ "applicants": null }))),
        case("Conversations/AnswerApplicant", json!({ "user": "carol" }), unchanged()),
        case("bob:Conversations/AnswerApplicant", json!({ "user": "carol" }), Refused("PERMISSION_DENIED")),
    ]
}
