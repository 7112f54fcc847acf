//! `ListReactions` after what the table of cases cannot wait for: erasure, vanishing and expiry; and from another app.

use std::{
    fs,
    time::{Duration, Instant},
};

use serde_json::{Value, json};
use stentor_transport::token;

use super::{
    apps,
    ways::{Way, until},
};
use crate::support::{DEADLINE, processes::Processes};

async fn users(way: &Way, conversation: &str) -> Result<Vec<Value>, String> {
    let page = way.call("Messages/ListReactions", &json!({ "conversation": conversation, "seq": 3 })).await?;
    Ok(page["reactions"].as_array().into_iter().flatten().map(|entry| entry["user"].clone()).collect())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_list_has_nothing_that_was_erased_has_vanished_or_belongs_to_another_app() {
    let cluster = Processes::up(1, 2);
    cluster.run(&["cluster", "down"], b"").well();
    for broker in ["broker-1", "broker-2", "broker-3"] {
        let config = fs::read_to_string(cluster.config(broker)).unwrap();
        let line = config.lines().find(|line| line.starts_with("expire_every_ms =")).unwrap();
        fs::write(cluster.config(broker), config.replace(line, "expire_every_ms = 300")).unwrap();
    }
    cluster.run(&["cluster", "up"], b"").well();
    let channel = cluster.channel("gateway-1");
    let way = |token: String| Way::Http(channel.clone(), token);
    let [ann, bob] = ["ann", "bob"].map(|user| way(cluster.token(user, "phone")));
    let admin = way(cluster.admin_token());
    let call = async |way: &Way, call: &str, conversation: &str, mut request: Value| {
        request["conversation"] = json!(conversation);
        way.call(call, &request).await.unwrap();
    };
    for id in ["erased", "vanished"] {
        call(&ann, "Conversations/Create", id, json!({ "kind": "CONVERSATION_KIND_GROUP", "participants": ["bob"] }))
            .await;
        // It vanishes only after bob has read it, so that no reaction comes too late.
        let vanish_ms = if id == "vanished" { 5_000 } else { 0 };
        call(
            &ann,
            "Messages/Send",
            id,
            json!({ "text": "tea?", "vanishAfterMs": vanish_ms, "vanishFromRead": vanish_ms > 0 }),
        )
        .await;
        for user in [&ann, &bob] {
            call(user, "Messages/React", id, json!({ "seq": 3, "reaction": "👍" })).await;
        }
        assert_eq!(users(&ann, id).await.unwrap(), ["ann", "bob"]);
    }

    let (key, public_key) = token::generate_key().unwrap();
    admin.call("Admin/PutApp", &apps::put("k1", &public_key)).await.unwrap();
    let other_admin = way(apps::token_of(&key, "k1", true));
    until(&other_admin, "Conversations/List", json!({}), Result::is_ok).await.unwrap();
    assert_eq!(users(&other_admin, "erased").await.unwrap_err(), "UNKNOWN_CONVERSATION");

    bob.call("Users/MoveCursors", &json!({ "read": [{ "conversation": "vanished", "seq": 3 }] })).await.unwrap();
    until_unknown(&ann, "vanished").await;

    let mut after = json!("");
    while !after.is_null() {
        after = admin.call("Admin/EraseUser", &json!({ "user": "bob", "after": after })).await.unwrap()["next"].take();
    }
    assert_eq!(users(&ann, "erased").await.unwrap(), ["ann"]);

    call(&ann, "Conversations/Update", "erased", json!({ "details": { "retentionMs": 5_000 } })).await;
    until_unknown(&admin, "erased").await;
}

async fn until_unknown(way: &Way, conversation: &str) {
    let deadline = Instant::now() + DEADLINE;
    loop {
        match users(way, conversation).await {
            Err(reason) => return assert_eq!(reason, "UNKNOWN_EVENT"),
            Ok(users) => assert!(Instant::now() < deadline, "{conversation} still lists {users:?}"),
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}
