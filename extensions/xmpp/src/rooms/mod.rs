//! Groups and channels as rooms (XEP-0045), and bookmarks. The lock on [`State`] is taken before the device's, and is
//! never held during a call into `messages` or `contacts`.

mod admin;
pub(crate) mod bookmarks;
mod discovery;
mod events;
mod invitations;
mod join;
mod nick;
mod owner;
mod room;
mod signals;

use std::{collections::BTreeMap, sync::Arc};

use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use prost::Message;
use ring::digest;
use stentor_proto::{
    ids::{ConversationId, DIRECT_PREFIX, UserId},
    method::conversations::{ListParticipants, Show},
    reason::Reason,
    record,
    v1::{self, EventKind, Relation},
};
use stentor_session::client::{Output, Step};

pub(crate) use self::nick::of_name as nick_of_name;
use self::{
    events::Change,
    room::{Listing, Room},
};
use crate::{
    contacts,
    dispatch::{self, Iq, IqResult, Pending, Update},
    error::{Condition, StanzaError},
    hints,
    jid::Target,
    messages, ns, profiles,
    session::Session,
    xml::Element,
};

const MUC: &str = "http://jabber.org/protocol/muc";
const MUC_USER: &str = "http://jabber.org/protocol/muc#user";
const MUC_ADMIN: &str = "http://jabber.org/protocol/muc#admin";
const MUC_OWNER: &str = "http://jabber.org/protocol/muc#owner";
const OCCUPANT_ID: &str = "urn:xmpp:occupant-id:0";
const REGISTER: &str = "jabber:iq:register";

/// Joined rooms of a session, and bookmarks.
const MAX_ROOMS: usize = 500;

pub(crate) const ACCOUNT_FEATURES: &[&str] =
    &["urn:xmpp:bookmarks:1#compat", "urn:xmpp:bookmarks:1#compat-pep", "urn:xmpp:bookmarks-conversion:0"];

#[derive(Debug, Default)]
pub(crate) struct State {
    rooms: BTreeMap<ConversationId, Box<Room>>,
    joins: u64,
    /// Rooms whose occupants were told of an exit or an alias, and so must be told of the next join.
    signaled: Vec<ConversationId>,
    bookmarks: Option<Box<bookmarks::State>>,
    /// Events from this time on are news; earlier ones are catch-up. 0 once the catch-up has ended.
    news_ms: Option<u64>,
    invitations_version: u64,
    /// The time of the newest pending invitation that the client has got.
    invited_ms: u64,
}

impl State {
    fn insert(&mut self, mut room: Room) {
        self.joins += 1;
        room.join_no = self.joins;
        self.rooms.insert(room.id.clone(), Box::new(room));
    }

    fn note_signal(&mut self, id: &ConversationId) {
        self.take_signaled(id);
        if self.signaled.len() >= MAX_ROOMS {
            self.signaled.remove(0);
        }
        self.signaled.push(id.clone());
    }

    fn take_signaled(&mut self, id: &ConversationId) -> bool {
        let position = self.signaled.iter().position(|it| it == id);
        position.map(|position| self.signaled.remove(position)).is_some()
    }

    fn listed(&self) -> usize {
        self.rooms.values().map(|room| room.members.len()).sum()
    }
}

fn with_room<T>(session: &Session, id: &ConversationId, change: impl FnOnce(&mut Room) -> T) -> Option<T> {
    session.rooms.lock().rooms.get_mut(id).map(|room| change(room))
}

pub(crate) fn is_joined(session: &Session, conversation: &ConversationId) -> bool {
    session.rooms.lock().rooms.contains_key(conversation)
}

fn is_room(id: &ConversationId) -> bool {
    !id.as_str().starts_with(DIRECT_PREFIX)
}

fn room_of(to: &Target) -> Result<(&ConversationId, Option<&str>), StanzaError> {
    match to {
        Target::Room { conversation, nick } if is_room(conversation) => Ok((conversation, nick.as_deref())),
        _ => Err(StanzaError::new(Condition::ItemNotFound, "there is no such room")),
    }
}

fn not_joined() -> StanzaError {
    StanzaError::new(Condition::NotAcceptable, "you have not joined this room")
}

