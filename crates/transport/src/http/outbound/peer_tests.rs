//! The client against servers and proxies on loopback whose connections die or close.

use std::{
    convert::Infallible,
    future::pending,
    net::Ipv4Addr,
    sync::atomic::{AtomicUsize, Ordering::SeqCst},
};

use futures_util::future::join_all;
use hyper::{body::Incoming, service::service_fn};
use hyper_util::{
    rt::{TokioExecutor, TokioIo},
    server::conn::auto,
};
use parking_lot::Mutex;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt, DuplexStream, copy_bidirectional, duplex},
    net::{TcpListener, TcpStream},
    sync::{Barrier, broadcast},
};
use tokio_rustls::{TlsAcceptor, server::TlsStream};

use super::*;
use crate::{pki::Pki, tls::ServerTls};

const PROTOCOLS: [&str; 2] = ["http/1.1", "h2"];
const PARALLEL: usize = 8;

/// What happens to the open connections.
#[derive(Debug, Clone, Copy)]
enum Fault {
    Freeze,
    CloseAtNextRequest,
}

/// An HTTPS server. It also is a proxy, whose tunnels all lead to itself.
struct Peer {
    port: u16,
    config: OutboundConfig,
    faults: broadcast::Sender<Fault>,
    connections: AtomicUsize,
    /// This many of the first connections end with `GOAWAY`.
    goaways: AtomicUsize,
    tunnels: Mutex<Vec<String>>,
    together: Barrier,
    _dir: tempfile::TempDir,
}

impl Peer {
    async fn start(protocol: &str) -> Arc<Self> {
        let dir = tempfile::tempdir().unwrap();
        let files = Pki::create(dir.path()).unwrap().issue_for("peer", &["localhost"], dir.path()).unwrap();
        let mut tls = rustls::ServerConfig::clone(&ServerTls::api(&files).unwrap().config);
        tls.alpn_protocols = vec![protocol.into()];
        let (tls, listener) =
            (TlsAcceptor::from(Arc::new(tls)), TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap());
        let peer = Arc::new(Self {
            port: listener.local_addr().unwrap().port(),
            config: OutboundConfig { ca: Some(files.ca), ..OutboundConfig::default() },
            faults: broadcast::channel(1).0,
            connections: AtomicUsize::new(0),
            goaways: AtomicUsize::new(0),
            tunnels: Mutex::default(),
            together: Barrier::new(PARALLEL),
            _dir: dir,
        });
        let server = peer.clone();
        tokio::spawn(async move {
            while let Ok((socket, _)) = listener.accept().await {
                tokio::spawn(server.clone().serve(socket, tls.clone()));
            }
        });
        peer
    }

    async fn serve(self: Arc<Self>, mut socket: TcpStream, tls: TlsAcceptor) -> std::io::Result<()> {
        let is_going_away = self.connections.fetch_add(1, SeqCst) < self.goaways.load(SeqCst);
        let (mut faults, mut first, mut head) = (self.faults.subscribe(), [0_u8], String::new());
        socket.peek(&mut first).await?;
        if first == *b"C" {
            while !head.ends_with("\r\n\r\n") {
                head.push(char::from(socket.read_u8().await?));
            }
            self.tunnels.lock().push(head);
            socket.write_all(b"HTTP/1.1 200 OK\r\n\r\n").await?;
        }
        let (mut near, far) = duplex(64 * 1024);
        tokio::spawn(async move {
            let Ok(mut stream) = tls.accept(far).await else { return };
            if is_going_away {
                let _ = go_away(&mut stream).await;
                return;
            }
            let service = service_fn(move |request| self.clone().respond(request));
            let _ = auto::Builder::new(TokioExecutor::new()).serve_connection(TokioIo::new(stream), service).await;
        });
        let fault = tokio::select! {
            biased;
            fault = faults.recv() => fault.ok(),
            _ = copy_bidirectional(&mut socket, &mut near) => None,
        };
        match fault {
            Some(Fault::Freeze) => pending().await,
            Some(Fault::CloseAtNextRequest) => socket.read_u8().await.map(|_| ()),
            None => Ok(()),
        }
    }

