//! Connecting, reconnecting and ending a session.

use super::*;

#[tokio::test]
async fn the_same_session_goes_on_over_connections() {
    let gateway = Gateway::new();
    let (client, mut peer) = tokio::join!(soon("connect", gateway.client().agent("test").connect()), async {
        let mut peer = gateway.accept().await;
        let ClientFrame::Hello(hello) = peer.frame().await else { panic!() };
        assert_eq!((hello.token.as_str(), hello.agent.as_str(), hello.session_nonce.len()), ("token", "test", 16));
        peer.give(welcome()).await;
        (peer, hello)
    });
    let client = client.unwrap();
    assert_eq!(client.identity().unwrap().user.as_str(), "ann");
    peer.0.cut();
    let mut again = gateway.accept().await;
    let ClientFrame::Hello(hello) = again.frame().await else { panic!() };
    assert_eq!(hello.session_nonce, peer.1.session_nonce);
    let _ = peer.0.try_frame().await;
}

#[tokio::test]
async fn an_application_may_want_another_connection() {
    let (gateway, client, _peer) = Gateway::with_client().await;
    while client.try_next().is_some() {}
    client.reconnect().await.unwrap();
    let mut again = gateway.accept().await;
    let ClientFrame::Hello(_) = again.frame().await else { panic!() };
    assert!(matches!(soon("an item", client.next()).await, Some(Incoming::Disconnected { .. })));
    again.give(welcome()).await;
    assert!(matches!(soon("an item", client.next()).await, Some(Incoming::Connected { .. })));
}

#[tokio::test]
async fn going_away_moves_the_session_to_another_gateway() {
    let (first, second) = Gateway::pair();
    let builder = first.client().gateway(second.address());
    let (client, (mut peer, other)) = tokio::join!(soon("connect", builder.connect()), async {
        tokio::select! {
            (peer, _) = first.welcome() => (peer, &second),
            (peer, _) = second.welcome() => (peer, &first),
        }
    });
    let client = client.unwrap();
    let answer = client.send_pipelined(&id("c"), Message::text("x")).await.unwrap();
    peer.tell_count(0).await;
    let send = peer.send().await;
    peer.give(v1::GoAway { reason: "drain".into(), within_ms: 20, gateways: Vec::new() }).await;
    let next = other.connection().await;
    assert!(peer.connection.closed().now_or_never().is_none(), "it stays until there is another connection");
    let (mut elsewhere, _) = other.welcome_on(next).await;
    let left = soon("the end of the first connection", peer.connection.closed()).await;
    assert!(matches!(left, QuicError::ClosedByPeer { code: 0, .. }), "left on purpose: {left}");
    assert_eq!(elsewhere.send().await, send, "it had no answer, so it goes again");
    elsewhere.accept(&send, 3).await;
    assert_eq!(soon("the answer", answer).await.unwrap().seq, Seq(3));
}

#[tokio::test]
async fn a_refused_token_is_final() {
    let gateway = Gateway::new();
    let (client, ()) = tokio::join!(soon("connect", gateway.client().connect()), async {
        let mut peer = gateway.accept().await;
        peer.frame().await;
        peer.give(fatal(Reason::Unauthenticated)).await;
        peer.finish().await;
    });
    assert!(matches!(client, Err(ClientError::Ended(r)) if r.reason == "UNAUTHENTICATED"));
}

#[tokio::test]
async fn a_superseded_session_is_over_and_says_what_is_unknown() {
    let (_gateway, client, mut peer) = Gateway::with_client().await;
    let c = id("c");
    let unknown = client.send_pipelined(&c, Message::text("transmitted")).await.unwrap();
    let unsent = client.send_pipelined(&c, Message::text("waiting")).await.unwrap();
    peer.tell_count(0).await;
    peer.send().await;
    peer.give(fatal(Reason::SessionSuperseded)).await;
    peer.finish().await;
    assert!(matches!(soon("an answer", unknown).await, Err(ClientError::Unknown(_))));
    assert!(matches!(soon("an answer", unsent).await, Err(ClientError::Ended(_))));
    while soon("the end", client.next()).await.is_some() {}
    assert_eq!(client.ended().unwrap().reason, "SESSION_SUPERSEDED");
    assert!(matches!(client.send(&c, Message::text("late")).await, Err(ClientError::Ended(_))));
    assert!(matches!(client.show(&c).await, Err(ClientError::Ended(_))));
    assert!(client.next().await.is_none());
}

