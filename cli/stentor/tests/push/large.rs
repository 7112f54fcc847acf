//! A large group is notified in rounds, without a log entry per participant. `STENTOR_PUSH_GROUP` sets its size.

use futures_util::{StreamExt, stream};
use serde_json::json;

use super::{World, mention, registration, set_of, until_some};

/// The send, and a few saves of the consumer's progress in each shard.
const MAX_COMMANDS: u64 = 20;

/// The broker's log entries, and the commands in them.
fn written(world: &World) -> (u64, u64) {
    let shards = world.cluster.run(&["admin", "shards", "--json"], b"").well().rows();
    let entries = shards.iter().map(|shard| shard["last_log_index"].as_u64().unwrap()).sum();
    (entries, world.cluster.metrics("broker-1")["stentor_store_commands_applied_total"] as u64)
}

async fn fill(world: &World, users: &[String]) {
    world.group("large", &[]).await;
    for some in users.chunks(100) {
        let changes: Vec<_> =
            some.iter().map(|user| json!({ "user": user, "action": "PARTICIPANT_ACTION_ADD" })).collect();
        let request = json!({ "conversation": "large", "changes": changes });
        world.admin.ok("Conversations/ChangeParticipants", request).await;
    }
    let register = |user: &String| {
        let mut request = registration(user);
        (request["user"], request["device"]) = (user.as_str().into(), "phone".into());
        world.admin.ok("Push/Register", request)
    };
    stream::iter(users.iter().map(register)).buffer_unordered(32).count().await;
    let is_listed = async || {
        let mut tasks = world
            .cluster
            .metrics("broker-1")
            .into_iter()
            .filter(|(name, _)| name.starts_with("stentor_broker_task_backlog"));
        tasks.all(|(_, waiting)| waiting == 0.0).then_some(())
    };
    until_some("the users' lists", is_listed).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_large_group_costs_no_log_entry_per_participant() {
    // The sender is a participant too.
    let size = std::env::var("STENTOR_PUSH_GROUP").map_or(150, |size| size.parse::<usize>().unwrap()) - 1;
    let (world, users) = (World::start().await, (0..size).map(|n| format!("u{n}")).collect::<Vec<_>>());
    world.admin.ok("Admin/SetPushDelivery", json!({ "roundMs": 100 })).await;
    fill(&world, &users).await;

    let before = written(&world);
    let first = world.send("large", json!({ "text": "to all" })).await;
    let count = || world.received.lock().unwrap().data.len();
    until_some("all notifications", async || (count() >= size).then_some(())).await;
    let after = written(&world);
    let (entries, commands) = (after.0 - before.0, after.1 - before.1);
    eprintln!("{size} participants notified with {entries} log entries and {commands} commands");
    assert_eq!(world.notified("large", first).len(), size);
    assert!(entries <= MAX_COMMANDS && commands <= MAX_COMMANDS);

    // The next round is for those who have read. A mention does not depend on that.
    world.call("u1", "Users/MoveCursors", json!({ "read": [{ "conversation": "large", "seq": first }] })).await;
    let receipts = json!({ "conversation": "large", "after": "u0", "limit": 1 });
    let has_read = async || {
        let page = world.call("ann", "Conversations/ListParticipants", receipts.clone()).await;
        (page["participants"][0]["read"] == first.to_string().as_str()).then_some(())
    };
    until_some("the receipt", has_read).await;
    let second = world.send("large", mention("u2")).await;
    assert_eq!(world.notification("u2", "large", second).await["badge"], 1);
    assert!(world.notification("u1", "large", second).await["badge"].is_null());
    let all = json!({ "text": "all", "entities": [{ "kind": "ENTITY_KIND_MENTION_ALL", "length": 3 }] });
    let third = world.send("large", all).await;
    until_some("the mention of everybody", async || (count() >= 2 * size + 2).then_some(())).await;
    assert_eq!((world.notified("large", second), world.notified("large", third).len()), (set_of(&["u1", "u2"]), size));
}
