//! A consumer of the change feed that runs during the faults, and its invariant: it gets every acknowledged event at least
//! once, and the first deliveries of a conversation are in order and without a gap.
//!
//! It waits only by the leaders' hints. Whenever a gateway crashes, it starts again from its saved position.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use parking_lot::Mutex;
use stentor_gateway::Handlers;
use stentor_proto::{
    ids::{AppId, ShardId},
    internal::{FeedItem, FeedProgress, FeedRead},
    reason::Reason,
    v1::{FeedEntryKind, Refusal},
};
use tokio::{
    task::JoinSet,
    time::{Instant, sleep},
};

use super::Cluster;
use crate::oracle::History;

const NAME: &str = "group:simulation";
/// Entries after which the position is saved, and entries per read.
const BATCH: u32 = 16;
const RETRY_DELAY: Duration = Duration::from_millis(500);

/// What the consumer has got.
#[derive(Default)]
struct Delivered {
    /// The highest seq of each conversation.
    heads: BTreeMap<String, u64>,
    /// The id at each position.
    ids: BTreeMap<(ShardId, u64), String>,
    violations: Vec<String>,
}

impl Delivered {
    fn add(&mut self, shard: ShardId, FeedItem { position, entry }: FeedItem) {
        let entry = entry.unwrap_or_default();
        if let Some(first) = self.ids.insert((shard, position), entry.id.clone()) {
            if first != entry.id {
                self.violations.push(format!("feed: position {position} of shard {shard} has two entries"));
            }
            return;
        }
        let head = self.heads.entry(entry.conversation.clone()).or_default();
        if entry.kind() == FeedEntryKind::Event && entry.from_seq != *head + 1 {
            self.violations.push(format!("feed: {}: event {} follows {head}", entry.conversation, entry.from_seq));
        }
        // A deletion takes a seq that has no event.
        *head = entry.to_seq.max(*head);
    }
}

/// The consumer of one run. Dropping it stops it.
pub(super) struct Feed {
    delivered: Arc<Mutex<Delivered>>,
    _shards: JoinSet<()>,
}

impl Feed {
    /// Opens the consumer, before any conversation exists.
    pub(super) async fn begin(cluster: &Cluster, app: AppId) -> Result<Self, String> {
        let (handlers, deadline) = (cluster.handlers(0).ok_or("no gateway runs")?, Instant::now() + 60 * RETRY_DELAY);
        while let Err(refusal) = Box::pin(handlers.open_consumer(&app, NAME)).await {
            if Instant::now() >= deadline {
                return Err(refusal.message);
            }
            sleep(RETRY_DELAY).await;
        }
        let (delivered, mut shards) = (Arc::<Mutex<Delivered>>::default(), JoinSet::new());
        for shard in handlers.feed_shards().map_err(|refusal| refusal.message)? {
            shards.spawn(run(cluster.clone(), (app.clone(), shard), delivered.clone()));
        }
        Ok(Self { delivered, _shards: shards })
    }

    /// After healing: waits until every acknowledged event is delivered, and returns the violations.
    pub(super) async fn settle(self, history: &History, within: Duration) -> Vec<String> {
        let deadline = Instant::now() + within;
        loop {
            let missing = history.operations.iter().find_map(|operation| {
                let (name, (seq, _)) = (&*operation.conversation, operation.event()?);
                let head = self.delivered.lock().heads.get(name).copied().unwrap_or_default();
                (seq > head).then(|| format!("feed: {name}: event {seq} was acknowledged, and the feed ends at {head}"))
            });
            if missing.is_none() || Instant::now() >= deadline {
                return self.delivered.lock().violations.iter().take(10).cloned().chain(missing).collect();
            }
            sleep(RETRY_DELAY).await;
        }
    }
}

async fn run(cluster: Cluster, (app, shard): (AppId, ShardId), delivered: Arc<Mutex<Delivered>>) {
    for attempt in shard.0 as usize.. {
        let mut crashes = cluster.gateway_crashes();
        if let Some(handlers) = cluster.handlers(attempt % cluster.gateways()) {
            tokio::select! {
                _ = crashes.changed() => {}
                Err(refusal) = Box::pin(consume(&handlers, &app, shard, &delivered)) => if is_final(&refusal) {
                    return delivered.lock().violations.push(format!("feed: shard {shard}: {}", refusal.reason));
                },
            }
        }
        sleep(RETRY_DELAY).await;
    }
}

/// A restarted gateway can get its first view from a broker that has not yet applied the present level again. A late claim
/// of this consumer's earlier attempt can take its lease. Both end with the next claim.
fn is_final(refusal: &Refusal) -> bool {
    !refusal.retryable && ![Reason::NotBuilt.code(), Reason::FeedTaken.code()].contains(&refusal.reason.as_str())
}

async fn consume(
    handlers: &Handlers,
    app: &AppId,
    shard: ShardId,
    delivered: &Mutex<Delivered>,
) -> Result<(), Refusal> {
    let mut read = FeedRead { consumer: NAME.into(), claim: true, max_entries: BATCH, ..FeedRead::default() };
    loop {
        let batch = handlers.read_feed(app, shard, read.clone()).await?;
        (read.claim, read.holder, read.after) = (false, batch.holder, Some(batch.next));
        batch.items.into_iter().for_each(|item| delivered.lock().add(shard, item));
        if batch.next >= batch.saved + u64::from(BATCH) {
            let progress = FeedProgress { consumer: NAME.into(), position: Some(batch.next), ..Default::default() };
            handlers.save_progress(app, shard, batch.holder, vec![progress]).await?;
        }
        if batch.next >= batch.head {
            handlers.feed_moved(app, shard, batch.next).await;
        }
    }
}
