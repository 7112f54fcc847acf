//! A large group is notified in rounds, without a log entry per participant. `STENTOR_PUSH_GROUP` sets its size.

use futures_util::{StreamExt, stream};
use serde_json::json;

use super::{World, mention, registration, until_some};

/// The send, and the saves of the consumers' progress, which grow with the time and not with the participants.
const MAX_COMMANDS: u64 = 20;

/// The broker's log entries, and the commands in them.
fn written(world: &World) -> (u64, u64) {
    let shards = world.cluster.run(&["admin", "shards", "--json"], b"").well().rows();
    let entries = shards.iter().map(|shard| shard["last_log_index"].as_u64().unwrap()).sum();
    (entries, world.cluster.metrics("broker-1")["stentor_store_commands_applied_total"] as u64)
}

pub(super) async fn fill(world: &World, users: &[String]) {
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
    let began = std::time::Instant::now();
    let first = world.send("large", json!({ "text": "to all" })).await;
    let count = || world.received.lock().unwrap().data.len();
    until_some("all notifications", async || (count() >= size).then_some(())).await;
    let after = written(&world);
    let (entries, commands) = (after.0 - before.0, after.1 - before.1);
    eprintln!(
        "{size} participants notified in {:.1?} with {entries} log entries and {commands} commands",
        began.elapsed()
    );
    assert_eq!(world.notified("large", first).len(), size);
    assert!(entries <= MAX_COMMANDS && commands <= MAX_COMMANDS);

    world.attempted("u0", "large", "SENT").await;
    world.attempted(&users[size - 1], "large", "SENT").await;
    let all_show = async |seq: Option<u64>, badge: u64| {
        let shows = |user: &String| {
            let screen = world.screen(user);
            screen.badge == badge && screen.shown.get("large").and_then(|it| it["seq"].as_u64()) == seq
        };
        until_some(&format!("{seq:?} on all screens"), async || users.iter().all(shows).then_some(())).await;
    };
    all_show(Some(first), 1).await;
    world.call("ann", "Messages/Delete", json!({ "conversation": "large", "seq": first })).await;
    all_show(None, 0).await;

    // The next round is also for those who have read nothing. A mention does not wait for a round.
    all_show(Some(world.send("large", mention("u2")).await), 1).await;
    assert_eq!(count(), 2 * size, "the mentioned user is notified once");
}
