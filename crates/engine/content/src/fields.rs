//! Validates the custom fields of a message, for both `apply` and the SDK. Fields and entities share one size limit, since
//! both are stored in the event's header.

use std::collections::BTreeMap;

use stentor_proto::{
    Message,
    reason::Reason,
    text::quoted,
    v1::{Refusal, TextEntity},
};

use crate::entities::check_text;

/// The field whose value replaces the text of the message's push notification.
pub const PUSH_TEXT: &str = "stentor.push_text";
/// The field that suppresses the message's push notification, unless its value is `false`.
pub const PUSH_SILENT: &str = "stentor.push_silent";
/// The field with the buttons under a bot's message.
pub const BUTTONS: &str = "stentor.buttons";
/// The id that a person or a conversation has in the product from which it was imported, such as `slack:U1`. It is a field
/// of a profile, where only admins read and write it, and of a conversation's first event.
pub const SOURCE_ID: &str = "stentor.source_id";
/// The field with a bot's reply keyboard.
pub const KEYBOARD: &str = "stentor.keyboard";
/// The field with the author of a forwarded message, as its sender states it.
pub const FORWARDED_FROM: &str = "stentor.forwarded_from";

/// Fields of one message. This and the next four are frozen: other values need a new apply level.
const FIELDS: usize = 32;
const NAME_BYTES: usize = 64;
/// Names, values and encoded entities together.
const BYTES: usize = 2 * 1024;
/// The same with buttons or a keyboard, including tags and lengths: all that the largest header leaves.
pub const BYTES_WITH_BUTTONS: usize = 15_000;
/// The same in a small header, which is all that apply level 5 has.
pub const SMALL_BYTES_WITH_BUTTONS: usize = 3_000;
/// An upper bound of the tags and lengths around one entity.
const ENTITY_OVERHEAD_BYTES: usize = 4;
/// An upper bound of the tags and lengths around one field in a header.
const FIELD_OVERHEAD_BYTES: usize = 9;

/// Checks the fields of a message that has these entities.
///
/// # Errors
/// [`Reason::BadFields`].
pub fn check(fields: &BTreeMap<String, String>, entities: &[TextEntity]) -> Result<(), Refusal> {
    check_within(fields, entities, BYTES_WITH_BUTTONS)
}

/// As [`check`], with an apply level's limit for a message with buttons.
pub fn check_within(
    fields: &BTreeMap<String, String>,
    entities: &[TextEntity],
    bytes_with_buttons: usize,
) -> Result<(), Refusal> {
    if fields.is_empty() {
        return Ok(());
    }
    let reason = Reason::BadFields;
    reason.at_most("fields", fields.len(), FIELDS, "entries")?;
    let entity_bytes = entities.iter().map(Message::encoded_len).sum::<usize>();
    let buttons = [BUTTONS, KEYBOARD].into_iter().filter_map(|name| Some(name.len() + fields.get(name)?.len()));
    let button_bytes: usize = buttons.sum();
    reason.at_most(
        "fields",
        text_bytes(fields) - button_bytes + entity_bytes,
        BYTES,
        "bytes together with `entities`",
    )?;
    if button_bytes > 0 {
        let bytes = header_bytes(fields) + entity_header_bytes(entities);
        reason.at_most("fields", bytes, bytes_with_buttons, "bytes together with buttons and `entities`")?;
    }
    #[cfg(feature = "buttons")]
    crate::buttons::check(fields, bytes_with_buttons)?;
    fields.iter().try_for_each(|(name, value)| {
        if name.is_empty() || check_text(reason, "", name, NAME_BYTES, false).is_err() {
            let expected = format!("1 to {NAME_BYTES} bytes without control characters");
            return Err(reason.invalid("fields", format!("keyed by {}", quoted(name)), expected));
        }
        check_text(reason, "fields", value, bytes_with_buttons, true)
    })
}

