//! Stores where a folded page has left events out. Such a range answers only folded reads. For everything else its events are not
//! loaded, so it never replaces a row, and a deletion in it still has to be read.

use rusqlite::params;

use super::{db::Sql, events::Log};

/// In the column `hidden`: the range has only events that change earlier messages.
pub(super) const CHANGES: i32 = -1;
/// The same, but it can also have replies that stay in their thread.
pub(super) const CHANGES_AND_REPLIES: i32 = -2;

/// What a page's hidden ranges mean.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Ranges {
    /// They can stand for deleted events and erasures that the request has not asked for.
    Unusable,
    /// The reader gets none of their events.
    Hidden,
    /// Those with `NOT_FOR_YOU` are folded, and get this value in the column `hidden`.
    Folded(i32),
}

impl Ranges {
    pub(super) fn of(request: &stentor_proto::v1::HistoryRequest) -> Self {
        match (request.with_deleted && request.with_erasures, request.folded) {
            (false, _) => Self::Unusable,
            (true, false) => Self::Hidden,
            (true, true) => Self::Folded(if request.without_thread_replies { CHANGES_AND_REPLIES } else { CHANGES }),
        }
    }
}

impl Log<'_> {
    /// Marks the seqs from `from` to `to` that have no row, or only one that says less.
    pub(super) fn fold(&self, from: u64, to: u64, mark: i32) -> Sql<()> {
        let last = self.row_or_folded(to)?.map_or(to, |row| row.seq);
        let sql = "SELECT first, seq FROM events WHERE conversation = ? AND seq BETWEEN ? AND ? AND hidden IS NOT ?
            ORDER BY seq";
        let span = |row: &rusqlite::Row<'_>| Ok((row.get::<_, u64>(0)?, row.get::<_, u64>(1)?));
        let kept = self.tx.all(sql, params![self.id, from, last, CHANGES_AND_REPLIES], span)?;
        let mut next = from.max(1);
        for (first, seq) in kept.into_iter().chain([(to + 1, to)]) {
            if next < first {
                self.cut(next, first - 1)?;
                self.put_hidden(next, first - 1, mark)?;
            }
            next = seq + 1;
        }
        Ok(())
    }
}
