//! The hashed ids that stand for users and devices in MLS messages, so that the erasure of a user leaves no name in a commit.

use std::fmt::Write;

use sha2::{Digest, Sha256};

/// A hashed id.
pub(crate) type Id = [u8; 16];

/// The first 16 bytes of the SHA-256 of the parts, with a zero byte after each.
pub(crate) fn hash(parts: &[&[u8]]) -> Id {
    let digest =
        parts.iter().fold(Sha256::new(), |digest, part| digest.chain_update(part).chain_update([0])).finalize();
    std::array::from_fn(|at| digest[at])
}

pub(crate) fn user_id(app: &str, user: &str) -> Id {
    hash(&[b"stentor user", app.as_bytes(), user.as_bytes()])
}

/// The id of a device, as in `CommitEvent.added`. The server computes it too.
pub(crate) fn member_id(app: &str, user: &str, device: &str) -> Id {
    hash(&[b"stentor device", app.as_bytes(), user.as_bytes(), device.as_bytes()])
}

/// For the keys of rows, which are ASCII.
pub(crate) fn hex(bytes: &[u8]) -> String {
    bytes.iter().fold(String::with_capacity(2 * bytes.len()), |mut text, byte| {
        let _ = write!(text, "{byte:02x}");
        text
    })
}
