//! Converts Telegram's `MessageEntity` objects, whose offsets count UTF-16 units, in both directions.

use std::{cmp::Reverse, collections::BTreeMap, iter};

use serde_json::{Value, json};
use stentor_content::text::{Text, end_of};
use stentor_proto::v1::{EntityKind, TextEntity};

use super::{Error, USER_LINK, detect, language, link_value, utf16_len};

/// Types that are accepted and dropped: Stentor has no such style, or the text itself shows what they are.
const PLAIN: [&str; 11] = [
    "underline",
    "custom_emoji",
    "date_time",
    "mention",
    "hashtag",
    "cashtag",
    "bot_command",
    "url",
    "email",
    "phone_number",
    "bank_card_number",
];

fn invalid(what: impl std::fmt::Display) -> Error {
    Error(format!("can't parse MessageEntity: {what}"))
}

/// Some libraries send numbers as strings.
fn number(value: &Value, name: &str) -> Result<usize, Error> {
    let number = value.as_u64().or_else(|| value.as_str()?.parse().ok());
    let number = number.and_then(|number| usize::try_from(number).ok());
    number.ok_or_else(|| invalid(format_args!("Field \"{name}\" must be a non-negative number")))
}

pub(super) fn parse(body: &str, entities: &Value) -> Result<Text, Error> {
    let mut text = Text { body: body.to_owned(), entities: Vec::new() };
    if entities.is_null() {
        return Ok(text);
    }
    let entities = entities.as_array().ok_or_else(|| Error::syntax("expected an Array of MessageEntity"))?;
    // The byte offset of each UTF-16 unit and of the end; `None` for the second half of a surrogate pair.
    let units =
        body.char_indices().flat_map(|(at, c)| iter::once(Some(at)).chain((c.len_utf16() == 2).then_some(None)));
    let bytes: Vec<Option<usize>> = units.chain([Some(body.len())]).collect();
    for entity in entities {
        let Some((kind, value)) = kind_and_value(entity)? else { continue };
        let (offset, length) = (number(&entity["offset"], "offset")?, number(&entity["length"], "length")?);
        let byte = |unit: usize, verb: &str| match bytes.get(unit) {
            Some(Some(byte)) => Ok(*byte as u32),
            Some(None) => {
                Err(Error::syntax(format_args!("Entity {verb} in a middle of a UTF-16 symbol at offset {unit}")))
            }
            None => Err(Error::syntax(format_args!("Entity {verb} after the end of the text at UTF-16 offset {unit}"))),
        };
        let (start, end) = (byte(offset, "begins")?, byte(offset.saturating_add(length), "ends")?);
        text.entities.push(TextEntity { kind: kind.into(), start, length: end - start, value });
    }
    Ok(text)
}

fn kind_and_value(entity: &Value) -> Result<Option<(EntityKind, String)>, Error> {
    let field = |name: &str| entity[name].as_str().ok_or_else(|| invalid(format_args!("Can't find field \"{name}\"")));
    let kind = match field("type")? {
        "bold" => EntityKind::Bold,
        "italic" => EntityKind::Italic,
        "strikethrough" => EntityKind::Strikethrough,
        "spoiler" => EntityKind::Spoiler,
        "blockquote" | "expandable_blockquote" => EntityKind::Quote,
        "code" => EntityKind::Code,
        "pre" => return Ok(Some((EntityKind::Code, language(field("language").unwrap_or_default()).to_owned()))),
        "text_link" => return Ok(link_value(field("url")?).map(|address| (EntityKind::Link, address))),
        "text_mention" => {
            return Ok(Some((EntityKind::Link, format!("{USER_LINK}{}", number(&entity["user"]["id"], "user.id")?))));
        }
        other if PLAIN.contains(&other) => return Ok(None),
        _ => return Err(invalid("Unsupported type specified")),
    };
    Ok(Some((kind, String::new())))
}

/// The `entities` of a message for a bot, with the commands, mentions, hashtags and addresses that its text has.
/// `user_json` returns the `User` object of a user id.
pub fn entities_json(text: &str, entities: &[TextEntity], user_json: impl Fn(&str) -> Value) -> Vec<Value> {
    let detected = detect::all(text, entities).into_iter().map(|(kind, range)| (range, json!({ "type": kind })));
    let stored = entities.iter().filter_map(|entity| {
        let range = entity.start as usize..end_of(entity);
        Some((range.clone(), described(entity, text.get(range)?, &user_json)?))
    });
    let mut all: Vec<_> = detected.chain(stored).collect();
    all.sort_by_key(|(range, _)| (range.start, Reverse(range.end)));
    // Entities can overlap, so one pass converts all their starts and ends.
    let mut units: BTreeMap<usize, usize> =
        all.iter().flat_map(|(range, _)| [(range.start, 0), (range.end, 0)]).collect();
    let (mut previous, mut count) = (0, 0);
    for (&byte, unit) in &mut units {
        count += utf16_len(&text[previous..byte]);
        (previous, *unit) = (byte, count);
    }
    let placed = all.into_iter().map(|(range, mut entity)| {
        entity["offset"] = units[&range.start].into();
        entity["length"] = (units[&range.end] - units[&range.start]).into();
        entity
    });
    placed.collect()
}

fn described(entity: &TextEntity, covered: &str, user_json: impl Fn(&str) -> Value) -> Option<Value> {
    let value = entity.value.as_str();
    let kind = match entity.kind() {
        EntityKind::Bold => "bold",
        EntityKind::Italic => "italic",
        EntityKind::Strikethrough => "strikethrough",
        EntityKind::Spoiler => "spoiler",
        EntityKind::Quote => "blockquote",
        EntityKind::Code if !value.is_empty() => return Some(json!({ "type": "pre", "language": value })),
        EntityKind::Code if covered.contains('\n') => "pre",
        EntityKind::Code => "code",
        EntityKind::Link if covered == value => "url",
        EntityKind::Link => return Some(json!({ "type": "text_link", "url": value })),
        EntityKind::Mention if covered.strip_prefix('@') == Some(value) => detect::MENTION,
        EntityKind::Mention => return Some(json!({ "type": "text_mention", "user": user_json(value) })),
        _ => return None,
    };
    Some(json!({ "type": kind }))
}
