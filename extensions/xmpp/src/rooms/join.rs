//! The client's presence to a room: joining, a new status or nickname, and exiting. Exiting removes no participant.

use std::sync::Arc;

use stentor_proto::{
    ids::ConversationId,
    method::{conversations, presence},
    reason::Reason,
    v1::{self, ConversationKind, PresenceState, Role},
};

use super::{
    MAX_ROOMS, MUC, MUC_USER, events, nick, participants, refuse_password,
    room::{Departure, Listing, Member, Room, mute_end, status, status_code},
    show, signals, subject, with_room,
};
use crate::{
    contacts,
    dispatch::response,
    error::{Condition, StanzaError},
    messages::{self, HistoryLimits},
    profiles,
    session::Session,
    xml::Element,
};

/// Up to this size a presence watch selects all participants of a conversation.
pub(super) const MAX_COMPLETE: usize = 500;
/// Listed participants of a larger conversation.
const MAX_SAMPLE: usize = 100;
/// Listed participants of all rooms of a session. Beyond it, each further room lists [`MIN_LISTED`].
pub(super) const MAX_LISTED: usize = 5_000;
const MIN_LISTED: usize = 10;
/// A new presence watch costs 10 calls. Later joins keep the watch, so that a long list of bookmarks fits the rates.
const MAX_RENEWING_ROOMS: usize = 64;
const MAX_STATUS_CHARS: usize = 140;

pub(super) async fn presence(
    session: &Arc<Session>,
    stanza: &Element,
    id: &ConversationId,
    nick: Option<&str>,
) -> Result<(), StanzaError> {
    match (stanza.attribute("type"), nick) {
        (Some("unavailable"), _) => exit(session, id, false),
        (Some("error"), _) => exit(session, id, true),
        (Some(_), _) => return Err(StanzaError::bad_request("a room takes only joins, changes of status and exits")),
        (None, None) => return Err(StanzaError::new(Condition::JidMalformed, "a join needs a nickname")),
        (None, Some(nick)) if stanza.child("x", MUC).is_some() => return join(session, stanza, id, nick).await,
        (None, Some(nick)) => match with_room(session, id, |room| change(session, room, stanza, nick)) {
            Some(Ok(true)) => session.rooms.lock().note_signal(id),
            Some(Ok(false)) => {}
            Some(Err(error)) => return Err(error),
            None => session.emit(not_joined(stanza)),
        },
    }
    Ok(())
}

/// Tells a client that only believes to be in the room (XEP-0045, 7.2.18).
fn not_joined(stanza: &Element) -> Element {
    let item = Element::new("item", MUC_USER).with("affiliation", "none").with("role", "none");
    let codes = [status::OWN, status::KICKED, status::ERROR].map(status_code);
    response(stanza, "unavailable").with_child(Element::new("x", MUC_USER).with_child(item).with_children(codes))
}

/// Returns whether the nickname has changed.
fn change(session: &Session, room: &mut Room, stanza: &Element, name: &str) -> Result<bool, StanzaError> {
    let own = session.user.as_str();
    let is_alias = room.members.get(own).is_some_and(|member| member.alias.is_some());
    if name == room.nick(session, own) || (name == room.requested_nick || name == nick::of(own)) && !is_alias {
        set_status(session, room, stanza);
        room.announce(session, own, stanza.attribute("id"));
        return Ok(false);
    }
    let assigned = nick::assigned(session, own);
    let is_assigned = name == assigned || name == nick::of(own);
    if !signals::can_send(session, room) || !(is_assigned || nick::is_alias(name)) {
        return Err(StanzaError::new(Condition::NotAcceptable, "this nickname is not possible here"));
    }
    if !is_assigned {
        // Clients know only this condition for a nickname that a room forbids.
        let refused = |refusal| StanzaError { condition: Condition::NotAcceptable, ..StanzaError::from(refusal) };
        nick::check_alias(session, name).map_err(refused)?;
        if !room.is_free(session, name, own) {
            return Err(StanzaError::new(Condition::Conflict, "another participant has this nickname"));
        }
    }
    set_status(session, room, stanza);
    room.rename(session, own, if is_assigned { &assigned } else { name });
    signals::send_nick(session, room);
    Ok(true)
}

/// Only the client itself sees this status. Others see the user's presence.
fn set_status(session: &Session, room: &mut Room, stanza: &Element) {
    let Some(member) = room.members.get_mut(session.user.as_str()) else { return };
    let text = |name| stanza.child(name, crate::ns::CLIENT).map(Element::text).unwrap_or_default();
    member.state = match text("show").as_str() {
        "away" | "xa" => PresenceState::Away,
        "dnd" => PresenceState::Busy,
        _ => PresenceState::Online,
    };
    member.text = text("status").chars().take(MAX_STATUS_CHARS).collect();
}

