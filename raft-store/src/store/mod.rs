//! One broker's store: owns the data directory and the worker threads, and opens shards. It refuses a directory that
//! another process uses, another cluster owns or a newer version wrote.

mod config;
mod error;
mod shards;

use std::{
    collections::BTreeMap,
    io,
    ops::Range,
    path::PathBuf,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering::Relaxed},
    },
    time::Duration,
};

use futures_util::future::join_all;
use parking_lot::Mutex;
use stentor_engine::{effect::Applied, key::META_AREA};
use stentor_flow::limits;
use stentor_proto::ids::{BrokerId, Incarnation, ShardId};
use tokio::{
    sync::{oneshot, watch},
    time::Instant,
};

pub use self::{
    config::StoreConfig,
    error::{Failure, OpenError, REBUILD, StoreError},
};
use crate::{
    apply::{Applier, ApplyStats, Job},
    bounds::Ranges,
    cache::loader::Loader,
    checkpoint::{self, Checkpoints},
    data_dir::{identity, marker, quarantine::Quarantine},
    db::{Db, DbError},
    disk::{Disk, Lock},
    log::{
        ShardLog,
        wal::{Op, Wal},
    },
    machine::ShardMachine,
    reader::ShardReader,
    runtime::exec::Worker,
    scrub::{Scrubber, Scrubs},
    shard::{ShardCore, Undurable},
    snapshot::install::staging::StagingArea,
    space::Space,
    types::RaftLogId,
};

/// The meta shard's place among the slots.
pub const META_SLOTS: Range<u16> = META_AREA..META_AREA + 1;

/// Who a data directory is.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Identity {
    /// The cluster that it belongs to.
    pub cluster_id: String,
    /// The broker.
    pub broker: BrokerId,
    /// Its number, unchanged by restarts.
    pub incarnation: Incarnation,
}

/// Called on the store's threads: what it does, every shard waits for.
pub trait ApplyHook: Send + Sync {
    /// After each entry, before its answers are sent. One call at a time, on the apply thread or on the replica's task.
    ///
    /// `applied.effects` may be taken; `applied.outcomes` are sent to the proposer afterwards. Called for re-applied
    /// entries too: only the leader of the current term may carry effects out.
    fn applied(&self, shard: ShardId, log_id: RaftLogId, applied: &mut Applied);

    /// A batch of the log was written and fsynced, which took so long.
    fn synced(&self, _took: Duration) {}

    /// A split of the shard has reached a step here.
    fn split_reached(&self, _shard: ShardId, _step: crate::SplitStep) {}
}

/// How far a shard is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct ShardPosition {
    /// Applied in memory.
    pub applied: Option<RaftLogId>,
    /// The durable checkpoint: the log up to here is not needed for recovery.
    pub durable: Option<RaftLogId>,
    /// The log up to here lies more than what is kept for slower replicas below the durable checkpoint.
    pub purgeable: Option<RaftLogId>,
    /// The part of it that goes even if another replica needs it: it has erased data, or exceeds the limit.
    pub must_purge: Option<RaftLogId>,
    /// Like `purgeable`, with a sixteenth of the kept log: what remains once no replica has been behind for a while.
    pub purgeable_later: Option<RaftLogId>,
    /// Bytes of log applied since the last cut.
    pub undurable_log_bytes: u64,
    /// Its files may still have something that was erased.
    pub is_stale: bool,
}

/// Figures for metrics.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Stats {
    /// Operations that the WAL thread has fsynced.
    pub wal_operations: u64,
    /// Bytes of entries that wait to be written and fsynced.
    pub wal_queue_bytes: u64,
    /// Bytes of the entries that are fsynced.
    pub wal_bytes: u64,
    /// Entries applied.
    pub entries_applied: u64,
    /// Commands applied.
    pub commands_applied: u64,
    /// Times that an entry waited for rows from disk.
    pub loads: u64,
    /// Checkpoints written.
    pub checkpoints: u64,
    /// Flushes of the state instance.
    pub flushes: u64,
    /// Bytes of rows in memory that are not on disk.
    pub dirty_bytes: u64,
    /// Bytes of clean rows in memory.
    pub clean_bytes: u64,
    /// Bytes of log applied and not covered by a durable checkpoint.
    pub undurable_log_bytes: u64,
}

/// A shard's three faces: the first two go to openraft, the third is for reads.
pub struct Shard {
    /// `RaftLogStorage`.
    pub log: ShardLog,
    /// `RaftStateMachine`.
    pub machine: ShardMachine,
    /// Reads of what was applied.
    pub reader: ShardReader,
    /// It was given up once when its log was so far: before it has that again it must neither vote nor stand for election.
    pub owed: Option<RaftLogId>,
}

