//! Routes the client's stanzas and the device session's outputs to their handlers. Stanzas are handled one at a time, in
//! order, and so are outputs; the two sequences interleave at each `await`.

use std::sync::Arc;

use futures_util::future::BoxFuture;
use stentor_session::client::Output;

use crate::{
    contacts, disco, error::StanzaError, jid::Target, messages, ns, pep, profiles, rooms, session::Session, upload,
    xml::Element,
};

/// The rest of a stanza's work, which later stanzas need not wait for. The stanza is acknowledged only after it.
pub(crate) type Pending = BoxFuture<'static, Result<(), StanzaError>>;

/// The payload of an `<iq type='result'/>`.
pub(crate) type IqResult = Result<Option<Element>, StanzaError>;

/// An output without its tickets, which the driver has resolved.
pub(crate) type Update = Output<(), ()>;

/// An `<iq/>` of type `get` or `set`.
pub(crate) struct Iq<'a> {
    pub(crate) to: &'a Target,
    pub(crate) is_set: bool,
    pub(crate) payload: &'a Element,
}

/// Handles a `<message/>`, `<presence/>` or `<iq/>`. The driver sends an error to the client with [`error_response`].
pub(crate) async fn stanza(session: &Arc<Session>, stanza: &Element) -> Result<Option<Pending>, StanzaError> {
    let to = session.domain.target(stanza.attribute("to"), &session.user)?;
    match (&*stanza.name, &to) {
        ("message", _) if rooms::handles_message(stanza, &to) => Box::pin(rooms::message(session, stanza, &to)).await,
        ("message", _) => messages::message(session, stanza, &to).await,
        ("presence", Target::Room { .. }) => Box::pin(rooms::presence(session, stanza, &to)).await.map(|()| None),
        ("presence", _) => Box::pin(contacts::presence(session, stanza, &to)).await,
        (_, Target::User { resource: Some(_), .. }) => contacts::route_iq(session, stanza, &to),
        _ => Box::pin(iq(session, stanza, &to)).await.map(|()| None),
    }
}

async fn iq(session: &Arc<Session>, stanza: &Element, to: &Target) -> Result<(), StanzaError> {
    let is_set = match stanza.attribute("type") {
        Some("get") => false,
        Some("set") => true,
        Some("result" | "error") => return Box::pin(pep::capabilities_came(session, stanza)).await,
        _ => return Err(StanzaError::bad_request("an iq needs a type")),
    };
    let mut children = stanza.children();
    let (Some(payload), None, Some(_)) = (children.next(), children.next(), stanza.attribute("id")) else {
        return Err(StanzaError::bad_request("an iq needs an id and exactly one child"));
    };
    let iq = Iq { to, is_set, payload };
    let result = match (to, &*payload.ns) {
        (_, ns::MAM | ns::CARBONS | ns::MODERATE) => messages::iq(session, &iq).await,
        (Target::Room { .. } | Target::RoomService, _) | (Target::Account, ns::PRIVATE) => {
            rooms::iq(session, &iq).await
        }
        (Target::Account | Target::User { .. }, ns::PUBSUB | ns::PUBSUB_OWNER) => Box::pin(pep::iq(session, &iq)).await,
        (Target::UploadService, _) => upload::iq(session, &iq).await,
        (_, ns::DISCO_INFO | ns::DISCO_ITEMS | ns::PING) => disco::iq(session, &iq),
        _ => contacts::iq(session, &iq).await,
    };
    session.emit(response(stanza, "result").with_children(result?));
    Ok(())
}

/// An empty response to a stanza.
pub(crate) fn response(stanza: &Element, kind: &str) -> Element {
    Element::new(stanza.name.clone(), ns::CLIENT)
        .with("type", kind)
        .with_optional("id", stanza.attribute("id"))
        .with_optional("from", stanza.attribute("to"))
}

pub(crate) fn is_response(stanza: &Element) -> bool {
    matches!(stanza.attribute("type"), Some("result" | "error"))
}

/// `None` for a stanza that is itself a response.
pub(crate) fn error_response(stanza: &Element, error: &StanzaError) -> Option<Element> {
    (!is_response(stanza)).then(|| response(stanza, "error").with_child(error.element()))
}

/// Shows an output to each feature. An error ends the stream: the client reconnects and continues from its cursors.
pub(crate) async fn update(session: &Arc<Session>, update: Update) -> Result<(), StanzaError> {
    if let Output::Profiles(users) = &update {
        Box::pin(profiles::reload(session, users)).await;
    }
    contacts::update(session, &update).await?;
    rooms::update(session, &update).await?;
    messages::update(session, &update).await
}
