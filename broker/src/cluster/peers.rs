//! Opens and closes the connections to other brokers.

use std::sync::{Arc, Weak};

use futures_util::FutureExt;
use stentor_proto::ids::BrokerId;
use stentor_transport::{Address, tls::TlsError};

use crate::{
    network::{
        Links, Peer,
        forward::{self, Forwarder},
        link::{self, Lane, Link},
    },
    node::Node,
};

/// Keeps lines to another broker from now on, under this address; they end with the node, or with [`part`].
pub(crate) fn meet(node: &Arc<Node>, broker: BrokerId, addr: &Address) -> Result<(), TlsError> {
    let links = &node.links;
    if broker == node.broker || links.peer(broker).is_some_and(|known| known.addr == *addr) {
        return Ok(());
    }
    let peer = Arc::new(Peer {
        addr: addr.clone(),
        control: Link::new(broker, &links.replaced),
        append: Link::new(broker, &links.replaced),
        forwarder: Forwarder::new(broker, node.links.feed_hints.clone(), node.reports.clone(), &node.metrics.shed),
        bulk: node.host.channel(addr.clone(), &node.tls.peers)?,
        remote: Arc::default(),
        end: node.stop.child_token(),
    });
    part(&node.links, broker);
    links.change(|peers| drop(peers.insert(broker, peer.clone())));
    let dialler = || node.host.dialler(addr.clone(), &node.tls.peers);
    for (lane, link) in [(Lane::Control, &peer.control), (Lane::Append, &peer.append)] {
        let (host, remote) = (node.host.clone(), peer.remote.clone());
        let way = link::Way { link: link.clone(), own: node.broker, lane, dialler: dialler(), host, remote };
        let known = Arc::downgrade(node);
        let back = move |peer, lane| is_back(&known, peer, lane);
        let running = link::run(way, node.clocks.clone(), node.metrics.clone(), back);
        node.spawn(peer.end.clone().run_until_cancelled_owned(running).map(drop));
    }
    let calling = forward::run(
        peer.forwarder.clone(),
        node.uplinks.add(broker, dialler()),
        node.store.clone(),
        node.host.clone(),
    );
    node.spawn(peer.end.clone().run_until_cancelled_owned(calling).map(drop));
    Ok(())
}

/// Ends the lines to a broker that the cluster does not know any more, or not there.
pub(crate) fn part(links: &Links, broker: BrokerId) {
    if let Some(peer) = links.peer(broker) {
        links.change(|peers| drop(peers.remove(&broker)));
        peer.end.cancel();
        peer.broken();
    }
}

/// A peer is back: whatever waited before trying it again need not wait longer.
fn is_back(known: &Weak<Node>, peer: BrokerId, lane: Lane) {
    let Some(node) = known.upgrade() else { return };
    let asked = node.clone();
    asked.spawn(async move {
        if lane == Lane::Control {
            node.links.parking.connected(&node.replicas, peer);
        }
        for hosted in node.replicas.leaders() {
            let replicas: Vec<_> = hosted.raft.voter_ids().chain(hosted.raft.learner_ids()).collect();
            let back = replicas.into_iter().filter(|replica| replica.broker == peer);
            // An error means that the replica has stopped.
            let _ = hosted.control().reset_backoff(back.collect()).await;
        }
    });
}
