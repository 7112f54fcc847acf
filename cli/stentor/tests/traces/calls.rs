//! Follows callers' requests through real processes: their trace context, their ids, and the log of failures.

use std::sync::mpsc::Receiver;

use http_body_util::BodyExt;
use opentelemetry_proto::tonic::common::v1::any_value::Value;
use serde_json::json;
use stentor_proto::v1::{self, messages_client::MessagesClient};
use stentor_testkit::eventually;
use tonic::{body::Body, codegen::http};
use tower::ServiceExt;

use super::Told;
use crate::support::{DEADLINE, processes::Processes, with_token};

const CALLER_SPAN: u64 = 7;
const ID: &str = "x-request-id";

fn traceparent(trace: u128) -> String {
    format!("00-{trace:032x}-{CALLER_SPAN:016x}-01")
}

/// Posts JSON, and returns the head of the response.
async fn post(
    cluster: &Processes,
    node: &str,
    path: &str,
    headers: &[(&str, &str)],
    body: &str,
) -> http::response::Parts {
    let request = http::Request::post(path).header("content-type", "application/json");
    let request = headers.iter().fold(request, |request, (name, value)| request.header(*name, *value));
    let response = cluster.channel(node).oneshot(request.body(Body::new(body.to_owned())).unwrap()).await.unwrap();
    let (head, body) = response.into_parts();
    body.collect().await.unwrap();
    head
}

struct Spans<'a>(&'a Receiver<Told>, Vec<Told>);

impl Spans<'_> {
    /// Waits for a chain of spans below the caller's, each given by the start of its node's name and the end of its own.
    /// Returns the last one.
    fn chain(&mut self, trace: u128, chain: &[(&str, &str)]) -> Told {
        loop {
            let of_trace: Vec<&Told> = self.1.iter().filter(|it| it.1.trace_id == trace.to_be_bytes()).collect();
            let (mut parents, mut found) = (vec![CALLER_SPAN.to_be_bytes().to_vec()], Vec::new());
            for &(node, name) in chain {
                found.clone_from(&of_trace);
                found.retain(|it| {
                    it.0.starts_with(node) && it.1.name.ends_with(name) && parents.contains(&it.1.parent_span_id)
                });
                parents = found.iter().map(|it| it.1.span_id.clone()).collect();
            }
            if let Some(last) = found.pop() {
                return last.clone();
            }
            let next = self.0.recv_timeout(DEADLINE).unwrap_or_else(|_| panic!("no {chain:?} in {of_trace:?}"));
            self.1.push(next);
        }
    }
}

fn attribute((_, span): &Told, key: &str) -> String {
    match span.attributes.iter().find(|it| it.key == key).and_then(|it| it.value.clone()?.value) {
        Some(Value::StringValue(text)) => text,
        other => panic!("{key} is {other:?}"),
    }
}

pub(super) async fn a_callers_trace_continues(cluster: &Processes, told: &Receiver<Told>, tea: &str) {
    let (ann, admin) = (cluster.token("ann", "service"), cluster.admin_token());
    let call = async |trace: u128, node: &str, method: &str, token: &str, body: serde_json::Value| {
        let (path, bearer, parent) = (format!("/stentor.v1.{method}"), format!("Bearer {token}"), traceparent(trace));
        let headers = [("authorization", bearer.as_str()), ("traceparent", parent.as_str())];
        post(cluster, node, &path, &headers, &body.to_string()).await
    };
    assert_eq!(call(1, "gateway-1", "Messages/History", "invalid", json!({})).await.status, 401);
    // One broker leads the shard, and the others forward.
    let nodes = [(10, "gateway-1"), (20, "broker-1"), (30, "broker-2"), (40, "broker-3")];
    for (trace, node) in nodes {
        let send = json!({ "conversation": tea, "text": "hi", "clientId": node });
        assert_eq!(call(trace, node, "Messages/Send", &ann, send).await.status, 200);
        assert_eq!(call(trace + 1, node, "Messages/History", &ann, json!({ "conversation": tea })).await.status, 200);
    }
    let status = call(2, "gateway-1", "Admin/Status", &admin, json!({})).await;
    call(3, "gateway-1", "Conversations/Show", &ann, json!({ "conversation": "nowhere" })).await;
    call(4, "gateway-1", "Feed/CreateGroup", &admin, json!({ "group": "all" })).await;
    let send = v1::Send { conversation: tea.into(), text: "hi".into(), client_id: "grpc".into(), ..Default::default() };
    let mut request = with_token(futures_util::stream::iter([send]), &ann);
    request.metadata_mut().insert("traceparent", traceparent(5).parse().unwrap());
    let mut stream = MessagesClient::new(cluster.channel("gateway-1")).send_stream(request).await.unwrap().into_inner();
    while stream.message().await.unwrap().is_some() {}

    let mut spans = Spans(told, Vec::new());
    for (trace, node) in nodes {
        for stage in ["bundle", "commit", "apply"] {
            spans.chain(trace, &[(node, "stentor.v1.Messages/Send"), ("broker", "propose"), ("broker", stage)]);
        }
        spans.chain(trace + 1, &[(node, "History"), ("broker", "read")]);
    }
    let passed_on = spans.chain(2, &[("gateway-1", "Status"), ("broker", "Status"), ("broker", "Shards")]);
    assert_eq!(status.headers[ID], attribute(&passed_on, "stentor.request_id"));
    assert_eq!(attribute(&spans.chain(3, &[("gateway-1", "Show")]), "stentor.reason"), "UNKNOWN_CONVERSATION");
    spans.chain(3, &[("gateway-1", "Show"), ("broker", "read")]);
    spans.chain(4, &[("gateway-1", "CreateGroup"), ("broker", "CommitGroup"), ("broker", "propose")]);
    spans.chain(5, &[("gateway-1", "SendStream"), ("broker", "propose"), ("broker", "commit")]);
    let (_, send) = spans.chain(10, &[("gateway-1", "Send")]);
    assert!(spans.1.iter().any(|(_, span)| span.links.iter().any(|link| link.span_id == send.span_id)));
    assert!(spans.1.iter().all(|(_, span)| span.trace_id != 1_u128.to_be_bytes()), "a span without a valid token");
}

