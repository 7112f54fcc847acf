//! A consumer of the change feed that runs during the faults; `oracle::Delivered` has its invariant.
//!
//! It waits only by the leaders' hints, and follows the children of splits. Whenever a gateway crashes, it starts again from its
//! saved position.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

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
use crate::oracle::{self, History};

const NAME: &str = "group:simulation";
/// Entries after which the position is saved, and entries per read.
const BATCH: u32 = 16;
const RETRY_DELAY: Duration = Duration::from_millis(500);

/// What the consumer has got.
#[derive(Default)]
struct Delivered {
    entries: oracle::Delivered,
    /// The id at each position.
    ids: BTreeMap<(ShardId, u64), String>,
    /// The position of each id. A child keeps the positions of the entries that it inherits.
    positions: BTreeMap<String, u64>,
}

impl Delivered {
    fn add(&mut self, shard: ShardId, FeedItem { position, entry }: FeedItem) {
        let entry = entry.unwrap_or_default();
        if self.ids.insert((shard, position), entry.id.clone()).is_some_and(|first| first != entry.id) {
            self.entries.fail(format_args!("position {position} of shard {shard} has two entries"));
        }
        let first = *self.positions.entry(entry.id.clone()).or_insert(position);
        if first != position && entry.kind() == FeedEntryKind::Event {
            self.entries.fail(format_args!("{}: event {} has two positions", entry.conversation, entry.from_seq));
        }
        self.entries.add(&entry);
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
        shards.spawn(follow(cluster.clone(), app, delivered.clone()));
        Ok(Self { delivered, _shards: shards })
    }

    /// After healing: waits until every acknowledged event is delivered, and returns the violations.
    pub(super) async fn settle(self, history: &History, within: Duration) -> Vec<String> {
        let deadline = Instant::now() + within;
        while self.delivered.lock().entries.missing(history).is_some() && Instant::now() < deadline {
            sleep(RETRY_DELAY).await;
        }
        self.delivered.lock().entries.violations(history)
    }
}

/// Starts to read each shard when a gateway lists it.
async fn follow(cluster: Cluster, app: AppId, delivered: Arc<Mutex<Delivered>>) {
    let (mut known, mut tasks) = (BTreeSet::new(), JoinSet::new());
    loop {
        let listed = (0..cluster.gateways()).filter_map(|n| cluster.handlers(n)?.feed_shards().ok()).flatten();
        for shard in listed.filter(|shard| known.insert(*shard)) {
            tasks.spawn(run(cluster.clone(), (app.clone(), shard), delivered.clone()));
        }
        sleep(RETRY_DELAY).await;
    }
}

async fn run(cluster: Cluster, (app, shard): (AppId, ShardId), delivered: Arc<Mutex<Delivered>>) {
    for attempt in shard.0 as usize.. {
        let mut crashes = cluster.gateway_crashes();
        if let Some(handlers) = cluster.handlers(attempt % cluster.gateways()) {
            tokio::select! {
                _ = crashes.changed() => {}
                Err(refusal) = Box::pin(consume(&handlers, &app, shard, &delivered)) => if is_final(&refusal) {
                    return delivered.lock().entries.fail(format_args!("shard {shard}: {}", refusal.reason));
                },
            }
        }
        sleep(RETRY_DELAY).await;
    }
}

/// A late claim of this consumer's earlier attempt can take its lease, which ends with the next claim.
fn is_final(refusal: &Refusal) -> bool {
    !refusal.retryable && refusal.reason != Reason::FeedTaken.code()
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
