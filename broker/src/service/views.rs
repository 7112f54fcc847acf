//! The streams by which gateways follow the meta shard.

use std::{sync::Arc, time::Duration};

use futures_util::{FutureExt, StreamExt};
use stentor_proto::{internal::PlacementView, reason::Reason};
use stentor_transport::view::Encoder;
use tonic::Status;

use super::gateway::Outgoing;
use crate::node::{
    Node,
    meta_view::{self, MetaView},
};

/// Changes of leaders are told together.
const LEADERS_SETTLE: Duration = Duration::from_millis(100);

/// Holds `views` back until `Node::meta_recovered` is set.
pub(super) fn after_recovery(node: Arc<Node>, views: Outgoing<PlacementView>) -> Outgoing<PlacementView> {
    let recovery = async move {
        let mut recovered = node.meta_recovered.subscribe();
        let has_recovered = node.stop.run_until_cancelled(recovered.wait_for(|it| *it)).await.is_some();
        if has_recovered { views } else { futures_util::stream::empty().boxed() }
    };
    Box::pin(recovery.flatten_stream())
}

/// The view, and then its changes. A gateway that reads slowly gets several changes as one.
pub(super) fn view_changes(node: Arc<Node>, cluster_id: String) -> Outgoing<PlacementView> {
    let start = (node, cluster_id, Encoder::default(), 0);
    let views = futures_util::stream::unfold(start, |(node, cluster_id, mut encoder, mut access_head)| async move {
        let changed = |view: &MetaView| {
            let mut snapshot = view.snapshot(meta_view::leader_hints(&node.replicas));
            // The tags stay out of the comparison, since the next view lacks them.
            snapshot.head.access = Some(view.access_after(view.access_head()));
            let mut messages = encoder.encode(snapshot);
            messages.last_mut()?.access = Some(view.access_after(access_head));
            access_head = view.access_head();
            Some(for_cluster(&cluster_id, &view.cluster_id, messages))
        };
        let messages = next_change(&node, changed).await?;
        Some((futures_util::stream::iter(messages), (node, cluster_id, encoder, access_head)))
    });
    Box::pin(views.flatten())
}

fn for_cluster(wanted: &str, own: &str, messages: Vec<PlacementView>) -> Vec<Result<PlacementView, Status>> {
    if !wanted.is_empty() && wanted != own {
        return vec![Err(Status::failed_precondition(Reason::WrongCluster.code()))];
    }
    messages.into_iter().map(Ok).collect()
}

/// Waits until `changed` finds something new in the view or the leaders; `None` when the broker stops.
async fn next_change<T>(node: &Node, mut changed: impl FnMut(&MetaView) -> Option<T>) -> Option<T> {
    let (mut changes, mut leaders) = (node.meta.watch(), node.leaders.subscribe());
    loop {
        leaders.mark_unchanged();
        let view = changes.borrow_and_update().clone();
        if let Some(change) = view.as_deref().and_then(&mut changed) {
            return Some(change);
        }
        tokio::select! {
            changed = changes.changed() => changed.ok()?,
            changed = leaders.changed() => {
                changed.ok()?;
                // Elections come in bursts, which share a message. Requests wait for the placement that follows
                // the election in the child of a split, so that is not held back.
                let _ = tokio::time::timeout(LEADERS_SETTLE, changes.changed()).await;
            }
            () = node.stop.cancelled() => return None,
        }
    }
}
