//! Converts Slack's markup `mrkdwn`, and the same subset of Markdown: mentions, links, emoji, code, emphasis and quotations.
//! It has no errors: what is not markup is text.

use stentor_content::text::Text;
use stentor_proto::v1::EntityKind;

use crate::{
    scanner::{Markup, scan},
    tag::Tag,
};

const FENCE: &str = "```";
const ESCAPES: [(&str, &str); 3] = [("&lt;", "<"), ("&gt;", ">"), ("&amp;", "&")];
/// The marks of a quotation, and whether they also quote all later lines.
const QUOTES: [(&str, bool); 4] = [(">>>", true), ("&gt;&gt;&gt;", true), (">", false), ("&gt;", false)];
const MAX_LANGUAGE_BYTES: usize = 16;

/// Replaces the three escapes that Slack's texts have.
pub fn unescaped(text: &str) -> String {
    if !text.contains('&') {
        return text.to_owned();
    }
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

/// How much of the markup counts. Escapes always do, except in Markdown's code.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Level {
    /// Only emoji, as in labels.
    Plain,
    /// Only tags, as in code.
    Tags,
    /// Tags and emoji.
    Emoji,
    /// Also emphasis, code and quotations.
    Styles,
    /// The same with the marks and links of Markdown.
    Markdown,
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
    pub fn push(&mut self, source: &str, level: Level) {
        if level < Level::Styles {
            return self.inline(source, level);
        }
        let (mut done, mut fences) = (0, source.match_indices(FENCE).map(|(at, _)| at));
        while let (Some(open), Some(close)) = (fences.next(), fences.next()) {
            let code = &source[open + FENCE.len()..close];
            if !code.trim().is_empty() {
                self.lines(&source[done..open], level);
                done = close + FENCE.len();
                self.code_block(code, level, &source[done..]);
            }
        }
        self.lines(&source[done..], level);
    }

    /// A line break keeps the code apart from a word that touches its fence.
    fn code_block(&mut self, code: &str, level: Level, after: &str) {
        let is_language = |name: &str| name.len() <= MAX_LANGUAGE_BYTES && name.chars().all(char::is_alphanumeric);
        let (language, code) = match code.split_once('\n') {
            Some(("", rest)) => ("", rest),
            Some((first, rest)) if level == Level::Markdown && is_language(first) && !rest.trim().is_empty() => {
                (first, rest)
            }
            _ => ("", code),
        };
        if self.text.body.ends_with(|c: char| !c.is_whitespace()) {
            self.text.push("\n");
        }
        self.code(code.strip_suffix('\n').unwrap_or(code), language, level);
        if after.starts_with(|c: char| !c.is_whitespace()) {
            self.text.push("\n");
        }
    }

    /// Code has tags and escapes in `mrkdwn`, but not in Markdown.
    fn code(&mut self, source: &str, language: &str, level: Level) {
        let start = self.text.body.len();
        if level == Level::Markdown {
            self.text.push(source);
        } else {
            self.inline(source, Level::Tags);
        }
        self.text.mark(start, EntityKind::Code, language);
    }

    /// `>` quotes its line, and `>>>` all that follow.
    fn lines(&mut self, source: &str, level: Level) {
        let (mut quote, mut quotes_all) = (None, false);
        let mut lines = source.split('\n').enumerate().peekable();
        while let Some((index, mut line)) = lines.next() {
            let mut is_quoted = quotes_all;
            if !quotes_all
                && (index > 0 || self.text.body.is_empty() || self.text.body.ends_with('\n'))
                && let Some((rest, is_all)) = quotation(line)
                && (!rest.trim().is_empty() || quote.is_some() || is_all && lines.peek().is_some())
            {
                (is_quoted, quotes_all, line) = (true, is_all, rest);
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
            self.inline(line.strip_suffix('\r').unwrap_or(line), level);
        }
        if let Some(start) = quote {
            self.text.mark(start, EntityKind::Quote, "");
        }
    }

    fn inline(&mut self, source: &str, level: Level) {
        let (mut done, mut starts) = (0, Vec::new());
        for (range, markup) in scan(source, level, self.links_names) {
            self.text.push(&unescaped(&source[done..range.start]));
            done = range.end;
            match markup {
                Markup::Tag(tag) => self.tag(&tag),
                Markup::Emoji(emoji) => self.text.push(emoji),
                Markup::Code(code) => self.code(code, "", level),
                Markup::Open => starts.push(self.text.body.len()),
                Markup::Close(kind) => self.text.mark(starts.pop().unwrap_or_default(), kind, ""),
            }
        }
        self.text.push(&unescaped(&source[done..]));
    }

    fn tag(&mut self, tag: &Tag<'_>) {
        match *tag {
            Tag::User { id, label } => {
                let id = unescaped(id);
                let user = self.names.user(&id);
                // The label of a translated id is a former name.
                let name = if user == id && !label.is_empty() { unescaped(label) } else { user.clone() };
                self.text.push_marked(&format!("@{}", name.trim_start_matches('@')), EntityKind::Mention, &user);
            }
            Tag::Channel { id, label: "" } => self.text.push(&format!("#{}", self.names.channel(&unescaped(id)))),
            Tag::Channel { label, .. } => self.text.push(&format!("#{}", unescaped(label))),
            Tag::Everybody(name) => self.text.push_marked(&format!("@{name}"), EntityKind::MentionAll, ""),
            Tag::Group(id) => self.text.push(&format!("@{id}")),
            Tag::Link { address, label } => push_link(self.text, label, &unescaped(address)),
        }
    }
}

/// Appends a plain label as a link. Either of the two can be empty.
pub(crate) fn push_link(text: &mut Text, label: &str, address: &str) {
    let mut shown = Text::default();
    Parser { text: &mut shown, names: &mut (), links_names: false }.push(label, Level::Plain);
    match (shown.body.as_str(), address) {
        (label, "") => text.push(label),
        ("", address) => text.push_link(address, address),
        (label, address) => text.push_link(label, address),
    }
}

/// A quoted line without its mark, and whether all later lines are quoted too. `>= 5`, `>90%` and `>>` are no quotations.
fn quotation(line: &str) -> Option<(&str, bool)> {
    let (rest, is_all) = QUOTES.iter().find_map(|(mark, is_all)| Some((line.strip_prefix(mark)?, *is_all)))?;
    let is_operator =
        rest.starts_with(|c: char| c.is_ascii_digit() || c == '=' || c == '>') || rest.starts_with("&gt;");
    (!is_operator).then(|| (rest.strip_prefix(' ').unwrap_or(rest), is_all))
}
