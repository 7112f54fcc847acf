//! The broker's apply thread: passes the commands of all shards to the engine and returns the outcomes. It never reads
//! the disk: a shard whose rows are not in memory waits for the loader. While it is idle, small jobs run on their caller's
//! thread instead.

use std::{
    collections::{BTreeMap, VecDeque},
    io,
    panic::{AssertUnwindSafe, catch_unwind},
    sync::{
        Arc, Weak,
        atomic::{
            AtomicU64,
            Ordering::{Relaxed, Release},
        },
    },
};

use bytes::{Bytes, BytesMut};
use openraft::{EntryPayload, storage::ApplyResponder};
use parking_lot::Mutex;
use stentor_engine::{
    apply::{self, ApplyError, Context},
    dedup::client_id,
    effect::Applied,
    key::RowKey,
    rows::Row,
};
use stentor_flow::limits;
use stentor_proto::{bundle::Bundle, ids::ShardId};
use tokio::{
    sync::{mpsc, oneshot},
    time::Instant,
};

use crate::{
    cache::{
        Map,
        loader::{LoadRequest, Loader},
    },
    runtime::exec::{Exec, Worker},
    shard::{ShardCore, ShardState},
    store::{ApplyHook, StoreError},
    types::{Answers, RaftLogEntry, RaftLogId, StoredMembership, TypeConfig},
};

/// An entry and who waits for its answers.
pub(crate) type Item = (RaftLogEntry, Option<ApplyResponder<TypeConfig>>);

/// Committed entries of one shard, in order.
pub(crate) struct ApplyJob {
    pub(crate) core: Arc<ShardCore>,
    pub(crate) entries: VecDeque<Item>,
    pub(crate) committed: Instant,
    /// After the entry of a split, it gets the entries that are left: the split must be written before them.
    pub(crate) done: oneshot::Sender<io::Result<Option<VecDeque<Item>>>>,
}

/// What the apply thread is asked to do.
pub(crate) enum Job {
    Apply(ApplyJob),
    /// The loader is through for a parked shard.
    Loaded(ShardId),
    Close(oneshot::Sender<()>),
}

/// Figures of the thread.
#[derive(Default)]
pub(crate) struct ApplyStats {
    pub(crate) entries: AtomicU64,
    pub(crate) commands: AtomicU64,
    pub(crate) loads: AtomicU64,
}

/// Half of an entry: what its commands have given so far.
struct EntryRun {
    log_id: RaftLogId,
    bundle: Bytes,
    context: Context,
    commands: Vec<Bytes>,
    next: usize,
    out: Applied,
    asked: Asked,
}

/// Who waits for an entry's answers, and since when it has been committed.
type Asked = (Option<ApplyResponder<TypeConfig>>, Instant);

struct Parked {
    job: ApplyJob,
    run: Box<EntryRun>,
}

enum Step {
    Done,
    /// The entry is done, and has split the shard.
    Split,
    /// The entry waits for this row.
    Park(Box<EntryRun>, RowKey),
    Stop(String),
}

/// Starts the thread.
pub(crate) fn start(
    exec: Exec,
    (queue, rx): (mpsc::Sender<Job>, mpsc::Receiver<Job>),
    loader: Loader,
    hook: Arc<dyn ApplyHook>,
    stats: Arc<ApplyStats>,
    epoch: Instant,
) -> io::Result<(Applier, Worker)> {
    let thread = ApplyThread { loader, hook, stats, epoch, parked: Map::default(), records: BytesMut::new() };
    let thread = Arc::new(Mutex::new(thread));
    let applier = Applier { queue, thread: Arc::downgrade(&thread) };
    Ok((applier, exec.spawn("apply", serve(rx, thread))?))
}

/// The way to the apply thread; cheap to clone.
#[derive(Clone)]
pub(crate) struct Applier {
    queue: mpsc::Sender<Job>,
    thread: Weak<Mutex<ApplyThread>>,
}

impl Applier {
    /// Queues a job, or runs it at once. A shard has one job at a time, so its entries stay in order either way.
    pub(crate) async fn send(&self, job: Job) -> Result<(), StoreError> {
        match self.run_inline(job) {
            Some(job) => self.queue.send(job).await.map_err(|_| StoreError::Closed),
            None => Ok(()),
        }
    }

