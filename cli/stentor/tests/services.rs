//! Tests gRPC as services use it, on real processes: early refusals, unnumbered `SendStream`, and graceful stops.

use futures_util::{StreamExt, stream};
use http_body_util::{BodyExt, StreamBody};
use serde_json::json;
use stentor_proto::v1::{
    self, Send, SendAnswer, messages_client::MessagesClient, presence_client::PresenceClient, send_answer::Answer,
};
use stentor_transport::{grpc::slow_channel, status::to_refusal};
use tonic::{Status, body::Body, codegen::http};
use tower::ServiceExt;

use crate::{
    api::ways::Way,
    support::{kill, processes::Processes, soon, with_token},
};

const NODES: [&str; 2] = ["gateway-1", "broker-1"];

fn reason(status: &Status) -> String {
    to_refusal(status).unwrap_or_else(|| panic!("no ErrorInfo: {status:?}")).reason
}

fn seq(response: SendAnswer) -> Result<u64, String> {
    match response.answer.unwrap() {
        Answer::Sent(sent) => Ok(sent.seq),
        Answer::Refused(refused) => Err(refused.refusal.unwrap().reason),
    }
}

fn keyed(conversation: &str, id: impl ToString) -> Send {
    Send { conversation: conversation.into(), text: id.to_string(), client_id: id.to_string(), ..Send::default() }
}

async fn group(cluster: &Processes, node: &str) -> String {
    let ann = Way::Http(cluster.channel(node), cluster.token("ann", "service"));
    let created = ann.call("Conversations/Create", &json!({ "kind": "CONVERSATION_KIND_GROUP" })).await.unwrap();
    created["conversation"].as_str().unwrap().to_owned()
}

