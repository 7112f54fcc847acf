//! Workers and leaders are killed while the push service is down half of the time. Each round has conversations of its own,
//! so that no later message hides a lost notification.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use axum::http::StatusCode;
use serde_json::{Value, json};
use tokio::time::sleep;

use super::{World, large::fill, registration, until_some};
use crate::api::ways::Way;

/// `STENTOR_PUSH_KILLS` sets another number.
const KILLS: usize = 20;
/// All are in one large group. The first ones are also in the small groups, and have two devices.
const USERS: usize = 150;
const ACTIVE: usize = 12;
/// The service is down for this long, and then up for as long. It outlasts the time after which a note is saved.
const OUTAGE: Duration = Duration::from_secs(20);

/// By user and conversation, the seq of the latest message while it is unread.
type Unread = BTreeMap<String, BTreeMap<String, u64>>;

/// Repeats a call through a broker's restart.
async fn call(world: &World, user: &str, method: &str, request: Value) -> Value {
    let way = Way::Http(world.cluster.channel("broker-1"), world.cluster.token(user, "phone"));
    until_some(&format!("{method} {request}"), async || way.call(method, &request).await.ok()).await
}

async fn send(world: &World, id: &str, round: usize, to: &[String], unread: &mut Unread) {
    let request = json!({ "conversation": id, "text": "hi", "clientId": format!("send-{round}") });
    let seq: u64 = call(world, "ann", "Messages/Send", request).await["seq"].as_str().unwrap().parse().unwrap();
    for user in to {
        unread.entry(user.clone()).or_default().insert(id.into(), seq);
    }
}

/// Sends to a new group. Some read an earlier one, and sometimes a message is deleted.
async fn chat(world: &World, users: &[String], round: usize, unread: &mut Unread) {
    send(world, &format!("room-{round}"), round, &users[..ACTIVE], unread).await;
    if round % 6 == 1 {
        send(world, "large", round, users, unread).await;
    }
    let Some(id) = round.checked_sub(2).map(|earlier| format!("room-{earlier}")) else { return };
    let mut message = json!({ "conversation": id, "seq": unread[&users[0]][&id] });
    for user in users[..ACTIVE].iter().skip(round % 3).step_by(3) {
        call(world, user, "Users/MoveCursors", json!({ "read": [message] })).await;
        unread.get_mut(user).unwrap().remove(&id);
    }
    if round % 4 == 3 {
        message["clientId"] = "delete".into();
        call(world, "ann", "Messages/Delete", message).await;
        unread.values_mut().for_each(|own| _ = own.remove(&id));
    }
}

/// A worker and a shard's leader in turn.
fn victim(world: &World, round: usize) -> String {
    if round.is_multiple_of(2) {
        return format!("gateway-{}", round / 2 % 2 + 1);
    }
    let shards = world.cluster.run_line("admin shards --json").well().rows();
    let leaders: Vec<&str> =
        shards.iter().filter_map(|shard| shard["leader"].as_str().filter(|name| name.starts_with("broker"))).collect();
    leaders[round / 2 % leaders.len()].into()
}

fn wrong_screens(world: &World, tokens: &[(String, String)], unread: &Unread) -> Vec<String> {
    let check = |(user, token): &(String, String)| {
        let (screen, expected) = (world.screen(token), &unread[user]);
        let shown: BTreeMap<_, _> =
            screen.shown.into_iter().map(|(id, it)| (id, it["seq"].as_u64().unwrap())).collect();
        (shown != *expected || screen.badge != expected.len() as u64)
            .then(|| format!("{token} has badge {} and {shown:?}, not {expected:?}", screen.badge))
    };
    tokens.iter().filter_map(check).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "takes minutes; make soak ONLY=push-kills"]
async fn every_unread_message_is_shown_and_every_badge_equals_a_recount() {
    let kills = std::env::var("STENTOR_PUSH_KILLS").map_or(KILLS, |kills| kills.parse().unwrap());
    let (world, users) = (World::with_nodes("3", "2").await, Vec::from_iter((0..USERS).map(|n| format!("u{n}"))));
    world.admin.ok("Admin/SetPushDelivery", json!({ "delayMs": 1_000 })).await;
    fill(&world, &users).await;
    let mut tokens = Vec::from_iter(users.iter().map(|user| (user.clone(), user.clone())));
    for user in &users[..ACTIVE] {
        let mut request = registration(&format!("{user}-tablet"));
        (request["user"], request["device"]) = (user.as_str().into(), "tablet".into());
        world.admin.ok("Push/Register", request).await;
        tokens.push((user.clone(), format!("{user}-tablet")));
    }
    for round in 0..kills {
        world.group(&format!("room-{round}"), &Vec::from_iter(users[..ACTIVE].iter().map(String::as_str))).await;
    }
    let (received, mut unread) = (world.received.clone(), Unread::new());
    let outages = tokio::spawn(async move {
        for outage in [Some(StatusCode::SERVICE_UNAVAILABLE), None].into_iter().cycle() {
            received.lock().unwrap().outage = outage;
            sleep(OUTAGE).await;
        }
    });
    for round in 0..kills {
        Box::pin(chat(&world, &users, round, &mut unread)).await;
        // The kills fall before, into and after the first attempts and the saves.
        sleep(Duration::from_millis([300, 1_050, 2_500, 6_000, 17_000][round % 5])).await;
        let node = victim(&world, round);
        world.cluster.node("kill", &node);
        world.cluster.node("start", &node);
    }
    outages.abort();
    let _ = outages.await;
    world.received.lock().unwrap().outage = None;
    let began = Instant::now();
    loop {
        let wrong = wrong_screens(&world, &tokens, &unread);
        let waiting = ["gateway-1", "gateway-2"].map(|node| world.cluster.metric(node, "stentor_worker_push_waiting"));
        if wrong.is_empty() && waiting == [0, 0] {
            break;
        }
        assert!(began.elapsed() < Duration::from_secs(60), "{waiting:?} wait; {wrong:#?}");
        sleep(Duration::from_millis(200)).await;
    }
    let took = began.elapsed();
    for (user, token) in &tokens {
        let recount = call(&world, user, "Users/CountUnread", json!({})).await;
        assert_eq!(recount["conversations"], world.screen(token).badge, "{token}");
    }
    assert_eq!(wrong_screens(&world, &tokens, &unread), Vec::<String>::new());
    let alerts = std::mem::take(&mut world.received.lock().unwrap().data);
    let name = |it: &Value| format!("{}{}{}", it["token"], it["notification"]["tag"], it["notification"]["seq"]);
    let repeats = alerts.len() - alerts.iter().map(name).collect::<std::collections::BTreeSet<_>>().len();
    eprintln!(
        "{kills} kills: {} devices right {took:.1?} after the last; {} alerts, {repeats} of them repeats",
        tokens.len(),
        alerts.len()
    );
}
