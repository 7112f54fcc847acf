//! Turns events into `<message/>` stanzas. An event has at most one stanza, so that it has one stanza id.

use std::{
    borrow::Cow,
    collections::{BTreeMap, BTreeSet},
};

use stentor_content::buttons::BUTTONS;
use stentor_proto::{
    method::messages::ListReactions,
    record::Event,
    v1::{EventHeader, EventKind, ListReactionsRequest, Reaction, Refusal, Relation},
};

use super::{
    LANGUAGE_FIELD,
    body::references,
    buttons,
    chat::Chat,
    history::{self, Entry, is_message},
    ids::SenderIds,
    ns, text,
};
use crate::{error::StanzaError, hints, jid, profiles, rooms, upload, xml::Element};

pub(super) const ACTION_PREFIX: &str = "/me ";
const ENCRYPTED_TYPE: &[u8] = b"application/vnd.stentor.encrypted";
const ENCRYPTION_NOTICE: &str =
    "[This conversation is end-to-end encrypted. Reading and writing in it need another app.]";
const RETRACTION_FALLBACK: &str = "[A message was deleted.]";
/// One page of reactions. Beyond it, each reaction in a room would cost each occupant several calls.
const MAX_ROOM_REACTIONS: u64 = 100;

/// What is needed of the message that an event refers to.
#[derive(Debug)]
struct Target {
    /// Its `id` attribute, which corrections name.
    id: String,
    /// What replies and reactions name.
    reference: String,
    sender: String,
    is_action: bool,
    is_deleted: bool,
    reply_to: Option<u64>,
    edited_seq: u64,
    files: Vec<String>,
    reactions: Vec<Reaction>,
}

/// Renders the events of one conversation that it was made for.
pub(super) struct Renderer<'a> {
    chat: Chat<'a>,
    targets: BTreeMap<u64, Target>,
    /// The events are from the history, where a message already has the content of its latest edit.
    is_history: bool,
}

fn user(id: &[u8]) -> Cow<'_, str> {
    String::from_utf8_lossy(id)
}

fn is_reaction(header: &EventHeader) -> bool {
    matches!(header.relation(), Relation::ReactionAdded | Relation::ReactionRemoved)
}

/// Whether the event stands for the notice about encryption.
pub(super) fn is_encrypted(header: &EventHeader) -> bool {
    header.relation() == Relation::EncryptionEnabled || header.content_type == ENCRYPTED_TYPE
}

/// Whether the event can have a stanza.
pub(super) fn is_shown(chat: Chat<'_>, event: &Event) -> bool {
    let header = &event.header;
    let has_vanished = || header.vanishes_ms > 0 && header.vanishes_ms <= chat.session.environment.wall_ms();
    match header.relation() {
        Relation::Deleted | Relation::EncryptionEnabled => true,
        _ if header.erased => false,
        Relation::Call => text::of_call(event).is_some(),
        Relation::Edit => !has_vanished(),
        _ => is_reaction(header) || is_message(event) && !has_vanished(),
    }
}

pub(super) fn delay(time_ms: u64) -> Element {
    Element::new("delay", ns::DELAY).with("stamp", format!("{:.3}Z", crate::time::utc(time_ms)))
}

/// Whether the text has the form of a language tag.
pub(super) fn is_language(tag: &str) -> bool {
    tag.len() <= 35
        && tag.split('-').all(|part| (1..=8).contains(&part.len()) && part.bytes().all(|it| it.is_ascii_alphanumeric()))
}

fn body(text: impl Into<String>) -> Element {
    Element::client("body").with_text(text)
}

impl<'a> Renderer<'a> {
    /// Reads the senders' profiles, and the messages that the events refer to.
    pub(super) async fn new(chat: Chat<'a>, events: &[Event], is_history: bool) -> Result<Self, Refusal> {
        let mut renderer = Self { chat, targets: BTreeMap::new(), is_history };
        let users = events.iter().flat_map(|event| [&event.header.sender, &event.header.subject]);
        let profiles = profiles::load(chat.session, users.filter(|user| chat.is_room() || !chat.is_own(user)));
        profiles.await;
        // The codes of buttons name the edit that has set them.
        let with_buttons = events.iter().filter(|event| is_history && event.header.fields.contains_key(BUTTONS));
        let with_buttons: BTreeSet<_> = with_buttons.map(|event| event.header.seq).collect();
        if let Some(&last) = with_buttons.last() {
            Box::pin(renderer.read_targets(with_buttons, last)).await?;
        }
        let headers = || events.iter().map(|event| &event.header).filter(|header| header.about_seq > 0);
        if let Some(last) = headers().map(|header| header.seq).max() {
            Box::pin(renderer.read_targets(headers().map(|header| header.about_seq).collect(), last)).await?;
            let edits = headers().filter(|header| header.relation() == Relation::Edit);
            let replied = edits.filter_map(|edit| renderer.targets.get(&edit.about_seq)?.reply_to).collect();
            Box::pin(renderer.read_targets(replied, last)).await?;
        }
        Ok(renderer)
    }

