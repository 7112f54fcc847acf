//! Event streams: resuming, damage, cursors and flow control.

use super::*;

#[tokio::test]
async fn a_reconnect_resumes_from_the_cursor_and_nothing_comes_twice() {
    let (gateway, client, mut peer) = Gateway::with_client().await;
    let c = id("c");
    client.subscribe(&c, From::Seq(Seq(0))).await.unwrap();
    let ClientFrame::Subscribe(subscribe) = peer.speech().await else { panic!() };
    assert_eq!((subscribe.after_seq, subscribe.from_head), (0, false));
    peer.events(&c, 1..=3).await;
    assert_eq!(seqs(&client, 3).await, [1, 2, 3]);
    peer.cut();
    let (mut peer, resume) = gateway.welcome().await;
    assert_eq!(resume.delivered, [v1::Cursor { conversation: "c".into(), seq: 3 }]);
    // A lost cursor move: the gateway begins too early.
    peer.events(&c, 2..=5).await;
    let hidden = v1::Hidden { from: 6, to: 8, reason: 3 };
    let hidden = v1::Item { item: Some(v1::item::Item::Hidden(hidden)) };
    peer.give(v1::Events { conversation: "c".into(), items: vec![hidden, event(&c, 9, b"body 9")] }).await;
    assert_eq!(seqs(&client, 6).await, [4, 5, 6, 7, 8, 9]);
}

#[tokio::test]
async fn a_gap_drops_the_connection_and_the_next_one_fills_it() {
    let (gateway, client, mut peer) = Gateway::with_client().await;
    let c = id("c");
    client.subscribe(&c, From::Seq(Seq(0))).await.unwrap();
    peer.speech().await;
    peer.events(&c, [1, 3]).await;
    assert_eq!(seqs(&client, 1).await, [1]);
    let (mut peer, resume) = gateway.welcome().await;
    assert_eq!(resume.delivered[0].seq, 1);
    peer.events(&c, 2..=3).await;
    assert_eq!(seqs(&client, 2).await, [2, 3]);
}

#[tokio::test]
async fn changed_bytes_drop_the_connection_and_never_reach_the_application() {
    let (gateway, client, mut peer) = Gateway::with_client().await;
    let c = id("c");
    client.subscribe(&c, From::Seq(Seq(0))).await.unwrap();
    peer.speech().await;
    let mut damaged = events(&c, [1]);
    if let Some(v1::item::Item::Record(record)) = &mut damaged.items[0].item {
        let mut bytes = record.to_vec();
        *bytes.last_mut().unwrap() ^= 1;
        *record = bytes.into();
    }
    peer.give(damaged).await;
    let (mut peer, resume) = gateway.welcome().await;
    assert_eq!(resume.delivered[0].seq, 0);
    peer.events(&c, [1]).await;
    assert_eq!(seqs(&client, 1).await, [1]);
}

#[tokio::test]
async fn cursors_are_told_together_and_outlive_the_process() {
    let gateway = Gateway::new();
    let dir = tempfile::tempdir().unwrap();
    let c = id("c");
    let (client, mut peer) = gateway.connected(gateway.client().cursors(FileCursors::open(dir.path()).unwrap())).await;
    client.subscribe(&c, From::Cursor).await.unwrap();
    peer.speech().await;
    peer.events(&c, 1..=5).await;
    assert_eq!(seqs(&client, 5).await, [1, 2, 3, 4, 5]);
    client.delivered(&c, Seq(2));
    client.delivered(&c, Seq(4));
    client.read(&c, Seq(3));
    let cursor = |seq| vec![v1::Cursor { conversation: "c".into(), seq }];
    let ClientFrame::MoveCursors(moves) = peer.frame().await else { panic!() };
    assert_eq!(moves, v1::MoveCursors { delivered: cursor(4), read: cursor(3) });
    // The last move does not wait, and never passes what came.
    client.delivered(&c, Seq(99));
    let (_, last) = tokio::join!(soon("close", client.close()), peer.frame());
    assert_eq!(last, v1::MoveCursors { delivered: cursor(5), read: vec![] }.into());

    let store = FileCursors::open(dir.path()).unwrap();
    assert_eq!(store.delivered(&c), Some(Seq(5)));
    let (client, mut peer) = gateway.connected(gateway.client().cursors(store)).await;
    client.subscribe(&c, From::Cursor).await.unwrap();
    let ClientFrame::Subscribe(subscribe) = peer.speech().await else { panic!() };
    assert_eq!(subscribe.after_seq, 5);
    assert!(client.send(&c, Message::text("x")).now_or_never().is_none());
}

