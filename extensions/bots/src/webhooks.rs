//! Delivers bots' inboxes to their webhooks. The holder of a shard's consumer `bots` serves the bots whose inbox is in that
//! shard, so the feed's lease keeps two workers from serving one bot. `crate::decisions::delivery` decides.

mod courier;
mod request;
mod suspended;

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use futures_util::{FutureExt, future::BoxFuture};
use prometheus_client::registry::Registry;
use stentor_api::decisions::bot::audience::CONSUMER;
use stentor_engine::bot::scope::user_of;
use stentor_proto::{
    ids::AppId,
    internal::{Integrations, StoredBot},
    reason::Reason,
    v1::Refusal,
};
use stentor_worker::{Consumer, Lease, ShardFeed};
use tokio::{sync::watch, task::JoinSet, time::sleep};

use self::{courier::Courier, request::Metrics, suspended::SuspendedBots};
use crate::{decisions::delivery::webhook_of, inboxes::BotInboxes};

/// How often this node's copy of the settings is checked for changes.
const TICK: Duration = Duration::from_millis(250);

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
                        let courier =
                            Courier::new(lease.clone(), self.metrics.clone(), self.suspended.clone(), busy.clone());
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
