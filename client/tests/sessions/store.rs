//! The device store against a gateway that loses responses, forgets client ids, or greets another device.

use std::path::Path;

use stentor_client::{Client, StoreError};
use stentor_proto::{ids::key_crc, record};

use super::{gateway::Peer, *};

async fn open(gateway: &Gateway, path: &Path) -> Client {
    gateway.client().quic_only().store(path).open().await.unwrap()
}

/// The next send. The store's own requests get empty lists, a count of 0, and `history`.
async fn next_send(peer: &mut Peer, history: &[v1::Item]) -> v1::Send {
    loop {
        let (request, call) = match peer.speech().await {
            ClientFrame::Send(send) => return send,
            ClientFrame::Request(v1::Request { id, call: Some(call) }) => (id, call),
            other => panic!("{other:?}"),
        };
        let result = match call {
            Call::SendState(_) => response::Result::SendState(Default::default()),
            Call::List(_) => response::Result::List(Default::default()),
            Call::History(_) => {
                response::Result::History(v1::HistoryResponse { items: history.into(), head: 1, ..Default::default() })
            }
            _ => response::Result::Refusal(Reason::NotBuilt.refusal()),
        };
        peer.respond(request, result).await;
    }
}

/// The event that a send has become.
fn event_of(send: &v1::Send) -> v1::Item {
    let (sender, client_id) = ("ann".into(), send.client_id.clone().into());
    let header = v1::EventHeader { seq: 1, sender, client_id, sent_at_ms: send.sent_at_ms, ..Default::default() };
    let mut out = Vec::new();
    record::encode(&header, &send.body, key_crc(b"app", b"c"), crc32fast::hash(&send.body), &mut out);
    v1::Item { item: Some(v1::item::Item::Record(out.into())) }
}

#[tokio::test]
async fn a_send_that_the_server_has_forgotten_is_found_in_history_or_reported_as_unknown() {
    let (gateway, dir) = (Gateway::new(), tempfile::tempdir().unwrap());
    let path = dir.path().join("device.db");
    let client = open(&gateway, &path).await;
    let mut handles = Vec::new();
    for text in ["arrived", "lost"] {
        handles.push(client.send_pipelined(&id("c"), Message::text(text)).await.unwrap());
    }
    assert!(client.pending_sends().iter().all(|send| !send.started && send.message.first_try_ms == 0));
    let (mut peer, _) = gateway.welcome().await;
    let first = next_send(&mut peer, &[]).await;
    assert!(first.first_try_ms > 0 && first.client_id == handles[0].client_id().unwrap().as_str());
    assert!(!client.cancel_send(handles[0].client_id().unwrap()).await.unwrap(), "it may have arrived");
    client.close().await;
    assert!(handles.remove(0).await.unwrap_err().is_unknown());

    let client = open(&gateway, &path).await;
    let (mut peer, _) = gateway.welcome().await;
    let serve = async {
        loop {
            let send = next_send(&mut peer, &[event_of(&first)]).await;
            assert!(
                send.first_try_ms == first.first_try_ms
                    && (send.client_id == first.client_id) == (send.body == "arrived")
            );
            peer.refuse(&send, Reason::DedupWindowPassed, 0).await;
        }
    };
    tokio::select! { () = soon("the results", client.flush()) => {}, () = serve => {} }
    let mut results = Vec::new();
    while results.len() < 2 {
        let Incoming::SendFinished { result, .. } = next(&client).await else { continue };
        results.push(result.map(|sent| (sent.seq, sent.repeat)).map_err(|error| error.is_unknown()));
    }
    assert_eq!(results, [Ok((Seq(1), true)), Err(true)]);
    client.close().await;

    let client = open(&gateway, &path).await;
    soon("an outbox with nothing to send", client.flush()).await;
    let failed = client.pending_sends().remove(0);
    assert!(failed.message.body == "lost" && failed.failure.unwrap().is_unknown());
    assert!(client.cancel_send(&failed.message.client_id.unwrap()).await.unwrap());
    assert!(client.pending_sends().is_empty());
}

#[tokio::test]
async fn a_cancelled_send_never_leaves_and_a_refused_one_holds_no_other() {
    let (gateway, dir) = (Gateway::new(), tempfile::tempdir().unwrap());
    let client = open(&gateway, &dir.path().join("device.db")).await;
    let chat = id("c");
    let queue = async |text| client.send_pipelined(&chat, Message::text(text)).await.unwrap();
    let (cancelled, refused, sent) = (queue("cancelled").await, queue("refused").await, queue("sent").await);
    assert!(client.cancel_send(cancelled.client_id().unwrap()).await.unwrap());
    assert_eq!(cancelled.await.unwrap_err().refusal().unwrap().reason, "CANCELLED");
    let (mut peer, _) = gateway.welcome().await;
    let send = next_send(&mut peer, &[]).await;
    assert_eq!(send.body, "refused");
    peer.refuse(&send, Reason::Muted, 1).await;
    let send = next_send(&mut peer, &[]).await;
    peer.accept(&send, 7).await;
    assert_eq!(soon("a refusal", refused).await.unwrap_err().refusal().unwrap().reason, "MUTED");
    assert_eq!(soon("a result", sent).await.unwrap().seq, Seq(7));
    assert!(client.pending_sends().is_empty());
}

