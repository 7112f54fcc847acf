//! Cases for roles: who may do what, and who may leave.

use serde_json::{Value, json};

use super::{
    Case,
    Told::{self, Fields, Refused},
    words::{again, changed, group, seq, within},
};

pub(super) fn groups() -> Vec<Vec<Case>> {
    let roles = [reader_and_writer(), admin(), owner()].into_iter().flatten();
    vec![roles.collect(), leaving(), last_owner(), kept_answer(), versions(), pages(), reader_deletes()]
}

fn in_roles(call: &'static str, fields: Value, told: Told) -> Case {
    within("roles", call, fields, told)
}

fn reader_and_writer() -> Vec<Case> {
    let case = in_roles;
    vec![
        group("roles"),
        case("Messages/Send", json!({ "text": "of ann" }), seq(3)),
        case("bob:Messages/Send", json!({ "text": "of a writer" }), seq(4)),
        case("bob:Messages/Pin", json!({ "seq": 3 }), seq(5)),
        case("bob:Messages/Edit", json!({ "seq": 3, "text": "x" }), Refused("PERMISSION_DENIED")),
        case("bob:Messages/Delete", json!({ "seq": 3 }), Refused("PERMISSION_DENIED")),
        case("bob:Conversations/Update", json!({ "details": { "title": "x" } }), Refused("PERMISSION_DENIED")),
        case("bob:Conversations/AddParticipant", json!({ "user": "carol" }), Refused("PERMISSION_DENIED")),
        case("bob:Conversations/RemoveParticipant", json!({ "user": "ann" }), Refused("PERMISSION_DENIED")),
        case(
            "bob:Conversations/ChangeRole",
            json!({ "user": "bob", "role": "ROLE_ADMIN" }),
            Refused("PERMISSION_DENIED"),
        ),
        case("Conversations/ChangeRole", json!({ "user": "bob" }), Refused("MALFORMED")),
        case("Conversations/ChangeRole", json!({ "user": "bob", "role": "ROLE_READER" }), changed(6, 3)),
        case("bob:Conversations/Show", json!({}), Fields(json!({ "role": "ROLE_READER", "head": "6" }))),
        case("bob:Messages/React", json!({ "seq": 3, "reaction": "👍" }), seq(7)),
        case("bob:Messages/Send", json!({ "text": "x" }), Refused("PERMISSION_DENIED")),
        case("bob:Messages/Edit", json!({ "seq": 4, "text": "x" }), Refused("PERMISSION_DENIED")),
        case("bob:Messages/Pin", json!({ "seq": 4 }), Refused("PERMISSION_DENIED")),
    ]
}

fn admin() -> Vec<Case> {
    let case = in_roles;
    let role = |user: &str, role: &str| json!({ "user": user, "role": role });
    vec![
        case("Conversations/ChangeRole", role("bob", "ROLE_ADMIN"), changed(8, 4)),
        case("bob:Conversations/AddParticipant", json!({ "user": "carol" }), changed(9, 5)),
        case("bob:Conversations/AddParticipant", role("dave", "ROLE_ADMIN"), changed(10, 6)),
        case("bob:Conversations/AddParticipant", role("eve", "ROLE_OWNER"), Refused("PERMISSION_DENIED")),
        case("bob:Conversations/ChangeRole", role("carol", "ROLE_OWNER"), Refused("PERMISSION_DENIED")),
        case("bob:Conversations/ChangeRole", role("bob", "ROLE_OWNER"), Refused("PERMISSION_DENIED")),
        case("bob:Conversations/ChangeRole", role("ann", "ROLE_WRITER"), Refused("PERMISSION_DENIED")),
        case("bob:Conversations/RemoveParticipant", json!({ "user": "ann" }), Refused("PERMISSION_DENIED")),
        case("bob:Conversations/ChangeRole", role("dave", "ROLE_READER"), changed(11, 7)),
        case("bob:Conversations/RemoveParticipant", json!({ "user": "dave" }), changed(12, 8)),
        case("bob:Conversations/Update", json!({ "details": { "title": "of an admin" } }), changed(13, 9)),
        case("bob:Messages/Edit", json!({ "seq": 3, "text": "x" }), Refused("PERMISSION_DENIED")),
        case("bob:Messages/Delete", json!({ "seq": 3 }), seq(14)),
    ]
}

