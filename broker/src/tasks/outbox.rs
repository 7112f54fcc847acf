//! Carries a shard's outbox to the users' shards: who was added to or removed from which conversation. Must never take an
//! item out before the user's shard has it.

use std::{sync::Arc, time::Duration};

use futures_util::future::join_all;
use stentor_engine::{
    command,
    effect::Outcome,
    key::{Kind, Parts, RowKey},
    limits,
};
use stentor_proto::{
    ids::{AppId, ConversationId, META_SHARD, Seq, ShardId, UserId},
    internal::Command,
};
use tokio::sync::Semaphore;

use crate::{
    node::{Node, router},
    replica::shard::HostedShard,
};

/// Items that are taken up together.
const PAGE: usize = limits::OUTBOX_DONE_ITEMS;
/// After a failure it begins anew this much later.
const AGAIN: Duration = Duration::from_secs(2);

/// An item, from its row's key.
struct Item {
    app: AppId,
    conversation: ConversationId,
    seq: Seq,
    user: UserId,
    removed: bool,
}

/// Runs beside one replica and works while it leads; until the broker stops.
pub(crate) async fn run(node: Arc<Node>, hosted: Arc<HostedShard>) {
    if hosted.shard == META_SHARD {
        return;
    }
    let mut leadership = hosted.leadership.clone();
    loop {
        let ready = leadership.borrow_and_update().ready;
        let done = !ready || carry(&node, &hosted).await;
        tokio::select! {
            () = hosted.end.cancelled() => return,
            changed = leadership.changed() => if changed.is_err() { return },
            () = hosted.effects.outbox.notified() => {}
            () = tokio::time::sleep(AGAIN), if !done => {}
        }
    }
}

/// Carries all that is there. False: something is left for later.
async fn carry(node: &Node, hosted: &HostedShard) -> bool {
    let (mut after, mut all): (Option<RowKey>, _) = (None, true);
    loop {
        let rows = hosted.reader.outbox(after.as_ref(), PAGE);
        let Some((last, _)) = rows.last() else { return all };
        if !hosted.ready() {
            return false;
        }
        let items: Vec<Item> = rows.iter().filter_map(|(key, removed)| item(key, *removed)).collect();
        // Each waits for a commit that others can share.
        let room = Semaphore::new(limits::OUTBOX_IN_FLIGHT);
        let of_conversations = items.chunk_by(|a, b| a.app == b.app && a.conversation == b.conversation);
        let carried = join_all(of_conversations.map(|items| carry_some(node, hosted, items, &room))).await;
        all &= carried.into_iter().all(|carried| carried);
        after = Some(last.clone());
    }
}

fn item(key: &RowKey, removed: bool) -> Option<Item> {
    let text = |bytes| std::str::from_utf8(bytes).ok();
    let parts = Parts::of(key.as_bytes()).filter(|parts| parts.kind == Kind::Outbox)?;
    let (seq, user) = parts.sub.split_first_chunk::<8>()?;
    Some(Item {
        app: AppId::new(text(parts.app)?).ok()?,
        conversation: ConversationId::new(text(parts.id)?).ok()?,
        seq: Seq(u64::from_be_bytes(*seq)),
        user: UserId::new(text(user)?).ok()?,
        removed,
    })
}

/// Tells the users' shards of items of one conversation, then takes those out that were told.
async fn carry_some(node: &Node, hosted: &HostedShard, items: &[Item], room: &Semaphore) -> bool {
    let heard = join_all(items.iter().map(|item| tell(node, item, room))).await;
    let told: Vec<_> = items.iter().zip(heard).filter(|(_, heard)| *heard).map(|(item, _)| item).collect();
    let Some(first) = told.first() else { return false };
    let done: Vec<_> = told.iter().map(|item| (item.seq, item.user.clone())).collect();
    let command = command::outbox_done(&first.app, &first.conversation, &done);
    let taken_out = propose(node, hosted.shard, &command, room).await;
    told.len() == items.len() && matches!(taken_out, Some(Outcome::Done | Outcome::Accepted { .. }))
}

async fn tell(node: &Node, item: &Item, room: &Semaphore) -> bool {
    let Item { app, conversation, seq, user, removed } = item;
    let Some(view) = node.meta.view() else { return false };
    let Some(shard) = view.slots.shard_of_id(app.as_str(), user.as_str()) else { return false };
    let command = command::user_conversation(app, user, conversation, *seq, *removed);
    match propose(node, shard, &command, room).await {
        Some(Outcome::Refused { reason, .. }) => {
            // The user's shard will not take it, now or later: keeping the item would only fill the outbox.
            tracing::warn!(
                event = "list_full",
                %app,
                %user,
                %conversation,
                reason = reason.code(),
                "a user's list cannot grow"
            );
            !reason.retryable()
        }
        told => told.is_some(),
    }
}

/// `None`: the shard cannot be reached yet.
async fn propose(node: &Node, shard: ShardId, command: &Command, room: &Semaphore) -> Option<Outcome> {
    // It is never closed.
    let _room = room.acquire().await;
    let proposed = router::propose(node, shard, command::encode(command)).await;
    proposed.inspect_err(|refusal| tracing::debug!(%shard, reason = refusal.reason, "the outbox waits")).ok()
}
