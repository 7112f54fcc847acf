//! Reports cursor moves to the conversations' shards as receipts, in the background, so that moving a cursor never
//! waits for it.

use std::{sync::Arc, time::Duration};

use futures_util::{StreamExt, stream::FuturesUnordered};
use parking_lot::Mutex;
use stentor_engine::{
    command,
    conversation::receive::receive,
    limits,
    receipts::{self, Key},
};
use stentor_proto::{
    ids::{AppId, ConversationId, Seq, UserId},
    internal::Position,
};
use tokio::{
    sync::Notify,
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
    /// These cursors of a user have moved, and his shard has them.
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

    /// These did not reach their conversation, and go with the next ones.
    fn again(&self, of: &Key, positions: Vec<Position>) {
        let (now_ms, mut waiting) = (self.now_ms(), self.waiting.lock());
        for Position { user, delivered, read } in positions {
            if let Ok(user) = UserId::new(&user) {
                waiting.moved(of.clone(), &user, (Seq(delivered), Seq(read)), now_ms);
            }
        }
    }

    fn now_ms(&self) -> u64 {
        self.began.elapsed().as_millis() as u64
    }

    fn next(&self) -> Option<(Key, Vec<Position>)> {
        self.waiting.lock().next(self.now_ms())
    }

    fn due(&self) -> Option<Instant> {
        self.waiting.lock().due_ms().map(|due_ms| self.began + Duration::from_millis(due_ms))
    }
}

/// Tells what waits at this node, until it is dropped.
pub async fn tell_receipts(cluster: Arc<dyn Cluster>) {
    let receipts = &cluster.services().receipts;
    let mut under_way = FuturesUnordered::new();
    loop {
        while under_way.len() < limits::RECEIPTS_IN_FLIGHT
            && let Some((of, positions)) = receipts.next()
        {
            under_way.push(tell(&*cluster, of, positions));
        }
        let due = receipts.due().filter(|_| under_way.len() < limits::RECEIPTS_IN_FLIGHT);
        tokio::select! {
            Some(()) = under_way.next(), if !under_way.is_empty() => {}
            () = receipts.changed.notified() => {}
            () = sleep_until(due.unwrap_or(receipts.began)), if due.is_some() => {}
        }
    }
}

async fn tell(cluster: &dyn Cluster, of: Key, positions: Vec<Position>) {
    let (app, conversation) = &of;
    let command = receive(app, conversation, positions.clone());
    // Brokers of an earlier release would not know it.
    if command::since(&command) > cluster.level() {
        return;
    }
    let Ok(shard) = cluster.shard_of(app, conversation.as_str()) else { return };
    let patience = Duration::from_millis(limits::RECEIPT_PATIENCE_MS);
    let told = timeout(patience, cluster.propose(shard, command::encode(&command))).await;
    let refusal = told.map(|told| told.map_or_else(Some, |outcomes| outcomes.first()?.refusal()));
    if !refusal.is_ok_and(|refusal| refusal.is_none_or(|refusal| !refusal.retryable)) {
        // Messages that vanish once they are read wait for it.
        cluster.services().receipts.again(&of, positions);
    }
}
