//! Tests of valid and invalid Connect requests against gRPC's health service.

use std::{net::Ipv4Addr, path::Path};

use axum::http::HeaderName;
use flate2::{Compression, write::GzEncoder};
use http_body_util::BodyExt;
use rustls_pki_types::ServerName;
use serde_json::{Value, json};
use stentor_proto::Message;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio_rustls::TlsConnector;
use tonic_health::{
    ServingStatus,
    pb::{FILE_DESCRIPTOR_SET, HealthCheckRequest, HealthCheckResponse},
    server::{HealthReporter, health_reporter},
};

use super::*;
use crate::{
    bind, grpc,
    http::request_body::MAX_REQUEST_BYTES,
    memory::MemoryBudget,
    pki::Pki,
    tls::{ClientTls, ServerTls},
};

const CHECK: &str = "/grpc.health.v1.Health/Check";
const WATCH: &str = "/grpc.health.v1.Health/Watch";
const JSON: &[(&str, &str)] = &[("content-type", "application/json")];

/// Admits every call without the header `refuse`, for one user.
impl Gate for MemoryBudget {
    fn admit<'a>(&'a self, head: &'a mut Parts) -> futures_util::future::BoxFuture<'a, Result<Admitted, Status>> {
        Box::pin(async move {
            if head.headers.contains_key("refuse") {
                return Err(because(Reason::Unauthenticated.refusal()));
            }
            Ok(Admitted { memory: self.account(0, 0), kind: CallKind::Read, max_list_items: 10, anonymous: None })
        })
    }

    fn charge_invalid(&self, _: &http::Extensions) {}

    fn run(&self, _: &http::Extensions, job: Job) -> futures_util::future::BoxFuture<'_, Result<(), Refusal>> {
        job();
        Box::pin(async { Ok(()) })
    }
}

fn health() -> (HealthReporter, Routes) {
    health_within(MemoryBudget::new(1 << 27))
}

fn health_within(budget: MemoryBudget) -> (HealthReporter, Routes) {
    let (reporter, health) = health_reporter();
    let descriptors = Descriptors::decode(&[FILE_DESCRIPTOR_SET]).unwrap();
    (reporter, in_front_of(Routes::new(health), descriptors, &[("/health", CHECK)], Arc::new(budget)))
}

fn post(path: &str, headers: &[(&str, &str)], body: impl Into<Body>) -> Request<Body> {
    let mut request = Request::new(body.into());
    (*request.method_mut(), *request.uri_mut()) = (Verb::POST, path.parse().unwrap());
    for (name, value) in headers {
        request.headers_mut().insert(name.parse::<HeaderName>().unwrap(), value.parse().unwrap());
    }
    request
}

async fn ask(routes: &Routes, request: Request<Body>) -> (StatusCode, HeaderMap, Bytes) {
    let response = routes.clone().oneshot(request).await.unwrap();
    let (parts, body) = response.into_parts();
    (parts.status, parts.headers, body.collect().await.unwrap().to_bytes())
}

/// The HTTP status of a refusal, its code and its reason.
async fn refused(routes: &Routes, request: Request<Body>) -> (u16, String, String) {
    let (status, _, body) = ask(routes, request).await;
    let body: Value = serde_json::from_slice(&body).unwrap();
    assert_eq!(body["details"][0]["type"], "google.rpc.ErrorInfo", "{body}");
    let text = |value: &Value| value.as_str().unwrap().to_owned();
    (status.as_u16(), text(&body["code"]), text(&body["details"][0]["debug"]["reason"]))
}

