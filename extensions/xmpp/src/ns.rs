//! XML namespaces.

pub(crate) const CLIENT: &str = "jabber:client";
pub(crate) const STREAMS: &str = "http://etherx.jabber.org/streams";
pub(crate) const FRAMING: &str = "urn:ietf:params:xml:ns:xmpp-framing";
pub(crate) const STANZAS: &str = "urn:ietf:params:xml:ns:xmpp-stanzas";
pub(crate) const DISCO_INFO: &str = "http://jabber.org/protocol/disco#info";
pub(crate) const DISCO_ITEMS: &str = "http://jabber.org/protocol/disco#items";
pub(crate) const PING: &str = "urn:xmpp:ping";
pub(crate) const DATA_FORMS: &str = "jabber:x:data";
pub(crate) const RSM: &str = "http://jabber.org/protocol/rsm";
pub(crate) const DELAY: &str = "urn:xmpp:delay";
pub(crate) const MAM: &str = "urn:xmpp:mam:2";
pub(crate) const CARBONS: &str = "urn:xmpp:carbons:2";
pub(crate) const MODERATE: &str = "urn:xmpp:message-moderate:1";
pub(crate) const UPLOAD: &str = "urn:xmpp:http:upload:0";
pub(crate) const PRIVATE: &str = "jabber:iq:private";
pub(crate) const PUBSUB: &str = "http://jabber.org/protocol/pubsub";
pub(crate) const PUBSUB_OWNER: &str = "http://jabber.org/protocol/pubsub#owner";
pub(crate) const PUBSUB_EVENT: &str = "http://jabber.org/protocol/pubsub#event";
pub(crate) const NICK: &str = "http://jabber.org/protocol/nick";
pub(crate) const CAPS: &str = "http://jabber.org/protocol/caps";
pub(crate) const VCARD_UPDATE: &str = "vcard-temp:x:update";
/// Of the element that names Stentor's refusal reason in a stanza error.
pub(crate) const REASON: &str = "urn:stentor:reason";
