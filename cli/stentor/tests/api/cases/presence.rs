//! Cases for setting a status and what other users see of it.

use serde_json::{Value, json};

use super::{
    Case,
    Told::{Fields, Refused},
    words::{eventually, group},
};

const GET: &str = "Presence/Get";
const SET: &str = "Presence/Set";

pub(super) fn groups() -> Vec<Vec<Case>> {
    vec![states(), texts(), hidden(), askers()]
}

/// Ann is here, with devices that are in use.
fn states() -> Vec<Case> {
    let set = |state: &str| (SET, json!({ "state": format!("PRESENCE_STATE_{state}") }), Fields(json!({})));
    let seen = |call, state: &str| {
        let ann = json!({ "user": "ann", "state": format!("PRESENCE_STATE_{state}") });
        (call, json!({ "conversations": ["$c-presence"] }), Fields(json!({ "users": [ann, {}] })))
    };
    vec![
        group("presence"),
        set("AWAY"),
        eventually(seen(GET, "AWAY")),
        eventually(seen("bob:Presence/Get", "AWAY")),
        set("OFFLINE"),
        eventually(seen("bob:Presence/Get", "OFFLINE")),
        // She sees herself as she is.
        eventually(seen(GET, "ONLINE")),
        set("ONLINE"),
        eventually(seen("bob:Presence/Get", "ONLINE")),
        set("BUSY"),
        eventually(seen("bob:Presence/Get", "BUSY")),
        set("UNSPECIFIED"),
        eventually(seen("bob:Presence/Get", "ONLINE")),
    ]
}

fn texts() -> Vec<Case> {
    let set = |fields, told| ("bob:Presence/Set", fields, told);
    let seen = |text: Value| {
        let bob = json!({ "user": "bob", "text": text });
        (GET, json!({ "conversations": ["$c-presence"] }), Fields(json!({ "users": [{}, bob] })))
    };
    let longest = "👍".repeat(140);
    vec![
        set(json!({ "text": longest }), Fields(json!({}))),
        eventually(seen(json!(longest))),
        set(json!({ "text": format!("{longest}x") }), Refused("BODY_TOO_LARGE")),
        set(json!({ "text": "for ever", "forMs": "99999999999" }), Fields(json!({}))),
        eventually(seen(json!("for ever"))),
        set(json!({ "text": "for a moment", "forMs": 1 }), Fields(json!({}))),
        eventually(seen(Value::Null)),
        set(json!({ "text": "in \u{200f}שלום" }), Fields(json!({}))),
        eventually(seen(json!("in \u{200f}שלום"))),
        set(json!({}), Fields(json!({}))),
        eventually(seen(Value::Null)),
    ]
}

fn hidden() -> Vec<Case> {
    let set = |fields| (SET, fields, Fields(json!({})));
    let seen = |call, mut ann: Value| {
        ann["user"] = json!("ann");
        (call, json!({ "conversations": ["$c-presence"] }), Fields(json!({ "users": [ann, {}] })))
    };
    let nothing = || json!({ "state": "PRESENCE_STATE_OFFLINE", "text": null, "lastSeenMs": null });
    vec![
        set(json!({ "text": "here", "hidden": true })),
        eventually(seen("bob:Presence/Get", nothing())),
        eventually(seen(GET, json!({ "state": "PRESENCE_STATE_ONLINE", "text": "here" }))),
        // It stays until it is taken back.
        set(json!({ "text": "still here" })),
        eventually(seen(GET, json!({ "text": "still here" }))),
        seen("bob:Presence/Get", nothing()),
        set(json!({ "text": "seen", "hidden": false, "lastSeenHidden": true })),
        eventually(seen(
            "bob:Presence/Get",
            json!({ "state": "PRESENCE_STATE_ONLINE", "text": "seen", "lastSeenMs": null }),
        )),
        set(json!({ "lastSeenHidden": false })),
        eventually(seen("bob:Presence/Get", json!({ "state": "PRESENCE_STATE_ONLINE", "text": null }))),
    ]
}

fn askers() -> Vec<Case> {
    let get = |fields, told| (GET, fields, told);
    let users = |count: usize| (0..count).map(|n| format!("u{n}")).collect::<Vec<_>>();
    let friend = json!({ "user": "$c-friend", "state": "PRESENCE_STATE_OFFLINE", "lastSeenMs": null });
    vec![
        get(json!({}), Fields(json!({ "users": null }))),
        get(json!({ "users": ["ann"] }), Fields(json!({ "users": [{ "user": "ann" }] }))),
        // They have a direct conversation.
        get(json!({ "users": ["$c-friend"] }), Fields(json!({ "users": [friend] }))),
        get(json!({ "conversations": ["$c-presence"], "users": ["carol"] }), Refused("NOT_A_PARTICIPANT")),
        get(json!({ "users": ["a/b"] }), Refused("BAD_ID")),
        get(json!({ "conversations": [""] }), Refused("BAD_ID")),
        get(json!({ "users": users(501) }), Refused("TOO_MANY_PARTICIPANTS")),
        get(json!({ "conversations": vec!["$c-presence"; 17] }), Refused("TOO_MANY_PARTICIPANTS")),
    ]
}
