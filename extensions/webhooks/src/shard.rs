//! Runs one webhook on one shard: one loop reads the feed, one starts requests, and one saves. While nothing happens, none of
//! them contacts the shard.

use std::{sync::Arc, time::Duration};

use parking_lot::Mutex;
use stentor_api::{Handlers, decisions::webhook::notes};
use stentor_engine::integrations::webhook::passes;
use stentor_proto::{
    internal::{FeedEventsRead, FeedItem, FeedNote, Integrations},
    reason::Reason,
    v1::{FeedEntry, Refusal},
};
use stentor_worker::{
    Progress, ShardFeed,
    decisions::{Cause, Failure},
};
use tokio::{
    sync::{Notify, watch},
    task::JoinSet,
    time::{sleep, timeout},
};

use super::{
    Webhooks,
    endpoint::{Config, Endpoint, Permit, Sent},
    presence,
};
use crate::{
    decisions::{
        Action, Counts, JobId, Lanes, RetryRules,
        batch::{self, Batch},
    },
    export::{self, Report},
};

/// How often the settings are compared, and the notes are handed to the runtime.
const TICK: Duration = Duration::from_secs(1);
/// After this long without entries, the reader reports a position that has passed only skipped ones.
const QUIET: Duration = Duration::from_secs(10);
const READ_ENTRIES: u32 = 256;
/// Events per read of a backlog, unless a batch takes more. A failing conversation uses only the first.
const LOAD_ENTRIES: u32 = 32;
/// The wait after a failed read of a backlog, in ms.
const LOAD_RETRY_MS: u64 = 2_000;
/// A backlog of this age is late, in ms.
const LATE_MS: u64 = 300_000;

struct State {
    lanes: Lanes,
    /// The lanes have all entries up to here.
    position: u64,
    report: Report,
    /// What the configuration was taken from.
    integrations: Arc<Integrations>,
}

pub(super) struct Delivery {
    pub(super) endpoint: Endpoint,
    config: watch::Sender<Arc<Config>>,
    presence: Arc<presence::Queue>,
    handlers: Handlers,
    progress: Progress,
    state: Mutex<State>,
    /// Wakes the loop that starts requests.
    has_work: Notify,
    /// Wakes the loop that reads.
    has_room: Notify,
}

/// Hands over the last notes when the runtime drops the consumer.
struct SaveOnDrop<'a>(&'a Delivery);

impl Drop for SaveOnDrop<'_> {
    fn drop(&mut self) {
        self.0.save();
    }
}

pub(super) async fn run(webhooks: Arc<Webhooks>, feed: ShardFeed) -> Result<(), Refusal> {
    let delivery = Arc::new(Delivery::start(webhooks, &feed).await?);
    let _saver = SaveOnDrop(&delivery);
    let watched = Arc::downgrade(&delivery);
    feed.stop_when_idle(move |_| watched.upgrade().is_some_and(|delivery| delivery.is_idle()));
    tokio::select! {
        biased;
        () = delivery.keep_saving() => Ok(()),
        ended = Box::pin(delivery.keep_sending()) => ended,
        ended = Box::pin(delivery.keep_reading(feed)) => ended,
        () = Box::pin(presence::deliver(&delivery, &delivery.presence)) => Ok(()),
    }
}

impl Delivery {
    async fn start(webhooks: Arc<Webhooks>, feed: &ShardFeed) -> Result<Self, Refusal> {
        let id = feed.name().split_once(':').unwrap_or_default().1.to_owned();
        let (report, mut backlogs) =
            (Report::load(feed).await?, feed.own_notes(notes::BACKLOG, notes::conversation).await?);
        backlogs.extend(feed.own_notes(notes::DEFERRED, notes::conversation).await?);
        let integrations = feed.cluster().integrations(feed.app());
        let config = Config::new(integrations.webhooks.iter().find(|it| it.id == id));
        let presence = webhooks.presence.get(feed.app(), feed.name(), feed.shard());
        let endpoint = Endpoint::new(webhooks, feed.cluster().clone(), feed.app().clone(), id);
        endpoint.mark_gone(report.current.gone_at_resume);
        let mut lanes = Lanes::new(feed.app().as_str(), feed.cluster().host().random::<u64>());
        lanes.set_health(endpoint.health());
        lanes.set_max_batch(config.settings.max_batch());
        backlogs.into_iter().for_each(|note| lanes.restore(endpoint.now_ms(), config.stored.woken_ms, note));
        lanes.recount_dead_letters(0, &feed.own_notes(notes::DEAD, notes::conversation).await?);
        Ok(Self {
            endpoint,
            presence,
            config: watch::Sender::new(Arc::new(config)),
            handlers: feed.handlers().clone(),
            progress: feed.progress(),
            state: Mutex::new(State { lanes, position: feed.position(), report, integrations }),
            has_work: Notify::new(),
            has_room: Notify::new(),
        })
    }

