//! The runtime's tasks: running one consumer on one shard, and opening and closing an app's consumers.

use std::{collections::BTreeSet, panic::AssertUnwindSafe, sync::Arc, time::Duration};

use futures_util::FutureExt;
use stentor_engine::{health::NEWS, workers::Backoff};
use stentor_proto::{
    ids::{META_SHARD, ShardId},
    internal::FeedRead,
    reason::Reason,
    v1::Refusal,
};
use tokio::{
    sync::oneshot::Receiver,
    time::{Instant, sleep, timeout},
};

use super::{Job, Shared, Work};
use crate::{
    Consumer, Progress, ShardFeed,
    consumer::{Lease, retried, was_split},
};

/// The time for the last save of a consumer that stops.
const LAST_SAVE: Duration = Duration::from_secs(2);

/// Runs a job until the sender of `stop` is dropped.
pub(super) async fn run(shared: Arc<Shared>, job: Job, consumer: Option<Arc<dyn Consumer>>, mut stop: Receiver<()>) {
    match (&job.work, consumer) {
        (Work::Consume(name, shard), Some(consumer)) => {
            let shards = shared.shards.get_or_create(&[("consumer", job.kind)]).clone();
            shards.inc();
            Box::pin(Consuming { shared: &shared, job: &job, name, shard: *shard, consumer }.run(&mut stop)).await;
            shards.dec();
        }
        (Work::Consume(..), None) => {}
        (Work::Reconcile(names), consumer) => {
            until(&mut stop, Box::pin(reconcile(&shared, &job, names, consumer.is_none()))).await;
        }
    }
}

/// `None` if the job is stopped first. `stop` must not be used again after that.
async fn until<T>(stop: &mut Receiver<()>, work: impl Future<Output = T>) -> Option<T> {
    tokio::select! {
        biased;
        _ = stop => None,
        done = work => Some(done),
    }
}

struct Consuming<'a> {
    shared: &'a Shared,
    job: &'a Job,
    name: &'a str,
    shard: ShardId,
    consumer: Arc<dyn Consumer>,
}

impl Consuming<'_> {
    async fn run(self, stop: &mut Receiver<()>) {
        let mut backoff = Backoff::default();
        loop {
            let began = Instant::now();
            let Some(ended) = self.once(stop).await else { return };
            let mut ran_ms = began.elapsed().as_millis() as u64;
            if let Err(refusal) = &ended {
                self.report(refusal);
                // A new leader knows no leases. Only holders that keep taking them from each other must slow down.
                if refusal.reason == Reason::FeedTaken.code() && ran_ms >= 1_000 {
                    ran_ms = u64::MAX;
                }
            }
            let wait_ms = backoff.wait_ms(ran_ms, self.shared.cluster.host().random::<u64>());
            if until(stop, sleep(Duration::from_millis(wait_ms))).await.is_none() {
                return;
            }
        }
    }

    /// Takes the lease, runs the consumer and saves its progress. `None`: the job was stopped.
    async fn once(&self, stop: &mut Receiver<()>) -> Option<Result<(), Refusal>> {
        let feed = match until(stop, self.claim()).await? {
            Ok(feed) => feed,
            Err(refusal) => return Some(Err(refusal)),
        };
        let (progress, consumer, end_slot) = (feed.progress(), self.consumer.clone(), feed.slots().end);
        let consuming = AssertUnwindSafe(async move { consumer.run(feed).await }).catch_unwind();
        let both = async {
            tokio::select! {
                biased;
                () = self.until_split(end_slot) => Err(was_split()),
                refusal = self.keep_saving(&progress) => Err(refusal),
                ended = consuming => ended.unwrap_or_else(|_| Err(Reason::Internal.with("the consumer has panicked"))),
            }
        };
        let ended = until(stop, both).await;
        // If this fails, the next holder repeats the entries. It cannot replace the notes of a later holder.
        let _ = timeout(LAST_SAVE, Box::pin(progress.finish())).await;
        ended
    }

    /// Completes when the placement shows that the shard ends below this slot. A consumer that waits would not notice it.
    async fn until_split(&self, end_slot: u16) {
        let mut placed = self.shared.placed.subscribe();
        // The sender lives as long as `self`.
        let _ = placed.wait_for(|placed| placed.get(&self.shard).is_some_and(|slots| slots.end < end_slot)).await;
    }

    /// Opens the consumer if the shard does not have it.
    async fn claim(&self) -> Result<ShardFeed, Refusal> {
        let (Shared { cluster, handlers, .. }, app, shard) = (self.shared, &self.job.app, self.shard);
        let claim = !self.consumer.takes_all_shards();
        let read = FeedRead { consumer: self.name.into(), claim, ..FeedRead::default() };
        let batch = match retried(|| handlers.read_feed(app, shard, read.clone())).await {
            Err(refusal) if refusal.reason == Reason::UnknownConsumer.code() => {
                retried(|| handlers.open_consumer_in(app, shard, self.name)).await?;
                retried(|| handlers.read_feed(app, shard, read.clone())).await?
            }
            batch => batch?,
        };
        let (cluster, handlers, holder) = (cluster.clone(), handlers.clone(), if claim { batch.holder } else { 0 });
        let (version, slots) = (claim.then_some(batch.version), batch.first_slot as u16..batch.end_slot as u16);
        let lease =
            Lease { cluster, handlers, app: app.clone(), shard, name: self.name.into(), holder, version, slots };
        Ok(ShardFeed::new(lease, batch.saved))
    }

    /// Returns the refusal that makes further saves pointless.
    async fn keep_saving(&self, progress: &Progress) -> Refusal {
        loop {
            sleep(Duration::from_millis(self.shared.config.save_interval_ms)).await;
            match progress.flush().await {
                Err(refusal) if !refusal.retryable => return refusal,
                _ => {}
            }
        }
    }

    fn report(&self, refusal: &Refusal) {
        self.shared.restarts.get_or_create(&[("consumer", self.job.kind)]).inc();
        let (app, consumer, shard, reason) = (self.job.app.as_str(), self.name, self.shard.0, refusal.reason.as_str());
        // Both are normal while a shard changes hands or a setting is removed.
        if [Reason::FeedTaken, Reason::UnknownConsumer].iter().any(|it| it.code() == reason) {
            tracing::debug!(app, consumer, shard, reason, "a consumer restarts");
        } else {
            tracing::warn!(event = "consumer_failed", app, consumer, shard, reason, "{}", refusal.message);
        }
    }
}

