//! Relays devices' packets between gateways over the gossip socket. Only packets authenticated by the cluster's gossip
//! key are passed on.

use std::net::SocketAddr;

use stentor_proto::{Bytes, internal::Detour};

use crate::{
    Gossip,
    protocol::{address, detour, ip_bytes},
};

/// A packet that another gateway has passed on.
#[derive(Debug)]
pub struct Detoured {
    /// The gateway that did.
    pub via: SocketAddr,
    /// The device.
    pub device: SocketAddr,
    /// As it came, or as it is to be sent.
    pub packet: Bytes,
    /// It is for the device; otherwise it comes from there.
    pub is_back: bool,
}

/// Packets that wait to be sent. More are lost, as packets are.
const WAITING: usize = 1_024;

pub(crate) type OnDetour = Box<dyn Fn(Detoured) + Send + Sync>;

impl Gossip {
    /// From now on `take` gets the packets that other gateways pass on. Only the first one counts.
    pub fn on_detour(&self, take: impl Fn(Detoured) + Send + Sync + 'static) {
        let _ = self.0.on_detour.set(Box::new(take));
    }

    /// Passes a device's packet to the gateway at `to`: as it came, or one that is to be sent to the device.
    pub fn detour(&self, to: SocketAddr, device: SocketAddr, packet: &[u8], is_back: bool) {
        let packet = Bytes::copy_from_slice(packet);
        let message = Detour { ip: ip_bytes(device), port: device.port().into(), packet, back: is_back };
        let datagram = detour(self.0.addr, message);
        let mut waiting = self.0.detours.lock();
        if waiting.len() < WAITING {
            waiting.push((to, datagram));
            drop(waiting);
            self.0.wake.notify_one();
        }
    }

    pub(crate) fn take_detours(&self, detours: Vec<(SocketAddr, Detour)>) {
        let Some(take) = self.0.on_detour.get() else { return };
        for (via, Detour { ip, port, packet, back }) in detours {
            if let Some(device) = address(&ip, port) {
                take(Detoured { via, device, packet, is_back: back });
            }
        }
    }
}
