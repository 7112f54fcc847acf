//! Content rules that both `apply` and the SDK check: text entities (mentions, links, code) and the size of polls. An entity
//! must lie within its text, and a link must not have a scheme that a browser would execute.

use stentor_proto::{
    Message,
    ids::UserId,
    reason::Reason,
    v1::{EntityKind, Refusal, TextEntity},
};

/// Entities of one text. These are frozen: other values need a new apply level.
pub(crate) const ENTITIES: usize = 100;
/// Their bytes together: they stand in the event's header.
pub(crate) const BYTES: usize = 2 * 1024;
/// Bytes of the name of a programming language.
const LANGUAGE_BYTES: usize = 32;
/// The most options of a poll.
pub const POLL_OPTIONS: u32 = 100;
const SCHEMES: [&str; 4] = ["http", "https", "mailto", "tel"];

/// Whether a body may have these entities.
///
/// # Errors
/// [`Reason::BadEntity`].
pub fn check(entities: &[TextEntity], body: &[u8]) -> Result<(), Refusal> {
    if entities.is_empty() {
        return Ok(());
    }
    let text = std::str::from_utf8(body).map_err(|_| Reason::BadEntity.with("`entities` need a `body` in UTF-8"))?;
    check_size(entities)?;
    entities.iter().enumerate().try_for_each(|(index, entity)| check_one(index, entity, text))
}

/// Refuses more entities than an event's header has room for.
pub fn check_size(entities: &[TextEntity]) -> Result<(), Refusal> {
    Reason::BadEntity.at_most("entities", entities.len(), ENTITIES, "entries")?;
    Reason::BadEntity.at_most("entities", entities.iter().map(Message::encoded_len).sum(), BYTES, "bytes")
}

/// A value is part of the message, so a refusal shows only its length.
pub(crate) fn check_one(index: usize, entity: &TextEntity, text: &str) -> Result<(), Refusal> {
    let TextEntity { kind, start, length, value } = entity;
    let invalid = |part: &str, is: String, expected: &str| {
        Err(Reason::BadEntity.invalid(&format!("entities[{index}]{part}"), is, expected))
    };
    if text.get(*start as usize..).and_then(|rest| rest.get(..*length as usize)).is_none_or(str::is_empty) {
        let expected = format!("whole characters within the {} bytes of the text", text.len());
        return invalid("", format!("{length} bytes from {start}"), &expected);
    }
    let (is_valid, expected) = match entity.kind() {
        EntityKind::Unspecified => return invalid(".kind", kind.to_string(), "an EntityKind"),
        EntityKind::Mention => (UserId::check(value.as_bytes()).is_ok(), "a user id"),
        EntityKind::Link => (is_link(value), "an http, https, mailto or tel URL without spaces"),
        EntityKind::Code => return check_text(Reason::BadEntity, "entities[].value", value, LANGUAGE_BYTES, false),
        _ => (value.is_empty(), "no value for this kind"),
    };
    if is_valid { Ok(()) } else { invalid(".value", format!("invalid ({} bytes)", value.len()), expected) }
}

/// Refuses a text that is too long or has a control character.
pub fn check_text(reason: Reason, field: &str, text: &str, bytes: usize, lines: bool) -> Result<(), Refusal> {
    reason.at_most(field, text.len(), bytes, "bytes")?;
    let control = text.chars().find(|c| c.is_control() && !(lines && matches!(c, '\n' | '\r' | '\t')));
    control.map_or(Ok(()), |c| Err(reason.with(format!("`{field}` cannot contain the control character {c:?}"))))
}

/// Whether it is an address that may be opened for a reader.
pub fn is_link(address: &str) -> bool {
    let Some((scheme, rest)) = address.split_once(':') else { return false };
    let is_one_word = !rest.is_empty() && !rest.contains(|c: char| c.is_control() || c == ' ');
    is_one_word && SCHEMES.iter().any(|known| scheme.eq_ignore_ascii_case(known))
}

#[cfg(test)]
mod tests {
    use stentor_proto::{Bytes, record::SMALL_HEADER_BYTES, v1::EventHeader};

    use super::*;

    #[test]
    fn the_most_entities_leave_room_in_a_header() {
        let entity = TextEntity { kind: EntityKind::Code.into(), start: 1, length: 1, value: "x".repeat(12) };
        let entities = vec![entity; ENTITIES];
        assert_eq!(check(&entities, b"ab"), Ok(()));
        assert_eq!(check(&entities, b"a\xff").map_err(Reason::from), Err(Reason::BadEntity));
        let [sender, device, client_id, content_type] = [128, 64, 64, 128].map(|bytes| Bytes::from(vec![b'x'; bytes]));
        let header = EventHeader { sender, device, client_id, content_type, entities, ..EventHeader::default() };
        assert!(header.encoded_len() < SMALL_HEADER_BYTES - 1_024, "{}", header.encoded_len());
    }
}
