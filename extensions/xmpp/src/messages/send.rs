//! Handles a client's `<message/>`: finds its conversation, and stores its body as a message.

use std::sync::Arc;

use stentor_gateway::extension::FILES_PATH;
use stentor_proto::{
    ids::{ConversationId, Seq, UserId},
    method::conversations::Create,
    reason::Reason,
    v1::{self, ConversationKind, CreateRequest, EventKind},
};

use super::{
    LANGUAGE_FIELD, ROOM_FIELD,
    body::Body,
    buttons, changes,
    chat::Chat,
    history::{self, Author},
    ids::{SenderIds, Stored},
    ns, receipts, render, typing,
};
use crate::{
    contacts,
    dispatch::Pending,
    error::{Condition, StanzaError},
    hints,
    jid::Target,
    session::Session,
    upload,
    xml::Element,
};

/// OMEMO in its three versions, OpenPGP in its two, and the marker of any other scheme (XEP-0380).
const ENCRYPTION: [&str; 6] = [
    "eu.siacs.conversations.axolotl",
    "urn:xmpp:omemo:1",
    "urn:xmpp:omemo:2",
    "jabber:x:encrypted",
    "urn:xmpp:openpgp:0",
    "urn:xmpp:eme:0",
];
/// Payloads that need no body.
const HANDLED: [&str; 6] = [ns::RETRACT, ns::REACTIONS, ns::RECEIPTS, ns::MARKERS, ns::CHAT_STATES, ns::OOB];
const MAX_FILES: usize = 10;

pub(crate) async fn message(
    session: &Arc<Session>,
    stanza: &Element,
    to: &Target,
) -> Result<Option<Pending>, StanzaError> {
    let kind = stanza.attribute("type");
    let text = stanza.child("body", ns::CLIENT).map(Element::text).unwrap_or_default();
    let has_content = !text.is_empty() || stanza.children().any(|child| HANDLED.contains(&&*child.ns));
    let is_encrypted = stanza.children().any(|child| ENCRYPTION.contains(&&*child.ns));
    let conversation = match to {
        Target::User { user, .. }
            if *user == session.user || kind == Some("error") || !has_content && !is_encrypted =>
        {
            return contacts::route_message(session, stanza, to);
        }
        _ if kind == Some("error") => return Ok(None),
        Target::User { user, .. } if kind != Some("groupchat") => ConversationId::direct(&session.user, user),
        Target::Room { conversation, nick: None } if kind == Some("groupchat") => joined(session, conversation)?,
        Target::Room { .. } => return Err(StanzaError::bad_request("a message to a room needs the type `groupchat`")),
        _ => return Err(StanzaError::unsupported()),
    };
    if is_encrypted {
        let text = "this server does not carry OMEMO or OpenPGP messages; turn encryption off for this chat";
        return Err(StanzaError::new(Condition::FeatureNotImplemented, text));
    }
    if !has_content {
        return Err(StanzaError::new(
            Condition::FeatureNotImplemented,
            "a room carries no message with only this payload",
        ));
    }
    let chat = Chat::new(session, &conversation);
    if let Some(change) = changes::of(stanza) {
        return Box::pin(changes::apply(chat, stanza, change, text)).await.map(|()| None);
    }
    if let Some(marker) = receipts::of(stanza) {
        Box::pin(receipts::apply(chat, marker)).await?;
    }
    if text.is_empty() && stanza.child("x", ns::OOB).is_none() {
        typing::chat_state(session, &conversation, stanza);
        return Ok(None);
    }
    let timer_ms = hints::check(stanza)?;
    if let Some(code) = buttons::code(&text)
        && Box::pin(buttons::press(chat, stanza, code)).await?
    {
        return Ok(None);
    }
    let exists = session.messages.lock().streams.contains_key(&conversation);
    if let (Target::User { user, .. }, false) = (to, exists) {
        Box::pin(create(session, user, &conversation)).await?;
    }
    let mut draft = Draft { body: Body::new(chat, stanza, text), reply_to: 0, files: Vec::new(), timer_ms };
    if draft.body.text.contains(FILES_PATH)
        || stanza.children().any(|child| child.ns == ns::REPLY || child.ns == ns::OOB)
    {
        Box::pin(draft.resolve(chat, stanza)).await?;
    }
    Ok(Some(send(session, &conversation, stanza, draft)))
}

fn joined(session: &Session, room: &ConversationId) -> Result<ConversationId, StanzaError> {
    match room.direct_users().is_none() && session.messages.lock().is_live(room) {
        true => Ok(room.clone()),
        false => Err(StanzaError::new(Condition::NotAcceptable, "only occupants can send messages to a room")),
    }
}

async fn create(session: &Session, partner: &UserId, conversation: &ConversationId) -> Result<(), StanzaError> {
    let (kind, participants) = (ConversationKind::Direct.into(), vec![partner.to_string()]);
    session.call::<Create>(CreateRequest { kind, participants, ..CreateRequest::default() }).await?;
    session.messages.lock().stream(conversation);
    Ok(())
}

struct Draft {
    body: Body,
    reply_to: u64,
    files: Vec<String>,
    /// It counts from the first read. 0: none.
    timer_ms: u64,
}

