//! Finds the words of an app's filters in a text.

use std::{ops::Range, sync::Arc};

use aho_corasick::{AhoCorasick, AhoCorasickKind};
use stentor_proto::{
    reason::Reason,
    text::quoted,
    v1::{FilterAction, Refusal, WordFilter},
};

use super::fold::Folded;

const MAX_NAME_BYTES: usize = 64;
const MAX_WORD_BYTES: usize = 128;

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
struct Rule {
    /// It may begin within a word, or end within one.
    is_open: (bool, bool),
    blocks: bool,
}

fn parse(word: &str, blocks: bool) -> Option<(String, Rule)> {
    let word = word.trim();
    let folded = Folded::new(word.trim_matches('*')).text.trim().to_owned();
    (!folded.is_empty()).then(|| (folded, Rule { is_open: (word.starts_with('*'), word.ends_with('*')), blocks }))
}

/// The filters of one app; cheap to clone.
#[derive(Clone)]
pub(super) struct WordFilters(Option<Arc<(AhoCorasick, Vec<Rule>)>>);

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
        let mut parsed: Vec<_> = parsed.collect();
        // Equal words would multiply the matches. Of those, a blocking one stays.
        parsed.sort_by(|(a, x), (b, y)| (a, x.is_open, !x.blocks).cmp(&(b, y.is_open, !y.blocks)));
        parsed.dedup_by(|(a, x), (b, y)| a == b && x.is_open == y.is_open);
        let (words, rules): (Vec<_>, Vec<_>) = parsed.into_iter().unzip();
        // The build fails only beyond billions of states, and integrations have 96 KiB.
        let automaton = AhoCorasick::builder().kind(Some(AhoCorasickKind::NoncontiguousNFA)).build(&words).ok();
        Self(automaton.filter(|_| !words.is_empty()).map(|automaton| Arc::new((automaton, rules))))
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_none()
    }

    pub(super) fn find(&self, text: &str) -> Found {
        let Some((automaton, rules)) = self.0.as_deref() else { return Found::default() };
        let (folded, mut masked) = (Folded::new(text), Vec::<Range<usize>>::new());
        // Matches come in the order of their ends.
        for found in automaton.find_overlapping_iter(&folded.text) {
            let Rule { is_open: (open_start, open_end), blocks } = rules[found.pattern().as_usize()];
            let is_cut = |is_open: bool, at: usize| !is_open && folded.is_within_word(at);
            let source = folded.source(found.range());
            let is_word = !is_cut(open_start, found.start()) && !is_cut(open_end, found.end());
            let Some(mut range) = source.filter(|_| is_word) else { continue };
            if blocks {
                return Found { is_blocked: true, masked: Vec::new() };
            }
            while let Some(earlier) = masked.pop_if(|earlier| earlier.end >= range.start) {
                range.start = range.start.min(earlier.start);
            }
            masked.push(range);
        }
        Found { is_blocked: false, masked }
    }
}