/// A password would promise a protection that no room has.
fn refuse_password(password: Option<&str>) -> Result<(), StanzaError> {
    match password.unwrap_or_default().trim() {
        "" => Ok(()),
        _ => Err(StanzaError::new(Condition::NotAcceptable, "rooms have no passwords")),
    }
}

/// Whether a message is about a room itself: a subject, an invitation or a private message.
pub(crate) fn handles_message(stanza: &Element, to: &Target) -> bool {
    let has = |name| stanza.child(name, ns::CLIENT).is_some();
    match (to, stanza.attribute("type")) {
        (_, Some("error")) => false,
        (Target::Room { nick: None, .. }, Some("groupchat")) => has("subject") && !has("body") && !has("thread"),
        (Target::Room { .. }, _) => true,
        (Target::User { .. }, _) => stanza.child("x", invitations::DIRECT).is_some(),
        _ => false,
    }
}

pub(crate) async fn message(
    session: &Arc<Session>,
    stanza: &Element,
    to: &Target,
) -> Result<Option<Pending>, StanzaError> {
    if let (Target::User { user, .. }, Some(x)) = (to, stanza.child("x", invitations::DIRECT)) {
        return invitations::direct(session, stanza, user, x).await.map(|()| None);
    }
    let (id, nick) = room_of(to)?;
    let is_groupchat = stanza.attribute("type") == Some("groupchat");
    let is_invitation = |x: &&Element| x.child("invite", MUC_USER).or(x.child("decline", MUC_USER)).is_some();
    match (nick, stanza.child("x", MUC_USER).filter(is_invitation)) {
        (None, _) if is_groupchat && !is_joined(session, id) => return Err(not_joined()),
        (None, _) if is_groupchat => {
            hints::check_lasting(stanza)?;
            let description = stanza.child("subject", ns::CLIENT).map(Element::text);
            owner::update(session, id.as_str(), v1::Details { description, ..Default::default() }).await?;
        }
        (None, Some(x)) => invitations::mediated(session, stanza, id, x).await?,
        (Some(nick), _) if !is_groupchat => return private_message(session, stanza, id, nick).await,
        (None, None) if stanza.child("x", ns::DATA_FORMS).is_some() => {
            return Err(StanzaError::new(Condition::FeatureNotImplemented, "ask a moderator for voice"));
        }
        _ => return Err(StanzaError::bad_request("a room takes the type groupchat, and an occupant the type chat")),
    }
    Ok(None)
}

/// A private message goes to the direct conversation with the occupant.
async fn private_message(
    session: &Arc<Session>,
    stanza: &Element,
    id: &ConversationId,
    nick: &str,
) -> Result<Option<Pending>, StanzaError> {
    let user = user_of_nick(session, id, nick);
    let is_listed = |room: &mut Room, user: &UserId| room.members.contains_key(user.as_str());
    // Outside a complete list any nickname is taken, so that the response tells nothing about who is in the room.
    let user =
        with_room(session, id, |room| user.filter(|it| room.listing != Listing::Complete || is_listed(room, it)));
    let user = user.ok_or_else(not_joined)?;
    let user = user.ok_or_else(admin::no_such_participant)?;
    let origin = Element::new("private", "urn:stentor:room").with("room", id.as_str());
    messages::message(session, &stanza.clone().with_child(origin), &Target::User { user, resource: None }).await
}

pub(crate) async fn presence(session: &Arc<Session>, stanza: &Element, to: &Target) -> Result<(), StanzaError> {
    let result = match room_of(to) {
        Ok((id, nick)) => join::presence(session, stanza, id, nick).await,
        Err(error) => Err(error),
    };
    // Clients recognize a failed join by its <x/>.
    let response = result.err().and_then(|error| dispatch::error_response(stanza, &error));
    if let Some(response) = response {
        session.emit(response.with_child(Element::new("x", MUC)));
    }
    Ok(())
}

