//! Feeds across a split (docs/internals/architecture.md, "Feed").
//!
//! The child starts with a copy of each feed's head, consumers and notes, so its positions continue the parent's. Closed
//! pages stay in the shard that wrote them, and the child's head lists those ancestors. Each shard delivers only the entries
//! of its own slots.

use std::ops::Range;

use stentor_proto::{
    ids::{ShardId, Slot},
    internal::{FeedAncestor, FeedPageRow, FeedRow},
};

use super::{Keys, Span, end};
use crate::{
    key::{Parts, RowKey},
    rows::Row,
};

/// A split, as the feeds need it.
#[derive(Debug, Clone, Copy)]
pub struct Origin {
    /// The shard that was split.
    pub parent: ShardId,
    /// The child's first slot.
    pub first_slot: u16,
    /// The seq floor of both.
    pub seq_floor: u64,
}

/// Returns the child's copy of a feed's head, list of consumers or note. Closed pages stay with the parent.
pub fn inherit(origin: Origin, key: &[u8], mut row: Row) -> Option<(RowKey, Row)> {
    let parts = Parts::of(key)?;
    let keys = Keys::new(origin.first_slot, std::str::from_utf8(parts.app).ok()?);
    match &mut row {
        Row::Feed(feed) => add_ancestor(feed, origin.parent),
        Row::FeedPage(_) => return None,
        _ => {}
    }
    Some((keys.0.key(parts.kind, &[parts.sub]), row))
}

/// Records the parent if it has readable closed pages. They end where the open page begins.
fn add_ancestor(feed: &mut FeedRow, parent: ShardId) {
    let known = feed.ancestors.last().map_or(0, |ancestor| ancestor.end).max(feed.first);
    if let Some(open) = feed.open.as_ref().filter(|open| open.start > known) {
        feed.ancestors.push(FeedAncestor { shard: parent.0, end: open.start, last_ms: open.first_ms });
    }
}

/// The shard that stores the entry after a position; `None` if it is this one.
pub fn ancestor(feed: &FeedRow, after: u64) -> Option<&FeedAncestor> {
    feed.ancestors.iter().find(|ancestor| ancestor.end > after)
}

/// Whether a conversation belongs to the shard with these slots.
pub fn is_own(slots: &Range<u16>, app: &str, conversation: &[u8]) -> bool {
    std::str::from_utf8(conversation).is_ok_and(|conversation| slots.contains(&Slot::of(app, conversation).0))
}

/// What a shard delivers from consecutive pages.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Selection {
    /// The entries of its own conversations.
    pub spans: Vec<Span>,
    /// The position after the last entry that was selected or left out.
    pub next: u64,
    /// The number of entries that were left out, since they belong to other shards.
    pub foreign: u64,
}

/// Selects the first `max` entries after a position that belong to these slots. `None` if a page is damaged. User
/// entries count as foreign, unless `with_users` is set.
pub fn select(
    pages: &[FeedPageRow],
    (app, slots): (&str, &Range<u16>),
    after: u64,
    max: u64,
    with_users: bool,
) -> Option<Selection> {
    let (mut selection, mut left) = (Selection { next: after, ..Selection::default() }, max);
    for span in pages.iter().flat_map(|page| super::spans(page, after)) {
        let mut span = span.ok()?;
        let is_selected = match span.user {
            0 => is_own(slots, app, &span.conversation),
            user => with_users && slots.contains(&Slot::of_hash(user).0),
        };
        if !is_selected {
            selection.foreign += span.entries();
            selection.next = span.start + span.entries();
            continue;
        }
        if left == 0 {
            break;
        }
        let whole = span.entries();
        span.truncate(left);
        (left, selection.next) = (left - span.entries(), span.start + span.entries());
        let is_cut = span.entries() < whole;
        selection.spans.push(span);
        if is_cut {
            break;
        }
    }
    Some(selection)
}

/// Whether a selection has reached the end of its pages.
pub fn is_exhausted(selection: &Selection, pages: &[FeedPageRow]) -> bool {
    pages.last().is_none_or(|page| selection.next >= end(page))
}
