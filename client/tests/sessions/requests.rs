//! Requests: which are retried, and when their outcome is unknown.

use super::*;

#[tokio::test]
async fn reads_are_repeated_over_reconnects() {
    let (gateway, client, mut peer) = Gateway::with_client().await;
    let c = id("c");
    let history = async {
        let page = client.history(&c, History::after(Seq(4)).limit(10)).await.unwrap();
        assert_eq!((page.items.len(), page.head, page.more), (2, Seq(6), false));
        assert!(matches!(&page.items[1], Item::Event(e) if e.seq == Seq(6) && e.client_id == "laptop-46"));
    };
    let server = async {
        peer.request().await;
        peer.cut();
        let (mut peer, _) = gateway.welcome().await;
        let (refused, _) = peer.request().await;
        peer.respond(refused, response::Result::Refusal(Reason::Unavailable.refusal())).await;
        let (asked, Call::History(call)) = peer.request().await else { panic!() };
        assert_eq!((call.after_seq, call.limit), (Some(4), 10));
        let items = events(&c, 5..=6).items;
        peer.respond(
            asked,
            response::Result::History(v1::HistoryResponse { items, head: 6, more: false, ..Default::default() }),
        )
        .await;
        peer
    };
    soon("all of it", Box::pin(async { tokio::join!(history, server) })).await;
}

#[tokio::test]
async fn a_refusal_is_unknown_only_after_an_attempt_that_may_have_taken_effect() {
    let (gateway, client, mut peer) = Gateway::with_client().await;
    let (c, bob) = (id("c"), UserId::new("bob").unwrap());
    let already = || response::Result::Refusal(Reason::AlreadyParticipant.refusal());
    let calls = async { [client.add(&c, &bob, Role::Writer).await, client.add(&c, &bob, Role::Writer).await] };
    let server = async {
        let (_, first) = peer.request().await;
        peer.cut();
        let (mut peer, _) = gateway.welcome().await;
        let (asked, again) = peer.request().await;
        assert_eq!(first, again);
        assert!(matches!(again, Call::Add(add) if !add.client_id.is_empty()));
        peer.respond(asked, already()).await;
        let (asked, next) = peer.request().await;
        assert_ne!(first, next, "each call has its own key");
        peer.respond(asked, already()).await;
        peer
    };
    let (results, _peer) = soon("both", Box::pin(async { tokio::join!(calls, server) })).await;
    assert!(matches!(results, [Err(ClientError::Unknown(_)), Err(ClientError::Refused(_))]), "{results:?}");
}

#[tokio::test]
async fn a_create_is_the_same_create_when_it_goes_again() {
    let (gateway, client, mut peer) = Gateway::with_client().await;
    let create = client.create_conversation(Create::group([UserId::new("bob").unwrap()]).id(id("c")));
    let server = async {
        let (_, first) = peer.request().await;
        peer.cut();
        let (mut peer, _) = gateway.welcome().await;
        let (asked, again) = peer.request().await;
        assert_eq!(first, again);
        assert!(matches!(again, Call::Create(c) if !c.client_id.is_empty() && c.first_try_ms > 0));
        let created = v1::CreateResponse { conversation: "c".into(), seq: 2, repeat: true, ..Default::default() };
        peer.respond(asked, response::Result::Create(created)).await;
        peer
    };
    let (created, _peer) = Box::pin(soon("both", async { tokio::join!(create, server) })).await;
    assert_eq!(created.unwrap().seq, Seq(2));
}

#[tokio::test]
async fn a_vote_is_the_same_vote_when_it_goes_again() {
    let (gateway, client, mut peer) = Gateway::with_client().await;
    let c = id("c");
    let server = async {
        let (_, first) = peer.request().await;
        peer.cut();
        let (mut peer, _) = gateway.welcome().await;
        let (asked, again) = peer.request().await;
        assert_eq!(first, again);
        assert!(matches!(again, Call::Vote(vote) if !vote.client_id.is_empty()));
        peer.respond(asked, response::Result::Related(v1::RelateResponse { seq: 5 })).await;
        peer
    };
    let (voted, _peer) = soon("both", async { tokio::join!(client.vote(&c, Seq(3), &[1]), server) }).await;
    assert_eq!(voted.unwrap(), Some(Seq(5)));
}

