//! The keys of a webhook's notes in the feed. A save of several commands writes the highest keys first, so dead letters have
//! the highest prefix and deferred entries the next: an entry is in its new note before it leaves the old one.

use bytes::Bytes;

/// Dead letters that an admin has asked to deliver again. The rest of the key is that of the dead letter.
pub const REPLAY: &[u8] = b"q";
/// Backlogs. The conversation follows.
pub const BACKLOG: &[u8] = b"r";
/// The one `DeliveryReport`.
pub const REPORT: &[u8] = b"s";
/// Refused entries that are retried apart from their backlog. A serial number and the conversation follow.
pub const DEFERRED: &[u8] = b"w";
/// Dead letters. A serial number and the conversation follow. Workers only add them, and admins only remove them.
pub const DEAD: &[u8] = b"x";

/// The prefix and the serial number.
const HEAD_BYTES: usize = 9;

/// The key of a dead letter. With an empty conversation it is a prefix that finds the dead letter.
pub fn dead_key(serial: u64, conversation: &str) -> Bytes {
    [DEAD, &serial.to_be_bytes()[..], conversation.as_bytes()].concat().into()
}

/// The key under which a dead letter is replayed.
pub fn replay_key(dead_key: &[u8]) -> Bytes {
    [REPLAY, dead_key.get(1..).unwrap_or_default()].concat().into()
}

/// The key of a deferred entry.
pub fn deferred_key(serial: u64, conversation: &str) -> Bytes {
    [DEFERRED, &serial.to_be_bytes()[..], conversation.as_bytes()].concat().into()
}

/// The key of a conversation's undelivered entries.
pub fn backlog_key(conversation: &str) -> Bytes {
    [BACKLOG, conversation.as_bytes()].concat().into()
}

/// The serial number of a dead letter, a replay or deferred entries.
pub fn serial(key: &[u8]) -> Option<u64> {
    key.get(1..HEAD_BYTES)?.try_into().ok().map(u64::from_be_bytes)
}

/// The conversation of any note but the report.
pub fn conversation(key: &[u8]) -> Option<&str> {
    let start = if key.starts_with(BACKLOG) { BACKLOG.len() } else { HEAD_BYTES };
    std::str::from_utf8(key.get(start..)?).ok()
}
