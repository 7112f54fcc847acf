//! Waits for a feed on behalf of this broker's own callers, as a gateway does.

use stentor_proto::{
    ids::{AppId, ShardId},
    internal::{FeedWait, gateway_frame::Frame},
};

use super::Node;
use crate::{query::feed, replica::feeds::Waiter};

/// Completes when the head of an app's feed may differ from `after`.
pub(crate) async fn moved(node: &Node, app: &AppId, shard: ShardId, after: u64) {
    node.links.feed_hints.wait(app, shard, after, |wait| register(node, app, wait)).await;
}

async fn register(node: &Node, app: &AppId, wait: FeedWait) {
    let (shard, hints) = (ShardId(wait.shard), &node.links.feed_hints);
    if let Some(view) = node.meta.view() {
        let others = view.slots.replicas(shard).iter().filter(|replica| replica.broker != node.broker);
        for forwarder in others.filter_map(|replica| node.links.forwarder(replica.broker)) {
            forwarder.send(Frame::FeedWait(wait.clone()));
        }
    }
    if let Some(hosted) = node.replicas.get(shard) {
        hosted.effects.feeds.wait(app, Waiter::Local(hints.clone()));
        if let Some(moved) = feed::moved(&hosted, app, wait.after).await {
            hints.moved(moved);
        }
    }
}
