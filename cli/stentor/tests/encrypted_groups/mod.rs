//! Encrypted groups of many devices on real processes, with the Rust SDK: under kills, with intruders, and their times.
//! `make encryption-test` runs the full sizes.

mod device;
mod faults;
mod figures;
mod intruders;
mod lagging;

use std::{
    path::PathBuf,
    time::{Duration, Instant},
};

use stentor_client::{Builder, Client, ConversationId, Create, Event, EventKind, History, Item, Seq, UserId};

use crate::support::{DEADLINE, Ended, processes::Processes, wait_until};

/// A cluster whose app allows encryption.
struct World(Processes);

impl World {
    fn start(brokers: u32, gateways: u32) -> Self {
        let (brokers, count) = (brokers.to_string(), gateways.to_string());
        let world = Self(Processes::with(&["--brokers", &brokers, "--gateways", &count, "--shards", "2"]));
        wait_until("the policy is set", || world.run("admin config set encryption.mode=allow").code == 0);
        world
    }

    /// Runs a command whose words have no blanks.
    fn run(&self, command: &str) -> Ended {
        self.0.run(&command.split(' ').chain(["--json"]).collect::<Vec<_>>(), b"")
    }

    fn store(&self, user: &str, device: &str) -> PathBuf {
        self.0.dir.join(format!("stores/{user}.{device}.db"))
    }

    fn builder(&self, user: &str, device: &str) -> Builder {
        self.0.client(user, device).store(self.store(user, device)).encryption()
    }

    /// A device that has published its keys.
    async fn connect(&self, user: &str, device: &str) -> Client {
        publish(self.builder(user, device)).await
    }
}

async fn publish(builder: Builder) -> Client {
    let client = Box::pin(builder.connect()).await.unwrap();
    until("the gateway knows the policy", async || client.keys().status().await.ok()).await;
    client
}

async fn until<T>(what: &str, mut condition: impl AsyncFnMut() -> Option<T>) -> T {
    let began = Instant::now();
    loop {
        if let Some(value) = Box::pin(condition()).await {
            return value;
        }
        assert!(began.elapsed() < DEADLINE, "never: {what}");
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

fn user(name: &str) -> UserId {
    UserId::new(name).unwrap()
}

fn chat() -> ConversationId {
    ConversationId::new("chat").unwrap()
}

async fn create<'a>(owner: &Client, others: impl IntoIterator<Item = &'a str>) {
    owner.create_encrypted(Create::group(others.into_iter().map(user)).id(chat())).await.unwrap();
}

/// The text of a message, or `!` and the cause why it cannot be read.
fn text(event: &Event) -> Option<String> {
    let text =
        event.undecryptable().map_or_else(|| String::from_utf8_lossy(&event.body).into(), |cause| format!("!{cause}"));
    (event.kind == EventKind::Message).then_some(text)
}

/// All events that the user may read.
async fn events(client: &Client) -> Vec<Event> {
    let (mut events, mut after) = (Vec::new(), Seq(0));
    loop {
        let page = client.history(&chat(), History::after(after).linearizable()).await.unwrap();
        for item in page.items {
            match item {
                Item::Hidden(hidden) => after = hidden.to,
                Item::Event(event) => {
                    after = event.seq;
                    events.push(event);
                }
            }
        }
        if !page.more {
            return events;
        }
    }
}

async fn texts(client: &Client) -> Vec<String> {
    Box::pin(events(client)).await.iter().filter_map(text).collect()
}
