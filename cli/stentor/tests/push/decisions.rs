//! Whom a message notifies, and what the notification says. The worker is stopped while the scene is set, so that every change
//! comes before its decision.

use std::time::UNIX_EPOCH;

use base64::{Engine, prelude::BASE64_STANDARD};
use serde_json::{Value, json};

use super::{World, mention, registration, set_of, until_some};
use crate::api::ways::Way;

/// Each user's token is the user's name.
const USERS: [(&str, &str); 16] = [
    ("witness", "NOTIFY"),
    ("private", "NOTIFY"),
    ("ann", "OWN_MESSAGE"),
    ("reader", "READ"),
    ("blocker", "BLOCKED"),
    ("muter", "MUTED"),
    ("picky", "NOT_MENTIONED"),
    ("sleeper", "QUIET_HOURS"),
    ("late", "JOINED_LATER"),
    ("banned", "NOT_A_PARTICIPANT"),
    ("suspended", "SUSPENDED"),
    ("signed-out", "NO_TOKEN"),
    ("revoked", "NO_TOKEN"),
    ("removed-device", "NO_TOKEN"),
    ("previous-owner", "NO_TOKEN"),
    ("erased", "NO_TOKEN"),
];

async fn set_preferences(world: &World) {
    let minute_in_tokyo = UNIX_EPOCH.elapsed().unwrap().as_secs() / 60 + 9 * 60;
    let hours = json!({ "startMinute": (minute_in_tokyo - 60) % 1_440, "endMinute": (minute_in_tokyo + 60) % 1_440 });
    for (user, request) in [
        ("private", json!({ "thisDevice": true, "preferences": { "preview": false } })),
        ("picky", json!({ "conversation": "all", "preferences": { "level": "PUSH_LEVEL_MENTIONS" } })),
        ("sleeper", json!({ "preferences": { "quietHours": hours } })),
    ] {
        world.call(user, "Push/SetPreferences", request).await;
    }
}

async fn change_after_the_message(world: &World, seq: u64) {
    for (user, method, request) in [
        ("reader", "Users/MoveCursors", json!({ "read": [{ "conversation": "all", "seq": seq }] })),
        ("blocker", "Users/Block", json!({ "user": "ann" })),
        ("muter", "Users/SetView", json!({ "conversation": "all", "muted": true })),
        ("ann", "Conversations/AddParticipant", json!({ "conversation": "all", "user": "late" })),
        ("late", "Users/SetView", json!({ "conversation": "all", "favourite": 1 })),
        (
            "ann",
            "Conversations/Restrict",
            json!({ "conversation": "all", "user": "banned", "restriction": "RESTRICTION_BAN" }),
        ),
        ("removed-device", "Users/RemoveDevice", json!({ "device": "phone" })),
        ("next-owner", "Push/Register", registration("previous-owner")),
    ] {
        world.call(user, method, request).await;
    }
    let token = world.cluster.token("signed-out", "phone");
    Way::Http(world.broker.clone(), token.clone()).ok("Users/SignOut", json!({ "token": token })).await;
    world.admin.ok("Admin/SuspendUser", json!({ "user": "suspended" })).await;
    world.admin.ok("Admin/Revoke", json!({ "user": "revoked", "device": "phone" })).await;
    world.cluster.run(&["admin", "erase-user", "erased"], b"").well();
}