#[tokio::test]
async fn a_change_whose_session_ends_before_the_answer_is_unknown_and_a_read_is_not() {
    let (_gateway, client, mut peer) = Gateway::with_client().await;
    let c = id("c");
    let server = async {
        peer.request().await;
        peer.request().await;
        peer.give(fatal(Reason::SessionSuperseded)).await;
        peer.finish().await;
    };
    let (reacted, shown, ()) =
        soon("all", async { tokio::join!(client.react(&c, Seq(3), "👍"), client.show(&c), server) }).await;
    assert!(reacted.unwrap_err().is_unknown());
    assert!(matches!(shown, Err(ClientError::Ended(_))));
}

#[tokio::test]
async fn a_request_without_an_answer_is_unknown() {
    let gateway = Gateway::new();
    let builder = gateway.client().request_timeout(Duration::from_millis(300));
    let (client, _peer) = gateway.connected(builder).await;
    assert!(client.show(&id("c")).await.unwrap_err().is_unknown());
}

#[tokio::test]
async fn a_page_with_a_gap_is_damaged() {
    let (_gateway, client, mut peer) = Gateway::with_client().await;
    let c = id("c");
    let (page, ()) = tokio::join!(client.history(&c, History::last(9)), async {
        let (asked, _) = peer.request().await;
        let items = events(&c, [5, 7]).items;
        peer.respond(
            asked,
            response::Result::History(v1::HistoryResponse { items, head: 7, more: false, ..Default::default() }),
        )
        .await;
    });
    assert!(matches!(page, Err(ClientError::Damaged(_))));
}

#[tokio::test]
async fn a_keyed_call_is_repeated_over_a_reconnect_with_the_same_key() {
    let (gateway, client, mut peer) = Gateway::with_client().await;
    let mut request = rpc::CreateRequest::default();
    request.set_kind(rpc::ConversationKind::Group);
    let (created, _peer) = tokio::join!(soon("the call", client.call::<rpc::conversations::Create>(request)), async {
        let (_, first) = peer.request().await;
        let Call::Create(create) = &first else { panic!("{first:?}") };
        assert!(!create.client_id.is_empty() && create.first_try_ms > 0, "{create:?}");
        assert_eq!(create.kind(), v1::ConversationKind::Group);
        peer.cut();
        let (mut peer, _) = gateway.welcome().await;
        let (id, second) = peer.request().await;
        assert_eq!(second, first);
        let created = v1::CreateResponse { conversation: "c".into(), seq: 1, repeat: true, ..Default::default() };
        peer.respond(id, response::Result::Create(created)).await;
        peer
    });
    let created = created.unwrap();
    assert_eq!((created.conversation.as_str(), created.repeat), ("c", true));
}

#[tokio::test]
async fn a_method_without_a_frame_field_is_called_by_its_path() {
    let (_gateway, client, mut peer) = Gateway::with_client().await;
    let devices = v1::ListDevicesResponse { devices: vec![Default::default(); 2] };
    for (bytes, expected) in [(prost::Message::encode_to_vec(&devices), Some(2)), (vec![0xff], None)] {
        let call = client.call::<rpc::users::ListDevices>(rpc::ListDevicesRequest::default());
        let (listed, ()) = tokio::join!(soon("the call", call), async {
            let (id, Call::Rpc(rpc)) = peer.request().await else { panic!("another call") };
            assert_eq!(rpc.method, "/stentor.v1.Users/ListDevices");
            peer.respond(id, response::Result::Rpc(bytes.into())).await;
        });
        match expected {
            Some(count) => assert_eq!(listed.unwrap().devices.len(), count),
            None => assert!(matches!(listed, Err(ClientError::Damaged(_))), "{listed:?}"),
        }
    }
}

#[tokio::test]
async fn the_calls_of_a_client_share_a_retry_budget() {
    let gateway = Gateway::new();
    let (client, mut peer) = gateway.connected(gateway.client().request_timeout(Duration::from_secs(1))).await;
    let (mut calls, mut attempts, began) = (tokio::task::JoinSet::new(), 0, std::time::Instant::now());
    for client in vec![client.clone(); 50] {
        calls.spawn(async move { client.history(&id("c"), History::after(Seq(0))).await.is_err() });
    }
    let server = async {
        loop {
            let (asked, _) = peer.request().await;
            attempts += 1;
            peer.respond(asked, response::Result::Refusal(Reason::Overloaded.refusal())).await;
        }
    };
    tokio::select! {
        failed = calls.join_all() => assert_eq!(failed, [true; 50]),
        () = server => {}
    }
    assert!(attempts <= 50 + 15 + began.elapsed().as_secs(), "{attempts}");
}
