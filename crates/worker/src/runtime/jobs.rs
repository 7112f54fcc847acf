//! The runtime's tasks: running, opening or closing one consumer in one shard.

use std::{panic::AssertUnwindSafe, sync::Arc, time::Duration};

use futures_util::FutureExt;
use stentor_control::health::NEWS;
use stentor_proto::{
    backoff::Backoff,
    ids::{AppId, ShardId},
    internal::FeedRead,
    reason::Reason,
    v1::Refusal,
};
use tokio::{
    sync::oneshot::Receiver,
    time::{Instant, sleep, timeout},
};

use super::{Shared, TICK};
use crate::{
    Consumer, Progress, ShardFeed,
    consumer::{Lease, retried, was_split},
};

/// Between the runs of a consumer. A run that lasts as long as the longest wait counts as a success.
const RETRY: Backoff = Backoff { first_ms: 250, max_ms: 30_000 };
/// The time for the last save of a consumer that stops.
const LAST_SAVE: Duration = Duration::from_secs(2);
/// A consumer stops after this many save intervals without work.
const IDLE_INTERVALS: u64 = 6;
/// The first and the longest wait between two checks whether a consumer is idle.
const IDLE_POLL: (Duration, Duration) = (Duration::from_millis(5), Duration::from_secs(2));

/// One consumer of one app.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Job {
    pub(super) app: AppId,
    pub(super) kind: &'static str,
    pub(super) name: String,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Work {
    /// Runs the consumer until it has been idle for a while.
    Consume,
    /// The same, but without new entries it ends as soon as the consumer is idle.
    Visit,
    /// Opens a consumer without running it.
    Open,
    /// Closes a consumer that no setting names.
    Close,
}

/// Runs a job until it is done or the sender of `stop` is dropped. Returns the head at which the consumer became idle.
pub(super) async fn run(
    shared: &Shared,
    shard: ShardId,
    (job, work): (&Job, Work),
    consumer: Option<Arc<dyn Consumer>>,
    mut stop: Receiver<()>,
) -> Option<u64> {
    let (Work::Consume | Work::Visit, Some(consumer)) = (work, consumer) else {
        until(&mut stop, Box::pin(open_or_close(shared, shard, job, work == Work::Close))).await;
        return None;
    };
    shared.tasks.inc();
    let idle_head = Box::pin(Consuming { shared, job, name: &job.name, shard, work, consumer }.run(&mut stop)).await;
    shared.tasks.dec();
    idle_head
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
    work: Work,
    consumer: Arc<dyn Consumer>,
}

