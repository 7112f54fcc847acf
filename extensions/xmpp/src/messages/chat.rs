//! A conversation as a client sees it: a chat with one partner, or a room.

use stentor_proto::{ids::ConversationId, v1::EventHeader};

use super::ids::{self, StanzaId};
use crate::{rooms, session::Session, xml::Element};

/// The resource of a contact's presence, which stands for all of the contact's devices.
const RESOURCE: &str = "/Stentor";

#[derive(Clone, Copy)]
pub(super) struct Chat<'a> {
    pub(super) session: &'a Session,
    pub(super) id: &'a ConversationId,
    /// `None` in a room.
    pub(super) partner: Option<&'a str>,
    pub(super) tag: u64,
}

impl<'a> Chat<'a> {
    pub(super) fn new(session: &'a Session, id: &'a ConversationId) -> Self {
        let partner = id.direct_users().map(|(a, b)| if a == session.user.as_str() { b } else { a });
        Self { session, id, partner, tag: ids::tag(id.as_str()) }
    }

    pub(super) fn is_room(self) -> bool {
        self.partner.is_none()
    }

    pub(super) fn is_own(self, user: impl AsRef<[u8]>) -> bool {
        user.as_ref() == self.session.user.as_str().as_bytes()
    }

    pub(super) fn is_from_this_device(self, header: &EventHeader) -> bool {
        self.is_own(&header.sender) && header.device == self.session.device_id.as_bytes()
    }

    /// The bare JID of the partner or the room.
    pub(super) fn jid(self) -> String {
        match self.partner {
            Some(partner) => self.session.domain.user_jid(partner),
            None => self.session.domain.room_jid(self.id.as_str()),
        }
    }

    /// The address that a user's messages come from.
    pub(super) fn author_jid(self, user: &str) -> String {
        match self.partner {
            None => rooms::occupant_jid(self.session, self.id, user),
            Some(_) if self.is_own(user) => [&self.session.bare_jid, RESOURCE].concat(),
            Some(_) => self.jid() + RESOURCE,
        }
    }

    /// An empty message of a user. In a room, no user stands for the room itself.
    pub(super) fn message(self, user: &str) -> Element {
        let message = Element::client("message").with("from", self.author_jid(user));
        if self.is_room() {
            let occupant = (!user.is_empty()).then(|| rooms::occupant_id(self.id, user));
            return message.with("type", "groupchat").with_children(occupant);
        }
        message.with("type", "chat").with_optional("to", self.is_own(user).then(|| self.jid()))
    }

    /// The id of a message whose sender gave none. In a room it is also the stanza id.
    pub(super) fn assigned_id(self, seq: u64) -> String {
        StanzaId { tag: self.tag, seq, time_ms: None }.to_string()
    }

    pub(super) fn stanza_id(self, header: &EventHeader) -> StanzaId {
        StanzaId { tag: self.tag, seq: header.seq, time_ms: self.partner.map(|_| header.shown_ms()) }
    }
}
