//! Presence subscriptions (RFC 6121, 3) as contact requests. A contact is mutual, so approving a request subscribes both
//! users, and cancelling either direction ends both.

use stentor_proto::{
    ids::UserId,
    method::users,
    reason::Reason,
    v1::{
        AnswerContactRequest,
        ContactState::{self, Contact, Incoming, Outgoing, Unspecified},
        Refusal, RemoveContactRequest, RequestContactRequest,
    },
};

use super::{lock_lists, roster};
use crate::{error::StanzaError, profiles, session::Session, xml::Element};

fn notify(session: &Session, kind: &str, user: &str) {
    let presence = Element::client("presence").with("type", kind).with("from", session.domain.user_jid(user));
    session.emit(presence.with_children(profiles::name_element(session, user).filter(|_| kind == "subscribe")));
}

/// What tells a client that the other user has changed the state.
fn notification(before: ContactState, now: ContactState) -> Option<&'static str> {
    match (before, now) {
        _ if before == now => None,
        (_, Incoming) => Some("subscribe"),
        (_, Contact) => Some("subscribed"),
        (Incoming, Unspecified) => Some("unsubscribe"),
        (_, Unspecified) => Some("unsubscribed"),
        (_, Outgoing) => None,
    }
}

/// Handles a presence of the type `subscribe`, `subscribed`, `unsubscribe` or `unsubscribed`.
pub(super) async fn change(session: &Session, kind: &str, other: &UserId) -> Result<(), StanzaError> {
    let _lists = lock_lists(session).await;
    roster::load(session).await?;
    let (user, before) = (other.to_string(), session.contacts.lock().roster.contact(other.as_str()));
    let now = match (kind, before) {
        ("subscribe", Unspecified | Incoming) => {
            session
                .call_with_retries::<users::RequestContact>(RequestContactRequest { user, ..Default::default() })
                .await?;
            if before == Incoming { Contact } else { Outgoing }
        }
        ("subscribed", Incoming) => {
            match session
                .call_with_retries::<users::AnswerContact>(AnswerContactRequest { user, ..Default::default() })
                .await
            {
                // It was withdrawn a moment ago.
                Err(refusal) if refusal.reason == Reason::UnknownRequest.code() => return Ok(()),
                result => result.map(|_| Contact)?,
            }
        }
        ("unsubscribe", Contact | Outgoing) | ("unsubscribed", Contact | Incoming) => {
            session
                .call_with_retries::<users::RemoveContact>(RemoveContactRequest { user, ..Default::default() })
                .await?;
            Unspecified
        }
        _ => return Ok(()),
    };
    if now == Contact {
        notify(session, "subscribed", other.as_str());
    }
    set_contact(session, other.as_str(), now);
    Ok(roster::publish(session).await?)
}

fn set_contact(session: &Session, user: &str, contact: ContactState) {
    let now_ms = session.environment.wall_ms();
    session.contacts.lock().roster.change(user, |entry| (entry.contact, entry.active_ms) = (contact, now_ms));
}

/// The contacts have changed on the server.
pub(super) async fn refresh(session: &Session) -> Result<(), Refusal> {
    let _lists = lock_lists(session).await;
    if !session.contacts.lock().roster.is_loaded {
        return Ok(());
    }
    let contacts = roster::list_contacts(session).await?;
    let (changes, is_available) = {
        let state = session.contacts.lock();
        let ended = state.roster.entries.keys().filter(|user| !contacts.contains_key(*user));
        let states = contacts.iter().map(|(user, (now, _))| (user, *now)).chain(ended.map(|user| (user, Unspecified)));
        let changes = states.map(|(user, now)| (user, state.roster.contact(user), now)).filter(|it| it.1 != it.2);
        (changes.map(|(user, before, now)| (user.clone(), before, now)).collect::<Vec<_>>(), state.own.is_available)
    };
    profiles::load(session, changes.iter().filter_map(|(user, _, now)| (*now == Incoming).then_some(user))).await;
    for (user, before, now) in changes {
        if let Some(kind) = notification(before, now).filter(|_| is_available) {
            notify(session, kind, &user);
        }
        set_contact(session, &user, now);
    }
    roster::publish(session).await
}

/// Delivers the unanswered requests to a client that has become available.
pub(super) async fn deliver_requests(session: &Session) {
    let users: Vec<String> = {
        let entries = &session.contacts.lock().roster.entries;
        entries.iter().filter(|(_, entry)| entry.contact == Incoming).map(|(user, _)| user.clone()).collect()
    };
    profiles::load(session, &users).await;
    users.iter().for_each(|user| notify(session, "subscribe", user));
}
