//! Tests of `[calls]`, of credentials and tokens, and of the LiveKit client against a local stand-in.

use std::{fs, net::Ipv4Addr, path::Path};

use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use serde_json::{Value, json};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpListener,
};

use super::*;

const SECRET: &str = "0123456789abcdef0123456789abcdef";
const NOW_MS: u64 = 1_700_000_000_999;

fn config(text: &str) -> CallsConfig {
    toml::from_str(text).unwrap()
}

fn with_livekit(dir: &Path, url: &str) -> CallsConfig {
    fs::write(dir.join("livekit"), format!("{SECRET}\n")).unwrap();
    config(&format!("livekit_url = '{url}'\nlivekit_key = 'key'\nlivekit_secret_file = 'livekit'")).in_folder(dir)
}

/// The claims of a token whose signature is right.
fn claims(token: &str) -> Value {
    let (signed, signature) = token.rsplit_once('.').unwrap();
    let key = hmac::Key::new(hmac::HMAC_SHA256, SECRET.as_bytes());
    hmac::verify(&key, signed.as_bytes(), &BASE64_URL_SAFE_NO_PAD.decode(signature).unwrap()).unwrap();
    serde_json::from_slice(&BASE64_URL_SAFE_NO_PAD.decode(signed.split_once('.').unwrap().1).unwrap()).unwrap()
}

#[test]
fn by_default_no_server_is_named() {
    let servers = config("").open(&Default::default()).unwrap();
    assert!(servers.ice_servers("ann", NOW_MS).is_empty() && servers.livekit().is_none() && !servers.has_turn());
    assert!(config("").page_origins().is_empty());
}

#[test]
fn turn_credentials_expire_and_ignore_the_line_end_of_the_secret() {
    let dir = tempfile::tempdir().unwrap();
    fs::write(dir.path().join("turn"), "north\r\n").unwrap();
    let calls = config("stun_urls = ['stun:a.test']\nturn_urls = ['turn:a.test']\nturn_secret_file = 'turn'");
    let servers = calls.in_folder(dir.path()).open(&Default::default()).unwrap().ice_servers("ann", NOW_MS);
    let stun = IceServer { urls: vec!["stun:a.test".into()], ..IceServer::default() };
    // The credential is from Python's `hmac`.
    let (username, credential) = ("1700086400:ann".into(), "7FWQB06tq8mR4TsnapfLHms2f5Y=".into());
    assert_eq!(servers, [stun, IceServer { urls: vec!["turn:a.test".into()], username, credential }]);
}

#[test]
fn only_urls_that_browsers_take_are_valid() {
    let parts = |text| IceUrl::parse(text).map(|url| (url.is_turn, url.is_tls, url.is_tcp, url.host, url.port));
    assert_eq!(parts("stun:a.test"), Some((false, false, false, "a.test".into(), 3478)));
    assert_eq!(parts("turns:a.test"), Some((true, true, true, "a.test".into(), 5349)));
    assert_eq!(parts("turn:[::1]:80?transport=tcp"), Some((true, false, true, "::1".into(), 80)));
    for text in [
        "a.test:3478",
        "turn:",
        "turn://a.test",
        "turn:ann@a.test",
        "turn:a.test:",
        "turn:a.test:0",
        "turn:a.test:+1",
        "turn:a.test:65536",
        "turn:a.test ",
        "turn:::1",
        "turn:[::1]80",
        "turn:a.test?transport=sctp",
        "stun:a.test?transport=udp",
    ] {
        assert_eq!(IceUrl::parse(text), None, "{text}");
    }
}

