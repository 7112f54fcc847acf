//! Waits for a feed or a bot's inbox on behalf of this broker's own callers, as a gateway does.

use stentor_proto::{
    ids::{AppId, ShardId},
    internal::{FeedWait, gateway_frame::Frame},
};

use super::Node;
use crate::{query::feed, replica::feeds::Waiter};

/// Completes when the head of a bot's inbox, or without a bot of the app's feed, may differ from `after`.
pub(crate) async fn moved(node: &Node, (app, inbox): (&AppId, &str), shard: ShardId, after: u64) {
    node.links.feed_hints.wait((app, inbox), shard, after, |wait| register(node, app, wait)).await;
}

async fn register(node: &Node, app: &AppId, wait: FeedWait) {
    let (shard, hints) = (ShardId(wait.shard), &node.links.feed_hints);
    let mut is_local = node.replicas.get(shard).is_some();
    if let Some(view) = node.meta.view() {
        is_local |= view.slots.replicas(shard).iter().any(|replica| replica.broker == node.broker);
        let others = view.slots.replicas(shard).iter().filter(|replica| replica.broker != node.broker);
        for forwarder in others.filter_map(|replica| node.links.forwarder(replica.broker)) {
            forwarder.send(Frame::FeedWait(wait.clone()));
        }
    }
    if is_local
        && let Some(hosted) = node.replicas.wait_for_feed(shard, (app, &wait.inbox), Waiter::Local(hints.clone()))
        && let Some(moved) = feed::moved(&hosted, (app, &wait.inbox), wait.after).await
    {
        hints.moved(moved);
    }
}
