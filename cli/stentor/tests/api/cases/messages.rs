//! Cases for message content and preconditions.

use serde_json::{Value, json};

use super::{
    Case,
    Told::Refused,
    words::{again, changed, events, group, seq, shown, within},
};

const SEND: &str = "Messages/Send";

pub(super) fn groups() -> Vec<Vec<Case>> {
    vec![kinds(), contents(), lengths(), client_ids(), spelt_out(), conditions(), replies(), reply_to_hidden()]
}

fn kinds() -> Vec<Case> {
    let case = |fields, told| within("kinds", SEND, fields, told);
    vec![
        group("kinds"),
        case(json!({ "text": "said" }), seq(3)),
        shown(
            "kinds",
            3,
            json!({
                "seq": "3", "kind": "EVENT_KIND_MESSAGE", "sender": "ann", "text": "said", "version": "2",
                "contentType": "text/plain; charset=utf-8", "relation": null, "deleted": null, "pinned": null,
            }),
        ),
        case(json!({ "text": "waves", "kind": "EVENT_KIND_ACTION" }), seq(4)),
        shown("kinds", 4, json!({ "kind": "EVENT_KIND_ACTION", "text": "waves" })),
        case(json!({ "text": "x", "kind": "EVENT_KIND_CREATED" }), Refused("BAD_KIND")),
        case(json!({ "text": "x", "kind": "EVENT_KIND_ROLE_CHANGED" }), Refused("BAD_KIND")),
        case(json!({ "text": "x", "sentAtMs": "5" }), seq(5)),
        within("kinds", "bob:Messages/Send", json!({ "text": "without a number" }), seq(6)),
        shown("kinds", 6, json!({ "sender": "bob", "device": "phone", "sendNo": null })),
    ]
}

fn contents() -> Vec<Case> {
    let case = |fields, told| within("contents", SEND, fields, told);
    let typed = |content_type: &str, field: &str, content: &str| json!({ "contentType": content_type, field: content });
    let plain = "text/plain; charset=utf-8";
    let longest = format!("text/{}", "x".repeat(123));
    let mut cases = vec![group("contents")];
    // Each as it is sent, and as it comes back; bytes in base64.
    for (n, (sent, told)) in [
        (typed("text/markdown", "text", "*x*"), typed("text/markdown", "text", "*x*")),
        (typed("image/png", "body", "AP+A"), typed("image/png", "body", "AP+A")),
        (typed("application/json", "text", "{}"), typed("application/json", "body", "e30=")),
        (json!({ "body": "aGk=" }), typed(plain, "text", "hi")),
        (json!({ "body": "/w==" }), typed(plain, "body", "/w==")),
        (typed(&longest, "text", "x"), typed(&longest, "text", "x")),
    ]
    .into_iter()
    .enumerate()
    {
        let at = n as u64 + 3;
        cases.extend([case(sent, seq(at)), shown("contents", at, told)]);
    }
    let bad = [format!("{longest}x"), "text/é".into(), "text/plain\n".into(), "text/\u{0}".into()];
    cases.extend(bad.map(|bad| case(typed(&bad, "text", "x"), Refused("BAD_CONTENT_TYPE"))));
    cases.push(case(json!({ "text": "x", "body": "aGk=" }), Refused("MALFORMED")));
    cases
}

fn lengths() -> Vec<Case> {
    let case = |text: String, told| within("lengths", SEND, json!({ "text": text }), told);
    vec![
        group("lengths"),
        case("x".repeat(61_440), seq(3)),
        shown("lengths", 3, json!({ "text": "x".repeat(61_440) })),
        case("x".repeat(61_441), Refused("BODY_TOO_LARGE")),
        // It is bytes that count.
        case("é".repeat(30_720), seq(4)),
        case("é".repeat(30_721), Refused("BODY_TOO_LARGE")),
        within("lengths", SEND, json!({}), Refused("EMPTY_BODY")),
        case(" ".into(), seq(5)),
    ]
}

