//! Files in a conversation. A file is an upload of its sender until a message takes it, and from then on it follows that
//! message. Its `FileRow` has the only copy of its key, so removing the row makes the stored bytes unreadable.

pub(super) mod attach;
pub mod policy;
pub mod quota;
pub mod read;
pub(crate) mod removal;
pub(super) mod replace;
pub mod staging;
#[cfg(test)]
mod tests;
pub(crate) mod upload;

use stentor_proto::{
    encryption::{FILE_NAME, FILE_TYPE},
    internal::{FileRow, Salt},
    reason::Reason,
    text::quoted,
    v1::{Attachment, File, FileKind, Refusal},
};

use crate::{
    key::{Entity, RowKey},
    rows::MOST,
};

/// Files of one message. This and the following values are frozen: others need a new apply level.
pub const PER_MESSAGE: usize = 10;
/// Unsent files of one user in one conversation.
pub const UPLOADS: u32 = 256;
/// How long an unsent file stays, in ms.
pub const UNSENT_MS: u64 = 24 * 60 * 60 * 1_000;
/// Bytes of a file's key.
pub const KEY_BYTES: usize = 32;
const ID_DIGITS: usize = 32;
const NAME_BYTES: usize = 255;
const TYPE_BYTES: usize = 128;
const WAVEFORM_BYTES: usize = 128;
const THUMBHASH_BYTES: usize = 64;

/// Whether a text has the form of a file's id.
pub fn is_id(id: &str) -> bool {
    id.len() == ID_DIGITS && id.bytes().all(|digit| matches!(digit, b'0'..=b'9' | b'a'..=b'f'))
}

/// Refuses a text that is not a file's id.
pub fn check_id(field: &str, id: &str) -> Result<(), Refusal> {
    if is_id(id) { Ok(()) } else { Err(Reason::BadId.invalid(field, quoted(id), "32 lower-case hexadecimal digits")) }
}

/// Refuses a number that is not a `FileKind`.
pub fn check_kind(field: &str, kind: i32) -> Result<(), Refusal> {
    FileKind::try_from(kind).map(drop).map_err(|_| Reason::Malformed.invalid(field, kind, "a value of FileKind"))
}

/// The id with these bits.
pub fn id_of(Salt { high, low }: Salt) -> String {
    format!("{high:016x}{low:016x}")
}

fn bits_of(id: &str) -> Salt {
    let bits = u128::from_str_radix(id, 16).unwrap_or_default();
    Salt { high: (bits >> 64) as u64, low: bits as u64 }
}

/// The fields that describe a file's content, without its id, sender, seq and addresses. Of an encrypted file that is its size.
pub fn described(file: File) -> File {
    if file.content_type == FILE_TYPE {
        return File { name: FILE_NAME.into(), content_type: file.content_type, size: file.size, ..File::default() };
    }
    let (id, sender, url, thumbnail_url) = Default::default();
    File { id, sender, url, thumbnail_url, seq: 0, url_expires_ms: 0, key: None, ..file }
}

/// Validates a file's id and description.
pub fn check(file: &File) -> Result<(), Refusal> {
    check_id("id", &file.id)?;
    if file.name.len() > NAME_BYTES || file.name.contains(char::is_control) {
        let expected = format!("at most {NAME_BYTES} bytes without control characters");
        return Err(Reason::Malformed.invalid("filename", quoted(&file.name), expected));
    }
    if file.content_type.len() > TYPE_BYTES || !file.content_type.bytes().all(|byte| (b' '..=b'~').contains(&byte)) {
        let expected = format!("at most {TYPE_BYTES} bytes of printable ASCII");
        return Err(Reason::BadContentType.invalid("filetype", quoted(&file.content_type), expected));
    }
    if file.size >= MOST {
        return Err(Reason::FileTooLarge.invalid("size", file.size, "less than 2^53 bytes"));
    }
    if file.duration_ms >= MOST {
        return Err(Reason::Malformed.invalid("duration_ms", file.duration_ms, "less than 2^53"));
    }
    check_kind("kind", file.kind)?;
    Reason::Malformed.at_most("waveform", file.waveform.len(), WAVEFORM_BYTES, "bytes")?;
    Reason::Malformed.at_most("thumbhash", file.thumbhash.len(), THUMBHASH_BYTES, "bytes")
}

/// Validates the ids of a message's files.
pub fn check_ids(ids: &[String]) -> Result<(), Refusal> {
    if ids.is_empty() {
        return Ok(());
    }
    Reason::Malformed.at_most("files", ids.len(), PER_MESSAGE, "entries")?;
    ids.iter().enumerate().try_for_each(|(at, id)| match ids[..at].contains(id) {
        true => Err(Reason::Malformed.with(format!("`files` names {} twice", quoted(id)))),
        false => check_id("files", id),
    })
}

/// What a message's header says of a file.
pub fn attachment(file: &File) -> Attachment {
    Attachment { id: file.id.clone(), kind: file.kind, width: file.width, height: file.height }
}

/// Whether a row is an unsent file of this user.
pub fn is_upload_of(row: &FileRow, user: &[u8]) -> bool {
    row.expires_ms > 0 && row.file.as_ref().is_some_and(|file| file.sender.as_bytes() == user)
}

/// The key of an upload's timer.
fn timer_of(entity: &Entity, id: &str, expires_ms: u64) -> RowKey {
    entity.file_timer(expires_ms, bits_of(id).high)
}
