//! Finds the words of an app's filters in a text, in time that is linear in the text for any list.

use std::{cell::OnceCell, ops::Range, sync::Arc};

use stentor_proto::{
    reason::Reason,
    text::quoted,
    v1::{FilterAction, Refusal, WordFilter},
};

use super::{
    automaton::{Automaton, Lengths, MAX_CHARS},
    fold::{Folded, Strength},
};

const MAX_NAME_BYTES: usize = 64;
/// Folding gives at most two characters for each byte.
const MAX_WORD_BYTES: usize = MAX_CHARS / 2;
/// The least length of a random token, and its most characters per change between digits, letters and capitals.
const MIN_TOKEN_BYTES: usize = 20;
const MAX_BYTES_PER_CHANGE: usize = 5;
/// A longer match within a random token is no accident.
const MAX_CHANCE_BYTES: usize = 6;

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
    if filter.words.is_empty() && !filter.allowed.is_empty() {
        return Err(Reason::Malformed.with("`allowed` needs `words`"));
    }
    let words = filter.words.iter().enumerate().map(|entry| ("words", entry));
    for (list, (index, word)) in words.chain(filter.allowed.iter().enumerate().map(|entry| ("allowed", entry))) {
        let field = format!("{list}[{index}]");
        Reason::Malformed.at_most(&field, word.len(), MAX_WORD_BYTES, "bytes")?;
        if parse(word, Strength::Letters, false).is_none() {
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

fn parse(word: &str, strength: Strength, blocks: bool) -> Option<(Vec<char>, Rule)> {
    let word = word.trim();
    let folded: String = Folded::new(word.trim_matches('*'), strength).chars().collect();
    let folded: Vec<char> = folded.trim().chars().collect();
    (1..=MAX_CHARS)
        .contains(&folded.len())
        .then(|| (folded, Rule { is_open: (word.starts_with('*'), word.ends_with('*')), blocks }))
}

/// The filters of one app; cheap to clone.
#[derive(Clone)]
pub(super) struct WordFilters(Arc<[Group]>);

/// One filter with its allow list, or all filters without one.
struct Group {
    words: Vec<(Strength, Automaton<Rule>)>,
    allowed: Option<(Strength, Automaton<Rule>)>,
}

impl Group {
    fn new(filters: &[&WordFilter]) -> Self {
        let mut lists = Strength::ALL.map(|strength| (strength, Vec::new()));
        for filter in filters {
            for word in &filter.words {
                let strength = if filter.exact { Strength::Exact } else { strength_of(word) };
                lists[strength as usize].1.extend(parse(word, strength, filter.action() != FilterAction::Mask));
            }
        }
        let allowed = filters.iter().find(|filter| !filter.allowed.is_empty()).map(|filter| {
            // Accents count, so that allowing "cono" does not allow "coño".
            let strength = if filter.exact { Strength::Exact } else { Strength::Accents };
            (strength, Automaton::new(filter.allowed.iter().filter_map(|word| parse(word, strength, false)).collect()))
        });
        let lists = lists.into_iter().filter(|(_, words)| !words.is_empty());
        Self { words: lists.map(|(strength, words)| (strength, Automaton::new(words))).collect(), allowed }
    }
}

/// An entry with accents matches only with these accents.
fn strength_of(word: &str) -> Strength {
    let folded = |strength| Folded::new(word, strength).chars().collect::<String>();
    if word.is_ascii() || folded(Strength::Letters) == folded(Strength::Accents) {
        Strength::Letters
    } else {
        Strength::Accents
    }
}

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
        let (plain, with_allowed): (Vec<_>, Vec<_>) = filters.iter().partition(|filter| filter.allowed.is_empty());
        let groups = with_allowed.chunks(1).chain([&plain[..]]).map(Group::new);
        Self(groups.filter(|group| !group.words.is_empty()).collect())
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// How often [`Self::find`] reads a text at most.
    pub(super) fn passes(&self) -> usize {
        self.0.iter().map(|group| group.words.len() + usize::from(group.allowed.is_some())).sum()
    }

    pub(super) fn find(&self, text: &str) -> Found {
        let folds: [OnceCell<Folded>; 3] = Default::default();
        let folded = |strength: Strength| folds[strength as usize].get_or_init(|| Folded::new(text, strength));
        let (tokens, mut found) = (OnceCell::new(), Found::default());
        for group in self.0.iter() {
            let mut allowed = Vec::new();
            if let Some((strength, automaton)) = &group.allowed {
                scan(automaton, folded(*strength), |range, _| add_range(&mut allowed, range));
            }
            for (strength, automaton) in &group.words {
                let mut ranges = Vec::new();
                scan(automaton, folded(*strength), |range, blocks| {
                    let tokens: &Vec<_> = tokens.get_or_init(|| random_tokens(text));
                    let is_chance =
                        range.len() <= MAX_CHANCE_BYTES && covers(tokens, &range) && !is_slug_word(text, &range);
                    if !is_chance && !covers(&allowed, &range) {
                        found.is_blocked |= blocks;
                        add_range(&mut ranges, range);
                    }
                });
                if found.is_blocked {
                    return Found { is_blocked: true, masked: Vec::new() };
                }
                ranges.append(&mut found.masked);
                ranges.sort_by_key(|range| range.end);
                ranges.into_iter().for_each(|range| add_range(&mut found.masked, range));
            }
        }
        found
    }
}

/// Reports the original bytes of matches, and whether they block, in the order of their ends.
fn scan(automaton: &Automaton<Rule>, folded: &Folded, mut report: impl FnMut(Range<usize>, bool)) {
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
            if let Some(length) = longest.filter(|_| may_end()) {
                report(folded.source(end - length..end), *blocks);
            }
        }
    }
}