    /// The current configuration. A change takes effect here.
    pub(super) fn config(&self) -> Arc<Config> {
        let (integrations, mut state) = (self.endpoint.cluster.integrations(&self.endpoint.app), self.state.lock());
        let old = self.config.borrow().clone();
        if Arc::ptr_eq(&integrations, &state.integrations) {
            return old;
        }
        let new = Arc::new(Config::new(integrations.webhooks.iter().find(|it| it.id == self.endpoint.id)));
        state.integrations = integrations;
        if new != old {
            let now_ms = self.endpoint.now_ms();
            state.lanes.expire(now_ms, true);
            state.lanes.set_max_batch(new.settings.max_batch());
            if new.stored.woken_ms != old.stored.woken_ms {
                self.endpoint.end_hold();
                state.lanes.wake(now_ms);
            }
            self.config.send_replace(new.clone());
            self.has_work.notify_one();
            self.has_room.notify_one();
        }
        new
    }

    /// Dead letters count as work, so that their gauge stays.
    fn is_idle(&self) -> bool {
        let counts = self.state.lock().lanes.counts();
        counts.pending == 0 && counts.dead_letters == 0 && self.presence.is_empty()
    }

    /// Changes the state, and wakes the loops that may wait for it.
    fn update<T>(&self, change: impl FnOnce(&mut State, u64) -> T) -> T {
        let (mut state, now_ms) = (self.state.lock(), self.endpoint.now_ms());
        let result = change(&mut state, now_ms);
        let Counts { pending, failing, blocked, deferred, dead_letters } = state.lanes.counts();
        let oldest_ms = state.report.current.oldest_ms;
        self.endpoint.publish([
            failing,
            pending,
            dead_letters,
            deferred,
            blocked,
            usize::from(oldest_ms > 0 && oldest_ms + LATE_MS < now_ms),
        ]);
        self.has_work.notify_one();
        self.has_room.notify_one();
        result
    }

    /// Hands the notes, and then the position, to the runtime.
    fn save(&self) {
        self.update(|state, now_ms| {
            state.lanes.expire(now_ms, false);
            for FeedNote { key, value } in state.lanes.take_notes() {
                self.progress.put_note(key, value);
            }
            self.progress.done(state.position);
            let (counts, status) = (state.lanes.counts(), state.report.status());
            (status.pending_conversations, status.failing_conversations) =
                (counts.pending as u32, counts.failing as u32);
            (status.dead_letters, status.deferred) = (counts.dead_letters as u32, counts.deferred as u32);
            state.report.current.oldest_ms = state.lanes.oldest_ms().unwrap_or(0);
            state.report.current.gone_at_resume = self.endpoint.gone_at_resume();
            state.report.save(&self.progress);
        });
    }

    async fn keep_saving(&self) {
        loop {
            self.config();
            self.update(|state, now_ms| state.lanes.recheck(now_ms));
            self.save();
            sleep(TICK).await;
        }
    }

    async fn keep_reading(&self, mut feed: ShardFeed) -> Result<(), Refusal> {
        let (mut changes, mut woken_ms, mut was_busy) = (self.config.subscribe(), None, false);
        loop {
            let config = changes.borrow_and_update().clone();
            if woken_ms.replace(config.stored.woken_ms) != Some(config.stored.woken_ms) {
                self.follow_admin(&feed).await?;
            }
            let has_room = self.state.lock().lanes.has_room();
            if !has_room || !self.endpoint.is_active(&config) || self.endpoint.has_too_many_failures() {
                self.has_room.notified().await;
                continue;
            }
            feed.with_content(config.settings.with_text());
            let read = tokio::select! {
                biased;
                _ = changes.changed() => continue,
                read = feed.next(READ_ENTRIES) => read,
                () = sleep(QUIET), if was_busy => Ok(Vec::new()),
            };
            match read {
                Ok(items) => {
                    was_busy = !items.is_empty();
                    self.accept(items, feed.position());
                }
                Err(refusal) if refusal.reason == Reason::FeedExpired.code() => {
                    feed.skip_expired(&self.endpoint.webhooks.metrics.expirations).await?;
                    self.update(|state, now_ms| state.report.status().expired_ms = now_ms);
                    self.accept(Vec::new(), feed.position());
                }
                Err(refusal) => return Err(refusal),
            }
        }
    }

    fn accept(&self, items: Vec<FeedItem>, position: u64) {
        let config = self.config();
        self.update(|state, now_ms| {
            for FeedItem { position, entry } in items {
                if let Some(entry) = entry.filter(|entry| passes(&config.filter, entry)) {
                    state.lanes.push(now_ms, position, entry);
                }
            }
            state.position = position;
        });
    }

