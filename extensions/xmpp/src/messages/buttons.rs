//! A bot's buttons and reply keyboard, as lines of text and as quick responses (XEP-0439). A button with data has a code
//! such as `!42.1`: the seq of the event that has shown it, and its number. A body of just that code presses it.

use serde_json::Value;
use stentor_content::buttons::{BUTTONS, Button, Buttons, KEYBOARD, Keyboard, is_web_url};
use stentor_proto::{
    ids::ConversationId,
    method::bots::PressButton,
    reason::Reason,
    v1::{EventHeader, PressButtonRequest, Relation, Signaled},
};

use super::{
    chat::Chat,
    history::{self, Entry},
    ns, send,
};
use crate::{error::StanzaError, profiles, session::Session, xml::Element};

const ANSWER_TYPE: &str = "application/vnd.stentor.bot-answer+json";

fn buttons(header: &EventHeader) -> Vec<Button> {
    let parsed = header.fields.get(BUTTONS).and_then(|json| serde_json::from_str::<Buttons>(json).ok());
    parsed.unwrap_or_default().rows.concat()
}

fn keys(header: &EventHeader) -> Vec<Button> {
    let parsed = header.fields.get(KEYBOARD).and_then(|json| serde_json::from_str::<Keyboard>(json).ok());
    parsed.unwrap_or_default().rows.concat()
}

/// Appends the buttons of a bot's message to its text, and returns the quick responses. `seq` is that of the event with
/// these fields.
pub(super) fn render(header: &EventHeader, seq: u64, text: &mut String) -> Vec<Element> {
    let (mut responses, mut number) = (Vec::new(), 0);
    let all = buttons(header).into_iter().map(|it| (it, false)).chain(keys(header).into_iter().map(|it| (it, true)));
    for (button, is_key) in all {
        let label = button.text.replace(char::is_control, " ");
        let (action, response) = match button {
            Button { app: Some(_), .. } => (" needs another app".to_owned(), None),
            Button { text, .. } if is_key => (String::new(), Some(text)),
            Button { data: Some(_), .. } => {
                number += 1;
                (format!(" send !{seq}.{number}"), Some(format!("!{seq}.{number}")))
            }
            Button { url: Some(url), .. } if is_web_url(&url) => (format!(" {url}"), None),
            _ => continue,
        };
        text.extend([if text.is_empty() { "[" } else { "\n[" }, &label, "]", &action]);
        responses
            .extend(response.map(|it| Element::new("response", ns::RESPONSE).with("value", it).with("label", label)));
    }
    responses
}

/// The seq and the number in a body that has the form of a code.
pub(super) fn code(text: &str) -> Option<(u64, usize)> {
    let (seq, number) = text.trim().strip_prefix('!')?.split_once('.')?;
    Some((seq.parse().ok().filter(|seq| (1..u64::MAX).contains(seq))?, number.parse().ok()?))
}

/// Presses a button. False: the code names no event of a bot, so it is an ordinary text.
pub(super) async fn press(chat: Chat<'_>, stanza: &Element, (seq, number): (u64, usize)) -> Result<bool, StanzaError> {
    let session = chat.session;
    let Some(Entry { event, related }) = history::one(chat, seq).await? else { return Ok(false) };
    let (header, sender) = (&event.header, String::from_utf8_lossy(&event.header.sender));
    profiles::load(session, [&header.sender]).await;
    // The server refuses the press if an unknown sender is no bot.
    if sender.is_empty() || profiles::with(session, &sender, |known| known.is_bot) == Some(false) {
        return Ok(false);
    }
    // The buttons of an edited message are no longer those that the code was made for.
    let data = number.checked_sub(1).filter(|_| related.edited_seq == 0);
    let data = data.and_then(|at| buttons(header).into_iter().filter_map(|button| button.data).nth(at));
    let data = data.ok_or_else(|| Reason::UnknownButton.with("the bot's message has no such button any more"))?;
    let seq = if header.relation() == Relation::Edit { header.about_seq } else { seq };
    let (conversation, client_id) = (chat.id.to_string(), send::stored_ids(session, stanza).client_id);
    session.messages.lock().has_pressed = true;
    session.call_with_retries::<PressButton>(PressButtonRequest { conversation, seq, data, client_id }).await?;
    // A client takes a room's message for unsent until it is reflected.
    if chat.is_room() {
        let reflected = chat.message(session.user.as_str()).with_optional("id", stanza.attribute("id"));
        session.emit(reflected.with_children(stanza.child("body", ns::CLIENT).cloned()));
    }
    Ok(true)
}

pub(super) fn is_answer(signaled: &Signaled) -> bool {
    signaled.content_type == ANSWER_TYPE
}

/// Shows a bot's private answer to a client that has pressed a button. Anybody can send such a signal.
pub(super) async fn answered(session: &Session, conversation: &ConversationId, signaled: &Signaled) {
    let is_awaited = {
        let state = session.messages.lock();
        state.has_pressed && state.is_live(conversation) && signaled.to_user == session.user.as_str()
    };
    let Some(answer) = serde_json::from_slice::<Value>(&signaled.body).ok().filter(|_| is_awaited) else { return };
    profiles::load(session, [&signaled.user]).await;
    let parts = [answer["text"].as_str(), answer["url"].as_str().filter(|url| is_web_url(url))];
    let parts: Vec<_> = parts.into_iter().flatten().filter(|part| !part.is_empty()).collect();
    if !parts.is_empty() && profiles::is_bot(session, &signaled.user) {
        let chat = Chat::new(session, conversation);
        let text = [if chat.is_room() { "[Only for you] " } else { "" }, &parts.join("\n")].concat();
        let message = chat.message(&signaled.user).with("id", session.new_id());
        session.emit(message.with_child(Element::client("body").with_text(text)));
    }
}
