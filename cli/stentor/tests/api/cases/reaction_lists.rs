//! `ListReactions`: filters, pages, and who may see which list.

use serde_json::{Value, json};

use super::{
    Case,
    Told::{self, Fields, Refused},
    words::{group, seq, shown, within},
};

const LIST: &str = "Messages/ListReactions";
const LIST_BY_BOB: &str = "bob:Messages/ListReactions";

pub(super) fn groups() -> Vec<Vec<Case>> {
    vec![filters_and_pages(), bad_requests(), votes(), visibility(), channel()]
}

/// The whole list: users with their reactions.
fn listed(entries: &[(&str, &str)]) -> Told {
    page(entries, Value::Null, entries.len())
}

fn page(entries: &[(&str, &str)], next: Value, total: usize) -> Told {
    let entry = |(user, reaction): &(&str, &str)| json!({ "user": user, "reaction": reaction, "choice": null });
    let reactions = (!entries.is_empty()).then(|| Value::from_iter(entries.iter().map(entry)));
    Fields(json!({ "reactions": reactions, "next": next, "total": (total > 0).then_some(total) }))
}

fn filters_and_pages() -> Vec<Case> {
    let case = |call, mut fields: Value, told| {
        fields["seq"] = json!(3);
        within("reactors", call, fields, told)
    };
    let all = [("ann", "a/b"), ("bob", "❤\u{fe0f}"), ("ann", "👍"), ("bob", "👍")];
    vec![
        group("reactors"),
        within("reactors", "Messages/Send", json!({ "text": "tea?" }), seq(3)),
        case(LIST, json!({}), listed(&[])),
        case("bob:Messages/React", json!({ "reaction": "👍" }), seq(4)),
        case("Messages/React", json!({ "reaction": "👍" }), seq(5)),
        case("Messages/React", json!({ "reaction": "a/b" }), seq(6)),
        case("bob:Messages/React", json!({ "reaction": "❤\u{fe0f}" }), seq(7)),
        case(LIST, json!({}), listed(&all)),
        case(LIST, json!({ "limit": u32::MAX }), listed(&all)),
        // A last page that is exactly full has no `next`.
        case(LIST, json!({ "limit": 4 }), listed(&all)),
        case(LIST, json!({ "limit": 1 }), page(&all[..1], json!("reaction/ann/a/b"), 4)),
        case(LIST, json!({ "limit": 2, "after": "reaction/ann/a/b" }), page(&all[1..3], json!("reaction/ann/👍"), 4)),
        case(LIST, json!({ "after": "reaction/bob/👍" }), page(&[], Value::Null, 4)),
        case(LIST, json!({ "reaction": "👍" }), listed(&all[2..])),
        case(LIST, json!({ "reaction": "❤\u{fe0f}" }), listed(&all[1..2])),
        // As in `React`, this is another reaction.
        case(LIST, json!({ "reaction": "❤" }), listed(&[])),
        case(LIST, json!({ "choice": 0 }), listed(&[])),
        // A token stays valid when its entry is gone.
        case("Messages/React", json!({ "reaction": "👍", "remove": true }), seq(8)),
        case(LIST, json!({ "after": "reaction/ann/👍" }), page(&all[3..], Value::Null, 3)),
        case("Messages/Edit", json!({ "text": "coffee?" }), seq(9)),
        case(LIST, json!({}), listed(&[all[0], all[1], all[3]])),
        case("Messages/Delete", json!({}), seq(10)),
        case(LIST, json!({}), Refused("UNKNOWN_EVENT")),
        case("admin:Messages/ListReactions", json!({}), Refused("UNKNOWN_EVENT")),
        // Any event can have reactions, also beside a deleted one.
        within("reactors", "Messages/React", json!({ "seq": 2, "reaction": "👋" }), seq(11)),
        within("reactors", LIST, json!({ "seq": 2 }), listed(&[("ann", "👋")])),
    ]
}

fn bad_requests() -> Vec<Case> {
    let case = |fields, reason| within("reactors-bad", LIST, fields, Refused(reason));
    let mut cases = vec![
        case(json!({ "seq": 1 }), "UNKNOWN_CONVERSATION"),
        (LIST, json!({ "conversation": "", "seq": 1 }), Refused("BAD_ID")),
        group("reactors-bad"),
        case(json!({}), "UNKNOWN_EVENT"),
        case(json!({ "seq": 3 }), "UNKNOWN_EVENT"),
        case(json!({ "seq": u64::MAX.to_string() }), "UNKNOWN_EVENT"),
        case(json!({ "seq": 1, "reaction": "👍", "choice": 0 }), "MALFORMED"),
    ];
    for after in
        ["ann", "reaction/ann", "reaction/ann/", "reaction//x", "vote/ann/-1", "vote/ann/4294967296", "x/ann/1"]
    {
        cases.push(case(json!({ "seq": 1, "after": after }), "MALFORMED"));
    }
    cases
}