/// Opens the consumers that no job opens, and closes those that the settings do not name.
async fn reconcile(shared: &Shared, job: &Job, names: &[String], must_open: bool) {
    let mut backoff = Backoff::default();
    while let Err(refusal) = reconcile_once(shared, job, names, must_open).await {
        tracing::debug!(app = job.app.as_str(), kind = job.kind, reason = refusal.reason, "cannot reconcile consumers");
        sleep(Duration::from_millis(backoff.wait_ms(0, shared.cluster.host().random::<u64>()))).await;
    }
}

async fn reconcile_once(shared: &Shared, job: &Job, names: &[String], must_open: bool) -> Result<(), Refusal> {
    let half = Duration::from_millis(shared.config.close_after_ms / 2);
    if must_open && !names.is_empty() {
        let open = open_names(shared, job).await?;
        for name in names {
            if open.iter().any(|(_, open)| !open.contains(name)) {
                shared.handlers.open_consumer(&job.app, name).await?;
            }
        }
    }
    // A node with older settings may still open a removed consumer.
    sleep(half).await;
    let open = open_names(shared, job).await?.into_iter().flat_map(|(_, open)| open);
    let unnamed: BTreeSet<String> = open.filter(|name| !names.contains(name)).collect();
    // A new consumer is opened before the settings name it. When they do, this job is replaced.
    sleep(half).await;
    for name in unnamed {
        shared.handlers.close_consumer(&job.app, &name).await?;
        let app = job.app.as_str();
        tracing::info!(target: NEWS, event = "consumer_closed", app, consumer = name, "no setting names it");
    }
    Ok(())
}

/// The open consumers of the job's kind in each shard.
async fn open_names(shared: &Shared, job: &Job) -> Result<Vec<(ShardId, BTreeSet<String>)>, Refusal> {
    let mut all = Vec::new();
    for shard in shared.cluster.shards().into_iter().filter(|shard| *shard != META_SHARD) {
        let names = shared.handlers.list_consumers(&job.app, shard).await?.into_iter().map(|it| it.name);
        all.push((shard, names.filter(|name| name.split(':').next() == Some(job.kind)).collect()));
    }
    Ok(all)
}