impl Draft {
    /// Finds the message that is replied to, and the uploads. What is not found stays in the text.
    async fn resolve(&mut self, chat: Chat<'_>, stanza: &Element) -> Result<(), StanzaError> {
        let session = chat.session;
        if let Some(id) = stanza.child("reply", ns::REPLY).and_then(|reply| reply.attribute("id")) {
            let found = history::find_message(chat, id, replied_author(chat, stanza)).await?;
            if let Some(entry) = found.filter(|entry| !entry.event.header.erased) {
                self.reply_to = entry.event.header.seq;
                self.body.remove_quote(stanza);
            }
        }
        let key = stored_ids(session, stanza).client_id;
        let mut urls = attachment_urls(stanza);
        if urls.is_empty() && !self.body.text.trim().contains(char::is_whitespace) {
            // Some clients send an upload's URL as the body alone.
            urls.extend(Some(self.body.text.trim().to_owned()).filter(|text| text.contains(FILES_PATH)));
        }
        for url in urls {
            if let Some(file) = upload::attach(session, chat.id, &url, &key).await? {
                self.body.remove_url(&url);
                self.files.push(file);
            } else if !self.body.text.contains(&url) {
                self.body.text.extend([if self.body.text.is_empty() { "" } else { "\n" }, &url]);
            }
        }
        Ok(())
    }
}

pub(super) fn attachment_urls(stanza: &Element) -> Vec<String> {
    let urls = stanza.children().filter(|child| child.is("x", ns::OOB)).filter_map(|x| x.child("url", ns::OOB));
    let mut urls: Vec<_> =
        urls.map(|url| url.text().trim().to_owned()).filter(|url| !url.is_empty()).take(MAX_FILES).collect();
    urls.dedup();
    urls
}

fn replied_author(chat: Chat<'_>, stanza: &Element) -> Author {
    let to = stanza.child("reply", ns::REPLY).and_then(|reply| reply.attribute("to")).filter(|_| !chat.is_room());
    match to.and_then(|jid| jid.split('/').next()) {
        Some(bare) if bare == chat.session.bare_jid => Author::Own,
        Some(_) => Author::Other,
        None => Author::Any,
    }
}

/// How a stanza's ids are stored. Only ids that are unique by their form make a resend idempotent.
pub(super) fn stored_ids(session: &Session, stanza: &Element) -> Stored {
    let store = |ids: SenderIds<'_>| ids.store((!ids.are_unique()).then(|| salt(session)));
    SenderIds::of_stanza(stanza).map(store).unwrap_or_default()
}

pub(super) fn salt(session: &Session) -> u64 {
    session.environment.random() as u64
}

/// The seq of a room's message that the user has sent with this id and text before. The mentions of a resend can
/// differ, because they depend on the nicknames that the session knows.
async fn first_copy(chat: Chat<'_>, id: &str, send: &v1::Send) -> Option<Seq> {
    if !chat.is_room() || !send.files.is_empty() {
        return None;
    }
    let event = history::find_event(chat, id, Author::Own).await.ok()??.event;
    let is_same = chat.is_own(&event.header.sender) && event.header.kind == send.kind && event.body == send.body;
    is_same.then_some(Seq(event.header.seq))
}

fn send(session: &Arc<Session>, conversation: &ConversationId, stanza: &Element, mut draft: Draft) -> Pending {
    let is_action = draft.body.remove_action_prefix();
    let Stored { client_id, mut fields } = stored_ids(session, stanza);
    let room = stanza.child("private", ns::ROOM).and_then(|private| private.attribute("room"));
    fields.extend(room.map(|room| (ROOM_FIELD.to_owned(), room.to_owned())));
    let language =
        stanza.child("body", ns::CLIENT).and_then(|body| body.attribute("xml:lang")).or(stanza.attribute("xml:lang"));
    fields.extend(language.filter(|it| render::is_language(it)).map(|it| (LANGUAGE_FIELD.to_owned(), it.to_owned())));
    let kind = if is_action { EventKind::Action } else { EventKind::Message }.into();
    let Draft { body, reply_to, files, timer_ms } = draft;
    let (text, entities) = body.into_parts(Chat::new(session, conversation));
    let mut send =
        v1::Send { client_id, kind, body: text.into(), entities, reply_to, fields, files, ..Default::default() };
    (send.vanish_after_ms, send.vanish_from_read) = (timer_ms, timer_ms > 0);
    let ids = SenderIds::of_stanza(stanza).map(|ids| (ids.id.to_owned(), ids.origin.map(str::to_owned)));
    let wants_receipt = conversation.direct_users().is_some() && stanza.child("request", ns::RECEIPTS).is_some();
    let receipt_from = stanza.attribute("to").filter(|_| wants_receipt).map(str::to_owned);
    let answer = session.send(conversation, send.clone());
    {
        let mut state = session.messages.lock();
        state.sends_in_flight += 1;
        state.typing.stop_own();
    }
    let (session, conversation) = (session.clone(), conversation.clone());
    Box::pin(async move {
        let mut result = answer.await;
        let is_reused = result.as_ref().is_err_and(|refusal| refusal.reason == Reason::ClientIdReused.code());
        if is_reused && let Some((id, origin)) = &ids {
            let (chat, id) = (Chat::new(&session, &conversation), origin.as_deref().unwrap_or(id));
            result = Box::pin(first_copy(chat, id, &send)).await.map_or(result, Ok);
        }
        // The client has used the id before, for another message.
        if let (Err(refusal), Some((id, origin))) = (&result, &ids)
            && refusal.reason == Reason::ClientIdReused.code()
        {
            let stored = SenderIds { id, origin: origin.as_deref() }.store(Some(salt(&session)));
            let mut send = v1::Send { client_id: stored.client_id, ..send };
            send.fields.extend(stored.fields);
            result = session.send(&conversation, send).await;
        }
        let mut state = session.messages.lock();
        state.sends_in_flight -= 1;
        if state.sends_in_flight == 0 {
            state.changed.notify_waiters();
        }
        let seq = result?;
        if let Some(((id, _), to)) = ids.zip(receipt_from) {
            receipts::request(&mut state, receipts::Requested { conversation, seq: seq.0, id, to });
        }
        Ok(())
    })
}
