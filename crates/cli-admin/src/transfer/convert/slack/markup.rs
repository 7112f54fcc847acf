//! Converts Slack's markup into text with entities: mentions, links, emoji, code and emphasis.

use std::{collections::HashMap, io, sync::LazyLock};

use emojis::{Emoji, SkinTone};
use stentor_proto::v1::EntityKind;

use super::user;
use crate::transfer::convert::{text::Text, users::shortened, writer::Writer};

/// How far a closing mark is searched. This keeps the time linear in a text of opening marks.
const SPAN_BYTES: usize = 4 * 1024;
const CODE_BLOCK: &str = "```";
const ESCAPES: [(&str, &str); 3] = [("&lt;", "<"), ("&gt;", ">"), ("&amp;", "&")];
const SKIN_TONES: [(&str, SkinTone); 5] = [
    ("2", SkinTone::Light),
    ("3", SkinTone::MediumLight),
    ("4", SkinTone::Medium),
    ("5", SkinTone::MediumDark),
    ("6", SkinTone::Dark),
];

/// Slack calls many emoji by their Unicode names, such as `thinking_face`.
static BY_NAME: LazyLock<HashMap<String, &'static Emoji>> =
    LazyLock::new(|| emojis::iter().map(|emoji| (emoji.name().replace([' ', '-'], "_"), emoji)).collect());

/// The emoji of a name such as `tada` or `+1::skin-tone-3`.
pub(super) fn emoji(name: &str) -> Option<&'static str> {
    let (name, tone) = name.split_once("::skin-tone-").unwrap_or((name, ""));
    let emoji = emojis::get_by_shortcode(name).or_else(|| BY_NAME.get(&name.replace('-', "_")).copied())?;
    let tone = SKIN_TONES.iter().find(|(number, _)| *number == tone);
    Some(tone.and_then(|(_, tone)| emoji.with_skin_tone(*tone)).unwrap_or(emoji).as_str())
}

pub(super) fn unescaped(text: &str) -> String {
    ESCAPES.iter().fold(text.to_owned(), |text, (escape, plain)| text.replace(escape, plain))
}

pub(super) struct Markup<'a, 'w> {
    pub(super) writer: &'a mut Writer<'w>,
    /// The names of channels, by id.
    pub(super) channels: &'a HashMap<String, String>,
    pub(super) text: Text,
}

impl Markup<'_, '_> {
    /// Appends markup, beginning on a new line.
    pub(super) fn push_line(&mut self, mut source: &str) -> io::Result<()> {
        if !source.is_empty() {
            self.text.push_line("");
        }
        while let Some((before, rest)) = source.split_once(CODE_BLOCK)
            && let Some((code, after)) = rest.split_once(CODE_BLOCK)
        {
            self.push(before, true)?;
            self.push_span(code, EntityKind::Code)?;
            source = after;
        }
        self.push(source, true)
    }

    fn push_span(&mut self, source: &str, kind: EntityKind) -> io::Result<()> {
        let start = self.text.body.len();
        self.push(source, kind != EntityKind::Code)?;
        self.text.mark(start, kind, "");
        Ok(())
    }

    /// A span ends at the first closing mark of its kind, so spans nest at most once per kind.
    fn push(&mut self, mut source: &str, has_styles: bool) -> io::Result<()> {
        let mut is_in_word = false;
        while let Some(c) = source.chars().next() {
            let after = shortened(&source[c.len_utf8()..], SPAN_BYTES);
            let mut length = c.len_utf8();
            let may_open = has_styles && !is_in_word;
            if let Some((escape, plain)) = ESCAPES.iter().find(|(escape, _)| source.starts_with(escape)) {
                self.text.push(plain);
                length = escape.len();
            } else if c == '<'
                && let Some((tag, _)) = after.split_once('>')
            {
                self.push_tag(tag)?;
                length += tag.len() + 1;
            } else if c == ':'
                && may_open
                && let Some((emoji, name_bytes)) = shortcode(after)
            {
                self.text.push(emoji);
                length += name_bytes + 1;
            } else if may_open && let Some((kind, inner)) = span(c, after) {
                self.push_span(inner, kind)?;
                length += inner.len() + 1;
            } else {
                self.text.body.push(c);
            }
            is_in_word = c.is_alphanumeric();
            source = &source[length..];
        }
        Ok(())
    }

    /// `@U1`, `#C1|general`, `!here`, `https://example.org|label`.
    fn push_tag(&mut self, tag: &str) -> io::Result<()> {
        let tag = unescaped(tag);
        let (target, label) = tag.split_once('|').unwrap_or((&tag, ""));
        let label = Some(label).filter(|label| !label.is_empty());
        match target.split_at_checked(1) {
            Some(("@", id)) => {
                let user = user(self.writer, id)?;
                self.text.push_marked(&format!("@{user}"), EntityKind::Mention, user.as_str());
            }
            Some(("#", id)) => {
                let name = label.or(self.channels.get(id).map(String::as_str)).unwrap_or(id);
                self.text.push(&format!("#{name}"));
            }
            Some(("!", all @ ("here" | "channel" | "everyone"))) => {
                self.text.push_marked(&format!("@{all}"), EntityKind::MentionAll, "");
            }
            // A user group or a date.
            Some(("!", other)) => self.text.push(label.unwrap_or(other)),
            _ if target.contains(':') => self.text.push_link(label.unwrap_or(target), target),
            _ => self.text.push(&format!("<{tag}>")),
        }
        Ok(())
    }
}

/// The emoji whose name follows a colon, and the length of the name.
fn shortcode(after: &str) -> Option<(&'static str, usize)> {
    let end = after.find(|c: char| !c.is_ascii_alphanumeric() && !"_+-".contains(c))?;
    let rest = after[end..].strip_prefix(':')?;
    let has_tone = rest.starts_with(":skin-tone-") && rest.as_bytes().get(12) == Some(&b':');
    let name = after.get(..if has_tone { end + 13 } else { end })?;
    Some((emoji(name)?, name.len()))
}

/// The span that this mark opens. It ends within the line, at a word's end, and outside of tags.
fn span(mark: char, after: &str) -> Option<(EntityKind, &str)> {
    let kind = match mark {
        '*' => EntityKind::Bold,
        '_' => EntityKind::Italic,
        '~' => EntityKind::Strikethrough,
        '`' => EntityKind::Code,
        _ => return None,
    };
    let mut is_in_tag = false;
    let (end, _) = after.char_indices().take_while(|(_, c)| *c != '\n').find(|&(at, c)| {
        is_in_tag = c == '<' || is_in_tag && c != '>';
        c == mark && !is_in_tag && (mark == '`' || !after[at + 1..].starts_with(char::is_alphanumeric))
    })?;
    let inner = &after[..end];
    (!inner.is_empty() && (mark == '`' || inner.trim() == inner)).then_some((kind, inner))
}
