//! Converts the offsets of entities between the API's UTF-8 bytes and the UTF-16 units of Kotlin and Swift.

use stentor_client as sdk;
use stentor_proto::{reason::Reason, v1};

use crate::error::{Result, count};

#[derive(Debug, Clone, Copy, PartialEq, Eq, uniffi::Enum)]
pub enum EntityKind {
    /// `value` is the user id.
    Mention,
    MentionAll,
    /// `value` is the URL.
    Link,
    /// `value` can name the language.
    Code,
    Spoiler,
    Bold,
    Italic,
    Strikethrough,
    Quote,
}

const KINDS: [(EntityKind, sdk::EntityKind); 9] = [
    (EntityKind::Mention, sdk::EntityKind::Mention),
    (EntityKind::MentionAll, sdk::EntityKind::MentionAll),
    (EntityKind::Link, sdk::EntityKind::Link),
    (EntityKind::Code, sdk::EntityKind::Code),
    (EntityKind::Spoiler, sdk::EntityKind::Spoiler),
    (EntityKind::Bold, sdk::EntityKind::Bold),
    (EntityKind::Italic, sdk::EntityKind::Italic),
    (EntityKind::Strikethrough, sdk::EntityKind::Strikethrough),
    (EntityKind::Quote, sdk::EntityKind::Quote),
];

/// A marked range of a text. The offsets count UTF-16 units, and `end` is exclusive.
#[derive(Debug, Clone, PartialEq, Eq, uniffi::Record)]
pub struct TextEntity {
    pub kind: EntityKind,
    pub start: i32,
    pub end: i32,
    #[uniffi(default = "")]
    pub value: String,
}

/// Leaves out what does not fit the text, which no server checks in an encrypted message.
pub(crate) fn from_utf8(text: &str, entities: &[sdk::TextEntity]) -> Vec<TextEntity> {
    let units = |bytes: u32| Some(count(text.get(..bytes as usize)?.encode_utf16().count()));
    let convert = |entity: &sdk::TextEntity| {
        let (kind, _) = *KINDS.iter().find(|(_, kind)| *kind == entity.kind())?;
        let (start, end) = (units(entity.start)?, units(entity.start.checked_add(entity.length)?)?);
        Some(TextEntity { kind, start, end, value: entity.value.clone() })
    };
    entities.iter().filter_map(convert).collect()
}

pub(crate) fn to_utf8(text: &str, entities: Vec<TextEntity>) -> Result<Vec<sdk::TextEntity>> {
    let convert = |(index, TextEntity { kind, start, end, value })| {
        let range = byte_offset(text, start).zip(byte_offset(text, end)).filter(|(start, end)| start < end);
        let expected = "a range of whole characters within the text";
        let bad = || Reason::BadEntity.invalid(&format!("entities[{index}]"), format!("{start} to {end}"), expected);
        let (start, end) = range.ok_or_else(bad)?;
        let kind = KINDS.iter().find(|(own, _)| *own == kind).map_or(0, |(_, kind)| *kind as i32);
        Ok(v1::TextEntity { kind, start, length: end - start, value }.into())
    };
    entities.into_iter().enumerate().map(convert).collect()
}

/// `None` outside the text and inside a surrogate pair.
fn byte_offset(text: &str, units: i32) -> Option<u32> {
    let (mut left, mut characters) = (usize::try_from(units).ok()?, text.chars());
    while left > 0 {
        left = left.checked_sub(characters.next()?.len_utf16())?;
    }
    (text.len() - characters.as_str().len()).try_into().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "é👩‍👧 @bob";

    fn bold(start: i32, end: i32) -> Vec<TextEntity> {
        vec![TextEntity { kind: EntityKind::Bold, start, end, value: String::new() }]
    }

    #[test]
    fn offsets_name_the_same_characters_in_both_encodings() {
        let converted = to_utf8(TEXT, bold(7, 11)).unwrap();
        assert_eq!(&TEXT[converted[0].start as usize..][..converted[0].length as usize], "@bob");
        assert_eq!(from_utf8(TEXT, &converted), bold(7, 11));
    }

    #[test]
    fn a_range_that_does_not_fit_is_refused_from_the_application_and_dropped_from_a_peer() {
        for (start, end) in [(2, 3), (1, 2), (-1, 1), (3, 1), (1, 1), (0, 12), (0, i32::MAX)] {
            assert_eq!(to_utf8(TEXT, bold(start, end)).unwrap_err().failure().reason, "BAD_ENTITY", "{start} {end}");
        }
        for (kind, start, length) in [(6, 1, 1), (6, 0, 99), (6, 2, u32::MAX), (77, 0, 2)] {
            assert_eq!(from_utf8(TEXT, &[v1::TextEntity { kind, start, length, value: String::new() }.into()]), []);
        }
    }
}