    /// Runs a small job if the thread is idle: waking it, and being woken by it, costs more than such a job. Returns what is to be queued.
    fn run_inline(&self, job: Job) -> Option<Job> {
        let Job::Apply(job) = job else { return Some(job) };
        let bytes = |(entry, _): &Item| match &entry.payload {
            EntryPayload::Normal(bundle) => bundle.bundle.len(),
            _ => 0,
        };
        let is_small = job.entries.iter().map(bytes).sum::<usize>() <= limits::APPLY_INLINE_BYTES;
        let is_idle = self.queue.capacity() == self.queue.max_capacity() && !self.queue.is_closed();
        let thread = self.thread.upgrade().filter(|_| is_small && is_idle);
        let Some(mut thread) = thread.as_ref().and_then(|thread| thread.try_lock()) else {
            return Some(Job::Apply(job));
        };
        // A panic ends the thread, as it would there, and that stops the broker.
        let panic = catch_unwind(AssertUnwindSafe(|| thread.entries(job, None))).err();
        panic.map(|_| Job::Close(oneshot::channel().0))
    }
}

async fn serve(mut rx: mpsc::Receiver<Job>, thread: Arc<Mutex<ApplyThread>>) {
    while let Some(job) = rx.recv().await {
        let mut thread = thread.lock();
        match job {
            Job::Apply(job) => thread.entries(job, None),
            Job::Loaded(shard) => thread.resume(shard),
            Job::Close(done) => {
                rx.close();
                // Whoever asked may have given up waiting.
                let _ = done.send(());
            }
        }
    }
}

struct ApplyThread {
    loader: Loader,
    hook: Arc<dyn ApplyHook>,
    stats: Arc<ApplyStats>,
    epoch: Instant,
    parked: Map<ShardId, Parked>,
    /// The arena that the engine writes records into.
    records: BytesMut,
}

impl ApplyThread {
    fn resume(&mut self, shard: ShardId) {
        let Some(parked) = self.parked.remove(&shard) else { return };
        self.entries(parked.job, Some(*parked.run));
    }

    fn entries(&mut self, mut job: ApplyJob, mut half: Option<EntryRun>) {
        let (core, mut left) = (job.core.clone(), None);
        loop {
            let step = match half.take() {
                Some(run) => self.commands(&core, run),
                None => match job.entries.pop_front() {
                    Some((entry, responder)) => self.entry(&core, entry, (responder, job.committed)),
                    None => break,
                },
            };
            match step {
                Step::Done => {}
                Step::Split => left = Some(std::mem::take(&mut job.entries)),
                Step::Park(run, key) => {
                    self.stats.loads.fetch_add(1, Relaxed);
                    core.prefetch.missed();
                    core.state.lock().cache.wait(true);
                    let request =
                        LoadRequest { core: core.clone(), keys: wanted(&core, key, &run, &job), resume: true };
                    self.parked.insert(core.shard, Parked { job, run });
                    self.loader.load(request);
                    return;
                }
                Step::Stop(what) => {
                    tracing::error!(event = "replica_stopped", shard = %core.shard, what, "a replica must stop");
                    core.state.lock().stopped.get_or_insert(what.clone());
                    // Whoever asked may be gone already.
                    let _ = job.done.send(Err(io::Error::new(io::ErrorKind::InvalidData, what)));
                    return;
                }
            }
        }
        {
            let mut state = core.state.lock();
            state.cache.wait(false);
            state.cache.trim();
            core.count_rows(&state);
        }
        // Whoever asked may be gone already.
        let _ = job.done.send(Ok(left));
    }

    fn entry(&mut self, core: &Arc<ShardCore>, entry: RaftLogEntry, asked: Asked) -> Step {
        let log_id = entry.log_id;
        let mut state = core.state.lock();
        if let Some(what) = &state.stopped {
            return Step::Stop(what.clone());
        }
        if state.progress.applied >= Some(log_id) {
            return Step::Stop(format!("entry {log_id} is applied twice: {:?} was the last", state.progress.applied));
        }
        let bytes = match entry.payload {
            EntryPayload::Normal(bundle) => {
                let run = match begin(&mut state, log_id, bundle.bundle, asked) {
                    Ok(run) => run,
                    Err(what) => return Step::Stop(what),
                };
                drop(state);
                return self.commands(core, run);
            }
            EntryPayload::Membership(membership) => {
                state.progress.membership = StoredMembership::new(Some(log_id), membership);
                ENTRY_BYTES
            }
            EntryPayload::Blank => ENTRY_BYTES,
        };
        state.progress.applied = Some(log_id);
        drop(state);
        self.finish(core, log_id, bytes, Applied::default(), asked);
        Step::Done
    }