fn log_line(cluster: &Processes, node: &str, id: &str) -> String {
    eventually(id, || cluster.log(node).lines().find(|line| line.contains(id)).map(str::to_owned))
}

#[tokio::test(flavor = "multi_thread")]
async fn responses_and_logs_share_a_request_id() {
    let cluster = Processes::with(&["--brokers", "1", "--gateways", "1", "--shards", "1", "--no-search"]);
    let (gateway, parent) = ("gateway-1", traceparent(0xabc));
    let [ann, admin] = [cluster.token("ann", "service"), cluster.admin_token()].map(|token| format!("Bearer {token}"));
    let headers = [("authorization", ann.as_str()), ("traceparent", parent.as_str()), (ID, "not valid")];
    let refused = post(&cluster, gateway, "/stentor.v1.Admin/Status", &headers, "{}").await;
    for node in [gateway, "broker-1"] {
        let line = log_line(&cluster, node, refused.headers[ID].to_str().unwrap());
        assert!(["request_failed", "Admin/Status", "ADMIN_ONLY", "0abc"].iter().all(|it| line.contains(*it)), "{line}");
    }
    let headers = [("authorization", admin.as_str()), (ID, "order-1")];
    let served = post(&cluster, gateway, "/stentor.v1.Admin/Revoke", &headers, r#"{"user":"eve"}"#).await;
    assert_eq!((served.status.as_u16(), served.headers[ID].to_str().unwrap()), (200, "order-1"));
    assert!(log_line(&cluster, "broker-1", "order-1").contains("audit"));

    let origin = "http://localhost:3000";
    let preflight = http::Request::options("/stentor.v1.Messages/Send").header("origin", origin);
    let preflight = cluster.channel(gateway).oneshot(preflight.body(Body::empty()).unwrap()).await.unwrap();
    let allowed = preflight.headers()["access-control-allow-headers"].to_str().unwrap();
    assert!(allowed.contains(ID) && allowed.contains("traceparent"), "{allowed}");
    let file = post(&cluster, gateway, "/files/secret", &[("origin", origin), (ID, "file-1")], "").await;
    assert!(file.headers["access-control-expose-headers"].to_str().unwrap().contains(ID));
    assert!(!log_line(&cluster, gateway, "file-1").contains("secret"));

    let (mut messages, began) = (MessagesClient::new(cluster.channel(gateway)), std::time::Instant::now());
    for _ in 0..200 {
        assert!(messages.history(v1::HistoryRequest::default()).await.unwrap_err().metadata().contains_key(ID));
    }
    let headers = [("authorization", ann.as_str()), (ID, "after-flood")];
    post(&cluster, gateway, "/stentor.v1.Conversations/Show", &headers, r#"{"conversation":"nowhere"}"#).await;
    assert!(log_line(&cluster, gateway, "after-flood").contains("UNKNOWN_CONVERSATION"));
    let lines = cluster.log(gateway).matches("Messages/History").count() as u64;
    assert!((90..=101 + began.elapsed().as_secs()).contains(&lines), "{lines}");
}
