//! Tests that sends, streams and cursors continue across a split, whose placement arrives when the test says.

use std::{collections::BTreeSet, ops::Range};

use stentor_proto::{Bytes, frame::ServerFrame, ids::Slot, v1};

use super::support::{Cluster, send, until};

/// The slots of shard 2 after its splits.
const LOWER: Range<u16> = 5_000..10_000;
const UPPER: Range<u16> = 10_000..13_000;
const TOP: Range<u16> = 13_000..16_384;

/// An id in these slots.
fn id(prefix: &str, slots: Range<u16>) -> String {
    (0..).map(|n| format!("{prefix}{n}")).find(|id| slots.contains(&Slot::of("app", id).0)).unwrap()
}

#[tokio::test]
async fn sends_follow_a_split_once_each_and_in_order() {
    let (cluster, lower, upper) = (Cluster::start().await, id("c", LOWER), id("c", UPPER));
    let world = &cluster.world;
    [&lower, &upper].into_iter().for_each(|id| world.create(id, &["ann"], 0));
    let mut ann = cluster.device("ann", "phone").await;
    world.script(|script| script.swallow_answers = true);
    ann.send(send(&upper, 1)).await;
    until("it is applied without an answer", async || world.head(&upper) == 1).await;
    world.script(|script| script.swallow_answers = false);

    world.split(2, UPPER.start);
    ann.send(send(&upper, 2)).await;
    until("the parent refuses", async || world.redirects() > 0).await;
    ann.send(send(&lower, 1)).await;
    assert_eq!(ann.sent().await, (1, Ok(1)));
    assert_eq!((world.head(&lower), world.head(&upper)), (1, 1), "the lower half does not wait");

    world.publish();
    for send_no in 3..=50 {
        ann.send(send(&upper, send_no)).await;
    }
    for send_no in 1..=50 {
        assert_eq!(ann.sent().await, (send_no, Ok(send_no)));
    }
    assert!(world.bodies(&upper).into_iter().eq((1..=50).map(|n| Bytes::from(n.to_string()))));
}

#[tokio::test]
async fn streams_miss_no_event_of_a_split() {
    let (cluster, user) = (Cluster::start().await, id("user", TOP));
    let (world, [lower, upper, top]) = (&cluster.world, [LOWER, UPPER, TOP].map(|slots| id("c", slots)));
    [&lower, &upper, &top].into_iter().for_each(|id| world.create(id, &[user.as_str(), "bob"], 0));
    let mut device = cluster.device(&user, "phone").await;
    device.send(v1::Resume::default()).await;
    while !matches!(device.next().await, ServerFrame::UpToDate(_)) {}
    until("the user is followed", async || world.has_interest(&format!("user:{user}"))).await;

    world.split(2, UPPER.start);
    let added = id("added", TOP);
    world.create(&added, &[user.as_str()], 0);
    world.append(&upper, b"in the child");
    world.append(&lower, b"in the parent");
    assert_eq!(device.events(&lower, 0, 1).await, ["in the parent"]);
    world.publish();
    let (mut has_event, mut has_stream) = (false, false);
    while !(has_event && has_stream) {
        match device.next().await {
            ServerFrame::Events(events) => has_event |= events.conversation == upper,
            ServerFrame::ConversationState(state) => {
                assert_eq!((state.conversation.as_str(), state.refusal), (added.as_str(), None));
                has_stream = true;
            }
            _ => {}
        }
    }

    world.split(3, TOP.start);
    world.append(&top, b"in the grandchild");
    world.publish();
    assert_eq!(device.events(&top, 0, 1).await, ["in the grandchild"]);
    let mut bob = cluster.device("bob", "phone").await;
    assert_eq!(bob.subscribe(&top, 1).await.refusal, None);
    world.append(&top, b"for both");
    assert_eq!(device.events(&top, 1, 2).await, bob.events(&top, 1, 2).await);
    assert_eq!((world.registrations_of(&lower), world.registrations_of(&top)), (1, 3));

    // The place of a moved topic is free once both have left, and another topic can take it.
    for device in [&mut device, &mut bob] {
        device.send(v1::Unsubscribe { conversation: top.clone() }).await;
    }
    until("the interest is dropped", async || !world.has_interest(&top)).await;
    let next = id("next", LOWER);
    world.create(&next, &["bob"], 1);
    bob.subscribe(&next, 1).await;
    world.append(&next, b"in its place");
    assert_eq!(bob.events(&next, 1, 2).await, ["in its place"]);
}

#[tokio::test]
async fn a_question_for_heads_is_divided_by_two_splits_in_one_placement() {
    let cluster = Cluster::start().await;
    let (world, ids) = (&cluster.world, [LOWER, UPPER, TOP].map(|slots| id("c", slots)));
    ids.iter().for_each(|id| world.create(id, &["ann", "bob"], 2));
    let (mut ann, mut bob) = (cluster.device("ann", "phone").await, cluster.device("bob", "phone").await);
    let cursors = |seq| ids.iter().map(|id| v1::Cursor { conversation: id.clone(), seq }).collect::<Vec<_>>();
    world.script(|script| script.hold_heads = true);
    ann.send(v1::Resume { delivered: cursors(2), only_listed: true, ..Default::default() }).await;
    until("all are registered", async || world.held_heads() == 1 && world.registrations() == 3).await;

    world.split(2, TOP.start);
    world.split(2, UPPER.start);
    bob.send(v1::MoveCursors { delivered: cursors(2), read: Vec::new() }).await;
    until("the parent refuses", async || world.redirects() > 0).await;
    world.publish();
    until("the children have the streams", async || ids.iter().all(|id| world.has_interest(id))).await;
    world.script(|script| script.hold_heads = false);
    let mut started = BTreeSet::new();
    while started.len() < ids.len() {
        let state = ann.state().await;
        assert!(state.refusal.is_none() && state.head == 2 && started.insert(state.conversation));
    }
    let mut moved = 0;
    while moved < ids.len() {
        let answer = bob.cursors_moved().await;
        assert_eq!(answer.refused, []);
        moved += answer.delivered.len();
    }
}
