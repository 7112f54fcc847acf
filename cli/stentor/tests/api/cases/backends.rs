//! Cases for the setup of a new conversation, custom fields, silent and system messages, and batches.

use serde_json::{Value, json};

use super::{
    Case,
    Told::{Fields, Refused},
    words::{again, eventually, group, seq, shown, within},
};

const GROUP: &str = "CONVERSATION_KIND_GROUP";

pub(super) fn groups() -> Vec<Vec<Case>> {
    vec![setup(), without_caller(), fields(), flags(), batches()]
}

fn setup() -> Vec<Case> {
    let case = |call, fields, told| within("setup", call, fields, told);
    let create = |title: &str, role: &str| {
        json!({
            "kind": GROUP, "participants": ["bob"], "roles": { "bob": role }, "details": { "title": title },
            "permissions": { "pin": "ROLE_OWNER" }, "clientId": "setup",
        })
    };
    vec![
        case("Conversations/Create", create("a\nb", "ROLE_ADMIN"), Refused("BAD_DETAILS")),
        case("Conversations/Create", json!({ "kind": GROUP, "roles": { "bob": "ROLE_ADMIN" } }), Refused("MALFORMED")),
        case("Conversations/Create", create("Tea", "ROLE_ADMIN"), seq(1)),
        case("Conversations/Create", create("Tea", "ROLE_ADMIN"), again(1)),
        case("Conversations/Create", create("Coffee", "ROLE_ADMIN"), Refused("CLIENT_ID_REUSED")),
        case("Conversations/Create", create("Tea", "ROLE_OWNER"), Refused("CLIENT_ID_REUSED")),
        case(
            "bob:Conversations/Show",
            json!({}),
            Fields(json!({
                "head": "4", "version": "4", "role": "ROLE_ADMIN", "details": { "title": "Tea" },
                "permissions": { "pin": "ROLE_OWNER" },
            })),
        ),
        shown("setup", 3, json!({ "relation": "RELATION_DETAILS", "details": { "title": "Tea" } })),
    ]
}

fn without_caller() -> Vec<Case> {
    let case = |call, fields, told| within("staffed", call, fields, told);
    let create =
        |roles: Value| json!({ "kind": GROUP, "withoutCaller": true, "participants": ["ann"], "roles": roles });
    let direct =
        |users: Value| json!({ "kind": "CONVERSATION_KIND_DIRECT", "withoutCaller": true, "participants": users });
    vec![
        case("Conversations/Create", create(json!({ "ann": "ROLE_OWNER" })), Refused("ADMIN_ONLY")),
        case("admin:Conversations/Create", create(json!({})), Refused("LAST_OWNER")),
        case("admin:Conversations/Create", create(json!({ "ann": "ROLE_OWNER" })), seq(1)),
        case("Conversations/Show", json!({}), Fields(json!({ "participants": 1, "role": "ROLE_OWNER" }))),
        ("admin:Conversations/Create", direct(json!(["$c-y"])), Refused("DIRECT_IS_FIXED")),
        (
            "admin:Conversations/Create",
            direct(json!(["$c-y", "$c-x"])),
            Fields(json!({ "conversation": "direct/$c-x/$c-y" })),
        ),
        (
            "admin:Conversations/ListParticipants",
            json!({ "conversation": "direct/$c-x/$c-y" }),
            Fields(json!({ "participants": [{ "user": "$c-x" }, { "user": "$c-y" }] })),
        ),
    ]
}

fn fields() -> Vec<Case> {
    let case = |call, fields, told| within("custom", call, fields, told);
    let keyed = |order: &str| json!({ "text": "paid", "fields": { "order": order }, "clientId": "fields" });
    vec![
        group("custom"),
        case("Messages/Send", json!({ "text": "paid", "fields": { "order": "17" } }), seq(3)),
        shown("custom", 3, json!({ "text": "paid", "fields": { "order": "17" } })),
        case("Messages/Send", json!({ "text": "x", "fields": { "": "v" } }), Refused("BAD_FIELDS")),
        case("Messages/Send", json!({ "text": "x", "fields": { "k": "v".repeat(2_048) } }), Refused("BAD_FIELDS")),
        case("Messages/Edit", json!({ "seq": 3, "text": "sent", "fields": { "parcel": "9" } }), seq(4)),
        shown("custom", 3, json!({ "text": "sent", "fields": { "order": null, "parcel": "9" } })),
        case("Messages/Delete", json!({ "seq": 3 }), seq(5)),
        case(
            "Messages/History",
            json!({ "afterSeq": 2, "limit": 2, "withDeleted": true }),
            Fields(json!({ "events": [{ "deleted": true, "fields": null }, { "deleted": true, "fields": null }] })),
        ),
        case("bob:Messages/Send", keyed("1"), seq(6)),
        case("bob:Messages/Send", keyed("2"), Refused("CLIENT_ID_REUSED")),
    ]
}

