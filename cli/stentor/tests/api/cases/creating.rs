//! Cases for creating conversations: kinds, ids, participants and retries.

use serde_json::{Value, json};

use super::{
    Case,
    Told::{Fields, Refused},
    words::{again, at, changed, events, seq, within},
};

const CREATE: &str = "Conversations/Create";

pub(super) fn groups() -> Vec<Vec<Case>> {
    vec![alone(), channel(), ids(), repeats(), names(), direct()]
}

fn alone() -> Vec<Case> {
    let case = |call, fields, told| within("alone", call, fields, told);
    vec![
        case(CREATE, json!({}), Refused("BAD_KIND")),
        case(CREATE, json!({ "kind": "CONVERSATION_KIND_GROUP" }), seq(1)),
        case(
            "Conversations/Show",
            json!({}),
            Fields(json!({
                "conversation": "$c-alone", "kind": "CONVERSATION_KIND_GROUP", "head": "1", "version": "1",
                "epoch": null, "participants": 1, "role": "ROLE_OWNER", "sinceSeq": "1", "details": null, "pinned": null,
            })),
        ),
        case(
            "Messages/History",
            json!({}),
            events(json!([{
                "seq": "1", "kind": "EVENT_KIND_CREATED", "conversationKind": "CONVERSATION_KIND_GROUP",
                "sender": "ann", "role": "ROLE_OWNER", "version": "1", "text": null, "contentType": null,
            }])),
        ),
        case("bob:Conversations/Create", json!({ "kind": "CONVERSATION_KIND_GROUP" }), Refused("ALREADY_EXISTS")),
        within(
            "twice",
            CREATE,
            json!({ "kind": "CONVERSATION_KIND_GROUP", "participants": ["bob", "ann", "bob"] }),
            seq(1),
        ),
        within("twice", "Conversations/Show", json!({}), Fields(json!({ "head": "2", "participants": 2 }))),
    ]
}

fn channel() -> Vec<Case> {
    let case = |call, fields, told| within("channel", call, fields, told);
    let participants = |all: Value| Fields(json!({ "participants": all, "next": null }));
    vec![
        case(CREATE, json!({ "kind": "CONVERSATION_KIND_CHANNEL", "participants": ["bob"] }), seq(1)),
        case("Conversations/AddParticipant", json!({ "user": "carol" }), changed(3, 3)),
        case("Conversations/AddParticipant", json!({ "user": "dave", "role": "ROLE_WRITER" }), changed(4, 4)),
        case(
            "Conversations/ListParticipants",
            json!({}),
            participants(json!([
                { "user": "ann", "role": "ROLE_OWNER", "sinceSeq": "1" },
                { "user": "bob", "role": "ROLE_READER", "sinceSeq": "2" },
                { "user": "carol", "role": "ROLE_READER", "sinceSeq": "3" },
                { "user": "dave", "role": "ROLE_WRITER", "sinceSeq": "4" },
            ])),
        ),
        case("bob:Messages/Send", json!({ "text": "x" }), Refused("PERMISSION_DENIED")),
    ]
}

fn ids() -> Vec<Case> {
    let create = |id: &str, told| at(id, CREATE, json!({ "kind": "CONVERSATION_KIND_GROUP" }), told);
    let good = ["$c-a/b", "$c-two words", "$c-三つ👍", "$c-\u{200f}שלום"];
    let long = ["x".repeat(265), "é".repeat(133)];
    let bad = ["$c-a\nb", "$c-\u{7f}", "$c-\u{85}", "direct/", "direct/ann/bob", &long[0], &long[1]];
    let many: Vec<String> = (0..2_001).map(|n| format!("u{n}")).collect();
    let of_many = json!({ "kind": "CONVERSATION_KIND_CHANNEL", "participants": many });
    let mut cases = vec![
        // It is the same for all ways: each repeats what the first one did.
        at(
            &"x".repeat(264),
            CREATE,
            json!({ "kind": "CONVERSATION_KIND_GROUP", "clientId": "longest" }),
            Fields(json!({ "seq": "1" })),
        ),
        within("many", CREATE, of_many, Refused("TOO_MANY_PARTICIPANTS")),
    ];
    cases.extend(good.map(|id| create(id, Fields(json!({ "conversation": id })))));
    cases.extend(bad.map(|id| create(id, Refused("BAD_ID"))));
    cases
}

