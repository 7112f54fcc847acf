//! The configuration of the PEP nodes, which is fixed. A request for another one is refused.

use super::Node;
use crate::{
    error::{Condition, StanzaError},
    ns,
    xml::{self, Element, field},
};

/// The access model, and why it is the only one.
fn access(node: Node) -> (&'static str, &'static str) {
    match node {
        Node::Bookmarks => ("whitelist", "only you can read your bookmarks"),
        _ => ("open", "all users of this server can see your name and picture"),
    }
}

pub(super) fn form(node: Node) -> Element {
    xml::form("form", "http://jabber.org/protocol/pubsub#node_config").with_children([
        field("pubsub#access_model", access(node).0).with("type", "list-single"),
        field("pubsub#persist_items", "1").with("type", "boolean"),
        field("pubsub#max_items", if node == Node::Bookmarks { "max" } else { "1" }).with("type", "text-single"),
    ])
}

/// Checks the form within `<publish-options/>` or `<configure/>`.
pub(super) fn check(node: Node, parent: &Element) -> Result<(), StanzaError> {
    let form = parent.child("x", ns::DATA_FORMS).filter(|form| form.attribute("type") != Some("cancel"));
    for (name, values) in form.into_iter().flat_map(xml::submitted) {
        let Some(value) = values.first() else { continue };
        let why = match (name.strip_prefix("pubsub#").unwrap_or_default(), value.as_str()) {
            ("access_model", model) if model != access(node).0 => access(node).1,
            ("persist_items", "1" | "true")
            | ("purge_offline", "0" | "false")
            | ("item_expire", "0" | "max")
            | ("publish_model", "publishers")
            | ("access_model" | "max_items" | "publish_node_full" | "send_last_published_item", _)
            | ("deliver_notifications" | "deliver_payloads" | "notification_type" | "title" | "type", _)
            | ("notify_config" | "notify_delete" | "notify_retract" | "notify_sub", _) => continue,
            _ => "the node's configuration is fixed",
        };
        return Err(StanzaError::new(Condition::NotAcceptable, format!("{name:.64} cannot be {value:.64}: {why}")));
    }
    Ok(())
}

/// The error of a publication whose options are refused (XEP-0060, 7.1.5).
pub(super) fn precondition_not_met(error: StanzaError) -> StanzaError {
    let detail = Element::new("precondition-not-met", "http://jabber.org/protocol/pubsub#errors");
    StanzaError { condition: Condition::Conflict, detail: Some(Box::new(detail)), ..error }
}