#[tokio::test]
async fn some_calls_are_pages_too() {
    let (_reporter, routes) = health();
    let page = |path: &str| {
        let mut request = post(path, &[], "");
        *request.method_mut() = Verb::GET;
        request
    };
    let (status, _, body) = ask(&routes, page("/health?service=")).await;
    assert_eq!((status, &body[..]), (StatusCode::OK, &br#"{"status":"SERVING"}"#[..]));
    assert_eq!(refused(&routes, page("/health?what=1")).await.2, "MALFORMED");
}

#[tokio::test]
async fn a_call_is_answered_in_the_form_in_which_it_was_asked() {
    let (_reporter, routes) = health();
    let (status, headers, body) = ask(&routes, post(CHECK, JSON, "{}")).await;
    assert_eq!((status, &headers["content-type"]), (StatusCode::OK, &HeaderValue::from_static("application/json")));
    assert_eq!(body, r#"{"status":"SERVING"}"#);
    let asked = HealthCheckRequest::default().encode_to_vec();
    let (status, _, body) = ask(&routes, post(CHECK, &[("content-type", "application/proto")], asked)).await;
    assert_eq!(status, StatusCode::OK);
    assert_eq!(HealthCheckResponse::decode(body).unwrap().status, ServingStatus::Serving as i32);
}

#[tokio::test]
async fn a_stream_comes_as_lines_or_in_envelopes() {
    let (reporter, routes) = health();
    let lines = routes.clone().oneshot(post(WATCH, JSON, "{}")).await.unwrap();
    assert_eq!(lines.headers()["content-type"], JSON_LINES);
    let mut lines = lines.into_body();
    let mut next = async || lines.frame().await.unwrap().unwrap().into_data().unwrap();
    assert_eq!(next().await, "{\"status\":\"SERVING\"}\n");
    reporter.set_service_status("", ServingStatus::NotServing).await;
    assert_eq!(next().await, "{\"status\":\"NOT_SERVING\"}\n", "as it happens");

    let asked = envelope(0, br#"{"service":""}"#);
    let headers = [("content-type", "application/connect+json"), ("connect-timeout-ms", "50")];
    let (status, _, body) = ask(&routes, post(WATCH, &headers, asked)).await;
    assert_eq!(status, StatusCode::OK);
    let first = envelope(0, br#"{"status":"NOT_SERVING"}"#);
    let end = body.strip_prefix(&first[..]).expect("the first message in its envelope");
    assert_eq!(end[0], END);
    let end: Value = serde_json::from_slice(&end[5..]).unwrap();
    assert_eq!(end["error"]["code"], "deadline_exceeded", "{end}");
}

#[tokio::test]
async fn what_is_not_understood_is_refused_by_name() {
    let (_reporter, routes) = health();
    let owned = |(status, code, reason): (u16, &str, &str)| (status, code.to_owned(), reason.to_owned());
    let malformed = owned((400, "invalid_argument", "MALFORMED"));
    for body in ["", "{", "[]", r#"{"servise":"x"}"#, r#"{"service":1}"#, "{} {}"] {
        assert_eq!(refused(&routes, post(CHECK, JSON, body)).await, malformed, "{body}");
    }
    let (_, _, named) = ask(&routes, post(CHECK, JSON, r#"{"servise":"x"}"#)).await;
    assert!(String::from_utf8_lossy(&named).contains("servise"), "{named:?}");
    for (path, headers, expected) in [
        ("/grpc.health.v1.Health/Chekc", JSON, (404, "unimplemented", "NOT_BUILT")),
        (CHECK, &[], (415, "invalid_argument", "MALFORMED")),
        (CHECK, &[("content-type", "text/plain")], (415, "invalid_argument", "MALFORMED")),
        (CHECK, &[("content-type", "application/connect+json")], (415, "invalid_argument", "MALFORMED")),
        (WATCH, &[("content-type", "application/proto")], (415, "invalid_argument", "MALFORMED")),
        (CHECK, &[JSON[0], ("content-encoding", "br")], (501, "unimplemented", "NOT_BUILT")),
        (CHECK, &[JSON[0], ("connect-protocol-version", "2")], (400, "invalid_argument", "MALFORMED")),
        (CHECK, &[JSON[0], ("connect-timeout-ms", "soon")], (400, "invalid_argument", "MALFORMED")),
    ] {
        assert_eq!(refused(&routes, post(path, headers, "{}")).await, owned(expected), "{path} {headers:?}");
    }
    let (status, _, unknown) = ask(&routes, post(CHECK, JSON, r#"{"service":"nobody"}"#)).await;
    let unknown: Value = serde_json::from_slice(&unknown).unwrap();
    assert_eq!(
        (status.as_u16(), &unknown["code"]),
        (404, &json!("not_found")),
        "the service's own refusals come through"
    );
    let mut get = post(CHECK, JSON, "");
    *get.method_mut() = Verb::GET;
    let (status, headers, _) = ask(&routes, get).await;
    assert_eq!((status, &headers["allow"]), (StatusCode::METHOD_NOT_ALLOWED, &HeaderValue::from_static("POST")));
    let large = vec![b' '; MAX_REQUEST_BYTES + 1];
    assert_eq!(refused(&routes, post(CHECK, JSON, large)).await, owned((429, "resource_exhausted", "BODY_TOO_LARGE")));
}

fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
    std::io::Write::write_all(&mut encoder, bytes).unwrap();
    encoder.finish().unwrap()
}

#[tokio::test]
async fn compressed_requests_are_served_in_every_form_and_bounded() {
    let (_reporter, routes) = health();
    let unary = [JSON[0], ("content-encoding", "gzip")];
    assert_eq!(ask(&routes, post(CHECK, &unary, gzip(b"{}"))).await.2, r#"{"status":"SERVING"}"#);
    assert_eq!(refused(&routes, post(CHECK, &unary, "{}")).await.2, "MALFORMED");
    let bomb = gzip(&vec![b' '; MAX_REQUEST_BYTES + 1]);
    assert_eq!(refused(&routes, post(CHECK, &unary, bomb.clone())).await.2, "BODY_TOO_LARGE");

    let stream = [("content-type", "application/connect+json"), ("connect-content-encoding", "gzip")];
    let response = routes.clone().oneshot(post(WATCH, &stream, envelope(1, &gzip(b"{}")))).await.unwrap();
    let first = response.into_body().frame().await.unwrap().unwrap().into_data().unwrap();
    assert_eq!(first, envelope(0, br#"{"status":"SERVING"}"#));

    let grpc = [("content-type", "application/grpc"), ("grpc-encoding", "gzip")];
    let call = async |message: &[u8]| ask(&routes, post(CHECK, &grpc, envelope(1, message))).await;
    assert_eq!(call(&gzip(b"")).await.2, envelope(0, &[8, ServingStatus::Serving as u8]));
    assert_eq!(call(&gzip(b"\x0a\x01x")).await.1["grpc-status"], "5", "the service `x` is not found");
    assert_eq!(call(&bomb).await.1["grpc-status"], "8");
    let several = envelope(1, &gzip(b"")).repeat(2);
    assert_eq!(ask(&routes, post(CHECK, &grpc, several)).await.1["grpc-status"], "3", "a unary call has one message");
}

#[tokio::test(start_paused = true)]
async fn a_quiet_stream_of_lines_gets_spaces_and_stays_json() {
    let (reporter, routes) = health();
    let mut lines = routes.clone().oneshot(post(WATCH, JSON, "{}")).await.unwrap().into_body();
    let mut next = async || lines.frame().await.unwrap().unwrap().into_data().unwrap();
    let (_, began) = (next().await, Instant::now());
    let quiet = [next().await, next().await].concat();
    assert_eq!(began.elapsed(), 2 * KEEP_ALIVE);
    reporter.set_service_status("", ServingStatus::NotServing).await;
    let line: Value = serde_json::from_slice(&[&quiet[..], &next().await[..]].concat()).unwrap();
    assert_eq!(line, json!({"status": "NOT_SERVING"}));
}

#[tokio::test(start_paused = true)]
async fn a_grpc_request_that_never_arrives_is_refused() {
    let (_reporter, routes) = health();
    let body = Body::from_stream(stream::pending::<Result<Bytes, Infallible>>());
    let (_, headers, _) = ask(&routes, post(CHECK, &[("content-type", "application/grpc")], body)).await;
    assert_eq!(headers["grpc-status"], "14");
}

const GRPC: (&str, &str) = ("content-type", "application/grpc");

/// A body that never ends.
fn unfinished(first: impl Into<Bytes>) -> Body {
    use futures_util::StreamExt;
    Body::from_stream(stream::iter([Ok::<_, Infallible>(first.into())]).chain(stream::pending()))
}

fn reason_in(headers: &HeaderMap) -> String {
    status::to_refusal(&Status::from_header_map(headers).unwrap()).expect("an ErrorInfo").reason
}

#[tokio::test(start_paused = true)]
async fn the_token_and_the_declared_size_are_refused_without_waiting_for_the_body() {
    let (_reporter, routes) = health();
    for (header, reason) in [(("refuse", ""), "UNAUTHENTICATED"), (("content-length", "5000000"), "BODY_TOO_LARGE")] {
        assert_eq!(refused(&routes, post(CHECK, &[JSON[0], header], unfinished("{"))).await.2, reason);
        assert_eq!(reason_in(&ask(&routes, post(CHECK, &[GRPC, header], unfinished(""))).await.1), reason);
    }
    let (_, headers, _) = ask(&routes, post(CHECK, &[GRPC], unfinished(vec![0, 1, 0, 0, 0]))).await;
    assert!(reason_in(&headers) == "BODY_TOO_LARGE" && headers[status::RETRY_PUSHBACK] == "-1", "{headers:?}");
}

#[tokio::test(start_paused = true)]
async fn unfinished_requests_hold_a_share_of_memory_until_they_end() {
    let budget = MemoryBudget::new(1_000_000);
    let (_reporter, routes) = health_within(budget.clone());
    let begin = || Box::pin(ask(&routes, post(CHECK, JSON, unfinished(vec![b' '; 100_000]))));
    let mut first = begin();
    assert!(futures_util::poll!(&mut first).is_pending() && budget.usage().used >= 100_000);
    let (status, headers, _) = begin().await;
    assert!(status == StatusCode::TOO_MANY_REQUESTS && headers["retry-after"] == "1");
    drop(first);
    assert_eq!(budget.usage().used, 0);
}

#[test]
fn the_response_of_a_read_is_charged_until_it_is_written() {
    let call = OpenCall { memory: MemoryBudget::new(40_000).account(0, 0), kind: CallKind::Read, write: None };
    let respond = || call.charge(vec![0; 10_000].into());
    let unwritten = respond().unwrap().slice(9_000..);
    assert!(respond().is_err());
    drop(unwritten);
    assert!(respond().is_ok());
}

#[tokio::test]
async fn the_refusals_of_libraries_have_a_reason() {
    let (_reporter, routes) = health();
    for (path, encoding, body, reason) in [
        ("/no.Service/Method", "identity", envelope(0, b""), "NOT_BUILT"),
        (CHECK, "zstd", envelope(1, b""), "NOT_BUILT"),
        (CHECK, "identity", envelope(0, b"\xff"), "MALFORMED"),
        (CHECK, "identity", envelope(7, b""), "MALFORMED"),
        (CHECK, "identity", Bytes::new(), "MALFORMED"),
    ] {
        let (_, headers, _) = ask(&routes, post(path, &[GRPC, ("grpc-encoding", encoding)], body)).await;
        assert_eq!(reason_in(&headers), reason, "{headers:?}");
    }
}

async fn http1(addr: std::net::SocketAddr, dir: &Path, request: &str) -> String {
    let tls = ClientTls::public(&dir.join("ca.pem")).unwrap();
    let mut config = rustls::ClientConfig::clone(&tls.grpc());
    config.alpn_protocols = vec![b"http/1.1".to_vec()];
    let stream = tokio::net::TcpStream::connect(addr).await.unwrap();
    let name = ServerName::try_from("localhost").unwrap();
    let mut stream = TlsConnector::from(Arc::new(config)).connect(name, stream).await.unwrap();
    stream.write_all(request.as_bytes()).await.unwrap();
    let mut answer = String::new();
    // Some close without a word of TLS.
    let _ = stream.read_to_string(&mut answer).await;
    answer
}

#[tokio::test]
async fn one_port_speaks_http1_and_grpc() {
    let dir = tempfile::tempdir().unwrap();
    let files = Pki::create(dir.path()).unwrap().issue("broker-1", dir.path()).unwrap();
    let listener = bind::tcp((Ipv4Addr::LOCALHOST, 0).into()).unwrap();
    let addr = listener.local_addr().unwrap();
    let (_reporter, routes) = health();
    let server = tokio::spawn(grpc::serve(listener, &ServerTls::api(&files).unwrap(), routes, std::future::pending()));
    let body = "Content-Type: application/json\r\nContent-Length: 2\r\nConnection: close\r\n\r\n{}";
    let answer = http1(addr, dir.path(), &format!("POST {CHECK} HTTP/1.1\r\nHost: localhost\r\n{body}")).await;
    assert!(
        answer.starts_with("HTTP/1.1 200 OK\r\n") && answer.contains(&json!({"status": "SERVING"}).to_string()),
        "{answer}"
    );
    let channel = grpc::channel(addr, &ClientTls::public(&files.ca).unwrap()).unwrap();
    let mut client = tonic_health::pb::health_client::HealthClient::new(channel);
    assert!(client.check(HealthCheckRequest::default()).await.is_ok());
    server.abort();
}
