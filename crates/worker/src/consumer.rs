//! What a built-in consumer of the feed implements, and its access to one shard's feed.

mod progress;

use std::{
    num::NonZeroU64,
    ops::Range,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use futures_util::{future::BoxFuture, stream::BoxStream};
use parking_lot::Mutex;
use prometheus_client::metrics::counter::Counter;
use stentor_api::{Cluster, Handlers};
use stentor_engine::feed::split::is_own;
use stentor_proto::{
    backoff::Backoff,
    ids::{AppId, ShardId},
    internal::{FeedBatch, FeedConsumerRow, FeedItem, FeedNote, FeedRead, Integrations},
    reason::Reason,
    v1::Refusal,
};
use tokio::time::{Instant, sleep, sleep_until};

pub use progress::Progress;

/// The most bytes of entries that one read returns.
const READ_BYTES: u32 = 512 * 1024;
/// The shortest time between two reads at the head, so that a busy shard is read in batches.
const LINGER: Duration = Duration::from_millis(25);
/// Before a read is repeated.
const RETRY: Backoff = Backoff { first_ms: 50, max_ms: 2_000 };
/// Notes per request.
const NOTES_PAGE: u32 = 1_000;

/// One kind of built-in consumer, such as webhooks.
pub trait Consumer: Send + Sync + 'static {
    /// The consumer names that an app with these settings needs. The runtime opens missing ones. It closes
    /// those of this kind that have been absent for a minute, so all nodes that list the consumer must answer alike.
    fn names(&self, app: &AppId, integrations: &Integrations) -> Vec<String>;

    /// False: shards are divided among the workers. True: this worker takes all shards, without a lease. Its run
    /// then restarts if it saves a note after another worker has done so.
    fn takes_all_shards(&self) -> bool {
        false
    }

    /// Whether the consumer must run in a shard whose entries it has all handled, as for a retry in its notes.
    fn has_work(&self, _stored: &FeedConsumerRow) -> bool {
        false
    }

    /// The bots whose unconfirmed updates are work for this consumer.
    fn inboxes(&self, _app: &AppId, _integrations: &Integrations) -> Vec<String> {
        Vec::new()
    }

    /// A source of work other than the feed, if these settings need one. Each item starts a run. The runtime asks at
    /// each change of the settings, and polls the first stream until the result is `None`. The stream must be lazy.
    fn trigger(
        self: Arc<Self>,
        _cluster: &Arc<dyn Cluster>,
        _app: &AppId,
        _name: &str,
        _shard: ShardId,
        _integrations: &Integrations,
    ) -> Option<BoxStream<'static, ()>> {
        None
    }

    /// Whether it keeps its position outside the shard. It then runs once for each app when the node takes a shard.
    fn has_external_state(&self) -> bool {
        false
    }

    /// The apps to check again for work. A consumer with external state runs for them in all its shards.
    fn take_requested_runs(&self) -> Vec<AppId> {
        Vec::new()
    }

    /// Consumes one shard until the future is dropped. After it returns or panics, the runtime saves its progress, waits,
    /// and calls it again.
    fn run(self: Arc<Self>, feed: ShardFeed) -> BoxFuture<'static, Result<(), Refusal>>;
}

type IdleCheck = Box<dyn Fn(u64) -> bool + Send>;

/// One consumer's hold on one shard.
pub struct Lease {
    /// The cluster, as this node reaches it.
    pub cluster: Arc<dyn Cluster>,
    /// The API's methods.
    pub handlers: Handlers,
    /// The app whose feed is read.
    pub app: AppId,
    pub(crate) shard: ShardId,
    pub(crate) name: String,
    /// 0 for a consumer that takes all shards.
    pub(crate) holder: u64,
    /// The consumer's version at the claim.
    pub(crate) version: u64,
    /// The shard's slots at the claim. A split ends the lease.
    pub(crate) slots: Range<u16>,
    /// The feed's head at the last read.
    pub(crate) head: AtomicU64,
    pub(crate) idle_check: Mutex<Option<IdleCheck>>,
}

impl Lease {
    pub(crate) fn head(&self) -> u64 {
        self.head.load(Ordering::Relaxed)
    }

    pub(crate) fn is_idle(&self, head: u64) -> bool {
        self.idle_check.lock().as_ref().is_some_and(|is_idle| is_idle(head))
    }

    /// Whether a user of the app is in this shard.
    pub fn has_user(&self, user: &str) -> bool {
        is_own(&self.slots, self.app.as_str(), user.as_bytes())
    }

