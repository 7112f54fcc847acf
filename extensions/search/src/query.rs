//! The query language, in which every text is valid, and the matching of a query against one text.

use std::ops::Range;

use crate::analyzer::{DASH, END, Languages, Token, alternatives, analyze, head, tokenize};

/// The rest of a longer query is ignored.
const MAX_QUERY_BYTES: usize = 1024;
/// Words, or characters of unspaced scripts. Each costs one term lookup.
const MAX_TERMS: usize = 64;
/// The terms of stems and other alternatives. Later words match only as they are written.
const MAX_ALTERNATIVE_TERMS: usize = 128;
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

/// A phrase that must not occur.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Exclusion {
    pub(crate) phrase: Phrase,
    /// The phrase with its dash. A message that has it is not excluded, so that pasted text finds itself.
    pub(crate) unless: Phrase,
}

/// A parsed query: all its words and "phrases" must occur, `word*` is a prefix, and `-word` must not occur.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Query {
    /// One phrase of each list must occur. The first is as it was typed, and each that occurs adds to the score.
    pub(crate) required: Vec<Vec<Phrase>>,
    pub(crate) excluded: Vec<Exclusion>,
    languages: Languages,
    has_text: bool,
    is_truncated: bool,
}

fn is_quote(c: char) -> bool {
    matches!(c, '"' | '“' | '”' | '„' | '«' | '»' | '＂')
}

impl Query {
    /// Parses any text. With `last_is_prefix`, a word at the very end also matches longer words, for search as you type.
    /// A blank text matches every message; a text of nothing but punctuation matches none.
    pub fn parse(text: &str, last_is_prefix: bool, languages: Languages) -> Self {
        let mut rest = head(text, MAX_QUERY_BYTES);
        let was_cut = rest.len() < text.len();
        let mut query = Self { has_text: !text.trim().is_empty(), is_truncated: was_cut, languages, ..Self::default() };
        let (mut room, mut alternative_room, length) = (MAX_TERMS, MAX_ALTERNATIVE_TERMS, rest.len());
        loop {
            let follows_space = rest.len() == length || rest.starts_with(char::is_whitespace);
            rest = rest.trim_start();
            if rest.is_empty() {
                return query;
            }
            let (has_star, is_open, after) = split(rest.strip_prefix(DASH).unwrap_or(rest));
            let words = &rest[..rest.len() - after.len()];
            rest = after;
            let tokens = tokenize(words);
            let is_negated = follows_space && words.starts_with(DASH) && tokens.first().is_some_and(|it| it.has_dash);
            let mut phrases: Vec<Phrase> = vec![tokens.iter().map(|token| token.text.clone()).collect()];
            // A shortened exclusion would hide messages that the whole query matches.
            let is_partial = tokens.len() > room || (is_open && was_cut);
            query.is_truncated |= is_partial;
            if tokens.is_empty() || room == 0 || (is_partial && is_negated) {
                continue;
            }
            if !is_negated && !words.contains(is_quote) {
                let more = alternatives(&tokens, words, languages);
                if let Some(left) = alternative_room.checked_sub(more.iter().map(Vec::len).sum()) {
                    alternative_room = left;
                    phrases.extend(more);
                }
            }
            if has_star || (is_open && (was_cut || (last_is_prefix && !is_negated))) {
                for last in phrases.iter_mut().filter_map(|phrase| phrase.last_mut()).filter(|it| it.ends_with(END)) {
                    last.pop();
                }
            }
            phrases[0].truncate(room);
            room -= query.add(phrases, is_negated);
        }
    }

    /// Adds a phrase with its alternatives. Returns the number of its own terms, or 0 for a repeat.
    fn add(&mut self, mut phrases: Vec<Phrase>, is_negated: bool) -> usize {
        let terms = phrases[0].len();
        if is_negated && self.excluded.iter().all(|known| known.phrase != phrases[0]) {
            let mut unless = phrases[0].clone();
            unless[0].insert(0, DASH);
            self.excluded.push(Exclusion { phrase: phrases.swap_remove(0), unless });
        } else if !is_negated && !self.required.contains(&phrases) {
            self.required.push(phrases);
        } else {
            return 0;
        }
        terms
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

    /// Phrases that raise the score: a prefix as a whole word, all words next to each other, and options with their dash.
    pub(crate) fn preferred(&self) -> Vec<Phrase> {
        let typed = || self.required.iter().filter_map(|phrases| phrases.first());
        let completed = typed().filter_map(|phrase| {
            let mut phrase = phrase.clone();
            phrase.last_mut().filter(|last| !last.ends_with(END))?.push(END);
            Some(phrase)
        });
        let adjacent = (self.required.len() > 1).then(|| typed().flatten().cloned().collect::<Phrase>());
        completed.chain(adjacent).chain(self.excluded.iter().map(|it| it.unless.clone())).collect()
    }

    /// Whether an index would find this text.
    pub fn matches(&self, text: &str) -> bool {
        let tokens = analyze(text, self.languages);
        let occurs = |phrase: &Phrase| occurrences(phrase, &tokens).next().is_some();
        !self.matches_nothing()
            && self.required.iter().all(|phrases| phrases.iter().any(occurs))
            && !self.excluded.iter().any(|it| occurs(&it.phrase) && !occurs(&it.unless))
    }

    /// The matches in a text, as ranges of UTF-8 bytes: ascending, disjoint, and at most 100. A prefix marks its whole word.
    pub fn highlights(&self, text: &str) -> Vec<Range<usize>> {
        let tokens = analyze(text, self.languages);
        let of_phrase = |phrase| occurrences(phrase, &tokens).take(MAX_HIGHLIGHTS);
        let phrases = self.required.iter().flatten().chain(self.excluded.iter().map(|it| &it.unless));
        let mut ranges: Vec<Range<usize>> = phrases.flat_map(of_phrase).collect();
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

/// Takes one word or quoted phrase. Returns whether a star ends it, whether the text ends within it, and the rest.
fn split(text: &str) -> (bool, bool, &str) {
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
    (has_star, !is_closed && !words.ends_with(char::is_whitespace), after)
}

/// The byte ranges at which a phrase occurs.
fn occurrences<'a>(phrase: &'a Phrase, tokens: &'a [Token]) -> impl Iterator<Item = Range<usize>> + 'a {
    tokens.windows(phrase.len()).filter_map(move |window| {
        let mut range: Option<Range<usize>> = None;
        for (term, token) in phrase.iter().zip(window) {
            // The shortest part is the closest match.
            let form = token
                .forms()
                .filter(|form| form.text.starts_with(term.as_str()))
                .min_by_key(|form| form.range.len())?;
            range = Some(range.map_or(form.range.start, |range| range.start)..form.range.end);
        }
        range
    })
}
