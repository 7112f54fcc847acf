//! What webhooks and the Kafka sink share: the JSON of an entry, and the status that they report to admins.

use std::sync::LazyLock;

use prost_reflect::{DescriptorPool, DynamicMessage, MessageDescriptor};
use stentor_api::decisions::webhook::{notes, payload};
use stentor_engine::integrations::webhook::{strip_content, type_of};
use stentor_proto::{
    Bytes, DESCRIPTORS, Message,
    internal::DeliveryReport,
    reason::Reason,
    v1::{FeedEntry, Refusal},
};
use stentor_worker::{Progress, ShardFeed, decisions::short_error};

static ENTRY: LazyLock<Option<MessageDescriptor>> =
    LazyLock::new(|| DescriptorPool::decode(DESCRIPTORS).ok()?.get_message_by_name("stentor.v1.FeedEntry"));

/// The body for an entry. Its `data` is the entry in the JSON of the API.
pub fn body(entry: &FeedEntry, with_text: bool) -> Result<String, Refusal> {
    let encoded = if with_text {
        entry.encode_to_vec()
    } else {
        let mut stripped = entry.clone();
        strip_content(&mut stripped);
        stripped.encode_to_vec()
    };
    let message = ENTRY.clone().and_then(|descriptor| DynamicMessage::decode(descriptor, &encoded[..]).ok());
    let data = message.and_then(|message| serde_json::to_string(&message).ok());
    let body = type_of(entry).zip(data).map(|(type_name, data)| payload(type_name, time_ms(entry), &data));
    body.ok_or_else(|| Reason::Internal.with("an entry has no JSON form"))
}

/// When the change happened.
pub fn time_ms(entry: &FeedEntry) -> u64 {
    entry.event.as_ref().map(|event| event.time_ms).filter(|&ms| ms > 0).unwrap_or(entry.time_ms)
}

/// The status note of one consumer in one shard.
pub struct Report {
    /// The status that the next save writes.
    pub current: DeliveryReport,
    saved: DeliveryReport,
}

impl Report {
    /// Reads the saved status.
    pub async fn load(feed: &ShardFeed) -> Result<Self, Refusal> {
        let note = feed.notes(notes::REPORT).await?.pop();
        let mut saved = note.and_then(|note| DeliveryReport::decode(note.value).ok()).unwrap_or_default();
        saved.status.get_or_insert_default();
        Ok(Self { current: saved.clone(), saved })
    }

    /// The part that admins see.
    pub fn status(&mut self) -> &mut stentor_proto::v1::DeliveryStatus {
        self.current.status.get_or_insert_default()
    }

    /// Records the latest error.
    pub fn note_error(&mut self, now_ms: u64, error: &str) {
        let status = self.status();
        (status.last_error, status.last_error_ms) = (short_error(error), now_ms);
    }

    /// Writes nothing unless the status has changed, so that an idle shard parks.
    pub fn save(&mut self, progress: &Progress) {
        if self.current != self.saved {
            self.saved = self.current.clone();
            progress.put_note(Bytes::from_static(notes::REPORT), self.saved.encode_to_vec());
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};
    use stentor_proto::v1::{Event, EventKind, FeedEntryKind, event::Content};

    use super::*;

    #[test]
    fn a_body_has_the_type_the_time_and_the_entry_with_or_without_text() {
        let (kind, content) = (EventKind::Message.into(), Some(Content::Text("\"三\"".into())));
        let event = Some(Event { seq: 7, kind, content, time_ms: 1_500, ..Event::default() });
        let entry = FeedEntry { kind: FeedEntryKind::Event.into(), event, ..FeedEntry::default() };
        let parsed = |with_text| serde_json::from_str::<Value>(&body(&entry, with_text).unwrap()).unwrap();
        let mut expected = json!({
            "type": "message.created", "timestamp": "1970-01-01T00:00:01.500Z",
            "data": { "kind": "FEED_ENTRY_KIND_EVENT", "event": { "seq": "7", "kind": "EVENT_KIND_MESSAGE", "timeMs": "1500" } },
        });
        assert_eq!(parsed(false), expected);
        expected["data"]["event"]["text"] = json!("\"三\"");
        assert_eq!(parsed(true), expected);
    }
}
