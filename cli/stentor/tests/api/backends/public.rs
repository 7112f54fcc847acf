//! Tests what outsiders of a public conversation can read, and when they lose access.

use serde_json::json;

use super::{Bearer, GROUP, Nodes};

async fn set_public(owner: &Bearer, conversation: &str, public: bool) {
    let request = json!({ "conversation": conversation, "permissions": { "public": public } });
    owner.ok("Conversations/SetPermissions", request).await;
}

async fn listed(caller: &Bearer, prefix: &str, limit: usize) -> Vec<String> {
    let (mut ids, mut after) = (Vec::new(), json!(""));
    while !after.is_null() {
        let page =
            caller.ok("Conversations/ListPublic", json!({ "prefix": prefix, "after": after, "limit": limit })).await;
        let found = page["conversations"].as_array().cloned().unwrap_or_default();
        assert!(found.len() <= limit);
        ids.extend(found.iter().map(|found| found["conversation"].as_str().unwrap().to_owned()));
        after = page["next"].clone();
    }
    ids.sort();
    ids
}

pub(super) async fn outsiders_read_only_what_is_public(nodes: &Nodes) {
    let ([ann, bob, eve], at) = (["ann", "bob", "eve"].map(|user| nodes.user(user)), json!({ "conversation": "park" }));
    let create =
        json!({ "conversation": "park", "kind": GROUP, "participants": ["bob"], "roles": { "bob": "ROLE_ADMIN" } });
    ann.ok("Conversations/Create", create).await;
    ann.send("park", "private").await;
    assert_eq!(eve.refusal("Conversations/Join", at.clone()).await, "PERMISSION_DENIED");
    let open = json!({ "conversation": "park", "permissions": { "public": true } });
    assert_eq!(bob.refusal("Conversations/SetPermissions", open).await, "PERMISSION_DENIED");
    set_public(&ann, "park", true).await;
    ann.send("park", "public").await;
    ann.ok("Messages/Edit", json!({ "conversation": "park", "seq": 3, "text": "private, edited" })).await;
    for eve in nodes.everywhere(&eve) {
        assert_eq!(eve.texts("park").await, ["public"]);
        let shown = eve.ok("Conversations/Show", at.clone()).await;
        assert!(shown["role"].is_null() && shown["permissions"]["public"] == true, "{shown}");
        assert_eq!(eve.refusal("Conversations/ListParticipants", at.clone()).await, "NOT_A_PARTICIPANT");
        assert_eq!(eve.refusal("Presence/Get", json!({ "conversations": ["park"] })).await, "NOT_A_PARTICIPANT");
        let reaction = json!({ "conversation": "park", "seq": 5, "reaction": "+" });
        assert_eq!(eve.refusal("Messages/React", reaction).await, "NOT_A_PARTICIPANT");
    }
    eve.ok("Conversations/Join", at.clone()).await;
    eve.send("park", "joined").await;
    assert_eq!(eve.texts("park").await, ["public", "joined"]);

    set_public(&ann, "park", false).await;
    ann.send("park", "private again").await;
    let dan = nodes.user("dan");
    assert_eq!(dan.refusal("Messages/History", at).await, "NOT_A_PARTICIPANT");
    assert_eq!(listed(&dan, "park", 100).await, [""; 0]);
    set_public(&ann, "park", true).await;
    ann.send("park", "public again").await;
    assert_eq!(dan.texts("park").await, ["public again"]);

    ann.ok("Conversations/Create", json!({ "conversation": "archive", "kind": GROUP, "historyFull": true })).await;
    ann.send("archive", "old").await;
    set_public(&ann, "archive", true).await;
    assert_eq!(dan.texts("archive").await, ["old"]);
}

pub(super) async fn streams_of_outsiders_end_with_their_access(nodes: &Nodes) {
    let ([ann, bob, dan, eve], at) =
        (["ann", "bob", "dan", "eve"].map(|user| nodes.user(user)), json!({ "conversation": "stage" }));
    let create =
        json!({ "conversation": "stage", "kind": GROUP, "participants": ["bob"], "permissions": { "public": true } });
    ann.ok("Conversations/Create", create).await;
    bob.ok("Conversations/RemoveParticipant", json!({ "conversation": "stage", "user": "bob" })).await;
    ann.send("stage", "one").await;
    let (mut left, mut joins, mut banned) =
        (bob.subscribe("stage").await, dan.subscribe("stage").await, eve.subscribe("stage").await);
    for stream in [&mut left, &mut joins, &mut banned] {
        assert_eq!(stream.read(None).await, (vec!["one".to_owned()], false));
    }
    let ban = json!({ "conversation": "stage", "user": "eve", "restriction": "RESTRICTION_BAN" });
    ann.ok("Conversations/Restrict", ban).await;
    dan.ok("Conversations/Join", at.clone()).await;
    ann.send("stage", "two").await;
    assert_eq!(banned.read(Some("two")).await, (vec![], true));
    for call in ["Messages/History", "Conversations/Show", "Conversations/Join"] {
        assert_eq!(eve.refusal(call, at.clone()).await, "BANNED", "{call}");
    }
    assert_eq!((listed(&eve, "stage", 100).await.len(), listed(&bob, "stage", 100).await.len()), (0, 1));
    assert_eq!(left.read(Some("two")).await, (vec!["two".to_owned()], false));
    set_public(&ann, "stage", false).await;
    ann.send("stage", "three").await;
    assert_eq!(left.read(Some("three")).await, (vec![], true));
    assert_eq!(joins.read(Some("three")).await.0, ["two", "three"]);
}

pub(super) async fn the_list_has_each_public_conversation_once(nodes: &Nodes) {
    let (ann, mut expected) = (nodes.user("ann"), Vec::new());
    for n in 10..30 {
        let (id, is_public) = (format!("room-{n}"), n % 4 > 0);
        let create = json!({ "conversation": id, "kind": GROUP, "permissions": { "public": is_public } });
        ann.ok("Conversations/Create", create).await;
        expected.extend(is_public.then_some(id));
    }
    for eve in nodes.everywhere(&nodes.user("eve")) {
        assert_eq!(listed(&eve, "room-", 2).await, expected);
        assert_eq!(listed(&eve, "room-2", 100).await, expected[8..]);
        assert_eq!(eve.refusal("Conversations/ListPublic", json!({ "after": "room-11" })).await, "MALFORMED");
    }
    // It compares each replica's index with its rows.
    nodes.cluster.run(&["admin", "verify"], b"").well();
}
