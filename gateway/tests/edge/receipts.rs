//! Tests that receipts are batched per conversation, sent once the cursor move is validated or applied, and delivered to followers.

use std::collections::BTreeMap;

use stentor_proto::{
    frame::ServerFrame,
    internal::{self, command::Op},
    v1,
};

use super::support::{Cluster, Device, World, until};

async fn moves(device: &mut Device, conversation: &str, delivered: u64, read: u64) {
    let cursor = |seq| vec![v1::Cursor { conversation: conversation.into(), seq }];
    device.send(v1::MoveCursors { delivered: cursor(delivered), read: cursor(read) }).await;
}

/// What conversations were told, in order.
fn told(world: &World) -> Vec<(String, Vec<internal::Position>)> {
    let commands = world.commands(|op| matches!(op, Op::Receive(_))).into_iter();
    let told = commands.filter_map(|command| match command.op {
        Some(Op::Receive(receive)) => Some((String::from_utf8(command.target.to_vec()).unwrap(), receive.positions)),
        _ => None,
    });
    told.collect()
}

/// The newest positions that a conversation has heard of.
fn newest(world: &World, conversation: &str) -> BTreeMap<String, (u64, u64)> {
    let mut newest = BTreeMap::<_, (u64, u64)>::new();
    for position in told(world).into_iter().filter(|(of, _)| of == conversation).flat_map(|(_, positions)| positions) {
        let known = newest.entry(String::from_utf8(position.user.to_vec()).unwrap()).or_default();
        *known = (known.0.max(position.delivered), known.1.max(position.read));
    }
    newest
}

#[tokio::test]
async fn a_conversation_hears_of_everybody_together() {
    const DEVICES: usize = 20;
    let cluster = Cluster::start().await;
    let names: Vec<String> = (0..DEVICES).map(|n| format!("user-{n:02}")).collect();
    cluster.world.create("c", &names.iter().map(String::as_str).collect::<Vec<_>>(), 30);
    let mut devices = Vec::new();
    for name in &names {
        let mut device = cluster.device(name, "phone").await;
        device.subscribe("c", 30).await;
        devices.push(device);
    }
    let began = tokio::time::Instant::now();
    for seq in 1..=30 {
        for device in &mut devices {
            moves(device, "c", seq, seq / 2).await;
        }
    }
    let all = names.iter().map(|name| (name.clone(), (30, 15))).collect::<BTreeMap<_, _>>();
    until("everybody's newest positions", async || newest(&cluster.world, "c") == all).await;
    let pauses = began.elapsed().as_millis() as u64 / stentor_flow::limits::RECEIPT_PAUSE_MS.0;
    let commands = told(&cluster.world).len() as u64;
    assert!(commands <= pauses + 1, "{commands} commands in the time of {pauses} pauses");
}

#[tokio::test]
async fn who_reads_a_message_last_and_leaves_is_heard_of() {
    let cluster = Cluster::start().await;
    cluster.world.create("c", &["ann", "bob"], 5);
    let mut ann = cluster.device("ann", "phone").await;
    ann.subscribe("c", 5).await;
    moves(&mut ann, "c", 5, 4).await;
    ann.writer.finish().await;
    until("ann's position", async || newest(&cluster.world, "c") == [("ann".into(), (5, 4))].into()).await;
}

#[tokio::test]
async fn a_receipt_does_not_wait_for_its_cursor_and_both_are_deferred() {
    let cluster = Cluster::start().await;
    cluster.world.create("c", &["ann"], 9);
    let mut ann = cluster.device("ann", "phone").await;
    ann.subscribe("c", 9).await;
    cluster.world.script(|script| script.only_validates = true);
    let before = cluster.world.deferred().len();
    moves(&mut ann, "c", 5, 4).await;
    until("the receipt", async || cluster.world.deferred().len() >= before + 2).await;
    assert_eq!(cluster.world.deferred()[before - 1..][..3], [false, true, true], "session, cursor and receipt");
}

#[tokio::test]
async fn the_moves_of_a_superseded_session_give_no_receipt() {
    let cluster = Cluster::start().await;
    cluster.world.create("c", &["ann", "bob"], 5);
    let (mut ann, mut bob) = (cluster.device_with("ann", "phone", [1; 16]).await, cluster.device("bob", "phone").await);
    ann.subscribe("c", 0).await;
    ann.events("c", 0, 5).await;
    cluster.world.open_elsewhere("ann", "phone", [2; 16]);
    moves(&mut ann, "c", 5, 5).await;
    assert_eq!(ann.fatal().await, "SESSION_SUPERSEDED");
    moves(&mut bob, "c", 1, 1).await;
    until("bob's position", async || !told(&cluster.world).is_empty()).await;
    assert_eq!(newest(&cluster.world, "c"), [("bob".into(), (1, 1))].into());
}

#[tokio::test]
async fn a_conversation_that_could_not_hear_it_is_told_again() {
    let cluster = Cluster::start().await;
    cluster.world.script(|script| script.refuses_receipts = true);
    cluster.world.create("c", &["ann"], 9);
    let mut ann = cluster.device("ann", "phone").await;
    moves(&mut ann, "c", 3, 3).await;
    until("the second attempt", async || told(&cluster.world).len() > 1).await;
    assert_eq!(told(&cluster.world)[0], told(&cluster.world)[1]);
}

#[tokio::test]
async fn who_follows_a_conversation_sees_others_come_along() {
    let cluster = Cluster::start().await;
    cluster.world.create("c", &["ann", "bob"], 5);
    cluster.world.create("d", &["ann", "bob"], 5);
    let mut ann = cluster.device("ann", "phone").await;
    let mut bob = cluster.device("bob", "laptop").await;
    ann.subscribe("c", 5).await;
    bob.subscribe("d", 5).await;
    until("interest", async || cluster.world.has_interest("c") && cluster.world.has_interest("d")).await;
    cluster.world.receive("c", "bob", (4, 3));
    cluster.world.receive("d", "ann", (2, 1));
    for (device, conversation, user, position) in [(&mut ann, "c", "bob", (4, 3)), (&mut bob, "d", "ann", (2, 1))] {
        let received = loop {
            if let ServerFrame::Received(received) = device.next().await {
                break received;
            }
        };
        let [told] = &received.positions[..] else { panic!("{received:?}") };
        assert_eq!((received.conversation.as_str(), told.user.as_str()), (conversation, user));
        assert_eq!((told.delivered, told.read), position);
    }
}
