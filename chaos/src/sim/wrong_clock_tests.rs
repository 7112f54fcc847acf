//! One broker's clock is wrong by 40 days while a broker is away. Nothing may expire, vanish or fire early.

use std::{sync::Arc, time::Duration};

use futures_util::future::join_all;
use stentor_client::{
    Client, ConversationId, Create, Details, History, Item, MemoryCursors, Message, SendOptions, Seq,
};
use stentor_transport::sim::{Death, Transcript};
use tokio::time::sleep;

use super::{Cluster, Plan, background::user, run::simulate};
use crate::{oracle::Device, workload::Connect};

const DAY_MS: i64 = 86_400_000;
/// Longer than an election and several rounds of retention.
const SETTLE: Duration = Duration::from_secs(10);

/// Groups in all shards that keep their messages for 30 days.
struct Chat {
    client: Client,
    groups: Vec<ConversationId>,
}

impl Chat {
    async fn create(cluster: &Cluster) -> Self {
        let client = cluster.connect(&Device::new("ann", "phone"), Arc::new(MemoryCursors::new()), 0).await.unwrap();
        let groups: Vec<_> = (0..12).map(|n| ConversationId::new(format!("group-{n}")).unwrap()).collect();
        for group in &groups {
            client.create_conversation(Create::group([user("bob")]).id(group.clone())).await.unwrap();
            let mut details = Details::default();
            details.retention_ms = Some(30 * DAY_MS as u64);
            client.update(group, details, None).await.unwrap();
            client.schedule(group, Message::text("scheduled"), cluster.wall_ms() + 20 * DAY_MS as u64).await.unwrap();
        }
        Self { client, groups }
    }

    /// Sends each group one plain message, and one that vanishes after a day.
    async fn send(&self, text: &str) {
        for group in &self.groups {
            for vanish_after in [None, Some(Duration::from_millis(DAY_MS as u64))] {
                let options = SendOptions { vanish_after, ..SendOptions::default() };
                self.client.send_with(group, Message::text(text), options).await.unwrap();
            }
        }
    }

    async fn assert_texts(&self, expected: &[&str], case: &str) {
        for group in &self.groups {
            let page = self.client.history(group, History::after(Seq(0)).linearizable()).await.unwrap();
            let bodies =
                page.items.iter().filter_map(|item| if let Item::Event(it) = item { Some(&it.body) } else { None });
            let texts = bodies.filter_map(|body| str::from_utf8(body).ok());
            let texts: Vec<_> = texts.filter(|text| ["before", "during", "scheduled"].contains(text)).collect();
            assert_eq!(texts, expected, "{group}: {case}");
        }
    }
}

async fn survive(wrong: usize, days: i64, restarts: bool) {
    let case = format!("broker {wrong} is {days} days off; restarted: {restarts}");
    let mut plan = Plan { gateways: 1, ..Plan::default() };
    plan.store.checkpoint_interval_ms = 2_000;
    let cluster = Cluster::start(1, &plan, Transcript::new(false)).await.unwrap();
    let set_clock = |broker, days| cluster.network().set_wall_skew(Cluster::broker_ip(broker), days * DAY_MS);
    let (chat, away) = (Chat::create(&cluster).await, (wrong + 1) % 3);
    chat.send("before").await;
    sleep(SETTLE).await;

    set_clock(wrong, days);
    cluster.crash_broker(away, Death::Process);
    if restarts {
        cluster.crash_broker(wrong, Death::Process);
        cluster.start_broker(wrong).await;
    }
    sleep(SETTLE).await;
    chat.send("during").await;
    sleep(SETTLE).await;

    set_clock(wrong, 0);
    cluster.start_broker(away).await;
    sleep(SETTLE).await;
    chat.assert_texts(&["before", "before", "during", "during"], &case).await;

    // Two clocks are enough for time to pass. Stamps, by which timers fire, jump only with a new term.
    for broker in 0..3 {
        cluster.crash_broker(broker, Death::Process);
        set_clock(broker, 75);
    }
    join_all((0..3).filter(|&broker| broker != away).map(|broker| cluster.start_broker(broker))).await;
    sleep(2 * SETTLE).await;
    chat.assert_texts(&["scheduled"], &case).await;
    assert_eq!(cluster.problems(), [""; 0]);
}

#[test]
fn a_clock_that_is_ahead_deletes_nothing_while_another_broker_is_away() {
    for (wrong, restarts) in [(0, false), (1, false), (2, true)] {
        simulate(1, Box::pin(survive(wrong, 40, restarts)));
    }
}

#[test]
fn messages_sent_beside_a_clock_that_is_behind_outlast_its_correction() {
    for (wrong, restarts) in [(0, false), (1, true), (2, true)] {
        simulate(1, Box::pin(survive(wrong, -40, restarts)));
    }
}