#[tokio::test(flavor = "multi_thread")]
async fn cheap_checks_come_before_the_body() {
    let cluster = Processes::with(&["--brokers", "1", "--gateways", "1", "--shards", "1", "--safeguards"]);
    // The large batch below needs a full bucket, so the user must be unused.
    let token = cluster.token("flooder", "service");
    for node in NODES {
        let without_body = async |method: &str, headers: &[(&str, &str)]| {
            let request =
                http::Request::post(format!("/stentor.v1.{method}")).header("content-type", "application/grpc");
            let request = headers.iter().fold(request, |request, (name, value)| request.header(*name, *value));
            let never = StreamBody::new(http_body_util::BodyStream::new(Body::empty()).chain(stream::pending()));
            let response = cluster.channel(node).oneshot(request.body(Body::new(never)).unwrap()).await.unwrap();
            reason(&Status::from_header_map(response.headers()).unwrap())
        };
        assert_eq!(without_body("Messages/Send", &[]).await, "UNAUTHENTICATED");
        assert_eq!(without_body("Admin/Restore", &[]).await, "UNAUTHENTICATED");
        let (bearer, large) = (format!("Bearer {token}"), ("content-length", "100000"));
        assert_eq!(without_body("Gateways/Locate", &[large]).await, "BODY_TOO_LARGE");
        assert_eq!(without_body("Admin/Restore", &[("authorization", &bearer), large]).await, "ADMIN_ONLY");
        let mut messages = MessagesClient::new(cluster.channel(node));
        let batch = |items| v1::SendBatchRequest { sends: vec![Default::default(); items], ..Default::default() };
        let refused = messages.send_batch(with_token(batch(30_000), &token)).await.unwrap_err();
        assert_eq!(refused.message(), "`sends` has more than 20000 items");
        // This leaves the user's rate of sends in debt for minutes.
        assert_eq!(reason(&messages.send_batch(with_token(batch(2_000), &token)).await.unwrap_err()), "ADMIN_ONLY");
        assert_eq!(without_body("Messages/Send", &[("authorization", &bearer)]).await, "RATE_LIMITED");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn unread_responses_of_polls_stay_charged() {
    const MEMORY: &str = r#"stentor_gateway_request_memory_bytes{budget="token"}"#;
    let cluster = Processes::with(&["--brokers", "1", "--gateways", "1", "--shards", "1"]);
    let bot = cluster.run_line("admin bot create reader --scope receive,read-all").well().stdout.trim().to_owned();
    let admin = Way::Http(cluster.channel("gateway-1"), cluster.admin_token());
    admin.call("Feed/CreateGroup", &json!({ "group": "all" })).await.unwrap();
    let (id, lines) = (cluster.group(&["reader"]), ("x".repeat(50_000) + "\n").repeat(10));
    cluster.run(&["send", &id, "--stdin", "--user", "ann"], lines.as_bytes()).well();
    for (path, token, body) in [
        ("/stentor.v1.Feed/Pull", &cluster.admin_token(), r#"{"group":"all"}"#),
        ("/stentor.v1.Bots/GetUpdates", &bot, "{}"),
        (&format!("/bot{bot}/getUpdates"), &bot, "{}"),
    ] {
        let (channel, mut unread) = (cluster.channel("gateway-1"), Vec::new());
        // They exceed the connection's window of 4 MiB by 8 MB.
        let poll = async {
            while unread.len() < 25 {
                let request = http::Request::post(path).header("content-type", "application/json");
                let request = request.header("authorization", format!("Bearer {token}"));
                let response =
                    channel.clone().oneshot(request.body(Body::new(body.to_owned())).unwrap()).await.unwrap();
                let length: usize = response.headers()["content-length"].to_str().unwrap().parse().unwrap();
                unread.extend((length > 500_000).then_some(response));
            }
        };
        soon(path, poll).await;
        cluster.until("gateway-1", MEMORY, |bytes| bytes > 6e6).await;
        drop(unread);
        cluster.until("gateway-1", MEMORY, |bytes| bytes < 1e6).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn unnumbered_sends_share_log_entries_and_keep_their_order_among_refusals_and_repeats() {
    let cluster = Processes::with(&["--brokers", "1", "--gateways", "1", "--shards", "1", "--no-search"]);
    for node in NODES {
        let id = group(&cluster, node).await;
        let send_all = async |sends: Vec<Send>| -> Vec<_> {
            let request = with_token(stream::iter(sends), &cluster.token("ann", "service"));
            let responses = MessagesClient::new(cluster.channel(node)).send_stream(request).await.unwrap();
            responses.into_inner().map(Result::unwrap).map(seq).collect().await
        };
        let entries = || cluster.metric("broker-1", "stentor_broker_bundles_total");
        let before = entries();
        let seqs = send_all((0..2_000).map(|number| keyed(&id, number)).collect()).await;
        assert!(seqs.into_iter().eq((2..2_002).map(Ok)));
        assert!(entries() - before < 1_000, "{} log entries", entries() - before);
        // `a` is proposed again after its predecessor's refusal. The repeat must not let `b` pass it.
        let refused = Send { reply_to: 9_999, ..keyed(&id, "refused") };
        let plain = Send { client_id: String::new(), ..keyed(&id, "plain") };
        let seqs =
            send_all(vec![refused, keyed(&id, "a"), keyed(&id, 0), keyed(&id, "b"), keyed(&id, "a"), plain]).await;
        assert_eq!(seqs, [Err("UNKNOWN_EVENT".into()), Ok(2_002), Ok(2), Ok(2_003), Ok(2_002), Ok(2_004)]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_graceful_stop_answers_every_stored_send_and_leaves_the_others_serving() {
    let cluster = Processes::up(1, 6);
    let token = cluster.token("ann", "service");
    let watch = http::Request::post("/grpc.health.v1.Health/Watch").header("content-type", "application/json");
    let health = cluster.channel("broker-2").oneshot(watch.body(Body::new("{}".to_owned())).unwrap()).await.unwrap();
    for node in NODES {
        let (id, channel) = (group(&cluster, node).await, cluster.channel(node));
        let users = v1::GetPresenceRequest { users: vec!["ann".into()], ..Default::default() };
        let presence = PresenceClient::new(channel.clone()).watch(with_token(users, &token)).await.unwrap();
        let sends = stream::repeat(id.clone()).enumerate().map(|(number, id)| keyed(&id, number));
        let responses = MessagesClient::new(channel).send_stream(with_token(sends, &token)).await.unwrap();
        let (mut responses, mut head) = (responses.into_inner(), 1);
        let end = loop {
            match soon("a response", responses.next()).await.unwrap() {
                Ok(response) => assert_eq!(seq(response), Ok(head + 1)),
                Err(status) => break status,
            }
            head += 1;
            if head == 500 {
                kill("-TERM", cluster.pid(node));
            }
        };
        assert_eq!(reason(&end), "DRAINING");
        let changes: Vec<_> = presence.into_inner().collect().await;
        assert_eq!(reason(changes.last().unwrap().as_ref().unwrap_err()), "DRAINING");
        let ann = Way::Http(cluster.channel("broker-2"), token.clone());
        let shown = ann.call("Conversations/Show", &json!({ "conversation": id })).await.unwrap();
        assert_eq!(shown["head"], head.to_string());
    }
    kill("-TERM", cluster.pid("broker-2"));
    let lines = soon("the end of the watch", health.into_body().collect()).await.unwrap().to_bytes();
    let statuses: Vec<_> = std::str::from_utf8(&lines).unwrap().split_whitespace().collect();
    assert_eq!(statuses, [r#"{"status":"SERVING"}"#, r#"{"status":"NOT_SERVING"}"#]);
}

#[tokio::test(flavor = "multi_thread")]
async fn unnumbered_streams_that_fill_a_shards_queue_are_slowed_and_not_refused() {
    let cluster = Processes::with(&["--brokers", "1", "--gateways", "1", "--shards", "1", "--no-search"]);
    let (id, token) = (group(&cluster, "gateway-1").await, cluster.token("ann", "service"));
    let send = Send { conversation: id, text: "x".repeat(60_000), ..Send::default() };
    // Their first sends alone exceed the queue.
    let streams = (0..150).map(async |_| {
        let request = with_token(stream::iter(vec![send.clone(); 2]), &token);
        // So many handshakes at once can exceed the connect timeout between nodes.
        let channel = slow_channel(cluster.quic("gateway-1"), &cluster.tls).unwrap();
        let responses = MessagesClient::new(channel).send_stream(request).await.unwrap();
        let seqs: Vec<_> = responses.into_inner().map(|it| seq(it.unwrap()).unwrap()).collect().await;
        assert!(seqs.len() == 2 && seqs.is_sorted(), "{seqs:?}");
    });
    let broker = cluster.pid("broker-1");
    kill("-STOP", broker);
    let resume = async {
        let full = r#"stentor_gateway_shed_total{queue="commands",cause="full"}"#;
        cluster.until("gateway-1", full, |shed| shed > 0.0).await;
        kill("-CONT", broker);
    };
    tokio::join!(futures_util::future::join_all(streams), resume);
}
