//! Converts between Telegram's formatted texts and Stentor's entities. Telegram counts UTF-16 units and Stentor counts bytes.
//! Markup only ever becomes text and entities, and only an address with a safe scheme becomes a link.

mod detect;
mod entities;
mod html;
mod markdown;
#[cfg(test)]
mod tests;

use std::fmt;

use serde_json::Value;
use stentor_content::{entities::is_link, text::Text};
use stentor_proto::v1::{EntityKind, TextEntity};

pub use self::entities::entities_json;

/// The longest text with its markup.
const MAX_SOURCE_BYTES: usize = 256 * 1024;
/// How deep markup may nest.
const MAX_DEPTH: usize = 32;
/// Mentions by number in one text; each costs a lookup.
const MAX_NUMBERS: usize = 100;
/// Bytes of the entities' budget that stay free for the field `stentor.stream`.
pub(crate) const RESERVED_BYTES: usize = 96;
/// Until [`Parsed::into_text`], a mention by number is a link with this address.
const USER_LINK: &str = "tg://user?id=";

/// Why a text is refused. It displays as the part of Telegram's description after `Bad Request: `.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Error(String);

impl Error {
    /// Bots match these descriptions to send a text again without markup.
    fn syntax(what: impl fmt::Display) -> Self {
        Self(format!("can't parse entities: {what}"))
    }

    fn at(what: impl fmt::Display, offset: usize) -> Self {
        Self::syntax(format_args!("{what} at byte offset {offset}"))
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::error::Error for Error {}

/// A parsed text whose mentions by number are not resolved yet.
#[derive(Debug, Clone, PartialEq)]
pub struct Parsed(Text);

/// Parses a bot's text. `entities` is a JSON array, and counts only without a `parse_mode`.
///
/// # Errors
/// An unknown mode, or invalid markup or entities.
pub fn parse(text: &str, parse_mode: Option<&str>, entities: Option<&Value>) -> Result<Parsed, Error> {
    if text.len() > MAX_SOURCE_BYTES {
        return Err(Error("message is too long".into()));
    }
    let mut parsed = match parse_mode.unwrap_or_default().to_ascii_lowercase().as_str() {
        "" | "none" => entities::parse(text, entities.unwrap_or(&Value::Null))?,
        "html" => html::parse(text)?,
        "markdown" => markdown::parse_legacy(text)?,
        "markdownv2" => markdown::parse(text)?,
        _ => return Err(Error("unsupported parse_mode".into())),
    };
    parsed.trim();
    Ok(Parsed(parsed))
}

impl Parsed {
    /// The users that the text mentions by number.
    pub fn user_numbers(&self) -> Vec<i64> {
        let mut numbers: Vec<i64> = self.0.entities.iter().filter_map(user_number).take(MAX_NUMBERS).collect();
        numbers.sort_unstable();
        numbers.dedup();
        numbers
    }

    /// The text with entities that a message accepts. A mention of an unknown number stays plain text.
    pub fn into_text(self, user_of: impl Fn(i64) -> Option<String>) -> Text {
        let mut text = self.0;
        for entity in &mut text.entities {
            if let Some(user) = user_number(entity).and_then(&user_of) {
                (entity.kind, entity.value) = (EntityKind::Mention.into(), user);
            }
        }
        for (kind, range) in detect::all(&text.body, &text.entities) {
            if kind == detect::MENTION {
                let (start, length) = (range.start as u32, range.len() as u32);
                let value = text.body[range.start + 1..range.end].to_owned();
                text.entities.push(TextEntity { kind: EntityKind::Mention.into(), start, length, value });
            }
        }
        text.fit(RESERVED_BYTES);
        text
    }
}

/// The length of a text as Telegram counts it.
pub fn utf16_len(text: &str) -> usize {
    text.chars().map(char::len_utf16).sum()
}

fn user_number(entity: &TextEntity) -> Option<i64> {
    let number = entity.value.strip_prefix(USER_LINK).filter(|_| entity.kind() == EntityKind::Link)?;
    number.parse().ok().filter(|number| *number > 0)
}

/// The value of a link entity for an address that a bot has written; `None` if it cannot be a link.
fn link_value(address: &str) -> Option<String> {
    let address = address.trim();
    if address.starts_with(USER_LINK) {
        return Some(address.to_owned());
    }
    let host = address.split(['/', ':', '?', '#']).next().unwrap_or_default();
    let is_label = |label: &str| !label.is_empty() && label.chars().all(|c| c.is_alphanumeric() || c == '-');
    let scheme = if host.contains('.') && host.split('.').all(is_label) { "http://" } else { "" };
    Some(format!("{scheme}{}", address.replace(' ', "%20"))).filter(|address| is_link(address))
}

/// Makes the text from `start` on a link. Without an address, the text is its own, but not within another link:
/// each level would copy it again.
fn mark_link(text: &mut Text, start: usize, address: Option<&str>, is_nested: bool) {
    if let Some(value) = address.or((!is_nested).then(|| &text.body[start..])).and_then(link_value) {
        text.mark(start, EntityKind::Link, &value);
    }
}

/// The value of a code entity. Code in a language with an unusable name is still code.
fn language(name: &str) -> &str {
    if name.len() > 32 || name.contains(char::is_control) { "" } else { name }
}
