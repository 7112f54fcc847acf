//! Waits for the placement that lists the child of a split. The wait ends with its arrival, not with a timer.

use std::{sync::Arc, time::Duration};

use stentor_engine::slots::{self, Slots};
use stentor_flow::limits;
use stentor_proto::{
    ids::{ShardId, Slot},
    reason::Reason,
    v1::Refusal,
};
use tokio::time::{Instant, timeout_at};

use super::{Node, meta_view::MetaView};

async fn view_where(
    node: &Node,
    deadline: Instant,
    holds: impl Fn(&MetaView) -> bool,
) -> Result<Arc<MetaView>, Refusal> {
    let mut views = node.meta.watch();
    loop {
        let view = views.borrow_and_update().clone();
        if let Some(view) = view.filter(|view| holds(view)) {
            return Ok(view);
        }
        let changed = node.stop.run_until_cancelled(timeout_at(deadline, views.changed())).await;
        if !matches!(changed, Some(Ok(Ok(())))) {
            return Err(Reason::Unavailable.with("a shard was split, and the new placement has not arrived"));
        }
    }
}

/// The shard that has the slots which `shard` has refused. `WRONG_SHARD` if they are now in several shards.
pub(super) async fn after_split(
    node: &Node,
    shard: ShardId,
    needed: Option<Slots>,
    deadline: Instant,
) -> Result<ShardId, Refusal> {
    let needed = needed.ok_or(Reason::Unavailable)?;
    let is_newer = |view: &MetaView| view.slots.slots_of(shard).is_some_and(|own| !slots::covers(&own, &needed));
    let view = view_where(node, deadline, is_newer).await?;
    let shard_of = |slot| view.slots.shard_of(Slot(slot));
    let child = shard_of(needed.start).filter(|&child| shard_of(needed.end.saturating_sub(1)) == Some(child));
    child.ok_or_else(|| Reason::WrongShard.refusal())
}

/// The view, once it lists the shard of a cursor. Another broker may have heard of a split's end before this one.
pub(crate) async fn view_with(node: &Node, shard: ShardId) -> Result<Arc<MetaView>, Refusal> {
    let is_pending = |view: &MetaView| {
        view.placement.shards.iter().any(|placed| placed.split.is_some_and(|split| split.child == shard.0))
    };
    node.meta.view().ok_or(Reason::Unavailable)?;
    view_where(node, Instant::now() + Duration::from_millis(limits::CALL_PATIENCE_MS), |view| !is_pending(view)).await
}
