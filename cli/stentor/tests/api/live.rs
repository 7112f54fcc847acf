//! Tests that `Subscribe` delivers each event once and in order, over gRPC and HTTP, while brokers and gateways are
//! killed.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};

use http_body_util::BodyExt;
use serde_json::{Value, json};
use stentor_proto::v1::{Cursor, SubscribeRequest, SubscribeResponse, event::Content, messages_client::MessagesClient};
use stentor_transport::grpc::Channel;

use super::ways::{Way, post};
use crate::support::{DEADLINE, processes::Processes, with_token};

/// What is sent after everything else.
const END: &str = "the end";
const GATEWAYS: [&str; 2] = ["gateway-1", "gateway-2"];

/// What a follower has seen of one conversation.
#[derive(Default)]
struct Seen {
    /// The last seq.
    seq: u64,
    texts: Vec<String>,
}

impl Seen {
    fn event(&mut self, seq: u64, text: Option<String>) {
        assert_eq!(seq, self.seq + 1, "a gap or a repeat behind {:?}", self.texts.last());
        self.seq = seq;
        self.texts.extend(text);
    }

    fn is_done(&self) -> bool {
        self.texts.last().is_some_and(|text| text == END)
    }
}

fn channels(cluster: &Processes) -> Vec<Channel> {
    GATEWAYS.iter().map(|gateway| cluster.channel(gateway)).collect()
}

/// Follows until everything has come, and begins again behind the last event whenever a stream breaks.
async fn by_grpc(channels: Vec<Channel>, token: String) -> (Seen, usize) {
    let (mut seen, mut streams) = (Seen::default(), 0);
    while !seen.is_done() {
        let cursors = vec![Cursor { conversation: "log".into(), seq: seen.seq }];
        let request = with_token(SubscribeRequest { cursors, ..Default::default() }, &token);
        streams += 1;
        let Ok(stream) = MessagesClient::new(channels[streams % channels.len()].clone()).subscribe(request).await
        else {
            tokio::time::sleep(Duration::from_millis(20)).await;
            continue;
        };
        let mut stream = stream.into_inner();
        while let Ok(Some(SubscribeResponse { events, .. })) = stream.message().await {
            for event in events {
                let text = match event.content {
                    Some(Content::Text(text)) => Some(text),
                    _ => None,
                };
                seen.event(event.seq, text);
            }
            if seen.is_done() {
                break;
            }
        }
    }
    (seen, streams)
}