    /// Refuses with `FEED_TAKEN` if the shard's leader has granted the lease to another holder.
    pub async fn confirm(&self) -> Result<(), Refusal> {
        let read = FeedRead { consumer: self.name.clone(), holder: self.holder, ..FeedRead::default() };
        retried(|| self.handlers.read_feed(&self.app, self.shard, read.clone())).await.map(drop)
    }

    /// The end of the shard's slots, as its leader has it now.
    async fn end_slot(&self) -> Result<u16, Refusal> {
        let read = FeedRead { consumer: self.name.clone(), ..FeedRead::default() };
        Ok(retried(|| self.handlers.read_feed(&self.app, self.shard, read.clone())).await?.end_slot as u16)
    }
}

/// Ends a run whose shard was split. The runtime hands its progress to both halves, and starts it again.
pub(crate) fn was_split() -> Refusal {
    Reason::FeedTaken.with("the shard was split")
}

/// The feed of one app in one shard, as one consumer reads it.
pub struct ShardFeed {
    lease: Arc<Lease>,
    progress: Progress,
    position: u64,
    with_content: bool,
    expires_at_floor: bool,
    round_ms: Option<NonZeroU64>,
    /// Whether the last read has moved the position.
    has_advanced: bool,
    /// When a read last reached the head; `None` if more entries may be waiting.
    caught_up: Option<Instant>,
}

impl ShardFeed {
    /// Starts at the saved position.
    pub(crate) fn new(lease: Lease, saved: u64) -> Self {
        let lease = Arc::new(lease);
        let progress = Progress::new(lease.clone(), saved);
        Self {
            lease,
            progress,
            position: saved,
            with_content: false,
            expires_at_floor: false,
            round_ms: None,
            has_advanced: false,
            caught_up: None,
        }
    }

    /// Moves a consumer that is behind the feed's retention to the oldest entry that is left.
    pub async fn skip_expired(&mut self, expirations: &Counter) -> Result<(), Refusal> {
        let first = self.positions().await?.first;
        self.seek(first);
        expirations.inc();
        let (app, consumer, shard) = (self.app().as_str(), self.name(), self.shard().0);
        tracing::error!(event = "deliveries_missed", app, consumer, shard, "entries expired before they were read");
        Ok(())
    }

    /// The hold on the shard, for tasks that run beside the reader.
    pub fn lease(&self) -> Arc<Lease> {
        self.lease.clone()
    }

    /// The app whose feed this is.
    pub fn app(&self) -> &AppId {
        &self.lease.app
    }

    /// The shard whose feed this is.
    pub fn shard(&self) -> ShardId {
        self.lease.shard
    }

    /// The shard's slots. They do not change during a run.
    pub fn slots(&self) -> Range<u16> {
        self.lease.slots.clone()
    }

    /// The consumer's name, as [`Consumer::names`] has returned it.
    pub fn name(&self) -> &str {
        &self.lease.name
    }

    /// The API's methods.
    pub fn handlers(&self) -> &Handlers {
        &self.lease.handlers
    }

    /// The cluster, as this node reaches it.
    pub fn cluster(&self) -> &Arc<dyn Cluster> {
        &self.lease.cluster
    }

    /// Lets the runtime end this run when all entries are done and `is_idle` holds for the feed's head. The next entry starts
    /// a new run. `is_idle` must not own the lease or the progress, which own it.
    pub fn stop_when_idle(&self, is_idle: impl Fn(u64) -> bool + Send + 'static) {
        *self.lease.idle_check.lock() = Some(Box::new(is_idle));
    }

    /// Whether events come with their body, entities and fields. It is off at first.
    pub fn with_content(&mut self, on: bool) {
        self.with_content = on;
    }

    /// Makes [`Self::next`] fail with `FEED_EXPIRED` at a position from before a rescue or a restore, which can have undone
    /// entries that the consumer has handled.
    pub fn expire_at_seq_floor(&mut self) {
        self.expires_at_floor = true;
    }

    /// Makes [`Self::next`] read new entries only once per interval, together with the node's other shards. Their requests then
    /// share wake-ups and writes. A backlog is read without waiting.
    pub fn read_in_rounds(&mut self, interval: Duration) {
        self.round_ms = NonZeroU64::new(interval.as_millis() as u64);
    }

    /// Makes [`Self::next`] continue after `position`. It starts at the saved position.
    pub fn seek(&mut self, position: u64) {
        (self.position, self.caught_up) = (position, None);
    }

    /// The position after which [`Self::next`] continues.
    pub fn position(&self) -> u64 {
        self.position
    }

    /// The head, the first readable position and the saved position, without items.
    pub async fn positions(&mut self) -> Result<FeedBatch, Refusal> {
        self.read(None, 0).await
    }

    /// The entries after any position, possibly none. It does not affect [`Self::next`].
    pub async fn read_after(&self, position: u64, max_entries: u32) -> Result<FeedBatch, Refusal> {
        self.read(Some(position), max_entries).await
    }

