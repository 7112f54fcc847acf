//! Parses the mode `HTML`: a fixed set of tags, and four named character references.

use stentor_content::text::Text;
use stentor_proto::v1::EntityKind;

use super::{Error, MAX_DEPTH, language, mark_link};

/// A tag that is not closed yet.
struct Open {
    name: String,
    /// `None`: Stentor has no such style.
    kind: Option<EntityKind>,
    /// A link's address, or the language of code.
    value: Option<String>,
    start: usize,
}

pub(super) fn parse(source: &str) -> Result<Text, Error> {
    let (mut text, mut open, mut rest) = (Text::default(), Vec::<Open>::new(), source);
    while let Some((before, tag)) = rest.split_once('<') {
        text.push(&decoded(before));
        let offset = source.len() - tag.len() - 1;
        if let Some(tag) = tag.strip_prefix('/') {
            let closed = open.pop().ok_or_else(|| Error::at("Unexpected end tag", offset))?;
            rest = end_tag(tag, &closed.name, offset)?;
            close(&mut text, closed, &mut open);
        } else if !tag.starts_with(|c: char| c.is_ascii_alphabetic()) {
            // Telegram refuses this, and so loses every alert with `< 10%`.
            text.push("<");
            rest = tag;
        } else if open.len() == MAX_DEPTH {
            return Err(Error::at("Too many nested tags", offset));
        } else {
            let (opened, after) = start_tag(tag, offset, text.body.len())?;
            open.push(opened);
            rest = after;
        }
    }
    text.push(&decoded(rest));
    match open.last() {
        Some(Open { name, .. }) => {
            Err(Error::syntax(format_args!("Can't find end tag corresponding to start tag \"{name}\"")))
        }
        None => Ok(text),
    }
}

fn close(text: &mut Text, closed: Open, open: &mut [Open]) {
    let is_in_link = open.iter().any(|outer| outer.kind == Some(EntityKind::Link));
    match (closed.kind, open.last_mut()) {
        (Some(EntityKind::Link), _) => mark_link(text, closed.start, closed.value.as_deref(), is_in_link),
        // `<pre><code class="language-x">` is one entity.
        (Some(EntityKind::Code), Some(outer)) if outer.name == "pre" => outer.value = closed.value,
        (Some(kind), _) => text.mark(closed.start, kind, language(closed.value.as_deref().unwrap_or_default())),
        (None, _) => {}
    }
}

/// Splits off a name, which ends at white space or at one of `ends`.
fn split_name<'a>(source: &'a str, ends: &str) -> (&'a str, &'a str) {
    source.split_at(source.find(|c: char| c.is_ascii_whitespace() || ends.contains(c)).unwrap_or(source.len()))
}

/// Checks what follows `</`, and returns what follows the tag. `</>` closes any tag.
fn end_tag<'a>(tag: &'a str, expected: &str, offset: usize) -> Result<&'a str, Error> {
    let (name, rest) = split_name(tag, ">");
    let rest = rest.trim_start().strip_prefix('>').ok_or_else(|| Error::at("Unclosed end tag", offset))?;
    if name.is_empty() || name.eq_ignore_ascii_case(expected) {
        return Ok(rest);
    }
    let what = Error::at("Unmatched end tag", offset);
    Err(Error(format!("{what}, expected \"</{expected}>\", found \"</{name:.32}>\"")))
}

/// Parses what follows `<`, and returns what follows the tag.
fn start_tag(tag: &str, offset: usize, start: usize) -> Result<(Open, &str), Error> {
    let unclosed = || Error::at("Unclosed start tag", offset);
    let (name, mut rest) = split_name(tag, ">");
    if rest.is_empty() {
        return Err(unclosed());
    }
    let name = name.to_ascii_lowercase();
    let kind = match name.as_str() {
        "b" | "strong" => Some(EntityKind::Bold),
        "i" | "em" => Some(EntityKind::Italic),
        "s" | "strike" | "del" => Some(EntityKind::Strikethrough),
        "span" | "tg-spoiler" => Some(EntityKind::Spoiler),
        "code" | "pre" => Some(EntityKind::Code),
        "blockquote" => Some(EntityKind::Quote),
        "a" => Some(EntityKind::Link),
        "u" | "ins" | "tg-emoji" | "tg-time" => None,
        _ => return Err(Error::at(format_args!("Unsupported start tag \"{name:.32}\""), offset)),
    };
    let (mut value, mut is_spoiler) = (None, false);
    while !rest.trim_ascii_start().starts_with('>') {
        let (key, given, after) = attribute(rest).ok_or_else(unclosed)?;
        if key.is_empty() {
            return Err(Error::at(format_args!("Empty attribute name in the tag \"{name}\""), offset));
        }
        match (name.as_str(), key.to_ascii_lowercase().as_str()) {
            ("a", "href") => value = Some(decoded(given)).filter(|address| !address.is_empty()),
            ("code", "class") => value = given.strip_prefix("language-").map(decoded),
            ("span", "class") => is_spoiler = given == "tg-spoiler",
            _ => {}
        }
        rest = after;
    }
    if name == "span" && !is_spoiler {
        return Err(Error::at("Tag \"span\" must have class \"tg-spoiler\"", offset));
    }
    Ok((Open { name, kind, value, start }, &rest.trim_ascii_start()[1..]))
}

/// The next attribute's name and value, and what follows it; `None` if the source ends first.
fn attribute(source: &str) -> Option<(&str, &str, &str)> {
    let (key, rest) = split_name(source.trim_ascii_start(), "=>");
    let Some(rest) = rest.trim_ascii_start().strip_prefix('=').map(str::trim_ascii_start) else {
        return (!rest.is_empty()).then_some((key, "", rest));
    };
    let (value, rest) = match rest.chars().next()? {
        quote @ ('"' | '\'') => rest[1..].split_once(quote)?,
        _ => split_name(rest, ">"),
    };
    Some((key, value, rest))
}

/// Replaces character references. An unknown one stays as it is written.
fn decoded(source: &str) -> String {
    let mut parts = source.split('&');
    let mut text = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let (c, rest) = reference(part).unwrap_or(('&', part));
        text.push(c);
        text.push_str(rest);
    }
    text
}

/// The character that follows an `&`, and the rest. The semicolon is optional.
fn reference(source: &str) -> Option<(char, &str)> {
    let (c, rest) = if let Some(number) = source.strip_prefix('#') {
        let (digits, radix) = number.strip_prefix(['x', 'X']).map_or((number, 10), |digits| (digits, 16));
        let (digits, rest) = digits.split_at(digits.find(|c: char| !c.is_digit(radix)).unwrap_or(digits.len()));
        (char::from_u32(u32::from_str_radix(digits, radix).ok()?).filter(|c| *c != '\0')?, rest)
    } else {
        let (name, rest) = source.split_at(source.find(|c: char| !c.is_ascii_alphabetic()).unwrap_or(source.len()));
        ([("lt", '<'), ("gt", '>'), ("amp", '&'), ("quot", '"')].into_iter().find(|it| it.0 == name)?.1, rest)
    };
    Some((c, rest.strip_prefix(';').unwrap_or(rest)))
}