    /// Responds with the request's headers.
    async fn respond(self: Arc<Self>, request: http::Request<Incoming>) -> Result<http::Response<String>, Infallible> {
        let (head, _) = request.into_parts();
        if head.uri.path() == "/together" {
            self.together.wait().await;
        } else if head.uri.path() == "/hang" {
            pending::<()>().await;
        }
        Ok(http::Response::new(format!("{:?} {} {:?}", head.version, head.uri, head.headers)))
    }

    fn request(&self, path: &str, timeout_ms: u64) -> Request {
        let post = Request::post(format!("https://a%40b:c@localhost:{}/{path}", self.port), Vec::new(), "");
        Request { timeout: Duration::from_millis(timeout_ms), ..post }
    }

    /// With HTTP/1, this leaves `PARALLEL` connections in the pool.
    async fn burst(&self, client: &Outbound) {
        for response in join_all((0..PARALLEL).map(|_| client.send(self.request("together", 20_000)))).await {
            assert_eq!(response.unwrap().status, 200);
        }
    }

    fn as_proxy(&self) -> OutboundConfig {
        let proxy = ProxyUrl::try_from(format!("http://egress:p%40ss@127.0.0.1:{}", self.port)).ok();
        OutboundConfig { proxy, ..self.config.clone() }
    }
}

/// Waits for an HTTP/2 request, and responds that no stream was processed.
async fn go_away(stream: &mut TlsStream<DuplexStream>) -> std::io::Result<usize> {
    const HEADERS_TYPE: u8 = 1;
    const SETTINGS: [u8; 9] = [0, 0, 0, 4, 0, 0, 0, 0, 0];
    const GOAWAY: [u8; 17] = [0, 0, 8, 7, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0];
    let (mut preface, mut head, mut rest) = ([0_u8; 24], [0_u8; 9], Vec::new());
    stream.write_all(&SETTINGS).await?;
    stream.flush().await?;
    stream.read_exact(&mut preface).await?;
    while head[3] != HEADERS_TYPE {
        stream.read_exact(&mut head).await?;
        let mut payload = vec![0_u8; usize::from(u16::from_be_bytes([head[1], head[2]]))];
        stream.read_exact(&mut payload).await?;
    }
    stream.write_all(&GOAWAY).await?;
    stream.flush().await?;
    stream.read_to_end(&mut rest).await
}

#[tokio::test]
async fn a_request_outlasts_a_bounded_number_of_goaways() {
    for (goaways, is_answered) in [(pool::MAX_GOAWAY_REPEATS, true), (usize::MAX, false)] {
        let peer = Peer::start("h2").await;
        peer.goaways.store(goaways, SeqCst);
        let result = Outbound::new(&peer.config, true).send(peer.request("", 20_000)).await;
        assert_eq!(result.is_ok(), is_answered, "{result:?}");
        assert_eq!(peer.connections.load(SeqCst), pool::MAX_GOAWAY_REPEATS + 1);
    }
}

#[tokio::test]
async fn an_http1_repeat_takes_no_used_connection() {
    let peer = Peer::start("http/1.1").await;
    let client = Outbound::new(&peer.config, true);
    peer.burst(&client).await;
    peer.faults.send(Fault::CloseAtNextRequest).unwrap();
    let mut late = Box::pin(client.send(peer.request("", 20_000)));
    assert!(futures_util::poll!(&mut late).is_pending());
    // Other requests replace the pool and fill the new one, whose connections then close too.
    client.send(peer.request("", 20_000)).await.unwrap();
    peer.burst(&client).await;
    peer.faults.send(Fault::CloseAtNextRequest).unwrap();
    assert_eq!(late.await.unwrap().status, 200);
}

#[tokio::test]
async fn all_dead_connections_cost_one_timeout() {
    for protocol in PROTOCOLS {
        let peer = Peer::start(protocol).await;
        for config in [peer.config.clone(), peer.as_proxy()] {
            let client = Outbound::new(&config, true);
            peer.burst(&client).await;
            peer.faults.send(Fault::Freeze).unwrap();
            assert_eq!(client.send(peer.request("", 50)).await.unwrap_err(), OutboundError::Timeout);
            assert_eq!(client.own.origins(), 0);
            peer.burst(&client).await;
        }
    }
}

#[tokio::test]
async fn a_ping_ends_the_wait_on_a_dead_http2_connection() {
    let peer = Peer::start("h2").await;
    let client = Outbound::new(&peer.config, true);
    peer.burst(&client).await;
    peer.faults.send(Fault::Freeze).unwrap();
    assert!(client.send(peer.request("", 20_000)).await.unwrap().body.starts_with(b"HTTP/2"));
}

