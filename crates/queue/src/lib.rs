//! The work queue for everything that callers share on a node: a fair semaphore, and CPU work on blocking threads.
//! `stentor_flow::fair` decides the order. Dropping a future cancels its job.

#![forbid(unsafe_code)]

#[cfg(test)]
mod tests;

use std::{sync::Arc, time::Duration};

use parking_lot::Mutex;
use stentor_flow::fair::{FairQueue, JobId};
pub use stentor_flow::fair::{Owner, QueueLimits};
use stentor_proto::{reason::Reason, v1::Refusal};
use tokio::{
    sync::oneshot,
    task::spawn_blocking,
    time::{Instant, timeout},
};

/// Work on an input of at most this size costs about as much as a change of threads.
pub const INLINE_BYTES: usize = 4 * 1024;
/// How long a job keeps its thread's permit before [`Job::checkpoint`] lets others run.
const TIME_SLICE: Duration = Duration::from_millis(20);

/// A job's sender fires when it starts, and is dropped when it is shed.
type Jobs = FairQueue<oneshot::Sender<()>>;

/// A bounded queue that is fair by app and then by user. Clones share it.
#[derive(Debug, Clone)]
pub struct WorkQueue(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    name: &'static str,
    jobs: Mutex<Jobs>,
    began: Instant,
}

/// Units of a queue. Its owner is charged for them until it is dropped.
#[derive(Debug)]
pub struct Permit {
    queue: WorkQueue,
    owner: Owner,
    id: JobId,
}

impl Drop for Permit {
    fn drop(&mut self) {
        let (now_us, mut jobs) = (self.queue.now_us(), self.queue.0.jobs.lock());
        jobs.remove(&self.owner, self.id, now_us);
        start_jobs(&mut jobs, now_us);
    }
}

fn start_jobs(jobs: &mut Jobs, now_us: u64) {
    while let Some(start) = jobs.start_next(now_us) {
        // Without a receiver, the permit is about to be dropped.
        let _ = start.send(());
    }
}

impl WorkQueue {
    /// `name` is the plural for its jobs in refusals, such as "searches".
    pub fn new(name: &'static str, limits: QueueLimits) -> Self {
        Self(Arc::new(Shared { name, jobs: Mutex::new(FairQueue::new(limits)), began: Instant::now() }))
    }

    /// The units of all permits.
    pub fn held(&self) -> usize {
        self.0.jobs.lock().held()
    }

    /// The number of waiting jobs.
    pub fn waiting(&self) -> usize {
        self.0.jobs.lock().waiting()
    }

    /// Waits for units.
    ///
    /// # Errors
    /// `OVERLOADED` if too many jobs wait.
    pub async fn acquire(&self, owner: &Owner, units: usize) -> Result<Permit, Refusal> {
        let (permit, started) = self.push(owner, units);
        started.await.map(|()| permit).map_err(|_| self.overloaded())
    }

    /// Like [`Self::acquire`], and `OVERLOADED` after `wait` too.
    pub async fn acquire_within(&self, owner: &Owner, units: usize, wait: Duration) -> Result<Permit, Refusal> {
        timeout(wait, self.acquire(owner, units)).await.map_err(|_| self.overloaded())?
    }

    /// Takes units if that needs no wait.
    pub fn try_acquire(&self, owner: &Owner, units: usize) -> Option<Permit> {
        let (permit, mut started) = self.push(owner, units);
        started.try_recv().ok().map(|()| permit)
    }

    /// Runs `work` on a blocking thread, with one unit. Long work calls [`Job::checkpoint`].
    ///
    /// # Errors
    /// `OVERLOADED` if too many jobs wait, and `INTERNAL` after a panic.
    pub async fn run<T: Send + 'static>(
        &self,
        owner: &Owner,
        work: impl FnOnce(&mut Job) -> T + Send + 'static,
    ) -> Result<T, Refusal> {
        let ((permit, started), (mut caller, _alive)) = (self.push(owner, 1), oneshot::channel());
        // A task of its own, so that a caller who is not polled, as under back-pressure, holds no permit.
        let task = tokio::spawn(async move {
            tokio::select! {
                biased;
                () = caller.closed() => return None,
                started = started => started.ok()?,
            }
            Some(spawn_blocking(move || work(&mut Job { permit, caller, since: Instant::now() })).await)
        });
        task.await.ok().flatten().ok_or_else(|| self.overloaded())?.map_err(|_| Reason::Internal.refusal())
    }

    /// Like [`Self::run`] for work that is linear in `input_bytes`. Up to [`INLINE_BYTES`], it runs at once on this thread.
    pub async fn run_sized<T: Send + 'static>(
        &self,
        owner: &Owner,
        input_bytes: usize,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, Refusal> {
        if input_bytes <= INLINE_BYTES { Ok(work()) } else { self.run(owner, |_| work()).await }
    }

    fn push(&self, owner: &Owner, units: usize) -> (Permit, oneshot::Receiver<()>) {
        let ((start, started), now_us, mut jobs) = (oneshot::channel(), self.now_us(), self.0.jobs.lock());
        let id = jobs.push(owner, units, start);
        start_jobs(&mut jobs, now_us);
        if jobs.shed(owner).is_some() {
            start_jobs(&mut jobs, now_us);
        }
        (Permit { queue: self.clone(), owner: owner.clone(), id }, started)
    }

    fn now_us(&self) -> u64 {
        self.0.began.elapsed().as_micros() as u64
    }

    fn overloaded(&self) -> Refusal {
        Reason::Overloaded.with(format!("too many {} wait at this node; try again shortly", self.0.name))
    }
}

/// Work that runs on a blocking thread.
#[derive(Debug)]
pub struct Job {
    permit: Permit,
    /// Closed when the caller has gone.
    caller: oneshot::Sender<()>,
    since: Instant,
}

impl Job {
    /// Queues the job again if its time slice is over, and blocks meanwhile. A paused job keeps its thread and its
    /// memory, so the queue's waiting jobs must be few.
    ///
    /// # Errors
    /// The work must stop: its caller has gone, or it was shed.
    pub fn checkpoint(&mut self) -> Result<(), Refusal> {
        if self.since.elapsed() >= TIME_SLICE && !self.caller.is_closed() {
            // Pushed before the old permit is dropped, so that the queue remembers the owner's costs.
            let (next, started) = self.permit.queue.push(&self.permit.owner, 1);
            self.permit = next;
            started.blocking_recv().map_err(|_| self.permit.queue.overloaded())?;
            self.since = Instant::now();
        }
        if self.caller.is_closed() { Err(Reason::Unavailable.with("the request was cancelled")) } else { Ok(()) }
    }
}
