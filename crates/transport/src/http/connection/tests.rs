//! Tests that a client cannot hold a connection by stalling, and that a quiet stream keeps its own.

use std::convert::Infallible;

use axum::{Extension, Router, extract::Path, routing::get};
use bytes::Bytes;
use futures_util::stream;
use http::header::RETRY_AFTER;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt, DuplexStream, duplex},
    task::JoinHandle,
    time::timeout,
};

use super::*;
use crate::{http::accept::Port, idle::IdleConnections, memory::MemoryBudget};

const SEND: &str = "/stentor.v1.Messages/Send";
const HOUR: Duration = Duration::from_secs(3_600);

fn connect(is_client: bool) -> (DuplexStream, JoinHandle<()>) {
    connect_to(&Port::new(8, Default::default()), &IdleConnections::default(), is_client)
}

fn connect_to(port: &Arc<Port>, evictable: &IdleConnections, is_client: bool) -> (DuplexStream, JoinHandle<()>) {
    type Chunk = Result<&'static str, Infallible>;
    let router = Router::new()
        .route("/", get(async || "served"))
        .route("/limited", get(async || [(RETRY_AFTER, "1")]))
        .route(
            "/slow",
            get(async |body: Body| {
                sleep(Duration::from_secs(5)).await;
                body.collect().await.unwrap().to_bytes().len().to_string()
            }),
        )
        .route("/ann", get(async || (Extension(Authenticated(1)), "served")))
        .route("/bob", get(async || (Extension(Authenticated(2)), "served")))
        .route("/slack/refused", get(async || (Extension(prefix_route::Refused), "not ok")))
        .route(SEND, get(async || Extension(Authenticated(1))))
        .route(
            "/upload",
            get(async |backlog: Extension<Backlog>, body: Body| {
                backlog.charge_to(MemoryBudget::new(1 << 30).account((), ()));
                drop(body.collect().await);
            }),
        )
        .route(
            "/budget/{mib}",
            get(async |Path(mib): Path<usize>, backlog: Extension<Backlog>, body: Body| {
                backlog.allow_window_growth(|| Some(MemoryBudget::new(mib << 20).account((), ())));
                body.collect().await.unwrap().to_bytes().len().to_string()
            }),
        )
        .route("/quiet", get(async || Body::from_stream(stream::pending::<Chunk>())))
        .route("/endless", get(async || Body::from_stream(stream::repeat::<Chunk>(Ok("more")))));
    let (client, server) = duplex(1 << 20);
    let caller = Caller { address: TcpConnectInfo { local_addr: None, remote_addr: None }, tls: None, is_client };
    let server = Guarded::new(server, Permit::default());
    let (stop, tracked) = (CancellationToken::new(), IdleConnections::default().add());
    let slot = Slot { stop, anonymous: evictable.add(), tracked, port: port.clone() };
    (client, tokio::spawn(serve(server, caller, Routes::from(router), slot)))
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

fn request(path: &str) -> Request<()> {
    Request::get(format!("https://localhost{path}")).body(()).unwrap()
}

async fn http2_client() -> h2::client::SendRequest<Bytes> {
    let (calls, connection) = h2::client::handshake(connect(true).0).await.unwrap();
    tokio::spawn(connection);
    calls
}

fn frame(kind: u8, flags: u8, stream: u32, payload: &[u8]) -> Vec<u8> {
    [&(payload.len() as u32).to_be_bytes()[1..], &[kind, flags], &stream.to_be_bytes(), payload].concat()
}

/// The preface, and then for each stream a GET of `/` that is cancelled, and data that crosses the reset.
fn cancelled_calls(count: u32) -> Vec<u8> {
    let call = |id| [frame(1, 4, id, b"\x82\x87\x84"), frame(3, 0, id, &[0, 0, 0, 8])].concat();
    let ids = || (0..count).map(|index| 2 * index + 1);
    let frames = [frame(4, 0, 0, b"")].into_iter().chain(ids().map(call)).chain(ids().map(|id| frame(0, 0, id, b"x")));
    b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".iter().copied().chain(frames.flatten()).collect()
}

#[tokio::test(start_paused = true)]
async fn any_number_of_cancelled_calls_leaves_the_connection_open() {
    let (mut client, _served) = connect(true);
    client.write_all(&[cancelled_calls(20_000), frame(1, 5, 50_001, b"\x82\x87\x84")].concat()).await.unwrap();
    let mut received = Vec::new();
    client.read_to_end(&mut received).await.unwrap();
    assert_eq!(received.windows(6).filter(|it| it == b"served").count(), 1);
}

#[tokio::test(start_paused = true)]
async fn a_client_that_reads_no_resets_is_not_read_either() {
    let (mut client, _served) = connect(true);
    client.write_all(&cancelled_calls(20_000)).await.unwrap();
    let late_data: Vec<u8> = (0..400_000).flat_map(|index| frame(0, 0, index % 20_000 * 2 + 1, b"x")).collect();
    assert!(timeout(Duration::from_secs(10), client.write_all(&late_data)).await.is_err());
}

#[tokio::test(start_paused = true)]
async fn small_frames_for_a_slow_handler_meet_back_pressure() {
    let (mut calls, began) = (http2_client().await, Instant::now());
    let (response, mut body) = calls.send_request(request("/slow"), false).unwrap();
    for _ in 0..80_000 {
        body.reserve_capacity(4);
        while body.capacity() < 4 {
            std::future::poll_fn(|context| body.poll_capacity(context)).await.unwrap().unwrap();
        }
        body.send_data(Bytes::from_static(b"tiny"), false).unwrap();
    }
    assert!(began.elapsed() >= Duration::from_secs(5), "the window stays closed until the handler reads");
    body.send_data(Bytes::new(), true).unwrap();
    assert_eq!(response.await.unwrap().body_mut().data().await.unwrap().unwrap(), "320000");
}

#[tokio::test(start_paused = true)]
async fn an_old_connection_takes_no_new_call_and_keeps_its_streams() {
    let mut calls = http2_client().await;
    let (response, mut body) = calls.send_request(request("/slow"), false).unwrap();
    sleep(MAX_AGE - Duration::from_secs(1)).await;
    assert!(calls.send_request(request("/"), true).unwrap().0.await.is_ok());
    sleep(HOUR).await;
    assert!(calls.send_request(request("/"), true).is_err_and(|error| error.is_go_away()));
    body.send_data(Bytes::from_static(b"late"), true).unwrap();
    assert_eq!(response.await.unwrap().body_mut().data().await.unwrap().unwrap(), "4");
}

#[tokio::test(start_paused = true)]
async fn a_large_body_is_refused_unread_and_its_sender_can_finish() {
    let (mut client, _served) = connect(true);
    client.write_all(b"POST /unknown HTTP/1.1\r\ncontent-length: 4000000\r\n\r\n").await.unwrap();
    let mut response = Vec::with_capacity(1_024);
    timeout(Duration::from_secs(1), client.read_buf(&mut response)).await.unwrap().unwrap();
    assert!(String::from_utf8(response).unwrap().contains("connection: close"));
    client.write_all(&vec![0; 4_000_000]).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_body_that_its_handler_has_dropped_is_not_kept_while_the_response_waits() {
    let mut calls = http2_client().await;
    let (_unread, mut body) = calls.send_request(request("/quiet"), false).unwrap();
    body.send_data(vec![0; 4 * UPLOAD_WINDOW_BYTES as usize].into(), false).unwrap();
    body.reserve_capacity(1);
    sleep(Duration::from_secs(1)).await;
    assert_eq!(body.capacity(), 1, "all bytes were taken");
}

async fn get_http1(client: &mut DuplexStream, path: &str) {
    client.write_all(format!("GET {path} HTTP/1.1\r\n\r\n").as_bytes()).await.unwrap();
    assert_ne!(client.read(&mut [0; 512]).await.unwrap(), 0);
}

#[tokio::test]
async fn many_connections_with_refused_or_anonymous_calls_get_the_turns_of_few() {
    let few = ["/unknown", "/", "/slack/refused"].map(|path| (path, 1..1_000));
    for (path, expected) in few.into_iter().chain([("/bob", 10_000..30_000)]) {
        let (port, evictable) = (Port::new(1_000, Default::default()), IdleConnections::default());
        let (responses, mut flood) = (Arc::new(AtomicU32::new(0)), tokio::task::JoinSet::<()>::new());
        for _ in 0..200 {
            let (mut client, responses) = (connect_to(&port, &evictable, true).0, responses.clone());
            flood.spawn(async move {
                loop {
                    get_http1(&mut client, path).await;
                    responses.fetch_add(1, Relaxed);
                }
            });
        }
        let mut ann = connect_to(&port, &evictable, true).0;
        let meanwhile = tokio::spawn(async move {
            // One served call restores the priority.
            for _ in 0..LOW_PRIORITY_CALLS {
                get_http1(&mut ann, "/unknown").await;
            }
            while responses.load(Relaxed) < 200 * (LOW_PRIORITY_CALLS + 2) {
                get_http1(&mut ann, "/ann").await;
            }
            responses.store(0, Relaxed);
            for _ in 0..100 {
                get_http1(&mut ann, "/ann").await;
            }
            responses.load(Relaxed)
        });
        let meanwhile = meanwhile.await.unwrap();
        assert!(expected.contains(&meanwhile), "{path}: {meanwhile} responses");
    }
}

#[tokio::test]
async fn a_users_tokens_protect_only_a_share_of_a_ports_connections() {
    let (port, evictable, mut open) = (Port::new(80, Default::default()), IdleConnections::default(), Vec::new());
    for path in ["/ann"; 75].into_iter().chain(["/bob"; 5]) {
        let mut client = connect_to(&port, &evictable, true).0;
        get_http1(&mut client, path).await;
        open.push(client);
    }
    assert_eq!(evictable.count(), 75 - 30);
}

/// Sends calls at once, and counts their refusals.
async fn refusals(calls: &mut h2::client::SendRequest<Bytes>, count: usize, bytes: usize) -> usize {
    let mut request = request(SEND);
    request.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static("application/grpc"));
    request.headers_mut().insert("padding", "X".repeat(bytes).parse().unwrap());
    let responses = (0..count).map(|_| calls.send_request(request.clone(), true).unwrap().0);
    let responses = futures_util::future::try_join_all(responses).await.unwrap();
    let statuses = responses.iter().filter_map(|response| tonic::Status::from_header_map(response.headers()));
    statuses.inspect(|status| assert_eq!(crate::status::to_refusal(status).unwrap().reason, "OVERLOADED")).count()
}

#[tokio::test(start_paused = true)]
async fn a_busy_node_sheds_a_lasting_backlog_of_calls_but_no_burst_and_no_call_behind_uploads() {
    assert_eq!(refusals(&mut http2_client().await, 1_000, 12_000).await, 0, "an idle node");
    // Each round of the runtime takes 100 ms.
    tokio::spawn(std::future::poll_fn(|context| {
        let _ = pin!(tokio::time::advance(Duration::from_millis(100))).poll(context);
        context.waker().wake_by_ref();
        Poll::<()>::Pending
    }));
    assert_eq!(refusals(&mut http2_client().await, 500, 0).await, 0, "a burst");
    for bytes in [0, 12_000] {
        let mut calls = http2_client().await;
        let refused = refusals(&mut calls, 1_000, bytes).await;
        assert!(refused > 200, "{refused} calls of {bytes} bytes");
        sleep(Duration::from_secs(1)).await;
        assert_eq!(refusals(&mut calls, 10, bytes).await, 0, "after the backlog");
    }
    let mut calls = http2_client().await;
    let mut uploads: Vec<_> = (0..4).map(|_| calls.send_request(request("/upload"), false).unwrap()).collect();
    uploads.iter_mut().for_each(|(_, body)| body.send_data(vec![0; 8 << 20].into(), true).unwrap());
    for _ in 0..5 {
        assert_eq!(refusals(&mut calls, 2, 0).await, 0, "behind uploads");
    }
}

const RTT: Duration = Duration::from_millis(150);

/// One direction of a path with a round trip of [`RTT`] and 100 Mbit/s.
async fn carry(mut from: impl AsyncRead + Unpin, mut to: impl AsyncWrite + Unpin) {
    let (queue, mut queued) = tokio::sync::mpsc::unbounded_channel::<(Instant, Vec<u8>)>();
    let receive = async {
        let (mut buffer, mut free_at) = (vec![0; 16 * 1024], Instant::now());
        while let Ok(read @ 1..) = from.read(&mut buffer).await {
            free_at = free_at.max(Instant::now()) + Duration::from_nanos(80 * read as u64);
            queue.send((free_at + RTT / 2, buffer[..read].to_vec())).unwrap();
        }
    };
    let send = async {
        while let Some((due, bytes)) = queued.recv().await {
            sleep_until(due).await;
            let _ = to.write_all(&bytes).await;
        }
    };
    tokio::join!(receive, send);
}

#[tokio::test(start_paused = true)]
async fn a_request_fills_a_long_path_if_its_budget_allows() {
    // A node uses the budget of its port.
    for (is_client, budget_mib, expected_mbit) in [(true, 64, 75..100), (true, 0, 5..15), (false, 0, 85..100)] {
        let (client, relay) = duplex(1 << 20);
        let [near, far] = [relay, connect(is_client).0].map(tokio::io::split);
        tokio::spawn(carry(near.0, far.1));
        tokio::spawn(carry(far.0, near.1));
        let (mut calls, connection) = h2::client::handshake(client).await.unwrap();
        tokio::spawn(connection);
        calls.send_request(request("/"), true).unwrap().0.await.unwrap();

        let began = Instant::now();
        let (response, mut body) = calls.send_request(request(&format!("/budget/{budget_mib}")), false).unwrap();
        body.send_data(vec![0; 20_000_000].into(), true).unwrap();
        assert_eq!(response.await.unwrap().body_mut().data().await.unwrap().unwrap(), "20000000");
        let mbit = 160_000 / (began.elapsed() - RTT).as_millis();
        assert!(expected_mbit.contains(&mbit), "{mbit} Mbit/s, client: {is_client}, budget: {budget_mib} MiB");
    }
}
