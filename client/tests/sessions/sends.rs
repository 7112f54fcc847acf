//! Sends and signals: their order, retries, refusals and the window.

use super::*;

#[tokio::test]
async fn signals_go_and_come() {
    let (_gateway, client, mut peer) = Gateway::with_client().await;
    while client.try_next().is_some() {}
    client.signal(&id("c"), "typing", "…").await.unwrap();
    let ClientFrame::Signal(signal) = peer.speech().await else { panic!() };
    assert_eq!((signal.conversation.as_str(), signal.content_type.as_str()), ("c", "typing"));
    let signaled = v1::Signaled { conversation: "c".into(), user: "bob".into(), ..Default::default() };
    peer.give(signaled).await;
    let Incoming::Signal { conversation, signal } = next(&client).await else { panic!() };
    assert_eq!((conversation, signal.sender.as_str()), (id("c"), "bob"));
    let long = client.signal(&id("c"), "typing", vec![0; 16 * 1024]).await.unwrap_err();
    assert_eq!(long.refusal().unwrap().reason, "BODY_TOO_LARGE");
}

#[tokio::test]
async fn an_addressed_signal_keeps_its_address_and_reports_its_refusal() {
    let (gateway, client, mut peer) = Gateway::with_client().await;
    let (c, bob) = (id("c"), UserId::new("bob").unwrap());
    let to_bob = stentor_client::SignalOptions::default().device(bob, stentor_client::DeviceId::new("tv").unwrap());
    let refusal = async || match next(&client).await {
        Incoming::SignalRefused { id, refusal, .. } => (id, refusal.reason),
        other => panic!("{other:?}"),
    };
    client.signal(&c, "typing", "").await.unwrap();
    assert!(matches!(peer.speech().await, ClientFrame::Signal(signal) if signal.content_type == "typing"));

    peer.cut();
    let mut peer = gateway.accept().await;
    peer.frame().await;
    client.signal_with(&c, "offer", "", to_bob.clone().id(2)).await.unwrap();
    assert_eq!(refusal().await, (2, "UNAVAILABLE".to_owned()));
    peer.give(welcome()).await;
    assert!(matches!(peer.frame().await, ClientFrame::Resume(_)));
    client.signal_with(&c, "offer", "", to_bob.id(3)).await.unwrap();
    let ClientFrame::Signal(signal) = peer.speech().await else { panic!() };
    assert_eq!((signal.to_user.as_str(), signal.to_device.as_str(), signal.id), ("bob", "tv", 3));
    peer.give(v1::SignalRefused { conversation: "c".into(), id: 3, refusal: Some(Reason::Muted.refusal()) }).await;
    assert_eq!(refusal().await, (3, "MUTED".to_owned()));
    peer.give(v1::Signaled { conversation: "c".into(), to_user: "ann".into(), ..Default::default() }).await;
    assert!(matches!(next(&client).await, Incoming::AddressedSignal { only_this_device: false, .. }));
}

#[tokio::test]
async fn sends_go_back_to_the_first_that_was_refused_for_now() {
    let (_gateway, client, mut peer) = Gateway::with_client().await;
    let c = id("c");
    let mut answers = Vec::new();
    for n in 1..=6 {
        answers.push(client.send_pipelined(&c, Message::text(format!("m{n}"))).await.unwrap());
    }
    peer.tell_count(10).await;
    let first = peer.send().await;
    assert_eq!((first.send_no, first.done_no, &first.body[..]), (11, 10, &b"m1"[..]));
    assert!(first.sent_at_ms > 0);
    peer.accept(&first, 100).await;
    let mut flying = Vec::new();
    for n in 2..=6 {
        let send = peer.send().await;
        assert_eq!((send.send_no, send.body.clone()), (10 + n, format!("m{n}").into()));
        flying.push(send);
    }
    peer.refuse(&flying[0], Reason::Overloaded, 11).await;
    for send in &flying[1..] {
        peer.refuse(send, Reason::OutOfOrder, 11).await;
    }
    for (index, expected) in flying.iter().enumerate() {
        let send = peer.send().await;
        assert_eq!((send.send_no, &send.body), (expected.send_no, &expected.body));
        assert_eq!(send.sent_at_ms, expected.sent_at_ms, "a retry is the same send");
        assert_eq!(client.retry_reason().is_some_and(|refusal| refusal.reason == "OVERLOADED"), index == 0);
        peer.accept(&send, 101 + index as u64).await;
    }
    let mut got = Vec::new();
    for answer in answers {
        got.push(soon("an answer", answer).await.unwrap());
    }
    assert_eq!(got.iter().map(|s| s.seq.0).collect::<Vec<_>>(), (100..106).collect::<Vec<_>>());
    assert_eq!(got.iter().map(|s| s.send_no.0).collect::<Vec<_>>(), (11..17).collect::<Vec<_>>());
}