#[tokio::test]
async fn a_result_that_its_handle_never_returns_is_reported_and_a_failed_send_stays() {
    let (gateway, dir) = (Gateway::new(), tempfile::tempdir().unwrap());
    let path = dir.path().join("device.db");
    let (client, chat) = (open(&gateway, &path).await, id("c"));
    let queue = async |text| client.send_pipelined(&chat, Message::text(text)).await.unwrap();
    let (awaited, dropped) = (queue("awaited").await, queue("dropped").await);
    let (_held, sent) = (queue("held").await, queue("sent").await);
    let (mut peer, _) = gateway.welcome().await;
    for done in 1..=3 {
        let send = next_send(&mut peer, &[]).await;
        peer.refuse(&send, Reason::Muted, done).await;
    }
    let send = next_send(&mut peer, &[]).await;
    peer.accept(&send, 7).await;
    soon("the results", client.flush()).await;

    let failed = |client: &Client| -> Vec<_> {
        client.pending_sends().into_iter().filter_map(|send| send.failure.and(Some(send.message.body))).collect()
    };
    let expected = [(dropped.client_id().cloned(), None), (sent.client_id().cloned(), Some(Seq(7)))];
    assert_eq!(awaited.await.unwrap_err().refusal().unwrap().reason, "MUTED");
    drop((dropped, sent));
    assert_eq!(failed(&client), ["dropped", "held"]);
    let mut results = Vec::new();
    while results.len() < 2 {
        let Incoming::SendFinished { client_id, result, .. } = next(&client).await else { continue };
        results.push((Some(client_id), result.ok().map(|sent| sent.seq)));
    }
    assert_eq!(results, expected);
    client.close().await;
    assert_eq!(failed(&open(&gateway, &path).await), ["dropped", "held"]);
}

#[tokio::test]
async fn a_full_outbox_refuses_further_sends() {
    let (gateway, dir) = (Gateway::new(), tempfile::tempdir().unwrap());
    let (client, chat) = (open(&gateway, &dir.path().join("device.db")).await, id("c"));
    let queue = async |bytes| {
        let queued = client.send_pipelined(&chat, Message::bytes("a/b", vec![0; bytes])).await;
        queued.err().map(|error| error.refusal().unwrap().reason.clone())
    };
    assert_eq!(queue((1 << 20) + 1).await.unwrap(), "BODY_TOO_LARGE");
    assert!(futures_util::future::join_all((0..32).map(|_| queue(1 << 20))).await.iter().all(Option::is_none));
    assert_eq!(queue(1).await.unwrap(), "OUTBOX_FULL");
    client.cancel_send(&client.pending_sends().remove(0).message.client_id.unwrap()).await.unwrap();
    assert_eq!(queue(1).await, None);
}

#[tokio::test]
async fn the_store_of_one_device_sends_nothing_as_another() {
    let (gateway, dir) = (Gateway::new(), tempfile::tempdir().unwrap());
    let path = dir.path().join("device.db");
    gateway.connected(gateway.client().quic_only().store(&path)).await.0.close().await;
    let client = open(&gateway, &path).await;
    assert_eq!(client.identity().unwrap().user.as_str(), "ann");
    let second = gateway.client().store(&path).open().await;
    assert!(matches!(second, Err(ClientError::Store(StoreError::InUse { .. }))));
    client.send_pipelined(&id("c"), Message::text("of ann")).await.unwrap();
    let mut peer = gateway.accept().await;
    let ClientFrame::Hello(_) = peer.frame().await else { panic!("no hello") };
    peer.give(v1::Welcome { user: "bob".into(), ..welcome() }).await;
    assert!(peer.try_frame().await.is_none());
    while soon("the end", client.next()).await.is_some() {}
    assert_eq!(client.ended().unwrap().reason, "OTHER_DEVICE");
    assert_eq!(open(&gateway, &path).await.pending_sends().len(), 1);
}

#[tokio::test]
async fn a_read_that_gets_no_response_is_answered_from_the_store() {
    let (gateway, dir) = (Gateway::new(), tempfile::tempdir().unwrap());
    let builder = gateway.client().quic_only().store(dir.path().join("device.db")).subscribe(&id("c"), From::Cursor);
    let (client, mut peer) = gateway.connected(builder.request_timeout(Duration::from_millis(200))).await;
    peer.events(&id("c"), 1..=3).await;
    peer.give(v1::UpToDate::default()).await;
    assert_eq!(seqs(&client, 3).await, [1, 2, 3]);
    assert!(matches!(next(&client).await, Incoming::UpToDate), "it comes after the events");
    assert_eq!(client.history(&id("c"), History::last(10)).await.unwrap().items.len(), 3);
    assert!(client.history(&id("c"), History::last(10).linearizable()).await.unwrap_err().is_unknown());
    let missing = client.local().history(&id("other"), History::last(10)).await;
    assert_eq!(missing.unwrap_err().refusal().unwrap().reason, "NOT_STORED");
}

#[tokio::test]
async fn a_read_that_is_not_stored_fails_soon_after_the_connection() {
    let (gateway, dir) = (Gateway::new(), tempfile::tempdir().unwrap());
    let (client, peer) = gateway.connected(gateway.client().quic_only().store(dir.path().join("device.db"))).await;
    peer.cut();
    let missing = client.history(&id("c"), History::last(10)).await;
    assert_eq!(missing.unwrap_err().refusal().unwrap().reason, "NOT_STORED");
}
