//! The gateway's side of QUIC: one UDP port with a driver per core, tuned for many idle connections. A client whose address is not validated gets
//! no more memory than a handshake needs.

use std::{
    net::SocketAddr,
    sync::{
        Arc,
        atomic::{AtomicU64, AtomicUsize, Ordering},
    },
    time::Duration,
};

use quinn_proto::{
    EndpointConfig, IdleTimeout, ServerConfig, TransportConfig, VarInt, crypto::rustls::QuicServerConfig,
};

use super::{
    BASE_RECEIVE_BYTES, BASE_SEND_BYTES, BindError, IDLE_TIMEOUT_MS, MAX_WINDOW_BYTES, Neighbours, QuicConnection,
    QuicError,
    connection::canonical,
    detour::Detours,
    driver::{self, Drivers, Endpoint, Socket},
    few_probes,
    handshake::Handshakes,
    ids::GatewayIds,
    rare_acknowledgements,
};
use crate::{bind, pacer::Pacer, sim, tls::ServerTls};

/// What connections may cost the listener. The defaults are the measured ones (docs/internals/decisions.md).
#[derive(Debug, Clone)]
pub struct QuicLimits {
    /// Connections at a time, handshakes included; further ones are refused.
    pub max_connections: usize,
    /// Handshakes at a time before callers must first prove their address (a stateless round trip).
    pub max_unproven_handshakes: usize,
    /// Streams that a device may have open, both ways. A session uses one.
    pub bidi_streams: u8,
    /// Streams that a device may have open towards the gateway only. HTTP/3 needs three.
    pub uni_streams: u8,
    /// From the first packet to the end of the handshake.
    pub handshake_timeout: Duration,
    /// The gateway's number ([`super::gateway_number`]): every connection id begins with it.
    pub gateway: u32,
    /// Sockets on the port, each with a task that receives its packets. At most 64 are used.
    pub drivers: usize,
}

/// Their index must fit one byte of a connection id.
const MAX_DRIVERS: usize = 64;
/// Callers that wait at one driver. The packets of further ones are dropped before any key is derived.
const WAITING_CALLERS: usize = 1_024;
/// The bytes of the further packets of waiting callers, for all drivers together.
const WAITING_BYTES: u64 = 100 << 20;
/// A caller that has waited longer is dropped, so that the handshakes go to devices that still need them. An SDK adds a WebSocket
/// after 500 ms, and retransmits after 1 s.
pub(super) const MAX_CALLER_WAIT: Duration = Duration::from_millis(250);
/// A caller with fewer behind it is never dropped: it has waited for a pause of the process, and not for a storm.
pub(super) const LIGHT_LOAD: usize = 64;

static EXPIRED_CALLERS: AtomicU64 = AtomicU64::new(0);

/// The callers that this process has dropped because they had waited too long for their handshake.
pub fn expired_callers() -> u64 {
    EXPIRED_CALLERS.load(Ordering::Relaxed)
}

impl Default for QuicLimits {
    fn default() -> Self {
        Self {
            max_connections: 200_000,
            max_unproven_handshakes: 1_024,
            bidi_streams: 4,
            uni_streams: 3,
            handshake_timeout: Duration::from_secs(10),
            gateway: 0,
            drivers: 1,
        }
    }
}

/// Accepts devices' connections.
#[derive(Debug)]
pub struct QuicListener(Inner);

#[derive(Debug)]
enum Inner {
    Wire(Wire),
    Memory(sim::QuicListener),
}

#[derive(Debug)]
struct Wire {
    drivers: Drivers,
    addr: SocketAddr,
    limits: QuicLimits,
    handshakes: Arc<AtomicUsize>,
    pacer: Pacer,
}

impl QuicListener {
    /// Binds `addr` (`[::]` takes IPv4 too, port 0 any free port) and listens. Must be called within a tokio runtime.
    pub fn bind(addr: SocketAddr, tls: &ServerTls, limits: QuicLimits) -> Result<Self, BindError> {
        let io = |source| BindError::Io { addr, source };
        tokio::runtime::Handle::try_current().map_err(|e| io(std::io::Error::other(e)))?;
        let sockets = bind::udp_group(addr, limits.drivers.min(MAX_DRIVERS))?;
        let at = sockets.first().map_or(Ok(addr), std::net::UdpSocket::local_addr).map_err(io)?;
        let sockets = sockets.into_iter().map(Socket::new).collect::<std::io::Result<Vec<_>>>().map_err(io)?;
        Self::on(sockets, at, tls, limits).map_err(io)
    }