/// Handles that every shard's parts need; cheap to clone.
#[derive(Clone)]
pub(crate) struct Parts {
    pub(crate) disk: Disk,
    pub(crate) state_db: Arc<Db>,
    pub(crate) apply: Applier,
    pub(crate) loader: Loader,
    pub(crate) checkpoints: Checkpoints,
    pub(crate) scrubs: Arc<Scrubs>,
    pub(crate) failed: watch::Sender<Option<Failure>>,
    pub(crate) quarantine: Arc<Quarantine>,
    pub(crate) install_dir: PathBuf,
    pub(crate) staging: Arc<StagingArea>,
    pub(crate) space: Arc<Space>,
    pub(crate) ranges: Arc<Ranges>,
    pub(crate) hook: Arc<dyn ApplyHook>,
    /// Bytes of clean rows that one shard may keep.
    pub(crate) clean_budget: Arc<AtomicUsize>,
    pub(crate) epoch: Instant,
    pub(crate) identity: Arc<Mutex<Option<Identity>>>,
}

impl Parts {
    /// The store's clock, from 1.
    pub(crate) fn now_ms(&self) -> u64 {
        self.epoch.elapsed().as_millis() as u64 + 1
    }

    /// Publishes that the disk refused: from here on nothing is tried any more.
    pub(crate) fn fail(&self, what: String) -> StoreError {
        StoreError::Failed(self.quarantine.refuse(what))
    }

    /// A read of an instance was answered so: damage is noted, a refusal is published; either way the broker stops.
    pub(crate) fn refused(&self, shard: ShardId, doing: &str, error: DbError) -> StoreError {
        match error {
            DbError::Corrupt(what) => {
                self.quarantine.condemn(&format!("shard {shard}: {what}"));
                StoreError::Damaged { shard, what }
            }
            DbError::Io(what) => self.fail(format!("{doing}, shard {shard}: {what}")),
        }
    }

    /// Refuses when the disk has refused before.
    pub(crate) fn check(&self) -> Result<(), StoreError> {
        self.failed.borrow().clone().map_or(Ok(()), |failure| Err(StoreError::Failed(failure)))
    }

    /// The directory's number; 0 while it has none.
    pub(crate) fn incarnation(&self) -> Incarnation {
        self.identity.lock().as_ref().map_or(Incarnation(0), |identity| identity.incarnation)
    }
}

/// What `open` has prepared.
pub(crate) struct Opened {
    pub(crate) config: StoreConfig,
    pub(crate) parts: Parts,
    pub(crate) log_db: Arc<Db>,
    pub(crate) wal: Wal,
    pub(crate) apply_stats: Arc<ApplyStats>,
    pub(crate) workers: Vec<Worker>,
    pub(crate) lock: Lock,
}

/// The store of one broker.
pub struct Store {
    pub(crate) config: StoreConfig,
    pub(crate) parts: Parts,
    pub(crate) log_db: Arc<Db>,
    wal: Wal,
    apply_stats: Arc<ApplyStats>,
    workers: Mutex<Vec<Worker>>,
    shards: Mutex<BTreeMap<ShardId, Arc<ShardCore>>>,
    undurable: Arc<Undurable>,
    pub(crate) scrubber: Scrubber,
    /// One shard is opened at a time: thousands that began at once would take each other the time to elect a leader.
    pub(crate) opening: tokio::sync::Mutex<()>,
    /// Held for as long as the directory is in use.
    _lock: Lock,
}

impl Store {
    pub(crate) fn new(opened: Opened) -> Self {
        let Opened { config, parts, log_db, wal, apply_stats, workers, lock } = opened;
        Self {
            undurable: parts.space.undurable.clone(),
            config,
            parts,
            log_db,
            wal,
            apply_stats,
            workers: Mutex::new(workers),
            shards: Mutex::default(),
            scrubber: Scrubber::default(),
            opening: tokio::sync::Mutex::default(),
            _lock: lock,
        }
    }

    pub(crate) fn dir(&self) -> &std::path::Path {
        &self.config.dir
    }

    /// Who this directory is; `None` while it is new.
    pub fn identity(&self) -> Option<Identity> {
        self.parts.identity.lock().clone()
    }

