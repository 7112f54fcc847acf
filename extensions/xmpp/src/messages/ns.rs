//! The namespaces of message content.

pub(super) use crate::ns::{CARBONS, CLIENT, DATA_FORMS, DELAY, MAM, MODERATE, RSM};

pub(super) const CHAT_STATES: &str = "http://jabber.org/protocol/chatstates";
pub(super) const CORRECT: &str = "urn:xmpp:message-correct:0";
pub(super) const FALLBACK: &str = "urn:xmpp:fallback:0";
pub(super) const FORWARD: &str = "urn:xmpp:forward:0";
pub(super) const MARKERS: &str = "urn:xmpp:chat-markers:0";
pub(super) const MUC_USER: &str = "http://jabber.org/protocol/muc#user";
pub(super) const OOB: &str = "jabber:x:oob";
pub(super) const REACTIONS: &str = "urn:xmpp:reactions:0";
pub(super) const RECEIPTS: &str = "urn:xmpp:receipts";
pub(super) const REFERENCE: &str = "urn:xmpp:reference:0";
pub(super) const RESPONSE: &str = "urn:xmpp:tmp:quick-response";
pub(super) const REPLY: &str = "urn:xmpp:reply:0";
pub(super) const RETRACT: &str = "urn:xmpp:message-retract:1";
/// Of the element with which `rooms` marks a private message.
pub(super) const ROOM: &str = "urn:stentor:room";
pub(super) const STANZA_ID: &str = "urn:xmpp:sid:0";
