//! Cases for polls: validation, voting and ending.

use serde_json::{Value, json};

use super::{
    Case,
    Told::{self, Refused},
    words::{changed, events, group, seq, shown, unchanged, within},
};

const VOTE: &str = "Messages/Vote";
const END: &str = "Messages/EndPoll";

pub(super) fn groups() -> Vec<Vec<Case>> {
    vec![votes(), several(), times(), none(), readers(), deleted()]
}

/// A message that asks this, with its options and whatever else it says.
fn ask(topic: &str, at: u64, poll: &Value) -> Case {
    let content_type = "application/vnd.stentor.poll+json";
    within(topic, "Messages/Send", json!({ "contentType": content_type, "text": poll.to_string() }), seq(at))
}

fn vote(topic: &str, call: &'static str, choices: &[u32], told: Told) -> Case {
    within(topic, call, json!({ "seq": 3, "choices": choices }), told)
}

fn result(topic: &str, poll: Value) -> Case {
    shown(topic, 3, json!({ "seq": "3", "poll": poll }))
}

fn votes() -> Vec<Case> {
    let case = |call, choices: &[u32], told| vote("poll", call, choices, told);
    let end = |call, told| within("poll", call, json!({ "seq": 3 }), told);
    vec![
        group("poll"),
        ask("poll", 3, &json!({ "question": "tea?", "options": ["yes", "no", "later"] })),
        result("poll", Value::Null),
        case(VOTE, &[], unchanged()),
        case(VOTE, &[1], seq(4)),
        case(VOTE, &[1], unchanged()),
        shown("poll", 4, json!({ "relation": "RELATION_VOTED", "aboutSeq": "3", "choices": [1], "sender": "ann" })),
        case("bob:Messages/Vote", &[1], seq(5)),
        result("poll", json!({ "votes": [0, 2], "own": [1], "voters": 2, "ended": null })),
        case(VOTE, &[2], seq(6)),
        result("poll", json!({ "votes": [0, 1, 1], "own": [2], "voters": 2 })),
        case(VOTE, &[], seq(7)),
        result("poll", json!({ "votes": [0, 1], "own": null, "voters": 1 })),
        case(VOTE, &[3], Refused("BAD_VOTE")),
        case(VOTE, &[0, 1], Refused("BAD_VOTE")),
        end("bob:Messages/EndPoll", Refused("PERMISSION_DENIED")),
        end(END, seq(8)),
        end(END, unchanged()),
        shown("poll", 8, json!({ "relation": "RELATION_POLL_ENDED", "aboutSeq": "3", "kind": null })),
        case(VOTE, &[0], Refused("POLL_ENDED")),
        case("bob:Messages/Vote", &[], Refused("POLL_ENDED")),
        result("poll", json!({ "votes": [0, 1], "own": null, "voters": 1, "ended": true })),
    ]
}

fn several() -> Vec<Case> {
    let case = |choices: &[u32], told| vote("choices", VOTE, choices, told);
    vec![
        group("choices"),
        ask("choices", 3, &json!({ "question": "when?", "options": ["Mo", "Tu", "We"], "choices": 2 })),
        case(&[2, 0], seq(4)),
        case(&[0, 2], unchanged()),
        result("choices", json!({ "votes": [1, 0, 1], "own": [0, 2], "voters": 1 })),
        case(&[0, 1, 2], Refused("BAD_VOTE")),
        case(&[1, 1], Refused("BAD_VOTE")),
        case(&[1], seq(5)),
        result("choices", json!({ "votes": [0, 1], "own": [1], "voters": 1 })),
    ]
}

fn times() -> Vec<Case> {
    let poll = |ends_ms: u64| json!({ "question": "tea?", "options": ["yes", "no"], "ends_ms": ends_ms });
    vec![
        group("poll-to-come"),
        ask("poll-to-come", 3, &poll(99_999_999_999_999)),
        vote("poll-to-come", VOTE, &[0], seq(4)),
        group("poll-of-long-ago"),
        ask("poll-of-long-ago", 3, &poll(1)),
        vote("poll-of-long-ago", VOTE, &[0], Refused("POLL_ENDED")),
        result("poll-of-long-ago", json!(null)),
    ]
}

fn none() -> Vec<Case> {
    let whole = json!({ "question": "tea?", "options": ["yes"] });
    let case = |call, seq: u64, reason| within("no-poll", call, json!({ "seq": seq }), Refused(reason));
    vec![
        group("no-poll"),
        within("no-poll", "Messages/Send", json!({ "text": whole.to_string() }), seq(3)),
        ask("no-poll", 4, &json!({ "question": "tea?", "options": [] })),
        ask("no-poll", 5, &json!({ "question": " ", "options": ["yes"] })),
        ask("no-poll", 6, &json!({ "question": "tea?", "options": ["yes"], "choices": 0 })),
        case(VOTE, 3, "BAD_KIND"),
        case(VOTE, 4, "BAD_KIND"),
        case(VOTE, 5, "BAD_KIND"),
        case(VOTE, 6, "BAD_KIND"),
        case(VOTE, 2, "BAD_KIND"),
        case(VOTE, 7, "UNKNOWN_EVENT"),
        case(END, 3, "BAD_KIND"),
        case(END, 7, "UNKNOWN_EVENT"),
    ]
}

/// Readers vote; those who lead the channel end what others ask.
fn readers() -> Vec<Case> {
    let case = |call, fields, told| within("poll-of-a-channel", call, fields, told);
    let role = |role: &str| json!({ "user": "bob", "role": role });
    vec![
        case("Conversations/Create", json!({ "kind": "CONVERSATION_KIND_CHANNEL", "participants": ["bob"] }), seq(1)),
        ask("poll-of-a-channel", 3, &json!({ "question": "tea?", "options": ["yes", "no"] })),
        case("bob:Messages/Vote", json!({ "seq": 3, "choices": [0] }), seq(4)),
        case("Conversations/ChangeRole", role("ROLE_ADMIN"), changed(5, 3)),
        case("bob:Messages/EndPoll", json!({ "seq": 3 }), seq(6)),
    ]
}

fn deleted() -> Vec<Case> {
    let case = |call, told| within("deleted-poll", call, json!({ "seq": 3 }), told);
    vec![
        group("deleted-poll"),
        ask("deleted-poll", 3, &json!({ "question": "tea?", "options": ["yes", "no"] })),
        vote("deleted-poll", VOTE, &[0], seq(4)),
        case("Messages/Delete", seq(5)),
        within(
            "deleted-poll",
            "Messages/History",
            json!({ "afterSeq": 2, "limit": 1, "withDeleted": true }),
            events(json!([{ "deleted": true, "poll": null }])),
        ),
        vote("deleted-poll", VOTE, &[1], Refused("UNKNOWN_EVENT")),
        case(END, Refused("UNKNOWN_EVENT")),
    ]
}
