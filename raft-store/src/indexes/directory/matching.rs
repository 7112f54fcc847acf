//! Matches names and titles against a search. A change of the folding or of word boundaries needs a new version of the
//! conversation index.

use stentor_content::text::is_ignorable;
use unicode_normalization::UnicodeNormalization;
use unicode_properties::{GeneralCategory, GeneralCategoryGroup, UnicodeGeneralCategory};

/// Characters that are folded. Decomposition can make a text many times longer.
const MAX_CHARS: usize = 256;
/// Words of a query that count.
const MAX_WORDS: usize = 8;
/// A shorter query matches an id only at its beginning: many ids are UUIDs, whose parts would match by chance.
const ID_WORD_BYTES: usize = 3;

/// How well something matches, the best first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Rank {
    /// The query is the id, byte for byte.
    ExactId,
    /// The query is the whole name.
    Name,
    /// The name begins with the query.
    NameStart,
    /// Each word is in the name.
    NameWords,
    /// Each word is in the id.
    Id,
}

/// Identifies the Unicode tables that [`fold`] uses.
pub(crate) fn unicode_version() -> u64 {
    let versions = (char::UNICODE_VERSION, unicode_normalization::UNICODE_VERSION, unicode_properties::UNICODE_VERSION);
    crc32fast::hash(format!("{versions:?}").as_bytes()).into()
}

/// A text in lower case, without accents and invisible characters, and with one space between its words.
pub fn fold(text: &str) -> String {
    let mut folded = String::with_capacity(text.len());
    for c in text.nfkd().flat_map(char::to_lowercase).take(MAX_CHARS) {
        match c {
            'a'..='z' | '0'..='9' => folded.push(c),
            // Letters that Unicode does not decompose.
            'ß' => folded.push_str("ss"),
            'æ' => folded.push_str("ae"),
            'œ' => folded.push_str("oe"),
            'þ' => folded.push_str("th"),
            'đ' | 'ð' => folded.push('d'),
            'ħ' => folded.push('h'),
            'ı' => folded.push('i'),
            'ł' => folded.push('l'),
            'ø' => folded.push('o'),
            'ς' => folded.push('σ'),
            _ if c.is_ascii()
                || c.is_whitespace()
                || c.general_category_group() == GeneralCategoryGroup::Punctuation =>
            {
                if !folded.is_empty() && !folded.ends_with(' ') {
                    folded.push(' ');
                }
            }
            _ if matches!(c.general_category(), GeneralCategory::Format | GeneralCategory::Control) => {}
            _ if is_ignorable(c) || c.general_category_group() == GeneralCategoryGroup::Mark => {}
            _ => folded.push(c),
        }
    }
    folded.truncate(folded.trim_end().len());
    folded
}

/// Thai, Lao, Myanmar, Korean, Khmer, Chinese, Japanese and symbols: a word can begin at any of these characters.
fn is_unspaced(c: char) -> bool {
    matches!(c, '\u{e00}'..='\u{109f}' | '\u{1100}'..='\u{11ff}' | '\u{1780}'..='\u{17ff}' | '\u{2190}'..)
}

/// Whether a word begins with the character `first`, which follows the text `before`.
fn begins_word(before: &str, first: char) -> bool {
    is_unspaced(first) || before.chars().next_back().is_none_or(|c| c == ' ' || is_unspaced(c))
}

/// The rest of a folded text from the start of each word.
pub(super) fn word_suffixes(text: &str) -> impl Iterator<Item = &str> {
    let starts = text.char_indices().filter(move |&(at, c)| c != ' ' && begins_word(&text[..at], c));
    starts.map(move |(at, _)| &text[at..])
}

/// Whether a word of `text` begins with `word`. The match may run on into the next words, as `obrien` does in `o brien`.
fn has_word(text: &str, word: &str) -> bool {
    let Some(first) = word.chars().next() else { return true };
    text.match_indices(first).any(|(at, _)| {
        let mut rest = text[at..].bytes().filter(|&byte| byte != b' ');
        begins_word(&text[..at], first) && word.bytes().all(|byte| rest.next() == Some(byte))
    })
}

/// A folded query.
#[derive(Debug, Clone)]
pub struct Search {
    pub(super) folded: String,
    /// The query has only punctuation.
    pub(super) matches_nothing: bool,
}

impl Search {
    /// An empty query matches everything.
    pub fn new(query: &str) -> Self {
        let folded = fold(query);
        Self { matches_nothing: folded.is_empty() && !query.trim().is_empty(), folded }
    }

    /// The words that count.
    pub(super) fn words(&self) -> impl Iterator<Item = &str> {
        self.folded.split(' ').take(MAX_WORDS)
    }

    /// Matches a folded name, which may be empty, and a folded id.
    pub fn rank(&self, name: &str, id: &str) -> Option<Rank> {
        let query = self.folded.as_str();
        let has_words = |text: &str| self.words().all(|word| has_word(text, word));
        if self.matches_nothing {
            None
        } else if !name.is_empty() && name.starts_with(query) {
            Some(if name == query { Rank::Name } else { Rank::NameStart })
        } else if !name.is_empty() && has_words(name) {
            Some(Rank::NameWords)
        } else {
            (id.starts_with(query) || query.len() >= ID_WORD_BYTES && has_words(id)).then_some(Rank::Id)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rank(query: &str, name: &str, id: &str) -> Option<Rank> {
        Search::new(query).rank(&fold(name), &fold(id))
    }

    #[test]
    fn names_are_found_as_people_type_them() {
        for (query, name) in [
            ("celine", "Céline Pariel"),
            ("PAR cé", "Ce\u{301}line Pariel"),
            ("dang giang", "Đặng Giáng"),
            ("strasse", "Jo Straße"),
            ("soren luk", "Søren Łukasz"),
            ("isik", "IŞIK"),
            ("ilker", "İlker"),
            ("οδυσσευς", "ΟΔΥΣΣΕΎΣ"),
            ("aa-71", "AA-71"),
            ("obrien", "Pat O’Brien"),
            ("brien", "Pat O'Brien"),
            ("be", "Be Awesome"),
            ("ann", "Ａ\u{200b}ｎｎ"),
            ("小明", "王小明"),
            ("王小明", "王 小明"),
            ("tom", "王Tom"),
            ("민수", "김민수"),
            ("🦊", "Fox🦊"),
            ("", "Ann"),
        ] {
            assert!(rank(query, name, "x").is_some(), "{query} in {name}");
        }
        for (query, name) in [("lex", "Alex"), ("ann c", "Ann B."), ("明小", "王小明"), ("%", "Ann"), (".*", "Ann")]
        {
            assert_eq!(rank(query, name, "x"), None, "{query} in {name}");
        }
    }

    #[test]
    fn names_rank_before_ids() {
        let ranks = ["Ann", "Anna", "Jo Ann", "Jo", ""].map(|name| rank("ann", name, "j.ann@example.com"));
        assert_eq!(ranks, [Rank::Name, Rank::NameStart, Rank::NameWords, Rank::Id, Rank::Id].map(Some));
        let uuid = "7c9e6679-ad25-40de-944b-e07fc1f90ae7";
        assert_eq!([rank("ad", "Jo", uuid), rank("7c", "Jo", uuid)], [None, Some(Rank::Id)]);
    }
}