    /// Writes who this directory is, once and durably; the same again changes nothing. Blocks on the disk.
    ///
    /// # Errors
    /// [`StoreError::OtherIdentity`] when it is somebody else already; [`StoreError::Failed`] when the disk refuses.
    pub fn set_identity(&self, identity: &Identity) -> Result<(), StoreError> {
        let mut now = self.parts.identity.lock();
        match &*now {
            Some(found) if found == identity => return Ok(()),
            Some(found) => return Err(StoreError::OtherIdentity(found.clone())),
            None => self.parts.check()?,
        }
        identity::write(&self.parts.disk, &self.config.dir, Some(identity))
            .map_err(|error| self.parts.fail(format!("writing the identity: {error}")))?;
        *now = Some(identity.clone());
        Ok(())
    }

    /// Whether an operator holds the cluster's apply level back.
    ///
    /// # Errors
    /// The disk refuses to tell.
    pub fn upgrade_held(&self) -> io::Result<bool> {
        marker::is_set(&self.parts.disk, &self.config.dir, marker::UPGRADE_HELD)
    }

    /// Notes on disk that he does, or no longer.
    ///
    /// # Errors
    /// The disk refuses; what it says then is not known.
    pub fn hold_upgrade(&self, held: bool) -> io::Result<()> {
        marker::set(&self.parts.disk, &self.config.dir, marker::UPGRADE_HELD, held)
    }

    /// Starts to write tables with zstd. It waits for this call, since an operator may still return to a release that cannot
    /// read them. After `false` the caller retries: a full disk can prevent the change.
    pub async fn enable_zstd(&self) -> bool {
        let db = self.parts.state_db.clone();
        matches!(self.parts.disk.exec().run(move || db.enable_zstd()).await, Ok(Ok(())))
    }

    /// Whether an operator has cordoned this broker. Blocks on the disk.
    pub fn is_cordoned(&self) -> io::Result<bool> {
        marker::is_set(&self.parts.disk, &self.config.dir, marker::CORDONED)
    }

    /// Stores that setting. Blocks on the disk.
    pub fn set_cordoned(&self, on: bool) -> io::Result<()> {
        marker::set(&self.parts.disk, &self.config.dir, marker::CORDONED, on)
    }

    /// How long the oldest disk operation has run. It has one caller, which passes the time since its last call.
    pub fn disk_stall_ms(&self, elapsed_ms: u64) -> u64 {
        let instances = [&self.log_db, &self.parts.state_db].map(|db| db.stall_ms(elapsed_ms));
        instances.into_iter().fold(self.wal.stats.writing.advance(elapsed_ms), u64::max)
    }

    pub(crate) fn core(&self, shard: ShardId) -> Option<Arc<ShardCore>> {
        self.shards.lock().get(&shard).cloned()
    }

    /// The shard is open here no more.
    pub(crate) fn remove(&self, shard: ShardId) {
        // In this order: a replica that is recorded and not open would be opened again.
        self.parts.ranges.forget(shard);
        self.shards.lock().remove(&shard);
    }

    /// Becomes `Some` when a write or an fsync fails: the broker must stop.
    pub fn failed(&self) -> watch::Receiver<Option<Failure>> {
        self.parts.failed.subscribe()
    }

    /// Whether a worker thread has ended although the store is open and has not failed: the broker must stop.
    pub fn has_lost_a_thread(&self) -> bool {
        let has_ended = |worker: &Worker| matches!(worker, Worker::Thread(thread) if thread.is_finished());
        self.workers.lock().iter().any(has_ended) && self.parts.check().is_ok()
    }

    pub(crate) fn cores(&self) -> Vec<Arc<ShardCore>> {
        self.shards.lock().values().cloned().collect()
    }

    /// Figures for metrics.
    pub fn stats(&self) -> Stats {
        let cores = self.cores();
        Stats {
            wal_operations: self.wal.stats.operations.load(Relaxed),
            wal_bytes: self.wal.stats.bytes.load(Relaxed),
            wal_queue_bytes: self.wal.queue_bytes() as u64,
            entries_applied: self.apply_stats.entries.load(Relaxed),
            commands_applied: self.apply_stats.commands.load(Relaxed),
            loads: self.apply_stats.loads.load(Relaxed),
            checkpoints: self.parts.checkpoints.stats.checkpoints.load(Relaxed),
            flushes: self.parts.checkpoints.stats.flushes.load(Relaxed),
            dirty_bytes: self.undurable.rows.load(Relaxed) as u64,
            clean_bytes: cores.iter().map(|core| core.state.lock().cache.clean_bytes() as u64).sum(),
            undurable_log_bytes: self.undurable.log.load(Relaxed),
        }
    }

