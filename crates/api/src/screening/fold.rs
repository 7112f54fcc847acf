//! Folds a text for word filters, and keeps where each folded character came from.

use std::ops::Range;

use unicode_normalization::char::{canonical_combining_class, decompose_canonical, decompose_compatible};

use crate::names::is_invisible;

/// Characters that one character may become. Only a few ligatures have more.
const MAX_EXPANSION: usize = 6;

/// Which differences count, from few to many.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Strength {
    /// Only base letters.
    Letters,
    /// Also accents, but not width, homoglyphs and decoration.
    Accents,
    /// All but case and invisible characters.
    Exact,
}

impl Strength {
    pub(super) const ALL: [Self; 3] = [Self::Letters, Self::Accents, Self::Exact];
}

/// A text without the differences that its strength ignores, with one space for each run of white space.
pub(super) struct Folded {
    /// Each with the bytes of the original character and of what was dropped after it.
    chars: Vec<(char, u32, u32)>,
    /// For each character, whether it continues a word.
    continues: Vec<bool>,
}

impl Folded {
    pub(super) fn new(original: &str, strength: Strength) -> Self {
        let mut chars: Vec<(char, u32, u32)> = Vec::with_capacity(original.len());
        for (at, c) in original.char_indices() {
            let (from, to, before) = (at as u32, (at + c.len_utf8()) as u32, chars.len());
            fold_char(c, strength, &mut |folded| {
                let repeats_space = folded == ' ' && chars.last().is_some_and(|last| last.0 == ' ');
                let is_dropped =
                    strength == Strength::Accents && chars.last().is_some_and(|last| is_optional(last.0, folded));
                if !repeats_space && !is_dropped && chars.len() < before + MAX_EXPANSION {
                    chars.push((folded, from, to));
                }
            });
            if let Some(last) = chars.get_mut(before.wrapping_sub(1)..).filter(|rest| rest.len() == 1) {
                last[0].2 = to;
            }
        }
        // Keyboards differ in the order of a letter's accents.
        for accents in chars.split_mut(|&(c, ..)| !is_accent(c)).filter(|accents| accents.len() > 1) {
            let mut sorted: Vec<char> = accents.iter().map(|&(c, ..)| c).collect();
            sorted.sort_by_key(|&c| canonical_combining_class(c));
            accents.iter_mut().zip(sorted).for_each(|(accent, c)| accent.0 = c);
        }
        for word in chars.split_mut(|&(c, ..)| !c.is_alphabetic() && !is_accent(c)) {
            if strength < Strength::Exact && word.iter().any(|(c, ..)| c.is_ascii()) {
                word.iter_mut().for_each(|(c, ..)| *c = latin_twin(*c));
            }
        }
        let mut continues = Vec::with_capacity(chars.len());
        for word in chars.chunk_by(|a, b| is_in_word(a.0) && is_in_word(b.0)) {
            let same_kind = word.windows(2).map(|pair| pair[0].0.is_numeric() == pair[1].0.is_numeric());
            // "darn1" is a word and a number, but "x9darn3" is an id.
            let is_whole = strength == Strength::Exact || same_kind.clone().filter(|&same| !same).count() > 1;
            continues.push(false);
            continues.extend(same_kind.map(|same| same || is_whole));
        }
        Self { chars, continues }
    }

    pub(super) fn chars(&self) -> impl Iterator<Item = char> {
        self.chars.iter().map(|&(c, ..)| c)
    }

    /// The original bytes of one or more folded characters.
    pub(super) fn source(&self, range: Range<usize>) -> Range<usize> {
        self.chars[range.start].1 as usize..self.chars[range.end - 1].2 as usize
    }

    /// Whether this position is between two parts of one character, such as a Korean syllable or a letter and its accent.
    pub(super) fn is_within_char(&self, at: usize) -> bool {
        matches!(self.chars.get(at.wrapping_sub(1)..=at), Some([before, after]) if before.1 == after.1 || modifies_letter(after.0))
    }

    /// Whether a word goes on across this position.
    pub(super) fn is_within_word(&self, at: usize) -> bool {
        self.continues.get(at) == Some(&true)
    }
}

