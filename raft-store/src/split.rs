//! Carries out a split that `apply` has accepted: one checkpoint ends the parent at the split's slot and gives the child its
//! first state. No row moves.
//!
//! That checkpoint is not flushed. The log instead records the child together with the commit of the split, so a start
//! applies the split again before the child can open (`bounds.rs`).

pub(crate) mod split_step;

use std::{
    ops::Range,
    sync::{Arc, atomic::Ordering::Relaxed},
};

use stentor_engine::{
    feed::{self, split::Origin},
    key::{Kind, RowKey},
    rows::Row,
};
use stentor_proto::{
    ids::ShardId,
    internal::{AppliedRow, Split},
};
use tokio::sync::OwnedRwLockReadGuard;

use crate::{
    SplitStep,
    cache::Layer,
    checkpoint::WriteJob,
    db::{Batch, Db, DbError},
    indexes::{
        changes, conversation_index,
        task_index::{self, Summary},
    },
    log::{wal::Op, wire},
    reader::{self, ReadError, ShardReader},
    shard::{ShardCore, ShardState, key_range},
    store::{Parts, StoreError},
};

/// A child's log begins after this index, so a replica without the child's first state needs a snapshot.
const FIRST_INDEX: u64 = 1;

/// What a split adds to the parent's checkpoint.
pub(crate) struct Division {
    /// The slots that the parent loses.
    pub(crate) slots: Range<u16>,
    /// The child's first checkpoint and its feeds; empty if the slots are dropped.
    rows: Vec<(RowKey, Row)>,
}

impl Division {
    /// Must follow the parent's rows in the batch.
    pub(crate) fn write(&self, parent: ShardId, batch: &mut Batch) {
        task_index::remove(parent, batch);
        conversation_index::remove(parent, batch);
        changes::remove(parent, batch);
        if self.is_dropped() {
            let (from, end) = key_range(&self.slots);
            batch.delete_range(from, end);
        }
        self.rows.iter().for_each(|(key, row)| batch.put(key.as_bytes(), row.encode(key)));
    }

    pub(crate) fn is_dropped(&self) -> bool {
        self.rows.is_empty()
    }
}

/// Writes the split of the last applied entry. The shard applies nothing meanwhile.
pub(crate) async fn carry_out(core: &Arc<ShardCore>, parts: &Parts) -> Result<(), StoreError> {
    let open = core.gate.clone().read_owned().await;
    let (pending, row) = {
        let state = core.state.lock();
        (state.cache.bounds.pending.clone(), state.progress.to_row())
    };
    let Some((child, slots)) = pending else { return Ok(()) };
    tracing::debug!(event = "split_applied", shard = %core.shard, ?child, ?slots, "the entry of a split is applied");
    parts.hook.split_reached(core.shard, SplitStep::Applied);
    let is_idle = |state: &ShardState| !state.is_indexing && state.cache.frozen().is_none();
    wait_until(core, parts, is_idle).await?;
    let mut rows = Vec::new();
    if let Some(child) = child {
        let origin = Origin { parent: core.shard, first_slot: slots.start, seq_floor: row.seq_floor };
        rows = inherited_feeds(core, parts, origin).await?;
        rows.push((RowKey::applied(child), first_checkpoint(&row, &slots).into()));
        record_child(core, parts, (child, &slots), &row).await?;
        parts.hook.split_reached(core.shard, SplitStep::ChildCreated);
    }
    // The state must not be ahead of the log.
    core.log.wait_synced(core.log.queued()).await?;
    let layer: Option<Arc<Layer>> = core.state.lock().cache.freeze();
    let (layer, division) = (layer.ok_or(StoreError::Closed)?, Some(Division { slots, rows }));
    parts.checkpoints.written(|done| WriteJob { core: core.clone(), layer, row: row.clone(), division, done }).await?;
    {
        let mut state = core.state.lock();
        (state.cache.bounds.pending, state.cache.tasks, state.is_indexing) = (None, Summary::default(), true);
    }
    parts.hook.split_reached(core.shard, SplitStep::Checkpointed);
    parts.ranges.divided(child);
    tracing::debug!(event = "split_child_created", shard = %core.shard, ?child, "the checkpoint of a split is written");
    index(core.clone(), parts.clone(), row, open)
}

/// The child has the parent's members, clock, seq floors and frozen apps.
fn first_checkpoint(parent: &AppliedRow, slots: &Range<u16>) -> AppliedRow {
    AppliedRow {
        term: 0,
        index: FIRST_INDEX,
        membership_term: 0,
        membership_index: FIRST_INDEX,
        membership_logged: true,
        end_slot: slots.end.into(),
        splits: Vec::new(),
        ..parent.clone()
    }
}

