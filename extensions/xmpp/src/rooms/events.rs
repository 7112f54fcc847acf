//! Shows the changes of a conversation in its joined room: participants, roles, restrictions, details and presence.

use prost::Message;
use stentor_proto::{
    ids::ConversationId,
    method::presence,
    reason::Reason,
    record,
    v1::{self, EventKind, Relation, Restriction, Role},
};

use super::{
    join::{self, MAX_COMPLETE, MAX_LISTED},
    nick, occupant_id,
    room::{Departure, Listing, Member, Removal, Room, affiliation, mute_end, status, status_code},
    show, signals, subject, text, with_room,
};
use crate::{contacts, session::Session};

/// Changes that wait for the end of a join. With more, the client has to join again.
const MAX_BACKLOG: usize = 256;
/// Up to this size a room reads a new participant's presence at once. The watch tells of it within 10 s.
const MAX_READ_AT_ONCE: usize = 50;

#[derive(Debug)]
pub(super) enum Change {
    Event(Box<record::Event>),
    Signal(Box<v1::Signaled>),
    /// The conversation's stream has ended.
    Ended,
    /// The backlog was full.
    Overflow,
}

/// What a change needs beyond the room's own state.
enum FollowUp {
    Nothing,
    RenewWatch,
    /// The presence of a new participant.
    ReadPresence(String),
    /// The user may now see more or fewer participants.
    ListAgain,
    Removed(Removal),
    CheckAccess,
}

/// Whether [`apply`] has a use for an event.
pub(super) fn is_about_room(header: &v1::EventHeader) -> bool {
    matches!(header.kind(), EventKind::ParticipantAdded | EventKind::ParticipantRemoved | EventKind::RoleChanged)
        || matches!(header.relation(), Relation::Details | Relation::Permissions | Relation::Restricted)
}

pub(super) async fn apply(session: &Session, id: &ConversationId, change: Change) {
    let follow_up = with_room(session, id, |room| match &mut room.backlog {
        Some(backlog) => {
            if backlog.len() < MAX_BACKLOG {
                backlog.push(change);
            } else {
                backlog[0] = Change::Overflow;
            }
            FollowUp::Nothing
        }
        None => change_room(session, room, change),
    });
    follow(session, id, follow_up.unwrap_or(FollowUp::Nothing)).await;
}

/// Ends a join by applying the changes that have waited for it.
pub(super) async fn replay(session: &Session, id: &ConversationId) {
    let backlog = with_room(session, id, |room| room.backlog.take()).flatten().unwrap_or_default();
    if matches!(backlog.first(), Some(Change::Overflow)) {
        return join::close(session, id, &Departure { code: Some(status::ERROR), ..Departure::default() });
    }
    // All are applied before the first `await`, so that no later event overtakes them.
    let apply_all = |room: &mut Room| backlog.into_iter().map(|it| change_room(session, room, it)).collect::<Vec<_>>();
    for follow_up in with_room(session, id, apply_all).unwrap_or_default() {
        follow(session, id, follow_up).await;
    }
}

fn change_room(session: &Session, room: &mut Room, change: Change) -> FollowUp {
    match change {
        Change::Event(event) if event.header.seq > room.seq => {
            room.seq = event.header.seq;
            return event_in(session, room, &event);
        }
        Change::Signal(signaled) => signals::receive(session, room, &signaled),
        Change::Ended => return FollowUp::CheckAccess,
        Change::Event(_) | Change::Overflow => {}
    }
    FollowUp::Nothing
}

async fn follow(session: &Session, id: &ConversationId, follow_up: FollowUp) {
    match follow_up {
        FollowUp::Nothing => {}
        FollowUp::RenewWatch => contacts::renew_watch(session),
        FollowUp::ReadPresence(user) => {
            let is_full = session.rooms.lock().listed() > MAX_LISTED;
            if is_full {
                with_room(session, id, |room| stop_listing(room, &user));
            } else if let Some(known) = contacts::presence_of(session, &user) {
                with_room(session, id, |room| set_presence(session, room, &[known]));
            } else if with_room(session, id, |room| room.members.len() <= MAX_READ_AT_ONCE) == Some(true) {
                let request = v1::GetPresenceRequest { conversations: vec![id.to_string()], ..Default::default() };
                if let Ok(found) = session.call::<presence::Get>(request).await {
                    with_room(session, id, |room| set_presence(session, room, &found.users));
                }
                contacts::renew_watch(session);
            }
        }
        FollowUp::ListAgain => {
            if let Ok(shown) = show(session, id).await {
                let _ = join::list(session, id, shown.participants as usize).await;
                contacts::renew_watch(session);
            }
        }
        FollowUp::Removed(removal) => join::close(session, id, &departure(&removal)),
        FollowUp::CheckAccess => {
            let (affiliation, code) = match show(session, id).await {
                Ok(shown) if shown.role() != Role::Unspecified => (None, Some(status::ERROR)),
                Err(error) if error.is(Reason::UnknownConversation) => (Some("none"), None),
                Err(error) if error.is(Reason::Banned) => (Some("outcast"), Some(status::BANNED)),
                Err(error) if !error.is(Reason::NotAParticipant) => (None, Some(status::ERROR)),
                _ => (Some("none"), Some(status::NO_LONGER_MEMBER)),
            };
            let is_destroyed = code.is_none();
            join::close(session, id, &Departure { affiliation, code, is_destroyed, ..Departure::default() });
        }
    }
}

fn stop_listing(room: &mut Room, user: &str) {
    if !room.members.get(user).is_some_and(Member::is_shown) {
        room.members.remove(user);
        room.listing = Listing::Unwatched;
    }
}