#[tokio::test]
async fn a_connection_that_closes_under_a_request_fails_none() {
    for protocol in PROTOCOLS {
        let peer = Peer::start(protocol).await;
        let client = Outbound::new(&peer.config, true);
        peer.burst(&client).await;
        peer.faults.send(Fault::CloseAtNextRequest).unwrap();
        peer.burst(&client).await;
        if protocol == "h2" {
            assert_eq!(peer.connections.load(SeqCst), 2, "the repeats share a connection");
        }
    }
}

#[tokio::test]
async fn a_request_can_forbid_its_repeat() {
    let peer = Peer::start("h2").await;
    let client = Outbound::new(&peer.config, true);
    let once = Request { may_repeat: false, ..peer.request("", 20_000) };
    client.send(once.clone()).await.unwrap();
    peer.faults.send(Fault::CloseAtNextRequest).unwrap();
    assert!(matches!(client.send(once.clone()).await, Err(OutboundError::Failed(_))));
    assert_eq!(peer.connections.load(SeqCst), 1);
    client.send(once).await.unwrap();
}

#[tokio::test]
async fn one_timeout_replaces_an_http1_pool_that_partly_works() {
    let peer = Peer::start("http/1.1").await;
    let client = Outbound::new(&peer.config, true);
    peer.burst(&client).await;
    let mut slow = Box::pin(client.send(peer.request("hang", 50)));
    assert!(futures_util::poll!(&mut slow).is_pending());
    peer.burst(&client).await;
    assert_eq!(slow.await.unwrap_err(), OutboundError::Timeout);
    assert_eq!(client.own.origins(), 0);
}

async fn skip(time: Duration) {
    tokio::time::pause();
    tokio::time::advance(time).await;
    tokio::time::resume();
}

#[tokio::test]
async fn a_long_timeout_is_not_spent_on_a_dead_http1_connection() {
    let peer = Peer::start("http/1.1").await;
    let client = Outbound::new(&peer.config, true);
    // After a pause the connection is not reused. In a burst it is, and the request is hedged.
    for (pause, silence) in [(pool::BURST_INTERVAL, Duration::ZERO), (Duration::ZERO, pool::HEDGE_DELAY)] {
        client.send(peer.request("", 60_000)).await.unwrap();
        peer.faults.send(Fault::Freeze).unwrap();
        skip(pause).await;
        let mut sending = Box::pin(client.send(peer.request("", 60_000)));
        assert!(futures_util::poll!(&mut sending).is_pending());
        skip(silence).await;
        tokio::time::timeout(Duration::from_secs(10), sending).await.unwrap().unwrap();
    }
}

/// Accepts a connection, and reads a request that has no body.
async fn accept_request(listener: &TcpListener) -> TcpStream {
    let (mut socket, _) = listener.accept().await.unwrap();
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") {
        head.push(char::from(socket.read_u8().await.unwrap()));
    }
    socket
}

#[tokio::test]
async fn a_request_outlives_its_failed_hedge() {
    const RESPONSE: &[u8] = b"HTTP/1.1 204 No Content\r\nconnection: close\r\n\r\n";
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
    let client = Outbound::new(&OutboundConfig::default(), true);
    let post = Request::post(format!("http://{}/", listener.local_addr().unwrap()), Vec::new(), "");
    let request = Request { timeout: Duration::from_secs(60), ..post };
    // A blocking task keeps the paused clock from advancing, so the two requests are a burst on any machine.
    let (_guard, ended) = std::sync::mpsc::channel::<()>();
    let _blocking = tokio::task::spawn_blocking(move || ended.recv_timeout(Duration::from_secs(30)));
    tokio::time::pause();
    let send = async {
        client.send(request.clone()).await.unwrap();
        assert_eq!(client.send(request.clone()).await.unwrap().status, 204);
    };
    let serve = async {
        accept_request(&listener).await.write_all(RESPONSE).await.unwrap();
        let mut slow = accept_request(&listener).await;
        tokio::time::advance(pool::HEDGE_DELAY).await;
        tokio::time::resume();
        drop(accept_request(&listener).await);
        // The client discards the hedge's pool when it sees the failure.
        while client.own.origins() > 0 {
            tokio::task::yield_now().await;
        }
        slow.write_all(RESPONSE).await.unwrap();
    };
    tokio::join!(send, serve);
}

