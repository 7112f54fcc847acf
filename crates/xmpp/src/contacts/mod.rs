//! Roster, presence, blocking, profiles, and stanzas between clients.

use std::sync::Arc;

use crate::{
    dispatch::{Iq, IqResult, Pending, Update},
    error::StanzaError,
    jid::Target,
    session::Session,
    xml::Element,
};

#[derive(Debug, Default)]
pub(crate) struct State {}

pub(crate) async fn presence(_: &Arc<Session>, _: &Element, _: &Target) -> Result<(), StanzaError> {
    Ok(())
}

pub(crate) async fn iq(_: &Arc<Session>, _: &Iq<'_>) -> IqResult {
    Err(StanzaError::unsupported())
}

/// An `<iq/>` of any type to a full JID.
pub(crate) async fn route_iq(_: &Arc<Session>, _: &Element, _: &Target) -> Result<Option<Pending>, StanzaError> {
    Err(StanzaError::unsupported())
}

pub(crate) async fn update(_: &Arc<Session>, _: &Update) -> Result<(), StanzaError> {
    Ok(())
}

/// Renews the one presence watch of the session, from the roster and `rooms::watched`.
pub(crate) fn renew_watch(_: &Session) {}
