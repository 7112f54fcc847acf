//! Finds the markup in a line. All other characters stay as they are.
//!
//! Alerts are full of paths, patterns and identifiers, and `mrkdwn` cannot escape a mark. So a mark counts only at the edge
//! of a word, and where there is doubt it stays.

use std::ops::Range;

use stentor_content::text::name_length;
use stentor_proto::v1::EntityKind;

use crate::{emoji::shortcode, mrkdwn::Level, tag::Tag};

/// What can stand between the start of a word and an opening mark.
const BEFORE_OPENING: &str = "([{\"'";
/// What can stand between a closing mark and the end of its word.
const AFTER_CLOSING: &str = ".,:;!?)]}\"'%-|";
/// A mark before one of these belongs to a path or an expression, as in `*.log` and `~/dir`.
const NEVER_FIRST: &str = "./\\,;:=)]}";
/// The same after one of these, as in `logs/*` and `count(*)`.
const NEVER_LAST: &str = "/\\=([{";

pub(crate) enum Markup<'a> {
    Tag(Tag<'a>),
    Emoji(&'static str),
    Code(&'a str),
    /// The start of a style. Styles nest.
    Open,
    Close(EntityKind),
}

struct Scanner<'a> {
    source: &'a str,
    level: Level,
    links_names: bool,
    found: Vec<(Range<usize>, Markup<'a>)>,
    /// The marks that wait for their closing mark, at most one of each kind.
    open: Vec<Range<usize>>,
    is_at_word_start: bool,
    is_in_address: bool,
}

/// The markup of `source` with the bytes that it replaces, in order.
pub(crate) fn scan(source: &str, level: Level, links_names: bool) -> Vec<(Range<usize>, Markup<'_>)> {
    let (found, open) = (Vec::new(), Vec::new());
    let mut scanner = Scanner { source, level, links_names, found, open, is_at_word_start: true, is_in_address: false };
    let mut at = 0;
    while let Some(c) = source[at..].chars().next() {
        at = scanner.step(at, c);
    }
    scanner.found.sort_unstable_by_key(|(range, _)| range.start);
    scanner.found
}

impl<'a> Scanner<'a> {
    /// Reads what begins with `c`, and returns its end.
    fn step(&mut self, at: usize, c: char) -> usize {
        if matches!(c, '*' | '_' | '~') && self.level >= Level::Styles {
            return self.mark(at, c);
        }
        if let Some((markup, length)) = self.element(at, c) {
            self.found.push((at..at + length, markup));
            (self.is_at_word_start, self.is_in_address) = (c != '@', false);
            return at + length;
        }
        self.is_in_address = if c == ':' && self.source[at..].starts_with("://") {
            true
        } else {
            self.is_in_address && !c.is_whitespace()
        };
        self.is_at_word_start = is_separator(c) || self.is_at_word_start && BEFORE_OPENING.contains(c);
        at + c.len_utf8()
    }

    /// The markup other than a style that begins here, and its length.
    fn element(&self, at: usize, c: char) -> Option<(Markup<'a>, usize)> {
        let (before, rest) = self.source.split_at(at);
        let follows_markup = self.found.last().is_some_and(|(range, _)| range.end == at);
        let is_apart =
            || follows_markup || !self.is_in_address && !before.ends_with(|it: char| it.is_alphanumeric() || it == c);
        let tag = |(tag, length)| (Markup::Tag(tag), length);
        match c {
            '<' if self.level != Level::Plain => Tag::parse(rest).map(tag),
            '[' if self.level == Level::Markdown && is_apart() => Tag::parse_markdown(rest).map(tag),
            '`' if self.level >= Level::Styles && is_apart() && !before.ends_with('\\') => code(&rest[1..]),
            ':' if self.level != Level::Tags
                && is_apart()
                && (follows_markup || !is_line_number(before, &rest[1..])) =>
            {
                shortcode(&rest[1..]).map(|(emoji, name_bytes)| (Markup::Emoji(emoji), name_bytes + 2))
            }
            '@' if self.links_names && self.level >= Level::Emoji && is_apart() => {
                let name = &rest[1..=name_length(&rest[1..])];
                let name = if self.is_open('_') { name.trim_end_matches('_') } else { name };
                (!name.is_empty()).then(|| tag((Tag::of_name(name), name.len() + 1)))
            }
            _ => None,
        }
    }

    /// Reads a run of `c`. Only the next mark of its kind outside of a word can close a style.
    fn mark(&mut self, at: usize, c: char) -> usize {
        let source = self.source;
        let after = source[at..].trim_start_matches(c);
        let end = source.len() - after.len();
        let was_at_word_start = std::mem::take(&mut self.is_at_word_start);
        let is_in_word = source[..at].ends_with(char::is_alphanumeric) && after.starts_with(char::is_alphanumeric);
        let Some(kind) = style(&source[at..end], self.level).filter(|_| !is_in_word) else { return end };
        if let Some(depth) = self.open.iter().position(|open| source[open.clone()] == source[at..end]) {
            let opening = self.open.remove(depth);
            self.open.truncate(depth);
            if is_phrase(&source[opening.end..at]) && self.is_at_word_end(after) {
                self.found.extend([(opening, Markup::Open), (at..end, Markup::Close(kind))]);
                self.is_at_word_start = true;
            }
        } else if was_at_word_start && may_begin_phrase(after) {
            self.open.push(at..end);
            self.is_at_word_start = true;
        }
        end
    }

    fn is_open(&self, mark: char) -> bool {
        self.open.iter().any(|open| self.source[open.start..].starts_with(mark))
    }

    fn is_at_word_end(&self, after: &str) -> bool {
        let rest = after.strip_prefix("'s").unwrap_or(after);
        let rest = rest.trim_start_matches(|c| AFTER_CLOSING.contains(c) || self.is_open(c));
        rest.chars().next().is_none_or(|c| is_separator(c) || c == '`')
            || Tag::parse(rest).is_some()
            || begins_with_emoji(after)
    }
}

/// `__name__` is no style, also in Markdown.
fn style(mark: &str, level: Level) -> Option<EntityKind> {
    match (mark, level == Level::Markdown) {
        ("*", false) | ("**", true) => Some(EntityKind::Bold),
        ("_", _) | ("*", true) => Some(EntityKind::Italic),
        ("~", false) | ("~~", true) => Some(EntityKind::Strikethrough),
        _ => None,
    }
}

/// White space, emoji, and punctuation that programs do not use.
fn is_separator(c: char) -> bool {
    c.is_whitespace() || !c.is_ascii() && !c.is_alphanumeric()
}

/// `:100:` is an emoji, but not in `<string>:100:` or `"a.conf":100:`.
fn is_line_number(before: &str, after: &str) -> bool {
    before.ends_with(['>', ')', ']', '"', '\''])
        && after.trim_start_matches(|c: char| c.is_ascii_digit()).starts_with(':')
}

fn begins_with_emoji(text: &str) -> bool {
    text.strip_prefix(':').and_then(shortcode).is_some()
}

fn may_begin_phrase(text: &str) -> bool {
    text.starts_with(|c: char| !c.is_whitespace() && !NEVER_FIRST.contains(c)) || begins_with_emoji(text)
}

fn is_phrase(text: &str) -> bool {
    text.ends_with(|c: char| !c.is_whitespace() && !NEVER_LAST.contains(c))
        && text.contains(|c: char| c.is_alphanumeric() || !c.is_ascii())
}

/// The code that follows a backtick, and its length with both backticks. Some programs quote as in `` `a' and `b' ``.
fn code(after: &str) -> Option<(Markup<'_>, usize)> {
    let (code, rest) = after.split_once('`')?;
    let is_closed = !rest.starts_with(|c: char| c.is_alphanumeric() || c == '`');
    (is_closed && !code.trim().is_empty()).then(|| (Markup::Code(code), code.len() + 2))
}