pub(crate) async fn iq(session: &Arc<Session>, iq: &Iq<'_>) -> IqResult {
    match (iq.to, &*iq.payload.ns, iq.is_set) {
        (Target::Account, ns::PRIVATE, _) => Box::pin(bookmarks::private_xml(session, iq)).await,
        (Target::RoomService, ns::DISCO_INFO, false) => discovery::service_info(iq),
        (Target::RoomService, ns::DISCO_ITEMS, false) => Box::pin(discovery::service_items(session, iq)).await,
        (Target::RoomService, ns::PING, false) => Ok(None),
        (Target::RoomService, _, _) => Err(StanzaError::unsupported()),
        _ => Box::pin(room_iq(session, iq)).await,
    }
}

async fn room_iq(session: &Session, iq: &Iq<'_>) -> IqResult {
    let (id, nick) = room_of(iq.to)?;
    let own = session.user.as_str();
    match (nick, &*iq.payload.ns, iq.is_set) {
        // A self-ping (XEP-0410). No event tells that a mute has run out, so this is the time to show it.
        (Some(nick), ns::PING, false) => with_room(session, id, |room| {
            room.show_all(session);
            let is_own = nick == room.nick(session, own) || nick == room.requested_nick;
            if is_own { Ok(None) } else { Err(StanzaError::unsupported()) }
        })
        .ok_or_else(not_joined)?,
        (Some(_), _, _) if !is_joined(session, id) => Err(not_joined()),
        (_, contacts::VCARD, false) => match nick.and_then(|nick| user_of_nick(session, id, nick)) {
            Some(user) => Ok(Some(contacts::vcard_of(session, user.as_str()).await?)),
            None => Err(StanzaError::new(Condition::ItemNotFound, "there is no vCard")),
        },
        (None, ns::PING, false) => Ok(None),
        (None, ns::DISCO_INFO, false) => discovery::room_info(session, iq, id).await,
        (None, ns::DISCO_ITEMS, false) => discovery::room_items(iq),
        (None, MUC_ADMIN, _) => admin::iq(session, iq, id).await,
        (None, MUC_OWNER, _) => owner::iq(session, iq, id).await,
        (None, REGISTER, true) if iq.payload.child("remove", REGISTER).is_some() => {
            admin::leave(session, id).await.map(|()| None)
        }
        (None, REGISTER, _) => registration(session, iq, id).await,
        _ => Err(StanzaError::unsupported()),
    }
}

/// A participant is registered, under the assigned nickname (XEP-0045, 7.10).
async fn registration(session: &Session, iq: &Iq<'_>, id: &ConversationId) -> IqResult {
    if show(session, id).await?.role() == v1::Role::Unspecified {
        return Err(StanzaError::new(Condition::NotAllowed, "join the room to become a member"));
    }
    let username = Element::new("username", REGISTER).with_text(own_nick(session, id).await);
    let registered = [Element::new("registered", REGISTER), username];
    Ok((!iq.is_set).then(|| Element::new("query", REGISTER).with_children(registered)))
}

/// The user's nickname in a room, which need not be joined.
async fn own_nick(session: &Session, id: &ConversationId) -> String {
    profiles::load(session, [session.user.as_str()]).await;
    nick_in(session, id, session.user.as_str())
}

fn nick_in(session: &Session, id: &ConversationId, user: &str) -> String {
    with_room(session, id, |room| room.nick(session, user)).unwrap_or_else(|| nick::assigned(session, user))
}

pub(crate) fn profile_changed(session: &Session, user: &str) {
    session.rooms.lock().rooms.values_mut().for_each(|room| room.show_profile(session, user));
}

/// The users whom the joined rooms show.
pub(crate) fn occupants(session: &Session) -> Vec<String> {
    let state = session.rooms.lock();
    let members = state.rooms.values().flat_map(|room| &room.members);
    members.filter(|(_, member)| member.is_shown()).map(|(user, _)| user.clone()).collect()
}

async fn presence_changed(session: &Session, users: &[v1::UserPresence]) {
    let arrived: Vec<_> = {
        let rooms = &session.rooms.lock().rooms;
        let online = users.iter().filter(|it| it.state() != v1::PresenceState::Offline).map(|it| &it.user);
        online.filter(|user| rooms.values().any(|room| room.members.contains_key(*user))).collect()
    };
    profiles::load(session, arrived).await;
    session.rooms.lock().rooms.values_mut().for_each(|room| events::set_presence(session, room, users));
}

