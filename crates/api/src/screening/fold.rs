//! Folds a text for word filters, and keeps where each folded character came from.

use std::ops::Range;

use unicode_normalization::char::decompose_compatible;

use crate::names::is_invisible;

/// Characters that one character may become. Only a few ligatures have more.
const MAX_EXPANSION: usize = 6;

/// A text without case, accents, width and invisible characters, with one space for each run of white space.
pub(super) struct Folded {
    /// Each with the bytes of the original character and of what was dropped after it.
    chars: Vec<(char, u32, u32)>,
}

impl Folded {
    pub(super) fn new(original: &str) -> Self {
        let mut chars: Vec<(char, u32, u32)> = Vec::with_capacity(original.len());
        for (at, c) in original.char_indices() {
            let (from, to, before) = (at as u32, (at + c.len_utf8()) as u32, chars.len());
            fold_char(c, &mut |folded| {
                let repeats_space = folded == ' ' && chars.last().is_some_and(|last| last.0 == ' ');
                if !repeats_space && chars.len() < before + MAX_EXPANSION {
                    chars.push((folded, from, to));
                }
            });
            if let Some(last) = chars.get_mut(before.wrapping_sub(1)..).filter(|rest| rest.len() == 1) {
                last[0].2 = to;
            }
        }
        for word in chars.split_mut(|(c, ..)| !c.is_alphabetic()) {
            if word.iter().any(|(c, ..)| c.is_ascii()) {
                word.iter_mut().for_each(|(c, ..)| *c = latin_twin(*c));
            }
        }
        Self { chars }
    }

    pub(super) fn chars(&self) -> impl Iterator<Item = char> {
        self.chars.iter().map(|&(c, ..)| c)
    }

    /// The original bytes of one or more folded characters.
    pub(super) fn source(&self, range: Range<usize>) -> Range<usize> {
        self.chars[range.start].1 as usize..self.chars[range.end - 1].2 as usize
    }

    /// Whether this position is between two parts of one original character, such as a Korean syllable.
    pub(super) fn is_within_char(&self, at: usize) -> bool {
        matches!(self.chars.get(at.wrapping_sub(1)..=at), Some([before, after]) if before.1 == after.1)
    }

    /// Whether a word goes on across this position. Letters and digits are separate words.
    pub(super) fn is_within_word(&self, at: usize) -> bool {
        let Some(&[(before, ..), (after, ..)]) = self.chars.get(at.wrapping_sub(1)..=at) else { return false };
        let is_letter = |c: char| (c.is_alphabetic() || is_virama(c)) && !is_unspaced(c);
        (is_letter(before) && is_letter(after)) || (before.is_numeric() && after.is_numeric())
    }
}

fn fold_char(c: char, push: &mut impl FnMut(char)) {
    if c.is_whitespace() {
        return push(' ');
    }
    if is_invisible(c) {
        return;
    }
    decompose_compatible(c, |part| {
        for lower in part.to_lowercase().filter(|&lower| !is_accent(lower)) {
            match lower {
                'ß' => "ss".chars().for_each(&mut *push),
                'ı' => push('i'),
                'ł' => push('l'),
                'ø' => push('o'),
                'đ' => push('d'),
                'ς' => push('σ'),
                other => push(other),
            }
        }
    });
}

/// Marks that do not make another word: those of Latin, Greek and Cyrillic, and the vowel signs of Hebrew and Arabic.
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
