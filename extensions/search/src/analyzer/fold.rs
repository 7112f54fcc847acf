//! Folds case, accents and width, and classifies characters. A change here needs a new `VERSION`.

use unicode_normalization::UnicodeNormalization;
use unicode_properties::{GeneralCategory, GeneralCategoryGroup, UnicodeGeneralCategory};

/// How a folded character is indexed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Class {
    /// A letter, digit or mark of a script with spaces.
    Word,
    /// A character of a script without spaces.
    Unspaced,
    /// An emoji or another symbol, which is a word of its own.
    Symbol,
    /// Spaces and punctuation.
    Separator,
}

/// Appends the folded form of one grapheme cluster.
pub(super) fn fold(cluster: &str, out: &mut String) {
    let mut plain = String::new();
    for c in cluster.nfkd().flat_map(char::to_lowercase) {
        // Cyrillic short i and yi are letters of their own.
        let is_letter = matches!((plain.chars().next_back(), c), (Some('и'), '\u{306}') | (Some('і'), '\u{308}'));
        if is_letter || !is_ignored(c) {
            push_plain(c, &mut plain);
        }
    }
    // Composition restores Hangul syllables and the voicing of kana.
    out.extend(plain.chars().nfc());
}

/// Accents, optional vowel signs, variation selectors, skin tones and invisible characters. The marks of Indic and
/// Southeast Asian scripts distinguish words, and stay.
fn is_ignored(c: char) -> bool {
    match u32::from(c) {
        0x300..=0x36f | 0x483..=0x489 | 0x1ab0..=0x1aff | 0x1dc0..=0x1dff | 0x20d0..=0x20ff | 0xfe20..=0xfe2f => true,
        0x640 | 0x180b..=0x180f | 0xfe00..=0xfe0f | 0x1f3fb..=0x1f3ff | 0xe0100..=0xe01ef => true,
        // Hebrew, Arabic and Syriac.
        0x591..=0x74a | 0x898..=0x8ff if c.general_category() == GeneralCategory::NonspacingMark => true,
        // The zero-width space separates words, and tags distinguish flags.
        0x200b | 0xe0020..=0xe007f => false,
        _ => c.general_category() == GeneralCategory::Format,
    }
}

/// Replaces the letters that have no decomposition, but are commonly typed in another way.
fn push_plain(c: char, out: &mut String) {
    match c {
        'ß' => out.push_str("ss"),
        'æ' => out.push_str("ae"),
        'œ' => out.push_str("oe"),
        'þ' => out.push_str("th"),
        'ı' => out.push('i'),
        'ø' => out.push('o'),
        'ł' => out.push('l'),
        'đ' | 'ð' => out.push('d'),
        'ħ' => out.push('h'),
        'ς' => out.push('σ'),
        // The modifier letter apostrophe.
        '\u{2bc}' => out.push('\''),
        // Alef wasla, alef maksura, Persian yeh and kaf, teh marbuta.
        '\u{671}' => out.push('\u{627}'),
        '\u{649}' | '\u{6cc}' => out.push('\u{64a}'),
        '\u{6a9}' => out.push('\u{643}'),
        '\u{629}' => out.push('\u{647}'),
        // Arabic and Persian digits.
        '\u{660}'..='\u{669}' | '\u{6f0}'..='\u{6f9}' => out.extend(char::from_digit(u32::from(c) & 0xf, 10)),
        _ => out.push(c),
    }
}

pub(super) fn class(c: char) -> Class {
    if c.is_ascii() {
        return if c.is_ascii_alphanumeric() { Class::Word } else { Class::Separator };
    }
    match c.general_category_group() {
        GeneralCategoryGroup::Letter | GeneralCategoryGroup::Mark | GeneralCategoryGroup::Number => {
            if is_unspaced(c) {
                Class::Unspaced
            } else {
                Class::Word
            }
        }
        GeneralCategoryGroup::Symbol => Class::Symbol,
        // Emoji and ideographs that are newer than the tables.
        _ if matches!(u32::from(c), 0x1f000..=0x1faff) => Class::Symbol,
        _ if matches!(u32::from(c), 0x20000..=0x3ffff) => Class::Unspaced,
        _ => Class::Separator,
    }
}

fn is_unspaced(c: char) -> bool {
    matches!(
        u32::from(c),
        // Thai, Lao, Tibetan, Myanmar, Khmer, the Tai scripts, Balinese and Javanese.
        0xe00..=0x109f | 0x1780..=0x17ff | 0x1950..=0x19ff | 0x1a20..=0x1aaf | 0x1b00..=0x1b7f | 0xa980..=0xa9ff
        | 0xaa60..=0xaadf
        // Hangul, which joins particles to its words.
        | 0x1100..=0x11ff | 0xa960..=0xa97f | 0xac00..=0xd7ff
        // Kana, Bopomofo, ideographs and Yi.
        | 0x2e80..=0xa4cf | 0xf900..=0xfaff | 0x1aff0..=0x1b16f | 0x20000..=0x3ffff
    )
}
