//! Parses the modes `MarkdownV2`, whose styles nest, and `Markdown`, whose styles do not.

use stentor_content::text::Text;
use stentor_proto::v1::EntityKind;

use super::{Error, MAX_DEPTH, language, mark_link};

/// What `MarkdownV2` refuses outside of code, unless it is escaped or part of a mark.
const RESERVED: &str = "_*[]()~`>#+-=|{}.!";
const FENCE: &str = "```";

/// The variants have the names that Telegram's errors use.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Style {
    Bold,
    Italic,
    Underline,
    Strikethrough,
    Spoiler,
    Code,
    Pre,
    TextUrl,
    CustomEmoji,
}

/// Opening and closing marks. Of two that begin alike, the longer one is first.
const MARKS: [(&str, &str, Style); 9] = [
    (FENCE, FENCE, Style::Pre),
    ("`", "`", Style::Code),
    ("__", "__", Style::Underline),
    ("_", "_", Style::Italic),
    ("*", "*", Style::Bold),
    ("~", "~", Style::Strikethrough),
    ("||", "||", Style::Spoiler),
    ("[", "]", Style::TextUrl),
    ("![", "]", Style::CustomEmoji),
];

struct Open<'a> {
    style: Style,
    closing: &'static str,
    language: &'a str,
    /// Of its mark in the source.
    offset: usize,
    /// Of its content in the text.
    start: usize,
}

struct Parser<'a> {
    source: &'a str,
    rest: &'a str,
    text: Text,
    open: Vec<Open<'a>>,
    /// Where the present quotation starts, and how many styles were open there.
    quote: Option<(usize, usize)>,
}

pub(super) fn parse(source: &str) -> Result<Text, Error> {
    let mut parser = Parser { source, rest: source, text: Text::default(), open: Vec::new(), quote: None };
    while let Some(c) = parser.rest.chars().next() {
        parser.step(c)?;
    }
    parser.end_quote()?;
    parser.check_closed(0)?;
    Ok(parser.text)
}

impl Parser<'_> {
    fn offset(&self) -> usize {
        self.source.len() - self.rest.len()
    }

    /// Consumes at least the next character, which is `c`.
    fn step(&mut self, c: char) -> Result<(), Error> {
        let after = &self.rest[c.len_utf8()..];
        let is_in_code = self.open.last().is_some_and(|open| matches!(open.style, Style::Code | Style::Pre));
        if let Some((escaped, rest)) = escape(self.rest) {
            self.text.body.push(escaped);
            self.rest = rest;
            return Ok(());
        }
        let closes = |open: &mut Open<'_>| {
            self.rest.starts_with(open.closing) && !(open.style == Style::Italic && self.rest.starts_with("__"))
        };
        if let Some(open) = self.open.pop_if(closes) {
            self.rest = &self.rest[open.closing.len()..];
            return self.close(&open);
        }
        if (!is_in_code || c == '`')
            && let Some(mark) = MARKS.iter().find(|mark| self.rest.starts_with(mark.0))
        {
            return self.begin(*mark);
        }
        match c {
            // It only separates marks, as in `_\r__`.
            '\r' => {}
            _ if is_in_code => self.text.body.push(c),
            '>' if self.is_line_start() => {
                self.quote.get_or_insert((self.text.body.len(), self.open.len()));
            }
            _ if RESERVED.contains(c) => {
                let what = format!("Character '{c}' is reserved and must be escaped with the preceding '\\'");
                return Err(Error::syntax(what));
            }
            '\n' if !after.starts_with('>') => {
                self.end_quote()?;
                self.text.body.push(c);
            }
            _ => self.text.body.push(c),
        }
        self.rest = after;
        Ok(())
    }

    fn is_line_start(&self) -> bool {
        self.text.body.is_empty() || self.text.body.ends_with('\n')
    }

    fn begin(&mut self, (opening, closing, style): (&str, &'static str, Style)) -> Result<(), Error> {
        let offset = self.offset();
        if self.open.len() == MAX_DEPTH {
            return Err(Error::at("Too many nested entities", offset));
        }
        let after = &self.rest[opening.len()..];
        let (language, rest) = if style == Style::Pre { split_language(after) } else { ("", after) };
        self.open.push(Open { style, closing, language, offset, start: self.text.body.len() });
        self.rest = rest;
        Ok(())
    }

    fn close(&mut self, open: &Open<'_>) -> Result<(), Error> {
        let kind = match open.style {
            Style::Bold => EntityKind::Bold,
            Style::Italic => EntityKind::Italic,
            Style::Strikethrough => EntityKind::Strikethrough,
            Style::Spoiler => EntityKind::Spoiler,
            Style::Code | Style::Pre => EntityKind::Code,
            Style::Underline => return Ok(()),
            Style::CustomEmoji => return self.address().map(drop),
            Style::TextUrl => {
                let address = self.address()?;
                let is_nested = self.open.iter().any(|outer| outer.style == Style::TextUrl);
                mark_link(&mut self.text, open.start, address.as_deref(), is_nested);
                return Ok(());
            }
        };
        self.text.mark(open.start, kind, open.language);
        Ok(())
    }

    /// Consumes an address in brackets, if one follows.
    fn address(&mut self) -> Result<Option<String>, Error> {
        let Some(mut rest) = self.rest.strip_prefix('(') else { return Ok(None) };
        let mut address = String::new();
        while !rest.starts_with(')') {
            let plain = rest.chars().next().map(|c| (c, &rest[c.len_utf8()..]));
            let next = escape(rest).or(plain);
            let (c, after) = next.ok_or_else(|| Error::at("Can't find end of a URL", self.offset() + 1))?;
            address.push(c);
            rest = after;
        }
        self.rest = &rest[1..];
        Ok(Some(address))
    }

    fn end_quote(&mut self) -> Result<(), Error> {
        let Some((start, depth)) = self.quote.take() else { return Ok(()) };
        // A final `||` makes the quotation expandable, and opens no spoiler.
        self.open.pop_if(|open| open.style == Style::Spoiler && open.start == self.text.body.len());
        self.check_closed(depth)?;
        self.text.mark(start, EntityKind::Quote, "");
        Ok(())
    }

    /// Refuses more than `depth` open styles.
    fn check_closed(&self, depth: usize) -> Result<(), Error> {
        match self.open.last().filter(|_| self.open.len() > depth) {
            Some(open) => Err(Error::at(format_args!("Can't find end of {:?} entity", open.style), open.offset)),
            None => Ok(()),
        }
    }
}

