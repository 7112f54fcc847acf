//! Tests of WebTransport on loopback, with quinn in the role of the browser.

use std::{
    net::{Ipv4Addr, SocketAddr},
    sync::Arc,
};

use axum::{
    body::Body,
    http::{Request, StatusCode},
};
use http_body_util::BodyExt;
use quinn::{ConnectionError, RecvStream, SendStream, crypto::rustls::QuicClientConfig};
use rustls::{ClientConfig, RootCertStore};
use rustls_pki_types::CertificateDer;
use stentor_proto::{frame::ClientFrame, v1};
use tokio::task::JoinHandle;
use tower::ServiceExt;
use web_transport_proto::{ConnectRequest, ConnectResponse, Setting, Settings};

use super::{opening::*, *};
use crate::{
    pki::Pki,
    quic::{self, QuicLimits, QuicListener},
    tls::{self, ALPN_HTTP3, ClientTls, PublicFiles, SERVER_NAME},
    websocket::PATH,
};

const ANY: SocketAddr = SocketAddr::new(std::net::IpAddr::V4(Ipv4Addr::LOCALHOST), 0);
const PATIENCE: Duration = Duration::from_secs(20);

pub(super) const OWN: &str = "https://chat.example:7443";
/// A control stream whose settings allow datagrams.
pub(super) const SETTINGS: &[u8] = &[0, 4, 2, 0x33, 1];
/// The header of a stream of the first session.
pub(super) const STREAM: &[u8] = &[0x40, 0x41, 0];

pub(super) fn request(path: &str, origin: &str) -> Vec<u8> {
    let request = ConnectRequest::new(reqwest::Url::parse(&format!("{OWN}{path}")).unwrap());
    let mut bytes = Vec::new();
    request.with_header(header::ORIGIN, origin.parse().unwrap()).encode(&mut bytes).unwrap();
    bytes
}

fn keys() -> (Credentials, ClientTls) {
    let dir = tempfile::tempdir().unwrap();
    let files = Pki::create(dir.path()).unwrap().issue("gateway-1", dir.path()).unwrap();
    (Credentials::load(&files).unwrap(), ClientTls::public(&files.ca).unwrap())
}

fn pinned(keys: &Credentials) -> CertificateDer<'static> {
    keys.pinned.shown(Host::real().wall_ms() / 1_000).unwrap().cert[0].clone()
}

/// Answers the first frame with its message, and ends.
async fn serve(listener: QuicListener, within: Duration) -> Result<(), NotOpened> {
    let mut browser = Browser::of(&listener.accept().await.unwrap().connect().await.unwrap()).unwrap();
    let (mut writer, mut reader) = browser.open(&Origins::default(), within).await?;
    if let Ok(Some((_, message))) = reader.next().await {
        writer.write(&mut [message]).await.unwrap();
    }
    writer.finish().await;
    browser.close("done").await;
    Ok(())
}

struct Page {
    connection: quinn::Connection,
    server: JoinHandle<Result<(), NotOpened>>,
    open: Vec<SendStream>,
}

impl Page {
    async fn new(within: Duration) -> Self {
        let (keys, _) = keys();
        Self::trusting(pinned(&keys), &keys, within).await
    }

    async fn trusting(trusted: CertificateDer<'static>, keys: &Credentials, within: Duration) -> Self {
        let listener = QuicListener::bind(ANY, &keys.quic_server().unwrap(), QuicLimits::default()).unwrap();
        let (addr, server) = (listener.local_addr(), tokio::spawn(serve(listener, within)));
        let mut roots = RootCertStore::empty();
        roots.add(trusted).unwrap();
        let mut tls = ClientConfig::builder_with_provider(crate::tls::provider())
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_root_certificates(roots)
            .with_no_client_auth();
        tls.alpn_protocols = vec![ALPN_HTTP3.to_vec()];
        let config = quinn::ClientConfig::new(Arc::new(QuicClientConfig::try_from(tls).unwrap()));
        let connecting = quinn::Endpoint::client(ANY).unwrap().connect_with(config, addr, SERVER_NAME).unwrap();
        Self { connection: connecting.await.unwrap(), server, open: Vec::new() }
    }

    /// On a new stream of its own direction. The gateway may stop reading at any time.
    async fn tell(&mut self, bytes: &[u8]) {
        let mut send = self.connection.open_uni().await.unwrap();
        let _ = send.write_all(bytes).await;
        self.open.push(send);
    }

    /// On a new stream of both directions.
    async fn ask(&mut self, bytes: &[u8]) -> RecvStream {
        let (mut send, receive) = self.connection.open_bi().await.unwrap();
        let _ = send.write_all(bytes).await;
        self.open.push(send);
        receive
    }

    async fn begin_session(&mut self) -> RecvStream {
        self.tell(SETTINGS).await;
        let mut answer = self.ask(&request(PATH, OWN)).await;
        assert_eq!(ConnectResponse::read(&mut answer).await.unwrap().status, StatusCode::OK);
        answer
    }

    /// What the gateway made of it, and the code with which it closed.
    async fn end(self) -> (Result<(), NotOpened>, u32) {
        let code = match timeout(PATIENCE, self.connection.closed()).await.unwrap() {
            ConnectionError::ApplicationClosed(close) => close.error_code.into_inner() as u32,
            _ => 0,
        };
        (self.server.await.unwrap(), code)
    }
}