/// The same by HTTP, of one conversation.
async fn by_http(channels: Vec<Channel>, token: String) -> (Seen, usize) {
    let (mut seen, mut streams) = (Seen::default(), 0);
    while !seen.is_done() {
        let request = json!({ "conversation": "log", "cursors": [{ "conversation": "log", "seq": seen.seq }] });
        streams += 1;
        let channel = &channels[streams % channels.len()];
        let response = post(channel, &token, "Messages/Subscribe", &request).await;
        let Some(response) = response.filter(|response| response.status().is_success()) else {
            tokio::time::sleep(Duration::from_millis(20)).await;
            continue;
        };
        let (mut body, mut lines) = (response.into_body(), Vec::new());
        while let Some(Ok(frame)) = body.frame().await {
            lines.extend_from_slice(&frame.into_data().unwrap_or_default());
            while let Some(end) = lines.iter().position(|byte| *byte == b'\n') {
                let line: Value = serde_json::from_slice(&lines.drain(..=end).collect::<Vec<_>>()).unwrap();
                for event in line["events"].as_array().into_iter().flatten() {
                    let seq = event["seq"].as_str().unwrap().parse().unwrap();
                    seen.event(seq, event["text"].as_str().map(str::to_owned));
                }
            }
            if seen.is_done() {
                break;
            }
        }
    }
    (seen, streams)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_stream_of_events_is_whole_while_nodes_are_killed() {
    let cluster = Processes::up(2, 4);
    let channels = channels(&cluster);
    let ann = Way::Http(channels[0].clone(), cluster.token("ann", "sender"));
    let create = json!({ "conversation": "log", "kind": "CONVERSATION_KIND_GROUP", "participants": ["bob"] });
    ann.call("Conversations/Create", &create).await.unwrap();
    let token = cluster.token("bob", "follower");
    let grpc = tokio::spawn(by_grpc(channels.clone(), token.clone()));
    let http = tokio::spawn(by_http(channels.clone(), token));
    let killed_all = Arc::new(AtomicBool::new(false));
    let sending = tokio::spawn(send_all(channels, cluster.token("ann", "sender"), killed_all.clone()));
    let cluster = tokio::task::spawn_blocking(move || {
        for node in ["gateway-2", "broker-1", "gateway-1", "broker-2"] {
            cluster.run(&["cluster", "kill", node], b"").well();
            cluster.run(&["cluster", "start", node], b"").well();
        }
        cluster
    });
    let _cluster = cluster.await.unwrap();
    killed_all.store(true, Ordering::Relaxed);
    let sent = sending.await.unwrap();
    let expected: Vec<String> = (1..sent).map(|n| format!("event {n}")).chain([END.to_owned()]).collect();
    for (name, follower) in [("gRPC", grpc), ("HTTP", http)] {
        let (seen, streams) = tokio::time::timeout(DEADLINE, follower).await.expect("events are missing").unwrap();
        assert_eq!(seen.texts, expected, "by {name}");
        assert!(streams > 1, "no stream broke by {name}: the kills hit nothing");
    }
}

#[tokio::test]
async fn who_is_added_again_gets_what_he_has_not_got_yet() {
    let cluster = Processes::up(1, 1);
    let channel = cluster.channel("gateway-1");
    let ann = Way::Http(channel.clone(), cluster.token("ann", "phone"));
    let create = json!({ "conversation": "log", "kind": "CONVERSATION_KIND_GROUP", "participants": ["bob"] });
    ann.call("Conversations/Create", &create).await.unwrap();
    let request = with_token(SubscribeRequest::default(), &cluster.token("bob", "tv"));
    let mut stream = MessagesClient::new(channel).subscribe(request).await.unwrap().into_inner();
    let mut seqs = Vec::new();
    let bob = json!({ "conversation": "log", "user": "bob" });
    for (call, input) in [
        ("Messages/Send", json!({ "conversation": "log", "text": "first" })),
        ("Conversations/RemoveParticipant", bob.clone()),
        ("Conversations/AddParticipant", bob),
        ("Messages/Send", json!({ "conversation": "log", "text": "last" })),
    ] {
        ann.call(call, &input).await.unwrap();
        // Until it has come: the message, the refusal that ends the conversation's stream, the addition.
        loop {
            let next = tokio::time::timeout(DEADLINE, stream.message()).await.expect("an event is missing");
            let SubscribeResponse { events, refusal, .. } = next.unwrap().unwrap();
            let has_come = match call {
                "Conversations/RemoveParticipant" => refusal.is_some(),
                "Conversations/AddParticipant" => events.iter().any(|event| event.seq == 5),
                _ => {
                    events.iter().any(|event| event.content == input["text"].as_str().map(|t| Content::Text(t.into())))
                }
            };
            seqs.extend(events.iter().map(|event| event.seq));
            if has_come {
                break;
            }
        }
    }
    assert_eq!(seqs, [1, 2, 3, 4, 5, 6]);
}

/// Sends one event after the other until `enough`, each until it has an answer; its number keeps it one. Returns the last one's.
async fn send_all(channels: Vec<Channel>, token: String, enough: Arc<AtomicBool>) -> usize {
    for n in 1.. {
        let is_last = enough.load(Ordering::Relaxed);
        let text = if is_last { END.to_owned() } else { format!("event {n}") };
        let request = json!({ "conversation": "log", "sendNo": n, "text": text });
        let (deadline, mut tries) = (Instant::now() + DEADLINE, n);
        loop {
            assert!(Instant::now() < deadline, "event {n} is not accepted");
            tries += 1;
            let response = post(&channels[tries % channels.len()], &token, "Messages/Send", &request).await;
            if response.is_some_and(|response| response.status().is_success()) {
                break;
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        if is_last {
            return n;
        }
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    0
}
