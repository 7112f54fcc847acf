//! Tests the invariants Visibility and Erasure on real processes, in history and in live streams. Each test shares one
//! cluster between its checks.

mod erasure;
mod visibility;

use serde_json::{Value, json};
use stentor_proto::v1::{Event, SubscribeRequest, SubscribeResponse, event::Content, messages_client::MessagesClient};
use tonic::Streaming;

use super::{
    backends::{Bearer, Nodes},
    ways::{self, Way},
};
use crate::support::{DEADLINE, with_token};

/// Creates a conversation of a kind such as `GROUP`.
async fn create(by: &Bearer, kind: &str, id: &str, participants: &[&str]) {
    let kind = format!("CONVERSATION_KIND_{kind}");
    by.ok("Conversations/Create", json!({ "conversation": id, "kind": kind, "participants": participants })).await;
}

/// Makes a call about a conversation, which must succeed.
async fn ok(by: &Bearer, call: &str, conversation: &str, mut request: Value) -> Value {
    request["conversation"] = conversation.into();
    by.ok(call, request).await
}

/// Repeats a call until its response passes the check.
async fn until(by: &Bearer, call: &str, request: Value, check: impl Fn(&Value) -> bool) {
    let way = Way::Http(by.0.clone(), by.1.clone());
    ways::until(&way, call, request, |answer| answer.as_ref().is_ok_and(&check)).await.unwrap();
}

/// A live stream of one conversation.
struct Live(Streaming<SubscribeResponse>);

impl Live {
    /// Returns once the stream is at the head.
    async fn of(by: &Bearer, conversation: &str, with_erasures: bool) -> Self {
        let asked = SubscribeRequest {
            conversation: conversation.into(),
            from_head: true,
            with_erasures,
            ..Default::default()
        };
        let mut live = Self::start(by, asked).await;
        while !live.next().await.up_to_date {}
        live
    }

    async fn start(by: &Bearer, asked: SubscribeRequest) -> Self {
        let request = with_token(asked, &by.1);
        Self(MessagesClient::new(by.0.clone()).subscribe(request).await.unwrap().into_inner())
    }

    async fn next(&mut self) -> SubscribeResponse {
        tokio::time::timeout(DEADLINE, self.0.message()).await.unwrap().unwrap().unwrap()
    }

    /// The events and hidden ranges before the message with this text.
    async fn before(&mut self, text: &str) -> Vec<Event> {
        let mut events = Vec::new();
        loop {
            for event in self.next().await.events {
                if event.content == Some(Content::Text(text.into())) {
                    return events;
                }
                events.push(event);
            }
        }
    }
}
