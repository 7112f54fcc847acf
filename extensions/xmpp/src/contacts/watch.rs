//! The session's one presence watch, which the roster shares with the joined rooms. Stentor's presence belongs to a user
//! and names no device, so a user who is online appears with the single resource [`RESOURCE`].

use std::collections::{BTreeMap, BTreeSet};

use stentor_proto::{
    method::presence,
    v1::{GetPresenceRequest, PresenceState, Refusal, UserPresence},
};

use super::{State, directed};
use crate::{disco, profiles, rooms, session::Session, xml::Element};

/// No device has this resource, because an encoded id has no capital letter.
pub(super) const RESOURCE: &str = "Stentor";

/// The limits of `GetPresenceRequest`.
const MAX_USERS: usize = 500;
const MAX_CONVERSATIONS: usize = 16;
/// The rest is left to rooms.
const MAX_ROSTER_USERS: usize = 300;
/// Refusals of one selection, after which it is given up.
const MAX_REFUSALS: u8 = 3;

#[derive(Debug, Default)]
pub(super) struct Watch {
    selection: Selection,
    refusals: u8,
    users: BTreeMap<String, Watched>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct Selection {
    users: Vec<String>,
    rooms: Vec<(String, Vec<String>)>,
}

#[derive(Debug)]
struct Watched {
    presence: UserPresence,
    /// The client has it as available.
    is_shown: bool,
}

impl Selection {
    fn users(&self) -> BTreeSet<&String> {
        self.users.iter().chain(self.rooms.iter().flat_map(|(_, users)| users)).collect()
    }

