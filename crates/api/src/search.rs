//! Matches names and titles against a search. `apply` must not call it, because the Unicode tables change between builds.

use unicode_normalization::UnicodeNormalization;
use unicode_properties::{GeneralCategoryGroup, UnicodeGeneralCategory};

use crate::names::is_invisible;

/// Bytes of a query.
pub const MAX_QUERY_BYTES: usize = 256;
/// Characters that are folded. Decomposition can make a text many times longer.
const MAX_CHARS: usize = 256;
/// Words of a query that count.
const MAX_WORDS: usize = 8;
/// A shorter query matches an id only at its beginning: many ids are UUIDs, whose parts would match by chance.
const ID_WORD_BYTES: usize = 3;
/// Bytes of each word that a [`PrefixFilter`] covers.
const PREFIX_BYTES: usize = 4;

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
            _ if is_invisible(c) || c.general_category_group() == GeneralCategoryGroup::Mark => {}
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

/// A Bloom filter of the first bytes of words. It lets a scan skip most texts without reading them.
#[derive(Debug, Clone, Copy, Default)]
pub struct PrefixFilter(u128);

impl PrefixFilter {
    /// The filter of a folded name and a folded id.
    pub fn new(name: &str, id: &str) -> Self {
        let words = [name, id].into_iter().flat_map(|text| {
            let starts = text.char_indices().filter(move |&(at, c)| begins_word(&text[..at], c));
            starts.map(move |(at, _)| &text[at..])
        });
        words.fold(Self::default(), Self::with_word)
    }

    fn with_word(mut self, word: &str) -> Self {
        let mut hash = 0_u32;
        for byte in word.bytes().filter(|&byte| byte != b' ').take(PREFIX_BYTES) {
            hash = (hash ^ u32::from(byte)).wrapping_mul(0x9e37_79b1);
            self.0 |= 1_u128 << (hash >> 25);
        }
        self
    }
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
    folded: String,
    prefixes: PrefixFilter,
    /// The query has only punctuation.
    matches_nothing: bool,
}

impl Search {
    /// An empty query matches everything.
    pub fn new(query: &str) -> Self {
        let folded = fold(query);
        let prefixes = folded.split(' ').take(MAX_WORDS).fold(PrefixFilter::default(), PrefixFilter::with_word);
        Self { matches_nothing: folded.is_empty() && !query.trim().is_empty(), folded, prefixes }
    }

    /// `false` if [`Self::rank`] cannot match the name and id of this filter.
    #[inline]
    pub fn may_match(&self, filter: PrefixFilter) -> bool {
        (self.prefixes.0 & !filter.0) == 0
    }

    /// Matches a folded name, which may be empty, and a folded id.
    pub fn rank(&self, name: &str, id: &str) -> Option<Rank> {
        let query = self.folded.as_str();
        let has_words = |text: &str| query.split(' ').take(MAX_WORDS).all(|word| has_word(text, word));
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
    fn the_prefix_filter_passes_every_match_and_skips_other_queries() {
        let (name, id) = (fold("Seán O'Brien 王小明x Łoś"), fold("u-7f3a_b@example.org"));
        let (filter, text) = (PrefixFilter::new(&name, &id), format!("{name} {id} obrien sean"));
        let chars: Vec<char> = text.chars().collect();
        for part in (1..=chars.len()).flat_map(|length| chars.windows(length)) {
            let search = Search::new(&String::from_iter(part));
            assert!(search.may_match(filter) || search.rank(&name, &id).is_none(), "{search:?}");
        }
        assert!(!Search::new("nora needle").may_match(filter));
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
