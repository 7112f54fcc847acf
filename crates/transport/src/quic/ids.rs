//! A gateway's connection ids. They start with its number, so that another gateway can forward a misrouted packet. The number
//! derives from the gateway's name and never changes during a connection.
//!
//! ```text
//! 4 bytes number of the gateway │ 1 byte index of its driver │ 5 bytes random
//! ```

use std::time::Duration;

use quinn_proto::{ConnectionId, ConnectionIdGenerator};
use rand::Rng;
use ring::digest::{SHA256, digest};

const NUMBER_BYTES: usize = size_of::<u32>();
const ID_BYTES: usize = NUMBER_BYTES + 6;
/// The first bit of a packet whose header tells the ids' lengths: a handshake's, or of an unknown version (RFC 8999).
const LONG_HEADER: u8 = 0x80;

/// A gateway's number: the same for the same name.
pub fn gateway_number(name: &str) -> u32 {
    digest(&SHA256, name.as_bytes()).as_ref().first_chunk().map_or(0, |bytes| u32::from_be_bytes(*bytes))
}

/// Whose connection a device's packet belongs to. `None` for packets of a handshake: they go where they came.
pub(super) fn gateway_of(packet: &[u8]) -> Option<u32> {
    let (first, id) = packet.split_first()?;
    (first & LONG_HEADER == 0 && id.len() > ID_BYTES)
        .then(|| id.first_chunk().map(|bytes| u32::from_be_bytes(*bytes)))?
}

/// The index of the driver that has a packet's connection, if the packet is for this gateway.
pub(super) fn driver_of(packet: &[u8], gateway: u32) -> Option<u8> {
    packet.get(1 + NUMBER_BYTES).copied().filter(|_| gateway_of(packet) == Some(gateway))
}

/// All ids with the gateway's number are taken for possibly ours, unlike quinn's own, whose random key would make a restarted
/// gateway silent towards its old connections.
pub(super) struct GatewayIds {
    pub(super) gateway: u32,
    pub(super) driver: u8,
}

impl ConnectionIdGenerator for GatewayIds {
    fn generate_cid(&mut self) -> ConnectionId {
        let mut id = [0; ID_BYTES];
        id[..NUMBER_BYTES].copy_from_slice(&self.gateway.to_be_bytes());
        id[NUMBER_BYTES] = self.driver;
        rand::rng().fill_bytes(&mut id[NUMBER_BYTES + 1..]);
        ConnectionId::new(&id)
    }

    fn cid_len(&self) -> usize {
        ID_BYTES
    }

    fn cid_lifetime(&self) -> Option<Duration> {
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_packet_names_its_gateway() {
        let gateway = gateway_number("gateway-1");
        assert_ne!(gateway, gateway_number("gateway-2"));
        let id = GatewayIds { gateway, driver: 7 }.generate_cid();
        let packet = |first: u8| [&[first][..], &id, b"sealed"].concat();
        assert_eq!(gateway_of(&packet(0x40)), Some(gateway));
        assert_eq!(gateway_of(&packet(0xc0)), None, "a handshake");
        assert_eq!(gateway_of(&packet(0x40)[..ID_BYTES + 1]), None, "nothing behind the id");
        assert_eq!(gateway_of(&[]), None);
        assert_eq!(driver_of(&packet(0x40), gateway), Some(7));
        assert_eq!((driver_of(&packet(0x40), !gateway), driver_of(&packet(0xc0), gateway)), (None, None));
    }
}