fn repeats() -> Vec<Case> {
    // Without a conversation the server chooses its id.
    let unnamed = |mut fields: Value, told| {
        fields["clientId"] = json!("$c-key");
        (CREATE, fields, told)
    };
    let case = |call, mut fields: Value, told| {
        fields["kind"] = json!("CONVERSATION_KIND_GROUP");
        within("keyed", call, fields, told)
    };
    let future = json!({ "kind": "CONVERSATION_KIND_GROUP", "clientId": "k", "firstTryMs": "99999999999999" });
    vec![
        unnamed(json!({ "kind": "CONVERSATION_KIND_GROUP" }), seq(1)),
        unnamed(json!({ "kind": "CONVERSATION_KIND_GROUP" }), again(1)),
        unnamed(json!({ "kind": "CONVERSATION_KIND_CHANNEL" }), Refused("CLIENT_ID_REUSED")),
        case(CREATE, json!({ "clientId": "k", "participants": ["bob"] }), seq(1)),
        case(CREATE, json!({ "clientId": "k", "participants": ["bob"] }), again(1)),
        case(CREATE, json!({ "clientId": "k", "participants": ["bob", "carol"] }), Refused("CLIENT_ID_REUSED")),
        case(CREATE, json!({ "clientId": "k2", "participants": ["bob"] }), Refused("ALREADY_EXISTS")),
        case("bob:Conversations/Create", json!({ "clientId": "k" }), Refused("ALREADY_EXISTS")),
        within("early", CREATE, future, Refused("FIRST_TRY_IN_FUTURE")),
        within(
            "early",
            CREATE,
            json!({ "kind": "CONVERSATION_KIND_GROUP", "clientId": "x".repeat(65) }),
            Refused("BAD_ID"),
        ),
        within("early", "Conversations/Show", json!({}), Refused("UNKNOWN_CONVERSATION")),
    ]
}

fn names() -> Vec<Case> {
    let create = |topic, users: Value, told| {
        within(topic, CREATE, json!({ "kind": "CONVERSATION_KIND_GROUP", "participants": users }), told)
    };
    let long = "x".repeat(129);
    let bad = [
        "",
        "a/b",
        "a\nb",
        &long,
        "ju\u{308}rgen",
        "an\u{200b}n",
        "\u{202a}ann",
        "ann\u{fe0f}",
        "an\u{a0}n",
        " ann",
        "ann ",
    ];
    let mut cases = vec![
        create("names", json!(["三つ", "jürgen", "Anna Lena"]), seq(1)),
        within(
            "names",
            "Conversations/ListParticipants",
            json!({}),
            Fields(
                json!({ "participants": [{ "user": "Anna Lena" }, { "user": "ann" }, { "user": "jürgen" }, { "user": "三つ" }] }),
            ),
        ),
        within("names", "Conversations/AddParticipant", json!({ "user": "dave " }), Refused("BAD_ID")),
        within("names", "Conversations/AddParticipant", json!({}), Refused("BAD_ID")),
    ];
    cases.extend(bad.map(|user| create("misnamed", json!(["bob", user]), Refused("BAD_ID"))));
    cases
}

fn direct() -> Vec<Case> {
    let create =
        |users: Value, told| (CREATE, json!({ "kind": "CONVERSATION_KIND_DIRECT", "participants": users }), told);
    let case = |call, fields, told| at("direct/ann/$c-friend", call, fields, told);
    let with_friend = || json!({ "kind": "CONVERSATION_KIND_DIRECT", "participants": ["$c-friend"] });
    let id = |repeat: Value| Fields(json!({ "conversation": "direct/ann/$c-friend", "seq": "1", "repeat": repeat }));
    vec![
        create(json!(["$c-friend"]), id(Value::Null)),
        create(json!(["$c-friend"]), id(json!(true))),
        case(CREATE, with_friend(), id(json!(true))),
        at("direct/$c-friend/ann", CREATE, with_friend(), Refused("BAD_ID")),
        at("$c-friend", CREATE, with_friend(), Refused("BAD_ID")),
        create(json!([]), Refused("DIRECT_IS_FIXED")),
        create(json!(["ann"]), Refused("DIRECT_IS_FIXED")),
        create(json!(["bob", "carol"]), Refused("DIRECT_IS_FIXED")),
        case(
            "Conversations/Show",
            json!({}),
            Fields(json!({
                "kind": "CONVERSATION_KIND_DIRECT", "head": "2", "participants": 2, "role": "ROLE_WRITER",
                "sinceSeq": "1",
            })),
        ),
        case("Conversations/AddParticipant", json!({ "user": "bob" }), Refused("DIRECT_IS_FIXED")),
        case("Conversations/RemoveParticipant", json!({ "user": "ann" }), Refused("DIRECT_IS_FIXED")),
        case("Conversations/ChangeRole", json!({ "user": "ann", "role": "ROLE_OWNER" }), Refused("DIRECT_IS_FIXED")),
        case("bob:Conversations/Show", json!({}), Refused("UNKNOWN_CONVERSATION")),
        case("Messages/Send", json!({ "text": "hi" }), seq(3)),
        case("Messages/Pin", json!({ "seq": 3 }), seq(4)),
        case("Conversations/Update", json!({ "details": { "title": "us" } }), changed(5, 3)),
    ]
}
