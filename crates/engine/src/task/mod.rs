//! Durable tasks: rows that ask the shard's leader to do something. A task is pending until a command removes or changes
//! its row, so every new leader resumes it and it may run more than once. The store indexes pending tasks by due time, and
//! the `Window` of `stentor_control` decides which of them run.

use stentor_proto::backoff::Backoff;

use crate::{
    key::{Kind, META_AREA, Parts, RowKey, prefix_end},
    rows::Row,
};

/// What a task does. Each kind has a handler in `broker/src/tasks`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TaskKind {
    /// Reports a change of participants to the user's shard.
    Outbox,
    /// Sends a scheduled message, or erases vanishing ones.
    Timer,
    /// Reports a block between two users, or its removal, to their direct conversation.
    UserBlock,
    /// Removes the rows of a deleted conversation or of cleared events.
    Purge,
    /// Reports one user's side of a contact to the other user's shard.
    Contact,
    /// Reports an invitation, or its end, to the invitee's shard.
    Invitation,
    /// Expires an upload, or removes the files that a legal hold has kept.
    File,
    /// Ends the ringing or a lease of a call, or deletes a room in LiveKit.
    Call,
    /// Reports a change of a user's approved devices to the user's encrypted conversations.
    KeyChange,
    /// Reminds those who have accepted a calendar event.
    Reminder,
}

/// How the tasks of one kind are stored and retried.
pub struct Declaration {
    /// The label in metrics.
    pub name: &'static str,
    /// The kind of row. Operations must write it with `Rows::put`: the index does not see changes in place.
    pub row: Kind,
    /// Whether the sub key starts with the due time (u64, ms). Other tasks are due at once.
    pub timed: bool,
    is_pending: fn(&Row) -> bool,
    /// The delay between attempts.
    pub backoff: Backoff,
}

impl TaskKind {
    /// All kinds, in the order of the enum.
    pub const ALL: [Self; 10] = [
        Self::Outbox,
        Self::Timer,
        Self::UserBlock,
        Self::Purge,
        Self::Contact,
        Self::Invitation,
        Self::File,
        Self::Call,
        Self::KeyChange,
        Self::Reminder,
    ];

    /// Its storage and retry rules.
    pub fn declaration(self) -> Declaration {
        let (name, row, timed, is_pending): (_, _, _, fn(&Row) -> bool) = match self {
            Self::Outbox => ("outbox", Kind::Outbox, false, |_| true),
            Self::Timer => ("timer", Kind::Due, true, |_| true),
            Self::UserBlock => ("block", Kind::Blocked, false, |row| matches!(row, Row::Blocked(it) if !it.told)),
            Self::File => ("file", Kind::FileTimer, true, |_| true),
            Self::Call => ("call", Kind::CallTimer, true, |_| true),
            Self::KeyChange => ("keys", Kind::KeyChange, false, |_| true),
            Self::Reminder => ("reminder", Kind::Reminder, true, |_| true),
            Self::Purge => ("purge", Kind::Purge, false, |_| true),
            Self::Contact => ("contact", Kind::Contact, false, |row| matches!(row, Row::Contact(it) if it.pending)),
            Self::Invitation => {
                ("invitation", Kind::Invitation, false, |row| matches!(row, Row::Invitation(it) if it.pending))
            }
        };
        Declaration { name, row, timed, is_pending, backoff: Backoff { first_ms: 100, max_ms: 2_000 } }
    }

    /// Whether a row of this kind exists and still asks for work.
    pub fn is_pending(self, row: Option<&Row>) -> bool {
        row.is_some_and(self.declaration().is_pending)
    }
}

/// A pending task. Tasks are ordered by due time.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Task {
    /// Wall clock in ms; 0 for a task that is due at once.
    pub due_ms: u64,
    /// The key of its row.
    pub key: RowKey,
}

impl Task {
    /// The task that a row under this key would be.
    pub fn of(key: &[u8]) -> Option<(TaskKind, Self)> {
        let parts = Parts::of(key)?;
        let kind = TaskKind::ALL.into_iter().find(|kind| kind.declaration().row == parts.kind)?;
        let time = || parts.sub.first_chunk().map_or(u64::MAX, |time| u64::from_be_bytes(*time));
        Some((kind, Self { due_ms: if kind.declaration().timed { time() } else { 0 }, key: RowKey::from_bytes(key) }))
    }
}

/// Where a scan for tasks seeks from this key; `None` if its row can be a task. The scan skips participants, events and
/// cursors, but still visits the first row of every conversation and user.
pub fn seek_from(key: &[u8]) -> Option<Vec<u8>> {
    let Some(parts) = Parts::of(key).filter(|parts| parts.area < META_AREA) else { return Some([key, &[0]].concat()) };
    let entity = &key[..key.len() - parts.sub.len() - 1];
    let rows = TaskKind::ALL.map(|kind| kind.declaration().row as u8);
    match rows.into_iter().filter(|row| *row >= parts.kind as u8).min() {
        Some(row) if row == parts.kind as u8 => None,
        Some(row) => Some([entity, &[row]].concat()),
        None => Some(prefix_end(entity)),
    }
}

#[cfg(test)]
mod tests;
