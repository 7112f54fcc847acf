//! The ranges of history that an indexer has skipped because they are damaged. It does no I/O.

use stentor_proto::{internal::SearchRange, reason::Reason, v1::Refusal};

/// Conversations per app and shard that are retried. Further ones need a rebuild.
const MAX_CONVERSATIONS: usize = 64;

/// Whether the failure of a read concerns only its conversation, and would repeat.
pub(super) fn is_unreadable(refusal: &Refusal) -> bool {
    [Reason::Damaged, Reason::BadId].iter().any(|reason| reason.code() == refusal.reason)
}

/// Adds a range, or widens that of its conversation. False: the list is full.
pub(super) fn remember(ranges: &mut Vec<SearchRange>, range: SearchRange) -> bool {
    if let Some(known) = ranges.iter_mut().find(|known| known.conversation == range.conversation) {
        known.after_seq = known.after_seq.min(range.after_seq);
        known.last_seq = known.last_seq.max(range.last_seq);
        return true;
    }
    let has_room = ranges.len() < MAX_CONVERSATIONS;
    ranges.extend(has_room.then_some(range));
    has_room
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_list_is_bounded_and_has_one_range_per_conversation() {
        let range = |id: usize, after_seq, last_seq| SearchRange { conversation: id.to_string(), after_seq, last_seq };
        let mut ranges = Vec::new();
        assert_eq!((0..100).filter(|&id| remember(&mut ranges, range(id, 5, 6))).count(), MAX_CONVERSATIONS);
        assert!(remember(&mut ranges, range(0, 1, 2)) && remember(&mut ranges, range(0, 8, 9)));
        assert_eq!((ranges.len(), &ranges[0]), (MAX_CONVERSATIONS, &range(0, 1, 9)));
    }
}
