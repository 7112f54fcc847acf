//! Maps chat states (XEP-0085) to the typing signal and back. A chat state lasts until the next one, while a signal
//! is repeated and times out, so each direction needs a timer.

use std::sync::Arc;

use stentor_proto::{
    ids::ConversationId,
    v1::{Signal, Signaled},
};
use stentor_session::signals::TYPING;

use super::{chat::Chat, ns};
use crate::{session::Session, xml::Element};

/// The times of the SDKs.
const REPEAT_MS: u64 = 3_000;
const TIMEOUT_MS: u64 = 5_000;
/// A client that never leaves `composing` stops typing after this time.
const MAX_COMPOSING_MS: u64 = 30_000;
const MAX_TYPISTS: usize = 16;

#[derive(Debug, Default)]
pub(super) struct Typing {
    /// Where the client is composing, and until when.
    own: Option<(ConversationId, u64)>,
    is_repeating: bool,
    /// Each has a task, which removes it.
    typists: Vec<Typist>,
}

#[derive(Debug)]
struct Typist {
    conversation: ConversationId,
    user: String,
    until_ms: u64,
    /// The client shows the user as composing. A message of the user ends that.
    is_shown: bool,
}

impl Typing {
    pub(super) fn stop_own(&mut self) {
        self.own = None;
    }

    fn position(&self, conversation: &ConversationId, user: &[u8]) -> Option<usize> {
        self.typists.iter().position(|it| it.conversation == *conversation && it.user.as_bytes() == user)
    }

    fn typist(&mut self, conversation: &ConversationId, user: &[u8]) -> Option<&mut Typist> {
        self.position(conversation, user).and_then(|at| self.typists.get_mut(at))
    }
}

pub(super) fn has_sent(typing: &mut Typing, conversation: &ConversationId, user: &[u8]) {
    if let Some(typist) = typing.typist(conversation, user) {
        typist.is_shown = false;
    }
}

fn signal(session: &Session, conversation: &ConversationId) {
    let signal =
        Signal { conversation: conversation.as_str().into(), content_type: TYPING.into(), ..Signal::default() };
    session.device.lock().signal(signal);
}

/// Handles the chat state of a client's stanza, if it has one.
pub(super) fn chat_state(session: &Arc<Session>, conversation: &ConversationId, stanza: &Element) {
    let Some(chat_state) = stanza.children().find(|child| child.ns == ns::CHAT_STATES) else { return };
    let was_repeating = {
        let mut state = session.messages.lock();
        if chat_state.name != "composing" || !state.streams.contains_key(conversation) {
            state.typing.own.take_if(|(own, _)| own == conversation);
            return;
        }
        state.typing.own = Some((conversation.clone(), session.environment.now_ms() + MAX_COMPOSING_MS));
        std::mem::replace(&mut state.typing.is_repeating, true)
    };
    signal(session, conversation);
    if !was_repeating {
        session.spawn(Box::pin(repeat(session.clone())));
    }
}

async fn repeat(session: Arc<Session>) {
    loop {
        session.environment.sleep(REPEAT_MS).await;
        let own = {
            let typing = &mut session.messages.lock().typing;
            typing.own.take_if(|(_, until_ms)| *until_ms <= session.environment.now_ms());
            typing.is_repeating = typing.own.is_some();
            typing.own.clone()
        };
        let Some((conversation, _)) = own else { return };
        signal(&session, &conversation);
    }
}

fn emit(session: &Session, conversation: &ConversationId, user: &str, chat_state: &'static str) {
    if session.messages.lock().is_live(conversation) {
        session
            .emit(Chat::new(session, conversation).message(user).with_child(Element::new(chat_state, ns::CHAT_STATES)));
    }
}

pub(super) fn signaled(session: &Arc<Session>, conversation: &ConversationId, signaled: &Signaled) {
    let user = &signaled.user;
    if signaled.content_type != TYPING
        || user == session.user.as_str()
        || !session.messages.lock().is_live(conversation)
    {
        return;
    }
    let until_ms = session.environment.now_ms() + TIMEOUT_MS;
    let (is_known, was_shown) = {
        let typing = &mut session.messages.lock().typing;
        if let Some(typist) = typing.typist(conversation, user.as_bytes()) {
            typist.until_ms = until_ms;
            (true, std::mem::replace(&mut typist.is_shown, true))
        } else if typing.typists.len() < MAX_TYPISTS {
            typing.typists.push(Typist {
                conversation: conversation.clone(),
                user: user.clone(),
                until_ms,
                is_shown: true,
            });
            (false, false)
        } else {
            return;
        }
    };
    if !was_shown {
        emit(session, conversation, user, "composing");
    }
    if !is_known {
        session.spawn(Box::pin(time_out(session.clone(), conversation.clone(), user.clone())));
    }
}

async fn time_out(session: Arc<Session>, conversation: ConversationId, user: String) {
    let left_ms = || {
        let until_ms =
            session.messages.lock().typing.typist(&conversation, user.as_bytes()).map_or(0, |it| it.until_ms);
        until_ms.saturating_sub(session.environment.now_ms())
    };
    while let wait_ms @ 1.. = left_ms() {
        session.environment.sleep(wait_ms).await;
    }
    let was_shown = {
        let typing = &mut session.messages.lock().typing;
        typing.position(&conversation, user.as_bytes()).is_some_and(|at| typing.typists.swap_remove(at).is_shown)
    };
    if was_shown {
        emit(&session, &conversation, &user, "active");
    }
}