fn votes() -> Vec<Case> {
    let case = |call, mut fields: Value, told| {
        fields["seq"] = json!(3);
        within("voters", call, fields, told)
    };
    let vote = |user: &str, choice: u32| json!({ "user": user, "choice": choice, "reaction": null });
    let are = |reactions: Value| Fields(json!({ "reactions": reactions, "next": null }));
    let poll = json!({ "question": "tea?", "options": ["yes", "no", "later"], "choices": 2 }).to_string();
    vec![
        group("voters"),
        within(
            "voters",
            "Messages/Send",
            json!({ "contentType": "application/vnd.stentor.poll+json", "text": poll }),
            seq(3),
        ),
        case("bob:Messages/Vote", json!({ "choices": [0, 2] }), seq(4)),
        case("Messages/Vote", json!({ "choices": [2] }), seq(5)),
        // The list reveals nothing new: every participant gets each vote as an event.
        shown("voters", 4, json!({ "sender": "bob", "choices": [0, 2] })),
        case("Messages/React", json!({ "reaction": "0" }), seq(6)),
        case(LIST, json!({}), are(json!([{ "reaction": "0" }, vote("bob", 0), vote("ann", 2), vote("bob", 2)]))),
        case(LIST, json!({ "choice": 0 }), are(json!([vote("bob", 0)]))),
        case(LIST, json!({ "reaction": "0" }), listed(&[("ann", "0")])),
        case(LIST, json!({ "choice": 1 }), listed(&[])),
        case(LIST, json!({ "choice": u32::MAX }), listed(&[])),
        case(LIST, json!({ "choice": 2, "limit": 1 }), Fields(json!({ "next": "vote/ann/2", "total": 2 }))),
        case(LIST, json!({ "choice": 2, "after": "vote/ann/2" }), are(json!([vote("bob", 2)]))),
        case("bob:Messages/Vote", json!({ "choices": [1] }), seq(7)),
        case("Messages/Vote", json!({}), seq(8)),
        case("Messages/EndPoll", json!({}), seq(9)),
        case(LIST, json!({}), are(json!([{ "reaction": "0" }, vote("bob", 1)]))),
    ]
}

fn visibility() -> Vec<Case> {
    let case = |call, fields, told| within("reactors-access", call, fields, told);
    let (bob, of) = (json!({ "user": "bob" }), |seq: u64| json!({ "seq": seq }));
    vec![
        case("Conversations/Create", json!({ "kind": "CONVERSATION_KIND_GROUP" }), seq(1)),
        case("Messages/Send", json!({ "text": "before bob" }), seq(2)),
        case(LIST_BY_BOB, of(2), Refused("NOT_A_PARTICIPANT")),
        case("Conversations/AddParticipant", bob.clone(), seq(3)),
        case("Messages/React", json!({ "seq": 2, "reaction": "👍" }), seq(4)),
        case(LIST_BY_BOB, of(2), Refused("UNKNOWN_EVENT")),
        case("admin:Messages/ListReactions", of(2), listed(&[("ann", "👍")])),
        case("Messages/Send", json!({ "text": "with bob" }), seq(5)),
        case("bob:Messages/React", json!({ "seq": 5, "reaction": "🎉" }), seq(6)),
        case("Conversations/RemoveParticipant", bob.clone(), seq(7)),
        case(LIST_BY_BOB, of(5), Refused("NOT_A_PARTICIPANT")),
        // The reaction stays, as it does in the counts of history.
        case(LIST, of(5), listed(&[("bob", "🎉")])),
        case("Messages/Send", json!({ "text": "while bob is away" }), seq(8)),
        case("Conversations/AddParticipant", bob, seq(9)),
        case(LIST_BY_BOB, of(5), listed(&[("bob", "🎉")])),
        case(LIST_BY_BOB, of(8), Refused("UNKNOWN_EVENT")),
        case("Conversations/Restrict", json!({ "user": "bob", "restriction": "RESTRICTION_BAN" }), Fields(json!({}))),
        case(LIST_BY_BOB, of(5), Refused("NOT_A_PARTICIPANT")),
    ]
}

/// Readers of a channel see each other, here as in `ListParticipants`.
fn channel() -> Vec<Case> {
    let case = |call, fields, told| within("reactors-channel", call, fields, told);
    vec![
        case("Conversations/Create", json!({ "kind": "CONVERSATION_KIND_CHANNEL", "participants": ["bob"] }), seq(1)),
        case("Messages/Send", json!({ "text": "news" }), seq(3)),
        case("Messages/React", json!({ "seq": 3, "reaction": "👍" }), seq(4)),
        case(LIST_BY_BOB, json!({ "seq": 3 }), listed(&[("ann", "👍")])),
    ]
}
