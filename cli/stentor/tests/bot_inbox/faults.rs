//! The inbox under kills, splits and a restore, and its figures. `make bots-test` runs these.

use std::time::{Duration, Instant};

use serde_json::{Value, json};

use super::{Bot, Member, Scene, summary, until};
use crate::support::{DEADLINE, processes::Processes, run, wait_until};

const ROOMS: usize = 8;
const PER_ROUND: usize = 20;

/// Sends numbered commands to every room. A client id makes the retries harmless.
async fn send_round(rooms: &[Member], round: usize) {
    for number in round * PER_ROUND..(round + 1) * PER_ROUND {
        for room in rooms {
            let send = json!({ "text": format!("/n {number}"), "clientId": number.to_string() });
            until(async || room.try_call("Messages/Send", send.clone()).await.is_ok()).await;
        }
    }
}

/// Polls through failures, and adds messages to `seen` until it has `count`.
async fn receive(bot: &mut Bot, seen: &mut Vec<Value>, count: usize) {
    let deadline = Instant::now() + DEADLINE;
    while seen.len() < count {
        assert!(Instant::now() < deadline, "{} of {count}", seen.len());
        match bot.way.call("Bots/GetUpdates", &json!({ "after": bot.after, "waitMs": 50_000 })).await {
            Ok(response) => {
                for update in response["updates"].as_array().into_iter().flatten() {
                    bot.after = update["number"].clone();
                    seen.extend((update["kind"] == "BOT_UPDATE_KIND_MESSAGE").then(|| update.clone()));
                }
            }
            Err(_) => tokio::time::sleep(Duration::from_millis(50)).await,
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "make bots-test"]
async fn kills_and_new_shards_lose_and_repeat_no_update() {
    let scene = Scene(Processes::with(&["--brokers", "3", "--workers", "2", "--shards", "2", "--no-search"]));
    let (mut bot, mut rooms, mut seen) = (scene.bot("echo", &[]).await, Vec::new(), Vec::new());
    for room in 0..ROOMS {
        rooms.push(scene.group(&format!("room-{room}"), &["echo"]).await);
    }
    let faults: [&'static [&'static str]; 7] = [
        &["cluster kill worker-1", "cluster kill worker-2", "cluster start worker-1", "cluster start worker-2"],
        &["cluster kill broker-1", "cluster start broker-1"],
        &["admin split 1", "admin split 2"],
        &["cluster kill broker-2", "cluster start broker-2"],
        &["admin split 1", "cluster kill worker-1", "admin split 2"],
        &["cluster kill broker-3", "cluster start broker-3", "cluster start worker-1"],
        &[],
    ];
    for (round, commands) in faults.into_iter().enumerate() {
        let dir = scene.0.dir.clone();
        let failing = tokio::task::spawn_blocking(move || {
            for command in commands {
                let args: Vec<&str> = command.split(' ').chain(["--dir", dir.to_str().unwrap()]).collect();
                wait_until(command, || run(&args, b"").code == 0);
            }
        });
        let failing = async { failing.await.unwrap() };
        tokio::join!(failing, send_round(&rooms, round), receive(&mut bot, &mut seen, (round + 1) * PER_ROUND * ROOMS));
    }
    let expected: Vec<_> = (0..faults.len() * PER_ROUND).map(|number| format!("/n {number}")).collect();
    for room in &rooms {
        let own = seen.iter().filter(|update| update["conversation"] == room.conversation.as_str());
        assert_eq!(own.map(summary).collect::<Vec<_>>(), expected, "{}", room.conversation);
    }
    bot.until_pending(0).await;
    scene.run("admin verify").well();
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "make bots-test"]
async fn a_restore_brings_unconfirmed_updates_back_and_an_old_number_loses_none() {
    let source = Scene(Processes::with(&["--brokers", "1", "--shards", "2", "--no-search"]));
    let (mut bot, ann) = (source.bot("echo", &[]).await, source.direct("ann", "echo").await);
    ann.say("saved").await;
    bot.until_pending(1).await;
    let place = source.0.dir.join("backups").display().to_string();
    source.run(&format!("admin backup create {place}")).well();
    ann.say("lost").await;
    bot.until("lost").await;

    let target = Scene(Processes::with(&["--brokers", "1", "--shards", "1", "--no-search"]));
    target.run(&format!("admin restore {place}")).well();
    let ann = target.user("ann", &ann.conversation);
    let send = json!({ "text": "new", "clientId": "new" });
    until(async || ann.try_call("Messages/Send", send.clone()).await.is_ok()).await;
    bot.way = target.way(bot.token.clone());
    target.until_known(&bot).await;
    bot.until_pending(2).await;
    assert_eq!(bot.summaries("new").await, ["saved", "new"]);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "make bots-test"]
async fn a_waiting_bot_is_woken_by_a_message_and_lets_its_shards_park() {
    let scene = Scene(Processes::with(&["--brokers", "3", "--shards", "4", "--no-search"]));
    let (mut bot, ann) = (scene.bot("echo", &[]).await, scene.direct("ann", "echo").await);
    let mut times = Vec::new();
    for number in 0..210 {
        let text = number.to_string();
        let sent = async {
            // The poll is waiting by then, and the consumer's pause between two reads is over.
            tokio::time::sleep(Duration::from_millis(40)).await;
            let began = Instant::now();
            ann.say(&text).await;
            began
        };
        let (began, arrived) = tokio::join!(sent, async { (bot.until(&text).await, Instant::now()).1 });
        times.extend((number >= 10).then(|| arrived - began));
    }
    times.sort();
    println!("from the start of a send to its update: median {:?}, p99 {:?}", times[100], times[197]);

    let are_parked = async || {
        let metrics = scene.0.metrics("broker-1");
        metrics["stentor_broker_parked_replicas"] >= 4.0
    };
    let parked = async {
        until(are_parked).await;
        ann.say("wake").await;
    };
    let mut seen = Vec::new();
    tokio::join!(parked, receive(&mut bot, &mut seen, 1));
}
