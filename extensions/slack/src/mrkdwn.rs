//! Parses Slack's markup `mrkdwn`: mentions, links, emoji, code, emphasis and quotations. It has no errors: what is not
//! markup is text.

use stentor_engine::text::{Text, name_length};
use stentor_proto::v1::EntityKind;

use crate::emoji::shortcode;

const FENCE: &str = "```";
const ESCAPES: [(&str, &str); 3] = [("&lt;", "<"), ("&gt;", ">"), ("&amp;", "&")];
const STYLES: [(char, EntityKind); 4] =
    [('*', EntityKind::Bold), ('_', EntityKind::Italic), ('~', EntityKind::Strikethrough), ('`', EntityKind::Code)];
const EVERYBODY: [&str; 3] = ["here", "channel", "everyone"];

/// Replaces the three escapes that Slack's texts have.
pub fn unescaped(text: &str) -> String {
    ESCAPES.iter().fold(text.to_owned(), |text, (escape, plain)| text.replace(escape, plain))
}

/// Translates the ids in a text. By default, they are Stentor's already.
pub trait Names {
    /// The user whom `<@id>` mentions.
    fn user(&mut self, id: &str) -> String {
        id.to_owned()
    }

    /// The name that `<#id>` shows.
    fn channel(&self, id: &str) -> String {
        id.to_owned()
    }
}

impl Names for () {}

/// How much of the markup counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Level {
    /// Escapes and tags, as in code.
    Tags,
    /// Also emoji.
    Emoji,
    /// Also emphasis, code and quotations.
    Styles,
}

/// Appends markup to a text.
pub struct Parser<'a> {
    /// What has been converted.
    pub text: &'a mut Text,
    /// The users and channels of tags.
    pub names: &'a mut dyn Names,
    /// Whether `@name` is a mention also without a tag.
    pub links_names: bool,
}

impl Parser<'_> {
    /// Appends `source`.
    pub fn push(&mut self, mut source: &str, level: Level) {
        if level < Level::Styles {
            return self.inline(source, level);
        }
        while let Some((before, rest)) = source.split_once(FENCE)
            && let Some((code, after)) = rest.split_once(FENCE)
        {
            self.lines(before);
            let code = code.strip_prefix('\n').unwrap_or(code);
            self.span(code.strip_suffix('\n').unwrap_or(code), EntityKind::Code);
            source = after;
        }
        self.lines(source);
    }

    /// `>` quotes its line, and `>>>` all that follow.
    fn lines(&mut self, source: &str) {
        let (mut quote, mut quotes_all) = (None, false);
        for (index, mut line) in source.split('\n').enumerate() {
            let mut is_quoted = quotes_all;
            if !quotes_all && (index > 0 || self.text.body.is_empty() || self.text.body.ends_with('\n')) {
                let marks = [">>>", "&gt;&gt;&gt;", ">", "&gt;"].into_iter().enumerate();
                if let Some((place, rest)) = marks.filter_map(|(at, mark)| Some((at, line.strip_prefix(mark)?))).next()
                {
                    (is_quoted, quotes_all, line) = (true, place < 2, rest.strip_prefix(' ').unwrap_or(rest));
                }
            }
            if let Some(start) = quote.take_if(|_| !is_quoted) {
                self.text.mark(start, EntityKind::Quote, "");
            }
            if index > 0 {
                self.text.push("\n");
            }
            if is_quoted {
                quote.get_or_insert(self.text.body.len());
            }
            self.inline(line.strip_suffix('\r').unwrap_or(line), Level::Styles);
        }
        if let Some(start) = quote {
            self.text.mark(start, EntityKind::Quote, "");
        }
    }

    fn span(&mut self, source: &str, kind: EntityKind) {
        let start = self.text.body.len();
        self.inline(source, if kind == EntityKind::Code { Level::Tags } else { Level::Styles });
        self.text.mark(start, kind, "");
    }

    /// A span ends at the first closing mark of its kind, so spans nest at most once per kind.
    fn inline(&mut self, mut source: &str, level: Level) {
        // A mark that has found no end is not searched for again.
        let mut may_close = [level == Level::Styles; STYLES.len()];
        let mut is_in_word = false;
        while let Some(c) = source.chars().next() {
            let after = &source[c.len_utf8()..];
            let style = STYLES.iter().position(|(mark, _)| *mark == c).filter(|style| may_close[*style]);
            let mut length = c.len_utf8();
            if let Some((escape, plain)) = ESCAPES.iter().find(|(escape, _)| source.starts_with(escape)) {
                self.text.push(plain);
                length = escape.len();
            } else if let Some(tag) = tag(source) {
                self.push_tag(tag);
                length += tag.len() + 1;
            } else if is_in_word || level == Level::Tags {
                self.text.body.push(c);
            } else if let Some(address) = bare_address(source) {
                self.text.push(&unescaped(address));
                length = address.len();
            } else if let Some((emoji, name_bytes)) = (c == ':').then(|| shortcode(after)).flatten() {
                self.text.push(emoji);
                length += name_bytes + 1;
            } else if c == '@' && self.links_names && name_length(after) > 0 {
                let name = &after[..name_length(after)];
                self.push_tag(&format!("{}{name}", if EVERYBODY.contains(&name) { '!' } else { '@' }));
                length += name.len();
            } else if let Some(style) = style.filter(|_| opens(c, after)) {
                match span_length(c, after) {
                    Some(inner) => {
                        self.span(&after[..inner], STYLES[style].1);
                        length += inner + 1;
                    }
                    None => (may_close[style], length) = (false, 0),
                }
            } else {
                self.text.body.push(c);
            }
            is_in_word = c.is_alphanumeric();
            source = &source[length..];
        }
    }

    /// `@U1`, `#C1|general`, `!here`, `https://example.org|label`.
    fn push_tag(&mut self, tag: &str) {
        let tag = unescaped(tag);
        let (target, label) = tag.split_once('|').unwrap_or((&tag, ""));
        let label = Some(label).filter(|label| !label.is_empty());
        match target.split_at_checked(1) {
            Some(("@", id)) => {
                let user = self.names.user(id);
                self.text.push_marked(&format!("@{user}"), EntityKind::Mention, &user);
            }
            Some(("#", id)) => {
                self.text.push(&format!("#{}", label.map_or_else(|| self.names.channel(id), str::to_owned)))
            }
            Some(("!", all)) if EVERYBODY.contains(&all) => {
                self.text.push_marked(&format!("@{all}"), EntityKind::MentionAll, "");
            }
            // A user group or a date.
            Some(("!", other)) => self.text.push(label.unwrap_or(other)),
            // A template has left the address empty.
            _ if target.is_empty() => self.text.push(label.unwrap_or_default()),
            _ => {
                let mut shown = Text::default();
                if let Some(label) = label {
                    emojis(label, &mut shown);
                }
                self.text.push_link(if label.is_some() { &shown.body } else { target }, target);
            }
        }
    }
}