fn owner() -> Vec<Case> {
    let case = in_roles;
    let role = |user: &str, role: &str| json!({ "user": user, "role": role });
    vec![
        case("Conversations/ChangeRole", role("bob", "ROLE_OWNER"), changed(15, 10)),
        case("bob:Conversations/AddParticipant", role("eve", "ROLE_OWNER"), changed(16, 11)),
        case("bob:Conversations/ChangeRole", role("ann", "ROLE_ADMIN"), changed(17, 12)),
        case("Conversations/ChangeRole", role("bob", "ROLE_ADMIN"), Refused("PERMISSION_DENIED")),
        case("Conversations/RemoveParticipant", json!({ "user": "eve" }), Refused("PERMISSION_DENIED")),
        case("bob:Conversations/RemoveParticipant", json!({ "user": "eve" }), changed(18, 13)),
        case(
            "Conversations/Show",
            json!({}),
            Fields(json!({ "role": "ROLE_ADMIN", "participants": 3, "version": "13", "head": "18" })),
        ),
    ]
}

fn leaving() -> Vec<Case> {
    let case = |call, fields, told| within("leaving", call, fields, told);
    vec![
        group("leaving"),
        case("Conversations/RemoveParticipant", json!({ "user": "carol" }), Refused("NOT_A_PARTICIPANT")),
        case(
            "Conversations/ChangeRole",
            json!({ "user": "carol", "role": "ROLE_READER" }),
            Refused("NOT_A_PARTICIPANT"),
        ),
        case("bob:Conversations/RemoveParticipant", json!({ "user": "bob" }), changed(3, 3)),
        case("bob:Conversations/RemoveParticipant", json!({ "user": "bob" }), Refused("NOT_A_PARTICIPANT")),
        case("bob:Conversations/AddParticipant", json!({ "user": "bob" }), Refused("NOT_A_PARTICIPANT")),
        case("bob:Messages/Send", json!({ "text": "x" }), Refused("NOT_A_PARTICIPANT")),
        case("bob:Messages/History", json!({}), Refused("NOT_A_PARTICIPANT")),
        case("bob:Conversations/Show", json!({}), Refused("NOT_A_PARTICIPANT")),
        case(
            "Conversations/ListParticipants",
            json!({}),
            Fields(json!({ "participants": [{ "user": "ann", "role": "ROLE_OWNER" }] })),
        ),
        case("Conversations/AddParticipant", json!({ "user": "bob", "role": "ROLE_ADMIN" }), changed(4, 4)),
        case("bob:Conversations/Show", json!({}), Fields(json!({ "role": "ROLE_ADMIN", "sinceSeq": "4" }))),
    ]
}

fn last_owner() -> Vec<Case> {
    let case = |call, fields, told| within("owners", call, fields, told);
    let [ann, bob] = ["ann", "bob"].map(|user| json!({ "user": user }));
    vec![
        group("owners"),
        case("Conversations/ChangeRole", json!({ "user": "ann", "role": "ROLE_WRITER" }), Refused("LAST_OWNER")),
        case("Conversations/ChangeRole", json!({ "user": "bob", "role": "ROLE_OWNER" }), changed(3, 3)),
        case("Conversations/ChangeRole", json!({ "user": "ann", "role": "ROLE_WRITER" }), changed(4, 4)),
        case("bob:Conversations/RemoveParticipant", bob.clone(), Refused("LAST_OWNER")),
        case("Conversations/RemoveParticipant", ann.clone(), changed(5, 5)),
        case("Conversations/AddParticipant", ann, Refused("NOT_A_PARTICIPANT")),
        // Nobody is left who would need an owner.
        case("bob:Conversations/RemoveParticipant", bob, changed(6, 6)),
        case("bob:Conversations/Show", json!({}), Refused("NOT_A_PARTICIPANT")),
        case("Conversations/Create", json!({ "kind": "CONVERSATION_KIND_GROUP" }), Refused("ALREADY_EXISTS")),
    ]
}

