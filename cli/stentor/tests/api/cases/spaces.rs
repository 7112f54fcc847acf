//! Cases for spaces, and for who may set a retention.

use serde_json::{Value, json};

use super::{
    Case,
    Told::{Fields, Refused},
    words::{group, seq, within},
};

pub(super) fn groups() -> Vec<Vec<Case>> {
    let update = |topic, call, details: Value, told| within(topic, call, json!({ "details": details }), told);
    let of_space = |details, told| update("space", "Conversations/Update", details, told);
    let of_room = |details, told| update("room", "bob:Conversations/Update", details, told);
    let join = |space: &str, told| within("room", "Conversations/Join", json!({ "space": space }), told);
    let show = |fields| within("space", "Conversations/Show", json!({}), Fields(fields));
    let rooms = json!({ "conversations": { "$c-room": "Room" } });
    vec![vec![
        group("space"),
        within("room", "bob:Conversations/Create", json!({ "kind": "CONVERSATION_KIND_GROUP" }), seq(1)),
        of_space(rooms.clone(), seq(3)),
        show(json!({ "space": true, "details": rooms })),
        of_space(json!({ "conversations": { "": "nothing" } }), Refused("BAD_DETAILS")),
        of_room(json!({ "openTo": "$c-typo" }), Refused("UNKNOWN_CONVERSATION")),
        // That a space lists it opens nothing.
        join("$c-space", Refused("PERMISSION_DENIED")),
        of_room(json!({ "openTo": "$c-room" }), seq(2)),
        join("$c-room", Refused("NOT_A_PARTICIPANT")),
        join("$c-space", Refused("PERMISSION_DENIED")),
        of_room(json!({ "openTo": "$c-space" }), seq(3)),
        join("$c-space", seq(4)),
        join("$c-space", seq(4)),
        within("room", "bob:Conversations/ChangeRole", json!({ "user": "ann", "role": "ROLE_ADMIN" }), seq(5)),
        update("room", "Conversations/Update", json!({ "retentionMs": 86_400_000 }), Refused("PERMISSION_DENIED")),
        within(
            "room",
            "bob:Conversations/Restrict",
            json!({ "user": "ann", "restriction": "RESTRICTION_BAN" }),
            seq(6),
        ),
        join("$c-space", Refused("BANNED")),
        of_space(json!({ "retentionMs": 1 }), Refused("BAD_DETAILS")),
        of_space(json!({ "retentionMs": 86_400_000, "conversations": { "$c-room": "" } }), seq(4)),
        show(json!({ "space": null, "details": { "retentionMs": "86400000", "conversations": null } })),
    ]]
}
