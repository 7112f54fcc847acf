//! Delivers one bot's inbox in rounds. With one connection it sends all updates in order. With more, each conversation's are a
//! run beside the others.

use std::{
    sync::{Arc, Weak},
    time::Duration,
};

use futures_util::future::try_join_all;
use stentor_proto::{
    internal::StoredBot,
    reason::Reason,
    v1::{Bot, BotUpdate, Refusal},
};
use stentor_worker::{Lease, decisions::Failure};
use tokio::{
    sync::watch,
    task::{JoinError, JoinSet},
    time::Instant,
};

use super::{
    TICK,
    request::{Metrics, Receiver},
    suspended::{SuspendedBots, is_suspension},
};
use crate::decisions::delivery::{Delivery, ROUND_MS, Read, Run, webhook_of};

/// The longest wait for an update. Each read wakes a parked shard.
const IDLE: Duration = Duration::from_secs(3_600);
/// The same after a delivery. A read that ends without updates makes the bot idle.
const LINGER: Duration = Duration::from_millis(500);
/// Requests are sent only this long after the shard's leader has confirmed the lease.
const LEASE: Duration = Duration::from_secs(1);

/// The result of a run.
struct Ended {
    run: Run,
    delivered: usize,
    /// With the start and the end of the attempt.
    failure: Option<((u64, u64), Failure)>,
}

fn connections_of(stored: &StoredBot) -> usize {
    webhook_of(stored).map_or(0, |webhook| webhook.max_connections as usize).max(1)
}

async fn send_run(receiver: Arc<Receiver>, run: Run, started_at: Instant) -> Ended {
    let now_ms = || started_at.elapsed().as_millis() as u64;
    let (end_ms, mut delivered, mut failure) = (now_ms() + ROUND_MS, 0, None);
    while let Some(update) = run.updates.get(delivered).filter(|_| failure.is_none()) {
        let began_ms = now_ms();
        if delivered > 0 && began_ms >= end_ms {
            break;
        }
        match Box::pin(receiver.send(update)).await {
            Ok(()) => delivered += 1,
            Err(error) => failure = Some(((began_ms, now_ms()), error)),
        }
    }
    Ended { run, delivered, failure }
}

/// One worker's delivery to one bot.
pub(super) struct Courier {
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
    pub(super) fn new(lease: Arc<Lease>, metrics: Metrics, suspended: SuspendedBots, busy: Arc<()>) -> Self {
        let (delivery, started_at) = (Delivery::default(), Instant::now());
        Self { lease, metrics, suspended, delivery, started_at, confirmed_at: None, busy: Some(busy) }
    }

    /// Ends when the bot is removed, or with an error when the lease is lost.
    pub(super) async fn run(mut self, mut settings: watch::Receiver<StoredBot>, busy: Weak<()>) -> Result<(), Refusal> {
        let (mut runs, mut ended, mut known) = (JoinSet::new(), None, None::<Arc<Receiver>>);
        while settings.has_changed().is_ok() {
            let stored = settings.borrow_and_update().clone();
            let (bot, connections) = (stored.bot.clone().unwrap_or_default(), connections_of(&stored));
            let receiver = known.filter(|known| known.stored == stored);
            let receiver = receiver.unwrap_or_else(|| Receiver::new(self.lease.clone(), self.metrics.clone(), stored));
            known = Some(receiver.clone());
            // The end of a run interrupts a read. The next read does not wait, so that it is not interrupted again.
            let may_wait = ended.is_none();
            let pause = self.end_runs(&bot, (&mut runs, ended.take()), connections).await?;
            let wait = if !pause.is_zero() {
                pause
            } else if webhook_of(&receiver.stored).is_none() {
                let _ = self.confirm(&bot).await;
                if receiver.stored.webhook.as_ref().is_none_or(|webhook| webhook.url.is_empty()) {
                    self.report(&bot, "").await;
                }
                self.busy = None;
                IDLE
            } else if let Some(refusal) = self.refusal(&bot).await {
                let _ = self.confirm(&bot).await;
                if is_suspension(&refusal) {
                    self.suspended.insert(&self.lease.handlers, &self.lease.app, &bot.user);
                    self.busy = None;
                }
                TICK
            } else {
                let next = self.delivery.next_read(self.now_ms());
                let idle = if self.busy.is_some() { LINGER } else { IDLE };
                let wait = if may_wait { next.retry_in_ms.map_or(idle, Duration::from_millis) } else { Duration::ZERO };
                let read = tokio::select! {
                    biased;
                    _ = settings.changed() => {
                        self.delivery.wake();
                        continue;
                    }
                    read = self.read(&bot, next, wait) => read,
                    Some(run) = runs.join_next(), if !wait.is_zero() => {
                        ended = Some(run);
                        continue;
                    }
                };
                let has_work = !may_wait || self.delivery.has_waiting() || !read.as_ref().is_ok_and(Vec::is_empty);
                self.busy = busy.upgrade().filter(|_| has_work);
                match read {
                    Ok(_) if self.refusal(&bot).await.is_some() => Duration::ZERO,
                    Ok(updates) => self.deliver(&receiver, &bot, updates, &mut runs).await?,
                    Err(refusal) => {
                        let (app, bot, reason) = (self.lease.app.as_str(), bot.user.as_str(), refusal.reason.as_str());
                        tracing::debug!(app, bot, reason, "cannot read a bot's inbox");
                        self.backoff(0)
                    }
                }
            };
            if !wait.is_zero() && tokio::time::timeout(wait, settings.changed()).await.is_ok() {
                self.delivery.wake();
            }
        }
        Ok(())
    }

