//! Says in the shards that this broker leads that a time has come: of messages that were to be sent later, and of others that
//! vanish. Whoever leads next says it again, which changes nothing.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use futures_util::{
    StreamExt,
    stream::{self, FuturesUnordered},
};
use stentor_engine::{
    command,
    key::{Kind, Parts, RowKey},
    limits,
};
use stentor_proto::{
    ids::{AppId, ConversationId},
    internal::Command,
};
use tokio::time::{MissedTickBehavior, interval};

use crate::{
    node::{Node, router},
    replica::shard::HostedShard,
};

/// How often it is looked what is due: people plan by the minute.
const LOOK: Duration = Duration::from_secs(1);
/// Of one shard at a time.
const PAGE: usize = 1_000;

/// Runs until the broker stops. A shard that gives no answer keeps no other one waiting.
pub(crate) async fn run(node: Arc<Node>) {
    let (mut look, mut busy, mut under_way) = (interval(LOOK), BTreeSet::new(), FuturesUnordered::new());
    look.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        tokio::select! {
            _ = look.tick() => {}
            Some(shard) = under_way.next() => {
                busy.remove(&shard);
                continue;
            }
            () = node.stop.cancelled() => return,
        }
        let is_due = |hosted: &HostedShard| hosted.ready() && !hosted.reader.due(node.wall_ms(), 1).is_empty();
        for hosted in node.replicas.all().iter().filter(|hosted| is_due(hosted)) {
            if busy.insert(hosted.shard) {
                let (node, hosted) = (&node, hosted.clone());
                under_way.push(async move {
                    tell(node, &hosted).await;
                    hosted.shard
                });
            }
        }
    }
}

async fn tell(node: &Node, hosted: &HostedShard) {
    let due = hosted.reader.due(node.wall_ms(), PAGE);
    let commands = due.iter().filter_map(command);
    let proposed = commands.map(|command| async move {
        // What cannot be said now is said again.
        let told = router::propose(node, hosted.shard, command::encode(&command)).await;
        told.inspect_err(|refusal| tracing::debug!(shard = %hosted.shard, reason = refusal.reason, "due later"))
    });
    stream::iter(proposed).buffer_unordered(limits::OUTBOX_IN_FLIGHT).for_each(async |_| ()).await;
}

fn command(key: &RowKey) -> Option<Command> {
    let text = |bytes| std::str::from_utf8(bytes).ok();
    let parts = Parts::of(key.as_bytes()).filter(|parts| parts.kind == Kind::Due)?;
    let (at_ms, no) = parts.sub.split_first_chunk::<8>()?;
    let (at_ms, no) = (u64::from_be_bytes(*at_ms), u64::from_be_bytes(no.try_into().ok()?));
    Some(command::due(&AppId::new(text(parts.app)?).ok()?, &ConversationId::new(text(parts.id)?).ok()?, at_ms, no))
}
