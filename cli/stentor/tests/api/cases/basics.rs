//! Cases that follow one conversation from its creation.

use serde_json::json;

use super::{Case, Told};

/// In order: later cases build on earlier ones. `$c` is a conversation of the way's own.
pub(super) fn of_a_conversation() -> Vec<Case> {
    use Told::{Fields, Refused};
    let create = json!({ "conversation": "$c", "kind": "CONVERSATION_KIND_GROUP", "participants": ["bob"] });
    let send = |send_no: u64, text: &str| json!({ "conversation": "$c", "sendNo": send_no, "text": text });
    let user = |user: &str| json!({ "conversation": "$c", "user": user });
    let c = || json!({ "conversation": "$c" });
    vec![
        ("Conversations/Create", create.clone(), Fields(json!({ "conversation": "$c", "seq": "1" }))),
        ("Conversations/Create", create, Refused("ALREADY_EXISTS")),
        ("Messages/Send", send(1, "三つ"), Fields(json!({ "conversation": "$c", "sendNo": "1", "seq": "3" }))),
        ("Messages/Send", send(2, ""), Refused("EMPTY_BODY")),
        ("Messages/Send", send(3, "after it"), Fields(json!({ "sendNo": "3", "seq": "4" }))),
        (
            "Messages/Send",
            json!({ "conversation": "nowhere", "sendNo": 1, "text": "x" }),
            Refused("UNKNOWN_CONVERSATION"),
        ),
        ("Messages/GetSendState", c(), Fields(json!({ "last": "3" }))),
        ("Conversations/AddParticipant", user("carol"), Fields(json!({ "seq": "5", "version": "3" }))),
        ("Conversations/AddParticipant", user("carol"), Refused("ALREADY_PARTICIPANT")),
        ("Conversations/RemoveParticipant", user("carol"), Fields(json!({ "seq": "6", "version": "4" }))),
        ("Conversations/RemoveParticipant", user("ann"), Refused("LAST_OWNER")),
        ("Conversations/Show", c(), Fields(json!({ "head": "6", "participants": 2, "role": "ROLE_OWNER" }))),
        ("Conversations/Show", json!({ "conversation": "nowhere" }), Refused("UNKNOWN_CONVERSATION")),
        (
            "Messages/History",
            json!({ "conversation": "$c", "limit": 5 }),
            Fields(json!({ "head": "6", "events": [
                { "seq": "2" }, { "seq": "3", "text": "三つ" }, { "seq": "4", "text": "after it" }, { "seq": "5" }, { "seq": "6" },
            ] })),
        ),
        ("Messages/History", json!({ "conversation": "nowhere" }), Refused("UNKNOWN_CONVERSATION")),
        (
            "Conversations/ListParticipants",
            c(),
            Fields(json!({ "participants": [
                { "user": "ann", "role": "ROLE_OWNER", "sinceSeq": "1", "delivered": "1", "read": "1" },
                { "user": "bob", "role": "ROLE_WRITER", "sinceSeq": "2", "delivered": "2", "read": "2" },
            ] })),
        ),
    ]
}

/// The same of what is done about earlier events, and of what stands at the end.
pub(super) fn of_later_events() -> Vec<Case> {
    use Told::{Fields, Refused};
    let react = |seq: u64, reaction: &str, remove: bool| json!({ "conversation": "$c", "seq": seq, "reaction": reaction, "remove": remove });
    let edit = |seq: u64, text: &str| json!({ "conversation": "$c", "seq": seq, "text": text });
    vec![
        ("Messages/React", react(3, "👍", false), Fields(json!({ "seq": "7" }))),
        ("Messages/React", react(3, "🎉", false), Fields(json!({ "seq": "8" }))),
        ("Messages/React", react(3, "👍", true), Fields(json!({ "seq": "9" }))),
        ("Messages/React", react(3, "👍", true), Fields(json!({}))),
        (
            "Conversations/ChangeRole",
            json!({ "conversation": "$c", "user": "bob", "role": "ROLE_ADMIN" }),
            Fields(json!({ "seq": "10" })),
        ),
        ("Messages/React", react(99, "👍", false), Refused("UNKNOWN_EVENT")),
        ("Messages/React", react(3, "", false), Refused("BAD_REACTION")),
        (
            "Messages/Send",
            json!({ "conversation": "$c", "sendNo": 4, "text": "so it is", "replyTo": 3 }),
            Fields(json!({ "sendNo": "4" })),
        ),
        (
            "Messages/Send",
            json!({ "conversation": "$c", "sendNo": 5, "text": "x", "replyTo": 99 }),
            Refused("UNKNOWN_EVENT"),
        ),
        (
            "Messages/History",
            json!({ "conversation": "$c", "limit": 1 }),
            Fields(json!({ "events": [{ "text": "so it is", "aboutSeq": "3" }] })),
        ),
        ("Messages/Edit", edit(3, "four"), Fields(json!({}))),
        ("Messages/Edit", edit(3, ""), Refused("EMPTY_BODY")),
        ("Messages/Edit", edit(2, "x"), Refused("BAD_KIND")),
        ("Messages/Edit", edit(99, "x"), Refused("UNKNOWN_EVENT")),
        ("Messages/Edit", edit(0, "x"), Refused("UNKNOWN_EVENT")),
        (
            "Messages/History",
            json!({ "conversation": "$c", "afterSeq": "2", "limit": 2 }),
            Fields(json!({ "events": [
                {
                    "seq": "3", "text": "four", "replies": 1,
                    "reactions": [{ "reaction": "🎉", "count": 1, "own": true }],
                },
                { "text": "after it" },
            ] })),
        ),
        (
            "Users/MoveCursors",
            json!({ "read": [{ "conversation": "$c", "seq": 4 }, { "conversation": "$c", "seq": 99 }] }),
            Fields(json!({ "read": [{ "seq": "4" }], "refused": [{ "refusal": { "reason": "CURSOR_BEYOND_HEAD" } }] })),
        ),
        ("Users/ListDevices", json!({ "user": "bob" }), Refused("ADMIN_ONLY")),
        ("Users/RemoveDevice", json!({ "device": "nobody's" }), Refused("UNKNOWN_DEVICE")),
    ]
}

/// The same of who is here.
pub(super) fn of_presence() -> Vec<Case> {
    use Told::{Fields, Refused};
    vec![
        ("Presence/Set", json!({ "state": "PRESENCE_STATE_BUSY", "text": "in $c" }), Fields(json!({}))),
        (
            "Presence/Get",
            json!({ "conversations": ["$c"] }),
            Told::Eventually(json!({ "users": [
                { "user": "ann", "state": "PRESENCE_STATE_BUSY", "text": "in $c" },
                { "user": "bob", "state": "PRESENCE_STATE_OFFLINE" },
            ] })),
        ),
        ("Presence/Get", json!({ "conversations": ["nowhere"] }), Refused("UNKNOWN_CONVERSATION")),
        ("Presence/Get", json!({ "users": ["eve"] }), Refused("NOT_A_PARTICIPANT")),
        ("Presence/Set", json!({ "text": "x".repeat(141) }), Refused("BODY_TOO_LARGE")),
        ("Presence/Set", json!({ "text": "two\nlines" }), Refused("MALFORMED")),
    ]
}
