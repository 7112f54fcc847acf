//! The address rules, which need no connection, and requests to a server on loopback.

use std::net::Ipv4Addr;

use axum::{Router, http::StatusCode, routing::post};

use super::*;

fn allowing(entries: &[&str]) -> OutboundConfig {
    let allow = entries.iter().map(|entry| Allowed::try_from(entry.to_string()).unwrap()).collect();
    OutboundConfig { allow, ..OutboundConfig::default() }
}

#[test]
fn private_literals_are_denied_in_every_spelling() {
    let outbound = Outbound::new(&OutboundConfig::default(), false);
    let private = "127.0.0.1 127.1 2130706433 0x7f.1 0177.0.0.1 0.0.0.0 10.0.0.1 172.31.0.1 192.168.0.1 169.254.0.1 \
        100.64.0.1 224.0.0.1 255.255.255.255 a@127.0.0.1 [::] [::1] [::ffff:10.0.0.1] [::10.0.0.1] [fd00::1] [fe80::1] \
        [64:ff9b::a00:1] [2002:a00:1::] [2001::1]";
    for host in private.split(' ') {
        assert_eq!(outbound.parse(&format!("https://{host}/")), Err(OutboundError::Denied), "{host}");
    }
    for host in ["93.184.215.14", "172.32.0.1", "[2606:2800::1]", "[64:ff9b::5db8:d70e]"] {
        assert!(outbound.parse(&format!("https://{host}/")).is_ok(), "{host}");
        assert_eq!(outbound.parse(&format!("http://{host}/")), Err(OutboundError::Denied), "{host}");
    }
    for url in ["", "hooks.example", "ftp://hooks.example", &format!("https://hooks.example/{}", "x".repeat(2048))] {
        assert_eq!(outbound.parse(url), Err(OutboundError::BadUrl), "{url}");
    }
}

#[test]
fn what_admins_may_name_stays_closed_to_users() {
    let outbound = Outbound::new(&allowing(&["10.1.0.0/16"]), false);
    assert!(outbound.parse("http://10.1.2.3/").is_ok());
    assert_eq!(outbound.parse("https://10.2.0.1/"), Err(OutboundError::Denied));
    assert_eq!(outbound.for_users().parse("https://10.1.2.3/"), Err(OutboundError::Denied));
    for bad in ["", "10.0.0.0/33", "10.0.0.256", "hooks.example:80", "*"] {
        assert!(Allowed::try_from(bad.to_owned()).is_err(), "{bad}");
    }
}

#[tokio::test]
async fn a_name_is_checked_by_its_addresses_and_responses_are_bounded() {
    let listener = tokio::net::TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
    let port = listener.local_addr().unwrap().port();
    let router = Router::new()
        .route("/echo", post(|body: Bytes| async { (StatusCode::TOO_MANY_REQUESTS, [("retry-after", "7")], body) }))
        .route("/moved", post(|| async { (StatusCode::TEMPORARY_REDIRECT, [("location", "/echo")]) }))
        .route("/silent", post(std::future::pending::<()>));
    tokio::spawn(async { axum::serve(listener, router).await });
    let request = |path: &str| Request::post(format!("http://localhost:{port}/{path}"), Vec::new(), "hello");

    let closed = Outbound::new(&OutboundConfig::default(), false);
    assert_eq!(closed.send(request("echo")).await.unwrap_err(), OutboundError::Denied);
    let refusal = closed.check("url", &format!("https://localhost:{port}/")).await.unwrap_err();
    assert_eq!(refusal.reason, "ADDRESS_DENIED");

    let development = Outbound::new(&OutboundConfig::default(), true);
    for open in [Outbound::new(&allowing(&["LocalHost"]), false), development.for_users()] {
        let echo = open.send(request("echo")).await.unwrap();
        assert_eq!((echo.status, &echo.body[..], echo.is_truncated), (429, &b"hello"[..], false));
        assert_eq!(echo.retry_after(0), Some(Duration::from_secs(7)));
    }
    let cut = development.send(Request { max_response_bytes: 2, ..request("echo") }).await.unwrap();
    assert_eq!((&cut.body[..], cut.is_truncated), (&b"he"[..], true));
    assert_eq!(development.send(request("moved")).await.unwrap().status, 307);
    let silent = Request { timeout: Duration::from_millis(50), ..request("silent") };
    assert_eq!(development.send(silent).await.unwrap_err(), OutboundError::Timeout);
}
