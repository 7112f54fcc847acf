//! Tests the signals that calls need: addressed ones, first bursts, and reported refusals.

use stentor_flow::limits;
use stentor_proto::{
    Bytes,
    frame::{ClientFrame, ServerFrame},
    reason::Reason,
    v1::{self, Signal},
};

use super::support::{Cluster, Device, until};

const DIRECT: &str = "direct/ann/bob";
/// About the size of an offer with microphone, camera and screen.
const OFFER_BYTES: usize = 12_000;

fn to(user: &str, device: &str, body: impl Into<Bytes>) -> Signal {
    Signal {
        conversation: "c".into(),
        to_user: user.into(),
        to_device: device.into(),
        body: body.into(),
        ..Signal::default()
    }
}

/// Sends signals in one write, so that the gateway has read them all before a lookup can be answered.
async fn burst(device: &mut Device, signals: impl IntoIterator<Item = Signal>) {
    let bytes: Vec<u8> = signals.into_iter().flat_map(|signal| ClientFrame::from(signal).to_bytes()).collect();
    device.raw(bytes.into()).await;
}

async fn signaled(device: &mut Device) -> v1::Signaled {
    loop {
        match device.next().await {
            ServerFrame::Signaled(signaled) => return signaled,
            ServerFrame::SignalRefused(refused) => panic!("{refused:?}"),
            _ => {}
        }
    }
}

/// The bodies up to the signal `end`.
async fn until_end(device: &mut Device) -> Vec<Bytes> {
    let mut bodies = Vec::new();
    loop {
        match signaled(device).await.body {
            body if body == "end" => return bodies,
            body => bodies.push(body),
        }
    }
}

/// The conversation, id and reason of the next refusal.
async fn refused(device: &mut Device) -> (String, u64, String) {
    loop {
        if let ServerFrame::SignalRefused(refused) = device.next().await {
            return (refused.conversation, refused.id, refused.refusal.unwrap().reason);
        }
    }
}

async fn following(cluster: &Cluster, user: &str, device: &str, conversations: &[&str]) -> Device {
    let mut device = cluster.device(user, device).await;
    for conversation in conversations {
        device.subscribe(conversation, cluster.world.head(conversation)).await;
    }
    device
}

#[tokio::test]
async fn an_addressed_signal_reaches_only_its_user_or_device() {
    let cluster = Cluster::start().await;
    cluster.world.create("c", &["ann", "bob", "eve"], 1);
    let mut devices = Vec::new();
    for (user, device) in [("ann", "phone"), ("ann", "tv"), ("bob", "phone"), ("bob", "tv"), ("eve", "phone")] {
        devices.push(following(&cluster, user, device, &["c"]).await);
    }
    let signals =
        [to("bob", "phone", "device"), to("bob", "", "user"), to("ann", "", "own"), to("bob", "gone", "none")];
    burst(&mut devices[0], signals).await;
    until("other gateways get them", async || cluster.world.signals().len() == 4).await;
    let relayed = cluster.world.signals().remove(0).signaled.unwrap();
    assert_eq!([relayed.user, relayed.device, relayed.to_user, relayed.to_device], ["ann", "phone", "bob", "phone"]);
    cluster.world.signal_to("c", "bob", "tv", "remote");
    ["ann", "bob", "eve"].into_iter().for_each(|user| cluster.world.signal_to("c", user, "", "end"));
    let expected: [&[&str]; 5] = [&[], &["own"], &["device", "user"], &["user", "remote"], &[]];
    for (device, expected) in devices.iter_mut().zip(expected) {
        assert_eq!(until_end(device).await, expected);
    }
}

#[tokio::test]
async fn first_bursts_to_several_conversations_arrive_whole_and_in_order() {
    let cluster = Cluster::start().await;
    let conversations = ["c", "d", "e", DIRECT];
    conversations.iter().for_each(|conversation| cluster.world.create(conversation, &["ann", "bob"], 1));
    // Ann follows only some of them.
    let mut ann = following(&cluster, "ann", "phone", &["c", DIRECT]).await;
    let mut bob = following(&cluster, "bob", "phone", &conversations).await;
    let round = |n: u8| conversations.map(|of| Signal { conversation: of.into(), ..to("", "", vec![n]) });
    burst(&mut ann, (0..10).flat_map(round)).await;
    let mut came = Vec::new();
    for _ in 0..40 {
        came.push(signaled(&mut bob).await);
    }
    for conversation in conversations {
        let numbers = came.iter().filter(|it| it.conversation == conversation).map(|it| it.body[0]);
        assert!(numbers.eq(0..10), "{conversation}: {came:?}");
    }
}