pub(crate) async fn update(session: &Arc<Session>, update: &Update) -> Result<(), StanzaError> {
    let news_ms = *session.rooms.lock().news_ms.get_or_insert_with(|| session.environment.wall_ms());
    match update {
        Output::Step { conversation, step: Step::Event(event), .. } => {
            let (header, is_news) = (&event.header, event.header.shown_ms() >= news_ms);
            if !is_room(conversation) {
                let may_invite = is_news && !header.fields.is_empty() && header.kind() == EventKind::Message;
                if may_invite && !messages::is_declined(session, conversation) {
                    invitations::received(session, header, &event.body);
                }
            } else if matches!(header.kind(), EventKind::Message | EventKind::Action) {
                with_room(session, conversation, |room| events::spoke(session, room, text(&header.sender)));
            } else if events::is_about_room(header) || header.kind() == EventKind::Created {
                Box::pin(room_event(session, conversation, event, is_news)).await;
            }
        }
        Output::Signaled { conversation, signaled } if signaled.content_type == signals::CONTENT_TYPE => {
            Box::pin(events::apply(session, conversation, Change::Signal(Box::new(signaled.clone())))).await;
        }
        Output::Ended { conversation, refusal } if is_room(conversation) => {
            Box::pin(ended(session, conversation, refusal)).await;
        }
        Output::ViewChanged { conversation, view } => {
            Box::pin(bookmarks::changed(session, conversation, bookmarks::Change::Archived(view.archived))).await;
        }
        Output::Presence(users) => Box::pin(presence_changed(session, users)).await,
        Output::Contacts(changed) => invitations_changed(session, changed.invitations_version).await,
        Output::UpToDate => session.rooms.lock().news_ms = Some(0),
        _ => {}
    }
    Ok(())
}

async fn invitations_changed(session: &Session, version: u64) {
    if std::mem::replace(&mut session.rooms.lock().invitations_version, version) != version {
        Box::pin(invitations::list_pending(session)).await;
    }
}

async fn room_event(session: &Session, id: &ConversationId, event: &record::Event, is_news: bool) {
    let header = &event.header;
    if header.kind() != EventKind::Created && is_joined(session, id) {
        profiles::load(session, [&header.sender, &header.subject]).await;
        events::apply(session, id, Change::Event(Box::new(event.clone()))).await;
    }
    let is_own = text(&header.subject) == session.user.as_str();
    let has_title = || v1::Details::decode(event.body.clone()).is_ok_and(|details| details.title.is_some());
    let change = match (header.kind(), header.relation()) {
        _ if !is_news => return,
        (EventKind::Created, _) if text(&header.sender) == session.user.as_str() => bookmarks::Change::Added,
        (EventKind::ParticipantAdded, _) if is_own => bookmarks::Change::Added,
        (EventKind::ParticipantRemoved, _) if is_own => bookmarks::Change::Removed,
        (_, Relation::Details) if has_title() => bookmarks::Change::Renamed,
        _ => return,
    };
    // A client that gets the new bookmark joins by itself.
    let is_notified = session.rooms.lock().bookmarks.as_ref().is_some_and(|state| state.has_notifications());
    if matches!(change, bookmarks::Change::Added) && !is_notified {
        invitations::added(session, id, header);
    }
    bookmarks::changed(session, id, change).await;
}

async fn ended(session: &Session, id: &ConversationId, refusal: &v1::Refusal) {
    let reason = Reason::from_code(&refusal.reason);
    if matches!(reason, Some(Reason::UnknownConversation | Reason::NotAParticipant | Reason::Banned)) {
        // The stream of an earlier participation can end after the user has joined again.
        let is_back =
            is_joined(session, id) && show(session, id).await.is_ok_and(|it| it.role() != v1::Role::Unspecified);
        if !is_back {
            bookmarks::changed(session, id, bookmarks::Change::Removed).await;
        }
    }
    events::apply(session, id, Change::Ended).await;
}

/// The client has become unavailable, which exits all rooms.
pub(crate) fn exit_all(session: &Session) {
    let rooms = std::mem::take(&mut session.rooms.lock().rooms);
    let had_rooms = !rooms.is_empty();
    for (id, mut room) in rooms {
        messages::exit_room(session, &id);
        room.hide(session, session.user.as_str(), &room::Departure::default());
    }
    if had_rooms {
        contacts::renew_watch(session);
    }
}