    async fn read_targets(&mut self, seqs: BTreeSet<u64>, at_least_seq: u64) -> Result<(), Refusal> {
        let chat = self.chat;
        let add = |Entry { event: Event { header, .. }, related }| {
            let ids = SenderIds::of_event(&header);
            // A deletion removes the fields that hold long ids.
            let remembered =
                || chat.session.messages.lock().recent.of(chat.id).find(|it| it.seq == header.seq)?.id.clone();
            let id =
                ids.map(|ids| ids.id.to_owned()).or_else(remembered).unwrap_or_else(|| chat.assigned_id(header.seq));
            let reference = match chat.is_room() {
                true => chat.assigned_id(header.seq),
                false => ids.and_then(|ids| ids.origin).unwrap_or(&id).to_owned(),
            };
            let target = Target {
                id,
                reference,
                sender: user(&header.sender).into_owned(),
                is_action: header.kind() == EventKind::Action,
                is_deleted: header.erased,
                reply_to: (header.relation() == Relation::Reply).then_some(header.about_seq),
                edited_seq: related.edited_seq,
                files: header.files.iter().map(|file| file.id.clone()).collect(),
                reactions: related.reactions,
            };
            self.targets.insert(header.seq, target);
        };
        history::pick(chat, &Vec::from_iter(seqs), at_least_seq, add).await
    }

    /// The stanza of an event that [`is_shown`], unless the message that it refers to is gone.
    pub(super) async fn stanza(&self, event: &Event) -> Result<Option<Element>, StanzaError> {
        let (chat, header) = (self.chat, &event.header);
        let message = match (header.relation(), self.targets.get(&header.about_seq)) {
            _ if is_encrypted(header) => Some(chat.message("").with_child(body(ENCRYPTION_NOTICE))),
            _ if is_message(event) => self.message(event).await?,
            (Relation::Call, _) => {
                let caller = user(if header.subject.is_empty() { &header.sender } else { &header.subject });
                text::of_call(event).map(|text| chat.message(&caller).with_child(body(text)))
            }
            (Relation::Deleted, Some(target)) => Some(self.retraction(header, target)),
            (_, Some(target)) if target.is_deleted => None,
            (Relation::Edit, Some(target)) => Box::pin(self.correction(event, target)).await?,
            (_, Some(target)) if is_reaction(header) => Box::pin(self.reactions(header, target)).await?,
            _ => None,
        };
        Ok(message.map(|message| self.with_ids(message, header)))
    }

    fn with_ids(&self, mut message: Element, header: &EventHeader) -> Element {
        let chat = self.chat;
        let (id, origin) = match SenderIds::of_event(header) {
            Some(ids) => (ids.id.to_owned(), ids.origin.map(str::to_owned)),
            None => (chat.assigned_id(header.seq), Some(chat.assigned_id(header.seq))),
        };
        message.set("id", id);
        let archive = if chat.is_room() { chat.jid() } else { chat.session.bare_jid.clone() };
        let stanza_id = Element::new("stanza-id", ns::STANZA_ID).with("id", chat.stanza_id(header).to_string());
        message
            .with_children(origin.map(|id| Element::new("origin-id", ns::STANZA_ID).with("id", id)))
            .with_child(stanza_id.with("by", archive))
    }

    async fn message(&self, event: &Event) -> Result<Option<Element>, StanzaError> {
        let header = &event.header;
        let files = header.files.iter().map(|file| file.id.clone()).collect();
        let reply_to = (header.relation() == Relation::Reply).then_some(header.about_seq);
        let message = self.content(event, header.kind() == EventKind::Action, files, reply_to).await?;
        Ok(message.map(|message| message.with_child(Element::new("markable", ns::MARKERS))))
    }

    /// A correction replaces the whole stanza, so it repeats the files and the reply of the message.
    async fn correction(&self, event: &Event, target: &Target) -> Result<Option<Element>, StanzaError> {
        if self.is_history && target.edited_seq > event.header.seq {
            return Ok(None);
        }
        let message = self.content(event, target.is_action, target.files.clone(), target.reply_to).await?;
        Ok(message.map(|message| message.with_child(Element::new("replace", ns::CORRECT).with("id", &target.id))))
    }

