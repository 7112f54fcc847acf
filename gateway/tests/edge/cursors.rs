//! Tests that cursor moves are coalesced, validated and fenced.

use std::time::{Duration, Instant};

use stentor_flow::limits;
use stentor_proto::internal::command::Op;

use super::support::{Cluster, moved, until};

#[tokio::test]
async fn moves_of_a_while_become_one_command() {
    let cluster = Cluster::start().await;
    cluster.world.create("c", &["ann"], 100);
    cluster.world.create("d", &["ann"], 100);
    let mut ann = cluster.device("ann", "phone").await;
    ann.subscribe("c", 0).await;
    ann.events("c", 0, 100).await;
    for seq in 1..=100 {
        ann.send(moved(&[("c", seq)])).await;
    }
    let answer = ann.cursors_moved().await;
    assert_eq!((answer.delivered.len(), answer.refused.len()), (1, 0));
    until("the cursor", async || cluster.world.delivered("ann", "phone", "c") == Some(100)).await;
    let commands = cluster.world.commands(|op| matches!(op, Op::MoveCursors(_))).len();
    assert!(commands < 20, "{commands} commands for 100 moves");
    // A conversation without a stream here: its head is asked for.
    ann.send(moved(&[("d", 100)])).await;
    until("the other cursor", async || cluster.world.delivered("ann", "phone", "d") == Some(100)).await;
}

#[tokio::test]
async fn a_cursor_cannot_pass_the_head() {
    let cluster = Cluster::start().await;
    cluster.world.create("c", &["ann"], 5);
    cluster.world.create("d", &["ann"], 5);
    cluster.world.create("e", &["bob"], 5);
    let mut ann = cluster.device("ann", "phone").await;
    ann.subscribe("c", 5).await;
    for (conversation, reason) in [
        ("c", "CURSOR_BEYOND_HEAD"),
        ("d", "CURSOR_BEYOND_HEAD"),
        ("e", "NOT_A_PARTICIPANT"),
        ("nowhere", "UNKNOWN_CONVERSATION"),
        ("", "BAD_ID"),
    ] {
        ann.send(moved(&[(conversation, 6)])).await;
        let mut answer = ann.cursors_moved().await;
        let refused = answer.refused.pop().unwrap();
        assert_eq!((refused.conversation.as_str(), refused.refusal.unwrap().reason.as_str()), (conversation, reason));
    }
    assert!(cluster.world.commands(|op| matches!(op, Op::MoveCursors(_))).is_empty());
    ann.send(moved(&[("c", 5)])).await;
    assert_eq!(ann.cursors_moved().await.delivered.len(), 1, "nothing else is disturbed");
}

#[tokio::test]
async fn a_move_to_an_event_that_a_rescue_has_lost_stops_at_the_head() {
    let cluster = Cluster::with_conversation("c", &["ann"], 5).await;
    cluster.world.script(|script| script.last_lost = 9);
    let mut ann = cluster.device("ann", "phone").await;
    ann.send(moved(&[("c", 10)])).await;
    assert_eq!(ann.cursors_moved().await.refused.len(), 1);
    ann.send(moved(&[("c", 9)])).await;
    assert!(ann.cursors_moved().await.refused.is_empty());
    assert_eq!(cluster.world.delivered("ann", "phone", "c"), Some(5));
}

#[tokio::test]
async fn the_cursors_of_a_superseded_session_are_refused_and_end_it() {
    let cluster = Cluster::with_conversation("c", &["ann"], 5).await;
    let mut ann = cluster.device_with("ann", "phone", [1; 16]).await;
    ann.subscribe("c", 0).await;
    ann.events("c", 0, 5).await;
    // The device came back through another gateway: this one learns it from the user's shard.
    cluster.world.open_elsewhere("ann", "phone", [2; 16]);
    ann.send(moved(&[("c", 5)])).await;
    assert_eq!(ann.fatal().await, "SESSION_SUPERSEDED");
    assert_eq!(cluster.world.delivered("ann", "phone", "c"), None);
}

#[tokio::test]
async fn a_session_that_ends_takes_its_cursors_with_it() {
    let (cluster, mut ann) = Cluster::with_ann_in("c", 5).await;
    ann.subscribe("c", 0).await;
    ann.events("c", 0, 5).await;
    ann.send(moved(&[("c", 4)])).await;
    ann.writer.finish().await;
    until("the cursor", async || cluster.world.delivered("ann", "phone", "c") == Some(4)).await;
    assert_eq!(cluster.world.deferred()[..2], [false, false], "the session and its cursor; a receipt may follow");
    until("the session's end", async || cluster.metric("stentor_gateway_sessions").await < 0.5).await;
}

#[tokio::test]
async fn sessions_propose_their_moves_together() {
    let cluster = Cluster::with_conversation("c", &["ann", "bob"], 5).await;
    let (mut ann, mut bob) = (cluster.device("ann", "phone").await, cluster.device("bob", "phone").await);
    for device in [&mut ann, &mut bob] {
        device.subscribe("c", 0).await;
        device.events("c", 0, 5).await;
    }
    // With a timer of his own, bob would wait for the whole time in every attempt.
    let whole = Duration::from_millis(limits::CURSOR_COALESCE_MS);
    for seq in 1..=5 {
        ann.send(moved(&[("c", seq)])).await;
        tokio::time::sleep(whole / 2).await;
        let began = Instant::now();
        bob.send(moved(&[("c", seq)])).await;
        let committed = async {
            until("the cursor", async || cluster.world.delivered("bob", "phone", "c") == Some(seq)).await;
            began.elapsed()
        };
        let confirmed = async {
            assert_eq!(bob.cursors_moved().await.delivered.len(), 1);
            assert_eq!(cluster.world.delivered("bob", "phone", "c"), Some(seq), "confirmed only after the commit");
        };
        if tokio::join!(committed, confirmed).0 < whole * 9 / 10 {
            return;
        }
    }
    panic!("bob never joined the round of ann");
}
