//! Content rules that both `apply` and the SDK check: text entities (mentions, links, code) and the size of polls. An entity
//! must lie within its text, and a link must not have a scheme that a browser would execute.

use stentor_proto::{
    Message,
    ids::UserId,
    reason::Reason,
    v1::{EntityKind, TextEntity},
};

/// Entities of one text. These are frozen: other values need a new apply level.
const ENTITIES: usize = 100;
/// Their bytes together: they stand in the event's header.
const BYTES: usize = 2 * 1024;
/// Bytes of the name of a programming language.
const LANGUAGE_BYTES: usize = 32;
/// The most options of a poll.
pub const POLL_OPTIONS: u32 = 100;
const SCHEMES: [&str; 4] = ["http", "https", "mailto", "tel"];

/// Whether a body may have these entities.
///
/// # Errors
/// [`Reason::BadEntity`].
pub fn check(entities: &[TextEntity], body: &[u8]) -> Result<(), Reason> {
    if entities.is_empty() {
        return Ok(());
    }
    let text = std::str::from_utf8(body).map_err(|_| Reason::BadEntity)?;
    let are_few = entities.len() <= ENTITIES && entities.iter().map(Message::encoded_len).sum::<usize>() <= BYTES;
    if are_few && entities.iter().all(|entity| is_sound(entity, text)) { Ok(()) } else { Err(Reason::BadEntity) }
}

fn is_sound(entity: &TextEntity, text: &str) -> bool {
    let part = text.get(entity.start as usize..).and_then(|rest| rest.get(..entity.length as usize));
    let has_its_value = match entity.kind() {
        EntityKind::Unspecified => false,
        EntityKind::Mention => UserId::check(entity.value.as_bytes()).is_ok(),
        EntityKind::Link => is_link(&entity.value),
        EntityKind::Code => fits(&entity.value, LANGUAGE_BYTES, false),
        _ => entity.value.is_empty(),
    };
    has_its_value && part.is_some_and(|part| !part.is_empty())
}

/// Whether it is an address that may be opened for a reader.
pub fn is_link(address: &str) -> bool {
    let Some((scheme, rest)) = address.split_once(':') else { return false };
    let is_one_word = !rest.is_empty() && !rest.contains(|c: char| c.is_control() || c == ' ');
    is_one_word && SCHEMES.iter().any(|known| scheme.eq_ignore_ascii_case(known))
}

/// Whether a text is short enough and steers nothing that shows it.
pub(crate) fn fits(text: &str, bytes: usize, may_have_lines: bool) -> bool {
    let steers = |c: char| c.is_control() && !(may_have_lines && matches!(c, '\n' | '\r' | '\t'));
    text.len() <= bytes && !text.contains(steers)
}

#[cfg(test)]
mod tests {
    use stentor_proto::{Bytes, record::MAX_HEADER_BYTES, v1::EventHeader};

    use super::*;

    #[test]
    fn the_most_entities_leave_room_in_a_header() {
        let entity = TextEntity { kind: EntityKind::Code.into(), start: 1, length: 1, value: "x".repeat(12) };
        let entities = vec![entity; ENTITIES];
        assert_eq!(check(&entities, b"ab"), Ok(()));
        assert_eq!(check(&entities, b"a\xff"), Err(Reason::BadEntity));
        let [sender, device, client_id, content_type] = [128, 64, 64, 128].map(|bytes| Bytes::from(vec![b'x'; bytes]));
        let header = EventHeader { sender, device, client_id, content_type, entities, ..EventHeader::default() };
        assert!(header.encoded_len() < MAX_HEADER_BYTES - 1_024, "{}", header.encoded_len());
    }
}
