//! What a sender can ask about the storage of a message. A timer is honoured, and every other restriction is refused. Only
//! stanzas that would be stored are checked, so chat states and markers can have any hint.

use crate::{
    error::{Condition, StanzaError},
    ns,
    xml::Element,
};

const HINTS: &str = "urn:xmpp:hints";
const HEADERS: &str = "http://jabber.org/protocol/shim";
pub(crate) const EPHEMERAL: &str = "urn:xmpp:ephemeral:0";

fn refused(why: &str) -> StanzaError {
    StanzaError::new(Condition::FeatureNotImplemented, format!("the message was not sent: {why}"))
}

/// A header of XEP-0131 that limits storage or distribution.
fn is_restriction(header: &Element) -> bool {
    match header.attribute("name").unwrap_or_default() {
        "Store" | "Distribute" => header.text().trim() != "true",
        name => name == "TTL",
    }
}

/// Checks a message that would be stored. Returns its timer (XEP-0466) in ms, or 0.
pub(crate) fn check(stanza: &Element) -> Result<u64, StanzaError> {
    // A room copies to all its occupants by definition.
    let is_chat = stanza.attribute("type") != Some("groupchat");
    for child in stanza.children() {
        return Err(refused(match (&*child.ns, &*child.name) {
            (HINTS, "no-store" | "no-permanent-store") => "this server stores every message",
            (HINTS, "no-copy") | (ns::CARBONS, "private") if is_chat => "every message reaches all devices",
            (HEADERS, _) if child.children().any(is_restriction) => "its headers restrict storage or distribution",
            ("http://jabber.org/protocol/amp" | "jabber:x:expire", _) => "this server has no rules for delivery",
            ("urn:xmpp:sec-label:0", _) => "this server does not enforce security labels",
            _ => continue,
        }));
    }
    let Some(ephemeral) = stanza.child("ephemeral", EPHEMERAL) else { return Ok(0) };
    let seconds = ephemeral.attribute("timer").and_then(|timer| timer.parse::<u32>().ok()).filter(|it| *it > 0);
    let seconds = seconds.ok_or_else(|| StanzaError::bad_request("a timer needs a number of seconds above 0"))?;
    Ok(u64::from(seconds) * 1_000)
}

/// The same for what cannot vanish.
pub(crate) fn check_lasting(stanza: &Element) -> Result<(), StanzaError> {
    if check(stanza)? == 0 { Ok(()) } else { Err(refused("only a new message can have a timer")) }
}
