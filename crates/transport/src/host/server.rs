//! The parts of a [`Host`] that only nodes and tools use: listeners, gRPC channels and lines.

use std::net::{SocketAddr, TcpListener};

use crate::{
    Address, Host,
    bind::{self, BindError},
    datagram::Datagrams,
    grpc::{self, Channel},
    line::{Dialler, Way},
    quic::{QuicLimits, QuicListener},
    sim,
    tls::{ClientTls, ServerTls, TlsError},
};

impl Host {
    /// Listens for byte streams, as [`bind::tcp`] does.
    pub fn listen(&self, addr: SocketAddr) -> Result<Listener, BindError> {
        match &self.0 {
            None => bind::tcp(addr).map(Listener::from),
            Some(host) => host.listen(addr).map(|listener| Listener(Inner::Memory(listener))),
        }
    }

    /// A channel to the node at `to`, as [`grpc::channel`] makes it.
    pub fn channel(&self, to: impl Into<Address>, tls: &ClientTls) -> Result<Channel, TlsError> {
        match &self.0 {
            None => grpc::channel(to, tls),
            Some(host) => grpc::memory_channel(to.into(), host.clone()),
        }
    }

    /// The way to the node at `to` for lines. Dials later, for each.
    pub fn dialler(&self, to: impl Into<Address>, tls: &ClientTls) -> Dialler {
        let way = self.0.as_ref().map_or_else(|| Way::Tls(tls.clone()), |host| Way::Memory(host.clone()));
        Dialler { to: to.into(), way }
    }

    /// Listens for devices, as [`QuicListener::bind`] does.
    pub fn listen_quic(
        &self,
        addr: SocketAddr,
        tls: &ServerTls,
        limits: QuicLimits,
    ) -> Result<QuicListener, BindError> {
        match &self.0 {
            None => QuicListener::bind(addr, tls, limits),
            Some(host) => host.listen_quic(addr, limits.max_connections).map(QuicListener::simulated),
        }
    }

    /// Listens for sealed datagrams. A simulated network may have none.
    pub fn listen_datagrams(&self, addr: SocketAddr) -> Result<Option<Datagrams>, BindError> {
        match &self.0 {
            None => Datagrams::bind(addr, self.random::<u128>().to_le_bytes()).map(Some),
            Some(host) => Ok(sim::DatagramSocket::bind(host, addr)
                .map(|socket| Datagrams::simulated(socket, addr, self.random::<u128>().to_le_bytes()))),
        }
    }
}

/// Listens for byte streams: gRPC or probes are served on it.
#[derive(Debug)]
pub struct Listener(pub(crate) Inner);

#[derive(Debug)]
pub(crate) enum Inner {
    Real(TcpListener),
    Memory(sim::StreamListener),
}

impl From<TcpListener> for Listener {
    fn from(listener: TcpListener) -> Self {
        Self(Inner::Real(listener))
    }
}

impl Listener {
    /// Where it listens.
    pub fn local_addr(&self) -> std::io::Result<SocketAddr> {
        match &self.0 {
            Inner::Real(listener) => listener.local_addr(),
            Inner::Memory(listener) => Ok(listener.local_addr()),
        }
    }
}
