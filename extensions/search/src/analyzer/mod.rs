//! Splits text into tokens, for documents, queries and highlights alike. A change here needs a new `VERSION`.
//!
//! A token is a word followed by [`END`], or a character of an unspaced script followed by the next one. Every prefix of
//! a token is a term of the index. A prefix search is therefore the lookup of one term, and needs no expansion.

mod fold;
mod semitic;
mod stem;
mod variants;

use std::ops::Range;

use unicode_segmentation::UnicodeSegmentation;

use self::fold::{Class, class, fold};
pub use self::stem::Languages;
pub(crate) use self::variants::{alternatives, analyze};

/// A shard that another version has indexed is scanned again, in place. It serves searches meanwhile, also those of older nodes,
/// so a version may not change how a term is spelled. That needs a new [`FORMAT`](crate::keys::FORMAT).
pub(crate) const VERSION: u32 = 2;
/// Ends a whole word. It is a separator in texts, so no word contains it.
pub(crate) const END: char = '_';
/// Begins the variant of a token that is written as an option, such as `-n`.
pub(crate) const DASH: char = '-';
/// The rest of a longer word is ignored.
pub(crate) const MAX_WORD_CHARS: usize = 40;
/// The parts of an identifier are indexed up to this character.
const MAX_IDENTIFIER_CHARS: usize = 128;
/// A word that changes more often between letters and digits is a hash, and is not split there.
const MAX_DIGIT_EDGES: usize = 3;
/// A hash whose parts would be shorter on average is random text such as base64, and is not split at all.
const MIN_PART_CHARS: usize = 3;
/// A shorter word can be an identifier such as `x509v3ToPkcs12`.
const MIN_RANDOM_CHARS: usize = 16;
/// The rest of a longer text is ignored.
pub(crate) const MAX_TEXT_BYTES: usize = 64 * 1024;
/// Compatibility forms can expand to many words, so tokens have a limit of their own.
const MAX_TOKENS: usize = MAX_TEXT_BYTES / 2;

/// One position of a text.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Token {
    pub(crate) text: String,
    /// The bytes of the word, or of the first character of a pair.
    pub(crate) range: Range<usize>,
    /// The parts of a word in camel case or with digits, which share its position.
    parts: Vec<Token>,
    /// Stems and other forms at the same position. Only [`analyze`] adds them.
    variants: Vec<Token>,
    /// It is the first token after white space and a single dash. In a query, that excludes it.
    pub(crate) has_dash: bool,
}

impl Token {
    fn new(text: String, range: Range<usize>) -> Self {
        Self { text, range, parts: Vec::new(), variants: Vec::new(), has_dash: false }
    }

    /// `None` for characters of unspaced scripts.
    fn word(&self) -> Option<&str> {
        self.text.strip_suffix(END)
    }

    /// The token, its parts and its variants.
    pub(crate) fn forms(&self) -> impl Iterator<Item = &Token> {
        std::iter::once(self).chain(&self.parts).chain(&self.variants)
    }

    /// The texts of [`Self::forms`].
    pub(crate) fn into_texts(self) -> impl Iterator<Item = String> {
        std::iter::once(self.text).chain(self.parts.into_iter().chain(self.variants).map(|form| form.text))
    }
}

/// The longest start of a text that has at most `bytes` bytes.
pub(crate) fn head(text: &str, bytes: usize) -> &str {
    let end = (0..=bytes.min(text.len())).rev().find(|&end| text.is_char_boundary(end));
    &text[..end.unwrap_or(0)]
}

fn term(word: &str, end: char) -> String {
    let length = word.char_indices().nth(MAX_WORD_CHARS).map_or(word.len(), |(at, _)| at);
    [&word[..length], end.encode_utf8(&mut [0; 4])].concat()
}

pub(crate) fn tokenize(text: &str) -> Vec<Token> {
    let text = head(text, MAX_TEXT_BYTES);
    let (mut splitter, mut folded, mut at) = (Splitter::default(), String::new(), 0);
    while at < text.len() && splitter.tokens.len() < MAX_TOKENS {
        let rest = &text[at..];
        folded.clear();
        let is_ascii = rest.bytes().take(2).all(|byte| byte.is_ascii());
        let cluster = if is_ascii { &rest[..1] } else { rest.graphemes(true).next().unwrap_or(rest) };
        if is_ascii {
            folded.push(char::from(rest.as_bytes()[0].to_ascii_lowercase()));
        } else {
            fold(cluster, &mut folded);
        }
        splitter.cluster(cluster, &folded, at, &rest[cluster.len()..]);
        at += cluster.len();
    }
    splitter.end_word();
    splitter.tokens.truncate(MAX_TOKENS);
    let mut end = 0;
    for token in &mut splitter.tokens {
        let gap = text.get(end..token.range.start).unwrap_or_default();
        let lead = gap.rsplit_once(char::is_whitespace).map_or(if end == 0 { gap } else { "" }, |(_, lead)| lead);
        token.has_dash = lead.strip_prefix(DASH).is_some_and(|rest| !rest.starts_with(DASH));
        end = token.range.end;
    }
    splitter.tokens
}

