//! Tests that a client cannot hold a connection by stalling, and that a quiet stream keeps its own.

use axum::{Router, body::Body, routing::get};
use futures_util::stream;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt, DuplexStream, duplex},
    task::JoinHandle,
    time::timeout,
};

use super::*;

const HOUR: Duration = Duration::from_secs(3_600);

fn connect(is_client: bool) -> (DuplexStream, JoinHandle<()>) {
    type Chunk = Result<&'static str, Infallible>;
    let router = Router::new()
        .route("/", get(async || "served"))
        .route("/limited", get(async || [(RETRY_AFTER, "1")]))
        .route("/quiet", get(async || Body::from_stream(stream::pending::<Chunk>())))
        .route("/endless", get(async || Body::from_stream(stream::repeat::<Chunk>(Ok("more")))));
    let (client, server) = duplex(4_096);
    let caller = Caller {
        address: TcpConnectInfo { local_addr: None, remote_addr: None },
        tls: None,
        is_client,
        may_upload: false,
    };
    let server = Guarded::new(server, Permit::default());
    (client, tokio::spawn(serve(server, caller, Routes::from(router), CancellationToken::new())))
}

#[tokio::test(start_paused = true)]
async fn a_client_that_stalls_at_any_stage_is_closed() {
    for (sent, within_s) in [
        ("", 61),
        ("PRI * HTTP/2.0", 61),
        ("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", 61),
        ("GET / HTTP/1.1\r\nhost:", 61),
        ("GET / HTTP/1.1\r\n\r\n", 31),
        ("POST / HTTP/1.1\r\ncontent-length: 9\r\n\r\nhalf", 31),
        ("GET /endless HTTP/1.1\r\n\r\n", 121),
    ] {
        let (mut client, served) = connect(true);
        client.write_all(sent.as_bytes()).await.unwrap();
        assert!(timeout(Duration::from_secs(within_s), served).await.is_ok(), "{sent:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn an_idle_http2_connection_is_closed_unless_it_has_a_stream_or_is_a_nodes() {
    for (is_client, path, is_closed) in [(true, "/", true), (true, "/quiet", false), (false, "/", false)] {
        let (client, served) = connect(is_client);
        let (mut calls, connection) = h2::client::handshake(client).await.unwrap();
        tokio::spawn(connection);
        let request = Request::get(format!("https://localhost{path}")).body(()).unwrap();
        let _response = calls.send_request(request, true).unwrap().0.await.unwrap();
        assert_eq!(timeout(HOUR, served).await.is_ok(), is_closed, "{is_client} {path}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_refused_request_leaves_its_connection_usable_or_says_that_it_closes() {
    let (mut client, _served) = connect(true);
    client.write_all(b"POST /unknown HTTP/1.1\r\ncontent-length: 4\r\n\r\n").await.unwrap();
    // The body comes late, as it does from clients that write it separately.
    sleep(Duration::from_secs(1)).await;
    client.write_all(b"bodyGET / HTTP/1.1\r\n\r\nPOST /unknown HTTP/1.1\r\ncontent-length: 4\r\n\r\n").await.unwrap();
    let mut responses = String::new();
    client.read_to_string(&mut responses).await.unwrap();
    let (first, last) = responses.split_once("served").unwrap();
    assert!(first.contains(" 404 ") && first.contains("content-length: 6"), "{responses}");
    assert!(!first.contains("connection: close") && last.contains("connection: close"), "{responses}");
}

#[tokio::test(start_paused = true)]
async fn a_flood_of_refused_calls_is_slowed_down_and_other_calls_are_not() {
    let (mut calls, connection) = h2::client::handshake(connect(true).0).await.unwrap();
    tokio::spawn(connection);
    let mut timed = async |path: &str| {
        let (request, began) = (Request::get(format!("https://localhost{path}")).body(()).unwrap(), Instant::now());
        calls.send_request(request, true).unwrap().0.await.unwrap();
        began.elapsed()
    };
    for _ in 0..=PROMPT_REFUSALS {
        assert_eq!(timed("/limited").await, Duration::ZERO);
    }
    assert_eq!([timed("/").await, timed("/limited").await], [Duration::ZERO, REFUSAL_INTERVAL]);
    sleep(REFUSAL_INTERVAL).await;
    assert_eq!(timed("/limited").await, Duration::ZERO, "after a pause");
}
