//! Addresses. Clients fold the case of a JID and Stentor's ids are case-sensitive, so every byte outside `a-z0-9._-` is
//! percent-encoded in lower-case hex. Each id has exactly one spelling.

use std::fmt::Write;

use stentor_proto::ids::{ConversationId, UserId};

use crate::error::{Condition, StanzaError};

/// An XMPP domain and the names of its services.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Domain {
    pub(crate) name: String,
    pub(crate) rooms: String,
    pub(crate) uploads: String,
}

/// What the `to` of a stanza names.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Target {
    /// The sender's own account: its bare JID, or no `to`.
    Account,
    Server,
    /// Another user, or a resource of any user.
    User {
        user: UserId,
        resource: Option<String>,
    },
    RoomService,
    Room {
        conversation: ConversationId,
        nick: Option<String>,
    },
    UploadService,
}

impl Domain {
    /// The domain `name`, with `rooms.name` and `upload.name`.
    pub(crate) fn new(name: &str) -> Self {
        let name = name.to_ascii_lowercase();
        Self { rooms: format!("rooms.{name}"), uploads: format!("upload.{name}"), name }
    }

    /// The bare JID of a user.
    pub(crate) fn user_jid(&self, user: &str) -> String {
        format!("{}@{}", encode(user), self.name)
    }

    /// The bare JID of a group or channel.
    pub(crate) fn room_jid(&self, conversation: &str) -> String {
        format!("{}@{}", encode(conversation), self.rooms)
    }

    /// Resolves an address in a stanza of the user `own`.
    pub(crate) fn target(&self, jid: Option<&str>, own: &UserId) -> Result<Target, StanzaError> {
        let Some(jid) = jid else { return Ok(Target::Account) };
        let malformed = || StanzaError::new(Condition::JidMalformed, "the address is not one that this server assigns");
        let (bare, resource) = jid.split_once('/').map_or((jid, None), |(bare, it)| (bare, Some(it.to_owned())));
        let (local, host) = bare.split_once('@').map_or((None, bare), |(local, host)| (Some(local), host));
        if host.is_empty() || resource.as_ref().is_some_and(|it| it.is_empty() || it.len() > 1023) {
            return Err(malformed());
        }
        let is = |name: &str| host.strip_suffix('.').unwrap_or(host).eq_ignore_ascii_case(name);
        let id = |local: &str| decode(local).ok_or_else(malformed);
        match local {
            None if is(&self.name) => Ok(Target::Server),
            None if is(&self.rooms) => Ok(Target::RoomService),
            None if is(&self.uploads) => Ok(Target::UploadService),
            Some(local) if is(&self.name) => {
                let user = UserId::new(id(local)?).map_err(|_| malformed())?;
                Ok(if user == *own && resource.is_none() { Target::Account } else { Target::User { user, resource } })
            }
            Some(local) if is(&self.rooms) => {
                let conversation = ConversationId::new(id(local)?).map_err(|_| malformed())?;
                Ok(Target::Room { conversation, nick: resource })
            }
            _ => Err(StanzaError::new(Condition::RemoteServerNotFound, "this server does not federate")),
        }
    }
}

fn is_plain(byte: u8) -> bool {
    matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'.' | b'_' | b'-')
}

/// An id as the local part or the resource of a JID.
pub(crate) fn encode(id: &str) -> String {
    let mut encoded = String::with_capacity(id.len());
    for byte in id.bytes() {
        if is_plain(byte) {
            encoded.push(byte.into());
        } else {
            let _ = write!(encoded, "%{byte:02x}");
        }
    }
    encoded
}

/// The inverse of [`encode`]. The case of a local part is not significant (RFC 7622), so `Ann` is the user `ann`.
pub(crate) fn decode(part: &str) -> Option<String> {
    let part = part.to_ascii_lowercase();
    String::from_utf8(percent_decoded(&part)?).ok().filter(|id| encode(id) == part)
}

/// Follows the encoded device id in the resource of a device's further connection.
pub(crate) fn suffix(random: u32) -> String {
    format!("~{random:08x}")
}

/// Whether it is empty, or made by [`suffix`].
pub(crate) fn is_suffix(text: &str) -> bool {
    let number = text.strip_prefix('~').and_then(|hex| u32::from_str_radix(hex, 16).ok());
    text.is_empty() || number.is_some_and(|number| suffix(number) == text)
}

/// The URI of a bare JID (RFC 5122).
pub(crate) fn uri(jid: &str) -> String {
    format!("xmpp:{}", jid.replace('%', "%25"))
}

/// The JID in a URI.
pub(crate) fn of_uri(uri: &str) -> Option<String> {
    String::from_utf8(percent_decoded(uri.strip_prefix("xmpp:")?.split('?').next()?)?).ok()
}

/// `None` if a `%` lacks its two hexadecimal digits.
pub(crate) fn percent_decoded(text: &str) -> Option<Vec<u8>> {
    let (mut rest, mut bytes) = (text.bytes(), Vec::with_capacity(text.len()));
    while let Some(byte) = rest.next() {
        let mut digit = || char::from(rest.next()?).to_digit(16);
        bytes.push(if byte == b'%' { (digit()? * 16 + digit()?) as u8 } else { byte });
    }
    Some(bytes)
}

#[cfg(test)]
mod tests {
    use proptest::proptest;

    use super::*;

    #[test]
    fn users_who_differ_in_case_have_different_addresses() {
        assert_eq!((encode("Ann"), encode("ann")), ("%41nn".to_owned(), "ann".to_owned()));
        assert_eq!(decode("Ann").as_deref(), Some("ann"));
    }

    #[test]
    fn an_id_has_one_spelling() {
        for other in ["%61nn", "a b", "straße", "%", "%4", "%zz", "%ff"] {
            assert_eq!(decode(other), None, "{other}");
        }
    }

    proptest! {
        #[test]
        fn every_id_survives_case_folding(id: String) {
            assert_eq!(decode(&encode(&id).to_lowercase()), Some(id));
        }
    }
}
