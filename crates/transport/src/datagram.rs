//! Encrypted and authenticated UDP datagrams between nodes. A datagram that was not sealed with the cluster's key is
//! discarded. Sending never waits: a datagram that cannot be sent immediately is dropped.

use std::{
    io,
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr},
};

use bytes::Bytes;
use tokio::net::UdpSocket;

pub use crate::sealed::KEY_BYTES;
use crate::{
    bind::{self, BindError},
    sealed::{self, SALT_BYTES, Sealer},
    sim,
};

/// The longest datagram that is read.
pub const MAX_BYTES: usize = 2_048;
const PURPOSE: &[u8] = b"stentor gossip 1";

/// A socket for sealed datagrams.
pub struct Datagrams {
    socket: Socket,
    local: SocketAddr,
    sealer: Sealer,
}

enum Socket {
    Real(UdpSocket),
    Simulated(sim::DatagramSocket),
}

impl Datagrams {
    pub(crate) fn simulated(socket: sim::DatagramSocket, local: SocketAddr, salt: [u8; SALT_BYTES]) -> Self {
        Self { socket: Socket::Simulated(socket), local, sealer: Sealer::new(PURPOSE, salt) }
    }

    pub(crate) fn bind(addr: SocketAddr, salt: [u8; SALT_BYTES]) -> Result<Self, BindError> {
        let socket = bind::forgiving_udp(addr)?;
        let io = |source| BindError::Io { addr, source };
        let local = socket.local_addr().map_err(io)?;
        Ok(Self {
            socket: Socket::Real(UdpSocket::from_std(socket).map_err(io)?),
            local,
            sealer: Sealer::new(PURPOSE, salt),
        })
    }

    /// Where it listens.
    pub fn local_addr(&self) -> SocketAddr {
        self.local
    }

    /// Seals a message and sends it.
    pub fn send(&self, key: &Bytes, message: &[u8], to: SocketAddr) {
        let Some(sealed) = self.sealer.seal(key, message) else { return };
        // A full buffer or a node that is gone: the same as a loss on the way.
        match &self.socket {
            Socket::Real(socket) => drop(socket.try_send_to(&sealed, self.reachable(to))),
            Socket::Simulated(socket) => socket.send(&sealed, to),
        }
    }

    /// The next datagram, as it came.
    ///
    /// # Errors
    /// The socket's; it can be used again.
    pub async fn receive<'b>(&self, buffer: &'b mut [u8; MAX_BYTES]) -> io::Result<&'b mut [u8]> {
        let length = match &self.socket {
            Socket::Real(socket) => socket.recv_from(buffer).await?.0,
            Socket::Simulated(socket) => socket.receive(buffer).await,
        };
        Ok(&mut buffer[..length])
    }

    /// One that has come already.
    pub fn try_receive<'b>(&self, buffer: &'b mut [u8; MAX_BYTES]) -> Option<&'b mut [u8]> {
        let Socket::Real(socket) = &self.socket else { return None };
        let (length, _) = socket.try_recv_from(buffer).ok()?;
        Some(&mut buffer[..length])
    }

    /// A socket for IPv6 reaches IPv4 by mapped addresses.
    fn reachable(&self, to: SocketAddr) -> SocketAddr {
        match (self.local.is_ipv6(), to.ip()) {
            (true, IpAddr::V4(ip)) => SocketAddr::new(ip.to_ipv6_mapped().into(), to.port()),
            _ => to,
        }
    }
}

/// The address by which others reach a socket that listens at `local`: its own, or that of the way to `towards`.
///
/// # Errors
/// There is no way there.
pub fn address_towards(local: SocketAddr, towards: SocketAddr) -> io::Result<SocketAddr> {
    if !local.ip().is_unspecified() {
        return Ok(local);
    }
    let any: IpAddr = if towards.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
    // Connecting a UDP socket sends nothing: it only looks up the way.
    let probe = std::net::UdpSocket::bind((any, 0))?;
    probe.connect(towards)?;
    Ok(SocketAddr::new(probe.local_addr()?.ip(), local.port()))
}

/// What another node has sealed with one of these keys; `None`: with none of them, or it has changed since.
pub fn open(keys: &[Bytes], datagram: &[u8]) -> Option<Bytes> {
    sealed::open(PURPOSE, keys, datagram)
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEY: Bytes = Bytes::from_static(&[7; KEY_BYTES]);

    #[tokio::test]
    async fn a_sealed_datagram_arrives_and_opens() {
        let bind = |salt| Datagrams::bind((Ipv4Addr::LOCALHOST, 0).into(), [salt; SALT_BYTES]).unwrap();
        let (from, to) = (bind(1), bind(2));
        // Before its runtime has looked at a socket it sends nothing.
        let Socket::Real(socket) = &from.socket else { unreachable!() };
        socket.writable().await.unwrap();
        from.send(&KEY, b"hello", to.local_addr());
        let mut buffer = [0; MAX_BYTES];
        let datagram = to.receive(&mut buffer).await.unwrap();
        assert_eq!(open(&[KEY], datagram).unwrap(), &b"hello"[..]);
        let any = SocketAddr::from((Ipv4Addr::UNSPECIFIED, 5));
        assert_eq!(address_towards(any, to.local_addr()).unwrap(), SocketAddr::from((Ipv4Addr::LOCALHOST, 5)));
    }
}