#[test]
fn an_incomplete_section_or_an_unusable_secret_names_its_key() {
    let dir = tempfile::tempdir().unwrap();
    fs::write(dir.path().join("short"), "hunter2").unwrap();
    fs::write(dir.path().join("empty"), "\n").unwrap();
    fs::write(dir.path().join("long"), "x".repeat(1025)).unwrap();
    let turn = |file: &str| format!("turn_urls = ['turn:a.test']\nturn_secret_file = '{file}'");
    let livekit = |url: &str| format!("livekit_url = '{url}'\nlivekit_key = 'k'\nlivekit_secret_file = 'short'");
    for (text, expected) in [
        ("stun_urls = ['turn:a.test']".to_owned(), "`stun_urls`: "),
        (format!("stun_urls = [{}]", "'stun:a.test',".repeat(17)), "the limit is 16"),
        ("turn_urls = ['turn:a.test']".to_owned(), "need each other"),
        ("relay_only = true".to_owned(), "`relay_only` needs"),
        ("livekit_url = 'wss://a.test'".to_owned(), "need each other"),
        ("livekit_api_url = 'https://a.test'".to_owned(), "`livekit_api_url` needs"),
        (livekit("https://a.test"), "`livekit_url` must be"),
        (livekit("wss://ann:hunter2@a.test"), "`livekit_url` must be"),
        (livekit("wss://a.test"), "32 to 1024 bytes"),
        (turn("missing"), "`turn_secret_file`: "),
        (turn("empty"), "1 to 1024 bytes"),
        (turn("long"), "1 to 1024 bytes"),
    ] {
        let error = config(&text).in_folder(dir.path()).open(&Default::default()).err().unwrap().to_string();
        assert!(error.contains(expected) && !error.contains("hunter2"), "{text}: {error}");
    }
}

#[test]
fn a_participants_token_joins_one_room_and_nothing_else() {
    let dir = tempfile::tempdir().unwrap();
    let calls = with_livekit(dir.path(), "wss://news.test:8443/media/");
    assert_eq!(calls.page_origins(), ["https://news.test:8443", "wss://news.test:8443"]);
    let access = calls.open(&Default::default()).unwrap().livekit().unwrap().access("room", "17", NOW_MS);
    assert_eq!(access.url, "wss://news.test:8443/media");
    let video =
        json!({ "roomJoin": true, "room": "room", "canPublish": true, "canSubscribe": true, "canPublishData": false });
    assert_eq!(claims(&access.token), json!({ "iss": "key", "sub": "17", "exp": 1_700_000_600, "video": video }));
}

/// Responds to one request, and returns it.
async fn respond(listener: &TcpListener, status: u16, body: &str) -> String {
    let (mut stream, _) = listener.accept().await.unwrap();
    let mut request = Vec::new();
    while !request.ends_with(b"}") {
        assert!(stream.read_buf(&mut request).await.unwrap() > 0);
    }
    let response = format!("HTTP/1.1 {status} X\r\nconnection: close\r\ncontent-length: {}\r\n\r\n{body}", body.len());
    stream.write_all(response.as_bytes()).await.unwrap();
    String::from_utf8(request).unwrap()
}

#[tokio::test]
async fn a_room_counts_as_deleted_only_if_livekit_says_so() {
    let (dir, listener) = (tempfile::tempdir().unwrap(), TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap());
    let url = format!("ws://{}/media/", listener.local_addr().unwrap());
    let servers = with_livekit(dir.path(), &url).open(&Default::default()).unwrap();
    let livekit = servers.livekit().unwrap();
    for (status, body, expected) in [
        (200, "{}", Ok(())),
        (404, r#"{"code":"not_found"}"#, Ok(())),
        (404, r#"{"code":"bad_route"}"#, Err(LiveKitError::Status(404))),
        (200, "<p>Welcome</p>", Err(LiveKitError::Status(200))),
        (401, "invalid token", Err(LiveKitError::Denied)),
        (503, "{}", Err(LiveKitError::Status(503))),
    ] {
        let (result, request) = tokio::join!(livekit.delete_room("room", NOW_MS), respond(&listener, status, body));
        assert_eq!(result, expected, "{status} {body}");
        assert!(request.starts_with("POST /media/twirp/livekit.RoomService/DeleteRoom "), "{request}");
        assert!(request.ends_with(r#"{"room":"room"}"#), "{request}");
        let token = request.lines().find_map(|line| line.strip_prefix("authorization: Bearer ")).unwrap();
        assert_eq!(claims(token)["video"], json!({ "roomCreate": true }));
    }
}
