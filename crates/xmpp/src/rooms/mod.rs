//! Groups and channels as rooms (XEP-0045), and bookmarks.

use std::sync::Arc;

use stentor_proto::ids::ConversationId;

use crate::{
    dispatch::{Iq, IqResult, Update},
    error::StanzaError,
    jid::Target,
    session::Session,
    xml::Element,
};

#[derive(Debug, Default)]
pub(crate) struct State {}

pub(crate) const ACCOUNT_FEATURES: &[&str] = &[];

/// Whether a message to a room is about the room itself: a subject, an invitation or a private message.
pub(crate) fn handles_message(_: &Element, _: &Target) -> bool {
    false
}

pub(crate) async fn message(_: &Arc<Session>, _: &Element, _: &Target) -> Result<(), StanzaError> {
    Err(StanzaError::unsupported())
}

pub(crate) async fn presence(_: &Arc<Session>, _: &Element, _: &Target) -> Result<(), StanzaError> {
    Err(StanzaError::unsupported())
}

pub(crate) async fn iq(_: &Arc<Session>, _: &Iq<'_>) -> IqResult {
    Err(StanzaError::unsupported())
}

pub(crate) async fn update(_: &Arc<Session>, _: &Update) -> Result<(), StanzaError> {
    Ok(())
}

/// The client has become unavailable, which exits all rooms.
pub(crate) fn exit_all(_: &Session) {}

/// `room@service/nick` of a user.
pub(crate) fn occupant_jid(session: &Session, conversation: &ConversationId, user: &str) -> String {
    format!("{}/{}", session.domain.room_jid(conversation.as_str()), crate::jid::encode(user))
}

/// What a message of a user carries in a room: the occupant id (XEP-0421).
pub(crate) fn occupant_id(_: &Session, _: &ConversationId, user: &str) -> Element {
    Element::new("occupant-id", "urn:xmpp:occupant-id:0").with("id", crate::jid::encode(user))
}

/// The users whose presence the joined rooms show, the most relevant first.
pub(crate) fn watched(_: &Session) -> Vec<(ConversationId, Vec<String>)> {
    Vec::new()
}
