//! Tests that signals from permitted writers reach all followers, also across gateways, and that events of
//! conversations with many followers arrive complete.

use stentor_proto::{Bytes, frame::ServerFrame, v1};

use super::support::{Cluster, Device, until};

async fn signal(device: &mut Device, conversation: &str, body: &'static str) {
    let (conversation, content_type, body) =
        (conversation.into(), "typing".into(), Bytes::from_static(body.as_bytes()));
    device.send(v1::Signal { conversation, content_type, body, ..Default::default() }).await;
}

async fn signaled(device: &mut Device) -> (String, String, Bytes) {
    loop {
        if let ServerFrame::Signaled(signaled) = device.next().await {
            assert_eq!((signaled.conversation.as_str(), signaled.content_type.as_str()), ("c", "typing"));
            return (signaled.user, signaled.device, signaled.body);
        }
    }
}

/// Everything that was on its way to the device has come, and no signal was among it.
async fn no_signal(device: &mut Device) {
    device.send(v1::Ping { token: 1 }).await;
    loop {
        match device.next().await {
            ServerFrame::Pong(_) => break,
            ServerFrame::Signaled(signaled) => panic!("{signaled:?}"),
            _ => {}
        }
    }
}

async fn dropped(cluster: &Cluster, count: u32) {
    let metric = async || cluster.metric("stentor_gateway_dropped_signals_total").await;
    until("the signal is dropped", async || metric().await >= f64::from(count)).await;
}

#[tokio::test]
async fn a_signal_reaches_those_who_follow_the_conversation() {
    let cluster = Cluster::with_conversation("c", &["ann", "bob", "eve"], 1).await;
    cluster.world.reader("c", "eve");
    let mut ann = cluster.device("ann", "phone").await;
    let mut bob = cluster.device("bob", "laptop").await;
    let mut eve = cluster.device("eve", "tablet").await;
    for device in [&mut ann, &mut bob, &mut eve] {
        device.subscribe("c", 1).await;
    }
    for body in ["1", "2"] {
        signal(&mut ann, "c", body).await;
        for device in [&mut bob, &mut eve] {
            assert_eq!(signaled(device).await, ("ann".into(), "phone".into(), body.into()));
        }
    }
    until("other gateways get them", async || cluster.world.signals().len() == 2).await;
    let sent = &cluster.world.signals()[0];
    assert_eq!((sent.app.as_str(), sent.signaled.as_ref().unwrap().user.as_str()), ("app", "ann"));

    // Who only reads, who does not take part, and what is too long.
    signal(&mut eve, "c", "3").await;
    dropped(&cluster, 1).await;
    let mut zoe = cluster.device("zoe", "phone").await;
    signal(&mut zoe, "c", "4").await;
    dropped(&cluster, 2).await;
    let body = vec![0; stentor_flow::limits::SIGNAL_BYTES + 1].into();
    ann.send(v1::Signal { conversation: "c".into(), body, ..Default::default() }).await;
    dropped(&cluster, 3).await;

    // From another gateway: everybody's, and none of the refused ones before it.
    cluster.world.signal("c", "zoe", "5");
    for device in [&mut ann, &mut bob, &mut eve] {
        assert_eq!(signaled(device).await, ("zoe".into(), "phone".into(), "5".into()));
    }
    cluster.world.remove("c", "eve");
    eve.events("c", 1, 2).await;
    signal(&mut ann, "c", "6").await;
    assert_eq!(signaled(&mut bob).await.2, "6");
    no_signal(&mut eve).await;
}

#[tokio::test]
async fn what_many_follow_comes_whole() {
    const DEVICES: usize = 40;
    const EVENTS: u64 = 12;
    let cluster = Cluster::with_conversation("c", &["ann"], 0).await;
    let mut devices = Vec::new();
    for n in 0..DEVICES {
        let mut device = cluster.device("ann", &format!("device-{n}")).await;
        device.subscribe("c", 0).await;
        devices.push(device);
    }
    (0..EVENTS).for_each(|n| cluster.world.append("c", format!("{n}").as_bytes()));
    for device in &mut devices {
        let bodies = device.events("c", 0, EVENTS).await;
        assert_eq!(bodies, (0..EVENTS).map(|n| n.to_string()).collect::<Vec<_>>());
    }
}

#[tokio::test]
async fn who_was_removed_from_among_many_gets_no_signal_afterwards() {
    let cluster = Cluster::with_conversation("c", &["ann", "eve"], 0).await;
    let mut devices = Vec::new();
    for n in 0..40 {
        let mut device = cluster.device("ann", &format!("device-{n}")).await;
        device.subscribe("c", 0).await;
        devices.push(device);
    }
    let mut eve = cluster.device("eve", "tablet").await;
    eve.subscribe("c", 0).await;
    cluster.world.append("c", b"first");
    cluster.world.remove("c", "eve");
    cluster.world.signal("c", "zoe", "5");
    assert_eq!(signaled(&mut devices[0]).await.2, "5");
    no_signal(&mut eve).await;
}
