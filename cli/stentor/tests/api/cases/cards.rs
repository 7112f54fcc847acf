//! Cases for task lists, calendar events, and the validation of all cards.

use serde_json::{Value, json};

use super::{
    Case,
    Told::{self, Fields, Refused},
    words::{group, seq, shown, unchanged, within},
};

const SEND: &str = "Messages/Send";
const EDIT: &str = "Messages/Edit";
const CHANGE: &str = "Cards/ChangeTask";
const RESPOND: &str = "Cards/Respond";
const FILE: &str = "Cards/GetCalendarFile";

pub(super) fn groups() -> Vec<Vec<Case>> {
    vec![tasks(), events(), invoices()]
}

fn content(name: &str, body: &Value) -> Value {
    json!({ "contentType": format!("application/vnd.stentor.{name}+json"), "text": body.to_string() })
}

fn at(seq: u64, mut fields: Value) -> Value {
    fields["seq"] = seq.into();
    fields
}

fn list(ids: &[&str]) -> Value {
    let tasks: Vec<_> = ids.iter().map(|id| json!({ "id": id, "text": "do it" })).collect();
    content("tasks", &json!({ "title": "Trip", "tasks": tasks }))
}

fn state(topic: &str, state: Value) -> Case {
    within(topic, "Cards/Get", json!({ "seqs": [3, 999] }), Fields(json!({ "cards": [state] })))
}

fn tasks() -> Vec<Case> {
    let case = |call, fields, told: Told| within("tasks", call, fields, told);
    let tick = |task: &str| json!({ "seq": 3, "task": task, "done": true });
    vec![
        group("tasks"),
        case(SEND, list(&["a", "a"]), Refused("BAD_CARD")),
        case(SEND, list(&["a", "b"]), seq(3)),
        state("tasks", json!({ "seq": "3", "changedSeq": null, "tasks": null })),
        case(CHANGE, tick("a"), seq(4)),
        case("bob:Cards/ChangeTask", tick("a"), unchanged()),
        case(CHANGE, json!({ "seq": 3, "task": "b", "assignee": "bob" }), seq(5)),
        shown(
            "tasks",
            5,
            json!({ "relation": "RELATION_CARD", "aboutSeq": "3", "subject": "bob", "card": { "task": "b", "assigned": true } }),
        ),
        state(
            "tasks",
            json!({ "changedSeq": "5", "tasks": [{ "task": "a", "done": true, "doneBy": "ann" }, { "task": "b", "assignee": "bob" }] }),
        ),
        case(CHANGE, tick("c"), Refused("BAD_CARD")),
        case(CHANGE, json!({ "seq": 3, "task": "b", "assignee": "stranger" }), Refused("NOT_A_PARTICIPANT")),
        case(RESPOND, json!({ "seq": 3, "attendance": "ATTENDANCE_ACCEPTED" }), Refused("BAD_KIND")),
        case(FILE, json!({ "seq": 3 }), Refused("BAD_KIND")),
        case(EDIT, at(3, list(&[])), Refused("BAD_CARD")),
        case(EDIT, json!({ "seq": 3, "text": "no list" }), Refused("BAD_CARD")),
        case(EDIT, at(3, list(&["c", "b"])), seq(6)),
        state("tasks", json!({ "tasks": [{ "task": "b", "assignee": "bob" }] })),
        case(CHANGE, tick("c"), seq(7)),
        case("Messages/Delete", json!({ "seq": 3 }), seq(8)),
        state("tasks", json!({ "tasks": null })),
        case(CHANGE, tick("b"), Refused("UNKNOWN_EVENT")),
    ]
}

fn events() -> Vec<Case> {
    let case = |call, fields, told: Told| within("event", call, fields, told);
    let says = |attendance: &str| json!({ "seq": 3, "attendance": format!("ATTENDANCE_{attendance}") });
    let tea =
        |zone: &str| content("event", &json!({ "title": "Tea at 5", "start_ms": 4_000_000_000_000u64, "zone": zone }));
    let mut later = tea("Mars/Olympus");
    later["conversation"] = "$c-event".into();
    vec![
        group("event"),
        ("Messages/Schedule", json!({ "message": later, "atMs": 1 }), Refused("BAD_CARD")),
        case(SEND, tea("Asia/Tokyo"), seq(3)),
        case(RESPOND, says("ACCEPTED"), seq(4)),
        case(RESPOND, says("ACCEPTED"), unchanged()),
        case("Conversations/ChangeRole", json!({ "user": "bob", "role": "ROLE_READER" }), seq(5)),
        case("bob:Cards/Respond", says("DECLINED"), seq(6)),
        case("bob:Cards/ChangeTask", json!({ "seq": 3, "task": "a", "done": true }), Refused("PERMISSION_DENIED")),
        case(EDIT, at(3, tea("Europe/Paris")), seq(7)),
        state(
            "event",
            json!({ "accepted": 1, "declined": 1, "own": "ATTENDANCE_ACCEPTED", "attendees": [{ "user": "ann" }, { "user": "bob" }] }),
        ),
        case(RESPOND, json!({ "seq": 3 }), seq(8)),
        state(
            "event",
            json!({ "accepted": null, "own": null, "attendees": [{ "attendance": "ATTENDANCE_DECLINED" }] }),
        ),
        case(FILE, json!({ "seq": 3 }), Fields(json!({ "name": "Tea-at-5.ics" }))),
        case(FILE, json!({ "seq": 7 }), Refused("BAD_KIND")),
        case(FILE, json!({ "seq": 99 }), Refused("UNKNOWN_EVENT")),
        case("Cards/Get", json!({ "seqs": vec![3; 101] }), Refused("MALFORMED")),
    ]
}

fn invoices() -> Vec<Case> {
    let case = |call, fields, told: Told| within("no-invoice", call, fields, told);
    let invoice =
        content("invoice", &json!({ "title": "Tea", "currency": "EUR", "prices": [{ "label": "Pot", "amount": 1 }] }));
    vec![
        group("no-invoice"),
        case(SEND, json!({ "text": "hello" }), seq(3)),
        case(EDIT, at(3, invoice.clone()), Refused("BAD_CARD")),
        case("admin:Messages/Send", invoice.clone(), seq(4)),
        case("admin:Messages/Edit", at(4, invoice), Refused("BAD_CARD")),
        case("admin:Messages/Edit", json!({ "seq": 4, "text": "free" }), Refused("BAD_CARD")),
        case(RESPOND, json!({ "seq": 4, "attendance": "ATTENDANCE_ACCEPTED" }), Refused("BAD_KIND")),
        case(EDIT, at(3, list(&["a"])), Refused("BAD_CARD")),
        case(CHANGE, json!({ "seq": 3, "task": "a", "done": true }), Refused("BAD_KIND")),
    ]
}
