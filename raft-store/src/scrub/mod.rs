//! Removes erased data from the files, in batches: purges the log past it, then compacts the tables that hold old versions.
//! `stentor_control::scrub` decides when a batch starts and how fast it runs.

mod backlog;
mod pass;

use std::{
    collections::BTreeSet,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    time::Duration,
};

use parking_lot::Mutex;
use stentor_control::scrub::Policy;
use stentor_proto::{ids::ShardId, internal};
use tokio::time::Instant;

pub(crate) use self::backlog::Scrubs;
use self::pass::{Pass, Step};
use crate::{
    db::{Db, DbError},
    log::{
        logkey::{self, LogKind},
        wire,
    },
    store::{Store, StoreError},
    types::RaftLogId,
};

/// The longest time that [`Store::scrub`] asks its caller to wait.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// The state of the removal.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ScrubStats {
    /// How long the oldest erased data has waited since its checkpoint. `None`: the files have none.
    pub backlog_age_ms: Option<u64>,
    /// Bytes of the tables that the compactions produced.
    pub written_bytes: u64,
    /// Compactions that failed.
    pub failures: u64,
    /// The size of the state's tables, which one batch can rewrite.
    pub table_bytes: u64,
}

/// The batch that is being compacted, and counters.
#[derive(Default)]
pub(crate) struct Scrubber {
    running: Mutex<Option<Running>>,
    written_bytes: AtomicU64,
    failures: AtomicU64,
    table_bytes: AtomicU64,
}

struct Running {
    pass: Pass,
    last_step: Step,
    took: Duration,
    ended: Instant,
}

impl Store {
    /// Takes the next step in the removal of erased data, and returns the time until the next call. The caller also purges
    /// each log up to [`crate::ShardPosition::purgeable`]. `now_ms` is the wall clock. One call at a time.
    ///
    /// # Errors
    /// [`StoreError::Compaction`]: the next call retries it. After any other, the broker must stop.
    pub async fn scrub(&self, policy: Policy, now_ms: u64) -> Result<Duration, StoreError> {
        let scrubs = &self.parts.scrubs;
        scrubs.set_clock(now_ms);
        let bytes = self.parts.state_db.table_bytes().map_err(|error| self.scrub_failed(error))?;
        if self.scrubber.table_bytes.swap(bytes, Relaxed) != bytes {
            self.parts.state_db.resize_block_cache(bytes, self.config.cache_bytes);
        }
        scrubs.set_covers_replaced(policy.covers_replaced(bytes));
        let Some((age_ms, is_forced)) = scrubs.oldest() else { return Ok(POLL_INTERVAL) };
        let policy = policy.for_store(bytes);
        let running = self.scrubber.running.lock().take();
        let Some(running) = running else { return self.begin_pass(&policy).await };
        let Step { written, remaining, .. } = running.last_step;
        let pause_ms = policy.pause_ms(age_ms, (written, running.took.as_millis() as u64), remaining);
        let pause = Duration::from_millis(pause_ms).saturating_sub(running.ended.elapsed());
        let is_due = pause.is_zero() || is_forced;
        if is_due && self.has_space_to_compact().await? {
            return self.step(running.pass).await;
        }
        *self.scrubber.running.lock() = Some(running);
        Ok(if is_due { POLL_INTERVAL } else { pause.min(POLL_INTERVAL) })
    }

    /// Has erased data that is at least so old removed at once, without the I/O budget.
    pub fn force_scrub(&self, min_age_ms: u64) {
        self.parts.scrubs.force(min_age_ms);
    }

    /// Figures for metrics and operators.
    pub fn scrub_stats(&self) -> ScrubStats {
        ScrubStats {
            backlog_age_ms: self.parts.scrubs.oldest().map(|(age_ms, _)| age_ms),
            written_bytes: self.scrubber.written_bytes.load(Relaxed),
            failures: self.scrubber.failures.load(Relaxed),
            table_bytes: self.scrubber.table_bytes.load(Relaxed),
        }
    }