    fn commands(&mut self, core: &Arc<ShardCore>, mut run: EntryRun) -> Step {
        let mut state = core.state.lock();
        // A load that failed has stopped the replica.
        if let Some(what) = &state.stopped {
            return Step::Stop(what.clone());
        }
        while let Some(command) = run.commands.get(run.next) {
            let applied =
                apply::apply_command(&mut state.cache, &run.context, command, &mut self.records, &mut run.out);
            match applied {
                Ok(()) => run.next += 1,
                Err(ApplyError::NotLoaded(missing)) => {
                    // Under a seq floor, a command can move its conversation up before it misses a row.
                    state.is_mid_entry = run.next > 0 || state.cache.seqs.has_floor();
                    return Step::Park(Box::new(run), missing.0);
                }
                Err(error) => return Step::Stop(format!("entry {}: {error}", run.log_id)),
            }
        }
        if let Some(what) = state.cache.broken() {
            return Step::Stop(format!("entry {}: {what}", run.log_id));
        }
        state.is_mid_entry = false;
        let appended = state.cache.take_appended();
        state.progress.seqs = state.cache.seqs.clone();
        let split = state.cache.bounds.pending_split();
        let progress = &mut state.progress;
        progress.applied = Some(run.log_id);
        progress.chain = apply::chain(progress.chain, &run.bundle);
        progress.events = progress.events.saturating_add_signed(appended);
        if let Some(split) = split {
            (progress.end_slot, progress.is_uncounted) = (split.slot as u16, true);
            progress.splits.push(split);
            core.end_slot.store(progress.end_slot, Release);
        }
        drop(state);
        self.finish(core, run.log_id, ENTRY_BYTES + run.bundle.len() as u64, run.out, run.asked);
        if split.is_some() { Step::Split } else { Step::Done }
    }

    fn finish(
        &self,
        core: &ShardCore,
        log_id: RaftLogId,
        bytes: u64,
        mut applied: Applied,
        (responder, committed): Asked,
    ) {
        core.log_applied(bytes);
        let now_ms = self.epoch.elapsed().as_millis() as u64 + 1;
        core.applied_ms.store(now_ms, Relaxed);
        if core.dirty_since_ms.load(Relaxed) == 0 {
            core.dirty_since_ms.store(now_ms, Relaxed);
        }
        core.log.applied_to(log_id.index);
        core.applied.send_replace(Some(log_id));
        self.stats.entries.fetch_add(1, Relaxed);
        self.stats.commands.fetch_add(applied.outcomes.len() as u64, Relaxed);
        self.hook.applied(core.shard, log_id, &mut applied);
        if let Some(responder) = responder {
            responder.send(Answers { outcomes: applied.outcomes, committed: Some(committed) });
        }
    }
}

/// What an entry without a bundle counts for.
const ENTRY_BYTES: u64 = 64;

fn begin(state: &mut ShardState, log_id: RaftLogId, bundle: Bytes, asked: Asked) -> Result<EntryRun, String> {
    let parsed = Bundle::parse(bundle.clone()).map_err(|e| format!("entry {log_id}: {e}"))?;
    let context = apply::begin_entry(&mut state.progress.stamp, &parsed).map_err(|e| format!("entry {log_id}: {e}"))?;
    state.cache.seqs = state.progress.seqs.clone();
    let commands: Vec<Bytes> = parsed.commands().collect();
    let out = Applied { outcomes: Vec::with_capacity(commands.len()), effects: Vec::with_capacity(commands.len()) };
    Ok(EntryRun { log_id, bundle, context, commands, next: 0, out, asked })
}

/// Everything that the entry, and those behind it, will ask for and that memory does not have.
fn wanted(core: &ShardCore, first: RowKey, run: &EntryRun, job: &ApplyJob) -> Vec<RowKey> {
    let mut state = core.state.lock();
    let mut keys = state.cache.take_expected();
    keys.push(first);
    let (cache, mut scopes) = (&state.cache, BTreeMap::new());
    let mut visit = |key: RowKey| match cache.peek(&key) {
        None if keys.len() < limits::LOAD_KEYS => keys.push(key),
        Some(Some(Row::ClientScope(scope))) => scopes.entry(key).or_insert((scope, 0)).1 += 1,
        _ => {}
    };
    run.commands[run.next..].iter().for_each(|command| apply::prefetch(command, &mut visit));
    for (entry, _) in &job.entries {
        if let EntryPayload::Normal(bundle) = &entry.payload
            && let Ok(bundle) = Bundle::parse(bundle.bundle.clone())
        {
            bundle.commands().for_each(|command| apply::prefetch(&command, &mut visit));
        }
    }
    for (key, (scope, inserts)) in scopes {
        client_id::prefetch_evictions((&key, scope), inserts, &run.context, &mut |key| {
            if keys.len() < limits::LOAD_KEYS && cache.peek(&key).is_none() {
                keys.push(key);
            }
        });
    }
    drop(state);
    keys.sort_unstable();
    keys.dedup();
    keys
}
