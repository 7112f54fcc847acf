//! Counts, scheduled messages and links where features meet, and the moderator's commands. These need ids from earlier
//! responses or many events, which the table of cases cannot give.

use futures_util::future::join_all;
use serde_json::{Value, json};

use super::ways::Way;
use crate::support::{processes::Processes, soon, until_some};

/// A group of its owner ann, and bob.
struct Group<'a> {
    id: &'static str,
    ann: &'a Way,
    bob: &'a Way,
}

impl<'a> Group<'a> {
    async fn new(id: &'static str, [ann, bob]: &'a [Way; 2]) -> Self {
        let group = Self { id, ann, bob };
        group
            .call(ann, "Conversations/Create", json!({ "kind": "CONVERSATION_KIND_GROUP", "participants": ["bob"] }))
            .await;
        group
    }

    async fn call(&self, way: &Way, call: &str, mut request: Value) -> Value {
        request["conversation"] = json!(self.id);
        // On a busy machine, admission control sheds a part of a burst, and callers repeat it.
        let admitted = async {
            loop {
                match way.call(call, &request).await {
                    Err(reason) if reason == "OVERLOADED" => {}
                    result => return result,
                }
            }
        };
        soon(call, admitted).await.unwrap_or_else(|reason| panic!("{call} in {}: {reason}", self.id))
    }

    async fn send(&self, way: &Way, request: Value) -> Value {
        self.call(way, "Messages/Send", request).await["seq"].take()
    }

    async fn schedule(&self, text: &str, at_ms: u64) -> Value {
        let request = json!({ "message": { "conversation": self.id, "text": text }, "atMs": at_ms });
        self.bob.call("Messages/Schedule", &request).await.unwrap()["id"].take()
    }

    /// Bob's list entry.
    async fn listed(&self) -> Value {
        until_some("the entry", async || {
            let list = self.bob.call("Conversations/List", &json!({})).await.unwrap();
            list["conversations"].as_array()?.iter().find(|entry| entry["conversation"] == self.id).cloned()
        })
        .await
    }
}

fn in_ms(ms: u64) -> u64 {
    std::time::UNIX_EPOCH.elapsed().unwrap().as_millis() as u64 + ms
}

async fn unread_beyond_the_first_page(group: Group<'_>) {
    let (ann, bob) = (group.ann, group.bob);
    for _ in 0..6 {
        group.send(ann, json!({ "text": "x".repeat(50_000) })).await;
    }
    // More than one read of deleted messages in a row.
    let run = join_all((0..300).map(|_| group.send(ann, json!({ "text": "oops" })))).await;
    join_all(run.iter().map(|seq| group.call(ann, "Messages/Delete", json!({ "seq": seq })))).await;
    for turn in 0..6 {
        let seq = group.send(ann, json!({ "text": "maybe" })).await;
        group.call(ann, "Messages/Edit", json!({ "seq": seq, "text": "or not" })).await;
        match turn % 3 {
            0 => drop(group.call(ann, "Messages/Delete", json!({ "seq": seq })).await),
            1 => drop(group.call(bob, "Messages/DeleteForMe", json!({ "seq": seq })).await),
            _ => {}
        }
    }
    assert_eq!(group.listed().await["unread"], "8");
    group.send(bob, json!({ "text": "my own" })).await;
    assert_eq!(group.listed().await["unread"], "8");
}

async fn mentions_follow_edits(group: Group<'_>) {
    let mention = json!([{ "kind": "ENTITY_KIND_MENTION", "length": 4, "value": "bob" }]);
    let plain = group.send(group.ann, json!({ "text": "hello" })).await;
    let named = group.send(group.ann, json!({ "text": "@bob", "entities": mention })).await;
    assert_eq!(group.listed().await["mentions"], json!([named]));
    group.call(group.ann, "Messages/Edit", json!({ "seq": named, "text": "nobody" })).await;
    group.call(group.ann, "Messages/Edit", json!({ "seq": plain, "text": "@bob", "entities": mention })).await;
    assert_eq!(group.listed().await["mentions"], json!([plain]));
}