fn departure(removal: &Removal) -> Departure<'_> {
    let (affiliation, code, actor) = match removal {
        Removal { is_ban: true, actor, .. } => ("outcast", status::BANNED, actor.as_str()),
        Removal { actor, user, .. } if actor == user => ("none", status::NO_LONGER_MEMBER, ""),
        Removal { actor, .. } => ("none", status::KICKED, actor.as_str()),
    };
    Departure { affiliation: Some(affiliation), code: Some(code), actor, reason: &removal.reason, is_destroyed: false }
}

fn event_in(session: &Session, room: &mut Room, event: &record::Event) -> FollowUp {
    let header = &event.header;
    let (actor, user) = (text(&header.sender), text(&header.subject));
    match (header.kind(), header.relation()) {
        (EventKind::ParticipantAdded, _) => return added(session, room, user, header.role()),
        // The id of an erased user is gone from the event.
        (EventKind::ParticipantRemoved, _) if user.is_empty() && room.listing != Listing::Concealed => {
            return FollowUp::ListAgain;
        }
        (EventKind::ParticipantRemoved, _) => return removed(session, room, actor, user),
        (EventKind::RoleChanged, _) => {
            let Some(member) = room.members.get_mut(user) else { return FollowUp::Nothing };
            member.role = header.role();
            if !member.is_shown() {
                room.notify_affiliation(session, user, affiliation(header.role()));
            }
            room.show(session, user);
            if room.is_channel && user == session.user.as_str() {
                return FollowUp::ListAgain;
            }
        }
        (_, Relation::Details) => {
            let details = v1::Details::decode(event.body.clone()).unwrap_or_default();
            if let Some(description) = &details.description {
                let room_jid = || session.domain.room_jid(room.id.as_str());
                let from = if actor.is_empty() { room_jid() } else { room.occupant_jid(session, actor) };
                let id = (!actor.is_empty()).then(|| occupant_id(&room.id, actor));
                session.emit(subject(session, from, description).with_children(id));
            }
            if details.title.is_some() {
                room.notify(session, "groupchat", status_code(status::CONFIGURED));
            }
        }
        _ => access_changed(session, room, event),
    }
    FollowUp::Nothing
}

fn added(session: &Session, room: &mut Room, user: &str, role: Role) -> FollowUp {
    if room.listing != Listing::Complete || user.is_empty() || room.members.contains_key(user) {
        return FollowUp::Nothing;
    }
    if room.members.len() >= MAX_COMPLETE {
        return FollowUp::ListAgain;
    }
    if let Some(other) = room.occupant(&nick::of(user)).map(str::to_owned) {
        room.rename(session, &other, &nick::assigned(session, &other));
    }
    room.members.insert(user.to_owned(), Member::new(role));
    room.notify_affiliation(session, user, affiliation(role));
    FollowUp::ReadPresence(user.to_owned())
}

fn removed(session: &Session, room: &mut Room, actor: &str, user: &str) -> FollowUp {
    expect_removal(room, actor, user);
    let removal = std::mem::take(&mut room.removal);
    if user == session.user.as_str() {
        return FollowUp::Removed(removal);
    }
    let departure = departure(&removal);
    match room.members.get(user).map(Member::is_shown) {
        None => return FollowUp::Nothing,
        Some(true) => room.hide(session, user, &departure),
        Some(false) => room.notify_affiliation(session, user, departure.affiliation.unwrap_or("none")),
    }
    room.members.remove(user);
    FollowUp::RenewWatch
}

/// What is known about this removal so far.
pub(super) fn expect_removal<'a>(room: &'a mut Room, actor: &str, user: &str) -> &'a mut Removal {
    if room.removal.actor != actor || room.removal.user != user {
        room.removal = Removal { actor: actor.to_owned(), user: user.to_owned(), ..Removal::default() };
    }
    &mut room.removal
}

fn access_changed(session: &Session, room: &mut Room, event: &record::Event) {
    let access = v1::AccessChange::decode(event.body.clone()).unwrap_or_default();
    let (actor, user) = (text(&event.header.sender), text(&event.header.subject));
    if let Some(permissions) = access.permissions {
        match permissions.send.map(|_| permissions.send()) {
            Some(Role::Unspecified) => room.send_role = Role::Writer,
            Some(role) => room.send_role = role,
            None => {}
        }
        room.show_all(session);
        room.notify(session, "groupchat", status_code(status::CONFIGURED));
    }
    match (access.restriction(), room.members.get_mut(user)) {
        (Restriction::Ban, Some(_)) => expect_removal(room, actor, user).is_ban = !access.lifted,
        (Restriction::Mute, Some(member)) => {
            member.muted_until_ms = mute_end(!access.lifted, access.until_ms);
            room.show(session, user);
        }
        _ => {}
    }
}

/// A user who writes is in the room.
pub(super) fn spoke(session: &Session, room: &mut Room, user: &str) {
    if room.members.get_mut(user).is_some_and(|member| std::mem::take(&mut member.has_exited)) {
        room.show(session, user);
    }
}

pub(super) fn set_presence(session: &Session, room: &mut Room, users: &[v1::UserPresence]) {
    for presence in users.iter().filter(|presence| presence.user != session.user.as_str()) {
        let Some(member) = room.members.get_mut(&presence.user) else { continue };
        let is_new_text = member.text != presence.text;
        member.state = presence.state();
        member.text.clone_from(&presence.text);
        member.has_exited &= member.is_online();
        if is_new_text && member.is_shown() && member.is_online() && room.backlog.is_none() {
            room.announce(session, &presence.user, None);
        }
        room.show(session, &presence.user);
    }
}