/// The ASCII character that a leading backslash escapes, and the rest.
fn escape(source: &str) -> Option<(char, &str)> {
    let after = source.strip_prefix('\\')?;
    after.chars().next().filter(|c| matches!(c, '\x01'..='\x7e')).map(|c| (c, &after[1..]))
}

/// Splits what follows an opening fence into the language and the code. A word is the language if white space follows it.
fn split_language(source: &str) -> (&str, &str) {
    let end = source.find(|c: char| c.is_ascii_whitespace() || c == '`').filter(|end| !source[*end..].starts_with('`'));
    let (name, rest) = source.split_at(end.unwrap_or_default());
    (language(name), rest.strip_prefix("\r\n").or_else(|| rest.strip_prefix('\n')).unwrap_or(rest))
}

pub(super) fn parse_legacy(source: &str) -> Result<Text, Error> {
    let is_mark = |c: char| "_*`[".contains(c);
    let (mut text, mut rest) = (Text::default(), source);
    while let Some(at) = rest.find(is_mark) {
        let (before, marked) = rest.split_at(at);
        let (mark, after) = marked.split_at(1);
        if let Some(before) = before.strip_suffix('\\') {
            text.body.extend([before, mark]);
            rest = after;
            continue;
        }
        text.push(before);
        let (kind, closing, (name, after)) = match (mark, marked.strip_prefix(FENCE)) {
            (_, Some(code)) => (EntityKind::Code, FENCE, split_language(code)),
            ("`", _) => (EntityKind::Code, mark, ("", after)),
            ("*", _) => (EntityKind::Bold, mark, ("", after)),
            ("_", _) => (EntityKind::Italic, mark, ("", after)),
            _ => (EntityKind::Link, "]", ("", after)),
        };
        let unclosed = || Error::at("Can't find end of the entity starting", source.len() - marked.len());
        let (inner, after) = after.split_once(closing).ok_or_else(unclosed)?;
        let start = text.body.len();
        text.push(inner);
        rest = after;
        if kind == EntityKind::Link {
            let address = after.strip_prefix('(').map(|address| address.split_once(')').unwrap_or((address, "")));
            mark_link(&mut text, start, address.map(|(address, _)| address), false);
            rest = address.map_or(after, |(_, rest)| rest);
        } else {
            text.mark(start, kind, name);
        }
    }
    text.push(rest);
    Ok(text)
}
