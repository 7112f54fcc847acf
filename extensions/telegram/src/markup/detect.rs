//! Finds the entities that Telegram derives from a text itself: commands, mentions, hashtags and addresses.

use std::ops::Range;

use stentor_content::text::{end_of, name_length};
use stentor_proto::v1::{EntityKind, TextEntity};

pub(super) const MENTION: &str = "mention";
const MAX_FOUND: usize = 100;
const MAX_COMMAND_BYTES: usize = 64;
/// How far one entity is searched, which keeps the time linear.
const MAX_WORD_BYTES: usize = 256;

/// Telegram's type and the bytes of each, in order. Code, links and mentions among `entities` hold none.
pub(super) fn all(text: &str, entities: &[TextEntity]) -> Vec<(&'static str, Range<usize>)> {
    let is_opaque = |it: &&TextEntity| matches!(it.kind(), EntityKind::Code | EntityKind::Link | EntityKind::Mention);
    let mut opaque: Vec<_> = entities.iter().filter(is_opaque).map(|it| (it.start as usize, end_of(it))).collect();
    opaque.sort_unstable();
    let (mut found, mut from) = (Vec::new(), 0);
    for (start, end) in opaque.into_iter().chain([(text.len(), text.len())]) {
        if let Some(free) = text.get(from..start) {
            scan(free, from, &mut found);
        }
        from = from.max(end);
    }
    found
}

fn scan(text: &str, offset: usize, found: &mut Vec<(&'static str, Range<usize>)>) {
    let (mut at, mut may_begin) = (0, true);
    while let Some(c) = text[at..].chars().next().filter(|_| found.len() < MAX_FOUND) {
        let entity = may_begin.then(|| entity_at(&text[at..])).flatten();
        let length = entity.map_or(c.len_utf8(), |(_, length)| length);
        found.extend(entity.map(|(kind, _)| (kind, offset + at..offset + at + length)));
        // Chinese and Japanese have no spaces between words.
        let is_in_word = c < '\u{2e80}' && (is_word(c) || "/<@#&.-+".contains(c));
        may_begin = entity.is_none() && !is_in_word;
        at += length;
    }
}

fn is_word(c: char) -> bool {
    c.is_alphanumeric() || c == '_'
}

/// The bytes at the start of `text` whose characters pass the test.
fn run(text: &str, passes: impl Fn(char) -> bool) -> usize {
    text.find(|c| !passes(c)).unwrap_or(text.len())
}

fn entity_at(text: &str) -> Option<(&'static str, usize)> {
    let end = (0..=MAX_WORD_BYTES.min(text.len())).rev().find(|&end| text.is_char_boundary(end))?;
    let word = &text[..end];
    let (kind, length) = match word.split_at_checked(1)? {
        ("/", name) => ("bot_command", command(name)?),
        ("@", name) => (MENTION, name_length(name)),
        ("#", name) => ("hashtag", Some(run(name, is_word)).filter(|&end| name[..end].contains(char::is_alphabetic))?),
        _ => return url(text).map(|length| ("url", length)).or_else(|| Some(("email", email(word)?))),
    };
    (length > 0).then_some((kind, length + 1))
}

/// `name` or `name@bot`. A path such as `/usr/bin` is no command.
fn command(text: &str) -> Option<usize> {
    let name = Some(run(text, |c| c.is_ascii() && is_word(c))).filter(|name| (1..=MAX_COMMAND_BYTES).contains(name))?;
    let bot = text[name..].strip_prefix('@').map(name_length).filter(|bot| *bot > 0);
    let end = name + bot.map_or(0, |bot| bot + 1);
    (!text[end..].starts_with(|c: char| "/>".contains(c) || c < '\u{2e80}' && is_word(c))).then_some(end)
}

/// Final punctuation belongs to the sentence, and so does a closing bracket that the address has not opened.
fn url(text: &str) -> Option<usize> {
    let begins = |start: &&str| text.get(..start.len()).is_some_and(|it| it.eq_ignore_ascii_case(start));
    let start = ["https://", "http://", "www."].into_iter().find(begins)?;
    text[start.len()..].chars().next().filter(|c| c.is_alphanumeric() || *c == '[')?;
    let mut depth = 0_usize;
    let end = text.find(|c: char| {
        let is_unopened = c == ')' && depth == 0;
        depth = (depth + usize::from(c == '(')).saturating_sub(usize::from(c == ')'));
        is_unopened || c.is_whitespace() || c.is_control() || "<>\"，。！？；）".contains(c)
    });
    Some(text[..end.unwrap_or(text.len())].trim_end_matches(['.', ',', ':', ';', '!', '?', '\'']).len())
}

fn email(text: &str) -> Option<usize> {
    let local = Some(run(text, |c| c.is_ascii_alphanumeric() || "._+-".contains(c))).filter(|local| *local > 0)?;
    let after = text[local..].strip_prefix('@')?;
    let domain = &after[..name_length(after)];
    domain.contains('.').then_some(local + 1 + domain.len())
}