    /// `sockets` must not be empty.
    pub(super) fn on(
        sockets: Vec<Socket>,
        addr: SocketAddr,
        tls: &ServerTls,
        limits: QuicLimits,
    ) -> std::io::Result<Self> {
        let handshakes = Handshakes::new(tls.config.clone()).map_err(std::io::Error::other)?;
        let (_, mut server) = server_config(tls, &limits).map_err(std::io::Error::other)?;
        server.crypto = Arc::new(handshakes);
        let count = sockets.len().max(1);
        server.max_incoming(WAITING_CALLERS).incoming_buffer_size_total(WAITING_BYTES / count as u64);
        let detours = Detours::of(limits.gateway);
        let start = |(socket, driver): (Socket, u8)| {
            let config = endpoint_config(tls, limits.gateway, driver);
            Endpoint::new(config, Some(server.clone()), socket.with_detours(detours.sibling()))
        };
        let drivers = Drivers::new(limits.gateway, sockets.into_iter().zip(0..).map(start).collect());
        Ok(Self(Inner::Wire(Wire { drivers, addr, limits, handshakes: Arc::default(), pacer: Pacer::default() })))
    }

    pub(crate) fn simulated(listener: sim::QuicListener) -> Self {
        Self(Inner::Memory(listener))
    }

    /// Where it listens.
    pub fn local_addr(&self) -> SocketAddr {
        match &self.0 {
            Inner::Wire(wire) => wire.addr,
            Inner::Memory(memory) => memory.local_addr(),
        }
    }

    /// The cluster's other gateways, to which packets of their devices are passed on. A simulated network brings none.
    pub fn meet(&self, neighbours: Arc<dyn Neighbours>) {
        if let Inner::Wire(wire) = &self.0 {
            wire.drivers.all().iter().for_each(|driver| driver.meet(neighbours.clone()));
        }
    }

    /// Takes a packet of the device at `from` that the gateway `via` has passed on.
    pub fn take_passed(&self, from: SocketAddr, via: SocketAddr, packet: &[u8]) {
        if let Inner::Wire(wire) = &self.0
            && let Some(driver) = wire.drivers.of(packet)
        {
            driver.take_passed(from, via, packet);
        }
    }

    /// Sends another gateway's packet to a device whose packets come here.
    pub fn send_for_another(&self, to: SocketAddr, packet: &[u8]) {
        if let Inner::Wire(wire) = &self.0
            && let Some(driver) = wire.drivers.all().first()
        {
            driver.send_for_another(to, packet);
        }
    }

    /// Connections at the moment, handshakes included.
    pub fn connections(&self) -> usize {
        match &self.0 {
            Inner::Wire(wire) => wire.drivers.open_connections(),
            Inner::Memory(memory) => memory.connections(),
        }
    }

    /// The connections of each driver.
    pub fn connections_by_driver(&self) -> Vec<usize> {
        match &self.0 {
            Inner::Wire(wire) => wire.drivers.all().iter().map(Endpoint::open_connections).collect(),
            Inner::Memory(memory) => vec![memory.connections()],
        }
    }

    /// The next device, whose handshake is still to be done (in a task of its own). `None` once closed. Cancel-safe.
    pub async fn accept(&self) -> Option<QuicIncoming> {
        Some(QuicIncoming(match &self.0 {
            Inner::Wire(wire) => Knock::Wire(wire.accept().await?),
            Inner::Memory(memory) => Knock::Memory(memory.accept().await?),
        }))
    }

    /// Closes every connection with `reason` and accepts no more.
    pub fn close(&self, reason: &str) {
        match &self.0 {
            Inner::Wire(wire) => wire.drivers.close(reason),
            Inner::Memory(memory) => memory.close(reason),
        }
    }

    /// Waits until all connections are gone and their last packets sent.
    pub async fn wait_idle(&self) {
        match &self.0 {
            Inner::Wire(wire) => wire.drivers.wait_idle().await,
            Inner::Memory(memory) => memory.wait_idle().await,
        }
    }
}

impl Wire {
    async fn accept(&self) -> Option<Unproven> {
        self.pacer.pace().await;
        loop {
            let incoming = self.drivers.accept().await?;
            if incoming.callers_behind >= LIGHT_LOAD && incoming.received_at.elapsed() > MAX_CALLER_WAIT {
                EXPIRED_CALLERS.fetch_add(1, Ordering::Relaxed);
                continue;
            }
            if self.drivers.open_connections() >= self.limits.max_connections {
                incoming.refuse();
                continue;
            }
            let unproven = !incoming.is_proven();
            if unproven && self.handshakes.load(Ordering::Relaxed) >= self.limits.max_unproven_handshakes {
                incoming.retry();
                continue;
            }
            let handshake = Handshake::begin(&self.handshakes);
            return Some(Unproven { incoming, handshake, timeout: self.limits.handshake_timeout });
        }
    }
}