/// Who was removed is still told what became of his sends.
fn kept_answer() -> Vec<Case> {
    let case = |call, fields, told| within("kept", call, fields, told);
    let once = || json!({ "text": "once", "clientId": "k" });
    vec![
        group("kept"),
        case("Messages/Send", once(), seq(3)),
        case("Conversations/ChangeRole", json!({ "user": "bob", "role": "ROLE_OWNER" }), changed(4, 3)),
        case("bob:Conversations/RemoveParticipant", json!({ "user": "ann" }), changed(5, 4)),
        case("Messages/Send", once(), again(3)),
        case("Messages/Send", json!({ "text": "twice" }), Refused("NOT_A_PARTICIPANT")),
    ]
}

fn versions() -> Vec<Case> {
    let case = |call, fields, told| within("versions", call, fields, told);
    let carol = |version: u64| json!({ "user": "carol", "expectVersion": version });
    let role = |version: u64| json!({ "user": "carol", "role": "ROLE_ADMIN", "expectVersion": version });
    vec![
        group("versions"),
        case("Conversations/AddParticipant", carol(1), Refused("WRONG_VERSION")),
        case("Conversations/AddParticipant", carol(0), Refused("WRONG_VERSION")),
        case("Conversations/AddParticipant", carol(2), changed(3, 3)),
        case("Conversations/ChangeRole", role(2), Refused("WRONG_VERSION")),
        case("Conversations/ChangeRole", role(3), changed(4, 4)),
        case("Messages/Send", json!({ "text": "leaves the version as it is" }), seq(5)),
        case("Conversations/RemoveParticipant", carol(3), Refused("WRONG_VERSION")),
        case("Conversations/RemoveParticipant", carol(4), changed(6, 5)),
    ]
}

fn pages() -> Vec<Case> {
    let case = |fields, users: &[&str], next: Value| {
        let users: Vec<Value> = users.iter().map(|user| json!({ "user": user })).collect();
        let participants = if users.is_empty() { Value::Null } else { json!(users) };
        let told = Fields(json!({ "participants": participants, "next": next }));
        within("pages", "Conversations/ListParticipants", fields, told)
    };
    let users = json!(["eve", "carol", "bob", "dave"]);
    vec![
        within(
            "pages",
            "Conversations/Create",
            json!({ "kind": "CONVERSATION_KIND_GROUP", "participants": users }),
            seq(1),
        ),
        case(json!({ "limit": 2 }), &["ann", "bob"], json!("bob")),
        case(json!({ "after": "bob", "limit": 2 }), &["carol", "dave"], json!("dave")),
        case(json!({ "after": "dave", "limit": 2 }), &["eve"], Value::Null),
        case(json!({ "after": "bz", "limit": 1_000 }), &["carol", "dave", "eve"], Value::Null),
        case(json!({ "after": "zoe" }), &[], Value::Null),
        within("pages", "Conversations/RemoveParticipant", json!({ "user": "carol" }), changed(6, 6)),
        case(json!({ "after": "bob", "limit": 1 }), &["dave"], json!("dave")),
        within("pages", "bob:Conversations/ListParticipants", json!({ "limit": 1 }), Fields(json!({ "next": "ann" }))),
    ]
}

/// Whoever may only read may still take back what he has said.
fn reader_deletes() -> Vec<Case> {
    let case = |call, fields, told| within("muted", call, fields, told);
    vec![
        group("muted"),
        case("bob:Messages/Send", json!({ "text": "regretted" }), seq(3)),
        case("Conversations/ChangeRole", json!({ "user": "bob", "role": "ROLE_READER" }), changed(4, 3)),
        case("bob:Messages/Delete", json!({ "seq": 3 }), seq(5)),
    ]
}