fn is_in_word(c: char) -> bool {
    c.is_numeric() || ((c.is_alphabetic() || is_virama(c) || is_accent(c)) && !is_unspaced(c))
}

fn fold_char(c: char, strength: Strength, push: &mut impl FnMut(char)) {
    if c.is_whitespace() {
        return push(' ');
    }
    if is_invisible(c) {
        return;
    }
    let fold_part = |part: char| {
        for lower in part.to_lowercase() {
            match (lower, strength) {
                ('ς', _) => push('σ'),
                (_, Strength::Exact) => push(lower),
                ('ß', _) => "ss".chars().for_each(&mut *push),
                _ if is_accent(lower) && (strength == Strength::Letters || !is_spelling(lower)) => {}
                ('ı', Strength::Letters) => push('i'),
                ('ł', Strength::Letters) => push('l'),
                ('ø', Strength::Letters) => push('o'),
                ('đ', Strength::Letters) => push('d'),
                _ => push(lower),
            }
        }
    };
    // The dot of the Turkish capital is no accent.
    let c = if c == 'İ' { 'i' } else { c };
    if strength == Strength::Exact { decompose_canonical(c, fold_part) } else { decompose_compatible(c, fold_part) }
}

/// The accents that belong to a word's spelling. Others are optional vowel signs, or decoration such as strikethrough.
fn is_spelling(c: char) -> bool {
    matches!(c, '\u{300}'..='\u{304}' | '\u{306}'..='\u{30c}' | '\u{31b}' | '\u{323}'..='\u{328}' | '\u{653}'..='\u{655}')
}

/// The accents that ordinary writing leaves out: the Greek tonos, the dots of ё, and the hamza of an alef.
fn is_optional(letter: char, accent: char) -> bool {
    matches!((letter, accent), ('α'..='ω', '\u{301}') | ('\u{435}', '\u{308}') | ('\u{627}', '\u{653}'..='\u{655}'))
}

/// Accents, the voicing of kana, the marks of Thai, and the final consonants of decomposed Korean.
fn modifies_letter(c: char) -> bool {
    is_accent(c)
        || matches!(c, '\u{3099}' | '\u{309a}' | '\u{e31}' | '\u{e34}'..='\u{e3a}' | '\u{e47}'..='\u{e4e}' | '\u{11a8}'..='\u{11c2}')
}

/// The marks of Latin, Greek and Cyrillic, and the vowel signs of Hebrew and Arabic.
fn is_accent(c: char) -> bool {
    matches!(c, '\u{300}'..='\u{36f}' | '\u{483}'..='\u{489}' | '\u{591}'..='\u{5bd}' | '\u{5c1}' | '\u{5c2}' | '\u{640}'
        | '\u{64b}'..='\u{65f}' | '\u{1ab0}'..='\u{1aff}' | '\u{1dc0}'..='\u{1dff}' | '\u{20d0}'..='\u{20ff}'
        | '\u{fe20}'..='\u{fe2f}')
}

/// The viramas and nuktas of the Indic scripts, which Unicode does not count as alphabetic.
fn is_virama(c: char) -> bool {
    ('\u{900}'..='\u{d7f}').contains(&c) && matches!(c as u32 & 0x7f, 0x3c | 0x4d)
}

/// Thai, Lao, Myanmar, Khmer, Chinese, Japanese and Korean: a word can begin and end at any character.
fn is_unspaced(c: char) -> bool {
    matches!(c, '\u{e00}'..='\u{109f}' | '\u{1100}'..='\u{11ff}' | '\u{1780}'..='\u{17ff}' | '\u{2e80}'..='\u{9fff}'
        | '\u{f900}'..='\u{faff}' | '\u{20000}'..)
}

/// The Latin letter that a Cyrillic or Greek one looks like. It counts only in a word that also has Latin letters.
fn latin_twin(c: char) -> char {
    const OTHERS: &str = "авекмнорстухіјѕԁαβεικνορτυχ";
    const LATIN: &[u8] = b"abekmhopctyxijsdabeikvoptux";
    if c.is_ascii() {
        return c;
    }
    OTHERS.chars().zip(LATIN).find(|(other, _)| *other == c).map_or(c, |(_, &latin)| latin.into())
}
