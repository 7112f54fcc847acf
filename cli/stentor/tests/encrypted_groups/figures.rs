//! The times to send, add and join in groups of 2, 100 and 500 devices (docs/performance.md, "End-to-end encryption").

use std::time::{Duration, Instant};

use stentor_client::{Client, ConversationId, Create, History, Item, Message, Role};

use super::{World, publish, text, user};

const SENDS: usize = 300;
const JOINS: usize = 5;

fn median(mut times: Vec<Duration>) -> f64 {
    times.sort();
    times[times.len() / 2].as_secs_f64() * 1e3
}

async fn send(client: &Client, id: &ConversationId) -> Duration {
    let began = Instant::now();
    client.send(id, Message::text("x".repeat(100))).await.unwrap();
    began.elapsed()
}

/// Prints a row of the table, and returns the milliseconds of a join.
async fn measure(world: &World, owner: &Client, devices: usize) -> f64 {
    let others = || Create::group((0..devices - 2).map(|number| user(&format!("u{number}"))));
    let plain = owner.create_conversation(others()).await.unwrap().conversation;
    let id = owner.create_encrypted(others()).await.unwrap().conversation;
    let first = median(vec![send(owner, &id).await]);
    let (mut adds, mut joins) = (Vec::new(), Vec::new());
    for round in 0..JOINS {
        let name = format!("joiner-{devices}-{round}");
        let joiner = world.connect(&name, "phone").await;
        let began = Instant::now();
        owner.add(&id, &user(&name), Role::Writer).await.unwrap();
        send(owner, &id).await;
        adds.push(began.elapsed());
        let began = Instant::now();
        let page = joiner.history(&id, History::last(1)).await.unwrap();
        joins.push(began.elapsed());
        assert!(matches!(&page.items[..], [Item::Event(event)] if text(event) == Some("x".repeat(100))), "{page:?}");
        assert_eq!(joiner.keys().members(&id).await.unwrap().members.len(), devices);
        joiner.close().await;
        if round + 1 < JOINS {
            owner.remove(&id, &user(&name)).await.unwrap();
            send(owner, &id).await;
        }
    }
    let (mut with, mut without) = (Vec::new(), Vec::new());
    for _ in 0..SENDS {
        without.push(send(owner, &plain).await);
        with.push(send(owner, &id).await);
    }
    let (with, without, add, join) = (median(with), median(without), median(adds), median(joins));
    println!("| {devices} | {without:.2} | {with:.2} | {:.2} | {first:.0} | {add:.0} | {join:.0} |", with - without);
    join
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "a measurement; `make encryption-test` runs it"]
async fn a_join_takes_under_2_s() {
    let world = World::start(1, 1);
    for number in 0..498 {
        let name = format!("u{number}");
        Box::pin(publish(world.0.client(&name, "phone").key_store(world.store(&name, "phone")).encryption()))
            .await
            .close()
            .await;
    }
    let owner = world.connect("owner", "desk").await;
    println!("\n| devices | plain send | encrypted send | added | first send | add | join |");
    let mut figures = Vec::new();
    for devices in [2, 100, 500] {
        figures.push(Box::pin(measure(&world, &owner, devices)).await);
    }
    assert!(figures.iter().all(|&join| join < 2_000.0), "{figures:?}");
}
