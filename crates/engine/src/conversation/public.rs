//! Public conversations. The `AccessRow` has the seq from which outsiders read: that of the latest event that made the
//! conversation public. Earlier events stay hidden from them, unless the conversation has `history_full`.

use stentor_proto::{
    ids::{Seq, StampMs},
    internal::{AccessRow, ConversationRow, Stay},
    v1::Permissions,
};

use crate::{
    access::View,
    apply::{ApplyError, Txn},
    key::Entity,
    rights::{self, Denied},
    rows::{Row, Rows},
    state,
};

/// Stands for a reader whose id must match no sender or subject of an event. No user id has a slash.
pub const NOBODY: &str = "//";

/// The seq from which a conversation with this `Access` row is public; `None` if it is private.
pub fn since(access: Option<&Row>) -> Option<u64> {
    match access {
        Some(Row::Access(row)) if row.public_from > 0 => Some(row.public_from),
        _ => None,
    }
}

/// Refuses a reader whose `Ban` row is in force.
pub fn check_ban(ban: Option<&Row>, now: StampMs) -> Result<(), Denied> {
    if let Some(Row::Ban(ban)) = ban { rights::check_ban(ban.until_ms, now) } else { Ok(()) }
}

/// The view of a reader who is not a participant, from the `Access` row and the reader's `Ban` row. A private conversation
/// leaves the view as it is.
///
/// # Errors
/// `BANNED`.
pub fn widen(view: View, (access, ban): (Option<&Row>, Option<&Row>), now: StampMs) -> Result<View, Denied> {
    let Some(from) = since(access) else { return Ok(view) };
    check_ban(ban, now).map(|()| view.into_outsider(from))
}

/// Makes an `Access` row private. Other rows are unchanged.
pub fn close(row: &mut Row) {
    if let Row::Access(row) = row {
        row.public_from = 0;
        row.permissions.iter_mut().for_each(|set| (set.public, set.live) = (None, None));
    }
}

/// The row after the event `seq` has set these permissions. `public_from` is the value before it.
pub(super) fn access_row(permissions: Permissions, public_from: u64, seq: u64) -> AccessRow {
    let public_from = match (permissions.public(), public_from) {
        (false, _) => 0,
        (true, 0) => seq,
        (true, from) => from,
    };
    AccessRow { permissions: Some(permissions), public_from }
}

/// Reads `public_from`; 0 for a private conversation.
pub(super) fn read<R: Rows>(txn: &mut Txn<'_, R>, entity: &Entity, head: &ConversationRow) -> Result<u64, ApplyError> {
    if !head.ruled {
        return Ok(0);
    }
    Ok(state::read::<AccessRow>(txn.rows, &entity.access())?.map_or(0, |row| row.public_from))
}

/// The start of a new stay that would begin at `first`. A user who joins keeps seeing what an outsider sees.
pub(super) fn first_seen(first: Seq, public_from: u64, head: &ConversationRow, stays: &[Stay]) -> Seq {
    if public_from == 0 {
        return first;
    }
    let from = if head.history_full { 1 } else { public_from };
    first.min(Seq(from.max(stays.last().map_or(0, |stay| stay.to + 1))))
}