    /// Takes the results of the runs that have ended, and waits for a free connection. Returns the wait before the next round.
    async fn end_runs(
        &mut self,
        bot: &Bot,
        (runs, mut first): (&mut JoinSet<Ended>, Option<Result<Ended, JoinError>>),
        connections: usize,
    ) -> Result<Duration, Refusal> {
        let (mut error, mut retry_after_ms) = (None, None);
        loop {
            let next = match first.take() {
                None if runs.len() >= connections => runs.join_next().await,
                first => first.or_else(|| runs.try_join_next()),
            };
            let Some(ended) = next else { break };
            let Ended { run, delivered, failure } =
                ended.map_err(|_| Reason::Internal.with("a request has panicked"))?;
            let all_wait = self.delivery.end_run(&run, delivered, failure.as_ref());
            if let Some((_, failure)) = failure {
                retry_after_ms = retry_after_ms.max(all_wait.then_some(failure.retry_after_ms));
                error = Some(failure.error);
            } else if !self.delivery.has_waiting() {
                error = Some(String::new());
            }
        }
        if let Some(error) = error {
            let _ = self.confirm(bot).await;
            self.report(bot, &error).await;
        }
        Ok(retry_after_ms.map_or(Duration::ZERO, |ms| self.backoff(ms)))
    }

    /// Why the bot's token is refused now. A suspension is no part of its settings.
    async fn refusal(&self, bot: &Bot) -> Option<Refusal> {
        self.lease.handlers.bot_caller(&self.lease.app, &bot.user).await.err()
    }

    /// Confirms what was delivered, and returns the next updates with their present content.
    async fn read(&mut self, bot: &Bot, next: Read, wait: Duration) -> Result<Vec<BotUpdate>, Refusal> {
        let Read { after, limit, retry_in_ms } = next;
        if retry_in_ms.is_some() {
            self.confirm(bot).await?;
        }
        let Lease { handlers, app, .. } = &*self.lease;
        Box::pin(handlers.read_updates(app, bot, (after, retry_in_ms.is_some()), limit, wait)).await
    }

    /// Also runs before a pause, so that no other holder and no poll repeats what was delivered. The next read makes up for a failure.
    async fn confirm(&mut self, bot: &Bot) -> Result<(), Refusal> {
        let Lease { handlers, app, .. } = &*self.lease;
        let ranges = self.delivery.unconfirmed().into_iter();
        let writes: Vec<_> =
            ranges.map(|(after, upto)| Box::pin(handlers.confirm_updates(app, bot, after, upto))).collect();
        try_join_all(writes).await?;
        self.delivery.confirmed();
        Ok(())
    }

    fn now_ms(&self) -> u64 {
        self.started_at.elapsed().as_millis() as u64
    }

    /// Delivers the first of these updates, and the next ones while they are fresh. Returns the wait before the next round.
    async fn deliver(
        &mut self,
        receiver: &Arc<Receiver>,
        bot: &Bot,
        updates: Vec<BotUpdate>,
        runs: &mut JoinSet<Ended>,
    ) -> Result<Duration, Refusal> {
        self.delivery.begin_round(&updates);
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
        let (began, connections) = (Instant::now(), connections_of(&receiver.stored));
        if connections > 1 {
            for run in self.delivery.start_runs(self.now_ms(), updates, connections) {
                runs.spawn(send_run(receiver.clone(), run, self.started_at));
            }
            return Ok(Duration::ZERO);
        }
        for update in &updates {
            let began_ms = self.now_ms();
            if !self.delivery.admit(began_ms, update) {
                continue;
            }
            if let Err(failure) = Box::pin(receiver.send(update)).await {
                let all_wait = self.delivery.failed((began_ms, self.now_ms()), update, &failure);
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
