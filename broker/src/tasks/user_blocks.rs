//! Tells direct conversations that one of their two users blocks the other, or does so no more. `apply` in the user's shard
//! only says that there is something to tell; the shard's leader tells it, again and again if need be. Must never take for told
//! what the conversation may not have applied.

use std::{sync::Arc, time::Duration};

use futures_util::{StreamExt, stream::FuturesUnordered};
use stentor_engine::{
    command,
    effect::Outcome,
    key::{Entity, Kind, Parts, RowKey},
    rows::Row,
};
use stentor_proto::{
    ids::{AppId, ConversationId, UserId},
    internal::{BlockedRow, Command},
};
use tokio::time::{Instant, sleep_until};

use crate::{
    node::{Node, router},
    replica::{shard::HostedShard, untold::Whose},
};

/// Users whose blocks are told at once.
const AT_ONCE: usize = 16;
/// After a failure it begins anew this much later.
const AGAIN: Duration = Duration::from_secs(2);
/// Rows of one scan of the users whom one blocks.
const SCAN_ROWS: usize = 1_000;

/// Tells what there is to tell, until the broker stops.
pub(crate) async fn run(node: Arc<Node>) {
    let untold = &node.hook.untold;
    let mut under_way = FuturesUnordered::new();
    loop {
        while under_way.len() < AT_ONCE
            && let Some(whose) = untold.next()
        {
            under_way.push(tell_all(&node, whose));
        }
        let due = untold.due().filter(|_| under_way.len() < AT_ONCE);
        tokio::select! {
            Some(left) = under_way.next(), if !under_way.is_empty() => {
                left.into_iter().for_each(|whose| untold.add(whose, Instant::now() + AGAIN));
            }
            () = untold.come.notified() => {}
            () = sleep_until(due.unwrap_or_else(Instant::now)), if due.is_some() => {}
            () = node.stop.cancelled() => return,
        }
    }
}

/// The same user again if something is left to be told.
async fn tell_all(node: &Node, whose: Whose) -> Option<Whose> {
    let (shard, app, user) = &whose;
    let (Some(hosted), Ok(app), Ok(user)) = (node.replicas.get(*shard), AppId::new(app), UserId::new(user)) else {
        return None;
    };
    // Another leader hears of it with the user's next move.
    let all = !hosted.ready() || Telling { node, hosted: &hosted, app, user }.all().await;
    (!all).then_some(whose)
}

struct Telling<'a> {
    node: &'a Node,
    hosted: &'a HostedShard,
    app: AppId,
    user: UserId,
}

impl Telling<'_> {
    /// False: something is left.
    async fn all(&self) -> bool {
        let of = Entity::user(self.app.as_str(), self.user.as_str()).key(Kind::Blocked, &[]);
        let (mut after, mut all): (Option<RowKey>, _) = (None, true);
        loop {
            let Ok(rows) = self.hosted.reader.scan(of.as_bytes(), after.as_ref(), SCAN_ROWS).await else {
                return false;
            };
            for (key, row) in &rows {
                let Row::Blocked(row) = row else { continue };
                let other = Parts::of(key.as_bytes()).and_then(|parts| UserId::new(parts.sub).ok());
                if let Some(other) = other.filter(|_| !row.told) {
                    all &= self.one(&other, *row).await;
                }
            }
            if rows.len() < SCAN_ROWS {
                return all;
            }
            after = rows.into_iter().last().map(|(key, _)| key);
        }
    }

    async fn one(&self, other: &UserId, row: BlockedRow) -> bool {
        let conversation = ConversationId::direct(&self.user, other);
        let blocked = command::blocked(&self.app, &conversation, &self.user, row.seq, row.lifted);
        let heard = match self.propose(conversation.as_str(), &blocked).await {
            // There is none. If it begins later, the user's shard hears of that and there is something to tell again.
            Some(Outcome::Refused { reason, .. }) => !reason.retryable(),
            heard => heard.is_some(),
        };
        let told = command::block_told(&self.app, &self.user, other, row.seq);
        heard && matches!(self.propose(self.user.as_str(), &told).await, Some(Outcome::Done))
    }

    /// `None`: the shard of this conversation or user cannot be reached yet.
    async fn propose(&self, id: &str, made: &Command) -> Option<Outcome> {
        let shard = self.node.meta.view()?.slots.shard_of_id(self.app.as_str(), id)?;
        let proposed = router::propose(self.node, shard, command::encode(made)).await;
        proposed
            .inspect_err(|refusal| tracing::debug!(%shard, reason = refusal.reason, "a block waits to be told"))
            .ok()
    }
}
