//! Tests the web assets and origin checks of a development gateway without TLS.

use tokio::{
    io::{AsyncBufReadExt, AsyncWriteExt, BufReader},
    net::TcpStream,
};

use crate::support::{Cluster, assets};

const UPGRADE: &str = "connection: upgrade\r\nupgrade: websocket\r\nsec-websocket-version: 13\r\n\
    sec-websocket-key: AAAAAAAAAAAAAAAAAAAAAA==\r\n";

/// The head of the answer, from its status on.
async fn ask(cluster: &Cluster, request: &str, headers: &str) -> String {
    let mut stream = BufReader::new(TcpStream::connect(cluster.quic).await.unwrap());
    stream
        .write_all(format!("{request} HTTP/1.1\r\nhost: {}\r\n{headers}\r\n", cluster.quic).as_bytes())
        .await
        .unwrap();
    let mut head = String::new();
    while stream.read_line(&mut head).await.unwrap() > 2 {}
    head.trim_start_matches("HTTP/1.1 ").to_owned()
}

#[tokio::test]
async fn every_built_file_is_served_under_the_policy() {
    let cluster = Cluster::start().await;
    for path in assets().iter().map(|file| file.path) {
        let head = ask(&cluster, &format!("GET {path}"), "").await;
        assert!(head.starts_with("200") && head.contains("policy: default-src 'none';"), "{path}: {head}");
        assert!(!head.contains("octet-stream"), "{path}");
    }
    assert!(ask(&cluster, "GET /", "").await.contains("location: chat/"));
    assert!(ask(&cluster, "GET /chat/../../Cargo.toml", "").await.starts_with("404"));
    assert!(ask(&cluster, "GET /stentor.js", "origin: https://any.example\r\n").await.contains("allow-origin: *"));
}

#[tokio::test]
async fn pages_of_this_machine_call_and_connect_and_others_do_not() {
    let cluster = Cluster::start().await;
    for (origin, may) in [("http://localhost:3000", true), ("https://evil.example", false)] {
        let from = format!("origin: {origin}\r\n");
        for request in ["GET /webtransport", "GET /gateways", "OPTIONS /stentor.v1.Messages/Send"] {
            let head = ask(&cluster, request, &from).await;
            assert_eq!(head.contains(&format!("access-control-allow-origin: {origin}")), may, "{request}: {head}");
        }
        let head = ask(&cluster, "GET /stentor/1", &(from + UPGRADE)).await;
        assert!(head.starts_with(if may { "101" } else { "403" }), "{head}");
    }
}

#[tokio::test]
async fn a_page_that_is_turned_off_is_not_found() {
    for chat in [true, false] {
        let cluster = Cluster::configured(|it| (it.pages.chat, it.pages.console) = (chat, !chat)).await;
        for (path, is_on) in [("/chat/", chat), ("/console/", !chat), ("/stentor.js", true)] {
            let head = ask(&cluster, &format!("GET {path}"), "").await;
            assert!(head.starts_with(if is_on { "200" } else { "404" }), "{path}: {head}");
        }
    }
}

#[tokio::test]
async fn pages_may_call_the_identity_provider_but_its_pages_may_not_call_the_gateway() {
    let oidc = stentor_gateway::oidc::Oidc {
        issuer: "https://login.example/realms/team".into(),
        client_id: "chat".into(),
        ..Default::default()
    };
    let cluster = Cluster::configured(|it| it.pages.oidc = Some(oidc.clone())).await;
    assert!(ask(&cluster, "GET /chat/", "").await.contains(" https://login.example"));
    assert!(ask(&cluster, "GET /sign-in.json", "").await.contains("application/json"));
    assert!(ask(&cluster, "GET /signed-out", "").await.contains("clear-site-data: \"cache\""));
    assert!(!ask(&cluster, "GET /gateways", "origin: https://login.example\r\n").await.contains("allow-origin"));
}

#[tokio::test]
async fn production_serves_nothing_without_tls() {
    let cluster = Cluster::configured(|config| config.development = false).await;
    for (request, headers) in [("GET /chat/", ""), ("GET /gateways", ""), ("GET /stentor/1", UPGRADE)] {
        assert!(ask(&cluster, request, headers).await.starts_with("403"), "{request}");
    }
}