fn flags() -> Vec<Case> {
    let case = |call, fields, told| within("flags", call, fields, told);
    let mention = [json!({ "kind": "ENTITY_KIND_MENTION", "length": 4, "value": "ann" })];
    let listed = Fields(json!({ "conversations": [{ "conversation": "$c-flags", "unread": "1", "mentions": null }] }));
    vec![
        group("flags"),
        case("Messages/Send", json!({ "text": "forged", "system": true }), Refused("ADMIN_ONLY")),
        case("admin:Messages/Send", json!({ "text": "closed on Monday", "system": true }), seq(3)),
        case("bob:Messages/Send", json!({ "text": "@ann", "entities": mention, "silent": true, "replyTo": 3 }), seq(4)),
        case("Messages/Send", json!({ "text": "quiet", "silent": true }), seq(5)),
        shown("flags", 3, json!({ "kind": "EVENT_KIND_MESSAGE", "system": true, "replies": 1, "unreadReplies": null })),
        shown("flags", 5, json!({ "kind": "EVENT_KIND_MESSAGE", "silent": true, "system": null })),
        eventually(("Conversations/List", json!({ "after": "$c-flag", "limit": 1 }), listed)),
    ]
}

fn batches() -> Vec<Case> {
    let case = |call, fields, told| within("batches", call, fields, told);
    let results = |results: Value| Fields(json!({ "results": results }));
    let refused = |reason: &str| json!({ "seq": null, "refusal": { "reason": reason } });
    let send = |sender: &str| json!({ "sender": sender, "message": { "conversation": "$c-batches", "text": "hi" } });
    let sends = json!({ "clientId": "$c-sends", "sends": [send("bob"), send("eve"), send(""), send("ann")] });
    let sent = json!([{ "seq": "3" }, refused("NOT_A_PARTICIPANT"), { "seq": "4" }, { "seq": "5" }]);
    let deletions = json!({ "messages": [{ "conversation": "$c-batches", "seq": 3 }, { "conversation": "$c-batches", "seq": 99 }] });
    let change = |user: &str, action: &str, role: &str| json!({ "user": user, "action": format!("PARTICIPANT_ACTION_{action}"), "role": role });
    let (demote, promote) = (change("ann", "CHANGE_ROLE", "ROLE_READER"), change("bob", "CHANGE_ROLE", "ROLE_OWNER"));
    let changes =
        json!({ "clientId": "$c-changes", "changes": [demote, promote, change("eve", "REMOVE", "ROLE_READER")] });
    let changed = json!([{ "seq": "8" }, { "seq": "7" }, refused("NOT_A_PARTICIPANT")]);
    vec![
        group("batches"),
        ("bob:Messages/SendBatch", sends.clone(), Refused("ADMIN_ONLY")),
        ("bob:Messages/DeleteBatch", deletions.clone(), Refused("ADMIN_ONLY")),
        case("bob:Conversations/ChangeParticipants", changes.clone(), Refused("ADMIN_ONLY")),
        ("admin:Messages/SendBatch", json!({}), Refused("MALFORMED")),
        ("admin:Messages/SendBatch", json!({ "sends": vec![json!({}); 501] }), Refused("MALFORMED")),
        ("admin:Messages/SendBatch", sends.clone(), results(sent.clone())),
        ("admin:Messages/SendBatch", sends, results(sent)),
        shown("batches", 3, json!({ "sender": "bob", "text": "hi" })),
        ("admin:Messages/DeleteBatch", deletions, results(json!([{ "seq": "6" }, refused("UNKNOWN_EVENT")]))),
        case("admin:Conversations/ChangeParticipants", json!({ "changes": [demote, demote] }), Refused("MALFORMED")),
        case("admin:Conversations/ChangeParticipants", changes.clone(), results(changed.clone())),
        case("admin:Conversations/ChangeParticipants", changes, results(changed)),
    ]
}