#[tokio::test]
async fn another_devices_cursors_are_refused() {
    let gateway = Gateway::new();
    let dir = tempfile::tempdir().unwrap();
    let (client, _peer) = gateway.connected(gateway.client().cursors(FileCursors::open(dir.path()).unwrap())).await;
    soon("close", client.close()).await;
    let builder = gateway.client().cursors(FileCursors::open(dir.path()).unwrap());
    let (client, ()) = tokio::join!(soon("connect", builder.connect()), async {
        let mut peer = gateway.accept().await;
        peer.frame().await;
        peer.give(v1::Welcome { device: "laptop".into(), ..welcome() }).await;
        let _ = peer.try_frame().await;
    });
    assert!(matches!(client, Err(ClientError::Store(_))));
}

#[tokio::test]
async fn what_waits_for_the_application_is_bounded_by_the_credit() {
    let gateway = Gateway::new();
    let connect = gateway.client().inbox_bytes(10_000).connect();
    let (client, (mut peer, resume)) = tokio::join!(soon("connect", connect), gateway.welcome());
    let client = client.unwrap();
    assert_eq!(resume.credit_bytes, 10_000);
    let c = id("c");
    client.subscribe(&c, From::Seq(Seq(0))).await.unwrap();
    peer.speech().await;
    let cost = |seq| stentor_session::client::credit_cost(&event(&c, seq, format!("body {seq}").as_bytes()));
    let (mut left, mut seq, mut granted) = (10_000, 0, 0);
    while left >= cost(seq + 1) {
        seq += 1;
        left -= cost(seq);
        peer.events(&c, [seq]).await;
    }
    // Nothing is granted while nothing is taken: the first thing that the client says is this question.
    let (_, (asked, _)) = tokio::join!(client.show(&c), async {
        let request = match peer.frame().await {
            ClientFrame::Request(request) => (request.id, request.call),
            other => panic!("{other:?}"),
        };
        peer.respond(request.0, response::Result::Show(v1::Conversation::default())).await;
        request
    });
    assert!(asked > 0);
    assert_eq!(seqs(&client, seq as usize).await.len() as u64, seq);
    while granted < 5_000 {
        let ClientFrame::Credit(credit) = peer.frame().await else { panic!() };
        granted += credit.bytes;
    }
}

#[tokio::test]
async fn streams_end_with_their_reason() {
    let (_gateway, client, mut peer) = Gateway::with_client().await;
    let c = id("c");
    client.subscribe(&c, From::Head).await.unwrap();
    let ClientFrame::Subscribe(subscribe) = peer.speech().await else { panic!() };
    assert!(subscribe.from_head);
    peer.give(v1::ConversationState { conversation: "c".into(), head: 41, ..Default::default() }).await;
    peer.events(&c, [42]).await;
    assert_eq!(seqs(&client, 1).await, [42]);
    let refusal = Some(Reason::NotAParticipant.refusal());
    peer.give(v1::ConversationState { conversation: "c".into(), refusal, ..Default::default() }).await;
    assert!(matches!(next(&client).await, Incoming::Ended { refusal, .. } if refusal.reason == "NOT_A_PARTICIPANT"));
}

#[tokio::test]
async fn who_follows_all_takes_up_conversations_that_begin_and_begin_again() {
    let gateway = Gateway::new();
    let (client, mut peer) = gateway.connected(gateway.client().follow_all()).await;
    let c = id("c");
    let state = |delivered, refusal| v1::ConversationState {
        conversation: "c".into(),
        head: 9,
        delivered,
        refusal,
        ..Default::default()
    };
    peer.give(state(0, None)).await;
    peer.events(&c, 1..=5).await;
    assert_eq!(seqs(&client, 5).await, [1, 2, 3, 4, 5], "nobody had to subscribe");
    peer.give(state(0, Some(Reason::NotAParticipant.refusal()))).await;
    let ended = loop {
        match next(&client).await {
            Incoming::Ended { refusal, .. } => break refusal.reason,
            Incoming::State { .. } | Incoming::UpToDate | Incoming::Connected { .. } => {}
            other => panic!("{other:?}"),
        }
    };
    assert_eq!(ended, "NOT_A_PARTICIPANT");
    // The server has not heard of all that was delivered: it begins too early, and nothing comes twice.
    peer.give(state(2, None)).await;
    peer.events(&c, 3..=7).await;
    assert_eq!(seqs(&client, 2).await, [6, 7]);
}
