//! Reports cursor moves to the conversations' shards as receipts, in the background, so that moving a cursor never
//! waits for it.

use std::{sync::Arc, time::Duration};

use futures_util::{StreamExt, stream::FuturesUnordered};
use parking_lot::Mutex;
use stentor_engine::{command, conversation::read_state::receive::receive};
use stentor_flow::limits;
use stentor_proto::ids::{AppId, ConversationId, Seq, ShardId, UserId};
use stentor_session::receipts::{self, InFlight, Update};
use tokio::{
    sync::Notify,
    task::coop::consume_budget,
    time::{Instant, sleep_until, timeout},
};

use crate::Cluster;

/// What one node has to tell.
#[derive(Debug)]
pub struct Receipts {
    waiting: Mutex<receipts::Receipts>,
    /// Something comes earlier than all that was there.
    changed: Notify,
    began: Instant,
}

impl Default for Receipts {
    fn default() -> Self {
        Self { waiting: Mutex::default(), changed: Notify::new(), began: Instant::now() }
    }
}

impl Receipts {
    /// These cursors of a user have moved.
    pub fn moved(
        &self,
        app: &AppId,
        user: &UserId,
        delivered: &[(ConversationId, Seq)],
        read: &[(ConversationId, Seq)],
    ) {
        let now_ms = self.now_ms();
        let mut waiting = self.waiting.lock();
        let before = waiting.due_ms();
        for (conversation, seq) in delivered {
            waiting.moved((app.clone(), conversation.clone()), user, (*seq, Seq(0)), now_ms);
        }
        for (conversation, seq) in read {
            waiting.moved((app.clone(), conversation.clone()), user, (Seq(0), *seq), now_ms);
        }
        if waiting.due_ms() != before {
            self.changed.notify_one();
        }
    }

    fn retry(&self, update: Update) {
        self.waiting.lock().retry(update, self.now_ms());
    }

    fn now_ms(&self) -> u64 {
        self.began.elapsed().as_millis() as u64
    }

    fn next(&self) -> Option<Update> {
        self.waiting.lock().next(self.now_ms())
    }

    fn due(&self) -> Option<Instant> {
        self.waiting.lock().due_ms().map(|due_ms| self.began + Duration::from_millis(due_ms))
    }
}

/// Tells what waits at this node, until it is dropped.
pub async fn tell_receipts(cluster: Arc<dyn Cluster>) {
    let receipts = &cluster.services().receipts;
    let (cluster, mut running, mut in_flight) = (&*cluster, FuturesUnordered::new(), InFlight::default());
    loop {
        while in_flight.has_room()
            && let Some(mut update) = receipts.next()
        {
            let Ok(shard) = cluster.shard_of(&update.key.0, update.key.1.as_str()) else { continue };
            if in_flight.begin(shard, &mut update) {
                running.push(async move { (propose(cluster, shard, &update).await, shard, update) });
            } else {
                receipts.retry(update);
                consume_budget().await;
            }
        }
        let due = receipts.due().filter(|_| in_flight.has_room());
        tokio::select! {
            Some((is_final, shard, update)) = running.next(), if !running.is_empty() => {
                in_flight.end(shard, &update, is_final);
                if !is_final {
                    // Messages that vanish once they are read wait for it.
                    receipts.retry(update);
                }
            }
            () = receipts.changed.notified() => {}
            () = sleep_until(due.unwrap_or(receipts.began)), if due.is_some() => {}
        }
    }
}

/// False if the update needs a retry.
async fn propose(cluster: &dyn Cluster, shard: ShardId, update: &Update) -> bool {
    let command = receive(&update.key.0, &update.key.1, update.positions.clone());
    let limit = Duration::from_millis(limits::RECEIPT_PATIENCE_MS + update.defer_ms);
    let result = timeout(limit, cluster.propose_deferred(shard, command::encode(&command), update.defer_ms)).await;
    let refusal = result.map(|result| result.map_or_else(Some, |outcomes| outcomes.first()?.refusal()));
    refusal.is_ok_and(|refusal| refusal.is_none_or(|refusal| !refusal.retryable))
}
