//! Tests the gateway's queues while a leader is slow: fair shares, the retry budget, and callers that have gone.

use stentor_flow::limits;
use stentor_proto::v1::{self, request::Call};

use super::support::{Cluster, Device, send, until};

async fn shed(cluster: &Cluster, cause: &str) -> f64 {
    cluster.metric(&format!("stentor_gateway_shed_total{{queue=\"commands\",cause=\"{cause}\"}}")).await
}

/// Returns when the leader of "c" has received everything that the gateway has sent to it.
async fn round_trip(device: &mut Device) {
    let show = v1::ShowRequest { conversation: "c".into(), linearizable: false };
    device.send(v1::Request { id: 1, call: Some(Call::Show(show)) }).await;
    device.response().await;
}

#[tokio::test]
async fn a_new_route_gets_few_retries_and_an_ended_session_keeps_its_sends_but_not_its_calls() {
    let cluster = Cluster::with_conversation("c", &["ann", "bob"], 0).await;
    let (mut ann, mut bob) = (cluster.device("ann", "phone").await, cluster.device("bob", "phone").await);
    cluster.world.script(|script| script.stuck = true);
    for send_no in 1..=200 {
        ann.send(send("c", send_no)).await;
    }
    until("all are queued", async || cluster.metric("stentor_gateway_sends_total").await >= 200.0).await;
    round_trip(&mut bob).await;
    cluster.world.script(|script| (script.stuck, script.swallow_answers) = (false, true));
    cluster.world.cut(1);
    let window = limits::RETRY_WINDOW as u64;
    until("the first are resent", async || cluster.world.head("c") >= window).await;
    round_trip(&mut bob).await;
    assert_eq!(cluster.world.head("c"), window);

    let create =
        v1::CreateRequest { conversation: "c".into(), kind: v1::ConversationKind::Group.into(), ..Default::default() };
    ann.send(v1::Request { id: 2, call: Some(Call::Create(create)) }).await;
    round_trip(&mut ann).await;
    ann.send(v1::SendRun::default()).await;
    assert_eq!(ann.fatal().await, "MALFORMED");
    until("the call is dropped", async || shed(&cluster, "abandoned").await > 0.0).await;
    cluster.world.script(|script| script.swallow_answers = false);
    cluster.world.cut(1);
    bob.send(send("c", 1)).await;
    assert_eq!(bob.sent().await, (1, Ok(201)));
}

#[tokio::test]
async fn a_user_who_fills_the_pipe_leaves_room_for_another() {
    let cluster = Cluster::with_conversation("c", &["ann", "bob"], 0).await;
    let mut bob = cluster.device("bob", "phone").await;
    let mut devices = Vec::new();
    for number in 0..10 {
        devices.push(cluster.device("ann", &format!("phone-{number}")).await);
    }
    let large = |send_no| v1::Send { body: vec![b'x'; 60_000].into(), ..send("c", send_no) };
    cluster.world.script(|script| script.stuck = true);
    for device in &mut devices {
        for send_no in 1..=16 {
            device.send(large(send_no)).await;
        }
    }
    until("the pipe is full", async || shed(&cluster, "full").await > 0.0).await;
    bob.send(large(1)).await;
    round_trip(&mut bob).await;
    cluster.world.script(|script| script.stuck = false);
    cluster.world.cut(1);
    bob.sent().await.1.unwrap();
}