fn client_ids() -> Vec<Case> {
    let case =
        |client_id: &str, text: &str, told| within("keys", SEND, json!({ "clientId": client_id, "text": text }), told);
    let with = |fields, told| within("keys", SEND, fields, told);
    let early = json!({ "clientId": "k3", "text": "x", "firstTryMs": "99999999999999" });
    vec![
        group("keys"),
        case("k", "once", seq(3)),
        case("k", "once", again(3)),
        case("k", "another", Refused("CLIENT_ID_REUSED")),
        with(json!({ "clientId": "k", "text": "once", "kind": "EVENT_KIND_ACTION" }), Refused("CLIENT_ID_REUSED")),
        case("k", "once", again(3)),
        case("k2", "once", seq(4)),
        within("keys", "bob:Messages/Send", json!({ "clientId": "k", "text": "bob's own" }), seq(5)),
        shown("keys", 5, json!({ "sender": "bob", "clientId": "k", "text": "bob's own" })),
        with(early, Refused("FIRST_TRY_IN_FUTURE")),
        with(json!({ "clientId": "k3", "text": "x", "expectVersion": 9 }), Refused("WRONG_VERSION")),
        // What was refused has not used it up.
        with(json!({ "clientId": "k3", "text": "x", "firstTryMs": "1" }), seq(6)),
        case(&"k".repeat(64), "x", seq(7)),
        case(&"k".repeat(65), "x", Refused("BAD_ID")),
        case("k\n", "x", Refused("BAD_ID")),
    ]
}

/// A repeat says the same in the same words: what the first attempt has left out stays out.
fn spelt_out() -> Vec<Case> {
    let case = |fields, told| within("spelt-out", SEND, fields, told);
    let whole = json!({
        "clientId": "k", "text": "once", "kind": "EVENT_KIND_MESSAGE", "contentType": "text/plain; charset=utf-8",
    });
    vec![
        group("spelt-out"),
        case(json!({ "clientId": "k", "text": "once" }), seq(3)),
        case(whole, Refused("CLIENT_ID_REUSED")),
    ]
}

fn conditions() -> Vec<Case> {
    let case =
        |condition: &str, value: u64, told| within("conditions", SEND, json!({ "text": "x", condition: value }), told);
    vec![
        group("conditions"),
        case("expectVersion", 2, seq(3)),
        case("expectVersion", 1, Refused("WRONG_VERSION")),
        case("expectVersion", 3, Refused("WRONG_VERSION")),
        case("expectEpoch", 0, seq(4)),
        case("expectEpoch", 1, Refused("WRONG_EPOCH")),
        within("conditions", "Conversations/AddParticipant", json!({ "user": "carol" }), changed(5, 3)),
        case("expectVersion", 2, Refused("WRONG_VERSION")),
        within("conditions", "Conversations/Update", json!({ "details": { "title": "x" } }), changed(6, 4)),
        case("expectVersion", 4, seq(7)),
    ]
}

fn replies() -> Vec<Case> {
    let case = |text: &str, to: u64, told| within("replies", SEND, json!({ "text": text, "replyTo": to }), told);
    let answered = |seq, replies: Value| shown("replies", seq, json!({ "replies": replies }));
    vec![
        group("replies"),
        case("tea?", 0, seq(3)),
        case("yes", 3, seq(4)),
        within("replies", "bob:Messages/Send", json!({ "text": "no", "replyTo": 3 }), seq(5)),
        answered(3, json!(2)),
        shown("replies", 4, json!({ "relation": "RELATION_REPLY", "aboutSeq": "3", "text": "yes", "replies": null })),
        case("why?", 5, seq(6)),
        answered(5, json!(1)),
        case("welcome", 2, seq(7)),
        answered(2, json!(1)),
        case("to itself", 8, Refused("UNKNOWN_EVENT")),
        within("replies", SEND, json!({ "text": "nods", "kind": "EVENT_KIND_ACTION", "replyTo": 3 }), seq(8)),
        shown("replies", 8, json!({ "relation": "RELATION_REPLY", "kind": "EVENT_KIND_ACTION" })),
        within("replies", "Messages/Delete", json!({ "seq": 4 }), seq(9)),
        answered(3, json!(2)),
        within(
            "replies",
            "Messages/History",
            json!({ "afterSeq": 2, "limit": 1, "withDeleted": false }),
            events(json!([{ "replies": 2, "repliedSeq": "8" }])),
        ),
    ]
}

/// There is no such event for who came later.
fn reply_to_hidden() -> Vec<Case> {
    let case = |call, fields, told| within("late", call, fields, told);
    vec![
        case("Conversations/Create", json!({ "kind": "CONVERSATION_KIND_GROUP" }), seq(1)),
        case(SEND, json!({ "text": "before bob" }), seq(2)),
        case("Conversations/AddParticipant", json!({ "user": "bob" }), changed(3, 2)),
        case("bob:Messages/Send", json!({ "text": "x", "replyTo": 2 }), Refused("UNKNOWN_EVENT")),
    ]
}