/// Keeps `ranges` ascending and apart. None of them may end after the new one.
fn add_range(ranges: &mut Vec<Range<usize>>, mut range: Range<usize>) {
    while let Some(earlier) = ranges.pop_if(|earlier| earlier.end >= range.start) {
        range.start = range.start.min(earlier.start);
    }
    ranges.push(range);
}

fn covers(ranges: &[Range<usize>], inner: &Range<usize>) -> bool {
    ranges.get(ranges.partition_point(|range| range.end < inner.end)).is_some_and(|range| range.start <= inner.start)
}

/// Whether these are letters between dashes, underscores or slashes, which are readable also beside an id.
fn is_slug_word(text: &str, range: &Range<usize>) -> bool {
    text[range.clone()].bytes().all(|byte| byte.is_ascii_alphabetic())
        && text[..range.start].ends_with(['-', '_', '/'])
        && !text[range.end..].starts_with(|c: char| c.is_ascii_alphanumeric() || c == '+')
}

/// Hashes, UUIDs and base64, in which words occur by chance.
fn random_tokens(text: &str) -> Vec<Range<usize>> {
    let is_in_token = |byte: &u8| byte.is_ascii_alphanumeric() || b"+/-_".contains(byte);
    let is_change = |pair: &&[u8]| {
        let is_mixed = pair.iter().any(u8::is_ascii_digit) && pair.iter().any(u8::is_ascii_alphabetic);
        is_mixed || (pair[0].is_ascii_lowercase() && pair[1].is_ascii_uppercase())
    };
    let (mut tokens, mut at) = (Vec::new(), 0);
    for run in text.as_bytes().split(|byte| !is_in_token(byte)) {
        if run.len() >= MIN_TOKEN_BYTES
            && run.iter().any(u8::is_ascii_digit)
            && run.windows(2).filter(is_change).count() * MAX_BYTES_PER_CHANGE >= run.len()
        {
            // Without the first byte, so that an entry can name a key's prefix.
            tokens.push(at + 1..at + run.len());
        }
        at += run.len() + 1;
    }
    tokens
}

#[cfg(test)]
mod tests {
    use stentor_proto::backoff::Draws;

    use super::*;

    fn masking(words: &[String]) -> WordFilters {
        WordFilters::new(&[WordFilter {
            name: "list".into(),
            action: FilterAction::Mask.into(),
            words: words.to_vec(),
            ..WordFilter::default()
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
            let mut expected = std::collections::BTreeSet::new();
            for word in &words {
                let folded = Folded::new(&text, strength_of(word));
                let chars: Vec<char> = folded.chars().collect();
                let is_edge = |at, is_open| !folded.is_within_char(at) && (is_open || !folded.is_within_word(at));
                let Some((word, Rule { is_open, .. })) = parse(word, strength_of(word), false) else { continue };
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
            for strength in Strength::ALL {
                assert!(Folded::new(&c.to_string(), strength).chars().count() <= 2 * c.len_utf8());
            }
        }
    }
}
