//! Cases for history: page boundaries and hidden ranges.

use serde_json::{Value, json};

use super::{
    Case,
    Told::{self, Fields, Refused},
    words::{changed, events, group, seq, within},
};

const HISTORY: &str = "Messages/History";

pub(super) fn groups() -> Vec<Vec<Case>> {
    vec![pages(), joined(), away(), full(), deleted()]
}

/// These events, and whether there are more.
fn page(seqs: &[u64], more: bool) -> Told {
    let events: Vec<Value> = seqs.iter().map(|seq| json!({ "seq": seq.to_string(), "hidden": null })).collect();
    let or_none = |value: Value, is_there| if is_there { value } else { Value::Null };
    Fields(json!({ "events": or_none(json!(events), !seqs.is_empty()), "more": or_none(json!(true), more) }))
}

fn hidden(from: u64, to: u64, reason: &str) -> Value {
    let stretch =
        json!({ "from": from.to_string(), "to": to.to_string(), "reason": format!("HIDDEN_REASON_{reason}") });
    json!({ "seq": to.to_string(), "hidden": stretch, "kind": null })
}

fn pages() -> Vec<Case> {
    let case = |fields, told| within("pages-of-history", HISTORY, fields, told);
    let send = |text: &str, at| within("pages-of-history", "Messages/Send", json!({ "text": text }), seq(at));
    vec![
        group("pages-of-history"),
        send("three", 3),
        send("four", 4),
        send("five", 5),
        send("six", 6),
        case(json!({}), page(&[1, 2, 3, 4, 5, 6], false)),
        case(json!({ "limit": 2 }), page(&[5, 6], true)),
        case(json!({ "limit": 5_000 }), page(&[1, 2, 3, 4, 5, 6], false)),
        case(json!({ "afterSeq": 0, "limit": 2 }), page(&[1, 2], true)),
        case(json!({ "afterSeq": 2, "limit": 2 }), page(&[3, 4], true)),
        case(json!({ "afterSeq": 4, "limit": 2 }), page(&[5, 6], false)),
        case(json!({ "afterSeq": 6 }), page(&[], false)),
        case(json!({ "afterSeq": 99 }), page(&[], false)),
        case(json!({ "beforeSeq": 5, "limit": 2 }), page(&[3, 4], true)),
        case(json!({ "beforeSeq": 3, "limit": 2 }), page(&[1, 2], false)),
        case(json!({ "beforeSeq": 3 }), page(&[1, 2], false)),
        case(json!({ "beforeSeq": 1 }), page(&[], false)),
        case(json!({ "beforeSeq": 0 }), page(&[], false)),
        case(json!({ "beforeSeq": 99, "limit": 1 }), page(&[6], true)),
        case(json!({ "afterSeq": 1, "beforeSeq": 5 }), Refused("MALFORMED")),
        case(json!({ "limit": 1, "linearizable": true }), page(&[6], true)),
        case(json!({ "limit": 1, "atLeastSeq": 6 }), page(&[6], true)),
    ]
}

/// Ann comes when bob has said something already.
fn joined() -> Vec<Case> {
    let case = |call, fields, told| within("joined", call, fields, told);
    let before = |to| hidden(1, to, "BEFORE_JOIN");
    let added = json!({ "seq": "4", "kind": "EVENT_KIND_PARTICIPANT_ADDED", "subject": "ann", "role": "ROLE_WRITER" });
    vec![
        case("bob:Conversations/Create", json!({ "kind": "CONVERSATION_KIND_GROUP" }), seq(1)),
        case("bob:Messages/Send", json!({ "text": "two" }), seq(2)),
        case("bob:Messages/Pin", json!({ "seq": 2 }), seq(3)),
        case("bob:Conversations/AddParticipant", json!({ "user": "ann" }), changed(4, 2)),
        case("bob:Messages/Send", json!({ "text": "five" }), seq(5)),
        case(HISTORY, json!({}), events(json!([before(3), added, { "seq": "5", "text": "five" }]))),
        case(
            HISTORY,
            json!({ "afterSeq": 0, "limit": 1 }),
            Fields(json!({ "events": [before(3)], "more": true, "head": "5" })),
        ),
        case(HISTORY, json!({ "afterSeq": 1, "limit": 1 }), events(json!([hidden(2, 3, "BEFORE_JOIN")]))),
        case(HISTORY, json!({ "beforeSeq": 3 }), events(json!([before(2)]))),
        case(HISTORY, json!({ "limit": 2 }), page(&[4, 5], true)),
        case(
            HISTORY,
            json!({ "limit": 3 }),
            Fields(json!({ "events": [before(3), { "seq": "4" }, { "seq": "5" }], "more": null })),
        ),
        case("Conversations/Show", json!({}), Fields(json!({ "sinceSeq": "4", "head": "5", "pinned": null }))),
        case("bob:Conversations/Show", json!({}), Fields(json!({ "pinned": ["2"] }))),
        case("Messages/React", json!({ "seq": 2, "reaction": "👍" }), Refused("UNKNOWN_EVENT")),
        case("Messages/Edit", json!({ "seq": 2, "text": "x" }), Refused("UNKNOWN_EVENT")),
        case("Messages/Pin", json!({ "seq": 2 }), Refused("UNKNOWN_EVENT")),
        case("Messages/Delete", json!({ "seq": 2 }), Refused("UNKNOWN_EVENT")),
    ]
}