#[derive(Default)]
struct Splitter {
    tokens: Vec<Token>,
    word: String,
    chars: usize,
    range: Range<usize>,
    /// Where the later parts of the word start: in `word`, and in the text.
    humps: Vec<(usize, usize)>,
    /// The same for changes between letters and digits.
    digit_edges: Vec<(usize, usize)>,
    /// The word's last character in the text.
    previous: char,
    /// The last token is an unspaced character that the next one completes.
    is_pair_open: bool,
}

impl Splitter {
    fn cluster(&mut self, cluster: &str, folded: &str, at: usize, rest: &str) {
        let range = at..at + cluster.len();
        let first = cluster.chars().next().unwrap_or(' ');
        if folded.chars().next().map(class) == Some(Class::Symbol) {
            return self.symbol(folded, range);
        }
        if self.is_suffix(folded, at, rest) {
            return self.symbol(folded, range);
        }
        // A sign such as the trade mark is not part of the word before it.
        let is_sign = class(first) == Class::Symbol && folded.chars().nth(1).is_some();
        if is_sign {
            self.end_word();
        }
        let is_next_lower = rest.chars().next().is_some_and(char::is_lowercase);
        let is_hump = first.is_uppercase() && (self.previous.is_lowercase() || is_next_lower);
        if (1..MAX_IDENTIFIER_CHARS).contains(&self.chars) && folded.starts_with(|c| class(c) == Class::Word) {
            if is_hump {
                self.humps.push((self.word.len(), at));
            } else if folded.starts_with(char::is_numeric) != self.word.ends_with(char::is_numeric) {
                self.digit_edges.push((self.word.len(), at));
            }
        }
        for c in folded.chars() {
            self.char(c, range.clone());
        }
        self.previous = first;
        if is_sign {
            self.end_word();
        }
    }

    /// Whether this is a sign at the end of a name such as C++ or C#.
    fn is_suffix(&self, folded: &str, at: usize, rest: &str) -> bool {
        let follows_plus = || self.tokens.last().is_some_and(|last| last.range.end == at && last.text.starts_with('+'));
        matches!(folded, "+" | "#") && (self.chars > 0 || follows_plus()) && !rest.starts_with(char::is_alphanumeric)
    }

    fn symbol(&mut self, folded: &str, range: Range<usize>) {
        self.end_word();
        self.is_pair_open = false;
        self.tokens.push(Token::new(term(folded, END), range));
    }

    fn char(&mut self, c: char, range: Range<usize>) {
        match class(c) {
            Class::Word => {
                self.is_pair_open = false;
                self.range = if self.chars == 0 { range } else { self.range.start..range.end };
                if self.chars < MAX_IDENTIFIER_CHARS {
                    self.word.push(c);
                    self.chars += 1;
                }
            }
            Class::Unspaced => {
                self.end_word();
                if let Some(last) = self.tokens.last_mut().filter(|_| self.is_pair_open) {
                    last.text.push(c);
                }
                self.tokens.push(Token::new(c.to_string(), range));
                self.is_pair_open = true;
            }
            Class::Symbol | Class::Separator => {
                self.end_word();
                // Thai and Khmer texts may have zero-width spaces, which nobody types into a query.
                self.is_pair_open &= c == '\u{200b}';
            }
        }
    }

    fn end_word(&mut self) {
        if self.chars == 0 {
            return;
        }
        let whole = |text: &str| term(text, END);
        let mut token = Token::new(whole(&self.word), self.range.clone());
        let edges = self.humps.len() + self.digit_edges.len();
        if self.digit_edges.len() <= MAX_DIGIT_EDGES {
            self.humps.extend(&self.digit_edges);
            self.humps.sort_unstable();
        } else if self.chars >= MIN_RANDOM_CHARS && edges * MIN_PART_CHARS > self.chars {
            self.humps.clear();
        }
        if !self.humps.is_empty() {
            self.humps.insert(0, (0, self.range.start));
            self.humps.push((self.word.len(), self.range.end));
            let part =
                |pair: &[(usize, usize)]| Token::new(whole(&self.word[pair[0].0..pair[1].0]), pair[0].1..pair[1].1);
            token.parts = self.humps.windows(2).map(part).collect();
        }
        self.tokens.push(token);
        self.word.clear();
        self.humps.clear();
        self.digit_edges.clear();
        self.chars = 0;
    }
}
