//! Maps receipts (XEP-0184) and displayed markers (XEP-0333) to the delivered and read cursors, and back.

use stentor_proto::{
    ids::{ConversationId, Seq},
    method::conversations::{Inbox, ListParticipants},
    v1::{EventHeader, HistoryRequest, InboxRequest, ListParticipantsRequest, ReceivedPosition, Refusal},
};

use super::{
    State,
    chat::Chat,
    delivery,
    history::{self, Author},
    ids::SenderIds,
    ns,
};
use crate::{profiles, session::Session, xml::Element};

/// Sent messages that wait for their receipts. The oldest is forgotten first.
const MAX_REQUESTED: usize = 500;
/// The users of a room whose markers are shown.
const MAX_MARKING_USERS: usize = 32;
/// The newest chats whose receipts a client gets when it becomes available.
const RECENT_CHATS: u32 = 20;
/// The messages before a read position among which the marked one is searched.
const MARKED_SEARCH: u32 = 20;

#[derive(Debug)]
pub(super) struct Requested {
    pub(super) conversation: ConversationId,
    pub(super) seq: u64,
    pub(super) id: String,
    /// The message's `to`. Some clients accept a receipt only from that very address.
    pub(super) to: String,
}

pub(super) fn request(state: &mut State, requested: Requested) {
    if state.requested.len() >= MAX_REQUESTED {
        state.requested.pop_front();
    }
    state.requested.push_back(requested);
}

/// The receipt or marker of a client's stanza.
pub(super) fn of(stanza: &Element) -> Option<&Element> {
    stanza.child("displayed", ns::MARKERS).or_else(|| {
        stanza.children().find(|child| child.name == "received" && [ns::RECEIPTS, ns::MARKERS].contains(&&*child.ns))
    })
}

/// Moves a cursor. An unknown id is ignored, because clients show an error for a marker as a failed message.
pub(super) async fn apply(chat: Chat<'_>, marker: &Element) -> Result<(), Refusal> {
    let (session, Some(id)) = (chat.session, marker.attribute("id")) else { return Ok(()) };
    let known = history::known_seq(chat, id, Author::Other);
    let position = session.messages.lock().streams.get(chat.id).map(|stream| (stream.given, stream.head));
    let Some((given, head)) = position else { return Ok(()) };
    // The client can have a message from the archive while earlier ones are still to be delivered.
    let delivered = |seq: u64| Seq(if seq <= given { seq } else { 0 });
    let (delivered, read) = match known {
        Some(seq) if marker.name == "received" => (delivered(seq), 0),
        None if marker.name == "received" => return Ok(()),
        Some(seq) if seq <= head => (delivered(seq), seq),
        _ => match history::find_event(chat, id, Author::Other).await? {
            Some(entry) => (delivered(entry.event.header.seq), entry.event.header.seq),
            None => return Ok(()),
        },
    };
    if read > 0 {
        raise_marker(chat, session.user.as_str(), read);
    }
    // The conversation has a stream, so the device's table has room for it.
    let _ = session.device.lock().move_cursors(session.environment.now_ms(), chat.id, delivered, Seq(read));
    Ok(())
}

/// Notes a user's marker. False: it is not after the last one, or too many users have one.
fn raise_marker(chat: Chat<'_>, user: &str, seq: u64) -> bool {
    let mut state = chat.session.messages.lock();
    let Some(markers) = state.streams.get_mut(chat.id).map(|stream| &mut stream.markers) else { return false };
    if let Some((_, last)) = markers.iter_mut().find(|(known, _)| known == user) {
        return std::mem::replace(last, seq.max(*last)) < seq;
    }
    let has_room = markers.len() < MAX_MARKING_USERS;
    markers.extend(has_room.then(|| (user.to_owned(), seq)));
    has_room
}

fn last_marker(chat: Chat<'_>, user: &str) -> u64 {
    let state = chat.session.messages.lock();
    let markers = state.streams.get(chat.id).into_iter().flat_map(|stream| &stream.markers);
    markers.filter(|(known, _)| known == user).map(|&(_, seq)| seq).max().unwrap_or_default()
}

fn emit(chat: Chat<'_>, user: &str, name: &'static str, ns: &'static str, id: String) {
    let message = chat.message(user).with("id", chat.session.new_id());
    delivery::emit_message(chat, message.with_child(Element::new(name, ns).with("id", id)));
}