#[tokio::test]
async fn a_pool_outlives_one_slow_request_but_not_idleness() {
    let peer = Peer::start("h2").await;
    let client = Outbound::new(&peer.config, true);
    client.send(peer.request("", 20_000)).await.unwrap();
    let mut slow = Box::pin(client.send(peer.request("hang", 50)));
    assert!(futures_util::poll!(&mut slow).is_pending());
    peer.burst(&client).await;
    assert_eq!(slow.await.unwrap_err(), OutboundError::Timeout);
    peer.burst(&client).await;
    assert_eq!(peer.connections.load(SeqCst), 1);
    tokio::time::pause();
    tokio::time::sleep(Duration::from_secs(200)).await;
    assert_eq!(client.own.origins(), 0);
}

#[tokio::test]
async fn the_proxy_gets_the_checked_address_and_only_its_own_credentials() {
    let peer = Peer::start("h2").await;
    for (config, target) in [
        (peer.as_proxy(), Some("127.0.0.1")),
        (OutboundConfig { proxy_resolves: true, ..peer.as_proxy() }, Some("localhost")),
        (OutboundConfig { allow: vec![Allowed::Name("localhost".into())], ..peer.as_proxy() }, Some("localhost")),
        (OutboundConfig { no_proxy: vec!["localhost".into()], ..peer.as_proxy() }, None),
    ] {
        let response = Outbound::new(&config, true).send(peer.request("", 20_000)).await.unwrap();
        let seen = String::from_utf8(response.body).unwrap();
        assert!(
            seen.contains(&BASE64_STANDARD.encode("a@b:c")) && !seen.contains("proxy") && !seen.contains('@'),
            "{seen}"
        );
        let (port, login) = (peer.port, BASE64_STANDARD.encode("egress:p@ss"));
        let head = |host: &str| {
            format!(
                "CONNECT {host}:{port} HTTP/1.1\r\nHost: {host}:{port}\r\nProxy-Authorization: Basic {login}\r\n\r\n"
            )
        };
        assert_eq!(peer.tunnels.lock().pop(), target.map(head));
    }
}

#[tokio::test]
async fn the_address_rules_hold_for_destinations_and_not_for_the_proxy() {
    let peer = Peer::start("h2").await;
    let client =
        Outbound::new(&OutboundConfig { allow: vec![Allowed::Name("localhost".into())], ..peer.as_proxy() }, false);
    let literal = Request::post(format!("https://127.0.0.1:{}/", peer.port), Vec::new(), "");
    assert_eq!(client.send(literal).await.unwrap_err(), OutboundError::Denied);
    assert_eq!(client.for_users().send(peer.request("", 20_000)).await.unwrap_err(), OutboundError::Denied);
    assert_eq!(peer.connections.load(SeqCst), 0);
    for client in [
        client,
        Outbound::unrestricted(&peer.as_proxy(), None),
        Outbound::for_identity_provider(&peer.as_proxy(), None),
    ] {
        client.send(peer.request("", 20_000)).await.unwrap();
        assert!(peer.tunnels.lock().pop().is_some());
    }
}

#[tokio::test]
async fn a_document_must_be_whole_and_from_the_named_authority() {
    let (peer, other) = (Peer::start("h2").await, Peer::start("h2").await);
    let url = peer.request("", 0).url;
    let client = |trusted: &Peer| Outbound::for_identity_provider(&peer.as_proxy(), trusted.config.ca.clone());
    assert!(client(&peer).document(&url, 4096).await.is_ok());
    assert!(client(&peer).document(&url, 4).await.unwrap_err().to_string().contains("more than 4 bytes"));
    assert!(client(&other).document(&url, 4096).await.unwrap_err().to_string().contains("certificate"));
}

#[test]
fn an_invalid_proxy_is_refused_and_a_password_is_not_shown() {
    for bad in ["", "proxy:3128", "socks5://proxy", "http://proxy/path", "http://", "http://proxy:99999"] {
        assert!(ProxyUrl::try_from(bad.to_owned()).is_err(), "{bad}");
    }
    let config: OutboundConfig = toml::from_str("proxy = \"http://a:hidden@proxy:3128\"").unwrap();
    assert!(config.proxy.is_some() && !format!("{config:?}").contains("hidden"));
}