/// Appends plain text, with emoji for their short codes.
pub(crate) fn emojis(mut source: &str, text: &mut Text) {
    while let Some((before, after)) = source.split_once(':') {
        text.push(before);
        let found = shortcode(after).filter(|_| !before.ends_with(char::is_alphanumeric));
        text.push(found.map_or(":", |(emoji, _)| emoji));
        source = &after[found.map_or(0, |(_, name_bytes)| name_bytes + 1)..];
    }
    text.push(source);
}

/// The content of the tag with which `source` begins. Other angle brackets, as in `a < b` and `<nil>`, are text.
fn tag(source: &str) -> Option<&str> {
    let after = source.strip_prefix('<')?;
    let tag = &after[..after.find(['<', '>']).filter(|end| after[*end..].starts_with('>'))?];
    let is_scheme = |scheme: &str| !scheme.is_empty() && scheme.bytes().all(|byte| byte.is_ascii_alphabetic());
    let is_address = tag.split_once(':').is_some_and(|(scheme, _)| is_scheme(scheme));
    (is_address || tag.len() > 1 && tag.starts_with(['@', '#', '!', '|'])).then_some(tag)
}

/// The address with which `source` begins. Marks in it, as in `/_private_/`, are no emphasis.
fn bare_address(source: &str) -> Option<&str> {
    let is_address = source.starts_with("https://") || source.starts_with("http://");
    source.split(|c: char| !is_address || c.is_whitespace() || c == '<').next().filter(|_| is_address)
}

fn opens(mark: char, after: &str) -> bool {
    after.starts_with(|next: char| next != mark && (mark == '`' || !next.is_whitespace()))
}

/// The length of the span that this mark opens. It ends at a word's end, and outside of tags.
fn span_length(mark: char, after: &str) -> Option<usize> {
    let mut at = 0;
    loop {
        at += after[at..].find([mark, '<'])?;
        let (inner, rest) = after.split_at(at);
        let ends_word = || !inner.ends_with(char::is_whitespace) && !rest[1..].starts_with(char::is_alphanumeric);
        if rest.starts_with(mark) && (mark == '`' || ends_word()) {
            return Some(at);
        }
        at += 1 + tag(rest).map_or(0, |tag| tag.len() + 1);
    }
}