/// `room@service/nick` of a user. An erased user has the room's address.
pub(crate) fn occupant_jid(session: &Session, conversation: &ConversationId, user: &str) -> String {
    let room_jid = session.domain.room_jid(conversation.as_str());
    if user.is_empty() {
        return room_jid;
    }
    format!("{room_jid}/{}", nick_in(session, conversation, user))
}

/// The user whom a nickname names, who need not be a participant.
pub(crate) fn user_of_nick(session: &Session, conversation: &ConversationId, nick: &str) -> Option<UserId> {
    let occupant = with_room(session, conversation, |room| room.occupant(nick).map(str::to_owned)).flatten();
    match occupant.or_else(|| profiles::user_of_nick(session, nick)) {
        Some(user) => UserId::new(user).ok(),
        None => nick::user(nick),
    }
}

/// The same among the listed participants.
pub(crate) fn member_of_nick(session: &Session, conversation: &ConversationId, nick: &str) -> Option<UserId> {
    let user = user_of_nick(session, conversation, nick)?;
    with_room(session, conversation, |room| room.members.contains_key(user.as_str()))?.then_some(user)
}

fn user_of_jid(session: &Session, jid: &str) -> Result<UserId, StanzaError> {
    match session.domain.target(Some(jid), &session.user)? {
        Target::User { user, .. } => Ok(user),
        Target::Account => Ok(session.user.clone()),
        _ => Err(StanzaError::new(Condition::NotAcceptable, "the address is not that of a user")),
    }
}

/// What a message of a user carries in a room: the occupant id (XEP-0421). It needs no secret, since a nickname names
/// its user anyway.
pub(crate) fn occupant_id(conversation: &ConversationId, user: &str) -> Element {
    let hash = digest::digest(&digest::SHA256, format!("{user}/{conversation}").as_bytes());
    Element::new("occupant-id", OCCUPANT_ID).with("id", URL_SAFE_NO_PAD.encode(&hash.as_ref()[..18]))
}

/// The users whose presence the joined rooms show, the latest join first. A room of up to 500 participants has all.
pub(crate) fn watched(session: &Session) -> Vec<(ConversationId, Vec<String>)> {
    let state = session.rooms.lock();
    let is_watched = |room: &&Room| matches!(room.listing, Listing::Complete | Listing::Sample);
    let mut rooms: Vec<_> = state.rooms.values().map(|room| &**room).filter(is_watched).collect();
    rooms.sort_unstable_by_key(|room| std::cmp::Reverse(room.join_no));
    rooms.iter().map(|room| (room.id.clone(), room.members.keys().cloned().collect())).collect()
}

async fn show(session: &Session, id: &ConversationId) -> Result<v1::Conversation, StanzaError> {
    let request = v1::ShowRequest { conversation: id.to_string(), linearizable: true };
    Ok(session.call_with_retries::<Show>(request).await?)
}

/// The first participants, and whether there are no others.
async fn participants(
    session: &Session,
    id: &ConversationId,
    limit: usize,
) -> Result<(Vec<v1::Participant>, bool), StanzaError> {
    let (mut found, mut after) = (Vec::new(), String::new());
    loop {
        let left = u32::try_from(limit - found.len()).unwrap_or(u32::MAX);
        let request = v1::ListParticipantsRequest { conversation: id.to_string(), after: after.clone(), limit: left };
        let page = session.call_with_retries::<ListParticipants>(request).await?;
        found.extend(page.participants);
        if page.next <= after || found.len() >= limit {
            return Ok((found, page.next.is_empty()));
        }
        after = page.next;
    }
}

/// A conversation's description is its room's subject.
fn subject(session: &Session, from: String, description: &str) -> Element {
    let message = Element::client("message").with("type", "groupchat").with("from", from).with("id", session.new_id());
    message.with_child(Element::client("subject").with_text(description))
}

fn text(bytes: &[u8]) -> &str {
    std::str::from_utf8(bytes).unwrap_or_default()
}
