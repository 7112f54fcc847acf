//! Which slots each replica of a store has. A shard's first slot never changes, and its end moves down with each split.
//!
//! The log records the slots with which a replica was opened, and a checkpoint has the present end. No replica opens while
//! another one still has some of its slots, so no two replicas ever write the same rows.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
    sync::Arc,
};

use parking_lot::Mutex;
use stentor_proto::{ids::ShardId, internal::Split};
use tokio::sync::watch;

use crate::{
    db::{Db, DbError},
    log::wal::Op,
    shard::{ShardCore, applied_row},
    store::{Parts, Store, StoreError},
};

/// One replica's slots, as `apply` sees them.
#[derive(Debug, Clone, Default)]
pub(crate) struct Bounds {
    pub(crate) slots: Range<u16>,
    pub(crate) was_split: bool,
    /// The child and the slots of a split that is applied and not yet written.
    pub(crate) pending: Option<(Option<ShardId>, Range<u16>)>,
}

impl Bounds {
    /// See `Rows::split`.
    pub(crate) fn split(&mut self, split: Split) {
        let Ok(slot) = u16::try_from(split.slot) else { return };
        if self.pending.is_none() && self.slots.start < slot && slot < self.slots.end {
            self.pending = Some(((split.child > 0).then_some(ShardId(split.child)), slot..self.slots.end));
            (self.slots.end, self.was_split) = (slot, true);
        }
    }

    /// The split that waits for its checkpoint.
    pub(crate) fn pending_split(&self) -> Option<Split> {
        let (child, slots) = self.pending.as_ref()?;
        Some(Split { child: child.map_or(0, |child| child.0), slot: slots.start.into() })
    }
}

/// The slots of a replica whose log has recorded `recorded`. Blocks on the disk.
pub(crate) fn stored(db: &Db, shard: ShardId, recorded: &Range<u16>) -> Result<Range<u16>, DbError> {
    let end = applied_row(db, shard)?.and_then(|row| u16::try_from(row.end_slot).ok()).filter(|end| *end > 0);
    Ok(recorded.start..end.unwrap_or(recorded.end))
}

/// Makes all splits durable, and records the replica's present slots. Its checkpoint can then be removed. The caller holds
/// the shard's gate.
pub(crate) async fn settle(core: &Arc<ShardCore>, parts: &Parts) -> Result<Range<u16>, StoreError> {
    let (shard, db) = (core.shard, parts.state_db.clone());
    let recorded = parts.ranges.recorded(shard).unwrap_or_else(|| core.slots());
    let before = recorded.clone();
    let slots = parts.disk.exec().run(move || db.flush_now().and_then(|()| stored(&db, shard, &recorded)));
    let slots = slots.await.map_err(|_| StoreError::Closed)?;
    let slots = slots.map_err(|error| parts.refused(shard, "flushing the state", error))?;
    if slots != before {
        core.log.send_and_wait(|done| Op::Slots { slots: slots.clone(), done }).await?;
        parts.ranges.record(shard, slots.clone());
    }
    Ok(slots)
}

/// The slots that the log has recorded for all replicas of a store.
#[derive(Default)]
pub(crate) struct Ranges {
    state: Mutex<State>,
    changed: watch::Sender<()>,
}

#[derive(Default)]
struct State {
    /// `None` until the first replica opens.
    recorded: Option<BTreeMap<ShardId, Range<u16>>>,
    /// The children that this process has created and not opened, and whether their first checkpoint is written.
    children: BTreeMap<ShardId, bool>,
}

impl Ranges {
    pub(crate) fn recorded(&self, shard: ShardId) -> Option<Range<u16>> {
        self.state.lock().recorded.as_ref()?.get(&shard).cloned()
    }

    pub(crate) fn record(&self, shard: ShardId, slots: Range<u16>) {
        self.state.lock().recorded.get_or_insert_default().insert(shard, slots);
    }

    pub(crate) fn forget(&self, shard: ShardId) {
        self.state.lock().recorded.get_or_insert_default().remove(&shard);
        self.notify();
    }

    pub(crate) fn notify(&self) {
        self.changed.send_replace(());
    }

