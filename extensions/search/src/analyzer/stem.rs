//! Stems words in an app's languages. A word gets a stem for each language of its script, since messages are too short to
//! detect their language. A change here needs a new `VERSION`.

use std::sync::LazyLock;

use frostem::Stemmer;
use stentor_api::SEARCH_LANGUAGES;
use unicode_normalization::UnicodeNormalization;

use super::{MAX_WORD_CHARS, fold::fold, semitic::Affixes};

/// A shorter stem would join unrelated words.
const MIN_STEM_CHARS: usize = 2;

/// In the order of `SEARCH_LANGUAGES`; `None` for Arabic and Hebrew.
static STEMMERS: LazyLock<Vec<Option<Stemmer>>> = LazyLock::new(|| {
    let stemmer = |code| Stemmer::try_from_name(code).ok().filter(|_| code != "ar");
    SEARCH_LANGUAGES.into_iter().map(stemmer).collect()
});

/// A set of languages for stemming.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Languages(pub(crate) u64);

impl Languages {
    /// From codes of ISO 639-1. Unknown ones are ignored.
    pub fn new(codes: &[impl AsRef<str>]) -> Self {
        let known = codes.iter().filter_map(|code| SEARCH_LANGUAGES.iter().position(|&it| it == code.as_ref()));
        Self(known.fold(0, |bits, at| bits | (1 << at)))
    }

    /// The distinct folded stems of a folded word. `light` stems Arabic and Hebrew.
    pub(super) fn stems(self, word: &str, original: &str, light: fn(&Affixes, &str) -> Vec<String>) -> Vec<String> {
        let mut stems = Vec::new();
        if self.0 == 0 || word.contains(char::is_numeric) || word.chars().count() >= MAX_WORD_CHARS {
            return stems;
        }
        for (at, code) in SEARCH_LANGUAGES.into_iter().enumerate() {
            if self.0 & (1 << at) == 0 || !word.starts_with(|c| is_in_script(code, c)) {
                continue;
            }
            match (&STEMMERS[at], Affixes::of(word)) {
                (Some(stemmer), _) => stems.push(folded(&stemmer.stem(&spelling(code, word, original)))),
                (None, Some(affixes)) => stems.extend(light(affixes, word)),
                (None, None) => {}
            }
        }
        stems.retain(|stem| stem.chars().count() >= MIN_STEM_CHARS);
        stems.sort_unstable();
        stems.dedup();
        stems
    }
}

fn is_in_script(code: &str, c: char) -> bool {
    let script = match code {
        "el" => '\u{370}'..='\u{3ff}',
        "ru" | "uk" => '\u{400}'..='\u{4ff}',
        "he" => '\u{5d0}'..='\u{5ea}',
        "ar" | "fa" => '\u{620}'..='\u{6ff}',
        "hi" => '\u{900}'..='\u{97f}',
        _ => 'a'..='z',
    };
    script.contains(&c)
}

fn folded(text: &str) -> String {
    if text.is_ascii() {
        return text.to_ascii_lowercase();
    }
    let mut out = String::new();
    fold(text, &mut out);
    out
}

/// The word in lower case and with its accents, as Snowball expects it.
fn spelling(code: &str, word: &str, original: &str) -> String {
    // Cyrillic accents only mark stress. A ligature can stand for several words.
    if matches!(code, "ru" | "uk") || original.len() > 4 * MAX_WORD_CHARS || folded(original) != word {
        return word.to_owned();
    }
    let turkish = |c| match c {
        'İ' => 'i',
        'I' if code == "tr" => 'ı',
        _ => c,
    };
    original.nfkc().map(turkish).flat_map(char::to_lowercase).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_language_has_its_stemmer() {
        for (code, stemmer) in SEARCH_LANGUAGES.into_iter().zip(STEMMERS.iter()) {
            assert_eq!(stemmer.is_none(), matches!(code, "ar" | "he"), "{code}");
        }
    }
}
