//! The body of a client's message with its mentions (XEP-0372), and the mentions of a stored message. XMPP counts code
//! points, and Stentor counts bytes.

use std::ops::Range;

use prost::Message;
use stentor_proto::{
    record::Event,
    v1::{EntityKind, TextEntity},
};

use super::{chat::Chat, ns, render::ACTION_PREFIX};
use crate::{
    jid::{self, Target},
    rooms,
    xml::Element,
};

/// Further mentions stay plain text. Entities share 2 KiB with the fields.
const MAX_MENTIONS: usize = 100;
const MAX_MENTION_BYTES: usize = 1_200;

pub(super) struct Body {
    pub(super) text: String,
    subject: String,
    mentions: Vec<TextEntity>,
}

/// The bytes of the code points between two attributes. An end beyond the text stands for its end.
fn range_of(text: &str, element: &Element, start: &str) -> Option<Range<usize>> {
    let byte = |name| {
        let code_point = element.attribute(name)?.parse().ok()?;
        Some(text.char_indices().nth(code_point).map_or(text.len(), |(at, _)| at))
    };
    Some(byte(start)?..byte("end")?).filter(|range| !range.is_empty())
}

fn entity(kind: EntityKind, range: Range<usize>, value: String) -> TextEntity {
    TextEntity { kind: kind.into(), start: range.start as u32, length: range.len() as u32, value }
}

fn mention(chat: Chat<'_>, text: &str, reference: &Element) -> Option<TextEntity> {
    let (session, jid) = (chat.session, jid::of_uri(reference.attribute("uri")?)?);
    let user = match session.domain.target(Some(&jid), &session.user).ok()? {
        Target::User { user, .. } => Some(user),
        Target::Account => Some(session.user.clone()),
        Target::Room { conversation, nick } if conversation == *chat.id && chat.is_room() => match nick {
            Some(nick) => Some(rooms::user_of_nick(session, chat.id, &nick)?),
            None => None,
        },
        _ => return None,
    };
    let kind = if user.is_some() { EntityKind::Mention } else { EntityKind::MentionAll };
    Some(entity(kind, range_of(text, reference, "begin")?, user.map(|user| user.to_string()).unwrap_or_default()))
}

impl Body {
    /// A reference that names nobody, or no part of the text, is no reason to lose the message.
    pub(super) fn new(chat: Chat<'_>, stanza: &Element, text: String) -> Self {
        let references = stanza.children().filter(|it| it.is("reference", ns::REFERENCE));
        let references = references.filter(|it| it.attribute("type") == Some("mention")).take(MAX_MENTIONS);
        let mentions = references.filter_map(|reference| mention(chat, &text, reference)).collect();
        let subject = stanza.child("subject", ns::CLIENT).map(Element::text).unwrap_or_default().trim().to_owned();
        Self { text, subject, mentions }
    }

    /// Removes ascending ranges of bytes, and the mentions that they touch.
    fn remove(&mut self, ranges: &[Range<usize>]) {
        self.mentions.retain_mut(|mention| {
            let (start, end) = (mention.start as usize, (mention.start + mention.length) as usize);
            let before = ranges.iter().filter(|range| range.end <= start);
            mention.start -= before.map(ExactSizeIterator::len).sum::<usize>() as u32;
            !ranges.iter().any(|range| range.start < end && start < range.end)
        });
        let (mut kept, mut from) = (String::with_capacity(self.text.len()), 0);
        for range in ranges {
            kept.push_str(&self.text[from..range.start]);
            from = range.end;
        }
        self.text = kept + &self.text[from..];
    }

    /// Removes the quote that a reply has for clients without replies (XEP-0428).
    pub(super) fn remove_quote(&mut self, stanza: &Element) {
        let is_quote = |it: &&Element| it.is("fallback", ns::FALLBACK) && it.attribute("for") == Some(ns::REPLY);
        let quote = stanza.children().find(is_quote).and_then(|it| it.child("body", ns::FALLBACK));
        let quote = quote.and_then(|quote| range_of(&self.text, quote, "start"));
        self.remove(quote.filter(|quote| quote.len() < self.text.len()).as_slice());
    }

    pub(super) fn remove_url(&mut self, url: &str) {
        let places: Vec<_> = self.text.match_indices(url).map(|(at, _)| at..at + url.len()).collect();
        self.remove(&places);
        let end = self.text.trim_end().len();
        self.remove(&[0..end - self.text.trim().len(), end..self.text.len()]);
    }

    /// Returns whether the body was an action.
    pub(super) fn remove_action_prefix(&mut self) -> bool {
        let is_action = self.text.len() > ACTION_PREFIX.len() && self.text.starts_with(ACTION_PREFIX);
        self.remove(is_action.then_some(0..ACTION_PREFIX.len()).as_slice());
        is_action
    }

    /// Scripts put an alert's name into the subject, which becomes the first line.
    fn prepend_subject(&mut self) {
        let is_repeated =
            self.text.strip_prefix(&self.subject).is_some_and(|rest| !rest.starts_with(char::is_alphanumeric));
        if !self.subject.is_empty() && !is_repeated {
            let line = format!("{}{}", self.subject, if self.text.is_empty() { "" } else { "\n" });
            self.mentions.iter_mut().for_each(|mention| mention.start += line.len() as u32);
            self.text.insert_str(0, &line);
        }
    }

    /// Most clients send no references, and begin a room's message with `nickname: ` instead.
    pub(super) fn into_parts(mut self, chat: Chat<'_>) -> (String, Vec<TextEntity>) {
        if self.mentions.is_empty()
            && chat.is_room()
            && let Some(end) = self.text.find([':', ',']).filter(|end| self.text[end + 1..].starts_with(' '))
            && let Some(user) = rooms::member_of_nick(chat.session, chat.id, &self.text[..end])
        {
            self.mentions.push(entity(EntityKind::Mention, 0..end, user.to_string()));
        }
        self.prepend_subject();
        let mut bytes = 0;
        self.mentions.retain(|mention| {
            bytes += mention.encoded_len();
            bytes <= MAX_MENTION_BYTES
        });
        (self.text, self.mentions)
    }
}

/// The references of an event whose body begins at the byte `offset` of `text`.
pub(super) fn references(chat: Chat<'_>, event: &Event, text: &str, offset: usize) -> Vec<Element> {
    let reference = |entity: &TextEntity| {
        let jid = match entity.kind() {
            EntityKind::Mention => chat.session.domain.user_jid(&entity.value),
            EntityKind::MentionAll if chat.is_room() => chat.jid(),
            _ => return None,
        };
        let (start, end) = (entity.start as usize, entity.start as usize + entity.length as usize);
        // The text can be shortened, or describe a body of another type.
        let label =
            text.get(offset + start..offset + end).filter(|it| event.body.get(start..end) == Some(it.as_bytes()))?;
        let begin = text[..offset + start].chars().count();
        let reference = Element::new("reference", ns::REFERENCE).with("type", "mention").with("uri", jid::uri(&jid));
        Some(reference.with("begin", begin.to_string()).with("end", (begin + label.chars().count()).to_string()))
    };
    event.header.entities.iter().filter_map(reference).collect()
}
