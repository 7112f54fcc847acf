//! The query language, in which every text is valid, and the matching of a query against one text.

use std::ops::Range;

use crate::analyzer::{END, Token, analyze, head};

/// The rest of a longer query is ignored.
const MAX_QUERY_BYTES: usize = 1024;
/// Words, or characters of unspaced scripts. Each costs one term lookup.
const MAX_TERMS: usize = 64;
/// Later matches in a text get no highlight.
const MAX_HIGHLIGHTS: usize = 100;

/// BM25's saturation of the term frequency. Scores use no statistics of the index: all words are required anyway, and
/// scores that drift would break paging.
pub(crate) const K1: f32 = 1.2;
/// BM25's weight of a message's length.
pub(crate) const B: f32 = 0.75;
/// The terms of a typical message, which are about as many as its characters.
pub(crate) const TYPICAL_LENGTH: f32 = 60.0;

/// Terms at consecutive positions.
pub(crate) type Phrase = Vec<String>;

/// A parsed query: all its words and "phrases" must occur, `word*` is a prefix, and `-word` must not occur.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Query {
    pub(crate) required: Vec<Phrase>,
    pub(crate) excluded: Vec<Phrase>,
    has_text: bool,
    is_truncated: bool,
}

fn is_quote(c: char) -> bool {
    matches!(c, '"' | '“' | '”' | '„' | '«' | '»' | '＂')
}

impl Query {
    /// Parses any text. With `last_is_prefix`, a word at the very end also matches longer words, for search as you type.
    /// A blank text matches every message; a text of nothing but punctuation matches none.
    pub fn parse(text: &str, last_is_prefix: bool) -> Self {
        let mut rest = head(text, MAX_QUERY_BYTES);
        let was_cut = rest.len() < text.len();
        let mut query = Self { has_text: !text.trim().is_empty(), is_truncated: was_cut, ..Self::default() };
        let mut room = MAX_TERMS;
        loop {
            rest = rest.trim_start();
            if rest.is_empty() {
                return query;
            }
            // Two dashes begin an option of a command, which is a word.
            let negated = rest.strip_prefix('-').filter(|after| !after.starts_with('-'));
            let (words, has_star, is_open, after) = split(negated.unwrap_or(rest));
            rest = after;
            let mut phrase: Phrase = analyze(words).into_iter().map(|token| token.text).collect();
            let is_unfinished = is_open && (was_cut || (last_is_prefix && negated.is_none()));
            if let Some(last) = phrase.last_mut().filter(|last| (has_star || is_unfinished) && last.ends_with(END)) {
                last.pop();
            }
            // A shortened exclusion would hide messages that the whole query matches.
            let is_partial = phrase.len() > room || (is_open && was_cut);
            query.is_truncated |= is_partial;
            phrase.truncate(if is_partial && negated.is_some() { 0 } else { room });
            let list = if negated.is_some() { &mut query.excluded } else { &mut query.required };
            if !phrase.is_empty() && !list.contains(&phrase) {
                room -= phrase.len();
                list.push(phrase);
            }
        }
    }

    /// Whether the query has a word that must occur. Without one, only exclusions and filters select messages.
    pub fn has_words(&self) -> bool {
        !self.required.is_empty()
    }

    /// Whether the text had more than 1,024 bytes or 64 words, and the rest is ignored.
    pub fn is_truncated(&self) -> bool {
        self.is_truncated
    }

    /// Whether the text is not blank, but has nothing to search for.
    pub fn matches_nothing(&self) -> bool {
        self.has_text && self.required.is_empty() && self.excluded.is_empty()
    }

    /// Phrases that raise the score: a prefix as a whole word, and all words next to each other.
    pub(crate) fn preferred(&self) -> Vec<Phrase> {
        let completed = self.required.iter().filter_map(|phrase| {
            let mut phrase = phrase.clone();
            phrase.last_mut().filter(|last| !last.ends_with(END))?.push(END);
            Some(phrase)
        });
        completed.chain((self.required.len() > 1).then(|| self.required.concat())).collect()
    }

    /// Whether an index would find this text.
    pub fn matches(&self, text: &str) -> bool {
        let tokens = analyze(text);
        let occurs = |phrase: &Phrase| occurrences(phrase, &tokens).next().is_some();
        !self.matches_nothing() && self.required.iter().all(occurs) && !self.excluded.iter().any(occurs)
    }

    /// The matches in a text, as ranges of UTF-8 bytes: ascending, disjoint, and at most 100. A prefix marks its whole word.
    pub fn highlights(&self, text: &str) -> Vec<Range<usize>> {
        let tokens = analyze(text);
        let of_phrase = |phrase| occurrences(phrase, &tokens).take(MAX_HIGHLIGHTS);
        let mut ranges: Vec<Range<usize>> = self.required.iter().flat_map(of_phrase).collect();
        ranges.sort_by_key(|range| range.start);
        ranges.dedup_by(|next, kept| {
            let touches = next.start <= kept.end;
            if touches {
                kept.end = kept.end.max(next.end);
            }
            touches
        });
        ranges.truncate(MAX_HIGHLIGHTS);
        ranges
    }
}

/// Takes one word or quoted phrase. Returns it, whether a star ends it, whether the text ends within it, and the rest.
fn split(text: &str) -> (&str, bool, bool, &str) {
    let (words, after, is_closed) = match text.strip_prefix(is_quote) {
        Some(quoted) => quoted.split_once(is_quote).map_or((quoted, "", false), |(words, after)| (words, after, true)),
        None => {
            let (word, after) =
                text.split_at(text.find(|c: char| c.is_whitespace() || is_quote(c)).unwrap_or(text.len()));
            (word, after, !after.is_empty())
        }
    };
    let is_star = |c: char| matches!(c, '*' | '＊');
    let has_star = words.ends_with(is_star) || after.starts_with(is_star);
    (words, has_star, !is_closed && !words.ends_with(char::is_whitespace), after)
}

/// The byte ranges at which a phrase occurs.
fn occurrences<'a>(phrase: &'a Phrase, tokens: &'a [Token]) -> impl Iterator<Item = Range<usize>> + 'a {
    tokens.windows(phrase.len()).filter_map(move |window| {
        let mut range: Option<Range<usize>> = None;
        for (term, token) in phrase.iter().zip(window) {
            // A part comes last among the forms, and is the closer match.
            let form = token.forms().filter(|form| form.text.starts_with(term.as_str())).last()?;
            range = Some(range.map_or(form.range.start, |range| range.start)..form.range.end);
        }
        range
    })
}
