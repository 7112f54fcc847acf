//! Running calls across a split, killed nodes and a restore.

use serde_json::{Value, json};
use stentor_proto::ids::{SLOTS, Slot};

use super::{World, number, refused, users};
use crate::support::{Ended, eventually, processes::APP, wait_until};

/// Runs a command whose words have no blanks.
fn run(world: &World, command: &str) -> Ended {
    world.cluster.run(&command.split(' ').chain(["--json"]).collect::<Vec<_>>(), b"")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn calls_and_their_timers_outlast_a_split_a_leader_and_a_gateway() {
    let world = World::new("3", 2);
    wait_until("the shard can be split", || run(&world, "admin split 1 --dry-run").code == 0);
    let (keyed, mut rooms) = (json!({ "clientId": "once" }), Vec::new());
    // One conversation stays in the parent, and one moves to the child.
    for half in 0..2 {
        let id = (0..1_000).map(|n| format!("room-{n}")).find(|id| Slot::of(APP, id).0 / (SLOTS / 2) == half).unwrap();
        // Ann and cat are at the first gateway, bob at the second.
        let [ann, bob, cat, ..] = world.group(&id).await;
        let call = ann.start().await["call"].clone();
        let joined = bob.ok("Calls/Start", keyed.clone()).await;
        cat.ok("Calls/Join", json!({ "call": call, "leaseMs": 4_000 })).await;
        rooms.push((bob, call, joined["joinedSeq"].clone()));
    }
    run(&world, "admin split 1").well();
    let leader = eventually("the child has a leader", || {
        let shards = run(&world, "admin shards").rows();
        let child = shards.iter().find(|shard| shard["shard"] == 2)?;
        child["leader"].as_str().filter(|name| name.starts_with("broker")).map(str::to_owned)
    });
    for node in [leader.as_str(), "gateway-1"] {
        run(&world, &format!("cluster kill {node}")).well();
    }

    for (bob, call, joined_seq) in rooms {
        assert_eq!(bob.ok("Calls/Start", keyed.clone()).await["joinedSeq"], joined_seq, "a retry");
        bob.sees(&["STARTED", "JOINED", "JOINED", "LEFT TIMEOUT"]).await;
        let renewed = bob.ok("Calls/Renew", json!({ "call": call, "joinedSeq": joined_seq })).await;
        assert_eq!(users(&renewed), ["ann", "bob"]);
        let ann = world.at(1, world.cluster.token("ann", "phone"), &bob.conversation);
        assert_eq!(users(&ann.ok("Calls/Leave", json!({ "call": call })).await), ["bob"]);
        assert_eq!(bob.ok("Calls/Leave", json!({ "call": call })).await["call"], Value::Null);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_restore_and_a_copy_keep_the_events_of_a_call_and_do_not_run_it() {
    let (before, folder) = (World::new("1", 1), tempfile::tempdir().unwrap());
    let place = folder.path().to_str().unwrap();
    let [ann, bob, ..] = before.group("general").await;
    let call = ann.start().await;
    bob.ok("Calls/Join", call.clone()).await;
    run(&before, &format!("admin backup create {place}")).well();
    drop(before);

    let after = World::new("1", 1);
    run(&after, &format!("admin restore {place}")).well();
    run(&after, &format!("admin restore {place} --conversation general --copy-to copy")).well();
    for id in ["general", "copy"] {
        let [ann, bob, cat, ..] = after.phones(id);
        assert_eq!(cat.get().await["call"], Value::Null, "{id}");
        assert_eq!(cat.ok("Conversations/Show", json!({})).await["call"], Value::Null, "{id}");
        assert_eq!(bob.call("Calls/Join", call.clone()).await, refused("CALL_ENDED"));
        let next = ann.start().await;
        assert!(number(&next["call"]) > number(&call["call"]), "{next}");
        assert_eq!(users(&cat.ok("Calls/Join", next).await), ["ann", "cat"]);
        ann.sees(&["STARTED", "JOINED", "STARTED", "JOINED"]).await;
    }
    run(&after, "admin verify").well();
}
