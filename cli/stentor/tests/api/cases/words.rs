//! Builders for the requests and responses that many cases share.

use serde_json::{Value, json};

use super::{
    Case,
    Told::{self, Fields},
};

/// A call in this conversation, with these fields besides.
pub(super) fn at(conversation: &str, call: &'static str, mut fields: Value, told: Told) -> Case {
    fields["conversation"] = json!(conversation);
    (call, fields, told)
}

/// A call in `$c-<topic>`.
pub(super) fn within(topic: &str, call: &'static str, fields: Value, told: Told) -> Case {
    at(&format!("$c-{topic}"), call, fields, told)
}

/// Ann begins a group with bob: its first message is event 3.
pub(super) fn group(topic: &str) -> Case {
    let fields = json!({ "kind": "CONVERSATION_KIND_GROUP", "participants": ["bob"] });
    within(topic, "Conversations/Create", fields, seq(1))
}

/// It is this event.
pub(super) fn seq(seq: u64) -> Told {
    Fields(json!({ "seq": seq.to_string(), "repeat": null }))
}

/// It is this event, with which the conversation has this version.
pub(super) fn changed(seq: u64, version: u64) -> Told {
    Fields(json!({ "seq": seq.to_string(), "version": version.to_string() }))
}

/// It was this event already.
pub(super) fn again(seq: u64) -> Told {
    Fields(json!({ "seq": seq.to_string(), "repeat": true }))
}

/// There is no event, since it was so already.
pub(super) fn unchanged() -> Told {
    Fields(json!({ "seq": null }))
}

/// A page of history has these events.
pub(super) fn events(events: Value) -> Told {
    Fields(json!({ "events": events }))
}

/// What history tells of one event.
pub(super) fn shown(topic: &str, seq: u64, event: Value) -> Case {
    within(topic, "Messages/History", json!({ "afterSeq": seq - 1, "limit": 1 }), events(json!([event])))
}

/// The same case, for a response that depends on a change from another shard or node.
pub(super) fn eventually((call, request, expected): Case) -> Case {
    let Fields(fields) = expected else { panic!("a refusal is never eventual") };
    (call, request, Told::Eventually(fields))
}
