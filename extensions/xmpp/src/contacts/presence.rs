//! The client's own presence (RFC 6121, 4). `away` and `xa` mark only this device as idle. `dnd` and the status text are
//! the user's stored status, which a session changes only if its client sets one, and clears when it ends.

use std::{mem, sync::Arc};

use stentor_proto::{
    method::presence,
    v1::{GetPresenceRequest, PresenceState, Refusal, SetPresenceRequest},
};

use super::{directed, lock_lists, renew_watch, roster, subscriptions};
use crate::{dispatch::Pending, error::StanzaError, messages, ns, pep, rooms, session::Session, xml::Element};

/// As in `SetPresenceRequest`.
const STATUS_CHARS: usize = 140;

#[derive(Debug, Default)]
pub(super) struct Own {
    pub(super) is_available: bool,
    is_away: bool,
    /// By XEP-0352.
    is_inactive: bool,
    /// What this session has stored.
    status: Status,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct Status {
    is_busy: bool,
    text: String,
}

fn change_activity(session: &Session, change: impl FnOnce(&mut Own)) {
    let is_idle = {
        let own = &mut session.contacts.lock().own;
        change(own);
        own.is_away || own.is_inactive
    };
    session.device.lock().set_away(is_idle);
}

/// The client has said whether it is in the background (XEP-0352).
pub(crate) fn set_inactive(session: &Session, is_inactive: bool) {
    change_activity(session, |own| own.is_inactive = is_inactive);
}

fn reflect(session: &Session, stanza: &Element) {
    session.emit(stanza.clone().with("from", &session.full_jid).with("to", &session.full_jid));
}

pub(super) async fn available(session: &Arc<Session>, stanza: &Element) -> Result<(), StanzaError> {
    let text_of = |name| stanza.child(name, ns::CLIENT).map(Element::text).unwrap_or_default();
    let show = text_of("show");
    change_activity(session, |own| own.is_away = matches!(show.trim(), "away" | "xa"));
    reflect(session, stanza);
    messages::presence_sent(session, text_of("priority").trim().parse().unwrap_or(0)).await?;
    if !session.contacts.lock().own.is_available {
        let _lists = lock_lists(session).await;
        roster::load(session).await?;
        session.contacts.lock().own.is_available = true;
        subscriptions::deliver_requests(session).await;
        renew_watch(session);
    }
    pep::presence_sent(session, stanza);
    let text =
        text_of("status").trim().chars().take(STATUS_CHARS).map(|it| if it.is_control() { ' ' } else { it }).collect();
    Ok(store(session, Status { is_busy: show.trim() == "dnd", text }).await?)
}

/// The device stays connected, so others see it as idle.
pub(super) async fn unavailable(session: &Arc<Session>, stanza: &Element) -> Option<Pending> {
    change_activity(session, |own| own.is_away = true);
    if mem::take(&mut session.contacts.lock().own.is_available) {
        reflect(session, stanza);
    }
    messages::became_unavailable(session);
    rooms::exit_all(session);
    renew_watch(session);
    // A failure is retried when the session ends.
    let _ = store(session, Status::default()).await;
    directed::withdraw(session)
}

/// The session ends for good.
pub(crate) async fn end(session: &Arc<Session>) {
    directed::end(session).await;
    let _ = store(session, Status::default()).await;
}

async fn store(session: &Session, status: Status) -> Result<(), Refusal> {
    let before = session.contacts.lock().own.status.clone();
    if status == before {
        return Ok(());
    }
    if status != Status::default() || is_stored(session, &before).await? {
        let state = if status.is_busy { PresenceState::Busy } else { PresenceState::Online };
        let request = SetPresenceRequest { state: state.into(), text: status.text.clone(), ..Default::default() };
        session.call_with_retries::<presence::Set>(request).await?;
    }
    session.contacts.lock().own.status = status;
    Ok(())
}

/// False if another device has replaced the status since.
async fn is_stored(session: &Session, status: &Status) -> Result<bool, Refusal> {
    let request = GetPresenceRequest { users: vec![session.user.to_string()], ..Default::default() };
    let found = session.call_with_retries::<presence::Get>(request).await?.users;
    Ok(found.iter().any(|own| own.text == status.text && (own.state() == PresenceState::Busy) == status.is_busy))
}
