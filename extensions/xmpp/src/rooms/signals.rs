//! What XMPP occupants tell each other beyond the conversation's events: an exit, an alias, and the reason for a removal.
//! It travels as signals, so it is not stored and can be lost.

use serde_json::{Value, json};
use stentor_proto::{ids::ConversationId, method::messages, v1};

use super::{
    events, nick,
    room::{Departure, Listing, Room, status},
    with_room,
};
use crate::session::Session;

pub(super) const CONTENT_TYPE: &str = "application/vnd.stentor.occupant+json";
const MAX_REASON_CHARS: usize = 256;
/// A gateway relays signals every 50 ms, and events at once.
const HEAD_START_MS: u64 = 150;

fn signal(id: &ConversationId, body: &Value) -> v1::Signal {
    let (conversation, content_type) = (id.to_string(), CONTENT_TYPE.to_owned());
    v1::Signal { conversation, content_type, body: body.to_string().into(), ..Default::default() }
}

/// Signals name their sender to all participants, so there are none in a channel, whose subscribers may be concealed.
/// A signal would also reveal that a hidden user is online.
pub(super) fn can_send(session: &Session, room: &Room) -> bool {
    let own = room.members.get(session.user.as_str());
    let has_voice = own.is_some_and(|member| room.role(member, session.environment.wall_ms()) != "visitor");
    let is_hidden = session.environment.appears_offline(&session.app, session.user.as_str());
    has_voice && !is_hidden && !room.is_channel && room.listing == Listing::Complete
}

fn send(session: &Session, room: &Room, body: &Value) {
    if can_send(session, room) {
        session.device.lock().signal(signal(&room.id, body));
    }
}

/// Says that the user is in the room, and under which alias. The id's nickname stands for the assigned one.
pub(super) fn send_nick(session: &Session, room: &Room) {
    let own = session.user.as_str();
    let alias = room.members.get(own).and_then(|member| member.alias.clone());
    send(session, room, &json!({ "nick": alias.unwrap_or_else(|| nick::of(own)) }));
}

pub(super) fn send_exit(session: &Session, room: &Room, is_error: bool) {
    send(session, room, &json!({ "exit": if is_error { "error" } else { "normal" } }));
}

/// Sends the reason ahead of a removal. Only the removed user learns it for a ban, and in a channel.
/// A reason often quotes the offence, so one with a filtered word is dropped and does not stop the removal.
pub(super) async fn send_reason(session: &Session, id: &ConversationId, user: &str, reason: &str, is_ban: bool) {
    let mut reason: String = reason.chars().take(MAX_REASON_CHARS).collect();
    if session.check_words(&reason).is_err() {
        reason.clear();
    }
    let is_channel = with_room(session, id, |room| {
        events::expect_removal(room, session.user.as_str(), user).reason.clone_from(&reason);
        room.is_channel
    });
    if reason.is_empty() {
        return;
    }
    let to_user = if is_ban || is_channel != Some(false) { user.to_owned() } else { String::new() };
    let signal = v1::Signal { to_user, ..signal(id, &json!({ "remove": user, "reason": reason })) };
    if session.call::<messages::Signal>(signal).await.is_ok() {
        session.environment.sleep(HEAD_START_MS).await;
    }
}

/// Any participant can send any signal. One changes only its sender, or a removal that the sender then makes.
pub(super) fn receive(session: &Session, room: &mut Room, signaled: &v1::Signaled) {
    let Ok(body) = serde_json::from_slice::<Value>(&signaled.body) else { return };
    let sender = signaled.user.as_str();
    let Some(member) = room.members.get_mut(sender) else { return };
    if let (Some(user), Some(reason)) = (body["remove"].as_str(), body["reason"].as_str()) {
        if member.role >= v1::Role::Admin && room.members.contains_key(user) {
            events::expect_removal(room, sender, user).reason = reason.chars().take(MAX_REASON_CHARS).collect();
        }
    } else if sender == session.user.as_str() {
        if body["exit"].is_string() {
            send_nick(session, room);
        }
    } else if let Some(exit) = body["exit"].as_str() {
        member.has_exited = member.is_online();
        let code = (exit == "error").then_some(status::ERROR);
        room.hide(session, sender, &Departure { code, ..Departure::default() });
    } else if let Some(name) = body["nick"].as_str() {
        events::spoke(session, room, sender);
        let is_alias = room.listing == Listing::Complete && nick::is_alias(name) && room.is_free(session, name, sender);
        if name == nick::of(sender) {
            room.rename(session, sender, &nick::assigned(session, sender));
        } else if is_alias && nick::check_alias(session, name).is_ok() {
            room.rename(session, sender, name);
        }
    }
}
