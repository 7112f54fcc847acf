//! Measures the CPU time of sending and reading messages, first without push and then with a token for every user.

use std::time::Instant;

use serde_json::json;

use super::{World, until_some};
use crate::{
    api::ways::Way,
    support::{number, processes::cpu, until},
};

const USERS: usize = 40;
/// Each has a quarter of the users, so each user is in five.
const GROUPS: usize = 20;
const WAVES: usize = 10;

/// One message per group, which all its recipients then read.
async fn wave(world: &World, ann: &Way, users: &[(String, Way)], has_push: bool) {
    let all_show = async |count: usize| {
        let shows = |user: &str| {
            let screen = world.screen(user);
            screen.shown.len() == count && screen.badge == count as u64
        };
        until("all screens", async || !has_push || users.iter().all(|it| shows(&it.0))).await;
    };
    let mut reads = Vec::new();
    for group in 0..GROUPS {
        let request = json!({ "conversation": format!("g{group}"), "text": "hi" });
        let sent = until_some("a send", async || ann.call("Messages/Send", &request).await.ok()).await;
        reads.push(json!({ "read": [{ "conversation": request["conversation"], "seq": number(&sent["seq"]) }] }));
    }
    all_show(GROUPS / 4).await;
    for (group, read) in reads.iter().enumerate() {
        for (_, user) in users.iter().skip(group % 4).step_by(4) {
            until_some("a read", async || user.call("Users/MoveCursors", read).await.ok()).await;
        }
    }
    all_show(0).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "a measurement; make figures ONLY=push-cost"]
async fn cpu_time_per_recipient() {
    let world = World::start().await;
    let users: Vec<_> = (0..USERS).map(|n| (format!("u{n}"), world.user(&format!("u{n}")))).collect();
    for group in 0..GROUPS {
        let members: Vec<_> = users.iter().skip(group % 4).step_by(4).map(|it| it.0.as_str()).collect();
        world.group(&format!("g{group}"), &members).await;
    }
    let (ann, pids) = (world.user("ann"), ["broker-1", "gateway-1"].map(|node| world.cluster.pid(node)));
    for has_push in [false, true] {
        for (user, _) in users.iter().filter(|_| has_push) {
            world.register(user, user).await;
        }
        Box::pin(wave(&world, &ann, &users, has_push)).await;
        let (before, began) = (pids.map(cpu), Instant::now());
        for _ in 0..WAVES {
            Box::pin(wave(&world, &ann, &users, has_push)).await;
        }
        let [broker, gateway] = [0, 1].map(|at| (cpu(pids[at]) - before[at]) / (WAVES * GROUPS * USERS / 4) as u32);
        eprintln!(
            "push {has_push}: broker {broker:.2?} and gateway {gateway:.2?} per recipient, in {:.1?}",
            began.elapsed()
        );
    }
}
