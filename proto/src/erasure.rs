//! Accumulates the partial reports of a user's erasure, and reads the events that announce one.

use crate::v1::{EraseUserResponse, Erasure};

impl Erasure {
    /// The lowest and the highest seq that it names; `None` if it names none.
    pub fn span(&self) -> Option<(u64, u64)> {
        let seqs = || self.contents.iter().chain(&self.senders).chain(&self.subjects).copied();
        seqs().min().zip(seqs().max())
    }
}

impl EraseUserResponse {
    /// Adds the results of a later call.
    pub fn add(&mut self, later: Self) {
        self.conversations += later.conversations;
        self.messages += later.messages;
        self.events += later.events;
        self.rows += later.rows;
        self.held.extend(later.held);
        self.direct.extend(later.direct);
    }
}
