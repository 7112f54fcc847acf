//! The parts of a message that checks see and can replace, and what word filters do to them.

use std::{collections::BTreeMap, ops::Range};

use serde_json::Value;
use stentor_content::{buttons::STREAM, entities, fields};
use stentor_engine::command::BODY;
use stentor_proto::{
    Bytes,
    encryption::MESSAGE_TYPE,
    reason::Reason,
    v1::{EntityKind, Refusal, TextEntity},
};

use super::{
    OWN_TYPES,
    words::{WordFilters, blocked},
};

/// The keys in Stentor's own content types and in buttons whose values are for programs. Others, such as a sticker's `picture`, can be shown.
const MACHINE_KEYS: &[&str] = &["currency", "data", "id", "payload", "zone"];
/// The fields whose values are for programs.
const MACHINE_FIELDS: &[&str] =
    &[fields::PUSH_SILENT, fields::SOURCE_ID, STREAM, "stentor.post", "stentor.slack_head_lines", "stentor.thread"];
/// The author of a forwarded message that names none.
const NO_AUTHOR: &str = "/";

#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Content {
    pub(super) content_type: Bytes,
    pub(super) body: Bytes,
    pub(super) entities: Vec<TextEntity>,
    pub(super) fields: BTreeMap<String, String>,
}

/// How a body is read.
#[derive(PartialEq, Eq)]
pub(super) enum Format {
    Text,
    Json,
    /// Such as ciphertext, in which words would match by chance.
    Opaque,
}

impl Content {
    pub(super) fn format(&self) -> Format {
        let content_type = String::from_utf8_lossy(&self.content_type).to_ascii_lowercase();
        match content_type.split(';').next().unwrap_or_default().trim() {
            name if name.is_empty() || name.starts_with("text/") => Format::Text,
            name if name.ends_with("/json") || name.ends_with("+json") => Format::Json,
            _ => Format::Opaque,
        }
    }

    /// Whether it is an end-to-end encrypted message, which has no readable part.
    pub(super) fn is_ciphertext(&self) -> bool {
        self.content_type == MESSAGE_TYPE && self.fields.is_empty() && self.entities.iter().all(|it| it.length == 0)
    }

    /// Whether `apply` would take it.
    pub(super) fn check(&self, max_body_bytes: usize) -> Result<(), Refusal> {
        Reason::BodyTooLarge.at_most(BODY, self.body.len(), max_body_bytes, "bytes")?;
        entities::check(&self.entities, &self.body)?;
        crate::card::Card::parse(&self.content_type, &self.body)?;
        fields::check(&self.fields, &self.entities)
    }

    /// The content with masked words; `None` if it has none.
    pub(super) fn filtered(&self, filters: &WordFilters, max_body_bytes: usize) -> Result<Option<Self>, Refusal> {
        if filters.is_empty() {
            return Ok(None);
        }
        let mut new = self.clone();
        let format = self.format();
        if format == Format::Json
            && let Some(json) = str::from_utf8(&self.body).ok().filter(|text| is_json(text))
        {
            let is_own = self.content_type.to_ascii_lowercase().starts_with(OWN_TYPES.as_bytes());
            new.body = mask_json(filters, "body", json, if is_own { MACHINE_KEYS } else { &[] })?.into();
            if new.body != self.body {
                new.entities.clear();
            }
        } else if format != Format::Opaque {
            new.mask_text(filters)?;
            // Browsers read JSON that this parser refuses, such as 1e999, so its escapes must not hide a word.
            if format == Format::Json && !filters.find(&unescaped(&String::from_utf8_lossy(&new.body))).is_empty() {
                return Err(blocked("body"));
            }
        }
        for (name, value) in &mut new.fields {
            if [fields::BUTTONS, fields::KEYBOARD].contains(&name.as_str()) && is_json(value) {
                *value = mask_json(filters, "fields", value, MACHINE_KEYS)?;
            } else if name == fields::FORWARDED_FROM {
                // Clients show it, but it can be a real id: a mask would name another user, and a refusal would hit the wrong one.
                if !filters.find(value).is_empty() {
                    *value = NO_AUTHOR.to_owned();
                }
            } else if !MACHINE_FIELDS.contains(&name.as_str()) {
                mask(filters, "fields", value)?;
            }
        }
        let mut kept = Vec::with_capacity(new.entities.len());
        for entity in new.entities {
            // These values are a user's id and a programming language.
            let is_clean = matches!(entity.kind(), EntityKind::Mention | EntityKind::Code)
                || mask(filters, "entities", &mut entity.value.clone())?.is_empty();
            kept.extend(is_clean.then_some(entity));
        }
        new.entities = kept;
        if new == *self { Ok(None) } else { new.check(max_body_bytes.max(self.body.len())).map(|()| Some(new)) }
    }