/// Participants have received or read more.
pub(super) async fn moved(chat: Chat<'_>, positions: &[ReceivedPosition]) -> Result<(), Refusal> {
    for position in positions {
        if chat.partner == Some(&position.user) {
            let is_due =
                |it: &Requested| it.conversation == *chat.id && it.seq <= position.delivered.max(position.read);
            let due: Vec<_> = {
                let requested = &mut chat.session.messages.lock().requested;
                let due = requested.iter().filter(|it| is_due(it)).map(|it| (it.id.clone(), it.to.clone())).collect();
                requested.retain(|it| !is_due(it));
                due
            };
            for (id, to) in due {
                let message = chat.message(&position.user).with("from", to).with("id", chat.session.new_id());
                chat.session.emit(message.with_child(Element::new("received", ns::RECEIPTS).with("id", id)));
            }
        }
        let is_live = chat.session.messages.lock().is_live(chat.id);
        if is_live
            && position.read > last_marker(chat, &position.user)
            && let Some((seq, id)) = Box::pin(marked_message(chat, position)).await?
            && raise_marker(chat, &position.user, seq)
        {
            profiles::load(chat.session, chat.is_room().then_some(&position.user)).await;
            emit(chat, &position.user, "displayed", ns::MARKERS, id);
        }
    }
    Ok(())
}

/// The seq and the id of the last message that the user has read. In a chat, it is one of the other side.
async fn marked_message(chat: Chat<'_>, position: &ReceivedPosition) -> Result<Option<(u64, String)>, Refusal> {
    let is_candidate = |is_own: bool| chat.is_room() || is_own != chat.is_own(&position.user);
    let recent = {
        let state = chat.session.messages.lock();
        let found = state.recent.of(chat.id).find(|it| it.seq <= position.read && is_candidate(it.is_own));
        found.map(|it| (it.seq, it.id.clone().filter(|_| !chat.is_room())))
    };
    let found = match recent {
        // A read for each marker of each occupant would cost a large room too much.
        None if !chat.is_room() => {
            let request = history::before(position.read.saturating_add(1), MARKED_SEARCH);
            let page = history::page(chat, HistoryRequest { messages_only: true, ..request }).await?;
            let header =
                page.entries.iter().map(|it| &it.event.header).rfind(|it| is_candidate(chat.is_own(&it.sender)));
            header.map(|header| (header.seq, SenderIds::of_event(header).map(|ids| ids.id.to_owned())))
        }
        recent => recent,
    };
    Ok(found.map(|(seq, id)| (seq, id.unwrap_or_else(|| chat.assigned_id(seq)))))
}

/// Receipts are not stored for a device that is offline. In the newest chats where this device wrote last, the
/// partner's position is read instead.
pub(super) async fn catch_up(session: &Session) -> Result<(), Refusal> {
    let inbox =
        history::read::<Inbox>(session, InboxRequest { limit: RECENT_CHATS, ..InboxRequest::default() }).await?;
    for entry in inbox.entries {
        let (Some(listed), Some(last)) = (entry.conversation, entry.last_message) else { continue };
        let Ok(id) = ConversationId::new(&listed.conversation) else { continue };
        let chat = Chat::new(session, &id);
        let is_from_this_device = chat.is_own(&last.sender) && last.device == session.device_id;
        let Some(partner) = chat.partner.filter(|_| is_from_this_device && !last.deleted) else { continue };
        let request = ListParticipantsRequest { conversation: listed.conversation, ..Default::default() };
        let participants = history::read::<ListParticipants>(session, request).await?.participants;
        let Some(other) = participants.into_iter().find(|participant| participant.user == partner) else { continue };
        let (name, ns) = match (other.read >= last.seq, other.delivered >= last.seq) {
            (true, _) if raise_marker(chat, partner, last.seq) => ("displayed", ns::MARKERS),
            (false, true) => ("received", ns::RECEIPTS),
            _ => continue,
        };
        let header = EventHeader { client_id: last.client_id.into(), fields: last.fields, ..Default::default() };
        if let Some(ids) = SenderIds::of_event(&header) {
            emit(chat, partner, name, ns, ids.id.to_owned());
        }
    }
    Ok(())
}