/// She is removed, and comes back.
fn away() -> Vec<Case> {
    let case = |call, fields, told| within("away", call, fields, told);
    let ann = || json!({ "user": "ann" });
    vec![
        case("bob:Conversations/Create", json!({ "kind": "CONVERSATION_KIND_GROUP", "participants": ["ann"] }), seq(1)),
        case("bob:Messages/Send", json!({ "text": "three" }), seq(3)),
        case("bob:Conversations/RemoveParticipant", ann(), changed(4, 3)),
        case("bob:Messages/Send", json!({ "text": "five" }), seq(5)),
        case("bob:Messages/Send", json!({ "text": "six" }), seq(6)),
        case(HISTORY, json!({ "beforeSeq": 4 }), Refused("NOT_A_PARTICIPANT")),
        case("bob:Conversations/AddParticipant", ann(), changed(7, 4)),
        case(
            HISTORY,
            json!({ "afterSeq": 2 }),
            events(json!([
                { "seq": "3", "text": "three" },
                { "seq": "4", "kind": "EVENT_KIND_PARTICIPANT_REMOVED", "subject": "ann", "sender": "bob" },
                hidden(5, 6, "NOT_PARTICIPANT"),
                { "seq": "7", "kind": "EVENT_KIND_PARTICIPANT_ADDED", "subject": "ann", "sender": "bob" },
            ])),
        ),
        case(
            HISTORY,
            json!({ "beforeSeq": 6, "limit": 2 }),
            events(json!([{ "seq": "4" }, hidden(5, 5, "NOT_PARTICIPANT")])),
        ),
        case("Messages/React", json!({ "seq": 5, "reaction": "👍" }), Refused("UNKNOWN_EVENT")),
        case("Messages/React", json!({ "seq": 3, "reaction": "👍" }), seq(8)),
        case("Conversations/Show", json!({}), Fields(json!({ "sinceSeq": "7", "head": "8" }))),
    ]
}

/// Who comes to such a conversation sees all of it, but not what is said while he is away.
fn full() -> Vec<Case> {
    let case = |call, fields, told| within("full", call, fields, told);
    let ann = || json!({ "user": "ann" });
    vec![
        case("bob:Conversations/Create", json!({ "kind": "CONVERSATION_KIND_GROUP", "historyFull": true }), seq(1)),
        case("bob:Messages/Send", json!({ "text": "two" }), seq(2)),
        case("bob:Conversations/AddParticipant", ann(), changed(3, 2)),
        case(HISTORY, json!({}), page(&[1, 2, 3], false)),
        case("Conversations/Show", json!({}), Fields(json!({ "sinceSeq": "1" }))),
        case("Messages/React", json!({ "seq": 2, "reaction": "👍" }), seq(4)),
        case("bob:Conversations/RemoveParticipant", ann(), changed(5, 3)),
        case("bob:Messages/Send", json!({ "text": "six" }), seq(6)),
        case("bob:Conversations/AddParticipant", ann(), changed(7, 4)),
        case(
            HISTORY,
            json!({ "afterSeq": 1 }),
            events(json!([
                { "text": "two" }, { "seq": "3" }, { "seq": "4" }, { "seq": "5" }, hidden(6, 6, "NOT_PARTICIPANT"),
                { "seq": "7" },
            ])),
        ),
    ]
}

fn deleted() -> Vec<Case> {
    let case = |call, fields, told| within("holes", call, fields, told);
    let send = |text: &str, at| case("Messages/Send", json!({ "text": text }), seq(at));
    vec![
        group("holes"),
        send("three", 3),
        send("four", 4),
        send("five", 5),
        send("six", 6),
        case("Messages/Edit", json!({ "seq": 5, "text": "5" }), seq(7)),
        case("Messages/Delete", json!({ "seq": 5 }), seq(8)),
        case("Messages/Delete", json!({ "seq": 4 }), seq(9)),
        case(
            HISTORY,
            json!({ "afterSeq": 2, "withDeleted": false }),
            events(json!([
                { "text": "three" }, hidden(4, 5, "REDACTED"), { "text": "six" }, hidden(7, 7, "REDACTED"),
                { "relation": "RELATION_DELETED", "aboutSeq": "5" },
                { "relation": "RELATION_DELETED", "aboutSeq": "4" },
            ])),
        ),
        case(
            HISTORY,
            json!({ "afterSeq": 3, "limit": 2, "withDeleted": true }),
            events(json!([
                {
                    "seq": "4", "deleted": true, "kind": "EVENT_KIND_MESSAGE", "sender": "ann", "text": null,
                    "contentType": null,
                },
                { "seq": "5", "deleted": true, "text": null, "hidden": null },
            ])),
        ),
        case(
            HISTORY,
            json!({ "afterSeq": 6, "limit": 1, "withDeleted": true }),
            events(json!([{ "relation": "RELATION_EDIT", "aboutSeq": "5", "deleted": true, "text": null }])),
        ),
    ]
}
