//! Cases for voice and video calls in a cluster without TURN and LiveKit. Every call ends, so no timer adds an event later.

use serde_json::{Value, json};

use super::{
    Case,
    Told::{self, Fields, Refused},
    words::{changed, group, seq, shown, within},
};

pub(super) fn groups() -> Vec<Vec<Case>> {
    vec![answered(), unanswered(), invalid(), banned(), channel()]
}

/// The caller's device has joined with this event.
fn joined(seq: u64) -> Told {
    Fields(json!({ "joinedSeq": seq.to_string() }))
}

/// No call is running after this event.
fn ended(seq: u64) -> Told {
    Fields(json!({ "call": null, "seq": seq.to_string() }))
}

fn state(call: Value) -> Told {
    Fields(json!({ "call": call }))
}

fn answered() -> Vec<Case> {
    let case = |call, fields, expected| within("call", call, fields, expected);
    let start = || json!({ "video": true, "clientId": "k" });
    let call = json!({
        "call": "3", "mode": "CALL_MODE_PEER_TO_PEER", "video": true, "startedBy": "ann", "maxDevices": 4,
        "devices": [{ "user": "ann", "joinedSeq": "3" }], "ringsForMs": null, "answeredMs": null,
    });
    let started = json!({ "call": call, "seq": "3", "renewAfterMs": 30_000, "iceServers": null, "livekit": null });
    let step = json!({ "call": "3", "step": "CALL_STEP_STARTED", "video": true, "ringMs": "45000" });
    let end = json!({ "seq": "7", "call": { "step": "CALL_STEP_ENDED", "reason": "CALL_REASON_HUNG_UP" } });
    let inbox = |entry: Value| -> Case {
        ("ann:Conversations/Inbox", json!({ "conversations": ["$c-call"] }), Fields(json!({ "entries": [entry] })))
    };
    vec![
        group("call"),
        case("Calls/Get", json!({}), ended(2)),
        case("Calls/Start", start(), Fields(started)),
        case("Calls/Start", start(), joined(3)),
        case("Calls/Start", json!({ "clientId": "k" }), Refused("CLIENT_ID_REUSED")),
        shown("call", 3, json!({ "relation": "RELATION_CALL", "sender": "ann", "call": step })),
        case("ann:Conversations/Show", json!({}), Fields(json!({ "call": "3" }))),
        case("admin:Calls/Get", json!({}), state(json!({ "call": "3", "ringsForMs": null }))),
        // A second start joins the first.
        case("bob:Calls/Start", json!({}), state(json!({ "call": "3", "devices": [{}, { "user": "bob" }] }))),
        case("Calls/Join", json!({ "call": 3, "leaseMs": 60_000 }), joined(5)),
        case("Calls/Renew", json!({ "call": 3, "joinedSeq": 3 }), Refused("NOT_IN_CALL")),
        case(
            "Calls/Renew",
            json!({ "call": 3, "joinedSeq": 5 }),
            Fields(json!({ "seq": "5", "renewAfterMs": 20_000 })),
        ),
        case("Calls/Leave", json!({ "call": 3, "joinedSeq": 3 }), state(json!({ "devices": [{}, {}] }))),
        case("bob:Calls/End", json!({ "call": 3 }), Refused("PERMISSION_DENIED")),
        case("Calls/Leave", json!({ "call": 3 }), state(json!({ "devices": [{ "user": "bob" }] }))),
        case("bob:Calls/Leave", json!({ "call": 3 }), ended(7)),
        case("Calls/Leave", json!({ "call": 3 }), ended(7)),
        case("Calls/Start", start(), Refused("CALL_ENDED")),
        case("Calls/Join", json!({ "call": 3 }), Refused("CALL_ENDED")),
        case("Calls/Renew", json!({ "call": 3 }), Refused("CALL_ENDED")),
        inbox(json!({ "lastCall": end, "conversation": { "call": null, "lastCallSeq": "7", "unread": null } })),
        case("Messages/Send", json!({ "text": "x" }), seq(8)),
        inbox(json!({ "lastCall": null, "lastMessage": { "seq": "8" } })),
    ]
}