impl Consuming<'_> {
    async fn run(self, stop: &mut Receiver<()>) -> Option<u64> {
        let mut failures = 0_u32;
        loop {
            let began = Instant::now();
            let ended = self.once(stop).await?;
            if let Ok(Some(idle_head)) = ended {
                return Some(idle_head);
            }
            let ran_ms = began.elapsed().as_millis() as u64;
            // A new leader knows no leases. Only holders that keep taking them from each other must slow down.
            let is_taken = ended.as_ref().is_err_and(|refusal| refusal.reason == Reason::FeedTaken.code());
            if ran_ms >= RETRY.max_ms || is_taken && ran_ms >= 1_000 {
                failures = 0;
            }
            if let Err(refusal) = &ended {
                self.report(refusal);
            }
            let wait_ms = RETRY.equal_jitter_ms(failures, self.shared.cluster.host().random());
            failures = failures.saturating_add(1);
            until(stop, sleep(Duration::from_millis(wait_ms))).await?;
        }
    }

    /// Takes the lease, runs the consumer and saves its progress. `None`: the job was stopped. The result has the head
    /// if the consumer is idle.
    async fn once(&self, stop: &mut Receiver<()>) -> Option<Result<Option<u64>, Refusal>> {
        let feed = match until(stop, self.claim()).await? {
            Ok(feed) => feed,
            Err(refusal) => return Some(Err(refusal)),
        };
        let (progress, consumer, end_slot) = (feed.progress(), self.consumer.clone(), feed.slots().end);
        let lease = feed.lease();
        let consuming = AssertUnwindSafe(async move { consumer.run(feed).await.map(|()| None) }).catch_unwind();
        let both = async {
            tokio::select! {
                biased;
                () = self.until_split(end_slot) => Err(was_split()),
                refusal = self.keep_saving(&progress) => Err(refusal),
                ended = consuming => ended.unwrap_or_else(|_| Err(Reason::Internal.with("the consumer has panicked"))),
                head = self.until_idle(&lease, &progress) => Ok(Some(head)),
            }
        };
        let ended = until(stop, both).await;
        // If this fails, the next holder repeats the entries. It cannot replace the notes of a later holder.
        let _ = timeout(LAST_SAVE, Box::pin(progress.finish())).await;
        ended
    }

    /// Completes when the consumer has had nothing to do for long enough, and returns the feed's head.
    async fn until_idle(&self, lease: &Lease, progress: &Progress) -> u64 {
        let idle_timeout = Duration::from_millis(self.shared.config.save_interval_ms.saturating_mul(IDLE_INTERVALS));
        let (mut head, mut wait, mut busy_at) = (lease.head(), IDLE_POLL.0, Instant::now());
        let mut is_active = self.work == Work::Consume;
        loop {
            sleep(wait).await;
            wait = (wait * 3 / 2).min(IDLE_POLL.1).min(idle_timeout);
            let has_moved = std::mem::replace(&mut head, lease.head()) != head;
            is_active |= has_moved;
            if has_moved || progress.position() < head || !lease.is_idle(head) {
                busy_at = Instant::now();
            } else if !is_active || busy_at.elapsed() >= idle_timeout {
                return head;
            }
        }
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
                if self.work == Work::Consume {
                    // The wake-up may be its removal. The new settings then stop this job.
                    sleep(TICK * 2).await;
                }
                retried(|| handlers.open_consumer_in(app, shard, self.name)).await?;
                retried(|| handlers.read_feed(app, shard, read.clone())).await?
            }
            batch => batch?,
        };
        let (cluster, handlers, holder) = (cluster.clone(), handlers.clone(), if claim { batch.holder } else { 0 });
        let (version, slots) = (batch.version, batch.first_slot as u16..batch.end_slot as u16);
        let (head, idle_check) = (batch.head.into(), Default::default());
        let lease = Lease {
            cluster,
            handlers,
            app: app.clone(),
            shard,
            name: self.name.into(),
            holder,
            version,
            slots,
            head,
            idle_check,
        };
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

async fn open_or_close(shared: &Shared, shard: ShardId, job: &Job, closes: bool) {
    let (app, consumer) = (job.app.as_str(), job.name.as_str());
    if closes {
        // A new consumer is opened before the settings name it. When they do, this job is stopped.
        sleep(shared.config.close_step()).await;
    }
    for failures in 0.. {
        let changed = match closes {
            true => shared.handlers.close_consumer_in(&job.app, shard, consumer).await,
            false => shared.handlers.open_consumer_in(&job.app, shard, consumer).await,
        };
        let Err(refusal) = changed else { break };
        let (shard, reason) = (shard.0, refusal.reason.as_str());
        if reason == Reason::TooManyConsumers.code() {
            tracing::warn!(event = "consumer_failed", app, consumer, shard, reason, "{}", refusal.message);
        } else {
            tracing::debug!(app, consumer, shard, reason, "cannot open or close a consumer");
        }
        sleep(Duration::from_millis(RETRY.equal_jitter_ms(failures, shared.cluster.host().random()))).await;
    }
    if closes {
        tracing::info!(target: NEWS, event = "consumer_closed", app, consumer, shard = shard.0, "no setting names it");
    }
}
