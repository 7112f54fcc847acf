//! Sends rich messages: text entities, polls, locations, contacts, stickers and cards.

pub(crate) mod args;

use serde_json::json;
use stentor_cli_core::{event_line, failure::Failure, output::Output, route::Route, session};
use stentor_client::{
    ConversationId, History, Item, Message, Seq,
    content::{Button, Content},
};
use stentor_engine::conversation::entities::is_link;
use stentor_proto::{
    method::{bots, messages},
    v1::{EditRequest, EntityKind, HistoryRequest, PressButtonRequest, Send, TextEntity, event},
};

use super::{checked, existing, from_now, tell};
use crate::message::content::args::{ContentVerb, EntityArgs};

/// Sends it, or puts it in the place of an earlier message.
pub(super) async fn send(api: &Route<'_>, verb: ContentVerb, output: Output) -> Result<(), Failure> {
    let conversation = checked(verb.at().conversation.clone())?;
    if let ContentVerb::Location { update: Some(seq), latitude, longitude, name, live_for, .. } = verb {
        let (was_named, was_live_ms) = location(api, &conversation, seq).await?;
        let (name, live_until_ms) = (name.unwrap_or(was_named), live_for.map_or(was_live_ms, from_now));
        let moved = Content::Location { latitude, longitude, name, live_until_ms };
        let Message { content_type, body, .. } = moved.message().map_err(session::failure)?;
        let request = EditRequest { conversation, seq, content_type, body, ..EditRequest::default() };
        return tell(output, api.call::<messages::Edit>(request).await?.seq);
    }
    if let ContentVerb::Press { seq, button, .. } = &verb
        && let Some(buttons) = Box::pin(bot_buttons(api, &conversation, *seq)).await?
    {
        let data = event_line::bots::chosen(&buttons, button);
        let request = PressButtonRequest { conversation, seq: *seq, data, ..PressButtonRequest::default() };
        let update = api.call::<bots::PressButton>(request).await?.update;
        return output.result(&json!({ "update": update }), "pressed");
    }
    let request = Send { conversation, ..made(verb)? };
    tell(output, api.call::<messages::Send>(request).await?.seq)
}

/// The field with a bot's buttons, if the message has it. An encrypted conversation has no such buttons.
async fn bot_buttons(api: &Route<'_>, conversation: &str, seq: u64) -> Result<Option<String>, Failure> {
    if api.client().is_some() {
        return Ok(None);
    }
    let (conversation, after_seq) = (conversation.to_owned(), Some(existing(seq)? - 1));
    let request = HistoryRequest { conversation, after_seq, limit: 1, linearizable: true, ..HistoryRequest::default() };
    let message = api.call::<messages::History>(request).await?.events.pop();
    Ok(message.and_then(|mut message| message.fields.remove(event_line::bots::BUTTONS)))
}

/// The name of a location that was sent, and until when it is live.
async fn location(api: &Route<'_>, conversation: &str, seq: u64) -> Result<(String, u64), Failure> {
    let after = existing(seq)? - 1;
    let content = if let Some(client) = api.client() {
        let page = client.history(&ConversationId::new(conversation)?, History::after(Seq(after)).limit(1)).await;
        match page.map_err(session::failure)?.items.pop() {
            Some(Item::Event(sent)) => Content::read(&sent.content_type, &sent.body),
            _ => None,
        }
    } else {
        let (conversation, after_seq) = (conversation.to_owned(), Some(after));
        let request = HistoryRequest { conversation, after_seq, limit: 1, ..HistoryRequest::default() };
        let sent = api.call::<messages::History>(request).await?.events.pop().unwrap_or_default();
        match &sent.content {
            Some(event::Content::Body(body)) => Content::read(&sent.content_type, body),
            _ => None,
        }
    };
    if let Some(Content::Location { name, live_until_ms, .. }) = content {
        return Ok((name, live_until_ms));
    }
    Err(Failure::misuse(format_args!("event {seq} is no location")))
}

fn made(verb: ContentVerb) -> Result<Send, Failure> {
    let reply_to = if let ContentVerb::Press { seq, .. } = verb { existing(seq)? } else { 0 };
    let content = match verb {
        ContentVerb::Send { text, entities: marked, vanish_after, from_read, fields, silent, system, .. } => {
            let vanish_after_ms = vanish_after.unwrap_or_default().as_millis() as u64;
            let entities = entities(&text, marked)?;
            let send = Send { fields: fields.into_iter().collect(), silent, system, ..Send::default() };
            return Ok(Send { text, entities, vanish_after_ms, vanish_from_read: from_read, ..send });
        }
        ContentVerb::Poll { question, options, choices, lasts, .. } => {
            Content::Poll { question, options, choices, ends_ms: lasts.map_or(0, from_now) }
        }
        ContentVerb::Location { latitude, longitude, name, live_for, .. } => Content::Location {
            latitude,
            longitude,
            name: name.unwrap_or_default(),
            live_until_ms: live_for.map_or(0, from_now),
        },
        ContentVerb::Contact { name, id, phone, email, .. } => {
            let [user, phone, email] = [id, phone, email].map(Option::unwrap_or_default);
            Content::Contact { name, user, phone, email }
        }
        ContentVerb::Sticker { picture, emoji, .. } => Content::Sticker { picture, emoji: emoji.unwrap_or_default() },
        ContentVerb::Card { title, text, buttons, .. } => {
            Content::Card { title, text: text.unwrap_or_default(), buttons: buttons.into_iter().map(button).collect() }
        }
        ContentVerb::Press { button, .. } => Content::Press { button },
    };
    let message = content.message().map_err(session::failure)?;
    Ok(Send { content_type: message.content_type, body: message.body, reply_to, ..Send::default() })
}

fn button((label, value): (String, String)) -> Button {
    match is_link(&value) {
        true => Button { label, url: value, id: String::new() },
        false => Button { label, id: value, url: String::new() },
    }
}

/// The entities of a text, in its order.
pub(super) fn entities(text: &str, marked: EntityArgs) -> Result<Vec<TextEntity>, Failure> {
    let EntityArgs { mention, mention_all, link, code, spoiler } = marked;
    let mut parts: Vec<_> = mention.into_iter().map(|user| (EntityKind::Mention, format!("@{user}"), user)).collect();
    parts.extend(mention_all.then(|| (EntityKind::MentionAll, "@all".into(), String::new())));
    parts.extend(link.into_iter().map(|(part, url)| (EntityKind::Link, part, url)));
    parts.extend(code.into_iter().map(|part| (EntityKind::Code, part, String::new())));
    parts.extend(spoiler.into_iter().map(|part| (EntityKind::Spoiler, part, String::new())));
    let mut entities = Vec::new();
    for (kind, part, value) in parts {
        // `@bob` is rather not the start of `@bobby`.
        let goes_on = |at: &usize| text[at + part.len()..].starts_with(char::is_alphanumeric);
        let start = text.match_indices(&part).map(|(at, _)| at).min_by_key(goes_on);
        let start = start.ok_or_else(|| Failure::misuse(format_args!("the text has no {part:?}")))?;
        entities.push(TextEntity { kind: kind.into(), start: start as u32, length: part.len() as u32, value });
    }
    entities.sort_by_key(|entity| entity.start);
    Ok(entities)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parts_are_found_by_bytes_and_as_whole_words() {
        let bob = || EntityArgs { mention: vec!["bob".into()], ..EntityArgs::default() };
        let found = entities("é @bobby @bob!", bob()).unwrap();
        assert_eq!((found[0].start, found[0].length), (10, 4));
        assert!(entities("nobody", bob()).is_err());
    }
}