    async fn content(
        &self,
        event: &Event,
        is_action: bool,
        files: Vec<String>,
        reply_to: Option<u64>,
    ) -> Result<Option<Element>, StanzaError> {
        let (chat, sender) = (self.chat, user(&event.header.sender));
        let mut text = text::of_content(event);
        let content_bytes = text.len();
        if is_action {
            text.insert_str(0, ACTION_PREFIX);
        }
        // An admin token can write in the chat of two other users, which has no address for a third.
        if chat.partner.is_some_and(|partner| !sender.is_empty() && sender != partner && !chat.is_own(&*sender)) {
            text.insert_str(0, &format!("[{sender}] "));
        }
        let mut extras = references(chat, event, &text, text.len() - content_bytes);
        let urls = if files.is_empty() { Vec::new() } else { Box::pin(self.urls(files)).await? };
        for url in &urls {
            text.extend([if text.is_empty() { "" } else { "\n" }, url]);
        }
        if !event.header.fields.is_empty() && profiles::is_bot(chat.session, &sender) {
            let edited_seq =
                self.targets.get(&event.header.seq).filter(|_| self.is_history).map_or(0, |it| it.edited_seq);
            extras.extend(buttons::render(&event.header, event.header.seq.max(edited_seq), &mut text));
        }
        extras.extend(
            profiles::name_element(chat.session, &sender).filter(|_| chat.partner.is_none_or(|it| it == sender)),
        );
        extras.extend(self.timer(&event.header));
        if text.is_empty() {
            return Ok(None);
        }
        let attachment = |url| Element::new("x", ns::OOB).with_child(Element::new("url", ns::OOB).with_text(url));
        let reply = reply_to.and_then(|seq| self.targets.get(&seq)).map(|target| {
            Element::new("reply", ns::REPLY).with("id", &target.reference).with("to", chat.author_jid(&target.sender))
        });
        let language = event.header.fields.get(LANGUAGE_FIELD).filter(|language| is_language(language));
        let mut message = chat.message(&sender).with_child(body(text).with_optional("xml:lang", language));
        // The partner's XMPP clients have addresses of their own.
        if chat.partner == Some(&sender)
            && !event.header.device.is_empty()
            && SenderIds::of_event(&event.header).is_some()
        {
            message.set("from", format!("{}/{}", chat.jid(), jid::encode(&user(&event.header.device))));
        }
        Ok(Some(message.with_children(urls.into_iter().map(attachment)).with_children(reply).with_children(extras)))
    }

    /// The time that a vanishing message has left (XEP-0466).
    fn timer(&self, header: &EventHeader) -> Option<Element> {
        let left_ms = match (header.vanish_after_read_ms, header.vanishes_ms) {
            (0, 0) => return None,
            (0, at_ms) => at_ms.saturating_sub(self.chat.session.environment.wall_ms()),
            (after_read_ms, _) => after_read_ms,
        };
        Some(Element::new("ephemeral", hints::EPHEMERAL).with("timer", left_ms.div_ceil(1_000).max(1).to_string()))
    }

    async fn urls(&self, ids: Vec<String>) -> Result<Vec<String>, StanzaError> {
        let Chat { session, id, .. } = self.chat;
        let mut urls = Vec::new();
        for file in ids {
            urls.extend(upload::download_url(session, id, &file).await?);
        }
        Ok(urls)
    }

    /// Clients accept a retraction only from the author, and a moderation (XEP-0425) only from the room.
    fn retraction(&self, header: &EventHeader, target: &Target) -> Element {
        let (chat, deleter) = (self.chat, user(&header.sender));
        let retract = Element::new("retract", ns::RETRACT)
            .with("id", if chat.is_room() { &target.reference } else { &target.id });
        let message = if chat.is_room() && (deleter != target.sender || deleter.is_empty()) {
            let occupant = (!deleter.is_empty()).then(|| rooms::occupant_id(chat.id, &deleter));
            let moderated = Element::new("moderated", ns::MODERATE).with("by", chat.author_jid(&deleter));
            chat.message("").with_child(retract.with_child(moderated.with_children(occupant)))
        } else {
            chat.message(&target.sender).with_child(retract)
        };
        message
            .with_child(Element::new("fallback", ns::FALLBACK).with("for", ns::RETRACT))
            .with_child(body(RETRACTION_FALLBACK))
    }

    /// The present set of the user's reactions, and not that of the event's time. The last stanza is right either way.
    async fn reactions(&self, header: &EventHeader, target: &Target) -> Result<Option<Element>, StanzaError> {
        let reactor = user(if header.subject.is_empty() { &header.sender } else { &header.subject });
        // A channel with concealed subscribers does not name who reacts.
        if reactor.is_empty() {
            return Ok(None);
        }
        let is_own = self.chat.is_own(&*reactor);
        let possible = target.reactions.iter().filter(|it| if is_own { it.own } else { it.count > u32::from(it.own) });
        let mut set: Vec<String> = possible.map(|it| it.reaction.clone()).collect();
        if self.chat.is_room() && !is_own && !set.is_empty() {
            if target.reactions.iter().map(|it| u64::from(it.count)).sum::<u64>() > MAX_ROOM_REACTIONS {
                return Ok(None);
            }
            set = self.list_reactions(header.about_seq, &reactor).await?;
        }
        let children = set.into_iter().map(|reaction| Element::new("reaction", ns::REACTIONS).with_text(reaction));
        let reactions = Element::new("reactions", ns::REACTIONS).with("id", &target.reference).with_children(children);
        Ok(Some(self.chat.message(&reactor).with_child(reactions)))
    }

    async fn list_reactions(&self, seq: u64, reactor: &str) -> Result<Vec<String>, Refusal> {
        let request = ListReactionsRequest { conversation: self.chat.id.as_str().into(), seq, ..Default::default() };
        let page = history::read::<ListReactions>(self.chat.session, request).await?;
        let own = page.reactions.into_iter().filter(|it| it.user == reactor && it.choice.is_none());
        Ok(own.map(|it| it.reaction).collect())
    }
}
