//! Reads `clients/timeline-cases.json`, which the TypeScript SDK runs too: a page of history, live events, and the lines that the
//! user "ann" then sees. Events are in the API's JSON.

use bytes::Bytes;
use prost::Message;
use serde_json::Value;
use stentor_proto::{
    ids::key_crc,
    record,
    v1::{self, EventHeader, item},
};

use crate::Item;

pub(crate) fn all() -> Vec<Value> {
    serde_json::from_str(include_str!("../../clients/timeline-cases.json")).unwrap()
}

/// The checksum of the conversation "c" of the app "a".
pub(crate) fn crc() -> u32 {
    key_crc(b"a", b"c")
}

pub(crate) fn list(json: &Value) -> &[Value] {
    json.as_array().map_or(&[], Vec::as_slice)
}

fn number(json: &Value) -> u64 {
    json.as_u64().unwrap_or(0)
}

fn text(json: &Value) -> &str {
    json.as_str().unwrap_or_default()
}

pub(crate) fn item(json: &Value) -> v1::Item {
    if let Some(hidden) = json.get("hidden") {
        let reason = v1::HiddenReason::from_str_name(text(&hidden["reason"])).unwrap().into();
        let hidden = v1::Hidden { from: number(&hidden["from"]), to: number(&hidden["to"]), reason };
        return v1::Item { item: Some(item::Item::Hidden(hidden)) };
    }
    let bytes = |name: &str| Bytes::from(text(&json[name]).to_owned());
    let numbers = |json: &Value| list(json).iter().map(number).collect::<Vec<_>>();
    let header = EventHeader {
        seq: number(&json["seq"]),
        kind: v1::EventKind::from_str_name(text(&json["kind"])).unwrap_or_default().into(),
        relation: v1::Relation::from_str_name(text(&json["relation"])).unwrap_or_default().into(),
        sender: bytes("sender"),
        subject: bytes("subject"),
        reaction: bytes("reaction"),
        about_seq: number(&json["aboutSeq"]),
        from_seq: number(&json["fromSeq"]),
        stamp_ms: number(&json["stampMs"]),
        vanishes_ms: number(&json["vanishesMs"]),
        vanish_after_read_ms: number(&json["vanishAfterReadMs"]),
        choices: numbers(&json["choices"]).into_iter().map(|choice| choice as u32).collect(),
        silent: json["silent"] == true,
        erased: json["deleted"] == true,
        ..Default::default()
    };
    let erasure = |it: &Value| v1::Erasure {
        contents: numbers(&it["contents"]),
        senders: numbers(&it["senders"]),
        subjects: numbers(&it["subjects"]),
    };
    let body = json.get("erasure").map_or_else(|| bytes("text"), |it| erasure(it).encode_to_vec().into());
    let mut out = Vec::new();
    record::encode(&header, &body, crc(), crc32fast::hash(&body), &mut out);
    v1::Item { item: Some(item::Item::Record(out.into())) }
}

pub(crate) fn page(events: &[Value], head: u64) -> v1::HistoryResponse {
    let reaction = |it: &Value| v1::Reaction {
        reaction: text(&it["reaction"]).into(),
        count: number(&it["count"]) as u32,
        own: it["own"] == true,
    };
    let related = |it: &Value| v1::Related {
        seq: number(&it["seq"]),
        reactions: list(&it["reactions"]).iter().map(reaction).collect(),
        reactions_seq: number(&it["reactionsSeq"]),
        edited_seq: number(&it["editedSeq"]),
        ..Default::default()
    };
    let (items, related) = (events.iter().map(item).collect(), events.iter().map(related).collect());
    v1::HistoryResponse { items, related, head, ..Default::default() }
}

/// A case's page of history.
pub(crate) fn history(case: &Value) -> v1::HistoryResponse {
    let events = list(&case["history"]);
    page(events, number(&events[events.len() - 1]["seq"]))
}

pub(crate) fn line(item: &Item) -> String {
    let event = match item {
        Item::Hidden(hidden) => return format!("{}-{} hidden", hidden.from, hidden.to),
        Item::Event(event) => event,
    };
    let content = if event.deleted { "deleted".into() } else { String::from_utf8_lossy(&event.body) };
    let related = event.related.as_deref().cloned().unwrap_or_default();
    let mut parts = vec![format!("{} {}: {content}", event.seq, event.sender)];
    parts.extend(related.edited.then(|| "edited".into()));
    parts.extend(
        related.reactions.iter().map(|it| format!("{}{}{}", it.reaction, it.count, if it.own { "!" } else { "" })),
    );
    parts.extend(related.pinned.then(|| "pinned".into()));
    parts.extend((related.replies > 0).then(|| format!("replies={}/{}", related.replies, related.unread_replies)));
    parts.join(" ")
}

/// Asserts that the items are the case's lines.
pub(crate) fn check<'a>(case: &Value, items: impl Iterator<Item = &'a Item>) {
    let wanted: Vec<_> = list(&case["lines"]).iter().map(text).collect();
    assert_eq!(items.map(line).collect::<Vec<_>>(), wanted, "{}", case["name"]);
}
