//! Accumulates the partial reports of a user's erasure.

use crate::v1::EraseUserResponse;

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
