//! Roster, presence, blocking, profiles, and stanzas between clients.

mod blocking;
mod directed;
mod presence;
mod relay;
mod roster;
mod subscriptions;
mod vcard;
mod watch;

use std::sync::Arc;

use stentor_proto::{
    ids::ConversationId,
    method::Method,
    v1::{EventKind, Refusal},
};
use stentor_session::client::{Output, Step};
use tokio::sync::{Mutex, OwnedMutexGuard};

pub(crate) use self::{
    presence::{end, set_inactive},
    relay::{route_iq, route_message},
    vcard::{VCARD, get as vcard_of},
    watch::{availability, most_active, presence_of, renew_watch, repeat_presence, shares_presence},
};
use crate::{
    disco,
    dispatch::{Iq, IqResult, Pending, Update},
    error::StanzaError,
    jid::Target,
    session::Session,
    xml::Element,
};

pub(crate) const SERVER_FEATURES: &[&str] = &[roster::ROSTER, blocking::BLOCKING, VCARD];

#[derive(Debug, Default)]
pub(crate) struct State {
    roster: roster::Roster,
    own: presence::Own,
    watch: watch::Watch,
    directed: directed::Directed,
    relay: relay::Relay,
    /// `None` until the client has requested it.
    blocklist: Option<Box<blocking::Blocklist>>,
    lists: Arc<Mutex<()>>,
}

/// Held while the roster or the blocklist is read or changed, so that an older read cannot undo a newer change.
async fn lock_lists(session: &Session) -> OwnedMutexGuard<()> {
    let lists = session.contacts.lock().lists.clone();
    lists.lock_owned().await
}

/// As [`Session::call_with_retries`], but what the user may not read is empty.
async fn read<M: Method>(session: &Session, request: M::Request) -> Result<M::Response, Refusal> {
    match session.call_with_retries::<M>(request).await {
        Err(refusal) if !refusal.retryable => Ok(M::Response::default()),
        result => result,
    }
}

/// Sends a change of the roster or the blocklist.
fn push(session: &Session, payload: Element) {
    session.emit(Element::client("iq").with("type", "set").with("id", session.new_id()).with_child(payload));
}

/// The other user of a direct conversation.
fn partner<'a>(session: &Session, conversation: &'a ConversationId) -> Option<&'a str> {
    conversation.direct_users().map(|(first, second)| if first == session.user.as_str() { second } else { first })
}

pub(crate) async fn presence(
    session: &Arc<Session>,
    stanza: &Element,
    to: &Target,
) -> Result<Option<Pending>, StanzaError> {
    match (stanza.attribute("type"), to) {
        (None, Target::Account) => presence::available(session, stanza).await.map(|()| None),
        (Some("unavailable"), Target::Account) => Ok(presence::unavailable(session, stanza).await),
        (None | Some("unavailable"), Target::User { user, resource }) => {
            directed::send(session, stanza, user, resource.as_deref())
        }
        (Some(kind @ ("subscribe" | "subscribed" | "unsubscribe" | "unsubscribed")), Target::User { user, .. })
            if *user != session.user =>
        {
            subscriptions::change(session, kind, user).await.map(|()| None)
        }
        (Some("probe"), Target::User { user, .. }) => {
            watch::answer_probe(session, user.as_str());
            Ok(None)
        }
        (Some("error"), _) => Ok(None),
        (None | Some("unavailable" | "probe" | "subscribe" | "subscribed" | "unsubscribe" | "unsubscribed"), _) => {
            Err(StanzaError::unsupported())
        }
        _ => Err(StanzaError::bad_request("the presence has an unknown type")),
    }
}

pub(crate) async fn iq(session: &Arc<Session>, iq: &Iq<'_>) -> IqResult {
    match (&*iq.payload.name, &*iq.payload.ns, iq.to) {
        ("query", roster::ROSTER, Target::Account) if iq.is_set => roster::set(session, iq.payload).await,
        ("query", roster::ROSTER, Target::Account) => roster::get(session).await,
        (_, blocking::BLOCKING, Target::Account | Target::Server) => blocking::iq(session, iq).await,
        ("vCard", VCARD, _) => vcard::iq(session, iq).await,
        (_, disco::VERSION, _) => disco::iq(session, iq),
        _ => Err(StanzaError::unsupported()),
    }
}

/// The slow paths are boxed, because this runs for every event.
pub(crate) async fn update(session: &Arc<Session>, update: &Update) -> Result<(), StanzaError> {
    match update {
        Output::Step { conversation, step: Step::Event(event), .. } => {
            let is_message = matches!(event.header.kind(), EventKind::Message | EventKind::Action);
            let partner = partner(session, conversation).filter(|_| is_message);
            if let Some(user) = partner.filter(|user| session.contacts.lock().roster.lacks_partner(user)) {
                Box::pin(roster::add_partner(session, conversation, user)).await?;
            }
        }
        Output::Ended { conversation, .. } => {
            if let Some(user) = partner(session, conversation) {
                Box::pin(roster::check_partner(session, conversation, user)).await?;
                watch::restart_if_watched(session, user);
            }
        }
        Output::Contacts(_) => {
            // A block ends a contact, and no frame tells of the block itself.
            Box::pin(blocking::refresh(session)).await?;
            Box::pin(subscriptions::refresh(session)).await?;
        }
        Output::Profiles(users) => Box::pin(roster::rename(session, users)).await?,
        Output::Presence(users) => watch::changed(session, users),
        Output::PresenceEnded(_) => Box::pin(watch::narrow(session)).await?,
        Output::Signaled { conversation, signaled } if relay::handles(signaled) => {
            relay::receive(session, conversation, signaled);
        }
        _ => {}
    }
    Ok(())
}