/// A device that knocks.
#[derive(Debug)]
pub struct QuicIncoming(Knock);

#[derive(Debug)]
enum Knock {
    Wire(Unproven),
    Memory(sim::Incoming),
}

#[derive(Debug)]
struct Unproven {
    incoming: driver::Incoming,
    handshake: Handshake,
    timeout: Duration,
}

impl QuicIncoming {
    /// Where it comes from.
    pub fn remote_address(&self) -> SocketAddr {
        match &self.0 {
            Knock::Wire(unproven) => canonical(unproven.incoming.remote_address()),
            Knock::Memory(incoming) => incoming.remote_address(),
        }
    }

    /// Does the handshake.
    pub async fn connect(self) -> Result<QuicConnection, QuicError> {
        let Unproven { incoming, handshake, timeout } = match self.0 {
            Knock::Wire(unproven) => unproven,
            Knock::Memory(incoming) => return Ok(QuicConnection::simulated(incoming.connect())),
        };
        let connection = incoming.accept()?;
        tokio::time::timeout(timeout, connection.connected()).await.map_err(|_| QuicError::TimedOut)??;
        drop(handshake);
        Ok(QuicConnection::new(connection))
    }

    /// Refuses it.
    pub fn refuse(self) {
        match self.0 {
            Knock::Wire(unproven) => unproven.incoming.refuse(),
            Knock::Memory(incoming) => incoming.refuse(),
        }
    }
}

/// Counts one handshake while it lives.
#[derive(Debug)]
struct Handshake(Arc<AtomicUsize>);

impl Handshake {
    fn begin(count: &Arc<AtomicUsize>) -> Self {
        count.fetch_add(1, Ordering::Relaxed);
        Self(count.clone())
    }
}

impl Drop for Handshake {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

/// What a listener with these limits tells the protocol. Public for whoever measures another driver against ours.
pub fn server_config(tls: &ServerTls, limits: &QuicLimits) -> Result<(EndpointConfig, ServerConfig), QuicError> {
    let crypto = QuicServerConfig::try_from(tls.config.clone()).map_err(|e| QuicError::Tls(e.to_string()))?;
    let mut config = ServerConfig::with_crypto(Arc::new(crypto));
    config.transport_config(Arc::new(transport(limits)));
    Ok((endpoint_config(tls, limits.gateway, 0), config))
}

/// More than a packet has.
const DATAGRAM_BYTES: usize = 2 * 1024;

fn transport(limits: &QuicLimits) -> TransportConfig {
    let mut transport = TransportConfig::default();
    transport
        .max_concurrent_bidi_streams(VarInt::from_u32(limits.bidi_streams.into()))
        .max_concurrent_uni_streams(VarInt::from_u32(limits.uni_streams.into()))
        .stream_receive_window(VarInt::from_u32(MAX_WINDOW_BYTES))
        .receive_window(VarInt::from_u32(BASE_RECEIVE_BYTES))
        .send_window(BASE_SEND_BYTES)
        .max_idle_timeout(Some(IdleTimeout::from(VarInt::from_u32(IDLE_TIMEOUT_MS))))
        // Browsers begin no WebTransport without datagrams. The driver drops each as it comes.
        .datagram_receive_buffer_size(Some(DATAGRAM_BYTES));
    transport.ack_frequency_config(Some(rare_acknowledgements())).mtu_discovery_config(Some(few_probes()));
    transport
}

/// All devices of a gateway that was restarted are told within seconds, not fifty in each. An answer is shorter than
/// what it answers, so nobody can use it to flood a third party.
const RESET_EVERY: Duration = Duration::from_micros(100);

fn endpoint_config(tls: &ServerTls, gateway: u32, driver: u8) -> EndpointConfig {
    // The same key after a restart: whoever still talks to the process that died is told at once that his connection
    // is gone, instead of finding out by silence. And no other gateway's, though they may share a certificate: who can bring
    // packets to the wrong one could end everybody's connections (RFC 9000, section 21.11).
    let secret = ring::hmac::Key::new(ring::hmac::HMAC_SHA256, &tls.restart_secret);
    let own = ring::hmac::sign(&secret, &gateway.to_be_bytes());
    let reset_key = ring::hmac::Key::new(ring::hmac::HMAC_SHA256, own.as_ref());
    let mut config = EndpointConfig::new(Arc::new(reset_key));
    config.min_reset_interval(RESET_EVERY);
    config.cid_generator(move || Box::new(GatewayIds { gateway, driver }));
    config
}
