//! Finds the words of an app's filters in a text, in time that is linear in the text for any list.

use std::{ops::Range, sync::Arc};

use stentor_proto::{
    reason::Reason,
    text::quoted,
    v1::{FilterAction, Refusal, WordFilter},
};

use super::{
    automaton::{Automaton, Lengths, MAX_CHARS},
    fold::Folded,
};

const MAX_NAME_BYTES: usize = 64;
/// Folding gives at most two characters for each byte.
const MAX_WORD_BYTES: usize = MAX_CHARS / 2;

/// Validates a filter before it is stored.
pub fn check_filter(filter: &WordFilter) -> Result<(), Refusal> {
    let is_name = filter.name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte));
    if !is_name || !(1..=MAX_NAME_BYTES).contains(&filter.name.len()) {
        let expected = format!("1 to {MAX_NAME_BYTES} letters, digits, `-` or `_`");
        return Err(Reason::Malformed.invalid("name", quoted(&filter.name), expected));
    }
    if FilterAction::try_from(filter.action).is_err() {
        return Err(Reason::Malformed.invalid("action", filter.action, "FILTER_ACTION_BLOCK or _MASK"));
    }
    for (index, word) in filter.words.iter().enumerate() {
        let field = format!("words[{index}]");
        Reason::Malformed.at_most(&field, word.len(), MAX_WORD_BYTES, "bytes")?;
        if parse(word, false).is_none() {
            return Err(Reason::Malformed.invalid(&field, quoted(word), "a word with a visible character besides `*`"));
        }
    }
    Ok(())
}

pub(super) fn blocked(field: &str) -> Refusal {
    Reason::WordBlocked.with(format!("`{field}` contains a word that the app does not allow"))
}

/// How a word matches.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Rule {
    /// It may begin within a word, or end within one.
    is_open: (bool, bool),
    blocks: bool,
}

fn parse(word: &str, blocks: bool) -> Option<(Vec<char>, Rule)> {
    let word = word.trim();
    let folded: String = Folded::new(word.trim_matches('*')).chars().collect();
    let folded: Vec<char> = folded.trim().chars().collect();
    (1..=MAX_CHARS)
        .contains(&folded.len())
        .then(|| (folded, Rule { is_open: (word.starts_with('*'), word.ends_with('*')), blocks }))
}

/// The filters of one app; cheap to clone.
#[derive(Clone)]
pub(super) struct WordFilters(Option<Arc<Automaton<Rule>>>);

/// The words in one text.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Found {
    pub(super) is_blocked: bool,
    /// The bytes to mask, ascending and apart.
    pub(super) masked: Vec<Range<usize>>,
}

impl Found {
    pub(super) fn is_empty(&self) -> bool {
        !self.is_blocked && self.masked.is_empty()
    }
}

impl WordFilters {
    pub(super) fn new(filters: &[WordFilter]) -> Self {
        let parsed = filters.iter().flat_map(|filter| {
            filter.words.iter().filter_map(|word| parse(word, filter.action() != FilterAction::Mask))
        });
        let words: Vec<_> = parsed.collect();
        Self((!words.is_empty()).then(|| Arc::new(Automaton::new(words))))
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_none()
    }

    pub(super) fn find(&self, text: &str) -> Found {
        let Some(automaton) = self.0.as_deref() else { return Found::default() };
        let (folded, mut masked) = (Folded::new(text), Vec::<Range<usize>>::new());
        // How far back original characters and words begin.
        let (mut state, mut char_starts, mut word_starts) = (0, Lengths::default(), Lengths::default());
        for (at, c) in folded.chars().enumerate() {
            let (is_start, end) = (!folded.is_within_char(at), at + 1);
            char_starts.advance(is_start);
            word_starts.advance(is_start && !folded.is_within_word(at));
            state = automaton.next(state, c);
            for (Rule { is_open: (open_start, open_end), blocks }, lengths) in automaton.matches(state) {
                // The longest match covers the shorter ones.
                let longest = lengths.longest_common(if *open_start { &char_starts } else { &word_starts });
                let may_end = || !folded.is_within_char(end) && (*open_end || !folded.is_within_word(end));
                let Some(length) = longest.filter(|_| may_end()) else { continue };
                if *blocks {
                    return Found { is_blocked: true, masked: Vec::new() };
                }
                let mut range = folded.source(end - length..end);
                while let Some(earlier) = masked.pop_if(|earlier| earlier.end >= range.start) {
                    range.start = range.start.min(earlier.start);
                }
                masked.push(range);
            }
        }
        Found { is_blocked: false, masked }
    }
}

#[cfg(test)]
mod tests {
    use stentor_engine::session::client::Draws;

    use super::*;

    fn masking(words: &[String]) -> WordFilters {
        WordFilters::new(&[WordFilter {
            name: "list".into(),
            action: FilterAction::Mask.into(),
            words: words.to_vec(),
        }])
    }

    #[test]
    fn the_masked_bytes_are_those_of_every_word_at_every_position() {
        let alphabet: Vec<char> = "aasß *1가각\u{301}".chars().collect();
        for seed in 0..2_000 {
            let mut draws = Draws::new(seed);
            let mut draw = |most| -> String {
                (0..=draws.below(most)).map(|_| alphabet[draws.below(alphabet.len() as u64) as usize]).collect()
            };
            let (words, text) = ([2, 3, 3, 4, 4, 5, 6].map(&mut draw), draw(40));
            let (folded, mut expected) = (Folded::new(&text), std::collections::BTreeSet::new());
            let chars: Vec<char> = folded.chars().collect();
            let is_edge = |at, is_open| !folded.is_within_char(at) && (is_open || !folded.is_within_word(at));
            for (word, Rule { is_open, .. }) in words.iter().filter_map(|word| parse(word, false)) {
                let found = (0..chars.len()).filter(|&at| chars[at..].starts_with(&word)).map(|at| at..at + word.len());
                let whole = found.filter(|it| is_edge(it.start, is_open.0) && is_edge(it.end, is_open.1));
                expected.extend(whole.flat_map(|it| folded.source(it)));
            }
            assert!(masking(&words).find(&text).masked.into_iter().flatten().eq(expected), "{words:?} in {text:?}");
        }
    }

    #[test]
    fn the_longest_words_match() {
        for word in ["z".repeat(128), "㌖".repeat(42) + "½"] {
            let masked = masking(std::slice::from_ref(&word)).find(&format!("a {word} b")).masked;
            assert!(masked.into_iter().flatten().eq(2..130));
        }
        for c in '\0'..'\u{800}' {
            assert!(Folded::new(&c.to_string()).chars().count() <= 2 * c.len_utf8());
        }
    }
}