#[tokio::test]
async fn devices_that_are_catching_up_exchange_offers_unless_they_were_removed() {
    let cluster = Cluster::start().await;
    cluster.world.create("c", &["ann", "bob", "eve"], 0);
    // Without new credit, no device gets to the end of these.
    (0..2 * limits::SESSION_CREDIT_BYTES / 10_000).for_each(|_| cluster.world.append("c", &[7; 10_000]));
    let mut devices = Vec::new();
    for user in ["ann", "bob", "eve"] {
        let mut device = cluster.device(user, "phone").await;
        device.gives_credit = false;
        device.subscribe("c", 0).await;
        devices.push(device);
    }
    let Ok([mut ann, mut bob, mut eve]) = <[Device; 3]>::try_from(devices) else { panic!() };
    burst(&mut ann, (0..10).map(|n| to("bob", "phone", vec![n; OFFER_BYTES]))).await;
    for n in 0..10 {
        assert_eq!(signaled(&mut bob).await.body, vec![n; OFFER_BYTES]);
    }
    let dropped = async || cluster.metric("stentor_gateway_dropped_signals_total").await;
    assert_eq!(dropped().await, 0.0);

    cluster.world.remove("c", "eve");
    cluster.world.signal_to("c", "eve", "phone", "offer");
    until("the signal is dropped", async || dropped().await == 1.0).await;
    eve.send(Signal { id: 1, ..to("bob", "phone", "offer") }).await;
    assert_eq!(refused(&mut eve).await.2, "NOT_A_PARTICIPANT");
}

#[tokio::test]
async fn a_refusal_is_reported_to_a_sender_who_asks() {
    let cluster = Cluster::start().await;
    cluster.world.create("c", &["ann", "bob"], 1);
    cluster.world.create("read", &["ann"], 1);
    cluster.world.reader("read", "ann");
    cluster.world.create("foreign", &["bob"], 1);
    cluster.world.create("down", &["ann"], 1);
    cluster.world.script(|script| script.refuse_lookups_of = Some(("down", Reason::Overloaded)));
    let mut ann = following(&cluster, "ann", "phone", &["c", "read"]).await;
    let mut bob = following(&cluster, "bob", "phone", &["c", "foreign"]).await;
    let within = |conversation: &str| Signal { conversation: conversation.into(), ..to("", "", "x") };
    let cases = [
        (to("bob", "phone", vec![0; limits::SIGNAL_BYTES + 1]), "c", "BODY_TOO_LARGE"),
        (to("", "phone", "x"), "c", "MALFORMED"),
        (to("b/ob", "", "x"), "c", "BAD_ID"),
        (to("bob", "\n", "x"), "c", "BAD_ID"),
        (within(&"x".repeat(60_000)), "", "BAD_ID"),
        (within("read"), "read", "PERMISSION_DENIED"),
        (within("foreign"), "foreign", "NOT_A_PARTICIPANT"),
        (within("unknown"), "unknown", "UNKNOWN_CONVERSATION"),
        (within("down"), "down", "OVERLOADED"),
    ];
    for (id, (signal, conversation, reason)) in (1..).zip(cases) {
        // The one without an id gets no response.
        burst(&mut ann, [signal.clone(), Signal { id, ..signal }]).await;
        assert_eq!(refused(&mut ann).await, (conversation.to_owned(), id, reason.to_owned()));
    }
    ann.send(Signal { id: 99, ..to("bob", "phone", "end") }).await;
    assert!(until_end(&mut bob).await.is_empty());
    bob.send(to("ann", "phone", "end")).await;
    assert!(until_end(&mut ann).await.is_empty(), "and no refusal of an accepted signal");
    assert_eq!(cluster.world.signals().iter().filter(|it| it.signaled.as_ref().unwrap().body != "end").count(), 0);
}
