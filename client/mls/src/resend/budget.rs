//! Limits what a device sends again. Copies count against the sender's rate, which participants who ask again and again must not
//! use up.

use std::collections::BTreeSet;

use stentor_proto::reason::Reason;

use crate::Result;

/// A quarter of the preset's `sendBytes`. As much again is reserved for the first batch of each user.
pub(super) const BYTES_PER_MINUTE: usize = 1024 * 1024;

#[derive(Default)]
pub(super) struct Budget {
    minute: u64,
    bytes: usize,
    /// The users who have got a batch in this minute.
    served: BTreeSet<String>,
}

impl Budget {
    /// Refuses with `RATE_LIMITED` if this minute has no room for a batch to the user.
    pub(super) fn check(&mut self, user: &str, now_ms: u64) -> Result<()> {
        if self.minute != now_ms / 60_000 {
            *self = Self { minute: now_ms / 60_000, ..Self::default() };
        }
        let limit = if self.served.contains(user) { BYTES_PER_MINUTE } else { 2 * BYTES_PER_MINUTE };
        match self.bytes >= limit {
            true => Err(Reason::RateLimited.with("more messages are sent again within a minute").into()),
            false => Ok(()),
        }
    }

    pub(super) fn add(&mut self, user: &str, bytes: usize) {
        self.bytes += bytes;
        self.served.insert(user.into());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_users_together_get_half_of_the_senders_rate() {
        const BATCH: usize = BYTES_PER_MINUTE / 8;
        let (mut budget, mut batches) = (Budget::default(), Vec::new());
        for user in (0..12).map(|number| format!("user{number}")) {
            let take = || budget.check(&user, 0).ok().map(|()| budget.add(&user, BATCH));
            batches.push(std::iter::from_fn(take).take(100).count());
        }
        assert_eq!(batches, [8, 1, 1, 1, 1, 1, 1, 1, 1, 0, 0, 0]);
        assert_eq!(budget.check("user11", 60_000), Ok(()));
    }
}