    /// Reserves a child. Returns false if the log has it already.
    pub(crate) fn add_child(&self, child: ShardId, slots: &Range<u16>) -> Result<bool, StoreError> {
        let mut state = self.state.lock();
        let recorded = state.recorded.get_or_insert_default();
        let found = recorded.get(&child).cloned();
        if let Some(found) = found.clone().filter(|found| found.start != slots.start) {
            return Err(StoreError::OtherSlots { shard: child, found, asked: slots.clone() });
        }
        recorded.entry(child).or_insert_with(|| slots.clone());
        state.children.insert(child, false);
        Ok(found.is_none())
    }

    /// The checkpoint of a split is written.
    pub(crate) fn divided(&self, child: Option<ShardId>) {
        self.state.lock().children.extend(child.map(|child| (child, true)));
        self.notify();
    }

    pub(crate) fn opened(&self, shard: ShardId) {
        self.state.lock().children.remove(&shard);
    }
}

impl Store {
    /// The slots with which a replica may open: those on disk, or `asked` for a new one.
    pub(crate) fn slots_to_open(&self, shard: ShardId, asked: Range<u16>) -> Result<Range<u16>, StoreError> {
        let ranges = &self.parts.ranges;
        if ranges.state.lock().recorded.is_none() {
            let all = self.shards_on_disk()?.into_iter().collect();
            ranges.state.lock().recorded.get_or_insert(all);
        }
        let stored = |shard, recorded: &Range<u16>| {
            stored(&self.parts.state_db, shard, recorded).map_err(|e| self.parts.refused(shard, "opening the shard", e))
        };
        let found = ranges.recorded(shard);
        let slots = match &found {
            Some(found) if found.start != asked.start => {
                return Err(StoreError::OtherSlots { shard, found: found.clone(), asked });
            }
            Some(found) => stored(shard, found)?,
            None => asked,
        };
        // After a crash, a parent and its child both have the child's slots on disk, and the parent must open.
        let is_inside = |inner: &Range<u16>, outer: &Range<u16>| outer.start < inner.start && inner.start < outer.end;
        let blocks = |other: &Range<u16>| is_inside(&slots, other) || found.is_none() && is_inside(other, &slots);
        let candidates = || -> BTreeMap<ShardId, Range<u16>> {
            let state = ranges.state.lock();
            let others = state.recorded.iter().flatten().filter(|(_, other)| blocks(other));
            others.map(|(id, other)| (*id, other.clone())).collect()
        };
        let others = candidates();
        for (&other, recorded) in &others {
            if blocks(&stored(other, recorded)?) {
                return Err(StoreError::Overlap { shard, other });
            }
        }
        // One of them may just have given the slots to a child that is this shard's ancestor.
        if let Some(other) = candidates().into_keys().find(|other| !others.contains_key(other)) {
            return Err(StoreError::Overlap { shard, other });
        }
        // Checked last: a split reserves its child before it writes the checkpoint that ends the overlap.
        match ranges.state.lock().children.contains_key(&shard) {
            true => Err(StoreError::Open(shard)),
            false => Ok(slots),
        }
    }

    /// The slots that the log has for a replica; its present ones can end earlier. `None` if it is not on disk, or before
    /// the first replica has opened.
    pub fn recorded_slots(&self, shard: ShardId) -> Option<Range<u16>> {
        self.parts.ranges.recorded(shard)
    }

    /// The replicas on disk that are not open; none before the first replica has opened.
    pub fn unopened(&self) -> BTreeSet<ShardId> {
        let mut all: BTreeSet<_> =
            self.parts.ranges.state.lock().recorded.iter().flatten().map(|(id, _)| *id).collect();
        all.retain(|shard| self.core(*shard).is_none());
        all
    }

    /// The children of splits that wait for [`Self::child`].
    pub fn new_children(&self) -> Vec<ShardId> {
        let state = self.parts.ranges.state.lock();
        state.children.iter().filter(|(_, is_written)| **is_written).map(|(child, _)| *child).collect()
    }

    /// Changes when a replica has lost slots or was removed, and when the indexes of a split are rebuilt.
    pub fn slots_changed(&self) -> watch::Receiver<()> {
        self.parts.ranges.changed.subscribe()
    }
}
