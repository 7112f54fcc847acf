//! Uploads that have no conversation yet, as XMPP's have (XEP-0363). They are the files of a reserved conversation id that
//! has no head, so quota, expiry and erasure treat them as any other upload. A message takes a copy.

use stentor_proto::ids::key_crc;

/// No conversation can be created with this prefix.
pub const PREFIX: &str = "~uploads-";
/// How long a staged upload that was sent still leads to its copy, in ms.
pub const FORWARD_MS: u64 = 30 * 24 * 60 * 60 * 1_000;

/// The id under which a user's uploads are staged. It does not name the user, since timers outlive an erasure. Users whose
/// hashes collide share it, and each sees only their own files.
pub fn id(app: &str, user: &str) -> String {
    format!("{PREFIX}{:08x}", key_crc(app.as_bytes(), user.as_bytes()))
}

/// Whether `conversation` is this user's staging id.
pub fn is_own(app: &str, user: &str, conversation: &str) -> bool {
    conversation.starts_with(PREFIX) && conversation == id(app, user)
}

/// The half of a file's key that signs its XMPP URLs. A staged upload that was sent keeps only this half, which decrypts nothing.
pub fn link_key(key: &[u8]) -> &[u8] {
    key.get(..super::KEY_BYTES / 2).unwrap_or(key)
}