/// Conversations of ann and the witness, each with the seq and the body that its notification must have.
async fn contents(world: &World) -> Vec<(&'static str, u64, &'static str)> {
    let poll = BASE64_STANDARD.encode(r#"{"question": "Tea?", "options": ["yes"]}"#);
    let spoiler = json!([{ "kind": "ENTITY_KIND_SPOILER", "start": 7, "length": 4 }]);
    let (before, mut all) = (json!({ "text": "before" }), Vec::new());
    // The first message is the one to show.
    for (id, messages, body) in [
        ("deleted", vec![before.clone(), json!({ "text": "oops" })], "before"),
        ("silent", vec![before.clone(), json!({ "text": "x", "silent": true })], "before"),
        (
            "suppressed",
            vec![before.clone(), json!({ "text": "x", "fields": { "stentor.push_silent": "true" } })],
            "before",
        ),
        ("edited", vec![json!({ "text": "tpyo" })], "typo"),
        ("mentioned", vec![mention("witness"), before], "look"),
        ("custom", vec![json!({ "text": "1234", "fields": { "stentor.push_text": "Your code" } })], "Your code"),
        ("vanishing", vec![json!({ "text": "x", "vanishAfterMs": 600_000 })], "New message"),
        ("encrypted", vec![json!({ "body": "AAEC", "contentType": "application/octet-stream" })], "New message"),
        ("spoiler", vec![json!({ "text": "it was Jeff", "entities": spoiler })], "it was ▒▒▒"),
        ("poll", vec![json!({ "body": poll, "contentType": "application/vnd.stentor.poll+json" })], "Poll: Tea?"),
    ] {
        world.group(id, &["witness"]).await;
        let mut seqs = Vec::new();
        for message in messages {
            seqs.push(world.send(id, message).await);
        }
        match id {
            "deleted" => _ = world.call("ann", "Messages/Delete", json!({ "conversation": id, "seq": seqs[1] })).await,
            "edited" => {
                _ = world
                    .call("ann", "Messages/Edit", json!({ "conversation": id, "seq": seqs[0], "text": "typo" }))
                    .await
            }
            _ => {}
        }
        all.push((id, seqs[0], body));
    }
    all
}

pub(super) async fn what_happens_before_the_decision_counts(world: &World) {
    for (user, _) in USERS {
        world.register(user, user).await;
    }
    world.call("ann", "Users/UpdateProfile", json!({ "profile": { "name": "Ann B." } })).await;
    let first: Vec<&str> = USERS.iter().map(|it| it.0).filter(|user| !["ann", "late"].contains(user)).collect();
    world.group("all", &first).await;
    world.call("ann", "Conversations/Update", json!({ "conversation": "all", "details": { "title": "Tea" } })).await;
    set_preferences(world).await;
    world.cluster.run(&["cluster", "kill", "gateway-1"], b"").well();
    let seq = world.send("all", json!({ "text": "hello" })).await;
    change_after_the_message(world, seq).await;
    let contents = contents(world).await;
    world.cluster.run(&["cluster", "start", "gateway-1"], b"").well();

    let shown = world.notification("witness", "all", 0).await;
    assert_eq!([&shown["title"], &shown["body"], &shown["sender"]], ["Tea", "Ann B.: hello", "ann"], "{shown}");
    let hidden = world.notification("private", "all", 0).await;
    assert!(hidden["kind"] == "hidden" && !hidden.to_string().contains("hello"), "{hidden}");
    for (id, seq, body) in contents {
        let shown = world.notification("witness", id, 0).await;
        assert_eq!((&shown["seq"], &shown["body"]), (&json!(seq), &json!(body)), "{id}");
        assert_eq!(shown["mention"] == true, id == "mentioned");
    }
    for (user, reason) in USERS {
        assert_eq!(world.explain(user, "all", seq).await["reason"], reason, "{user}");
    }
    world.attempted("sleeper", "all", "QUIET_HOURS").await;
    a_reply_counts_as_a_mention(world).await;
    // The notifications of an earlier batch were queued before that one.
    assert_eq!(world.notified("all", seq), set_of(&["private", "witness"]));
    a_request_has_no_preview_until_it_is_declined(world).await;
}

async fn a_reply_counts_as_a_mention(world: &World) {
    let asked = world.call("picky", "Messages/Send", json!({ "conversation": "all", "text": "why?" })).await;
    let seq = world.send("all", json!({ "text": "because", "replyTo": asked["seq"] })).await;
    let shown = world.notification("picky", "all", 0).await;
    assert_eq!((&shown["seq"], &shown["mention"], &shown["badge"]), (&json!(seq), &json!(true), &json!(1)));
    world.notification("witness", "all", seq).await;
}

async fn a_request_has_no_preview_until_it_is_declined(world: &World) {
    let consent = json!({ "config": { "policy": { "directMessages": "REACH_CONSENT" } } });
    world.admin.ok("Admin/SetAppConfig", consent).await;
    let policy = async || {
        Some(world.admin.call("Admin/GetBackupState", &json!({})).await.ok()?.to_string())
            .filter(|it| it.contains("CONSENT"))
    };
    until_some("the policy", policy).await;
    let direct: Value = json!({ "kind": "CONVERSATION_KIND_DIRECT", "participants": ["witness"] });
    let id = world.call("ann", "Conversations/Create", direct).await["conversation"].as_str().unwrap().to_owned();
    world.send(&id, json!({ "text": "buy now" })).await;
    assert_eq!(world.notification("witness", &id, 0).await["body"], "New message");
    world.call("witness", "Conversations/AnswerMessageRequest", json!({ "conversation": id, "decline": true })).await;
    let seq = world.send(&id, json!({ "text": "really" })).await;
    world.attempted("witness", &id, "DECLINED").await;
    assert!(world.notified(&id, seq).is_empty());
}