#[tokio::test]
async fn an_unanswered_send_goes_again_under_its_number_on_the_next_connection() {
    let (gateway, client, mut peer) = Gateway::with_client().await;
    let key = ClientId::new("key").unwrap();
    let answer = client.send_pipelined(&id("c"), Message::text("x").client_id(key)).await.unwrap();
    peer.tell_count(0).await;
    let send = peer.send().await;
    peer.cut();
    let (mut peer, _) = gateway.welcome().await;
    let again = peer.send().await;
    assert_eq!(again, send);
    peer.give(v1::Sent { conversation: "c".into(), send_no: 1, seq: 5, stamp_ms: 7, repeat: true, more: 0 }).await;
    let sent = soon("the answer", answer).await.unwrap();
    assert_eq!((sent.seq, sent.send_no, sent.repeat), (Seq(5), SendNo(1), true));
}

#[tokio::test]
async fn refusals_are_typed_and_hold_up_nothing() {
    let (_gateway, client, mut peer) = Gateway::with_client().await;
    let c = id("c");
    let refused = client.send_pipelined(&c, Message::text("")).await.unwrap();
    let large = client.send_pipelined(&c, Message::bytes("x/y", vec![0; 60_001])).await.unwrap();
    let good = client.send_pipelined(&c, Message::text("good")).await.unwrap();
    peer.tell_count(0).await;
    let send = peer.send().await;
    peer.refuse(&send, Reason::EmptyBody, 1).await;
    let send = peer.send().await;
    assert_eq!((send.send_no, &send.body[..]), (2, &b"good"[..]));
    peer.accept(&send, 1).await;
    let reason = |error: ClientError| error.refusal().unwrap().reason.clone();
    assert_eq!(reason(soon("a refusal", refused).await.unwrap_err()), "EMPTY_BODY");
    assert_eq!(reason(soon("a refusal", large).await.unwrap_err()), "BODY_TOO_LARGE");
    assert_eq!(soon("an answer", good).await.unwrap().seq, Seq(1));
}

#[tokio::test]
async fn sending_waits_while_the_window_is_full() {
    let gateway = Gateway::new();
    let (client, mut peer) = gateway.connected(gateway.client().window(2)).await;
    let c = id("c");
    let first = client.send_pipelined(&c, Message::text("1")).await.unwrap();
    let second = client.send_pipelined(&c, Message::text("2")).await.unwrap();
    assert!(client.send_pipelined(&c, Message::text("3")).now_or_never().is_none());
    peer.tell_count(0).await;
    let send = peer.send().await;
    peer.accept(&send, 1).await;
    soon("an answer", first).await.unwrap();
    let third = soon("room", client.send_pipelined(&c, Message::text("3"))).await.unwrap();
    for seq in 2..=3 {
        let send = peer.send().await;
        assert_eq!(send.body, seq.to_string());
        peer.accept(&send, seq).await;
    }
    soon("the rest", client.flush()).await;
    assert_eq!(soon("an answer", third).await.unwrap().seq, Seq(3));
    assert_eq!(soon("an answer", second).await.unwrap().seq, Seq(2));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_window_that_is_answered_as_one_goes_out_as_one() {
    const WINDOW: u32 = 8;
    const ROUNDS: usize = 50;
    let gateway = Gateway::new();
    let (client, mut peer) = gateway.connected(gateway.client().window(WINDOW as usize)).await;
    for _ in 0..WINDOW {
        let client = client.clone();
        tokio::spawn(async move { while client.send(&id("c"), Message::text("next")).await.is_ok() {} });
    }
    peer.tell_count(0).await;
    let mut answered = 0;
    let mut whole = 0;
    for round in 0..=ROUNDS {
        // The first send goes alone.
        let all = if round == 0 { 1 } else { WINDOW as usize };
        let first = peer.sends().await;
        whole += usize::from(first == WINDOW as usize);
        let mut sent = first;
        while sent < all {
            sent += peer.sends().await;
        }
        let (conversation, seq) = ("c".into(), answered + 1);
        let sent = v1::Sent { conversation, send_no: seq, seq, more: all as u32 - 1, ..Default::default() };
        answered += all as u64;
        peer.give(sent).await;
    }
    // A busy machine splits some. Where the application is not heard out none is whole.
    assert!(whole > ROUNDS / 5, "{whole} of {ROUNDS}");
}
