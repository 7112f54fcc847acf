//! Deletes the content of a message and of its edits for everyone. The event and its sender remain.

use stentor_proto::{
    internal::{Relate, RelatedRow},
    reason::Reason,
    v1::{Permission, Refusal},
};

use super::{Also, By, Kind};
use crate::{rights::Denied, rules::Rules};

pub(super) struct Deletion;

impl Kind for Deletion {
    fn check(&self, relate: &Relate, _: &Rules) -> Result<(), Refusal> {
        if relate.answers < relate.seq || relate.answers == 0 { Ok(()) } else { Err(Reason::Malformed.into()) }
    }

    fn needs(&self) -> Option<Permission> {
        None
    }

    fn may(&self, relate: &Relate, by: &By) -> Result<(), Denied> {
        if by.user == relate.author { Ok(()) } else { by.rights.may(Permission::DeleteMessages, by.now) }
    }

    fn count(&self, row: &mut RelatedRow, relate: &Relate, _: u64) -> Result<Option<Also>, Reason> {
        Ok(Some(Also { unanswered: relate.answers, ..erase(row, relate.seq) }))
    }
}

/// Nothing is said any more of an event that loses its content, but its thread.
pub(in crate::conversation) fn erase(row: &mut RelatedRow, seq: u64) -> Also {
    let before = std::mem::take(row);
    (row.replies, row.readers) = (before.replies, before.readers);
    let mut erase = before.edits;
    erase.push(seq);
    Also { erase, pinned: (before.pinned_seq > 0).then_some(false), ..Also::default() }
}
