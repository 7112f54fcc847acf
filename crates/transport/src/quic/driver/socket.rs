//! An endpoint's UDP socket. It receives in batches and sends without waiting. A packet that the network rejects counts as
//! lost, not as an error.

use std::{
    io::{self, IoSliceMut},
    net::{IpAddr, SocketAddr},
    task::{Context, Poll},
};

use quinn_proto::Transmit;
use quinn_udp::{RecvMeta, UdpSocketState};
use tokio::{io::Interest, net::UdpSocket};

use crate::quic::detour::Detours;

/// Packets to one peer that go out in one system call. More would only make one connection's turn longer.
const BURST_PACKETS: usize = 10;

/// What became of a packet.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Sent {
    /// It is out of our hands.
    Gone,
    /// The kernel has no room; once [`Socket::poll_writable`] is ready it may have.
    Blocked,
}

pub(in crate::quic) struct Socket {
    io: UdpSocket,
    state: UdpSocketState,
    pub(super) detours: Detours,
    #[cfg(test)]
    faults: Option<super::faults::Faults>,
}

impl Socket {
    /// Must be called within a tokio runtime.
    pub(in crate::quic) fn new(socket: std::net::UdpSocket) -> io::Result<Self> {
        let state = UdpSocketState::new((&socket).into())?;
        let io = UdpSocket::from_std(socket)?;
        Ok(Self {
            io,
            state,
            detours: Detours::default(),
            #[cfg(test)]
            faults: None,
        })
    }

    /// That of a gateway, which may have neighbours.
    pub(in crate::quic) fn with_detours(self, detours: Detours) -> Self {
        Self { detours, ..self }
    }

    #[cfg(test)]
    pub(in crate::quic) fn with_faults(mut self, faults: super::faults::Faults) -> Self {
        self.faults = Some(faults);
        self
    }

    pub(super) fn send(&self, transmit: &Transmit, bytes: &[u8]) -> Sent {
        #[cfg(test)]
        if let Some(faults) = &self.faults {
            return faults.send(transmit, bytes, |transmit, bytes| self.send_now(transmit, bytes));
        }
        if self.detours.send(transmit, bytes) { Sent::Gone } else { self.send_now(transmit, bytes) }
    }

    pub(super) fn send_now(&self, transmit: &Transmit, bytes: &[u8]) -> Sent {
        let transmit = quinn_udp::Transmit {
            destination: transmit.destination,
            ecn: transmit.ecn.and_then(|ecn| quinn_udp::EcnCodepoint::from_bits(ecn as u8)),
            contents: bytes,
            segment_size: transmit.segment_size,
            src_ip: transmit.src_ip,
        };
        #[allow(deprecated, reason = "it logs errors with a rate limit, and QUIC treats the packet as lost")]
        match self.io.try_io(Interest::WRITABLE, || self.state.send((&self.io).into(), &transmit)) {
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => Sent::Blocked,
            _ => Sent::Gone,
        }
    }

    /// Fills `buffers` from the front with what has come.
    pub(super) fn poll_receive(
        &self,
        context: &mut Context<'_>,
        buffers: &mut [IoSliceMut<'_>],
        meta: &mut [RecvMeta],
    ) -> Poll<io::Result<usize>> {
        loop {
            std::task::ready!(self.io.poll_recv_ready(context))?;
            let mut last_batch = None;
            let received = self.io.try_io(Interest::READABLE, || {
                let count = self.state.recv((&self.io).into(), buffers, meta)?;
                if cfg!(target_os = "linux") && count < buffers.len() {
                    // The socket is empty. Reporting that clears its readiness, which saves the call that would find nothing.
                    last_batch = Some(count);
                    return Err(io::ErrorKind::WouldBlock.into());
                }
                Ok(count)
            });
            match last_batch.map_or(received, Ok) {
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                received => return Poll::Ready(received),
            }
        }
    }

    pub(super) fn poll_writable(&self, context: &mut Context<'_>) -> Poll<()> {
        // A socket that reports an error is tried again: the next packet finds out.
        self.io.poll_send_ready(context).map(drop)
    }

    pub(super) fn burst_packets(&self) -> usize {
        self.state.max_gso_segments().clamp(1, BURST_PACKETS)
    }

    /// Datagrams that the kernel may hand over as one.
    pub(super) fn receive_segments(&self) -> usize {
        self.state.gro_segments().max(1)
    }

    pub(super) fn may_fragment(&self) -> bool {
        self.state.may_fragment()
    }

    /// An address as this socket has it: one for IPv6 has those of IPv4 mapped, and one for IPv4 has no others.
    pub(super) fn named(&self, addr: SocketAddr) -> SocketAddr {
        match addr.ip() {
            IpAddr::V4(ip) if self.is_ipv6() => SocketAddr::new(ip.to_ipv6_mapped().into(), addr.port()),
            IpAddr::V6(_) if !self.is_ipv6() => SocketAddr::new(addr.ip().to_canonical(), addr.port()),
            _ => addr,
        }
    }

    pub(super) fn is_ipv6(&self) -> bool {
        self.io.local_addr().is_ok_and(|addr| addr.is_ipv6())
    }
}