fn exit(session: &Session, id: &ConversationId, is_error: bool) {
    if with_room(session, id, |room| signals::send_exit(session, room, is_error)).is_some() {
        session.rooms.lock().note_signal(id);
        close(session, id, &Departure { code: is_error.then_some(status::ERROR), ..Departure::default() });
    }
}

/// Ends the client's visit with its unavailable presence.
pub(super) fn close(session: &Session, id: &ConversationId, departure: &Departure<'_>) {
    let Some(mut room) = session.rooms.lock().rooms.remove(id) else { return };
    messages::exit_room(session, id);
    room.hide(session, session.user.as_str(), departure);
    contacts::renew_watch(session);
}

async fn join(session: &Arc<Session>, stanza: &Element, id: &ConversationId, nick: &str) -> Result<(), StanzaError> {
    refuse_password(stanza.child("x", MUC).and_then(|x| x.child("password", MUC)).map(Element::text).as_deref())?;
    let is_full = {
        let state = session.rooms.lock();
        state.rooms.len() >= MAX_ROOMS && !state.rooms.contains_key(id)
    };
    if is_full {
        return Err(StanzaError::new(Condition::ResourceConstraint, format!("a client can join {MAX_ROOMS} rooms")));
    }
    let (shown, is_new) = admit(session, id).await?;
    let mut room = Room::new(id.clone(), &shown, &session.user);
    (room.created_seq, room.requested_nick) = (is_new.then_some(shown.head), nick.to_owned());
    set_status(session, &mut room, stanza);
    messages::exit_room(session, id);
    session.rooms.lock().insert(room);
    if let Err(error) = enter(session, stanza, id, &shown).await {
        close(session, id, &Departure { code: Some(status::ERROR), ..Departure::default() });
        return Err(error);
    }
    events::replay(session, id).await;
    let is_joined = with_room(session, id, |room| room.show_all(session)).is_some();
    if is_joined && session.rooms.lock().take_signaled(id) {
        with_room(session, id, |room| signals::send_nick(session, room));
    }
    if session.rooms.lock().rooms.len() <= MAX_RENEWING_ROOMS {
        contacts::renew_watch(session);
    }
    Ok(())
}

/// Emits the occupants, the user's own presence, the history and the subject.
async fn enter(
    session: &Arc<Session>,
    stanza: &Element,
    id: &ConversationId,
    shown: &v1::Conversation,
) -> Result<(), StanzaError> {
    list(session, id, shown.participants as usize).await?;
    let occupants = with_room(session, id, |room| {
        let own = session.user.as_str();
        let online = room.members.iter().filter(|(user, member)| *user != own && member.is_online());
        let online: Vec<_> = online.map(|(user, _)| user.clone()).collect();
        let mut occupants: Vec<_> = online.iter().filter_map(|user| room.available(session, user, &[])).collect();
        let codes = [
            (room.listing != Listing::Concealed && !shown.conceal_subscribers).then_some(status::NON_ANONYMOUS),
            shown.permissions.as_ref().is_some_and(|it| it.public()).then_some(status::LOGGED),
            room.created_seq.map(|_| status::CREATED),
            (room.requested_nick != room.nick(session, own)).then_some(status::NICK_ASSIGNED),
        ];
        let own = room.available(session, own, &codes.into_iter().flatten().collect::<Vec<_>>());
        occupants.extend(own.map(|presence| presence.with_optional("id", stanza.attribute("id"))));
        occupants
    });
    let description = shown.details.as_ref().map_or("", |details| details.description());
    let subject = subject(session, session.domain.room_jid(id.as_str()), description);
    messages::enter_room(session, id, history_limits(session, stanza), occupants.unwrap_or_default(), subject).await
}