async fn scheduled_messages_keep_their_order(group: Group<'_>) {
    let (at_ms, parts) = (in_ms(5_000), ["1", "2", "3", "4", "5", "6"]);
    for part in parts {
        group.schedule(part, at_ms).await;
    }
    let texts = until_some("all parts", async || {
        let page = group.call(group.ann, "Messages/History", json!({ "afterSeq": 2 })).await;
        let texts: Vec<_> = page["events"].as_array()?.iter().map(|event| event["text"].clone()).collect();
        (texts.len() == parts.len()).then_some(texts)
    });
    assert_eq!(texts.await, parts);
}

async fn a_banned_admin_admits_nobody_and_can_still_cancel(group: Group<'_>, carol: &Way) {
    let (ann, bob) = (group.ann, group.bob);
    group.call(ann, "Conversations/ChangeRole", json!({ "user": "bob", "role": "ROLE_ADMIN" })).await;
    let token = group.call(bob, "Conversations/CreateLink", json!({})).await["token"].take();
    let (first, second) = (group.schedule("a", in_ms(3_600_000)).await, group.schedule("b", in_ms(7_200_000)).await);
    group.call(ann, "Messages/Unschedule", json!({ "id": first })).await;
    group.call(ann, "Conversations/Restrict", json!({ "user": "bob", "restriction": "RESTRICTION_BAN" })).await;
    assert_eq!(carol.call("Conversations/Join", &json!({ "token": token })).await.unwrap_err(), "LINK_ENDED");
    assert_eq!(group.call(ann, "Conversations/ListLinks", json!({})).await["links"][0]["suspended"], true);
    let left = group.call(bob, "Messages/ListScheduled", json!({})).await["messages"].take();
    assert_eq!([&left[0]["refusal"], &left[1]["refusal"]], ["CANCELLED_BY_MODERATOR", "BANNED"]);
    for id in [first, second] {
        group.call(bob, "Messages/Unschedule", json!({ "id": id })).await;
    }
    let list = json!({ "conversation": group.id });
    assert_eq!(bob.call("Messages/ListScheduled", &list).await.unwrap_err(), "NOT_A_PARTICIPANT");
}

async fn the_command_line_moderates(group: Group<'_>, cluster: &Processes) {
    let run =
        |args: &[&str]| cluster.run(&[&["message"], args, &["--user", "ann", "--json"]].concat(), b"").well().rows();
    let poll = json!({ "question": "tea?", "options": ["yes"] }).to_string();
    group.send(group.ann, json!({ "contentType": "application/vnd.stentor.poll+json", "text": poll })).await;
    group.call(group.bob, "Messages/React", json!({ "seq": 3, "reaction": "spam" })).await;
    group.call(group.bob, "Messages/Vote", json!({ "seq": 3, "choices": [0] })).await;
    group.call(group.bob, "Messages/Pin", json!({ "seq": 3 })).await;
    group.schedule("later", in_ms(3_600_000)).await;
    assert_eq!(run(&["react", group.id, "3", "spam", "--remove", "--of", "bob"])[0]["changed"], true);
    assert_eq!(run(&["vote", group.id, "3", "--of", "bob"])[0]["changed"], true);
    assert_eq!(run(&["pins", group.id]), [json!({ "seq": 3, "hidden": false })]);
    assert_eq!(run(&["scheduled", group.id, "--all"])[0]["user"], "bob");
    run(&["unschedule", group.id, "--of", "bob"]);
    assert!(run(&["scheduled", group.id, "--all"]).is_empty());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn counts_order_and_moderation_hold_where_features_meet() {
    let cluster = Processes::up(1, 2);
    let channel = cluster.channel("gateway-1");
    let way = |user| Way::Http(channel.clone(), cluster.token(user, "phone"));
    let users = ["ann", "bob"].map(way);
    Box::pin(scheduled_messages_keep_their_order(Group::new("order", &users).await)).await;
    Box::pin(mentions_follow_edits(Group::new("mentions", &users).await)).await;
    Box::pin(a_banned_admin_admits_nobody_and_can_still_cancel(Group::new("ban", &users).await, &way("carol"))).await;
    Box::pin(the_command_line_moderates(Group::new("commands", &users).await, &cluster)).await;
    Box::pin(unread_beyond_the_first_page(Group::new("unread", &users).await)).await;
}