    /// Clients also show a text with invalid bytes, so that is read as they do.
    fn mask_text(&mut self, filters: &WordFilters) -> Result<(), Refusal> {
        let original = String::from_utf8_lossy(&self.body).into_owned();
        let mut text = original.clone();
        let ranges = mask(filters, "text", &mut text)?;
        if ranges.is_empty() {
            return Ok(());
        }
        // Each masked character shrinks to one byte.
        let is_dropped = |at: &usize| !original.is_char_boundary(*at);
        let dropped: Vec<usize> = ranges.into_iter().flatten().filter(is_dropped).collect();
        let moved = |at: u32| at - dropped.partition_point(|&byte| byte < at as usize) as u32;
        for entity in &mut self.entities {
            let (start, end) = (moved(entity.start), moved(entity.start.saturating_add(entity.length)));
            (entity.start, entity.length) = (start, end.saturating_sub(start));
        }
        self.body = text.into();
        Ok(())
    }
}

/// Replaces each character of the masked words by `*`, and returns where they were.
fn mask(filters: &WordFilters, field: &str, text: &mut String) -> Result<Vec<Range<usize>>, Refusal> {
    let found = filters.find(text);
    if found.is_blocked {
        return Err(blocked(field));
    }
    if !found.masked.is_empty() {
        let mut ranges = found.masked.iter().peekable();
        let replace = |(at, c): (usize, char)| {
            while ranges.next_if(|range| range.end <= at).is_some() {}
            if ranges.peek().is_some_and(|range| range.contains(&at)) { '*' } else { c }
        };
        *text = text.char_indices().map(replace).collect();
    }
    Ok(found.masked)
}

/// A text with JSON's escapes resolved. Those of control characters become spaces.
fn unescaped(text: &str) -> String {
    let (mut units, mut rest) = (Vec::<u16>::new(), text);
    while let Some((plain, escape)) = rest.split_once('\\') {
        units.extend(plain.encode_utf16());
        let code = escape.strip_prefix('u').and_then(|hex| u16::from_str_radix(hex.get(..4)?, 16).ok());
        let (unit, bytes) = match (code, escape.bytes().next()) {
            (Some(code), _) => (code, 5),
            (None, Some(byte @ (b'"' | b'/' | b'\\'))) => (u16::from(byte), 1),
            (None, Some(b'b' | b'f' | b'n' | b'r' | b't')) => (u16::from(b' '), 1),
            _ => (u16::from(b'\\'), 0),
        };
        units.push(unit);
        rest = &escape[bytes..];
    }
    units.extend(rest.encode_utf16());
    String::from_utf16_lossy(&units)
}

fn is_json(text: &str) -> bool {
    serde_json::from_str::<Value>(text).is_ok()
}

/// Masks the string values of valid JSON. All other bytes stay, such as the digits of numbers and the order of keys.
fn mask_json(filters: &WordFilters, field: &str, json: &str, skipped_keys: &[&str]) -> Result<String, Refusal> {
    let (mut masked, mut rest, mut previous) = (String::with_capacity(json.len()), json, String::new());
    while let Some(start) = rest.find('"') {
        let (between, quoted) = rest.split_at(start);
        let mut strings = serde_json::Deserializer::from_str(quoted).into_iter::<String>();
        let mut text = strings.next().and_then(Result::ok).ok_or(Reason::Internal)?;
        let (literal, after) = quoted.split_at(strings.byte_offset());
        let is_key = after.trim_start().starts_with(':');
        let is_skipped = between.trim() == ":" && skipped_keys.contains(&previous.as_str());
        masked.push_str(between);
        if is_key || is_skipped || mask(filters, field, &mut text)?.is_empty() {
            masked.push_str(literal);
        } else {
            masked.push_str(&Value::from(text.as_str()).to_string());
        }
        (rest, previous) = (after, text);
    }
    masked.push_str(rest);
    Ok(masked)
}
