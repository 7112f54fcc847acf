//! One user's scheduled messages in a conversation: their order, their ids, and which have failed.
//!
//! `DetailsRow.scheduled` counts the entries that wait, and the messages of level 4, which are in no queue until a command
//! touches them. A failed entry counts only towards its author's limit.

use stentor_proto::{
    internal::{DetailsRow, DueRow, ScheduledEntry, ScheduledRow},
    reason::Reason,
};

use crate::{
    apply::{ApplyError, Txn},
    key::{Entity, RowKey},
    rows::{Row, Rows},
    state,
};

/// How many messages a row contributes to `DetailsRow.scheduled`.
pub(in crate::conversation) fn counted(row: &Row) -> u32 {
    match row {
        Row::Due(row) => u32::from(row.id == 0),
        Row::Scheduled(row) => row.entries.iter().filter(|entry| entry.refused == 0).count() as u32,
        _ => 0,
    }
}

/// A copy of the user's row, changed in memory until [`Queue::write`].
pub(in crate::conversation) struct Queue {
    key: RowKey,
    pub(super) entries: Vec<ScheduledEntry>,
    /// How many messages have stopped counting.
    freed: u32,
    has_details: bool,
}

impl Queue {
    pub(in crate::conversation) fn read<R: Rows>(
        txn: &mut Txn<'_, R>,
        entity: &Entity,
        user: &str,
    ) -> Result<Self, ApplyError> {
        let key = entity.scheduled(user);
        let entries = state::read::<ScheduledRow>(txn.rows, &key)?.map(|row| row.entries.clone()).unwrap_or_default();
        let has_details = txn.rows.get(&entity.details())?.is_some();
        Ok(Self { key, entries, freed: 0, has_details })
    }

    /// The position of the message under this key. A message of level 4 gets its entry and its id here, so the caller must
    /// write or remove its row.
    pub(super) fn adopt(&mut self, (at_ms, no): (u64, u64), row: &mut DueRow) -> usize {
        if let Some(at) = self.entries.iter().position(|entry| (entry.at_ms, entry.no) == (at_ms, no)) {
            return at;
        }
        // With an id, its queue was erased with its author, and it is not counted any more.
        let refused = if row.id > 0 { Reason::NotAParticipant as u32 } else { row.refused };
        if row.id == 0 {
            row.id = no;
            self.freed += u32::from(refused > 0);
        }
        self.entries.push(ScheduledEntry { id: row.id, asked_ms: at_ms, at_ms, no, refused });
        self.entries.len() - 1
    }

    /// The entry is not sent. It keeps its first reason.
    pub(super) fn fail(&mut self, at: usize, reason: Reason) {
        if let Some(entry) = self.entries.get_mut(at).filter(|entry| entry.refused == 0) {
            entry.refused = reason as u32;
            self.freed += 1;
        }
    }

    /// No entry is sent. The messages stay under their keys until they are due, so none has to be read.
    pub(in crate::conversation) fn fail_all(&mut self, reason: Reason) {
        (0..self.entries.len()).for_each(|at| self.fail(at, reason));
    }

    /// Removes an entry and its message.
    pub(super) fn remove<R: Rows>(&mut self, txn: &mut Txn<'_, R>, entity: &Entity, at: usize) {
        let entry = self.entries.remove(at);
        self.freed += u32::from(entry.refused == 0);
        txn.rows.remove(&entity.due(entry.at_ms, entry.no));
    }

    pub(in crate::conversation) fn write<R: Rows>(
        self,
        txn: &mut Txn<'_, R>,
        entity: &Entity,
    ) -> Result<(), ApplyError> {
        if self.freed > 0 && self.has_details {
            let details = state::change::<DetailsRow>(txn.rows, &entity.details())?;
            details.scheduled = details.scheduled.saturating_sub(self.freed);
        }
        match self.entries.is_empty() {
            true => txn.rows.remove(&self.key),
            false => txn.rows.put(self.key, ScheduledRow { entries: self.entries }.into()),
        }
        Ok(())
    }
}
