//! A buffer for the writes of one command, so that a ledger's operations can mix reads and writes.

use std::collections::BTreeMap;

use stentor_proto::ids::ApplyLevel;

use super::Ledger;
use crate::{
    apply::{ApplyError, Txn},
    effect::Outcome,
    key::{Entity, RowKey},
    kinds::RowValue,
    operation::Stop,
    rows::{Row, Rows},
    state,
};

/// The rows of one ledger, with the writes so far.
pub(super) struct Staged<'t, R> {
    pub(super) ledger: Ledger,
    pub(super) entity: Entity,
    /// The entry's display time.
    pub(super) now_ms: u64,
    pub(super) level: ApplyLevel,
    rows: &'t mut R,
    writes: BTreeMap<RowKey, Option<Row>>,
    /// The first read that failed.
    failed: Option<ApplyError>,
}

/// Runs `change`, and writes its rows unless it refuses. A row that is not loaded reads as absent, so that one run finds
/// all missing rows; that run is then discarded with its result.
pub(super) fn run<R: Rows>(
    txn: &mut Txn<'_, R>,
    change: impl FnOnce(&mut Staged<'_, R>) -> Result<(), Stop>,
) -> Result<Outcome, Stop> {
    let ledger = Ledger::of(txn.command)?;
    let (entity, now_ms) = (ledger.entity(txn.app()), txn.ctx.shown().0);
    let mut staged = Staged {
        ledger,
        entity,
        now_ms,
        level: txn.ctx.level,
        rows: &mut *txn.rows,
        writes: BTreeMap::new(),
        failed: None,
    };
    let result = change(&mut staged);
    if let Some(error) = staged.failed {
        return Err(error.into());
    }
    result?;
    for (key, row) in staged.writes {
        match row {
            Some(row) => staged.rows.put(key, row),
            None => staged.rows.remove(&key),
        }
    }
    Ok(Outcome::Done)
}

impl<R: Rows> Staged<'_, R> {
    pub(super) fn get<T: RowValue + Clone>(&mut self, key: &RowKey) -> Option<T> {
        if let Some(written) = self.writes.get(key) {
            return written.as_ref().and_then(T::of).cloned();
        }
        match state::read::<T>(&mut *self.rows, key).map(|row| row.cloned()) {
            Ok(row) => row,
            Err(error) => {
                self.rows.expect(key);
                self.failed.get_or_insert(error);
                None
            }
        }
    }

    pub(super) fn put(&mut self, key: RowKey, row: impl Into<Row>) {
        self.writes.insert(key, Some(row.into()));
    }

    pub(super) fn remove(&mut self, key: RowKey) {
        self.writes.insert(key, None);
    }
}
