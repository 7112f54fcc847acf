//! Forwards QUIC packets to the gateway that owns their connection, since an address-hashing load balancer can send a
//! device whose port changed to any gateway. Session tickets of other gateways are accepted too. It must not keep a
//! closed listener alive.

use std::{
    collections::HashMap,
    net::SocketAddr,
    sync::{Arc, Weak},
    time::Duration,
};

use arc_swap::ArcSwap;
use stentor_gossip::{Detoured, Gossip};
use stentor_transport::{
    quic::{self, QuicListener, gateway_number},
    tickets::Tickets,
};

use crate::metrics::Metrics;

/// How often it is looked who is there.
const LOOK_EVERY: Duration = Duration::from_secs(1);

pub(crate) struct Neighbours {
    gossip: Gossip,
    metrics: Arc<Metrics>,
    /// Where each gossips, by its number.
    known: ArcSwap<HashMap<u32, SocketAddr>>,
}

impl Neighbours {
    /// Keeps a listener in touch with the other gateways until the task is dropped.
    pub(crate) async fn meet(gossip: Gossip, metrics: Arc<Metrics>, listener: Weak<QuicListener>, tickets: Tickets) {
        let neighbours = Arc::new(Self { gossip: gossip.clone(), metrics, known: ArcSwap::default() });
        if let Some(listener) = listener.upgrade() {
            listener.meet(neighbours.clone());
        }
        gossip.on_detour(move |Detoured { via, device, packet, is_back }| match listener.upgrade() {
            Some(listener) if is_back => listener.send_for_another(device, &packet),
            Some(listener) => listener.take_passed(device, via, &packet),
            None => {}
        });
        loop {
            neighbours.look();
            tickets.hear_keys(&gossip.keys());
            tokio::time::sleep(LOOK_EVERY).await;
        }
    }

    fn look(&self) {
        let others = self.gossip.nodes().into_iter().skip(1).filter(|node| node.is_up && node.card.role == "gateway");
        self.known.store(Arc::new(others.map(|node| (gateway_number(&node.card.name), node.addr)).collect()));
    }
}

impl quic::Neighbours for Neighbours {
    fn pass_on(&self, gateway: u32, from: SocketAddr, packet: &[u8]) -> bool {
        let known = self.known.load();
        let Some(to) = known.get(&gateway) else { return false };
        self.metrics.passed_on.inc();
        self.gossip.detour(*to, from, packet, false);
        true
    }

    fn send_back(&self, via: SocketAddr, to: SocketAddr, packet: &[u8]) {
        self.gossip.detour(via, to, packet, true);
    }
}
