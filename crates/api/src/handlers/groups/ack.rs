//! Serves `Feed/Ack`. An acknowledgement is durable when it returns. A node writes at most one log entry per consumer and
//! shard every 200 ms, which carries all acknowledgements that have waited for it.

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    time::Duration,
};

use futures_util::{StreamExt, stream};
use parking_lot::Mutex;
use stentor_proto::{
    ids::{AppId, ShardId},
    internal::{FeedProgress, ShardCursor},
    reason::Reason,
    v1::{AckRequest, AckResponse, Refusal},
};
use tokio::time::{Instant, sleep_until};

use super::{SHARDS_AT_ONCE, is, once_heard, position, pull::for_caller};
use crate::{Handlers, decisions::consumer_groups::consumer};

const PACE: Duration = Duration::from_millis(200);
/// When a node remembers more leases, it forgets all. That costs one more log entry for each.
const MAX_LEASES: usize = 16_384;

/// App, the group's epoch, shard and holder.
type Lease = (AppId, u64, u32, u64);

/// What a node has saved lately. It keeps a repeated position from waking a shard that has become idle.
#[derive(Default)]
pub(crate) struct Acks(Mutex<BTreeMap<Lease, Arc<Saves>>>);

#[derive(Default)]
struct Saves {
    /// The highest position that waits for the next command.
    wanted: AtomicU64,
    /// The saved position, and when the last command was proposed.
    last: tokio::sync::Mutex<(u64, Option<Instant>)>,
}

impl Acks {
    fn of(&self, lease: Lease) -> Arc<Saves> {
        let mut all = self.0.lock();
        if all.len() >= MAX_LEASES {
            all.clear();
        }
        all.entry(lease).or_default().clone()
    }
}

impl Handlers {
    /// Saves a position. The caller may act for the app.
    pub(crate) async fn ack(&self, app: &AppId, request: AckRequest) -> Result<AckResponse, Refusal> {
        let group = self.known_group(app, &request.group).await?;
        let position = position::decode(&request.position, self.feed_instance()?, &group)?;
        let is_placed = |cursor: &ShardCursor, shards: &[ShardId]| shards.binary_search(&ShardId(cursor.shard)).is_ok();
        // Another node may have heard of a split first.
        let heard = || self.feed_shards().ok().filter(|all| position.shards.iter().all(|it| is_placed(it, all)));
        once_heard(heard)
            .await
            .ok_or_else(|| Reason::Unavailable.with("this node does not know a shard of `position`"))?;
        let (name, mut saves) = (consumer(&group.name), Vec::new());
        for cursor in position::divide(&position.shards, &self.feed_slots()).into_values() {
            let is_inherited = position.shards.binary_search_by_key(&cursor.shard, |it| it.shard).is_err();
            if cursor.position > cursor.start {
                let saved = self.ack_shard(app, (&name, group.epoch), cursor);
                saves.push(async move {
                    match saved.await {
                        // The consumer of another part has claimed the child, and reads these entries again.
                        Err(refusal) if is_inherited && is(&refusal, Reason::FeedTaken) => Ok(()),
                        saved => saved,
                    }
                });
            }
        }
        // One shard's refusal must not cancel the others.
        let saved: Vec<_> = stream::iter(saves).buffer_unordered(SHARDS_AT_ONCE).collect().await;
        let refusal = saved.into_iter().filter_map(Result::err).min_by_key(|refusal| refusal.retryable);
        refusal.map_or(Ok(AckResponse {}), |refusal| Err(for_caller(refusal)))
    }

    async fn ack_shard(&self, app: &AppId, (name, epoch): (&str, u64), cursor: ShardCursor) -> Result<(), Refusal> {
        let saves = self.cluster.services().acks.of((app.clone(), epoch, cursor.shard, cursor.holder));
        saves.wanted.fetch_max(cursor.position, Relaxed);
        let mut last = saves.last.lock().await;
        if last.0 >= cursor.position {
            return Ok(());
        }
        if let Some(proposed_at) = last.1 {
            sleep_until(proposed_at + PACE).await;
        }
        let position = saves.wanted.swap(0, Relaxed).max(cursor.position);
        last.1 = Some(Instant::now());
        let progress = FeedProgress { consumer: name.into(), position: Some(position), ..Default::default() };
        self.save_progress(app, ShardId(cursor.shard), cursor.holder, vec![progress]).await?;
        last.0 = position;
        Ok(())
    }
}
