//! Decodes a feed's page. One reference stands for a run of events, of which each is an entry.

use stentor_proto::{
    Bytes, DecodeError, Message,
    internal::{FeedPageRow, FeedRef},
    v1::{FeedEntryKind, Relation},
};

/// Consecutive entries of one conversation that one command has added.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Span {
    /// The position before the first entry.
    pub start: u64,
    /// The kind of the entries.
    pub kind: FeedEntryKind,
    /// The conversation.
    pub conversation: Bytes,
    /// The first seq.
    pub from_seq: u64,
    /// The last seq.
    pub to_seq: u64,
    /// The display time of the command.
    pub time_ms: u64,
    /// 0, except in a user entry; see [`FeedRef::user`].
    pub user: u64,
    /// What that user has done.
    pub relation: Relation,
}

impl Span {
    /// The number of entries: one per event, or one for a range of any other kind.
    pub fn entries(&self) -> u64 {
        entries(self.kind, self.to_seq - self.from_seq)
    }

    /// Keeps the first `max` entries, and at least one.
    pub fn truncate(&mut self, max: u64) {
        if self.kind == FeedEntryKind::Event {
            self.to_seq = self.to_seq.min(self.from_seq.saturating_add(max.saturating_sub(1)));
        }
    }
}

pub(super) fn entries(kind: FeedEntryKind, more: u64) -> u64 {
    if kind == FeedEntryKind::Event { more.saturating_add(1) } else { 1 }
}

/// The entries of a page that lie after a position, in order. An error ends the iteration.
pub fn spans(page: &FeedPageRow, after: u64) -> impl Iterator<Item = Result<Span, DecodeError>> + use<> {
    let (mut rest, mut position, first_ms) = (page.refs.clone(), page.start, page.first_ms);
    std::iter::from_fn(move || {
        while !rest.is_empty() {
            let found = match FeedRef::decode_length_delimited(&mut rest) {
                Ok(found) => found,
                Err(error) => {
                    rest.clear();
                    return Some(Err(error));
                }
            };
            let (start, kind) = (position, found.kind());
            position = position.saturating_add(entries(kind, found.more));
            if position > after {
                let skipped = after.saturating_sub(start);
                return Some(Ok(Span {
                    start: start + skipped,
                    kind,
                    from_seq: found.seq.saturating_add(skipped),
                    to_seq: found.seq.saturating_add(found.more),
                    time_ms: first_ms.wrapping_add_signed(found.after_ms),
                    relation: found.relation(),
                    user: found.user,
                    conversation: found.conversation,
                }));
            }
        }
        None
    })
}