fn unanswered() -> Vec<Case> {
    let case = |call, fields, expected| within("unanswered-call", call, fields, expected);
    let end = |at, reason: &str| {
        shown(
            "unanswered-call",
            at,
            json!({ "call": { "step": "CALL_STEP_ENDED", "reason": reason, "durationMs": null } }),
        )
    };
    vec![
        group("unanswered-call"),
        case("bob:Calls/Start", json!({}), joined(3)),
        case("Calls/Decline", json!({ "call": 2 }), state(json!({ "call": "3" }))),
        case("Calls/Decline", json!({ "call": 3 }), ended(4)),
        case("Calls/Decline", json!({ "call": 3 }), ended(4)),
        end(4, "CALL_REASON_DECLINED"),
        case("bob:Calls/Start", json!({ "silent": true }), joined(5)),
        case("Calls/Get", json!({}), state(json!({ "call": "5", "ringsForMs": null }))),
        case("Calls/End", json!({ "call": 5 }), ended(6)),
        end(6, "CALL_REASON_CANCELLED"),
    ]
}

fn invalid() -> Vec<Case> {
    let case = |call, fields, expected| within("invalid-call", call, fields, expected);
    vec![
        case("Calls/Start", json!({}), Refused("UNKNOWN_CONVERSATION")),
        case("Calls/Get", json!({}), Refused("UNKNOWN_CONVERSATION")),
        group("invalid-call"),
        ("ann:Calls/Start", json!({}), Refused("BAD_ID")),
        case("Calls/Start", json!({ "ringMs": 1_999 }), Refused("MALFORMED")),
        case("Calls/Start", json!({ "leaseMs": 90_001 }), Refused("MALFORMED")),
        case("Calls/Start", json!({ "relayOnly": true }), Refused("NO_TURN_SERVER")),
        case("Calls/Join", json!({}), Refused("CALL_ENDED")),
        case("Calls/Get", json!({}), ended(2)),
    ]
}

fn banned() -> Vec<Case> {
    let case = |call, fields, expected| within("call-with-ban", call, fields, expected);
    let join = || json!({ "call": 3, "clientId": "k" });
    vec![
        group("call-with-ban"),
        case("Calls/Start", json!({}), joined(3)),
        case("bob:Calls/Join", join(), joined(4)),
        case("ann:Conversations/Restrict", json!({ "user": "bob", "restriction": "RESTRICTION_BAN" }), changed(5, 3)),
        case("Calls/Get", json!({}), state(json!({ "devices": [{ "user": "ann" }] }))),
        // A repeat gets no new credentials.
        case("bob:Calls/Join", join(), Refused("NOT_IN_CALL")),
        case("bob:Calls/Join", json!({ "call": 3 }), Refused("NOT_A_PARTICIPANT")),
        case("bob:Calls/Renew", json!({ "call": 3 }), Refused("NOT_IN_CALL")),
        case("bob:Calls/Get", json!({}), Refused("NOT_A_PARTICIPANT")),
        case("admin:Calls/End", json!({ "call": 3 }), state(Value::Null)),
    ]
}

fn channel() -> Vec<Case> {
    let case = |call, fields, expected| within("call-of-a-channel", call, fields, expected);
    let create = json!({ "kind": "CONVERSATION_KIND_CHANNEL", "participants": ["bob"], "concealSubscribers": true });
    vec![
        case("ann:Conversations/Create", create, seq(1)),
        case("bob:Calls/Start", json!({}), Refused("PERMISSION_DENIED")),
        case("Calls/Start", json!({}), joined(3)),
        case(
            "bob:Calls/Get",
            json!({}),
            state(json!({ "call": "3", "startedBy": null, "devices": null, "ringsForMs": null })),
        ),
        case("bob:Calls/Join", json!({ "call": 3 }), Refused("PERMISSION_DENIED")),
        case("Calls/End", json!({ "call": 3 }), ended(4)),
    ]
}
