//! The device's side of QUIC. Connections share one socket per process and address family, since a load test has tens of
//! thousands.

use std::{
    borrow::Cow,
    collections::VecDeque,
    io,
    net::{Ipv4Addr, Ipv6Addr, SocketAddr},
    sync::Arc,
    time::{Duration, Instant},
};

use parking_lot::Mutex;
use quinn_proto::{
    ClientConfig, ConnectError, ConnectionError, EndpointConfig, IdleTimeout, TransportConfig, VarInt,
    crypto::rustls::QuicClientConfig,
};
use tokio::runtime;

use super::{
    IDLE_TIMEOUT_MS, MAX_WINDOW_BYTES, QuicConnection, QuicError,
    ack_delay::AnnouncingDelay,
    driver::{Endpoint, Socket},
    few_probes, rare_acknowledgements,
};
use crate::{Address, bind, tls::ClientTls};

/// A dead gateway must not hold up the next one in the list.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// Keeps NATs and both idle timers (30 s) from forgetting an idle device.
const KEEP_ALIVE: Duration = Duration::from_secs(10);

/// Connects to the gateway at `to` and finishes the handshake, within 5 s for each address of a name.
pub async fn connect(to: impl Into<Address>, tls: &ClientTls) -> Result<QuicConnection, QuicError> {
    let (to, config) = (to.into(), client_config(tls)?);
    let name = to.server_name();
    to.connect(|addr| connect_one(addr, config.clone(), name.to_str())).await
}

async fn connect_one(addr: SocketAddr, config: ClientConfig, name: Cow<'_, str>) -> Result<QuicConnection, QuicError> {
    let connection = match endpoint(addr, false)?.connect(config.clone(), addr, &name) {
        Err(ConnectError::EndpointStopping) => endpoint(addr, true)?.connect(config, addr, &name),
        connection => connection,
    }?;
    let connected = tokio::time::timeout(CONNECT_TIMEOUT, connection.connected()).await;
    let connected = connected.unwrap_or(Err(ConnectionError::TimedOut));
    if connected.is_err() {
        leave_port(addr)?;
    }
    connected?;
    Ok(QuicConnection::new(connection))
}

/// A load balancer brings all connections from one port to one gateway, and that one may be going away or dead: the next attempt has
/// another port.
fn leave_port(addr: SocketAddr) -> Result<(), QuicError> {
    let (place, mut endpoints) = (place(addr)?, ENDPOINTS.lock());
    endpoints.retain(|(at, _, made)| *at != place || made.elapsed() < LEAVE_EVERY);
    Ok(())
}

/// Stops caching the current runtime's sockets. Each closes with its last connection, and the next connection opens a new one.
pub fn release_sockets() {
    if let Ok(runtime) = runtime::Handle::try_current() {
        ENDPOINTS.lock().retain(|((id, _), ..)| *id != runtime.id());
    }
}

pub(super) fn client_config(tls: &ClientTls) -> Result<ClientConfig, QuicError> {
    let crypto = QuicClientConfig::try_from(tls.quic()).map_err(|e| QuicError::Tls(e.to_string()))?;
    let mut config = ClientConfig::new(Arc::new(AnnouncingDelay(Arc::new(crypto))));
    config.transport_config(Arc::new(transport()));
    Ok(config)
}

fn transport() -> TransportConfig {
    let mut transport = TransportConfig::default();
    transport
        .max_concurrent_bidi_streams(VarInt::from_u32(0))
        .max_concurrent_uni_streams(VarInt::from_u32(1))
        .stream_receive_window(VarInt::from_u32(MAX_WINDOW_BYTES))
        .receive_window(VarInt::from_u32(MAX_WINDOW_BYTES))
        .send_window(MAX_WINDOW_BYTES.into())
        .keep_alive_interval(Some(KEEP_ALIVE))
        .max_idle_timeout(Some(IdleTimeout::from(VarInt::from_u32(IDLE_TIMEOUT_MS))))
        .datagram_receive_buffer_size(None)
        .ack_frequency_config(Some(rare_acknowledgements()))
        .mtu_discovery_config(Some(few_probes()));
    transport
}

/// Which runtime drives the socket, and its address family.
type Place = (runtime::Id, bool);

/// A socket lives as long as the runtime that drives it: a process normally has one, a test binary many.
static ENDPOINTS: Mutex<VecDeque<(Place, Endpoint, Instant)>> = Mutex::new(VecDeque::new());

/// How often a port is left at most: many who fail at once shall not open many sockets.
const LEAVE_EVERY: Duration = Duration::from_secs(1);

/// Forgetting a socket in use is harmless: its connections keep it.
const MAX_ENDPOINTS: usize = 16;

fn place(addr: SocketAddr) -> Result<Place, QuicError> {
    let handle = runtime::Handle::try_current().map_err(|e| QuicError::Socket(io::Error::other(e)))?;
    Ok((handle.id(), addr.is_ipv6()))
}

fn endpoint(addr: SocketAddr, replace: bool) -> Result<Endpoint, QuicError> {
    let (place, mut endpoints) = (place(addr)?, ENDPOINTS.lock());
    if replace {
        endpoints.retain(|(at, ..)| *at != place);
    }
    if let Some((_, endpoint, _)) = endpoints.iter().find(|(at, ..)| *at == place) {
        return Ok(endpoint.clone());
    }
    let any = if addr.is_ipv6() { Ipv6Addr::UNSPECIFIED.into() } else { Ipv4Addr::UNSPECIFIED.into() };
    let socket = bind::udp(SocketAddr::new(any, 0)).map_err(|e| QuicError::Socket(io::Error::other(e)))?;
    let socket = Socket::new(socket).map_err(QuicError::Socket)?;
    let endpoint = Endpoint::new(EndpointConfig::default(), None, socket);
    if endpoints.len() >= MAX_ENDPOINTS {
        endpoints.pop_front();
    }
    endpoints.push_back((place, endpoint.clone(), Instant::now()));
    Ok(endpoint)
}