    fn request(&self) -> GetPresenceRequest {
        let conversations = self.rooms.iter().map(|(conversation, _)| conversation.clone()).collect();
        GetPresenceRequest {
            conversations,
            users: self.users().into_iter().cloned().collect(),
            keep_alive: false,
            allow_partial: false,
        }
    }
}

/// The last known presence of a watched user.
pub(crate) fn presence_of(session: &Session, user: &str) -> Option<UserPresence> {
    session.contacts.lock().watch.users.get(user).map(|watched| watched.presence.clone())
}

/// The roster's users whose presence is shown.
pub(crate) fn most_active(session: &Session) -> Vec<String> {
    session.contacts.lock().roster.by_activity().into_iter().take(MAX_ROSTER_USERS).cloned().collect()
}

pub(crate) fn shares_presence(session: &Session, user: &str) -> bool {
    session.contacts.lock().roster.entries.get(user).is_some_and(|entry| entry.shares_presence())
}

/// The avatar in a user's presence may have changed.
pub(crate) fn repeat_presence(session: &Session, user: &str) {
    if profiles::photo_element(session, user).is_some() {
        show(session, &mut session.contacts.lock(), user, true);
    }
}

/// The response does not tell a stranger from a user who is offline.
pub(super) fn answer_probe(session: &Session, user: &str) {
    let mut state = session.contacts.lock();
    if state.watch.users.get(user).is_some_and(|watched| watched.is_shown) {
        return show(session, &mut state, user, true);
    }
    session.emit(Element::client("presence").with("type", "unavailable").with("from", session.domain.user_jid(user)));
}

/// Renews the watch from the roster and `rooms::watched`, if they have changed.
pub(crate) fn renew_watch(session: &Session) {
    let rooms = rooms::watched(session);
    let mut state = session.contacts.lock();
    let listed = if state.own.is_available { state.roster.by_activity() } else { Vec::new() };
    let mut users: BTreeSet<String> = listed.into_iter().take(MAX_ROSTER_USERS).cloned().collect();
    users.extend(state.directed.senders().map(str::to_owned));
    let mut selection = Selection { users: users.iter().cloned().collect(), rooms: Vec::new() };
    // Naming a room selects all of its participants, so it is taken whole or not at all.
    for (conversation, occupants) in rooms {
        let added = occupants.iter().filter(|user| !users.contains(*user)).count();
        if selection.rooms.len() < MAX_CONVERSATIONS && users.len() + added <= MAX_USERS {
            users.extend(occupants.iter().cloned());
            selection.rooms.push((conversation.to_string(), occupants));
        }
    }
    for user in state.watch.users.keys().cloned().collect::<Vec<_>>() {
        let is_selected = users.contains(&user);
        if let Some(watched) = state.watch.users.get_mut(&user).filter(|_| !is_selected) {
            watched.presence.set_state(PresenceState::Offline);
        }
        show(session, &mut state, &user, false);
    }
    state.watch.users.retain(|user, _| users.contains(user));
    if selection != state.watch.selection {
        let request = selection.request();
        (state.watch.selection, state.watch.refusals) = (selection, 0);
        drop(state);
        session.device.lock().watch_presence(request);
    }
}

/// The `<show/>` and `<status/>` of a presence, as far as it has them.
pub(crate) fn availability(state: PresenceState, text: &str) -> impl Iterator<Item = Element> {
    let show = match state {
        PresenceState::Away => Some("away"),
        PresenceState::Busy => Some("dnd"),
        _ => None,
    };
    let status = (!text.is_empty()).then(|| Element::client("status").with_text(text));
    show.map(|show| Element::client("show").with_text(show)).into_iter().chain(status)
}

/// Sends a user's presence if the client's view of it is out of date.
fn show(session: &Session, state: &mut State, user: &str, has_changed: bool) {
    let jid = session.domain.user_jid(user);
    let is_listed = state.roster.entries.get(user).is_some_and(|entry| entry.shares_presence());
    let is_blocked = state.blocklist.as_ref().is_some_and(|list| list.contains(user));
    let Some(Watched { presence, is_shown }) = state.watch.users.get_mut(user) else { return };
    let shows = is_listed && !is_blocked && presence.state() != PresenceState::Offline && state.own.is_available;
    let was_shown = std::mem::replace(is_shown, shows);
    let stanza = Element::client("presence").with("from", format!("{jid}/{RESOURCE}"));
    if shows && (has_changed || !was_shown) {
        let stanza = stanza.with_children(availability(presence.state(), &presence.text));
        session.emit(stanza.with_child(disco::user_caps()).with_children(profiles::photo_element(session, user)));
    } else if was_shown && !shows && state.own.is_available {
        session.emit(stanza.with("type", "unavailable"));
    }
}

pub(super) fn changed(session: &Session, users: &[UserPresence]) {
    let mut state = session.contacts.lock();
    for presence in users {
        let before = state.watch.users.remove(&presence.user);
        let is_shown = before.as_ref().is_some_and(|before| before.is_shown);
        let before = before.map(|before| (before.presence.state(), before.presence.text));
        let has_changed = before.as_ref().is_none_or(|(old, text)| (*old, text) != (presence.state(), &presence.text));
        state.watch.users.insert(presence.user.clone(), Watched { presence: presence.clone(), is_shown });
        show(session, &mut state, &presence.user, has_changed);
        let was_online = before.is_some_and(|(old, _)| old != PresenceState::Offline);
        if was_online && presence.state() == PresenceState::Offline {
            directed::went_offline(session, &mut state.directed, &presence.user);
        }
    }
}

/// A user may no longer be visible. A running watch would end silently for that; a new one reports its refusal.
pub(super) fn restart_if_watched(session: &Session, user: &str) {
    let selection = &session.contacts.lock().watch.selection;
    if selection.users.iter().any(|watched| watched == user) {
        session.device.lock().watch_presence(selection.request());
    }
}

async fn is_allowed(session: &Session, selection: &Selection) -> Result<bool, Refusal> {
    match session.call_with_retries::<presence::Get>(selection.request()).await {
        Err(refusal) if refusal.retryable => Err(refusal),
        result => Ok(result.is_ok()),
    }
}

/// One refused user or room refuses the whole watch. This finds them, and watches the others.
pub(super) async fn narrow(session: &Session) -> Result<(), Refusal> {
    let (selection, refusals) = {
        let watch = &mut session.contacts.lock().watch;
        watch.refusals = watch.refusals.saturating_add(1);
        (watch.selection.clone(), watch.refusals)
    };
    if refusals > MAX_REFUSALS {
        return Ok(());
    }
    let (mut allowed, mut unchecked) = (Selection::default(), vec![&selection.users[..]]);
    while let Some(users) = unchecked.pop() {
        if is_allowed(session, &Selection { users: users.to_vec(), rooms: Vec::new() }).await? {
            allowed.users.extend_from_slice(users);
        } else if let [user] = users {
            directed::went_offline(session, &mut session.contacts.lock().directed, user);
        } else if !users.is_empty() {
            unchecked.extend(<[_; 2]>::from(users.split_at(users.len() / 2)));
        }
    }
    // Rooms are checked together with the rest, because they may have outgrown the limit.
    for room in &selection.rooms {
        allowed.rooms.push(room.clone());
        if !is_allowed(session, &allowed).await? {
            allowed.rooms.pop();
        }
    }
    if session.contacts.lock().watch.selection == selection {
        session.device.lock().watch_presence(allowed.request());
    }
    Ok(())
}