/// Makes the user a participant if possible. Returns the conversation, and whether it was created.
async fn admit(session: &Session, id: &ConversationId) -> Result<(v1::Conversation, bool), StanzaError> {
    let conversation = id.to_string();
    let mut is_new = false;
    match show(session, id).await {
        Ok(shown) if shown.role() != Role::Unspecified => return Ok((shown, false)),
        Ok(_) => {
            session.call::<conversations::Join>(v1::JoinRequest { conversation, ..Default::default() }).await?;
        }
        Err(error) if error.is(Reason::UnknownConversation) => {
            // XMPP users expect a new member to see a room's archive.
            let kind = ConversationKind::Group.into();
            let request = v1::CreateRequest { conversation, kind, history_full: true, ..Default::default() };
            match session.call::<conversations::Create>(request).await.map_err(StanzaError::from) {
                Ok(_) => is_new = true,
                Err(error) if error.is(Reason::AlreadyExists) => {}
                Err(error) if error.condition == Condition::Forbidden => {
                    return Err(StanzaError { condition: Condition::NotAllowed, ..error });
                }
                Err(error) => return Err(error),
            }
        }
        Err(error) if error.is(Reason::NotAParticipant) => {
            let request = v1::AnswerInvitationRequest { conversation, decline: false };
            match session.call::<conversations::AnswerInvitation>(request).await.map_err(StanzaError::from) {
                Err(error) if !error.is(Reason::UnknownInvitation) => return Err(error),
                _ => {}
            }
        }
        Err(error) => return Err(error),
    }
    match show(session, id).await {
        Ok(shown) if shown.role() != Role::Unspecified => Ok((shown, is_new)),
        Err(error) if !error.is(Reason::NotAParticipant) => Err(error),
        _ => Err(StanzaError::new(Condition::RegistrationRequired, "only participants can join this room")),
    }
}

/// Reads the participants that a room lists, and their presence.
pub(super) async fn list(session: &Session, id: &ConversationId, count: usize) -> Result<(), StanzaError> {
    let room_left = MAX_LISTED.saturating_sub(session.rooms.lock().listed()).max(MIN_LISTED);
    let limit = room_left.min(if count > MAX_COMPLETE { MAX_SAMPLE } else { MAX_COMPLETE });
    let (listed, listing) = match participants(session, id, limit).await {
        Ok((listed, true)) => (listed, Listing::Complete),
        Ok((listed, false)) => (listed, if count > MAX_COMPLETE { Listing::Sample } else { Listing::Unwatched }),
        Err(error) if error.is(Reason::PermissionDenied) => (Vec::new(), Listing::Concealed),
        Err(error) => return Err(error),
    };
    let own = session.user.as_str();
    let others: Vec<_> = listed.into_iter().filter(|participant| participant.user != own).collect();
    let users: Vec<_> = others.iter().map(|participant| participant.user.clone()).collect();
    with_room(session, id, |room| {
        room.listing = listing;
        let gone = room.members.keys().filter(|user| *user != own && !users.contains(user));
        for user in gone.cloned().collect::<Vec<_>>() {
            room.hide(session, &user, &Departure::default());
            room.members.remove(&user);
        }
        for participant in others {
            let (role, muted_until_ms) = (participant.role(), mute_end(participant.muted, participant.muted_until_ms));
            let member = room.members.entry(participant.user).or_insert_with(|| Member::new(role));
            (member.role, member.muted_until_ms) = (role, muted_until_ms);
        }
    });
    let found = read_presence(session, id, users, listing).await;
    let online = found.iter().filter(|it| it.state() != PresenceState::Offline).map(|it| it.user.as_str());
    let profiles = profiles::load(session, online.chain([own]));
    profiles.await;
    with_room(session, id, |room| events::set_presence(session, room, &found));
    Ok(())
}

/// Without presence, a room still works.
async fn read_presence(
    session: &Session,
    id: &ConversationId,
    mut users: Vec<String>,
    listing: Listing,
) -> Vec<v1::UserPresence> {
    if users.is_empty() {
        return Vec::new();
    }
    if listing != Listing::Sample {
        users.clear();
    }
    let request =
        v1::GetPresenceRequest { conversations: vec![id.to_string()], users, keep_alive: false, allow_partial: false };
    session.call_with_retries::<presence::Get>(request).await.unwrap_or_default().users
}

fn history_limits(session: &Session, stanza: &Element) -> HistoryLimits {
    let history = stanza.child("x", MUC).and_then(|x| x.child("history", MUC));
    let attribute = |name| history.and_then(|history| history.attribute(name));
    let number = |name| attribute(name).and_then(|text| text.parse::<usize>().ok());
    let ago = |seconds| session.environment.wall_ms().saturating_sub((seconds as u64).saturating_mul(1_000));
    let since_ms = attribute("since").and_then(crate::time::parse_ms);
    HistoryLimits {
        max_stanzas: number("maxstanzas"),
        max_chars: number("maxchars"),
        since_ms: since_ms.max(number("seconds").map(ago)),
    }
}