/// Records the child in the log, unless this is the repetition after a restart.
async fn record_child(
    core: &Arc<ShardCore>,
    parts: &Parts,
    (child, slots): (ShardId, &Range<u16>),
    parent: &AppliedRow,
) -> Result<(), StoreError> {
    if parts.ranges.add_child(child, slots)? {
        let committed = wire::log_id(parent.term, parent.index);
        core.log.send_and_wait(|done| Op::Child { child, slots: slots.clone(), committed, done }).await?;
    }
    Ok(())
}

async fn inherited_feeds(
    core: &Arc<ShardCore>,
    parts: &Parts,
    origin: Origin,
) -> Result<Vec<(RowKey, Row)>, StoreError> {
    let (shard, core, db) = (core.shard, core.clone(), parts.state_db.clone());
    let read = move || {
        let mut rows = Vec::new();
        for app in reader::feed_apps(&core, &db)? {
            let keys = feed::Keys::new(core.slots().start, &String::from_utf8_lossy(&app));
            for kind in [Kind::Feed, Kind::FeedConsumers, Kind::FeedNote] {
                let prefix = keys.0.key(kind, &[]).as_bytes().to_vec();
                let found = reader::scan(&core, &db, &prefix, prefix.clone(), usize::MAX)?;
                rows.extend(
                    found.into_iter().filter_map(|(key, row)| feed::split::inherit(origin, key.as_bytes(), row)),
                );
            }
        }
        Ok(rows)
    };
    let rows: Result<_, ReadError> = parts.disk.exec().run(read).await.map_err(|_| StoreError::Closed)?;
    rows.map_err(|error| match error {
        ReadError::Damaged(what) => parts.refused(shard, "splitting", DbError::Corrupt(what)),
        other => parts.fail(format!("splitting shard {shard}: {other}")),
    })
}

/// Rebuilds both indexes in the background for the checkpoint `row`. `is_indexing` must be set: it holds back checkpoints
/// and the readers of the indexes, but not `apply`.
///
/// The next split cancels the rebuild, since it discards the indexes and its child waits for a majority. The leader proposes
/// it after its own rebuild, which can end long before a follower's.
pub(crate) fn index(
    core: Arc<ShardCore>,
    parts: Parts,
    row: AppliedRow,
    open: OwnedRwLockReadGuard<()>,
) -> Result<(), StoreError> {
    let (exec, failing) = (parts.disk.exec(), parts.clone());
    let slots = core.slots().start..row.end_slot as u16;
    let rebuild = move |core: &ShardCore, db: &Db| {
        let is_cancelled = || core.state.lock().cache.bounds.pending.is_some();
        conversation_index::open(db, core.shard, &slots, &row, &is_cancelled)?;
        task_index::open(db, core.shard, &slots, &row, &is_cancelled)
    };
    let work = async move {
        let _open = open;
        let rebuilt = rebuild(&core, &parts.state_db);
        let rebuilt = rebuilt.map_err(|error| parts.refused(core.shard, "rebuilding the indexes", error));
        let mut state = core.state.lock();
        match rebuilt {
            Ok(tasks) => {
                state.cache.indexed(tasks);
                state.is_indexing = false;
                core.asked_ms.store(0, Relaxed);
            }
            Err(error) => drop(state.stopped.get_or_insert(error.to_string())),
        }
        drop(state);
        parts.hook.split_reached(core.shard, SplitStep::Indexed);
        core.thawed.notify_waiters();
        parts.ranges.notify();
    };
    exec.spawn("index", work).map(drop).map_err(|error| failing.fail(format!("starting a thread: {error}")))
}

async fn wait_until(core: &ShardCore, parts: &Parts, is_met: impl Fn(&ShardState) -> bool) -> Result<(), StoreError> {
    loop {
        // Registered before looking, so that no wake-up falls between.
        let thawed = core.thawed.notified();
        parts.check()?;
        {
            let state = core.state.lock();
            if state.stopped.is_some() {
                return Err(StoreError::Closed);
            }
            if is_met(&state) {
                return Ok(());
            }
        }
        thawed.await;
    }
}

impl ShardReader {
    /// The shard's splits whose children exist on this broker's disk or have existed, the oldest first.
    pub fn splits(&self) -> Vec<Split> {
        let state = self.core.state.lock();
        let done = state.progress.splits.len().saturating_sub(state.cache.bounds.pending.is_some().into());
        state.progress.splits[..done].to_vec()
    }

    /// Whether a split is being written, or its indexes are being rebuilt.
    pub fn is_splitting(&self) -> bool {
        self.core.state.lock().is_splitting()
    }

    /// Waits until the indexes are complete.
    pub(crate) async fn indexed(&self) -> Result<(), ReadError> {
        if !self.is_splitting() {
            return Ok(());
        }
        wait_until(&self.core, &self.parts, |state| !state.is_splitting()).await.map_err(|_| ReadError::Stopped)
    }
}
