//! Forwards packets between gateways. A load balancer that hashes addresses may send a device with a new port to another
//! gateway, which forwards its packets to the connection's owner. Replies take the same path, since the device accepts them
//! only from the address that it sends to. Paths are bounded in number and expire when unused.
//!
//! Each gateway has its own key for stateless resets, since a packet at the wrong gateway must not end a connection
//! (RFC 9000, section 21.11).

use std::{
    collections::HashMap,
    net::SocketAddr,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};

use parking_lot::Mutex;
use quinn_proto::Transmit;

use super::ids::gateway_of;

/// Devices that come by way of others.
const MOST: usize = 65_536;
/// A device that has not come by for so long is forgotten: its connection has ended by then.
const KEPT: Duration = Duration::from_secs(60);
/// Packets that are passed on in a second. More are lost: anybody can make them up.
const PASSED_ON_PER_S: u32 = 20_000;

/// How a gateway reaches the others.
pub trait Neighbours: Send + Sync {
    /// Passes on a packet of the device at `from`, whose connection is that of the gateway with this number. False: there is none.
    fn pass_on(&self, gateway: u32, from: SocketAddr, packet: &[u8]) -> bool;
    /// Has the gateway `via` send a packet to the device at `to`.
    fn send_back(&self, via: SocketAddr, to: SocketAddr, packet: &[u8]);
}

struct Way {
    via: SocketAddr,
    used: Instant,
}

/// The detours of one driver of a listener; without neighbours there are none.
#[derive(Default)]
pub(super) struct Detours {
    own: u32,
    neighbours: OnceLock<Arc<dyn Neighbours>>,
    /// By the device's address.
    ways: Mutex<HashMap<SocketAddr, Way>>,
    any: AtomicBool,
    /// When old ways were looked for last.
    swept: Mutex<Option<Instant>>,
    /// The second that runs, and what all drivers have passed on in it.
    passed_on: Arc<Mutex<(Option<Instant>, u32)>>,
}

impl Detours {
    pub(super) fn of(own: u32) -> Self {
        Self { own, ..Self::default() }
    }

    /// Those of another driver of the same listener.
    pub(super) fn sibling(&self) -> Self {
        Self { passed_on: self.passed_on.clone(), ..Self::of(self.own) }
    }

    /// Only the first ones count.
    pub(super) fn meet(&self, neighbours: Arc<dyn Neighbours>) {
        let _ = self.neighbours.set(neighbours);
    }

    /// A packet has come. True: it was another gateway's, and is there.
    pub(super) fn take(&self, from: SocketAddr, packet: &[u8]) -> bool {
        let Some(neighbours) = self.neighbours.get() else { return false };
        let foreign = gateway_of(packet).filter(|gateway| *gateway != self.own);
        if foreign.is_some_and(|gateway| !self.may_pass_on() || neighbours.pass_on(gateway, from, packet)) {
            return true;
        }
        if self.any.load(Ordering::Relaxed) {
            self.change(|ways| ways.remove(&from));
        }
        false
    }

    /// A packet of a connection here has come by way of another gateway. False: there is no room for one more.
    pub(super) fn learn(&self, from: SocketAddr, via: SocketAddr) -> bool {
        let used = Instant::now();
        let is_due = {
            let mut swept = self.swept.lock();
            let is_due = swept.is_none_or(|at| used.duration_since(at) >= KEPT);
            *swept = if is_due { Some(used) } else { *swept };
            is_due
        };
        self.change(|ways| {
            if is_due {
                ways.retain(|_, way| used.duration_since(way.used) < KEPT);
            }
            let has_room = ways.len() < MOST || ways.contains_key(&from);
            if has_room {
                ways.insert(from, Way { via, used });
            }
            has_room
        })
    }

    /// Sends packets by way of another gateway, if the device is to be reached there.
    pub(super) fn send(&self, transmit: &Transmit, bytes: &[u8]) -> bool {
        if !self.any.load(Ordering::Relaxed) {
            return false;
        }
        let via = self.ways.lock().get(&transmit.destination).map(|way| way.via);
        let Some((via, neighbours)) = via.zip(self.neighbours.get()) else { return false };
        let each = transmit.segment_size.unwrap_or(bytes.len()).max(1);
        bytes.chunks(each).for_each(|packet| neighbours.send_back(via, transmit.destination, packet));
        true
    }

    /// Sends one packet back where the device's last one came from, without remembering the way.
    pub(super) fn answer(&self, via: SocketAddr, to: SocketAddr, packet: &[u8]) {
        if let Some(neighbours) = self.neighbours.get() {
            neighbours.send_back(via, to, packet);
        }
    }

    fn may_pass_on(&self) -> bool {
        let (now, mut passed_on) = (Instant::now(), self.passed_on.lock());
        if passed_on.0.is_none_or(|began| now.duration_since(began) >= Duration::from_secs(1)) {
            *passed_on = (Some(now), 0);
        }
        passed_on.1 += 1;
        passed_on.1 <= PASSED_ON_PER_S
    }

    fn change<R>(&self, change: impl FnOnce(&mut HashMap<SocketAddr, Way>) -> R) -> R {
        let mut ways = self.ways.lock();
        let result = change(&mut ways);
        self.any.store(!ways.is_empty(), Ordering::Relaxed);
        result
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Default)]
    struct Noted(Mutex<Vec<(SocketAddr, usize)>>);

    impl Neighbours for Noted {
        fn pass_on(&self, gateway: u32, from: SocketAddr, packet: &[u8]) -> bool {
            self.0.lock().push((from, packet.len()));
            gateway == 2
        }

        fn send_back(&self, via: SocketAddr, _: SocketAddr, packet: &[u8]) {
            self.0.lock().push((via, packet.len()));
        }
    }

    fn packet(gateway: u32) -> Vec<u8> {
        [&[0x40][..], &gateway.to_be_bytes(), &[0; 20]].concat()
    }

    fn transmit(destination: SocketAddr, segment_size: Option<usize>) -> Transmit {
        Transmit { destination, ecn: None, size: 25, segment_size, src_ip: None }
    }

    #[test]
    fn only_packets_of_others_are_passed_on() {
        let (noted, detours, from) = (Arc::new(Noted::default()), Detours::of(1), ([10, 0, 0, 1], 7).into());
        assert!(!detours.take(from, &packet(2)), "there is nobody else");
        detours.meet(noted.clone());
        assert!(detours.take(from, &packet(2)));
        assert!(!detours.take(from, &packet(1)));
        assert!(!detours.take(from, &packet(3)), "nobody has this number");
        assert_eq!(noted.0.lock().len(), 2);
    }

    #[test]
    fn answers_go_the_way_that_the_device_came_last() {
        let (noted, detours) = (Arc::new(Noted::default()), Detours::of(1));
        let [from, via]: [SocketAddr; 2] = [([10, 0, 0, 1], 7).into(), ([10, 0, 0, 9], 9).into()];
        detours.meet(noted.clone());
        assert!(!detours.send(&transmit(from, None), &[0; 25]));
        assert!(detours.learn(from, via));
        assert!(detours.send(&transmit(from, Some(10)), &[0; 25]));
        assert_eq!(*noted.0.lock(), [(via, 10), (via, 10), (via, 5)]);
        detours.take(from, &packet(1));
        assert!(!detours.send(&transmit(from, None), &[0; 25]), "it comes directly again");
    }
}
