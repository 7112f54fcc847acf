//! Limits what a device sends again to one user. Copies count against the sender's rate, which a participant who asks again and
//! again must not use up.

use std::collections::BTreeMap;

use stentor_proto::reason::Reason;

use crate::Result;

/// A quarter of the preset's `sendBytes`.
pub(super) const BYTES_PER_MINUTE: usize = 1024 * 1024;

#[derive(Default)]
pub(super) struct Budget {
    minute: u64,
    /// The bytes of this minute, by recipient.
    sent: BTreeMap<String, usize>,
}

impl Budget {
    /// Refuses with `RATE_LIMITED` once a user has had this minute's bytes.
    pub(super) fn check(&mut self, user: &str, now_ms: u64) -> Result<()> {
        if self.minute != now_ms / 60_000 {
            *self = Self { minute: now_ms / 60_000, sent: BTreeMap::new() };
        }
        match self.sent.get(user).is_some_and(|&bytes| bytes >= BYTES_PER_MINUTE) {
            true => Err(Reason::RateLimited.with("more messages are sent again within a minute").into()),
            false => Ok(()),
        }
    }

    pub(super) fn add(&mut self, user: &str, bytes: usize) {
        *self.sent.entry(user.into()).or_default() += bytes;
    }
}
