//! Starts gossip and manages its encryption key. A rotation keeps the previous key.

use std::{net::SocketAddr, sync::Arc, time::Duration};

use stentor_engine::command;
use stentor_gossip::{Gossip, protocol};
use stentor_proto::{
    Bytes,
    ids::META_SHARD,
    internal::NodeCard,
    reason::Reason,
    v1::{NodeStatus, Refusal},
};
use stentor_transport::{Host, bind::BindError, datagram::KEY_BYTES, join_token};
use tokio::task::JoinSet;

use crate::{
    base::config::BrokerConfig,
    node::{Node, router},
};

/// Between two attempts to give the cluster its first key.
const RETRY_DELAY: Duration = Duration::from_secs(1);
/// The random part of a key: 192 bits.
const RANDOM_BYTES: usize = 24;

/// Begins to gossip: beside the port for peers, with those of the configuration.
pub(crate) async fn start(
    host: &Host,
    config: &BrokerConfig,
    peer: SocketAddr,
    tasks: &mut JoinSet<()>,
) -> Result<Gossip, BindError> {
    let card = NodeCard {
        name: config.name.clone(),
        role: "broker".into(),
        zone: config.zone(),
        region: config.region.clone().unwrap_or_default(),
        version: env!("CARGO_PKG_VERSION").into(),
        ..NodeCard::default()
    };
    stentor_gossip::start(host, &config.gossip, (peer, config.seeds()), card, tasks).await
}

/// Gives the cluster its first key, when this broker leads the meta shard.
pub(crate) async fn keep_key(node: Arc<Node>) {
    let mut view = node.meta.watch();
    loop {
        let lacks = view.borrow_and_update().as_ref().is_some_and(|view| view.gossip_keys.is_empty());
        let leads = || node.replicas.get(META_SHARD).is_some_and(|meta| meta.ready());
        if lacks && leads() {
            let made = command::put_gossip_key(new_key(&node.host, ""), Bytes::new());
            if let Err(refusal) = router::commit(&node, META_SHARD, &made).await {
                tracing::debug!(reason = refusal.reason, "there is no gossip key yet");
            }
        }
        tokio::select! {
            changed = view.changed() => if changed.is_err() { return },
            () = tokio::time::sleep(RETRY_DELAY), if lacks => {}
        }
    }
}

/// Gives the cluster another key, unless one of its keys was created under this client id.
pub(crate) async fn rotate_key(node: &Node, client_id: &str) -> Result<(), Refusal> {
    let view = node.meta.view().ok_or_else(|| Reason::Unavailable.refusal())?;
    let is_repeat = |key: &Bytes| key.get(..RANDOM_BYTES).is_some_and(|random| tagged(random, client_id) == key);
    if !client_id.is_empty() && view.gossip_keys.iter().any(is_repeat) {
        return Ok(());
    }
    let newest = view.gossip_keys.first().cloned().unwrap_or_default();
    let made = command::put_gossip_key(new_key(&node.host, client_id), newest);
    // This broker has not seen the newest key yet, which may be that of an earlier attempt.
    let is_stale = |refusal: &Refusal| refusal.reason == Reason::WrongVersion.code();
    let stale = || Reason::Unavailable.with("the gossip key has just changed; try again");
    router::commit(node, META_SHARD, &made).await.map_err(|refusal| if is_stale(&refusal) { stale() } else { refusal })
}

fn new_key(host: &Host, client_id: &str) -> Bytes {
    let half = || host.random::<u128>().to_le_bytes();
    tagged(&[half(), half()].concat()[..RANDOM_BYTES], client_id)
}

/// A key ends with a hash of its random part and the client id of its rotation, by which a repeat is recognized.
fn tagged(random: &[u8], client_id: &str) -> Bytes {
    let tag = join_token::hash(&format!("{random:?}{client_id}"));
    random.iter().copied().chain(tag).take(KEY_BYTES).collect()
}

/// Adds what nodes say of themselves, and the gateways and workers among them.
pub(crate) fn add_nodes(nodes: &mut Vec<NodeStatus>, gossiped: Vec<protocol::Node>) {
    for protocol::Node { card, is_up, .. } in gossiped {
        let place = nodes.iter().position(|node| node.name == card.name).unwrap_or_else(|| {
            let state = if is_up { "up" } else { "unreachable" }.into();
            nodes.push(NodeStatus { name: card.name.clone(), role: card.role.clone(), state, ..Default::default() });
            nodes.len() - 1
        });
        if let Some(node) = nodes.get_mut(place) {
            (node.zone, node.version, node.consumers) = (card.zone, card.version, card.consumers);
            // The recorded region of a broker is the one that counts.
            if node.region.is_empty() {
                node.region = card.region;
            }
            (node.connections, node.draining) = (card.connections, node.draining || card.draining);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_is_recognized_only_by_the_client_id_of_its_rotation() {
        let key = tagged(&[7; RANDOM_BYTES], "one");
        assert_eq!(key.len(), KEY_BYTES);
        assert_eq!(tagged(&key[..RANDOM_BYTES], "one"), key);
        assert_ne!(tagged(&key[..RANDOM_BYTES], "two"), key);
    }
}