#[tokio::test]
async fn a_page_gets_its_last_frames_before_the_session_ends() {
    let mut page = Page::new(PATIENCE).await;
    let mut control = page.connection.accept_uni().await.unwrap();
    let settings = Settings::read(&mut control).await.unwrap();
    assert_eq!(settings.supports_webtransport(), 1);
    assert!(
        ![Setting::WT_MAX_SESSIONS, Setting::WT_ENABLED].iter().any(|later_draft| settings.contains_key(later_draft))
    );
    // Those of QPACK come first, and one says nothing.
    page.tell(&[]).await;
    page.tell(&[2]).await;
    let mut answer = page.begin_session().await;
    page.connection.send_datagram(Bytes::from_static(b"\0ignored")).unwrap();
    let frame = ClientFrame::from(v1::Hello { token: "t".repeat(40_000), ..Default::default() }).to_bytes();
    let mut stream = page.ask(&[STREAM, &frame].concat()).await;
    assert_eq!(stream.read_to_end(frame.len()).await.unwrap(), frame[5..]);
    assert!(page.connection.close_reason().is_none());
    assert!(answer.read_to_end(0).await.is_ok(), "the session ends before the connection");
    assert_eq!(page.end().await, (Ok(()), NO_ERROR));
}

#[tokio::test]
async fn the_connection_ends_with_its_session_or_with_too_many_capsules() {
    for (bytes, code) in [(0, NO_ERROR), (MAX_CAPSULE_BYTES + 1, EXCESSIVE_LOAD)] {
        let mut page = Page::new(PATIENCE).await;
        let _answer = page.begin_session().await;
        let _ = page.open.pop().unwrap().write_all(&vec![0; bytes]).await;
        assert_eq!(page.end().await.1, code);
    }
}

#[tokio::test]
async fn a_request_of_a_strange_page_or_for_something_else_is_refused() {
    for (request, status, why) in [
        (request(PATH, "https://evil.example"), 403, NotOpened::Origin),
        (request(PATH, "http://localhost:3000"), 403, NotOpened::Origin),
        (request("/stentor/2", OWN), 404, NotOpened::Path),
        // GET https /
        (vec![1, 5, 0, 0, 0xd1, 0xd7, 0xc1], 400, NotOpened::Request),
        // Headers of a megabyte, and frames that mean nothing without an end.
        (vec![1, 0x80, 0x10, 0, 0], 431, NotOpened::TooMuch),
        ([0x21, 0].repeat(10_000), 431, NotOpened::TooMuch),
    ] {
        let mut page = Page::new(PATIENCE).await;
        page.tell(SETTINGS).await;
        let answer = ConnectResponse::read(&mut page.ask(&request).await).await;
        assert_eq!(answer.unwrap().status, status, "{why}");
        assert_eq!(page.end().await.0, Err(why));
    }
}

#[tokio::test]
async fn bad_settings_end_the_connection() {
    for (settings, why, code) in [
        (&[0, 4, 0][..], NotOpened::Settings, SETTINGS_ERROR),
        (&[0, 4, 1, 0x33], NotOpened::Settings, SETTINGS_ERROR),
        (&[0, 0, 0], NotOpened::Settings, SETTINGS_ERROR),
        (&[0, 4, 0x80, 0x10, 0, 0], NotOpened::TooMuch, EXCESSIVE_LOAD),
    ] {
        let mut page = Page::new(PATIENCE).await;
        page.tell(settings).await;
        assert_eq!(page.end().await, (Err(why), code), "{settings:?}");
    }
}

#[tokio::test]
async fn a_stream_of_another_session_or_a_second_request_ends_the_connection() {
    for second in [vec![0x40, 0x41, 8], request(PATH, OWN)] {
        let mut page = Page::new(PATIENCE).await;
        let _streams = (page.begin_session().await, page.ask(&second).await);
        assert_eq!(page.end().await, (Err(NotOpened::Stream), PROTOCOL_ERROR));
    }
}

#[tokio::test]
async fn a_browser_that_falls_silent_is_given_up() {
    for steps in 0..3 {
        let mut page = Page::new(Duration::from_millis(200)).await;
        if steps > 0 {
            page.tell(SETTINGS).await;
        }
        let _answer = if steps > 1 { Some(page.ask(&request(PATH, OWN)).await) } else { None };
        assert_eq!(page.end().await, (Err(NotOpened::Silent), REQUEST_INCOMPLETE));
    }
}

#[tokio::test]
async fn a_device_is_no_browser() {
    let (keys, tls) = keys();
    let listener = QuicListener::bind(ANY, &keys.quic_server().unwrap(), QuicLimits::default()).unwrap();
    let server = async { listener.accept().await.unwrap().connect().await.unwrap() };
    let (server, device) = tokio::join!(server, quic::connect(listener.local_addr(), &tls));
    assert!(device.is_ok() && Browser::of(&server).is_none());
}

#[tokio::test]
async fn browsers_get_the_public_certificate_or_one_whose_hash_is_told() {
    let hashes = async |keys: &Credentials| {
        let request = Request::get(HASHES_PATH).body(Body::empty()).unwrap();
        let answer = beside(Routes::default(), keys, Host::real()).oneshot(request).await.unwrap();
        assert_eq!(answer.headers()["cache-control"], "no-store");
        let body = answer.into_body().collect().await.unwrap().to_bytes();
        serde_json::from_slice::<serde_json::Value>(&body).unwrap()["certificateHashes"].as_array().unwrap().clone()
    };
    let (keys, _) = keys();
    let told = hashes(&keys).await;
    assert!(told.contains(&BASE64_STANDARD.encode(ring::digest::digest(&ring::digest::SHA256, &pinned(&keys))).into()));

    let dir = tempfile::tempdir().unwrap();
    let public = Pki::create_named("public", dir.path()).unwrap().issue("chat.example", dir.path()).unwrap();
    let keys = keys.with_public(Some(&PublicFiles { cert: public.cert, key: public.key })).unwrap();
    assert!(hashes(&keys).await.is_empty());
    Page::trusting(tls::certificates(&public.ca).unwrap().remove(0), &keys, PATIENCE).await.begin_session().await;
}
