//! Delivers bots' inboxes to their webhooks. The holder of a shard's consumer `bots` serves the bots whose inbox is in that
//! shard, so the feed's lease keeps two workers from serving one bot. `stentor_engine::bot::delivery` decides.

mod request;
mod suspended;

use std::{
    collections::BTreeMap,
    sync::{Arc, Weak},
    time::Duration,
};

use futures_util::{FutureExt, future::BoxFuture};
use prometheus_client::registry::Registry;
use stentor_engine::{
    bot::{
        audience::CONSUMER,
        delivery::{Delivery, ROUND_MS, Read, webhook_of},
        scope::user_of,
    },
    rules::LEVEL_6,
};
use stentor_proto::{
    ids::AppId,
    internal::{Integrations, StoredBot},
    reason::Reason,
    v1::{Bot, BotUpdate, Refusal},
};
use stentor_worker::{Consumer, Lease, ShardFeed};
use tokio::{
    sync::watch,
    task::JoinSet,
    time::{Instant, sleep},
};

use self::{
    request::Metrics,
    suspended::{SuspendedBots, is_suspension},
};
use crate::inboxes::BotInboxes;

/// How often this node's copy of the settings is checked for changes.
const TICK: Duration = Duration::from_millis(250);
/// The longest wait for an update. Each read wakes a parked shard.
const IDLE: Duration = Duration::from_secs(3_600);
/// The same after a delivery. A read that ends without updates makes the bot idle.
const LINGER: Duration = Duration::from_millis(500);
/// Requests are sent only this long after the shard's leader has confirmed the lease.
const LEASE: Duration = Duration::from_secs(1);

/// Runs the deliveries beside the consumer that fills the inboxes.
pub(crate) struct BotWebhooks {
    inboxes: BotInboxes,
    metrics: Metrics,
    suspended: SuspendedBots,
}

impl BotWebhooks {
    /// Registers the metrics.
    pub(crate) fn new(registry: &mut Registry) -> Self {
        Self {
            inboxes: BotInboxes::new(registry),
            metrics: Metrics::new(registry),
            suspended: SuspendedBots::default(),
        }
    }

    /// Keeps one task per bot, and tells it of its settings. A change lets a request in flight finish.
    async fn serve(&self, lease: Arc<Lease>, busy: Arc<()>) -> Refusal {
        let (mut tasks, mut version) = (JoinSet::new(), None);
        let mut served: BTreeMap<u64, watch::Sender<StoredBot>> = BTreeMap::new();
        loop {
            let integrations = lease.cluster.integrations(&lease.app);
            if version.replace(integrations.version) != Some(integrations.version) {
                let mut known = std::mem::take(&mut served);
                for stored in &integrations.bots {
                    let Some(bot) = &stored.bot else { continue };
                    if let Some(settings) = known.remove(&bot.number) {
                        settings.send_if_modified(|old| std::mem::replace(old, stored.clone()) != *stored);
                        served.insert(bot.number, settings);
                    } else if webhook_of(stored).is_some() && lease.has_user(&bot.user) {
                        let (settings, changes) = watch::channel(stored.clone());
                        let courier = Courier {
                            lease: lease.clone(),
                            metrics: self.metrics.clone(),
                            suspended: self.suspended.clone(),
                            delivery: Delivery::default(),
                            started_at: Instant::now(),
                            confirmed_at: None,
                            busy: Some(busy.clone()),
                        };
                        tasks.spawn(courier.run(changes, Arc::downgrade(&busy)));
                        served.insert(bot.number, settings);
                    }
                }
            }
            tokio::select! {
                () = sleep(TICK) => {}
                Some(ended) = tasks.join_next() => match ended {
                    Ok(Ok(())) => {}
                    Ok(Err(refusal)) => return refusal,
                    Err(_) => return Reason::Internal.with("a bot's delivery has panicked"),
                }
            }
        }
    }
}

impl Consumer for BotWebhooks {
    fn names(&self, _: &AppId, integrations: &Integrations) -> Vec<String> {
        if integrations.bots.is_empty() { Vec::new() } else { vec![CONSUMER.into()] }
    }

    fn inboxes(&self, app: &AppId, integrations: &Integrations) -> Vec<String> {
        let bots = integrations.bots.iter().filter(|bot| webhook_of(bot).is_some()).map(user_of);
        bots.filter(|bot| !self.suspended.contains(app, bot)).map(str::to_owned).collect()
    }

    fn take_requested_runs(&self) -> Vec<AppId> {
        self.suspended.take_resumed()
    }

    fn run(self: Arc<Self>, feed: ShardFeed) -> BoxFuture<'static, Result<(), Refusal>> {
        Box::pin(async move {
            let (lease, busy) = (feed.lease(), Arc::new(()));
            let holders = Arc::downgrade(&busy);
            feed.stop_when_idle(move |_| holders.strong_count() == 1);
            tokio::select! {
                ended = self.inboxes.consume(feed).boxed() => ended,
                refusal = self.serve(lease, busy) => Err(refusal),
            }
        })
    }
}

/// Delivers one bot's updates, one at a time.
struct Courier {
    lease: Arc<Lease>,
    metrics: Metrics,
    suspended: SuspendedBots,
    delivery: Delivery,
    started_at: Instant,
    /// When the lease was last confirmed.
    confirmed_at: Option<Instant>,
    /// Keeps the consumer running until a read has confirmed all updates and found no more, or the bot is suspended.
    busy: Option<Arc<()>>,
}

