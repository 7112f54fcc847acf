//! The ids of a message: the stanza id that the server assigns, and the sender's own ids, which the event's client id stores.
//! Stored client ids are never trusted, because native clients choose them too.

use std::{collections::BTreeMap, fmt};

use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use ring::digest::{SHA256, digest};
use stentor_proto::{ids::MAX_CLIENT_ID_BYTES, v1::EventHeader};

use super::ns;
use crate::xml::Element;

/// Prefixes of a client id. They are followed by an origin id, a plain id, a salt and a plain id, and a hash.
const ORIGIN: &str = "xo:";
const PLAIN: &str = "xi:";
const SALTED: &str = "xs:";
const HASHED: &str = "xh:";
/// The fields of a message whose ids do not fit in its client id.
const ID_FIELD: &str = "xmpp.id";
const ORIGIN_FIELD: &str = "xmpp.origin_id";
const MAX_ID_BYTES: usize = 256;
/// A shorter plain id can be a counter that restarts with each connection.
const MIN_UNIQUE_BYTES: usize = 16;

/// Stands for a conversation in a stanza id.
pub(super) fn tag(conversation: &str) -> u64 {
    digest(&SHA256, conversation.as_bytes()).as_ref().first_chunk().copied().map_or(0, u64::from_be_bytes)
}

/// An id that the server assigns (XEP-0359). Only those of the account's archive have a time, which orders conversations.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct StanzaId {
    pub(super) tag: u64,
    pub(super) seq: u64,
    pub(super) time_ms: Option<u64>,
}

impl StanzaId {
    pub(super) fn parse(id: &str) -> Option<Self> {
        let mut parts = id.strip_prefix("st-")?.split('-');
        let tag = u64::from_str_radix(parts.next().filter(|tag| tag.len() == 16)?, 16).ok()?;
        let seq = parts.next()?.parse().ok().filter(|seq| (1..u64::MAX).contains(seq))?;
        let time_ms = parts.next().map(str::parse).transpose().ok()?;
        parts.next().is_none().then_some(Self { tag, seq, time_ms })
    }
}

impl fmt::Display for StanzaId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "st-{:016x}-{}", self.tag, self.seq)?;
        self.time_ms.map_or(Ok(()), |time_ms| write!(f, "-{time_ms}"))
    }
}

/// The `id` attribute and the `<origin-id/>` of a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct SenderIds<'a> {
    pub(super) id: &'a str,
    pub(super) origin: Option<&'a str>,
}

/// How a send or an edit stores the sender's ids.
#[derive(Debug, Default)]
pub(super) struct Stored {
    pub(super) client_id: String,
    pub(super) fields: BTreeMap<String, String>,
}

/// An id in the server's form could pose as another message.
fn is_allowed(id: &str) -> bool {
    (1..=MAX_ID_BYTES).contains(&id.len()) && !id.chars().any(char::is_control) && StanzaId::parse(id).is_none()
}

impl<'a> SenderIds<'a> {
    pub(super) fn of_stanza(stanza: &'a Element) -> Option<Self> {
        let origin = stanza.child("origin-id", ns::STANZA_ID).and_then(|it| it.attribute("id"));
        let origin = origin.filter(|id| !id.is_empty());
        Some(Self { id: stanza.attribute("id").filter(|id| !id.is_empty()).or(origin)?, origin })
    }

    /// `None` for an event of a native client.
    pub(super) fn of_event(header: &'a EventHeader) -> Option<Self> {
        let (prefix, rest) = std::str::from_utf8(&header.client_id).ok()?.split_at_checked(ORIGIN.len())?;
        let field = |name| header.fields.get(name).map(String::as_str);
        let ids = match prefix {
            ORIGIN => Self { id: rest, origin: Some(rest) },
            PLAIN => Self { id: rest, origin: None },
            SALTED => Self { id: rest.split_once(':')?.1, origin: None },
            HASHED => Self { id: field(ID_FIELD)?, origin: field(ORIGIN_FIELD) },
            _ => return None,
        };
        ids.are_allowed().then_some(ids)
    }

    fn are_allowed(self) -> bool {
        is_allowed(self.id) && self.origin.is_none_or(is_allowed)
    }

    pub(super) fn contains(self, id: &str) -> bool {
        self.id == id || self.origin == Some(id)
    }

    /// Whether the same ids with the same content are a resend, and not a new message.
    pub(super) fn are_unique(self) -> bool {
        self.origin.is_some() || self.id.len() >= MIN_UNIQUE_BYTES && !self.id.contains("00000")
    }

    /// Without a salt, the client id is an idempotency key across connections.
    pub(super) fn store(self, salt: Option<u64>) -> Stored {
        let client_id = match (salt, self.origin) {
            (None, None) => Some([PLAIN, self.id].concat()),
            (None, Some(origin)) if origin == self.id => Some([ORIGIN, origin].concat()),
            (Some(salt), None) => Some(format!("{SALTED}{salt:x}:{}", self.id)),
            _ => None,
        };
        let is_allowed = self.are_allowed();
        if let Some(client_id) = client_id.filter(|it| is_allowed && it.len() <= MAX_CLIENT_ID_BYTES) {
            return Stored { client_id, fields: BTreeMap::new() };
        }
        let key = format!("{:x}:{}", salt.unwrap_or_default(), self.origin.unwrap_or(self.id));
        let fields = [(ID_FIELD, Some(self.id)), (ORIGIN_FIELD, self.origin)].into_iter().filter(|_| is_allowed);
        Stored {
            client_id: [HASHED, &URL_SAFE_NO_PAD.encode(digest(&SHA256, key.as_bytes()))].concat(),
            fields: fields.filter_map(|(name, id)| Some((name.to_owned(), id?.to_owned()))).collect(),
        }
    }
}

pub(super) fn is_id_field(name: &str) -> bool {
    matches!(name, ID_FIELD | ORIGIN_FIELD)
}

#[cfg(test)]
mod tests {
    use proptest::proptest;
    use stentor_proto::ids::ClientId;

    use super::*;

    fn header(stored: Stored) -> EventHeader {
        EventHeader { client_id: stored.client_id.into(), fields: stored.fields, ..EventHeader::default() }
    }

    proptest! {
        #[test]
        fn the_senders_ids_survive_storage(id in "[ -~é]{1,100}", origin: Option<bool>, salt: Option<u64>) {
            let ids = SenderIds { id: &id, origin: origin.map(|is_same| if is_same { &*id } else { "other" }) };
            let header = header(ids.store(salt));
            assert!(ClientId::new(&header.client_id).is_ok());
            assert_eq!(SenderIds::of_event(&header), Some(ids));
        }

        #[test]
        fn any_id_makes_a_valid_client_id(id in "(?s).{1,400}", salt: Option<u64>) {
            assert!(ClientId::new(SenderIds { id: &id, origin: None }.store(salt).client_id).is_ok());
        }

        #[test]
        fn a_stanza_id_is_parsed_back(tag: u64, seq in 1..u64::MAX, time_ms: Option<u64>) {
            let id = StanzaId { tag, seq, time_ms };
            assert_eq!(StanzaId::parse(&id.to_string()), Some(id));
        }
    }

    #[test]
    fn a_sender_cannot_choose_an_id_of_the_server() {
        let id = StanzaId { tag: tag("tea"), seq: 7, time_ms: None }.to_string();
        assert_eq!(SenderIds::of_event(&header(SenderIds { id: &id, origin: None }.store(None))), None);
        let native = Stored { client_id: format!("{ORIGIN}{id}"), ..Stored::default() };
        assert_eq!(SenderIds::of_event(&header(native)), None);
    }
}
