//! Directed presence (RFC 6121, 4.6). Each recipient later gets an `unavailable`: from the sender's session, or from its
//! own when the sender goes offline without one.

use std::sync::Arc;

use futures_util::future::join_all;
use stentor_proto::ids::UserId;

use super::{
    relay::{self, Address},
    renew_watch,
    watch::RESOURCE,
};
use crate::{
    dispatch::Pending,
    error::{Condition, StanzaError},
    session::Session,
    xml::Element,
};

/// Recipients of a session, and also senders.
const MAX_ADDRESSES: usize = 32;

#[derive(Debug, Default)]
pub(super) struct Directed {
    recipients: Vec<Address>,
    senders: Vec<Address>,
}

impl Directed {
    pub(super) fn senders(&self) -> impl Iterator<Item = &str> {
        self.senders.iter().map(|sender| sender.user.as_str())
    }
}

fn unavailable() -> Element {
    Element::client("presence").with("type", "unavailable")
}

pub(super) fn send(
    session: &Arc<Session>,
    stanza: &Element,
    user: &UserId,
    resource: Option<&str>,
) -> Result<Option<Pending>, StanzaError> {
    let to = match resource.filter(|resource| *resource != RESOURCE) {
        None => Some(Address { user: user.clone(), device: String::new(), suffix: String::new() }),
        Some(resource) => Address::of(user, resource),
    };
    let to = to.ok_or_else(relay::unreachable)?;
    {
        let recipients = &mut session.contacts.lock().directed.recipients;
        recipients.retain(|known| *known != to);
        if stanza.attribute("type").is_none() {
            if recipients.len() >= MAX_ADDRESSES {
                return Err(StanzaError::new(Condition::ResourceConstraint, "too many users have directed presence"));
            }
            recipients.push(to.clone());
        }
    }
    relay::send(session, stanza, to)
}

/// The client has become unavailable.
pub(super) fn withdraw(session: &Arc<Session>) -> Option<Pending> {
    let recipients = std::mem::take(&mut session.contacts.lock().directed.recipients);
    let sends: Vec<_> =
        recipients.into_iter().filter_map(|to| relay::send(session, &unavailable(), to).ok()?).collect();
    (!sends.is_empty()).then(|| -> Pending {
        Box::pin(async {
            join_all(sends).await;
            Ok(())
        })
    })
}

/// The session ends, and cannot wait for acknowledgements.
pub(super) async fn end(session: &Session) {
    let (recipients, stanza) = (std::mem::take(&mut session.contacts.lock().directed.recipients), unavailable());
    join_all(recipients.iter().map(|to| relay::send_once(session, &stanza, to))).await;
}

/// Notes a presence from another client, and watches its sender while it is available.
pub(super) fn received(session: &Session, stanza: &Element, from: &Address) {
    {
        let senders = &mut session.contacts.lock().directed.senders;
        senders.retain(|known| known != from);
        if stanza.attribute("type").is_none() {
            senders.push(from.clone());
        }
        if senders.len() > MAX_ADDRESSES {
            session.emit(unavailable().with("from", senders.remove(0).jid(session)));
        }
    }
    renew_watch(session);
}

pub(super) fn went_offline(session: &Session, directed: &mut Directed, user: &str) {
    for sender in directed.senders.extract_if(.., |sender| sender.user.as_str() == user) {
        session.emit(unavailable().with("from", sender.jid(session)));
    }
}