#[tokio::test]
async fn a_client_that_nobody_holds_leaves() {
    let gateway = Gateway::new();
    let store = Arc::new(MemoryCursors::new());
    let (client, mut peer) = gateway.connected(gateway.client().cursors(Arc::clone(&store))).await;
    let c = id("c");
    client.subscribe(&c, From::Cursor).await.unwrap();
    peer.speech().await;
    peer.events(&c, [1]).await;
    seqs(&client, 1).await;
    client.delivered(&c, Seq(1));
    drop(client);
    assert!(matches!(peer.frame().await, ClientFrame::MoveCursors(_)));
    assert_eq!(peer.try_frame().await, None);
    assert_eq!(store.delivered(&c), Some(Seq(1)));
}

#[tokio::test]
async fn an_unreachable_gateway_is_said_so_in_time() {
    let gateway = Gateway::new();
    // Nobody accepts.
    let builder = gateway.client().connect_timeout(Duration::from_millis(200));
    assert!(matches!(soon("an error", builder.connect()).await, Err(ClientError::Unreachable(_))));
    let nobody = stentor_client::Client::builder().token("t").connect().await;
    assert!(matches!(nobody, Err(ClientError::Config(_))));
}

#[tokio::test]
async fn a_gateway_of_another_authority_is_told_at_once() {
    let (gateway, stranger) = (Gateway::new(), Gateway::new());
    let (tell, told) = std::sync::mpsc::channel();
    // Two of them: each is tried.
    let builder = stranger.client().ca_file(gateway.authority()).gateway(stranger.address());
    let connecting = builder.on_failure(move |why| tell.send(why.to_owned()).unwrap()).connect();
    let accepting = async {
        loop {
            stranger.refused().await;
        }
    };
    let connected = tokio::select! {
        connected = soon("an error", connecting) => connected,
        () = accepting => unreachable!(),
    };
    let Err(ClientError::Unreachable(why)) = connected else { panic!("{connected:?}") };
    assert!(why.contains("not signed by the authority"), "{why}");
    // More where a handshake took too long.
    assert!(told.try_iter().count() >= 2);
}

/// An idle device asks for signs of life, which QUIC gives without the gateway's help.
#[tokio::test]
async fn a_gateway_that_is_there_keeps_its_device_in_the_foreground() {
    let (_gateway, client, mut peer) = Gateway::with_client().await;
    client.set_foreground(true);
    let c = id("c");
    // Longer than it takes to give up one that is gone.
    let quiet = tokio::time::timeout(Duration::from_millis(4_500), peer.connection.closed()).await;
    assert!(quiet.is_err(), "{quiet:?}");
    client.subscribe(&c, From::Head).await.unwrap();
    assert!(matches!(peer.speech().await, ClientFrame::Subscribe(_)));
}

#[tokio::test]
async fn a_session_outlives_its_token_when_somebody_gives_fresh_ones() {
    let gateway = Gateway::new();
    let asked = Arc::new(std::sync::atomic::AtomicU32::new(0));
    let source = move || {
        let n = asked.fetch_add(1, std::sync::atomic::Ordering::SeqCst) + 1;
        async move { Ok(format!("token-{n}")) }
    };
    let builder = gateway.client().token_source(source);
    let hello = async |peer: &mut gateway::Peer| {
        let ClientFrame::Hello(hello) = peer.frame().await else { panic!() };
        hello
    };
    let (client, (mut peer, first)) = tokio::join!(soon("connect", builder.connect()), async {
        let mut peer = gateway.accept().await;
        let first = hello(&mut peer).await;
        peer.give(welcome()).await;
        (peer, first)
    });
    let client = client.unwrap();
    assert_eq!(first.token, "token-1");
    peer.give(fatal(Reason::TokenExpired)).await;
    peer.cut();
    let again = hello(&mut gateway.accept().await).await;
    assert_eq!((again.token.as_str(), again.session_nonce), ("token-2", first.session_nonce));
    assert!(client.ended().is_none());
}
