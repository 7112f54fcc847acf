//! Messages in direct conversations and rooms, in both directions, and the archive.

mod archive;
mod body;
mod buttons;
mod changes;
mod chat;
mod delivery;
mod history;
mod ids;
mod merge;
mod ns;
mod receipts;
mod render;
mod send;
mod state;
mod text;
mod typing;

use std::sync::Arc;

use stentor_proto::{Bytes, ids::ConversationId};
use stentor_session::client::{Output, Step};

use self::chat::Chat;
pub(crate) use self::{
    send::message,
    state::{State, own_key},
};
use crate::{
    dispatch::{Iq, IqResult, Update},
    error::StanzaError,
    jid::Target,
    session::Session,
    xml::Element,
};

/// Features that the server, the account and each room advertise for this module.
pub(crate) const SERVER_FEATURES: &[&str] = &[ns::CARBONS, "msgoffline"];
pub(crate) const ACCOUNT_FEATURES: &[&str] = &[ns::MAM, ns::STANZA_ID, ns::RETRACT];
pub(crate) const ROOM_FEATURES: &[&str] = &[ns::MAM, ns::STANZA_ID, ns::RETRACT, ns::MODERATE, ns::REACTIONS];

/// The field of a direct message that names the room in which it was sent as a private message.
const ROOM_FIELD: &str = "xmpp.room";
/// The field with the `xml:lang` of a message.
const LANGUAGE_FIELD: &str = "xmpp.lang";

/// The `<history/>` of a join (XEP-0045, 7.2.14).
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct HistoryLimits {
    pub(crate) max_stanzas: Option<usize>,
    pub(crate) max_chars: Option<usize>,
    pub(crate) since_ms: Option<u64>,
}

pub(crate) async fn iq(session: &Arc<Session>, iq: &Iq<'_>) -> IqResult {
    match (&*iq.payload.ns, &*iq.payload.name, iq.to) {
        (ns::MAM, ..) => return archive::iq(session, iq).await,
        (ns::CARBONS, name @ ("enable" | "disable"), Target::Account | Target::Server) if iq.is_set => {
            session.messages.lock().has_carbons = name == "enable";
            // A chat that fails is tried again at its next event.
            let _ = update_availability(session).await;
        }
        (ns::MODERATE, "moderate", Target::Room { conversation, nick: None })
            if iq.is_set && conversation.direct_users().is_none() =>
        {
            changes::moderate(Chat::new(session, conversation), iq.payload).await?;
        }
        _ => return Err(StanzaError::unsupported()),
    }
    Ok(None)
}

pub(crate) async fn update(session: &Arc<Session>, update: &Update) -> Result<(), StanzaError> {
    let chat = |conversation| Chat::new(session, conversation);
    match update {
        Output::Step { conversation, step: Step::Event(event), .. } => {
            delivery::step(chat(conversation), event.header.seq, Some(event)).await?;
        }
        Output::Step { conversation, step: Step::Hidden(hidden), .. } => {
            Box::pin(delivery::step(chat(conversation), hidden.to, None)).await?;
        }
        Output::State { conversation, head, delivered, read } => {
            Box::pin(delivery::started(chat(conversation), head.0, delivered.0, read.0)).await?;
        }
        Output::ViewChanged { conversation, view } => {
            Box::pin(delivery::view_changed(chat(conversation), view)).await?
        }
        Output::Received { conversation, positions } => {
            Box::pin(receipts::moved(chat(conversation), positions)).await?
        }
        Output::Signaled { conversation, signaled } if buttons::is_answer(signaled) => {
            Box::pin(buttons::answered(session, conversation, signaled)).await;
        }
        Output::Signaled { conversation, signaled } => typing::signaled(session, conversation, signaled),
        Output::Ended { conversation, .. } => drop(session.messages.lock().streams.remove(conversation)),
        Output::UpToDate => {
            session.messages.lock().is_up_to_date = true;
            Box::pin(catch_up_receipts(session)).await;
        }
        _ => {}
    }
    Ok(())
}

/// The client has sent an available presence.
pub(crate) async fn presence_sent(session: &Arc<Session>, priority: i64) -> Result<(), StanzaError> {
    session.messages.lock().priority = Some(priority);
    update_availability(session).await
}

/// A client with a negative priority gets no direct messages (RFC 6121, 8.5.2), unless it has asked for carbons.
async fn update_availability(session: &Arc<Session>) -> Result<(), StanzaError> {
    let change = {
        let state = session.messages.lock();
        let is_available = state.priority.is_some_and(|priority| priority >= 0 || state.has_carbons);
        (state.is_available, is_available)
    };
    match change {
        (false, true) => became_available(session).await?,
        (true, false) => hold_direct_messages(&mut session.messages.lock()),
        _ => {}
    }
    Ok(())
}

/// The client gets the direct messages that it has missed.
async fn became_available(session: &Arc<Session>) -> Result<(), StanzaError> {
    let chats: Vec<_> = {
        let mut state = session.messages.lock();
        state.is_available = true;
        state.streams.keys().filter(|id| id.direct_users().is_some()).cloned().collect()
    };
    // A chat that fails is tried again at its next event.
    let mut result = Ok(());
    for conversation in &chats {
        result = result.and(delivery::resume_chat(Chat::new(session, conversation)).await);
    }
    catch_up_receipts(session).await;
    result
}

async fn catch_up_receipts(session: &Session) {
    let is_due = {
        let state = session.messages.lock();
        state.is_available && state.is_up_to_date && state.streams.keys().any(|id| id.direct_users().is_some())
    };
    if is_due {
        // Receipts can be lost in Stentor, and are not worth an error.
        let _ = receipts::catch_up(session).await;
    }
}

/// Direct messages wait for the client's next presence.
pub(crate) fn became_unavailable(session: &Session) {
    let mut state = session.messages.lock();
    state.priority = None;
    state.typing.stop_own();
    hold_direct_messages(&mut state);
}

fn hold_direct_messages(state: &mut State) {
    state.is_available = false;
    state.streams.iter_mut().filter(|(id, _)| id.direct_users().is_some()).for_each(|(_, it)| it.is_live = false);
}

/// Emits `occupants`, the history of a join and `subject`. The live messages of the room follow without a gap or a repeat.
pub(crate) async fn enter_room(
    session: &Arc<Session>,
    conversation: &ConversationId,
    limits: HistoryLimits,
    occupants: Vec<Element>,
    subject: Element,
) -> Result<(), StanzaError> {
    Box::pin(delivery::enter_room(Chat::new(session, conversation), limits, occupants, subject)).await
}

/// Whether the conversation is a message request that the user has declined.
pub(crate) fn is_declined(session: &Session, conversation: &ConversationId) -> bool {
    session.messages.lock().streams.get(conversation).is_some_and(|stream| stream.is_declined)
}

/// The sender of the event with this seq.
pub(crate) async fn sender_of(
    session: &Arc<Session>,
    conversation: &ConversationId,
    seq: u64,
) -> Result<Option<Bytes>, StanzaError> {
    Ok(history::one(Chat::new(session, conversation), seq).await?.map(|entry| entry.event.header.sender))
}

/// Ends the live messages of a room.
pub(crate) fn exit_room(session: &Session, conversation: &ConversationId) {
    if let Some(stream) = session.messages.lock().streams.get_mut(conversation) {
        stream.is_live = false;
    }
}
