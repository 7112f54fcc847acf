//! Messages in direct conversations and rooms, in both directions, and the archive.

use std::sync::Arc;

use stentor_proto::{ids::ConversationId, record};

use crate::{
    dispatch::{Iq, IqResult, Pending, Update},
    error::StanzaError,
    jid::Target,
    session::Session,
    xml::Element,
};

#[derive(Debug, Default)]
pub(crate) struct State {}

/// Features that the server, the account and each room advertise for this module.
pub(crate) const SERVER_FEATURES: &[&str] = &[];
pub(crate) const ACCOUNT_FEATURES: &[&str] = &[];
pub(crate) const ROOM_FEATURES: &[&str] = &[];

/// The `<history/>` of a join (XEP-0045, 7.2.14).
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct HistoryLimits {
    pub(crate) max_stanzas: Option<usize>,
    pub(crate) max_chars: Option<usize>,
    pub(crate) since_ms: Option<u64>,
}

pub(crate) async fn message(_: &Arc<Session>, _: &Element, _: &Target) -> Result<Option<Pending>, StanzaError> {
    Err(StanzaError::unsupported())
}

pub(crate) async fn iq(_: &Arc<Session>, _: &Iq<'_>) -> IqResult {
    Err(StanzaError::unsupported())
}

pub(crate) async fn event(_: &Arc<Session>, _: &ConversationId, _: record::Event) -> Result<(), StanzaError> {
    Ok(())
}

pub(crate) async fn update(_: &Arc<Session>, _: &Update) -> Result<(), StanzaError> {
    Ok(())
}

/// The client has sent its initial presence.
pub(crate) async fn became_available(_: &Arc<Session>) -> Result<(), StanzaError> {
    Ok(())
}

/// Emits the history of a join and then `subject`. The live messages of the room follow without a gap or a repeat.
pub(crate) async fn enter_room(
    _: &Arc<Session>,
    _: &ConversationId,
    _: HistoryLimits,
    _subject: Element,
) -> Result<(), StanzaError> {
    Ok(())
}

/// Ends the live messages of a room.
pub(crate) fn exit_room(_: &Session, _: &ConversationId) {}