    /// A compaction that fills the disk would stop the broker, and another program may have filled it since the last
    /// measurement.
    async fn has_space_to_compact(&self) -> Result<bool, StoreError> {
        self.check_space().await?;
        Ok(self.disk_space().is_none_or(|disk| disk.may_compact))
    }

    async fn begin_pass(&self, policy: &Policy) -> Result<Duration, StoreError> {
        let scrubs = self.parts.scrubs.clone();
        scrubs.start_if_due(policy);
        if !scrubs.purging().is_empty() {
            // A pass begins with flushes, for which the measurement releases the reserve.
            self.check_space().await?;
        }
        let begin = move |log_db: &Db, state_db: &Db| {
            let mut purged = BTreeSet::new();
            for (shard, log) in scrubs.purging() {
                purged.extend(is_purged(log_db, shard, log)?.then_some(shard));
            }
            let batch = scrubs.take(&purged);
            if batch.is_empty() { Ok(None) } else { Pass::begin(log_db, state_db, &batch) }
        };
        let begun = self.on_databases(begin).await?.map_err(|error| self.scrub_failed(error))?;
        let Some(pass) = begun else { return Ok(POLL_INTERVAL) };
        let running = Running { pass, last_step: Step::default(), took: Duration::ZERO, ended: Instant::now() };
        *self.scrubber.running.lock() = Some(running);
        Ok(Duration::ZERO)
    }

    async fn step(&self, mut pass: Pass) -> Result<Duration, StoreError> {
        let began = Instant::now();
        let (result, pass) = self.on_databases(move |log_db, state_db| (pass.step(log_db, state_db), pass)).await?;
        let last_step = result.clone().unwrap_or_default();
        self.scrubber.written_bytes.fetch_add(last_step.written, Relaxed);
        if last_step.is_last {
            let scrubs = self.parts.scrubs.clone();
            // Without the flush, a restart would repeat the batch.
            let done = self.on_databases(move |_, db| scrubs.done(db).and_then(|()| db.flush_now())).await?;
            return done.map(|()| Duration::ZERO).map_err(|error| self.scrub_failed(error));
        }
        *self.scrubber.running.lock() = Some(Running { pass, last_step, took: began.elapsed(), ended: Instant::now() });
        match result {
            Ok(step) => Ok(if step.is_blocked { POLL_INTERVAL } else { Duration::ZERO }),
            Err(DbError::Io(what)) => {
                self.scrubber.failures.fetch_add(1, Relaxed);
                Err(StoreError::Compaction(what))
            }
            Err(damage) => Err(self.scrub_failed(damage)),
        }
    }

    async fn on_databases<R: Send + 'static>(
        &self,
        work: impl FnOnce(&Db, &Db) -> R + Send + 'static,
    ) -> Result<R, StoreError> {
        self.parts.check()?;
        let (log_db, state_db) = (Arc::clone(&self.log_db), Arc::clone(&self.parts.state_db));
        self.parts.disk.exec().run(move || work(&log_db, &state_db)).await.map_err(|_| StoreError::Closed)
    }

    fn scrub_failed(&self, error: DbError) -> StoreError {
        self.parts.refused(ShardId(0), "removing erased data", error)
    }
}

/// Whether the log on disk is purged up to this entry, or gone with its replica. The shard need not be open.
fn is_purged(log_db: &Db, shard: ShardId, upto: Option<RaftLogId>) -> Result<bool, DbError> {
    if upto.is_none() || log_db.get(logkey::small(shard, LogKind::Slots))?.is_none() {
        return Ok(true);
    }
    let purged = crate::log::small::<internal::RaftLogId>(log_db, shard, LogKind::Purged)?;
    Ok(purged.map(|id| wire::log_id_from_proto(&id)) >= upto)
}

#[cfg(test)]
mod tests;