    /// Reads the notes that admins change: the replays, and the dead letters.
    async fn follow_admin(&self, feed: &ShardFeed) -> Result<(), Refusal> {
        let known = self.update(|state, _| state.lanes.counts().dead_letters);
        self.save();
        let dead_letters = feed.own_notes(notes::DEAD, notes::conversation).await?;
        self.update(|state, _| state.lanes.recount_dead_letters(known, &dead_letters));
        // A replay that ends during the read would be found again.
        let running = self.update(|state, _| state.lanes.replay_keys());
        self.save();
        let replays = feed.own_notes(notes::REPLAY, notes::conversation).await?;
        let replays = replays.into_iter().filter(|note| !running.contains(&note.key));
        self.update(|state, now_ms| replays.for_each(|note| state.lanes.restore(now_ms, u64::MAX, note)));
        Ok(())
    }

    /// When the next request may start, if there is work and the webhook is active.
    fn due_ms(&self, config: &Config) -> Option<u64> {
        let due_ms = self.state.lock().lanes.due_ms().filter(|_| self.endpoint.is_active(config))?;
        Some(due_ms.max(self.endpoint.hold_until_ms()))
    }

    async fn keep_sending(self: &Arc<Self>) -> Result<(), Refusal> {
        let mut requests = JoinSet::new();
        loop {
            while let Some(ended) = requests.try_join_next() {
                ended.map_err(|_| Reason::Internal.with("a delivery has panicked"))?;
            }
            let config = self.config();
            let wait_ms = self.due_ms(&config).map(|due_ms| due_ms.saturating_sub(self.endpoint.now_ms()));
            if wait_ms != Some(0) {
                let _ = timeout(wait_ms.map_or(TICK, Duration::from_millis), self.has_work.notified()).await;
                continue;
            }
            let permit = self.endpoint.permit(&config).await;
            if self.due_ms(&self.config()).is_some_and(|due_ms| due_ms <= self.endpoint.now_ms()) {
                let action = self.update(|state, now_ms| state.lanes.take(now_ms));
                requests.spawn(self.clone().perform(action, permit));
            }
        }
    }

    async fn perform(self: Arc<Self>, mut next: Option<Action>, _permit: Permit) {
        while let Some(action) = next.take() {
            match action {
                Action::Load(id, from_seq, to_seq) => next = Box::pin(self.load(id, from_seq, to_seq)).await,
                Action::Send(id, entries) => self.send(&id, &entries).await,
            }
        }
    }

    async fn load(&self, id: JobId, from_seq: u64, to_seq: u64) -> Option<Action> {
        let config = self.config();
        let (conversation, with_content) = (id.conversation.clone(), config.settings.with_text());
        let max_entries = LOAD_ENTRIES.max(config.settings.max_batch());
        let read = FeedEventsRead { conversation, from_seq, to_seq, max_entries, with_content };
        let page = self.handlers.read_feed_events(&self.endpoint.app, read).await;
        self.update(|state, now_ms| match page {
            Ok(mut page) => {
                page.entries.retain(|entry| passes(&config.filter, entry));
                let upto = page.next_seq.checked_sub(1).unwrap_or(to_seq);
                state.lanes.loaded(now_ms, id, page.entries, upto)
            }
            Err(refusal) => {
                if !refusal.retryable {
                    state.report.note_error(now_ms, &format!("cannot read events: {}", refusal.reason));
                }
                state.lanes.postpone(now_ms + LOAD_RETRY_MS, &id);
                None
            }
        })
    }

    async fn send(&self, id: &JobId, entries: &[FeedEntry]) {
        let config = self.config();
        let (sent, entries) = match encode(&config, entries) {
            Ok(batch) => (self.endpoint.send(&config, &batch.id, batch.body).await, &entries[..batch.count]),
            Err(refusal) => {
                (Sent::Failed(Failure { error: refusal.message, retry_after_ms: 0, cause: Cause::Body }), entries)
            }
        };
        let rules = RetryRules {
            retry_for_ms: config.settings.retry_for_ms(),
            resumed_ms: config.stored.resumed_ms,
            may_defer: !config.settings.strict_order(),
        };
        self.update(|state, now_ms| match sent {
            Sent::Delivered => {
                state.report.status().last_success_ms = now_ms;
                state.lanes.delivered(now_ms, id, entries);
            }
            Sent::Gone => {
                state.report.note_error(now_ms, "HTTP status 410");
                state.lanes.postpone(now_ms, id);
            }
            Sent::Failed(failure) => {
                state.report.note_error(now_ms, &failure.error);
                if state.lanes.failed(now_ms, id, entries, &failure, rules) {
                    self.endpoint.webhooks.metrics.given_up.inc();
                }
            }
        });
    }
}

/// The request for the first of these entries. With batches on, a single entry is a batch too.
fn encode(config: &Config, entries: &[FeedEntry]) -> Result<Batch, Refusal> {
    let body = |entry: &FeedEntry| export::body(entry, config.settings.with_text());
    match entries.first() {
        Some(first) if config.settings.max_batch() <= 1 => {
            Ok(Batch { id: first.id.clone(), body: body(first)?, count: 1 })
        }
        _ => batch::encode(entries, body),
    }
}
