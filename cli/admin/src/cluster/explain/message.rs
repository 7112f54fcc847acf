//! Finds a message by its client id, in the newest events of a bounded number of conversations.

use std::fmt;

use serde_json::{Value, json};
use stentor_cli_core::{api::Api, failure::Failure, text::one_line};
use stentor_proto::{
    method::{conversations, messages},
    v1::{Event, HistoryRequest, ListRequest},
};

/// Conversations that are looked through, the user's own.
const MOST_CONVERSATIONS: usize = 1_000;
/// Events of each, the newest.
const EVENTS: u32 = 500;

/// Where it is.
pub(super) struct Found {
    pub(super) conversation: String,
    event: Event,
}

impl Found {
    pub(super) fn json(&self) -> Value {
        let Event { seq, sender, device, time_ms, .. } = &self.event;
        json!({ "conversation": self.conversation, "seq": seq, "sender": sender, "device": device, "time_ms": time_ms })
    }
}

impl fmt::Display for Found {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Event { seq, sender, device, .. } = &self.event;
        write!(f, "event {seq} of {}, sent by {}/{}", self.conversation, one_line(sender), one_line(device))
    }
}

/// Looks for it in the conversations of the user who acts.
pub(super) async fn find(api: &Api, client_id: &str) -> Result<Option<Found>, Failure> {
    let (mut after, mut looked) = (String::new(), 0);
    while looked < MOST_CONVERSATIONS {
        let page = api.call::<conversations::List>(ListRequest { after, ..ListRequest::default() }).await?;
        for conversation in page.conversations.into_iter().map(|found| found.conversation) {
            looked += 1;
            let request = HistoryRequest { conversation: conversation.clone(), limit: EVENTS, ..Default::default() };
            let history = api.call::<messages::History>(request).await?;
            if let Some(event) = history.events.into_iter().rev().find(|event| event.client_id == client_id) {
                return Ok(Some(Found { conversation, event }));
            }
        }
        if page.next.is_empty() {
            break;
        }
        after = page.next;
    }
    Ok(None)
}
