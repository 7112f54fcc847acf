//! Durable tasks on real processes: work that a killed leader has acknowledged is finished by the next one.

use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, kill_process};
use stentor_client::{ConversationId, Create, UserId};
use stentor_proto::ids::Slot;

use crate::support::{
    DEADLINE, eventually,
    processes::{APP, Processes},
    wait_until,
};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_block_is_enforced_although_the_leader_is_killed_right_after_acknowledging_it() {
    let cluster = Processes::up(1, 2);
    // Each of the two shards has half of the slots.
    let shard = |id: &str| 1 + Slot::of(APP, id).0 / (stentor_proto::ids::SLOTS / 2);
    let bob_id = UserId::new("bob").unwrap();
    let mut users = (0..1_000).map(|n| UserId::new(format!("ann-{n}")).unwrap());
    let fits = |ann: &UserId| shard(ann.as_str()) == 1 && shard(ConversationId::direct(ann, &bob_id).as_str()) == 2;
    let ann_id = users.find(fits).unwrap();
    let ann = cluster.client(ann_id.as_str(), "phone").connect().await.unwrap();
    let talk = ann.create_conversation(Create::direct(bob_id.clone())).await.unwrap().conversation;
    let send = || cluster.run(&["send", talk.as_str(), "hi", "--user", "bob", "--json"], b"");
    send().well();
    // A new cluster accepts blocks once it has raised its apply level.
    let deadline = Instant::now() + DEADLINE;
    while let Err(error) = ann.block(&UserId::new("cid").unwrap()).await {
        assert!(Instant::now() < deadline, "{error}");
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    for (shard, broker) in [("1", "broker-1"), ("2", "broker-2")] {
        let transfer = || (cluster.run(&["admin", "transfer-leader", shard, broker], b"").code == 0).then_some(());
        eventually("the shard has its leader", transfer);
    }
    // The gateway finds the new leader of the user's shard now, and not while the clock runs below.
    ann.unblock(&UserId::new("cid").unwrap()).await.unwrap();
    let [of_user, of_talk] = ["broker-1", "broker-2"].map(|name| Pid::from_raw(cluster.pid(name) as i32).unwrap());

    // Nobody leads the conversation's shard for a lease of 1 s, so the block cannot reach it before the second kill.
    kill_process(of_talk, Signal::KILL).unwrap();
    ann.block(&bob_id).await.unwrap();
    kill_process(of_user, Signal::KILL).unwrap();
    wait_until("broker-2 is back", || cluster.run(&["cluster", "start", "broker-2"], b"").code == 0);

    wait_until("the block is enforced", || {
        send().rows().iter().any(|row| row["error"]["reason"] == "PERMISSION_DENIED")
    });
    // Only now: the end of a session writes to the user's shard, and the block must not depend on that.
    ann.close().await;
}