impl Courier {
    /// Ends when the bot is removed, or with an error when the lease is lost.
    async fn run(mut self, mut settings: watch::Receiver<StoredBot>, busy: Weak<()>) -> Result<(), Refusal> {
        while settings.has_changed().is_ok() {
            let stored = settings.borrow_and_update().clone();
            let bot = stored.bot.clone().unwrap_or_default();
            let is_active = webhook_of(&stored).is_some();
            let wait = if is_active && let Some(refusal) = self.refusal(&bot).await {
                let _ = self.confirm(&bot).await;
                if is_suspension(&refusal) {
                    self.suspended.insert(&self.lease.handlers, &self.lease.app, &bot.user);
                    self.busy = None;
                }
                TICK
            } else if is_active {
                let read = tokio::select! {
                    biased;
                    _ = settings.changed() => {
                        self.delivery.wake();
                        continue;
                    }
                    read = self.read(&bot) => read,
                };
                let has_work = self.delivery.has_waiting() || !read.as_ref().is_ok_and(Vec::is_empty);
                self.busy = busy.upgrade().filter(|_| has_work);
                match read {
                    Ok(_) if self.refusal(&bot).await.is_some() => Duration::ZERO,
                    Ok(updates) => self.deliver(&stored, &bot, &updates).await?,
                    Err(refusal) => {
                        let (app, bot, reason) = (self.lease.app.as_str(), bot.user.as_str(), refusal.reason.as_str());
                        tracing::debug!(app, bot, reason, "cannot read a bot's inbox");
                        self.backoff(0)
                    }
                }
            } else {
                let _ = self.confirm(&bot).await;
                if stored.webhook.as_ref().is_none_or(|webhook| webhook.url.is_empty()) {
                    self.report(&bot, "").await;
                }
                self.busy = None;
                IDLE
            };
            if !wait.is_zero() && tokio::time::timeout(wait, settings.changed()).await.is_ok() {
                self.delivery.wake();
            }
        }
        Ok(())
    }

    /// Why the bot's token is refused now. A suspension is no part of its settings.
    async fn refusal(&self, bot: &Bot) -> Option<Refusal> {
        self.lease.handlers.bot_caller(&self.lease.app, &bot.user).await.err()
    }

    /// Confirms what was delivered, and returns the next updates with their present content.
    async fn read(&mut self, bot: &Bot) -> Result<Vec<BotUpdate>, Refusal> {
        let now_ms = self.now_ms();
        let Read { after, limit, retry_in_ms } = self.delivery.next_read(now_ms);
        if retry_in_ms.is_some() {
            self.confirm(bot).await?;
        }
        let wait = retry_in_ms.map_or(if self.busy.is_some() { LINGER } else { IDLE }, Duration::from_millis);
        let Lease { handlers, app, .. } = &*self.lease;
        Box::pin(handlers.read_updates(app, bot, (after, retry_in_ms.is_some()), limit, wait)).await
    }

    /// Also runs before a pause, so that no other holder and no poll repeats what was delivered. The next read makes up for a failure.
    async fn confirm(&mut self, bot: &Bot) -> Result<(), Refusal> {
        for (after, upto) in self.delivery.unconfirmed() {
            Box::pin(self.lease.handlers.confirm_updates(&self.lease.app, bot, after, upto)).await?;
        }
        self.delivery.confirmed();
        Ok(())
    }

    fn now_ms(&self) -> u64 {
        self.started_at.elapsed().as_millis() as u64
    }

    /// Delivers the first of these updates, and the next ones while they are fresh. Returns the wait before the next round.
    async fn deliver(&mut self, stored: &StoredBot, bot: &Bot, updates: &[BotUpdate]) -> Result<Duration, Refusal> {
        self.delivery.begin_round(updates);
        if updates.is_empty() {
            return Ok(Duration::ZERO);
        }
        if self.confirmed_at.is_none_or(|at| at.elapsed() >= LEASE) {
            let asked_at = Instant::now();
            self.lease.confirm().await?;
            self.confirmed_at = Some(asked_at);
            if asked_at.elapsed() >= LEASE {
                return Ok(Duration::ZERO);
            }
        }
        let began = Instant::now();
        for update in updates {
            let began_ms = self.now_ms();
            if !self.delivery.admit(began_ms, update) {
                continue;
            }
            if let Err(failure) = Box::pin(request::send(&self.lease, &self.metrics, stored, update)).await {
                let (times, may_hold) = ((began_ms, self.now_ms()), self.lease.cluster.level() >= LEVEL_6);
                let all_wait = self.delivery.failed(times, update, &failure, may_hold);
                let _ = self.confirm(bot).await;
                self.report(bot, &failure.error).await;
                return Ok(if all_wait { self.backoff(failure.retry_after_ms) } else { Duration::ZERO });
            }
            self.delivery.delivered(update);
            if began.elapsed() >= Duration::from_millis(ROUND_MS) {
                break;
            }
        }
        if !self.delivery.has_waiting() {
            self.report(bot, "").await;
        }
        Ok(Duration::ZERO)
    }

    fn backoff(&mut self, retry_after_ms: u64) -> Duration {
        Duration::from_millis(self.delivery.wait_ms(retry_after_ms, self.lease.cluster.host().random::<u64>()))
    }

    /// Stores the error of the last attempt, which is empty after a success, if it is news.
    async fn report(&mut self, bot: &Bot, error: &str) {
        let Lease { handlers, app, cluster, .. } = &*self.lease;
        let now_ms = cluster.host().wall_ms();
        if self.delivery.is_news(error, now_ms)
            && Box::pin(handlers.set_webhook_error(app, &bot.user, error)).await.is_ok()
        {
            self.delivery.reported(error, now_ms);
        }
    }
}