    /// How far an open shard is, for the decision what to purge.
    pub fn position(&self, shard: ShardId) -> Option<ShardPosition> {
        let (core, open) = {
            let shards = self.shards.lock();
            (shards.get(&shard).cloned()?, shards.len() as u64)
        };
        let share = (limits::KEPT_LOG_BYTES / open.max(1)).max(limits::KEPT_LOG_SHARE_BYTES);
        let keep = self.config.keep_log_bytes.min(share);
        let durable = *core.durable.borrow();
        let applied = *core.applied.borrow();
        let erased = self.parts.scrubs.purgeable(shard);
        let purgeable = |keep| core.log.purgeable(keep).max(erased).min(durable);
        Some(ShardPosition {
            applied,
            durable,
            purgeable: purgeable(keep),
            purgeable_later: purgeable(keep.div_ceil(16)),
            must_purge: purgeable(self.config.catch_up_log_bytes()),
            is_stale: self.parts.scrubs.is_pending(shard),
            undurable_log_bytes: core.undurable_log(),
        })
    }

    /// Whether the log is small enough, and the disk free enough, to keep more of it for replicas that are behind.
    pub fn may_keep_log(&self) -> bool {
        self.is_log_within(self.config.catch_up_log_bytes())
    }

    /// The same for the receiver of a snapshot, which would otherwise need one snapshot after another. The log may then
    /// exceed its limit, up to half of the space that it can use.
    pub fn may_keep_log_for_snapshot(&self) -> bool {
        let spare = self.disk_space().map_or(0, |disk| disk.log_spare.max(0).unsigned_abs());
        self.is_log_within(spare.max(self.config.catch_up_log_bytes()))
    }

    fn is_log_within(&self, limit: u64) -> bool {
        !self.is_low_on_space() && self.log_db.table_bytes().is_ok_and(|bytes| bytes <= limit)
    }

    /// True while new work should be refused (`OVERLOADED`): undurable log or dirty rows fill their bounds.
    pub fn overloaded(&self) -> bool {
        self.has_backlog(1)
    }

    /// Whether the log or the rows that wait for a checkpoint have reached `multiple` times their bound.
    pub fn has_backlog(&self, multiple: u64) -> bool {
        let (log, rows) = (self.undurable.log.load(Relaxed), self.undurable.rows.load(Relaxed));
        log / multiple >= self.config.undurable_log_bytes || rows as u64 / multiple >= self.config.cache_bytes as u64
    }

    /// Waits for the next shard that should be checkpointed: call `raft.trigger().snapshot()` for it, then ask again.
    /// One caller at a time. Cancel-safe.
    pub async fn checkpoint_due(&self) -> ShardId {
        // Dueness is a matter of seconds and megabytes.
        let pause = (self.config.checkpoint_interval / 40).clamp(Duration::from_millis(5), Duration::from_millis(250));
        loop {
            if checkpoint::is_crowded(&self.config, &self.undurable) {
                self.parts.checkpoints.hurry();
            }
            let now = self.parts.now_ms();
            let due = checkpoint::due(&self.config, self.shards.lock().values(), &self.undurable, now);
            if let Some(core) = due {
                return core.shard;
            }
            // Nobody is about to share the flush. Thousands of idle shards are only looked at when there is one.
            if self.parts.checkpoints.unflushed() >= checkpoint::worth(&self.config)
                && self.shards.lock().values().all(|core| checkpoint::is_quiet(&self.config, core, now))
            {
                self.parts.checkpoints.hurry();
            }
            tokio::time::sleep(pause).await;
        }
    }

    /// Whether nothing that was handed out (logs, machines, readers) is held any more: after [`Self::close`], dropping
    /// the store then frees the directory at once.
    pub fn is_released(&self) -> bool {
        let one_owner = |core: &Arc<ShardCore>| Arc::strong_count(core) == 1 && Arc::strong_count(&core.log) == 1;
        self.shards.lock().values().all(one_owner) && Arc::strong_count(&self.parts.state_db) == 1
    }

    /// Stops the threads after what was queued is on disk. Handles given out answer errors afterwards.
    pub async fn close(&self) {
        // Carries the committed notes to the disk; a store that has failed has nothing left to write.
        let cores = self.cores();
        join_all(cores.iter().map(|core| core.log.send_and_wait(|done| Op::Barrier { done }))).await;
        drop(cores);
        let (done, wait) = oneshot::channel();
        if self.parts.apply.send(Job::Close(done)).await.is_ok() {
            // An error means that the thread is gone already.
            let _ = wait.await;
        }
        self.parts.loader.close();
        self.parts.checkpoints.close();
        self.wal.close().await;
        let workers = std::mem::take(&mut *self.workers.lock());
        // A checkpoint under way may take a while.
        self.parts.disk.exec().join(workers).await;
        let quarantine = self.parts.quarantine.clone();
        // Only a runtime that is going away does not run it.
        let _ = self.parts.disk.exec().run(move || quarantine.settle()).await;
    }
}