/// An upper bound of the bytes that the fields add to an event's header.
pub fn header_bytes(fields: &BTreeMap<String, String>) -> usize {
    text_bytes(fields) + fields.len() * FIELD_OVERHEAD_BYTES
}

/// The same for entities.
pub fn entity_header_bytes(entities: &[TextEntity]) -> usize {
    entities.iter().map(|entity| entity.encoded_len() + ENTITY_OVERHEAD_BYTES).sum()
}

fn text_bytes(fields: &BTreeMap<String, String>) -> usize {
    fields.iter().map(|(name, value)| name.len() + value.len()).sum()
}

#[cfg(test)]
mod tests {
    use stentor_proto::{
        Bytes,
        record::{MAX_HEADER_BYTES, SMALL_HEADER_BYTES},
        v1::{Attachment, EntityKind, EventHeader},
    };

    use super::*;

    fn fields(count: usize, bytes_each: usize) -> BTreeMap<String, String> {
        (0..count).map(|n| (format!("{n:02}"), "v".repeat(bytes_each - 2))).collect()
    }

    #[test]
    fn fields_are_bounded_together_with_entities() {
        let bold = [TextEntity { kind: EntityKind::Bold as i32, length: 1, ..TextEntity::default() }];
        assert_eq!(check(&fields(32, 64), &[]), Ok(()));
        for (fields, entities) in [
            (fields(33, 3), &[][..]),
            (fields(1, 2_049), &[][..]),
            (fields(32, 64), &bold[..]),
            ([(String::new(), "v".to_owned())].into(), &[][..]),
            ([("n".repeat(65), "v".to_owned())].into(), &[][..]),
            ([("n".to_owned(), "\u{1b}".to_owned())].into(), &[][..]),
        ] {
            assert_eq!(check(&fields, entities).map_err(Reason::from), Err(Reason::BadFields), "{fields:?}");
        }
    }

    #[test]
    fn the_largest_header_with_buttons_fits_into_a_record() {
        let padded = |bytes| BTreeMap::from([(BUTTONS.to_owned(), format!("{:bytes$}", r#"{"rows":[]}"#))]);
        for (limit, max_header) in
            [(BYTES_WITH_BUTTONS, MAX_HEADER_BYTES), (SMALL_BYTES_WITH_BUTTONS, SMALL_HEADER_BYTES)]
        {
            let most = limit - BUTTONS.len() - FIELD_OVERHEAD_BYTES;
            assert_eq!([most, most + 1].map(|bytes| check_within(&padded(bytes), &[], limit).is_ok()), [true, false]);
            let long = |bytes| Bytes::from(vec![b'x'; bytes]);
            let (sender, device, client_id, content_type) = (long(128), long(64), long(64), long(128));
            let file = Attachment { id: "0".repeat(32), kind: 1, width: u32::MAX, height: u32::MAX };
            let (fields, files) = (padded(most), vec![file; 10]);
            let header = EventHeader { fields, files, sender, device, client_id, content_type, ..Default::default() };
            // A message has 11 numbers and 4 flags or kinds.
            assert!(header.encoded_len() + 11 * 12 + 4 * 3 <= max_header, "{}", header.encoded_len());
        }
    }

    #[test]
    fn the_largest_header_fits_into_a_record() {
        let entities = vec![TextEntity { kind: EntityKind::Bold as i32, length: 1, ..TextEntity::default() }; 100];
        let (fields, long) = (fields(32, 51), |bytes| Bytes::from(vec![b'x'; bytes]));
        assert_eq!(check(&fields, &entities), Ok(()));
        let (sender, device, client_id, content_type) = (long(128), long(64), long(64), long(128));
        let header = EventHeader { fields, entities, sender, device, client_id, content_type, ..Default::default() };
        // Room for 32 numeric fields of the largest size.
        assert!(header.encoded_len() + 32 * 12 < SMALL_HEADER_BYTES, "{}", header.encoded_len());
    }
}
