//! The drivers of one port. The kernel picks a socket by the sender's address, so the packets of a device whose address has
//! changed can arrive at any driver. The connection id names the owner, and the receiving task routes the packet in the owner's
//! table, without a hand-over between threads.
//!
//! No steering program picks the socket, so all connections from one address and port have one driver.

use std::sync::{
    Arc, Weak,
    atomic::{AtomicUsize, Ordering},
};

use futures_util::future::select_all;

use super::endpoint::{Endpoint, Incoming, Shared};
use crate::quic::ids::driver_of;

/// What one driver knows of all drivers of its port.
pub(super) struct Siblings {
    gateway: u32,
    own: usize,
    all: Box<[Weak<Shared>]>,
}

impl Siblings {
    /// The driver that has a datagram's connection, if that is another one.
    pub(super) fn owner(&self, datagram: &[u8]) -> Option<Arc<Shared>> {
        let index = index_of(datagram, self.gateway, self.all.len()).filter(|index| *index != self.own)?;
        self.all.get(index)?.upgrade()
    }
}

/// Any id has exactly one driver, also one from before a restart with more drivers. Only that driver sends its stateless reset.
fn index_of(datagram: &[u8], gateway: u32, drivers: usize) -> Option<usize> {
    usize::from(driver_of(datagram, gateway)?).checked_rem(drivers)
}

/// The endpoints of one port, in the order of the indexes in their connection ids.
#[derive(Debug)]
pub(in crate::quic) struct Drivers {
    gateway: u32,
    endpoints: Vec<Endpoint>,
    /// Rotates which driver is asked for callers first.
    turn: AtomicUsize,
}

impl Drivers {
    /// `endpoints` must not be empty.
    pub(in crate::quic) fn new(gateway: u32, endpoints: Vec<Endpoint>) -> Self {
        for (own, endpoint) in endpoints.iter().enumerate() {
            let all = endpoints.iter().map(|other| Arc::downgrade(&other.0)).collect();
            endpoint.0.siblings.get_or_init(|| Siblings { gateway, own, all });
        }
        Self { gateway, endpoints, turn: AtomicUsize::new(0) }
    }

    pub(in crate::quic) fn all(&self) -> &[Endpoint] {
        &self.endpoints
    }

    /// The driver of a packet's connection.
    pub(in crate::quic) fn of(&self, packet: &[u8]) -> Option<&Endpoint> {
        self.endpoints.get(index_of(packet, self.gateway, self.endpoints.len()).unwrap_or(0))
    }

    pub(in crate::quic) fn open_connections(&self) -> usize {
        self.endpoints.iter().map(Endpoint::open_connections).sum()
    }

    /// The next caller of any driver. `None` once closed, or when one driver has failed, which closes the others. Cancel-safe.
    pub(in crate::quic) async fn accept(&self) -> Option<Incoming> {
        let (last, first) = self.endpoints.split_at(self.turn.fetch_add(1, Ordering::Relaxed) % self.endpoints.len());
        let accepting: Vec<_> = first.iter().chain(last).map(|endpoint| Box::pin(endpoint.accept())).collect();
        let (incoming, ..) = select_all(accepting).await;
        if incoming.is_none() && self.endpoints.iter().any(|endpoint| endpoint.0.is_lost()) {
            self.close("a QUIC driver has ended");
        }
        incoming
    }

    pub(in crate::quic) fn close(&self, reason: &str) {
        self.endpoints.iter().for_each(|endpoint| endpoint.close(0, reason));
    }

    pub(in crate::quic) async fn wait_idle(&self) {
        for endpoint in &self.endpoints {
            endpoint.wait_idle().await;
        }
    }
}
