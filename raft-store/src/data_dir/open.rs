//! Opens a data directory: lock, identity, both databases, the synced position, and unfinished snapshot installs. No
//! thread starts and nothing is served before all of them have passed.

use std::{
    io,
    sync::{Arc, atomic::AtomicUsize},
    time::Duration,
};

use parking_lot::Mutex;
use stentor_flow::limits;
use stentor_proto::ids::Incarnation;
use tokio::{
    sync::{mpsc, watch},
    time::Instant,
};

use crate::{
    apply::{self, ApplyStats},
    cache::loader::Loader,
    checkpoint::Checkpoints,
    data_dir::{
        identity::{self, Found},
        log_volume,
        quarantine::{self, Quarantine},
    },
    db::{Db, DbError, Instance},
    disk::{Disk, Lock, memory::MemoryDisk},
    log::{logkey, synced::SyncedFile, wal::Wal},
    scrub::Scrubs,
    snapshot::install::{self, staging::StagingArea},
    space::{self, Space},
    store::{ApplyHook, Identity, OpenError, Opened, Parts, Store, StoreConfig},
};

/// Opens a data directory, recovers and starts the threads. Blocks on the disk. To be called in a tokio
/// runtime that outlives the store.
///
/// # Errors
/// See [`OpenError`]; nothing in the directory was changed, but for an interrupted snapshot that was finished.
pub fn open(config: StoreConfig, on_applied: Arc<dyn ApplyHook>) -> Result<Arc<Store>, OpenError> {
    open_on(Disk::Real, config, on_applied)
}

/// The same on a twin in memory, for simulation. To be called in a tokio runtime, whose tasks the workers become: with
/// one thread, paused time and a seed it repeats bit for bit. `config.dir` only names the directory on the disk.
///
/// # Errors
/// See [`OpenError`].
pub fn open_in_memory(
    config: StoreConfig,
    disk: &MemoryDisk,
    on_applied: Arc<dyn ApplyHook>,
) -> Result<Arc<Store>, OpenError> {
    open_on(Disk::Memory(disk.life()), config, on_applied)
}

fn open_on(disk: Disk, config: StoreConfig, on_applied: Arc<dyn ApplyHook>) -> Result<Arc<Store>, OpenError> {
    let dir = config.dir.clone();
    let io_error = |source| OpenError::Io { dir: dir.clone(), source };
    let corrupt = |what: String| OpenError::Corrupt { dir: dir.clone(), what };
    disk.create_dir_all(&dir).map_err(io_error)?;
    let lock = disk.lock(&dir)?;
    if let Some(what) = quarantine::noted(&disk, &dir).map_err(io_error)? {
        return Err(corrupt(what));
    }
    let (identity, new) = match identity::read(&disk, &dir).map_err(io_error)? {
        Found::New => (None, true),
        Found::Known(identity) => (identity, false),
        Found::Newer(found) => return Err(OpenError::NewerFormat { dir, found, known: identity::FORMAT }),
        Found::Damaged(what) => return Err(corrupt(what.into())),
    };
    let unpaired = log_volume::check(&disk, &config, new)?;
    let log_dir = config.log_volume().unwrap_or(&dir);
    space::prepare_start(&disk, &dir);
    space::prepare_start(&disk, log_dir);
    // A known directory without its databases has lost them: opening must not make empty ones in their place.
    let log_db = Arc::new(disk.open_db(&config, Instance::Log, new)?);
    let disk_error = |error| match error {
        DbError::Corrupt(what) => corrupt(what),
        DbError::Io(what) => io_error(io::Error::other(what)),
    };
    let position = position(&log_db).map_err(disk_error)?;
    if let Some(log_dir) = unpaired {
        log_volume::pair(&disk, &dir, log_dir, position)?;
    }
    let state_db = Arc::new(disk.open_db(&config, Instance::State, new)?);
    let side = SyncedFile::open(&disk, &log_dir.join("synced")).map_err(io_error)?;
    let synced = side.read().map_err(io_error)?.map_err(corrupt)?;
    if position < synced {
        return Err(corrupt(format!("the log recovers to batch {position}, but batch {synced} was fsynced")));
    }
    if new {
        if position > 0 {
            return Err(corrupt("the log has entries, but the identity file is missing".into()));
        }
        identity::write(&disk, &dir, None).map_err(io_error)?;
    }
    let install_dir = dir.join("install");
    let incarnation = identity.as_ref().map_or(Incarnation(0), |identity: &Identity| identity.incarnation);
    install::resume(&state_db, &disk, &install_dir, incarnation).map_err(disk_error)?;
    let scrubs = Arc::new(Scrubs::load(&state_db).map_err(disk_error)?);
    start(disk, config, on_applied, lock, log_db, state_db, scrubs, side, position, identity).map_err(io_error)
}

/// The batch that the log recovered to; 0 for a new one.
fn position(db: &Db) -> Result<u64, DbError> {
    let Some(value) = db.get(logkey::POSITION)? else { return Ok(0) };
    let bytes = logkey::unseal(&logkey::POSITION, &value).map_err(DbError::Corrupt)?;
    let long = |_| DbError::Corrupt("the log's position has a wrong length".into());
    bytes.try_into().map(u64::from_be_bytes).map_err(long)
}

#[allow(clippy::too_many_arguments)]
fn start(
    disk: Disk,
    config: StoreConfig,
    hook: Arc<dyn ApplyHook>,
    lock: Lock,
    log_db: Arc<Db>,
    state_db: Arc<Db>,
    scrubs: Arc<Scrubs>,
    side: SyncedFile,
    position: u64,
    identity: Option<Identity>,
) -> io::Result<Arc<Store>> {
    let staging = Arc::new(StagingArea::open(&disk, &config.dir.join("install"), config.snapshot_table_bytes)?);
    let failed = watch::Sender::new(None);
    let epoch = Instant::now();
    let exec = disk.exec();
    let quarantine = Arc::new(Quarantine::new(&disk, &config.dir, &failed));
    let (wal, wal_worker) =
        Wal::start(exec, log_db.clone(), side, position, (failed.clone(), quarantine.clone()), hook.clone())?;
    // Many shards' checkpoints share a flush, and a few large files are merged for less than many small ones.
    let delay = config.checkpoint_interval.mul_f64(0.3).min(Duration::from_secs(3));
    let (checkpoints, [checkpoint_worker, flush_worker]) =
        Checkpoints::start(exec, &state_db, (&failed, &quarantine), &scrubs, delay)?;
    let (apply, apply_rx) = mpsc::channel(limits::APPLY_QUEUE_JOBS);
    let (loader, load_worker) = Loader::start(exec, state_db.clone(), apply.downgrade())?;
    let apply_stats = Arc::new(ApplyStats::default());
    let (apply, apply_worker) =
        apply::start(exec, (apply, apply_rx), loader.clone(), hook.clone(), apply_stats.clone(), epoch)?;
    let space = Arc::new(Space::open(&disk, &config, (&log_db, &state_db), wal.stats.clone()));
    let parts = Parts {
        disk,
        state_db,
        apply,
        loader,
        checkpoints,
        scrubs,
        failed,
        quarantine,
        install_dir: config.dir.join("install"),
        staging,
        space,
        ranges: Arc::default(),
        hook,
        clean_budget: Arc::new(AtomicUsize::new(config.cache_bytes - config.dirty_bytes())),
        epoch,
        identity: Arc::new(Mutex::new(identity)),
    };
    let workers = vec![apply_worker, load_worker, checkpoint_worker, flush_worker, wal_worker];
    Ok(Arc::new(Store::new(Opened { config, parts, log_db, wal, apply_stats, workers, lock })))
}