    /// Waits for the next entries, and returns at least one. It is cancel-safe and retries transient errors. After
    /// `FEED_EXPIRED`, [`Self::seek`] to the first readable position.
    pub async fn next(&mut self, max_entries: u32) -> Result<Vec<FeedItem>, Refusal> {
        loop {
            if let Some(read_at) = self.caught_up {
                // While each round has entries, a read costs less than a wait at all replicas.
                if self.round_ms.is_none() || !self.has_advanced {
                    self.lease.handlers.feed_moved(&self.lease.app, self.lease.shard, self.position).await;
                }
                match self.round_ms {
                    Some(ms) => sleep(Duration::from_millis(ms.get() - self.lease.cluster.time_ms() % ms)).await,
                    None => sleep_until(read_at + LINGER).await,
                }
            }
            let FeedBatch { mut items, next, head, seq_floor, .. } =
                self.read(Some(self.position), max_entries.max(1)).await?;
            if self.expires_at_floor && self.position < seq_floor {
                return Err(Reason::FeedExpired.with("the shard was rescued or restored"));
            }
            let before = self.position;
            (self.position, self.has_advanced) = (next.max(before), next > before);
            self.caught_up = (self.position >= head || self.position == before).then(Instant::now);
            match items.last_mut() {
                // Entries that the leader has left out are done with the one before them.
                Some(last) => last.position = self.position,
                None => {
                    self.progress.skip(before, self.position);
                    continue;
                }
            }
            return Ok(items);
        }
    }

    /// Where the consumer reports what it has done.
    pub fn progress(&self) -> Progress {
        self.progress.clone()
    }

    /// All notes whose key begins with `prefix`, ordered by key, including changes that are not saved yet.
    pub async fn notes(&self, prefix: &[u8]) -> Result<Vec<FeedNote>, Refusal> {
        self.progress.flush().await?;
        let Lease { handlers, app, shard, name, .. } = &*self.lease;
        let mut notes: Vec<FeedNote> = Vec::new();
        loop {
            let after = notes.last().map(|note| note.key.clone()).unwrap_or_default();
            let page = retried(|| handlers.list_notes(app, *shard, name, prefix, &after, NOTES_PAGE)).await?;
            let is_last = page.len() < NOTES_PAGE as usize;
            notes.extend(page);
            if is_last {
                return Ok(notes);
            }
        }
    }

    /// As [`Self::notes`], for notes that each belong to a conversation. A split copies all notes, so this removes those
    /// whose conversation is in another shard.
    pub async fn own_notes(
        &self,
        prefix: &[u8],
        conversation: fn(&[u8]) -> Option<&str>,
    ) -> Result<Vec<FeedNote>, Refusal> {
        let Lease { app, slots, .. } = &*self.lease;
        let (own, foreign): (Vec<FeedNote>, Vec<FeedNote>) = self.notes(prefix).await?.into_iter().partition(|note| {
            conversation(&note.key).is_none_or(|conversation| is_own(slots, app.as_str(), conversation.as_bytes()))
        });
        foreign.into_iter().for_each(|note| self.progress.remove_note(note.key));
        Ok(own)
    }

    async fn read(&self, after: Option<u64>, max_entries: u32) -> Result<FeedBatch, Refusal> {
        let Lease { handlers, app, shard, name, holder, .. } = &*self.lease;
        let read = FeedRead {
            consumer: name.clone(),
            holder: *holder,
            after,
            max_entries,
            max_bytes: READ_BYTES,
            with_content: self.with_content,
            ..FeedRead::default()
        };
        let batch = retried(|| handlers.read_feed(app, *shard, read.clone())).await?;
        if batch.end_slot != u32::from(self.lease.slots.end) {
            return Err(was_split());
        }
        // A new leader accepts an old lease, and an earlier holder's last save can follow a claim. The saved position then
        // relies on notes that this holder does not know, and could overwrite.
        if *holder != 0 && batch.saved > self.progress.position() {
            return Err(Reason::FeedTaken.with("another holder has saved a later position"));
        }
        self.lease.head.store(batch.head, Ordering::Relaxed);
        Ok(batch)
    }
}

/// Repeats a request while its refusal is transient.
pub async fn retried<T, F>(request: impl Fn() -> F) -> Result<T, Refusal>
where
    F: Future<Output = Result<T, Refusal>>,
{
    let mut attempt = 0;
    loop {
        match Box::pin(request()).await {
            Err(refusal) if refusal.retryable => sleep(RETRY.ceiling(attempt)).await,
            answer => return answer,
        }
        attempt = attempt.saturating_add(1);
    }
}
