//! Finds the emoji of Slack's short codes.

use std::{collections::HashMap, sync::LazyLock};

use emojis::{Emoji, SkinTone};

const SKIN_TONES: [(&str, SkinTone); 5] = [
    ("2", SkinTone::Light),
    ("3", SkinTone::MediumLight),
    ("4", SkinTone::Medium),
    ("5", SkinTone::MediumDark),
    ("6", SkinTone::Dark),
];

/// Slack calls many emoji by their Unicode names, such as `thinking_face`.
static BY_NAME: LazyLock<HashMap<String, &'static Emoji>> =
    LazyLock::new(|| emojis::iter().map(|emoji| (emoji.name().replace([' ', '-'], "_"), emoji)).collect());

/// The emoji of a name such as `tada` or `+1::skin-tone-3`.
pub fn emoji(name: &str) -> Option<&'static str> {
    let (name, tone) = name.split_once("::skin-tone-").unwrap_or((name, ""));
    let emoji = emojis::get_by_shortcode(name).or_else(|| BY_NAME.get(&name.replace('-', "_")).copied())?;
    let tone = SKIN_TONES.iter().find(|(number, _)| *number == tone);
    Some(tone.and_then(|(_, tone)| emoji.with_skin_tone(*tone)).unwrap_or(emoji).as_str())
}

/// The emoji whose name follows a colon, and the length of the name. `:ab:cd` is part of an address.
pub(crate) fn shortcode(after: &str) -> Option<(&'static str, usize)> {
    let end = after.find(|c: char| !c.is_ascii_alphanumeric() && !"_+-".contains(c))?;
    let rest = after[end..].strip_prefix(':')?;
    if rest.starts_with(char::is_alphanumeric) && after[..end].bytes().all(|byte| byte.is_ascii_hexdigit()) {
        return None;
    }
    let has_tone = rest.strip_prefix(":skin-tone-").is_some_and(|it| matches!(it.as_bytes(), [b'2'..=b'6', b':', ..]));
    let name = after.get(..if has_tone { end + 13 } else { end })?;
    Some((emoji(name)?, name.len()))
}
