//! Removes a replica's rows and log, but keeps its vote. If the replica returns, it must not vote until its log has
//! again what it once acknowledged, because those acknowledgements counted towards commits.
//!
//! The steps can be repeated in this order: the log with a note of its end, the rows, and last the record of the shard.

use std::ops::Range;

use stentor_engine::key::RowKey;
use stentor_proto::{ids::ShardId, internal};

use crate::{
    bounds,
    db::{Db, DbError},
    indexes::{changes, conversation_index, task_index},
    log::{
        logkey::{self, LogKind},
        wal::Op,
        wire,
    },
    shard::{self, applied_row},
    snapshot::install,
    store::{Store, StoreError},
    types::RaftLogId,
};

/// How far a replica's log was when it was given up last.
pub(crate) fn noted(db: &Db, shard: ShardId) -> Result<Option<RaftLogId>, DbError> {
    let key = logkey::small(shard, LogKind::GivenUp);
    let Some(value) = db.get(key)? else { return Ok(None) };
    let id: internal::RaftLogId = logkey::unseal_message(&key, &value).map_err(DbError::Corrupt)?;
    Ok(Some(wire::log_id_from_proto(&id)))
}

/// Removes a shard's rows from the state instance. The applied row goes first: rows without one are none.
pub(crate) fn wipe(db: &Db, shard: ShardId, slots: &Range<u16>) -> Result<(), DbError> {
    let mut unsaid = db.batch();
    unsaid.delete(RowKey::applied(shard).as_bytes());
    db.write(unsaid)?;
    let sequence = db.sequence();
    db.flush_now()?;
    let mut rows = db.batch();
    let (from, end) = shard::key_range(slots);
    db.drop_tables(&from, &end, sequence)?;
    rows.delete_range(from, end);
    task_index::remove(shard, &mut rows);
    changes::remove(shard, &mut rows);
    conversation_index::remove(shard, &mut rows);
    db.write(rows)
}

/// Removes what an interrupted [`Store::give_up`] has left.
pub(crate) fn finish_wiping(db: &Db, shard: ShardId, slots: &Range<u16>) -> Result<(), DbError> {
    match applied_row(db, shard)? {
        Some(_) => Ok(()),
        None => wipe(db, shard, slots).and_then(|()| db.flush_now()),
    }
}

impl Store {
    /// Removes a replica from this directory, but for its vote. Its Raft must have stopped, and the others must need it no
    /// more.
    ///
    /// # Errors
    /// [`StoreError::UnknownShard`], and nothing changed; after any other the broker must stop, and the next start finds
    /// the replica as it was, or with an older state and an empty log.
    pub async fn give_up(&self, shard: ShardId) -> Result<(), StoreError> {
        let _one = self.opening.lock().await;
        let core = self.core(shard).ok_or(StoreError::UnknownShard(shard))?;
        let _staging = core.staging.clone().lock_owned().await;
        let closed = core.gate.clone().write_owned().await;
        install::quiesce(&core, &self.parts).await?;
        let slots = bounds::settle(&core, &self.parts).await?;
        core.log.give_up();
        core.state.lock().stopped.get_or_insert_with(|| "the replica is removed".into());
        core.thawed.notify_waiters();
        // A note of what is committed must not be written behind the end of the log.
        core.log.send_and_wait(|done| Op::Barrier { done }).await?;
        let had = core.log.last().max(*core.applied.borrow());
        let before = noted(&self.log_db, shard).map_err(|error| self.parts.refused(shard, "giving up", error))?;
        core.log.send_and_wait(|done| Op::GiveUp { had: had.max(before), done }).await?;
        let db = self.parts.state_db.clone();
        let parts = self.parts.clone();
        let wiped = self.parts.disk.exec().run(move || {
            let _closed = closed;
            wipe(&db, shard, &slots)?;
            parts.scrubs.removed(&db, shard, &slots)?;
            db.flush_now().map(|()| parts.space.note_removed(&db, shard, &slots))
        });
        let wiped = wiped.await.map_err(|_| StoreError::Closed)?;
        wiped.map_err(|error| self.parts.refused(shard, "giving up", error))?;
        core.log.send_and_wait(|done| Op::Forget { done }).await?;
        let mut state = core.state.lock();
        state.cache.clear();
        core.log_cut();
        core.log_durable();
        core.count_rows(&state);
        drop(state);
        self.remove(shard);
        Ok(())
    }
}
